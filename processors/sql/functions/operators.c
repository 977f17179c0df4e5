/* operators.c - the operators, as functions. See functions.h. */
#include <math.h>

#include "processors/sql/functions/functions.h"
#include "processors/sql/language/bind.h"
#include "processors/sql/language/decimal.h"

/* ---- arithmetic ------------------------------------------------------------------------------ */

/* Define an operator with an overflow check, for BIGINT, TIMESTAMP and INTERVAL. */
#define DEFINE_INT(name, check, text)                                                              \
    static struct sql_value name##_int(const struct sql_expr *expr, struct sql_frame *frame)       \
    {                                                                                              \
        int64_t result;                                                                            \
        SQL_ARG(a, 0);                                                                             \
        SQL_ARG(b, 1);                                                                             \
        return check(a.i, b.i, &result) ? sql_row_fails(frame, "%lld " text " %lld is too large",  \
                                              (long long)a.i, (long long)b.i)                      \
                                        : value_int(result);                                       \
    }
DEFINE_INT(add, __builtin_add_overflow, "+")
DEFINE_INT(subtract, __builtin_sub_overflow, "-")
DEFINE_INT(multiply, __builtin_mul_overflow, "*")

#define DEFINE_DOUBLE(name, sign)                                                                  \
    static struct sql_value name##_double(const struct sql_expr *expr, struct sql_frame *frame)    \
    {                                                                                              \
        SQL_ARG(a, 0);                                                                             \
        SQL_ARG(b, 1);                                                                             \
        return value_double(a.d sign b.d);                                                         \
    }
DEFINE_DOUBLE(add, +)
DEFINE_DOUBLE(subtract, -)
DEFINE_DOUBLE(multiply, *)

static struct sql_value divide_int(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    if (!b.i)
        return sql_row_fails(frame, "division by zero");
    if (a.i == INT64_MIN && b.i == -1)
        return sql_row_fails(frame, "%lld / -1 is too large", (long long)a.i);
    return value_int(a.i / b.i);
}

static struct sql_value modulo_int(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    if (!b.i)
        return sql_row_fails(frame, "division by zero");
    return value_int(b.i == -1 ? 0 : a.i % b.i);
}

static struct sql_value divide_double(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    return b.d == 0 ? sql_row_fails(frame, "division by zero") : value_double(a.d / b.d);
}

static struct sql_value modulo_double(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    return b.d == 0 ? sql_row_fails(frame, "division by zero") : value_double(fmod(a.d, b.d));
}

static struct sql_value try_divide(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    return b.d == 0 ? value_null() : value_double(a.d / b.d);
}

static struct sql_value negate_int(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return a.i == INT64_MIN ? sql_row_fails(frame, "-(%lld) is too large", (long long)a.i)
                            : value_int(-a.i);
}

static struct sql_value negate_double(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return value_double(-a.d);
}

/* ---- arithmetic of DECIMAL ------------------------------------------------------------------- */

/* Convert an operand to the scale of the result. Returns false after an overflow. */
static bool scaled(const struct sql_expr *expr, size_t index, struct sql_value value, sql_wide *ret)
{
    int scale = expr->args[index]->type.scale;
    *ret = sql_decimal_get(value);
    return scale == expr->type.scale ||
           sql_decimal_rescale(ret, scale, expr->type.scale, ROUND_NEVER);
}

/* Add or subtract. The variant is the sign of the second operand. */
static struct sql_value add_decimal(const struct sql_expr *expr, struct sql_frame *frame)
{
    sql_wide x, y;
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    if (!scaled(expr, 0, a, &x) || !scaled(expr, 1, b, &y) ||
        __builtin_add_overflow(x, expr->function->variant < 0 ? -y : y, &x))
        return sql_number_overflows(frame, expr->type);
    return sql_decimal_result(frame, x, expr->type);
}

static struct sql_value multiply_decimal(const struct sql_expr *expr, struct sql_frame *frame)
{
    sql_wide product;
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    if (a.tag == VALUE_INT && b.tag == VALUE_INT)
        product = (sql_wide)a.i * b.i;
    else if (__builtin_mul_overflow(sql_decimal_get(a), sql_decimal_get(b), &product))
        return sql_number_overflows(frame, expr->type);
    return sql_decimal_result(frame, product, expr->type);
}

static struct sql_value modulo_decimal(const struct sql_expr *expr, struct sql_frame *frame)
{
    sql_wide x, y;
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    if (!scaled(expr, 0, a, &x) || !scaled(expr, 1, b, &y))
        return sql_number_overflows(frame, expr->type);
    return y ? sql_decimal_result(frame, x % y, expr->type)
             : sql_row_fails(frame, "division by zero");
}

static struct sql_value negate_decimal(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return sql_decimal_value(&frame->scratch, -sql_decimal_get(a), expr->type);
}

/* ---- comparison ------------------------------------------------------------------------------ */

#define DEFINE_COMPARE(name, sign)                                                                 \
    static struct sql_value name(const struct sql_expr *expr, struct sql_frame *frame)             \
    {                                                                                              \
        SQL_ARG(a, 0);                                                                             \
        SQL_ARG(b, 1);                                                                             \
        return value_int(value_compare(a, b) sign 0);                                              \
    }
DEFINE_COMPARE(less, <)
DEFINE_COMPARE(less_equal, <=)
DEFINE_COMPARE(greater, >)
DEFINE_COMPARE(greater_equal, >=)

static bool equal_values(struct sql_value a, struct sql_value b)
{
    if (a.tag == VALUE_TEXT)
        return a.n == b.n && memcmp(a.p, b.p, a.n) == 0;
    return a.tag == VALUE_INT && b.tag == VALUE_INT ? a.i == b.i : value_compare(a, b) == 0;
}

static struct sql_value equal(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    return value_int(equal_values(a, b));
}

static struct sql_value not_equal(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    return value_int(!equal_values(a, b));
}

static struct sql_value is_null(const struct sql_expr *expr, struct sql_frame *frame)
{
    return value_int(sql_run(expr->args[0], frame).tag == VALUE_NULL);
}

static struct sql_value is_distinct(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value a = sql_run(expr->args[0], frame), b = sql_run(expr->args[1], frame);
    return value_int(!value_same(a, b));
}

/* ---- logic: NULL means "unknown" ------------------------------------------------------------- */

static struct sql_value both_true(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value a = sql_run(expr->args[0], frame);
    if (a.tag == VALUE_INT && !a.i)
        return a;
    struct sql_value b = sql_run(expr->args[1], frame);
    return a.tag == VALUE_NULL && value_is_true(b) ? a : b;
}

static struct sql_value either_true(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value a = sql_run(expr->args[0], frame);
    if (value_is_true(a))
        return a;
    struct sql_value b = sql_run(expr->args[1], frame);
    return a.tag == VALUE_NULL && !value_is_true(b) ? a : b;
}

static struct sql_value negate_truth(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return value_int(!a.i);
}

/* ---- text ------------------------------------------------------------------------------------ */

static struct sql_value concatenate(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out text = { 0 };
    for (size_t i = 0; i < expr->arg_count; i++) {
        struct sql_value part = sql_run(expr->args[i], frame);
        if (part.tag == VALUE_NULL) {
            out_done(&text);
            return part;
        }
        sql_text_write(&text, part, expr->args[i]->type);
    }
    struct sql_value result = sql_text_result(frame, bytes_of(text.data, text.len));
    out_done(&text);
    return result;
}

/* Refuse an array beside a value that is no text: it is meant as an element. */
static void bind_concatenation(struct sql_binder *binder, struct sql_expr *expr)
{
    for (size_t i = 0; i < 2 && !binder->dialect_7 && !expr->dialect_7; i++) {
        enum sql_kind other = (enum sql_kind)expr->args[1 - i]->type.kind;
        if (expr->args[i]->type.kind == SQL_ARRAY && other != SQL_VARCHAR && other != SQL_NULL)
            bind_fail(binder, expr->place,
                "|| adds no element to an array: write ARRAY_APPEND(array, x) or array || "
                "ARRAY[x]");
    }
}

const struct sql_function sql_operators[] = {
    { "+", "ii>i", add_int },
    { "+", "mm>m", add_decimal, .variant = 1 },
    { "+", "dd>d", add_double },
    { "+", "tn>t", add_int },
    { "+", "nt>t", add_int },
    { "+", "nn>n", add_int },
    { "-", "ii>i", subtract_int },
    { "-", "mm>m", add_decimal, .variant = -1 },
    { "-", "dd>d", subtract_double },
    { "-", "tn>t", subtract_int },
    { "-", "tt>n", subtract_int },
    { "-", "nn>n", subtract_int },
    { "-", "i>i", negate_int },
    { "-", "m>1", negate_decimal },
    { "-", "d>d", negate_double },
    { "-", "n>n", negate_int },
    { "*", "ii>i", multiply_int },
    { "*", "mm>M", multiply_decimal },
    { "*", "dd>d", multiply_double },
    { "*", "ni>n", multiply_int },
    { "*", "in>n", multiply_int },
    { "/", "ii>i", divide_int },
    { "/", "dd>d", divide_double },
    { "/", "ni>n", divide_int },
    { "%", "ii>i", modulo_int },
    { "%", "mm>m", modulo_decimal, .not_in_dialect_7 = true },
    { "%", "dd>d", modulo_double },
    { "mod", "ii>i", modulo_int, "MOD(x, y): x % y, the remainder with the sign of x" },
    { "mod", "mm>m", modulo_decimal },
    { "mod", "dd>d", modulo_double },
    { "try_divide", "dd>d", try_divide, "TRY_DIVIDE(x, y): x / y as a DOUBLE; NULL if y is 0" },
    { "=", "**>b", equal },
    { "<>", "**>b", not_equal },
    { "<", "**>b", less },
    { "<=", "**>b", less_equal },
    { ">", "**>b", greater },
    { ">=", "**>b", greater_equal },
    { "is null", ".>b", is_null },
    { "is distinct", "**>b", is_distinct },
    { "and", "bb>b", both_true },
    { "or", "bb>b", either_true },
    { "not", "b>b", negate_truth },
    { "||", "..>v", concatenate, .bind = bind_concatenation },
    { "concat", ".+>v", concatenate, "CONCAT(a, b, ...): the texts one after the other" },
    { 0 },
};
