/* bind_query.c - binds whole queries. See bind.h. */
#include "processors/sql/language/bind.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/text/c_locale.h"

void bind_fail(struct sql_binder *binder, struct sql_place place, const char *format, ...)
{
    char text[SQL_ERROR_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    sql_fail(binder->error, place.at, place.end, "%s", text);
}

/* ---- the SELECT list ------------------------------------------------------------------------- */

static void add_item(struct sql_binder *binder, struct sql_query *query, struct sql_item item)
{
    *SQL_APPEND(binder->arena, query->items, query->item_count) = item;
}

static void add_star_column(struct sql_binder *binder, struct sql_query *query,
    const struct sql_expr *star, struct sql_from *from, size_t column)
{
    struct sql_expr *expr = sql_new(binder->arena, sizeof(*expr));
    *expr = (struct sql_expr){ .kind = EXPR_COLUMN,
        .place = star->place,
        .bound = true,
        .type = from->columns[column].type,
        .from = from,
        .column = (uint32_t)column,
        .run = run_column };
    from->used[column] = true;
    add_item(binder, query, (struct sql_item){ expr, from->columns[column].name, false });
}

/* Replace * by the columns of all relations, and relation.* by those of one. */
static void expand_star(
    struct sql_binder *binder, struct sql_query *query, const struct sql_expr *star)
{
    bool found = false;
    for (struct sql_from *from = query->from; from; from = from->next) {
        struct bytes name = from->alias.len ? from->alias : from->name;
        if (star->name_count && !word_same(name, star->names[0]))
            continue;
        found = true;
        bool undeclared = from->relation && !from->relation->declared;
        for (size_t i = 0; i < from->column_count + (undeclared ? PSEUDO_COUNT : 0); i++) {
            if (sql_tree_full(binder->arena, star->place, binder->error))
                return;
            if (!from->columns[i].hidden || star->name_count || undeclared)
                add_star_column(binder, query, star, from, i);
        }
        for (size_t i = 0; i < WINDOW_TIME && from->window.kind; i++)
            add_star_column(binder, query, star, from, from->window_column + i);
    }
    if (!found)
        bind_fail(binder, star->place,
            query->from ? "there is no relation %.*s" : "* needs FROM%.*s",
            star->name_count ? (int)star->names[0].len : 0,
            star->name_count ? (const char *)star->names[0].data : "");
}

/* Return the name of a column without AS: that of the column or the function. */
static struct bytes default_name(
    struct sql_binder *binder, const struct sql_expr *expr, size_t index)
{
    char name[24];
    if (expr->kind == EXPR_COLUMN && expr->from)
        return expr->from->columns[expr->column].name;
    if (expr->kind == EXPR_CAST && expr->args[0]->kind == EXPR_COLUMN)
        return default_name(binder, expr->args[0], index);
    if (expr->kind == EXPR_CALL && expr->name_count && expr->names[0].data[0] == '.')
        return value_bytes(expr->args[1]->constant);
    if (expr->kind == EXPR_CALL && expr->name_count && c_isalpha(expr->names[0].data[0]) &&
        !memchr(expr->names[0].data, ' ', expr->names[0].len))
        return expr->names[0];
    int len = snprintf(name, sizeof(name), "column%zu", index + 1);
    return bytes_of(arena_copy(binder->arena, name, (size_t)len), (size_t)len);
}

static void bind_items(struct sql_binder *binder, struct sql_query *query)
{
    struct sql_item *items = query->items;
    size_t count = query->item_count;
    query->items = NULL;
    query->item_count = 0;
    for (size_t i = 0; i < count && !*binder->error->text; i++) {
        if (items[i].expr->kind == EXPR_STAR) {
            expand_star(binder, query, items[i].expr);
            continue;
        }
        bind_expr(binder, items[i].expr);
        if (!items[i].named)
            items[i].name = default_name(binder, items[i].expr, i);
        add_item(binder, query, items[i]);
    }
    query->outputs = sql_new(binder->arena, (query->item_count + 1) * sizeof(*query->outputs));
    query->columns = sql_new(binder->arena, (query->item_count + 1) * sizeof(*query->columns));
    query->column_count = query->item_count;
    for (size_t i = 0; i < query->item_count; i++) {
        query->outputs[i] = query->items[i].expr;
        query->columns[i] =
            (struct sql_column){ .name = query->items[i].name, .type = query->items[i].expr->type };
    }
}

/* VALUES: the columns are column1, column2 and so on. */
static void bind_values(struct sql_binder *binder, struct sql_query *query)
{
    size_t width = query->value_count / query->row_count;
    query->columns = sql_new(binder->arena, (width + 1) * sizeof(*query->columns));
    for (size_t i = 0; i < query->value_count; i++)
        bind_expr(binder, query->values[i]);
    for (size_t i = 0; i < width && !*binder->error->text; i++) {
        struct sql_expr common = { 0 };
        for (size_t row = 0; row < query->row_count; row++) {
            const struct sql_expr *value = query->values[row * width + i];
            if (!bind_widen(binder, &common, value))
                bind_fail(binder, value->place, "the values of this column have different types");
        }
        for (size_t row = 0; row < query->row_count && !*binder->error->text; row++) {
            struct sql_expr **value = &query->values[row * width + i];
            *value = bind_cast(binder, *value, common.type);
        }
        char name[24];
        int len = snprintf(name, sizeof(name), "column%zu", i + 1);
        query->columns[i].name =
            bytes_of(arena_copy(binder->arena, name, (size_t)len), (size_t)len);
        query->columns[i].type = common.type;
    }
    query->column_count = width;
    query->needs_sqlite = true;
}

/* ---- GROUP BY and ORDER BY ------------------------------------------------------------------- */

/* Return the SELECT item that `expr` refers to by position or by name, or NULL. */
static struct sql_expr *find_item(struct sql_binder *binder, const struct sql_query *query,
    const struct sql_item *items, size_t count, const struct sql_expr *expr)
{
    if (expr->kind == EXPR_LITERAL && expr->type.kind == SQL_BIGINT) {
        if (expr->constant.i >= 1 && expr->constant.i <= (int64_t)count)
            return items[expr->constant.i - 1].expr;
        bind_fail(
            binder, expr->place, "the result has no column %lld", (long long)expr->constant.i);
        return NULL;
    }
    for (size_t i = 0; expr->kind == EXPR_COLUMN && expr->name_count == 1 && i < count; i++) {
        if (items[i].name.len && word_same(items[i].name, expr->names[0]))
            return items[i].expr;
    }
    return NULL;
}

/* Return whether a relation has a column of this name. */
static bool has_column(const struct sql_query *query, const struct sql_expr *expr)
{
    for (const struct sql_from *from = query->from; from; from = from->next) {
        for (size_t i = 0; i < sql_from_width(from); i++) {
            if (expr->name_count == 1 && word_same(from->columns[i].name, expr->names[0]))
                return true;
        }
    }
    return false;
}

static void bind_group_list(struct sql_binder *binder, struct sql_query *query)
{
    binder->no_aggregates = true;
    if (query->group_count > SQL_GROUPS_MAX)
        bind_fail(binder, query->groups[SQL_GROUPS_MAX]->place,
            "GROUP BY can have at most %d expressions", SQL_GROUPS_MAX);
    for (size_t i = 0; i < query->group_count && !*binder->error->text; i++) {
        struct sql_expr *expr = query->groups[i];
        /* A column of a relation takes precedence over a name of the SELECT list. */
        struct sql_expr *item =
            expr->kind == EXPR_COLUMN && has_column(query, expr)
                ? NULL
                : find_item(binder, query, query->items, query->item_count, expr);
        query->groups[i] = item ? item : expr;
        bind_expr(binder, query->groups[i]);
    }
    binder->no_aggregates = false;
    query->grouped = query->group_count > 0;
    for (struct sql_from *from = query->from; from; from = from->next) {
        if (!from->window.implied)
            continue;
        for (size_t i = 0; i < WINDOW_TIME; i++) {
            struct sql_expr *expr = sql_new(binder->arena, sizeof(*expr));
            *expr = (struct sql_expr){ .kind = EXPR_COLUMN,
                .place = from->window.place,
                .bound = true,
                .type = sql_type_of(SQL_TIMESTAMP),
                .from = from,
                .run = run_column,
                .column = from->window_column + (uint32_t)i };
            from->used[expr->column] = true;
            *SQL_APPEND(binder->arena, query->groups, query->group_count) = expr;
        }
        if (query->group_count == WINDOW_TIME && !query->grouped)
            bind_fail(binder, from->window.place, "WINDOW needs GROUP BY");
    }
}

static void bind_order(struct sql_binder *binder, struct sql_query *query)
{
    query->order_outputs =
        sql_new(binder->arena, (query->order_count + 1) * sizeof(*query->order_outputs));
    for (size_t i = 0; i < query->order_count && !*binder->error->text; i++) {
        struct sql_order *order = &query->order[i];
        struct sql_expr *item =
            find_item(binder, query, query->items, query->item_count, order->expr);
        if (item)
            order->expr = item;
        else if (query->other)
            bind_fail(binder, order->expr->place,
                "after UNION and the like, ORDER BY takes the columns of the result only");
        bind_expr(binder, order->expr);
        query->order_outputs[i] = order->expr;
    }
}

static void bind_limit(struct sql_binder *binder, struct sql_expr *limit)
{
    if (!limit)
        return;
    bind_expr(binder, limit);
    if (!*binder->error->text &&
        (limit->kind != EXPR_LITERAL || limit->type.kind != SQL_BIGINT || limit->constant.i < 0))
        bind_fail(binder, limit->place, "LIMIT and OFFSET need a number from 0 on");
}

/* ---- queries --------------------------------------------------------------------------------- */

/* Find the types of a result of UNION, INTERSECT or EXCEPT. */
static void unify_columns(struct sql_binder *binder, struct sql_query *first)
{
    for (size_t i = 0; i < first->column_count; i++) {
        struct sql_expr common = { 0 };
        for (const struct sql_query *one = first; one; one = one->other) {
            const struct sql_expr column = { .kind = EXPR_COLUMN, .type = one->columns[i].type };
            if (bind_widen(binder, &common, one->item_count ? one->items[i].expr : &column))
                continue;
            bind_fail(binder, one->place, "the column %.*s has different types",
                (int)first->columns[i].name.len, (const char *)first->columns[i].name.data);
            return;
        }
        first->columns[i].type = common.type;
    }
}

/* Convert the outputs to the types of the whole result. */
static void convert_outputs(
    struct sql_binder *binder, struct sql_query *query, const struct sql_query *first)
{
    for (size_t i = 0; i < query->item_count && !*binder->error->text; i++) {
        query->items[i].expr = bind_cast(binder, query->items[i].expr, first->columns[i].type);
        query->outputs[i] = query->items[i].expr;
        query->columns[i].type = first->columns[i].type;
    }
}

static void bind_one(struct sql_binder *binder, struct sql_query *query)
{
    binder->query = query;
    bind_from(binder, query);
    if (*binder->error->text)
        return;
    if (query->row_count) {
        bind_values(binder, query);
        return;
    }
    binder->no_aggregates = true;
    if (query->where)
        bind_condition(binder, query->where, "WHERE");
    binder->no_aggregates = false;
    bind_group_list(binder, query);
    bind_items(binder, query);
    if (query->having)
        bind_condition(binder, query->having, "HAVING");
    query->having_output = query->having;
    query->grouped |= query->having != NULL;
    for (size_t i = 0; i < query->partition_count; i++)
        bind_expr(binder, query->partition[i]);
}

void bind_query(struct sql_binder *binder, struct sql_query *query, struct sql_query *parent)
{
    struct sql_query *outer = binder->query;
    query->parent = parent;
    if (++binder->depth > SQL_DEPTH_MAX)
        bind_fail(
            binder, query->place, "more than %d queries are inside each other", SQL_DEPTH_MAX);
    binder->query = query;
    for (struct sql_with *with = query->with; with && !*binder->error->text; with = with->next)
        bind_query(binder, with->query, query);
    if (!*binder->error->text)
        bind_one(binder, query);
    for (struct sql_query *other = query->other; other && !*binder->error->text;
         other = other->other) {
        other->parent = parent;
        other->with = query->with;
        bind_one(binder, other);
        if (!*binder->error->text && other->column_count != query->column_count)
            bind_fail(binder, other->place,
                "this query has %zu columns, but the one before it has %zu", other->column_count,
                query->column_count);
        query->needs_sqlite = true;
    }
    binder->query = query;
    if (query->other && !*binder->error->text)
        unify_columns(binder, query);
    for (struct sql_query *other = query->other; other && !*binder->error->text;
         other = other->other)
        convert_outputs(binder, other, query);
    if (query->other && !*binder->error->text)
        convert_outputs(binder, query, query);
    if (!*binder->error->text)
        bind_order(binder, query);
    bind_limit(binder, query->limit);
    bind_limit(binder, query->offset);
    for (struct sql_query *one = query; one && !*binder->error->text; one = one->other) {
        if (one->grouped)
            bind_groups(binder, one);
    }
    binder->depth--;
    binder->query = outer;
}

int sql_bind(struct arena *arena, struct sql_query *query, const struct sql_names *names,
    struct sql_prepared *prepared, struct sql_error *error)
{
    struct sql_binder binder = {
        .arena = arena, .names = names, .prepared = prepared, .error = error
    };
    binder.dialect_7 = query->dialect_7;
    bind_query(&binder, query, NULL);
    return *error->text ? -EINVAL : 0;
}

void sql_release(struct sql_prepared *prepared)
{
    for (size_t i = 0; i < prepared->count; i++)
        prepared->exprs[i]->function->release(prepared->exprs[i]);
    prepared->count = 0;
}
