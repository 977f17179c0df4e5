/* bind_over.c - binds window functions and their OVER. See bind.h. */
#include "processors/sql/language/bind.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

/* ---- named windows --------------------------------------------------------------------------- */

/* Complete `over` from the window that it names. */
static void inherit(struct sql_binder *binder, struct sql_over *over, struct sql_place place)
{
    const struct sql_query *query = binder->query;
    for (size_t i = query->window_count; over->base.len;) {
        struct bytes name = over->base;
        while (i && !word_same(query->windows[i - 1].name, name))
            i--;
        if (!i) {
            bind_fail(binder, place, "there is no window %.*s", BYTES_ARG(name));
            return;
        }
        const struct sql_over *base = query->windows[--i].over;
        if (over->partition_count || (over->order_count && base->order_count) ||
            (base->framed && (over->framed || over->order_count)))
            bind_fail(binder, place,
                "OVER can only add ORDER BY and a frame to the window %.*s, where it has none",
                BYTES_ARG(name));
        over->base = base->base;
        over->partition = base->partition;
        over->partition_count = base->partition_count;
        if (base->order_count) { /* a copy, because a RANGE frame can convert the key */
            over->order_count = base->order_count;
            over->order = sql_new(binder->arena, base->order_count * sizeof(*base->order));
            memcpy(over->order, base->order, base->order_count * sizeof(*base->order));
        }
        if (!over->framed) {
            over->framed = base->framed;
            over->unit = base->unit;
            over->start = base->start;
            over->end = base->end;
        }
    }
}

/* ---- frames ---------------------------------------------------------------------------------- */

/* Return whether a bound literal is a number or an interval from 0 on. */
static bool is_distance(struct sql_binder *binder, struct sql_expr *offset)
{
    if (offset->kind != EXPR_LITERAL || value_is_null(offset->constant))
        return false;
    if (sql_is_number(offset->type))
        return bind_cast(binder, offset, sql_type_of(SQL_DOUBLE))->constant.d >= 0;
    return offset->constant.tag == VALUE_INT && offset->type.kind != SQL_BOOLEAN &&
           offset->constant.i >= 0;
}

/* Return whether an interval can be the distance between two values of the type `key`. */
static bool measures(struct sql_type interval, struct sql_type key)
{
    if (interval.kind == SQL_MONTHS)
        return key.kind == SQL_TIMESTAMP || key.kind == SQL_MONTHS;
    return interval.kind == SQL_INTERVAL &&
           (key.kind == SQL_TIMESTAMP || key.kind == SQL_TIME || key.kind == SQL_INTERVAL);
}

/* Give the key of a RANGE frame and its offsets types that can be added. */
static void convert_range(struct sql_binder *binder, struct sql_over *over, struct sql_place place)
{
    struct sql_expr **offsets[] = { &over->start.offset, &over->end.offset };
    struct sql_expr common = { 0 };
    if (over->order_count != 1) {
        bind_fail(binder, place, "RANGE with a distance needs ORDER BY with one expression");
        return;
    }
    struct sql_expr **key = &over->order[0].expr;
    bool number = sql_is_number((*key)->type), fits = bind_widen(binder, &common, *key);
    if ((*key)->type.kind == SQL_DATE)
        *key = bind_cast(binder, *key, sql_type_of(SQL_TIMESTAMP));
    for (size_t i = 0; i < ARRAY_COUNT(offsets); i++) {
        const struct sql_expr *offset = *offsets[i];
        if (offset)
            fits &= number ? sql_is_number(offset->type) && bind_widen(binder, &common, offset)
                           : measures(offset->type, (*key)->type);
    }
    if (!fits)
        bind_fail(binder, place,
            "the distance of RANGE must be a number if ORDER BY has a number, and an INTERVAL if "
            "it has a time");
    if (!fits || !number)
        return;
    *key = bind_cast(binder, *key, common.type);
    for (size_t i = 0; i < ARRAY_COUNT(offsets); i++) {
        if (*offsets[i])
            *offsets[i] = bind_cast(binder, *offsets[i], common.type);
    }
}

static void bind_frame(struct sql_binder *binder, struct sql_over *over, struct sql_place place)
{
    struct sql_expr *offsets[] = { over->start.offset, over->end.offset };
    for (size_t i = 0; i < ARRAY_COUNT(offsets); i++) {
        if (!offsets[i])
            continue;
        bind_expr(binder, offsets[i]);
        if (*binder->error->text)
            return;
        if (!is_distance(binder, offsets[i]))
            bind_fail(
                binder, offsets[i]->place, "the distance of a frame must be a constant from 0 on");
        else if (over->unit != FRAME_RANGE && offsets[i]->type.kind != SQL_BIGINT)
            bind_fail(binder, offsets[i]->place,
                "ROWS and GROUPS count with a whole number; RANGE takes other distances");
    }
    if (over->unit == FRAME_RANGE && (offsets[0] || offsets[1]) && !*binder->error->text)
        convert_range(binder, over, place);
}

/* ---- functions ------------------------------------------------------------------------------- */

static const struct window_function {
    const char *name;
    enum sql_kind result; /* SQL_NULL: the type of the first argument */
    size_t args_min, args_max;
} functions[] = {
    [OVER_ROW_NUMBER] = { "row_number", SQL_BIGINT, 0, 0 },
    [OVER_RANK] = { "rank", SQL_BIGINT, 0, 0 },
    [OVER_DENSE_RANK] = { "dense_rank", SQL_BIGINT, 0, 0 },
    [OVER_NTILE] = { "ntile", SQL_BIGINT, 1, 1 },
    [OVER_PERCENT_RANK] = { "percent_rank", SQL_DOUBLE, 0, 0 },
    [OVER_CUME_DIST] = { "cume_dist", SQL_DOUBLE, 0, 0 },
    [OVER_LAG] = { "lag", SQL_NULL, 1, 3 },
    [OVER_LEAD] = { "lead", SQL_NULL, 1, 3 },
    [OVER_FIRST_VALUE] = { "first_value", SQL_NULL, 1, 1 },
    [OVER_LAST_VALUE] = { "last_value", SQL_NULL, 1, 1 },
    [OVER_NTH_VALUE] = { "nth_value", SQL_NULL, 2, 2 },
};

/* Convert the arguments: a value, a number of rows, and a default for the value. */
static void convert_args(
    struct sql_binder *binder, struct sql_expr *expr, const struct window_function *function)
{
    struct sql_expr **args = expr->args;
    size_t count_at = function->result ? 0 : 1;
    if (count_at < expr->arg_count) {
        if (args[count_at]->type.kind != SQL_BIGINT && args[count_at]->type.kind != SQL_NULL)
            bind_fail(
                binder, args[count_at]->place, "%s needs a whole number here", function->name);
        else
            args[count_at] = bind_cast(binder, args[count_at], sql_type_of(SQL_BIGINT));
    }
    if (expr->arg_count == 3) {
        struct sql_expr common = { 0 };
        if (!bind_widen(binder, &common, args[0]) || !bind_widen(binder, &common, args[2])) {
            bind_fail(binder, args[2]->place, "the default of %s has another type than its value",
                function->name);
            return;
        }
        args[0] = bind_cast(binder, args[0], common.type);
        args[2] = bind_cast(binder, args[2], common.type);
    }
    expr->type = function->result ? sql_type_of(function->result) : args[0]->type;
}

static void bind_window_function(struct sql_binder *binder, struct sql_expr *expr)
{
    size_t i = OVER_ROW_NUMBER;
    while (i < ARRAY_COUNT(functions) && !word_equal(expr->names[0], functions[i].name))
        i++;
    if (i == ARRAY_COUNT(functions)) {
        bind_fail(binder, expr->place, "%.*s is no window function", BYTES_ARG(expr->names[0]));
        return;
    }
    const struct window_function *function = &functions[i];
    expr->over->function = (enum sql_over_function)i;
    if (expr->arg_count < function->args_min)
        bind_fail(binder, expr->place, "%s needs %s", function->name,
            function->args_min == 1 ? "an argument" : "two arguments");
    else if (expr->arg_count > function->args_max)
        bind_fail(binder, expr->place, "%s has too many arguments", function->name);
    else if (expr->distinct || expr->filter)
        bind_fail(binder, expr->place, "only aggregates can have DISTINCT and FILTER");
    else if (expr->ignore_nulls && function->result)
        bind_fail(binder, expr->place, "%s can't have IGNORE NULLS", function->name);
    for (size_t arg = 0; arg < expr->arg_count; arg++)
        bind_expr(binder, expr->args[arg]);
    if (!*binder->error->text)
        convert_args(binder, expr, function);
}

void bind_over(struct sql_binder *binder, struct sql_expr *expr)
{
    struct sql_over *over = expr->over;
    binder->query->needs_operators = true;
    expr->run = NULL;
    inherit(binder, over, expr->place);
    for (size_t i = 0; i < over->partition_count; i++)
        bind_expr(binder, over->partition[i]);
    for (size_t i = 0; i < over->order_count; i++)
        bind_expr(binder, over->order[i].expr);
    if (!*binder->error->text)
        bind_frame(binder, over, expr->place);
    if (!expr->aggregate)
        bind_window_function(binder, expr);
}
