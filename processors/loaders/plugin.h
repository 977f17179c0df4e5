/*
 * plugin.h - loads a plugin: checks its file, copies it, and lets the loader of this kind of file
 * make a module from it (loader.h).
 *
 * The functions block: call them from a job of the work pool. Load one plugin at a time.
 */
#ifndef PROCESSORS_LOADERS_PLUGIN_H
#define PROCESSORS_LOADERS_PLUGIN_H

#include <stdbool.h>
#include <stddef.h>

#include "processors/include/millrace/processor.h"
#include "protocol/base/arena.h"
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
    const struct loader *loader;
    void *handle; /* the loader's handle, or NULL */
    char *path;   /* path of the private copy, or NULL */
};

/* Return whether a file of this name has native code, as opposed to SQL. */
bool plugin_is_native(const char *file);

/* A module without a file, named "builtin:NAME". It is linked into the program, or a loader makes
 * it from the text of a setting. */
struct plugin_builtin {
    const char *file;
    const mr_module *const *modules; /* modules linked into the program, NULL-terminated; or NULL */
    const struct setting *settings;
    size_t setting_count;
};
bool plugin_is_builtin(const char *file);
/* Return the text from which a loader makes the module, or NULL if there is none. */
const char *plugin_builtin_text(const struct plugin_builtin *builtin);
/* Open `file`, a built-in module or a script, from this text, as plugin_open_builtin does. */
int plugin_open_text(struct plugin *plugin, const char *file, const char *text, char *error,
    size_t error_size) MUST_CHECK;
/* Read the text of a script, for plugin_open_text. The caller frees *ret with mem_free. Returns 0,
 * or -errno with a message in `error`. */
int plugin_read_script(const char *path, char **ret, char *error, size_t error_size) MUST_CHECK;
/* Open a built-in module into a zeroed `plugin`. Returns 0, or -errno with a message in `error`. */
int plugin_open_builtin(struct plugin *plugin, const struct plugin_builtin *builtin, char *error,
    size_t error_size) MUST_CHECK;

/* Upgrade the settings of a plugin that was loaded in format 7 or earlier; their values are from
 * mem_alloc. Returns whether its file must be read with plugin_read_upgraded from now on. */
bool plugin_upgrade(const char *file, struct setting *settings, size_t setting_count);
/* Read such a file for plugin_open_text. The caller frees *ret with mem_free; it is NULL for a kind
 * of file that needs no upgrade. Returns 0, or -errno with a message in `error`. */
int plugin_read_upgraded(const char *path, char **ret, char *error, size_t error_size) MUST_CHECK;

/* Copy `file` to `dir`/<hash of its content> and load the copy. Creates `dir` if it is missing.
 * `file` may already be such a copy. Returns 0, or -errno with a message in `error`. */
int plugin_open(struct plugin *plugin, const char *file, const char *dir, char *error,
    size_t error_size) MUST_CHECK;
/* Load `path`, a private copy of the plugin `file`, without trying it first. Constructors and other
 * code of the plugin run at once, so call this only in a process that may crash. Returns 0, or
 * -errno with a message in `error`. */
int plugin_load(struct plugin *plugin, const char *path, const char *file, char *error,
    size_t error_size) MUST_CHECK;
/* Check `file`, and load it as plugin_load does, but without a copy. For command-line tools. */
int plugin_load_file(
    struct plugin *plugin, const char *file, char *error, size_t error_size) MUST_CHECK;
/* The private copy of a plugin that runs in a worker process. */
struct plugin_copy {
    char *path; /* plugin_end_copy frees it */
    bool created;
};
/* Check `file`, and copy it to `dir`, without loading it. Returns 0, or -errno with a
 * message in `error`. */
int plugin_make_copy(struct plugin_copy *copy, const char *file, const char *dir, char *error,
    size_t error_size) MUST_CHECK;
/* Free the path. If the plugin is not usable, also delete a copy that plugin_make_copy has
 * created. */
void plugin_end_copy(struct plugin_copy *copy, bool usable);

/* Unload the plugin, but keep the copy on disk. None of the plugin's code may be running. Accepts a
 * zeroed struct. */
void plugin_close(struct plugin *plugin);

#endif
