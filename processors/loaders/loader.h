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
    void *handle;            /* unless it is NULL, it is passed to `close`, also after an error */
    const mr_module *module; /* the caller checks and copies it */
    char error[LOADER_ERROR_SIZE];
};

struct loader {
    const char *suffix; /* of the names of its files, without the dot; case does not matter */
    /* Its plugins can crash or reach the system, so they run in a worker process. A trusted one is
     * first tried in a child process. */
    bool needs_isolation;
    /* If not NULL, "builtin:<suffix>" loads the text in this setting. Only for a loader with
     * open_text that needs no isolation. */
    const char *setting, *setting_help;
    /* Return what is wrong with the content of a file, or NULL, without running it. May be NULL. */
    const char *(*fault)(struct bytes content);
    /* Open a file, or its text as UTF-8; a loader has one of the two. Returns 0, or -errno with a
     * message in the result. */
    int (*open_file)(const char *path, struct loader_result *result);
    int (*open_text)(struct bytes text, struct loader_result *result);
    void (*close)(void *handle);
};

extern const struct loader shared_object_loader, sql_loader;

#endif
