/* tables.c - applies the records of table inputs to their stores. */
#include "processors/task/step.h"

#include "processors/state/tables/kv_table.h"
#include "processors/task/lookups.h"

/* Return the time of a change: its timestamp or, if that is invalid, the time of its partition. */
static int64_t change_time(const struct task_input *input, int64_t ts)
{
    if (partition_time_valid(ts))
        return ts;
    return input->time.clock.time == TASK_NO_TIME ? 0 : input->time.clock.time;
}

/* Apply one record of a table. Returns false if its key is null or too long. */
static bool apply(struct task *task, const struct task_change *change)
{
    const struct task_input *input = &task->inputs[change->slot];
    const struct task_store *store = &task->stores[task->processor->inputs[input->input]->store];
    const struct store_row row = { .key = change->key,
        .value = change->value,
        .time = store->versions ? task_version_time(task, input, change)
                                : change_time(input, change->ts) };
    if (store->spec->decl->kind == MR_STORE_TIMED)
        return timed_table_put((struct timed_table *)store->rows, &row) == 0;
    return kv_table_put((struct kv_table *)store->rows, &row) == 0;
}

void task_apply_changes(struct task *task, uint32_t index, int64_t until)
{
    while (task->change_first < task->change_count) {
        const struct task_change *change = &task->changes[task->change_first];
        if (change->before > index || change->order.ts > until)
            break;
        if (!apply(task, change))
            task->counters.dropped++;
        task->change_first++;
        task_note_change(task, change);
        task->counters.records++;
    }
}

void task_apply_record(struct task *task, uint32_t index)
{
    const mr_rec *rec = &task->recs[index];
    const struct task_meta *meta = &task->metas[index];
    const struct task_change change = {
        .key = { (const uint8_t *)rec->key.p, rec->key.n },
        .value = { (const uint8_t *)rec->value.p, rec->value.n },
        .ts = rec->ts,
        .offset = rec->offset,
        .clock = meta->clock,
        .order = meta->order,
        .slot = meta->slot,
    };
    /* The plugin got the record and decides how to handle a wrong key. */
    (void)apply(task, &change);
}
