/* query.c - see query.h. */
#include "processors/sql/live/query.h"

#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/live/parts.h"
#include "processors/sql/live/stages/stages.h"

/* Return the first relation of a query, also inside of subqueries; or NULL. */
static const struct sql_from *first_relation(const struct sql_query *query)
{
    const struct sql_from *from = query->from;
    while (from && from->query)
        from = from->query->from;
    return from && from->relation ? from : NULL;
}

static enum sql_misfit on_error_of(const struct sql_statement *statement)
{
    const struct sql_from *first = first_relation(statement->query);
    struct bytes own = sql_property(statement, "on_error");
    if (!own.data)
        return first ? first->relation->on_error : MISFIT_DEAD;
    return word_equal(own, "drop")   ? MISFIT_DROP
           : word_equal(own, "fail") ? MISFIT_FAIL
                                     : MISFIT_DEAD;
}

/* Return whether only a query without stages can run this, so that its error says most. */
static bool needs_window_store(const struct live_plan *plan)
{
    return plan->sink == SINK_GROUPS && plan->window &&
           (plan->window->window.kind == WINDOW_SESSION || plan->emit == EMIT_EVERY);
}

/* Check that the rows that INSERT INTO changes get the key that their table declares. */
static bool check_target_key(const struct live_query *query, struct sql_error *error)
{
    const struct live_plan *plan = &query->plan;
    const struct sql_statement *statement = plan->statement;
    const struct sql_relation *target = query->output;
    if (statement->kind != STATEMENT_INSERT || statement->dialect_7 || plan->appends || !target ||
        target->kind != RELATION_TABLE || !target->key_count || !live_key_parts(plan))
        return true;
    bool fits = live_key_parts(plan) == target->key_count;
    for (size_t i = 0; i < target->column_count; i++) {
        for (size_t j = 0; target->definitions[i].key && j < statement->query->column_count; j++)
            fits &= plan->is_key[j] ||
                    !word_same(target->columns[i].name, statement->query->columns[j].name);
    }
    if (!fits)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "the key of the result is not the PRIMARY KEY of %.*s", BYTES_ARG(statement->name));
    return fits;
}

struct live_query *live_query_make(struct arena *arena, const struct sql_statement *statement,
    const struct sql_relation *output, struct sql_error *error)
{
    const struct live_query empty = { .group_store = NO_STORE,
        .value_store = NO_STORE,
        .list_store = NO_STORE,
        .state_store = NO_STORE,
        .on_error = on_error_of(statement),
        .output = output };
    struct live_query *query = sql_new(arena, sizeof(*query));
    struct sql_error direct = { 0 };
    *query = empty;
    if (live_plan_make(arena, statement, &query->plan, &direct) &&
        live_parts_make(arena, query, &direct) && check_target_key(query, &direct))
        return query;
    if (needs_window_store(&query->plan)) {
        sql_fail(error, direct.at, direct.end, "%s", direct.text);
        return NULL;
    }
    *query = empty;
    return stages_plan(arena, statement, query, error) ? query : NULL;
}
