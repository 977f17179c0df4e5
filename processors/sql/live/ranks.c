/*
 * ranks.c - ROW_NUMBER() over rows that can change: those of tables, and groups. See task.h.
 *
 * A row can drop out of the first n rows of its partition, and then another one moves up. So the
 * state has all rows, in the order of their ranks. The key of a row ROW_RANKED is
 *     i64 start of the window | u32 length of the partition | its values without the window
 *     | the values of ORDER BY | the name of the row
 * and its value is an entry of top.c with the row only. The name is the key of the table's row, or
 * of the group. A row ROW_SORT_KEY maps a window and a name to the key of ROW_RANKED. When a window
 * has closed, a timer deletes its rows, some at a time.
 *
 * After rows have changed, the first n rows of their partitions are compared with the result. A row
 * that does not fit is left out, as in changes.c.
 */
#include "processors/sql/live/task.h"
#include "processors/sql/rows/writer.h"

enum {
    KEY_PREFIX = 1 + 8 + 4, /* of the key of ROW_RANKED, before the partition */
    CLEAN_MAX = 200,        /* rows that one timer deletes */
};

/* Begin the key of a row that belongs to a window. */
static void begin_key(struct out *key, enum live_row row, int64_t start)
{
    live_row_key(key, row);
    be_put64(out_add(key, 8), (uint64_t)start);
}

void live_rank_row(struct live_task *task, int64_t start, mr_buf name, struct live_change_row *ret)
{
    const struct live_plan *plan = &task->query->plan;
    begin_key(&ret->key, ROW_RANKED, start);
    (void)out_add(&ret->key, 4);
    for (size_t i = 0; i < plan->top.partition_count; i++) {
        if (live_is_window_column(plan, plan->top.partition[i]))
            continue;
        struct sql_value value =
            sql_run(plan->query->grouped ? plan->keys[i] : plan->top.partition[i], &task->frame);
        sql_write_sortable(&ret->key, &value, 1);
    }
    be_put32(ret->key.data + KEY_PREFIX - 4, (uint32_t)(ret->key.len - KEY_PREFIX));
    for (size_t i = 0; i < plan->top.order_count; i++)
        sql_write_order(
            &ret->key, &plan->top.order[i], sql_run(plan->top.order_values[i], &task->frame));
    out_bytes(&ret->key, name.p, name.n);
    ret->value.len = 0;
    live_top_entry(task, NULL, &ret->value);
    ret->exists = !task->frame.failed;
}

/* Mark a partition as changed. `key` is the ROW_RANKED key of one of its rows. */
static void touch(struct live_task *task, struct bytes key)
{
    struct bytes partition = bytes_of(key.data + KEY_PREFIX, be_get32(key.data + KEY_PREFIX - 4)),
                 other;
    struct sql_entries touched = sql_entries_in(&task->touched);
    while (task->touched.len && sql_next_entry(&touched, &other)) {
        if (bytes_equal(partition, other))
            return;
    }
    sql_put_entry(&task->touched, partition);
}

void live_rank_move(
    struct live_task *task, int64_t start, mr_buf name, const struct live_change_row *row)
{
    struct out pointer = { 0 }, old = { 0 };
    begin_key(&pointer, ROW_SORT_KEY, start);
    out_bytes(&pointer, name.p, name.n);
    mr_buf before = live_row_get(task, &pointer);
    out_bytes(&old, before.p ? before.p : "", before.n);
    struct bytes key = bytes_of(row->key.data, row->exists ? row->key.len : 0);
    bool stays = bytes_equal(key, bytes_of(old.data, old.len));
    if (old.len && !stays) {
        live_row_put(task, &old, mr_bytes(NULL, 0));
        touch(task, bytes_of(old.data, old.len));
    }
    if (!stays)
        live_row_put(task, &pointer, key.len ? live_buf(&row->key) : mr_bytes(NULL, 0));
    if (key.len) {
        live_row_put(task, &row->key, live_buf(&row->value));
        touch(task, key);
    }
    out_done(&pointer);
    out_done(&old);
}

/* Append the first rows of a partition. */
static void read_first(
    struct live_task *task, int64_t start, struct bytes partition, struct out *list)
{
    struct out from = { 0 }, to = { 0 };
    begin_key(&from, ROW_RANKED, start);
    be_put32(out_add(&from, 4), (uint32_t)partition.len);
    out_bytes(&from, partition.data, partition.len);
    live_row_end(&to, &from);
    mr_iter *rows = live_row_scan(task, &from, &to);
    mr_row row;
    for (size_t i = task->query->plan.top.limit;
         i > 0 && task->task->h->next(task->task, rows, &row); i--)
        out_bytes(list, row.value.p, row.value.n);
    task->task->h->close(task->task, rows);
    out_done(&from);
    out_done(&to);
}

int live_rank_report(struct live_task *task, const mr_window *window)
{
    mr_window open = { .size = sizeof(open), .end = MR_NEVER };
    struct out touched = task->touched, list = { 0 };
    struct sql_entries partitions = sql_entries_in(&touched);
    struct bytes partition;
    int verdict = MR_OK;
    if (window) { /* the rows of a closed window are deleted later */
        open.start = window->start;
        open.end = window->end;
    }
    task->touched = (struct out){ 0 };
    while (verdict == MR_OK && touched.len && sql_next_entry(&partitions, &partition)) {
        list.len = 0;
        read_first(task, open.start, partition, &list);
        const mr_row row = { .key = mr_bytes(partition.data, partition.len),
            .value = mr_bytes(list.data ? (const char *)list.data : "", list.len) };
        verdict = live_top_list(task, &open, &row);
    }
    out_done(&touched);
    out_done(&list);
    return verdict;
}

int live_rank_groups(struct live_task *task, const mr_window *window, mr_rows *rows)
{
    struct live_change_row *ranked = &task->change.rows[1];
    int64_t start = window->start;
    uint32_t count = rows->n;
    int verdict = MR_OK;
    task->changing = true; /* a group that does not fit is not in the result */
    for (const mr_row *row; verdict == MR_OK && (row = live_next_row(task, rows, &verdict));) {
        bool shows;
        verdict = live_group_shows(task, window, row, &shows);
        ranked->exists = false;
        if (verdict == MR_OK && shows) {
            live_compute(task);
            live_rank_row(task, start, row->key, ranked);
        }
        if (verdict == MR_OK && task->frame.failed)
            verdict = live_misfit(task, task->frame.error);
        if (verdict == MR_OK)
            live_rank_move(task, start, row->key, ranked);
    }
    if (verdict == MR_OK)
        verdict = live_rank_report(task, window);
    task->changing = false;
    if (task->query->plan.window && window->flags & MR_WIN_FINAL && live_rows_end(rows, count))
        (void)mr_timer_at(task->task, mr_bytes("", 0), start, window->end);
    return verdict;
}

int live_rank_clean(struct live_task *task, const mr_timer *timer)
{
    static const enum live_row kinds[] = { ROW_SHOWN, ROW_RANKED, ROW_SORT_KEY };
    struct out from = { 0 }, to = { 0 }, found = { 0 }, key = { 0 };
    struct bytes entry;
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(kinds) && count < CLEAN_MAX; i++) {
        begin_key(&from, kinds[i], timer->tag);
        live_row_end(&to, &from);
        mr_iter *rows = live_row_scan(task, &from, &to);
        for (mr_row row; count < CLEAN_MAX && task->task->h->next(task->task, rows, &row); count++)
            sql_put_entry(&found, bytes_of(row.key.p, row.key.n));
        task->task->h->close(task->task, rows);
    }
    struct sql_entries keys = sql_entries_in(&found);
    while (found.len && sql_next_entry(&keys, &entry)) {
        key.len = 0;
        out_bytes(&key, entry.data, entry.len);
        live_row_put(task, &key, mr_bytes(NULL, 0));
    }
    if (count == CLEAN_MAX)
        (void)mr_timer_at(task->task, timer->key, timer->tag, timer->at);
    out_done(&from);
    out_done(&to);
    out_done(&found);
    out_done(&key);
    return MR_OK;
}
