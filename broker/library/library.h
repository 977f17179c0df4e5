/*
 * library.h - what the functions of millrace/millrace.h share.
 *
 * The broker runs on a thread of its own, the loop's thread. A function of the library is a call:
 * it has its data on the stack of the caller, which waits until the loop's thread has finished the
 * call.
 *
 *     caller   library_call ── calls ─▶  loop's thread: call->run, later library_finish
 *              waits        ◀───────────
 *
 * With clock=manual, a call starts and ends only when nothing else is left to do at this time.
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
    LIBRARY_FAILING, /* it has failed, and its threads are ending */
    LIBRARY_STOPPED, /* the loop's thread has freed the server */
    LIBRARY_FAILED,  /* the same, after a failure */
    LIBRARY_STUCK,   /* a callback of a processor runs, so the server stays in memory */
};

struct call {
    struct list link;
    struct list waiting; /* in broker->waiting */
    /* On the loop's thread: start the call. It ends with library_finish, at once or later. */
    void (*run)(struct call *call);
    /* On the loop's thread, after `run`: the caller does not wait any longer. Either finish the
     * call with `code`, or, if it can't be undone, let it go on. NULL: it finishes at once. */
    void (*give_up)(struct call *call, int code);
    millrace_broker *broker;
    millrace_error *error; /* of the caller; or NULL */
    int result;
    /* protected by broker->lock */
    pthread_cond_t finished;
    bool done, expired;
    /* used by the loop's thread only */
    bool running;
};

struct millrace_broker {
    struct scope scope; /* its threads, and the memory that they allocate */
    struct scope own;   /* the memory that millrace_open allocates */
    struct server server;
    struct broker_config config;
    struct config_report report;
    int wake_fd;         /* an eventfd that wakes the loop's thread; it stays open until the end */
    uv_poll_t wake_poll; /* polls it */
    struct disk *disk;   /* the data in memory, which stay until millrace_close; or NULL */
    struct disk *snapshot;     /* replaces `disk` at the end, after POST /v1/faults */
    const mr_module **modules; /* with NULL at the end */
    char *address;
    pid_t owner; /* the process that has opened it */
    struct log_queue log;

    pthread_t thread;
    atomic_uint references; /* the program and its readers */
    atomic_bool ended;      /* POST /v1/faults has ended it */
    atomic_bool stop;       /* millrace_stop was called; it may run in a signal handler */
    pthread_mutex_t lock;
    pthread_cond_t changed; /* `state` has changed */
    enum library_state state;
    struct workers *workers; /* they call the processors of the program; NULL: there are none */
    millrace_error failure;  /* of the start, or why the broker has failed */
    struct list calls;       /* struct call: not started yet */
    struct list waiting;     /* struct call: all whose callers wait */

    /* used by the loop's thread only */
    struct list active;        /* struct call: running */
    struct list held;          /* struct call: finished, but with clock=manual not returned yet */
    struct quiet_waiter quiet; /* with clock=manual: for `calls` and `held` */
    size_t modules_left;       /* requests to load a module that have not ended */
    bool modules_asked;        /* there was a request for each new module */
    uint32_t turn;             /* chooses the partition for records without a key */
    struct list readers;       /* struct millrace_reader: those that wait for records */
};

/* ---- calls.c ---- */

/* Return whether this is a forked child process. */
bool library_is_child(const millrace_broker *broker);
/* Initialize a condition variable whose time limits do not depend on the system's clock, and return
 * such a limit. */
void library_init_condition(pthread_cond_t *condition);
struct timespec library_time_after(int64_t ms);
/* Cause a turn of the loop. May be called in a signal handler, and after the loop has ended. */
void library_wake(const millrace_broker *broker);
/* Run a call. Returns its result, or MILLRACE_ETIME if it does not end within the time, or the
 * state of the broker. `timeout_ms`: -1 waits as long as it takes. */
int library_call(millrace_broker *broker, struct call *call, int64_t timeout_ms);
/* On the loop's thread: end a call. */
void library_finish(struct call *call, int result);
/* Fill the caller's error, if there is one, and return `code`. */
int library_error(millrace_error *error, int code, const char *format, ...) PRINTF_LIKE(3, 4);
/* The same for a broker that was stopped or has failed. */
int library_stopped(const millrace_broker *broker, millrace_error *error);
/* Fill the caller's error for a negative errno of the machine, or a Kafka error code. */
int library_system_error(millrace_error *error, int status, const char *what);
int library_refused(millrace_error *error, int16_t kafka, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Add to the text of an error that the limit of locked memory may be its cause, if there is one. */
void library_name_locked_memory(millrace_error *error);
/* Return whether the calling thread belongs to the broker. Its callbacks must not wait for it. */
bool library_is_callback(millrace_broker *broker);
/* On the loop's thread: start the calls that wait; end those whose time is up; end all that can't
 * continue, because the broker stops. A call whose records are in the log continues until they are
 * durable. */
void calls_start(millrace_broker *broker);
void calls_expire(millrace_broker *broker);
void calls_end(millrace_broker *broker, int code);
/* The scope of the broker has failed: end all calls with broker->failure. Nothing uses the callers'
 * data any more. */
void calls_abandon(millrace_broker *broker);
/* With clock=manual: return whether there are calls to start or to return, and do so when nothing
 * else is left to do. */
bool calls_exist(millrace_broker *broker);
void calls_quiet(struct quiet_waiter *waiter);

/* ---- loop.c ---- */

/* Run the broker. `context` is the millrace_broker. */
void *library_run(void *context);
/* The scope of the broker fails: log why, and wake the loop's thread. */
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

/* Return the topic. If it is missing and topics are created automatically, creates it. Returns NULL
 * with an error. `retry`: the write-ahead log is full. */
const struct topic *library_topic(
    millrace_broker *broker, const char *name, millrace_error *error, bool *ret_retry);

/* ---- unit.c: on the loop's thread ---- */

/* Try again to commit the units that wait for space in the write-ahead log. */
void units_retry(millrace_broker *broker);

/* ---- reader.c: on the loop's thread ---- */

/* Take the readers away from a broker that stops. The records that they have given stay. */
void readers_detach(millrace_broker *broker);

/* The same after the scope of the broker has failed. */
void readers_abandon(millrace_broker *broker);

/* Let the readers that wait look for new topics and records. */
void library_wake_readers(millrace_broker *broker);
/* Add the positions of the reader to a write batch. Returns 0 or a MILLRACE_E*. */
int reader_put_positions(
    millrace_reader *reader, struct write_batch *writes, millrace_error *error);
/* The write batch with these positions was accepted. */
void reader_positions_kept(millrace_reader *reader);
/* The unit with these positions has failed: the next read goes back. */
void reader_go_back(millrace_reader *reader);

#endif
