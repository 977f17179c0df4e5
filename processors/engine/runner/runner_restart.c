/*
 * Starts a runner again from its last checkpoint. See runner.c.
 *
 * There are three reasons to do so. The worker process that held the state of the task has ended;
 * the files of the state have failed; or the operator lets a failed processor skip a record. The
 * restart waits until the last write batch is durable, lets the worker thread destroy the plugin's
 * instance, waits for the delay, and then replaces the task by a new one.
 */
#include <stdio.h>
#include <string.h>

#include "processors/engine/processor_memory.h"
#include "processors/engine/runner/runner.h"
#include "processors/plugin/input_flags.h"
#include "protocol/base/mem.h"

/* ---- what to skip ---------------------------------------------------------------------------- */

/* Make the task skip a record or an item from the next restart on. */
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

static bool is_passed(const struct task_loop *loop, const struct task_place *place)
{
    if (place->offset < 0)
        return loop->result->items_skipped;
    size_t input = task_find_input(loop->task, place);
    return input != SIZE_MAX && loop->result->progress.inputs[input].position > place->offset;
}

void runner_forget_skips(struct runner *runner)
{
    size_t kept = 0;
    /* Deaths in different parts of a long record (MR_AGAIN) are not deaths at one place. */
    if (runner->restarts.kills && task_loop_pending_input(&runner->loop))
        runner->restarts.kills = 0;
    for (size_t i = 0; i < runner->skip_count; i++) {
        const struct task_skip *skip = &runner->skips[i];
        if (is_passed(&runner->loop, &skip->place))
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

/* Return whether results would stay wrong after a skip: see INPUT_NO_SKIP. */
static bool must_not_skip(const struct runner *runner, const struct task_place *place)
{
    return place->offset >= 0 &&
           runner->processor->settings.processor->inputs[place->input]->flags & INPUT_NO_SKIP;
}

/* Count a death during a job of the task, and return what follows. */
static enum restart_action count_death(struct runner *runner)
{
    const struct task_result *result = runner->loop.result;
    enum restart_action action = restarts_count(&runner->restarts, &result->failed_at);
    runner->failed_at = result->failed_at;
    runner->processor->deaths++;
    /* None of these is the fault of the task's work. */
    if (runner->stopping || runner->job_kind == TASK_QUERY || result->not_started)
        return RESTART_AGAIN;
    return action == RESTART_SKIP && must_not_skip(runner, &result->failed_at) ? RESTART_FAIL
                                                                               : action;
}

static const char *describe_action(const struct runner *runner, enum restart_action action)
{
    if (action != RESTART_SKIP)
        return runner->stopping ? "it stops" : "it starts again";
    if (runner->failed_at.offset >= 0)
        return "the record is skipped";
    return runner->failed_at.callback == CALL_TIMER ? "the timer is skipped" : "the row is skipped";
}

void runner_lost(struct runner *runner)
{
    const struct task_result *result = runner->loop.result;
    const char *when = runner->job_kind == TASK_RESTORE ? " while it restored the state" : "";
    if (!result->reason[0]) { /* the process has ended in a job of another task, or to get files */
        runner_restart(runner, 0);
        return;
    }
    enum restart_action action = result->files_failed ? RESTART_AGAIN : count_death(runner);
    const struct state_usage shortage = processor_memory_shortage(
        runner->processor, processor_worker(runner->processor, runner->loop.task));
    if (action != RESTART_AGAIN && shortage.limit) {
        runner_fail(runner,
            "%s%s, and the state in it takes %lld%% of memory.max: raise that, or lower "
            "state.bytes.max",
            result->reason, when, (long long)state_usage_percent(&shortage));
        return;
    }
    if (action == RESTART_FAIL) {
        runner_fail(runner, "%s%s; starting it again did not help", result->reason, when);
        return;
    }
    (void)snprintf(runner->reason, sizeof(runner->reason), "%s%s", result->reason, when);
    platform_log(runner->owner->platform, LOG_ERROR, "processor '%s': %s; %s",
        runner->processor->name, runner->reason, describe_action(runner, action));
    if (action == RESTART_SKIP)
        runner_add_skip(runner, &result->failed_at,
            runner->processor->settings.on_error != ON_ERROR_DROP, result->reason);
    runner_restart(runner,
        result->files_failed ? runner_files_failed(runner) : restarts_delay_ms(&runner->restarts));
}

bool runner_skip_failed(struct runner *runner)
{
    if (runner->state != RUNNER_FAILED || !task_place_can_skip(&runner->failed_at) ||
        runner->stopping)
        return false;
    char *reason = mem_printf("skipped by the operator: %s", runner->reason);
    runner_add_skip(runner, &runner->failed_at, true, reason);
    mem_free(reason);
    runner->failed_at = (struct task_place){ .offset = -1 };
    runner->restarts = (struct restarts){ 0 };
    runner_restart(runner, 0);
    runner_advance(runner);
    return true;
}
