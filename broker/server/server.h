/*
 * server.h - a broker with its event loop: platform, listeners and control API. The program
 * `millrace serve` (daemon.h) and the library (library/) run it.
 *
 * A server belongs to the thread that calls server_open. The server changes nothing outside of its
 * data directory. The caller manages the signals, limits and output of the process.
 *
 * With clock=manual, time stands still until server_pass. The server finishes all that can be done
 * at this time, and then calls the quiet_waiters.
 */
#ifndef BROKER_SERVER_SERVER_H
#define BROKER_SERVER_SERVER_H

#include <stdatomic.h>
#include <uv.h>

#include "broker/config/config.h"
#include "broker/control/control.h"
#include "broker/metrics/metrics_listener.h"
#include "broker/network/listener.h"
#include "broker/network/wakeup.h"
#include "broker/network/work_threads.h"
#include "broker/request/broker.h"
#include "broker/sql/service.h"
#include "processors/engine/workers.h"
#include "processors/include/millrace/processor.h"
#include "protocol/base/scope.h"

enum { SERVER_STOP_MS = 10000 };

/* All functions are called on the thread of the server. */
struct server_hooks {
    void *context;
    /* Write a line to the log. */
    void (*log)(void *context, enum log_level level, const char *line);
    /* Is called when the storage cannot write or sync a file, so that no record can become durable
     * any more. If this function returns, the server stops. */
    void (*failed)(void *context, int status, const char *what);
    /* Is called when stopping takes longer than SERVER_STOP_MS, or a stream processor's callback
     * does not return. If this function returns, the server stops without freeing its memory,
     * because the processor may still use it. */
    void (*stuck)(void *context, const char *why);
    /* Is called when the broker has closed. It must close the handles that the caller has added to
     * the event loop. May be NULL. */
    void (*closed)(void *context);
    /* Called in every turn of the event loop, before requests are handled. May be NULL. */
    void (*turn)(void *context);
    /* Simulate a kill -9 or, with `power`, a power cut. Called only with data in memory. */
    void (*end)(void *context, bool power);
};

struct server_options {
    struct broker_config *config; /* must outlive the server */
    struct server_hooks hooks;
    const char *warnings;            /* lines to log at the start; may be NULL */
    const mr_module *const *modules; /* processors that are functions of the program, or NULL */
    /* The caller owns this disk. NULL: the server opens the disk of the configuration. */
    struct disk *disk;
    uint32_t sockets_max; /* open files that sockets may use */
    /* Limit of open files for sendfile. Set it only if the process ignores SIGPIPE. */
    uint32_t file_ranges_max;
};

/* Time that moves only by server_pass. */
struct manual_clock {
    struct clock clock; /* must be the first member */
    atomic_int_fast64_t now_ns;
    int64_t wall_start_ms;
};

struct server {
    uv_loop_t loop;
    bool loop_opened;
    uv_prepare_t turn;
    uv_timer_t timer;
    struct wakeup wake; /* threads have finished jobs, or server_wake was called */
    uv_poll_t disk_poll;
    bool disk_polled;
    int64_t timer_at; /* deadline of `timer`; INT64_MAX: not set */

    struct server_hooks hooks;
    struct broker_config *config;
    struct manual_clock clock; /* its `clock` member is also used for real time */
    bool manual;
    int64_t pass_until_ns;
    struct list quiet_waiters;
    struct timers timers;
    struct random random;
    struct buffer_pool buffers;
    struct work_threads work;
    struct workers *workers; /* threads that run stream processors */
    struct platform platform;
    struct listeners listeners;
    struct control control;
    struct metrics_listener metrics;
    struct sql_service sql;
    struct broker *broker;
    struct timer overdue;
    bool own_disk; /* the server destroys the disk at the end */
    bool stopping, failed, stuck;
    bool closing; /* the broker has closed; wait for jobs and disk operations that still run */
    int status;
};

/* Start a server in a zeroed struct. Blocks during recovery. Requests are served once server_run is
 * called. Returns 0 or -errno. On an error, logs the reason and frees everything. */
int server_open(struct server *server, const struct server_options *options) MUST_CHECK;
/* Run the event loop until the server has stopped, and free everything. Returns 0 or -errno. If
 * server.stuck is set afterwards, the caller must not free the struct. */
int server_run(struct server *server) MUST_CHECK;
/* Begin to stop. Call it once. */
void server_stop(struct server *server);
/* Wake the event loop. May be called on any thread. */
void server_wake(struct server *server);
/* With clock=manual: advance the clock by `ms`, firing each timer at its deadline. */
void server_pass(struct server *server, int64_t ms);
/* With clock=manual: call the waiter once server_pass has finished and the server is idle. */
void server_when_quiet(struct server *server, struct quiet_waiter *waiter);
/* Clean up after the server's scope has failed (scope.h): end its threads and event loop, and close
 * its files. Calls none of the hooks. Returns true if all memory of the server can now be freed.
 * Returns false if a processor's callback is still running at `until` (CLOCK_MONOTONIC). */
bool server_abandon(
    struct server *server, struct scope *scope, const struct timespec *until) MUST_CHECK;
/* Close the listening sockets in a forked child. */
void server_leave_child(struct server *server);

#endif
