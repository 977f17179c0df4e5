/*
 * lookups.c - lets a lookup find a table as it was at the time of the record, although the stream
 * or the table comes through an internal topic. See LOOKUPS in task.h.
 *
 * Several tasks write an internal topic, each at its own speed. So its records are not in the order
 * of their time, and waiting alone can't give each of them the right table. The task therefore
 * keeps such a table in a timed store, which has the old values back to the watermark.
 */
#include "processors/task/lookups.h"

#include "processors/plugin/input_flags.h"
#include "processors/task/record_clock.h"
#include "processors/task/step.h"
#include "protocol/base/numbers.h"

/* ---- versions -------------------------------------------------------------------------------- */

/* Return whether the table of an input can have versions. One that passes its changes can't: the
 * plugin would have got a change, and then look up the row before it. */
static bool can_have_versions(const struct task *task, const mr_in_decl *input)
{
    if (input->role != MR_IN_TABLE)
        return false;
    const struct store_spec *spec = task->stores[input->store].spec;
    return spec->decl->kind == MR_STORE_KV && !spec->ttl_ms &&
           (!(input->flags & MR_IN_CHANGES) || input->flags & INPUT_UNTIMED);
}

void task_keep_versions(struct task *task, const struct task_checkpoint *checkpoint)
{
    for (size_t i = 0; task->aligns && i < task->settings->input_count; i++) {
        const mr_in_decl *input = task->processor->inputs[i];
        if (!can_have_versions(task, input))
            continue;
        struct task_store *store = &task->stores[input->store];
        const struct task_checkpoint_store *saved =
            task_checkpoint_find_store(checkpoint, store->spec->decl->name);
        if (saved && saved->kind != MR_STORE_TIMED)
            continue; /* its changelog has no versions */
        struct task_versions *versions = store->versions = mem_alloc(sizeof(*versions));
        *versions = (struct task_versions){ *store->spec, *store->spec->decl };
        versions->decl.kind = MR_STORE_TIMED;
        versions->spec.decl = &versions->decl;
        /* The watermark passes an idle writer, whose next record may be on the way. */
        versions->spec.ttl_ms = task->settings->idle_ms + 1;
        store->spec = &versions->spec;
        store->rows->ops->destroy(store->rows);
        task_create_store(task, store);
    }
}

int64_t task_version_time(
    const struct task *task, const struct task_input *input, const struct task_change *change)
{
    const struct task_store *store = &task->stores[task->processor->inputs[input->input]->store];
    if (change->offset < input->first_end)
        return 0;
    if (input->internal)
        return partition_time_valid(change->clock) ? change->clock : 0;
    /* The last record of a key counts, even after one with a timestamp that was never confirmed. */
    int64_t time = int64_max(change->order.ts, 0);
    struct timed_scan later;
    struct store_row row;
    if (!change->key.data)
        return time;
    timed_scan_values(&later, timed_table_of(store->rows), change->key, time + 1, INT64_MAX, 0);
    while (timed_scan_next(&later, &row))
        time = row.time;
    timed_scan_end(&later);
    return time;
}

int64_t task_table_time(const struct task *task, const struct task_store *store)
{
    int64_t time = TASK_NO_TIME;
    if (task->callback == CALL_BATCH && task->current) {
        const struct task_meta *meta = &task->metas[task_current_index(task)];
        time = task->inputs[meta->slot].table ? TASK_NO_TIME : meta->order.ts;
    } else if (task->callback == CALL_TIMER) {
        time = task->call_time;
    } else if (task->callback == CALL_WINDOW && !task->emission.early) {
        time = task->emission.id.closes;
    }
    if (!partition_time_valid(time))
        return TASK_TIME_MAX;
    return int64_max(time, int64_max(task->watermark, 0) - store->spec->ttl_ms);
}

/* ---- the order of the records ---------------------------------------------------------------- */

int64_t task_internal_order(
    const struct task *task, const struct task_input *input, enum input_reader_outcome outcome)
{
    const struct task_request_input *given = &task->request.inputs[input - task->inputs];
    if (outcome != INPUT_READER_RECORD)
        return outcome == INPUT_READER_EMPTY && !given->stored ? given->awaited : TASK_NO_TIME;
    struct record_view head = input->reader.head;
    int64_t clock = record_clock_take(&head);
    if (!partition_time_valid(clock))
        return input->table ? TASK_NO_TIME : TASK_TIME_MAX;
    /* The change of a slower writer may follow this one. Versions allow to read on until then. */
    if (input->table && task->stores[task->processor->inputs[input->input]->store].versions)
        return int64_min(clock, given->awaited);
    return clock;
}

bool task_holds_change(const struct task *task, int64_t ts)
{
    for (size_t i = 0; i < task->queue_count; i++) {
        if (!task->queue[i].table)
            return false; /* the record of a stream needs the change */
    }
    for (size_t i = 0; i < task->input_count; i++) {
        const struct task_input *input = &task->inputs[i];
        if (input->internal && !input->table && task->request.inputs[i].awaited < ts)
            return true;
    }
    return false;
}

bool task_limit_watermark(struct task *task)
{
    int64_t before = task->watermark_max;
    task->watermark_max = INT64_MAX;
    for (size_t i = 0; i < task->queue_count; i++) {
        int64_t ts = task->queue[i].order.ts;
        if (task->queue[i].table)
            task->watermark_max = int64_min(task->watermark_max, ts == TASK_NO_TIME ? ts : ts - 1);
    }
    return task->watermark_max > before;
}
