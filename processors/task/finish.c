/*
 * finish.c - ends a bounded run: closes all windows, calls the event timers, and calls `end`.
 *
 * The watermark advances from one due time to the next. A timer can set further timers, possibly
 * for ever. So only timers up to finish_at are called. This is the time of the latest timer that
 * existed when the input ended, or the closing time of the last window if that is later.
 */
#include "processors/task/step.h"

/* Return the closing time of the next window, except for windows of the kind MR_WIN_ALL. */
static int64_t next_window(struct task *task)
{
    int64_t next = INT64_MAX;
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct window_store *windows = task->stores[i].windows;
        int64_t own = windows && windows->spec.kind != MR_WIN_ALL ? windows->ops->next_due(windows)
                                                                  : INT64_MAX;
        next = own < next ? own : next;
    }
    return next;
}

/* Advance the watermark to the next window or timer. Returns false if there is none. */
static bool advance(struct task *task)
{
    int64_t window = next_window(task), next = window;
    if (window != INT64_MAX && window > task->finish_at)
        task->finish_at = window;
    int64_t timer = task->timers ? task_timers_next(task->timers, MR_CLOCK_EVENT) : INT64_MAX;
    if (timer < next && timer <= task->finish_at)
        next = timer;
    if (next == INT64_MAX)
        return false;
    if (next > task->watermark)
        task->watermark = next;
    return true;
}

/* Close the windows of the kind MR_WIN_ALL. */
static enum step_result close_last_windows(struct task *task)
{
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct window_store *windows = task->stores[i].windows;
        struct window_id id;
        while (windows && windows->ops->due(windows, INT64_MAX - 1, &id)) {
            task->emission =
                (struct task_emission){ .active = true, .store = (uint16_t)i, .id = id };
            enum step_result result = task_emit_rows(task);
            if (result != STEP_OK)
                return result;
        }
    }
    return STEP_OK;
}

static enum step_result call_end(struct task *task)
{
    enum step_result result = STEP_OK;
    if (!task->processor->end)
        return STEP_OK;
    task_enter(task, CALL_END);
    task->call_time = task->watermark > 0 ? task->watermark : 0;
    task->call_key = (struct bytes){ NULL, 0 };
    task->call_home = HOME_NONE;
    int verdict = task->processor->end(&task->handle);
    if (verdict != MR_OK || task->sticky)
        result = task_callback_failed(task, verdict);
    task_leave(task);
    return result;
}

enum step_result task_finish(struct task *task)
{
    if (task->end_called) {
        task->result.finished = true;
        return STEP_OK;
    }
    if (task->finish_at == TASK_NO_TIME) {
        int64_t timer =
            task->timers ? task_timers_last(task->timers, MR_CLOCK_EVENT) : TASK_NO_TIME;
        task->finish_at = timer > task->watermark ? timer : task->watermark;
        if (task->finish_at == TASK_NO_TIME)
            task->finish_at = 0;
    }
    while (advance(task)) {
        enum step_result result = task_handle_due(task);
        if (result != STEP_OK)
            return result;
    }
    enum step_result result = close_last_windows(task);
    if (result == STEP_OK)
        result = call_end(task);
    if (result != STEP_OK)
        return result;
    task->end_called = true;
    result = task_handle_due(task); /* timers that `end` has set */
    task->result.finished = result == STEP_OK;
    return result;
}
