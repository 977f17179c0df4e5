/*
 * bind_group.c - binds the outputs of a query with groups.
 *
 * The outputs are computed from a group's keys and aggregates. So each output is a copy of its
 * expression, in which leaves replace the GROUP BY expressions (run_group) and the aggregates
 * (run_aggregate). A leaf's `column` is the index of the value that it reads.
 */
#include "processors/sql/language/bind.h"
#include "processors/sql/language/parse.h"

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
    if (leaf || *binder->error->text || sql_tree_full(binder->arena, expr->place, binder->error))
        return leaf ? leaf : expr;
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
    for (size_t i = 0; i < query->order_count; i++)
        query->order_outputs[i] = regroup(binder, query, query->order_outputs[i]);
}
