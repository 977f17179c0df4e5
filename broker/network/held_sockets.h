/*
 * held_sockets.h - connections of clients over the quota connection_creation_rate. They are held
 * for a while before they are closed, so that a client that connects again at once is slowed down.
 */
#ifndef BROKER_NETWORK_HELD_SOCKETS_H
#define BROKER_NETWORK_HELD_SOCKETS_H

#include <stdint.h>

#include "storage/platform/timers.h"

/* When more sockets are held, the oldest one is closed early. */
enum { HELD_SOCKETS_MAX = 256 };

struct held_sockets {
    struct timers *timers;
    struct timer end; /* fires when the oldest socket must be closed */
    struct held_socket {
        int fd;
        int64_t until_ns;
    } items[HELD_SOCKETS_MAX]; /* a ring */
    uint32_t first, count;
};

void held_sockets_init(struct held_sockets *held, struct timers *timers);
/* Hold a socket until `until_ns` on the monotonic clock, and then close it. Takes over `fd`. */
void held_sockets_add(struct held_sockets *held, int fd, int64_t until_ns);
/* Close all sockets now. */
void held_sockets_close(struct held_sockets *held);

#endif
