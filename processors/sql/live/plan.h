/*
 * plan.h - how a continuous query runs directly on the engine's operators. Others run as stages.
 *
 * The first relation is a stream or a table, whose records come in one after the other. Each of
 * them is combined with the rows of the other relations (UNNEST, tables, another stream). A row
 * that passes WHERE is written at once (SINK_ROWS), goes into groups, which the engine keeps in a
 * window store (SINK_GROUPS), or into top-N lists (SINK_TOP, for ROW_NUMBER() ... <= n).
 *
 * A query with ROW_NUMBER is an outer SELECT over an inner one:
 *     SELECT ... FROM (SELECT ..., ROW_NUMBER() OVER (PARTITION BY p ORDER BY o) AS rn FROM ...)
 *     WHERE rn <= n
 * Then `query` is the inner one, and `outer` the other.
 */
#ifndef SQL_PLAN_H
#define SQL_PLAN_H

#include "processors/sql/live/script.h"
#include "processors/sql/rows/aggregate.h"

enum { LIVE_RANK_MAX = 100000 }; /* the greatest n of ROW_NUMBER() ... <= n */

enum live_sink { SINK_ROWS, SINK_GROUPS, SINK_TOP };

struct live_top {
    size_t limit; /* 0: the query has no ROW_NUMBER */
    size_t item;  /* index of ROW_NUMBER in the SELECT list */
    struct sql_expr **partition;
    size_t partition_count;
    const struct sql_order *order;
    struct sql_expr **order_values; /* what to compute for `order` */
    size_t order_count;
    bool changes;   /* the rows can change: see ranks.c */
    bool by_engine; /* the window store itself reports the greatest counts only */
};

/* Which values of an aggregate are stored outside of its accumulator: see values.c. */
enum live_keep {
    KEEP_NOTHING,  /* the accumulator of the group has everything */
    KEEP_DISTINCT, /* a row for each value, so that it counts only once */
    KEEP_VALUES,   /* a row for each value; the aggregate is computed from these rows */
    KEEP_LIST,     /* the same, for a list of a stream that grows without a limit */
};

struct live_plan {
    const struct sql_statement *statement;
    struct sql_query *query;
    struct sql_query *outer; /* or NULL */
    enum live_sink sink;
    struct sql_aggregates aggregates;
    bool counts_rows;                 /* COUNT(*) is the only aggregate, so the engine counts */
    enum live_keep *keep;             /* for each aggregate */
    const struct sql_aggregate *kept; /* the aggregates, as they are computed from values */
    bool keeps_values;                /* an aggregate has stored values */
    bool keeps_lists;                 /* an aggregate has KEEP_LIST */
    /* Set if the rows come from tables. A change then retracts the results of the old row. The
     * accumulator ends with an extra row count, unless `counts_rows` is set. */
    bool retracts;
    bool appends; /* rows of the result never change */
    struct live_top top;

    const struct sql_from *window; /* the relation with a window; or NULL */
    enum sql_emit emit;
    int64_t grace_ms;

    /* The GROUP BY expressions other than window columns. Their values are the key in the store. */
    size_t *key_groups;
    size_t key_group_count;

    /* The expressions that form the key of the output records, and their names. They read the
     * result of `query`. If there are none, SINK_ROWS keeps the key of the input record. */
    struct sql_expr **keys;
    struct sql_column *key_columns;
    size_t key_count;
    /* ROW_NUMBER, if it follows `keys` as the last part of the key; otherwise it has no name. */
    struct sql_column rank_key;
    bool *is_key;      /* for each output column */
    bool key_selected; /* all parts of the key are output columns */
};

/* Plan a bound query. Returns false, with an error, if it needs stages (see query.h). */
bool live_plan_make(struct arena *arena, const struct sql_statement *statement,
    struct live_plan *ret, struct sql_error *error);

/* Return the number of parts of the key of the output records. */
static inline size_t live_key_parts(const struct live_plan *plan)
{
    return plan->key_count + (plan->rank_key.name.data != NULL);
}

/* Check how a query uses a table, of which the engine keeps only the newest value per key. Returns
 * false after an error. */
bool live_check_table(const struct sql_from *from, struct sql_error *error);
/* Return whether a query uses the headers of a relation's records. */
bool live_reads_headers(const struct sql_from *from);

/* Return whether an expression is the start, end or time of the window. */
bool live_is_window_column(const struct live_plan *plan, const struct sql_expr *expr);
/* Return the value of a window column for the window from `start` to `end`. */
int64_t live_window_time(
    const struct live_plan *plan, const struct sql_expr *column, int64_t start, int64_t end);

/* Plan the aggregates: values.c. Returns false, with an error, if the engine can't compute them. */
bool live_values_plan(struct arena *arena, struct live_plan *plan, struct sql_error *error);

#endif
