/* bind_expr.c - binds expressions. See bind.h. */
#include "processors/sql/language/bind.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

/* ---- aggregates and window functions --------------------------------------------------------- */

struct aggregate {
    const char *name;
    enum sql_aggregate_kind kind;
    size_t args;
};

static const struct aggregate *find_aggregate(const struct sql_expr *expr)
{
    static const struct aggregate aggregates[] = { { "count", AGGREGATE_COUNT, 1 },
        { "sum", AGGREGATE_SUM, 1 }, { "avg", AGGREGATE_AVG, 1 }, { "min", AGGREGATE_MIN, 1 },
        { "max", AGGREGATE_MAX, 1 }, { "topk", AGGREGATE_TOPK, 2 },
        { "collect_list", AGGREGATE_COLLECT_LIST, 1 }, { "array_agg", AGGREGATE_COLLECT_LIST, 1 },
        { "collect_set", AGGREGATE_COLLECT_SET, 1 }, { "first", AGGREGATE_FIRST, 1 },
        { "earliest_by_offset", AGGREGATE_FIRST, 1 }, { "last", AGGREGATE_LAST, 1 },
        { "latest_by_offset", AGGREGATE_LAST, 1 } };
    for (size_t i = 0; i < ARRAY_COUNT(aggregates); i++) {
        if (word_equal(expr->names[0], aggregates[i].name))
            return &aggregates[i];
    }
    return NULL;
}

static void set_aggregate_type(
    struct sql_binder *binder, struct sql_expr *expr, enum sql_aggregate_kind kind)
{
    struct sql_type arg = expr->args[0]->type;
    switch (kind) {
    case AGGREGATE_COUNT: expr->type = sql_type_of(SQL_BIGINT); break;
    case AGGREGATE_SUM:
    case AGGREGATE_AVG:
        if (!sql_is_number(arg) && arg.kind != SQL_NULL && arg.kind != SQL_INTERVAL)
            bind_fail(binder, expr->place, "%.*s needs numbers", (int)expr->names[0].len,
                (const char *)expr->names[0].data);
        expr->type = kind == AGGREGATE_AVG     ? sql_type_of(SQL_DOUBLE)
                     : arg.kind == SQL_DECIMAL ? sql_decimal(binder->dialect_7 && !sql_is_wide(arg)
                                                                 ? SQL_NARROW_DIGITS_MAX
                                                                 : SQL_DECIMAL_DIGITS_MAX,
                                                     arg.scale)
                                               : arg;
        if (kind == AGGREGATE_AVG && arg.kind != SQL_DOUBLE && arg.kind != SQL_NULL)
            expr->args[0] = bind_cast(binder, expr->args[0], sql_type_of(SQL_DOUBLE));
        break;
    case AGGREGATE_TOPK:
        if (expr->args[1]->kind != EXPR_LITERAL || expr->args[1]->type.kind != SQL_BIGINT ||
            expr->args[1]->constant.i < 1 || expr->args[1]->constant.i > 1000)
            bind_fail(binder, expr->args[1]->place, "TOPK(x, k) needs a number from 1 to 1000");
        FALLTHROUGH;
    case AGGREGATE_COLLECT_LIST:
    case AGGREGATE_COLLECT_SET: expr->type = bind_array_of(binder, arg); break;
    case AGGREGATE_MIN:
    case AGGREGATE_MAX:
    case AGGREGATE_FIRST:
    case AGGREGATE_LAST:
    case AGGREGATE_NONE:
    default: expr->type = arg;
    }
}

static void bind_aggregate(
    struct sql_binder *binder, struct sql_expr *expr, const struct aggregate *aggregate)
{
    struct sql_query *query = binder->query;
    bool star = expr->arg_count == 1 && expr->args[0]->kind == EXPR_STAR;
    if (binder->in_aggregate || (binder->no_aggregates && !expr->over))
        bind_fail(binder, expr->place, "%.*s can't be used here%s", (int)expr->names[0].len,
            (const char *)expr->names[0].data,
            binder->in_aggregate ? ", inside of another aggregate"
                                 : "; HAVING is for conditions on it");
    if (!star && expr->arg_count != aggregate->args)
        bind_fail(binder, expr->place, "%s needs %zu argument%s", aggregate->name, aggregate->args,
            aggregate->args == 1 ? "" : "s");
    if (*binder->error->text)
        return;
    if (star) {
        if (aggregate->kind != AGGREGATE_COUNT)
            bind_fail(binder, expr->place, "only COUNT can have *");
        expr->args[0]->type = sql_type_of(SQL_BIGINT);
        expr->args[0]->constant = value_int(1);
        expr->args[0]->run = run_literal;
        expr->args[0]->bound = true;
    }
    binder->in_aggregate = !expr->over;
    for (size_t i = 0; i < expr->arg_count; i++)
        bind_expr(binder, expr->args[i]);
    if (expr->filter)
        bind_condition(binder, expr->filter, "FILTER");
    binder->in_aggregate = false;
    if (*binder->error->text)
        return;
    set_aggregate_type(binder, expr, aggregate->kind);
    expr->aggregate = (uint8_t)aggregate->kind;
    if (expr->over)
        return;
    query->grouped = true;
    for (size_t i = 0; i < query->aggregate_count; i++) {
        if (sql_expr_equal(query->aggregates[i], expr))
            return;
    }
    if (query->aggregate_count == SQL_GROUPS_MAX)
        bind_fail(binder, expr->place, "a query can have at most %d aggregates", SQL_GROUPS_MAX);
    *SQL_APPEND(binder->arena, query->aggregates, query->aggregate_count) = expr;
}

/* ---- other expressions ----------------------------------------------------------------------- */

static void bind_call(struct sql_binder *binder, struct sql_expr *expr)
{
    const struct aggregate *aggregate = find_aggregate(expr);
    bool in_over = binder->in_over;
    if (expr->over && (in_over || binder->in_aggregate || binder->no_aggregates))
        bind_fail(binder, expr->place,
            "a function with OVER can't be used here; QUALIFY is for conditions on it");
    if (expr->ignore_nulls && (aggregate || !expr->over))
        bind_fail(binder, expr->place,
            "only LAG, LEAD, FIRST_VALUE, LAST_VALUE and NTH_VALUE can have IGNORE NULLS");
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
    for (size_t i = 0; i < expr->arg_count && !*binder->error->text; i++)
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
    if (!*binder->error->text && !sql_can_convert(expr->args[0]->type, expr->type))
        bind_fail(binder, expr->place, "CAST can't convert between these types");
    expr->run = run_cast;
}

static void bind_subquery(struct sql_binder *binder, struct sql_expr *expr)
{
    struct sql_binder inner = *binder;
    inner.visible = NULL;
    inner.in_aggregate = inner.in_over = inner.no_aggregates = false;
    for (size_t i = 0; i < expr->arg_count; i++)
        bind_expr(binder, expr->args[i]);
    bind_query(&inner, expr->query, binder->query);
    binder->from_count = inner.from_count;
    binder->query->needs_sqlite = true;
    if (*binder->error->text)
        return;
    if (expr->kind != EXPR_EXISTS && expr->query->column_count != 1)
        bind_fail(binder, expr->place, "this query must have one column");
    expr->type = expr->kind == EXPR_QUERY ? expr->query->columns[0].type : sql_type_of(SQL_BOOLEAN);
}

static void bind_any(struct sql_binder *binder, struct sql_expr *expr)
{
    switch (expr->kind) {
    case EXPR_LITERAL: expr->run = run_literal; break;
    case EXPR_COLUMN: bind_column(binder, expr); break;
    case EXPR_STAR: bind_fail(binder, expr->place, "* can't be used here"); break;
    case EXPR_CALL:
        bind_call(binder, expr);
        bind_nested_order(binder, expr);
        break;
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

/* ---- comparison ------------------------------------------------------------------------------ */

static bool equal_lists(
    struct sql_expr *const *a, size_t a_count, struct sql_expr *const *b, size_t b_count)
{
    bool equal = a_count == b_count;
    for (size_t i = 0; equal && i < a_count; i++)
        equal = sql_expr_equal(a[i], b[i]);
    return equal;
}

bool sql_expr_equal(const struct sql_expr *a, const struct sql_expr *b)
{
    if (a == b)
        return true;
    if (a->kind != b->kind || a->distinct != b->distinct || a->query || b->query || a->over ||
        b->over || !sql_type_equal(a->type, b->type) || !a->filter != !b->filter)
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
    if (a->kind == EXPR_CALL && !word_same(a->names[0], b->names[0]))
        return false;
    return equal_lists(a->args, a->arg_count, b->args, b->arg_count);
}
