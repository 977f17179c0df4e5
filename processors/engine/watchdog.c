/*
 * Watches the callbacks of the plugins, every WATCHDOG_MS while a job is running.
 *
 * If a callback makes no progress for max.record.ms, the watchdog logs a warning. If the plugin
 * runs in a worker process, the watchdog ends this process after record.timeout.ms, or after
 * WATCHDOG_STOP_MS while the processor is stopping. The job then returns TASK_LOST.
 */
#include <stdio.h>

#include "processors/engine/processor.h"
#include "processors/engine/runner/runner.h"

/* `create` may load models or other files, so it gets more time than a record. */
enum { WATCHDOG_MS = 200, WATCHDOG_STOP_MS = 1000, WATCHDOG_CREATE_MS = 60000 };
/* Time limit for a worker process that makes no progress outside a callback. worker_process.c
 * applies the same limit while it waits for an answer. The watchdog also catches a process that
 * stops reading its socket. */
enum { WATCHDOG_SILENT_MS = 60000 };

static int64_t watchdog_now_ns(const struct processors *processors)
{
    return clock_monotonic_ns(processors->platform->clock);
}

void watch_begin(struct processors *processors, struct watch *watch)
{
    *watch = (struct watch){ .since_ns = watchdog_now_ns(processors) };
    if (!timer_is_set(&processors->watchdog))
        timer_set(processors->platform->timers, &processors->watchdog,
            watch->since_ns + WATCHDOG_MS * CLOCK_NS_PER_MS);
}

/* Log a warning, once for each job, if the callback has made no progress for max.record.ms. */
static void watch_warn(const struct processor *processor, const struct worker_process *process,
    struct watch *watch, int callback, int64_t idle_ms)
{
    if (idle_ms < processor->settings.max_record_ms || watch->warned)
        return;
    watch->warned = true;
    platform_log(processor->owner->platform, LOG_WARNING,
        "processor '%s': its callback `%s` has made no host call for %lld ms (max.record.ms "
        "%lld)%s",
        processor->name, task_callback_name(callback), (long long)idle_ms,
        (long long)processor->settings.max_record_ms,
        process ? "" : ". If it is in an endless loop, only a restart of the broker ends it");
}

static bool is_stopping(const struct processor *processor)
{
    return processor->leaving || processor->state == PROCESSOR_STOPPING ||
           processor->owner->stopping;
}

/* End the worker process if the callback has made no progress for too long. */
static void watch_limit(const struct processor *processor, struct worker_process *process,
    int callback, int64_t idle_ms)
{
    bool stopping = is_stopping(processor);
    int64_t limit_ms = stopping ? WATCHDOG_STOP_MS : processor->settings.record_timeout_ms;
    if (callback == CALL_CREATE && !stopping && limit_ms < WATCHDOG_CREATE_MS)
        limit_ms = WATCHDOG_CREATE_MS;
    if (!process || idle_ms < limit_ms)
        return;
    char why[200];
    (void)snprintf(why, sizeof(why), "its callback `%s` made no progress for %lld ms%s",
        task_callback_name(callback), (long long)idle_ms, stopping ? "" : " (record.timeout.ms)");
    worker_process_kill(process, why);
}

static void watch_check(
    const struct processor *processor, const struct task *task, struct watch *watch)
{
    struct worker_process *process = processor_worker(processor, task)->process;
    int callback;
    uint64_t progress = processor_progress(processor, task, &callback);
    int64_t now_ns = watchdog_now_ns(processor->owner);
    /* A record must not be skipped because a schema registry does not answer. */
    bool waits = process && worker_process_waits(process) && !is_stopping(processor);
    if (progress != watch->seen || waits || (callback == CALL_NONE && !process)) {
        watch->seen = progress;
        watch->since_ns = now_ns;
        return;
    }
    int64_t idle_ms = (now_ns - watch->since_ns) / CLOCK_NS_PER_MS;
    if (callback == CALL_NONE) {
        if (idle_ms >= WATCHDOG_SILENT_MS)
            worker_process_kill(process, "its worker process did not answer");
        return;
    }
    watch_warn(processor, process, watch, callback, idle_ms);
    watch_limit(processor, process, callback, idle_ms);
}

static bool watch_processor(struct processor *processor)
{
    bool running = processor->trial != NULL;
    if (processor->trial)
        watch_check(processor, processor->trial, &processor->trial_watch);
    for (size_t i = 0; i < processor->runner_count; i++) {
        struct runner *runner = processor->runners[i];
        if (!runner->job_running)
            continue;
        watch_check(processor, runner->loop.task, &runner->watch);
        running = true;
    }
    return running;
}

void watchdog_fired(struct timer *timer)
{
    struct processors *processors = container_of(timer, struct processors, watchdog);
    bool running = false;
    list_foreach (node, &processors->processors)
        running |= watch_processor(list_entry(node, struct processor, link));
    if (running)
        timer_set(processors->platform->timers, timer,
            watchdog_now_ns(processors) + WATCHDOG_MS * CLOCK_NS_PER_MS);
}
