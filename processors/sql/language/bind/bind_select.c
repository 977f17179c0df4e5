/* bind_select.c - binds the clauses of one SELECT or VALUES. See bind.h. */
#include <stdio.h>

#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/text/c_locale.h"

/* ---- the SELECT list ------------------------------------------------------------------------- */

void bind_add_item(struct sql_binder *binder, struct sql_query *query, struct sql_item item)
{
    size_t count = query->item_count;
    if (count == SQL_COLUMNS_MAX && !binder->dialect_7)
        bind_fail(binder, item.expr->place, "a query can have at most %d columns", SQL_COLUMNS_MAX);
    *SQL_APPEND(binder->arena, query->outputs, count) = item.expr;
    *SQL_APPEND(binder->arena, query->items, query->item_count) = item;
    *SQL_APPEND(binder->arena, query->columns, query->column_count) =
        (struct sql_column){ .name = item.name, .type = item.expr->type };
}

/* Return whether EXCEPT of a star names the column, and mark the entries that do as bound. */
static bool is_excluded(const struct sql_expr *star, const struct bind_name *name)
{
    bool excluded = false;
    for (size_t i = 0; i < star->arg_count; i++) {
        struct sql_expr *entry = star->args[i];
        if (entry->kind == EXPR_COLUMN &&
            word_same(entry->names[entry->name_count - 1], name->name) &&
            (entry->name_count == 1 || word_same(entry->names[0], name->relation)))
            excluded = entry->bound = true;
    }
    return excluded;
}

/* Replace * by the columns of all relations, and relation.* by those of one. */
static void expand_star(
    struct sql_binder *binder, struct sql_query *query, const struct sql_expr *star)
{
    const struct bind_scope *scope = binder->scope;
    bool qualified = star->name_count, found = false;
    for (size_t i = 0;
         i < scope->name_count && bind_steps(binder, 1 + star->arg_count, star->place); i++) {
        const struct bind_name *name = &scope->names[i];
        if (qualified && (star->name_count > 1 || !word_same(name->relation, star->names[0])))
            continue;
        found = true;
        if (!name->in_star || (name->joined && !qualified) || is_excluded(star, name))
            continue;
        /* In dialect 7, * computes no column: that would change the rows that joins store. */
        struct sql_expr *value =
            binder->dialect_7 && bind_is_computed(name)
                ? bind_new_column(binder, star->place, name->from, name->column)
                : bind_value(binder, name, qualified, star->place);
        bind_add_item(binder, query,
            (struct sql_item){ .expr = value, .name = name->name, .is_column = true });
    }
    if (!found && qualified)
        bind_fail(binder, star->place, "there is no relation %.*s",
            BYTES_ARG(star->names[star->name_count - 1]));
    else if (!found)
        bind_fail(binder, star->place, "* needs FROM");
    for (size_t i = 0; i < star->arg_count; i++) {
        if (!star->args[i]->bound)
            bind_fail(binder, star->args[i]->place, "this is no column of *");
    }
}

static struct bytes numbered_name(struct sql_binder *binder, size_t index)
{
    char name[32];
    int len = snprintf(name, sizeof(name), "column%zu", index + 1);
    return bytes_of(arena_copy(binder->arena, name, (size_t)len), (size_t)len);
}

/* Return the name of a bound expression without AS: that of its column or its function. */
static struct bytes default_name(
    struct sql_binder *binder, const struct sql_expr *expr, size_t index)
{
    if (expr->kind == EXPR_COLUMN && expr->from)
        return expr->from->columns[expr->column].name;
    if (expr->kind == EXPR_CAST && expr->args[0]->kind == EXPR_COLUMN)
        return default_name(binder, expr->args[0], index);
    if (expr->kind == EXPR_CALL && expr->name_count && expr->names[0].data[0] == '.')
        return value_bytes(expr->args[1]->constant);
    if (expr->kind == EXPR_CALL && expr->name_count && c_isalpha(expr->names[0].data[0]) &&
        !memchr(expr->names[0].data, ' ', expr->names[0].len))
        return expr->names[0];
    return numbered_name(binder, index);
}

static void bind_item(
    struct sql_binder *binder, struct sql_query *query, struct sql_item item, size_t index)
{
    const struct sql_expr written = *item.expr;
    bool is_cast = written.kind == EXPR_CAST && written.args[0]->kind == EXPR_COLUMN;
    binder->column_name = bytes_of(NULL, 0);
    bind_expr(binder, item.expr);
    if (*binder->error->text)
        return;
    if (item.after_number && item.expr->type.kind == SQL_DATE && !binder->dialect_7)
        bind_fail(binder, item.expr->place,
            "%.*s would only name this column: write INTERVAL before the number, or AS before the "
            "name",
            BYTES_ARG(item.name));
    item.is_column = written.kind == EXPR_COLUMN && binder->column_name.data;
    /* In dialect 7, a computed column has the name of its function. */
    bool by_column = (item.is_column || is_cast) && binder->column_name.data && !binder->dialect_7;
    bool grouping = written.kind == EXPR_CALL && word_equal(written.names[0], "grouping");
    if (!item.named)
        item.name = by_column  ? binder->column_name
                    : grouping ? written.names[0]
                               : default_name(binder, item.expr, index);
    bind_add_item(binder, query, item);
}

static void bind_items(struct sql_binder *binder, struct sql_query *query)
{
    struct sql_item *items = query->items;
    size_t count = query->item_count;
    query->item_count = 0;
    binder->scope->in_items = true;
    for (size_t i = 0; i < count && !*binder->error->text; i++) {
        if (items[i].expr->kind == EXPR_STAR)
            expand_star(binder, query, items[i].expr);
        else
            bind_item(binder, query, items[i], i);
    }
    binder->scope->in_items = false;
    if (!query->item_count)
        bind_fail(binder, query->place, "this query has no columns");
}

/* Bind VALUES. Its columns are column1, column2 and so on. */
static void bind_values(struct sql_binder *binder, struct sql_query *query)
{
    size_t width = query->value_count / query->row_count;
    if (width > SQL_COLUMNS_MAX)
        bind_fail(binder, query->place, "a query can have at most %d columns", SQL_COLUMNS_MAX);
    binder->no_aggregates = true;
    for (size_t i = 0; i < query->value_count; i++)
        bind_expr(binder, query->values[i]);
    for (size_t i = 0; i < width && !*binder->error->text; i++) {
        struct sql_expr common = { 0 };
        for (size_t row = 0; row < query->row_count; row++) {
            const struct sql_expr *value = query->values[row * width + i];
            if (!bind_widen(binder, &common, value))
                bind_fail(binder, value->place, "the values of this column have different types");
        }
        for (size_t row = 0; row < query->row_count && bind_steps(binder, 1, query->place); row++) {
            struct sql_expr **value = &query->values[row * width + i];
            *value = bind_cast(binder, *value, common.type);
        }
        *SQL_APPEND(binder->arena, query->columns, query->column_count) =
            (struct sql_column){ .name = numbered_name(binder, i), .type = common.type };
    }
    query->needs_operators = true;
}

/* ---- ORDER BY -------------------------------------------------------------------------------- */

const struct sql_item *bind_item_at(struct sql_binder *binder, const struct sql_expr *expr)
{
    const struct sql_query *query = binder->query;
    if (expr->kind != EXPR_LITERAL || expr->type.kind != SQL_BIGINT)
        return NULL;
    if (expr->constant.i >= 1 && expr->constant.i <= (int64_t)query->item_count)
        return &query->items[expr->constant.i - 1];
    bind_fail(binder, expr->place, "the result has no column %lld", (long long)expr->constant.i);
    return NULL;
}

void bind_order_all(struct sql_binder *binder, struct sql_query *query)
{
    if (query->order_count != 1 || query->order[0].expr->kind != EXPR_STAR ||
        query->order[0].expr->name_count)
        return;
    const struct sql_order all = query->order[0];
    query->order_count = 0;
    for (size_t i = 0; i < query->item_count; i++) {
        struct sql_order *order = SQL_APPEND(binder->arena, query->order, query->order_count);
        *order = all;
        order->expr =
            bind_new_literal(binder, all.expr->place, SQL_BIGINT, value_int((int64_t)i + 1));
    }
}

/* Return whether the values of the SELECT list determine the value of an expression. */
static bool is_selected(struct sql_binder *binder, const struct sql_expr *expr)
{
    const struct sql_query *query = binder->query;
    bool selected = !bind_steps(binder, query->item_count, expr->place);
    for (size_t i = 0; i < query->item_count && !selected; i++)
        selected = sql_expr_equal(query->items[i].expr, expr);
    if (selected || expr->kind == EXPR_COLUMN || expr->aggregate || expr->over)
        return selected;
    selected = !expr->query || !expr->query->outer_value_count;
    for (size_t i = 0; i < expr->arg_count && selected; i++)
        selected = is_selected(binder, expr->args[i]);
    return selected;
}

static void bind_order(struct sql_binder *binder, struct sql_query *query)
{
    bind_order_all(binder, query);
    for (size_t i = 0; i < query->order_count && !*binder->error->text; i++) {
        struct sql_expr *expr = query->order[i].expr;
        const struct sql_item *item = bind_item_at(binder, expr);
        item = item ? item : bind_find_item(binder, expr, false);
        if (!item && expr->kind == EXPR_COLUMN && !bind_has_column(binder, expr->names[0]))
            item = bind_find_item(binder, expr, true);
        if (item) {
            query->order[i].expr = item->expr;
            continue;
        }
        bind_expr(binder, expr);
        if (query->distinct && !is_selected(binder, expr))
            bind_fail(binder, expr->place,
                "after SELECT DISTINCT, ORDER BY can use only the selected values");
    }
}

/* ---- the whole ------------------------------------------------------------------------------- */

static void bind_source(struct sql_binder *binder, struct sql_query *query)
{
    if (query->set_count) {
        bind_sets_from(binder, query);
        return;
    }
    bind_from(binder, query);
    binder->no_aggregates = true;
    if (query->where)
        bind_condition(binder, query->where, "WHERE");
    binder->no_aggregates = false;
}

/* EXPLODE is bound as a join, so it would come before what SQL computes first. */
static void check_explode(struct sql_binder *binder, const struct sql_query *query)
{
    for (const struct sql_from *from = query->from; from; from = from->next) {
        if (from->exploded && (query->grouped || binder->scope->has_over))
            bind_fail(binder, from->place,
                "a query with %s needs UNNEST in FROM to compute them for the elements; to "
                "compute them first, do so in a subquery",
                query->grouped ? "groups" : "window functions");
    }
}

static void bind_clauses(struct sql_binder *binder, struct sql_query *query, bool ordered)
{
    bind_source(binder, query);
    if (*binder->error->text)
        return;
    bind_items(binder, query);
    if (*binder->error->text)
        return;
    bind_group_list(binder, query);
    for (size_t i = 0; i < query->partition_count; i++)
        bind_expr(binder, query->partition[i]);
    query->grouped |= query->having != NULL;
    query->having_output = query->having;
    binder->scope->has_aliases = true;
    binder->in_over = true; /* HAVING comes before the window functions */
    if (query->having)
        bind_condition(binder, query->having, "HAVING");
    binder->in_over = false;
    if (query->qualify)
        bind_condition(binder, query->qualify, "QUALIFY");
    if (ordered)
        bind_order(binder, query);
    check_explode(binder, query);
    if (*binder->error->text)
        return;
    struct sql_query *inner = query->qualify ? bind_qualify(binder, query, ordered) : query;
    query->order_outputs =
        sql_new(binder->arena, (query->order_count + 1) * sizeof(*query->order_outputs));
    for (size_t i = 0; ordered && i < query->order_count; i++)
        query->order_outputs[i] = query->order[i].expr;
    if (inner->grouped && !*binder->error->text)
        bind_groups(binder, inner);
}

void bind_select(struct sql_binder *binder, struct sql_query *query, bool ordered)
{
    struct bind_scope scope = { .outer = binder->scope, .query = query };
    binder->scope = &scope;
    binder->query = query;
    binder->in_aggregate = binder->in_over = binder->no_aggregates = false;
    if (query->row_count)
        bind_values(binder, query);
    else
        bind_clauses(binder, query, ordered);
    binder->scope = scope.outer;
}
