/*
 * top.c - ROW_NUMBER() OVER (PARTITION BY p ORDER BY o) <= n. See task.h.
 *
 * The first n rows of a partition are a list, ordered by its bytes. An entry has
 *     the values of ORDER BY | time, partition and offset of the record | the row | u32 its start
 * so equal rows are in the order of their records.
 *
 * If the rows are those of a stream, the lists are accumulators of a window store, and the engine
 * reports the lists that have changed before each commit. Only the ranks whose rows have changed
 * are written. For that, the rows ROW_SHOWN have the hashes of the rows that were written.
 *
 * If the rows are groups (EMIT FINAL), the lists of a window are in rows ROW_LIST until the engine
 * has reported all of its groups.
 */
#include <xxhash.h>

#include "processors/sql/live/parallel/exchange.h"
#include "processors/sql/rows/writer.h"

void live_top_entry(struct live_task *task, const struct sql_value position[3], struct out *to)
{
    const struct live_plan *plan = &task->query->plan;
    struct out entry = { 0 };
    for (size_t i = 0; position && i < plan->top.order_count; i++)
        sql_write_order(
            &entry, &plan->top.order[i], sql_run(plan->top.order_values[i], &task->frame));
    if (position)
        sql_write_sortable(&entry, position, 3);
    size_t start = entry.len;
    for (size_t i = 0; i < plan->query->item_count; i++) {
        if (i != plan->top.item)
            sql_write_sortable(&entry, &task->results[i], 1);
    }
    le_put32(out_add(&entry, 4), (uint32_t)start);
    sql_put_entry(to, bytes_of(entry.data, entry.len));
    out_done(&entry);
}

/* Return the part of an entry with the row. */
static struct bytes row_of(struct bytes entry)
{
    uint32_t start = entry.len >= 4 ? le_get32(entry.data + entry.len - 4) : 0;
    return start + 4 <= entry.len ? bytes_of(entry.data + start, entry.len - 4 - start)
                                  : bytes_of(entry.data, 0);
}

/* Set task->results from an entry, except the rank. */
static bool read_row(struct live_task *task, struct bytes entry)
{
    const struct live_plan *plan = &task->query->plan;
    struct sql_value *rank = task->results + plan->top.item;
    size_t count = plan->query->item_count - 1;
    if (!sql_read_sortable(row_of(entry), &task->frame.scratch, task->results, count))
        return false;
    memmove(rank + 1, rank, (count - plan->top.item) * sizeof(*rank));
    return true;
}

/* Merge two ordered lists into `to`, and keep the first `limit` entries. */
static void merge(struct bytes a, struct bytes b, size_t limit, struct out *to)
{
    struct sql_entries first = { a.data, bytes_end(a) }, second = { b.data, bytes_end(b) };
    struct bytes x, y;
    bool has_x = sql_next_entry(&first, &x), has_y = sql_next_entry(&second, &y);
    for (size_t i = 0; i < limit && (has_x || has_y); i++) {
        bool takes_x = has_x && (!has_y || bytes_compare(x, y) <= 0);
        sql_put_entry(to, takes_x ? x : y);
        if (takes_x)
            has_x = sql_next_entry(&first, &x);
        else
            has_y = sql_next_entry(&second, &y);
    }
}

/* Insert an entry into an ordered list, in place. `to` has room for all bytes of both. */
static void insert(mr_acc *to, mr_buf list, struct bytes entry, size_t limit)
{
    uint8_t *data = (uint8_t *)to->p;
    struct sql_entries entries = { data, data + to->n };
    struct bytes other;
    size_t count = 0, start = 0, at = to->n, kept = to->n;
    bool found = false;
    for (; sql_next_entry(&entries, &other); start = (size_t)(entries.at - data)) {
        if (!found && bytes_compare(other, entry) > 0) {
            at = start;
            found = true;
        }
        if (++count == limit)
            kept = start; /* the last entry drops out */
    }
    if (count == limit && !found)
        return;
    memmove(data + at + list.n, data + at, kept - at);
    memcpy(data + at, list.p, list.n);
    to->n = kept + list.n;
}

int live_top_merge(mr_acc *to, mr_buf other)
{
    const struct live_query *query = to->data;
    struct sql_entries entries = { (const uint8_t *)other.p, (const uint8_t *)other.p + other.n };
    struct out merged = { 0 };
    struct bytes entry;
    if (sql_next_entry(&entries, &entry) && entries.at == entries.end) { /* a single new row */
        insert(to, other, entry, query->plan.top.limit);
        return MR_OK;
    }
    merge(bytes_of(to->p, to->n), bytes_of(other.p, other.n), query->plan.top.limit, &merged);
    if (merged.len)
        memcpy(to->p, merged.data, merged.len);
    to->n = merged.len;
    out_done(&merged);
    return to->n ? MR_OK : MR_FATAL;
}

/* ---- rows of a stream ------------------------------------------------------------------------ */

int live_top_add(struct live_task *task)
{
    const struct live_plan *plan = &task->query->plan;
    task->key.len = task->accumulator.len = 0;
    for (size_t i = 0; i < plan->top.partition_count; i++) {
        if (live_is_window_column(plan, plan->top.partition[i]))
            continue;
        struct sql_value value = sql_run(plan->top.partition[i], &task->frame);
        sql_write_sortable(&task->key, &value, 1);
    }
    live_top_entry(task, task->record, &task->accumulator);
    if (task->frame.failed)
        return live_misfit(task, task->frame.error);
    if (task->query->sends)
        live_send_list(task);
    else
        (void)mr_win_merge(task->task, (uint16_t)task->query->group_store, live_buf(&task->key),
            live_buf(&task->accumulator));
    return MR_OK;
}

/* Set the values of PARTITION BY. */
static bool read_partition(struct live_task *task, const mr_window *window, mr_buf key)
{
    const struct live_plan *plan = &task->query->plan;
    struct sql_value values[SQL_KEY_COLUMNS_MAX];
    size_t count = 0, next = 0;
    for (size_t i = 0; i < plan->top.partition_count; i++)
        count += !live_is_window_column(plan, plan->top.partition[i]);
    if (count > ARRAY_COUNT(values) ||
        !sql_read_sortable(bytes_of(key.p, key.n), &task->frame.scratch, values, count))
        return false;
    for (size_t i = 0; i < plan->top.partition_count; i++) {
        const struct sql_expr *part = plan->top.partition[i];
        if (!live_is_window_column(plan, part)) {
            task->groups[plan->keys[i]->column] = values[next++];
            continue;
        }
        task->groups[plan->keys[i]->column] =
            value_int(live_window_time(plan, part, window->start, window->end));
    }
    return true;
}

/* Set the columns of the window in task->results. A stored row of a stream lacks them. */
static void set_window_columns(struct live_task *task, const mr_window *window)
{
    const struct live_plan *plan = &task->query->plan;
    for (size_t i = 0; plan->sink == SINK_TOP && i < plan->query->item_count; i++) {
        const struct sql_expr *item = plan->query->outputs[i];
        if (live_is_window_column(plan, item))
            task->results[i] = value_int(live_window_time(plan, item, window->start, window->end));
    }
}

int live_top_list(struct live_task *task, const mr_window *window, const mr_row *row)
{
    const struct live_query *query = task->query;
    int64_t ts = live_result_time(task, window);
    struct sql_entries entries = { (const uint8_t *)row->value.p,
        (const uint8_t *)row->value.p + row->value.n };
    struct out shown = { 0 }, key = { 0 }, hashes = { 0 };
    struct bytes entry;
    int verdict = MR_OK;
    sql_scratch_reset(&task->frame.scratch);
    bool valid = read_partition(task, window, row->key);
    live_row_key(&key, ROW_SHOWN);
    be_put64(out_add(&key, 8), (uint64_t)window->start);
    out_bytes(&key, row->key.p, row->key.n);
    if (query->keeps_shown) {
        mr_buf before = live_row_get(task, &key);
        out_bytes(&shown, before.p ? before.p : "", before.n);
    }
    for (int64_t rank = 1; valid && verdict == MR_OK && sql_next_entry(&entries, &entry); rank++) {
        struct bytes bytes = row_of(entry);
        uint64_t hash = XXH3_64bits(bytes.data, bytes.len);
        size_t at = hashes.len;
        le_put64(out_add(&hashes, 8), hash);
        if (at < shown.len && le_get64(shown.data + at) == hash)
            continue;
        valid = read_row(task, entry);
        set_window_columns(task, window);
        verdict = valid ? live_write(task, rank, false, ts) : MR_OK;
    }
    for (size_t at = hashes.len; valid && verdict == MR_OK && at < shown.len; at += 8)
        verdict = live_write(task, (int64_t)(at / 8) + 1, true, ts);
    bool ends = window->flags & MR_WIN_FINAL || !hashes.len;
    if (query->keeps_shown && valid)
        live_row_put(task, &key, ends ? mr_bytes(NULL, 0) : live_buf(&hashes));
    out_done(&shown);
    out_done(&key);
    out_done(&hashes);
    return valid ? verdict
                 : task->task->h->fail(task->task, MR_FATAL, "a row of the state is damaged");
}

int live_top_report(struct live_task *task, const mr_window *window, mr_rows *rows)
{
    int verdict = MR_OK;
    for (const mr_row *row; verdict == MR_OK && (row = live_next_row(task, rows, &verdict));)
        verdict = live_top_list(task, window, row);
    return verdict;
}

/* ---- groups ---------------------------------------------------------------------------------- */

/* Add the current group to the list of its partition. */
static int choose_group(struct live_task *task, int64_t index)
{
    const struct live_plan *plan = &task->query->plan;
    const struct sql_value position[3] = { value_int(0), value_int(0), value_int(index) };
    struct out merged = { 0 }, key = { 0 };
    if (plan->query->having_output &&
        !value_is_true(sql_run(plan->query->having_output, &task->frame)))
        return task->frame.failed ? live_misfit(task, task->frame.error) : MR_OK;
    live_compute(task);
    task->accumulator.len = 0;
    live_top_entry(task, position, &task->accumulator);
    if (task->frame.failed)
        return live_misfit(task, task->frame.error);
    live_row_key(&key, ROW_LIST);
    for (size_t i = 0; i < plan->key_count; i++) {
        struct sql_value value = sql_run(plan->keys[i], &task->frame);
        sql_write_sortable(&key, &value, 1);
    }
    mr_buf before = live_row_get(task, &key);
    merge(bytes_of(before.p ? before.p : "", before.n),
        bytes_of(task->accumulator.data, task->accumulator.len), plan->top.limit, &merged);
    live_row_put(task, &key, live_buf(&merged));
    out_done(&merged);
    out_done(&key);
    return MR_OK;
}

/* Write all lists, and delete them. */
static int write_lists(struct live_task *task, const mr_window *window)
{
    const struct live_plan *plan = &task->query->plan;
    struct out from = { 0 }, to = { 0 };
    int64_t ts = plan->window ? live_result_time(task, window) : window->end - 1;
    struct sql_value values[SQL_KEY_COLUMNS_MAX];
    int verdict = MR_OK;
    live_row_key(&from, ROW_LIST);
    live_row_key(&to, ROW_LIST + 1);
    for (mr_row row; verdict == MR_OK;) {
        mr_iter *lists = live_row_scan(task, &from, &to);
        if (!task->task->h->next(task->task, lists, &row))
            break;
        struct out key = { 0 }, list = { 0 };
        struct bytes entry;
        sql_scratch_reset(&task->frame.scratch);
        out_bytes(&key, row.key.p, row.key.n);
        out_bytes(&list, row.value.p, row.value.n);
        task->task->h->close(task->task, lists); /* only 16 scans can be open */
        bool valid = plan->key_count <= ARRAY_COUNT(values) &&
                     sql_read_sortable(bytes_of(key.data + 1, key.len - 1), &task->frame.scratch,
                         values, plan->key_count);
        for (size_t i = 0; i < plan->key_count && valid; i++)
            task->groups[plan->keys[i]->column] = values[i];
        struct sql_entries entries = sql_entries_in(&list);
        for (int64_t rank = 1; valid && verdict == MR_OK && sql_next_entry(&entries, &entry);
             rank++) {
            valid = read_row(task, entry);
            verdict = valid ? live_write(task, rank, false, ts) : verdict;
        }
        live_row_put(task, &key, mr_bytes(NULL, 0));
        out_done(&key);
        out_done(&list);
        if (!valid)
            verdict = task->task->h->fail(task->task, MR_FATAL, "a row of the state is damaged");
    }
    out_done(&from);
    out_done(&to);
    return verdict;
}

int live_top_choose(struct live_task *task, const mr_window *window, mr_rows *rows)
{
    int64_t index = (int64_t)rows->first;
    uint32_t count = rows->n;
    int verdict = MR_OK;
    for (const mr_row *row; verdict == MR_OK && (row = live_next_row(task, rows, &verdict));) {
        sql_scratch_reset(&task->frame.scratch);
        verdict = live_read_group(task, window, row)
                      ? choose_group(task, index++)
                      : task->task->h->fail(task->task, MR_FATAL, "a row of the state is damaged");
    }
    return verdict == MR_OK && live_rows_end(rows, count) ? write_lists(task, window) : verdict;
}
