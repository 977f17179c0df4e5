/*
 * Runs one task on the loop's thread: reads its inputs, submits its steps to the worker, and
 * commits its write batches. See runner_state.h and loop/task_loop.h.
 *
 * When nothing fails
 *  - Restore: read the changelogs from the offsets in the checkpoint to their ends, and let the
 *    worker apply them.
 *  - Run: read each input up to its last stable offset, two chunks ahead. When there is work and no
 *    step is running, pass the chunks to the task and submit a step. Work is a new chunk, an input
 *    that became idle, time that advanced, or a step that stopped at a limit.
 *  - Commit: one log_commit writes the outputs, the changelog records and the checkpoint of a step.
 *    The next step may run before this commit is durable, but its write batch waits until then. So
 *    at most one write batch is in flight, and write batches grow with the load. One that is too
 *    large for log_commit takes several commits (journal.h).
 *  - Finish: a bounded run reads each input only up to a fixed offset. Then steps with `finish`
 *    close all windows, until the task has finished and its last write batch is durable.
 *
 * When something fails
 *  - If storage has no memory for the write batch, the runner waits for processors_space_available.
 *    If the disk is full, it tries again every second. In both cases it keeps the sealed write
 *    batch and runs no step until log_commit accepts it.
 *  - If the readers of its internal topics are too far behind, the runner waits (runner_pause.c).
 *  - If the plugin returns MR_RETRY, the next step starts after 100 ms, then after twice as long
 *    each time.
 *  - If the worker process of the plugin has died, the runner starts again from its last
 *    checkpoint, in a new process (runner_restart.c). If it keeps dying, the runner is FAILED.
 *  - If its state on disk is damaged or the disk is full, it starts again, too (runner_files.c).
 *  - If a topic was deleted, an input is damaged or a callback of the plugin failed, the runner is
 *    FAILED until the processor is unloaded. Its committed positions are kept.
 *
 * To stop, the runner cancels its reads and its timer, lets a running step finish, commits the
 * write batch of that step, and then lets the worker destroy the plugin's instance.
 *
 * The loop and the worker never use the task at the same time: check job_running before using it.
 * task.h names the exceptions.
 */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "processors/engine/runner/globals.h"
#include "processors/engine/runner/journal.h"
#include "processors/engine/runner/queries.h"
#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"

char *runner_key(const struct processor *processor, int32_t index)
{
    return mem_printf("%s/%d", processor->name, index);
}

int64_t runner_now_ns(const struct runner *runner)
{
    return clock_monotonic_ns(runner->owner->platform->clock);
}

void runner_set_timer(struct runner *runner, int64_t at_ns)
{
    if (at_ns == INT64_MAX || (timer_is_set(&runner->timer) && runner->timer_at_ns <= at_ns))
        return;
    runner->timer_at_ns = at_ns;
    timer_set(runner->owner->platform->timers, &runner->timer, at_ns);
}

void runner_cancel_reads(struct runner *runner)
{
    for (size_t i = 0; i < runner->input_count; i++) {
        struct runner_input *input = &runner->inputs[i];
        if (input->reading)
            log_read_cancel(&input->read);
        input->reading = false;
        log_wait_cancel(&input->waiter);
    }
    runner_cancel_restore(runner);
    timer_cancel(runner->owner->platform->timers, &runner->timer);
}

PRINTF_LIKE(2, 3)
void runner_fail(struct runner *runner, const char *format, ...)
{
    if (!runner_can_move(runner->state, RUNNER_FAILED))
        return;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(runner->reason, sizeof(runner->reason), format, args);
    va_end(args);
    runner_move(runner, RUNNER_FAILED);
    runner_drop_sealed(runner);
    runner_cancel_reads(runner);
    runner_restore_others(runner);
    platform_log(runner->owner->platform, LOG_ERROR, "processor '%s' failed: %s",
        runner->processor->name, runner->reason);
    runs_changed(runner->owner);
    if (runner->index == TASK_GLOBAL)
        globals_failed(runner);
    runner_refuse_queries(runner);
    runner_advance(runner);
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static void runner_job_run(struct work_job *job)
{
    struct runner *runner = container_of(job, struct runner, job);
    processor_run_task(runner->processor, runner->loop.task, runner->job_kind);
}

void runner_submit(struct runner *runner, enum task_job kind)
{
    CHECK(!runner->job_running);
    runner->job_kind = kind;
    runner->job_running = true;
    runner_check(runner);
    watchdog_start(runner->owner);
    work_submit(processor_worker(runner->processor, runner->loop.task)->thread, &runner->job);
}

static void runner_copy_metrics(struct runner *runner)
{
    const struct task_result *result = runner->loop.result;
    runner->metric_count = result->metric_count;
    for (size_t i = 0; i < result->metric_count; i++)
        runner->metrics[i] =
            (struct processors_metric){ result->metrics[i].name, result->metrics[i].value };
}

static void runner_step_done(struct runner *runner)
{
    const struct task_result *result = runner->loop.result;
    if (runner->state != RUNNER_RUNNING)
        return; /* it has failed during the step */
    if (result->status != TASK_LOST)
        runner_files_worked(runner);
    switch (task_loop_end_step(&runner->loop, runner_now_ns(runner))) {
    case TASK_LOST:
        /* Without a worker process that ends, other tasks would go on using the global tables. */
        if (runner->index == TASK_GLOBAL && result->files_failed &&
            !processor_worker(runner->processor, runner->loop.task)->process)
            runner_fail(runner, "%s; load it again", result->reason);
        else
            runner_lost(runner);
        return;
    case TASK_FAILED:
        runner->failed_at = result->failed_at;
        runner_fail(runner, "%s", result->reason);
        return;
    case TASK_RETRY: runner->processor->retries++; break;
    case TASK_SEALED:
    case TASK_IDLE:
        if (result->finished)
            runner_move(runner, RUNNER_FINISHING);
        break;
    }
    if (runner->index == TASK_GLOBAL)
        globals_step_done(runner);
    else if (result->status == TASK_SEALED)
        runner_commit_sealed(runner);
    else
        runner_continue(runner);
}

static void runner_job_done(struct work_job *job)
{
    struct runner *runner = container_of(job, struct runner, job);
    runner->job_running = false;
    processor_worker(runner->processor, runner->loop.task)->watch.watched = false;
    task_loop_end_job(&runner->loop);
    runner_copy_metrics(runner);
    if (runner->state == RUNNER_ENDING) {
        runner_move(runner, RUNNER_STOPPED);
        processor_runner_stopped(runner->processor); /* this may free the runner */
        return;
    }
    switch (runner->job_kind) {
    case TASK_RESTORE: runner_restore_job_done(runner); break;
    case TASK_STEP: runner_step_done(runner); break;
    case TASK_QUERY: runner_query_done(runner); break;
    case TASK_END: runner_move(runner, RUNNER_BACKOFF); break;
    case TASK_CREATE: break;
    }
    runner_advance(runner);
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* Store in the request: the number of partitions of each target, the largest batch that each target
 * accepts, and the end offset of each changelog. If one of these topics was deleted, the runner
 * fails and the function returns false. */
static bool runner_prepare_targets(struct runner *runner)
{
    struct task_request *request = runner->loop.request;
    for (uint32_t i = 0; i < request->target_count; i++) {
        const struct topic *topic =
            storage_topic(runner->owner->storage, bytes_text(runner->processor->targets[i]));
        if (!topic) {
            runner_fail(runner, "topic '%s' was deleted", runner->processor->targets[i]);
            return false;
        }
        request->targets[i].partitions = topic->log_count;
        request->targets[i].size_max = (size_t)int64_min(
            topic->config.max_message_bytes, (int64_t)journal_batch_max(runner->owner->storage));
    }
    if (runner->index == TASK_GLOBAL)
        return true;
    for (size_t i = 0; i < runner->processor->settings.store_count; i++) {
        const struct topic *topic = storage_topic(runner->owner->storage,
            bytes_text(runner->processor->targets[task_target_changelog(runner->loop.task, i)]));
        if (runner->index >= topic->log_count ||
            !uuid_equal(topic->id, runner->loop.result->progress.stores[i].changelog)) {
            runner_fail(runner, "its changelog '%s' was deleted", topic->name);
            return false;
        }
        request->log_next[i] = topic->logs[runner->index]->end_offset;
    }
    return true;
}

static void runner_step(struct runner *runner, int64_t now)
{
    struct task_request *request = runner->loop.request;
    if (!runner_prepare_targets(runner))
        return;
    for (size_t i = 0; i < runner->input_count; i++) {
        struct runner_input *input = &runner->inputs[i];
        for (size_t j = 0; j < input->chunk_count; j++)
            task_loop_add_chunk(&runner->loop, i, input->chunks[j]);
        input->chunk_count = 0;
    }
    size_t most = storage_write_batch_max(runner->owner->storage) / 2;
    /* A step ends only after the record that crosses write_batch_bytes, so leave room for its
     * output. */
    request->write_batch_bytes =
        most / 4 < TASK_WRITE_BATCH_BYTES ? most / 4 : TASK_WRITE_BATCH_BYTES;
    task_loop_begin_step(&runner->loop, clock_wall_ms(runner->owner->platform->clock));
    runner->loop.not_before_ns =
        now + runner->processor->settings.commit_interval_ms * CLOCK_NS_PER_MS;
    runner_submit(runner, TASK_STEP);
}

void runner_continue(struct runner *runner)
{
    if (runner->state != RUNNER_RUNNING || runner->stopping)
        return;
    for (size_t i = 0; i < runner->input_count; i++)
        runner_read_ahead(&runner->inputs[i]);
    if (runner->state != RUNNER_RUNNING || runner->job_running || commit_has_sealed(runner->commit))
        return;
    int64_t now = runner_now_ns(runner);
    if (runner->job_kind != TASK_QUERY && runner_submit_query(runner))
        return;
    runner_update_idle(runner, now);
    if (runner->index != TASK_GLOBAL)
        runner_update_watermark(runner, now);
    runner_update_files(runner, now);
    runner_pause(runner, now);
    runner_gather(runner, now);
    if (task_loop_step_is_due(&runner->loop, now)) {
        runner_step(runner, now);
        return;
    }
    if (runner->loop.step_needed)
        runner_set_timer(runner, runner->loop.not_before_ns);
    (void)runner_submit_query(runner);
}

static void runner_timer_fired(struct timer *timer)
{
    struct runner *runner = container_of(timer, struct runner, timer);
    if (commit_has_sealed(runner->commit))
        runner_retry_commit(runner);
    else
        runner_continue(runner);
    runner_advance(runner);
}

/* ---- creation -------------------------------------------------------------------------------- */

struct runner *runner_create(struct processor *processor, int32_t index)
{
    struct runner *runner = mem_zalloc(1, sizeof(*runner));
    runner->processor = processor;
    runner->owner = processor->owner;
    runner->index = index;
    runner->job.run = runner_job_run;
    runner->job.done = runner_job_done;
    runner->timer.fire = runner_timer_fired;
    runner->last_commit_ms = -1;
    runner->failed_at.offset = -1;
    list_init(&runner->queries);
    list_init(&runner->restore_link);
    runner_open_task(runner);
    return runner;
}

/* ---- finishing and stopping ------------------------------------------------------------------ */

static void runner_finish(struct runner *runner)
{
    runner_move(runner, RUNNER_FINISHED);
    runner_cancel_reads(runner);
    processor_runner_finished(runner->processor);
}

static void runner_continue_stop(struct runner *runner)
{
    if (runner->commit == COMMIT_DISK_FULL) /* try the commit one last time */
        runner_retry_commit(runner);
    if (runner->job_running || runner->commit != COMMIT_IDLE || runner->state == RUNNER_STOPPED)
        return;
    runner_move(runner, RUNNER_ENDING);
    runner_submit(runner, TASK_END);
}

void runner_advance(struct runner *runner)
{
    if (runner->stopping)
        runner_continue_stop(runner);
    else if (runner_is_restarting(runner->state))
        runner_continue_restart(runner);
    else if (runner->state == RUNNER_FINISHING && runner->commit == COMMIT_IDLE)
        runner_finish(runner);
    if (runner->state == RUNNER_FINISHING || runner->state == RUNNER_FINISHED)
        (void)runner_submit_query(runner); /* while RUNNING, runner_continue does this */
    runner_check(runner);
}

void runner_stop(struct runner *runner)
{
    runner->stopping = true;
    runner_refuse_queries(runner);
    runner_cancel_reads(runner);
    runner_advance(runner);
}

void runner_free(struct runner *runner)
{
    if (!runner)
        return;
    runner_cancel_reads(runner);
    /* Does nothing if the runner has stopped, because its instance is already destroyed. */
    processor_run_task(runner->processor, runner->loop.task, TASK_END);
    runner_close_task(runner);
    if (commit_is_in_flight(runner->commit)) { /* after a simulated crash, `done` is not called */
        list_remove(&runner->writes.link);
        write_batch_done(&runner->writes);
    }
    runner_refuse_queries(runner);
    out_done(&runner->query.rows);
    runner_free_skips(runner);
    warnings_done(&runner->warnings);
    out_done(&runner->watermark_message);
    out_done(&runner->saved_writers);
    mem_free(runner);
}
