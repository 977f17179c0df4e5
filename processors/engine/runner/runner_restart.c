/*
 * Starts a runner again from its last checkpoint. See runner.c.
 *
 * There are two reasons to do so. The worker process that held the state of the task has ended; or
 * the operator lets a failed processor skip a record. The restart waits until the last write batch
 * is durable, lets the worker thread destroy the plugin's instance, waits for the delay, and then
 * replaces the task by a new one.
 */
#include <stdio.h>
#include <string.h>

#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"

/* ---- records to skip ------------------------------------------------------------------------- */

/* Make the task skip a record from the next restart on. */
static void runner_add_skip(
    struct runner *runner, const struct task_place *place, bool dead, const char *reason)
{
    runner->skips = mem_realloc(runner->skips, (runner->skip_count + 1) * sizeof(*runner->skips));
    runner->skips[runner->skip_count++] =
        (struct task_skip){ .place = *place, .dead = dead, .reason = mem_strdup(reason) };
}

static void free_reason(const struct task_skip *skip)
{
    char *reason;
    /* memcpy removes the const: runner_add_skip has allocated this text */
    memcpy(&reason, &skip->reason, sizeof(reason));
    mem_free(reason);
}

void runner_forget_skips(struct runner *runner)
{
    size_t kept = 0;
    for (size_t i = 0; i < runner->skip_count; i++) {
        const struct task_skip *skip = &runner->skips[i];
        size_t input = task_find_input(runner->loop.task, &skip->place);
        if (input != SIZE_MAX &&
            runner->loop.result->progress.inputs[input].position > skip->place.offset)
            free_reason(skip);
        else
            runner->skips[kept++] = *skip;
    }
    runner->skip_count = runner->loop.request->skip_count = kept;
}

void runner_free_skips(struct runner *runner)
{
    for (size_t i = 0; i < runner->skip_count; i++)
        free_reason(&runner->skips[i]);
    mem_free(runner->skips);
}

/* ---- restart --------------------------------------------------------------------------------- */

void runner_continue_restart(struct runner *runner)
{
    if (runner->state == RUNNER_RESTARTING) {
        if (!runner->job_running && runner->commit == COMMIT_IDLE)
            runner_submit(runner, TASK_END);
    } else if (runner_now_ns(runner) < runner->loop.not_before_ns) {
        runner_set_timer(runner, runner->loop.not_before_ns);
    } else {
        runner_close_task(runner);
        runner_move(runner, RUNNER_STARTING);
        runner_open_task(runner);
        runner_start(runner);
    }
}

/* Start again from the last checkpoint, after `delay_ms`. Call runner_advance next. */
static void runner_restart(struct runner *runner, int64_t delay_ms)
{
    runner_cancel_reads(runner);
    runner_move(runner, RUNNER_RESTARTING);
    runner->loop.not_before_ns = runner_now_ns(runner) + delay_ms * CLOCK_NS_PER_MS;
}

void runner_lost(struct runner *runner)
{
    const struct task_result *result = runner->loop.result;
    int64_t delay_ms = 0;
    if (result->reason[0]) { /* the process has ended during a job of this task */
        bool skip;
        delay_ms = restarts_count(&runner->restarts, &result->failed_at, &skip);
        runner->failed_at = result->failed_at;
        (void)snprintf(runner->reason, sizeof(runner->reason), "%s", result->reason);
        runner->processor->deaths++;
        platform_log(runner->owner->platform, LOG_ERROR, "processor '%s': %s; %s",
            runner->processor->name, result->reason,
            skip               ? "the record is skipped"
            : runner->stopping ? "it stops"
                               : "it starts again");
        if (skip)
            runner_add_skip(runner, &result->failed_at,
                runner->processor->settings.on_error != ON_ERROR_DROP, result->reason);
    }
    runner_restart(runner, delay_ms);
}

bool runner_skip_failed(struct runner *runner)
{
    if (runner->state != RUNNER_FAILED || runner->failed_at.offset < 0 || runner->stopping)
        return false;
    char *reason = mem_printf("skipped by the operator: %s", runner->reason);
    runner_add_skip(runner, &runner->failed_at, true, reason);
    mem_free(reason);
    runner->failed_at.offset = -1;
    runner_restart(runner, 0);
    runner_advance(runner);
    return true;
}
