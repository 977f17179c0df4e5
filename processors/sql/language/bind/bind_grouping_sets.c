/*
 * bind_grouping_sets.c - rewrites ROLLUP, CUBE and GROUPING SETS as a plain GROUP BY. See bind.h.
 *
 *     SELECT ..., SUM(x) FILTER (WHERE present)
 *     FROM (SELECT TRUE AS present, ... FROM ... WHERE ...)
 *         RIGHT JOIN (VALUES (0), (1), ...) AS s(n) ON TRUE
 *     WHERE present OR n IN (the empty sets)
 *     GROUP BY CASE WHEN n IN (the sets with a) THEN a END, ..., n
 *
 * The RIGHT JOIN gives the empty sets their row of totals even if there is no input.
 */
#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/parse.h"

static struct sql_expr *number(struct sql_binder *binder, struct sql_place place, uint64_t value)
{
    return bind_new_literal(binder, place, SQL_BIGINT, value_int((int64_t)value));
}

static struct sql_expr *present(struct sql_binder *binder, const struct sql_query *query)
{
    return bind_new_column(binder, query->place, query->from, 0);
}

/* Return whether the set of a row has one of the keys in `mask`. */
static struct sql_expr *in_sets(
    struct sql_binder *binder, const struct sql_query *query, uint64_t mask)
{
    struct sql_expr **args = NULL;
    size_t count = 0;
    *SQL_APPEND(binder->arena, args, count) =
        bind_new_column(binder, query->place, query->from->next, 0);
    for (size_t i = 0; i < query->set_count && bind_steps(binder, 1, query->place); i++) {
        if (query->sets[i] & mask)
            *SQL_APPEND(binder->arena, args, count) = query->from->next->query->values[i];
    }
    return bind_new_expr(binder, EXPR_IN, NULL, args, count);
}

/* Return `inside` for the sets that have a key, and `outside` for the others. */
static struct sql_expr *choose(struct sql_binder *binder, const struct sql_query *query,
    const struct sql_expr *key, struct sql_expr *inside, struct sql_expr *outside)
{
    uint64_t mask = 0;
    for (size_t i = 0; i + 1 < query->group_count; i++)
        mask |= (uint64_t)sql_expr_equal(query->groups[i], key) << i;
    if (!mask)
        bind_fail(binder, key->place, "GROUPING takes expressions of GROUP BY");
    struct sql_expr *args[] = { in_sets(binder, query, mask), inside, outside };
    struct sql_expr *choice = bind_new_expr(binder, EXPR_CASE, NULL, args, ARRAY_COUNT(args));
    bind_expr(binder, choice);
    return choice;
}

void bind_sets_from(struct sql_binder *binder, struct sql_query *query)
{
    struct sql_from *rows = sql_new_from(binder->arena, query->place);
    struct sql_from *sets = rows->next = sql_new_from(binder->arena, query->place);
    for (const struct sql_from *from = query->from; from; from = from->next) {
        if (from->window.implied)
            bind_fail(binder, from->window.place,
                "with grouping sets, write TUMBLE, HOP or SESSION in FROM");
    }
    rows->kind = sets->kind = FROM_QUERY;
    rows->nested = true;
    rows->query = sql_new(binder->arena, sizeof(*rows->query));
    *rows->query =
        (struct sql_query){ .place = query->place, .from = query->from, .where = query->where };
    struct sql_query *values = sets->query = sql_new(binder->arena, sizeof(*values));
    *values = (struct sql_query){ .place = query->place, .row_count = query->set_count };
    for (size_t i = 0; i < query->set_count; i++)
        *SQL_APPEND(binder->arena, values->values, values->value_count) =
            number(binder, query->place, i);
    sets->join = JOIN_RIGHT;
    sets->on = bind_new_literal(binder, query->place, SQL_BOOLEAN, value_int(1));
    query->from = rows;
    bind_from(binder, query);
    if (*binder->error->text)
        return;
    binder->scope->name_count--; /* the number of the set has no name */
    query->where = bind_new_call(binder, "or", present(binder, query),
        bind_new_call(binder, "not", in_sets(binder, query, UINT64_MAX), NULL));
}

/* Replace GROUPING(a, b) by a number that has a bit for each argument that the set lacks. */
static void replace_grouping(struct sql_binder *binder, struct sql_expr *call)
{
    struct sql_expr *zero = number(binder, call->place, 0), *sum = zero;
    for (size_t i = 0; i < call->arg_count && !*binder->error->text; i++) {
        struct sql_expr *bit =
            number(binder, call->place, UINT64_C(1) << (call->arg_count - 1 - i));
        sum = bind_new_call(
            binder, "+", sum, choose(binder, binder->query, call->args[i], zero, bit));
    }
    *call = *sum;
}

void bind_grouping_call(struct sql_binder *binder, struct sql_expr *call)
{
    struct bind_scope *scope = binder->scope;
    if (!binder->query->set_count || binder->in_aggregate || binder->no_aggregates)
        bind_fail(
            binder, call->place, "GROUPING is for the result of ROLLUP, CUBE or GROUPING SETS");
    if (call->arg_count < 1 || call->arg_count > 63)
        bind_fail(binder, call->place, "GROUPING takes 1 to 63 expressions of GROUP BY");
    for (size_t i = 0; i < call->arg_count; i++)
        bind_expr(binder, call->args[i]);
    call->type = sql_type_of(SQL_BIGINT);
    if (scope->has_aliases)
        replace_grouping(binder, call);
    else
        *SQL_APPEND(binder->arena, scope->groupings, scope->grouping_count) = call;
}

void bind_sets_groups(struct sql_binder *binder, struct sql_query *query)
{
    *SQL_APPEND(binder->arena, query->groups, query->group_count) =
        bind_new_column(binder, query->place, query->from->next, 0);
    for (size_t i = 0; i < binder->scope->grouping_count; i++)
        replace_grouping(binder, binder->scope->groupings[i]);
}

void bind_sets_finish(struct sql_binder *binder, struct sql_query *query)
{
    struct sql_expr **keys = sql_new(binder->arena, query->group_count * sizeof(*keys));
    struct sql_expr *null = bind_new_literal(binder, query->place, SQL_NULL, value_null());
    for (size_t i = 0; i < query->group_count; i++) {
        struct sql_expr *key = query->groups[i];
        keys[i] = i + 1 < query->group_count ? choose(binder, query, key, key, null) : key;
    }
    query->groups = keys;
    for (size_t i = 0; i < query->aggregate_count; i++) {
        struct sql_expr *aggregate = query->aggregates[i], *condition = present(binder, query);
        aggregate->filter = aggregate->filter
                                ? bind_new_call(binder, "and", condition, aggregate->filter)
                                : condition;
    }
}
