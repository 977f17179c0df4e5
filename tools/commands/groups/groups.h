/* groups.h - the subcommands of `millrace groups`. */
#ifndef CLIENT_GROUPS_H
#define CLIENT_GROUPS_H

#include "tools/cli/command.h"

extern const struct command groups_list_command, groups_describe_command; /* groups.c */
extern const struct command groups_reset_command;
extern const struct command groups_delete_command;

#endif
