/*
 * metrics_listener.h - serves GET /metrics over HTTP at the address that metrics.listener names.
 *
 * There is no access control: each client can read the names of topics and groups. So the address
 * should not be public.
 */
#ifndef BROKER_METRICS_METRICS_LISTENER_H
#define BROKER_METRICS_METRICS_LISTENER_H

#include "broker/metrics/metrics.h"
#include "broker/network/http_server.h"

enum {
    METRICS_CLIENTS_MAX = 8,
    METRICS_REQUEST_MAX = 16 * 1024,
    METRICS_TIMEOUT_MS = 10000, /* for sending the request, and again for reading the response */
};

/* A zeroed struct is closed. */
struct metrics_listener {
    struct metrics_source source;
    struct http_server http;
};

/* Listen at `address`, the value of metrics.listener. Does nothing if it is NULL. If listening
 * fails, logs an error, and the broker runs without the metrics endpoint. */
void metrics_listener_open(struct metrics_listener *listener, const struct metrics_source *source,
    const char *address, struct platform *platform, uv_loop_t *loop);
/* Stop listening and close all connections. The event loop frees their memory later. */
void metrics_listener_close(struct metrics_listener *listener);

#endif
