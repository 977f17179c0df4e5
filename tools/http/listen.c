/* listen.c - see listen.h. */
#include "tools/http/listen.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

#include "protocol/http/url.h"

enum { PORT_SIZE = 8, BACKLOG = 64 };

/* Split an address into host and port. */
static bool read_address(const char *text, char *host, char *port)
{
    const char *colon = strrchr(text, ':');
    size_t len = colon ? (size_t)(colon - text) : 0;
    bool bracket = len > 2 && text[0] == '[' && text[len - 1] == ']';
    int64_t number;

    if (bracket)
        text++, len -= 2;
    if (len == 0 || len >= LISTEN_HOST_SIZE || (!bracket && memchr(text, ':', len)) ||
        url_integer(colon + 1, 0, UINT16_MAX, &number))
        return false;
    memcpy(host, text, len);
    host[len] = '\0';
    (void)snprintf(port, PORT_SIZE, "%d", (int)number);
    return true;
}

/* Open a socket for one address. Returns it, or -errno. */
static int listen_at(const struct addrinfo *address)
{
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), on = 1;

    if (fd < 0)
        return -errno;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (bind(fd, address->ai_addr, address->ai_addrlen) < 0 || listen(fd, BACKLOG) < 0) {
        int error = -errno;
        (void)close(fd);
        return error;
    }
    return fd;
}

int listen_open(
    const struct settings *settings, const char *option, const char *value, struct listening *ret)
{
    struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE }, *list;
    socklen_t size = sizeof(ret->address);
    char port[PORT_SIZE];

    *ret = (struct listening){ .fd = -EADDRNOTAVAIL };
    if (!read_address(value, ret->host, port)) {
        command_error(
            settings, "%s needs HOST:PORT, such as 127.0.0.1:8080, not '%s'", option, value);
        return EXIT_USAGE;
    }
    int found = getaddrinfo(ret->host, port, &hints, &list);
    if (found) {
        command_error(settings, "%s %s: %s", option, value, gai_strerror(found));
        return EXIT_FAILED;
    }
    for (const struct addrinfo *one = list; one && ret->fd < 0; one = one->ai_next)
        ret->fd = listen_at(one);
    freeaddrinfo(list);
    if (ret->fd == -EADDRINUSE)
        command_error(settings, "cannot listen on %s: %s; %s 127.0.0.1:0 takes a free port", value,
            strerror(EADDRINUSE), option);
    else if (ret->fd < 0)
        command_error(settings, "cannot listen on %s: %s", value, strerror(-ret->fd));
    if (ret->fd < 0)
        return EXIT_FAILED;
    CHECK(getsockname(ret->fd, (struct sockaddr *)&ret->address, &size) == 0);
    /* The port has the same place in the addresses of IPv4 and IPv6. */
    ret->port = ntohs(((const struct sockaddr_in *)&ret->address)->sin_port);
    return EXIT_DONE;
}
