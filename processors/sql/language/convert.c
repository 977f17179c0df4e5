/* convert.c - values as text and JSON, and conversions between types. See eval.h. */
#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "processors/sql/language/convert_time.h"
#include "processors/sql/language/decimal.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/formats/json/json.h"
#include "protocol/formats/json/json_read.h"
#include "protocol/text/base64.h"
#include "protocol/text/c_locale.h"

/* ---- writing --------------------------------------------------------------------------------- */

void sql_text_write(struct out *out, struct sql_value value, struct sql_type type)
{
    if (value.tag == VALUE_NULL)
        return;
    switch ((enum sql_kind)type.kind) {
    case SQL_BOOLEAN: out_text(out, value.i ? "true" : "false"); break;
    case SQL_DECIMAL: sql_decimal_write(out, sql_decimal_get(value), type.scale); break;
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
    } else if (type.kind == SQL_DOUBLE && isfinite(value.d)) {
        json_write_double(out, value.d);
    } else if (type.kind == SQL_DOUBLE || type.kind == SQL_TIMESTAMP || type.kind == SQL_BYTES ||
               sql_is_calendar(type)) {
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
    sql_wide number;
    if (!sql_decimal_read(text, scale, ROUND_NEVER, &number) || number != (int64_t)number)
        return false;
    *ret = (int64_t)number;
    return true;
}

static bool read_decimal(struct sql_scratch *scratch, struct bytes text, struct sql_type type,
    enum sql_rounding rounding, struct sql_value *ret)
{
    sql_wide number;
    if (!sql_decimal_read(trimmed(text), type.scale, rounding, &number) ||
        !sql_decimal_fits(number, type.precision))
        return false;
    *ret = sql_decimal_value(scratch, number, type);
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
    bool overflows = isinf(*ret) && !strpbrk(copy, "Ii");
    return end == copy + text.len && !overflows && !strpbrk(copy, "xXpP(");
}

static bool read_boolean(struct bytes text, int64_t *ret)
{
    bool is_true = word_equal(text, "true") || word_equal(text, "t") || word_equal(text, "yes") ||
                   bytes_equal_text(text, "1");
    *ret = is_true;
    return is_true || word_equal(text, "false") || word_equal(text, "f") ||
           word_equal(text, "no") || bytes_equal_text(text, "0");
}

bool sql_text_read(struct bytes text, struct sql_type type, struct sql_value *ret)
{
    int64_t number = 0;
    double real = 0;
    bool valid;
    switch ((enum sql_kind)type.kind) {
    case SQL_BOOLEAN: valid = read_boolean(trimmed(text), &number); break;
    case SQL_BIGINT: valid = read_scaled(trimmed(text), 0, &number); break;
    case SQL_DECIMAL: return !sql_is_wide(type) && read_decimal(NULL, text, type, ROUND_NEVER, ret);
    case SQL_INTERVAL:
        valid = read_scaled(trimmed(text), 0, &number) || sql_interval_read(trimmed(text), &number);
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

bool sql_text_take(
    struct sql_scratch *scratch, struct bytes text, struct sql_type type, struct sql_value *ret)
{
    if (sql_is_nested(type))
        return (text = json_value(text)).data && sql_nested_read(scratch, text, type, ret);
    return sql_is_wide(type) ? read_decimal(scratch, text, type, ROUND_NEVER, ret)
                             : sql_text_read(text, type, ret);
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
    return !sql_is_nested(type) && text.n && sql_text_take(scratch, value_bytes(text), type, ret);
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
    return sql_text_take(scratch, json, type, ret);
}

/* ---- CAST ------------------------------------------------------------------------------------ */

bool sql_can_convert(struct sql_type from, struct sql_type to)
{
    if (sql_is_nested(from) && sql_is_nested(to))
        return sql_nested_converts(from, to);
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

struct sql_value sql_convert(
    struct sql_frame *frame, struct sql_value value, struct sql_type from, struct sql_type to)
{
    if (value.tag != VALUE_NULL && sql_is_nested(from) && sql_is_nested(to))
        return sql_nested_convert(frame, value, from, to);
    if (value.tag == VALUE_NULL || (from.kind == to.kind && from.kind != SQL_DECIMAL))
        return value;
    if (from.kind == SQL_VARCHAR) {
        struct sql_value result = value_null();
        struct out name = { 0 };
        if (to.kind == SQL_DECIMAL
                ? read_decimal(&frame->scratch, value_bytes(value), to, ROUND_HALF_AWAY, &result)
                : sql_text_take(&frame->scratch, value_bytes(value), to, &result))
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
        return sql_convert_number(frame, value, from, to);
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
