/* groups.c - see groups.h. */
#include "processors/sql/adhoc/groups.h"

#include "processors/sql/rows/writer.h"
#include "protocol/base/mem.h"

enum { LIST_MIN = 1024 };

static struct sql_cell *cells_of(const struct sql_groups *groups, struct sql_group *group)
{
    return group_value(&groups->table, group);
}

static struct sql_list *lists_of(const struct sql_groups *groups, struct sql_group *group)
{
    return (void *)(cells_of(groups, group) + groups->aggregates->count);
}

/* Return whether the groups need only counts. Their rows are then added by add_pending. */
static bool only_counts(const struct sql_aggregates *aggregates)
{
    bool counts = !aggregates->has_lists && aggregates->count <= GROUPS_VALUES;
    for (size_t i = 0; i < aggregates->count; i++)
        counts &= aggregates->items[i].expr->aggregate == AGGREGATE_COUNT;
    return counts;
}

void sql_groups_init(
    struct sql_groups *groups, struct sql_run *run, const struct sql_aggregates *aggregates)
{
    size_t each = sizeof(struct sql_cell) + (aggregates->has_lists ? sizeof(struct sql_list) : 0);
    *groups = (struct sql_groups){ .run = run, .aggregates = aggregates };
    groups->counts = only_counts(aggregates);
    if (groups->counts)
        group_table_init(
            &groups->table, run, aggregates->count * sizeof(int64_t), _Alignof(int64_t));
    else
        group_table_init(&groups->table, run, aggregates->count * each, _Alignof(struct sql_cell));
}

void sql_groups_done(struct sql_groups *groups)
{
    struct group_cursor cursor = { 0 };
    struct sql_group *group;
    while (groups->aggregates->has_lists && (group = group_table_next(&groups->table, &cursor))) {
        for (size_t i = 0; i < groups->aggregates->count; i++)
            out_done(&lists_of(groups, group)[i].entries);
    }
    group_table_done(&groups->table);
    for (size_t i = 0; i < GROUPS_PENDING; i++)
        out_done(&groups->pending[i].key);
    out_done(&groups->key);
    out_done(&groups->entry);
}

bool sql_groups_add_total(struct sql_groups *groups)
{
    struct bytes key = bytes_text("");
    return group_table_find(&groups->table, key, group_table_hash(key)) != NULL;
}

/* ---- lists ----------------------------------------------------------------------------------- */

/* Sort the entries, and drop those that the aggregate does not need. */
static void order_list(const struct sql_aggregate *aggregate, struct sql_list *list)
{
    struct out ordered = { 0 };
    if (list->ordered == list->entries.len)
        return;
    sql_list_order(aggregate, sql_entries_in(&list->entries), &ordered);
    out_done(&list->entries);
    list->entries = ordered;
    list->ordered = ordered.len;
}

void sql_list_add(const struct sql_aggregate *aggregate, struct sql_list *list, struct bytes entry)
{
    sql_put_entry(&list->entries, entry);
    if (list->entries.len > LIST_MIN && list->entries.len > 2 * list->ordered &&
        aggregate->list != LIST_ALL)
        order_list(aggregate, list);
}

struct sql_entries sql_list_entries(const struct sql_aggregate *aggregate, struct sql_list *list)
{
    order_list(aggregate, list);
    const uint8_t *data = list->entries.data;
    return (struct sql_entries){ data, data ? data + list->entries.len : NULL };
}

static bool add_entry(struct sql_groups *groups, const struct sql_aggregate *aggregate,
    struct sql_list *list, struct bytes entry)
{
    size_t before = list->entries.capacity;
    sql_list_add(aggregate, list, entry);
    size_t after = list->entries.capacity;
    return after <= before || sql_run_takes_memory(groups->run, after - before);
}

/* ---- rows ------------------------------------------------------------------------------------ */

static uint32_t pending_hash(const struct sql_pending *row)
{
    return group_table_hash(bytes_of(row->key.data, row->key.len));
}

/* Add the row that has waited longest. */
static bool add_pending(struct sql_groups *groups)
{
    const struct sql_aggregates *aggregates = groups->aggregates;
    const struct sql_pending *row = &groups->pending[groups->pending_first];
    struct bytes key = bytes_or_empty(bytes_of(row->key.data, row->key.len));
    uint32_t hash = groups->pending_count > 1 ? row->hash : pending_hash(row);
    struct sql_group *group = group_table_find(&groups->table, key, hash);
    if (!group)
        return false;
    int64_t *counts = group_value(&groups->table, group);
    struct sql_cell *cells = cells_of(groups, group);
    for (size_t i = 0; i < aggregates->count; i++) {
        if (groups->counts)
            counts[i] += row->values[i].tag != VALUE_NULL;
        else if (row->values[i].tag != VALUE_NULL)
            sql_cell_add(&aggregates->items[i], &cells[i], row->values[i]);
    }
    groups->pending_first = (groups->pending_first + 1) % GROUPS_PENDING;
    groups->pending_count--;
    return true;
}

bool sql_groups_finish(struct sql_groups *groups)
{
    while (groups->pending_count) {
        if (!add_pending(groups))
            return false;
    }
    return true;
}

/* Return the row that was added `age` rows before the newest one, or NULL. */
static struct sql_pending *pending_row(struct sql_groups *groups, size_t age)
{
    if (age >= groups->pending_count)
        return NULL;
    return &groups->pending[(groups->pending_first + groups->pending_count - 1 - age) %
                            GROUPS_PENDING];
}

/* Hash the key of a row and prefetch its slot; prefetch the group of an earlier row. The key of the
 * newest row is not read yet, because store forwarding would stall the CPU. */
static void load_groups(struct sql_groups *groups)
{
    struct sql_pending *row = pending_row(groups, 1);
    if (row) {
        row->hash = pending_hash(row);
        group_table_load_slot(&groups->table, row->hash);
    }
    if ((row = pending_row(groups, GROUPS_PENDING / 2)))
        group_table_load_group(&groups->table, row->hash);
}

/* Append the values of GROUP BY to a key. */
static void write_key(struct out *key, const struct sql_query *query, struct sql_frame *frame)
{
    key->len = 0;
    for (size_t i = 0; i < query->group_count; i++) {
        struct sql_value value = sql_run(query->groups[i], frame);
        sql_write_sortable(key, &value, 1);
    }
}

/* Queue a row while its group is prefetched. Only for aggregates that take numbers. */
static bool add_later(struct sql_groups *groups, struct sql_frame *frame)
{
    const struct sql_aggregates *aggregates = groups->aggregates;
    if (groups->pending_count == GROUPS_PENDING && !add_pending(groups))
        return false;
    struct sql_pending *row =
        &groups->pending[(groups->pending_first + groups->pending_count) % GROUPS_PENDING];
    write_key(&row->key, groups->run->query, frame);
    for (size_t i = 0; i < aggregates->count; i++)
        row->values[i] = sql_aggregate_argument(&aggregates->items[i], frame);
    if (frame->failed)
        return true;
    groups->pending_count++;
    load_groups(groups);
    return true;
}

/* Add a row at once. All arguments are computed first, so that a row that fails changes no
 * aggregate. */
static bool add_with_lists(
    struct sql_groups *groups, struct sql_frame *frame, const struct sql_value record[3])
{
    const struct sql_aggregates *aggregates = groups->aggregates;
    write_key(&groups->key, groups->run->query, frame);
    struct bytes key = bytes_or_empty(bytes_of(groups->key.data, groups->key.len));
    struct sql_value *values =
        sql_scratch_alloc(&frame->scratch, aggregates->count * sizeof(*values));
    for (size_t i = 0; i < aggregates->count; i++)
        values[i] = sql_aggregate_argument(&aggregates->items[i], frame);
    if (frame->failed)
        return true;
    struct sql_group *group = group_table_find(&groups->table, key, group_table_hash(key));
    if (!group)
        return false;
    for (size_t i = 0; i < aggregates->count; i++) {
        const struct sql_aggregate *aggregate = &aggregates->items[i];
        groups->entry.len = 0;
        record = groups->records ? groups->records + 3 * i : record;
        if (value_is_null(values[i]))
            continue;
        if (aggregate->list == LIST_NONE)
            sql_cell_add(aggregate, &cells_of(groups, group)[i], values[i]);
        else if (sql_value_entry(aggregate, values[i], record, &groups->entry) &&
                 !add_entry(groups, aggregate, &lists_of(groups, group)[i],
                     bytes_of(groups->entry.data, groups->entry.len)))
            return false;
    }
    return true;
}

bool sql_groups_add(
    struct sql_groups *groups, struct sql_frame *frame, const struct sql_value record[3])
{
    bool waits = !groups->aggregates->has_lists && groups->aggregates->count <= GROUPS_VALUES;
    return waits ? add_later(groups, frame) : add_with_lists(groups, frame, record);
}

/* Merge `other`, a group of `from`, into `group`, which has the same key. */
static bool merge_group(struct sql_groups *groups, struct sql_group *group,
    const struct sql_groups *from, struct sql_group *other)
{
    const struct sql_aggregates *aggregates = groups->aggregates;
    int64_t *counts = group_value(&groups->table, group);
    const int64_t *other_counts = group_value(&from->table, other);
    for (size_t i = 0; i < aggregates->count && groups->counts; i++)
        counts[i] += other_counts[i];
    if (!groups->counts)
        sql_cells_merge(aggregates, cells_of(groups, group), cells_of(from, other));
    for (size_t i = 0; i < aggregates->count && aggregates->has_lists; i++) {
        struct sql_entries entries = sql_entries_in(&lists_of(from, other)[i].entries);
        for (struct bytes entry; sql_next_entry(&entries, &entry);) {
            if (!add_entry(groups, &aggregates->items[i], &lists_of(groups, group)[i], entry))
                return false;
        }
    }
    return true;
}

bool sql_groups_merge(struct sql_groups *groups, const struct sql_groups *from)
{
    struct group_cursor cursor = { 0 };
    struct sql_group *others[GROUPS_PENDING];
    uint32_t hashes[GROUPS_PENDING];
    size_t count;
    do { /* prefetch the groups of several keys at once */
        for (count = 0; count < GROUPS_PENDING; count++) {
            if (!(others[count] = group_table_next(&from->table, &cursor)))
                break;
            hashes[count] = group_table_hash(bytes_of(others[count]->key, others[count]->key_len));
            group_table_load_slot(&groups->table, hashes[count]);
        }
        for (size_t i = 0; i < count; i++)
            group_table_load_group(&groups->table, hashes[i]);
        for (size_t i = 0; i < count; i++) {
            struct bytes key = bytes_of(others[i]->key, others[i]->key_len);
            struct sql_group *group = group_table_find(&groups->table, key, hashes[i]);
            if (!group || !merge_group(groups, group, from, others[i]))
                return false;
        }
    } while (count == GROUPS_PENDING);
    return true;
}

struct sql_entries sql_group_state(const struct sql_groups *groups, struct sql_group *group,
    size_t index, struct sql_cell *ret_cell)
{
    const struct sql_aggregate *aggregate = &groups->aggregates->items[index];
    const int64_t *counts = group_value(&groups->table, group);
    *ret_cell = groups->counts ? (struct sql_cell){ .count = counts[index] }
                               : cells_of(groups, group)[index];
    if (aggregate->list == LIST_NONE)
        return (struct sql_entries){ NULL, NULL };
    return sql_list_entries(aggregate, &lists_of(groups, group)[index]);
}

void sql_group_values(const struct sql_groups *groups, struct sql_group *group,
    struct sql_frame *frame, struct sql_value *ret)
{
    for (size_t i = 0; i < groups->aggregates->count; i++) {
        struct sql_cell cell;
        struct sql_entries entries = sql_group_state(groups, group, i, &cell);
        ret[i] = sql_aggregate_value(&groups->aggregates->items[i], &cell, entries, frame);
    }
}
