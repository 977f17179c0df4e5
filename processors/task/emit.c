/* emit.c - passes the rows of a window to the plugin. */
#include "processors/task/step.h"

#include "protocol/base/numbers.h"

/* Return the row that is `index` rows after those that the plugin has processed. */
static const struct window_row *next_row(const struct task *task, uint32_t index)
{
    return &task->rows.rows[task->emission.rows_done - task->rows.first + index];
}

/* Return how many of the rows that were read the plugin has yet to process. */
static uint64_t rows_left(const struct task *task)
{
    uint64_t end = task->rows.first + task->rows.count;
    return end > task->emission.rows_done ? end - task->emission.rows_done : 0;
}

/* Set up the next `count` rows of the window for the plugin. */
static void prepare_rows(struct task *task, uint32_t count)
{
    const struct task_emission *emission = &task->emission;
    for (uint32_t i = 0; i < count; i++) {
        const struct window_row *row = next_row(task, i);
        task->row_array[i] = (mr_row){
            .key = { (const char *)row->key, row->key_len },
            .value = { (const char *)row->acc.data, row->acc.len },
            .num = row->num,
            .win_start = emission->id.start,
        };
    }
    task->stage->rows = (mr_rows){
        .size = sizeof(mr_rows),
        .n = count,
        .flags = (emission->rows_done == 0 ? MR_ROWS_FIRST : 0u) |
                 (count == rows_left(task) && !task->rows.more ? MR_ROWS_LAST : 0u),
        .rows = task->row_array,
        .first = emission->rows_done,
    };
}

void task_note_row(struct task *task)
{
    task->record_home = 0;
    if (task->current == 0 || task->current > task->call_max)
        return;
    const struct window_row *row = next_row(task, task->current - 1);
    task->call_key = bytes_of(row->key, row->key_len);
    task->call_home = row->home;
}

struct dead_item task_dead_row(const struct task *task, uint16_t store, uint32_t index)
{
    const mr_row *row = &task->row_array[index];
    return (struct dead_item){
        .header = "millrace.store",
        .name = task->stores[store].spec->decl->name,
        .key = { (const uint8_t *)row->key.p, row->key.n },
        .value = { (const uint8_t *)row->value.p, row->value.n },
    };
}

enum step_result task_judge_rows(struct task *task, int verdict, uint16_t store)
{
    const char *callback = task_callback_name((int)task->callback);
    uint32_t next = task->stage->rows.next;
    if (next > task->call_max)
        return task_fail(
            task, "`%s` went past the end of its rows (walk with mr_next_row)", callback);
    if (!task->sticky && verdict == MR_OK)
        return next == task->call_max
                   ? STEP_OK
                   : task_fail(task, "`%s` returned MR_OK before the end of its rows", callback);
    if (next == 0)
        return task_callback_failed(task, verdict);
    if (next != task->current) { /* the current row has had no effect */
        task->current = next;
        task->current_undo_mark = task->undo_log.count;
    }
    const struct dead_item item = task_dead_row(task, store, next - 1);
    enum step_result result = task_judge_item(task, verdict, &item);
    if (result == STEP_FULL) /* the row comes again in the next write batch */
        task->stage->rows.next = next - 1;
    return result;
}

/* Return the timestamp of the window's results. The end of an open window can be in the future,
 * unless it is the time of a record, as with sessions and sliding windows. */
static int64_t results_stamp(const struct task *task)
{
    const struct task_emission *emission = &task->emission;
    uint16_t kind = task->stores[emission->store].windows->spec.kind;
    if (!emission->early || (kind != MR_WIN_TUMBLE && kind != MR_WIN_HOP))
        return task->call_time;
    int64_t newest = int64_max(task_newest_time(task), task->watermark);
    return int64_min(int64_max(newest, int64_max(emission->id.start, 0)), task->call_time);
}

/* Call `window` with the next rows of the window. */
static enum step_result call_window(struct task *task)
{
    struct task_emission *emission = &task->emission;
    uint64_t left = rows_left(task);
    task_enter(task, CALL_WINDOW);
    bool all = task->stores[emission->store].windows->spec.kind == MR_WIN_ALL;
    task->call_time = all ? task->watermark : emission->id.end - 1;
    task->call_time = task->call_time > 0 ? task->call_time : 0;
    task->call_due = task_timer_time(
        task, emission->early ? task->watermark : int64_min(emission->id.closes, task->watermark));
    task->row_stamp = results_stamp(task);
    task->call_max = left < TASK_ARRAY_MAX ? (uint32_t)left : TASK_ARRAY_MAX;
    prepare_rows(task, task->call_max);
    const mr_window window = { .size = sizeof(window),
        .store = emission->store,
        .flags = emission->id.gone ? MR_WIN_GONE
                 : emission->early ? 0
                                   : MR_WIN_FINAL,
        .start = emission->id.start,
        .end = all ? MR_NEVER : emission->id.end,
        .key = { (const char *)emission->id.key.data, emission->id.key.len } };
    enum step_result result = task_skip_rows(task);
    /* The plugin gets MR_ROWS_FIRST and MR_ROWS_LAST even if the rows of this call are skipped. */
    bool has_flags = task->stage->rows.flags;
    while (result == STEP_OK && (has_flags || task->stage->rows.next < task->call_max)) {
        has_flags = false;
        int verdict = task->processor->window(&task->handle, &window, &task->stage->rows);
        result = task_judge_rows(task, verdict, emission->store);
    }
    emission->rows_done += task->stage->rows.next;
    task_leave(task);
    return task_renew_instance(task, result);
}

/* Read the next rows of the window, unless task->rows has them. */
static void read_rows(struct task *task)
{
    struct task_emission *emission = &task->emission;
    struct window_store *windows = task->stores[emission->store].windows;
    if (emission->loaded && emission->evictions == windows->evictions &&
        (rows_left(task) || !task->rows.more))
        return;
    task->rows.first = 0;
    task->rows.more = false;
    emission->id.rows_done = emission->rows_done;
    task->stage->merging = windows->decl->kind == MR_STORE_WINDOW;
    windows->ops->read(windows, &emission->id, emission->early, &task->rows);
    task->stage->merging = false;
    emission->loaded = true;
    emission->evictions = windows->evictions;
}

enum step_result task_emit_rows(struct task *task)
{
    struct task_emission *emission = &task->emission;
    struct window_store *windows = task->stores[emission->store].windows;
    task->stage->window = emission->early ? 0 : task_name_window(task);
    for (read_rows(task); task->rows.failed || rows_left(task); read_rows(task)) {
        if (task->rows.failed)
            return task_fail(task, "`merge` of store '%s' has failed",
                task->stores[emission->store].spec->decl->name);
        enum step_result result = task_is_full(task) ? STEP_FULL : call_window(task);
        if (result == STEP_FULL && emission->rows_done == 0)
            *emission = (struct task_emission){ 0 }; /* the next step chooses the window again */
        if (result != STEP_OK)
            return result;
    }
    if (emission->early)
        windows->ops->reported(windows, &emission->id);
    else
        windows->ops->close(windows, &emission->id);
    *emission = (struct task_emission){ 0 };
    return STEP_OK;
}
