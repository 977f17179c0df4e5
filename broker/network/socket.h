/*
 * socket.h - one accepted TCP connection: moves bytes between the kernel and struct connection.
 *
 * The socket uses libuv only to poll its non-blocking file descriptor, and reads and writes it
 * directly. So the kernel copies input into the memory of the request, and one system call sends
 * many responses. After socket_close, the event loop frees the socket.
 */
#ifndef BROKER_NETWORK_SOCKET_H
#define BROKER_NETWORK_SOCKET_H

#include <netinet/in.h>
#include <stdbool.h>
#include <uv.h>

#include "broker/network/listener.h"
#include "broker/request/connection.h"

struct socket_tls;

struct socket {
    uv_poll_t poll;
    struct transport transport;
    struct connection *connection; /* NULL after socket_close */
    struct listener *listener;
    struct address_count *address;
    struct list link, dirty_link; /* in listeners->sockets and listeners->dirty */
    int fd;
    struct low_water low_water;
    int events;             /* the libuv events that are currently polled */
    struct socket_tls *tls; /* NULL: a listener without TLS */
    bool paused, wants_write;
    struct endpoint endpoint; /* used if the listener has no advertised host */
    char host[INET6_ADDRSTRLEN];
};

/* Create a socket for the accepted file descriptor `fd`. After an error, `fd` is closed. Returns 0
 * or a negative error of libuv. */
int socket_open(int fd, struct listener *listener, struct address_count *address,
    const struct sockaddr_storage *peer) MUST_CHECK;
/* Try once to send pending output, then close the connection. */
void socket_close(struct socket *socket);
/* Send pending output as far as the kernel accepts it. */
void socket_flush(struct socket *socket);

/* Poll for the events that the socket waits for now. */
void socket_watch(struct socket *socket);

/* Write the address as text, without its port, for example "127.0.0.1" or "::1". An IPv4-mapped
 * IPv6 address is written as an IPv4 address. Returns the port. */
int32_t socket_address_text(const struct sockaddr_storage *address, char *to, size_t size);

#endif
