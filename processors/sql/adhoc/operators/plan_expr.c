/*
 * plan_expr.c - makes expressions that contain queries and window functions computable. See plan.h.
 *
 * It copies the nodes on the way to such a part, and gives the copy of the part a `run` function.
 */
#include <errno.h>

#include "processors/sql/adhoc/operators/plan.h"
#include "processors/sql/language/parse.h"

void plan_split(
    struct executor *executor, const struct sql_expr *expr, const char *name, struct exprs *list)
{
    if (expr && sql_is_call(expr, name, 2)) {
        plan_split(executor, expr->args[0], name, list);
        plan_split(executor, expr->args[1], name, list);
    } else if (expr) {
        exprs_add(executor, list, expr);
    }
}

struct sql_expr *plan_call(
    struct executor *executor, const char *name, struct sql_expr *a, struct sql_expr *b)
{
    struct sql_expr *call = executor_alloc(executor, 1, sizeof(*call));
    call->kind = EXPR_CALL;
    *SQL_APPEND(&executor->arena, call->names, call->name_count) = bytes_text(name);
    *SQL_APPEND(&executor->arena, call->args, call->arg_count) = a;
    if (b)
        *SQL_APPEND(&executor->arena, call->args, call->arg_count) = b;
    return call;
}

static struct sql_value run_shifted(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value value = sql_run(expr->args[0], frame);
    if (!value_is_null(value) && __builtin_add_overflow(value.i, expr->constant.i, &value.i))
        value.i = expr->constant.i < 0 ? INT64_MIN : INT64_MAX;
    return value;
}

struct sql_expr *plan_shifted(struct executor *executor, struct sql_expr *expr, int64_t shift)
{
    struct sql_expr *shifted = plan_call(executor, "shifted", expr, NULL);
    shifted->type = expr->type;
    shifted->constant = value_int(shift);
    shifted->run = run_shifted;
    return shifted;
}

static struct sql_expr *copy_of(struct select *select, const struct sql_expr *expr)
{
    struct sql_expr *copy = executor_alloc(select->executor, 1, sizeof(*copy));
    *copy = *expr;
    return copy;
}

static struct sql_expr *plan_part(struct select *select, struct sql_expr *expr);

/* ---- queries --------------------------------------------------------------------------------- */

struct query_call {
    struct subquery *subquery;
    /* After GROUP BY, the query reads the columns of the outer SELECT from the keys of a group. */
    struct group_column {
        const struct sql_expr *column;
        size_t key;
        struct sql_value *row;
    } * columns;
    size_t column_count;
};

static struct sql_value run_query(const struct sql_expr *expr, struct sql_frame *frame)
{
    const struct query_call *call = expr->data;
    struct sql_value wanted = expr->arg_count ? sql_run(expr->args[0], frame) : value_null();
    for (size_t i = 0; i < call->column_count; i++) {
        const struct group_column *one = &call->columns[i];
        one->row[one->column->column] = frame->groups[one->key];
        frame->rows[one->column->from->index] = one->row;
    }
    return subquery_value(call->subquery, wanted);
}

static void add_group_column(
    struct select *select, struct query_call *call, const struct sql_expr *column)
{
    const struct sql_query *query = select->query;
    struct group_column added = { .column = column };
    while (added.key < query->group_count && !sql_expr_equal(query->groups[added.key], column))
        added.key++;
    if (added.key == query->group_count) {
        struct bytes name = column->from->columns[column->column].name;
        executor_fail(select->executor, -EINVAL,
            "the column %.*s must be in GROUP BY, because a query in an expression uses it",
            (int)name.len, (const char *)name.data);
    }
    for (size_t i = 0; i < call->column_count; i++) {
        if (call->columns[i].column->from == column->from)
            added.row = call->columns[i].row;
    }
    if (!added.row)
        added.row =
            executor_alloc(select->executor, sql_from_width(column->from), sizeof(*added.row));
    *SQL_APPEND(&select->executor->arena, call->columns, call->column_count) = added;
}

static void plan_subquery(struct select *select, struct sql_expr *expr)
{
    struct query_note *note = plan_note(select->planner, expr->query);
    struct query_call *call = executor_alloc(select->executor, 1, sizeof(*call));
    struct sql_type type = expr->query->columns[0].type;
    if (expr->kind == EXPR_IN_QUERY && type.kind != SQL_NULL &&
        expr->args[0]->type.kind != SQL_NULL && !plan_same_form(expr->args[0]->type, type))
        executor_fail(select->executor, -EINVAL, "the two sides of IN have different types");
    if (!note->subquery) {
        note->subquery =
            subquery_new(plan_query(select->planner, expr->query), expr->kind, note->outer);
        plan_step(select->planner, "compute this subquery once%s",
            note->outer.count ? " for each value of the outer columns that it uses" : "");
    }
    call->subquery = note->subquery;
    for (size_t i = 0; i < note->outer.count && select->after_groups; i++) {
        if (plan_needs_of(select, &(struct exprs){ &note->outer.items[i], 1 }).relations)
            add_group_column(select, call, note->outer.items[i]);
    }
    expr->run = run_query;
    expr->data = call;
}

/* ---- window functions ------------------------------------------------------------------------ */

static struct sql_value run_window(const struct sql_expr *expr, struct sql_frame *frame)
{
    return ((const struct over_plan *)expr->data)->results[expr->column];
}

static bool same_order(const struct sql_over *a, const struct sql_over *b)
{
    bool same = a->partition_count == b->partition_count && a->order_count == b->order_count;
    for (size_t i = 0; same && i < a->partition_count; i++)
        same = sql_expr_equal(a->partition[i], b->partition[i]);
    for (size_t i = 0; same && i < a->order_count; i++)
        same = sql_expr_equal(a->order[i].expr, b->order[i].expr) &&
               a->order[i].descending == b->order[i].descending &&
               a->order[i].nulls_first == b->order[i].nulls_first;
    return same;
}

static struct sql_order *plan_order(
    struct select *select, const struct sql_order *order, size_t count)
{
    struct sql_order *copy = executor_alloc(select->executor, count, sizeof(*copy));
    for (size_t i = 0; i < count; i++) {
        copy[i] = order[i];
        copy[i].expr = plan_part(select, order[i].expr);
    }
    return copy;
}

/* Return the plan that sorts the rows as `over` needs them. */
static struct over_plan *find_window(struct select *select, const struct sql_over *over)
{
    for (size_t i = 0; i < select->window_count; i++) {
        if (same_order(select->windows[i]->over, over))
            return select->windows[i];
    }
    struct over_plan *plan = executor_alloc(select->executor, 1, sizeof(*plan));
    struct sql_over *copy = executor_alloc(select->executor, 1, sizeof(*copy));
    *copy = *over;
    copy->partition = plan_list(select, over->partition, over->partition_count);
    copy->order = plan_order(select, over->order, over->order_count);
    plan->over = copy;
    *SQL_APPEND(&select->executor->arena, select->windows, select->window_count) = plan;
    return plan;
}

/* Add a call to the windows of the SELECT, and return what reads its result. */
static struct sql_expr *plan_window(struct select *select, const struct sql_expr *expr)
{
    struct sql_expr *call = copy_of(select, expr), *leaf = copy_of(select, expr);
    bool allowed = select->takes_windows;
    if (!allowed)
        executor_fail(select->executor, -EINVAL,
            "%.*s with OVER can only be in the SELECT list and in ORDER BY, and not inside of "
            "another one or of an aggregate",
            (int)expr->names[0].len, (const char *)expr->names[0].data);
    select->takes_windows = false;
    struct over_plan *plan = find_window(select, expr->over);
    call->args = plan_list(select, expr->args, expr->arg_count);
    call->filter = plan_part(select, expr->filter);
    select->takes_windows = allowed;
    leaf->run = run_window;
    leaf->data = plan;
    leaf->column = (uint32_t)plan->calls.count;
    exprs_add(select->executor, &plan->calls, call);
    return leaf;
}

/* ---- any expression -------------------------------------------------------------------------- */

/* Return a copy of an expression, or NULL if it can be computed as it is. */
static struct sql_expr *plan_copy(struct select *select, const struct sql_expr *expr)
{
    if (!expr || expr->kind == EXPR_LITERAL || !executor_continues(select->executor))
        return NULL;
    if (expr->over)
        return plan_window(select, expr);
    struct sql_expr *filter = plan_copy(select, expr->filter), **args = NULL;
    for (size_t i = 0; i < expr->arg_count; i++) {
        struct sql_expr *arg = plan_copy(select, expr->args[i]);
        if (arg && !args)
            args = memcpy(executor_alloc(select->executor, expr->arg_count, sizeof(*args)),
                expr->args, expr->arg_count * sizeof(*args));
        if (arg)
            args[i] = arg;
    }
    if (!filter && !args && !expr->query)
        return NULL;
    struct sql_expr *copy = copy_of(select, expr);
    copy->filter = filter ? filter : expr->filter;
    copy->args = args ? args : expr->args;
    if (expr->query)
        plan_subquery(select, copy);
    return copy;
}

static struct sql_expr *plan_part(struct select *select, struct sql_expr *expr)
{
    struct sql_expr *copy = plan_copy(select, expr);
    return copy ? copy : expr;
}

const struct sql_expr *plan_expr(struct select *select, const struct sql_expr *expr)
{
    const struct sql_expr *copy = plan_copy(select, expr);
    return copy ? copy : expr;
}

struct exprs plan_exprs(struct select *select, struct exprs exprs)
{
    struct exprs planned = { 0 };
    for (size_t i = 0; i < exprs.count; i++)
        exprs_add(select->executor, &planned, plan_expr(select, exprs.items[i]));
    return planned;
}

struct sql_expr **plan_list(struct select *select, struct sql_expr *const *exprs, size_t count)
{
    struct sql_expr **planned = executor_alloc(select->executor, count, sizeof(*planned));
    for (size_t i = 0; i < count; i++)
        planned[i] = plan_part(select, exprs[i]);
    return planned;
}
