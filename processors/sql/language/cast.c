/* cast.c - evaluates CAST and TRY_CAST, and converts between the types of numbers. */
#include <math.h>

#include "processors/sql/language/bind.h"
#include "processors/sql/language/decimal.h"
#include "protocol/text/c_locale.h"

static struct sql_value from_double(struct sql_frame *frame, double value, struct sql_type to)
{
    sql_wide number;
    if (to.kind == SQL_BIGINT && value >= -0x1p63 && value < 0x1p63)
        return value_int((int64_t)value);
    if (to.kind == SQL_DECIMAL &&
        sql_decimal_from_double(value, to.scale, ROUND_HALF_AWAY, &number))
        return sql_decimal_result(frame, number, to);
    return sql_row_fails(
        frame, "%s is outside the range of the type", c_format_double("%g", value).text);
}

struct sql_value sql_convert_number(
    struct sql_frame *frame, struct sql_value value, struct sql_type from, struct sql_type to)
{
    if (to.kind == SQL_BOOLEAN)
        return value_int(value.i != 0);
    if (!sql_is_number(to))
        return value; /* TIMESTAMP and INTERVAL are counts of ms */
    if (value.tag == VALUE_DOUBLE)
        return to.kind == SQL_DOUBLE ? value : from_double(frame, value.d, to);
    sql_wide number = sql_decimal_get(value);
    if (to.kind == SQL_DOUBLE)
        return value_double(
            from.kind == SQL_DECIMAL ? sql_decimal_to_double(number, from.scale) : (double)value.i);
    if (!sql_decimal_rescale(
            &number, from.scale, to.scale, to.kind == SQL_BIGINT ? ROUND_TO_ZERO : ROUND_HALF_AWAY))
        return sql_number_overflows(frame, to);
    if (to.kind == SQL_DECIMAL)
        return sql_decimal_result(frame, number, to);
    return number == (int64_t)number ? value_int((int64_t)number) : sql_number_overflows(frame, to);
}

/* ---- types that exist only in CAST ----------------------------------------------------------- */

static struct sql_value limit_bits(struct sql_frame *frame, struct sql_value value, int bits)
{
    if (value.tag == VALUE_DOUBLE) {
        /* From half a unit above the greatest float on, a number is rounded to infinity. */
        if (isfinite(value.d) && fabs(value.d) >= 0x1.ffffffp127)
            return sql_row_fails(
                frame, "%s is outside the range of REAL", c_format_double("%g", value.d).text);
        return value_double((double)(float)value.d);
    }
    int64_t limit = INT64_C(1) << (bits - 1);
    if (value.i >= -limit && value.i < limit)
        return value;
    const char *name = bits == 8 ? "TINYINT" : bits == 16 ? "SMALLINT" : "INT";
    return sql_row_fails(frame, "%lld is outside the range of %s", (long long)value.i, name);
}

static struct sql_value limit_length(
    struct sql_frame *frame, struct sql_value text, const struct sql_cast *cast)
{
    size_t len = 0, left = cast->length;
    for (; len < text.n && left; left--) {
        do
            len++;
        while (len < text.n && (text.p[len] & 0xc0) == 0x80);
    }
    if (!left || !cast->pads)
        return value_text(text.p, len);
    char *padded = sql_scratch_alloc(&frame->scratch, len + left);
    memcpy(padded, text.p, len);
    memset(padded + len, ' ', left);
    return value_text(padded, len + left);
}

struct sql_value run_cast(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value value = sql_run(expr->args[0], frame);
    bool failed_before = frame->failed;
    value = sql_convert(frame, value, expr->args[0]->type, expr->type);
    if (expr->cast.bits && value.tag != VALUE_NULL)
        value = limit_bits(frame, value, expr->cast.bits);
    else if (expr->cast.length && value.tag != VALUE_NULL)
        value = limit_length(frame, value, &expr->cast);
    if (expr->cast.tries)
        frame->failed = failed_before;
    return value;
}
