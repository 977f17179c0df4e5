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
    /* A sum of wide DECIMALs is `sum` + excess * 2^128. With counts_infinities, each Infinity adds
     * 1 here, each -Infinity adds SQL_MINUS_INFINITY, and NaN adds both. */
    int64_t excess;
    union {
        sql_wide sum;
        struct {
            double high, low; /* a sum of DOUBLE, and its rounding error */
        };
        int64_t i;
        double d;
    };
};
#define SQL_MINUS_INFINITY (INT64_C(1) << 32)
_Static_assert(sizeof(struct sql_cell) == 32, "cells are stored");

/* What the lists of an aggregate keep. */
enum sql_list_kind {
    LIST_NONE, /* the cell has everything */
    LIST_ALL,
    LIST_DISTINCT,
    LIST_LEAST,    /* the `limit` least entries */
    LIST_GREATEST, /* the `limit` greatest entries, the greatest first */
    LIST_COUNTED,  /* each value once, with the number of its rows */
    LIST_MOMENTS,  /* see moments.h */
};

/* Which part of its record orders an entry. */
enum sql_position {
    POSITION_NONE,
    POSITION_TIME,
    POSITION_OFFSET, /* the limit applies to each partition; times order the partitions */
};

struct sql_aggregate {
    const struct sql_expr *expr;
    enum sql_list_kind list;
    enum sql_position position;
    size_t limit;            /* SIZE_MAX: none */
    struct sql_order *order; /* the sort keys of a packed entry */
    size_t order_count;
    size_t entry_min;       /* sql_accumulate leaves out shorter entries, which the caller keeps */
    bool real;              /* its values are DOUBLE */
    bool packed;            /* see aggregate_list.c */
    bool pairs;             /* an entry has the first two arguments */
    bool unique;            /* equal entries count once */
    bool keeps_nulls;       /* a row whose value is NULL counts, too */
    bool needs_key;         /* a row whose sort key is NULL does not count */
    bool is_array;          /* the result is an array of the entries */
    bool empty_is_null;     /* that array is NULL if there are none */
    bool counts_infinities; /* so that they can be retracted from a sum */
};

struct sql_aggregates {
    struct sql_aggregate *items;
    size_t count;
    bool has_lists; /* also set if a cell takes values that are in the frame's scratch memory */
};

/* Describe the aggregates of a query. The result is in the arena. */
struct sql_aggregates sql_aggregates_of(struct arena *arena, const struct sql_query *query);
/* Return whether an aggregate has no meaning without the order of the records. */
bool sql_needs_records(const struct sql_aggregate *aggregate);

/* The part of sql_aggregate_argument for aggregates that need more than one value of a row. */
struct sql_value sql_composed_argument(
    const struct sql_aggregate *aggregate, struct sql_frame *frame);
/* Compute what an aggregate needs of a row, for sql_cell_add or sql_value_entry. Returns NULL if
 * the row does not count. */
static inline struct sql_value sql_aggregate_argument(
    const struct sql_aggregate *aggregate, struct sql_frame *frame)
{
    const struct sql_expr *expr = aggregate->expr;
    if (expr->filter && !value_is_true(sql_run(expr->filter, frame)))
        return value_null();
    if (aggregate->packed || aggregate->pairs)
        return sql_composed_argument(aggregate, frame);
    return sql_run(expr->args[0], frame);
}
/* Add a value that is not NULL to a cell. */
void sql_cell_add(
    const struct sql_aggregate *aggregate, struct sql_cell *cell, struct sql_value value);
/* Turn the cell of one row into a cell that retracts this row from a count or a sum. */
void sql_cell_negate(const struct sql_aggregate *aggregate, struct sql_cell *cell);
void sql_cells_merge(
    const struct sql_aggregates *aggregates, struct sql_cell *to, const struct sql_cell *from);
/* Append the entry that the frame's row adds to an aggregate's list. Entries sort by their bytes.
 * Returns false if the row adds no entry. `record` is the record's time, partition and offset.
 * Rows with equal records keep the order in which one frame has computed their arguments. */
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
/* Sort entries, and append those that the aggregate needs. The result is not longer than they
 * are. */
void sql_list_order(
    const struct sql_aggregate *aggregate, struct sql_entries entries, struct out *to);
/* Like sql_list_order, for the entries of two lists that are in order. */
void sql_lists_merge(const struct sql_aggregate *aggregate, struct sql_entries a,
    struct sql_entries b, struct out *to);
/* Return the list of the aggregate with this index. */
struct sql_entries sql_accumulator_list(
    const struct sql_aggregates *aggregates, struct bytes accumulator, size_t index);
/* Compute the value of an aggregate from its cell, or from its ordered list if it has one. */
struct sql_value sql_aggregate_value(const struct sql_aggregate *aggregate,
    const struct sql_cell *cell, struct sql_entries list, struct sql_frame *frame);
void sql_put_entry(struct out *out, struct bytes entry);

#endif
