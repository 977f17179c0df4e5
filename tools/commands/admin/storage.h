/* storage.h - the subcommands of `millrace storage`. */
#ifndef TOOLS_STORAGE_H
#define TOOLS_STORAGE_H

#include "tools/cli/command.h"

extern const struct command storage_commands[];

#endif
