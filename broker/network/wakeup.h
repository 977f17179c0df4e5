/*
 * wakeup.h - lets other threads wake an event loop.
 *
 * uv_async_t does the same. But before libuv 1.45 the woken loop yields its processor until the
 * sender has returned from the system call. If the loop has preempted the sender on a busy machine,
 * this takes a time slice: several milliseconds, in which no client gets a response.
 */
#ifndef BROKER_NETWORK_WAKEUP_H
#define BROKER_NETWORK_WAKEUP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <uv.h>

#include "protocol/base/check.h"

struct wakeup {
    uv_poll_t poll;
    void (*woken)(struct wakeup *wakeup);
    int fd;
    atomic_bool pending;
};

/* Start watching. The loop calls `woken` at least once after each wakeup_send. Returns 0 or -errno.
 * After an error there is nothing to close. */
int wakeup_open(
    struct wakeup *wakeup, uv_loop_t *loop, void (*woken)(struct wakeup *wakeup)) MUST_CHECK;
/* Wake the loop. Any thread and any signal handler can call it, until wakeup_done. */
void wakeup_send(struct wakeup *wakeup);
/* Stop watching, so that the loop can end. */
void wakeup_close(struct wakeup *wakeup);
/* Close the descriptor, after the loop and all senders have ended. */
void wakeup_done(struct wakeup *wakeup);

#endif
