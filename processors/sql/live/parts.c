/* parts.c - see parts.h. */
#include "processors/sql/live/parts.h"

#include "processors/sql/language/parse.h"
#include "processors/sql/rows/writer.h"
#include "protocol/base/numbers.h"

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

bool live_find_equal(struct arena *arena, struct live_part *part, struct sql_expr *on)
{
    const struct sql_from *from = part->from;
    if (sql_is_call(on, "and", 2)) {
        bool first = live_find_equal(arena, part, on->args[0]);
        return live_find_equal(arena, part, on->args[1]) && first;
    }
    if (!sql_is_call(on, "=", 2))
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

bool live_check_lookup(const struct live_part *part, struct sql_error *error)
{
    const struct sql_from *from = part->from;
    const struct sql_relation *relation = from->relation;
    bool complete = relation->key_count > 0;
    for (size_t i = 0; i < relation->column_count; i++)
        complete &= !relation->definitions[i].key || has_column(part, i);
    if (from->join == JOIN_RIGHT || from->join == JOIN_FULL)
        return refuse(error, from->place, "a stream can join a table by JOIN and LEFT JOIN");
    if (!relation->key_count)
        return refuse(error, from->place,
            "the table has no PRIMARY KEY to join on: its query must select all parts of its key, "
            "also ROW_NUMBER if that can exceed 1. If it has ROW_NUMBER and dialect 7, create it "
            "again");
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
    if (sql_is_call(where, "and", 2)) {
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
    /* The streams are joined before the relations between them. */
    if (index > 1 && !query->plan.statement->dialect_7)
        return refuse(error, from->place, "the second stream must follow the first one");
    if (query->plan.query->from->window.kind)
        return refuse(error, query->plan.query->from->window.place,
            "create a stream of the join first, then use windows over it");
    query->stream_part = index;
    query->before_ms = from->before_ms;
    query->after_ms = from->after_ms;
    query->join_grace_ms = from->within_grace_ms > 0 ? from->within_grace_ms : 0;
    return true;
}

/* Let a join of streams wait as long as their records may be late. */
static void add_join_grace(struct live_query *query)
{
    struct bytes grace = sql_property(query->plan.statement, "grace");
    int64_t grace_ms = 0;
    if (grace.data)
        (void)sql_interval_text(grace, &grace_ms);
    query->join_grace_ms +=
        grace_ms + int64_max(query->parts[0].from->relation->delay_ms,
                       query->parts[query->stream_part].from->relation->delay_ms);
}

/* Return the first of two values that is not NULL. */
static struct sql_value run_either(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value value = sql_run(expr->args[0], frame);
    return value.tag != VALUE_NULL ? value : sql_run(expr->args[1], frame);
}

/* Make the values that ON equates the key of the results of a join of streams. */
static void use_join_key(struct arena *arena, struct live_query *query)
{
    const struct live_part *part = &query->parts[query->stream_part];
    struct live_plan *plan = &query->plan;
    bool outer = part->from->join == JOIN_RIGHT || part->from->join == JOIN_FULL;
    for (size_t i = 0; i < part->equal_count && i < SQL_KEY_COLUMNS_MAX; i++) {
        struct sql_expr *key = sql_new(arena, sizeof(*key)), *own = part->own[i];
        size_t count = plan->key_count;
        *key = (struct sql_expr){ .kind = EXPR_CALL, .type = own->type, .run = run_either };
        /* Without a partner, an expression of the missing side need not be NULL. */
        *SQL_APPEND(arena, key->args, key->arg_count) = outer ? own : part->others[i];
        *SQL_APPEND(arena, key->args, key->arg_count) = part->others[i];
        *SQL_APPEND(arena, plan->keys, plan->key_count) = key;
        *SQL_APPEND(arena, plan->key_columns, count) = part->from->columns[own->column];
    }
}

/* Return whether a relation before this one reads the same topic, other than to join streams. */
static bool is_read_twice(const struct live_query *query, size_t index)
{
    const struct sql_relation *own = query->parts[index].from->relation;
    for (size_t i = 0; i < index; i++) {
        const struct sql_relation *other = query->parts[i].from->relation;
        if (other && bytes_equal(other->topic, own->topic) &&
            (other->kind != RELATION_STREAM || own->kind != RELATION_STREAM))
            return true;
    }
    return false;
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
        if (is_read_twice(query, query->part_count - 1))
            return refuse(error, from->place, "the topic is read twice");
        if (from->on && !live_find_equal(arena, part, from->on))
            part->rest = from->on;
        if (!(stream ? check_stream(query, query->part_count - 1, error)
                     : live_check_lookup(part, error)))
            return false;
    }
    if (query->stream_part && !query->plan.statement->dialect_7) {
        add_join_grace(query);
        if (query->plan.sink == SINK_ROWS && !query->plan.key_count)
            use_join_key(arena, query);
    }
    struct live_part *second = &query->parts[query->stream_part];
    if (query->stream_part && second->from->join == JOIN_INNER && query->plan.query->where) {
        find_filters(arena, &query->parts[0], query->plan.query->where);
        find_filters(arena, second, query->plan.query->where);
    }
    return true;
}
