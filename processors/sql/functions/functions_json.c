/* functions_json.c - functions of JSON texts. A text that is not JSON has no parts, so they return
 * NULL for it. See functions.h. */
#include "processors/sql/functions/characters.h"
#include "processors/sql/language/bind/bind_scope.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/language/words.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/c_locale.h"

/* ---- paths ----------------------------------------------------------------------------------- */

#define PATH_FAULT "a JSON path is like $.a[0].\"b c\"; it has no wildcards, ranges or filters"

struct path {
    const char *at, *end;
    bool failed;
};

static bool path_takes(struct path *path, const char *text)
{
    bool follows =
        bytes_begin_with(bytes_of(path->at, (size_t)(path->end - path->at)), bytes_text(text));
    path->at += follows ? strlen(text) : 0;
    return follows;
}

static struct path path_of(struct sql_value text)
{
    struct path path = { text.p, text.p + text.n };
    (void)(path_takes(&path, "lax ") || path_takes(&path, "strict "));
    path.failed = !path_takes(&path, "$");
    return path;
}

/* Take a name in single or double quotes. Returns NULL if there is none. */
static struct sql_value take_quoted(struct path *path, struct sql_scratch *scratch)
{
    struct json_string string;
    const char *from = path->at + 1, *end;
    if (*path->at == '"' && (end = json_read_string(from, path->end, &string))) {
        struct bytes name = sql_member_name(scratch, &string);
        path->at = end;
        return value_text(name.data, name.len);
    }
    if (*path->at != '\'' || !(end = memchr(from, '\'', (size_t)(path->end - from))))
        return value_null();
    path->at = end + 1;
    return value_text(from, (size_t)(end - from));
}

static struct sql_value take_name(struct path *path)
{
    const char *from = path->at;
    while (path->at < path->end && *path->at != '.' && *path->at != '[')
        path->at++;
    struct sql_value name = value_text(from, (size_t)(path->at - from));
    return name.n && *from != '*' ? name : value_null();
}

/* Take 3, or -1 or #-1 for the last element. */
static struct sql_value take_index(struct path *path)
{
    bool negative = path_takes(path, "-") || path_takes(path, "#-");
    const char *from = path->at;
    int64_t index = 0;
    for (; path->at < path->end && c_isdigit((uint8_t)*path->at); path->at++)
        index = index > INT32_MAX ? index : index * 10 + *path->at - '0';
    return path->at > from ? value_int(negative ? -index : index) : value_null();
}

/* Take the next name or index. Returns false at the end, and if the path is malformed. */
static bool next_step(struct path *path, struct sql_scratch *scratch, struct sql_value *ret)
{
    if (path->failed || path->at == path->end)
        return false;
    bool bracket = path_takes(path, "[");
    path->failed = (!bracket && !path_takes(path, ".")) || path->at == path->end;
    if (path->failed)
        return false;
    *ret = *path->at == '"' || *path->at == '\'' ? take_quoted(path, scratch)
           : bracket                             ? take_index(path)
                                                 : take_name(path);
    path->failed = ret->tag == VALUE_NULL || (bracket && !path_takes(path, "]"));
    return !path->failed;
}

static const char *check_path(struct sql_expr *expr, struct arena *arena)
{
    struct sql_scratch scratch = { 0 };
    struct sql_value step;
    if (expr->args[1]->kind != EXPR_LITERAL || expr->args[1]->constant.tag != VALUE_TEXT)
        return NULL;
    struct path path = path_of(expr->args[1]->constant);
    while (next_step(&path, &scratch, &step))
        continue;
    sql_scratch_done(&scratch);
    return path.failed ? PATH_FAULT : NULL;
}

/* Return what a path selects in a valid JSON value, or null. A malformed path fails the row. */
static struct bytes follow(struct sql_frame *frame, struct bytes json, struct sql_value text)
{
    struct path path = path_of(text);
    for (struct sql_value step; next_step(&path, &frame->scratch, &step);)
        json = sql_json_part(&frame->scratch, json, step);
    if (!path.failed)
        return json;
    (void)sql_row_fails(frame, PATH_FAULT);
    return bytes_of(NULL, 0);
}

/* Return the JSON value of the first argument, at the path of the second if there is one. */
static struct bytes selected(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value text = sql_run(expr->args[0], frame);
    struct sql_value path =
        expr->arg_count > 1 ? sql_run(expr->args[1], frame) : value_text("$", 1);
    if (text.tag == VALUE_NULL || path.tag == VALUE_NULL)
        return bytes_of(NULL, 0);
    return follow(frame, json_value(value_bytes(text)), path);
}

/* ---- parts ----------------------------------------------------------------------------------- */

enum { AS_JSON = 0, AS_TEXT = 1, ONLY_SCALAR = 2, ONLY_NESTED = 4 };

static struct sql_value result_of(struct sql_frame *frame, struct bytes json, int variant)
{
    struct sql_value result = value_text(json.data, json.len);
    if (!json.data)
        return value_null();
    bool nested = json.data[0] == '[' || json.data[0] == '{';
    if (variant & (nested ? ONLY_SCALAR : ONLY_NESTED))
        return value_null();
    if ((nested || variant & AS_TEXT) &&
        !sql_json_read(&frame->scratch, json, sql_type_of(SQL_VARCHAR), &result))
        return sql_row_fails(frame, "a text in JSON is not valid UTF-8");
    return result;
}

/* Evaluate json -> key, which returns JSON, or json ->> key, which returns text. The key is a name,
 * an index or a path. A member with the name of the path wins, because names can begin with $. */
static struct sql_value arrow(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(whole, 0);
    SQL_ARG(key, 1);
    struct bytes json = json_value(value_bytes(whole));
    struct bytes found = sql_json_part(&frame->scratch, json, key);
    if (!found.data && key.tag == VALUE_TEXT && key.n && *key.p == '$' &&
        (key.n == 1 || key.p[1] == '.' || key.p[1] == '['))
        found = follow(frame, json, key);
    if (found.data && expr->function->variant == AS_JSON)
        return value_text(found.data, found.len);
    return result_of(frame, found, AS_TEXT);
}

/* Refuse json ->> name if a column has this name, because either could be meant. */
static void bind_arrow(struct sql_binder *binder, struct sql_expr *expr)
{
    const struct sql_expr *key = expr->args[1];
    if (key->kind == EXPR_LITERAL && key->name_count && !binder->dialect_7 && binder->scope &&
        bind_has_column(binder, key->names[0]))
        bind_fail(binder, key->place,
            "write '%.*s' for the member of this name, or (%.*s) for the column",
            BYTES_ARG(key->names[0]), BYTES_ARG(key->names[0]));
}

static struct sql_value extract(const struct sql_expr *expr, struct sql_frame *frame)
{
    return result_of(frame, selected(expr, frame), expr->function->variant);
}

static struct sql_value exists(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    SQL_ARG(path, 1);
    return value_int(follow(frame, json_value(value_bytes(text)), path).data != NULL);
}

static struct sql_value is_json(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(text, 0);
    return value_int(json_value(value_bytes(text)).data != NULL);
}

static struct sql_value array_length(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct bytes json = selected(expr, frame);
    return json.data && json.data[0] == '[' ? value_int(sql_json_count(json)) : value_null();
}

enum { OF_NAMES, OF_ELEMENTS };

/* Return an array of the names of an object, or of the JSON texts of an array's elements. */
static struct sql_value list_parts(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct json_iter iter;
    struct json_string string;
    if (!json_open(&iter, selected(expr, frame)) ||
        iter.object != (expr->function->variant == OF_NAMES))
        return value_null();
    struct sql_builder list = sql_build(&frame->scratch, expr->type);
    for (struct bytes json; json_next(&iter, &string, &json);) {
        struct bytes name = iter.object ? sql_member_name(&frame->scratch, &string) : json;
        sql_build_element(
            &list, iter.object ? value_text(name.data, name.len) : result_of(frame, json, AS_JSON));
    }
    return sql_build_result(&list, frame);
}

static struct sql_value to_json(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out json = { 0 };
    SQL_ARG(value, 0);
    sql_part_write(&json, value, expr->args[0]->type);
    return sql_out_result(frame, &json);
}

const struct sql_function sql_json_functions[] = {
    { "->", "vv>v", arrow, .variant = AS_JSON, .bind = bind_arrow },
    { "->", "vi>v", arrow, .variant = AS_JSON },
    { "->>", "vv>v", arrow, .variant = AS_TEXT, .bind = bind_arrow },
    { "->>", "vi>v", arrow, .variant = AS_TEXT },
    { "json_extract", "vv>v", extract, "JSON_EXTRACT(json, path): the JSON text at a path",
        check_path, .variant = AS_JSON },
    { "json_extract_string", "vv>v", extract,
        "JSON_EXTRACT_STRING(json, path): the same, but a string without its quotes", check_path,
        .variant = AS_TEXT },
    { "get_json_object", "vv>v", extract, NULL, check_path, .variant = AS_TEXT },
    { "extractjsonfield", "vv>v", extract, NULL, check_path, .variant = AS_TEXT },
    { "json_value", "vv>v", extract,
        "JSON_VALUE(json, path [RETURNING type]): the scalar at a path, otherwise NULL", check_path,
        .variant = AS_TEXT | ONLY_SCALAR },
    { "json_query", "vv>v", extract,
        "JSON_QUERY(json, path): the array or object at a path, otherwise NULL", check_path,
        .variant = ONLY_NESTED },
    { "json_exists", "vv>b", exists, "JSON_EXISTS(json, path): whether the path has a value",
        check_path },
    { "json_array_length", "v>i", array_length,
        "JSON_ARRAY_LENGTH(json [, path]): the number of elements; NULL if it is no array" },
    { "json_array_length", "vv>i", array_length, NULL, check_path },
    { "json_keys", "v>V", list_parts, "JSON_KEYS(json [, path]): the names of an object's members",
        .variant = OF_NAMES },
    { "json_keys", "vv>V", list_parts, NULL, check_path, .variant = OF_NAMES },
    { "json_object_keys", "v>V", list_parts, .variant = OF_NAMES },
    { "json_items", "v>V", list_parts,
        "JSON_ITEMS(json [, path]): the JSON texts of an array's elements",
        .variant = OF_ELEMENTS },
    { "json_items", "vv>V", list_parts, NULL, check_path, .variant = OF_ELEMENTS },
    { "is_json", "v>b", is_json, "IS_JSON(text): whether it is valid JSON" },
    { "is_json_string", "v>b", is_json },
    { "json_valid", "v>b", is_json },
    { "to_json", ".>v", to_json, "TO_JSON(x): the value as JSON text" },
    { "to_json_string", ".>v", to_json },
    { "json_string", ".>v", to_json },
    { 0 },
};
