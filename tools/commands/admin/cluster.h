/* cluster.h - `millrace cluster`. */
#ifndef CLIENT_CLUSTER_H
#define CLIENT_CLUSTER_H

#include "tools/cli/command.h"

extern const struct command cluster_command;

#endif
