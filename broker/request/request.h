/*
 * request.h - one request from its frame to its response.
 *
 * request.c decodes the body into the request's arena and calls the handler of the API (api.h). The
 * handler fills `response` and ends the request, at once or later, by exactly one of
 *
 *   request_finish  send the response, after everything that it shows is durable
 *   request_drop    send no response (acks=0)
 *   request_fail    close the connection
 *
 * Handlers run in the order of the requests, and responses are sent in that order; several requests
 * of a connection may be in flight. A handler that waits keeps its state in the arena and sets
 * `cancel`, which is called if the connection closes first: it must cancel all waiters and timers
 * of the handler. The request is freed afterwards.
 *
 * Everything runs on the event loop's thread.
 */
#ifndef BROKER_REQUEST_REQUEST_H
#define BROKER_REQUEST_REQUEST_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/arena.h"
#include "protocol/base/buffer.h"
#include "protocol/base/bytes.h"
#include "protocol/base/list.h"
#include "storage/storage.h"

struct api;
struct api_schema;
struct broker;
struct commit;
struct connection;
struct frame;

enum request_stage {
    REQUEST_HANDLED,  /* the handler processes the request */
    REQUEST_PARKED,   /* waits for space in the write-ahead log */
    REQUEST_FINISHED, /* waits until everything that the response shows is durable */
    REQUEST_READY,    /* the response is sent after those of earlier requests */
    REQUEST_DROPPED,  /* the client gets no response */
};

struct request {
    struct broker *broker;
    struct connection *connection;
    const struct api *api;
    const struct api_schema *schema;
    int16_t version;
    int32_t correlation_id;
    struct bytes client_id; /* points into `frame`; null if the client sent none */
    struct buffer *frame;   /* a reference to the received bytes; `body` points into them */
    struct arena arena;     /* memory that is freed with the request; see request_alloc */
    void *body;             /* the decoded request, such as struct fetch_request */
    void *response;         /* such as struct fetch_response; the handler fills it */
    void *state;            /* for the handler's use */
    int32_t mutations;      /* partitions charged to the quota controller_mutation_rate */
    int32_t throttle_ms;    /* how long to stop reading the connection because of a quota */
    void (*cancel)(struct request *request);
    struct commit *commit; /* private to commit.c: the commit that will finish the request */

    /* private to connection.c and request.c */
    struct list link;     /* in connection->requests */
    uint64_t depends_lsn; /* the response waits until this LSN is durable */
    struct storage_waiter durable;
    bool durable_waits;             /* `durable` is registered with the storage */
    struct request_buffer *buffers; /* buffers that the response holds */
    struct list parked_link;
    void (*resume)(struct request *request);
    size_t frame_size;  /* bytes; counted in connection->request_bytes */
    size_t cost;        /* bytes that are counted in broker->memory.requests */
    int64_t arrived_ns; /* the connection's active_ns when the request was read */
    int64_t busy_ns;    /* see request_busy_ns */
    uint8_t stage;      /* enum request_stage */
    bool committed;     /* its changes are in the log, and its response is complete */
    bool bare;          /* a SaslAuthenticate without header and other fields; see login.h */
};

/* Return zeroed memory that is freed with the request. If the arena's limit is reached, calls
 * request_fail and returns NULL; then the handler must return at once. The decoded request may use
 * 64 KiB + 4 x the size of its frame, and the handler with its response
 * config->request_arena_max_bytes more. */
void *request_alloc(struct request *request, size_t size) MUST_CHECK;

/* End the request with or without a response. The request may already be freed when these functions
 * return. */
void request_finish(struct request *request);
void request_drop(struct request *request);
/* Close the connection in the next turn of the event loop; its requests are cancelled and freed
 * then. `reason` is logged with the peer's address, once per connection. */
void request_fail(struct request *request, const char *reason);

/* Delay the response until the write-ahead log is durable up to `lsn`. Use this when the response
 * shows a change that was written at `lsn`. After several calls, the highest `lsn` counts. */
void request_depends(struct request *request, uint64_t lsn);
/* Hold the buffer until the response is sent, because the response points into it. Takes over the
 * caller's reference. */
void request_hold(struct request *request, struct buffer *buffer);

/* Wait for space in the write-ahead log, after log_commit returned -EAGAIN. The connection stops
 * reading. When there is space, `resume` is called; the request that waited longest comes first. */
void request_park(struct request *request, void (*resume)(struct request *request));

/* Return how long the handler has run, not counting work after a wait. Measured only while quotas
 * exist (broker->charge). */
int64_t request_busy_ns(const struct request *request);

/* Return the previous or the next request in flight of the same connection, or NULL. */
struct request *request_before(const struct request *request);
struct request *request_after(const struct request *request);

/* Return whether the socket has sent all earlier responses. If so, the client is reading its
 * responses. */
bool request_client_reads(const struct request *request);

/* Return the host and port that the listener of this request advertises. */
struct bytes request_advertised_host(const struct request *request);
int32_t request_advertised_port(const struct request *request);
/* Return the cluster's id for responses: the value of cluster.id, or else the id that the storage
 * has generated. */
const char *broker_cluster_id(const struct broker *broker);
/* Return the client's address in the form of DescribeGroups: "/127.0.0.1". The text is valid as
 * long as the connection exists. */
const char *request_client_host(const struct request *request);

/* Return Kafka's error code for 0 or a negative errno. */
int16_t request_error_of(int status);

#endif
