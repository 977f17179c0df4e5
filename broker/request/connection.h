/*
 * connection.h - one connection of a client, without its socket: received bytes become frames and
 * requests, responses become bytes to send.
 *
 * connection_reserve returns the memory into which the socket reads the next bytes. Responses are
 * sent in the order of the requests: connection_output lists the pieces to send, and
 * connection_sent removes the bytes that the socket has sent.
 *
 * Limits: frame size (socket.request.max.bytes), requests in flight and their bytes
 * (connection.inflight.*), unsent responses (CONNECTION_OUTPUT_MAX), and the memory of all
 * connections (memory.h). At a limit the connection calls transport.pause and handles no further
 * request.
 */
#ifndef BROKER_REQUEST_CONNECTION_H
#define BROKER_REQUEST_CONNECTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "broker/request/request.h"

struct file_ranges;

/* The name of a client that has neither logged in nor shown a certificate. */
#define CONNECTION_ANONYMOUS "ANONYMOUS"

enum {
    /* Above this number of unsent bytes, no further request is handled. */
    CONNECTION_OUTPUT_MAX = 1024 * 1024,
    CONNECTION_PEER_SIZE = 64,
};

/* The socket, or its replacement in a test. The functions are called on the event loop's thread.
 * wants_output can be called while a request of another connection is handled. */
struct transport {
    /* Called when there is output to send and there was none before. */
    void (*wants_output)(struct transport *transport);
    void (*pause)(struct transport *transport, bool paused); /* stop or continue reading */
    /* Close the socket now and call connection_destroy. Called from broker_turn only. */
    void (*close)(struct transport *transport);
    /* NULL: the transport can only send bytes that are in memory. */
    struct file_ranges *file_ranges;
};

/* The address that responses advertise to clients of one listener. */
struct endpoint {
    const char *listener_name; /* such as "PLAINTEXT" */
    struct bytes host;
    int32_t port;
    const struct listener_config *listener; /* NULL in tests: no TLS and no SASL */
};

/* Create a connection. `endpoint` must outlive it. `peer` ("127.0.0.1:51234") is for the log,
 * `client_host` ("/127.0.0.1") for DescribeGroups; both are copied. */
struct connection *connection_create(struct broker *broker, struct transport *transport,
    const struct endpoint *endpoint, const char *peer, const char *client_host);
/* Set the principal of the client without its type, such as "alice" for User:alice. Called after a
 * TLS handshake with a client certificate, and after a login. Until then it is
 * CONNECTION_ANONYMOUS. */
void connection_set_principal(struct connection *connection, const char *name);
/* Return the name of the principal, valid until it is set again. */
const char *connection_principal(const struct connection *connection);
/* Return the principal with its type, such as "User:alice". */
const char *connection_typed_principal(const struct connection *connection);
/* Return the address and port of the client, for the log. */
const char *connection_peer(const struct connection *connection);
/* Cancel all requests in flight and free the connection. */
void connection_destroy(struct connection *connection);

/* Return memory for the next bytes from the socket, valid until connection_received is called.
 * *ret_len is 0 if the connection is paused or has failed. */
void connection_reserve(struct connection *connection, uint8_t **ret_data, size_t *ret_len);
/* Handle `len` bytes that were written to the memory from connection_reserve. Returns -errno after
 * logging an error; the caller must then close the transport. */
int connection_received(struct connection *connection, size_t len) MUST_CHECK;
/* Return the minimum number of bytes still missing from the next request. Returns 0 while the
 * connection is paused or its client has not logged in. */
size_t connection_missing_input(const struct connection *connection);
/* For tests: pass bytes to the connection as a socket does, until the connection is paused.
 * *ret_taken is the number of bytes that the connection has accepted. */
int connection_input(
    struct connection *connection, const void *data, size_t len, size_t *ret_taken) MUST_CHECK;

/* List the next bytes to send as at most iov_max pieces, valid until connection_sent. Returns the
 * number of pieces; 0: there is nothing to send. If the transport has `file_ranges`, the last piece
 * can be in a file. Then its iov_base is NULL. */
int connection_output(struct connection *connection, struct iovec *iov, int iov_max);
/* Return the file descriptor of the first piece of the output, and set *ret_position to the piece's
 * position in the file. Call this function only if that piece is in a file. */
int connection_output_file(const struct connection *connection, uint64_t *ret_position);
struct file_ranges *connection_file_ranges(const struct connection *connection);
/* Remove the first `len` bytes of the output, because the socket has sent them. */
void connection_sent(struct connection *connection, size_t len);
/* Return whether there is no request in flight and no byte to send. */
bool connection_idle(const struct connection *connection);

/* Stop reading and handling requests for `ms`, because the client is over a quota. */
void connection_throttle(struct connection *connection, int32_t ms);

/* Handle input that had to wait because of a limit. If the connection has failed, close it instead.
 * Called by broker_turn. */
void connection_resume(struct connection *connection);

#endif
