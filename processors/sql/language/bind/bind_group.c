/*
 * bind_group.c - binds GROUP BY, and the outputs of a query with groups.
 *
 * The outputs are computed from a group's keys and aggregates. So each output is a copy of its
 * expression, in which leaves replace the GROUP BY expressions (run_group) and the aggregates
 * (run_aggregate). A leaf's `column` is the index of the value that it reads.
 */
#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/parse.h"

/* ---- GROUP BY -------------------------------------------------------------------------------- */

static bool is_computed_later(const struct sql_expr *expr)
{
    return expr->aggregate || expr->over;
}

static bool reads_row(const struct sql_expr *expr)
{
    return expr->kind == EXPR_COLUMN || (expr->query && expr->query->outer_value_count);
}

/* Bind an expression of GROUP BY. A column of a relation comes before a name of the SELECT list. */
static struct sql_expr *bind_key(struct sql_binder *binder, struct sql_expr *expr)
{
    const struct sql_item *item = bind_item_at(binder, expr);
    if (expr->kind == EXPR_COLUMN && !bind_has_column(binder, expr->names[0]))
        item = bind_find_item(binder, expr, false);
    if (item && bind_contains(binder, item->expr, is_computed_later))
        bind_fail(binder, expr->place, "GROUP BY can't use an aggregate or a function with OVER");
    if (item)
        return item->expr;
    bind_expr(binder, expr);
    return expr;
}

/* Add the window of ksqlDB's WINDOW clause, which GROUP BY does not name. */
static void add_implied_windows(struct sql_binder *binder, struct sql_query *query)
{
    for (struct sql_from *from = query->from; from; from = from->next) {
        if (from->window.implied && !query->group_count)
            bind_fail(binder, from->window.place, "WINDOW needs GROUP BY");
        for (size_t i = 0; from->window.implied && i < WINDOW_TIME; i++)
            *SQL_APPEND(binder->arena, query->groups, query->group_count) =
                bind_new_column(binder, from->window.place, from, from->window_column + i);
    }
}

void bind_group_list(struct sql_binder *binder, struct sql_query *query)
{
    binder->no_aggregates = true;
    for (size_t i = 0; i < query->group_count && !*binder->error->text; i++)
        query->groups[i] = bind_key(binder, query->groups[i]);
    binder->no_aggregates = false;
    for (size_t i = 0; query->group_all && i < query->item_count; i++) {
        struct sql_expr *expr = query->items[i].expr;
        if (!bind_contains(binder, expr, is_computed_later) &&
            bind_contains(binder, expr, reads_row))
            *SQL_APPEND(binder->arena, query->groups, query->group_count) = expr;
    }
    if (query->group_count > SQL_GROUPS_MAX)
        bind_fail(binder, query->groups[SQL_GROUPS_MAX]->place,
            "GROUP BY can have at most %d expressions", SQL_GROUPS_MAX);
    query->grouped |= query->group_count > 0;
    add_implied_windows(binder, query);
    if (query->set_count && !*binder->error->text)
        bind_sets_groups(binder, query);
}

/* ---- outputs --------------------------------------------------------------------------------- */

static struct sql_expr *new_leaf(struct sql_binder *binder, const struct sql_expr *expr,
    struct sql_value (*run)(const struct sql_expr *expr, struct sql_frame *frame), size_t index)
{
    struct sql_expr *leaf = sql_new(binder->arena, sizeof(*leaf));
    *leaf = (struct sql_expr){ .kind = EXPR_COLUMN,
        .place = expr->place,
        .bound = true,
        .type = expr->type,
        .column = (uint32_t)index,
        .run = run };
    return leaf;
}

/* Return the leaf that replaces a GROUP BY expression or an aggregate. Otherwise return NULL. */
static struct sql_expr *find_leaf(
    struct sql_binder *binder, const struct sql_query *query, const struct sql_expr *expr)
{
    for (size_t i = 0; i < query->group_count; i++) {
        if (sql_expr_equal(query->groups[i], expr))
            return new_leaf(binder, expr, run_group, i);
    }
    for (size_t i = 0; i < query->aggregate_count && expr->aggregate && !expr->over; i++) {
        if (sql_expr_equal(query->aggregates[i], expr))
            return new_leaf(binder, expr, run_aggregate, i);
    }
    return NULL;
}

/* Return whether the column belongs to this query, not to an outer one. */
static bool is_own_column(const struct sql_query *query, const struct sql_expr *expr)
{
    const struct sql_from *from = query->from;
    while (from && from != expr->from)
        from = from->next;
    return from;
}

static struct sql_expr *regroup(
    struct sql_binder *binder, const struct sql_query *query, struct sql_expr *expr);

/* Check that a subquery reads only such columns of a grouped query as are keys of the group. */
static void check_outer_value(
    struct sql_binder *binder, const struct sql_query *query, struct sql_expr *value)
{
    if (query->set_count)
        bind_fail(
            binder, value->place, "a subquery can't use the columns of a query with grouping sets");
    if (value->kind == EXPR_COLUMN)
        (void)regroup(binder, query, value);
    for (size_t i = 0; i < value->arg_count; i++)
        check_outer_value(binder, query, value->args[i]);
}

static struct sql_over *regroup_over(
    struct sql_binder *binder, const struct sql_query *query, const struct sql_over *over)
{
    struct sql_over *copy = sql_new(binder->arena, sizeof(*copy));
    *copy = *over;
    copy->partition =
        sql_new(binder->arena, (over->partition_count + 1) * sizeof(*copy->partition));
    copy->order = sql_new(binder->arena, (over->order_count + 1) * sizeof(*copy->order));
    for (size_t i = 0; i < over->partition_count; i++)
        copy->partition[i] = regroup(binder, query, over->partition[i]);
    for (size_t i = 0; i < over->order_count; i++) {
        copy->order[i] = over->order[i];
        copy->order[i].expr = regroup(binder, query, over->order[i].expr);
    }
    return copy;
}

static struct sql_expr *regroup(
    struct sql_binder *binder, const struct sql_query *query, struct sql_expr *expr)
{
    struct sql_expr *leaf = find_leaf(binder, query, expr);
    if (leaf || !bind_steps(binder, query->group_count, expr->place))
        return leaf ? leaf : expr;
    for (size_t i = 0; expr->query && i < expr->query->outer_value_count; i++)
        check_outer_value(binder, query, expr->query->outer_values[i]);
    if (expr->kind == EXPR_COLUMN && is_own_column(query, expr)) {
        struct bytes name = expr->from->columns[expr->column].name;
        bind_fail(binder, expr->place,
            "the column %.*s must be in GROUP BY or inside of an aggregate such as MAX",
            (int)name.len, (const char *)name.data);
        return expr;
    }
    if (!expr->arg_count && !expr->over)
        return expr;
    struct sql_expr *copy = sql_new(binder->arena, sizeof(*copy));
    *copy = *expr;
    copy->args = sql_new(binder->arena, (expr->arg_count + 1) * sizeof(*copy->args));
    for (size_t i = 0; i < expr->arg_count; i++)
        copy->args[i] = regroup(binder, query, expr->args[i]);
    if (expr->over)
        copy->over = regroup_over(binder, query, expr->over);
    if (expr->over && expr->filter)
        copy->filter = regroup(binder, query, expr->filter);
    return copy;
}

struct sql_expr *sql_regroup(struct arena *arena, const struct sql_query *query,
    struct sql_expr *expr, struct sql_error *error)
{
    struct sql_binder binder = { .arena = arena, .error = error };
    return regroup(&binder, query, expr);
}

void bind_groups(struct sql_binder *binder, struct sql_query *query)
{
    for (size_t i = 0; i < query->item_count; i++)
        query->outputs[i] = regroup(binder, query, query->outputs[i]);
    if (query->having)
        query->having_output = regroup(binder, query, query->having);
    for (size_t i = 0; i < query->order_count && !query->other; i++)
        query->order_outputs[i] = regroup(binder, query, query->order_outputs[i]);
    if (query->set_count && !*binder->error->text)
        bind_sets_finish(binder, query);
}
