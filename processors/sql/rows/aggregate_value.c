/* aggregate_value.c - computes the value of an aggregate from its cell or its list. See
 * aggregate.h; aggregate_list.c describes the entries. */
#include <math.h>
#include <stdlib.h>

#include "processors/sql/language/decimal.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/rows/aggregate.h"
#include "processors/sql/rows/moments.h"
#include "processors/sql/rows/writer.h"

enum { FRACTION_SCALE = 18 };

/* ---- cells ----------------------------------------------------------------------------------- */

static double real_sum(const struct sql_aggregate *aggregate, const struct sql_cell *cell)
{
    if (!aggregate->counts_infinities || !cell->excess)
        return cell->high + cell->low;
    bool positive = cell->excess % SQL_MINUS_INFINITY, negative = cell->excess / SQL_MINUS_INFINITY;
    return (positive ? (double)INFINITY : 0) - (negative ? (double)INFINITY : 0);
}

/* Return the mean of DECIMALs or BIGINTs. */
static double exact_mean(const struct sql_cell *cell, int scale)
{
    long double sum = (long double)cell->sum + ldexpl((long double)cell->excess, 128);
    return (double)(sum / ((long double)cell->count * (long double)sql_powers_of_ten[scale]));
}

static struct sql_value sum_value(
    const struct sql_aggregate *aggregate, const struct sql_cell *cell, struct sql_frame *frame)
{
    struct sql_type type = aggregate->expr->type;
    bool mean = aggregate->expr->aggregate == AGGREGATE_AVG;
    if (aggregate->real)
        return value_double(real_sum(aggregate, cell) / (mean ? (double)cell->count : 1));
    if (mean)
        return value_double(exact_mean(cell, aggregate->expr->args[0]->type.scale));
    if (sql_is_wide(type) && !cell->excess && sql_decimal_fits(cell->sum, type.precision))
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

/* ---- the values of a list -------------------------------------------------------------------- */

struct item {
    struct bytes entry;
    uint64_t rank; /* orders the items of different partitions */
};

/* The entries of a list, in the scratch memory. */
struct items {
    const struct sql_aggregate *aggregate;
    struct sql_frame *frame;
    struct item *of;
    size_t count;
};

static int compare_items(const void *a, const void *b)
{
    const struct item *x = a, *y = b;
    if (x->rank != y->rank)
        return x->rank < y->rank ? -1 : 1;
    return (x->entry.data > y->entry.data) - (x->entry.data < y->entry.data);
}

/* Interleave the partitions by the times of their records, and keep the order within each. */
static void interleave(struct items *items)
{
    const size_t time_at = 2 * SQL_NUMBER_SIZE + 1;
    bool several = false;
    for (size_t i = 0; i < items->count; i++) {
        struct item *item = &items->of[i];
        if (item->entry.len < time_at + 8)
            return;
        uint64_t time = be_get64(item->entry.data + time_at);
        item->rank = items->aggregate->list == LIST_GREATEST ? ~time : time;
        if (i && memcmp(item[-1].entry.data, item->entry.data, SQL_NUMBER_SIZE) != 0)
            several = true;
        else if (i && item[-1].rank > item->rank)
            item->rank = item[-1].rank;
    }
    if (several)
        qsort(items->of, items->count, sizeof(*items->of), compare_items);
}

static struct items items_of(
    const struct sql_aggregate *aggregate, struct sql_entries list, struct sql_frame *frame)
{
    struct items items = { .aggregate = aggregate, .frame = frame };
    struct bytes entry;
    for (struct sql_entries rest = list; sql_next_entry(&rest, &entry);)
        items.count++;
    items.of = sql_scratch_alloc(&frame->scratch, (items.count + 1) * sizeof(*items.of));
    for (size_t i = 0; sql_next_entry(&list, &entry); i++)
        items.of[i] = (struct item){ entry, 0 };
    if (aggregate->position == POSITION_OFFSET)
        interleave(&items);
    if (items.count > aggregate->limit)
        items.count = aggregate->limit;
    return items;
}

static struct sql_value value_at(const struct items *items, size_t index)
{
    const struct sql_aggregate *aggregate = items->aggregate;
    struct bytes entry = items->of[index].entry;
    size_t after = aggregate->packed ? 4 : aggregate->list == LIST_COUNTED ? 8 : 0;
    size_t end = entry.len > after ? entry.len - after : 0;
    size_t start = aggregate->position ? 3 * SQL_NUMBER_SIZE : 0;
    struct sql_value value;
    if (aggregate->packed && end)
        start = end - be_get32(entry.data + end);
    if (start < end && sql_read_sortable(bytes_of(entry.data + start, end - start),
                           &items->frame->scratch, &value, 1))
        return value;
    return sql_row_fails(items->frame, "the state of an aggregate is damaged");
}

/* Return how many rows have the value of an item. */
static uint64_t count_at(const struct items *items, size_t index)
{
    struct bytes entry = items->of[index].entry;
    return items->aggregate->list == LIST_COUNTED && entry.len > 8 ? be_get64(bytes_end(entry) - 8)
                                                                   : 1;
}

static struct sql_value array_value(const struct items *items)
{
    const struct sql_expr *expr = items->aggregate->expr;
    struct sql_builder array = sql_build(&items->frame->scratch, expr->type);
    bool reverses = expr->aggregate == AGGREGATE_LAST; /* the newest value comes last */
    if (!items->count && items->aggregate->empty_is_null)
        return value_null();
    for (size_t i = 0; i < items->count; i++)
        sql_build_element(&array, value_at(items, reverses ? items->count - 1 - i : i));
    return sql_build_result(&array, items->frame);
}

static struct sql_value joined_value(const struct items *items)
{
    const struct sql_expr *expr = items->aggregate->expr;
    struct bytes separator = expr->arg_count - expr->order_count > 1
                                 ? value_bytes(expr->args[1]->constant)
                                 : bytes_text(",");
    struct out text = { 0 };
    for (size_t i = 0; i < items->count && text.len <= SQL_TEXT_VALUE_MAX; i++) {
        struct sql_value value = value_at(items, i);
        if (i)
            out_bytes(&text, separator.data, separator.len);
        out_bytes(&text, value.p, value.n);
    }
    struct sql_value result = sql_text_result(items->frame, bytes_of(text.data, text.len));
    out_done(&text);
    return result;
}

static struct sql_value histogram_value(const struct items *items)
{
    struct sql_builder map = sql_build(&items->frame->scratch, items->aggregate->expr->type);
    for (size_t i = 0; i < items->count; i++)
        sql_build_entry(
            &map, value_bytes(value_at(items, i)), value_int((int64_t)count_at(items, i)));
    return sql_build_result(&map, items->frame);
}

static bool is_descending(const struct sql_expr *expr)
{
    return expr->order_count && expr->order[0].descending;
}

/* Return the most frequent value; of several, the first in the order of the call. */
static struct sql_value mode_value(const struct items *items)
{
    size_t best = 0;
    for (size_t i = 1; i < items->count; i++) {
        if (count_at(items, i) + is_descending(items->aggregate->expr) > count_at(items, best))
            best = i;
    }
    return value_at(items, best);
}

/* ---- percentiles ----------------------------------------------------------------------------- */

/* Return the value of the row with this index, from 0 on, in the order of the call. */
static struct sql_value value_of_row(const struct items *items, uint64_t rows, uint64_t row)
{
    size_t i = 0;
    if (is_descending(items->aggregate->expr))
        row = rows - 1 - row;
    for (; i + 1 < items->count && row >= count_at(items, i); i++)
        row -= count_at(items, i);
    return value_at(items, i);
}

/* Return the value that is this part of the way from a to b. */
static struct sql_value interpolate(
    struct sql_value a, struct sql_value b, long double part, struct sql_type type)
{
    if (value_is_null(a) || value_is_null(b))
        return value_null();
    if (type.kind == SQL_DOUBLE) {
        if (part == 0 || !isfinite(a.d) || !isfinite(b.d))
            return part == 0 ? a : value_double(a.d + b.d);
        return value_double(
            (double)((long double)a.d + part * ((long double)b.d - (long double)a.d)));
    }
    long double from = (long double)sql_decimal_get(a);
    long double result = from + part * ((long double)sql_decimal_get(b) - from);
    if (!sql_is_number(type))
        return value_int(llroundl(result));
    return value_double((double)(result / (long double)sql_powers_of_ten[type.scale]));
}

/* Compute one percentile. The position is computed in decimal, because 0.1 * 30 must be 3. */
static struct sql_value percentile(const struct items *items, double fraction)
{
    const struct sql_expr *expr = items->aggregate->expr;
    const sql_wide one = sql_powers_of_ten[FRACTION_SCALE];
    sql_wide share;
    uint64_t rows = 0;
    for (size_t i = 0; i < items->count; i++)
        rows += count_at(items, i);
    CHECK(sql_decimal_from_double(fraction, FRACTION_SCALE, ROUND_HALF_AWAY, &share));
    if (expr->aggregate == AGGREGATE_PERCENTILE_DISC)
        return value_of_row(items, rows, share ? (uint64_t)((share * rows - 1) / one) : 0);
    sql_wide position = share * (rows - 1), rest = position % one;
    uint64_t row = (uint64_t)(position / one);
    return interpolate(value_of_row(items, rows, row), value_of_row(items, rows, row + (rest != 0)),
        (long double)rest / (long double)one, expr->args[0]->type);
}

static struct sql_value percentile_value(const struct items *items)
{
    const struct sql_expr *expr = items->aggregate->expr;
    if (expr->arg_count - expr->order_count == 1)
        return percentile(items, 0.5);
    const struct sql_expr *fractions = expr->args[1];
    if (fractions->type.kind != SQL_ARRAY)
        return percentile(items, fractions->constant.d);
    struct sql_builder array = sql_build(&items->frame->scratch, expr->type);
    for (size_t i = 0; i < fractions->arg_count; i++)
        sql_build_element(&array, percentile(items, fractions->args[i]->constant.d));
    return sql_build_result(&array, items->frame);
}

/* ---- all aggregates -------------------------------------------------------------------------- */

/* Compute an aggregate that adds up its entries. */
static struct sql_value total_value(
    const struct sql_aggregate *aggregate, struct sql_entries list, struct sql_frame *frame)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)aggregate->expr->aggregate;
    struct sql_moments moments = { 0 };
    struct sql_cell cell = { 0 };
    for (struct bytes entry; sql_next_entry(&list, &entry);) {
        struct sql_value value;
        if (kind >= AGGREGATE_VAR_SAMP)
            sql_moments_add(&moments, entry);
        else if (sql_read_sortable(entry, &frame->scratch, &value, 1))
            sql_cell_add(aggregate, &cell, value);
    }
    return kind >= AGGREGATE_VAR_SAMP ? sql_moments_value(&moments, kind)
                                      : cell_value(aggregate, &cell, frame);
}

struct sql_value sql_aggregate_value(const struct sql_aggregate *aggregate,
    const struct sql_cell *cell, struct sql_entries list, struct sql_frame *frame)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)aggregate->expr->aggregate;
    if (aggregate->list == LIST_NONE)
        return cell_value(aggregate, cell, frame);
    if (kind <= AGGREGATE_AVG || kind >= AGGREGATE_VAR_SAMP)
        return total_value(aggregate, list, frame);
    struct items items = items_of(aggregate, list, frame);
    if (aggregate->is_array)
        return array_value(&items);
    if (kind == AGGREGATE_HISTOGRAM)
        return histogram_value(&items);
    if (!items.count)
        return value_null();
    if (kind == AGGREGATE_STRING_AGG)
        return joined_value(&items);
    if (kind == AGGREGATE_MODE)
        return mode_value(&items);
    return kind >= AGGREGATE_PERCENTILE_CONT ? percentile_value(&items) : value_at(&items, 0);
}
