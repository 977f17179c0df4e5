/*
 * socket_tls.h - the TLS part of a socket: the handshake, and encrypted input and output.
 *
 * OpenSSL works directly on the non-blocking descriptor. The steps of a handshake, which take some
 * milliseconds of computing, run on the thread pool. Until a step is done, the event loop does not
 * use the descriptor. At most HANDSHAKES_MAX steps run at the same time, so that the storage always
 * finds a free thread, and only one if the loop would otherwise find no free processor. The time
 * limit of a handshake is that of a login (connections.login.max.ms).
 */
#ifndef BROKER_NETWORK_SOCKET_TLS_H
#define BROKER_NETWORK_SOCKET_TLS_H

#include <stdbool.h>

#include "broker/network/socket.h"

struct socket_tls;

/* Add TLS to a new socket of a TLS listener. */
void socket_tls_open(struct socket *socket);
/* Free the TLS part and close the descriptor; after a handshake, tell the client first. If a step
 * of the handshake is running, this happens when the step is done. */
void socket_tls_close(struct socket *socket);

/* Return whether the handshake is finished. */
bool socket_tls_is_open(const struct socket *socket);
/* Return the events of libuv that the socket waits for. */
int socket_tls_events(const struct socket *socket);
/* Continue the handshake or read and handle input. Returns 0, or -errno if the connection must be
 * closed. */
int socket_tls_receive(struct socket *socket) MUST_CHECK;
/* Return how many bytes the socket must at least receive until `plain` more can be decrypted. */
size_t socket_tls_missing_input(const struct socket *socket, size_t plain);
/* Send output. Returns 1 if all output was sent, 0 if some is left, or -errno if the connection
 * must be closed. */
int socket_tls_send(struct socket *socket) MUST_CHECK;

/* Continue with the handshakes that wait for slow ones: the function of the timer
 * listeners->slow_handshakes. */
void handshakes_resume(struct timer *timer);

#endif
