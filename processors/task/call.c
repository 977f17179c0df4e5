/* call.c - the common part of all calls of the plugin; calls `create` and `destroy`. */
#include <errno.h>
#include <string.h>

#include "processors/plugin/module.h"
#include "processors/task/host_formats.h"
#include "processors/task/step.h"
#include "protocol/base/scope.h"

const char *task_callback_name(int callback)
{
    static const char *const names[] = { "", "create", "destroy", "batch", "window", "timer", "end",
        "migrate", "merge" };
    _Static_assert(ARRAY_COUNT(names) == CALL_COUNT, "each callback has a name");
    return names[callback];
}

void task_enter(struct task *task, enum task_callback callback)
{
    task->callback = callback;
    task->sticky = 0;
    task->callback_reason[0] = '\0';
    task->current = task->accounted = task->call_from = 0;
    task->current_undo_mark = task->undo_log.count;
    atomic_store_explicit(&task->stage->running, (int)callback, memory_order_relaxed);
    task_progress(task);
}

void task_leave(struct task *task)
{
    scope_check(); /* a host call may have failed: see host.c */
    task->callback = CALL_NONE;
    atomic_store_explicit(&task->stage->running, CALL_NONE, memory_order_relaxed);
    task_progress(task);
    for (size_t i = 0; i < TASK_SCANS_MAX; i++)
        task_close_scan(&task->scans[i]);
}

/* ---- errors ---------------------------------------------------------------------------------- */

static bool due_first(const struct task *task)
{
    return task->processor->flags & MODULE_DUE_FIRST;
}

enum step_result task_callback_failed(struct task *task, int verdict)
{
    const char *callback = task_callback_name((int)task->callback);
    const char *separator = *task->callback_reason ? ": " : "";
    if (task->sticky) {
        bool row =
            task->fault != FAULT_PROGRAM && task->callback == CALL_WINDOW && !due_first(task);
        return task_fail(task, "%s%s", task->callback_reason,
            row ? " (in `window`, where on.error has no record to skip)" : "");
    }
    if (verdict == MR_RETRY) {
        (void)task_fail(
            task, "`%s` asks for a retry%s%s", callback, separator, task->callback_reason);
        return STEP_RETRY;
    }
    if (verdict == MR_FATAL)
        return task_fail(task, "`%s` gave up%s%s", callback, separator, task->callback_reason);
    return task_fail(task, "`%s` returned %d, which it must not return here", callback, verdict);
}

/* Return whether the current row or timer is to be skipped, either because of the verdict or
 * because an effect failed and `on.error` allows it. *ret_dead says whether to write a dead
 * letter. */
static bool skips_item(const struct task *task, int verdict, bool *ret_dead)
{
    *ret_dead = verdict == MR_DEAD;
    if (!due_first(task) || verdict < 0)
        return false;
    if (!task->sticky)
        return verdict == MR_DROP || verdict == MR_DEAD;
    *ret_dead = task->settings->on_error == ON_ERROR_DEAD;
    return task->fault != FAULT_PROGRAM && task->settings->on_error != ON_ERROR_FAIL;
}

enum step_result task_drop_item(
    struct task *task, bool dead, const struct dead_item *item, const char *reason)
{
    int r = dead ? task_write_dead_item(task, item, reason) : 0;
    if (r == -EAGAIN)
        return STEP_FULL;
    if (dead && r == 0)
        task->counters.dead++;
    else
        task->counters.dropped++;
    return STEP_OK;
}

enum step_result task_judge_item(struct task *task, int verdict, const struct dead_item *item)
{
    bool dead;
    if (!task->sticky && verdict == MR_OK)
        return STEP_OK;
    if (task->sticky && task->fault == FAULT_SIZE && task->current_undo_mark > 0) {
        undo_log_rollback(&task->undo_log, task->current_undo_mark);
        task->instance_outdated = true;
        return STEP_FULL;
    }
    if (!skips_item(task, verdict, &dead)) {
        task_note_failed_item(task);
        return task_callback_failed(task, verdict);
    }
    task->instance_outdated |= task->sticky != 0;
    undo_log_rollback(&task->undo_log, task->current_undo_mark);
    if (task_drop_item(task, dead, item, task->callback_reason) == STEP_FULL) {
        task->instance_outdated = true;
        return STEP_FULL;
    }
    task->sticky = 0;
    task->callback_reason[0] = '\0';
    return STEP_OK;
}

/* ---- the instance ---------------------------------------------------------------------------- */

enum step_result task_ensure_instance(struct task *task)
{
    if (task->created)
        return STEP_OK;
    enum step_result result = task_open_codecs(task);
    if (result != STEP_OK)
        return result;
    task->created = true;
    task->instance_outdated = false;
    task->handle.self = task->processor->data;
    if (!task->processor->create)
        return STEP_OK;
    task_enter(task, CALL_CREATE);
    int verdict = task->processor->create(&task->handle);
    if (verdict != MR_OK || task->sticky)
        result = task_callback_failed(task, verdict);
    task_leave(task);
    return result;
}

void task_destroy_instance(struct task *task)
{
    if (!task->created)
        return;
    task->created = false;
    if (!task->processor->destroy)
        return;
    task_enter(task, CALL_DESTROY);
    task->processor->destroy(&task->handle);
    task_leave(task);
    task->handle.self = NULL;
}

enum step_result task_renew_instance(struct task *task, enum step_result result)
{
    if (!task->instance_outdated || result == STEP_RETRY || result == STEP_FAILED)
        return result;
    task_destroy_instance(task);
    return result == STEP_OK ? task_ensure_instance(task) : result;
}
