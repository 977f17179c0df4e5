/*
 * connection.h - a task's own connections to the brokers of a cluster, without TLS and SASL.
 *
 * A connection has at most one request in flight. Its first request asks for the broker's versions.
 * Errors have librdkafka's codes, which include Kafka's. A connection is closed after an error.
 */
#ifndef TOOLS_CLUSTER_CLIENT_CONNECTION_H
#define TOOLS_CLUSTER_CLIENT_CONNECTION_H

#include <librdkafka/rdkafka.h>

#include "protocol/base/list.h"
#include "protocol/kafka/messages.h"
#include "tools/link/link.h"

enum { CONNECTION_TEXT_SIZE = 256 };

enum connection_call { CONNECTION_IDLE, CONNECTION_VERSIONS, CONNECTION_REQUEST };

struct own_connection {
    struct list node;
    char *host;
    int port;
    unsigned address; /* which of the host's addresses is tried next */
    struct link link;
    enum connection_call call; /* the request in flight */
    enum api_key key;
    uint32_t correlation_id;
    struct out request;
    int64_t sent_ns;
    bool ready; /* the last connections_poll found an event */
};

struct connections {
    rd_kafka_t *rk; /* has the properties, and asks for metadata */
    char client_id[CONNECTION_TEXT_SIZE];
    int family; /* of addresses, or AF_UNSPEC */
    int32_t timeout_ms, setup_timeout_ms;
    const enum api_key *apis; /* a broker must have these in the versions of link_request.h */
    size_t api_count;
    struct list all;
    struct arena arena; /* of the last response */
    struct pollfd *polls;
    size_t poll_capacity;
};

/* Initialize the connections with the properties of a client. */
void connections_init(
    struct connections *connections, rd_kafka_t *rk, const enum api_key *apis, size_t api_count);
/* Return whether the properties allow these connections in place of librdkafka's. */
bool connections_are_usable(const struct connections *connections);
/* Close the connections. Accepts a zeroed struct. */
void connections_done(struct connections *connections);
/* Return a property of the client, in `text`. It is empty if it is not set, or too long. */
const char *connections_property(
    const struct connections *connections, const char *key, char text[CONNECTION_TEXT_SIZE]);
int32_t connections_number(const struct connections *connections, const char *key);

/* Return the connection to an address. A new one is added, but not opened. */
struct own_connection *connections_at(struct connections *connections, struct bytes host, int port);
/* Return the connection to the leader of a partition of the one topic in `metadata`, or NULL. */
struct own_connection *connections_leader(
    struct connections *connections, const struct rd_kafka_metadata *metadata, int32_t partition);
/* Wait until a connection with a request has an event, `wake_fd` is readable (-1: none), or
 * `until_ns`. Returns whether `wake_fd` is readable. */
bool connections_poll(struct connections *connections, int wake_fd, int64_t until_ns);

/* Start to connect, and ask for the versions. */
rd_kafka_resp_err_t connection_open(
    struct connections *connections, struct own_connection *connection) MUST_CHECK;
/* Send a request on an open, idle connection. */
rd_kafka_resp_err_t connection_send(struct connections *connections,
    struct own_connection *connection, enum api_key key, const void *request) MUST_CHECK;
/* Continue the call of a connection after connections_poll. `wait_ms` is the time for which the
 * request lets the broker wait. After a CONNECTION_REQUEST, `response` is valid until the next
 * call. Returns RD_KAFKA_RESP_ERR__IN_PROGRESS if the call has not ended, and
 * RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE if the broker is too old. */
rd_kafka_resp_err_t connection_receive(struct connections *connections,
    struct own_connection *connection, int32_t wait_ms, void *response) MUST_CHECK;
void connection_close(struct own_connection *connection);

#endif
