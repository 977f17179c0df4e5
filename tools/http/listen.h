/* listen.h - opens the listening socket that an option names. */
#ifndef TOOLS_HTTP_LISTEN_H
#define TOOLS_HTTP_LISTEN_H

#include <sys/socket.h>

#include "tools/cli/command.h"

enum { LISTEN_HOST_SIZE = 256 };

struct listening {
    int fd; /* non-blocking */
    char host[LISTEN_HOST_SIZE];
    uint16_t port; /* the bound port; the kernel chooses it if the option has 0 */
    struct sockaddr_storage address;
};

/* Listen at `value`, which is HOST:PORT. Returns EXIT_DONE, or another exit code after printing an
 * error message. */
int listen_open(const struct settings *settings, const char *option, const char *value,
    struct listening *ret) MUST_CHECK;

#endif
