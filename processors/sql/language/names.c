/* names.c - see names.h. */
#include "processors/sql/language/names.h"

#include "processors/sql/language/words.h"

/* A query and the queries around it. The WITH of each can define names. */
struct scope {
    const struct scope *outer;
    const struct sql_query *query;
    void (*each)(void *context, const struct sql_from *from);
    void *context;
};

static void visit_query(const struct scope *outer, const struct sql_query *query);

static bool is_with(const struct scope *scope, struct bytes name)
{
    for (; scope; scope = scope->outer) {
        const struct sql_with *with = scope->query ? scope->query->with : NULL;
        for (; with; with = with->next) {
            if (word_same(with->name, name))
                return true;
        }
    }
    return false;
}

static void visit_expr(const struct scope *scope, const struct sql_expr *expr)
{
    if (!expr)
        return;
    if (expr->query)
        visit_query(scope, expr->query);
    visit_expr(scope, expr->filter);
    for (size_t i = 0; i < expr->arg_count; i++)
        visit_expr(scope, expr->args[i]);
}

static void visit_query(const struct scope *outer, const struct sql_query *query)
{
    const struct scope scope = { outer, query, outer->each, outer->context };
    for (const struct sql_with *with = query->with; with; with = with->next)
        visit_query(&scope, with->query);
    for (const struct sql_from *from = query->from; from; from = from->next) {
        if (from->query)
            visit_query(&scope, from->query);
        else if (from->kind == FROM_NAME && (from->schema.len || !is_with(&scope, from->name)))
            scope.each(scope.context, from);
        visit_expr(&scope, from->on);
    }
    for (size_t i = 0; i < query->item_count; i++)
        visit_expr(&scope, query->items[i].expr);
    for (size_t i = 0; i < query->group_count; i++)
        visit_expr(&scope, query->groups[i]);
    for (size_t i = 0; i < query->order_count; i++)
        visit_expr(&scope, query->order[i].expr);
    for (size_t i = 0; i < query->value_count; i++)
        visit_expr(&scope, query->values[i]);
    visit_expr(&scope, query->where);
    visit_expr(&scope, query->having);
    if (query->other)
        visit_query(&scope, query->other);
}

void sql_each_name(const struct sql_query *query,
    void (*each)(void *context, const struct sql_from *from), void *context)
{
    const struct scope none = { NULL, NULL, each, context };
    visit_query(&none, query);
}
