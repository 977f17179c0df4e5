/* bind_expr.c - binds expressions. See bind.h. */
#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

/* Refuse the forms of * in an aggregate that would not count what they say. */
static void check_star(struct sql_binder *binder, const struct sql_expr *expr)
{
    if (expr->arg_count != 1 || expr->args[0]->kind != EXPR_STAR || binder->dialect_7)
        return;
    bool outer_join = false;
    for (const struct sql_from *from = binder->query->from; from; from = from->next)
        outer_join |=
            from->join == JOIN_LEFT || from->join == JOIN_RIGHT || from->join == JOIN_FULL;
    if (expr->distinct || (expr->args[0]->name_count && outer_join))
        bind_fail(binder, expr->place, "name a column here in place of *");
}

/* Bind the calls that are no functions. Returns false for others. */
static bool bind_special_call(struct sql_binder *binder, struct sql_expr *expr)
{
    if (expr->over || expr->distinct || expr->filter)
        return false;
    if (word_equal(expr->names[0], "explode") || word_equal(expr->names[0], "unnest"))
        bind_explode(binder, expr);
    else if (word_equal(expr->names[0], "grouping"))
        bind_grouping_call(binder, expr);
    else if (word_equal(expr->names[0], SQL_ROW))
        bind_fail(
            binder, expr->place, "a row in parentheses can only be compared with another one");
    else
        return false;
    return true;
}

static void bind_call(struct sql_binder *binder, struct sql_expr *expr)
{
    const struct sql_function *aggregate = bind_find_aggregate(expr);
    bool in_over = binder->in_over;
    binder->scope->has_over |= expr->over != NULL;
    if (binder->scope->in_explode && (aggregate || expr->over))
        bind_fail(binder, expr->place,
            "UNNEST and EXPLODE can't take the result of %.*s: compute it in a subquery",
            BYTES_ARG(expr->names[0]));
    if (expr->over && (in_over || binder->in_aggregate || binder->no_aggregates))
        bind_fail(binder, expr->place,
            "a function with OVER can't be used here; QUALIFY is for conditions on it");
    if (expr->order_count && !aggregate)
        bind_fail(binder, expr->place, "only aggregates can have ORDER BY and WITHIN GROUP");
    if (expr->ignore_nulls && !aggregate && !expr->over)
        bind_fail(
            binder, expr->place, "only aggregates and functions with OVER can have IGNORE NULLS");
    binder->in_over |= expr->over != NULL;
    if (aggregate)
        bind_aggregate(binder, expr, aggregate);
    if (expr->over && !*binder->error->text)
        bind_over(binder, expr);
    binder->in_over = in_over;
    if (aggregate || expr->over)
        return;
    if (expr->distinct || expr->filter)
        bind_fail(binder, expr->place, "only aggregates can have DISTINCT and FILTER");
    for (size_t i = 0; i < expr->arg_count; i++)
        bind_expr(binder, expr->args[i]);
    if (!*binder->error->text)
        bind_function(binder, expr);
}

/* Bind a call, and refuse what SQL would take for an aggregate of an outer query. */
static void bind_own_call(struct sql_binder *binder, struct sql_expr *expr)
{
    const struct bind_scope *scope = binder->scope;
    size_t own = scope->own_uses, outer = scope->outer_uses;
    check_star(binder, expr);
    if (bind_special_call(binder, expr))
        return;
    bind_call(binder, expr);
    if (expr_is_aggregate(expr) && scope->own_uses == own && scope->outer_uses > outer)
        bind_fail(binder, expr->place,
            "this aggregate has only columns of an outer query; compute it there");
    bind_nested_order(binder, expr);
}

/* Convert all results of CASE to one type. */
static void bind_case(struct sql_binder *binder, struct sql_expr *expr)
{
    struct sql_expr common = { 0 };
    for (size_t i = 0; i < expr->arg_count; i++) {
        bool condition = i % 2 == 0 && i + 1 < expr->arg_count;
        if (condition) {
            bind_condition(binder, expr->args[i], "WHEN");
            continue;
        }
        bind_expr(binder, expr->args[i]);
        if (!*binder->error->text && !bind_widen(binder, &common, expr->args[i]))
            bind_fail(binder, expr->args[i]->place, "the results of CASE have different types");
    }
    for (size_t i = 1; i <= expr->arg_count && !*binder->error->text; i += 2) {
        size_t at = i < expr->arg_count ? i : i - 1;
        expr->args[at] = bind_cast(binder, expr->args[at], common.type);
    }
    expr->type = common.type;
    expr->run = run_case;
}

static void bind_in(struct sql_binder *binder, struct sql_expr *expr)
{
    struct sql_expr common = { 0 };
    for (size_t i = 0; i < expr->arg_count; i++) {
        bind_expr(binder, expr->args[i]);
        if (!*binder->error->text && !bind_widen(binder, &common, expr->args[i]))
            bind_fail(
                binder, expr->args[i]->place, "this value has another type than the first one");
    }
    if (common.type.kind == SQL_DOUBLE &&
        bind_exact_comparison(binder, expr->args, expr->arg_count))
        common.type = expr->args[0]->type;
    for (size_t i = 0; i < expr->arg_count && bind_steps(binder, 1, expr->place); i++)
        expr->args[i] = bind_cast(binder, expr->args[i], common.type);
    expr->type = sql_type_of(SQL_BOOLEAN);
    expr->run = run_in;
}

static void bind_explicit_cast(struct sql_binder *binder, struct sql_expr *expr)
{
    bind_expr(binder, expr->args[0]);
    enum sql_kind from = expr->args[0]->type.kind;
    if (binder->dialect_7 && sql_is_nested(expr->type) &&
        (from == expr->type.kind || from == SQL_VARCHAR)) {
        expr->run = run_cast_as_written; /* the result can be a key of stored state */
        return;
    }
    if (expr->cast.any_digits)
        expr->type = bind_numeric_type(expr->args[0]);
    bind_check_literal(binder, expr->args[0], expr->type);
    if (!*binder->error->text && !sql_can_convert(expr->args[0]->type, expr->type))
        bind_fail(binder, expr->place, "CAST can't convert between these types");
    expr->run = run_cast;
}

static void bind_any(struct sql_binder *binder, struct sql_expr *expr)
{
    switch (expr->kind) {
    case EXPR_LITERAL: expr->run = run_literal; break;
    case EXPR_COLUMN: bind_column(binder, expr); break;
    case EXPR_STAR: bind_fail(binder, expr->place, "* can't be used here"); break;
    case EXPR_CALL: bind_own_call(binder, expr); break;
    case EXPR_CASE: bind_case(binder, expr); break;
    case EXPR_CAST: bind_explicit_cast(binder, expr); break;
    case EXPR_IN: bind_in(binder, expr); break;
    case EXPR_QUERY:
    case EXPR_EXISTS:
    case EXPR_IN_QUERY:
    default: bind_subquery(binder, expr);
    }
}

void bind_expr(struct sql_binder *binder, struct sql_expr *expr)
{
    if (expr->bound || *binder->error->text ||
        sql_tree_full(binder->arena, expr->place, binder->error))
        return;
    if (++binder->depth > SQL_TREE_DEPTH_MAX)
        bind_fail(
            binder, expr->place, "the expression has more than %d levels", SQL_TREE_DEPTH_MAX);
    else
        bind_any(binder, expr);
    binder->depth--;
    expr->bound = true;
}

void bind_condition(struct sql_binder *binder, struct sql_expr *expr, const char *what)
{
    bind_expr(binder, expr);
    if (!*binder->error->text && expr->type.kind != SQL_BOOLEAN && expr->type.kind != SQL_NULL)
        bind_fail(binder, expr->place, "%s needs a condition, which is true or false", what);
}

/* ---- making expressions ---------------------------------------------------------------------- */

struct sql_expr *bind_new_literal(
    struct sql_binder *binder, struct sql_place place, enum sql_kind kind, struct sql_value value)
{
    struct sql_expr *expr = sql_new(binder->arena, sizeof(*expr));
    *expr = (struct sql_expr){ .kind = EXPR_LITERAL,
        .place = place,
        .constant = value,
        .bound = true,
        .type = sql_type_of(kind),
        .run = run_literal };
    return expr;
}

struct sql_expr *bind_new_column(
    struct sql_binder *binder, struct sql_place place, struct sql_from *from, size_t column)
{
    struct sql_expr *expr = sql_new(binder->arena, sizeof(*expr));
    *expr = (struct sql_expr){ .kind = EXPR_COLUMN,
        .place = place,
        .bound = true,
        .type = from->columns[column].type,
        .from = from,
        .column = (uint32_t)column,
        .run = run_column };
    from->used[column] = true;
    return expr;
}

struct sql_expr *bind_new_expr(struct sql_binder *binder, enum sql_expr_kind kind, const char *name,
    struct sql_expr *const *args, size_t count)
{
    struct sql_expr *expr = sql_new(binder->arena, sizeof(*expr));
    *expr = (struct sql_expr){ .kind = kind, .place = args[0]->place };
    if (name)
        *SQL_APPEND(binder->arena, expr->names, expr->name_count) = bytes_text(name);
    for (size_t i = 0; i < count; i++)
        *SQL_APPEND(binder->arena, expr->args, expr->arg_count) = args[i];
    return expr;
}

struct sql_expr *bind_new_call(
    struct sql_binder *binder, const char *name, struct sql_expr *a, struct sql_expr *b)
{
    struct sql_expr *args[] = { a, b };
    struct sql_expr *call = bind_new_expr(binder, EXPR_CALL, name, args, b ? 2 : 1);
    bind_expr(binder, call);
    return call;
}

struct sql_expr *bind_operator(struct arena *arena, const char *name, struct sql_expr *a,
    struct sql_expr *b, struct sql_error *error)
{
    struct sql_prepared none = { 0 }; /* operators prepare nothing */
    struct sql_binder binder = { .arena = arena, .prepared = &none, .error = error };
    struct sql_expr *args[] = { a, b };
    struct sql_expr *call = bind_new_expr(&binder, EXPR_CALL, name, args, 2);
    call->bound = true;
    bind_function(&binder, call);
    return call;
}

/* ---- comparison ------------------------------------------------------------------------------ */

static bool equal_lists(
    struct sql_expr *const *a, size_t a_count, struct sql_expr *const *b, size_t b_count)
{
    bool equal = a_count == b_count;
    for (size_t i = 0; equal && i < a_count; i++)
        equal = sql_expr_equal(a[i], b[i]);
    return equal;
}

/* Return whether two calls order their rows and treat NULL in the same way. */
static bool equal_clauses(const struct sql_expr *a, const struct sql_expr *b)
{
    bool equal = a->order_count == b->order_count && a->ignore_nulls == b->ignore_nulls &&
                 a->respect_nulls == b->respect_nulls;
    for (size_t i = 0; equal && i < a->order_count; i++)
        equal = a->order[i].descending == b->order[i].descending &&
                a->order[i].nulls_first == b->order[i].nulls_first;
    return equal;
}

bool sql_expr_equal(const struct sql_expr *a, const struct sql_expr *b)
{
    if (a == b)
        return true;
    if (a->kind != b->kind || a->distinct != b->distinct || a->query != b->query ||
        a->over != b->over || !sql_type_equal(a->type, b->type) || !a->filter != !b->filter)
        return false;
    if (a->filter && !sql_expr_equal(a->filter, b->filter))
        return false;
    if (a->cast.length != b->cast.length || a->cast.bits != b->cast.bits ||
        a->cast.pads != b->cast.pads || a->cast.tries != b->cast.tries)
        return false;
    if (a->kind == EXPR_COLUMN)
        return a->from == b->from && a->column == b->column;
    if (a->kind == EXPR_LITERAL)
        return a->constant.tag == b->constant.tag && value_same(a->constant, b->constant);
    if (a->kind == EXPR_CALL && (!word_same(a->names[0], b->names[0]) || !equal_clauses(a, b)))
        return false;
    return equal_lists(a->args, a->arg_count, b->args, b->arg_count);
}

bool bind_contains(struct sql_binder *binder, const struct sql_expr *expr,
    bool (*test)(const struct sql_expr *expr))
{
    enum { NODE_STEPS = SQL_STEPS_MAX / SQL_NODES_MAX }; /* callers go on to share the expression */
    bool contains = test(expr);
    for (size_t i = 0; i < expr->arg_count && bind_steps(binder, NODE_STEPS, expr->place); i++)
        contains |= bind_contains(binder, expr->args[i], test);
    return contains;
}
