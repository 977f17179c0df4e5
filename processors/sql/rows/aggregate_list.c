/*
 * aggregate_list.c - makes the entries of the lists of aggregates, and orders them. See
 * aggregate.h.
 *
 * An entry is, with sortable values:
 *     packed:       sort keys | position | value | u32 length of the value
 *     LIST_COUNTED: value | u64 count
 *     otherwise:    position | one or two values
 * The position has three values from the record, or none. In a packed entry it also has a u64 from
 * the frame, which orders the rows of one record.
 *
 * The argument of a packed entry is u32 length of the sort keys | the entry without the record.
 */
#include <stdlib.h>

#include "processors/sql/rows/aggregate.h"
#include "processors/sql/rows/moments.h"
#include "processors/sql/rows/writer.h"
#include "protocol/base/mem.h"

/* ---- entries --------------------------------------------------------------------------------- */

/* Move the contents of a buffer to the scratch memory. */
static struct sql_value take_buffer(struct sql_frame *frame, struct out *buffer)
{
    char *copy = sql_scratch_alloc(&frame->scratch, buffer->len);
    struct sql_value value = value_text(memcpy(copy, buffer->data, buffer->len), buffer->len);
    out_done(buffer);
    return value;
}

static struct sql_value pair_argument(const struct sql_expr *expr, struct sql_frame *frame)
{
    const struct sql_value pair[2] = { sql_run(expr->args[0], frame),
        sql_run(expr->args[1], frame) };
    if (value_is_null(pair[0]) || value_is_null(pair[1]))
        return value_null();
    struct out out = { 0 };
    sql_write_sortable(&out, pair, 2);
    return take_buffer(frame, &out);
}

struct sql_value sql_composed_argument(
    const struct sql_aggregate *aggregate, struct sql_frame *frame)
{
    if (aggregate->pairs)
        return pair_argument(aggregate->expr, frame);
    size_t keys = aggregate->order_count;
    struct sql_value *values = sql_scratch_alloc(&frame->scratch, (keys + 1) * sizeof(*values));
    values[keys] = sql_run(aggregate->expr->args[0], frame);
    for (size_t i = 0; i < keys; i++)
        values[i] = sql_run(aggregate->order[i].expr, frame);
    if ((value_is_null(values[keys]) && !aggregate->keeps_nulls) ||
        (aggregate->needs_key && value_is_null(values[0])))
        return value_null();
    struct out out = { 0 };
    (void)out_add(&out, 4);
    for (size_t i = 0; i < keys; i++)
        sql_write_order(&out, &aggregate->order[i], values[i]);
    le_put32(out.data, (uint32_t)out.len - 4);
    if (aggregate->position)
        be_put64(out_add(&out, 8), frame->sequence++);
    size_t start = out.len;
    sql_write_sortable(&out, &values[keys], 1);
    uint32_t len = (uint32_t)(out.len - start);
    be_put32(out_add(&out, 4), len);
    return take_buffer(frame, &out);
}

bool sql_list_entry(const struct sql_aggregate *aggregate, struct sql_frame *frame,
    const struct sql_value record[3], struct out *entry)
{
    return sql_value_entry(aggregate, sql_aggregate_argument(aggregate, frame), record, entry);
}

bool sql_value_entry(const struct sql_aggregate *aggregate, struct sql_value value,
    const struct sql_value record[3], struct out *entry)
{
    if (value.tag == VALUE_NULL)
        return false;
    size_t keys = aggregate->packed ? le_get32(value.p) : 0;
    if (aggregate->packed)
        out_bytes(entry, value.p + 4, keys);
    if (aggregate->position == POSITION_TIME) {
        sql_write_sortable(entry, record, 3);
    } else if (aggregate->position == POSITION_OFFSET) {
        sql_write_sortable(entry, record + 1, 2);
        sql_write_sortable(entry, record, 1);
    }
    if (aggregate->packed)
        out_bytes(entry, value.p + 4 + keys, value.n - 4 - keys);
    else if (aggregate->pairs)
        out_bytes(entry, value.p, value.n);
    else
        sql_write_sortable(entry, &value, 1);
    if (aggregate->list == LIST_COUNTED)
        be_put64(out_add(entry, 8), 1);
    return true;
}

void sql_put_entry(struct out *out, struct bytes entry)
{
    le_put32(out_add(out, 4), (uint32_t)entry.len);
    out_bytes(out, entry.data, entry.len);
}

bool sql_next_entry(struct sql_entries *entries, struct bytes *ret)
{
    if (entries->end - entries->at < 4 ||
        le_get32(entries->at) > (size_t)(entries->end - entries->at) - 4)
        return false;
    *ret = bytes_of(entries->at + 4, le_get32(entries->at));
    entries->at += 4 + ret->len;
    return true;
}

/* ---- order ----------------------------------------------------------------------------------- */

/* Takes entries in the order of their list, and appends those that the aggregate needs. */
struct keeper {
    const struct sql_aggregate *aggregate;
    struct out *to;
    struct bytes last;
    size_t count; /* of kept entries; by offset, of those from the partition of `last` */
};

static bool begin_alike(struct bytes a, struct bytes b, size_t len)
{
    return a.data && a.len >= len && b.len >= len && memcmp(a.data, b.data, len) == 0;
}

static void keep(struct keeper *keeper, struct bytes entry)
{
    const struct sql_aggregate *aggregate = keeper->aggregate;
    struct bytes last = keeper->last;
    keeper->last = entry;
    if (aggregate->list == LIST_COUNTED && entry.len > 8 && last.len == entry.len &&
        begin_alike(last, entry, entry.len - 8)) {
        uint8_t *count = keeper->to->data + keeper->to->len - 8;
        be_put64(count, be_get64(count) + be_get64(bytes_end(entry) - 8));
        return;
    }
    if (aggregate->unique && last.data && bytes_equal(last, entry))
        return;
    if (aggregate->position == POSITION_OFFSET && !begin_alike(last, entry, SQL_NUMBER_SIZE))
        keeper->count = 0;
    if (keeper->count++ < aggregate->limit)
        sql_put_entry(keeper->to, entry);
}

/* Replace the entries of two lists by their moments, unless these need more room. */
static void summarize(struct sql_entries a, struct sql_entries b, struct out *to)
{
    struct sql_moments moments = { 0 };
    uint8_t summary[SQL_MOMENTS_SIZE];
    bool shrinks = (a.end - a.at) + (b.end - b.at) >= 4 + SQL_MOMENTS_SIZE;
    for (struct bytes entry; sql_next_entry(&a, &entry) || sql_next_entry(&b, &entry);) {
        if (shrinks)
            sql_moments_add(&moments, entry);
        else
            sql_put_entry(to, entry);
    }
    sql_moments_write(&moments, summary);
    if (shrinks)
        sql_put_entry(to, bytes_of(summary, sizeof(summary)));
}

void sql_lists_merge(const struct sql_aggregate *aggregate, struct sql_entries a,
    struct sql_entries b, struct out *to)
{
    if (aggregate->list == LIST_MOMENTS) {
        summarize(a, b, to);
        return;
    }
    struct keeper keeper = { .aggregate = aggregate, .to = to };
    struct bytes x = { NULL, 0 }, y = x;
    bool has_x = sql_next_entry(&a, &x), has_y = sql_next_entry(&b, &y);
    bool greatest = aggregate->list == LIST_GREATEST;
    while (has_x || has_y) {
        bool takes_x = has_x && (!has_y || (bytes_compare(x, y) > 0) == greatest);
        keep(&keeper, takes_x ? x : y);
        if (takes_x)
            has_x = sql_next_entry(&a, &x);
        else
            has_y = sql_next_entry(&b, &y);
    }
}

static int compare_entries(const void *a, const void *b)
{
    const struct bytes *x = a, *y = b;
    return bytes_compare(*x, *y);
}

void sql_list_order(
    const struct sql_aggregate *aggregate, struct sql_entries entries, struct out *to)
{
    if (aggregate->list == LIST_MOMENTS) {
        summarize(entries, (struct sql_entries){ entries.end, entries.end }, to);
        return;
    }
    struct keeper keeper = { .aggregate = aggregate, .to = to };
    struct bytes *all = NULL;
    size_t count = 0, capacity = 0;
    for (struct bytes entry; sql_next_entry(&entries, &entry);) {
        mem_grow(all, &capacity, count + 1);
        all[count++] = entry;
    }
    if (count)
        qsort(all, count, sizeof(*all), compare_entries);
    for (size_t i = 0; i < count; i++)
        keep(&keeper, all[aggregate->list == LIST_GREATEST ? count - 1 - i : i]);
    mem_free(all);
}
