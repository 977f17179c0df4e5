/* See secret_paths.h. */
#include "processors/isolation/secret_paths.h"

#include "protocol/base/mem.h"

struct secret_path {
    struct secret_path *next;
    char text[];
};

struct secret_paths {
    _Atomic(struct secret_path *) first; /* an element is complete before it is published here */
};

struct secret_paths *secret_paths_create(void)
{
    return mem_zalloc(1, sizeof(struct secret_paths));
}

void secret_paths_destroy(struct secret_paths *paths)
{
    for (struct secret_path *at = paths->first, *next; at; at = next) {
        next = at->next;
        mem_free(at);
    }
    mem_free(paths);
}

void secret_paths_add(struct secret_paths *paths, const char *path)
{
    for (const struct secret_path *at = paths->first; at; at = at->next)
        if (strcmp(at->text, path) == 0)
            return;
    struct secret_path *added = mem_alloc(sizeof(*added) + strlen(path) + 1);
    memcpy(added->text, path, strlen(path) + 1);
    added->next = paths->first;
    paths->first = added;
}

void secret_paths_write(const struct secret_paths *paths, struct out *out)
{
    for (const struct secret_path *at = paths->first; at; at = at->next)
        out_bytes(out, at->text, strlen(at->text) + 1);
}
