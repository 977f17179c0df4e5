/* flatten.c - see flatten.h. */
#include "processors/sql/live/flatten.h"

#include "processors/sql/language/parse.h"

/* Merged queries share their expressions, which can grow exponentially with each level. */
enum { SHARED_NODES_MAX = 2000 };

/* Return whether an expression has no OVER, and at most *left nodes. Subtracts them from *left. */
static bool can_share(const struct sql_expr *expr, size_t *left)
{
    bool can = !expr->over && (*left)-- > 0;
    for (size_t i = 0; i < expr->arg_count && can; i++)
        can = can_share(expr->args[i], left);
    return can;
}

/* Return whether each row of the query is computed from one row of its relations. */
static bool is_simple(const struct sql_query *query)
{
    bool simple = query->from && !query->grouped && !query->distinct && !query->order_count &&
                  !query->limit && !query->offset && !query->other && !query->with &&
                  !query->row_count && !query->partition_count && query->emit == EMIT_DEFAULT;
    for (size_t i = 0; i < query->item_count && simple; i++)
        simple = can_share(
            query->items[i].expr, &(size_t){ query->dialect_7 ? SIZE_MAX : SHARED_NODES_MAX });
    return simple;
}

/* Replace the columns of `from` by the expressions that the inner query has for them. */
static void replace_columns(
    struct sql_expr *expr, const struct sql_from *from, const struct sql_query *inner)
{
    if (!expr)
        return;
    if (expr->kind == EXPR_COLUMN && expr->from == from && expr->column >= inner->item_count) {
        expr->from = inner->from; /* a column of the window: see move_window */
        expr->column += inner->from->window_column - from->window_column;
        return;
    }
    if (expr->kind == EXPR_COLUMN && expr->from == from) {
        *expr = *inner->items[expr->column].expr;
        return;
    }
    for (size_t i = 0; i < expr->arg_count; i++)
        replace_columns(expr->args[i], from, inner);
    replace_columns(expr->filter, from, inner);
    for (size_t i = 0; expr->over && i < expr->over->partition_count; i++)
        replace_columns(expr->over->partition[i], from, inner);
    for (size_t i = 0; expr->over && i < expr->over->order_count; i++)
        replace_columns(expr->over->order[i].expr, from, inner);
}

static void replace_all(struct sql_query *query, const struct sql_query *inner)
{
    const struct sql_from *from = query->from;
    for (size_t i = 0; i < query->item_count; i++) {
        replace_columns(query->items[i].expr, from, inner);
        replace_columns(query->outputs[i], from, inner);
    }
    for (size_t i = 0; i < query->group_count; i++)
        replace_columns(query->groups[i], from, inner);
    for (size_t i = 0; i < query->aggregate_count; i++)
        replace_columns(query->aggregates[i], from, inner);
    for (size_t i = 0; i < query->partition_count; i++)
        replace_columns(query->partition[i], from, inner);
    replace_columns(query->where, from, inner);
    replace_columns(query->having, from, inner);
    replace_columns(query->having_output, from, inner);
    for (const struct sql_from *next = from->next; next; next = next->next) {
        replace_columns(next->on, from, inner);
        replace_columns(next->expr, from, inner);
        replace_columns(next->as_of, from, inner);
    }
}

/* Return whether the window of a subquery can be that of the subquery's relation. */
static bool can_move_window(const struct sql_query *inner)
{
    const struct sql_from *from = inner->from;
    return from->relation && from->relation->kind == RELATION_STREAM && !from->next &&
           !from->window.kind;
}

static void move_window(struct arena *arena, const struct sql_from *from, struct sql_query *inner)
{
    struct sql_from *to = inner->from;
    size_t width = sql_from_width(to);
    struct sql_column *columns = sql_new(arena, (width + WINDOW_COLUMNS) * sizeof(*columns));
    bool *used = sql_new(arena, (width + WINDOW_COLUMNS + 1) * sizeof(*used));
    memcpy(columns, to->columns, width * sizeof(*columns));
    memcpy(used, to->used, width * sizeof(*used));
    memcpy(columns + width, from->columns + from->window_column, WINDOW_COLUMNS * sizeof(*columns));
    memcpy(used + width, from->used + from->window_column, WINDOW_COLUMNS * sizeof(*used));
    to->columns = columns;
    to->used = used;
    to->window = from->window;
    to->window_column = (uint32_t)width;
    replace_columns(to->window.time, from, inner);
    for (size_t i = 0; i < to->window.partition_count; i++)
        replace_columns(to->window.partition[i], from, inner);
}

void live_flatten(struct sql_script *script, struct sql_query *query, struct sql_error *error)
{
    struct sql_from *from = query->from;
    if (!from || from->kind != FROM_QUERY)
        return;
    struct sql_query *inner = from->query;
    live_flatten(script, inner, error);
    bool keeps_rows = true; /* no join adds NULL rows for the first relation */
    for (const struct sql_from *next = from->next; next; next = next->next)
        keeps_rows &= next->join != JOIN_RIGHT && next->join != JOIN_FULL;
    if (!is_simple(inner) || !keeps_rows || (from->window.kind && !can_move_window(inner)) ||
        *error->text)
        return;
    if (from->window.kind)
        move_window(&script->arena, from, inner);
    replace_all(query, inner);
    struct sql_from *last = inner->from;
    while (last->next)
        last = last->next;
    last->next = from->next;
    query->from = inner->from;
    if (inner->where && query->where)
        query->where = bind_operator(&script->arena, "and", inner->where, query->where, error);
    else if (inner->where)
        query->where = inner->where;
}
