/* functions_map.c - MAP and STRUCT, and the parts of nested values. See functions.h. */
#include <stdio.h>

#include "processors/sql/functions/characters.h"
#include "processors/sql/language/bind.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

/* ---- parts ----------------------------------------------------------------------------------- */

/* Evaluate a[i], m['key'] or s.field. */
static struct sql_value element(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value result;
    SQL_ARG(whole, 0);
    SQL_ARG(key, 1);
    if (key.tag == VALUE_INT && !key.i)
        return value_null();
    if (key.tag == VALUE_INT && key.i > 0)
        key.i--;
    struct bytes found = sql_json_part(&frame->scratch, value_bytes(whole), key);
    if (!found.data)
        return value_null();
    if (!sql_part_read(&frame->scratch, found, expr->type, &result))
        return sql_row_fails(frame, "%.*s has another type than declared",
            found.len > 60 ? 60 : (int)found.len, (const char *)found.data);
    return result;
}

static struct sql_value cardinality(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(whole, 0);
    return value_int(sql_json_count(value_bytes(whole)));
}

/* ---- STRUCT ---------------------------------------------------------------------------------- */

enum { NAMED, UNNAMED };

/* Return the name of a field, from the argument before its value or from its position. */
static struct bytes field_name(struct sql_binder *binder, const struct sql_expr *expr, size_t index)
{
    char name[32];
    if (expr->function->variant == UNNAMED) {
        size_t len = (size_t)snprintf(name, sizeof(name), SQL_UNNAMED_FIELD, index + 1);
        return bytes_of(memcpy(sql_new(binder->arena, len), name, len), len);
    }
    const struct sql_expr *given = expr->args[2 * index];
    if (given->kind == EXPR_LITERAL && given->type.kind == SQL_VARCHAR && given->constant.n)
        return value_bytes(given->constant);
    bind_fail(binder, given->place, "the name of a field must be a text in quotes, and not empty");
    return bytes_text("");
}

static void bind_struct(struct sql_binder *binder, struct sql_expr *expr)
{
    size_t width = expr->function->variant == NAMED ? 2 : 1, count = expr->arg_count / width;
    if (expr->arg_count % width)
        bind_fail(binder, expr->place, "each field needs a name and a value");
    if (count > SQL_FIELDS_MAX)
        bind_fail(binder, expr->place, "a STRUCT can have at most %d fields", SQL_FIELDS_MAX);
    struct sql_field *fields = sql_new(binder->arena, count * sizeof(*fields));
    for (size_t i = 0; i < count && !*binder->error->text; i++) {
        const struct sql_expr *value = expr->args[width * i + width - 1];
        struct bytes name = field_name(binder, expr, i);
        fields[i] = (struct sql_field){ name, value->type };
        for (size_t j = 0; j < i; j++) {
            if (word_same(fields[j].name, name))
                bind_fail(binder, value->place, "the STRUCT has two fields named %.*s",
                    (int)name.len, (const char *)name.data);
        }
    }
    expr->type = bind_nested_type(binder, SQL_STRUCT, fields, count);
}

static struct sql_value make_struct(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_builder fields = sql_build(&frame->scratch, expr->type);
    size_t width = expr->arg_count / fields.count;
    for (size_t i = 0; i < fields.count; i++)
        sql_build_field(&fields, i, sql_run(expr->args[width * i + width - 1], frame));
    return sql_build_result(&fields, frame);
}

/* ---- building a MAP -------------------------------------------------------------------------- */

static void set_map_type(struct sql_binder *binder, struct sql_expr *expr, struct sql_type values)
{
    expr->type = bind_nested_type(binder, SQL_MAP, &(struct sql_field){ .type = values }, 1);
}

static void check_key_type(struct sql_binder *binder, struct sql_place place, struct sql_type type)
{
    if (type.kind != SQL_VARCHAR && type.kind != SQL_NULL)
        bind_fail(binder, place, "the keys of a MAP are VARCHAR");
}

static void bind_map(struct sql_binder *binder, struct sql_expr *expr)
{
    struct sql_expr common = { 0 };
    if (expr->arg_count % 2)
        bind_fail(binder, expr->place, "each entry of a MAP needs a key and a value");
    for (size_t i = 0; i < expr->arg_count; i++) {
        if (i % 2 == 0)
            check_key_type(binder, expr->args[i]->place, expr->args[i]->type);
        else if (!bind_widen(binder, &common, expr->args[i]))
            bind_fail(binder, expr->args[i]->place, "the values of a MAP have different types");
    }
    for (size_t i = 1; i < expr->arg_count && !*binder->error->text; i += 2)
        expr->args[i] = bind_cast(binder, expr->args[i], common.type);
    set_map_type(binder, expr, common.type);
}

static void add_entry(
    struct sql_frame *frame, struct sql_builder *map, struct sql_value key, struct sql_value value)
{
    if (key.tag == VALUE_NULL)
        (void)sql_row_fails(frame, "the key of a MAP is NULL");
    else
        sql_build_entry(map, value_bytes(key), value);
}

static struct sql_value make_map(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_builder map = sql_build(&frame->scratch, expr->type);
    for (size_t i = 0; i < expr->arg_count; i += 2) {
        struct sql_value key = sql_run(expr->args[i], frame);
        add_entry(frame, &map, key, sql_run(expr->args[i + 1], frame));
    }
    return frame->failed ? value_null() : sql_build_result(&map, frame);
}

static void bind_map_of_arrays(struct sql_binder *binder, struct sql_expr *expr)
{
    check_key_type(binder, expr->args[0]->place, sql_element_type(expr->args[0]->type));
    set_map_type(binder, expr, sql_element_type(expr->args[1]->type));
}

static struct sql_value map_of_arrays(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_PARTS_ARG(keys, 0);
    SQL_PARTS_ARG(values, 1);
    if (keys.count != values.count)
        return sql_row_fails(frame, "a MAP has %zu keys for %zu values", keys.count, values.count);
    struct sql_builder map = sql_build(&frame->scratch, expr->type);
    for (size_t i = 0; i < keys.count; i++)
        add_entry(frame, &map, keys.parts[i].value, values.parts[i].value);
    return frame->failed ? value_null() : sql_build_result(&map, frame);
}

enum { SKIPS_BARE_KEYS, KEEPS_BARE_KEYS };

static void bind_split_map(struct sql_binder *binder, struct sql_expr *expr)
{
    set_map_type(binder, expr, sql_type_of(SQL_VARCHAR));
}

/* Return whether a text means the same as a regular expression. */
static bool is_literal_pattern(struct sql_value text)
{
    for (size_t i = 0; i < text.n; i++) {
        if (strchr("\\^$.|?*+()[{", text.p[i]))
            return false;
    }
    return true;
}

static struct sql_value split_map(const struct sql_expr *expr, struct sql_frame *frame)
{
    bool keeps = expr->function->variant == KEEPS_BARE_KEYS;
    SQL_ARG(text, 0);
    SQL_ARG(between, 1);
    SQL_ARG(within, 2);
    if (!between.n || !within.n)
        return sql_row_fails(frame, "a separator is empty");
    /* In Spark and Flink, the separators of STR_TO_MAP are regular expressions. */
    if (keeps && !(is_literal_pattern(between) && is_literal_pattern(within)))
        return sql_row_fails(
            frame, "STR_TO_MAP takes no regular expressions; SPLIT_TO_MAP takes any separator");
    struct sql_builder map = sql_build(&frame->scratch, expr->type);
    for (size_t at = 0, end; at < text.n; at = end + between.n) {
        end = sql_text_find(text, between, at);
        struct sql_value entry = value_text(text.p + at, end - at);
        size_t key_len = sql_text_find(entry, within, 0), from = key_len + within.n;
        if (key_len < entry.n || keeps)
            sql_build_entry(&map, bytes_of(entry.p, key_len),
                key_len < entry.n ? value_text(entry.p + from, entry.n - from) : value_null());
    }
    return sql_build_result(&map, frame);
}

/* ---- reading a MAP --------------------------------------------------------------------------- */

static struct sql_value has_key(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(map, 0);
    SQL_ARG(key, 1);
    return value_int(sql_json_part(&frame->scratch, value_bytes(map), key).data != NULL);
}

enum { OF_KEYS, OF_VALUES, OF_ENTRIES, OF_K_AND_V };

static void bind_list(struct sql_binder *binder, struct sql_expr *expr)
{
    int variant = expr->function->variant;
    const struct sql_field entry[] = {
        { bytes_text(variant == OF_K_AND_V ? "K" : "key"), sql_type_of(SQL_VARCHAR) },
        { bytes_text(variant == OF_K_AND_V ? "V" : "value"), sql_element_type(expr->args[0]->type) }
    };
    expr->type =
        bind_array_of(binder, variant >= OF_ENTRIES ? bind_nested_type(binder, SQL_STRUCT, entry, 2)
                                                    : entry[variant].type);
}

static struct sql_value list_map(const struct sql_expr *expr, struct sql_frame *frame)
{
    int variant = expr->function->variant;
    SQL_PARTS_ARG(list, 0);
    for (size_t i = 0; i < list.count && variant != OF_VALUES; i++) {
        struct sql_part *part = &list.parts[i];
        struct sql_value key = value_text(part->key.data, part->key.len);
        if (variant == OF_KEYS) {
            part->value = key;
            continue;
        }
        struct sql_builder entry = sql_build(&frame->scratch, sql_element_type(expr->type));
        sql_build_field(&entry, 0, key);
        sql_build_field(&entry, 1, part->value);
        part->value = sql_build_result(&entry, frame);
    }
    list.type = expr->type;
    return sql_build_result(&list, frame);
}

const struct sql_function sql_map_functions[] = {
    { "[]", "ai>e", element },
    { "[]", "pv>e", element },
    { ".", "sv>f", element },
    { "->", "sv>f", element },
    { "->", "pv>e", element },
    { "element_at", "ai>e", element,
        "ELEMENT_AT(array, n): array[n], where the last is -1; also map[key]" },
    { "element_at", "pv>e", element },
    { "cardinality", "a>i", cardinality, "CARDINALITY(array): the number of its elements" },
    { "cardinality", "p>i", cardinality },
    { "size", "a>i", cardinality },
    { "size", "p>i", cardinality },
    { "array_length", "a>i", cardinality },
    { "array_size", "a>i", cardinality },
    { "length", "a>i", cardinality },
    { "len", "a>i", cardinality },
    { "struct", "..+>.", make_struct, "STRUCT(name := x, ...): a STRUCT with these fields",
        .variant = NAMED, .bind = bind_struct },
    { "struct_pack", "..+>.", make_struct, .variant = NAMED, .bind = bind_struct },
    { "named_struct", "..+>.", make_struct, "NAMED_STRUCT('name', x, ...): the same as STRUCT",
        .variant = NAMED, .bind = bind_struct },
    { "row", ".+>.", make_struct, "ROW(a, b, ...): a STRUCT with the fields col1, col2 and so on",
        .variant = UNNAMED, .bind = bind_struct },
    { "map", "aa>.", map_of_arrays, .bind = bind_map_of_arrays },
    { "map", ".+>.", make_map, "MAP('key' := x, ...): a MAP with these entries", .bind = bind_map },
    { "map", ">.", make_map, .bind = bind_map },
    { "as_map", "aa>.", map_of_arrays, "AS_MAP(keys, values): a MAP from two arrays of one length",
        .bind = bind_map_of_arrays },
    { "map_from_arrays", "aa>.", map_of_arrays, .bind = bind_map_of_arrays },
    { "split_to_map", "vvv>.", split_map,
        "SPLIT_TO_MAP(text, ',', '='): a MAP of the entries that have both a key and a value",
        .variant = SKIPS_BARE_KEYS, .bind = bind_split_map },
    { "str_to_map", "vvv>.", split_map,
        "STR_TO_MAP(text, ',', '='): the same, but a key alone has the value NULL",
        .variant = KEEPS_BARE_KEYS, .bind = bind_split_map },
    { "map_contains_key", "pv>b", has_key, "MAP_CONTAINS_KEY(map, key): whether it has the key" },
    { "map_contains", "pv>b", has_key },
    { "map_keys", "p>.", list_map, "MAP_KEYS(map): an array of its keys, in order",
        .variant = OF_KEYS, .bind = bind_list },
    { "map_values", "p>.", list_map, "MAP_VALUES(map): an array of its values, by their keys",
        .variant = OF_VALUES, .bind = bind_list },
    { "map_entries", "p>.", list_map, "MAP_ENTRIES(map): an array of STRUCT<key, value>",
        .variant = OF_ENTRIES, .bind = bind_list },
    { "entries", "pb>.", list_map, "ENTRIES(map, sorted): an array of STRUCT<K, V>, always sorted",
        .variant = OF_K_AND_V, .bind = bind_list },
    { 0 },
};
