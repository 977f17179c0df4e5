/* Sends the requests of the `process` commands. See process_request.h. */
#include "tools/cli/process_request.h"

#include <stdio.h>

#include "protocol/base/mem.h"
#include "tools/cli/control.h"

#define FIELD(member) offsetof(struct process_settings, member)
const struct option process_options[] = {
    { 's', "socket", "PATH",
        "the broker's control socket (default: $MILLRACE_SOCKET, or control.sock in\n"
        "/var/lib/millrace (root) or ~/.local/share/millrace)",
        NULL, OPTION_TEXT, FIELD(socket), 0, 0 },
    { 0, "timeout", "SECONDS", "how long to wait for a response", "10", OPTION_INTEGER,
        FIELD(timeout_s), 1, 86400 },
    { 0, "json", NULL, "print JSON", NULL, OPTION_SWITCH, FIELD(json), 0, 0 },
    { 0 },
};
#undef FIELD

int process_request(const struct process_settings *settings, const char *method, const char *path,
    json_t *body, json_t **ret)
{
    char *socket = control_socket_path(settings->socket);
    struct control_socket control = { .socket = socket, .timeout_s = settings->timeout_s };

    int code = control_request(&control, method, path, body, ret);
    if (code)
        command_error(&settings->settings, "%s", control.error);
    mem_free(socket);
    return code;
}
