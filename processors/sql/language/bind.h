/*
 * bind.h - binds a query: resolves its names, and finds the types of its expressions.
 *
 * Binding replaces `*` by columns, chooses the functions, and converts values where types differ.
 * It refuses an invalid query with the position of the error. Afterwards the tree does not change
 * any more, so that several threads can use it.
 */
#ifndef SQL_BIND_H
#define SQL_BIND_H

#include "processors/sql/language/eval.h"
#include "processors/sql/language/relation.h"

/* Finds relations by their names. */
struct sql_names {
    const struct sql_relation *(*find)(void *context, struct bytes schema, struct bytes name);
    /* Call `each` for all names, so that an error message can suggest one. */
    void (*each)(void *context, void (*each)(void *user, struct bytes name), void *user);
    void *context;
    /* Make the relation of a file, or return NULL on an error (see sql_file_declare). If this
     * pointer is NULL, queries can't read files. */
    const struct sql_relation *(*file)(const void *file_context, struct arena *arena,
        const struct sql_from *from, struct sql_error *error);
    const void *file_context;
    bool continuous; /* the query is not a SELECT that ends */
    /* Return the statement CREATE VIEW of a name, or null. This pointer may be NULL. */
    struct bytes (*view)(void *context, struct bytes name);
};

/* The expressions whose functions have allocated memory. */
struct sql_prepared {
    struct sql_expr **exprs;
    size_t count;
};

/* Bind a query. Returns 0, or -EINVAL after an error. In both cases, the caller frees `prepared`
 * with sql_release. */
int sql_bind(struct arena *arena, struct sql_query *query, const struct sql_names *names,
    struct sql_prepared *prepared, struct sql_error *error) MUST_CHECK;
void sql_release(struct sql_prepared *prepared);
/* Set sql_from.time of all streams in a bound query, for a continuous query. Returns 0, or
 * -EINVAL after an error. */
int sql_bind_times(struct arena *arena, struct sql_query *query, const struct sql_names *names,
    struct sql_prepared *prepared, struct sql_error *error) MUST_CHECK;
/* Rewrite an expression of a bound, grouped query so that it reads the group's keys and aggregates.
 * See bind_group.c. */
struct sql_expr *sql_regroup(struct arena *arena, const struct sql_query *query,
    struct sql_expr *expr, struct sql_error *error);

/* ---- for the bind*.c files ------------------------------------------------------------------- */

enum {
    SQL_STEPS_MAX = 1 << 28, /* comparisons of names and expressions in a statement */
    SQL_GROUPS_MAX = 1000,   /* expressions of GROUP BY, and aggregates of a query */
};

struct sql_binder {
    struct arena *arena;
    const struct sql_names *names;
    struct sql_prepared *prepared;
    struct sql_error *error;
    struct sql_query *query;      /* the query that is being bound */
    struct bind_scope *scope;     /* its names: see bind_scope.h */
    struct bind_with *with;       /* the innermost query of WITH that is visible */
    const struct bind_view *view; /* the innermost view that is being bound */
    struct bytes column_name;     /* of the column that was bound last; null: it was a field */
    bool dialect_7;               /* see SQL_DIALECT_7 */
    uint32_t from_count;
    size_t steps; /* see SQL_STEPS_MAX */
    int depth;    /* of expressions and queries */
    int repeats;  /* number of enclosing queries that may run many times */
    bool in_aggregate, in_over, no_aggregates;
};

/* Bind an expression. After an error, its type is NULL. */
void bind_expr(struct sql_binder *binder, struct sql_expr *expr);
/* Bind an expression and require it to be a condition. `what` names it in error messages. */
void bind_condition(struct sql_binder *binder, struct sql_expr *expr, const char *what);
/* Return the expression, converted to a type. `expr` must be bound. */
struct sql_expr *bind_cast(struct sql_binder *binder, struct sql_expr *expr, struct sql_type type);
/* Return why a literal must not be converted to a type although its text can be read; or NULL. */
const char *bind_literal_fault(const struct sql_expr *expr, struct sql_type type);
/* Refuse such a literal. */
void bind_check_literal(
    struct sql_binder *binder, const struct sql_expr *expr, struct sql_type type);
/* Widen the type of `common` so that it can also hold the value of `next`. Zero `common` before the
 * first call. Returns false if the two have no common type. */
bool bind_widen(
    const struct sql_binder *binder, struct sql_expr *common, const struct sql_expr *next);
/* bind_widen for a number, if `common` is a number or has no type yet: bind_numbers.c. */
void bind_widen_number(
    const struct sql_binder *binder, struct sql_expr *common, const struct sql_expr *next);
/* Return the kind of an argument. For a literal with a point, it depends on the other ones. */
enum sql_kind bind_arg_kind(const struct sql_expr *call, size_t index);
/* Return the DECIMAL that keeps the digits of a bound expression. */
struct sql_type bind_numeric_type(const struct sql_expr *expr);
/* Finish a call whose function takes a DECIMAL as its first argument. */
void bind_decimal_call(struct sql_binder *binder, struct sql_expr *call);
/* If a conversion of BIGINT to DOUBLE could change how these operands compare, replace them by
 * BYTES that compare exactly, and return true. */
bool bind_exact_comparison(struct sql_binder *binder, struct sql_expr **args, size_t count);
/* Return the first row of sql_aggregate_functions with the name of a call, or NULL. */
const struct sql_function *bind_find_aggregate(const struct sql_expr *call);
void bind_aggregate(
    struct sql_binder *binder, struct sql_expr *expr, const struct sql_function *first);
/* Choose the function of a call whose arguments are bound. */
void bind_function(struct sql_binder *binder, struct sql_expr *expr);
/* Return the call of an operator on two bound expressions, for the steps after the binder. */
struct sql_expr *bind_operator(struct arena *arena, const char *name, struct sql_expr *a,
    struct sql_expr *b, struct sql_error *error);
struct sql_type bind_array_of(struct sql_binder *binder, struct sql_type element);
/* Bind a call with OVER. If it is an aggregate, that part is bound already. */
void bind_over(struct sql_binder *binder, struct sql_expr *expr);
/* Return a nested type with a copy of these fields. bind_nested.c */
struct sql_type bind_nested_type(const struct sql_binder *binder, enum sql_kind kind,
    const struct sql_field *fields, size_t count);
/* Find the type that can hold two nested types of one kind. Returns false if there is none. */
bool bind_common_nested(
    const struct sql_binder *binder, struct sql_type a, struct sql_type b, struct sql_type *ret);
/* Return an expression for which value_compare gives the order of a bound expression's values. For
 * all but nested types, this is `expr` itself. */
struct sql_expr *bind_ordered(struct sql_binder *binder, struct sql_expr *expr);
/* Make a bound call that orders nested values, such as < or MIN, go by their contents. */
void bind_nested_order(struct sql_binder *binder, struct sql_expr *expr);
/* Find the column of a name: see bind_names.c. */
void bind_column(struct sql_binder *binder, struct sql_expr *expr);
void bind_from(struct sql_binder *binder, struct sql_query *query);
void bind_query(struct sql_binder *binder, struct sql_query *query, struct sql_query *parent);
/* Set the outputs of a query with groups. */
void bind_groups(struct sql_binder *binder, struct sql_query *query);
/* Return whether two expressions are the same. Both must be bound. */
bool sql_expr_equal(const struct sql_expr *a, const struct sql_expr *b);
void bind_fail(struct sql_binder *binder, struct sql_place place, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* The functions that compute special expressions: run.c and cast.c. */
struct sql_value run_case(const struct sql_expr *expr, struct sql_frame *frame);
struct sql_value run_cast(const struct sql_expr *expr, struct sql_frame *frame);
struct sql_value run_cast_as_written(const struct sql_expr *expr, struct sql_frame *frame);
struct sql_value run_in(const struct sql_expr *expr, struct sql_frame *frame);
struct sql_value run_group(const struct sql_expr *expr, struct sql_frame *frame);
struct sql_value run_aggregate(const struct sql_expr *expr, struct sql_frame *frame);

#endif
