/*
 * low_water.h - lets a socket become readable only when the rest of a large request has arrived.
 *
 * A large request comes in many packets: over a network, or from librdkafka, which sends a TLS
 * record for each message. Without a low-water mark (SO_RCVLOWAT), each of them can wake the event
 * loop. The mark is never above the bytes that the client must still send, so it delays no request.
 *
 * All marks are removed after LOW_WATER_MS. So the timeouts for idle and slow clients notice
 * received bytes with at most this delay.
 */
#ifndef BROKER_NETWORK_LOW_WATER_H
#define BROKER_NETWORK_LOW_WATER_H

#include <stddef.h>

#include "protocol/base/list.h"
#include "storage/platform/platform.h"

enum {
    LOW_WATER_MIN = 8 * 1024,   /* fewer bytes are not worth two system calls */
    LOW_WATER_MAX = 256 * 1024, /* the kernel enlarges the socket's buffer to fit the mark */
    LOW_WATER_MS = 50,
};

/* The mark of one socket. */
struct low_water {
    struct list link; /* in low_waters.raised while `bytes` is not 0 */
    int fd;
    int bytes; /* 0: every byte makes the socket readable */
};

struct low_waters {
    struct platform *platform;
    struct list raised;
    struct timer timer;
};

void low_waters_init(struct low_waters *all, struct platform *platform);
/* Stop the timer. Accepts a zeroed struct. */
void low_waters_done(struct low_waters *all);

void low_water_init(struct low_water *mark, int fd);
/* Call this before the socket is closed. */
void low_water_done(struct low_water *mark);
/* Set the mark; call this after each read. `missing` is the minimum number of bytes that the next
 * request still lacks, or 0 if that is unknown. */
void low_water_set(struct low_waters *all, struct low_water *mark, size_t missing);

#endif
