/* functions_number.c - functions of numbers, and those that choose one of their arguments. */
#include <math.h>
#include <xxhash.h>

#include "processors/sql/functions/functions.h"
#include "protocol/text/c_locale.h"

/* Variants of the functions. */
enum { TO_NEAREST, TO_FLOOR, TO_CEILING };
enum { LEAST, GREATEST };

static struct sql_value absolute_int(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return a.i == INT64_MIN ? sql_row_fails(frame, "ABS(%lld) is too large", (long long)a.i)
                            : value_int(a.i < 0 ? -a.i : a.i);
}

static struct sql_value same_int(const struct sql_expr *expr, struct sql_frame *frame)
{
    return sql_run(expr->args[0], frame);
}

#define DEFINE_MATH(function_name, call)                                                           \
    static struct sql_value function_name(const struct sql_expr *expr, struct sql_frame *frame)    \
    {                                                                                              \
        SQL_ARG(a, 0);                                                                             \
        double result = call(a.d);                                                                 \
        return isnan(result) && !isnan(a.d)                                                        \
                   ? sql_row_fails(frame, "%s(%s) is not a number", expr->function->name,          \
                         c_format_double("%g", a.d).text)                                          \
                   : value_double(result);                                                         \
    }
DEFINE_MATH(absolute_double, fabs)
DEFINE_MATH(floor_double, floor)
DEFINE_MATH(ceil_double, ceil)
DEFINE_MATH(round_double, round)
DEFINE_MATH(square_root, sqrt)
DEFINE_MATH(exponential, exp)
DEFINE_MATH(logarithm, log)
DEFINE_MATH(logarithm_10, log10)

static struct sql_value power(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    return value_double(pow(a.d, b.d));
}

/* ROUND(x, digits) */
static struct sql_value round_to(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(digits, 1);
    if (digits.i > 15 || !isfinite(a.d))
        return a;
    double scale = pow(10, (double)(digits.i < -300 ? -300 : digits.i)), scaled = a.d * scale;
    return value_double(isfinite(scaled) ? round(scaled) / scale : a.d);
}

/* ROUND, FLOOR and CEIL of a DECIMAL: the result has the same scale. */
static struct sql_value round_decimal(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    int64_t one = 1;
    for (int i = 0; i < expr->args[0]->type.scale; i++)
        one *= 10;
    int64_t whole = a.i / one * one, rest = a.i - whole;
    switch (expr->function->variant) {
    case TO_FLOOR: whole -= rest < 0 ? one : 0; break;
    case TO_CEILING: whole += rest > 0 ? one : 0; break;
    default: whole += rest * 2 >= one && rest ? one : rest * 2 <= -one && rest ? -one : 0;
    }
    return value_int(whole);
}

static struct sql_value sign_of(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return value_int((a.d > 0) - (a.d < 0));
}

/* ---- choices --------------------------------------------------------------------------------- */

static struct sql_value coalesce(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value result = value_null();
    for (size_t i = 0; i < expr->arg_count && result.tag == VALUE_NULL; i++)
        result = sql_run(expr->args[i], frame);
    return result;
}

static struct sql_value null_if(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    struct sql_value b = sql_run(expr->args[1], frame);
    return value_same(a, b) ? value_null() : a;
}

static struct sql_value if_else(const struct sql_expr *expr, struct sql_frame *frame)
{
    return sql_run(expr->args[value_is_true(sql_run(expr->args[0], frame)) ? 1 : 2], frame);
}

/* Evaluate GREATEST or LEAST. The result is NULL if any argument is NULL. */
static struct sql_value extreme(const struct sql_expr *expr, struct sql_frame *frame)
{
    bool greatest = expr->function->variant == GREATEST;
    SQL_ARG(best, 0);
    for (size_t i = 1; i < expr->arg_count; i++) {
        SQL_ARG(next, i);
        int order = value_compare(next, best);
        if (greatest ? order > 0 : order < 0)
            best = next;
    }
    return best;
}

static struct sql_value hash(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out text = { 0 };
    SQL_ARG(a, 0);
    sql_text_write(&text, a, expr->args[0]->type);
    int64_t result = (int64_t)(XXH3_64bits(text.data, text.len) >> 1);
    out_done(&text);
    return value_int(result);
}

const struct sql_function sql_number_functions[] = {
    { "abs", "i>i", absolute_int, "ABS(x): the number without its sign" },
    { "abs", "m>1", absolute_int },
    { "abs", "d>d", absolute_double },
    { "round", "i>i", same_int },
    { "round", "m>1", round_decimal, .variant = TO_NEAREST },
    { "round", "d>d", round_double, "ROUND(x [, digits]): the nearest number; .5 away from zero" },
    { "round", "di>d", round_to },
    { "floor", "i>i", same_int },
    { "floor", "m>1", round_decimal, .variant = TO_FLOOR },
    { "floor", "d>d", floor_double, "FLOOR(x): the next lower whole number" },
    { "ceil", "i>i", same_int },
    { "ceil", "m>1", round_decimal, .variant = TO_CEILING },
    { "ceil", "d>d", ceil_double, "CEIL(x): the next higher whole number" },
    { "ceiling", "i>i", same_int },
    { "ceiling", "m>1", round_decimal, .variant = TO_CEILING },
    { "ceiling", "d>d", ceil_double },
    { "sqrt", "d>d", square_root, "SQRT(x): the square root" },
    { "exp", "d>d", exponential, "EXP(x): e to the power of x" },
    { "ln", "d>d", logarithm, "LN(x): the natural logarithm" },
    { "log10", "d>d", logarithm_10, "LOG10(x): the logarithm to the base 10" },
    { "power", "dd>d", power, "POWER(x, y): x to the power of y" },
    { "sign", "d>i", sign_of, "SIGN(x): -1, 0 or 1" },
    { "coalesce", "*+>*", coalesce, "COALESCE(a, b, ...): the first one that is not NULL" },
    { "ifnull", "**>*", coalesce },
    { "nullif", "**>1", null_if, "NULLIF(a, b): NULL if both are equal, otherwise a" },
    { "if", "b**>*", if_else, "IF(condition, a, b): a if the condition is true, otherwise b" },
    { "greatest", "*+>*", extreme, "GREATEST(a, b, ...): the greatest one", .variant = GREATEST },
    { "least", "*+>*", extreme, "LEAST(a, b, ...): the least one", .variant = LEAST },
    { "hash", ".>i", hash, "HASH(x): a number from 0 on that depends on x only, for samples" },
    { 0 },
};
