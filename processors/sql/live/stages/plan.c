/* plan.c - chooses the stages for the clauses of a query. See stages.h. */
#include <xxhash.h>

#include "processors/sql/live/stages/build.h"

/* The conditions that an outer query has for the rows of a subquery. */
struct outer {
    const struct sql_from *from;
    struct stage_conditions conditions;
};

static struct stage_input plan_query(
    struct stage_builder *builder, const struct sql_query *query, const struct outer *outer);

/* ---- FROM and WHERE -------------------------------------------------------------------------- */

/* Return whether an expression uses only the relations from `first` to `last`. */
static bool uses_only(
    const struct sql_expr *expr, const struct sql_from *first, const struct sql_from *last)
{
    bool only = expr->kind != EXPR_COLUMN;
    for (const struct sql_from *from = first; !only && from != last->next; from = from->next)
        only = expr->from == from;
    for (size_t i = 0; i < expr->arg_count && only; i++)
        only = uses_only(expr->args[i], first, last);
    return only;
}

/* Move the conditions that use only the relations from `first` to `last`. */
static void take_conditions(struct stage_builder *builder, struct stage_conditions *conditions,
    const struct sql_from *first, const struct sql_from *last, struct stage_conditions *to)
{
    struct stage_conditions left = { 0 };
    for (size_t i = 0; i < conditions->count; i++) {
        struct sql_expr *expr = conditions->exprs[i];
        struct stage_conditions *list = uses_only(expr, first, last) ? to : &left;
        *SQL_APPEND(builder->arena, list->exprs, list->count) = expr;
    }
    *conditions = left;
}

/* Return whether a later join can give rows in which this relation is NULL. */
static bool is_padded_later(const struct sql_from *from)
{
    bool padded = false;
    for (from = from->next; from; from = from->next)
        padded |= from->join == JOIN_RIGHT || from->join == JOIN_FULL;
    return padded;
}

/* Plan a stream, a table or a subquery, with conditions that use nothing else. */
static struct stage_input plan_relation(
    struct stage_builder *builder, const struct sql_from *from, struct stage_conditions conditions)
{
    struct stage_input input = { 0 };
    if (from->query) {
        input.stage = plan_query(builder, from->query, &(struct outer){ from, conditions }).stage;
        for (size_t i = 0; i < input.stage->width && !stage_failed(builder); i++)
            input.stage->columns[i].unused = !from->used[i];
        stage_add_name(builder, &input, from, NULL, 0);
    } else {
        input = stage_add_source(builder, from);
    }
    if (from->window.kind && !stage_failed(builder))
        stage_add_window(builder, &input, from);
    stage_add_filter(builder, &input, conditions);
    return input;
}

/* Append the condition early <= late + ms, a half of WITHIN. */
static void add_within(struct stage_builder *builder, struct sql_expr *early, struct sql_expr *late,
    int64_t ms, struct stage_conditions *to)
{
    struct sql_expr *interval = sql_new(builder->arena, sizeof(*interval));
    *interval = (struct sql_expr){ .kind = EXPR_LITERAL,
        .bound = true,
        .type = sql_type_of(SQL_INTERVAL),
        .constant = value_int(ms),
        .run = run_literal };
    late = bind_operator(builder->arena, "+", late, interval, builder->error);
    stage_split(builder, bind_operator(builder->arena, "<=", early, late, builder->error), to);
}

/* Join a relation to those before it. Conditions of WHERE become a part of an inner join. */
static void plan_join(struct stage_builder *builder, struct stage_input *input,
    const struct sql_from *first, const struct sql_from *from, struct stage_conditions *where)
{
    struct stage_conditions on = { 0 }, own = { 0 };
    bool inner = from->join == JOIN_INNER || from->join == JOIN_CROSS;
    bool table = from->relation && from->relation->kind == RELATION_TABLE;
    stage_split(builder, from->on, &on);
    if (from->before_ms >= 0) {
        add_within(builder, first->time, from->time, from->before_ms, &on);
        add_within(builder, from->time, first->time, from->after_ms, &on);
    }
    if (inner && !is_padded_later(from))
        take_conditions(builder, where, first, from, &on);
    if (from->kind == FROM_UNNEST) {
        stage_add_unnest(builder, input, from, on);
    } else if (from->as_of || (table && !input->stage->changes)) {
        stage_add_lookup(builder, input, from, on);
    } else if (from->relation && !table && first->relation &&
               first->relation->kind == RELATION_TABLE) {
        stage_refuse(builder, from->place, "write the stream first: FROM stream JOIN table");
    } else {
        if (inner || from->join == JOIN_LEFT)
            take_conditions(builder, &on, from, from, &own);
        struct stage_input right = plan_relation(builder, from, own);
        if (!stage_failed(builder))
            stage_add_join(builder, input, &right, from, on);
    }
}

static struct stage_input plan_from(struct stage_builder *builder, const struct sql_query *query)
{
    const struct sql_from *first = query->from;
    struct stage_conditions where = { 0 }, own = { 0 };
    stage_split(builder, query->where, &where);
    if (first->as_of)
        stage_refuse(builder, first->place, "FOR SYSTEM_TIME AS OF is for a table that is joined");
    if (!is_padded_later(first))
        take_conditions(builder, &where, first, first, &own);
    struct stage_input input = plan_relation(builder, first, own);
    for (const struct sql_from *from = first->next; from && !stage_failed(builder);
         from = from->next)
        plan_join(builder, &input, first, from, &where);
    stage_add_filter(builder, &input, where);
    return input;
}

/* ---- window functions ------------------------------------------------------------------------ */

/* Return the greatest value that a condition such as rn <= 3 allows for a column; or INT64_MAX. */
static int64_t upper_limit(const struct sql_expr *expr, const struct sql_from *from, size_t column)
{
    static const struct {
        const char *name;
        size_t side; /* of the column */
        int64_t less;
    } forms[] = { { "<=", 0, 0 }, { "<", 0, 1 }, { "=", 0, 0 }, { ">=", 1, 0 }, { ">", 1, 1 },
        { "=", 1, 0 } };
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++) {
        if (!sql_is_call(expr, forms[i].name, 2))
            continue;
        const struct sql_expr *own = expr->args[forms[i].side];
        const struct sql_expr *limit = expr->args[!forms[i].side];
        if (own->kind == EXPR_COLUMN && own->from == from && own->column == column &&
            limit->kind == EXPR_LITERAL && limit->constant.tag == VALUE_INT &&
            limit->constant.i > 0)
            return limit->constant.i - forms[i].less;
    }
    return INT64_MAX;
}

static void plan_lags(
    struct stage_builder *builder, struct stage_input *input, const struct sql_expr *expr)
{
    if (stage_failed(builder))
        return;
    if (expr->over && expr->over->function == OVER_LAG)
        stage_add_lag(builder, input, expr);
    for (size_t i = 0; i < expr->arg_count && !expr->over; i++)
        plan_lags(builder, input, expr->args[i]);
}

/* Plan the first ROW_NUMBER of the SELECT list. It comes last, because it leaves out rows. */
static void plan_ranks(struct stage_builder *builder, struct stage_input *input,
    const struct sql_query *query, const struct outer *outer)
{
    for (size_t i = 0; i < query->item_count && !stage_failed(builder); i++) {
        const struct sql_expr *expr = query->items[i].expr;
        if (!expr->over || expr->over->function != OVER_ROW_NUMBER)
            continue;
        int64_t limit = INT64_MAX;
        for (size_t j = 0; outer && j < outer->conditions.count; j++) {
            int64_t own = upper_limit(outer->conditions.exprs[j], outer->from, i);
            limit = own < limit ? own : limit;
        }
        if (limit > LIVE_RANK_MAX)
            stage_refuse(builder, expr->place,
                "a continuous query needs a limit for ROW_NUMBER: SELECT ... FROM (SELECT ..., "
                "ROW_NUMBER() OVER (...) AS rn FROM ...) WHERE rn <= n, with n up to %d",
                LIVE_RANK_MAX);
        else
            stage_add_ranks(builder, input, expr, (size_t)limit);
        return;
    }
}

/* ---- queries --------------------------------------------------------------------------------- */

/* Return a stage that stands for a query with an error. */
static struct stage_input failed_input(struct stage_builder *builder)
{
    return (struct stage_input){ stage_new(builder, NULL, sizeof(struct stage), NULL, 0) };
}

/* Plan one SELECT of a query. */
static struct stage_input plan_select(
    struct stage_builder *builder, const struct sql_query *query, const struct outer *outer)
{
    struct stage_conditions having = { 0 };
    if (!query->from || query->row_count)
        stage_refuse(builder, query->place, "a continuous query needs a stream or a table in FROM");
    if (!query->from || stage_failed(builder))
        return failed_input(builder);
    struct stage_input input = plan_from(builder, query);
    if (query->grouped && !stage_failed(builder))
        stage_add_groups(builder, &input, query);
    stage_split(builder, query->having, &having);
    stage_add_filter(builder, &input, having);
    for (size_t i = 0; i < query->item_count; i++)
        plan_lags(builder, &input, query->items[i].expr);
    plan_ranks(builder, &input, query, outer);
    if (!stage_failed(builder))
        stage_add_select(builder, &input, query);
    if (query->distinct && !stage_failed(builder))
        stage_add_distinct(builder, &input, query);
    return input;
}

static void check_clauses(struct stage_builder *builder, const struct sql_query *query)
{
    if (query->order_count || query->limit || query->offset)
        stage_refuse(builder, query->order_count ? query->order[0].expr->place : query->place,
            "a continuous query has no end, so it can't have ORDER BY and LIMIT; ROW_NUMBER() "
            "gives the first rows of each window");
    for (const struct sql_with *with = query->with; with; with = with->next) {
        if (with->recursive)
            stage_refuse(builder, with->place, "a continuous query can't be recursive");
    }
    if (query->set_count)
        stage_refuse(builder, query->place,
            "a continuous query can't have ROLLUP, CUBE or GROUPING SETS: write a GROUP BY for "
            "each "
            "set, with UNION ALL");
    if (query->emit == EMIT_EVERY)
        stage_refuse(builder, query->place,
            "EMIT EVERY is for the groups or first rows of a stream; this query writes each change "
            "at once");
    if (query->partition_count && (query->other || query->distinct))
        stage_refuse(builder, query->partition[0]->place,
            "with UNION or DISTINCT, write SELECT * FROM (query) PARTITION BY ...");
    if (query->set != SET_NONE && query->set != SET_UNION && query->set != SET_UNION_ALL)
        stage_refuse(builder, query->place,
            "a continuous query can have UNION, but no INTERSECT or EXCEPT: write a join");
}

static struct stage_input plan_query(
    struct stage_builder *builder, const struct sql_query *query, const struct outer *outer)
{
    bool final = builder->final;
    size_t windows = builder->window_count;
    builder->final = query->emit == EMIT_DEFAULT ? final : query->emit == EMIT_FINAL;
    for (const struct sql_query *one = query; one; one = one->other) {
        check_clauses(builder, one);
        if (one != query && one->emit != EMIT_DEFAULT)
            stage_refuse(builder, one->place, "write EMIT after the last query of UNION");
    }
    struct stage_input input = plan_select(builder, query, outer);
    for (const struct sql_query *one = query->other; one && !stage_failed(builder);
         one = one->other) {
        const struct stage *other = plan_select(builder, one, outer).stage;
        if (!stage_failed(builder))
            stage_add_union(builder, &input, other);
        if (one->set == SET_UNION && !stage_failed(builder))
            stage_add_distinct(builder, &input, query);
    }
    if (query->emit == EMIT_FINAL && (builder->window_count == windows || input.stage->changes))
        stage_refuse(builder, query->place,
            "EMIT FINAL needs a window, which can end, in each GROUP BY and PARTITION BY");
    builder->final = final;
    return input;
}

bool stages_plan(struct arena *arena, const struct sql_statement *statement,
    struct live_query *query, struct sql_error *error)
{
    struct stage_plan *plan = sql_new(arena, sizeof(*plan));
    struct stage_builder builder = { arena, error, statement, plan, query->on_error,
        .grace_ms = -1 };
    struct bytes grace = sql_property(statement, "grace");
    if (grace.data)
        (void)sql_interval_text(grace, &builder.grace_ms);
    struct stage_input input = plan_query(&builder, statement->query, NULL);
    if (!stage_failed(&builder))
        stage_plan_output(&builder, &input, query);
    /* What follows the last state can change, unless earlier results must be taken back. */
    if (!input.stage->changes)
        builder.shape.len = builder.shape_len;
    XXH128_canonical_t *hash = sql_new(arena, sizeof(*hash));
    XXH128_canonicalFromHash(hash, XXH3_128bits(live_buf(&builder.shape).p, builder.shape.len));
    plan->shape = bytes_of(hash, sizeof(*hash));
    query->stages = plan;
    out_done(&builder.shape);
    return !stage_failed(&builder);
}

const char *stages_explain(const struct stage_plan *plan, size_t index)
{
    return plan->stages[index]->text;
}
