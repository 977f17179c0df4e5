/* See rocksdb_library.h. */
#include "processors/state/disk/rocksdb_library.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

enum { MAJOR_MAX = 12, MINOR_MAX = 11 };

/* The C interface only grows, but the name of the file changes with each release. Some systems put
 * the minor version into the name, others do not. */
static void *open_library(void)
{
    char name[40];
    void *library = NULL;
    for (int major = 7; !library && major <= MAJOR_MAX; major++) {
        for (int minor = major == 7 ? 8 : 0; !library && minor <= MINOR_MAX; minor++) {
            (void)snprintf(name, sizeof(name), "librocksdb.so.%d.%d", major, minor);
            library = dlopen(name, RTLD_LAZY | RTLD_LOCAL);
        }
        (void)snprintf(name, sizeof(name), "librocksdb.so.%d", major);
        library = library ? library : dlopen(name, RTLD_LAZY | RTLD_LOCAL);
    }
    return library;
}

int rocksdb_library_load(struct rocksdb_library *ret, char *error, size_t error_size)
{
#define ROCKSDB_NAME(name) #name,
    static const char *const names[] = { ROCKSDB_FUNCTIONS(ROCKSDB_NAME) };
    void *functions[ARRAY_COUNT(names)], *library = open_library();
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        functions[i] = library ? dlsym(library, names[i]) : NULL;
        if (!functions[i]) {
            (void)snprintf(error, error_size,
                "RocksDB 7.8 or later is missing: install the package librocksdb-dev (Debian, "
                "Ubuntu) or rocksdb (Fedora)");
            return -ENOPKG;
        }
    }
    /* C has no cast from an object pointer to a function pointer, but POSIX allows this copy. */
    _Static_assert(sizeof(*ret) == sizeof(functions), "one pointer for each function");
    memcpy(ret, functions, sizeof(functions));
    return 0;
}
