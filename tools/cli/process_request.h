/* process_request.h - requests of the `process` commands to the running broker. */
#ifndef TOOLS_CLI_PROCESS_REQUEST_H
#define TOOLS_CLI_PROCESS_REQUEST_H

#include <jansson.h>

#include "tools/cli/command.h"

/* The settings of all commands that send requests, and their options. */
struct process_settings {
    struct settings settings;
    const char *socket;
    int64_t timeout_s;
    bool json;
};

extern const struct option process_options[];

/* Send a request with control_request. Prints a message after an error. */
int process_request(const struct process_settings *settings, const char *method, const char *path,
    json_t *body, json_t **ret) MUST_CHECK;

#endif
