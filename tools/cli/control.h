/* control.h - sends a request to the running broker over its control socket (HTTP/1.1, JSON). */
#ifndef TOOLS_CLI_CONTROL_H
#define TOOLS_CLI_CONTROL_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum {
    CONTROL_ERROR_SIZE = 512,
    CONTROL_RESPONSE_MAX = 64 << 20, /* largest body of a response, in bytes */
};

struct control_socket {
    const char *socket; /* path of the control socket */
    /* limit of each wait: to connect, to send, to receive more bytes; 0: no limit */
    int64_t timeout_s;
    /* Wait until the socket `fd` is readable. Returns false to cancel the request. May be NULL. */
    bool (*wait)(void *context, int fd);
    void *context;                  /* of `wait` */
    char error[CONTROL_ERROR_SIZE]; /* message after an error */
};

/* Return the path of the socket: `given`, or $MILLRACE_SOCKET, or control.sock in the default data
 * directory (/var/lib/millrace for root, ~/.local/share/millrace for others). The caller frees the
 * path with mem_free. */
char *control_socket_path(const char *given);

/* Send a request. `body` may be NULL; the function releases it. Returns
 *   EXIT_DONE         the broker sent a 2xx response; *ret has its JSON, which the caller releases
 *   EXIT_FAILED       the broker refused the request or sent an invalid response
 *   EXIT_UNREACHABLE  the broker did not answer
 * After an error, control->error has a message. */
int control_request(struct control_socket *control, const char *method, const char *path,
    json_t *body, json_t **ret) MUST_CHECK;

/* The same, but return the JSON as text, so that its numbers keep all digits. After EXIT_FAILED,
 * *ret has the response with the error, if there is one. Further result:
 *   EXIT_INTERRUPTED  `wait` returned false before the response; the broker cancels the request */
int control_request_text(struct control_socket *control, const char *method, const char *path,
    json_t *body, struct out *ret) MUST_CHECK;

/* Return "COLLECTION" "NAME" "REST" as the path of a request, with %XX for special characters of
 * the name. Free it with mem_free. */
char *control_path(const char *collection, const char *name, const char *rest);

#endif
