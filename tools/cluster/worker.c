/* The thread of a task, which runs attempts until it stops or fails for good. See worker.h. */
#include "tools/cluster/worker.h"

#include <errno.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/thread.h"

enum {
    /* The pause before the next attempt. During it, a fenced process learns that it has lost the
     * task, so that it does not fence the new owner in turn. */
    PAUSE_MS = 1000,
    PAUSE_MAX_MS = 8000,
    CREATE_MS_MIN = 60000,
};

/* Change the state. Returns the number of commits. */
static uint64_t set_state(struct worker *worker, enum worker_state state)
{
    (void)pthread_mutex_lock(&worker->lock);
    worker->figures.state = state;
    worker->figures.restarts += state == WORKER_RESTARTING;
    uint64_t commits = worker->figures.commits;
    (void)pthread_mutex_unlock(&worker->lock);
    return commits;
}

static int run_attempt(struct worker *worker)
{
    struct attempt attempt;
    int64_t began_ns = job_now_ns();
    int r = attempt_open(&attempt, worker);
    if (r == 0) {
        (void)set_state(worker, WORKER_RUNNING);
        job_log(LOG_INFO, "%s: task %d runs, after %lld ms", worker->processor->name, worker->index,
            (long long)((job_now_ns() - began_ns) / CLOCK_NS_PER_MS));
        r = steps_run(&attempt);
    }
    attempt_close(&attempt);
    return r;
}

static void pause_attempts(struct worker *worker, int64_t ms)
{
    struct pollfd wake = { .fd = worker->wake_fd, .events = POLLIN };
    eventfd_t ignored;
    (void)eventfd_read(worker->wake_fd, &ignored);
    if (!atomic_load(&worker->stop_ns))
        (void)poll(&wake, 1, (int)ms);
}

static void *worker_main(void *context)
{
    struct worker *worker = context;
    atomic_store(&worker->tid, gettid());
    for (int64_t pause_ms = PAUSE_MS; !atomic_load(&worker->stop_ns);) {
        uint64_t commits = set_state(worker, WORKER_RESTORING);
        int r = run_attempt(worker);
        if (r == -EIO) {
            job_log(LOG_ERROR, "%s: task %d has failed: %s", worker->processor->name, worker->index,
                worker->reason);
            (void)set_state(worker, WORKER_FAILED);
        }
        if (r != -EAGAIN)
            break;
        if (set_state(worker, WORKER_RESTARTING) > commits)
            pause_ms = PAUSE_MS;
        job_log(LOG_WARNING, "%s: task %d goes back to its last commit: %s",
            worker->processor->name, worker->index, worker->reason);
        pause_attempts(worker, pause_ms);
        pause_ms = 2 * pause_ms < PAUSE_MAX_MS ? 2 * pause_ms : PAUSE_MAX_MS;
    }
    return NULL;
}

static void free_memory(struct worker *worker)
{
    if (worker->wake_fd >= 0)
        (void)close(worker->wake_fd);
    (void)pthread_mutex_destroy(&worker->lock);
    mem_free(worker);
}

struct worker *worker_start(const struct job_processor *processor, int32_t index)
{
    struct worker *worker = mem_zalloc(1, sizeof(*worker));
    worker->processor = processor;
    worker->index = index;
    worker->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    (void)pthread_mutex_init(&worker->lock, NULL);
    if (worker->wake_fd >= 0 && thread_start(&worker->thread, worker_main, worker) == 0)
        return worker;
    free_memory(worker);
    return NULL;
}

void worker_ask_to_stop(struct worker *worker)
{
    if (!atomic_load(&worker->stop_ns))
        atomic_store(&worker->stop_ns, job_now_ns());
    (void)eventfd_write(worker->wake_fd, 1); /* fails only if a wake-up is pending */
}

bool worker_join(struct worker *worker, int timeout_ms)
{
    int64_t ms = job_wall_ms() + timeout_ms;
    const struct timespec until = { .tv_sec = ms / 1000, .tv_nsec = ms % 1000 * CLOCK_NS_PER_MS };
    if (pthread_timedjoin_np(worker->thread, NULL, &until))
        return false;
    free_memory(worker);
    return true;
}

struct worker_figures worker_figures(struct worker *worker)
{
    (void)pthread_mutex_lock(&worker->lock);
    struct worker_figures figures = worker->figures;
    (void)pthread_mutex_unlock(&worker->lock);
    return figures;
}

const char *worker_hangs(struct worker *worker, int64_t passed_ms)
{
    int callback = atomic_load(&worker->stage.running);
    uint64_t progress = atomic_load(&worker->stage.progress);
    int64_t limit_ms = worker->processor->settings.record_timeout_ms;
    bool waits = callback != CALL_NONE && progress == worker->seen_progress;
    worker->seen_progress = progress;
    if (waits)
        stall_add(&worker->stall, passed_ms, stall_sample(getpid(), atomic_load(&worker->tid)));
    else
        worker->stall = (struct stall){ 0 };
    if (callback == CALL_CREATE && limit_ms < CREATE_MS_MIN)
        limit_ms = CREATE_MS_MIN;
    return stall_own_ms(&worker->stall) > limit_ms ? task_callback_name(callback) : NULL;
}
