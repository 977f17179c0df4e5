/* shape.c - see shape.h. */
#include "processors/sql/adhoc/shape.h"

#include "processors/sql/language/eval.h"
#include "processors/sql/language/parse.h"
#include "protocol/formats/json/json.h"

enum {
    INNER_FIELDS_MAX = 1000,
    DEPTH_MAX = 8,
    TIME_LEN_MIN = 10, /* characters of a text that is read as TIMESTAMP */
};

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
    default: {
        struct sql_value number;
        if (memchr(at, '.', value.len) || memchr(at, 'e', value.len) || memchr(at, 'E', value.len))
            return SQL_DOUBLE;
        if (sql_text_read(value, sql_type_of(SQL_BIGINT), &number))
            return SQL_BIGINT;
        return value.len <= SQL_DECIMAL_DIGITS_MAX ? SQL_DECIMAL : SQL_VARCHAR;
    }
    }
}

/* Return a type that can hold the values of both types. */
static enum sql_kind common_kind(enum sql_kind a, enum sql_kind b)
{
    if (a == b || b == SQL_NULL)
        return a;
    if (a == SQL_NULL)
        return b;
    if (!sql_is_number(sql_type_of(a)) || !sql_is_number(sql_type_of(b)))
        return SQL_VARCHAR;
    return a == SQL_DOUBLE || b == SQL_DOUBLE ? SQL_DOUBLE : SQL_DECIMAL;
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
    return shape->kind != kind || (kind != SQL_STRUCT && kind != SQL_ARRAY) ||
           merge_parts(arena, shape, value, depth);
}

static void write_shape(struct out *out, const struct sql_shape *shape)
{
    bool nested = shape->field_count && (shape->kind == SQL_ARRAY || shape->kind == SQL_STRUCT);
    if (!nested) {
        bool known = shape->kind != SQL_NULL && shape->kind != SQL_STRUCT;
        out_text(out, shape->kind == SQL_ARRAY ? "ARRAY<VARCHAR>" : "");
        if (shape->kind == SQL_DECIMAL)
            sql_type_write(out, sql_decimal(SQL_DECIMAL_DIGITS_MAX, 0));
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
