/*
 * plan.h - turns a bound query into operators (operators.h). The tree of the query is not changed.
 *
 * Each query is planned once. One that uses columns of an outer query is opened again when they
 * change. Everything in it that does not depend on them is stored once, with an index for the
 * conditions that do. The same goes for the step of WITH RECURSIVE.
 *
 * After an error, which is in the executor, the functions return operators that must not be opened.
 */
#ifndef SQL_OPERATORS_PLAN_H
#define SQL_OPERATORS_PLAN_H

#include "processors/sql/adhoc/operators/operators.h"

/* Receives the steps of a plan: each topic, file or list that it reads, and the others as text. */
struct plan_steps {
    void (*read)(void *context, const struct sql_from *from, const struct sql_needed *needed);
    void (*other)(void *context, const char *text); /* may be NULL */
    void *context;
};

/* Return the operator that makes the result of the executor's query. */
struct sql_op *plan_statement(struct executor *executor, const struct plan_steps *steps);

/* ---- for the plan*.c files ------------------------------------------------------------------- */

enum { PLAN_BUCKETS = 256 };

/* What is known about a query. */
struct query_note {
    const struct sql_query *query;
    struct query_note *next; /* in its bucket */
    /* The columns of outer queries that its own SELECT uses, and those that it uses together with
     * the queries after UNION and the like. The last round of WITH RECURSIVE counts as a column. */
    struct exprs select_outer, outer;
    enum { NOTE_NEW, NOTE_BEGUN, NOTE_COMPLETE } state;
    size_t readers;              /* how often FROM names it, outside of itself */
    struct recursion *recursion; /* if it names itself; otherwise NULL */
    struct sql_expr *round;      /* the column that stands for the last round */
    bool planning;               /* its operators are being made */
    bool in_order;               /* its rows have the order of ORDER BY without being sorted */
    struct result_table *table;  /* if it has several readers */
    struct subquery *subquery;   /* if it is in an expression */
};

struct planner {
    struct executor *executor;
    const struct plan_steps *steps;
    struct query_note *notes[PLAN_BUCKETS];
};

/* One SELECT that is being planned. */
struct select {
    struct planner *planner;
    struct executor *executor;
    const struct sql_query *query;
    bool repeated;          /* it can be opened again */
    struct row_slots slots; /* the rows that the operators so far set */
    bool after_groups;      /* expressions read groups, not relations */
    bool takes_windows;     /* expressions can have OVER */
    struct over_plan **windows;
    size_t window_count;
    struct sql_order wanted; /* only the first rows in this order are needed; or no `expr` */
    bool in_order;           /* an index delivers them so */
};

void plan_step(const struct planner *planner, const char *format, ...) PRINTF_LIKE(2, 3);

/* ---- plan_outer.c ---- */

/* Return the note of a query. The first call examines the query and all that it contains. */
struct query_note *plan_note(struct planner *planner, const struct sql_query *query);
/* Add the columns that an expression uses to a set. Of its queries, only their outer columns
 * count. */
void plan_add_columns(struct planner *planner, const struct sql_expr *expr, struct exprs *columns);
/* Add the columns on which the rows of a relation depend. */
void plan_add_inputs(struct planner *planner, const struct sql_from *from, struct exprs *columns);

/* ---- plan_expr.c ---- */

/* Return an expression in which queries and window functions can be computed. */
const struct sql_expr *plan_expr(struct select *select, const struct sql_expr *expr);
struct exprs plan_exprs(struct select *select, struct exprs exprs);
/* Like plan_expr, for a list in the tree. */
struct sql_expr **plan_list(struct select *select, struct sql_expr *const *exprs, size_t count);
/* Make a call with one or two arguments. The caller sets its type and `run`. */
struct sql_expr *plan_call(
    struct executor *executor, const char *name, struct sql_expr *a, struct sql_expr *b);
/* Make an expression for a VALUE_INT plus a constant. The sum is limited to 64 bits. */
struct sql_expr *plan_shifted(struct executor *executor, struct sql_expr *expr, int64_t shift);
/* Add the operands of a chain of "and" or of "or" to a list. `expr` may be NULL. */
void plan_split(
    struct executor *executor, const struct sql_expr *expr, const char *name, struct exprs *list);

/* ---- plan_query.c, plan_from.c ---- */

struct sql_op *plan_query(struct planner *planner, const struct sql_query *query);
/* Return the operator for the result of the query that a relation names or contains. */
struct sql_op *plan_result(struct planner *planner, const struct sql_from *from);
/* Return the operator for FROM and WHERE, and set select->slots. */
struct sql_op *plan_from(struct select *select);
/* Return the relation by whose records an aggregate orders its values, or NULL. */
const struct sql_from *plan_record_order(
    const struct sql_query *query, const struct sql_expr *aggregate);

/* ---- plan_lookup.c ---- */

/* Which rows an expression needs. */
struct needs {
    uint64_t relations; /* a bit for each relation of its SELECT, in the order of FROM */
    bool outer;
};
struct needs plan_needs_of(const struct select *select, const struct exprs *columns);
struct needs plan_needs(const struct select *select, const struct sql_expr *expr);

/* Return whether equal values of two types have equal keys. */
bool plan_same_form(struct sql_type a, struct sql_type b);

/* How well the conditions of a join find rows. */
enum lookup_rank { LOOKUP_CROSS, LOOKUP_FILTERED, LOOKUP_RANGE, LOOKUP_EQUAL };
/* Set the lookups and conditions of a join with the relation `right`, a bit as in struct needs. If
 * `plan` is NULL, only return the rank. */
enum lookup_rank plan_lookups(
    struct select *select, struct exprs conditions, uint64_t right, struct join_plan *plan);

#endif
