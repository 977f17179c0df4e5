/*
 * plugin.h - loads a plugin, which is a shared object on disk: checks the file, copies it, tries to
 * load it in a child process, and opens it with dlopen.
 *
 * A plugin can also be a script of SQL queries, in a file whose name ends with .sql.
 *
 * The functions block: call them from a job of the work pool. Load one plugin at a time.
 */
#ifndef PROCESSORS_LOADERS_PLUGIN_H
#define PROCESSORS_LOADERS_PLUGIN_H

#include <stdbool.h>
#include <stddef.h>

#include "processors/include/millrace/processor.h"
#include "protocol/base/arena.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum {
    PLUGIN_SIZE_MAX = 64 << 20,
    PLUGIN_TRY_MS = 5000,
    PLUGIN_DECLARATIONS_MAX = 4 << 20, /* memory for the declarations of a plugin */
};

struct plugin {
    /* Set by the caller: time limit in ms for the child process; 0: PLUGIN_TRY_MS. */
    int try_ms;
    const mr_module *module;   /* made by module_copy; valid until plugin_close */
    struct arena declarations; /* memory of `module` */
    void *handle;
    struct sql_module *script; /* in place of `handle`; or NULL */
    char *path;                /* path of the private copy */
};

/* Return whether a file of this name is a script. */
bool plugin_is_script(const char *file);

/* Copy `file` to `dir`/<hash of its content>.so and load the copy. Creates `dir` if it is missing.
 * `file` may already be such a copy. Returns 0, or -errno with a message in `error`. */
int plugin_open(struct plugin *plugin, const char *file, const char *dir, char *error,
    size_t error_size) MUST_CHECK;
/* Load `path`, a private copy of the plugin `file`, without trying it first. Constructors and other
 * code of the plugin run at once, so call this only in a process that may crash. Returns 0, or
 * -errno with a message in `error`. */
int plugin_load(struct plugin *plugin, const char *path, const char *file, char *error,
    size_t error_size) MUST_CHECK;
/* Check that `file` is a complete ELF shared object for this machine, without loading it. Returns
 * 0, or -errno with a message in `error`. */
int plugin_check(const char *file, char *error, size_t error_size) MUST_CHECK;
/* The private copy of a plugin that runs in a worker process. */
struct plugin_copy {
    char *path; /* `dir`/<hash of its content>.so; the caller frees it with mem_free */
    bool created;
};
/* Check the ELF file `file`, and copy it to `dir`, without loading it. Returns 0, or -errno with a
 * message in `error`. */
int plugin_make_copy(struct plugin_copy *copy, const char *file, const char *dir, char *error,
    size_t error_size) MUST_CHECK;
/* Free the path. If the plugin is not usable, also delete a copy that plugin_make_copy has
 * created. */
void plugin_end_copy(struct plugin_copy *copy, bool usable);
/* Delete the directory of the copies, if it exists. */
void plugin_remove_copies(const char *dir);

/* Unload the plugin, but keep the copy on disk. None of the plugin's code may be running. Accepts a
 * zeroed struct. */
void plugin_close(struct plugin *plugin);

/* Return NULL if the bytes are a complete ELF shared object for this machine; otherwise return a
 * message that names the mistake. */
const char *plugin_fault(struct bytes content);

#endif
