/* exchange.c - see exchange.h. */
#include "processors/sql/live/parallel/exchange.h"

#include "processors/sql/rows/writer.h"
#include "processors/task/combiner.h"
#include "processors/task/skipped.h"

enum { LENGTH_AT = 4 }; /* in the head of an accumulator that is followed by values */

static struct bytes bytes_in(const struct out *out)
{
    return bytes_or_empty(bytes_of(out->data, out->len));
}

/* ---- sending --------------------------------------------------------------------------------- */

/* Write the values of ROW_NUMBER's PARTITION BY, whose groups must be in one task. */
static void write_partition(
    const struct live_plan *plan, const struct sql_value *keys, struct out *to)
{
    to->len = 0;
    for (size_t i = 0; i < plan->top.partition_count; i++) {
        for (size_t j = 0; j < plan->key_group_count; j++) {
            if (plan->key_groups[j] == plan->keys[i]->column)
                sql_write_sortable(to, &keys[j], 1);
        }
    }
}

void live_send_group(struct live_task *task, const struct sql_value *keys)
{
    const struct live_plan *plan = &task->query->plan;
    struct out *accumulator = &task->accumulator;
    struct combined_row row = { .key = bytes_in(&task->key), .data = task->query };
    if (plan->top.limit)
        write_partition(plan, keys, &task->value);
    row.route = plan->top.limit ? bytes_in(&task->value) : row.key;
    if (plan->keeps_values) {
        le_put32(accumulator->data + LENGTH_AT, (uint32_t)accumulator->len);
        live_values_write(task, accumulator);
    } else {
        row.merge = live_merge;
    }
    if (!plan->counts_rows)
        row.acc = bytes_in(accumulator);
    task_combine(task->task, &row);
}

void live_send_list(struct live_task *task)
{
    const struct combined_row row = { .key = bytes_in(&task->key),
        .route = bytes_in(&task->key),
        .acc = bytes_in(&task->accumulator),
        .merge = live_top_merge,
        .data = task->query };
    task_combine(task->task, &row);
}

/* ---- receiving ------------------------------------------------------------------------------- */

/* Set task->accumulator to that of `rows` rows of a group, and *ret_values to the stored values of
 * its aggregates. Returns false if `from` is damaged. */
static bool read_group(
    struct live_task *task, struct bytes from, int64_t rows, struct sql_entries *ret_values)
{
    if (!from.len) { /* the query only counted rows before it was replaced */
        live_acc_of_count(task, rows);
        return true;
    }
    size_t len = from.len >= LIVE_ACC_HEAD ? le_get32(from.data + LENGTH_AT) : SIZE_MAX;
    len = len ? len : from.len;
    if (len < LIVE_ACC_HEAD || len > from.len)
        return false;
    task->accumulator.len = 0;
    out_bytes(&task->accumulator, from.data, len);
    le_put32(task->accumulator.data + LENGTH_AT, 0);
    *ret_values = (struct sql_entries){ from.data + len, bytes_end(from) };
    return true;
}

/* Add rows to their group. Returns the result of the host call, or MR_FATAL if `from` is
 * damaged. */
static int merge_group(struct live_task *task, mr_buf key, struct bytes from, int64_t rows)
{
    const struct live_plan *plan = &task->query->plan;
    struct sql_entries values = { NULL, NULL };
    if (!read_group(task, from, rows, &values))
        return MR_FATAL;
    if (!plan->window && !live_values_take(task, bytes_of(key.p, key.n), values))
        return MR_FATAL;
    int r = mr_win_merge(
        task->task, (uint16_t)task->query->group_store, key, live_buf(&task->accumulator));
    if (plan->window && r != MR_ELATE && !live_values_take(task, bytes_of(key.p, key.n), values))
        return MR_FATAL;
    return r;
}

static int receive(struct live_task *task, const mr_rec *record)
{
    const struct live_plan *plan = &task->query->plan;
    mr_task *t = task->task;
    uint16_t store = (uint16_t)task->query->group_store;
    int64_t rows = record->value.n >= COMBINED_HEAD ? (int64_t)le_get64(record->value.p) : 0;
    int r = MR_FATAL;
    if (rows > 0 && record->key.p) {
        mr_buf acc = mr_bytes(record->value.p + COMBINED_HEAD, record->value.n - COMBINED_HEAD);
        task_set_add_rows(t, (uint64_t)rows);
        if (plan->sink == SINK_TOP)
            r = mr_win_merge(t, store, record->key, acc);
        else if (plan->counts_rows)
            r = mr_win_add(t, store, record->key, rows);
        else
            r = merge_group(task, record->key, bytes_of(acc.p, acc.n), rows);
    }
    if (r == MR_FATAL)
        return t->h->fail(t, MR_FATAL, "a record of the internal topic is damaged");
    if (r == MR_ELATE) /* the engine has counted one row */
        t->h->count(t, TASK_METRIC_LATE, rows - 1);
    task->newest = record->ts > task->newest ? record->ts : task->newest;
    return MR_OK;
}

int live_receive(mr_task *t, mr_batch *batch)
{
    struct live_task *task = t->self;
    int verdict = MR_OK;
    for (const mr_rec *record; verdict == MR_OK && (record = mr_next(batch));) {
        verdict = live_check_state(task, true);
        if (verdict == MR_OK)
            verdict = receive(task, record);
    }
    task->checked &= verdict == MR_OK; /* the engine may undo what the check has written */
    return verdict;
}
