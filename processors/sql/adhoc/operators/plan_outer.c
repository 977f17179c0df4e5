/* plan_outer.c - finds the columns of outer queries that a query uses. See plan.h. */
#include "processors/sql/adhoc/operators/plan.h"

static void add_column(struct planner *planner, struct exprs *set, const struct sql_expr *column)
{
    for (size_t i = 0; i < set->count; i++) {
        const struct sql_expr *other = set->items[i];
        if (other->from == column->from && other->column == column->column &&
            other->data == column->data)
            return;
    }
    exprs_add(planner->executor, set, column);
}

static void add_all(struct planner *planner, struct exprs *set, const struct exprs *columns)
{
    for (size_t i = 0; i < columns->count; i++)
        add_column(planner, set, columns->items[i]);
}

static void add_list(
    struct planner *planner, struct sql_expr *const *exprs, size_t count, struct exprs *columns)
{
    for (size_t i = 0; i < count; i++)
        plan_add_columns(planner, exprs[i], columns);
}

static void add_order(
    struct planner *planner, const struct sql_order *order, size_t count, struct exprs *columns)
{
    for (size_t i = 0; i < count; i++)
        plan_add_columns(planner, order[i].expr, columns);
}

void plan_add_columns(struct planner *planner, const struct sql_expr *expr, struct exprs *columns)
{
    if (!expr || expr->kind == EXPR_LITERAL)
        return;
    if (expr->kind == EXPR_COLUMN && expr->from)
        add_column(planner, columns, expr);
    if (expr->query)
        add_all(planner, columns, &plan_note(planner, expr->query)->outer);
    add_list(planner, expr->args, expr->arg_count, columns);
    plan_add_columns(planner, expr->filter, columns);
    if (expr->over) {
        add_list(planner, expr->over->partition, expr->over->partition_count, columns);
        add_order(planner, expr->over->order, expr->over->order_count, columns);
    }
}

static struct sql_value run_round(const struct sql_expr *expr, struct sql_frame *frame)
{
    return value_int(((const struct recursion *)expr->data)->round);
}

void plan_add_inputs(struct planner *planner, const struct sql_from *from, struct exprs *columns)
{
    if (from->kind == FROM_UNNEST)
        plan_add_columns(planner, from->expr, columns);
    if (!from->query)
        return;
    struct query_note *note = plan_note(planner, from->query);
    if (note->state == NOTE_BEGUN && !note->recursion) {
        note->recursion = executor_alloc(planner->executor, 1, sizeof(*note->recursion));
        note->round = executor_alloc(planner->executor, 1, sizeof(*note->round));
        *note->round =
            (struct sql_expr){ .kind = EXPR_COLUMN, .run = run_round, .data = note->recursion };
    }
    if (note->recursion && (note->state == NOTE_BEGUN || note->planning))
        add_column(planner, columns, note->round);
    else
        add_all(planner, columns, &note->outer);
}

static struct query_note *find_note(struct planner *planner, const struct sql_query *query)
{
    struct query_note **bucket = &planner->notes[(uintptr_t)query / 16 % (PLAN_BUCKETS - 1)];
    struct query_note *note = *bucket;
    while (note && note->query != query)
        note = note->next;
    if (note)
        return note;
    note = executor_alloc(planner->executor, 1, sizeof(*note));
    *note = (struct query_note){ .query = query, .next = *bucket };
    return *bucket = note;
}

static void add_relation(
    struct planner *planner, const struct sql_from *from, struct exprs *columns)
{
    plan_add_inputs(planner, from, columns);
    plan_add_columns(planner, from->on, columns);
    plan_add_columns(planner, from->as_of, columns);
    plan_add_columns(planner, from->window.time, columns);
    add_list(planner, from->window.partition, from->window.partition_count, columns);
    struct query_note *note = from->query ? find_note(planner, from->query) : NULL;
    if (note && note->state == NOTE_COMPLETE)
        note->readers++;
}

static struct exprs outer_of_select(struct planner *planner, const struct sql_query *query)
{
    struct exprs columns = { 0 }, outer = { 0 };
    for (const struct sql_from *from = query->from; from; from = from->next)
        add_relation(planner, from, &columns);
    for (size_t i = 0; i < query->item_count; i++)
        plan_add_columns(planner, query->items[i].expr, &columns);
    plan_add_columns(planner, query->where, &columns);
    plan_add_columns(planner, query->having, &columns);
    add_list(planner, query->groups, query->group_count, &columns);
    add_list(planner, query->aggregates, query->aggregate_count, &columns);
    add_list(planner, query->values, query->value_count, &columns);
    add_order(planner, query->order, query->order_count, &columns);
    for (size_t i = 0; i < columns.count; i++) {
        const struct sql_from *own = query->from;
        while (own && own != columns.items[i]->from)
            own = own->next;
        if (!own)
            exprs_add(planner->executor, &outer, columns.items[i]);
    }
    return outer;
}

struct query_note *plan_note(struct planner *planner, const struct sql_query *query)
{
    struct query_note *note = find_note(planner, query);
    if (note->state != NOTE_NEW || !executor_descends(planner->executor))
        return note;
    note->state = NOTE_BEGUN;
    for (const struct sql_query *one = query; one; one = one->other) {
        struct query_note *part = find_note(planner, one);
        part->select_outer = outer_of_select(planner, one);
        if (part != note)
            part->state = NOTE_COMPLETE;
        for (size_t i = 0; i < part->select_outer.count; i++) {
            if (part->select_outer.items[i] != note->round)
                add_column(planner, &note->outer, part->select_outer.items[i]);
        }
    }
    note->state = NOTE_COMPLETE;
    return note;
}
