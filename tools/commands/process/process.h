/* process.h - the subcommands of `millrace process`. */
#ifndef TOOLS_PROCESS_H
#define TOOLS_PROCESS_H

#include "tools/cli/command.h"

extern const struct command process_commands[];

#endif
