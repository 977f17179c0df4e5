/*
 * Worker threads. See workers.h.
 *
 *   loop's thread   submit ─▶ the worker's queue ─▶ the worker's thread: run
 *                                                          │
 *                   done ◀─ workers_threads_poll ◀─ wake ◀─ the list of finished jobs
 *
 * Only the thread that has removed a job from a list may use this job. The locks of the two lists
 * make what one thread wrote visible to the other.
 */
#include "processors/engine/workers.h"

#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <time.h>

#include "protocol/base/mem.h"
#include "protocol/base/scope.h"
#include "protocol/base/thread.h"

struct threads {
    struct workers workers;
    void (*wake)(void *context);
    void *context;
    pthread_mutex_t lock;
    struct list finished; /* protected by `lock`, like `all` */
    struct list all;      /* struct worker_thread */
    uint32_t running;     /* workers that have not been stopped */
    uint32_t jobs;        /* submitted jobs whose `done` was not called; for the loop's thread */
};

struct worker_thread {
    struct list link; /* in threads.all */
    struct work work;
    struct threads *threads;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t wakeup; /* signaled when a job is queued or the worker must end */
    struct list queue;     /* protected by `lock` */
    bool ending;           /* protected by `lock` */
};

/* Wait for the next job. Returns NULL when the worker ends. */
static struct work_job *worker_next_job(struct worker_thread *worker)
{
    (void)pthread_mutex_lock(&worker->lock);
    while (list_empty(&worker->queue) && !worker->ending)
        (void)pthread_cond_wait(&worker->wakeup, &worker->lock);
    struct list *node = list_pop(&worker->queue);
    (void)pthread_mutex_unlock(&worker->lock);
    return node ? list_entry(node, struct work_job, link) : NULL;
}

static void *worker_main(void *context)
{
    struct worker_thread *worker = context;
    struct threads *threads = worker->threads;
    for (struct work_job *job; (job = worker_next_job(worker));) {
        scope_check();
        job->run(job);
        scope_check();
        (void)pthread_mutex_lock(&threads->lock);
        bool first = list_empty(&threads->finished);
        list_append(&threads->finished, &job->link);
        (void)pthread_mutex_unlock(&threads->lock);
        if (first)
            threads->wake(threads->context);
    }
    return NULL;
}

static void worker_submit(struct work *work, struct work_job *job)
{
    struct worker_thread *worker = container_of(work, struct worker_thread, work);
    worker->threads->jobs++;
    (void)pthread_mutex_lock(&worker->lock);
    list_append(&worker->queue, &job->link);
    (void)pthread_cond_signal(&worker->wakeup);
    (void)pthread_mutex_unlock(&worker->lock);
}

static void worker_free(struct worker_thread *worker)
{
    (void)pthread_cond_destroy(&worker->wakeup);
    (void)pthread_mutex_destroy(&worker->lock);
    mem_free(worker);
}

static int workers_threads_start(
    struct workers *workers, const char *name, struct work **ret_worker)
{
    struct threads *threads = container_of(workers, struct threads, workers);
    struct worker_thread *worker = mem_zalloc(1, sizeof(*worker));
    worker->work.submit = worker_submit;
    worker->threads = threads;
    (void)pthread_mutex_init(&worker->lock, NULL);
    (void)pthread_cond_init(&worker->wakeup, NULL);
    list_init(&worker->queue);
    int status = thread_start(&worker->thread, worker_main, worker);
    if (status) {
        worker_free(worker);
        return -status;
    }
    char shown[16];
    (void)snprintf(shown, sizeof(shown), "%s", name);
    (void)pthread_setname_np(worker->thread, shown); /* shown by tools such as top */
    threads->running++;
    (void)pthread_mutex_lock(&threads->lock);
    list_append(&threads->all, &worker->link);
    (void)pthread_mutex_unlock(&threads->lock);
    *ret_worker = &worker->work;
    return 0;
}

static void workers_threads_stop(struct workers *workers, struct work *work)
{
    struct threads *threads = container_of(workers, struct threads, workers);
    struct worker_thread *worker = container_of(work, struct worker_thread, work);
    (void)pthread_mutex_lock(&worker->lock);
    bool empty = list_empty(&worker->queue);
    worker->ending = true;
    (void)pthread_cond_signal(&worker->wakeup);
    (void)pthread_mutex_unlock(&worker->lock);
    CHECK(empty);
    (void)pthread_join(worker->thread, NULL);
    threads->running--;
    (void)pthread_mutex_lock(&threads->lock);
    list_remove(&worker->link);
    (void)pthread_mutex_unlock(&threads->lock);
    worker_free(worker);
}

struct workers *workers_threads_create(void (*wake)(void *context), void *context)
{
    struct threads *threads = mem_zalloc(1, sizeof(*threads));
    threads->workers = (struct workers){ workers_threads_start, workers_threads_stop };
    threads->wake = wake;
    threads->context = context;
    (void)pthread_mutex_init(&threads->lock, NULL);
    list_init(&threads->finished);
    list_init(&threads->all);
    return &threads->workers;
}

void workers_threads_poll(struct workers *workers)
{
    struct threads *threads = container_of(workers, struct threads, workers);
    struct list finished;
    list_init(&finished);
    (void)pthread_mutex_lock(&threads->lock);
    list_splice(&finished, &threads->finished);
    (void)pthread_mutex_unlock(&threads->lock);
    for (struct list *node; (node = list_pop(&finished));) {
        struct work_job *job = list_entry(node, struct work_job, link);
        threads->jobs--;
        job->done(job);
    }
}

bool workers_threads_include(struct workers *workers, pthread_t thread)
{
    struct threads *threads = container_of(workers, struct threads, workers);
    bool found = false;
    (void)pthread_mutex_lock(&threads->lock);
    list_foreach (node, &threads->all)
        found |= pthread_equal(list_entry(node, struct worker_thread, link)->thread, thread) != 0;
    (void)pthread_mutex_unlock(&threads->lock);
    return found;
}

bool workers_threads_are_idle(const struct workers *workers)
{
    return container_of_const(workers, struct threads, workers)->jobs == 0;
}

void workers_threads_destroy(struct workers *workers)
{
    if (!workers)
        return;
    struct threads *threads = container_of(workers, struct threads, workers);
    CHECK(threads->running == 0 && list_empty(&threads->finished));
    (void)pthread_mutex_destroy(&threads->lock);
    mem_free(threads);
}

bool workers_threads_abandon(struct workers *workers, const struct timespec *until)
{
    struct threads *threads = container_of(workers, struct threads, workers);
    bool ended = true;
    list_foreach (node, &threads->all) {
        struct worker_thread *worker = list_entry(node, struct worker_thread, link);
        (void)pthread_mutex_lock(&worker->lock);
        worker->ending = true;
        (void)pthread_cond_signal(&worker->wakeup);
        (void)pthread_mutex_unlock(&worker->lock);
    }
    list_foreach (node, &threads->all)
        ended &= pthread_clockjoin_np(list_entry(node, struct worker_thread, link)->thread, NULL,
                     CLOCK_MONOTONIC, until) == 0;
    return ended;
}

/* ---- without threads ------------------------------------------------------------------------- */

static int inline_start(struct workers *workers, const char *name, struct work **ret_worker)
{
    *ret_worker = container_of(workers, struct workers_inline, workers)->work;
    return 0;
}

static void inline_stop(struct workers *workers, struct work *worker)
{
}

void workers_inline_init(struct workers_inline *workers, struct work *work)
{
    *workers = (struct workers_inline){ { inline_start, inline_stop }, work };
}
