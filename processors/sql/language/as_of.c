/* as_of.c - see as_of.h. */
#include "processors/sql/language/as_of.h"

static bool groups_or_ranks(const struct sql_query *query)
{
    bool found = query->group_count || query->group_all || query->qualify;
    for (size_t i = 0; i < query->item_count; i++)
        found |= query->items[i].expr && query->items[i].expr->over;
    return found || (query->from && query->from->query && groups_or_ranks(query->from->query));
}

void sql_check_history(
    const struct sql_statement *writer, struct sql_place place, struct sql_error *error)
{
    if (writer && writer->kind == STATEMENT_CREATE_AS && writer->table &&
        writer->query->emit != EMIT_FINAL && groups_or_ranks(writer->query))
        sql_fail(error, place.at, place.end,
            "AS OF needs every version of a row, but the query of %.*s writes only the last one "
            "of each commit; a plain join finds the present row",
            BYTES_ARG(writer->name));
}
