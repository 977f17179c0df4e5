/* process_test.h - `millrace process test`: runs a processor without a broker. */
#ifndef TOOLS_COMMANDS_PROCESS_PROCESS_TEST_H
#define TOOLS_COMMANDS_PROCESS_PROCESS_TEST_H

#include "tools/cli/command.h"

enum { PROCESS_TEST_ARGUMENTS_MAX = 10000 };

struct process_test_settings {
    struct settings settings;
    const char *name;
    struct texts configs;
    int64_t partitions, commit;
    bool live, state, quiet;
};

extern const struct option process_test_options[];
extern const char process_test_details[];
int process_test_run(struct settings *base);

#endif
