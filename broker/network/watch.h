/*
 * watch.h - lets an event loop watch descriptors.
 *
 * libuv aborts if it has no memory for its descriptor table, or cannot open its internal
 * descriptors. These functions check for both in advance, and return an error instead.
 */
#ifndef BROKER_NETWORK_WATCH_H
#define BROKER_NETWORK_WATCH_H

#include <uv.h>

#include "protocol/base/check.h"

/* Like uv_loop_init. */
int watch_loop_init(uv_loop_t *loop) MUST_CHECK;
/* Like uv_poll_init. */
int watch_poll_init(uv_loop_t *loop, uv_poll_t *poll, int fd) MUST_CHECK;
/* Check that libuv can grow its table for this handle. Call before uv_listen or uv_read_start. */
int watch_check(const uv_handle_t *handle) MUST_CHECK;

#endif
