/* convert.c - values as text and JSON, and conversions between types. See eval.h. */
#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "processors/sql/language/convert_time.h"
#include "processors/sql/language/eval.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/formats/json/json.h"
#include "protocol/formats/json/json_read.h"
#include "protocol/text/base64.h"
#include "protocol/text/c_locale.h"

static int64_t power_of_ten(int exponent)
{
    int64_t power = 1;
    while (exponent-- > 0)
        power *= 10;
    return power;
}

/* ---- writing --------------------------------------------------------------------------------- */

static void write_decimal(struct out *out, int64_t value, int scale)
{
    int64_t power = power_of_ten(scale);
    uint64_t size = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
    char digits[SQL_DECIMAL_DIGITS_MAX + 1];
    if (value < 0)
        out_text(out, "-");
    json_write_int(out, (int64_t)(size / (uint64_t)power));
    if (!scale)
        return;
    uint64_t rest = size % (uint64_t)power;
    for (int i = scale - 1; i >= 0; i--, rest /= 10)
        digits[i] = (char)('0' + rest % 10);
    out_text(out, ".");
    out_bytes(out, digits, (size_t)scale);
}

void sql_text_write(struct out *out, struct sql_value value, struct sql_type type)
{
    if (value.tag == VALUE_NULL)
        return;
    switch ((enum sql_kind)type.kind) {
    case SQL_BOOLEAN: out_text(out, value.i ? "true" : "false"); break;
    case SQL_DECIMAL: write_decimal(out, value.i, type.scale); break;
    case SQL_DOUBLE:
        if (isfinite(value.d))
            json_write_double(out, value.d);
        else
            out_text(out, isnan(value.d) ? "NaN" : value.d < 0 ? "-Infinity" : "Infinity");
        break;
    case SQL_TIMESTAMP: sql_time_write(out, value.i); break;
    case SQL_DATE:
    case SQL_TIME:
    case SQL_MONTHS: sql_calendar_write(out, value.i, type); break;
    case SQL_BYTES: base64_write(out, value_bytes(value)); break;
    case SQL_BIGINT:
    case SQL_INTERVAL: json_write_int(out, value.i); break;
    case SQL_NULL:
    case SQL_VARCHAR:
    case SQL_ARRAY:
    case SQL_MAP:
    case SQL_STRUCT:
    case SQL_KINDS:
    default: out_bytes(out, value.p, value.n);
    }
}

void sql_json_write(struct out *out, struct sql_value value, struct sql_type type)
{
    if (value.tag == VALUE_NULL) {
        out_bytes(out, "null", 4);
    } else if (type.kind == SQL_BIGINT) {
        json_write_int(out, value.i);
    } else if (type.kind == SQL_VARCHAR) {
        if (value.flags & VALUE_PLAIN) {
            uint8_t *to = out_add(out, value.n + 2);
            to[0] = to[value.n + 1] = '"';
            memcpy(to + 1, value.p, value.n);
        } else {
            json_write_string(out, value_bytes(value));
        }
    } else if (type.kind == SQL_DOUBLE) {
        json_write_double(out, value.d);
    } else if (type.kind == SQL_TIMESTAMP || type.kind == SQL_BYTES || sql_is_calendar(type)) {
        out_text(out, "\"");
        sql_text_write(out, value, type);
        out_text(out, "\"");
    } else {
        sql_text_write(out, value, type);
    }
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Remove the space around a text. */
static struct bytes trimmed(struct bytes text)
{
    while (text.len && (text.data[0] == ' ' || text.data[0] == '\t'))
        text = bytes_of(text.data + 1, text.len - 1);
    while (text.len && strchr(" \t\r\n", text.data[text.len - 1]))
        text.len--;
    return text;
}

/* Read a number exactly, as an integer in units of 10^-scale. Returns false if the text is not a
 * number, is too large, or has nonzero digits beyond `scale` decimal places. */
static bool read_scaled(struct bytes text, int scale, int64_t *ret)
{
    const uint8_t *at = text.data, *end = bytes_end(text);
    bool negative = at < end && *at == '-', any = false, point = false;
    sql_wide value = 0;
    int after = 0;
    long exponent = 0;
    at += at < end && (*at == '-' || *at == '+');
    for (; at < end && ((*at >= '0' && *at <= '9') || (*at == '.' && !point)); at++) {
        if (*at == '.') {
            point = true;
            continue;
        }
        if (value > INT64_MAX && *at != '0')
            return false;
        any = true;
        if (value <= INT64_MAX)
            value = value * 10 + *at - '0';
        else
            after--; /* a further 0 of a long number */
        after += point;
    }
    if (any && at < end && (*at | 0x20) == 'e') {
        char digits[8] = "", *stop;
        size_t len = (size_t)(end - ++at);
        if (!len || len >= sizeof(digits))
            return false;
        memcpy(digits, at, len);
        exponent = strtol(digits, &stop, 10);
        at = *stop || stop == digits ? at - 1 : end;
    }
    if (!any || at != end)
        return false;
    for (exponent += scale - after; exponent > 0 && value; exponent--) {
        if ((value *= 10) > INT64_MAX)
            return false;
    }
    for (; exponent < 0 && value; exponent++) {
        if (value % 10)
            return false;
        value /= 10;
    }
    if (value > (sql_wide)INT64_MAX + negative)
        return false;
    *ret = (int64_t)(negative ? -value : value);
    return true;
}

static bool read_double(struct bytes text, double *ret)
{
    const struct json_value number = { JSON_IS_NUMBER, 1, text };
    if (json_to_double(&number, ret) == 0)
        return true;
    char copy[400], *end;
    if (!text.len || text.len >= sizeof(copy) || !strchr("+-.0123456789NnIi", text.data[0]))
        return false;
    memcpy(copy, text.data, text.len);
    copy[text.len] = '\0';
    *ret = c_strtod(copy, &end);
    return !*end && !strpbrk(copy, "xXpP");
}

static bool read_boolean(struct bytes text, int64_t *ret)
{
    bool is_true = word_equal(text, "true") || word_equal(text, "t") || word_equal(text, "yes") ||
                   bytes_equal_text(text, "1");
    *ret = is_true;
    return is_true || word_equal(text, "false") || word_equal(text, "f") ||
           word_equal(text, "no") || bytes_equal_text(text, "0");
}

/* Return whether a DECIMAL has no more digits than its type permits. */
static bool fits_precision(int64_t value, struct sql_type type)
{
    int64_t limit = power_of_ten(type.precision);
    return value < limit && value > -limit;
}

bool sql_text_read(struct bytes text, struct sql_type type, struct sql_value *ret)
{
    int64_t number = 0;
    double real = 0;
    bool valid;
    switch ((enum sql_kind)type.kind) {
    case SQL_BOOLEAN: valid = read_boolean(trimmed(text), &number); break;
    case SQL_BIGINT: valid = read_scaled(trimmed(text), 0, &number); break;
    case SQL_DECIMAL:
        valid = read_scaled(trimmed(text), type.scale, &number) && fits_precision(number, type);
        break;
    case SQL_INTERVAL:
        valid = read_scaled(trimmed(text), 0, &number) || sql_interval_text(trimmed(text), &number);
        break;
    case SQL_TIMESTAMP:
        valid = sql_time_read(trimmed(text), &number) || read_scaled(trimmed(text), 0, &number);
        break;
    case SQL_DATE:
    case SQL_TIME:
    case SQL_MONTHS: valid = sql_calendar_read(trimmed(text), type, &number); break;
    case SQL_DOUBLE:
        valid = read_double(trimmed(text), &real);
        *ret = value_double(real);
        return valid;
    case SQL_ARRAY:
    case SQL_MAP:
    case SQL_STRUCT:
        text = json_value(text);
        valid = text.data && text.data[0] == (type.kind == SQL_ARRAY ? '[' : '{');
        *ret = value_text(text.data, text.len);
        return valid;
    case SQL_VARCHAR: *ret = value_text(text.data, text.len); return bytes_utf8(text);
    case SQL_NULL:
    case SQL_BYTES:
    case SQL_KINDS:
    default: *ret = value_text(text.data, text.len); return true;
    }
    *ret = value_int(number);
    return valid;
}

/* Return the text of a JSON string. */
static struct sql_value string_value(struct sql_scratch *scratch, const struct json_string *string)
{
    struct sql_value value = value_text(string->raw.data, string->raw.len);
    if (!string->escaped) {
        value.flags = VALUE_PLAIN;
        return value;
    }
    char *text = sql_scratch_alloc(scratch, string->raw.len);
    return value_text(text, json_unescape(string->raw, text));
}

static bool read_json_string(struct sql_scratch *scratch, const struct json_string *string,
    struct sql_type type, struct sql_value *ret)
{
    if (type.kind == SQL_VARCHAR) {
        *ret = string_value(scratch, string);
        return string->ascii || bytes_utf8(string->raw);
    }
    struct sql_value text = string_value(scratch, string);
    if (type.kind == SQL_BYTES) {
        size_t len;
        char *to = sql_scratch_alloc(scratch, text.n / 4 * 3 + 3);
        bool valid = base64_read(value_bytes(text), (uint8_t *)to, &len) == 0;
        *ret = value_text(to, len);
        return valid;
    }
    return !sql_is_nested(type) && text.n && sql_text_read(value_bytes(text), type, ret);
}

/* Read a whole number of up to 18 digits. Returns its end, or NULL if it has another form. */
static const char *read_small_int(const char *at, const char *end, int64_t *ret)
{
    uint64_t number = 0; /* too many digits can overflow it */
    bool negative = *at == '-';
    const char *from = at += negative;
    while (at < end && *at >= '0' && *at <= '9')
        number = number * 10 + (uint64_t)(*at++ - '0');
    *ret = (int64_t)(negative ? 0 - number : number);
    bool leading_zero = at - from > 1 && *from == '0';
    return at > from && at - from <= 18 && !leading_zero &&
                   (at == end || (*at != '.' && (*at | 0x20) != 'e'))
               ? at
               : NULL;
}

bool sql_json_take(struct sql_scratch *scratch, const char **at, const char *end,
    struct sql_type type, struct sql_value *ret)
{
    struct json_string string;
    const char *from = *at;
    if (*from == '"') {
        *at = json_read_string(from + 1, end, &string);
        return *at && read_json_string(scratch, &string, type, ret);
    }
    if (type.kind == SQL_BIGINT && (*from == '-' || (*from >= '0' && *from <= '9'))) {
        int64_t number;
        const char *after = read_small_int(from, end, &number);
        if (after) {
            *at = after;
            *ret = value_int(number);
            return true;
        }
    }
    *at = json_skip(from, end);
    if (!*at)
        return false;
    struct bytes json = bytes_of(from, (size_t)(*at - from));
    if (*from == 'n') {
        *ret = value_null();
        return true;
    }
    if (*from == '{' || *from == '[')
        return sql_is_nested(type) ? sql_nested_read(scratch, json, type, ret)
                                   : sql_nested_as_written(scratch, json, type, ret);
    if (type.kind == SQL_VARCHAR) { /* keep a number or a boolean as it was written */
        *ret = value_text(json.data, json.len);
        ret->flags = VALUE_PLAIN;
        return true;
    }
    bool is_number = *from != 't' && *from != 'f';
    if (type.kind == SQL_BYTES || sql_is_nested(type) || is_number == (type.kind == SQL_BOOLEAN))
        return false;
    if (sql_is_calendar(type))
        return sql_calendar_read_number(json, type, ret);
    return sql_text_read(json, type, ret);
}

/* ---- CAST ------------------------------------------------------------------------------------ */

bool sql_can_convert(struct sql_type from, struct sql_type to)
{
    if (from.kind == SQL_NULL || to.kind == SQL_VARCHAR || from.kind == to.kind)
        return true;
    if (from.kind == SQL_VARCHAR)
        return to.kind != SQL_NULL;
    if (sql_is_calendar(from) || sql_is_calendar(to))
        return sql_calendar_converts(from, to);
    if (sql_is_number(from))
        return sql_is_number(to) ||
               (from.kind == SQL_BIGINT && to.kind != SQL_BYTES && !sql_is_nested(to));
    return (from.kind == SQL_BOOLEAN || from.kind == SQL_TIMESTAMP || from.kind == SQL_INTERVAL) &&
           to.kind == SQL_BIGINT;
}

static struct sql_value double_to_scaled(struct sql_frame *frame, double value, int scale)
{
    double scaled = value * (double)power_of_ten(scale);
    scaled = scale ? round(scaled) : trunc(scaled);
    if (!(scaled >= -9223372036854775808.0 && scaled < 9223372036854775808.0))
        return sql_row_fails(
            frame, "%s is outside the range of the type", c_format_double("%g", value).text);
    return value_int((int64_t)scaled);
}

/* Change the scale of a DECIMAL. Lost digits are rounded, or cut off if `truncates` is set. */
static struct sql_value rescale(
    struct sql_frame *frame, int64_t value, int from, int to, bool truncates)
{
    if (to >= from) {
        int64_t scaled;
        if (__builtin_mul_overflow(value, power_of_ten(to - from), &scaled))
            return sql_row_fails(frame, "a number has more than %d digits", SQL_DECIMAL_DIGITS_MAX);
        return value_int(scaled);
    }
    int64_t power = power_of_ten(from - to), half = truncates ? 0 : power / 2;
    return value_int(
        value / power + (value % power >= half && half) - (value % power <= -half && half));
}

static struct sql_value convert_number(
    struct sql_frame *frame, struct sql_value value, struct sql_type from, struct sql_type to)
{
    int scale = from.kind == SQL_DECIMAL ? from.scale : 0;
    if (to.kind == SQL_DOUBLE)
        return value.tag == VALUE_DOUBLE
                   ? value
                   : value_double((double)value.i / (double)power_of_ten(scale));
    if (to.kind == SQL_BOOLEAN)
        return value_int(value.i != 0);
    if (!sql_is_number(to))
        return value; /* TIMESTAMP and INTERVAL are counts of ms */
    int wanted = to.kind == SQL_DECIMAL ? to.scale : 0;
    struct sql_value result = value.tag == VALUE_DOUBLE
                                  ? double_to_scaled(frame, value.d, wanted)
                                  : rescale(frame, value.i, scale, wanted, to.kind == SQL_BIGINT);
    if (to.kind == SQL_DECIMAL && result.tag == VALUE_INT && !fits_precision(result.i, to))
        return sql_row_fails(
            frame, "a number has more digits than DECIMAL(%d,%d)", to.precision, to.scale);
    return result;
}

struct sql_value sql_convert(
    struct sql_frame *frame, struct sql_value value, struct sql_type from, struct sql_type to)
{
    if (value.tag == VALUE_NULL || (from.kind == to.kind && from.kind != SQL_DECIMAL))
        return value;
    if (from.kind == SQL_VARCHAR) {
        struct sql_value result = value_null();
        struct out name = { 0 };
        if (sql_text_read(value_bytes(value), to, &result))
            return result;
        sql_type_write(&name, to);
        result = sql_row_fails(frame, "'%.*s' is not a %.*s", value.n > 60 ? 60 : (int)value.n,
            value.p, (int)name.len, (const char *)name.data);
        out_done(&name);
        return result;
    }
    if (to.kind != SQL_VARCHAR && (sql_is_calendar(from) || sql_is_calendar(to)))
        return sql_calendar_convert(value.i, from, to);
    if (to.kind != SQL_VARCHAR)
        return convert_number(frame, value, from, to);
    if (sql_is_nested(from))
        return value_text(value.p, value.n);
    struct out text = { 0 };
    sql_text_write(&text, value, from);
    char *copy = sql_scratch_alloc(&frame->scratch, text.len + 1);
    if (text.len)
        memcpy(copy, text.data, text.len);
    value = value_text(copy, text.len);
    out_done(&text);
    return value;
}
