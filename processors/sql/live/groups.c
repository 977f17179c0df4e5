/*
 * groups.c - GROUP BY: adds rows to groups, and writes the groups that the engine reports. See
 * task.h.
 *
 * The rows ROW_SHOWN hold the hash of each emitted row, so that a group is written only if its row
 * has changed, and deleted only if it was written. Their keys are the start of the window and the
 * group.
 */
#include <xxhash.h>

#include "processors/sql/live/parallel/exchange.h"
#include "processors/sql/rows/writer.h"

/* ---- adding ---------------------------------------------------------------------------------- */

/* Turn the accumulator of a row into one that retracts this row from its group. */
static void negate(const struct sql_aggregates *aggregates, uint8_t *accumulator)
{
    for (size_t i = 0; i < aggregates->count; i++) {
        struct sql_cell cell;
        memcpy(&cell, accumulator + i * sizeof(cell), sizeof(cell));
        sql_cell_negate(&aggregates->items[i], &cell);
        memcpy(accumulator + i * sizeof(cell), &cell, sizeof(cell));
    }
}

void live_group_accumulate(struct live_task *task)
{
    const struct sql_aggregates *aggregates = &task->query->plan.aggregates;
    live_acc_begin(task);
    sql_accumulate(aggregates, &task->frame, task->record, &task->accumulator);
    if (task->frame.failed)
        return;
    live_values_add(task);
    if (task->removes)
        negate(aggregates, task->accumulator.data + LIVE_ACC_HEAD);
}

int live_group_add(struct live_task *task)
{
    const struct live_query *query = task->query;
    const struct live_plan *plan = &query->plan;
    mr_task *t = task->task;
    struct sql_value keys[SQL_KEY_COLUMNS_MAX];
    size_t count = plan->key_group_count;
    for (size_t i = 0; i < count; i++)
        keys[i] = sql_run(plan->query->groups[plan->key_groups[i]], &task->frame);
    task->key.len = 0;
    sql_write_sortable(&task->key, keys, count);
    if (!plan->counts_rows && (plan->window || query->sends)) {
        live_acc_begin(task);
        sql_accumulate(&plan->aggregates, &task->frame, task->record, &task->accumulator);
    } else if (!plan->counts_rows) {
        live_group_accumulate(task);
    }
    if (task->frame.failed)
        return live_misfit(task, task->frame.error);
    if (query->sends) {
        live_send_group(task, keys);
        return MR_OK;
    }
    if (plan->counts_rows) {
        (void)mr_win_add(
            t, (uint16_t)query->group_store, live_buf(&task->key), task->removes ? -1 : 1);
        return MR_OK;
    }
    int r = mr_win_merge(
        t, (uint16_t)query->group_store, live_buf(&task->key), live_buf(&task->accumulator));
    if (plan->window && r != MR_ELATE) /* the engine must count late records */
        live_values_add(task);
    return MR_OK;
}

/* ---- windows --------------------------------------------------------------------------------- */

bool live_read_group(struct live_task *task, const mr_window *window, const mr_row *row)
{
    const struct live_plan *plan = &task->query->plan;
    const struct sql_query *query = plan->query;
    struct sql_value keys[SQL_KEY_COLUMNS_MAX];
    struct bytes key =
        window->key.p ? bytes_of(window->key.p, window->key.n) : bytes_of(row->key.p, row->key.n);
    size_t count = plan->key_group_count;
    if (!sql_read_sortable(key, &task->frame.scratch, keys, count))
        return false;
    for (size_t i = 0; i < count; i++)
        task->groups[plan->key_groups[i]] = keys[i];
    for (size_t i = 0; plan->window && i < query->group_count; i++) {
        if (live_is_window_column(plan, query->groups[i]))
            task->groups[i] =
                value_int(live_window_time(plan, query->groups[i], window->start, window->end));
    }
    if (plan->counts_rows)
        task->aggregates[0] = value_int(row->num);
    else if (row->value.p && !live_acc_read(task, bytes_of(row->value.p, row->value.n)))
        return false;
    live_values_read(task, window, key, bytes_of(row->value.p, row->value.n));
    return true;
}

/* Return whether all rows of a group were retracted. Without GROUP BY the group always stays. */
static bool is_empty(const struct live_task *task)
{
    const struct live_plan *plan = &task->query->plan;
    size_t rows = plan->counts_rows ? 0 : plan->query->aggregate_count;
    return plan->retracts && plan->query->group_count && task->aggregates[rows].i <= 0;
}

/* Return whether the row in task->value differs from the last row emitted for its group or rank.
 * `shows` says whether the row belongs to the result. */
static bool must_write(
    struct live_task *task, const mr_window *window, const mr_row *row, int64_t rank, bool shows)
{
    mr_buf part = window->key.p ? window->key : row->key;
    uint8_t hash[8];
    struct out *key = &task->accumulator;
    live_row_key(key, ROW_SHOWN);
    be_put64(out_add(key, 8), (uint64_t)window->start);
    if (rank)
        be_put64(out_add(key, 8), (uint64_t)rank);
    else
        out_bytes(key, part.p, part.n);
    le_put64(hash, XXH3_64bits(live_buf(&task->value).p, task->value.len));
    mr_buf before = live_row_get(task, key);
    bool shown = before.p, same = shown && before.n == 8 && memcmp(before.p, hash, 8) == 0;
    bool keeps = shows && !(window->flags & MR_WIN_FINAL);
    if (keeps ? !same : shown)
        live_row_put(task, key, keeps ? mr_bytes(hash, 8) : mr_bytes(NULL, 0));
    return shows ? !same : shown;
}

int live_group_shows(
    struct live_task *task, const mr_window *window, const mr_row *row, bool *ret_shows)
{
    const struct sql_expr *having = task->query->plan.query->having_output;
    sql_scratch_reset(&task->frame.scratch);
    if (!live_read_group(task, window, row))
        return task->task->h->fail(task->task, MR_FATAL, "a row of the state is damaged");
    *ret_shows = !(window->flags & MR_WIN_GONE) && !is_empty(task);
    task->frame.failed &= *ret_shows;
    if (*ret_shows && having)
        *ret_shows = value_is_true(sql_run(having, &task->frame));
    if (!task->frame.failed)
        return MR_OK;
    *ret_shows = false;
    return live_misfit(task, task->frame.error);
}

/* Emit the row of a group. If the group has left the result, or can't be computed any more,
 * delete its earlier row. */
static int report_group(
    struct live_task *task, const mr_window *window, const mr_row *row, int64_t rank)
{
    const struct live_query *query = task->query;
    int64_t ts = live_result_time(task, window);
    bool has_key, shows = false;
    int verdict = live_group_shows(task, window, row, &shows);
    if (verdict != MR_OK ||
        (!shows && query->plan.emit == EMIT_FINAL && !(window->flags & MR_WIN_GONE)))
        return verdict;
    live_compute(task);
    while (!live_format(task, rank, !shows, &has_key)) {
        verdict = live_misfit(task, task->frame.error);
        if (verdict != MR_OK || !shows)
            return verdict;
        shows = false;
    }
    if (!query->keeps_shown || must_write(task, window, row, rank, shows))
        live_emit(task, has_key ? &task->key : NULL, shows ? &task->value : NULL, ts);
    return MR_OK;
}

const mr_row *live_next_row(struct live_task *task, mr_rows *rows, int *ret_verdict)
{
    const mr_row *row = mr_next_row(rows);
    *ret_verdict = row ? live_check_state(task, true) : MR_OK;
    return *ret_verdict == MR_OK ? row : NULL;
}

static int report_groups(struct live_task *task, const mr_window *window, mr_rows *rows)
{
    int64_t rank = (int64_t)rows->first;
    int verdict = MR_OK;
    for (const mr_row *row; verdict == MR_OK && (row = live_next_row(task, rows, &verdict));)
        verdict = report_group(task, window, row, task->query->plan.top.limit ? ++rank : 0);
    return verdict;
}

int live_window(mr_task *t, const mr_window *window, mr_rows *rows)
{
    struct live_task *task = t->self;
    const struct live_plan *plan = &task->query->plan;
    int verdict;
    task->frame.now_ms = t->h->now_ms(t);
    task->current = NULL;
    /* A dead letter would undo the deletion of the earlier row: see changes.c. */
    task->changing = plan->emit != EMIT_FINAL && window->store == task->query->group_store;
    if (window->store == task->query->value_store)
        verdict = live_values_report(task, window, rows);
    else if (window->store == task->query->list_store)
        verdict = live_lists_report(task, window, rows);
    else if (plan->sink == SINK_TOP)
        verdict = live_top_report(task, window, rows);
    else if (plan->top.changes)
        verdict = live_rank_groups(task, window, rows);
    else if (plan->top.limit && !plan->top.by_engine)
        verdict = live_top_choose(task, window, rows);
    else
        verdict = report_groups(task, window, rows);
    task->changing = false;
    task->checked &= verdict == MR_OK;
    return verdict;
}
