/* bind_from.c - finds the relations of a query and their columns. See bind.h. */
#include <errno.h>
#include <stdio.h>

#include "processors/sql/language/bind.h"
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

/* Find a common table expression, also one of an outer query. */
static const struct sql_with *find_with(const struct sql_binder *binder, struct bytes name)
{
    for (const struct sql_query *query = binder->query; query; query = query->parent) {
        for (const struct sql_with *with = query->with; with; with = with->next) {
            if (word_same(with->name, name))
                return with;
        }
    }
    return NULL;
}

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
    const struct sql_with *with = from->schema.len ? NULL : find_with(binder, from->name);
    if (with) {
        from->query = with->query;
        if (!with->query->columns)
            bind_fail(binder, from->place, "%.*s is not complete here", (int)from->name.len,
                (const char *)from->name.data);
        take_query_columns(binder, from, with->query);
        for (size_t i = 0; i < with->column_name_count && i < from->column_count; i++)
            from->columns[i].name = with->column_names[i];
        binder->query->needs_sqlite = true;
        return;
    }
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
        from->columns[from->relation->time_column].name;
    bind_expr(binder, time);
    return time;
}

int sql_bind_times(struct arena *arena, struct sql_query *query, const struct sql_names *names,
    struct sql_prepared *prepared, struct sql_error *error)
{
    struct sql_binder binder = {
        .arena = arena, .names = names, .prepared = prepared, .error = error, .query = query
    };
    binder.dialect_7 = query->dialect_7;
    for (struct sql_from *from = query->from; from && !*error->text; from = from->next) {
        if (from->kind == FROM_QUERY && sql_bind_times(arena, from->query, names, prepared, error))
            break;
        if (from->relation && from->relation->kind == RELATION_STREAM)
            (void)bind_time(&binder, from);
    }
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
    struct sql_from *visible = binder->visible;
    binder->visible = from;
    binder->no_aggregates = true;
    bind_expr(binder, from->expr);
    binder->visible = visible;
    binder->no_aggregates = false;
    if (*binder->error->text)
        return;
    if (from->expr->type.kind != SQL_ARRAY) {
        bind_fail(binder, from->expr->place, "UNNEST needs an ARRAY");
        return;
    }
    add_column(binder, from, from->alias.len ? from->alias : bytes_text("unnest"),
        from->expr->type.nested->fields[0].type);
    if (from->ordinality)
        add_column(binder, from, bytes_text("ordinality"), sql_type_of(SQL_BIGINT));
}

static void bind_file(struct sql_binder *binder, struct sql_from *from)
{
    const struct sql_names *names = binder->names;
    struct sql_error error = { 0 };
    if (from->window.kind)
        bind_fail(binder, from->window.place, "a file can't have windows");
    else if (!names->file)
        bind_fail(binder, from->place, "files can't be read here");
    else
        from->relation = names->file(names->file_context, binder->arena, from, &error);
    if (*error.text)
        bind_fail(binder, from->place, "%s", error.text);
}

static void bind_relation(struct sql_binder *binder, struct sql_from *from)
{
    struct sql_binder inner = *binder;
    switch (from->kind) {
    case FROM_NAME: bind_name(binder, from); break;
    case FROM_UNNEST: bind_unnest(binder, from); break;
    case FROM_QUERY:
        inner.visible = NULL; /* a subquery does not see the other relations of FROM */
        bind_query(&inner, from->query, binder->query->parent);
        binder->from_count = inner.from_count;
        take_query_columns(binder, from, from->query);
        break;
    case FROM_FILE:
    default:
        bind_file(binder, from);
        if (!from->relation)
            return;
        take_relation_columns(binder, from);
    }
    for (size_t i = 0; i < from->column_name_count; i++) {
        if (i >= from->column_count) {
            bind_fail(binder, from->place, "there are more names than its %zu columns",
                from->column_count);
            return;
        }
        from->columns[i].name = from->column_names[i];
    }
}

/* Turn USING (a, b) into a condition, and hide the second column of each name. */
static void bind_using(struct sql_binder *binder, struct sql_query *query, struct sql_from *from)
{
    for (size_t i = 0; i < from->using_count; i++) {
        struct sql_expr *sides[2], *equal = sql_new(binder->arena, sizeof(*equal));
        const struct sql_from *other = query->from;
        for (size_t side = 0; side < 2; side++) {
            sides[side] = sql_new(binder->arena, sizeof(**sides));
            sides[side]->kind = EXPR_COLUMN;
            sides[side]->place = from->place;
        }
        for (bool found = false; other != from && !found;) {
            for (size_t j = 0; j < other->column_count; j++)
                found |= word_same(other->columns[j].name, from->using_names[i]);
            other = found ? other : other->next;
        }
        const struct sql_from *relations[2] = { other, from };
        for (size_t side = 0; side < 2; side++) {
            struct bytes name =
                relations[side]->alias.len ? relations[side]->alias : relations[side]->name;
            *SQL_APPEND(binder->arena, sides[side]->names, sides[side]->name_count) = name;
            *SQL_APPEND(binder->arena, sides[side]->names, sides[side]->name_count) =
                from->using_names[i];
        }
        *equal = (struct sql_expr){ .kind = EXPR_CALL, .place = from->place };
        *SQL_APPEND(binder->arena, equal->names, equal->name_count) = bytes_text("=");
        *SQL_APPEND(binder->arena, equal->args, equal->arg_count) = sides[0];
        *SQL_APPEND(binder->arena, equal->args, equal->arg_count) = sides[1];
        if (from->on) {
            struct sql_expr *both = sql_new(binder->arena, sizeof(*both));
            *both = (struct sql_expr){ .kind = EXPR_CALL, .place = from->place };
            *SQL_APPEND(binder->arena, both->names, both->name_count) = bytes_text("and");
            *SQL_APPEND(binder->arena, both->args, both->arg_count) = from->on;
            *SQL_APPEND(binder->arena, both->args, both->arg_count) = equal;
            equal = both;
        }
        from->on = equal;
        for (size_t j = 0; j < from->column_count; j++)
            from->columns[j].hidden |= word_same(from->columns[j].name, from->using_names[i]);
    }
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

void bind_from(struct sql_binder *binder, struct sql_query *query)
{
    for (struct sql_from *from = query->from; from && !*binder->error->text; from = from->next) {
        if (binder->from_count == SQL_FROM_MAX) {
            bind_fail(
                binder, from->place, "a statement can have at most %d relations", SQL_FROM_MAX);
            return;
        }
        from->index = binder->from_count++;
        bind_relation(binder, from);
        if (*binder->error->text)
            return;
        if (from->window.kind)
            bind_window(binder, from);
        from->used = sql_new(binder->arena, (sql_from_width(from) + 1) * sizeof(*from->used));
        binder->visible = from->next;
        binder->no_aggregates = true;
        if (from->window.kind)
            bind_window_time(binder, from);
        if (from->using_count)
            bind_using(binder, query, from);
        if (from->before_ms >= 0)
            bind_within(binder, query, from);
        if (from->on)
            bind_condition(binder, from->on, "ON");
        binder->visible = NULL;
        binder->no_aggregates = false;
    }
}
