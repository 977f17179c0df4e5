/* decimal.c - see decimal.h. */
#include "processors/sql/language/decimal.h"

#include <math.h>

#include "processors/sql/language/parse.h"
#include "protocol/formats/shortest.h"
#include "protocol/text/c_locale.h"

enum {
    TEXT_SIZE = SQL_DECIMAL_DIGITS_MAX + 5, /* a sign, "0.", any sql_wide and a NUL */
    EXPONENT_MAX = 1 << 28,                 /* beyond the length of any text */
    EXACT_POWER_MAX = 22,                   /* a DOUBLE holds 10^22 exactly */
};

#define E18 ((sql_wide)1000000000000000000)
const sql_wide sql_powers_of_ten[SQL_DECIMAL_DIGITS_MAX + 1] = { 1, 10, 100, 1000, 10000, 100000,
    1000000, 10000000, 100000000, 1000000000, 10000000000, 100000000000, 1000000000000,
    10000000000000, 100000000000000, 1000000000000000, 10000000000000000, 100000000000000000,
    1000000000000000000, E18 * 10, E18 * 100, E18 * 1000, E18 * 10000, E18 * 100000, E18 * 1000000,
    E18 * 10000000, E18 * 100000000, E18 * 1000000000, E18 * 10000000000, E18 * 100000000000,
    E18 * 1000000000000, E18 * 10000000000000, E18 * 100000000000000, E18 * 1000000000000000,
    E18 * 10000000000000000, E18 * 100000000000000000, E18 * 1000000000000000000, E18 *E18 * 10,
    E18 *E18 * 100 };

struct sql_value sql_wide_value(sql_wide number, uint8_t to[SQL_WIDE_SIZE])
{
    be_put64(to, (uint64_t)(number >> 64) ^ (UINT64_C(1) << 63));
    be_put64(to + 8, (uint64_t)number);
    return value_text(to, SQL_WIDE_SIZE);
}

struct sql_value sql_number_overflows(struct sql_frame *frame, struct sql_type type)
{
    if (type.kind != SQL_DECIMAL)
        return sql_row_fails(frame, "a number is outside the range of BIGINT");
    return sql_row_fails(
        frame, "a number has more digits than DECIMAL(%d,%d)", type.precision, type.scale);
}

int sql_decimal_digits(sql_wide number)
{
    int digits = 1;
    while (digits <= SQL_DECIMAL_DIGITS_MAX && !sql_decimal_fits(number, digits))
        digits++;
    return digits;
}

/* ---- rounding -------------------------------------------------------------------------------- */

/* The digits that are cut off, compared with half a unit of the last digit that stays. */
enum rest { REST_NONE, REST_BELOW_HALF, REST_HALF, REST_ABOVE_HALF };

/* Round a number whose further digits were cut off. Returns false if that is forbidden. */
static bool round_rest(sql_wide *number, bool negative, enum rest rest, enum sql_rounding rounding)
{
    bool away = false;
    if (rest == REST_NONE)
        return true;
    switch (rounding) {
    case ROUND_HALF_AWAY: away = rest >= REST_HALF; break;
    case ROUND_HALF_EVEN: away = rest > REST_HALF || (rest == REST_HALF && *number % 2); break;
    case ROUND_FLOOR: away = negative; break;
    case ROUND_CEILING: away = !negative; break;
    case ROUND_TO_ZERO: break;
    case ROUND_NEVER:
    default: return false;
    }
    if (away)
        *number += negative ? -1 : 1;
    return true;
}

bool sql_decimal_rescale(sql_wide *number, int from, int to, enum sql_rounding rounding)
{
    if (from == to || !*number)
        return true;
    if (to > from)
        return to - from <= SQL_DECIMAL_DIGITS_MAX &&
               !__builtin_mul_overflow(*number, sql_powers_of_ten[to - from], number);
    bool negative = *number < 0;
    if (from - to > SQL_DECIMAL_DIGITS_MAX) {
        *number = 0;
        return round_rest(number, negative, REST_BELOW_HALF, rounding);
    }
    sql_wide power = sql_powers_of_ten[from - to], whole = *number / power;
    sql_wide cut = negative ? whole * power - *number : *number - whole * power;
    enum rest rest = cut > power / 2 ? REST_ABOVE_HALF : REST_HALF;
    if (cut < power / 2)
        rest = cut ? REST_BELOW_HALF : REST_NONE;
    *number = whole;
    return round_rest(number, negative, rest, rounding);
}

/* ---- text ------------------------------------------------------------------------------------ */

/* Read what follows the digits of a number: nothing, or an exponent. */
static bool read_exponent(const uint8_t *at, const uint8_t *end, int64_t *ret)
{
    *ret = 0;
    if (at == end)
        return true;
    if (c_tolower(*at++) != 'e')
        return false;
    bool negative = at < end && *at == '-';
    at += at < end && (*at == '-' || *at == '+');
    const uint8_t *digits = at;
    for (; at < end && c_isdigit(*at); at++)
        *ret = *ret < EXPONENT_MAX ? *ret * 10 + (*at - '0') : *ret;
    *ret = negative ? -*ret : *ret;
    return at == end && at > digits;
}

/* Add a digit to those that are cut off. */
static enum rest add_to_rest(enum rest rest, int digit, bool first)
{
    if (!digit)
        return rest;
    if (first && digit >= 5)
        return digit == 5 ? REST_HALF : REST_ABOVE_HALF;
    return rest >= REST_HALF ? REST_ABOVE_HALF : REST_BELOW_HALF;
}

bool sql_decimal_read(struct bytes text, int scale, enum sql_rounding rounding, sql_wide *ret)
{
    if (!text.len)
        return false;
    const uint8_t *at = text.data, *end = bytes_end(text), *point = NULL;
    bool negative = *at == '-';
    at += negative || *at == '+';
    const uint8_t *stop = at;
    for (; stop < end && (c_isdigit(*stop) || (*stop == '.' && !point)); stop++)
        point = *stop == '.' ? stop : point;
    int64_t exponent;
    if (stop - at == (point != NULL) || !read_exponent(stop, end, &exponent))
        return false;
    int64_t left = ((point ? point : stop) - at) + exponent + scale; /* digits that stay */
    enum rest rest = REST_NONE;
    sql_wide number = 0;
    for (; at < stop; at++) {
        if (at == point)
            continue;
        if (left <= 0)
            rest = add_to_rest(rest, *at - '0', left == 0);
        else if (number < sql_powers_of_ten[SQL_DECIMAL_DIGITS_MAX - 1])
            number = number * 10 + (*at - '0');
        else
            return false;
        left--;
    }
    *ret = negative ? -number : number;
    if (left > 0 && number &&
        (left > SQL_DECIMAL_DIGITS_MAX || !sql_decimal_rescale(ret, 0, (int)left, rounding)))
        return false;
    return round_rest(ret, negative, rest, rounding) &&
           sql_decimal_fits(*ret, SQL_DECIMAL_DIGITS_MAX);
}

/* Write a number with a NUL at the end of `to`. Returns the start of the text. */
static char *format_decimal(sql_wide number, int scale, char to[TEXT_SIZE])
{
    char *at = to + TEXT_SIZE - 1;
    sql_wide high = number < 0 ? -number : number;
    uint64_t low = 0; /* 18 digits at a time, because 128-bit division is slow */
    *at = '\0';
    for (int i = 0; high || low || i <= scale; i++, low /= 10) {
        if (i % 18 == 0) {
            low = (uint64_t)(high < E18 ? high : high % E18);
            high = high < E18 ? 0 : high / E18;
        }
        if (i && i == scale)
            *--at = '.';
        *--at = (char)('0' + low % 10);
    }
    if (number < 0)
        *--at = '-';
    return at;
}

void sql_decimal_write(struct out *out, sql_wide number, int scale)
{
    char text[TEXT_SIZE];
    out_text(out, format_decimal(number, scale, text));
}

/* ---- DOUBLE ---------------------------------------------------------------------------------- */

double sql_decimal_to_double(sql_wide number, int scale)
{
    char text[TEXT_SIZE];
    if (number <= SQL_DOUBLE_WHOLE_MAX && number >= -SQL_DOUBLE_WHOLE_MAX &&
        scale <= EXACT_POWER_MAX)
        return (double)(int64_t)number / (double)sql_powers_of_ten[scale];
    return scale ? c_strtod(format_decimal(number, scale, text), NULL) : (double)number;
}

bool sql_decimal_from_double(double value, int scale, enum sql_rounding rounding, sql_wide *ret)
{
    uint8_t text[SHORTEST_SIZE_MAX];
    return isfinite(value) &&
           sql_decimal_read(bytes_of(text, shortest_double(value, text)), scale, rounding, ret);
}

void sql_set_exact(struct arena *arena, struct sql_expr *expr, sql_wide number, int scale)
{
    int digits = sql_decimal_digits(number);
    struct sql_type type = sql_decimal(digits > scale ? digits : scale, scale);
    double real = sql_decimal_to_double(number, scale);
    sql_wide back;
    expr->exact = (struct sql_digits){ type.precision, type.scale };
    if (sql_decimal_from_double(real, scale, ROUND_NEVER, &back) && back == number) {
        expr->type = sql_type_of(SQL_DOUBLE);
        expr->constant = value_double(real);
        return;
    }
    expr->type = type;
    expr->constant = sql_is_wide(type) ? sql_wide_value(number, sql_new(arena, SQL_WIDE_SIZE))
                                       : value_int((int64_t)number);
}
