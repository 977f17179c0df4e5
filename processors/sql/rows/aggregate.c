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
#include "processors/sql/language/relation.h"

/* ---- planning -------------------------------------------------------------------------------- */

static int flags_of(const struct sql_expr *expr)
{
    return expr->function ? expr->function->variant : 0;
}

/* Return the constant argument that has this letter in the signature, or NULL. */
static const struct sql_value *constant_of(const struct sql_expr *expr, char letter)
{
    const char *found = expr->function ? strchr(expr->function->signature, letter) : NULL;
    return found ? &expr->args[found - expr->function->signature]->constant : NULL;
}

static enum sql_list_kind list_of(const struct sql_expr *expr, bool distinct)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)expr->aggregate;
    struct sql_type type = expr->args[0]->type;
    bool text = type.kind == SQL_VARCHAR || type.kind == SQL_BYTES || sql_is_nested(type) ||
                sql_is_wide(type);
    if (kind == AGGREGATE_FIRST || (kind == AGGREGATE_MIN && text))
        return LIST_LEAST;
    if (kind == AGGREGATE_LAST || kind == AGGREGATE_TOPK || (kind == AGGREGATE_MAX && text))
        return LIST_GREATEST;
    if (distinct && kind != AGGREGATE_MIN && kind != AGGREGATE_MAX)
        return LIST_DISTINCT;
    if (kind <= AGGREGATE_MAX)
        return LIST_NONE;
    if (kind <= AGGREGATE_STRING_AGG)
        return LIST_ALL;
    return kind < AGGREGATE_VAR_SAMP ? LIST_COUNTED : LIST_MOMENTS;
}

bool sql_needs_records(const struct sql_aggregate *aggregate)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)aggregate->expr->aggregate;
    return (kind == AGGREGATE_FIRST || kind == AGGREGATE_LAST) && !aggregate->order_count &&
           !(flags_of(aggregate->expr) & AGGREGATE_ANY_ROW);
}

/* Describe how COLLECT_LIST, FIRST and the like order their rows. */
static void describe_order(struct arena *arena, struct sql_aggregate *item, bool of_table)
{
    const struct sql_expr *expr = item->expr;
    const struct sql_value *ignores = constant_of(expr, 'B');
    int flags = flags_of(expr);
    item->keeps_nulls =
        ignores ? !ignores->i : flags & AGGREGATE_KEEPS_NULLS || expr->respect_nulls;
    item->keeps_nulls &= !expr->ignore_nulls;
    item->empty_is_null = flags & AGGREGATE_KEEPS_NULLS;
    item->needs_key = flags & (AGGREGATE_BY_LEAST | AGGREGATE_BY_GREATEST);
    item->order_count = item->needs_key ? 1 : expr->order_count;
    item->order = sql_new(arena, (item->order_count + 1) * sizeof(*item->order));
    for (size_t i = 0; i < expr->order_count; i++) {
        item->order[i] = expr->order[i];
        item->order[i].expr = expr->args[expr->arg_count - expr->order_count + i];
    }
    if (item->needs_key)
        item->order[0] = (struct sql_order){ .expr = expr->args[1],
            .descending = flags & AGGREGATE_BY_GREATEST };
    /* The rows of a table have no order that a continuous query could follow. */
    if (item->list != LIST_DISTINCT && (!of_table || sql_needs_records(item)))
        item->position = flags & AGGREGATE_BY_OFFSET && !item->order_count && !expr->over
                             ? POSITION_OFFSET
                             : POSITION_TIME;
    item->packed = item->position || item->order_count || item->keeps_nulls;
}

static struct sql_aggregate describe(
    struct arena *arena, const struct sql_expr *expr, const struct sql_query *query)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)expr->aggregate;
    const struct sql_value *limit = constant_of(expr, 'K');
    bool distinct = expr->distinct || flags_of(expr) & AGGREGATE_DISTINCT;
    struct sql_aggregate item = { .expr = expr,
        .list = list_of(expr, distinct),
        .limit = SIZE_MAX,
        .real = expr->args[0]->type.kind == SQL_DOUBLE,
        .pairs = kind >= AGGREGATE_COVAR_SAMP,
        .unique = distinct,
        .is_array = limit || kind == AGGREGATE_COLLECT_LIST };
    if (item.list == LIST_LEAST || item.list == LIST_GREATEST)
        item.limit = limit ? (size_t)limit->i : 1;
    if (kind < AGGREGATE_COLLECT_LIST || kind > AGGREGATE_LAST)
        return item;
    bool plain = expr->arg_count == 1 && kind != AGGREGATE_STRING_AGG && !expr->respect_nulls;
    const struct sql_relation *first = query->from ? query->from->relation : NULL;
    if (!query->dialect_7 || !plain)
        describe_order(arena, &item, first && first->kind == RELATION_TABLE);
    else if (kind >= AGGREGATE_FIRST)
        item.position = POSITION_TIME;
    return item;
}

struct sql_aggregates sql_aggregates_of(struct arena *arena, const struct sql_query *query)
{
    struct sql_aggregates aggregates = { .count = query->aggregate_count };
    aggregates.items = sql_new(arena, (query->aggregate_count + 1) * sizeof(*aggregates.items));
    for (size_t i = 0; i < query->aggregate_count; i++) {
        const struct sql_expr *expr = query->aggregates[i];
        aggregates.items[i] = describe(arena, expr, query);
        aggregates.has_lists |=
            aggregates.items[i].list != LIST_NONE ||
            (sql_is_wide(expr->args[0]->type) && expr->aggregate != AGGREGATE_COUNT);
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
        cell->excess += number < 0 ? -1 : 1;
}

static void add_to_sum(
    const struct sql_aggregate *aggregate, struct sql_cell *cell, struct sql_value value)
{
    if (value.tag == VALUE_INT)
        cell->sum += value.i;
    else if (!aggregate->real)
        add_wide(cell, sql_decimal_get(value));
    else if (aggregate->counts_infinities && !isfinite(value.d))
        cell->excess += (value.d < 0 ? 0 : 1) + (value.d > 0 ? 0 : SQL_MINUS_INFINITY);
    else
        add_real(cell, value.d, 0);
}

void sql_cell_add(
    const struct sql_aggregate *aggregate, struct sql_cell *cell, struct sql_value value)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)aggregate->expr->aggregate;
    bool first = !cell->count++;
    if (kind == AGGREGATE_SUM || kind == AGGREGATE_AVG) {
        add_to_sum(aggregate, cell, value);
    } else if (kind == AGGREGATE_MIN || kind == AGGREGATE_MAX) {
        struct sql_value best = aggregate->real ? value_double(cell->d) : value_int(cell->i);
        int order = first ? 0 : value_compare(value, best);
        if (first || (kind == AGGREGATE_MIN ? order < 0 : order > 0))
            cell->i = value.i; /* also copies the bits of a DOUBLE */
    }
}

void sql_cell_negate(const struct sql_aggregate *aggregate, struct sql_cell *cell)
{
    cell->count = -cell->count;
    cell->excess = -cell->excess;
    if (aggregate->real && aggregate->expr->aggregate != AGGREGATE_COUNT) {
        cell->high = -cell->high;
        cell->low = -cell->low;
    } else {
        cell->sum = -cell->sum;
    }
}

/* Add the row of the frame to the cells. Lists are not changed: see sql_list_entry. */
static void add_to_cells(
    const struct sql_aggregates *aggregates, struct sql_cell *cells, struct sql_frame *frame)
{
    for (size_t i = 0; i < aggregates->count; i++) {
        const struct sql_aggregate *aggregate = &aggregates->items[i];
        cells[i].count = aggregate->entry_min != 0; /* so that each row changes the accumulator */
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
        if (!from[i].count)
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
        to[i].excess += from[i].excess;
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
        if (sql_list_entry(&aggregates->items[i], frame, record, accumulator) &&
            accumulator->len - at - 8 >= aggregates->items[i].entry_min) {
            le_put32(accumulator->data + at, (uint32_t)(accumulator->len - at - 4));
            le_put32(accumulator->data + at + 4, (uint32_t)(accumulator->len - at - 8));
        } else {
            accumulator->len = at + 4;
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
        sql_lists_merge(&aggregates->items[i], next_list(&a), next_list(&b), &merged);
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

struct sql_entries sql_accumulator_list(
    const struct sql_aggregates *aggregates, struct bytes accumulator, size_t index)
{
    struct sql_entries lists = lists_of(aggregates, accumulator);
    for (size_t i = 0; i < index; i++) {
        if (aggregates->items[i].list != LIST_NONE)
            (void)next_list(&lists);
    }
    return next_list(&lists);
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
