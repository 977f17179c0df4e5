/*
 * library.h - internals shared by the functions of millrace/millrace.h.
 *
 * The broker runs on a thread of its own, the loop's thread. Each library function is passed to it
 * as a struct call. The call lives on the stack of the caller, which waits until the loop's thread
 * has finished it.
 *
 *     caller   library_call ── calls ─▶  loop's thread: call->run, later library_finish
 *              waits        ◀───────────
 *
 * With clock=manual, a call starts and ends only when the broker is otherwise idle.
 */
#ifndef BROKER_LIBRARY_LIBRARY_H
#define BROKER_LIBRARY_LIBRARY_H

#include <pthread.h>
#include <stdatomic.h>

#include "broker/include/millrace/millrace.h"
#include "broker/library/log_queue.h"
#include "broker/server/server.h"
#include "protocol/base/scope.h"

enum library_state {
    LIBRARY_STARTING,
    LIBRARY_RUNNING,
    LIBRARY_STOPPING,
    LIBRARY_FAILING, /* the broker has failed, and its threads are ending */
    LIBRARY_STOPPED, /* the loop's thread has freed the server */
    LIBRARY_FAILED,  /* like LIBRARY_STOPPED, after a failure */
    LIBRARY_STUCK,   /* a processor's callback still runs, so the server is not freed */
};

struct call {
    struct list link;
    struct list waiting; /* in broker->waiting */
    /* Start the call; runs on the loop's thread. library_finish ends the call, at once or later. */
    void (*run)(struct call *call);
    /* Stop waiting; runs on the loop's thread, after `run`. It must finish the call with `code`,
     * unless the work can't be undone: then the call continues. NULL if `run` always finishes the
     * call at once. */
    void (*give_up)(struct call *call, int code);
    millrace_broker *broker;
    millrace_error *error; /* the caller's error struct; may be NULL */
    int result;
    /* protected by broker->lock */
    pthread_cond_t finished;
    bool done, expired;
    /* used by the loop's thread only */
    bool running;
};

struct millrace_broker {
    struct scope scope; /* the broker's threads, and the memory that they allocate */
    struct scope own;   /* the memory that millrace_open allocates */
    struct server server;
    struct broker_config config;
    struct config_report report;
    int wake_fd;               /* eventfd that wakes the loop's thread; open until the end */
    uv_poll_t wake_poll;       /* polls wake_fd */
    struct disk *disk;         /* the in-memory disk, kept until millrace_close; or NULL */
    struct disk *snapshot;     /* replaces `disk` at the end, after POST /v1/faults */
    const mr_module **modules; /* NULL-terminated */
    char *address;
    pid_t owner; /* the process that opened the broker */
    struct log_queue log;

    pthread_t thread;
    atomic_uint references; /* held by the program and by each reader */
    atomic_bool ended;      /* POST /v1/faults has ended the broker */
    atomic_bool stop;       /* millrace_stop was called; it may run in a signal handler */
    pthread_mutex_t lock;
    pthread_cond_t changed; /* `state` has changed */
    enum library_state state;
    struct workers *workers; /* threads for the program's processors; NULL if it has none */
    millrace_error failure;  /* why the start or the running broker has failed */
    struct list calls;       /* struct call: not started yet */
    struct list waiting;     /* struct call: all calls whose callers wait */

    /* used by the loop's thread only */
    struct list active;        /* struct call: running */
    struct list held;          /* struct call: finished, but with clock=manual not returned yet */
    struct quiet_waiter quiet; /* with clock=manual: handles `calls` and `held` when idle */
    size_t modules_left;       /* module loads still in progress */
    bool modules_asked;        /* loading was requested for all new modules */
    uint32_t turn;             /* round-robin counter for records without a key */
    struct list readers;       /* struct millrace_reader: those that wait for records */
};

/* ---- calls.c ---- */

/* Return whether this is a forked child process. */
bool library_is_child(const millrace_broker *broker);
/* Initialize a condition variable on the monotonic clock; compute a deadline for it. */
void library_init_condition(pthread_cond_t *condition);
struct timespec library_time_after(int64_t ms);
/* Wake the event loop. May be called in a signal handler, and after the loop has ended. */
void library_wake(const millrace_broker *broker);
/* Run a call on the loop's thread. Returns its result, MILLRACE_ETIME on a timeout, or an error if
 * the broker is not running. `timeout_ms` -1: no timeout. */
int library_call(millrace_broker *broker, struct call *call, int64_t timeout_ms);
/* End a call and pass `result` to its caller. Call this only on the loop's thread. */
void library_finish(struct call *call, int result);
/* Fill the caller's error, if there is one, and return `code`. */
int library_error(millrace_error *error, int code, const char *format, ...) PRINTF_LIKE(3, 4);
/* Like library_error, for a broker that was stopped or has failed. */
int library_stopped(const millrace_broker *broker, millrace_error *error);
/* Fill the caller's error from a negative errno, or from a Kafka error code. */
int library_system_error(millrace_error *error, int status, const char *what);
int library_refused(millrace_error *error, int16_t kafka, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* If locked memory is limited, append a hint that this may be the cause of the error. */
void library_name_locked_memory(millrace_error *error);
/* Return whether the current thread is one of the broker's. Such a thread can't wait for a call. */
bool library_is_callback(millrace_broker *broker);
/* These run on the loop's thread. calls_start starts the queued calls. calls_expire ends the calls
 * that have timed out. calls_end ends all calls, because the broker stops. A call whose records are
 * already in the log continues until they are durable. */
void calls_start(millrace_broker *broker);
void calls_expire(millrace_broker *broker);
void calls_end(millrace_broker *broker, int code);
/* End all calls with broker->failure, after the broker's scope has failed. The callers' data is no
 * longer accessed afterwards. */
void calls_abandon(millrace_broker *broker);
/* With clock=manual: calls_exist returns whether any calls are ready to start or to return, and
 * calls_quiet handles them once the broker is idle. */
bool calls_exist(millrace_broker *broker);
void calls_quiet(struct quiet_waiter *waiter);

/* ---- loop.c ---- */

/* Run the broker. `context` is the millrace_broker. */
void *library_run(void *context);
/* Log why the broker's scope has failed, and wake the loop's thread. */
void library_failing(struct scope *scope);

/* ---- library.c ---- */

void library_unref(millrace_broker *broker);

/* ---- program.c ---- */

/* Return the path of the program `millrace`, or "" if it was not found. */
char *library_program(void);

/* ---- modules.c: on the loop's thread ---- */

/* Return whether all modules of the program are loaded, or have failed (broker->failure). The first
 * call begins to load them. */
bool modules_are_loaded(millrace_broker *broker);

/* ---- topics.c: on the loop's thread ---- */

/* Return the topic. Create it if it is missing and automatic creation is on. On failure, fills
 * `error` and returns NULL. *ret_retry is then set if the cause is a full write-ahead log. */
const struct topic *library_topic(
    millrace_broker *broker, const char *name, millrace_error *error, bool *ret_retry);

/* ---- unit.c: on the loop's thread ---- */

/* Try again to commit the units that wait for space in the write-ahead log. */
void units_retry(millrace_broker *broker);

/* ---- reader.c: on the loop's thread ---- */

/* Detach the readers from a broker that stops. Records that they have returned stay valid. */
void readers_detach(millrace_broker *broker);

/* Like readers_detach, after the broker's scope has failed. */
void readers_abandon(millrace_broker *broker);

/* Make waiting readers check for new topics and records. */
void library_wake_readers(millrace_broker *broker);
/* Add the positions of the reader to a write batch. Returns 0 or a MILLRACE_E*. */
int reader_put_positions(
    millrace_reader *reader, struct write_batch *writes, millrace_error *error);
/* Record that the write batch with the reader's positions was accepted. */
void reader_positions_kept(millrace_reader *reader);
/* Rewind the next read to the committed positions, because their commit has failed. */
void reader_go_back(millrace_reader *reader);

#endif
