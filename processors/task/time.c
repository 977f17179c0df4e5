/* time.c - the times of the inputs and the watermark (see TIME in task.h). */
#include <stdio.h>

#include "processors/plugin/module.h"
#include "processors/task/step.h"
#include "protocol/base/numbers.h"

/* ---- timers ---------------------------------------------------------------------------------- */

/* Return the allowance for disorder. After the end of the input there is nothing to wait for. */
static int64_t timer_grace(const struct task *task)
{
    return task->finish_at == TASK_NO_TIME ? task->settings->timer_grace_ms : 0;
}

int64_t task_timer_due(const struct task *task, int64_t at)
{
    return at > INT64_MAX - timer_grace(task) ? INT64_MAX : at + timer_grace(task);
}

int64_t task_timer_time(const struct task *task, int64_t watermark)
{
    return watermark < INT64_MIN + timer_grace(task) ? INT64_MIN : watermark - timer_grace(task);
}

int64_t task_next_timer(const struct task *task)
{
    return task->timers ? task_timer_due(task, task_timers_next(task->timers, MR_CLOCK_EVENT))
                        : INT64_MAX;
}

/* ---- the current time ------------------------------------------------------------------------ */

int64_t task_current_time(const struct task *task)
{
    int64_t time = task->call_time;
    if (task->callback == CALL_BATCH)
        time = task->current ? task->metas[task_current_index(task)].event_ts : TASK_NO_TIME;
    if (time == TASK_NO_TIME)
        time = task->watermark;
    return time > 0 ? time : 0;
}

/* Return the time of task_lookup_time, without the exception for a timer's store. */
static int64_t expiry_time(struct task *task)
{
    int64_t time = task_current_time(task);
    if (task->callback == CALL_TIMER || task->callback == CALL_WINDOW)
        return int64_max(time, task->call_due);
    if (task->callback != CALL_BATCH || !task->current)
        return time;
    const struct task_input *input = &task->inputs[task->metas[task_current_index(task)].slot];
    if (time >= input->time.clock.time && time >= task->watermark)
        return time;
    int64_t watermark = task_timer_time(task, task_update_watermark(task)); /* a late record */
    return time < watermark ? watermark : time;
}

static uint64_t store_bit(uint16_t store)
{
    return UINT64_C(1) << store % 64;
}

int64_t task_lookup_time(struct task *task, uint16_t store)
{
    bool exempt = task->callback == CALL_TIMER && task->call_time < task->overdue.time &&
                  task->overdue.stores & store_bit(store);
    return exempt ? task_current_time(task) : expiry_time(task);
}

/* Return task->overdue, without what an earlier record has left there. */
static struct task_overdue *own_overdue(struct task *task)
{
    if (task->callback == CALL_BATCH && task->current) {
        uint32_t i = task_current_index(task);
        const struct task_overdue own = { task->metas[i].slot, task->recs[i].offset };
        if (own.slot != task->overdue.slot || own.offset != task->overdue.offset)
            task->overdue = own;
    }
    return &task->overdue;
}

void task_note_put(struct task *task, uint16_t store)
{
    if (expiry_time(task) - task_current_time(task) >= task->stores[store].spec->ttl_ms)
        own_overdue(task)->stores |= store_bit(store);
}

void task_note_timer(struct task *task, int64_t at)
{
    if (at < expiry_time(task)) {
        bool is_due = task->callback == CALL_TIMER || task->callback == CALL_WINDOW;
        int64_t passed =
            is_due ? task->call_due : task_timer_time(task, task_update_watermark(task));
        if (at < passed)
            own_overdue(task)->time = passed;
    }
    task_note_due(task, task_timer_due(task, at));
}

/* ---- clocks of records ----------------------------------------------------------------------- */

int64_t task_partition_time(const struct task *task)
{
    const struct task_meta *meta = &task->metas[task_current_index(task)];
    const struct task_input *input = &task->inputs[meta->slot];
    return input->internal ? meta->clock : input->time.clock.time;
}

int64_t task_output_clock(const struct task *task)
{
    if (task->callback != CALL_BATCH)
        return task_result_stamp(task);
    const struct task_meta *meta = &task->metas[task_current_index(task)];
    int64_t before = task_partition_time(task);
    struct partition_clock clock = task->inputs[meta->slot].time.clock;
    if (task->inputs[meta->slot].internal)
        return before;
    /* The watermark may already include the record: see advance_to_record. */
    (void)partition_clock_add(&clock, meta->event_ts, task->settings->time_jump_max_ms);
    int64_t with = clock.time < meta->event_ts ? clock.time : meta->event_ts;
    return with > before ? with : before;
}

/* Return the time by which a record advances the time of its input. */
static int64_t advancing_time(const struct task *task, const struct task_meta *meta)
{
    return task->inputs[meta->slot].internal ? TASK_NO_TIME : meta->event_ts;
}

/* ---- the watermark --------------------------------------------------------------------------- */

int64_t task_newest_time(const struct task *task)
{
    int64_t newest = TASK_NO_TIME, limit = task->request.now_ms + task->settings->time_jump_max_ms;
    for (size_t i = 0; i < task->input_count; i++)
        newest = int64_max(newest, partition_clock_newest(task->inputs[i].time.clock, limit));
    return newest;
}

/* Return whether the time of an input counts for the watermark. */
static bool input_counts(const struct task *task, const struct task_input *input)
{
    if (!input->passed || input->untimed)
        return false;
    const struct task_request_input *given = &task->request.inputs[input - task->inputs];
    bool has_records = given->stored || input->reader.chunks_held;
    return given->active && (has_records || !task->crowded);
}

int64_t task_update_watermark(struct task *task)
{
    int64_t low = INT64_MAX;
    for (size_t i = 0; i < task->input_count; i++) {
        const struct task_input *input = &task->inputs[i];
        if (input_counts(task, input) && input->time.clock.time < low)
            low = input->time.clock.time;
    }
    if (low == INT64_MAX) /* no input counts */
        low = task_newest_time(task);
    low = int64_min(low, int64_min(task->watermark_max, task->held_to));
    if (low > task->watermark)
        task->watermark = low;
    return task->watermark;
}

/* ---- the next boundary ----------------------------------------------------------------------- */

/* Return the watermark at which a window may close or a timer is due next; INT64_MAX: never. */
static int64_t next_boundary(const struct task *task)
{
    int64_t boundary = task_next_timer(task);
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct window_store *windows = task->stores[i].windows;
        if (!windows)
            continue;
        int64_t own = windows->ops->boundary(windows);
        if (own < boundary)
            boundary = own;
    }
    /* Before the first window has closed, any watermark is a boundary, except for TASK_NO_TIME. */
    return boundary == TASK_NO_TIME ? TASK_NO_TIME + 1 : boundary;
}

static void set_boundary_to(struct task *task, int64_t boundary)
{
    task->boundary = boundary;
    task->behind = task->held_to < boundary;
    for (size_t i = 0; i < task->input_count; i++)
        task->behind += input_counts(task, &task->inputs[i]) &&
                        task->inputs[i].time.clock.time < task->boundary;
    task->array_behind = task->behind;
}

void task_set_boundary(struct task *task)
{
    set_boundary_to(task, next_boundary(task));
}

bool task_array_crosses_boundary(const struct task *task)
{
    return task->boundary != INT64_MAX && task->array_behind == 0;
}

bool task_crosses_boundary(const struct task *task, const struct task_input *input, int64_t ts)
{
    struct partition_clock clock = input->time.clock;
    (void)partition_clock_add(&clock, ts, task->settings->time_jump_max_ms);
    bool passes = input->time.clock.time < task->boundary && clock.time >= task->boundary;
    return task->boundary != INT64_MAX && task->behind == passes;
}

void task_note_due(struct task *task, int64_t at)
{
    /* While some input is below the boundary, the call already ends before any record reaches
     * it. */
    bool array_ends_before = at >= task->boundary && task->behind > 0;
    if (at <= task->array_high && !array_ends_before)
        task_end_call_early(task); /* the next call computes the boundary again */
    if (task->callback != CALL_BATCH || at >= task->boundary ||
        task->metas[task_current_index(task)].event_ts == TASK_NO_TIME)
        return;
    /* If the plugin sets the times, event_time compares them with the boundary. */
    uint32_t flags = task->processor->inputs[task->recs[task_current_index(task)].input]->flags;
    if (flags & MR_IN_EVENT_TIME)
        set_boundary_to(task, at);
}

/* ---- the times of an input ------------------------------------------------------------------- */

/* Advance an input's `time` by one record. *behind counts the inputs below the boundary, and is
 * decremented if this input reaches it. Returns true if an earlier record turns out to be too far
 * ahead (see partition_clock.h). */
static bool advance_time(const struct task *task, struct task_input_time *time, int64_t event_ts,
    int64_t log_ts, struct task_order order, size_t *behind)
{
    int64_t before = time->clock.time, jump_max = task->settings->time_jump_max_ms;
    bool ahead = partition_clock_add(&time->clock, event_ts, jump_max);
    (void)partition_clock_add(&time->log_clock, log_ts, jump_max);
    time->order = order;
    if (before < task->boundary && time->clock.time >= task->boundary)
        --*behind;
    return ahead;
}

/* Count a record whose timestamp was too far ahead. Log only the first one of each write batch. */
static void note_ahead(struct task *task, const struct task_input *input, int64_t ts, int64_t at)
{
    char line[400];
    if (task->counters.ahead++ > task->rollback_counters.ahead)
        return;
    (void)snprintf(line, sizeof(line),
        "%s-%d at offset %lld has the time %lld, more than time.jump.max after the records around "
        "it, and does not advance the time",
        task->settings->inputs[input->input], input->partition, (long long)at, (long long)ts);
    task_host.log(&task->handle, MR_LOG_WARNING, line);
}

void task_note_processed(struct task *task, uint32_t index)
{
    struct task_input *input = &task->inputs[task->metas[index].slot];
    const struct task_meta *meta = &task->metas[index];
    size_t unused = 1;
    int64_t unconfirmed = input->time.clock.unconfirmed, at = input->time.unconfirmed_at;
    if (advance_time(task, &input->time, advancing_time(task, meta), task->recs[index].ts,
            meta->order, input->untimed ? &unused : &task->behind))
        note_ahead(task, input, unconfirmed, at);
    if (input->time.clock.unconfirmed != unconfirmed)
        input->time.unconfirmed_at = task->recs[index].offset;
    input->reader.position = task->recs[index].offset + 1;
}

void task_note_array(struct task *task, uint32_t index)
{
    const struct task_meta *meta = &task->metas[index];
    struct task_input *input = &task->inputs[meta->slot];
    size_t unused = 1;
    (void)advance_time(task, &input->array_time, advancing_time(task, meta), task->recs[index].ts,
        meta->order, input->untimed ? &unused : &task->array_behind);
    if (!input->untimed && input->array_time.clock.time > task->array_high)
        task->array_high = input->array_time.clock.time;
}

void task_note_change(struct task *task, const struct task_change *change)
{
    struct task_input *input = &task->inputs[change->slot];
    size_t unused = 1;
    (void)advance_time(task, &input->time, change->ts, change->ts, change->order, &unused);
    input->reader.position = change->offset + 1;
}

/* ---- records before which something is due --------------------------------------------------- */

/* Return the lowest time of the inputs that count, if `changed` had the time `time`. */
static int64_t watermark_with(
    const struct task *task, const struct task_input *changed, int64_t time)
{
    int64_t low = task->held_to;
    for (size_t i = 0; i < task->input_count; i++) {
        const struct task_input *input = &task->inputs[i];
        int64_t own = input == changed ? time : input->time.clock.time;
        if (input_counts(task, input) && own < low)
            low = own;
    }
    return low;
}

/* Raise the watermark for the record task.recs[rec_first], before which something is due. */
static void advance_to_record(struct task *task)
{
    const struct task_meta *meta = &task->metas[task->rec_first];
    const struct task_input *input = &task->inputs[meta->slot];
    struct partition_clock clock = input->time.clock;
    (void)partition_clock_add(&clock, meta->event_ts, task->settings->time_jump_max_ms);
    int64_t watermark = watermark_with(task, input, clock.time);
    /* This record may confirm an earlier, greater timestamp, but its own windows must stay open. */
    if (watermark > meta->event_ts)
        watermark = meta->event_ts;
    if (watermark > task->watermark)
        task->watermark = watermark;
}

/* Return whether the times of both records are set by the plugin, or both are not. */
static bool have_same_clock(const struct task *task, uint32_t a, uint32_t b)
{
    const mr_in_decl *const *inputs = task->processor->inputs;
    return !((inputs[task->recs[a].input]->flags ^ inputs[task->recs[b].input]->flags) &
             MR_IN_EVENT_TIME);
}

/* Return how many records of the array can be processed before a window or timer is due. */
static uint32_t count_until_due(struct task *task)
{
    for (size_t i = 0; i < task->input_count; i++)
        task->inputs[i].array_time = task->inputs[i].time;
    task->array_behind = task->behind;
    for (uint32_t i = task->rec_first; i < task->rec_count; i++) {
        const struct task_meta *meta = &task->metas[i];
        struct task_input *input = &task->inputs[meta->slot];
        if (!have_same_clock(task, task->rec_first, i))
            return i - task->rec_first;
        if (input->untimed)
            continue;
        (void)advance_time(task, &input->array_time, advancing_time(task, meta), task->recs[i].ts,
            meta->order, &task->array_behind);
        if (task->array_behind == 0 && meta->event_ts != TASK_NO_TIME)
            return i - task->rec_first + (meta->event_ts < task->boundary);
    }
    return task->rec_count - task->rec_first;
}

uint32_t task_count_before_due(struct task *task)
{
    uint32_t count = task->rec_count - task->rec_first;
    if (!(task->processor->flags & MODULE_DUE_FIRST))
        return count;
    task_set_boundary(task);
    if (task->boundary == INT64_MAX || task->array_high < task->boundary || task->behind == 0)
        return count;
    count = count_until_due(task);
    if (count == 0)
        advance_to_record(task);
    return count;
}

/* ---- the next due time ----------------------------------------------------------------------- */

int64_t task_next_due(const struct task *task)
{
    int64_t due =
        int64_min(task->emission.active ? task->watermark : INT64_MAX, task_next_timer(task));
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct window_store *windows = task->stores[i].windows;
        if (!windows)
            continue;
        int64_t own = windows->ops->next_due(windows);
        if (own < due)
            due = own;
    }
    return due;
}
