/* sqlite_text.c - writes a query for SQLite. See sqlite.h. */
#include <math.h>
#include <stdio.h>

#include "processors/sql/adhoc/sqlite.h"
#include "processors/sql/language/parse.h"
#include "protocol/text/c_locale.h"

enum {
    OWN_LEVELS_MAX = 20
}; /* nesting of an expression that SQLite computes, whose parser has a small stack */

static void write_select(struct sqlite_query *query, const struct sql_query *from);

static void write_list(struct sqlite_query *query, struct sql_expr *const *exprs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (i)
            out_text(&query->text, ", ");
        sqlite_write_expr(query, exprs[i]);
    }
}

/* ---- literals -------------------------------------------------------------------------------- */

static void write_literal(struct out *out, const struct sql_expr *expr)
{
    const struct sql_value *value = &expr->constant;
    switch ((enum sql_tag)value->tag) {
    case VALUE_INT:
        if (value->i == INT64_MIN)
            out_text(out, "(-9223372036854775807 - 1)");
        else
            out_printf(out, "%lld", (long long)value->i);
        break;
    case VALUE_DOUBLE:
        if (isfinite(value->d))
            out_text(out, c_format_double("%.17e", value->d).text);
        else
            out_text(out, isnan(value->d) ? "'NaN'" : value->d < 0 ? "-9e999" : "9e999");
        break;
    case VALUE_TEXT: /* as hexadecimal digits, because a text can have any bytes */
        out_text(out, expr->type.kind == SQL_BYTES ? "X'" : "CAST(X'");
        for (uint32_t i = 0; i < value->n; i++)
            out_printf(out, "%02x", (uint8_t)value->p[i]);
        out_text(out, expr->type.kind == SQL_BYTES ? "'" : "' AS TEXT)");
        break;
    case VALUE_NULL:
    default: out_text(out, "NULL");
    }
}

/* ---- operators --------------------------------------------------------------------------------
 * */

/* Return the operator of SQLite that computes the same, or NULL. */
static const char *own_operator(const struct sql_expr *expr)
{
    static const char *const names[][2] = { { "and", " AND " }, { "or", " OR " }, { "=", " = " },
        { "<>", " <> " }, { "<", " < " }, { "<=", " <= " }, { ">", " > " }, { ">=", " >= " },
        { "is distinct", " IS NOT " }, { "not", "NOT " }, { "is null", " IS NULL" } };
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (bytes_equal_text(expr->names[0], names[i][0]))
            return names[i][1];
    }
    return NULL;
}

/* Return whether any part of the expression needs one of our functions. *levels gets the depth. */
static bool needs_function(const struct sql_expr *expr, int *levels)
{
    *levels = 1;
    if (expr->kind == EXPR_COLUMN || expr->aggregate || expr->over || !expr->run)
        return false;
    bool needs = expr->kind == EXPR_CAST || (expr->kind == EXPR_CALL && !own_operator(expr));
    for (size_t i = 0; i < expr->arg_count && !needs; i++) {
        int below;
        needs = needs_function(expr->args[i], &below);
        *levels = below >= *levels ? below + 1 : *levels;
    }
    return needs;
}

bool sqlite_needs_call(const struct sql_expr *expr)
{
    int levels;
    return needs_function(expr, &levels) || levels > OWN_LEVELS_MAX;
}

static void write_operator(struct sqlite_query *query, const struct sql_expr *expr)
{
    const char *text = own_operator(expr);
    out_text(&query->text, *text == 'N' ? "(NOT " : "(");
    sqlite_write_expr(query, expr->args[0]);
    out_text(&query->text, *text == 'N' ? "" : text);
    if (expr->arg_count > 1)
        sqlite_write_expr(query, expr->args[1]);
    out_text(&query->text, ")");
}

/* ---- window functions --------------------------------------------------------- */

static void write_order(struct sqlite_query *query, const struct sql_order *order, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        out_text(&query->text, i ? ", " : " ORDER BY ");
        sqlite_write_expr(query, order[i].expr);
        out_text(&query->text, order[i].descending ? " DESC" : "");
        out_text(&query->text, order[i].nulls_first ? " NULLS FIRST" : " NULLS LAST");
    }
}

static void write_bound(struct out *out, const struct sql_bound *bound)
{
    static const char *const words[] = { "UNBOUNDED PRECEDING", " PRECEDING", "CURRENT ROW",
        " FOLLOWING", "UNBOUNDED FOLLOWING" };
    if (bound->offset)
        write_literal(out, bound->offset);
    out_text(out, words[bound->kind]);
}

static void write_over(struct sqlite_query *query, const struct sql_over *over)
{
    static const char *const units[] = { "RANGE", "ROWS", "GROUPS" };
    out_text(&query->text, " OVER (");
    if (over->partition_count)
        out_text(&query->text, "PARTITION BY ");
    write_list(query, over->partition, over->partition_count);
    write_order(query, over->order, over->order_count);
    out_printf(&query->text, " %s BETWEEN ", units[over->unit]);
    write_bound(&query->text, &over->start);
    out_text(&query->text, " AND ");
    write_bound(&query->text, &over->end);
    out_text(&query->text, ")");
}

/* ---- expressions ----------------------------------------------------------------------------- */

static void write_case(struct sqlite_query *query, const struct sql_expr *expr)
{
    out_text(&query->text, "CASE");
    for (size_t i = 0; i < expr->arg_count; i++) {
        bool last = i + 1 == expr->arg_count;
        out_text(&query->text, last ? " ELSE " : i % 2 ? " THEN " : " WHEN ");
        sqlite_write_expr(query, expr->args[i]);
    }
    out_text(&query->text, " END");
}

static void write_subquery(struct sqlite_query *query, const struct sql_expr *expr)
{
    if (expr->kind == EXPR_IN_QUERY) {
        out_text(&query->text, "(");
        sqlite_write_expr(query, expr->args[0]);
        out_text(&query->text, " IN (");
        sqlite_write_query(query, expr->query);
        out_text(&query->text, "))");
    } else if (expr->kind == EXPR_EXISTS) {
        out_text(&query->text, "EXISTS (");
        sqlite_write_query(query, expr->query);
        out_text(&query->text, ")");
    } else {
        out_text(&query->text, "(SELECT only(c0) FROM (");
        sqlite_write_query(query, expr->query);
        out_text(&query->text, "))");
    }
}

void sqlite_write_expr(struct sqlite_query *query, const struct sql_expr *expr)
{
    if (sqlite_needs_call(expr)) {
        sqlite_write_call(query, expr, SITE_VALUE);
        return;
    }
    switch (expr->kind) {
    case EXPR_LITERAL: write_literal(&query->text, expr); break;
    case EXPR_COLUMN: out_printf(&query->text, "t%u.c%u", expr->from->index, expr->column); break;
    case EXPR_CASE: write_case(query, expr); break;
    case EXPR_IN:
        out_text(&query->text, "(");
        sqlite_write_expr(query, expr->args[0]);
        out_text(&query->text, " IN (");
        write_list(query, expr->args + 1, expr->arg_count - 1);
        out_text(&query->text, "))");
        break;
    case EXPR_CALL:
        if (expr->aggregate) {
            sqlite_write_aggregate(query, expr);
        } else if (expr->over) {
            out_printf(
                &query->text, "%.*s(", (int)expr->names[0].len, (const char *)expr->names[0].data);
            write_list(query, expr->args, expr->arg_count);
            out_text(&query->text, expr->ignore_nulls ? ") IGNORE NULLS" : ")");
        } else {
            write_operator(query, expr);
        }
        if (expr->over)
            write_over(query, expr->over);
        break;
    case EXPR_STAR: out_text(&query->text, "*"); break;
    case EXPR_QUERY:
    case EXPR_EXISTS:
    case EXPR_IN_QUERY:
    case EXPR_CAST: /* written as a call: see sqlite_needs_call */
    default: write_subquery(query, expr);
    }
}

/* ---- relations ------------------------------------------------------------------------------- */

/* Return whether an expression uses only columns of a relation, and can be computed alone. */
static bool uses_only(const struct sql_expr *expr, const struct sql_from *from)
{
    bool only = expr->run && !expr->aggregate && (expr->kind != EXPR_COLUMN || expr->from == from);
    for (size_t i = 0; i < expr->arg_count && only; i++)
        only = uses_only(expr->args[i], from);
    return only;
}

/* Write the parts of a condition that concern only one relation. */
static void write_own_conditions(struct sqlite_query *query, const struct sql_from *from,
    const struct sql_expr *condition, bool *any)
{
    if (condition->kind == EXPR_CALL && !condition->aggregate && condition->name_count &&
        bytes_equal_text(condition->names[0], "and")) {
        write_own_conditions(query, from, condition->args[0], any);
        write_own_conditions(query, from, condition->args[1], any);
    } else if (uses_only(condition, from)) {
        out_text(&query->text, *any ? " AND " : " WHERE ");
        sqlite_write_condition(query, condition);
        *any = true;
    }
}

static void write_columns(struct sqlite_query *query, const struct sql_from *from, size_t count)
{
    for (size_t i = 0; i < count; i++)
        out_printf(&query->text, "%st%u.c%zu", i ? ", " : "", from->index, i);
}

/* Write a relation with session windows over the records that pass WHERE. A session has records
 * with equal partition values that are at most the gap apart. It ends 1 ms after its last
 * record. */
static void write_sessions(
    struct sqlite_query *query, const struct sql_query *outer, const struct sql_from *from)
{
    const struct sql_window *window = &from->window;
    size_t width = from->window_column;
    struct out parts = { 0 }, kept = query->text;
    bool any = false;
    query->text = (struct out){ 0 };
    write_list(query, window->partition, window->partition_count);
    for (size_t i = 0; i < outer->group_count && !window->partition_count; i++) {
        if (!uses_only(outer->groups[i], from) ||
            (outer->groups[i]->kind == EXPR_COLUMN &&
                outer->groups[i]->column >= from->window_column))
            continue;
        out_text(&query->text, query->text.len ? ", " : "");
        sqlite_write_expr(query, outer->groups[i]);
    }
    parts = query->text;
    query->text = kept;
    struct out *text = &query->text;
    const char *by = parts.len ? "PARTITION BY " : "";
    int len = (int)parts.len;
    const char *keys = parts.len ? (const char *)parts.data : "";
    out_text(text, "(SELECT ");
    write_columns(query, from, width);
    out_printf(text,
        ", min(tm) OVER (%s%.*s%ss) AS c%zu, max(tm) OVER (%s%.*s%ss) + %lld AS c%zu, "
        "max(tm) OVER (%s%.*s%ss) + %lld AS c%zu FROM (SELECT ",
        by, len, keys, len ? ", " : "PARTITION BY ", width, by, len, keys,
        len ? ", " : "PARTITION BY ", (long long)window->end_gap_ms, width + 1, by, len, keys,
        len ? ", " : "PARTITION BY ", (long long)window->end_gap_ms - 1, width + 2);
    write_columns(query, from, width);
    out_printf(text,
        ", tm, sum(new) OVER (%s%.*s ORDER BY tm ROWS UNBOUNDED PRECEDING) AS s FROM (SELECT ", by,
        len, keys);
    write_columns(query, from, width);
    out_text(text, ", ");
    sqlite_write_expr(query, window->time);
    out_text(text, " AS tm, CASE WHEN ");
    sqlite_write_expr(query, window->time);
    out_printf(text, " - lag(");
    sqlite_write_expr(query, window->time);
    out_printf(text, ") OVER (%s%.*s ORDER BY ", by, len, keys);
    sqlite_write_expr(query, window->time);
    out_printf(text, ") <= %lld THEN 0 ELSE 1 END AS new FROM r%u AS t%u",
        (long long)window->size_ms, from->index, from->index);
    if (outer->where)
        write_own_conditions(query, from, outer->where, &any);
    out_printf(text, ") AS t%u) AS t%u)", from->index, from->index);
    out_done(&parts);
}

/* Write a relation of a topic. SQLite can't make an index for a virtual table, so all relations but
 * the first one are copied to a temporary table, with only the rows that are needed. */
static void write_topic(struct sqlite_query *query, const struct sql_query *outer,
    const struct sql_from *from, bool copied)
{
    struct sql_needed needed = SQL_NEEDED_ALL;
    bool any = false;
    bool filters = outer->where && from->join != JOIN_LEFT && from->join != JOIN_FULL;
    for (const struct sql_from *next = from->next; next; next = next->next)
        filters &= next->join != JOIN_RIGHT && next->join != JOIN_FULL;
    if (filters && !outer->correlated)
        sql_needed_by(&needed, from, outer->where);
    sqlite_create_table(query, from, &needed);
    if (from->window.kind == WINDOW_SESSION) {
        write_sessions(query, outer, from);
        return;
    }
    if (!copied) {
        out_printf(&query->text, "r%u", from->index);
        return;
    }
    out_text(&query->text, "(SELECT ");
    for (size_t i = 0; i < sql_from_width(from); i++)
        out_printf(&query->text, from->used[i] ? "%sc%zu" : "%sNULL AS c%zu", i ? ", " : "", i);
    out_printf(&query->text, " FROM r%u AS t%u", from->index, from->index);
    if (filters)
        write_own_conditions(query, from, outer->where, &any);
    out_text(&query->text, " LIMIT -1)");
}

/* Write the condition of WITHIN. It limits how much older or newer a row of `from` may be than the
 * row of the first relation. */
static void write_within(
    struct sqlite_query *query, const struct sql_from *first, const struct sql_from *from)
{
    out_text(&query->text, " AND ");
    sqlite_write_expr(query, from->time);
    out_text(&query->text, " - ");
    sqlite_write_expr(query, first->time);
    out_printf(&query->text, " BETWEEN %lld AND %lld", -(long long)from->before_ms,
        (long long)from->after_ms);
}

static void write_from(struct sqlite_query *query, const struct sql_query *outer)
{
    /* CROSS JOIN is an inner join whose order SQLite keeps. */
    static const char *const joins[] = { [JOIN_NONE] = " FROM ",
        [JOIN_INNER] = " CROSS JOIN ",
        [JOIN_CROSS] = " CROSS JOIN ",
        [JOIN_LEFT] = " LEFT JOIN ",
        [JOIN_RIGHT] = " RIGHT JOIN ",
        [JOIN_FULL] = " FULL JOIN " };
    for (const struct sql_from *from = outer->from; from; from = from->next) {
        out_text(&query->text, joins[from->join]);
        if (from->relation) {
            write_topic(query, outer, from, from != outer->from || outer->parent);
        } else if (from->kind == FROM_UNNEST) {
            sqlite_create_table(query, from, NULL);
            out_printf(&query->text, "u%u(", from->index);
            sqlite_write_condition(
                query, from->expr); /* an array that can't be computed is empty */
            out_text(&query->text, ")");
        } else if (from->kind == FROM_QUERY) {
            out_text(&query->text, "(");
            sqlite_write_query(query, from->query);
            out_text(&query->text, ")");
        } else { /* a common table expression */
            out_printf(
                &query->text, "\"w:%.*s\"", (int)from->name.len, (const char *)from->name.data);
        }
        out_printf(&query->text, " AS t%u", from->index);
        if (from->on) {
            out_text(&query->text, " ON ");
            sqlite_write_condition(query, from->on);
            if (from->before_ms >= 0)
                write_within(query, outer->from, from);
        } else if (from->join > JOIN_INNER && from->join != JOIN_CROSS) {
            out_text(&query->text, " ON 1");
        }
    }
}

/* ---- queries --------------------------------------------------------------------------------- */

static void write_values(struct sqlite_query *query, const struct sql_query *from)
{
    size_t width = from->value_count / from->row_count;
    for (size_t row = 0; row < from->row_count; row++) {
        out_text(&query->text, row ? " UNION ALL SELECT " : "SELECT ");
        for (size_t i = 0; i < width; i++) {
            out_text(&query->text, i ? ", " : "");
            sqlite_write_expr(query, from->values[row * width + i]);
            out_printf(&query->text, " AS c%zu", i);
        }
    }
}

/* Write a term of GROUP BY or ORDER BY. SQLite takes a number there as a column position, and also
 * folds `0 AND x` and the like into a number. So such terms are wrapped in CASE. */
static void write_term(struct sqlite_query *query, const struct sql_expr *expr)
{
    bool number = expr->kind != EXPR_COLUMN && !expr->aggregate && !sqlite_needs_call(expr);
    out_text(&query->text, number ? "CASE WHEN 1 THEN " : "");
    sqlite_write_expr(query, expr);
    out_text(&query->text, number ? " END" : "");
}

static void write_select(struct sqlite_query *query, const struct sql_query *from)
{
    struct out *text = &query->text;
    if (from->row_count) {
        write_values(query, from);
        return;
    }
    out_text(text, from->distinct ? "SELECT DISTINCT " : "SELECT ");
    for (size_t i = 0; i < from->item_count; i++) {
        out_text(text, i ? ", " : "");
        sqlite_write_expr(query, from->items[i].expr);
        out_printf(text, " AS c%zu", i);
    }
    write_from(query, from);
    if (from->where) {
        out_text(text, " WHERE ");
        sqlite_write_condition(query, from->where);
    }
    if (from->from)
        sqlite_write_row_checks(query, from, from->where ? " AND " : " WHERE ");
    for (size_t i = 0; i < from->group_count; i++) {
        out_text(text, i ? ", " : " GROUP BY ");
        write_term(query, from->groups[i]);
    }
    if (from->grouped && from->from)
        sqlite_write_having(query, from);
}

static void write_with(struct sqlite_query *query, const struct sql_with *first)
{
    for (const struct sql_with *with = first; with; with = with->next) {
        out_text(
            &query->text, with == first ? (with->recursive ? "WITH RECURSIVE " : "WITH ") : ", ");
        out_printf(&query->text, "\"w:%.*s\"(", (int)with->name.len, (const char *)with->name.data);
        for (size_t i = 0; i < with->query->column_count; i++)
            out_printf(&query->text, i ? ", c%zu" : "c%zu", i);
        out_text(&query->text, ") AS (");
        sqlite_write_query(query, with->query);
        out_text(&query->text, ")");
    }
    out_text(&query->text, first ? " " : "");
}

/* Write ORDER BY. A column of the result is named by its position. */
static void write_result_order(struct sqlite_query *query, const struct sql_query *from)
{
    for (size_t i = 0; i < from->order_count; i++) {
        const struct sql_order *order = &from->order[i];
        size_t item = 0;
        out_text(&query->text, i ? ", " : " ORDER BY ");
        while (item < from->item_count && from->items[item].expr != order->expr)
            item++;
        if (item < from->item_count)
            out_printf(&query->text, "%zu", item + 1);
        else
            write_term(query, order->expr);
        out_text(&query->text, order->descending ? " DESC" : "");
        out_text(&query->text, order->nulls_first ? " NULLS FIRST" : " NULLS LAST");
    }
}

void sqlite_write_query(struct sqlite_query *query, const struct sql_query *from)
{
    static const char *const sets[] = { [SET_UNION] = " UNION ",
        [SET_UNION_ALL] = " UNION ALL ",
        [SET_INTERSECT] = " INTERSECT ",
        [SET_INTERSECT_ALL] = " INTERSECT ALL ",
        [SET_EXCEPT] = " EXCEPT ",
        [SET_EXCEPT_ALL] = " EXCEPT ALL " };
    if (sqlite_write_groups(query, from))
        return;
    write_with(query, from->with);
    write_select(query, from);
    for (const struct sql_query *other = from->other; other; other = other->other) {
        out_text(&query->text, sets[other->set]);
        write_select(query, other);
    }
    write_result_order(query, from);
    if (from->limit || from->offset)
        out_printf(&query->text, " LIMIT %lld OFFSET %lld",
            from->limit ? (long long)from->limit->constant.i : -1,
            from->offset ? (long long)from->offset->constant.i : 0);
}
