/* process_run.h - `millrace process run`. */
#ifndef TOOLS_PROCESS_RUN_H
#define TOOLS_PROCESS_RUN_H

#include "tools/cli/command.h"

extern const struct option process_run_options[];
int process_run_run(struct settings *base);

#endif
