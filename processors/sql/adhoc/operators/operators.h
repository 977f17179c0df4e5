/*
 * operators.h - makes the operators of a plan. See executor.h.
 *
 * The expressions that they get can be computed as they are: see plan_expr in plan.h.
 */
#ifndef SQL_OPERATORS_H
#define SQL_OPERATORS_H

#include "processors/sql/adhoc/operators/row.h"
#include "processors/sql/adhoc/operators/store.h"
#include "processors/sql/adhoc/rows.h"

/* ---- the rows of one relation: read.c, time_windows.c, history.c------------------------------ */

/* Make one row without columns. */
struct sql_op *op_single(struct executor *executor);
/* Read a topic, a file or a list. Its `values` are sql_rows.version. */
struct sql_op *op_read(
    struct executor *executor, const struct sql_from *from, const struct sql_needed *needed);
struct sql_op *op_unnest(
    struct executor *executor, const struct sql_from *from, const struct sql_expr *array);
/* Make the result of a query the rows of a relation. */
struct sql_op *op_derived(struct sql_op *query, const struct sql_from *from);
struct sql_op *op_filter(struct sql_op *input, struct exprs conditions);
/* Add the columns of TUMBLE or HOP to the rows of a subquery. */
struct sql_op *op_fixed_windows(
    struct sql_op *input, const struct sql_from *from, const struct sql_expr *time);
/* Add the columns of SESSION. Rows with other `keys` are in other sessions. `used` says
 * which columns are needed. */
struct sql_op *op_sessions(struct sql_op *input, const struct sql_from *from, const bool *used,
    const struct sql_expr *time, struct exprs keys);

/* The columns after all others: from when to when a row was valid, inclusive. */
enum { HISTORY_FIRST, HISTORY_LAST, HISTORY_COLUMNS };
/* Return all rows that a table has had. `used` says which columns are needed, and is set for the
 * added ones. */
struct sql_op *op_history(struct sql_op *read, const struct sql_from *from, const bool *used);

/* ---- joins: join.c --------------------------------------------------------------------------- */

/* A comparison between the right row of a join, which is stored, and what the left row seeks. */
struct join_term {
    const struct sql_expr *stored, *sought; /* NULL: there is no such term */
    bool strict;                            /* < or >, not <= or >= */
    bool nulls_match;                       /* IS NOT DISTINCT FROM, not = */
};

/* One way to find the right rows of a left row. */
struct join_lookup {
    struct exprs left, right; /* conditions on one side: without them, a row has no partner */
    struct join_term *equal;
    size_t equal_count;
    struct join_term low, high; /* stored >= sought, and stored <= sought, of one expression */
    /* With `high` alone: stored >= sought for another expression, as for the end of an interval
     * whose start is in `high`. */
    struct join_term reach;
    bool descending; /* the rows of the range come from `high` down to `low`; not with `reach` */
    struct exprs operand; /* the operand of OR for which this lookup finds the rows; or none */
};

struct join_plan {
    struct sql_op *left, *right;
    struct row_slots left_slots, right_slots;
    bool keeps_left, keeps_right; /* rows without a partner are in the result */
    struct join_lookup *lookups;  /* none: `right` is opened again for each left row */
    size_t lookup_count;
    struct exprs conditions; /* for the pairs that the lookups find */
    struct exprs outer;      /* columns of outer queries on which the right rows depend */
    bool repeated;           /* the join can be opened again */
};
enum { JOIN_LOOKUPS_MAX = 32 };
struct sql_op *op_join(const struct join_plan *plan);

/* ---- groups and window functions: group.c, over.c -------------------------------------------- */

/* Compute the groups and aggregates of `query`, in the order of their keys. `records` has, for each
 * aggregate, the relation whose records order its values; NULL: the order of the input. */
struct sql_op *op_group(
    struct sql_op *input, const struct sql_query *query, const struct sql_from *const *records);

/* Calls of window functions that have the same PARTITION BY and ORDER BY. */
struct over_plan {
    const struct sql_over *over;
    struct exprs calls;
    const struct sql_value *results; /* the operator points it at the values of the calls */
};
/* Compute window functions. `slots` are the rows of the input that later expressions read. */
struct sql_op *op_over(struct sql_op *input, struct over_plan *plan, struct row_slots slots);

/* ---- results: project.c, sort.c, sets.c ------------------------------------------------------ */

/* Compute `width` values for each input row; if there are more expressions, several rows. If
 * `strict` is set, an expression that fails is an error of the query. */
struct sql_op *op_project(struct sql_op *input, struct exprs outputs, size_t width, bool strict);
/* Leave out the rows whose first `width` values have occurred before. */
struct sql_op *op_distinct(struct sql_op *input, size_t width);
/* Sort rows by the ORDER BY of `query`. `keys` has the index of each term in the input's values.
 * Only the first `needed` rows are right. */
struct sql_op *op_sort(
    struct sql_op *input, const struct sql_query *query, const size_t *keys, uint64_t needed);
struct sql_op *op_limit(struct sql_op *input, uint64_t offset, uint64_t limit);
/* Return the rows of the inputs, one input after the other. */
struct sql_op *op_append(struct sql_op **inputs, size_t count);
/* Compute INTERSECT or EXCEPT, with or without ALL. */
struct sql_op *op_compare(
    struct sql_op *left, struct sql_op *right, enum sql_set set, size_t width);

/* ---- results that are kept: table.c ---------------------------------------------------------- */

/* The result of a query, computed when it is first read, and again if `outer` has changed. */
struct result_table *result_table_new(struct sql_op *query, size_t width, struct exprs outer);
struct sql_op *op_table(struct result_table *table);
/* Compute a query with scan.c; with `fallback` if that lacks memory. */
struct sql_op *op_parallel(const struct sql_query *query, struct sql_op *fallback);

/* The state of WITH RECURSIVE. */
struct recursion {
    struct row_store *rows; /* those that the last round has added */
    int64_t round;          /* it changes with `rows` */
};
/* Read the rows of the last round. */
struct sql_op *op_last_round(struct executor *executor, struct recursion *recursion, size_t width);
/* Return the rows of `first`, and then those of `step` until a round has no new rows. */
struct sql_op *op_recursive(struct sql_op *first, struct sql_op *step, struct recursion *recursion,
    size_t width, bool distinct);

/* ---- queries in expressions: subquery.c ------------------------------------------------------ */

/* Make what computes EXPR_QUERY, EXPR_EXISTS or EXPR_IN_QUERY once for each value of `outer`. */
struct subquery *subquery_new(struct sql_op *query, enum sql_expr_kind kind, struct exprs outer);
/* Compute the expression. `wanted` is the left side of IN. */
struct sql_value subquery_value(struct subquery *subquery, struct sql_value wanted);

#endif
