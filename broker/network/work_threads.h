/*
 * work_threads.h - the broker's thread pool, which runs background jobs (work.h).
 *
 * The pool is for slow work: segment writes, reads from disk, checkpoints. Writes to the
 * write-ahead log do not use it (see disk.h), so they never wait for such a job. Unlike libuv's
 * pool, this pool belongs to one broker and ends with that broker.
 */
#ifndef BROKER_NETWORK_WORK_THREADS_H
#define BROKER_NETWORK_WORK_THREADS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/list.h"
#include "storage/platform/work.h"

enum { WORK_THREADS = 4 };

struct work_threads {
    struct work work; /* pass this to the users of work.h */
    void (*wake)(void *context);
    void *context;
    uint32_t running; /* submitted jobs whose done() has not been called */
    pthread_t threads[WORK_THREADS];
    size_t count; /* threads are started when they are needed */
    pthread_mutex_t lock;
    pthread_cond_t wakeup;       /* signaled when a job is queued or the pool ends */
    struct list queue, finished; /* protected by `lock`, like the fields below */
    size_t queued;               /* jobs in `queue` */
    size_t idle;                 /* threads that wait for a job */
    bool ending;
};

/* Initialize the pool. `wake` is called on a thread of the pool when there are finished jobs. It
 * must make the loop call work_threads_poll soon. */
void work_threads_init(struct work_threads *pool, void (*wake)(void *context), void *context);
/* Call `done` for every finished job. Call this only on the loop's thread. */
void work_threads_poll(struct work_threads *pool);
/* End the threads, after their current jobs. Jobs that have not begun are dropped. Accepts a zeroed
 * pool, one that has ended already, and one whose scope has failed. */
void work_threads_done(struct work_threads *pool);

#endif
