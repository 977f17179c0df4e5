/* names.c - see names.h. */
#include "processors/sql/language/names.h"

#include <stdio.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

/* The queries of a WITH that are visible, from `first` to before `end`, and those around them. */
struct scope {
    const struct scope *outer;
    const struct sql_with *first, *end;
};

struct visit {
    void (*each)(void *context, const struct sql_from *from);
    void *context;
    int depth;
};

static void visit_query(
    struct visit *visit, const struct scope *outer, const struct sql_query *query);

static bool is_with(const struct scope *scope, struct bytes name)
{
    for (; scope; scope = scope->outer) {
        for (const struct sql_with *with = scope->first; with != scope->end; with = with->next) {
            if (word_same(with->name, name))
                return true;
        }
    }
    return false;
}

static void visit_expr(struct visit *visit, const struct scope *scope, const struct sql_expr *expr);

static void visit_exprs(
    struct visit *visit, const struct scope *scope, struct sql_expr *const *exprs, size_t count)
{
    for (size_t i = 0; i < count; i++)
        visit_expr(visit, scope, exprs[i]);
}

static void visit_over(struct visit *visit, const struct scope *scope, const struct sql_over *over)
{
    visit_exprs(visit, scope, over->partition, over->partition_count);
    for (size_t i = 0; i < over->order_count; i++)
        visit_expr(visit, scope, over->order[i].expr);
}

static void visit_expr(struct visit *visit, const struct scope *scope, const struct sql_expr *expr)
{
    if (!expr || visit->depth > SQL_TREE_DEPTH_MAX) /* the binder refuses such a depth */
        return;
    visit->depth++;
    if (expr->query)
        visit_query(visit, scope, expr->query);
    if (expr->over)
        visit_over(visit, scope, expr->over);
    visit_expr(visit, scope, expr->filter);
    visit_exprs(visit, scope, expr->args, expr->arg_count);
    visit->depth--;
}

static void visit_select(
    struct visit *visit, const struct scope *scope, const struct sql_query *query)
{
    for (const struct sql_from *from = query->from; from; from = from->next) {
        if (from->query)
            visit_query(visit, scope, from->query);
        else if (from->kind == FROM_NAME && (from->schema.len || !is_with(scope, from->name)))
            visit->each(visit->context, from);
        visit_expr(visit, scope, from->expr);
        visit_expr(visit, scope, from->on);
    }
    for (size_t i = 0; i < query->item_count; i++)
        visit_expr(visit, scope, query->items[i].expr);
    for (size_t i = 0; i < query->order_count; i++)
        visit_expr(visit, scope, query->order[i].expr);
    for (size_t i = 0; i < query->window_count; i++)
        visit_over(visit, scope, query->windows[i].over);
    visit_exprs(visit, scope, query->groups, query->group_count);
    visit_exprs(visit, scope, query->values, query->value_count);
    visit_expr(visit, scope, query->where);
    visit_expr(visit, scope, query->having);
    visit_expr(visit, scope, query->qualify);
}

static void visit_query(
    struct visit *visit, const struct scope *outer, const struct sql_query *query)
{
    struct scope scope = { outer, query->with, NULL };
    for (const struct sql_with *with = query->with; with; with = with->next) {
        scope.end = with->recursive ? with->next : with;
        visit_query(visit, &scope, with->query);
    }
    scope.end = NULL;
    for (; query; query = query->other)
        visit_select(visit, &scope, query);
}

void sql_each_name(const struct sql_query *query,
    void (*each)(void *context, const struct sql_from *from), void *context)
{
    struct visit visit = { each, context, 0 };
    visit_query(&visit, NULL, query);
}

/* ---- columns --------------------------------------------------------------------------------- */

enum { NAME_KEPT_MAX = 200 }; /* bytes of a name before its number */

static bool has_name(const struct sql_column *columns, size_t count, struct bytes name)
{
    for (size_t i = 0; i < count; i++) {
        if (bytes_equal(columns[i].name, name))
            return true;
    }
    return false;
}

void sql_rename_duplicates(struct arena *arena, struct sql_column *columns, size_t count)
{
    size_t *numbers =
        sql_new(arena, (count + 1) * sizeof(*numbers)); /* the last one of each name */
    for (size_t i = 1; i < count; i++) {
        size_t first = 0;
        while (!bytes_equal(columns[first].name, columns[i].name))
            first++;
        if (first == i)
            continue;
        struct bytes name = bytes_or_empty(columns[i].name);
        int len = name.len < NAME_KEPT_MAX ? (int)name.len : NAME_KEPT_MAX;
        while ((size_t)len < name.len && (name.data[len] & 0xc0) == 0x80) /* inside a character */
            len--;
        char text[NAME_KEPT_MAX + 24];
        do
            (void)snprintf(
                text, sizeof(text), "%.*s_%zu", len, (const char *)name.data, ++numbers[first]);
        while (has_name(columns, count, bytes_text(text)));
        columns[i].name = sql_copy(arena, bytes_text(text));
    }
}
