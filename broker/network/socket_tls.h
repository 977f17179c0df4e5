/*
 * socket_tls.h - the TLS part of a socket: the handshake, and encrypted input and output.
 *
 * OpenSSL works directly on the non-blocking descriptor. The steps of a handshake, which take some
 * milliseconds of computing, run on the thread pool. Until a step is done, the event loop does not
 * use the descriptor. At most HANDSHAKES_MAX steps run at the same time, so that the storage always
 * finds a free thread. With few CPUs only one step runs, so that a CPU stays free for the event
 * loop. The time limit of a handshake is that of a login (connections.login.max.ms).
 */
#ifndef BROKER_NETWORK_SOCKET_TLS_H
#define BROKER_NETWORK_SOCKET_TLS_H

#include <stdbool.h>

#include "broker/network/socket.h"

struct socket_tls;

/* Add TLS to a new socket of a TLS listener. */
void socket_tls_open(struct socket *socket);
/* Free the TLS state and close the descriptor. If the handshake is complete, send close_notify
 * first. If a handshake step is running, closing is deferred until that step is done. */
void socket_tls_close(struct socket *socket);

/* Return whether the handshake is finished. */
bool socket_tls_is_open(const struct socket *socket);
/* Return the events of libuv that the socket waits for. */
int socket_tls_events(const struct socket *socket);
/* Continue the handshake or read and handle input. Returns 0, or -errno if the connection must be
 * closed. */
int socket_tls_receive(struct socket *socket) MUST_CHECK;
/* Return the minimum number of bytes to receive before `plain` more bytes can be decrypted. */
size_t socket_tls_missing_input(const struct socket *socket, size_t plain);
/* Send output. Returns 1 if all output was sent, 0 if some is left, or -errno if the connection
 * must be closed. */
int socket_tls_send(struct socket *socket) MUST_CHECK;

/* Resume the handshakes that wait for slow handshakes to end. This is the callback of the timer
 * listeners->slow_handshakes. */
void handshakes_resume(struct timer *timer);

#endif
