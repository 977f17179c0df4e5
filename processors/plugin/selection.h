/*
 * selection.h - the processors of a module that a command runs outside a broker, with the names,
 * settings and topics that a broker would give them.
 */
#ifndef PROCESSORS_PLUGIN_SELECTION_H
#define PROCESSORS_PLUGIN_SELECTION_H

#include "processors/plugin/settings.h"

struct selected_processor {
    char *name;
    struct task_settings settings; /* uses CODEC_NONE: the command's producer compresses */
    enum codec compression;
    char **targets; /* see targets_name */
    size_t target_count;
};

struct selection {
    const mr_processor *alone; /* the only one, if the module has one or `name` names one */
    struct selected_processor *processors;
    size_t count;
    struct setting *given;
    size_t given_count;
};

/* Select processors by `name`, as in struct processors_load. Each processor gets those `settings`
 * (KEY=VALUE) whose keys it accepts. The texts must outlive the selection. Returns 0, or -EINVAL
 * with a message in `error`. Call selection_done even after an error. */
int selection_init(struct selection *selection, const mr_module *module, const char *name,
    const char *const *settings, size_t setting_count, char *error, size_t error_size) MUST_CHECK;
void selection_done(struct selection *selection);

#endif
