/* plan_query.c - plans whole queries. See plan.h. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/sql/adhoc/operators/plan.h"

void plan_step(const struct planner *planner, const char *format, ...)
{
    char text[300];
    va_list args;
    if (!planner->steps->other)
        return;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    planner->steps->other(planner->steps->context, text);
}

/* ---- one SELECT ------------------------------------------------------------------------------ */

/* Return whether the rows of a query's only relation reach it one by one, without being stored. */
static bool streams_rows(struct planner *planner, const struct sql_query *query)
{
    return query->from && !query->from->next && query->from->window.kind != WINDOW_SESSION &&
           !plan_note(planner, query)->select_outer.count;
}

/* Return the relation whose current record is the source of each row of a query, if only subqueries
 * that filter and compute columns lie between them. Otherwise return NULL. */
static const struct sql_from *records_below(struct planner *planner, const struct sql_query *query)
{
    while (streams_rows(planner, query)) {
        if (query->from->relation)
            return query->from;
        query = query->from->query;
        if (!query || query->grouped || query->distinct || query->order_count || query->other ||
            query->needs_operators || plan_note(planner, query)->readers > 1)
            break;
    }
    return NULL;
}

static struct sql_op *plan_groups(struct select *select, struct sql_op *input)
{
    struct executor *executor = select->executor;
    const struct sql_query *query = select->query;
    struct sql_query *copy = executor_alloc(executor, 1, sizeof(*copy));
    const struct sql_from **records =
        executor_alloc(executor, query->aggregate_count, sizeof(*records));
    struct exprs having = { 0 };
    *copy = *query;
    copy->groups = plan_list(select, query->groups, query->group_count);
    copy->aggregates = plan_list(select, query->aggregates, query->aggregate_count);
    const struct sql_from *below = records_below(select->planner, query);
    for (size_t i = 0; i < query->aggregate_count; i++)
        records[i] = below ? below : plan_record_order(query, query->aggregates[i]);
    plan_step(select->planner, "add each row to its group; there are %zu aggregates",
        query->aggregate_count);
    select->after_groups = true;
    select->slots = row_slots_of(
        executor, row_slot_new(executor, &executor->frame.groups, query->group_count, NULL));
    row_slots_add(executor, &select->slots,
        row_slot_new(executor, &executor->frame.aggregates, query->aggregate_count, NULL));
    plan_split(executor, query->having_output, "and", &having);
    return op_filter(op_group(input, copy, records), plan_exprs(select, having));
}

static struct sql_op *plan_windows(struct select *select, struct sql_op *op)
{
    for (size_t i = 0; i < select->window_count && executor_continues(select->executor); i++) {
        struct over_plan *plan = select->windows[i];
        plan_step(
            select->planner, "sort the rows, and compute %zu window functions", plan->calls.count);
        op = op_over(op, plan, select->slots);
        row_slots_add(select->executor, &select->slots,
            row_slot_new(select->executor, &plan->results, plan->calls.count, NULL));
    }
    return op;
}

/* Return the index of the result's column that a term of ORDER BY names; otherwise their number. */
static size_t find_column(const struct sql_query *query, const struct sql_order *order)
{
    size_t i = 0;
    while (i < query->item_count && query->items[i].expr != order->expr)
        i++;
    return i < query->item_count ? i : query->column_count;
}

/* Return the order in which a SELECT over one relation needs only the first rows: that of ORDER BY
 * with LIMIT, or of its only MIN or MAX. */
static struct sql_order wanted_order(const struct sql_query *query)
{
    const struct sql_order none = { 0 };
    if (!query->from || query->from->next || query->other || query->needs_operators)
        return none;
    if (!query->grouped)
        return query->order_count == 1 && query->limit && !query->distinct ? query->order[0] : none;
    if (query->group_count || query->aggregate_count != 1)
        return none;
    const struct sql_expr *call = query->aggregates[0];
    bool greatest = call->aggregate == AGGREGATE_MAX;
    if ((!greatest && call->aggregate != AGGREGATE_MIN) || call->arg_count != 1 || call->filter)
        return none;
    return (struct sql_order){ .expr = call->args[0], .descending = greatest };
}

/* Plan one SELECT or VALUES. After the result's columns come the other terms of ORDER BY. */
static struct sql_op *plan_select(struct planner *planner, const struct sql_query *query)
{
    struct executor *executor = planner->executor;
    struct select select = { .planner = planner,
        .executor = executor,
        .query = query,
        .repeated = plan_note(planner, query)->select_outer.count > 0,
        .wanted = wanted_order(query) };
    struct exprs outputs = { 0 };
    struct sql_op *op = plan_from(&select);
    plan_note(planner, query)->in_order = select.in_order && !query->grouped;
    if (query->grouped)
        op = plan_groups(&select, select.in_order ? op_limit(op, 0, 1) : op);
    for (size_t i = 0; i < query->value_count; i++)
        exprs_add(executor, &outputs, plan_expr(&select, query->values[i]));
    select.takes_windows = true;
    for (size_t i = 0; i < query->item_count; i++)
        exprs_add(executor, &outputs, plan_expr(&select, query->outputs[i]));
    for (size_t i = 0; i < query->order_count; i++) {
        if (find_column(query, &query->order[i]) < query->column_count)
            continue;
        if (query->row_count || query->other)
            executor_fail(executor, -EINVAL, "here, ORDER BY takes the columns of the result only");
        exprs_add(executor, &outputs, plan_expr(&select, query->order_outputs[i]));
    }
    op = op_project(plan_windows(&select, op), outputs,
        query->row_count ? query->column_count : outputs.count, !query->from);
    if (!query->distinct)
        return op;
    plan_step(planner, "leave out repeated rows");
    return op_distinct(op, query->column_count);
}

/* ---- UNION, INTERSECT and EXCEPT ------------------------------------------------------------- */

/* Plan an operand. If the whole is repeated, one that stays the same is computed only once. */
static struct sql_op *plan_operand(
    struct planner *planner, const struct sql_query *query, bool repeated)
{
    struct sql_op *op = plan_select(planner, query);
    if (!repeated || plan_note(planner, query)->select_outer.count)
        return op;
    return op_table(result_table_new(op, query->column_count, (struct exprs){ 0 }));
}

static bool is_union(const struct sql_query *query)
{
    return query->set == SET_UNION || query->set == SET_UNION_ALL;
}

/* Append the operands from *next on to `left`, up to the last UNION or UNION ALL in a row that can
 * be computed together. */
static struct sql_op *plan_union(struct planner *planner, struct sql_op *left,
    const struct sql_query **next, const struct sql_query *end, bool repeated)
{
    size_t count = 0, distinct = 0, width = (*next)->column_count;
    for (const struct sql_query *one = *next; one != end && is_union(one); one = one->other) {
        count++;
        distinct = one->set == SET_UNION ? count : distinct;
    }
    count = distinct ? distinct : count;
    struct sql_op **inputs = executor_alloc(planner->executor, count + 1, sizeof(*inputs));
    inputs[0] = left;
    for (size_t i = 1; i <= count; i++, *next = (*next)->other)
        inputs[i] = plan_operand(planner, *next, repeated);
    plan_step(planner, "append the results%s", distinct ? ", and leave out repeated rows" : "");
    struct sql_op *op = op_append(inputs, count + 1);
    return distinct ? op_distinct(op, width) : op;
}

/* Plan the operands before `end`. */
static struct sql_op *plan_sets(
    struct planner *planner, const struct sql_query *query, const struct sql_query *end)
{
    bool repeated = plan_note(planner, query)->outer.count > 0;
    struct sql_op *op = plan_operand(planner, query, repeated);
    for (const struct sql_query *next = query->other; next != end;) {
        if (is_union(next)) {
            op = plan_union(planner, op, &next, end, repeated);
            continue;
        }
        op = op_compare(op, plan_operand(planner, next, repeated), next->set, query->column_count);
        plan_step(planner, "sort both results, and compare their rows");
        next = next->other;
    }
    return op;
}

/* ---- WITH ------------------------------------------------------------------------------------ */

static bool reads_round(
    struct planner *planner, const struct sql_query *part, const struct query_note *whole)
{
    const struct exprs *outer = &plan_note(planner, part)->select_outer;
    for (size_t i = 0; i < outer->count; i++) {
        if (outer->items[i] == whole->round)
            return true;
    }
    return false;
}

static struct sql_op *plan_recursive(struct planner *planner, const struct query_note *note)
{
    const struct sql_query *query = note->query, *step = query;
    size_t count = 0;
    while (step && !reads_round(planner, step, note))
        step = step->other;
    bool valid = step && step != query && is_union(step);
    for (const struct sql_query *one = step; valid && one; one = one->other, count++)
        valid = one->set == step->set && reads_round(planner, one, note);
    if (!valid) {
        executor_fail(planner->executor, -EINVAL,
            "a recursive query must be: queries that do not read it, then either UNION or UNION "
            "ALL before each query that does");
        return op_single(planner->executor);
    }
    struct sql_op *first = plan_sets(planner, query, step);
    struct sql_op **steps = executor_alloc(planner->executor, count, sizeof(*steps));
    size_t i = 0;
    for (const struct sql_query *one = step; one; one = one->other)
        steps[i++] = plan_select(planner, one);
    plan_step(planner, "repeat this for the new rows, until there are none");
    return op_recursive(first, op_append(steps, count), note->recursion, query->column_count,
        step->set == SET_UNION);
}

static struct sql_op *plan_last_round(
    struct planner *planner, const struct sql_from *from, const struct query_note *note)
{
    for (size_t i = 0; i < from->column_count; i++) {
        if (!sql_type_equal(from->columns[i].type, from->query->columns[i].type))
            executor_fail(planner->executor, -EINVAL,
                "the column %.*s of a recursive query changes its type: CAST it in the first query",
                (int)from->columns[i].name.len, (const char *)from->columns[i].name.data);
    }
    return op_last_round(planner->executor, note->recursion, from->query->column_count);
}

struct sql_op *plan_result(struct planner *planner, const struct sql_from *from)
{
    struct query_note *note = plan_note(planner, from->query);
    if (note->planning && note->recursion)
        return plan_last_round(planner, from, note);
    if (note->readers < 2)
        return plan_query(planner, from->query);
    if (!note->table) {
        note->table = result_table_new(
            plan_query(planner, from->query), from->query->column_count, note->outer);
        plan_step(planner, "store the rows of %.*s, which are read %zu times", (int)from->name.len,
            (const char *)from->name.data, note->readers);
    }
    return op_table(note->table);
}

/* ---- queries --------------------------------------------------------------------------------- */

static struct sql_op *plan_order(
    struct planner *planner, const struct sql_query *query, struct sql_op *op)
{
    uint64_t offset = query->offset ? (uint64_t)query->offset->constant.i : 0;
    uint64_t limit = query->limit ? (uint64_t)query->limit->constant.i : UINT64_MAX;
    size_t *keys = executor_alloc(planner->executor, query->order_count, sizeof(*keys));
    for (size_t i = 0, extra = query->column_count; i < query->order_count; i++) {
        keys[i] = find_column(query, &query->order[i]);
        if (keys[i] == query->column_count)
            keys[i] = extra++;
    }
    if (query->order_count && !plan_note(planner, query)->in_order) {
        plan_step(planner, "put the rows in order%s", query->limit ? ", and keep the first" : "");
        op = op_sort(op, query, keys, query->limit ? offset + limit : UINT64_MAX);
    }
    return query->limit || offset ? op_limit(op, offset, limit) : op;
}

struct sql_op *plan_query(struct planner *planner, const struct sql_query *query)
{
    const struct sql_run *run = planner->executor->run;
    struct query_note *note = plan_note(planner, query);
    if (!executor_descends(planner->executor))
        return op_single(planner->executor);
    note->planning = true;
    struct sql_op *op =
        note->recursion ? plan_recursive(planner, note) : plan_sets(planner, query, NULL);
    note->planning = false;
    op = plan_order(planner, query, op);
    if (run->engine != ENGINE_ANY || query == run->query || note->outer.count || !query->grouped ||
        !sql_scan_fits(query))
        return op;
    plan_step(planner,
        "compute the groups of the subquery on a thread for each processor of the machine");
    return op_parallel(query, op);
}

struct sql_op *plan_statement(struct executor *executor, const struct plan_steps *steps)
{
    struct planner planner = { .executor = executor, .steps = steps };
    return plan_query(&planner, executor->run->query);
}
