/*
 * plan_from.c - plans FROM and WHERE: the order of the joins, and where each condition is checked.
 * See plan.h.
 *
 * RIGHT and FULL joins divide the relations into runs. Within a run, the conditions of its inner
 * joins form a pool, together with WHERE in the last run. The first relation is streamed. Then
 * comes, again and again, the relation that the pool connects best with those before it. Each
 * condition is checked as soon as its relations are there.
 */
#include <errno.h>

#include "processors/sql/adhoc/operators/plan.h"

enum {
    RELATIONS_MAX = 64, /* see struct needs */
    FACTORS_MAX = 16,   /* conditions that are looked for in all operands of OR */
};

struct relation {
    const struct sql_from *from;
    uint64_t bit;
    struct exprs on;
    struct exprs inputs;   /* the columns on which its rows depend */
    uint64_t lateral;      /* the relations of these columns */
    uint64_t prerequisite; /* the relations that must come before it */
    bool *used;
    struct row_slot *slot;
};

struct joining {
    struct select *select;
    struct executor *executor;
    struct relation *relations;
    size_t count;
    struct sql_op *op; /* the relations so far; NULL: none */
    uint64_t placed;
    struct pooled {
        const struct sql_expr *condition; /* NULL: it is checked already */
        struct needs needs;
    } * pool;
    size_t pool_count;
};

/* ---- conditions ------------------------------------------------------------------------------ */

/* Add the conditions that all operands of an OR have, because a join can use them. */
static void add_factors(
    struct executor *executor, const struct sql_expr *either, struct exprs *conditions)
{
    struct exprs operands = { 0 }, factors = { 0 };
    plan_split(executor, either, "or", &operands);
    plan_split(executor, operands.items[0], "and", &factors);
    factors.count = factors.count < FACTORS_MAX ? factors.count : FACTORS_MAX;
    for (size_t i = 1; i < operands.count && factors.count; i++) {
        struct exprs parts = { 0 };
        size_t kept = 0;
        plan_split(executor, operands.items[i], "and", &parts);
        for (size_t j = 0; j < factors.count; j++) {
            size_t at = 0;
            while (at < parts.count && !sql_expr_equal(parts.items[at], factors.items[j]))
                at++;
            if (at < parts.count)
                factors.items[kept++] = factors.items[j];
        }
        factors.count = kept;
    }
    for (size_t i = 0; i < factors.count; i++)
        exprs_add(executor, conditions, factors.items[i]);
}

static struct exprs conditions_of(const struct joining *joining, const struct sql_expr *condition)
{
    struct exprs conditions = { 0 };
    plan_split(joining->executor, condition, "and", &conditions);
    for (size_t i = 0, count = conditions.count; i < count; i++) {
        struct needs needs = plan_needs(joining->select, conditions.items[i]);
        if (sql_is_call(conditions.items[i], "or", 2) &&
            __builtin_popcountll(needs.relations) + needs.outer > 1)
            add_factors(joining->executor, conditions.items[i], &conditions);
    }
    return conditions;
}

static struct sql_value run_not_after(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value a = sql_run(expr->args[0], frame), b = sql_run(expr->args[1], frame);
    return value_int(!value_is_null(a) && !value_is_null(b) && a.i <= b.i);
}

/* Add the condition a <= b for two times to the ON of a relation. */
static void add_not_after(
    struct joining *joining, struct relation *relation, struct sql_expr *a, struct sql_expr *b)
{
    struct sql_expr *made = plan_call(joining->executor, "<=", a, b);
    made->type = sql_type_of(SQL_BOOLEAN);
    made->run = run_not_after;
    exprs_add(joining->executor, &relation->on, made);
}

/* WITHIN limits how much older or newer a row may be than that of the first relation. */
static void add_within(struct joining *joining, struct relation *relation)
{
    const struct sql_from *from = relation->from;
    struct sql_expr *first = joining->relations[0].from->time;
    add_not_after(
        joining, relation, plan_shifted(joining->executor, first, -from->before_ms), from->time);
    add_not_after(
        joining, relation, from->time, plan_shifted(joining->executor, first, from->after_ms));
}

/* FOR SYSTEM_TIME AS OF needs a row that was valid at a time. */
static void add_as_of(struct joining *joining, struct relation *relation, struct sql_from *from)
{
    struct sql_expr *times = executor_alloc(joining->executor, HISTORY_COLUMNS, sizeof(*times));
    for (uint32_t i = 0; i < HISTORY_COLUMNS; i++)
        times[i] = (struct sql_expr){ .kind = EXPR_COLUMN,
            .type = from->as_of->type,
            .from = from,
            .column = (uint32_t)sql_from_width(from) + i,
            .run = run_column };
    add_not_after(joining, relation, &times[HISTORY_FIRST], from->as_of);
    add_not_after(joining, relation, from->as_of, &times[HISTORY_LAST]);
}

static void add_to_pool(struct joining *joining, struct exprs conditions)
{
    struct pooled *pool =
        executor_alloc(joining->executor, joining->pool_count + conditions.count, sizeof(*pool));
    for (size_t i = 0; i < joining->pool_count; i++)
        pool[i] = joining->pool[i];
    for (size_t i = 0; i < conditions.count; i++)
        pool[joining->pool_count++] = (struct pooled){ conditions.items[i],
            plan_needs(joining->select, conditions.items[i]) };
    joining->pool = pool;
}

/* Return the conditions of the pool that need only these relations. If `own` is set, only those
 * without outer columns. If `take` is set, remove them. */
static struct exprs from_pool(struct joining *joining, uint64_t relations, bool own, bool take)
{
    struct exprs conditions = { 0 };
    for (struct pooled *one = joining->pool; one < joining->pool + joining->pool_count; one++) {
        if (!one->condition || (one->needs.relations & ~relations) || (own && one->needs.outer))
            continue;
        exprs_add(joining->executor, &conditions, one->condition);
        if (take)
            one->condition = NULL;
    }
    return conditions;
}

/* ---- one relation ---------------------------------------------------------------------------- */

static struct sql_op *filter(struct joining *joining, struct sql_op *input, struct exprs conditions)
{
    return op_filter(input, plan_exprs(joining->select, conditions));
}

/* Return whether an expression uses only columns that a relation has before its window. */
static bool precedes_window(
    const struct joining *joining, const struct sql_from *from, const struct sql_expr *expr)
{
    struct exprs columns = { 0 };
    plan_add_columns(joining->select->planner, expr, &columns);
    for (size_t i = 0; i < columns.count; i++) {
        if (columns.items[i]->from != from || columns.items[i]->column >= from->window_column)
            return false;
    }
    return true;
}

/* Remove the conditions of WHERE that choose the rows of sessions from a list, and return them. */
static struct exprs take_before_sessions(
    struct joining *joining, const struct sql_from *from, struct exprs *conditions)
{
    struct exprs before = { 0 }, after = { 0 };
    struct exprs where = conditions_of(joining, joining->select->query->where);
    for (size_t i = 0; i < conditions->count; i++) {
        size_t at = 0;
        while (at < where.count && where.items[at] != conditions->items[i])
            at++;
        bool early = at < where.count && precedes_window(joining, from, conditions->items[i]);
        exprs_add(joining->executor, early ? &before : &after, conditions->items[i]);
    }
    *conditions = after;
    return before;
}

/* Without PARTITION BY, each group has its own sessions. */
static struct sql_op *plan_sessions(
    struct joining *joining, const struct relation *relation, struct sql_op *input)
{
    const struct sql_query *query = joining->select->query;
    const struct sql_from *from = relation->from;
    const struct sql_window *window = &from->window;
    struct exprs keys = { 0 };
    for (size_t i = 0; i < window->partition_count; i++)
        exprs_add(joining->executor, &keys, window->partition[i]);
    for (size_t i = 0; i < query->group_count && !window->partition_count; i++) {
        if (precedes_window(joining, from, query->groups[i]))
            exprs_add(joining->executor, &keys, query->groups[i]);
    }
    plan_step(joining->select->planner, "sort the rows by their times, and form sessions");
    return op_sessions(input, from, relation->used, plan_expr(joining->select, window->time),
        plan_exprs(joining->select, keys));
}

/* Return the rows of a relation for which the conditions are true. */
static struct sql_op *plan_relation(
    struct joining *joining, const struct relation *relation, struct exprs conditions)
{
    struct select *select = joining->select;
    const struct plan_steps *steps = select->planner->steps;
    const struct sql_from *from = relation->from;
    bool sessions = from->window.kind == WINDOW_SESSION;
    struct exprs first = { 0 }; /* the conditions for the records */
    struct sql_op *op;
    if (sessions)
        first = take_before_sessions(joining, from, &conditions);
    else if (!from->as_of)
        first = conditions;
    if (from->relation) {
        struct sql_needed needed = SQL_NEEDED_ALL;
        for (size_t i = 0; i < first.count; i++)
            sql_needed_by(&needed, from, first.items[i]);
        steps->read(steps->context, from, &needed);
        op = op_read(joining->executor, from, &needed);
    } else if (from->kind == FROM_UNNEST) {
        op = op_unnest(joining->executor, from, plan_expr(select, from->expr));
    } else {
        op = op_derived(plan_result(select->planner, from), from);
        if (from->window.kind && !sessions)
            op = op_fixed_windows(op, from, plan_expr(select, from->window.time));
    }
    if (sessions)
        op = plan_sessions(joining, relation, filter(joining, op, first));
    if (from->as_of)
        op = op_history(op, from, relation->used);
    return filter(joining, op, conditions);
}

/* ---- joins ----------------------------------------------------------------------------------- */

static bool keeps_right(const struct sql_from *from)
{
    return from->join == JOIN_RIGHT || from->join == JOIN_FULL;
}

static bool is_outer(const struct sql_from *from)
{
    return from->join == JOIN_LEFT || keeps_right(from);
}

/* Remove the conditions that need only one relation from a list, and return them. */
static struct exprs take_own(struct joining *joining, struct exprs *conditions, uint64_t bit)
{
    struct exprs own = { 0 }, others = { 0 };
    for (size_t i = 0; i < conditions->count; i++) {
        struct needs needs = plan_needs(joining->select, conditions->items[i]);
        exprs_add(joining->executor, needs.relations == bit && !needs.outer ? &own : &others,
            conditions->items[i]);
    }
    *conditions = others;
    return own;
}

static void explain_join(
    const struct joining *joining, const struct relation *relation, enum lookup_rank rank)
{
    static const char *const ways[] = { [LOOKUP_CROSS] = "take all rows",
        [LOOKUP_FILTERED] = "check all rows",
        [LOOKUP_RANGE] = "look up a range of values",
        [LOOKUP_EQUAL] = "look up equal values" };
    struct bytes name = relation->from->alias.len ? relation->from->alias : relation->from->name;
    plan_step(joining->select->planner, "join %.*s: %s its rows, and for each row so far %s",
        name.len ? (int)name.len : 2, name.len ? (const char *)name.data : "it",
        relation->lateral ? "compute" : "store", ways[rank]);
}

static void place(struct joining *joining, const struct relation *relation, struct sql_op *op)
{
    joining->placed |= relation->bit;
    row_slots_add(joining->executor, &joining->select->slots, relation->slot);
    joining->op = filter(joining, op, from_pool(joining, joining->placed, false, true));
}

static void join(struct joining *joining, const struct relation *relation)
{
    const struct sql_from *from = relation->from;
    struct exprs on = relation->on, own = { 0 };
    if (!is_outer(from))
        on = from_pool(joining, joining->placed | relation->bit, false, true);
    if (!keeps_right(from))
        own = take_own(joining, &on, relation->bit);
    else if (from->join == JOIN_RIGHT)
        own = from_pool(joining, relation->bit, true, true);
    struct join_plan plan = { .left = joining->op,
        .right = plan_relation(joining, relation, own),
        .left_slots = joining->select->slots,
        .right_slots = row_slots_of(joining->executor, relation->slot),
        .keeps_left = from->join == JOIN_LEFT || from->join == JOIN_FULL,
        .keeps_right = keeps_right(from),
        .outer = relation->inputs,
        .repeated = joining->select->repeated };
    enum lookup_rank rank = on.count ? LOOKUP_FILTERED : LOOKUP_CROSS;
    if (relation->lateral)
        plan.conditions = plan_exprs(joining->select, on);
    else
        rank = plan_lookups(joining->select, on, relation->bit, &plan);
    explain_join(joining, relation, rank);
    place(joining, relation, op_join(&plan));
}

/* Return the relation of a run that is best joined next. */
static const struct relation *choose(struct joining *joining, size_t start, size_t end)
{
    const struct relation *best = NULL;
    int best_rank = -1;
    for (size_t i = start; i < end && best_rank < LOOKUP_EQUAL; i++) {
        const struct relation *one = &joining->relations[i];
        if ((joining->placed & one->bit) || (one->prerequisite & ~joining->placed))
            continue;
        struct exprs on = is_outer(one->from)
                              ? one->on
                              : from_pool(joining, joining->placed | one->bit, false, false);
        int rank = one->lateral ? LOOKUP_EQUAL : plan_lookups(joining->select, on, one->bit, NULL);
        if (rank > best_rank) {
            best = one;
            best_rank = rank;
        }
    }
    CHECK(best); /* the first one that is left needs only those before it */
    return best;
}

/* Begin with the relation that is streamed. A SELECT that is repeated must store all relations
 * whose rows stay the same. */
static void begin(struct joining *joining, size_t end)
{
    const struct relation *first = joining->select->repeated ? NULL : joining->relations;
    for (size_t i = 0; i < end && !first; i++) {
        const struct relation *one = &joining->relations[i];
        if (one->inputs.count && !one->prerequisite && !is_outer(one->from))
            first = one;
    }
    if (first && end)
        place(joining, first,
            plan_relation(joining, first, from_pool(joining, first->bit, false, true)));
    else
        joining->op =
            filter(joining, op_single(joining->executor), from_pool(joining, 0, false, true));
}

/* Join the relations from `start` to before the next RIGHT or FULL join. Returns where that is. */
static size_t join_run(struct joining *joining, size_t start)
{
    size_t end = start < joining->count ? start + 1 : start;
    while (end < joining->count && !keeps_right(joining->relations[end].from))
        end++;
    for (size_t i = start; i < end; i++) {
        if (!is_outer(joining->relations[i].from))
            add_to_pool(joining, joining->relations[i].on);
    }
    if (end == joining->count)
        add_to_pool(joining, conditions_of(joining, joining->select->query->where));
    if (start)
        join(joining, &joining->relations[start]);
    else
        begin(joining, end);
    while ((size_t)__builtin_popcountll(joining->placed) < end && !joining->executor->status)
        join(joining, choose(joining, start, end));
    return end;
}

/* ---- the relations of a SELECT --------------------------------------------------------------- */

const struct sql_from *plan_record_order(
    const struct sql_query *query, const struct sql_expr *aggregate)
{
    const struct sql_expr *column = aggregate;
    const struct sql_from *from = query->from;
    while (column->arg_count && column->kind != EXPR_COLUMN)
        column = column->args[0];
    while (
        from && (from != column->from || !from->relation || from->relation->kind == RELATION_TABLE))
        from = from->next;
    from = from ? from : query->from;
    return from && from->relation ? from : NULL;
}

static size_t width_of(const struct sql_from *from)
{
    return sql_from_width(from) + (from->as_of ? HISTORY_COLUMNS : 0);
}

/* Return which columns of a relation later steps need. */
static bool *used_columns(const struct joining *joining, const struct sql_from *from)
{
    const struct sql_query *query = joining->select->query;
    size_t width = width_of(from);
    bool *used = executor_alloc(joining->executor, width, sizeof(*used)), ordered = false;
    for (size_t i = 0; i < width; i++)
        used[i] = i >= sql_from_width(from) || from->used[i];
    for (size_t i = 0; i < query->aggregate_count; i++)
        ordered |= query->aggregates[i]->aggregate > AGGREGATE_MAX &&
                   plan_record_order(query, query->aggregates[i]) == from;
    if (ordered) {
        used[sql_pseudo_column(from->relation, PSEUDO_TS)] = true;
        used[sql_pseudo_column(from->relation, PSEUDO_PARTITION)] = true;
        used[sql_pseudo_column(from->relation, PSEUDO_OFFSET)] = true;
    }
    return used;
}

static void add_relation(struct joining *joining, struct sql_from *from)
{
    struct executor *executor = joining->executor;
    struct relation *relation = &joining->relations[joining->count];
    *relation = (struct relation){ .from = from,
        .bit = UINT64_C(1) << joining->count++,
        .on = conditions_of(joining, from->on),
        .used = used_columns(joining, from) };
    relation->slot =
        row_slot_new(executor, &executor->frame.rows[from->index], width_of(from), relation->used);
    if (from->before_ms >= 0 && from->time && joining->count > 1)
        add_within(joining, relation);
    if (from->as_of)
        add_as_of(joining, relation, from);
    plan_add_inputs(joining->select->planner, from, &relation->inputs);
    relation->lateral = plan_needs_of(joining->select, &relation->inputs).relations;
    relation->prerequisite = relation->lateral;
    for (size_t i = 0; i < relation->on.count && is_outer(from); i++)
        relation->prerequisite |=
            plan_needs(joining->select, relation->on.items[i]).relations & ~relation->bit;
    if (is_outer(from)) /* without a left row, there is nothing to keep */
        relation->prerequisite |= 1;
    if (relation->lateral && keeps_right(from))
        executor_fail(executor, -EINVAL,
            "the right side of a RIGHT or FULL JOIN can't use columns of the left side");
    else if (relation->prerequisite >= relation->bit)
        executor_fail(executor, -EINVAL, "a join can't use the columns of a later relation");
}

struct sql_op *plan_from(struct select *select)
{
    struct joining joining = { .select = select, .executor = select->executor };
    size_t count = 0;
    for (const struct sql_from *from = select->query->from; from; from = from->next)
        count++;
    if (count > RELATIONS_MAX)
        executor_fail(
            select->executor, -EINVAL, "one FROM can have at most %d relations", RELATIONS_MAX);
    joining.relations = executor_alloc(select->executor, count, sizeof(*joining.relations));
    for (struct sql_from *from = select->query->from; from && !select->executor->status;
         from = from->next)
        add_relation(&joining, from);
    if (select->executor->status)
        return op_single(select->executor);
    for (size_t at = 0; !joining.op || (at < count && !select->executor->status);)
        at = join_run(&joining, at);
    return joining.op;
}
