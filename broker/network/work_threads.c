/*
 * The thread pool. See work_threads.h.
 *
 * Only the thread that has removed a job from a list may use this job. The lock of the lists makes
 * what one thread wrote visible to the other.
 */
#include "broker/network/work_threads.h"

#include "protocol/base/check.h"
#include "protocol/base/scope.h"
#include "protocol/base/thread.h"

/* Wait for the next job. Returns NULL when the pool ends. The caller holds the lock. */
static struct work_job *next_job(struct work_threads *pool)
{
    pool->idle++;
    while (list_empty(&pool->queue) && !pool->ending)
        (void)pthread_cond_wait(&pool->wakeup, &pool->lock);
    pool->idle--;
    if (pool->ending)
        return NULL;
    pool->queued--;
    return list_entry(list_pop(&pool->queue), struct work_job, link);
}

static void *pool_thread(void *context)
{
    struct work_threads *pool = context;
    (void)pthread_mutex_lock(&pool->lock);
    for (struct work_job *job; (job = next_job(pool));) {
        (void)pthread_mutex_unlock(&pool->lock);
        scope_check();
        job->run(job);
        scope_check();
        (void)pthread_mutex_lock(&pool->lock);
        bool first = list_empty(&pool->finished);
        list_append(&pool->finished, &job->link);
        if (!first)
            continue;
        /* Unlock first: the woken loop may preempt this thread, and would then wait for the
         * lock. */
        (void)pthread_mutex_unlock(&pool->lock);
        pool->wake(pool->context);
        (void)pthread_mutex_lock(&pool->lock);
    }
    (void)pthread_mutex_unlock(&pool->lock);
    return NULL;
}

static void submit(struct work *work, struct work_job *job)
{
    struct work_threads *pool = container_of(work, struct work_threads, work);
    pool->running++;
    (void)pthread_mutex_lock(&pool->lock);
    list_append(&pool->queue, &job->link);
    bool start = ++pool->queued > pool->idle && pool->count < WORK_THREADS;
    (void)pthread_cond_signal(&pool->wakeup);
    (void)pthread_mutex_unlock(&pool->lock);
    if (!start)
        return;
    int status = thread_start(&pool->threads[pool->count], pool_thread, pool);
    if (status && !pool->count) /* fatal only if the pool has no thread at all */
        check_failed(__FILE__, __LINE__, "can't start a thread: no memory, or too many processes");
    pool->count += status == 0;
}

void work_threads_init(struct work_threads *pool, void (*wake)(void *context), void *context)
{
    *pool = (struct work_threads){ .work = { submit }, .wake = wake, .context = context };
    (void)pthread_mutex_init(&pool->lock, NULL);
    (void)pthread_cond_init(&pool->wakeup, NULL);
    list_init(&pool->queue);
    list_init(&pool->finished);
}

void work_threads_poll(struct work_threads *pool)
{
    struct list finished;
    list_init(&finished);
    (void)pthread_mutex_lock(&pool->lock);
    list_splice(&finished, &pool->finished);
    (void)pthread_mutex_unlock(&pool->lock);
    for (struct list *node; (node = list_pop(&finished));) {
        struct work_job *job = list_entry(node, struct work_job, link);
        pool->running--;
        job->done(job);
    }
}

void work_threads_done(struct work_threads *pool)
{
    if (!pool->wake)
        return;
    (void)pthread_mutex_lock(&pool->lock);
    pool->ending = true;
    (void)pthread_cond_broadcast(&pool->wakeup);
    (void)pthread_mutex_unlock(&pool->lock);
    for (size_t i = 0; i < pool->count; i++)
        (void)pthread_join(pool->threads[i], NULL);
    (void)pthread_cond_destroy(&pool->wakeup);
    (void)pthread_mutex_destroy(&pool->lock);
    pool->wake = NULL;
}
