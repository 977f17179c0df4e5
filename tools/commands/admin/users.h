/* users.h - the subcommands of `millrace users`. */
#ifndef TOOLS_USERS_H
#define TOOLS_USERS_H

#include "tools/cli/command.h"

extern const struct command users_commands[];

#endif
