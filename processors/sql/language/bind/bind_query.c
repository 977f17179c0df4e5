/* bind_query.c - binds whole queries. See bind.h. */
#include "processors/sql/language/bind.h"

#include <errno.h>
#include <stdarg.h>

#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

void bind_fail(struct sql_binder *binder, struct sql_place place, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    sql_vfail(binder->error, place.at, place.end, format, args);
    va_end(args);
}

bool bind_steps(struct sql_binder *binder, size_t count, struct sql_place place)
{
    binder->steps += count;
    if (binder->steps > SQL_STEPS_MAX)
        bind_fail(binder, place, "the statement is too complex");
    return !*binder->error->text && !sql_tree_full(binder->arena, place, binder->error);
}

/* ---- UNION, INTERSECT and EXCEPT ------------------------------------------------------------- */

static void convert_column(
    struct sql_binder *binder, struct sql_query *query, size_t i, struct sql_type type)
{
    bool same = query->outputs[i] == query->items[i].expr;
    query->items[i].expr = bind_cast(binder, query->items[i].expr, type);
    query->outputs[i] = same ? query->items[i].expr : bind_cast(binder, query->outputs[i], type);
    query->columns[i].type = type;
}

/* Give the columns of the operands from `first` to before `end` their common types. */
static void unify_columns(
    struct sql_binder *binder, struct sql_query *first, const struct sql_query *end)
{
    for (size_t i = 0; i < first->column_count && !*binder->error->text; i++) {
        struct sql_expr common = { 0 };
        for (const struct sql_query *one = first; one != end; one = one->other) {
            if (!bind_widen(binder, &common, one->items[i].expr))
                bind_fail(binder, one->place, "the column %.*s has different types",
                    BYTES_ARG(first->columns[i].name));
        }
        for (struct sql_query *one = first; one != end && bind_steps(binder, 1, one->place);
             one = one->other)
            convert_column(binder, one, i, common.type);
    }
}

static void bind_operand(struct sql_binder *binder, struct sql_query *first, struct sql_query *one)
{
    if (*binder->error->text)
        return;
    one->parent = first->parent;
    bind_select(binder, one, false);
    first->correlated |= one->correlated;
    first->needs_operators = true;
    if (one->column_count != first->column_count)
        bind_fail(binder, one->place, "this query has %zu columns, but the one before it has %zu",
            one->column_count, first->column_count);
}

static void bind_set_order(struct sql_binder *binder, struct sql_query *query)
{
    binder->query = query;
    bind_order_all(binder, query);
    query->order_outputs =
        sql_new(binder->arena, (query->order_count + 1) * sizeof(*query->order_outputs));
    for (size_t i = 0; i < query->order_count; i++) {
        const struct sql_item *item = bind_item_at(binder, query->order[i].expr);
        item = item ? item : bind_find_item(binder, query->order[i].expr, true);
        if (!item) {
            bind_fail(binder, query->order[i].expr->place,
                "after UNION and the like, ORDER BY takes the columns of the result only");
            return;
        }
        query->order[i].expr = item->expr;
        query->order_outputs[i] = query->outputs[item - query->items];
    }
}

/* ---- WITH ------------------------------------------------------------------------------------ */

/* Convert the columns of a recursive step to the types that it has read. */
static void convert_step(
    struct sql_binder *binder, const struct sql_query *first, struct sql_query *step)
{
    for (size_t i = 0; i < step->column_count && !*binder->error->text; i++) {
        struct sql_type type = first->columns[i].type;
        struct sql_expr common = { 0 }, column = { .kind = EXPR_COLUMN, .type = type };
        if (!bind_widen(binder, &common, &column) ||
            !bind_widen(binder, &common, step->items[i].expr) || common.type.kind != type.kind ||
            common.type.scale != type.scale)
            bind_fail(binder, step->items[i].expr->place,
                "this value does not fit the type that the column has before UNION; write CAST "
                "there");
        else
            convert_column(binder, step, i, type);
    }
}

/* Bind the last operand of a query of WITH RECURSIVE, which may read the query itself. */
static void bind_step(struct sql_binder *binder, struct bind_with *named, struct sql_query *step)
{
    struct sql_query *first = named->with->query;
    unify_columns(binder, first, step);
    named->step = step->set == SET_UNION || step->set == SET_UNION_ALL ? step : NULL;
    binder->repeats++;
    bind_operand(binder, first, step);
    binder->repeats--;
    if (!named->uses)
        return;
    if (step->grouped || first->order || first->limit || first->offset)
        bind_fail(
            binder, step->place, "a recursive query can't have groups, ORDER BY, LIMIT or OFFSET");
    convert_step(binder, first, step);
}

/* Return whether each row of the SELECT that is being bound has a row of this relation. */
static bool is_inner_part(const struct sql_binder *binder, const struct sql_from *from)
{
    bool inner = from->join != JOIN_LEFT && from->join != JOIN_FULL && !binder->query->qualify;
    for (const struct sql_from *next = from->next; next; next = next->next)
        inner &= next->join != JOIN_RIGHT && next->join != JOIN_FULL;
    return inner;
}

bool bind_with_name(struct sql_binder *binder, struct sql_from *from)
{
    struct bind_with *named = from->schema.len ? NULL : binder->with;
    while (named && !word_same(named->with->name, from->name))
        named = named->outer;
    if (!named)
        return false;
    const struct sql_with *with = named->with;
    if (!named->complete &&
        (named->step != binder->query || named->uses || !is_inner_part(binder, from))) {
        bind_fail(binder, from->place,
            "%.*s can read itself only once: in FROM of its last SELECT, after UNION [ALL]",
            BYTES_ARG(from->name));
        return true;
    }
    from->query = with->query;
    named->only = !named->uses++ && named->repeats == binder->repeats ? from : NULL;
    for (struct bind_scope *scope = binder->scope; with->query->correlated && scope != named->scope;
         scope = scope->outer)
        scope->query->correlated = true;
    for (size_t i = 0; i < with->query->column_count; i++) {
        struct sql_column *column = SQL_APPEND(binder->arena, from->columns, from->column_count);
        *column = with->query->columns[i];
        if (i < with->column_name_count)
            column->name = with->column_names[i];
    }
    return true;
}

static void bind_whole(struct sql_binder *binder, struct sql_query *query, struct sql_query *parent,
    struct bind_with *recursive);

/* Bind the queries of WITH, and make their names visible. */
static void open_with(struct sql_binder *binder, struct sql_query *query)
{
    for (struct sql_with *with = query->with; with && !*binder->error->text; with = with->next) {
        struct bind_with *named = sql_new(binder->arena, sizeof(*named));
        *named = (struct bind_with){ binder->with, with, binder->scope, binder->repeats };
        if (with->recursive)
            binder->with = named;
        bind_whole(binder, with->query, query, with->recursive ? named : NULL);
        if (with->column_name_count > with->query->column_count)
            bind_fail(binder, with->place, "there are more names than its %zu columns",
                with->query->column_count);
        binder->with = named;
        with->recursive = named->uses;
        named->complete = true;
        query->correlated |= with->query->correlated;
    }
}

/* Turn the queries of WITH that are read once into subqueries, and keep only the shared ones. */
static void close_with(
    struct sql_binder *binder, struct sql_query *query, const struct bind_with *outer)
{
    query->with = NULL;
    for (struct bind_with *named = binder->with; named != outer; named = named->outer) {
        if (named->only && !named->with->recursive) {
            named->only->kind = FROM_QUERY;
        } else if (named->uses) {
            named->with->next = query->with;
            query->with = named->with;
            query->needs_operators = true;
        }
    }
}

/* ---- queries --------------------------------------------------------------------------------- */

static void bind_limit(struct sql_binder *binder, struct sql_expr *limit)
{
    if (!limit)
        return;
    if (limit->kind != EXPR_LITERAL || limit->type.kind != SQL_BIGINT || limit->constant.i < 0)
        bind_fail(binder, limit->place, "LIMIT and OFFSET need a number from 0 on");
    bind_expr(binder, limit);
}

static void bind_chain(
    struct sql_binder *binder, struct sql_query *query, struct bind_with *recursive)
{
    for (struct sql_query *one = query; one; one = one->other) {
        if (recursive && !one->other)
            bind_step(binder, recursive, one);
        else
            bind_operand(binder, query, one);
    }
    if (!recursive || !recursive->uses)
        unify_columns(binder, query, NULL);
    if (!*binder->error->text)
        bind_set_order(binder, query);
}

static void bind_whole(struct sql_binder *binder, struct sql_query *query, struct sql_query *parent,
    struct bind_with *recursive)
{
    const struct sql_binder outer = *binder;
    query->parent = parent;
    if (++binder->depth > SQL_TREE_DEPTH_MAX)
        bind_fail(
            binder, query->place, "the statement has more than %d levels", SQL_TREE_DEPTH_MAX);
    open_with(binder, query);
    if (query->other)
        bind_chain(binder, query, recursive);
    else if (!*binder->error->text)
        bind_select(binder, query, true);
    bind_limit(binder, query->limit);
    bind_limit(binder, query->offset);
    close_with(binder, query, outer.with);
    uint32_t from_count = binder->from_count;
    size_t steps = binder->steps;
    *binder = outer;
    binder->from_count = from_count;
    binder->steps = steps;
}

void bind_query(struct sql_binder *binder, struct sql_query *query, struct sql_query *parent)
{
    bind_whole(binder, query, parent, NULL);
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
