/* sqlite_call.c - writes the parts of a query that our functions compute. See sqlite.h. */
#include <stdio.h>

#include "processors/sql/adhoc/sqlite.h"
#include "processors/sql/language/parse.h"

/* ---- sites ----------------------------------------------------------------------------------- */

/* Return the site of an equal expression, or NULL. Reusing it shows SQLite that calls are equal. */
static struct sqlite_site *find_site(
    const struct sqlite_query *query, const struct sql_expr *expr, enum sqlite_site_kind kind)
{
    struct sqlite_site *site = query->sites;
    while (site && (site->kind != kind || !sql_expr_equal(site->of, expr)))
        site = site->next;
    return site;
}

static struct sqlite_site *new_site(
    struct sqlite_query *query, const struct sql_expr *expr, enum sqlite_site_kind kind)
{
    struct sqlite_site *site = sql_new(query->run->arena, sizeof(*site));
    *site = (struct sqlite_site){ .query = query, .next = query->sites, .kind = kind, .of = expr };
    (void)snprintf(site->name, sizeof(site->name), "%c%u", kind == SITE_AGGREGATE ? 'a' : 'f',
        query->site_count++);
    query->sites = site;
    return site;
}

/* Return an expression that reads a parameter. `leaf` computes it. */
static struct sql_expr *new_parameter(struct sqlite_site *site, const struct sql_expr *leaf)
{
    struct arena *arena = site->query->run->arena;
    struct sql_expr *parameter = sql_new(arena, sizeof(*parameter));
    size_t index = 0;
    while (index < site->leaf_count && !sql_expr_equal(site->leaves[index], leaf))
        index++;
    if (index == site->leaf_count)
        *SQL_APPEND(arena, site->leaves, site->leaf_count) = leaf;
    *parameter = (struct sql_expr){ .kind = EXPR_COLUMN,
        .bound = true,
        .type = leaf->type,
        .column = (uint32_t)index,
        .run = run_parameter };
    return parameter;
}

/* Return whether SQLite must compute the expression. */
static bool is_leaf(const struct sql_expr *expr)
{
    return expr->kind == EXPR_COLUMN || expr->aggregate || expr->over || !expr->run;
}

/* Return a copy of an expression with parameters in place of its leaves. */
static struct sql_expr *make_shadow(struct sqlite_site *site, const struct sql_expr *expr)
{
    struct arena *arena = site->query->run->arena;
    if (is_leaf(expr))
        return new_parameter(site, expr);
    struct sql_expr *shadow = sql_new(arena, sizeof(*shadow));
    *shadow = *expr;
    shadow->args = sql_new(arena, (expr->arg_count + 1) * sizeof(*shadow->args));
    for (size_t i = 0; i < expr->arg_count; i++)
        shadow->args[i] = make_shadow(site, expr->args[i]);
    return shadow;
}

static void create_function(struct sqlite_site *site)
{
    site->parameters =
        sql_new(site->query->run->arena, (site->leaf_count + 1) * sizeof(*site->parameters));
    sqlite_create_function(site);
}

void sqlite_write_call(
    struct sqlite_query *query, const struct sql_expr *expr, enum sqlite_site_kind kind)
{
    struct sqlite_site *site = find_site(query, expr, kind);
    if (!site) {
        site = new_site(query, expr, kind);
        site->expr = make_shadow(site, expr);
        create_function(site);
    }
    out_printf(&query->text, "%s(", site->name);
    for (size_t i = 0; i < site->leaf_count; i++) {
        out_text(&query->text, i ? ", " : "");
        sqlite_write_expr(query, site->leaves[i]);
    }
    out_text(&query->text, ")");
}

/* ---- aggregates ------------------------------------------------------------------------------ */

/* Return the name of SQLite's aggregate if it computes the same, or NULL. */
static const char *own_aggregate(const struct sql_expr *expr)
{
    static const char *const names[] = { NULL, "count", "sum", "avg", "min", "max" };
    bool adds = expr->aggregate == AGGREGATE_SUM || expr->aggregate == AGGREGATE_AVG;
    return expr->aggregate > AGGREGATE_MAX || (adds && !expr->over) ? NULL : names[expr->aggregate];
}

/* Return the site of an aggregate, whose parameters are its arguments that are not constant. */
static const struct sqlite_site *aggregate_site(
    struct sqlite_query *query, const struct sql_expr *expr)
{
    struct arena *arena = query->run->arena;
    struct sqlite_site *site = find_site(query, expr, SITE_AGGREGATE);
    if (site)
        return site;
    site = new_site(query, expr, SITE_AGGREGATE);
    site->expr = sql_new(arena, sizeof(*site->expr));
    *site->expr = *expr;
    site->expr->filter = NULL;
    site->expr->distinct = false; /* SQLite removes repeated values */
    site->expr->args = sql_new(arena, expr->arg_count * sizeof(*expr->args));
    for (size_t i = 0; i < expr->arg_count; i++)
        site->expr->args[i] = i && (expr->args[i]->run == run_literal ||
                                       (i == 1 && expr->aggregate <= AGGREGATE_PERCENTILE_DISC &&
                                           expr->aggregate >= AGGREGATE_PERCENTILE_CONT))
                                  ? expr->args[i]
                                  : new_parameter(site, expr->args[i]);
    const struct sql_query one = {
        .aggregates = &site->expr, .aggregate_count = 1, .from = query->run->query->from
    };
    site->aggregate = sql_aggregates_of(arena, &one).items[0];
    create_function(site);
    return site;
}

/* Write the arguments that give a row's time, partition and offset, for FIRST and LAST. */
static void write_position(struct sqlite_query *query, const struct sql_expr *expr)
{
    const struct sql_expr *column = expr->args[0];
    while (column->arg_count && column->kind != EXPR_COLUMN)
        column = column->args[0];
    const struct sql_from *from = column->kind == EXPR_COLUMN ? column->from : NULL;
    static const enum sql_pseudo position[] = { PSEUDO_TS, PSEUDO_PARTITION, PSEUDO_OFFSET };
    for (size_t i = 0; i < ARRAY_COUNT(position); i++) {
        if (from && from->relation)
            out_printf(&query->text, ", t%u.c%u", from->index,
                sql_pseudo_column(from->relation, position[i]));
        else
            out_text(&query->text, ", 0");
    }
}

void sqlite_write_aggregate(struct sqlite_query *query, const struct sql_expr *expr)
{
    const char *own = own_aggregate(expr);
    out_printf(&query->text, "%s(%s", own ? own : aggregate_site(query, expr)->name,
        expr->distinct ? "DISTINCT " : "");
    if (expr->args[0]->kind == EXPR_STAR)
        out_text(&query->text, "*");
    else
        sqlite_write_expr(query, expr->args[0]);
    const struct sqlite_site *site = own ? NULL : aggregate_site(query, expr);
    for (size_t i = 1; site && i < site->leaf_count; i++) {
        out_text(&query->text, ", ");
        sqlite_write_expr(query, site->leaves[i]);
    }
    if (site && site->aggregate.position && !expr->distinct)
        write_position(query, expr);
    out_text(&query->text, ")");
    if (expr->filter) {
        out_text(&query->text, " FILTER (WHERE ");
        sqlite_write_expr(query, expr->filter);
        out_text(&query->text, ")");
    }
}

/* ---- conditions and checks ------------------------------------------------------------------- */

/* Return the relation of the first column in an expression, or NULL. */
static const struct sql_from *relation_of(const struct sql_expr *expr)
{
    const struct sql_from *from = expr->kind == EXPR_COLUMN ? expr->from : NULL;
    for (size_t i = 0; i < expr->arg_count && !from; i++)
        from = relation_of(expr->args[i]);
    return from;
}

/* Return whether an expression compares the columns of two relations. */
static bool joins_relations(const struct sql_expr *expr)
{
    if (expr->kind != EXPR_CALL || expr->arg_count != 2 || !strchr("=<>", expr->names[0].data[0]))
        return false;
    const struct sql_from *a = relation_of(expr->args[0]), *b = relation_of(expr->args[1]);
    return a && b && a != b;
}

static void write_side(struct sqlite_query *query, const struct sql_expr *expr)
{
    if (sqlite_needs_call(expr))
        sqlite_write_call(query, expr, SITE_CONDITION);
    else
        sqlite_write_expr(query, expr);
}

void sqlite_write_condition(struct sqlite_query *query, const struct sql_expr *expr)
{
    if (expr->kind == EXPR_CALL && !expr->aggregate && bytes_equal_text(expr->names[0], "and")) {
        sqlite_write_condition(query, expr->args[0]);
        out_text(&query->text, " AND ");
        sqlite_write_condition(query, expr->args[1]);
    } else if (joins_relations(expr)) { /* SQLite can find the rows by an index */
        out_text(&query->text, "(");
        write_side(query, expr->args[0]);
        out_printf(
            &query->text, " %.*s ", (int)expr->names[0].len, (const char *)expr->names[0].data);
        write_side(query, expr->args[1]);
        out_text(&query->text, ")");
    } else {
        write_side(query, expr);
    }
}

/* Return whether all leaves of an expression are cheap enough to compute again in a condition. */
static bool is_simple(const struct sql_expr *expr)
{
    if (expr->kind == EXPR_COLUMN || expr->aggregate)
        return !expr->over;
    bool simple = expr->run;
    for (size_t i = 0; i < expr->arg_count && simple; i++)
        simple = is_simple(expr->args[i]);
    return simple;
}

static void write_check(
    struct sqlite_query *query, const struct sql_expr *expr, const char **before)
{
    if (!sqlite_needs_call(expr) || !is_simple(expr))
        return;
    out_text(&query->text, *before);
    sqlite_write_call(query, expr, SITE_CHECK);
    *before = " AND ";
}

/* Write the check that an aggregate's argument can be computed, for rows that pass FILTER. */
static void check_argument(
    struct sqlite_query *query, const struct sql_expr *aggregate, const char **before)
{
    struct arena *arena = query->run->arena;
    if (!aggregate->filter) {
        write_check(query, aggregate->args[0], before);
        return;
    }
    struct sql_expr *filtered = sql_new(arena, sizeof(*filtered));
    *filtered = (struct sql_expr){
        .kind = EXPR_CASE, .bound = true, .type = aggregate->args[0]->type, .run = run_case
    };
    *SQL_APPEND(arena, filtered->args, filtered->arg_count) = aggregate->filter;
    *SQL_APPEND(arena, filtered->args, filtered->arg_count) = aggregate->args[0];
    struct sql_expr *otherwise = sql_new(arena, sizeof(*otherwise));
    *otherwise = (struct sql_expr){ .kind = EXPR_LITERAL, .bound = true, .run = run_literal };
    *SQL_APPEND(arena, filtered->args, filtered->arg_count) = otherwise;
    write_check(query, filtered, before);
}

/* Write the checks that the SELECT list and ORDER BY can be computed. */
static void check_outputs(
    struct sqlite_query *query, const struct sql_query *from, const char **before)
{
    for (size_t i = 0; i < from->item_count; i++)
        write_check(query, from->items[i].expr, before);
    for (size_t i = 0; i < from->order_count; i++)
        write_check(query, from->order[i].expr, before);
}

void sqlite_write_row_checks(
    struct sqlite_query *query, const struct sql_query *from, const char *before)
{
    if (!from->grouped) {
        check_outputs(query, from, &before);
        return;
    }
    for (size_t i = 0; i < from->group_count; i++)
        write_check(query, from->groups[i], &before);
    for (size_t i = 0; i < from->aggregate_count; i++)
        check_argument(query, from->aggregates[i], &before);
}

void sqlite_write_having(struct sqlite_query *query, const struct sql_query *from)
{
    const char *before = " HAVING ";
    if (!from->group_count) { /* SQLite needs an aggregate in a query with HAVING */
        out_text(&query->text, " HAVING count(*) >= 0");
        before = " AND ";
    }
    for (size_t i = 0; i < from->aggregate_count; i++) {
        if (own_aggregate(from->aggregates[i]))
            continue;
        out_text(&query->text, before);
        sqlite_write_call(query, from->aggregates[i], SITE_CHECK);
        before = " AND ";
    }
    if (from->having) {
        out_text(&query->text, before);
        sqlite_write_condition(query, from->having);
        before = " AND ";
    }
    check_outputs(query, from, &before);
}
