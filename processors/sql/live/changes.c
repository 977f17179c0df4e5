/*
 * changes.c - processes the changes of tables, if all relations of a query are tables. See task.h.
 *
 * Each row of the first table is joined with the rows that it looks up in the other tables. When a
 * table changes, the old results of the affected rows of the first table are computed again and
 * retracted (task->removes). Then their new results are added.
 *
 * The rows ROW_LOOKUP are an index: which rows of the first table look up a key of another table.
 *     u32 index of the other table | u32 length of its key | its key | key in the first table
 * The index has the entry even if the other table has no row with this key yet.
 *
 * A row that can't be read or computed is left out of the result. It can't become a dead letter:
 * the engine would then undo all effects of its record, and the old row would stay in the result.
 */
#include "processors/sql/live/task.h"
#include "processors/sql/rows/writer.h"
#include "processors/task/skipped.h"

/* ---- the other tables ------------------------------------------------------------------------ */

static void write_lookup(struct out *to, size_t part, mr_buf key)
{
    live_row_key(to, ROW_LOOKUP);
    be_put32(out_add(to, 4), (uint32_t)part);
    be_put32(out_add(to, 4), (uint32_t)key.n);
    out_bytes(to, key.p, key.n);
}

mr_buf live_change_look_up(struct live_task *task, size_t part)
{
    const struct live_change *change = &task->change;
    const struct live_query *query = task->query;
    mr_buf key = live_buf(&task->key);
    struct out lookup = { 0 };
    write_lookup(&lookup, part, key);
    out_bytes(&lookup, change->first.p, change->first.n);
    live_row_put(task, &lookup, task->removes ? mr_bytes(NULL, 0) : mr_bytes("", 0));
    out_done(&lookup);
    /* The store keeps the old row until the next record arrives. */
    if (part == change->part && !task->removes && key.n == change->key.n &&
        memcmp(key.p, change->key.p, key.n) == 0)
        return change->value;
    return mr_get(task->task, (uint16_t)query->parts[part].store, key);
}

/* ---- results --------------------------------------------------------------------------------- */

int live_change_misfit(struct live_task *task, const char *reason)
{
    task->frame.failed = false;
    if (!task->removes) {
        task->task->h->log(task->task, MR_LOG_WARNING, reason);
        task->task->h->count(task->task, "misfits", 1);
        task->task->h->count(task->task, TASK_METRIC_DROPPED, 1);
    }
    return MR_OK;
}

int live_change_keep(struct live_task *task)
{
    struct live_change_row *row = &task->change.rows[!task->removes];
    if (task->query->plan.top.changes) {
        if (!task->removes) /* the state has the old sort key */
            live_rank_row(task, 0, task->change.first, row);
        return task->frame.failed ? live_misfit(task, task->frame.error) : MR_OK;
    }
    if (task->frame.failed || !live_format(task, 0, false, &row->has_key))
        return live_misfit(task, task->frame.error);
    row->exists = true;
    row->key.len = row->value.len = 0;
    out_bytes(&row->key, task->key.data, task->key.len);
    out_bytes(&row->value, task->value.data, task->value.len);
    return MR_OK;
}

static bool same(const struct out *a, const struct out *b)
{
    return bytes_equal(bytes_of(a->data, a->len), bytes_of(b->data, b->len));
}

/* Emit the change of the result that one row of the first table has caused. */
static void write_change(struct live_task *task)
{
    const struct live_change_row *before = &task->change.rows[0], *after = &task->change.rows[1];
    if (task->query->plan.top.changes) {
        live_rank_move(task, 0, task->change.first, after);
        return;
    }
    bool moved = before->exists && after->exists && !same(&before->key, &after->key);
    if (before->exists && (!after->exists || moved))
        live_emit(task, &before->key, NULL, INT64_MIN);
    if (after->exists && (!before->exists || moved || !same(&before->value, &after->value)))
        live_emit(task, &after->key, &after->value, INT64_MIN);
}

/* Add the results of a row of the first table, or retract them. */
static int apply(struct live_task *task, mr_buf value, bool removes)
{
    struct sql_reader *reader = &task->readers[0];
    const struct sql_record record = { bytes_of(task->change.first.p, task->change.first.n),
        bytes_of(value.p, value.n), -1, -1, -1, 0, NULL };
    task->removes = removes;
    sql_scratch_reset(&task->frame.scratch);
    return sql_reader_read(reader, &record, &task->frame.scratch) ? live_join(task, 1)
                                                                  : live_unread(task, reader);
}

/* Replace the results of a row of the first table. A null value: there is no such row. */
static int replace(struct live_task *task, mr_buf key, mr_buf before, mr_buf after)
{
    int verdict = MR_OK;
    task->change.first = key;
    task->change.rows[0].exists = task->change.rows[1].exists = false;
    if (before.p)
        verdict = apply(task, before, true);
    if (after.p && verdict == MR_OK)
        verdict = apply(task, after, false);
    task->removes = false;
    if (verdict == MR_OK)
        write_change(task);
    return verdict;
}

/* ---- changes --------------------------------------------------------------------------------- */

/* Find the rows of the first table that look up the changed row of another table. They are copied
 * to a list of entries, because a write to the store ends the scan. */
static void find_rows(struct live_task *task, struct out *ret)
{
    struct out from = { 0 }, to = { 0 };
    write_lookup(&from, task->change.part, task->change.key);
    live_row_end(&to, &from);
    mr_iter *rows = live_row_scan(task, &from, &to);
    for (mr_row row; task->task->h->next(task->task, rows, &row);)
        sql_put_entry(ret, bytes_of(row.key.p + from.len, row.key.n - from.len));
    out_done(&from);
    out_done(&to);
}

int live_change(struct live_task *task, const mr_rec *r, size_t part)
{
    const struct live_query *query = task->query;
    mr_task *t = task->task;
    int verdict = MR_OK;
    if (!r->key.p)
        return live_misfit(task, "the record of a table has no key");
    task->changing = true;
    task->change.part = part;
    task->change.key = r->key;
    task->change.value = r->value;
    if (part == 0) {
        mr_buf before = mr_get(t, (uint16_t)query->parts[0].store, r->key);
        verdict = replace(task, r->key, before, r->value);
    } else {
        struct out found = { 0 };
        struct bytes key;
        find_rows(task, &found);
        struct sql_entries rows = sql_entries_in(&found);
        while (verdict == MR_OK && found.len && sql_next_entry(&rows, &key)) {
            mr_buf first = mr_bytes(key.data, key.len);
            mr_buf row = mr_get(t, (uint16_t)query->parts[0].store, first);
            verdict = replace(task, first, row, row);
        }
        out_done(&found);
    }
    if (verdict == MR_OK && task->touched.len)
        verdict = live_rank_report(task, NULL);
    task->changing = false;
    return verdict;
}
