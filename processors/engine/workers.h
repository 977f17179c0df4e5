/*
 * workers.h - the threads that run the code of plugins, which never runs on the loop's thread.
 *
 * A worker is a `struct work` that runs its jobs one after the other, in the order of submission.
 * The broker gives each worker a thread. Tests and the simulation use a work pool of their own
 * instead, so that they decide when jobs run.
 */
#ifndef PROCESSORS_ENGINE_WORKERS_H
#define PROCESSORS_ENGINE_WORKERS_H

#include <pthread.h>
#include <stdbool.h>
#include <time.h>

#include "protocol/base/check.h"
#include "storage/platform/work.h"

struct workers {
    /* Start a worker. Returns 0 or -errno. `name`, cut to 15 characters, becomes the name
     * of the thread. */
    int (*start)(struct workers *workers, const char *name, struct work **ret_worker);
    /* Stop a worker that has no jobs. */
    void (*stop)(struct workers *workers, struct work *worker);
};

/* ---- one thread per worker ------------------------------------------------------------------- */

/* Create the workers. `wake` is called on a worker thread when there are finished jobs. It must
 * make the loop call workers_threads_poll soon. */
struct workers *workers_threads_create(void (*wake)(void *context), void *context);
/* Call `done` for every finished job. Call it only on the loop's thread. */
void workers_threads_poll(struct workers *workers);
/* Return whether no job is queued or running. Call it only on the loop's thread. */
bool workers_threads_are_idle(const struct workers *workers);
/* Return whether `thread` belongs to a worker. Any thread may call this. */
bool workers_threads_include(struct workers *workers, pthread_t thread);
/* End the threads after their scope has failed (scope.h). Returns false if a callback is still
 * running at `until` (CLOCK_MONOTONIC). */
bool workers_threads_abandon(struct workers *workers, const struct timespec *until) MUST_CHECK;
/* Free the workers. All of them must have been stopped. Accepts NULL. */
void workers_threads_destroy(struct workers *workers);

/* ---- for tests and simulation: no threads ---------------------------------------------------- */

struct workers_inline {
    struct workers workers;
    struct work *work;
};
/* Run the jobs of all workers in `work`. `work` may run the jobs in any order, because a task never
 * has two jobs at the same time. */
void workers_inline_init(struct workers_inline *workers, struct work *work);

#endif
