/*
 * link.h - a non-blocking connection to a broker: a queue of bytes to send, and frames received.
 *
 * The functions never wait; the owner watches `fd`. They return 0 or -errno.
 */
#ifndef TOOLS_LINK_LINK_H
#define TOOLS_LINK_LINK_H

#include <netdb.h>
#include <sys/uio.h>

#include "protocol/base/bytes.h"

enum { LINK_FRAME_MAX = 256 << 20 };

/* A run of queued bytes: in `shared` or, if that is NULL, in the link's `out`. */
struct link_piece {
    const uint8_t *shared;
    size_t at, len;
};

/* A layer between a link and its socket, such as TLS. `send` and `receive` return a number of bytes
 * above 0, or -errno. */
struct link_layer {
    ssize_t (*send)(void *session, const struct iovec *vectors, size_t count);
    ssize_t (*receive)(void *session, uint8_t *to, size_t room);
    void (*close)(void *session);
    size_t room_min; /* the least `room` that `receive` needs */
};

struct link {
    bool open;
    int fd;
    const struct link_layer *layer; /* NULL: none */
    void *session;
    struct out out;
    struct link_piece *pieces;
    size_t piece_count, piece_capacity, pieces_sent;
    struct out in;
    size_t taken; /* bytes of `in` that were returned as frames */
    int low_mark; /* SO_RCVLOWAT; 0: the default */
};

/* Start to connect a zeroed link. A failure may show only when the link sends. */
int link_open(struct link *link, const struct addrinfo *address) MUST_CHECK;
/* Close the connection and zero the link. Accepts a zeroed link. */
void link_close(struct link *link);

/* Queue a copy of `bytes`. Returns the copy, which may be changed until the next call. */
uint8_t *link_queue(struct link *link, struct bytes bytes);
/* Queue bytes that the caller keeps unchanged until they are sent. Long runs are not copied. */
void link_queue_shared(struct link *link, struct bytes bytes);
/* Send as much of the queue as the socket takes. */
int link_send(struct link *link) MUST_CHECK;

static inline bool link_is_sending(const struct link *link)
{
    return link->piece_count > 0;
}

/* Read once from the socket. Call it only after link_next has returned all frames. Returns
 * -ECONNRESET if the peer has closed the connection, -EPROTO if it sends an impossible frame
 * size. */
int link_receive(struct link *link) MUST_CHECK;
/* Take the next whole frame, which is valid until link_receive. Returns false if there is none. */
bool link_next(struct link *link, struct bytes *ret_frame);
/* Let `fd` become readable only when much of the rest of a large frame has arrived, which saves
 * wake-ups. This is optional, but a caller that uses it must call it after each link_receive and
 * link_next. */
void link_await_rest(struct link *link);

#endif
