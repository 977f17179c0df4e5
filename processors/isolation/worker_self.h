/*
 * worker_self.h - what the loop of a worker knows about the process or thread in which it runs.
 *
 * worker_main.c sets up a process, and worker_thread.c a thread of the broker that stands in for
 * one. Both run SQL in a scope with a memory limit (scope.h), so a failed allocation ends the
 * worker and is never mistaken for a record that does not fit.
 */
#ifndef PROCESSORS_ISOLATION_WORKER_SELF_H
#define PROCESSORS_ISOLATION_WORKER_SELF_H

#include "processors/isolation/protocol.h"
#include "processors/isolation/shared.h"
#include "protocol/base/scope.h"

/* Exit statuses of a worker process. */
enum {
    WORKER_EXIT_WRONG_USE = 2,
    WORKER_EXIT_BROKEN = 70, /* it does not understand a message of the broker */
    WORKER_EXIT_MEMORY = 71, /* SQL has used up its memory */
};

struct worker_self {
    int socket;
    struct shared_stage *stage;
    uint8_t *input; /* record batches that the broker has written: see shared.h; or NULL */
    bool is_thread;
    bool may_write; /* see sandbox_enter */
    struct scope scope;
    /* Set the flag that cancels the present statement of a thread, or NULL. NULL in a process. */
    void (*cancel_by)(struct worker_self *self, atomic_bool *flag);
};

/* Answer LOAD, and serve the broker until it closes the socket. `warning`: see sandbox_enter. */
void plugin_loop(struct worker_self *self, const struct message_load *load, const char *warning);
void statement_loop(struct worker_self *self);

/* ---- worker_main.c ---- */

/* End a worker process at once. */
NORETURN void worker_exit(int status);
/* End the worker if `status` is an error. */
void worker_require(int status, const char *what);

#endif
