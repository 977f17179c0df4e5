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
#include "processors/sql/live/tables.h"
#include "processors/sql/live/task.h"
#include "processors/sql/rows/writer.h"
#include "processors/task/skipped.h"

enum { CHUNK = 256 };

/* ---- the other tables ------------------------------------------------------------------------ */

static void write_lookup(struct out *to, size_t part, struct bytes key)
{
    live_row_key(to, ROW_LOOKUP);
    be_put32(out_add(to, 4), (uint32_t)part);
    be_put32(out_add(to, 4), (uint32_t)key.len);
    out_bytes(to, key.data, key.len);
}

struct sql_record live_change_look_up(struct live_task *task, size_t part)
{
    const struct live_change *change = &task->change;
    const struct live_query *query = task->query;
    struct bytes key = bytes_or_empty(bytes_of(task->key.data, task->key.len));
    struct out lookup = { 0 };
    write_lookup(&lookup, part, key);
    out_bytes(&lookup, change->first.p, change->first.n);
    live_row_put(task, &lookup, task->removes ? mr_bytes(NULL, 0) : mr_bytes("", 0));
    out_done(&lookup);
    /* The store keeps the old row until the next record arrives. */
    if (part == change->part && !task->removes && bytes_equal(key, task->table_key))
        return change->record;
    return live_table_find(task, (size_t)query->parts[part].input, key, &task->found[part]);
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
static int apply(struct live_task *task, const struct sql_record *record, bool removes)
{
    struct sql_reader *reader = &task->readers[0];
    task->change.first_key = mr_bytes(record->key.data, record->key.len);
    task->removes = removes;
    sql_scratch_reset(&task->frame.scratch);
    return sql_reader_read(reader, record, &task->frame.scratch) ? live_join(task, 1)
                                                                 : live_unread(task, reader);
}

/* Replace the results of a row of the first table. A null value: there is no such row. */
static int replace(struct live_task *task, struct bytes key, const struct sql_record *before,
    const struct sql_record *after)
{
    int verdict = MR_OK;
    task->change.first = mr_bytes(key.data, key.len);
    task->change.rows[0].exists = task->change.rows[1].exists = false;
    if (before->value.data)
        verdict = apply(task, before, true);
    if (after->value.data && verdict == MR_OK)
        verdict = apply(task, after, false);
    task->removes = false;
    if (verdict == MR_OK)
        write_change(task);
    return verdict;
}

/* ---- changes --------------------------------------------------------------------------------- */

/* Copy up to CHUNK keys of the index from `from` on, because a write to the store ends the scan.
 * Returns their number. */
static size_t find_rows(
    struct live_task *task, const struct out *from, const struct out *to, struct out *ret)
{
    size_t count = 0;
    mr_iter *rows = live_row_scan(task, from, to);
    ret->len = 0;
    for (mr_row row; count < CHUNK && task->task->h->next(task->task, rows, &row); count++)
        sql_put_entry(ret, bytes_of(row.key.p, row.key.n));
    task->task->h->close(task->task, rows);
    return count;
}

/* Replace the results of the rows of the first table that look up the changed row of another one.
 * If they are many, this takes several commits: the cursor is the next key of the index. */
static int replace_referring(struct live_task *task)
{
    mr_task *t = task->task;
    mr_buf cursor = t->h->cursor(t);
    size_t first = (size_t)task->query->parts[0].input;
    struct out from = { 0 }, to = { 0 }, found = { 0 };
    int verdict = MR_OK;
    write_lookup(&from, task->change.part, task->table_key);
    live_row_end(&to, &from);
    size_t prefix = from.len;
    if (cursor.n > prefix)
        out_bytes(&from, cursor.p + prefix, cursor.n - prefix);
    for (size_t count = CHUNK; count == CHUNK && verdict == MR_OK;) {
        count = find_rows(task, &from, &to, &found);
        struct sql_entries rows = sql_entries_in(&found);
        struct bytes entry;
        while (verdict == MR_OK && count && sql_next_entry(&rows, &entry)) {
            /* The ranks that a change has touched are only in memory. */
            if (!task->query->plan.top.changes && t->h->is_full(t)) {
                verdict = t->h->again(t, mr_bytes(entry.data, entry.len));
                break;
            }
            struct bytes key = bytes_of(entry.data + prefix, entry.len - prefix);
            struct sql_record row = live_table_find(task, first, key, &task->found[0]);
            verdict = replace(task, key, &row, &row);
            from.len = prefix;
            out_bytes(&from, key.data, key.len);
            *out_add(&from, 1) = 0;
        }
    }
    out_done(&from);
    out_done(&to);
    out_done(&found);
    return verdict;
}

int live_change(struct live_task *task, const struct sql_record *record, size_t part)
{
    size_t first = (size_t)task->query->parts[0].input;
    int verdict = MR_OK;
    if (!record->key.data)
        return live_misfit(task, "the record of a table has no key");
    task->changing = true;
    task->change.part = part;
    task->change.record = live_table_record(
        bytes_of(task->alias.data, task->alias.len), record->value, &task->changed);
    if (part == 0) {
        struct sql_record before = live_table_find(task, first, task->table_key, &task->found[0]);
        verdict = replace(task, task->table_key, &before, &task->change.record);
    } else {
        verdict = replace_referring(task);
    }
    if (verdict == MR_OK && task->touched.len)
        verdict = live_rank_report(task, NULL);
    task->changing = false;
    return verdict;
}
