/* connection_state.h - the fields of a connection; private to this folder. */
#ifndef BROKER_REQUEST_CONNECTION_STATE_H
#define BROKER_REQUEST_CONNECTION_STATE_H

#include "broker/request/connection.h"
#include "broker/request/login.h"
#include "protocol/kafka/codec.h"
#include "protocol/kafka/frame.h"
#include "storage/platform/timers.h"

/* Frames of up to this number of bytes do not count in broker->memory.frames. */
enum { CONNECTION_SMALL_FRAME = 4096 };

/* A buffer that is released when the connection has sent `position` bytes in total. */
struct held_buffer {
    struct buffer *buffer;
    uint64_t position;
};

struct connection {
    struct broker *broker;
    struct transport *transport;
    const struct endpoint *endpoint;
    char *principal; /* with its type: "User:ANONYMOUS" */
    struct login login;
    struct list link;          /* in broker->connections */
    struct list runnable_link; /* in broker->runnable */
    struct list memory_link;   /* in broker->memory_waiters */

    /* received bytes */
    struct frame_input input;
    size_t reserved;     /* size of the large frame that is arriving; 0: none */
    int64_t reserved_ns; /* when `reserved` was set */
    bool paused;         /* transport.pause has stopped reading from the socket */
    bool failed;         /* no more input is handled; broker_turn will close the connection */

    /* requests in flight */
    struct list requests; /* struct request, in the order in which they arrived */
    uint32_t request_count, parked_count;
    size_t request_bytes;

    /* Bytes to send: `output`, and record bytes (externals) that are inserted at positions of
     * `output`. */
    struct out output;
    struct externals externals;
    size_t output_sent;   /* bytes of `output` that were sent */
    size_t external_next; /* the first external that is not completely sent */
    size_t external_sent; /* bytes of externals.items[external_next] that were sent */
    size_t unsent;        /* bytes that are not sent yet */
    /* Unsent bytes of `output` alone, without the externals; counted in
     * broker->memory.responses. */
    size_t text_unsent;
    /* Byte counts since the connection was created. sent_total counts the bytes that were sent;
     * queued_total also includes the bytes that still wait to be sent. */
    uint64_t sent_total, queued_total;
    struct held_buffer *held; /* sorted by position; those before held_first are released */
    size_t held_first, held_count, held_capacity;

    struct timer idle;
    struct timer throttle; /* set: the client is over a quota, and its requests wait */
    int64_t throttled_until_ns;
    bool has_request; /* a complete request has arrived */
    /* when the connection was created; the time limit for the first request counts from here */
    int64_t created_ns;
    int64_t active_ns; /* when bytes were last received or sent */
    int64_t sent_ns;   /* when bytes were last sent, or the first unsent byte was added */
    char peer[CONNECTION_PEER_SIZE], client_host[CONNECTION_PEER_SIZE];
};

/* ---- request.c, called by connection.c ---- */

/* Decode the request in the frame, and call its handler. Takes over the frame's reference to its
 * buffer. Returns -errno after logging an error; the caller must then close the connection. */
int request_create(struct connection *connection, struct frame *frame) MUST_CHECK;
/* Free a request after its response was written to the output, or if it has no response. The
 * connection takes over the buffers that the response holds. */
void request_sent(struct request *request);
/* Cancel a request because its connection closes, and free it. */
void request_cancel(struct request *request);
/* Resume parked requests in the order in which they were parked, until the write-ahead log is full
 * again. Called by broker_turn. */
void requests_resume_parked(struct broker *broker);

/* ---- connection.c, called by request.c ---- */

/* Write responses to the output, in the order of the requests. Stop at the first request that is
 * not ready. */
void connection_advance(struct connection *connection);
/* Keep a buffer until all bytes that are in the output now are sent. Takes over the caller's
 * reference. Until then the buffer counts as memory for responses. */
void connection_hold(struct connection *connection, struct buffer *buffer);
/* Close the connection in the next turn of the event loop, and log `reason` unless it is NULL. Only
 * the first call has an effect. */
void connection_fail(struct connection *connection, const char *reason);
/* Resume the connection in the next turn of the event loop (connection_resume). */
void connection_set_runnable(struct connection *connection);

/* ---- connection.c, called by memory.c ---- */

/* Close the connection if its client makes other clients wait for memory: the client sends a large
 * request too slowly, or does not read its responses while memory for responses is short. */
void connection_close_if_stalled(struct connection *connection, int64_t now_ns);
/* Return the size of the frame that is arriving, without its length prefix. Returns 0 if the size
 * is not known yet, or is at most CONNECTION_SMALL_FRAME. */
size_t connection_arriving_size(const struct connection *connection);
/* Return whether there is too little memory for the next request. */
bool connection_lacks_memory(const struct connection *connection);

#endif
