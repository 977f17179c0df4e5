/*
 * listener.h - listening sockets, and the limits on connections.
 *
 * listeners_bind runs before the storage is opened, so that a port in use is reported at once;
 * listeners_start begins to accept once the broker is ready.
 *
 * The number of connections is limited in total, per listener, and per client address. The total is
 * also limited by `sockets_max`, the number of open files that sockets may use. A connection above
 * one of these limits is closed at once, which is logged at most once per second. The number of new
 * connections per second is limited, too: above it, accepting pauses.
 */
#ifndef BROKER_NETWORK_LISTENER_H
#define BROKER_NETWORK_LISTENER_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "broker/network/held_sockets.h"
#include "broker/network/low_water.h"
#include "broker/request/broker.h"
#include "broker/request/connection.h"
#include "storage/segment/file_range.h"

/* Limit of TLS handshake steps on the thread pool. The other threads stay free for the storage. */
enum { HANDSHAKES_MAX = 2 };

struct tls_context;

/* A token bucket, which limits how many connections are accepted per second. */
struct accept_rate {
    int32_t per_second; /* INT32_MAX: no limit */
    double tokens;
    int64_t filled_ns;
};

/* One listener of the configuration; its host name may have several addresses. */
struct listener {
    struct listeners *owner;
    const struct listener_config *config;
    int32_t port; /* the bound port, also if the configuration has port 0 */
    struct listener_port *ports;
    size_t port_count;
    uint32_t connections;
    struct accept_rate rate;
    struct timer resume;      /* accept again after a pause */
    struct endpoint endpoint; /* sent to clients; empty host: the address that the client uses */
    struct tls_context *tls;  /* for new connections; NULL: without TLS */
};

struct listener_port {
    uv_poll_t poll;
    struct listener *listener;
    int fd;
    bool polled; /* `poll` is initialised */
};

struct listeners {
    struct broker *broker; /* NULL before listeners_start */
    struct platform *platform;
    const struct broker_config *config;
    uv_loop_t *loop;
    struct listener *items;
    size_t count;
    uint32_t sockets_max;
    struct file_ranges file_ranges;   /* records that sockets send from files */
    struct address_count **addresses; /* hash table by client address */
    struct resolved_limit *limits; /* max.connections.per.ip.overrides, with resolved addresses */
    size_t limit_count;
    struct accept_rate rate;
    struct held_sockets held; /* connections above the quota of their address */
    struct low_waters low_waters;
    struct list sockets;       /* all open connections (struct socket) */
    struct list dirty;         /* sockets with output to send (struct socket) */
    struct list handshakes;    /* steps of TLS handshakes that wait for a thread (socket_tls.c) */
    size_t handshakes_running; /* steps on the threads of the pool */
    size_t handshakes_max;     /* 0: not known yet */
    struct list unfinished;    /* TLS connections that have begun a handshake (socket_tls.c) */
    size_t unfinished_count;
    uint8_t *tls_input; /* received bytes of the TLS connection that is being read; may be NULL */
    struct timer slow_handshakes; /* set while clients wait for the end of others' handshakes */
    uint64_t config_version;      /* dynamic_config_version when the certificates were read */
    int64_t refused_logged_second;
    uint32_t refused_unlogged;
};

/* Resolve the host names of all listeners, and bind their sockets. Blocks until the names are
 * resolved. Returns 0 or -errno. After an error, which is logged, no socket stays open. */
int listeners_bind(struct listeners *listeners, const struct broker_config *config,
    struct platform *platform, uv_loop_t *loop, uint32_t sockets_max) MUST_CHECK;
/* Begin to accept connections, and log the address of each listener. Returns 0 or -errno, which is
 * logged. */
int listeners_start(struct listeners *listeners, struct broker *broker) MUST_CHECK;
/* Stop accepting connections. */
void listeners_stop(struct listeners *listeners);
/* Close all connections. The event loop frees their memory, so run the event loop once more. */
void listeners_close_sockets(struct listeners *listeners);
/* Free all memory. Call it after the event loop has ended. Does nothing if the struct is zeroed. */
void listeners_done(struct listeners *listeners);
/* Send the output of all connections; call it once per turn of the event loop. */
void listeners_flush(struct listeners *listeners);

/* ---- shared with socket.c ---- */

struct address_count {
    struct address_count *next;
    struct in6_addr address;
    uint32_t connections;
};
/* Subtract a closed connection from the counts of its listener and its client address. */
void listener_connection_closed(struct listener *listener, struct address_count *address);

#endif
