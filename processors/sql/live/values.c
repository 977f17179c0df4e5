/*
 * values.c - remembers the values of groups, for aggregates that an accumulator can't compute at a
 * constant cost per row. See task.h.
 *
 * COUNT(DISTINCT x) must know whether a value is new. MIN(x) over a table must know all values,
 * because a change can remove the smallest one. So a row ROW_VALUE has each value:
 *     u32 length of the group | its values | u32 index of the aggregate | the value
 * Without windows, the row has the number of times that the value is in the group, as u64. The cell
 * of a DISTINCT aggregate is changed only when this number becomes 1 or 0.
 *
 * With windows, these rows are in the window store `values`, so the engine decides which windows a
 * record belongs to. Before it reports changes of groups, it reports new values. They are added to
 * cells in the rows ROW_DISTINCT, whose keys are the start of the window and the first parts of the
 * value's key. As the engine can report a value again, the rows ROW_SEEN say which ones were added.
 * Sessions have no such rows: their accumulators contain lists.
 *
 * The engine copies an accumulator for each row. So the entries of COLLECT_LIST, MEDIAN and the
 * like are rows ROW_VALUE, too, except those that are too long for a key. With windows, the engine
 * counts them in the store `lists`, and those that it reports are copied to rows ROW_VALUE whose
 * keys begin with the start of the window.
 */
#include <xxhash.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/live/task.h"
#include "processors/sql/rows/writer.h"
#include "processors/task/skipped.h"

enum {
    HASHED_MIN = 64,  /* a longer value of a DISTINCT aggregate is stored as its hash */
    ENTRY_MAX = 4096, /* a longer entry of KEEP_LIST stays in the accumulator */
    CELL_SIZE = sizeof(struct sql_cell),
    PREFIX_SIZE = 4 + 4, /* the length and the index in a row's key */
};

/* ---- planning -------------------------------------------------------------------------------- */

/* Return a copy of an aggregate call, changed to COUNT. */
static const struct sql_expr *count_of(struct arena *arena, const struct sql_expr *expr)
{
    struct sql_expr *count = sql_new(arena, sizeof(*count));
    *count = *expr;
    count->aggregate = AGGREGATE_COUNT;
    return count;
}

/* Return COUNT(*). */
static struct sql_expr *count_rows(struct arena *arena)
{
    struct sql_expr *row = sql_new(arena, sizeof(*row)), *count = sql_new(arena, sizeof(*count));
    *row = (struct sql_expr){ .kind = EXPR_LITERAL,
        .bound = true,
        .type = sql_type_of(SQL_BIGINT),
        .constant = value_int(1),
        .run = run_literal };
    *count = (struct sql_expr){
        .kind = EXPR_CALL, .bound = true, .type = row->type, .aggregate = AGGREGATE_COUNT
    };
    *SQL_APPEND(arena, count->args, count->arg_count) = row;
    return count;
}

static enum live_keep keep_of(const struct live_plan *plan, const struct sql_aggregate *aggregate)
{
    bool session = plan->window && plan->window->window.kind == WINDOW_SESSION;
    bool grows = aggregate->list == LIST_ALL || aggregate->list == LIST_DISTINCT ||
                 aggregate->list == LIST_COUNTED;
    if (aggregate->expr->aggregate <= AGGREGATE_AVG)
        return aggregate->expr->distinct && !session ? KEEP_DISTINCT : KEEP_NOTHING;
    if (plan->retracts)
        return KEEP_VALUES;
    return grows && !session && !plan->query->dialect_7 ? KEEP_LIST : KEEP_NOTHING;
}

/* Return whether the rows can come from the records of several topics, whose offsets are
 * unrelated. */
static bool joins_streams(const struct sql_query *query)
{
    for (const struct sql_from *from = query->from->next; from; from = from->next) {
        if (from->relation && from->relation->kind != RELATION_TABLE)
            return true;
    }
    return false;
}

/* Split an aggregate into what the accumulator has, and what is computed from rows (`kept`). */
static enum live_keep split(struct arena *arena, const struct live_plan *plan,
    struct sql_aggregate *aggregate, struct sql_aggregate *kept)
{
    enum live_keep keep = keep_of(plan, aggregate);
    if (plan->retracts)
        aggregate->position = POSITION_NONE;
    else if (aggregate->position && joins_streams(plan->query))
        aggregate->position = POSITION_TIME;
    aggregate->counts_infinities = plan->retracts && !plan->query->dialect_7;
    *kept = *aggregate;
    if (keep == KEEP_VALUES && kept->list == LIST_NONE) {
        kept->list = kept->expr->aggregate == AGGREGATE_MIN ? LIST_LEAST : LIST_GREATEST;
        kept->limit = 1;
    }
    if (keep == KEEP_VALUES)
        aggregate->expr = count_of(arena, aggregate->expr);
    if (keep == KEEP_LIST)
        aggregate->entry_min = ENTRY_MAX + 1;
    else if (keep)
        aggregate->list = LIST_NONE;
    return keep;
}

bool live_values_plan(struct arena *arena, struct live_plan *plan, struct sql_error *error)
{
    struct sql_query query = *plan->query;
    const struct sql_expr *only = query.aggregate_count == 1 ? query.aggregates[0] : NULL;
    plan->counts_rows =
        !query.aggregate_count || (only && only->aggregate == AGGREGATE_COUNT && !only->filter &&
                                      !only->distinct && only->args[0]->kind == EXPR_STAR);
    query.aggregates = sql_new(arena, (query.aggregate_count + 1) * sizeof(*query.aggregates));
    if (query.aggregate_count)
        memcpy(query.aggregates, plan->query->aggregates,
            query.aggregate_count * sizeof(*query.aggregates));
    if (plan->retracts)
        query.aggregates[query.aggregate_count++] = count_rows(arena);
    struct sql_aggregates kept = sql_aggregates_of(arena, &query);
    plan->aggregates = sql_aggregates_of(arena, &query);
    plan->aggregates.has_lists = false;
    plan->keep = sql_new(arena, (kept.count + 1) * sizeof(*plan->keep));
    plan->kept = kept.items;
    for (size_t i = 0; i < kept.count; i++) {
        struct sql_aggregate *aggregate = &plan->aggregates.items[i];
        if (plan->retracts && sql_needs_records(aggregate)) {
            sql_fail(error, aggregate->expr->place.at, aggregate->expr->place.end,
                "the rows of a table have no order: use MIN or MAX");
            return false;
        }
        plan->keep[i] = split(arena, plan, aggregate, &kept.items[i]);
        plan->keeps_values |= plan->keep[i] != KEEP_NOTHING;
        plan->keeps_lists |= plan->keep[i] == KEEP_LIST;
        plan->aggregates.has_lists |= aggregate->list != LIST_NONE;
    }
    return true;
}

/* ---- rows ------------------------------------------------------------------------------------ */

/* Append the part of a row's key that names the group and the aggregate. */
static void write_prefix(struct out *key, struct bytes group, size_t aggregate)
{
    be_put32(out_add(key, 4), (uint32_t)group.len);
    out_bytes(key, group.data, group.len);
    be_put32(out_add(key, 4), (uint32_t)aggregate);
}

/* Append the value that the current row has for an aggregate. Returns false if it has none. */
static bool write_value(struct live_task *task, size_t index, struct out *key)
{
    const struct live_plan *plan = &task->query->plan;
    const struct sql_aggregate *aggregate = &plan->kept[index];
    size_t from = key->len;
    if (!sql_list_entry(aggregate, &task->frame, task->record, key))
        return false;
    if (plan->keep[index] == KEEP_LIST)
        return key->len - from <= ENTRY_MAX;
    for (size_t i = from; aggregate->list == LIST_GREATEST && i < key->len; i++)
        key->data[i] = (uint8_t)~key->data[i]; /* so that a scan finds the greatest one first */
    if (plan->keep[index] == KEEP_DISTINCT && key->len - from > HASHED_MIN) {
        XXH128_hash_t hash = XXH3_128bits(key->data + from, key->len - from);
        key->len = from;
        be_put64(out_add(key, 8), hash.high64);
        be_put64(out_add(key, 8), hash.low64);
    }
    return true;
}

/* Add or remove a value. Returns whether its count has risen from 0 or fallen to 0. */
static bool count_value(struct live_task *task, const struct out *key, bool unique)
{
    mr_buf before = live_row_get(task, key);
    uint64_t count = before.n == 8 ? be_get64(before.p) : 0;
    uint8_t value[8];
    if (!task->query->plan.retracts && unique && count)
        return false; /* streams never retract, so presence is enough */
    count = task->removes ? count - 1 : count + 1;
    be_put64(value, count);
    live_row_put(task, key, count ? mr_bytes(value, 8) : mr_bytes(NULL, 0));
    return count == (task->removes ? 0 : 1);
}

/* Write the key of a value's row, up to the value. */
static void begin_added_key(
    const struct live_task *task, struct bytes group, size_t index, struct out *key)
{
    key->len = 0;
    if (!task->query->plan.window)
        live_row_key(key, ROW_VALUE);
    write_prefix(key, group, index);
}

/* Store the value of an aggregate, and update task->accumulator accordingly. */
static void store_value(struct live_task *task, size_t index, const struct out *key)
{
    const struct live_plan *plan = &task->query->plan;
    if (plan->window) {
        bool list = plan->keep[index] == KEEP_LIST;
        uint16_t store = (uint16_t)(list ? task->query->list_store : task->query->value_store);
        task_set_add_rows(task->task, 0); /* the row was counted with its group */
        (void)mr_win_add(task->task, store, live_buf(key), list);
        task_set_add_rows(task->task, 1);
    } else if (!count_value(task, key, plan->kept[index].unique) &&
               plan->keep[index] == KEEP_DISTINCT) {
        memset(task->accumulator.data + LIVE_ACC_HEAD + index * CELL_SIZE, 0, CELL_SIZE);
    }
}

void live_values_add(struct live_task *task)
{
    const struct live_plan *plan = &task->query->plan;
    struct out key = { 0 };
    for (size_t i = 0; i < plan->aggregates.count && plan->keeps_values; i++) {
        if (!plan->keep[i])
            continue;
        begin_added_key(task, bytes_of(task->key.data, task->key.len), i, &key);
        if (write_value(task, i, &key))
            store_value(task, i, &key);
    }
    out_done(&key);
}

void live_values_write(struct live_task *task, struct out *list)
{
    const struct live_plan *plan = &task->query->plan;
    for (size_t i = 0; i < plan->aggregates.count; i++) {
        size_t at = list->len;
        if (!plan->keep[i])
            continue;
        le_put32(out_add(list, 8) + 4, (uint32_t)i);
        if (write_value(task, i, list))
            le_put32(list->data + at, (uint32_t)(list->len - at - 4));
        else
            list->len = at;
    }
}

bool live_values_take(struct live_task *task, struct bytes group, struct sql_entries list)
{
    const struct live_plan *plan = &task->query->plan;
    size_t cells = (task->accumulator.len - LIVE_ACC_HEAD) / CELL_SIZE;
    struct out key = { 0 };
    bool valid = true;
    for (struct bytes entry; valid && list.at != list.end;) {
        size_t i = sql_next_entry(&list, &entry) && entry.len >= 4 ? le_get32(entry.data) : cells;
        valid = i < cells && i < plan->aggregates.count && plan->keep[i];
        if (!valid)
            continue;
        begin_added_key(task, group, i, &key);
        out_bytes(&key, entry.data + 4, entry.len - 4);
        store_value(task, i, &key);
    }
    out_done(&key);
    return valid;
}

/* ---- results --------------------------------------------------------------------------------- */

/* Begin the key of a row ROW_VALUE. */
static void begin_value_key(const struct live_task *task, const mr_window *window, struct out *key)
{
    live_row_key(key, ROW_VALUE);
    if (task->query->plan.window)
        be_put64(out_add(key, 8), (uint64_t)window->start);
}

/* Append the entries of the rows that begin with `prefix`, as far as the aggregate needs them. */
static void read_entries(struct live_task *task, const struct sql_aggregate *aggregate,
    const struct out *prefix, struct out *list)
{
    struct out end = { 0 };
    size_t left = aggregate->limit;
    live_row_end(&end, prefix);
    mr_iter *rows = live_row_scan(task, prefix, &end);
    for (mr_row row; left && task->task->h->next(task->task, rows, &row);) {
        struct bytes entry = bytes_of(row.key.p + prefix->len, row.key.n - prefix->len);
        bool counted = aggregate->list == LIST_COUNTED;
        uint64_t count = be_get64(row.value.p), times = aggregate->unique || counted ? 1 : count;
        for (; times && left; times--, left--) {
            size_t at = list->len + 4;
            sql_put_entry(list, entry);
            for (; aggregate->list == LIST_GREATEST && at < list->len; at++)
                list->data[at] = (uint8_t)~list->data[at];
        }
        if (counted)
            be_put64(list->data + list->len - 8, count);
    }
    task->task->h->close(task->task, rows);
    out_done(&end);
}

/* Delete the rows of these entries. */
static void delete_entries(struct live_task *task, struct out *prefix, struct sql_entries entries)
{
    size_t len = prefix->len;
    for (struct bytes entry; sql_next_entry(&entries, &entry); prefix->len = len) {
        out_bytes(prefix, entry.data, entry.len);
        live_row_put(task, prefix, mr_bytes(NULL, 0));
    }
}

/* Compute an aggregate from the rows of the group, and from the entries in its accumulator. */
static struct sql_value value_of_rows(struct live_task *task, const mr_window *window,
    struct bytes group, size_t index, struct sql_entries long_entries)
{
    const struct sql_aggregate *aggregate = &task->query->plan.kept[index];
    const struct sql_cell none = { 0 };
    struct out prefix = { 0 }, list = { 0 }, all = { 0 };
    begin_value_key(task, window, &prefix);
    write_prefix(&prefix, group, index);
    read_entries(task, aggregate, &prefix, &list);
    if (task->query->plan.window && window->flags & MR_WIN_FINAL)
        delete_entries(task, &prefix, sql_entries_in(&list));
    sql_lists_merge(aggregate, sql_entries_in(&list), long_entries, &all);
    uint8_t *copy = sql_scratch_alloc(&task->frame.scratch, all.len + 1);
    if (all.len)
        memcpy(copy, all.data, all.len);
    const struct sql_entries entries = { copy, copy + all.len };
    out_done(&prefix);
    out_done(&list);
    out_done(&all);
    return sql_aggregate_value(aggregate, &none, entries, &task->frame);
}

/* Write the key of the cell that aggregates the distinct values of a window. */
static void write_cell_key(
    struct out *key, const mr_window *window, struct bytes group, size_t aggregate)
{
    live_row_key(key, ROW_DISTINCT);
    be_put64(out_add(key, 8), (uint64_t)window->start);
    write_prefix(key, group, aggregate);
}

static struct sql_value value_of_window(
    struct live_task *task, const mr_window *window, struct bytes group, size_t index)
{
    const struct sql_entries none = { NULL, NULL };
    struct sql_cell cell = { 0 };
    struct out key = { 0 };
    write_cell_key(&key, window, group, index);
    mr_buf stored = live_row_get(task, &key);
    if (stored.n == CELL_SIZE)
        memcpy(&cell, stored.p, CELL_SIZE);
    if (stored.p && window->flags & MR_WIN_FINAL)
        live_row_put(task, &key, mr_bytes(NULL, 0));
    out_done(&key);
    return sql_aggregate_value(
        &task->query->plan.aggregates.items[index], &cell, none, &task->frame);
}

void live_values_read(
    struct live_task *task, const mr_window *window, struct bytes group, struct bytes accumulator)
{
    const struct live_plan *plan = &task->query->plan;
    const struct sql_entries none = { NULL, NULL };
    for (size_t i = 0; i < plan->aggregates.count && plan->keeps_values; i++) {
        if (plan->keep[i] == KEEP_VALUES)
            task->aggregates[i] = value_of_rows(task, window, group, i, none);
        else if (plan->keep[i] == KEEP_LIST)
            task->aggregates[i] =
                value_of_rows(task, window, group, i, live_acc_list(task, accumulator, i));
        else if (plan->keep[i] == KEEP_DISTINCT && plan->window)
            task->aggregates[i] = value_of_window(task, window, group, i);
    }
}

/* ---- values of windows ----------------------------------------------------------------------- */

/* Return whether a value was not reported before, and remember it until the window closes. */
static bool is_new(struct live_task *task, const mr_window *window, mr_buf value)
{
    bool closes = window->flags & MR_WIN_FINAL;
    struct out key = { 0 };
    if (task->query->plan.emit == EMIT_FINAL) /* values are reported only once */
        return true;
    live_row_key(&key, ROW_SEEN);
    be_put64(out_add(&key, 8), (uint64_t)window->start);
    out_bytes(&key, value.p, value.n);
    bool seen = live_row_get(task, &key).p;
    if (seen == closes)
        live_row_put(task, &key, closes ? mr_bytes(NULL, 0) : mr_bytes("", 0));
    out_done(&key);
    return !seen;
}

/* Add a value to the cell of its group. Returns false if the row is damaged. */
static bool add_value(struct live_task *task, const mr_window *window, mr_buf row)
{
    const struct live_plan *plan = &task->query->plan;
    size_t group = row.n >= PREFIX_SIZE ? be_get32(row.p) : SIZE_MAX;
    if (group > row.n - PREFIX_SIZE)
        return false;
    size_t index = be_get32(row.p + 4 + group);
    struct bytes entry = bytes_of(row.p + PREFIX_SIZE + group, row.n - PREFIX_SIZE - group);
    if (index >= plan->aggregates.count)
        return false;
    const struct sql_aggregate *aggregate = &plan->aggregates.items[index];
    struct sql_value value = value_int(0); /* COUNT does not need the value */
    struct sql_cell cell = { 0 };
    struct out key = { 0 };
    if (aggregate->expr->aggregate != AGGREGATE_COUNT &&
        !sql_read_sortable(entry, &task->frame.scratch, &value, 1))
        return false;
    write_cell_key(&key, window, bytes_of(row.p + 4, group), index);
    mr_buf stored = live_row_get(task, &key);
    if (stored.n == CELL_SIZE)
        memcpy(&cell, stored.p, CELL_SIZE);
    sql_cell_add(aggregate, &cell, value);
    live_row_put(task, &key, mr_bytes(&cell, CELL_SIZE));
    out_done(&key);
    return true;
}

int live_values_report(struct live_task *task, const mr_window *window, mr_rows *rows)
{
    int verdict = MR_OK;
    for (const mr_row *row; verdict == MR_OK && (row = live_next_row(task, rows, &verdict));) {
        sql_scratch_reset(&task->frame.scratch);
        if (is_new(task, window, row->key) && !add_value(task, window, row->key))
            verdict = task->task->h->fail(task->task, MR_FATAL, "a row of the state is damaged");
    }
    return verdict;
}

int live_lists_report(struct live_task *task, const mr_window *window, mr_rows *rows)
{
    struct out key = { 0 };
    int verdict = MR_OK;
    for (const mr_row *row; (row = live_next_row(task, rows, &verdict));) {
        uint8_t count[8];
        be_put64(count, (uint64_t)row->num);
        begin_value_key(task, window, &key);
        out_bytes(&key, row->key.p, row->key.n);
        live_row_put(task, &key, mr_bytes(count, sizeof(count)));
    }
    out_done(&key);
    return verdict;
}
