/* process_load.h - `millrace process load`. */
#ifndef TOOLS_COMMANDS_PROCESS_PROCESS_LOAD_H
#define TOOLS_COMMANDS_PROCESS_PROCESS_LOAD_H

#include "tools/cli/process_request.h"

struct load_settings {
    struct process_settings process;
    const char *name;
    struct texts configs;
    bool replace, trusted;
    /* used by `process run` only */
    bool until_end, keep_state;
    bool no_state; /* refuse to load a processor that has saved state */
    const char *bootstrap, *command_config, *profile, *state_dir, *metrics;
    struct texts properties;
};

extern const struct option process_load_options[];
int process_load_run(struct settings *base);

/* Fill the body of the request that loads a processor. Prints a message after an error. */
int process_load_body(const struct load_settings *settings, json_t *body) MUST_CHECK;

#endif
