/* bind_scope.h - the names that are visible in a query, for the bind*.c files that resolve them. */
#ifndef SQL_BIND_SCOPE_H
#define SQL_BIND_SCOPE_H

#include "processors/sql/language/bind.h"

/* A column that an expression can name. */
struct bind_name {
    struct bytes relation, name;
    struct sql_from *from;
    uint32_t column;
    const struct bind_name *inner; /* if from->nested: the same column inside the parentheses */
    struct bytes field;            /* of UNNEST: the name stands for this field of the element */
    bool in_star;
    bool pseudo; /* a declared column of the same name hides it */
    bool joined; /* USING has merged it into another one, so it needs the name of its relation */
    /* The columns that USING of a RIGHT or FULL JOIN has merged into this one, the last first. */
    const struct bind_merge {
        const struct bind_merge *before;
        const struct bind_name *right;
        enum sql_join join;
    } * merge;
};

/* The names of one SELECT. */
struct bind_scope {
    struct bind_scope *outer;
    struct sql_query *query;
    struct bind_name *names; /* of the relations that are bound so far */
    size_t name_count;
    size_t first;      /* the names before this one are not visible */
    size_t join_start; /* the first name after the last comma of FROM */
    bool closed;       /* a subquery of FROM is being bound, which sees none of the names */
    bool in_items;     /* the SELECT list is being bound */
    bool in_explode;   /* the argument of EXPLODE in it is being bound */
    bool has_over;     /* a window function has been bound */
    bool has_aliases;  /* it is bound, and expressions can use its names */
    struct sql_query *subquery;  /* the query in an expression that is being bound */
    size_t own_uses, outer_uses; /* counts the columns that were found here, and further out */
    struct sql_expr **groupings; /* calls of GROUPING that wait until GROUP BY is bound */
    size_t grouping_count;
};

/* A query of WITH, while its name is visible. */
struct bind_with {
    struct bind_with *outer;
    struct sql_with *with;
    const struct bind_scope *scope; /* the one around the WITH */
    int repeats;                    /* sql_binder.repeats at the WITH */
    bool complete;
    const struct sql_query *step; /* while it is not complete: the SELECT that may read it */
    size_t uses;
    struct sql_from *only; /* its only use, if that is read just once */
};

/* Count work that the size of the statement does not bound. Returns false after an error. */
bool bind_steps(struct sql_binder *binder, size_t count, struct sql_place place);
/* Return whether `test` holds for a part of a bound expression, outside of its subqueries. */
bool bind_contains(struct sql_binder *binder, const struct sql_expr *expr,
    bool (*test)(const struct sql_expr *expr));
static inline bool expr_is_aggregate(const struct sql_expr *expr)
{
    return expr->aggregate && !expr->over;
}
static inline bool expr_has_over(const struct sql_expr *expr)
{
    return expr->over;
}

/* ---- making expressions: bind_expr.c --------------------------------------------------------- */

struct sql_expr *bind_new_literal(
    struct sql_binder *binder, struct sql_place place, enum sql_kind kind, struct sql_value value);
/* Return an expression that is not bound yet. For EXPR_CALL, `name` is the function. */
struct sql_expr *bind_new_expr(struct sql_binder *binder, enum sql_expr_kind kind, const char *name,
    struct sql_expr *const *args, size_t count);
/* Return a bound call with one or two arguments. */
struct sql_expr *bind_new_call(
    struct sql_binder *binder, const char *name, struct sql_expr *a, struct sql_expr *b);
/* Return an expression that reads a column, and mark the column as used. */
struct sql_expr *bind_new_column(
    struct sql_binder *binder, struct sql_place place, struct sql_from *from, size_t column);

/* ---- names: bind_names.c and bind_join.c ----------------------------------------------------- */

/* Return whether a relation of the current SELECT has a column of this name. */
bool bind_has_column(struct sql_binder *binder, struct bytes name);
bool bind_is_computed(const struct bind_name *name);
/* Return the value of a name. `qualified`: it was written with its relation. */
struct sql_expr *bind_value(struct sql_binder *binder, const struct bind_name *name, bool qualified,
    struct sql_place place);
/* Return the SELECT item with this name, or NULL. Without `unnamed`, an item that has only the
 * name of its function does not count. */
const struct sql_item *bind_find_item(
    struct sql_binder *binder, const struct sql_expr *name, bool unnamed);
/* Turn USING or NATURAL into a condition. The names of `from` start at `first`. */
void bind_using(struct sql_binder *binder, struct sql_from *from, size_t first);

/* ---- relations and queries ------------------------------------------------------------------- */

/* Give a relation its index. Returns false if there are too many. */
bool bind_count_relation(struct sql_binder *binder, struct sql_from *from);
/* Bind one SELECT or VALUES. If `ordered` is set, its ORDER BY is its own, not that of a UNION. */
void bind_select(struct sql_binder *binder, struct sql_query *query, bool ordered);
/* Append a bound item to the result of a query. */
void bind_add_item(struct sql_binder *binder, struct sql_query *query, struct sql_item item);
/* Return the item that an expression of GROUP BY or ORDER BY means by its position, or NULL. */
const struct sql_item *bind_item_at(struct sql_binder *binder, const struct sql_expr *expr);
/* Replace ORDER BY ALL by the positions of all columns. */
void bind_order_all(struct sql_binder *binder, struct sql_query *query);
/* Return a relation of FROM for a bound query. */
struct sql_from *bind_new_from(struct sql_binder *binder, struct sql_query *query);
/* Return the column of such a relation that has the value of an expression inside its query. If
 * there is none, add one. */
struct sql_expr *bind_export(
    struct sql_binder *binder, struct sql_from *from, struct sql_expr *expr, struct bytes name);
/* Bind EXPR_QUERY, EXPR_EXISTS or EXPR_IN_QUERY. */
void bind_subquery(struct sql_binder *binder, struct sql_expr *expr);
/* Turn a SELECT with QUALIFY into an outer query over an inner one, and return the inner one. */
struct sql_query *bind_qualify(struct sql_binder *binder, struct sql_query *query, bool ordered);
/* Bind EXPLODE(array) in the SELECT list, as a column of a further relation. */
void bind_explode(struct sql_binder *binder, struct sql_expr *call);
/* Bind the relation with this name if it is a query of WITH. Returns false if it is none. */
bool bind_with_name(struct sql_binder *binder, struct sql_from *from);
/* The same for a view, which becomes a subquery. */
bool bind_view_name(struct sql_binder *binder, struct sql_from *from);
void bind_group_list(struct sql_binder *binder, struct sql_query *query);

/* ---- grouping sets: bind_grouping_sets.c ----------------------------------------------------- */

/* Bind FROM and WHERE, and join their rows with the numbers of the sets. */
void bind_sets_from(struct sql_binder *binder, struct sql_query *query);
/* Add the number of the set to the bound GROUP BY. */
void bind_sets_groups(struct sql_binder *binder, struct sql_query *query);
void bind_grouping_call(struct sql_binder *binder, struct sql_expr *call);
/* Make each key NULL outside of its sets, after the outputs have been bound. */
void bind_sets_finish(struct sql_binder *binder, struct sql_query *query);

#endif
