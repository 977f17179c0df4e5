/* command.h - `millrace bench`: a load generator for any Kafka broker. */
#ifndef BENCH_COMMAND_H
#define BENCH_COMMAND_H

#include "tools/cli/command.h"

/* A table with this one command. */
extern const struct command bench_commands[];

#endif
