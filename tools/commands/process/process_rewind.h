/* process_rewind.h - `millrace process rewind`. */
#ifndef TOOLS_PROCESS_REWIND_H
#define TOOLS_PROCESS_REWIND_H

#include "tools/cli/process_request.h"

struct rewind_settings {
    struct process_settings process;
    const char *to;
    struct texts outputs;
};

extern const struct option process_rewind_options[];
int process_rewind_run(struct settings *base);

#endif
