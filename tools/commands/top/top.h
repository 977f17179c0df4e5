/* top.h - `millrace top`: shows the rates, latencies and busiest parts of a running broker. */
#ifndef TOOLS_TOP_H
#define TOOLS_TOP_H

#include "tools/cli/command.h"

/* A table with this one command. */
extern const struct command top_commands[];

#endif
