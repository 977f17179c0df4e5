/* bind_names.c - resolves the names of columns. See bind.h. */
#include <stdio.h>

#include "processors/sql/language/bind.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/text/nearest.h"

struct found {
    struct sql_from *from;
    uint32_t column;
    size_t names; /* parts of the dotted name that name the column */
    int count;    /* number of columns with this name */
    bool exact;   /* the letter case matches, too */
};

static struct bytes relation_name(const struct sql_from *from)
{
    return from->alias.len ? from->alias : from->name;
}

/* Look for a column in a relation. An exact match wins over one in another letter case. */
static void search_relation(
    struct sql_from *from, struct bytes name, size_t names, struct found *found)
{
    for (uint32_t i = 0; i < sql_from_width(from); i++) {
        if (!word_same(from->columns[i].name, name))
            continue;
        if (i >= from->column_count && found->count && found->from == from)
            continue; /* a declared column hides the pseudo column */
        bool exact = bytes_equal(from->columns[i].name, name);
        if (found->count && found->exact && !exact)
            continue;
        int count = exact && !found->exact ? 1 : found->count + 1;
        *found = (struct found){ from, i, names, count, exact };
    }
}

/* Look for the column in the relations of one query. */
static struct found search_query(
    const struct sql_binder *binder, const struct sql_query *query, const struct sql_expr *expr)
{
    struct found found = { 0 };
    bool all = query != binder->query || !binder->visible;
    for (struct sql_from *from = query->from; from && (all || from != binder->visible);
         from = from->next) {
        if (expr->name_count > 1 && word_same(relation_name(from), expr->names[0]))
            search_relation(from, expr->names[1], 2, &found);
    }
    bool qualified = found.count;
    for (struct sql_from *from = query->from;
         from && !qualified && (all || from != binder->visible); from = from->next)
        search_relation(from, expr->names[0], 1, &found);
    return found;
}

static void refuse_column(struct sql_binder *binder, const struct sql_expr *expr)
{
    struct bytes name = expr->names[expr->name_count > 1 ? 1 : 0];
    char wanted[NEAREST_NAME_MAX + 1];
    struct nearest nearest;
    (void)snprintf(wanted, sizeof(wanted), "%.*s", (int)name.len, (const char *)name.data);
    nearest_init(&nearest, wanted);
    for (const struct sql_from *from = binder->query->from; from; from = from->next) {
        for (size_t i = 0; i < sql_from_width(from); i++)
            nearest_offer_bytes(&nearest, from->columns[i].name);
    }
    const char *best = nearest.best;
    const struct sql_from *only = binder->query->from;
    bool undeclared = only && !only->next && only->relation && !only->relation->declared;
    bind_fail(binder, expr->place, "there is no column %s%s%s%s%s", wanted,
        best ? "; did you mean " : "", best ? best : "", best ? "?" : "",
        undeclared && !best
            ? "; the topic has no declaration, so its columns are _key, _value, _ts, _offset, "
              "_partition and _headers. CREATE STREAM name FROM TOPIC topic finds others"
            : "");
}

/* Turn `column.field` into a call of the operator `.`. */
static void bind_fields(struct sql_binder *binder, struct sql_expr *expr, size_t from)
{
    struct sql_expr *whole = sql_new(binder->arena, sizeof(*whole));
    *whole = *expr;
    whole->name_count = from;
    for (size_t i = from; i < expr->name_count; i++) {
        struct bytes field = expr->names[i];
        struct sql_expr *call = sql_new(binder->arena, sizeof(*call));
        struct sql_expr *name = sql_new(binder->arena, sizeof(*name));
        *name = (struct sql_expr){ .kind = EXPR_LITERAL,
            .place = expr->place,
            .bound = true,
            .type = sql_type_of(SQL_VARCHAR),
            .run = run_literal,
            .constant = value_text(field.data, field.len) };
        *call = (struct sql_expr){ .kind = EXPR_CALL, .place = expr->place, .bound = true };
        *SQL_APPEND(binder->arena, call->names, call->name_count) = bytes_text(".");
        *SQL_APPEND(binder->arena, call->args, call->arg_count) = whole;
        *SQL_APPEND(binder->arena, call->args, call->arg_count) = name;
        if (whole->type.kind != SQL_STRUCT) {
            bind_fail(binder, expr->place, "%.*s is no STRUCT, so it has no field %.*s",
                (int)expr->names[i - 1].len, (const char *)expr->names[i - 1].data, (int)field.len,
                (const char *)field.data);
            return;
        }
        bind_function(binder, call);
        whole = call;
    }
    *expr = *whole;
}

/* Copy an unbound expression, and attach all its columns to the relation `from`. Errors in the copy
 * are reported at `place`, because the original is in the text of another statement. */
static struct sql_expr *copy_for(struct sql_binder *binder, const struct sql_expr *expr,
    struct sql_from *from, struct sql_place place)
{
    struct sql_expr *copy = sql_new(binder->arena, sizeof(*copy));
    *copy = *expr;
    copy->place = place;
    copy->from = expr->kind == EXPR_COLUMN ? from : NULL;
    copy->args = sql_new(binder->arena, (expr->arg_count + 1) * sizeof(*copy->args));
    for (size_t i = 0; i < expr->arg_count; i++)
        copy->args[i] = copy_for(binder, expr->args[i], from, place);
    return copy;
}

/* Replace a computed column by its expression. */
static void bind_computed(struct sql_binder *binder, struct sql_expr *expr, struct sql_from *from,
    const struct sql_expr *computed)
{
    struct sql_place place = expr->place;
    if (++binder->depth > SQL_DEPTH_MAX)
        bind_fail(binder, place, "this column depends on itself");
    *expr = *copy_for(binder, computed, from, place);
    bind_expr(binder, expr);
    binder->depth--;
}

/* Bind a name that no column has as a function without parentheses, or as ksqlDB's bound of a
 * window in ms. Returns false if it is neither. */
static bool bind_time_name(struct sql_binder *binder, struct sql_expr *expr)
{
    static const char *const names[][2] = { { "current_timestamp" }, { "current_date" },
        { "current_time" }, { "localtimestamp" }, { "localtime" },
        { "windowstart", "window_start" }, { "windowend", "window_end" } };
    const struct sql_from *from = binder->query->from;
    for (size_t i = 0; i < ARRAY_COUNT(names) && expr->name_count == 1; i++) {
        if (!word_equal(expr->names[0], names[i][0]) ||
            (names[i][1] && !(from && from->window.implied)))
            continue;
        expr->kind = EXPR_CALL;
        expr->from = NULL;
        if (names[i][1]) {
            struct sql_expr *column = sql_new(binder->arena, sizeof(*column));
            *column = (struct sql_expr){ .kind = EXPR_COLUMN, .place = expr->place };
            *SQL_APPEND(binder->arena, column->names, column->name_count) = bytes_text(names[i][1]);
            *SQL_APPEND(binder->arena, expr->args, expr->arg_count) = column;
            bind_expr(binder, column);
        }
        bind_function(binder, expr);
        return true;
    }
    return false;
}

void bind_column(struct sql_binder *binder, struct sql_expr *expr)
{
    struct found found = { 0 };
    if (expr->from) /* already set inside a computed column's expression */
        search_relation(expr->from, expr->names[0], 1, &found);
    else
        found = search_query(binder, binder->query, expr);
    for (struct sql_query *inner = binder->query, *outer; !found.count && (outer = inner->parent);
         inner = outer) {
        found = search_query(binder, outer, expr);
        if (found.count) /* all queries between the two depend on a row of the outer one */
            for (struct sql_query *q = binder->query; q != outer; q = q->parent)
                q->correlated = true;
    }
    if (!found.count) {
        if (!bind_time_name(binder, expr))
            refuse_column(binder, expr);
        return;
    }
    if (found.count > 1)
        bind_fail(binder, expr->place, "several relations have a column %.*s: write relation.%.*s",
            (int)expr->names[0].len, (const char *)expr->names[0].data, (int)expr->names[0].len,
            (const char *)expr->names[0].data);
    const struct sql_relation *relation = found.from->relation;
    const struct sql_expr *computed =
        relation && relation->definitions && found.column < relation->column_count
            ? relation->definitions[found.column].expr
            : NULL;
    if (computed) {
        bind_computed(binder, expr, found.from, computed);
        return;
    }
    expr->from = found.from;
    expr->column = found.column;
    expr->type = found.from->columns[found.column].type;
    expr->run = run_column;
    found.from->used[found.column] = true;
    if (expr->name_count > found.names)
        bind_fields(binder, expr, found.names);
}
