/* bind_subquery.c - binds queries in expressions, and makes subqueries of its own. See bind.h. */
#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/parse.h"

/* ---- a query as a relation ------------------------------------------------------------------- */

static void add_column(struct sql_binder *binder, struct sql_from *from, struct sql_column column)
{
    size_t count = from->column_count;
    *SQL_APPEND(binder->arena, from->used, count) = false;
    *SQL_APPEND(binder->arena, from->columns, from->column_count) = column;
}

struct sql_from *bind_new_from(struct sql_binder *binder, struct sql_query *query)
{
    struct sql_from *from = sql_new_from(binder->arena, query->place);
    from->kind = FROM_QUERY;
    from->query = query;
    for (size_t i = 0; i < query->column_count; i++)
        add_column(binder, from, query->columns[i]);
    (void)bind_count_relation(binder, from);
    return from;
}

struct sql_expr *bind_export(
    struct sql_binder *binder, struct sql_from *from, struct sql_expr *expr, struct bytes name)
{
    struct sql_query *query = from->query;
    size_t i = 0;
    if (!bind_steps(binder, query->item_count, expr->place))
        return expr;
    while (i < query->item_count && !sql_expr_equal(query->items[i].expr, expr))
        i++;
    if (i == query->item_count) {
        bind_add_item(binder, query, (struct sql_item){ .expr = expr, .name = name });
        add_column(binder, from, query->columns[i]);
    }
    return bind_new_column(binder, expr->place, from, i);
}

/* ---- QUALIFY --------------------------------------------------------------------------------- */

/* Return a condition of the inner query as one of the outer query. A comparison of
 * a window function with a constant stays outside, where a continuous query looks for it. */
static struct sql_expr *lift(
    struct sql_binder *binder, struct sql_from *from, struct sql_expr *expr)
{
    if (expr->kind != EXPR_CALL || expr->over || expr->aggregate || expr->arg_count != 2)
        return bind_export(binder, from, expr, bytes_text("qualify"));
    struct sql_expr **args = expr->args;
    bool both = bytes_equal_text(expr->names[0], "and");
    if (!both && (!args[0]->over || args[1]->kind != EXPR_LITERAL))
        return bind_export(binder, from, expr, bytes_text("qualify"));
    struct sql_expr *copy = sql_new(binder->arena, sizeof(*copy));
    *copy = *expr;
    copy->args = sql_new(binder->arena, 2 * sizeof(*copy->args));
    copy->args[0] =
        both ? lift(binder, from, args[0]) : bind_export(binder, from, args[0], args[0]->names[0]);
    copy->args[1] = both ? lift(binder, from, args[1]) : args[1];
    return copy;
}

struct sql_query *bind_qualify(struct sql_binder *binder, struct sql_query *query, bool ordered)
{
    struct sql_query *inner = sql_new(binder->arena, sizeof(*inner));
    const struct sql_query whole = *query;
    *inner = (struct sql_query){ .place = whole.place,
        .dialect_7 = whole.dialect_7,
        .items = whole.items,
        .item_count = whole.item_count,
        .from = whole.from,
        .where = whole.where,
        .groups = whole.groups,
        .group_count = whole.group_count,
        .sets = whole.sets,
        .set_count = whole.set_count,
        .having = whole.having,
        .having_output = whole.having,
        .parent = whole.parent,
        .columns = whole.columns,
        .column_count = whole.column_count,
        .grouped = whole.grouped,
        .aggregates = whole.aggregates,
        .aggregate_count = whole.aggregate_count,
        .outputs = whole.outputs,
        .correlated = whole.correlated,
        .needs_operators = whole.needs_operators };
    query->item_count = query->column_count = query->group_count = query->set_count =
        query->aggregate_count = 0;
    query->having = query->having_output = query->qualify = NULL;
    query->grouped = false;
    struct sql_from *from = query->from = bind_new_from(binder, inner);
    for (size_t i = 0; i < whole.item_count; i++) {
        struct sql_item item = whole.items[i];
        item.expr = bind_new_column(binder, item.expr->place, from, i);
        bind_add_item(binder, query, item);
    }
    query->where = lift(binder, from, whole.qualify);
    for (size_t i = 0; i < query->partition_count; i++)
        query->partition[i] = bind_export(binder, from, query->partition[i], bytes_text("key"));
    for (size_t i = 0; ordered && i < query->order_count; i++) {
        struct sql_expr *key = bind_export(binder, from, query->order[i].expr, bytes_text("order"));
        bool selected = key->from == from && key->column < query->item_count;
        query->order[i].expr = selected ? query->items[key->column].expr : key;
    }
    return inner;
}

/* ---- queries in expressions ------------------------------------------------------------------ */

/* Give the value and the column of IN (query) one type. */
static void convert_in(struct sql_binder *binder, struct sql_expr *expr)
{
    struct sql_expr *column = sql_new(binder->arena, sizeof(*column)), common = { 0 };
    *column = (struct sql_expr){ .kind = EXPR_COLUMN,
        .place = expr->place,
        .bound = true,
        .type = expr->query->columns[0].type };
    struct sql_expr *sides[] = { expr->args[0], column };
    if (!bind_widen(binder, &common, sides[0]) || !bind_widen(binder, &common, column)) {
        bind_fail(binder, expr->place,
            "the column of this query has another type than the value before IN");
        return;
    }
    if (common.type.kind == SQL_DOUBLE && bind_exact_comparison(binder, sides, ARRAY_COUNT(sides)))
        common.type = sides[0]->type;
    expr->args[0] = bind_cast(binder, sides[0], common.type);
    sides[1] = bind_cast(binder, sides[1], common.type);
    if (sides[1] == column)
        return;
    struct sql_query *inner = expr->query, *outer = sql_new(binder->arena, sizeof(*outer));
    *outer = (struct sql_query){ .place = inner->place,
        .dialect_7 = inner->dialect_7,
        .from = bind_new_from(binder, inner),
        .parent = inner->parent,
        .correlated = inner->correlated,
        .outer_values = inner->outer_values,
        .outer_value_count = inner->outer_value_count };
    *column = *bind_new_column(binder, expr->place, outer->from, 0);
    bind_add_item(
        binder, outer, (struct sql_item){ .expr = sides[1], .name = inner->columns[0].name });
    expr->query = outer;
}

void bind_subquery(struct sql_binder *binder, struct sql_expr *expr)
{
    for (size_t i = 0; i < expr->arg_count; i++)
        bind_expr(binder, expr->args[i]);
    binder->scope->subquery = expr->query;
    binder->repeats++;
    bind_query(binder, expr->query, binder->query);
    binder->repeats--;
    binder->scope->subquery = NULL;
    binder->query->needs_operators = true;
    if (*binder->error->text)
        return;
    if (expr->kind != EXPR_EXISTS && expr->query->column_count != 1)
        bind_fail(binder, expr->place, "this query must have one column");
    else if (expr->kind == EXPR_IN_QUERY)
        convert_in(binder, expr);
    expr->type = expr->kind == EXPR_QUERY ? expr->query->columns[0].type : sql_type_of(SQL_BOOLEAN);
}
