/* functions_json.c - functions of arrays, maps, structs and JSON texts. See functions.h. */
#include "processors/sql/functions/functions.h"
#include "protocol/formats/json/json.h"

/* Find a member of an object, or an element of an array. The first element has the index `first`. A
 * negative index counts from the end. Returns null if there is no such item. */
static struct bytes find(struct bytes json, struct sql_value key, int64_t first)
{
    struct json_iter iter;
    struct json_string name;
    struct bytes element, found = { NULL, 0 };
    int64_t count = 0;
    json = json_value(json);
    if (key.tag == VALUE_INT && key.i < 0 && json_open(&iter, json)) {
        while (json_next(&iter, &name, &element))
            count++;
        key.i += count + first;
        if (key.i < first)
            return found;
    }
    if (!json_open(&iter, json) || iter.object != (key.tag == VALUE_TEXT))
        return found;
    for (int64_t i = first; json_next(&iter, &name, &element); i++) {
        if (iter.object ? json_string_is(&name, value_bytes(key)) : i == key.i)
            found = element; /* if a name is repeated, the last member wins */
        if (!iter.object && found.data)
            break;
    }
    return found;
}

/* Evaluate a[i], m['key'] or s.field. */
static struct sql_value element(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value result;
    SQL_ARG(whole, 0);
    SQL_ARG(key, 1);
    struct bytes found = find(value_bytes(whole), key, 1);
    if (!found.data)
        return value_null();
    if (!sql_json_read(&frame->scratch, found, expr->type, &result))
        return sql_row_fails(frame, "%.*s has another type than declared",
            found.len > 60 ? 60 : (int)found.len, (const char *)found.data);
    return result;
}

enum { AS_JSON, AS_TEXT };

/* Evaluate json -> 'key' or json -> 0, which return JSON, or json ->> 'key', which returns text. */
static struct sql_value arrow(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(whole, 0);
    SQL_ARG(key, 1);
    struct bytes found = find(value_bytes(whole), key, 0);
    struct sql_value result = value_text(found.data, found.len);
    if (!found.data)
        return value_null();
    if (expr->function->variant == AS_TEXT &&
        !sql_json_read(&frame->scratch, found, sql_type_of(SQL_VARCHAR), &result))
        return sql_row_fails(frame, "a text in JSON is not valid UTF-8");
    return result;
}

static struct sql_value cardinality(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct json_iter iter;
    struct json_string name;
    struct bytes one;
    int64_t count = 0;
    SQL_ARG(whole, 0);
    if (json_open(&iter, value_bytes(whole)))
        while (json_next(&iter, &name, &one))
            count++;
    return value_int(count);
}

static struct sql_value contains(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct json_iter iter;
    struct json_string name;
    struct bytes one;
    struct sql_type type = expr->args[0]->type.nested->fields[0].type;
    SQL_ARG(whole, 0);
    SQL_ARG(wanted, 1);
    if (json_open(&iter, value_bytes(whole))) {
        while (json_next(&iter, &name, &one)) {
            struct sql_value found;
            if (sql_json_read(&frame->scratch, one, type, &found) && value_same(found, wanted))
                return value_int(1);
        }
    }
    return value_int(0);
}

static struct sql_value make_array(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out json = { 0 };
    out_text(&json, "[");
    for (size_t i = 0; i < expr->arg_count; i++) {
        if (i)
            out_text(&json, ",");
        sql_json_write(&json, sql_run(expr->args[i], frame), expr->args[i]->type);
    }
    out_text(&json, "]");
    struct sql_value result = sql_text_result(frame, bytes_of(json.data, json.len));
    out_done(&json);
    return result;
}

const struct sql_function sql_json_functions[] = {
    { "[]", "ai>e", element },
    { "[]", "pv>e", element },
    { ".", "sv>f", element },
    { "->", "sv>f", element },
    { "->", "pv>e", element },
    { "->", "vv>v", arrow, .variant = AS_JSON },
    { "->", "vi>v", arrow, .variant = AS_JSON },
    { "->>", "vv>v", arrow, .variant = AS_TEXT },
    { "->>", "vi>v", arrow, .variant = AS_TEXT },
    { "cardinality", "a>i", cardinality, "CARDINALITY(array): the number of its elements" },
    { "cardinality", "p>i", cardinality },
    { "array_length", "a>i", cardinality },
    { "array_contains", "ae>b", contains, "ARRAY_CONTAINS(array, x): whether x is an element" },
    { "array", "*+>[", make_array, "ARRAY[a, b, ...]: an array of these elements" },
    { 0 },
};
