/* functions_number.c - rounding, signs and bits, and functions that choose an argument. */
#include <math.h>
#include <stdio.h>
#include <xxhash.h>

#include "processors/sql/functions/functions.h"
#include "processors/sql/language/decimal.h"
#include "protocol/text/c_locale.h"

/* Variants of the functions. */
enum { LEAST, GREATEST };
enum { BITS_AND, BITS_OR, BITS_XOR, BITS_LEFT, BITS_RIGHT };

enum { PLACES_MAX = 400 }; /* rounding to more places, or to fewer than minus this, is the same */

/* ---- signs ----------------------------------------------------------------------------------- */

static struct sql_value absolute_int(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return a.i == INT64_MIN ? sql_row_fails(frame, "ABS(%lld) is too large", (long long)a.i)
                            : value_int(a.i < 0 ? -a.i : a.i);
}

static struct sql_value absolute_decimal(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    sql_wide number = sql_decimal_get(a);
    return number < 0 ? sql_decimal_value(&frame->scratch, -number, expr->type) : a;
}

static struct sql_value absolute_double(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return value_double(fabs(a.d));
}

static struct sql_value sign_of(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return isnan(a.d) ? sql_row_fails(frame, "NaN has no sign") : value_int((a.d > 0) - (a.d < 0));
}

/* ---- rounding: the variant is an enum sql_rounding ------------------------------------------- */

static struct sql_value same_int(const struct sql_expr *expr, struct sql_frame *frame)
{
    return sql_run(expr->args[0], frame);
}

/* Return the number of decimal places that a call asks for, or NULL. */
static struct sql_value places_of(const struct sql_expr *expr, struct sql_frame *frame)
{
    if (expr->arg_count == 1)
        return value_int(0);
    SQL_ARG(places, 1);
    if (places.i > PLACES_MAX || places.i < -PLACES_MAX)
        return value_int(places.i < 0 ? -PLACES_MAX : PLACES_MAX);
    return places;
}

static struct sql_value round_decimal(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    struct sql_value places = places_of(expr, frame);
    if (value_is_null(places))
        return places;
    sql_wide number = sql_decimal_get(a);
    int from = expr->args[0]->type.scale, to = places.i < from ? (int)places.i : from;
    if (!sql_decimal_rescale(&number, from, to, (enum sql_rounding)expr->function->variant) ||
        !sql_decimal_rescale(&number, to, expr->type.scale, ROUND_NEVER))
        return sql_number_overflows(frame, expr->type);
    return sql_decimal_result(frame, number, expr->type);
}

static struct sql_value round_whole(const struct sql_expr *expr, struct sql_frame *frame)
{
    static double (*const calls[])(double) = { [ROUND_HALF_AWAY] = round,
        [ROUND_TO_ZERO] = trunc,
        [ROUND_FLOOR] = floor,
        [ROUND_CEILING] = ceil };
    SQL_ARG(a, 0);
    return value_double(calls[expr->function->variant](a.d));
}

/* Round the digits with which a DOUBLE is printed. Multiplying would cut 0.29 to 0.28. */
static double round_printed(double value, int places, enum sql_rounding rounding)
{
    char text[32];
    sql_wide number;
    if (!sql_decimal_from_double(value, places, rounding, &number) || number != (int64_t)number)
        return value; /* it has no digits there */
    (void)snprintf(text, sizeof(text), "%llde%d", (long long)number, -places);
    return c_strtod(text, NULL);
}

static struct sql_value round_double(const struct sql_expr *expr, struct sql_frame *frame)
{
    const struct sql_expr *arg = expr->args[0];
    enum sql_rounding rounding = (enum sql_rounding)expr->function->variant;
    SQL_ARG(a, 0);
    struct sql_value places = places_of(expr, frame);
    if (value_is_null(places))
        return places;
    bool was_decimal = arg->kind == EXPR_CAST && arg->args[0]->type.kind == SQL_DECIMAL;
    if (rounding != ROUND_HALF_AWAY || was_decimal || places.i < 0 ||
        places.i > SQL_NARROW_DIGITS_MAX)
        return value_double(round_printed(a.d, (int)places.i, rounding));
    double scale = (double)(int64_t)sql_powers_of_ten[places.i], scaled = a.d * scale;
    return fabs(scaled) < (double)SQL_DOUBLE_WHOLE_MAX ? value_double(round(scaled) / scale) : a;
}

/* ---- bits ------------------------------------------------------------------------------------ */

static struct sql_value combine_bits(const struct sql_expr *expr, struct sql_frame *frame)
{
    int variant = expr->function->variant;
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    if (variant >= BITS_LEFT && (b.i < 0 || b.i > 63))
        return sql_row_fails(frame, "a shift needs 0 to 63 bits, not %lld", (long long)b.i);
    switch (variant) {
    case BITS_AND: return value_int(a.i & b.i);
    case BITS_OR: return value_int(a.i | b.i);
    case BITS_XOR: return value_int(a.i ^ b.i);
    case BITS_LEFT: return value_int((int64_t)((uint64_t)a.i << b.i));
    default: return value_int(a.i >> b.i);
    }
}

static struct sql_value invert_bits(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return value_int(~a.i);
}

static struct sql_value count_bits(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return value_int(__builtin_popcountll((uint64_t)a.i));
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

static struct sql_value if_not_null(const struct sql_expr *expr, struct sql_frame *frame)
{
    return sql_run(expr->args[value_is_null(sql_run(expr->args[0], frame)) ? 2 : 1], frame);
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

/* The rows of a function that rounds. A BIGINT with places becomes a DECIMAL, to stay exact. */
#define ROUNDING(name, whole, rounding, help)                                                      \
    { name, "i>i", same_int, help }, { name, "m>R", round_decimal, .variant = (rounding) },        \
        { name, "d>d", whole, .variant = (rounding) },                                             \
        { name, "di>d", round_double, .variant = (rounding) },                                     \
    {                                                                                              \
        name, "mi>R", round_decimal, .variant = (rounding), .not_in_dialect_7 = true               \
    }

const struct sql_function sql_number_functions[] = {
    { "abs", "i>i", absolute_int, "ABS(x): the number without its sign" },
    { "abs", "m>1", absolute_decimal },
    { "abs", "d>d", absolute_double },
    { "sign", "d>i", sign_of, "SIGN(x): -1, 0 or 1" },
    { "signum", "d>i", sign_of },
    ROUNDING("round", round_whole, ROUND_HALF_AWAY,
        "ROUND(x [, digits]): the nearest number; .5 away from zero"),
    ROUNDING("bround", round_double, ROUND_HALF_EVEN,
        "BROUND(x [, digits]): the nearest number; .5 to the even one"),
    ROUNDING("round_even", round_double, ROUND_HALF_EVEN, NULL),
    ROUNDING("floor", round_whole, ROUND_FLOOR, "FLOOR(x [, digits]): rounded down"),
    ROUNDING("ceil", round_whole, ROUND_CEILING, "CEIL(x [, digits]): rounded up"),
    ROUNDING("ceiling", round_whole, ROUND_CEILING, NULL),
    ROUNDING("trunc", round_whole, ROUND_TO_ZERO, "TRUNC(x [, digits]): rounded toward zero"),
    ROUNDING("truncate", round_whole, ROUND_TO_ZERO, NULL),
    { "bitand", "ii>i", combine_bits, "BITAND(x, y): the bits that both have",
        .variant = BITS_AND },
    { "bitor", "ii>i", combine_bits, "BITOR(x, y): the bits that either has", .variant = BITS_OR },
    { "bitxor", "ii>i", combine_bits, "BITXOR(x, y): the bits that differ", .variant = BITS_XOR },
    { "xor", "ii>i", combine_bits, .variant = BITS_XOR },
    { "bitnot", "i>i", invert_bits, "BITNOT(x): all 64 bits inverted" },
    { "bit_count", "i>i", count_bits, "BIT_COUNT(x): how many of its 64 bits are set" },
    { "shiftleft", "ii>i", combine_bits, "SHIFTLEFT(x, n): its 64 bits moved to the left",
        .variant = BITS_LEFT },
    { "shiftright", "ii>i", combine_bits,
        "SHIFTRIGHT(x, n): its bits moved to the right, keeping the sign", .variant = BITS_RIGHT },
    { "coalesce", "*+>*", coalesce, "COALESCE(a, b, ...): the first one that is not NULL" },
    { "ifnull", "**>*", coalesce },
    { "nvl", "**>*", coalesce },
    { "nvl2", ".**>*", if_not_null, "NVL2(x, a, b): a if x is not NULL, otherwise b" },
    { "nullif", "**>1", null_if, "NULLIF(a, b): NULL if both are equal, otherwise a" },
    { "if", "b**>*", if_else, "IF(condition, a, b): a if the condition is true, otherwise b" },
    { "greatest", "*+>*", extreme, "GREATEST(a, b, ...): the greatest one; NULL if one is NULL",
        .variant = GREATEST },
    { "least", "*+>*", extreme, "LEAST(a, b, ...): the least one; NULL if one is NULL",
        .variant = LEAST },
    { "hash", ".>i", hash, "HASH(x): a number from 0 on that depends on x only, for samples" },
    { 0 },
};
