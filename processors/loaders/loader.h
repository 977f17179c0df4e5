/*
 * loader.h - a loader makes a module from one kind of file. Each has a file in this folder, and a
 * row in the table of plugin.c.
 */
#ifndef PROCESSORS_LOADERS_LOADER_H
#define PROCESSORS_LOADERS_LOADER_H

#include <stdbool.h>

#include "processors/include/millrace/processor.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum { LOADER_ERROR_SIZE = 1024 };

struct loader_result {
    void *handle;            /* if not NULL, passed to `close`, even after an error */
    const mr_module *module; /* the caller checks and copies it */
    char error[LOADER_ERROR_SIZE];
};

struct loader {
    const char *suffix; /* file name suffix, without the dot; case does not matter */
    /* The loader's plugins are native code that can make system calls, so they get the strictest
     * sandbox. A trusted plugin runs in the broker, after a trial in a child process. */
    bool native;
    /* If `setting` is not NULL, the file name "builtin:<suffix>" loads the text of that setting.
     * Allowed only for a loader that has open_text and is not native. */
    const char *setting, *setting_help;
    /* Check a file's content without running it. Returns an error text or NULL. May be NULL. */
    const char *(*fault)(struct bytes content);
    /* A loader has exactly one of these: open_file takes a path, and open_text takes the file's
     * content as UTF-8. Both return 0, or -errno with a message in the result. */
    int (*open_file)(const char *path, struct loader_result *result);
    int (*open_text)(struct bytes text, struct loader_result *result);
    void (*close)(void *handle);
    /* Return a text that was loaded in format 7 or earlier so that it keeps its meaning. The caller
     * frees it with mem_free. May be NULL. */
    char *(*upgrade)(struct bytes text);
};

extern const struct loader shared_object_loader, sql_loader;

#endif
