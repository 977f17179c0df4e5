/*
 * Watches the workers of the processors, every STALL_INTERVAL_MS while a job is running.
 *
 * If a callback makes no progress for max.record.ms, the processor gets a warning. If the plugin
 * runs in a worker process, the watchdog ends this process after record.timeout.ms of its own time
 * (isolation/stall.h). The job then returns TASK_LOST. While the processor is stopping, the limit
 * is WATCHDOG_STOP_MS of elapsed time, because then nothing is skipped and nothing fails.
 */
#include <stdio.h>

#include "processors/engine/processor.h"
#include "processors/engine/processor_memory.h"
#include "processors/engine/runner/runner.h"
#include "protocol/base/numbers.h"

enum {
    WATCHDOG_STOP_MS = 1000,
    WATCHDOG_CREATE_MS = 60000, /* `create` may load models or other files */
    /* Outside the callbacks, a worker process gets a warning after this time, and is ended after
     * WORKER_PROCESS_SILENT_MS. worker_process.c applies that limit while it waits for an answer.
     * The watchdog also catches a process that stops reading its socket. */
    WATCHDOG_QUIET_MS = 10000,
    TEXT_SIZE = 200,
};

static int64_t watchdog_now_ns(const struct processors *processors)
{
    return clock_monotonic_ns(processors->platform->clock);
}

void watchdog_start(struct processors *processors)
{
    if (timer_is_set(&processors->watchdog))
        return;
    processors->watched_ns = watchdog_now_ns(processors);
    timer_set(processors->platform->timers, &processors->watchdog,
        processors->watched_ns + STALL_INTERVAL_MS * CLOCK_NS_PER_MS);
}

static bool is_stopping(const struct processor *processor)
{
    return processor->leaving || processor->state == PROCESSOR_STOPPING ||
           processor->owner->stopping;
}

/* ---- a worker without progress --------------------------------------------------------------- */

/* Return what the operator should know besides the time, as the end of a sentence. */
static const char *explain(const struct processor_worker *worker)
{
    const struct stall *stall = &worker->watch.stall;
    if (!worker->process)
        return ". If it is in an endless loop, only a restart of the broker ends it";
    if (stall->last.state == THREAD_STOPPED)
        return "; it is stopped by a signal or a debugger";
    if (stall->last.state == THREAD_WAITS_FOR_DISK)
        return "; it waits for the disk";
    bool starves = stall->last.state == THREAD_RUNS && 4 * stall_own_ms(stall) < stall->elapsed_ms;
    return starves ? "; it gets little CPU time" : "";
}

/* Set the processor's warning if the worker has made no progress for long. Returns whether. */
static bool watch_warn(struct processor *processor, const struct processor_worker *worker)
{
    const struct watch *watch = &worker->watch;
    long long elapsed_ms = watch->stall.elapsed_ms, limit_ms = processor->settings.max_record_ms;
    bool outside = watch->callback == CALL_NONE;
    if (elapsed_ms < limit_ms ||
        (outside && watch->stall.last.state != THREAD_STOPPED && elapsed_ms < WATCHDOG_QUIET_MS))
        return false;
    if (outside)
        processor_warn(processor, "stalled", "its worker process has not answered for %lld ms%s",
            elapsed_ms, explain(worker));
    else
        processor_warn(processor, "stalled",
            "its callback `%s` has made no host call for %lld ms (max.record.ms %lld)%s",
            task_callback_name(watch->callback), elapsed_ms, limit_ms, explain(worker));
    return true;
}

/* End the worker process if it has made no progress for too long. */
static void watch_limit(const struct processor *processor, const struct processor_worker *worker)
{
    const struct watch *watch = &worker->watch;
    bool stopping = is_stopping(processor);
    int64_t idle_ms = stopping ? watch->stall.elapsed_ms : stall_own_ms(&watch->stall);
    int64_t limit_ms = processor->settings.record_timeout_ms;
    if (stopping && (watch->callback != CALL_NONE || watch->stall.last.state == THREAD_STOPPED))
        limit_ms = WATCHDOG_STOP_MS;
    else if (watch->callback == CALL_NONE)
        limit_ms = WORKER_PROCESS_SILENT_MS;
    else if (watch->callback == CALL_CREATE)
        limit_ms = int64_max(limit_ms, WATCHDOG_CREATE_MS);
    if (idle_ms < limit_ms)
        return;
    char why[TEXT_SIZE] = WORKER_PROCESS_SILENT_TEXT;
    if (watch->callback != CALL_NONE)
        (void)snprintf(why, sizeof(why), "its callback `%s` made no progress for %lld ms%s",
            task_callback_name(watch->callback), (long long)idle_ms,
            stopping ? "" : " (record.timeout.ms)");
    worker_process_kill(worker->process, why);
}

/* Check a worker after note_job has seen its jobs. Returns whether it has a warning. */
static bool watch_worker(
    struct processor *processor, struct processor_worker *worker, int64_t interval_ms)
{
    struct watch *watch = &worker->watch;
    struct worker_process *process = worker->process;
    /* A record must not be skipped because a schema registry does not answer. */
    bool waits = process && worker_process_waits(process) && !is_stopping(processor);
    bool stalls = watch->busy && watch->watched && watch->progress == watch->seen && !waits &&
                  (process || watch->callback != CALL_NONE);
    watch->seen = watch->progress;
    watch->watched = watch->busy;
    if (!stalls) {
        watch->stall = (struct stall){ 0 };
        return false;
    }
    stall_add(&watch->stall, interval_ms,
        process ? worker_process_sample(process) : (struct thread_sample){ 0 });
    if (process)
        watch_limit(processor, worker);
    return watch_warn(processor, worker);
}

/* ---- all workers ----------------------------------------------------------------------------- */

/* Note that the worker of a task has a job of it, which is running or queued. */
static void note_job(const struct processor *processor, const struct task *task)
{
    struct watch *watch = &processor_worker(processor, task)->watch;
    int callback;
    uint64_t progress = processor_progress(processor, task, &callback);
    if (!watch->busy || callback != CALL_NONE) {
        watch->progress = progress;
        watch->callback = callback;
    }
    watch->busy = true;
}

/* Check the workers of a processor. Returns whether any has a job. */
static bool watch_processor(struct processor *processor, int64_t interval_ms)
{
    bool busy = false, warns = false;
    if (processor->state == PROCESSOR_OPENING) /* the work pool is using the processor */
        return false;
    if (processor->trial)
        note_job(processor, processor->trial);
    for (size_t i = 0; i < processor->runner_count; i++) {
        if (processor->runners[i]->job_running)
            note_job(processor, processor->runners[i]->loop.task);
    }
    for (size_t i = 0; i < processor->worker_count; i++) {
        struct processor_worker *worker = &processor->workers[i];
        if (worker->globals && worker->globals->job_running)
            note_job(processor, worker->globals->loop.task);
        warns |= watch_worker(processor, worker, interval_ms);
        busy |= worker->watch.busy;
        worker->watch.busy = false;
    }
    if (!warns)
        warnings_clear(&processor->warnings, "stalled");
    processor_warn_of_memory(processor);
    return busy;
}

void watchdog_fired(struct timer *timer)
{
    struct processors *processors = container_of(timer, struct processors, watchdog);
    int64_t interval_ms = (watchdog_now_ns(processors) - processors->watched_ns) / CLOCK_NS_PER_MS;
    bool busy = false;
    list_foreach (node, &processors->processors)
        busy |= watch_processor(list_entry(node, struct processor, link), interval_ms);
    if (busy)
        watchdog_start(processors);
}
