/* shape.c - see shape.h. */
#include "processors/sql/adhoc/shape.h"

#include <float.h>
#include <math.h>
#include <stdio.h>

#include "processors/sql/language/eval.h"
#include "processors/sql/language/parse.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/c_locale.h"

enum {
    INNER_FIELDS_MAX = 1000,
    DEPTH_MAX = 8,
    DOUBLE_TEXT_MAX = 400,
    TIME_LEN_MIN = 10, /* characters of a text that is read as TIMESTAMP */
};

/* Return whether a DOUBLE has the digits of a number without an exponent. */
static bool double_keeps(struct bytes number)
{
    char text[DOUBLE_TEXT_MAX], digits[DOUBLE_TEXT_MAX], format[16];
    size_t count = 0;
    if (number.len >= sizeof(text))
        return false;
    for (size_t i = 0; i < number.len; i++) {
        if (c_isdigit(number.data[i]) && (count || number.data[i] != '0'))
            digits[count++] = (char)number.data[i];
    }
    while (count && digits[count - 1] == '0')
        count--;
    if (count <= DBL_DIG || count > DBL_DECIMAL_DIG)
        return count <= DBL_DIG;
    *(char *)mempcpy(text, number.data, number.len) = '\0';
    double value = fabs(c_strtod(text, NULL));
    (void)snprintf(format, sizeof(format), "%%.%zue", count - 1);
    struct double_text printed = c_format_double(format, value);
    return printed.text[0] == digits[0] && memcmp(printed.text + 2, digits + 1, count - 1) == 0;
}

void sql_numbers_add(struct sql_numbers *digits, struct bytes number)
{
    struct sql_value ignored;
    size_t sign = number.data[0] == '-', whole = 0, fraction = 0;
    while (sign + whole < number.len && c_isdigit(number.data[sign + whole]))
        whole++;
    size_t at = sign + whole;
    bool point = at < number.len && number.data[at] == '.';
    for (at += point; at < number.len && c_isdigit(number.data[at]); at++)
        fraction++;
    digits->whole = whole > digits->whole ? whole : digits->whole;
    digits->fraction = fraction > digits->fraction ? fraction : digits->fraction;
    digits->fractions |= point;
    digits->reals |= at < number.len;
    if (at < number.len || whole + fraction <= DBL_DIG)
        return;
    digits->beyond_double = digits->beyond_double || !double_keeps(number);
    digits->beyond_bigint |= !point && !sql_text_read(number, sql_type_of(SQL_BIGINT), &ignored);
}

struct sql_type sql_numbers_type(const struct sql_numbers *digits)
{
    bool whole = !digits->fractions && !digits->reals;
    if (whole && !digits->beyond_bigint)
        return sql_type_of(SQL_BIGINT);
    if (digits->whole + digits->fraction > SQL_DECIMAL_DIGITS_MAX)
        return sql_type_of(whole ? SQL_VARCHAR : SQL_DOUBLE);
    if (!whole && (digits->reals || !digits->beyond_double))
        return sql_type_of(SQL_DOUBLE);
    return sql_decimal(SQL_DECIMAL_DIGITS_MAX, (int)digits->fraction);
}

static enum sql_kind kind_of(struct bytes value)
{
    struct json_string string;
    int64_t ignored;
    const char *at = (const char *)value.data, *end = (const char *)bytes_end(value);
    switch (*at) {
    case 'n': return SQL_NULL;
    case 't':
    case 'f': return SQL_BOOLEAN;
    case '{': return SQL_STRUCT;
    case '[': return SQL_ARRAY;
    case '"':
        return json_read_string(at + 1, end, &string) && string.raw.len >= TIME_LEN_MIN &&
                       sql_time_read(string.raw, &ignored)
                   ? SQL_TIMESTAMP
                   : SQL_VARCHAR;
    default: return SQL_DOUBLE;
    }
}

/* Return a type that can hold the values of both types. */
static enum sql_kind common_kind(enum sql_kind a, enum sql_kind b)
{
    if (a == b || b == SQL_NULL)
        return a;
    return a == SQL_NULL ? b : SQL_VARCHAR;
}

static bool merge(struct arena *arena, struct sql_shape *shape, struct bytes value, int depth);

/* Return the index of a member, or the number of members. Most objects have the same order, so the
 * search begins at `from`. */
static size_t find_field(const struct sql_shape *shape, const struct json_string *name, size_t from)
{
    for (size_t i = 0; i < shape->field_count; i++) {
        size_t at = (from + i) % shape->field_count;
        if (json_string_is(name, shape->fields[at].name))
            return at;
    }
    return shape->field_count;
}

/* Merge the members of an object or the elements of an array. Returns false if there are too
 * many. */
static bool merge_parts(struct arena *arena, struct sql_shape *shape, struct bytes value, int depth)
{
    struct json_iter iter;
    struct json_string name = { 0 };
    struct bytes part;
    if (!json_open(&iter, value))
        return true;
    for (size_t i = 0; json_next(&iter, &name, &part); i++) {
        if (iter.object && !name.raw.len) /* no column can have the empty name */
            continue;
        i = iter.object ? find_field(shape, &name, i) : 0;
        if (i == (depth ? INNER_FIELDS_MAX : SQL_SHAPE_FIELDS_MAX))
            return false;
        if (i == shape->field_count) {
            char *copy = sql_new(arena, name.raw.len + 1);
            size_t len = iter.object ? json_unescape(name.raw, copy) : 0;
            *SQL_APPEND(arena, shape->fields, shape->field_count) =
                (struct sql_shape){ .name = bytes_of(copy, len) };
        }
        if (!merge(arena, &shape->fields[i], part, depth + 1))
            shape->fields[i].kind = SQL_VARCHAR;
    }
    return true;
}

static bool merge(struct arena *arena, struct sql_shape *shape, struct bytes value, int depth)
{
    enum sql_kind kind = kind_of(value);
    shape->kind = common_kind(shape->kind, depth > DEPTH_MAX ? SQL_VARCHAR : kind);
    if (shape->kind == SQL_DOUBLE && kind == SQL_DOUBLE)
        sql_numbers_add(&shape->digits, value);
    return shape->kind != kind || (kind != SQL_STRUCT && kind != SQL_ARRAY) ||
           merge_parts(arena, shape, value, depth);
}

static void write_shape(struct out *out, const struct sql_shape *shape)
{
    bool nested = shape->field_count && (shape->kind == SQL_ARRAY || shape->kind == SQL_STRUCT);
    if (!nested) {
        bool known = shape->kind != SQL_NULL && shape->kind != SQL_STRUCT;
        out_text(out, shape->kind == SQL_ARRAY ? "ARRAY<VARCHAR>" : "");
        if (shape->kind == SQL_DOUBLE)
            sql_type_write(out, sql_numbers_type(&shape->digits));
        else if (shape->kind != SQL_ARRAY)
            sql_type_write(out, sql_type_of(known ? shape->kind : SQL_VARCHAR));
        return;
    }
    out_text(out, shape->kind == SQL_ARRAY ? "ARRAY<" : "STRUCT<");
    for (size_t i = 0; i < shape->field_count; i++) {
        out_text(out, i ? ", " : "");
        if (shape->kind == SQL_STRUCT) {
            sql_name_write(out, shape->fields[i].name);
            out_text(out, " ");
        }
        write_shape(out, &shape->fields[i]);
    }
    out_text(out, ">");
}

bool sql_shape_add(struct arena *arena, struct sql_shape *shape, struct bytes json)
{
    return merge(arena, shape, json, 0);
}

bool sql_shape_write_columns(struct out *out, const struct sql_shape *shape)
{
    if (shape->kind != SQL_STRUCT || !shape->field_count)
        return false;
    for (size_t i = 0; i < shape->field_count; i++) {
        out_text(out, i ? ", " : "");
        sql_name_write(out, shape->fields[i].name);
        out_text(out, " ");
        write_shape(out, &shape->fields[i]);
    }
    return true;
}
