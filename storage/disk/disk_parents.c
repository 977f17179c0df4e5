/* See disk_parents.h. */
#include "storage/disk/disk_parents.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "protocol/base/mem.h"

/* Shortens `path` to its parent directory. Returns false if `path` is "/" or ".", where the search
 * for parents ends. */
static bool path_to_parent(char *path)
{
    if (!*path || strcmp(path, "/") == 0 || strcmp(path, ".") == 0)
        return false;
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/')
        len--;
    while (len > 0 && path[len - 1] != '/')
        len--;
    while (len > 1 && path[len - 1] == '/')
        len--;
    if (len == 0)
        path[len++] = '.';
    path[len] = '\0';
    return true;
}

int disk_make_parents(const char *dir)
{
    char *path = mem_strdup(dir);
    int status = 0;
    for (char *at = path; status == 0 && *at && (at = strchr(at + 1, '/'));) {
        if (!at[strspn(at, "/")])
            break; /* only slashes follow, so this is `dir` itself */
        *at = '\0';
        if (mkdir(path, 0755) < 0 && errno != EEXIST)
            status = -errno;
        *at = '/';
    }
    mem_free(path);
    return status;
}

int disk_sync_parents(struct disk *disk, const char *dir, struct disk_file *inside)
{
    char *path = mem_strdup(dir);
    int status = 0;
    while (status == 0 && path_to_parent(path)) {
        status = disk->table->sync_dir(disk, path);
        if (status != -EACCES && status != -EINVAL)
            continue;
        /* Ignore errors of sync_all, which may concern another program's file. If the file system
         * itself has failed, the following sync fails too. */
        (void)disk->table->sync_all(inside);
        status = disk->table->sync(inside);
    }
    mem_free(path);
    return status;
}

char *disk_real_path(const char *dir)
{
    char real[PATH_MAX];
    if (realpath(dir, real))
        return mem_strdup(real);
    if (errno != ENOENT)
        return NULL;
    size_t end = strlen(dir), begin;
    while (end > 0 && dir[end - 1] == '/')
        end--;
    for (begin = end; begin > 0 && dir[begin - 1] != '/';)
        begin--;
    char *parent = begin ? mem_strndup(dir, begin) : mem_strdup(".");
    int error = end == 0 ? ENOENT : realpath(parent, real) ? 0 : errno;
    mem_free(parent);
    errno = error;
    return error ? NULL
                 : mem_printf("%s/%.*s", real[1] ? real : "", (int)(end - begin), dir + begin);
}

bool disk_path_is_in(const char *path, const char *dir)
{
    size_t len = strcmp(dir, "/") == 0 ? 0 : strlen(dir);
    return strncmp(path, dir, len) == 0 && (!path[len] || path[len] == '/');
}
