/* bind_from.c - finds the relations of a query and their columns. See bind.h. */
#include <errno.h>
#include <stdio.h>

#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/window.h"
#include "processors/sql/language/words.h"
#include "protocol/text/nearest.h"

static void add_column(
    struct sql_binder *binder, struct sql_from *from, struct bytes name, struct sql_type type)
{
    *SQL_APPEND(binder->arena, from->columns, from->column_count) =
        (struct sql_column){ .name = name, .type = type };
}

/* ---- names ----------------------------------------------------------------------------------- */

static void offer_name(void *nearest, struct bytes name)
{
    nearest_offer_bytes(nearest, name);
}

static void refuse_name(struct sql_binder *binder, const struct sql_from *from)
{
    char wanted[NEAREST_NAME_MAX + 1];
    struct nearest nearest;
    (void)snprintf(
        wanted, sizeof(wanted), "%.*s", (int)from->name.len, (const char *)from->name.data);
    nearest_init(&nearest, wanted);
    if (binder->names->each)
        binder->names->each(binder->names->context, offer_name, &nearest);
    const char *best = nearest.best;
    bind_fail(binder, from->place, "there is no stream, table or topic %s%s%s%s", wanted,
        best ? "; did you mean " : "", best ? best : "", best ? "?" : "");
}

/* Use the columns of another query. */
static void take_query_columns(
    struct sql_binder *binder, struct sql_from *from, const struct sql_query *query)
{
    for (size_t i = 0; i < query->column_count; i++)
        add_column(binder, from, query->columns[i].name, query->columns[i].type);
}

static void take_relation_columns(struct sql_binder *binder, struct sql_from *from)
{
    const struct sql_relation *relation = from->relation;
    from->column_count = relation->column_count;
    from->columns = arena_copy(binder->arena, relation->columns,
        (relation->column_count + PSEUDO_COUNT) * sizeof(*relation->columns));
    CHECK(from->columns);
}

static void bind_name(struct sql_binder *binder, struct sql_from *from)
{
    if (bind_with_name(binder, from) || bind_view_name(binder, from))
        return;
    from->relation = binder->names->find(binder->names->context, from->schema, from->name);
    if (!from->relation) {
        refuse_name(binder, from);
        return;
    }
    take_relation_columns(binder, from);
}

/* ---- windows --------------------------------------------------------------------------------- */

/* Add the columns of a window. */
static void bind_window(struct sql_binder *binder, struct sql_from *from)
{
    static const char *const names[] = { "window_start", "window_end", "window_time" };
    struct sql_window *window = &from->window;
    size_t declared = from->column_count, hidden = from->relation ? PSEUDO_COUNT : 0;
    struct sql_column *columns =
        sql_new(binder->arena, (declared + hidden + ARRAY_COUNT(names)) * sizeof(*columns));
    if (from->columns)
        memcpy(columns, from->columns, (declared + hidden) * sizeof(*columns));
    from->columns = columns;
    bind_window_bounds(binder, window);
    from->window_column = (uint32_t)(declared + hidden);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        columns[declared + hidden + i] =
            (struct sql_column){ .name = bytes_text(names[i]), .type = sql_type_of(SQL_TIMESTAMP) };
}

/* Return the time attribute of a relation. It can be a computed column. */
static struct sql_expr *bind_time(struct sql_binder *binder, struct sql_from *from)
{
    if (from->time)
        return from->time;
    struct sql_expr *time = from->time = sql_new(binder->arena, sizeof(*time));
    *time = (struct sql_expr){ .kind = EXPR_COLUMN, .place = from->place, .from = from };
    *SQL_APPEND(binder->arena, time->names, time->name_count) =
        from->relation->columns[from->relation->time_column].name;
    bind_expr(binder, time);
    return time;
}

static void bind_times(struct sql_binder *binder, struct sql_query *query)
{
    for (; query && !query->has_times; query = query->other) {
        query->has_times = true;
        for (struct sql_from *from = query->from; from; from = from->next) {
            bind_times(binder, from->query);
            binder->query = binder->scope->query = query;
            if (from->relation && from->relation->kind == RELATION_STREAM)
                (void)bind_time(binder, from);
        }
    }
}

int sql_bind_times(struct arena *arena, struct sql_query *query, const struct sql_names *names,
    struct sql_prepared *prepared, struct sql_error *error)
{
    struct bind_scope scope = { .query = query };
    struct sql_binder binder = { .arena = arena,
        .names = names,
        .prepared = prepared,
        .error = error,
        .query = query,
        .scope = &scope };
    binder.dialect_7 = query->dialect_7;
    bind_times(&binder, query);
    return *error->text ? -EINVAL : 0;
}

/* Find the time by which the windows are made. */
static void bind_window_time(struct sql_binder *binder, struct sql_from *from)
{
    struct sql_window *window = &from->window;
    if (!window->time) {
        if (!from->relation) {
            bind_fail(binder, window->place, "a window over a query needs DESCRIPTOR(column)");
            return;
        }
        window->time = bind_time(binder, from);
    }
    bind_expr(binder, window->time);
    if (!*binder->error->text && window->time->type.kind != SQL_TIMESTAMP)
        bind_fail(binder, window->time->place, "windows need a column of the type TIMESTAMP");
    for (size_t i = 0; i < window->partition_count; i++)
        bind_expr(binder, window->partition[i]);
}

/* ---- relations ------------------------------------------------------------------------------- */

static void bind_unnest(struct sql_binder *binder, struct sql_from *from)
{
    bool no_aggregates = binder->no_aggregates;
    binder->no_aggregates = true;
    bind_expr(binder, from->expr);
    binder->no_aggregates = no_aggregates;
    if (from->expr->type.kind == SQL_MAP && !from->exploded) {
        from->expr = bind_new_call(binder, "map_entries", from->expr, NULL);
        from->by_fields = true;
    }
    if (from->expr->type.kind != SQL_ARRAY)
        bind_fail(binder, from->expr->place,
            from->exploded ? "EXPLODE needs an ARRAY" : "UNNEST needs an ARRAY or a MAP");
    if (from->join == JOIN_RIGHT || from->join == JOIN_FULL)
        bind_fail(binder, from->place, "UNNEST can't be the right side of a RIGHT or FULL JOIN");
    if (*binder->error->text)
        return;
    struct sql_type element = from->expr->type.nested->fields[0].type;
    from->by_fields |=
        element.kind == SQL_STRUCT && from->column_name_count > 1U + from->ordinality;
    add_column(binder, from, from->alias.len ? from->alias : bytes_text("unnest"), element);
    if (from->ordinality)
        add_column(binder, from, bytes_text("ordinality"), sql_type_of(SQL_BIGINT));
}

void bind_explode(struct sql_binder *binder, struct sql_expr *call)
{
    struct sql_from **end = &binder->query->from;
    bool again = false;
    if (!binder->scope->in_items || binder->no_aggregates || call->arg_count != 1) {
        bind_fail(binder, call->place,
            "%.*s(array) can stand only in the SELECT list, and not inside another one",
            BYTES_ARG(call->names[0]));
        return;
    }
    for (; *end; end = &(*end)->next)
        again |= (*end)->exploded;
    if (again)
        bind_fail(binder, call->place,
            "a SELECT list can have only one %.*s; UNNEST in FROM has no such limit",
            BYTES_ARG(call->names[0]));
    struct sql_from *from = sql_new_from(binder->arena, call->place);
    from->kind = FROM_UNNEST;
    from->join = binder->query->from ? JOIN_CROSS : JOIN_NONE;
    from->exploded = true;
    from->alias = call->names[0];
    from->expr = call->args[0];
    binder->scope->in_explode = true;
    bind_unnest(binder, from);
    binder->scope->in_explode = false;
    if (!bind_count_relation(binder, from))
        return;
    from->used = sql_new(binder->arena, 2 * sizeof(*from->used));
    *end = from;
    *call = *bind_new_column(binder, call->place, from, 0);
}

static void bind_file(struct sql_binder *binder, struct sql_from *from)
{
    const struct sql_names *names = binder->names;
    struct sql_error error = { 0 };
    if (from->window.kind)
        bind_fail(binder, from->window.place, "a file can't have windows");
    else if (!names->file)
        bind_fail(binder, from->place,
            "only a SELECT that ends can read a file; INSERT INTO name SELECT loads one into a "
            "declared stream");
    else
        from->relation = names->file(names->file_context, binder->arena, from, &error);
    if (*error.text)
        bind_fail(binder, from->place, "%s", error.text);
}

/* Bind a query in FROM. It sees the columns of outer queries, but not the relations beside it. */
static void bind_derived(struct sql_binder *binder, struct sql_from *from)
{
    binder->scope->closed = true;
    bind_query(binder, from->query, binder->query->parent);
    binder->scope->closed = false;
    take_query_columns(binder, from, from->query);
}

static void add_name(struct sql_binder *binder, struct bind_name name)
{
    if (bind_steps(binder, 1, name.from->place))
        *SQL_APPEND(binder->arena, binder->scope->names, binder->scope->name_count) = name;
}

/* Bind a join in parentheses, and add its names. Its first column is always true. */
static void bind_nested_join(struct sql_binder *binder, struct sql_from *from)
{
    struct sql_query *query = from->query;
    struct bind_scope *outer = binder->scope, scope = { .outer = outer, .query = query };
    query->parent = binder->query->parent;
    query->item_count = 0;
    outer->closed = true;
    binder->scope = &scope;
    binder->query = query;
    binder->depth++;
    bind_from(binder, query);
    binder->no_aggregates = true;
    if (query->where)
        bind_condition(binder, query->where, "WHERE");
    binder->depth--;
    binder->query = outer->query;
    binder->scope = outer;
    outer->closed = false;
    (void)bind_export(binder, from,
        bind_new_literal(binder, from->place, SQL_BOOLEAN, value_int(1)), bytes_text("present"));
    for (size_t i = 0; i < scope.name_count; i++) {
        struct bind_name name = scope.names[i];
        name.from = from;
        name.inner = &scope.names[i];
        name.field = bytes_of(NULL, 0);
        name.merge = NULL;
        add_name(binder, name);
    }
}

/* Make the columns of a relation visible, under the names that its alias gives them. */
static void add_names(struct sql_binder *binder, struct sql_from *from)
{
    struct bind_scope *scope = binder->scope;
    const struct sql_nested *fields = from->by_fields ? from->columns[0].type.nested : NULL;
    struct bind_name name = {
        .relation = from->alias.len ? from->alias : from->name, .from = from, .in_star = true
    };
    size_t first = scope->name_count, count = from->column_count + (fields ? fields->count - 1 : 0);
    bool undeclared = from->relation && !from->relation->declared;
    for (size_t i = 0; fields && i < fields->count; i++) {
        name.name = name.field = fields->fields[i].name;
        add_name(binder, name);
    }
    name.field = bytes_of(NULL, 0);
    for (name.column = fields ? 1 : 0; name.column < sql_from_width(from); name.column++) {
        bool window = from->window.kind && name.column >= from->window_column;
        name.name = from->columns[name.column].name;
        name.pseudo = name.column >= from->column_count;
        name.in_star = window ? name.column < from->window_column + WINDOW_TIME
                              : undeclared || !from->columns[name.column].hidden;
        add_name(binder, name);
    }
    if (from->all_named && count != from->column_name_count)
        bind_fail(binder, from->place, "this query must have %zu column%s", from->column_name_count,
            from->column_name_count == 1 ? "" : "s");
    if (from->column_name_count > count)
        bind_fail(binder, from->place, "there are more names than its %zu columns", count);
    for (size_t i = 0; i < from->column_name_count && !*binder->error->text; i++) {
        scope->names[first + i].name = from->column_names[i];
        if (!fields)
            from->columns[i].name = from->column_names[i];
    }
}

static void bind_relation(struct sql_binder *binder, struct sql_from *from)
{
    switch (from->kind) {
    case FROM_NAME: bind_name(binder, from); break;
    case FROM_UNNEST: bind_unnest(binder, from); break;
    case FROM_QUERY: bind_derived(binder, from); break;
    case FROM_FILE:
    default:
        bind_file(binder, from);
        if (from->relation)
            take_relation_columns(binder, from);
    }
    if (*binder->error->text)
        return;
    if (from->window.kind)
        bind_window(binder, from);
    from->used = sql_new(binder->arena, (sql_from_width(from) + 1) * sizeof(*from->used));
    add_names(binder, from);
}

/* Bind the times that WITHIN compares: that of `from` and that of the first relation. */
static void bind_within(
    struct sql_binder *binder, const struct sql_query *query, struct sql_from *from)
{
    if (!from->relation || !query->from->relation) {
        bind_fail(binder, from->place, "WITHIN joins two streams");
        return;
    }
    (void)bind_time(binder, from);
    (void)bind_time(binder, query->from);
}

bool bind_count_relation(struct sql_binder *binder, struct sql_from *from)
{
    if (binder->from_count == SQL_FROM_MAX)
        bind_fail(binder, from->place,
            "a statement can have at most %d relations, with those of its subqueries and views",
            SQL_FROM_MAX);
    else
        from->index = binder->from_count++;
    return !*binder->error->text;
}

static void bind_as_of(struct sql_binder *binder, struct sql_from *from)
{
    const struct sql_relation *table = from->relation;
    bind_expr(binder, from->as_of);
    if (binder->names->continuous || *binder->error->text) /* its planner checks more */
        return;
    if (!table || table->kind != RELATION_TABLE || from->window.kind || from->join == JOIN_NONE ||
        from->join == JOIN_RIGHT || from->join == JOIN_FULL)
        bind_fail(
            binder, from->place, "FOR SYSTEM_TIME AS OF is for a table after JOIN or LEFT JOIN");
    else if (table->time_column != sql_pseudo_column(table, PSEUDO_TS))
        bind_fail(binder, from->place,
            "the rows of a table are valid from the times of their records, so the table can't "
            "have WATERMARK FOR or the property timestamp here");
    else if (from->as_of->type.kind != SQL_TIMESTAMP)
        bind_fail(binder, from->as_of->place, "AS OF needs a TIMESTAMP");
}

void bind_from(struct sql_binder *binder, struct sql_query *query)
{
    struct bind_scope *scope = binder->scope;
    for (struct sql_from *from = query->from; from && bind_count_relation(binder, from);
         from = from->next) {
        size_t first = scope->name_count;
        if (from->comma)
            scope->join_start = first;
        if (from->nested && from->window.kind)
            bind_fail(binder, from->window.place, "a join in parentheses can't have a window");
        else if (from->nested)
            bind_nested_join(binder, from);
        else
            bind_relation(binder, from);
        if (*binder->error->text)
            return;
        binder->no_aggregates = true;
        scope->first = first; /* a window is made from the columns of its own relation */
        if (from->window.kind)
            bind_window_time(binder, from);
        scope->first = 0;
        if (from->using_count || from->natural)
            bind_using(binder, from, first);
        if (from->before_ms >= 0)
            bind_within(binder, query, from);
        if (from->as_of)
            bind_as_of(binder, from);
        if (from->on)
            bind_condition(binder, from->on, "ON");
        binder->no_aggregates = false;
    }
}
