/*
 * group.c - GROUP BY and aggregates. See operators.h.
 *
 * The groups are in a hash table (groups.h). Whenever that exceeds the memory limit, its groups
 * move to a store, in which their parts are merged at the end:
 *     key of the group                                 -> the cells
 *     key of the group | u16 aggregate | entry of a list -> nothing
 */
#include <stdlib.h>

#include "processors/sql/adhoc/groups.h"
#include "processors/sql/adhoc/operators/operators.h"
#include "processors/sql/rows/writer.h"
#include "protocol/base/mem.h"

enum {
    TABLE_MIN = 128 << 10, /* a smaller hash table stays in memory */
    RECORD_VALUES = 3,     /* see sql_list_entry */
};

struct group {
    struct sql_op op;
    const struct sql_from *const *records;
    struct sql_aggregates aggregates;
    struct sql_run counter; /* has the query, and counts the memory of `groups` without a limit */
    size_t taken;           /* how much of that the whole query has counted */
    struct sql_groups groups;
    bool has_groups;
    struct sql_value *positions; /* RECORD_VALUES for each aggregate */
    struct sql_group **ordered;
    size_t count, capacity, at;
    struct row_store *parts;
    struct row_cursor *cursor;
    const struct stored_row *ahead;
    struct sql_cell *cells, *other_cells;
    struct sql_list list;
    struct out *key, *entry;
    struct sql_value *keys, *values;
};

/* ---- the hash table -------------------------------------------------------------------------- */

static void drop_groups(struct group *group)
{
    if (group->has_groups)
        sql_groups_done(&group->groups);
    group->has_groups = false;
    atomic_fetch_sub(&group->op.executor->run->memory, group->taken);
    atomic_store(&group->counter.memory, 0);
    group->taken = group->count = group->at = 0;
}

static void begin_groups(struct group *group)
{
    drop_groups(group);
    sql_groups_init(&group->groups, &group->counter, &group->aggregates);
    group->groups.records = group->positions;
    group->has_groups = true;
}

static void check(struct group *group, bool done)
{
    if (!done)
        executor_lacks_memory(group->op.executor, bytes_text("GROUP BY"));
}

static void store_group(struct group *group, struct sql_group *one)
{
    size_t count = group->aggregates.count;
    for (size_t i = 0; i < count; i++) {
        struct sql_entries entries = sql_group_state(&group->groups, one, i, &group->cells[i]);
        for (struct bytes entry; sql_next_entry(&entries, &entry);) {
            group->key->len = 0;
            out_bytes(group->key, one->key, one->key_len);
            be_put16(out_add(group->key, 2), (uint16_t)i);
            out_bytes(group->key, entry.data, entry.len);
            row_store_add(group->parts, buffer_bytes(group->key), bytes_text(""));
        }
    }
    row_store_add(group->parts, bytes_of(one->key, one->key_len),
        bytes_of(group->cells, count * sizeof(*group->cells)));
}

/* Move the groups from the hash table to the store. */
static void store_groups(struct group *group)
{
    struct group_cursor cursor = { 0 };
    check(group, sql_groups_finish(&group->groups));
    for (struct sql_group *one; executor_continues(group->op.executor) &&
                                (one = group_table_next(&group->groups.table, &cursor));)
        store_group(group, one);
    begin_groups(group);
}

static void set_positions(struct group *group, int64_t number)
{
    static const enum sql_pseudo parts[] = { PSEUDO_TS, PSEUDO_PARTITION, PSEUDO_OFFSET };
    for (size_t i = 0; i < group->aggregates.count; i++) {
        const struct sql_from *from = group->records[i];
        const struct sql_value *row = from ? group->op.executor->frame.rows[from->index] : NULL;
        for (size_t part = 0; part < RECORD_VALUES; part++) /* a NULL of an outer join becomes 0 */
            group->positions[i * RECORD_VALUES + part] =
                value_int(row ? row[sql_pseudo_column(from->relation, parts[part])].i
                          : parts[part] == PSEUDO_OFFSET ? number
                                                         : 0);
    }
}

static void add_row(struct group *group, int64_t number)
{
    struct executor *executor = group->op.executor;
    if (group->aggregates.has_lists)
        set_positions(group, number);
    check(group, sql_groups_add(&group->groups, op_begin(&group->op), group->positions));
    (void)op_end(&group->op);
    size_t size = atomic_load(&group->counter.memory);
    if (size == group->taken)
        return;
    atomic_fetch_add(&executor->run->memory, size - group->taken);
    group->taken = size;
    if (size > TABLE_MIN && executor_is_full(executor, size))
        store_groups(group);
}

static int compare_groups(const void *a, const void *b)
{
    const struct sql_group *x = *(struct sql_group *const *)a, *y = *(struct sql_group *const *)b;
    return bytes_compare(bytes_of(x->key, x->key_len), bytes_of(y->key, y->key_len));
}

static void order_groups(struct group *group)
{
    struct group_cursor cursor = { 0 };
    check(group, sql_groups_finish(&group->groups));
    if (!group->counter.query->group_count)
        check(group, sql_groups_add_total(&group->groups));
    for (struct sql_group *one; (one = group_table_next(&group->groups.table, &cursor));) {
        mem_grow(group->ordered, &group->capacity, group->count + 1);
        group->ordered[group->count++] = one;
    }
    if (group->count)
        qsort(group->ordered, group->count, sizeof(*group->ordered), compare_groups);
}

static void open_group(struct sql_op *op)
{
    struct group *group = container_of(op, struct group, op);
    row_store_clear(group->parts);
    begin_groups(group);
    op_open(op->input);
    for (int64_t number = 0; op_next(op->input); number++)
        add_row(group, number);
    if (row_store_count(group->parts))
        store_groups(group);
    else
        order_groups(group);
    row_cursor_scan(group->cursor, group->parts);
    group->ahead = row_cursor_next(group->cursor);
}

/* ---- merging stored parts -------------------------------------------------------------------- */

/* Return the next entry of a list of the current group, and move past it. */
static bool next_entry(struct group *group, size_t index, bool distinct)
{
    size_t head = group->key->len + 2;
    for (; group->ahead && bytes_begin_with(group->ahead->key, buffer_bytes(group->key)) &&
           be_get16(group->ahead->key.data + group->key->len) == index;
         group->ahead = row_cursor_next(group->cursor)) {
        struct bytes entry = bytes_of(group->ahead->key.data + head, group->ahead->key.len - head);
        if (distinct && bytes_equal(entry, buffer_bytes(group->entry)))
            continue;
        group->entry->len = 0;
        out_bytes(group->entry, entry.data, entry.len);
        group->ahead = row_cursor_next(group->cursor);
        return true;
    }
    return false;
}

/* Compute COUNT, SUM or AVG of distinct values. They are sorted, so they need no list. */
static struct sql_value merge_distinct(struct group *group, size_t index, struct sql_frame *frame)
{
    struct sql_aggregate plain = group->aggregates.items[index];
    struct sql_scratch scratch = { 0 };
    struct sql_cell cell = { 0 };
    plain.list = LIST_NONE;
    group->entry->len = 0;
    for (struct sql_value value; next_entry(group, index, true); sql_scratch_reset(&scratch)) {
        CHECK(sql_read_sortable(buffer_bytes(group->entry), &scratch, &value, 1));
        sql_cell_add(&plain, &cell, value);
    }
    sql_scratch_done(&scratch);
    return sql_aggregate_value(&plain, &cell, (struct sql_entries){ NULL, NULL }, frame);
}

static struct sql_value merge_aggregate(struct group *group, size_t index, struct sql_frame *frame)
{
    const struct sql_aggregate *aggregate = &group->aggregates.items[index];
    struct executor *executor = group->op.executor;
    uint8_t kind = aggregate->expr->aggregate;
    if (aggregate->list == LIST_DISTINCT &&
        (kind == AGGREGATE_COUNT || kind == AGGREGATE_SUM || kind == AGGREGATE_AVG))
        return merge_distinct(group, index, frame);
    group->list.entries.len = group->list.ordered = 0;
    while (next_entry(group, index, false)) {
        sql_list_add(aggregate, &group->list, buffer_bytes(group->entry));
        executor_check_list(executor, aggregate->expr, group->list.entries.len);
    }
    struct sql_value value = sql_aggregate_value(
        aggregate, &group->cells[index], sql_list_entries(aggregate, &group->list), frame);
    if (value.tag == VALUE_TEXT) /* it can point into the list */
        value = sql_text_result(frame, value_bytes(value));
    return value;
}

static void merge_group(struct group *group, struct sql_frame *frame)
{
    size_t size = group->aggregates.count * sizeof(*group->cells);
    group->key->len = 0;
    out_bytes(group->key, group->ahead->key.data, group->ahead->key.len);
    memset(group->cells, 0, size);
    for (; group->ahead && bytes_equal(group->ahead->key, buffer_bytes(group->key));
         group->ahead = row_cursor_next(group->cursor)) {
        memcpy(group->other_cells, group->ahead->row.data, size);
        sql_cells_merge(&group->aggregates, group->cells, group->other_cells);
    }
    for (size_t i = 0; i < group->aggregates.count; i++)
        group->values[i] = merge_aggregate(group, i, frame);
}

/* ---- the operator ---------------------------------------------------------------------------- */

static bool next_group(struct sql_op *op)
{
    struct group *group = container_of(op, struct group, op);
    while ((group->ahead || group->at < group->count) && executor_continues(op->executor)) {
        struct sql_frame *frame = op_begin(op);
        struct bytes key;
        if (group->ahead) {
            merge_group(group, frame);
            key = buffer_bytes(group->key);
        } else {
            struct sql_group *one = group->ordered[group->at++];
            sql_group_values(&group->groups, one, frame, group->values);
            key = bytes_of(one->key, one->key_len);
        }
        CHECK(sql_read_sortable(
            key, &frame->scratch, group->keys, group->counter.query->group_count));
        frame->groups = group->keys;
        frame->aggregates = group->values;
        if (op_end(op))
            return !op->executor->status;
    }
    drop_groups(group);
    row_store_clear(group->parts);
    return false;
}

static void group_done(struct sql_op *op)
{
    struct group *group = container_of(op, struct group, op);
    drop_groups(group);
    mem_free(group->ordered);
    out_done(&group->list.entries);
}

struct sql_op *op_group(
    struct sql_op *input, const struct sql_query *query, const struct sql_from *const *records)
{
    static const struct op_type type = { sizeof(struct group), open_group, next_group, group_done };
    struct executor *executor = input->executor;
    struct group *group = op_new(executor, &type, input);
    size_t count = query->aggregate_count;
    group->records = records;
    group->aggregates = sql_aggregates_of(&executor->arena, query);
    group->counter.query = query;
    group->counter.memory_max = SIZE_MAX;
    group->positions = executor_alloc(executor, count * RECORD_VALUES, sizeof(*group->positions));
    group->parts = row_store_new(executor);
    group->cursor = row_cursor_new(executor);
    group->cells = executor_alloc(executor, count, sizeof(*group->cells));
    group->other_cells = executor_alloc(executor, count, sizeof(*group->cells));
    group->key = executor_buffer(executor);
    group->entry = executor_buffer(executor);
    group->keys = executor_alloc(executor, query->group_count, sizeof(*group->keys));
    group->values = executor_alloc(executor, count, sizeof(*group->values));
    return &group->op;
}
