/* Converts the numbers of a JSON text. See json_read.h. */
#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "protocol/base/mem.h"
#include "protocol/formats/json/json_read.h"
#include "protocol/text/c_locale.h"

enum {
    EXPONENT_MAX = 1000 * 1000 * 1000, /* larger exponents are clamped */
    EXACT_DIGITS_MAX = 18,             /* numbers of up to this many digits fit a uint64_t */
    EXACT_POWER_MAX = 22, /* 10^22 is the largest power of ten that is exact in a double */
};

static bool is_digit(const uint8_t *at, const uint8_t *end)
{
    return at < end && *at >= '0' && *at <= '9';
}

/* Read the exponent after its 'e'. Returns its end, or NULL. */
static const uint8_t *read_exponent(const uint8_t *at, const uint8_t *end, int64_t *ret)
{
    int64_t exponent = 0;
    bool negative = at < end && *at == '-';
    at += at < end && (*at == '-' || *at == '+');
    if (!is_digit(at, end))
        return NULL;
    for (; is_digit(at, end); at++) {
        if (exponent < EXPONENT_MAX)
            exponent = exponent * 10 + (*at - '0');
    }
    *ret = negative ? -exponent : exponent;
    return at;
}

bool json_number_split(struct bytes text, struct json_number *ret)
{
    const uint8_t *at = text.data, *end = bytes_end(text), *point = NULL;
    int64_t exponent = 0;
    bool negative = at < end && *at == '-';
    at += negative;
    const uint8_t *from = at;
    if (!is_digit(at, end) || (*at == '0' && is_digit(at + 1, end)))
        return false;
    while (is_digit(at, end))
        at++;
    if (at < end && *at == '.') {
        point = at++;
        if (!is_digit(at, end))
            return false;
        while (is_digit(at, end))
            at++;
    }
    struct bytes digits = bytes_of(from, (size_t)(at - from));
    int64_t fraction = point ? at - point - 1 : 0;
    if (at < end && (*at == 'e' || *at == 'E')) {
        at = read_exponent(at + 1, end, &exponent);
        if (!at)
            return false;
    }
    *ret = (struct json_number){ negative, digits, exponent - fraction };
    return at == end;
}

static int split_value(const struct json_value *value, struct json_number *ret)
{
    bool given = value->kind == JSON_IS_NUMBER || value->kind == JSON_IS_STRING;
    return given && json_number_split(value->text, ret) ? 0 : -EINVAL;
}

/* Set *ret to the number without its sign, if it is an integer that fits. */
static int magnitude(const struct json_number *number, uint64_t *ret)
{
    uint64_t value = 0;
    bool point = memchr(number->digits.data, '.', number->digits.len);
    int64_t left =
        (int64_t)number->digits.len - point + number->exponent; /* digits before the point */
    for (size_t i = 0; i < number->digits.len; i++) {
        uint8_t c = number->digits.data[i];
        if (c == '.')
            continue;
        if (left-- <= 0) {
            if (c != '0')
                return -ERANGE;
        } else if (__builtin_mul_overflow(value, UINT64_C(10), &value) ||
                   __builtin_add_overflow(value, (uint64_t)(c - '0'), &value)) {
            return -ERANGE;
        }
    }
    for (; left > 0 && value; left--) {
        if (__builtin_mul_overflow(value, UINT64_C(10), &value))
            return -ERANGE;
    }
    *ret = value;
    return 0;
}

/* Split an integer into its sign and its absolute value. */
static int split_integer(const struct json_value *value, bool *negative, uint64_t *ret)
{
    struct json_number number;
    int status = split_value(value, &number);
    if (!status)
        status = magnitude(&number, ret);
    if (!status)
        *negative = number.negative;
    return status;
}

int json_to_uint(const struct json_value *value, uint64_t *ret)
{
    bool negative;
    uint64_t found;
    int status = split_integer(value, &negative, &found);
    if (status)
        return status;
    if (negative && found)
        return -ERANGE;
    *ret = found;
    return 0;
}

int json_to_int(const struct json_value *value, int64_t *ret)
{
    bool negative;
    uint64_t found;
    int status = split_integer(value, &negative, &found);
    if (status)
        return status;
    if (found > (uint64_t)INT64_MAX + negative)
        return -ERANGE;
    *ret = negative ? (int64_t)-found : (int64_t)found;
    return 0;
}

/* Convert a number with few digits and a small exponent. This needs only one multiplication or
 * division, so the result is correctly rounded. Returns false for other numbers. */
static bool convert_short(const struct json_number *number, double *ret)
{
    static const double powers[EXACT_POWER_MAX + 1] = { 1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8,
        1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22 };
    uint64_t digits = 0;
    int64_t power = number->exponent < 0 ? -number->exponent : number->exponent;
    if (number->digits.len > EXACT_DIGITS_MAX || power > EXACT_POWER_MAX)
        return false;
    for (size_t i = 0; i < number->digits.len; i++) {
        if (number->digits.data[i] != '.')
            digits = digits * 10 + (uint64_t)(number->digits.data[i] - '0');
    }
    if (digits > UINT64_C(1) << 53)
        return false;
    double value =
        number->exponent < 0 ? (double)digits / powers[power] : (double)digits * powers[power];
    *ret = number->negative ? -value : value;
    return true;
}

/* Convert with strtod or strtof, which need a NUL-terminated copy. */
static int convert_long(struct bytes text, bool is_float, double *ret)
{
    char short_text[64], *copy = short_text;
    if (text.len >= sizeof(short_text))
        copy = mem_try_alloc(text.len + 1);
    if (!copy)
        return -ENOMEM;
    memcpy(copy, text.data, text.len);
    copy[text.len] = 0;
    double value = is_float ? (double)c_strtof(copy, NULL) : c_strtod(copy, NULL);
    if (copy != short_text)
        mem_free(copy);
    if (!isfinite(value))
        return -ERANGE;
    *ret = value;
    return 0;
}

/* Read the strings "NaN", "Infinity" and "-Infinity". */
static bool read_not_finite(const struct json_value *value, double *ret)
{
    if (value->kind != JSON_IS_STRING)
        return false;
    if (bytes_equal_text(value->text, "NaN"))
        *ret = (double)NAN;
    else if (bytes_equal_text(value->text, "Infinity"))
        *ret = (double)INFINITY;
    else if (bytes_equal_text(value->text, "-Infinity"))
        *ret = -(double)INFINITY;
    else
        return false;
    return true;
}

int json_to_double(const struct json_value *value, double *ret)
{
    struct json_number number;
    if (read_not_finite(value, ret))
        return 0;
    int status = split_value(value, &number);
    if (status || convert_short(&number, ret))
        return status;
    return convert_long(value->text, false, ret);
}

int json_to_float(const struct json_value *value, float *ret)
{
    struct json_number number;
    double wide;
    if (!read_not_finite(value, &wide)) {
        int status = split_value(value, &number);
        if (!status)
            status = convert_long(value->text, true, &wide);
        if (status)
            return status;
    }
    *ret = (float)wide;
    return 0;
}
