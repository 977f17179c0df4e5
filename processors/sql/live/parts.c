/* parts.c - see parts.h. */
#include "processors/sql/live/parts.h"

#include "processors/sql/language/parse.h"

static bool refuse(struct sql_error *error, struct sql_place place, const char *text)
{
    sql_fail(error, place.at, place.end, "%s", text);
    return false;
}

/* Return whether an expression uses columns of a relation. */
static bool uses(const struct sql_expr *expr, const struct sql_from *from)
{
    bool found = expr->kind == EXPR_COLUMN && expr->from == from;
    for (size_t i = 0; i < expr->arg_count && !found; i++)
        found = uses(expr->args[i], from);
    return found;
}

/* Collect the `column = value` conditions of ON. Returns whether ON has no other conditions. */
static bool find_equal(struct arena *arena, struct live_part *part, struct sql_expr *on)
{
    const struct sql_from *from = part->from;
    if (on->kind == EXPR_CALL && bytes_equal_text(on->names[0], "and")) {
        bool first = find_equal(arena, part, on->args[0]);
        return find_equal(arena, part, on->args[1]) && first;
    }
    if (on->kind != EXPR_CALL || !bytes_equal_text(on->names[0], "="))
        return false;
    for (size_t side = 0; side < 2; side++) {
        struct sql_expr *own = on->args[side], *other = on->args[1 - side];
        if (own->kind != EXPR_COLUMN || own->from != from || uses(other, from))
            continue;
        size_t count = part->equal_count;
        *SQL_APPEND(arena, part->own, part->equal_count) = own;
        *SQL_APPEND(arena, part->others, count) = other;
        return true;
    }
    return false;
}

static bool has_column(const struct live_part *part, size_t column)
{
    for (size_t i = 0; i < part->equal_count; i++) {
        if (part->own[i]->column == column)
            return true;
    }
    return false;
}

/* Check that ON gives the whole key of a table. */
static bool check_table(const struct live_part *part, struct sql_error *error)
{
    const struct sql_from *from = part->from;
    const struct sql_relation *relation = from->relation;
    bool complete = relation->key_count > 0;
    for (size_t i = 0; i < relation->column_count; i++)
        complete &= !relation->definitions[i].key || has_column(part, i);
    if (from->join != JOIN_INNER && from->join != JOIN_LEFT)
        return refuse(error, from->place, "a table can be joined by JOIN and LEFT JOIN");
    return complete ||
           refuse(error, from->on ? from->on->place : from->place,
               "ON must compare the whole PRIMARY KEY of the table, without conversion");
}

/* Return whether an expression uses columns of other relations. */
static bool uses_others(const struct sql_expr *expr, const struct sql_from *from)
{
    bool found = expr->kind == EXPR_COLUMN && expr->from != from;
    for (size_t i = 0; i < expr->arg_count && !found; i++)
        found = uses_others(expr->args[i], from);
    return found;
}

/* Find the conditions that use only one relation. */
static void find_filters(struct arena *arena, struct live_part *part, struct sql_expr *where)
{
    if (where->kind == EXPR_CALL && bytes_equal_text(where->names[0], "and")) {
        find_filters(arena, part, where->args[0]);
        find_filters(arena, part, where->args[1]);
    } else if (!uses_others(where, part->from)) {
        *SQL_APPEND(arena, part->filters, part->filter_count) = where;
    }
}

static bool check_stream(struct live_query *query, size_t index, struct sql_error *error)
{
    const struct live_part *part = &query->parts[index];
    const struct sql_from *from = part->from;
    if (from->before_ms < 0)
        return refuse(error, from->place,
            "two streams are joined by time: add WITHIN, as in JOIN b WITHIN INTERVAL '1' HOUR ON "
            "...");
    if (!part->equal_count)
        return refuse(error, from->on ? from->on->place : from->place,
            "ON must compare a column of the second stream with a value of the first one");
    for (size_t i = 0; i < part->equal_count; i++) {
        for (size_t j = 1; j < index; j++) {
            if (uses(part->others[i], query->parts[j].from))
                return refuse(error, from->on->place,
                    "the second stream can be compared only with the first one");
        }
    }
    if (query->plan.query->from->window.kind)
        return refuse(error, query->plan.query->from->window.place,
            "create a stream of the join first, then use windows over it");
    query->stream_part = index;
    query->before_ms = from->before_ms;
    query->after_ms = from->after_ms;
    query->join_grace_ms = from->within_grace_ms > 0 ? from->within_grace_ms : 0;
    return true;
}

bool live_parts_make(struct arena *arena, struct live_query *query, struct sql_error *error)
{
    const struct sql_from *first = query->plan.query->from;
    for (const struct sql_from *from = first; from; from = from->next) {
        if (query->part_count == LIVE_PARTS_MAX)
            return refuse(error, from->place, "a continuous query can have at most 16 relations");
        struct live_part *part = &query->parts[query->part_count++];
        *part = (struct live_part){ .from = from, .input = -1, .store = NO_STORE };
        if (!from->relation)
            continue;
        bool stream = from->relation->kind == RELATION_STREAM;
        /* If windows have an offset or a zone, the query must set the event time to shift it. */
        part->event_time = stream && (from->relation->time_column !=
                                             sql_pseudo_column(from->relation, PSEUDO_TS) ||
                                         first->window.offset_ms || first->window.zone);
        if (from == first)
            continue;
        if (from->on && !find_equal(arena, part, from->on))
            part->rest = from->on;
        if (!(stream ? check_stream(query, query->part_count - 1, error)
                     : check_table(part, error)))
            return false;
    }
    struct live_part *second = &query->parts[query->stream_part];
    if (query->stream_part && second->from->join == JOIN_INNER && query->plan.query->where) {
        find_filters(arena, &query->parts[0], query->plan.query->where);
        find_filters(arena, second, query->plan.query->where);
    }
    return true;
}
