/* command.h - the command `millrace mirror`. */
#ifndef MIRROR_COMMAND_H
#define MIRROR_COMMAND_H

#include "tools/cli/command.h"

extern const struct command mirror_command;

#endif
