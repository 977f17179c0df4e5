/*
 * aggregate.c - see aggregate.h.
 *
 * An accumulator is stored as
 *     for each aggregate: a cell | for each aggregate with a list: u32 length | entries
 * and an entry as u32 length | bytes. Integers are little-endian. The length of the whole is a
 * multiple of 8.
 */
#include "processors/sql/rows/aggregate.h"

#include <math.h>

#include "processors/sql/language/decimal.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/rows/writer.h"
#include "protocol/formats/json/json.h"

struct sql_aggregates sql_aggregates_of(struct arena *arena, const struct sql_query *query)
{
    struct sql_aggregates aggregates = { .count = query->aggregate_count };
    aggregates.items = sql_new(arena, (query->aggregate_count + 1) * sizeof(*aggregates.items));
    for (size_t i = 0; i < query->aggregate_count; i++) {
        const struct sql_expr *expr = query->aggregates[i];
        struct sql_aggregate *item = &aggregates.items[i];
        enum sql_aggregate_kind kind = (enum sql_aggregate_kind)expr->aggregate;
        bool text = expr->args[0]->type.kind == SQL_VARCHAR ||
                    expr->args[0]->type.kind == SQL_BYTES || sql_is_nested(expr->args[0]->type) ||
                    sql_is_wide(expr->args[0]->type);
        *item = (struct sql_aggregate){ .expr = expr, .limit = 1 };
        item->real = expr->args[0]->type.kind == SQL_DOUBLE;
        if (kind == AGGREGATE_TOPK)
            item->limit = (size_t)expr->args[1]->constant.i;
        item->list = kind == AGGREGATE_TOPK || kind == AGGREGATE_LAST ? LIST_GREATEST
                     : kind == AGGREGATE_FIRST                        ? LIST_LEAST
                     : kind == AGGREGATE_COLLECT_SET                  ? LIST_DISTINCT
                     : kind == AGGREGATE_COLLECT_LIST                 ? LIST_ALL
                     : kind == AGGREGATE_MIN ? (text ? LIST_LEAST : LIST_NONE)
                     : kind == AGGREGATE_MAX ? (text ? LIST_GREATEST : LIST_NONE)
                                             : LIST_NONE;
        if (expr->distinct &&
            (item->list == LIST_ALL ||
                (item->list == LIST_NONE && kind != AGGREGATE_MIN && kind != AGGREGATE_MAX)))
            item->list = LIST_DISTINCT;
        aggregates.has_lists |= item->list != LIST_NONE ||
                                (sql_is_wide(expr->args[0]->type) && kind != AGGREGATE_COUNT);
    }
    return aggregates;
}

/* ---- cells ----------------------------------------------------------------------------------- */

/* Add a number to a sum, with compensation for the rounding error. */
static void add_real(struct sql_cell *cell, double high, double low)
{
    double sum = cell->high + high, part = sum - cell->high;
    double lost = (cell->high - (sum - part)) + (high - part);
    if (!isfinite(sum)) {
        cell->high = sum;
        return;
    }
    lost += cell->low + low;
    cell->high = sum + lost;
    cell->low = lost - (cell->high - sum);
}

/* Add a number to an exact sum, and count how often the sum wraps around. */
static void add_wide(struct sql_cell *cell, sql_wide number)
{
    if (__builtin_add_overflow(cell->sum, number, &cell->sum))
        cell->wraps += number < 0 ? -1 : 1;
}

void sql_cell_add(
    const struct sql_aggregate *aggregate, struct sql_cell *cell, struct sql_value value)
{
    bool first = !cell->count++;
    switch ((enum sql_aggregate_kind)aggregate->expr->aggregate) {
    case AGGREGATE_SUM:
    case AGGREGATE_AVG:
        if (aggregate->real)
            add_real(cell, value.d, 0);
        else if (value.tag == VALUE_INT)
            cell->sum += value.i;
        else
            add_wide(cell, sql_decimal_get(value));
        break;
    case AGGREGATE_MIN:
    case AGGREGATE_MAX: {
        struct sql_value best = aggregate->real ? value_double(cell->d) : value_int(cell->i);
        int order = first ? 0 : value_compare(value, best);
        bool better = aggregate->expr->aggregate == AGGREGATE_MIN ? order < 0 : order > 0;
        if (first || better)
            cell->i = value.i; /* also copies the bits of a DOUBLE */
        break;
    }
    case AGGREGATE_NONE:
    case AGGREGATE_COUNT:
    case AGGREGATE_TOPK:
    case AGGREGATE_COLLECT_LIST:
    case AGGREGATE_COLLECT_SET:
    case AGGREGATE_FIRST:
    case AGGREGATE_LAST:
    default: break;
    }
}

/* Add the row of the frame to the cells. Lists are not changed: see sql_list_entry. */
static void add_to_cells(
    const struct sql_aggregates *aggregates, struct sql_cell *cells, struct sql_frame *frame)
{
    for (size_t i = 0; i < aggregates->count; i++) {
        const struct sql_aggregate *aggregate = &aggregates->items[i];
        if (aggregate->list != LIST_NONE)
            continue;
        struct sql_value value = sql_aggregate_argument(aggregate, frame);
        if (value.tag != VALUE_NULL)
            sql_cell_add(aggregate, &cells[i], value);
    }
}

void sql_cells_merge(
    const struct sql_aggregates *aggregates, struct sql_cell *to, const struct sql_cell *from)
{
    for (size_t i = 0; i < aggregates->count; i++) {
        const struct sql_aggregate *aggregate = &aggregates->items[i];
        enum sql_aggregate_kind kind = (enum sql_aggregate_kind)aggregate->expr->aggregate;
        if (aggregate->list != LIST_NONE || !from[i].count)
            continue;
        if (kind == AGGREGATE_MIN || kind == AGGREGATE_MAX) {
            int64_t count = to[i].count + from[i].count;
            sql_cell_add(aggregate, &to[i],
                aggregate->real ? value_double(from[i].d) : value_int(from[i].i));
            to[i].count = count;
            continue;
        }
        to[i].count += from[i].count;
        if (kind != AGGREGATE_COUNT && aggregate->real)
            add_real(&to[i], from[i].high, from[i].low);
        else if (kind != AGGREGATE_COUNT)
            add_wide(&to[i], from[i].sum);
        to[i].wraps += from[i].wraps;
    }
}

/* ---- lists ----------------------------------------------------------------------------------- */

bool sql_list_entry(const struct sql_aggregate *aggregate, struct sql_frame *frame,
    const struct sql_value record[3], struct out *entry)
{
    return sql_value_entry(aggregate, sql_aggregate_argument(aggregate, frame), record, entry);
}

bool sql_value_entry(const struct sql_aggregate *aggregate, struct sql_value value,
    const struct sql_value record[3], struct out *entry)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)aggregate->expr->aggregate;
    if (value.tag == VALUE_NULL)
        return false;
    if (kind == AGGREGATE_FIRST || kind == AGGREGATE_LAST)
        sql_write_sortable(entry, record, 3);
    sql_write_sortable(entry, &value, 1);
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

/* Append the entries of two ordered lists in their order. */
static void merge_lists(const struct sql_aggregate *aggregate, struct sql_entries a,
    struct sql_entries b, struct out *to)
{
    struct bytes x, y, last = { NULL, 0 };
    bool has_x = sql_next_entry(&a, &x), has_y = sql_next_entry(&b, &y);
    bool greatest = aggregate->list == LIST_GREATEST;
    size_t count = 0,
           limit = greatest || aggregate->list == LIST_LEAST ? aggregate->limit : SIZE_MAX;
    while ((has_x || has_y) && count < limit) {
        int order = !has_x ? 1 : !has_y ? -1 : bytes_compare(x, y);
        order = greatest && has_x && has_y ? -order : order;
        struct bytes *next = order <= 0 ? &x : &y;
        if (aggregate->list != LIST_DISTINCT || !last.data || !bytes_equal(*next, last)) {
            sql_put_entry(to, *next);
            count++;
        }
        last = *next;
        if (next == &x)
            has_x = sql_next_entry(&a, &x);
        else
            has_y = sql_next_entry(&b, &y);
    }
}

/* ---- accumulators ---------------------------------------------------------------------------- */

static void pad(struct out *out, size_t from)
{
    while ((out->len - from) % 8)
        *out_add(out, 1) = 0;
}

void sql_accumulate(const struct sql_aggregates *aggregates, struct sql_frame *frame,
    const struct sql_value record[3], struct out *accumulator)
{
    size_t from = accumulator->len, size = aggregates->count * sizeof(struct sql_cell);
    struct sql_cell cells[16] = { 0 }, *all = cells;
    if (aggregates->count > ARRAY_COUNT(cells)) {
        all = sql_scratch_alloc(&frame->scratch, size);
        memset(all, 0, size);
    }
    add_to_cells(aggregates, all, frame);
    out_bytes(accumulator, all, size);
    for (size_t i = 0; i < aggregates->count; i++) {
        if (aggregates->items[i].list == LIST_NONE)
            continue;
        size_t at = accumulator->len;
        memset(out_add(accumulator, 8), 0, 8);
        if (sql_list_entry(&aggregates->items[i], frame, record, accumulator)) {
            le_put32(accumulator->data + at, (uint32_t)(accumulator->len - at - 4));
            le_put32(accumulator->data + at + 4, (uint32_t)(accumulator->len - at - 8));
        } else {
            accumulator->len -= 4;
        }
    }
    pad(accumulator, from);
}

/* Return the next list of an accumulator. */
static struct sql_entries next_list(struct sql_entries *lists)
{
    struct bytes list = { NULL, 0 };
    if (!sql_next_entry(lists, &list))
        lists->at = lists->end;
    return (struct sql_entries){ list.data, bytes_end(list) };
}

static struct sql_entries lists_of(
    const struct sql_aggregates *aggregates, struct bytes accumulator)
{
    return (struct sql_entries){ accumulator.data + aggregates->count * sizeof(struct sql_cell),
        bytes_end(accumulator) };
}

size_t sql_accumulators_merge(
    const struct sql_aggregates *aggregates, void *to, size_t len, struct bytes other)
{
    size_t size = aggregates->count * sizeof(struct sql_cell);
    if (len < size || other.len < size)
        return 0;
    struct sql_cell cells[2][16];
    for (size_t i = 0; i < aggregates->count;
         i += 16) { /* copy the cells, because the memory may not be aligned */
        size_t some = aggregates->count - i < 16 ? aggregates->count - i : 16;
        const struct sql_aggregates part = { aggregates->items + i, some, false };
        memcpy(cells[0], (char *)to + i * sizeof(struct sql_cell), some * sizeof(struct sql_cell));
        memcpy(cells[1], other.data + i * sizeof(struct sql_cell), some * sizeof(struct sql_cell));
        sql_cells_merge(&part, cells[0], cells[1]);
        memcpy((char *)to + i * sizeof(struct sql_cell), cells[0], some * sizeof(struct sql_cell));
    }
    if (!aggregates->has_lists)
        return len;
    struct sql_entries a = lists_of(aggregates, bytes_of(to, len)), b = lists_of(aggregates, other);
    struct out merged = { 0 };
    for (size_t i = 0; i < aggregates->count; i++) {
        if (aggregates->items[i].list == LIST_NONE)
            continue;
        size_t at = merged.len;
        (void)out_add(&merged, 4);
        merge_lists(&aggregates->items[i], next_list(&a), next_list(&b), &merged);
        le_put32(merged.data + at, (uint32_t)(merged.len - at - 4));
    }
    if (!merged.data)
        return len;
    pad(&merged, 0);
    memcpy((char *)to + size, merged.data, merged.len);
    len = size + merged.len;
    out_done(&merged);
    return len;
}

/* ---- values ---------------------------------------------------------------------------------- */

static struct sql_value sum_value(
    const struct sql_aggregate *aggregate, const struct sql_cell *cell, struct sql_frame *frame)
{
    if (aggregate->expr->aggregate == AGGREGATE_AVG)
        return value_double((cell->high + cell->low) / (double)cell->count);
    if (aggregate->real)
        return value_double(cell->high + cell->low);
    struct sql_type type = aggregate->expr->type;
    if (sql_is_wide(type) && !cell->wraps && sql_decimal_fits(cell->sum, type.precision))
        return sql_decimal_value(&frame->scratch, cell->sum, type);
    if (sql_is_wide(type) || cell->sum > INT64_MAX || cell->sum < INT64_MIN)
        return sql_row_fails(frame, "SUM is too large for its type");
    return value_int((int64_t)cell->sum);
}

static struct sql_value cell_value(
    const struct sql_aggregate *aggregate, const struct sql_cell *cell, struct sql_frame *frame)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)aggregate->expr->aggregate;
    if (kind == AGGREGATE_COUNT)
        return value_int(cell->count);
    if (!cell->count)
        return value_null();
    if (kind == AGGREGATE_MIN || kind == AGGREGATE_MAX)
        return aggregate->real ? value_double(cell->d) : value_int(cell->i);
    return sum_value(aggregate, cell, frame);
}

/* Read the value of an entry. */
static bool entry_value(const struct sql_aggregate *aggregate, struct bytes entry,
    struct sql_frame *frame, struct sql_value *ret)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)aggregate->expr->aggregate;
    struct sql_value values[4];
    size_t count = kind == AGGREGATE_FIRST || kind == AGGREGATE_LAST ? 4 : 1;
    bool valid = sql_read_sortable(entry, &frame->scratch, values, count);
    *ret = values[count - 1];
    return valid;
}

struct sql_value sql_aggregate_value(const struct sql_aggregate *aggregate,
    const struct sql_cell *cell, struct sql_entries list, struct sql_frame *frame)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)aggregate->expr->aggregate;
    struct sql_cell distinct = { 0 };
    struct sql_value value = value_null();
    struct bytes entry;
    struct out json = { 0 };
    if (aggregate->list == LIST_NONE)
        return cell_value(aggregate, cell, frame);
    bool is_array =
        kind == AGGREGATE_TOPK || kind == AGGREGATE_COLLECT_LIST || kind == AGGREGATE_COLLECT_SET;
    bool numbers = aggregate->list == LIST_DISTINCT && !is_array;
    out_text(&json, "[");
    while (sql_next_entry(&list, &entry) && entry_value(aggregate, entry, frame, &value)) {
        if (numbers)
            sql_cell_add(aggregate, &distinct, value);
        if (is_array) {
            if (json.len > 1)
                out_text(&json, ",");
            sql_json_write(&json, value, aggregate->expr->args[0]->type);
        }
    }
    out_text(&json, "]");
    if (is_array)
        value = sql_text_result(frame, bytes_of(json.data, json.len));
    out_done(&json);
    return numbers ? cell_value(aggregate, &distinct, frame) : value;
}

void sql_accumulator_values(const struct sql_aggregates *aggregates, struct bytes accumulator,
    struct sql_frame *frame, struct sql_value *ret)
{
    struct sql_entries lists = lists_of(aggregates, accumulator);
    for (size_t i = 0; i < aggregates->count; i++) {
        struct sql_entries list = { NULL, NULL };
        struct sql_cell cell;
        memcpy(&cell, accumulator.data + i * sizeof(cell), sizeof(cell));
        if (aggregates->items[i].list != LIST_NONE)
            list = next_list(&lists);
        ret[i] = sql_aggregate_value(&aggregates->items[i], &cell, list, frame);
    }
}
