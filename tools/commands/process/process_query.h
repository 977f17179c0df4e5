/* process_query.h - `millrace process query`: reads the state of a running processor. */
#ifndef TOOLS_COMMANDS_PROCESS_PROCESS_QUERY_H
#define TOOLS_COMMANDS_PROCESS_PROCESS_QUERY_H

#include "tools/cli/process_request.h"

struct process_query_settings {
    struct process_settings process;
    const char *from, *to, *prefix, *time;
    int64_t limit;
};

extern const struct option process_query_options[];
extern const char process_query_details[];
int process_query_run(struct settings *base);

#endif
