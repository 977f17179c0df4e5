/*
 * aggregate.h - accumulators, which hold the intermediate state of a group's aggregates.
 *
 * An accumulator has a fixed-size cell for each aggregate. Aggregates that keep several values (MIN
 * of a text, TOPK, COLLECT_LIST, anything DISTINCT) also have a list of values after the cells.
 * Accumulators can be merged in any order, and the result is the same. Sums of DOUBLE are kept with
 * twice the precision, so their order has practically no influence either.
 */
#ifndef SQL_AGGREGATE_H
#define SQL_AGGREGATE_H

#include "processors/sql/language/eval.h"

struct sql_cell {
    int64_t count; /* number of values that are not NULL */
    int64_t wraps; /* a sum of wide DECIMALs is `sum` + wraps * 2^128 */
    union {
        sql_wide sum;
        struct {
            double high, low; /* a sum of DOUBLE, and its rounding error */
        };
        int64_t i;
        double d;
    };
};
_Static_assert(sizeof(struct sql_cell) == 32, "cells are stored");

/* What the lists of an aggregate keep. */
enum sql_list_kind {
    LIST_NONE, /* the cell has everything */
    LIST_ALL,
    LIST_DISTINCT,
    LIST_LEAST,    /* the smallest value */
    LIST_GREATEST, /* the `limit` greatest values */
};

struct sql_aggregate {
    const struct sql_expr *expr;
    enum sql_list_kind list;
    size_t limit;
    bool real; /* its values are DOUBLE */
};

struct sql_aggregates {
    struct sql_aggregate *items;
    size_t count;
    bool has_lists; /* also set if a cell takes values that are in the frame's scratch memory */
};

/* Describe the aggregates of a query. The result is in the arena. */
struct sql_aggregates sql_aggregates_of(struct arena *arena, const struct sql_query *query);

/* Compute the argument of an aggregate. Returns NULL if the row does not count. */
static inline struct sql_value sql_aggregate_argument(
    const struct sql_aggregate *aggregate, struct sql_frame *frame)
{
    const struct sql_expr *expr = aggregate->expr;
    if (expr->filter && !value_is_true(sql_run(expr->filter, frame)))
        return value_null();
    return sql_run(expr->args[0], frame);
}
/* Add a value that is not NULL to a cell. */
void sql_cell_add(
    const struct sql_aggregate *aggregate, struct sql_cell *cell, struct sql_value value);
void sql_cells_merge(
    const struct sql_aggregates *aggregates, struct sql_cell *to, const struct sql_cell *from);
/* Append the entry that the frame's row adds to an aggregate's list. Entries sort by their bytes.
 * Returns false if the row adds no entry. `record` is the record's time, partition and offset. */
bool sql_list_entry(const struct sql_aggregate *aggregate, struct sql_frame *frame,
    const struct sql_value record[3], struct out *entry);
/* Like sql_list_entry, for an argument that is already computed. */
bool sql_value_entry(const struct sql_aggregate *aggregate, struct sql_value value,
    const struct sql_value record[3], struct out *entry);

/* Append the accumulator of one row. */
void sql_accumulate(const struct sql_aggregates *aggregates, struct sql_frame *frame,
    const struct sql_value record[3], struct out *accumulator);
/* Merge `other` into the accumulator at `to`, which must have room for both. Returns the new
 * length, or 0 if either accumulator is damaged. */
size_t sql_accumulators_merge(
    const struct sql_aggregates *aggregates, void *to, size_t len, struct bytes other);
/* Compute the values of the aggregates. */
void sql_accumulator_values(const struct sql_aggregates *aggregates, struct bytes accumulator,
    struct sql_frame *frame, struct sql_value *ret);

/* An iterator over the entries of a list in an accumulator. */
struct sql_entries {
    const uint8_t *at, *end;
};
static inline struct sql_entries sql_entries_in(const struct out *list)
{
    return (struct sql_entries){ list->data, bytes_end(bytes_of(list->data, list->len)) };
}
bool sql_next_entry(struct sql_entries *entries, struct bytes *ret);
/* Compute the value of an aggregate from its cell, or from its list if it has one. */
struct sql_value sql_aggregate_value(const struct sql_aggregate *aggregate,
    const struct sql_cell *cell, struct sql_entries list, struct sql_frame *frame);
void sql_put_entry(struct out *out, struct bytes entry);

#endif
