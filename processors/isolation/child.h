/*
 * child.h - starts, kills and ends one worker at a time, and owns its socket and shared memory.
 *
 * The worker is a process. For SQL it is a thread (worker_thread.h) if the program is missing or of
 * another release. One thread at a time may call these functions; any may call child_kill and
 * child_sample.
 */
#ifndef PROCESSORS_ISOLATION_CHILD_H
#define PROCESSORS_ISOLATION_CHILD_H

#include <pthread.h>

#include "processors/isolation/channel.h"
#include "processors/isolation/protocol.h"
#include "processors/isolation/shared.h"
#include "processors/isolation/stall.h"

enum { CHILD_TEXT_SIZE = 300 };

struct child {
    struct shared shared;
    int socket; /* -1: there is no worker */

    /* ---- private ---- */
    const char *program;
    bool is_sql;
    pthread_mutex_t lock; /* protects the members below */
    pid_t pid;            /* 0: there is no process */
    struct worker_thread *thread;
    char why[CHILD_TEXT_SIZE]; /* why child_kill has killed the worker */
};

enum child_fate {
    CHILD_ENDED,
    CHILD_KILLED,    /* by child_kill */
    CHILD_NO_MEMORY, /* SQL has used up its memory */
};

/* Create the shared memory. `program` is a path of `millrace`, which must stay valid; NULL: this
 * program; "": there is none. Returns 0 or -errno. Call child_done also after an error. */
int child_init(struct child *child, const char *program) MUST_CHECK;
/* Free the shared memory. There must be no worker. */
void child_done(struct child *child);

/* Start a worker, send LOAD, and receive the answer. Returns 0 or -errno; -EAGAIN: there was no
 * answer within `limit_ms` of the worker's own time (stall.h). After an error, call child_end
 * unless child->socket is -1. */
int child_start(struct child *child, const struct message_load *load, int limit_ms,
    struct channel_header *ret, struct out *head) MUST_CHECK;
/* Wait for a message or the end of the worker, at most STALL_INTERVAL_MS. If neither comes, add the
 * interval to `stall` and return false. */
bool child_answers(struct child *child, struct stall *stall);
/* Sample the thread of the worker. */
struct thread_sample child_sample(struct child *child);
/* Kill the worker, if there is one. Waiting for its messages then fails. */
void child_kill(struct child *child, const char *why);
bool child_is_killed(struct child *child);
/* End the worker, and wait for that. Writes to `to` the reason of child_kill, or else a text such
 * as "was killed by SIGSEGV". */
enum child_fate child_end(struct child *child, char *to, size_t size);

#endif
