/* due.c - closes windows, calls timers and reports early results when they are due. */
#include "processors/task/step.h"

#include <stdio.h>

#include "protocol/base/numbers.h"

/* ---- timers ---------------------------------------------------------------------------------- */

/* Take the first timer of a clock, which must be due, and call the plugin. */
static enum step_result call_timer(struct task *task, uint16_t clock, int64_t until)
{
    struct timer_entry timer;
    char tag[24];
    size_t mark = task->undo_log.count;
    if (!task_timers_take(task->timers, clock, until, &timer))
        return STEP_OK;
    task_enter(task, CALL_TIMER);
    task->call_time = timer.at;
    if (timer.at >= task->overdue.time)
        task->overdue = (struct task_overdue){ 0 };
    task->call_due = clock == MR_CLOCK_EVENT ? int64_max(timer.at, task->overdue.time)
                                             : task_timer_time(task, task->watermark);
    task->call_key = timer.key;
    task->call_home = timer.home;
    task->record_home = 0;
    const mr_timer due = { .size = sizeof(due),
        .clock = clock,
        .at = timer.at,
        .tag = timer.tag,
        .key = { (const char *)timer.key.data, timer.key.len } };
    (void)snprintf(tag, sizeof(tag), "%lld", (long long)timer.tag);
    const struct dead_item item = { .header = "millrace.timer", .name = tag, .key = timer.key };
    enum step_result result;
    if (!task_skip_timer(task, &due, &item, &result))
        result = task_judge_item(task, task->processor->timer(&task->handle, &due), &item);
    if (result == STEP_FULL) /* the timer comes again in the next write batch */
        undo_log_rollback(&task->undo_log, mark);
    task_leave(task);
    return task_renew_instance(task, result);
}

/* ---- windows --------------------------------------------------------------------------------- */

/* Find the due window with the lowest closing time, and set task->emission to it. Returns false if
 * no window is due. */
static bool choose_window(struct task *task, int64_t watermark)
{
    int64_t best = INT64_MAX;
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct window_store *windows = task->stores[i].windows;
        struct window_id id;
        if (!windows || !windows->ops->due(windows, watermark, &id) || id.closes >= best)
            continue;
        best = id.closes;
        task->emission = (struct task_emission){ .active = true, .store = (uint16_t)i, .id = id };
    }
    return task->emission.active;
}

/* Report the changes of all window stores with this emit mode (MR_EMIT_*). */
static enum step_result report(struct task *task, uint16_t emit)
{
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct window_store *windows = task->stores[i].windows;
        struct window_id id;
        if (!windows || windows->spec.emit != emit)
            continue;
        while (windows->ops->changed(windows, task->watermark, &id)) {
            task->emission = (struct task_emission){
                .active = true, .early = true, .store = (uint16_t)i, .id = id
            };
            enum step_result result = task_emit_rows(task);
            if (result != STEP_OK)
                return result;
        }
    }
    if (task->skipped_emit == emit) {
        task->skipped_emit = MR_EMIT_FINAL;
        task->result.items_skipped = true;
    }
    return STEP_OK;
}

enum step_result task_report_changes(struct task *task)
{
    /* The write batch may already have reached its usual size. */
    task->reporting = true;
    enum step_result result = task->emission.active ? STEP_FULL : report(task, MR_EMIT_CHANGES);
    task->reporting = false;
    return result;
}

/* ---- in the order of time -------------------------------------------------------------------- */

/* Close the first due window, or call the first due timer. *ret_found is false if none is due. */
static enum step_result handle_first(struct task *task, bool *ret_found)
{
    int64_t timer = task_next_timer(task);
    int64_t wall = task->timers ? task_timers_next(task->timers, MR_CLOCK_WALL) : INT64_MAX;
    bool window = task->emission.active || choose_window(task, task->watermark);
    *ret_found = true;
    if (window && (task->emission.id.closes <= timer || task->emission.rows_done)) {
        task_apply_changes(task, task->rec_first, task->emission.id.closes);
        return task_emit_rows(task);
    }
    task->emission = (struct task_emission){ 0 };
    bool event = timer <= task->watermark;
    *ret_found = event || wall <= task->request.now_ms;
    if (!*ret_found)
        return STEP_OK;
    if (task_is_full(task))
        return STEP_FULL;
    if (event)
        task_apply_changes(task, task->rec_first, timer);
    return call_timer(task, event ? MR_CLOCK_EVENT : MR_CLOCK_WALL,
        event ? task_timer_time(task, task->watermark) : task->request.now_ms);
}

enum step_result task_handle_due(struct task *task)
{
    bool found = true;
    (void)task_update_watermark(task);
    while (found) {
        enum step_result result = handle_first(task, &found);
        if (result != STEP_OK)
            return result;
    }
    task->overdue = (struct task_overdue){ 0 };
    for (size_t i = 0; task->watermark != TASK_NO_TIME && i < task->settings->store_count; i++) {
        struct window_store *windows = task->stores[i].windows;
        if (windows)
            windows->ops->advance(windows, task->watermark);
    }
    return report(task, MR_EMIT_EVERY);
}
