/*
 * memory.h - the shares of memory.limit that requests and responses of all connections may use.
 *
 *   frames     large requests, from the moment that their size is known until they are answered
 *   requests   everything that handling a request allocates (connection.c checks this share)
 *   responses  memory reserved for reads from disk, and responses that are not sent yet
 *
 * A connection that finds no free memory stops reading. When there is memory again, connections are
 * resumed in the order in which they stopped. While memory is short, connection_close_if_stalled
 * (connection.c) closes the connection of a client that sends a large request too slowly or does
 * not read its responses.
 *
 * One request, or one record batch of a response, may be larger than its share. It is called
 * oversized and is counted separately. While an oversized request or batch is in memory or waits
 * for memory, all other requests and responses may use only a quarter of their shares.
 */
#ifndef BROKER_REQUEST_MEMORY_H
#define BROKER_REQUEST_MEMORY_H

#include <stdbool.h>
#include <stddef.h>

#include "protocol/base/list.h"

struct broker;

/* A response of up to this many bytes may use the last quarter of the share of responses. So a
 * client that consumes few records need not wait for clients that do not read their responses. */
enum { RESPONSE_SMALL_MAX = 64 * 1024 };

void memory_init(struct broker *broker);

/* Return whether a request frame of this size may be received now. */
bool broker_frame_fits(const struct broker *broker, size_t size);
void broker_frame_take(struct broker *broker, size_t size);
void broker_frame_give(struct broker *broker, size_t size);

/* Return how many bytes a Fetch may add to its response now. The result is 0 if three quarters of
 * the share of responses are in use: the caller must then wait with broker_response_wait. */
size_t broker_response_room(const struct broker *broker);
/* Return how many bytes a small response may have: the free part of the whole response share, but
 * at most RESPONSE_SMALL_MAX. This applies only to clients that have read all earlier responses. */
size_t broker_response_small_room(const struct broker *broker);
void broker_response_take(struct broker *broker, size_t size);
void broker_response_give(struct broker *broker, size_t size);

/* Count `size` bytes of memory for records as used (take) or as free again (give). The memory is
 * used while it is reserved for a read, and while a response holds the records. */
void broker_records_take(struct broker *broker, size_t size);
void broker_records_give(struct broker *broker, size_t size);
/* Return whether a record batch of this size may be read now. */
bool broker_records_fit(const struct broker *broker, size_t size);

/* Embed this in a struct that waits for memory. `room` is called once, in a later turn of the event
 * loop, when there is memory. To stop waiting, remove `link` from its list. */
struct response_waiter {
    struct list link; /* initialize with list_init */
    /* size of the batch for which memory is needed; 0: any free memory is enough */
    size_t size;
    void (*room)(struct response_waiter *waiter);
};
void broker_response_wait(struct broker *broker, struct response_waiter *waiter);

/* Resume the connections and call the waiters for which there is memory now. Call it once per turn
 * of the event loop. */
void memory_resume_waiters(struct broker *broker);
/* Start the timer that closes stalled connections, if memory is short. */
void memory_watch_stalled(struct broker *broker);

#endif
