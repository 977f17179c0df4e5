/* Finds the `millrace` executable, which runs plugins in worker processes. See library.h. */
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/library/library.h"
#include "protocol/base/mem.h"

/* Return DIRECTORY/SUFFIX if it is executable, or NULL. */
static char *program_in(const char *directory, size_t len, const char *suffix)
{
    char *path = mem_printf("%.*s/%s", (int)len, directory, suffix);
    if (len && access(path, X_OK) == 0)
        return path;
    mem_free(path);
    return NULL;
}

/* Return the program that was installed with this library: lib and bin have the same parent. */
static char *program_beside_library(void)
{
    static const char *const suffixes[] = { "../bin/millrace", "../../bin/millrace" };
    Dl_info info;
    const char *slash = dladdr(&suffixes, &info) ? strrchr(info.dli_fname, '/') : NULL;
    char *path = NULL;
    for (size_t i = 0; slash && !path && i < ARRAY_COUNT(suffixes); i++)
        path = program_in(info.dli_fname, (size_t)(slash - info.dli_fname), suffixes[i]);
    return path;
}

char *library_program(void)
{
    char *path = program_beside_library();
    const char *directory = getenv("PATH");
    while (!path && directory && *directory) {
        size_t len = strcspn(directory, ":");
        path = program_in(directory, len, "millrace");
        directory += len + (directory[len] != '\0');
    }
    return path ? path : mem_strdup("");
}
