/* acls.h - the subcommands of `millrace acls`. */
#ifndef TOOLS_ACLS_H
#define TOOLS_ACLS_H

#include "tools/cli/command.h"

extern const struct command acls_commands[];

#endif
