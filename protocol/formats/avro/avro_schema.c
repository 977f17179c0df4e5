/*
 * Reads Avro schemas. See avro_schema.h.
 *
 * A schema is read in one pass over its JSON, because a type must be defined before it is used. The
 * defaults are encoded afterwards, so that they can be copied into binary records unchanged.
 */
#include "protocol/formats/avro/avro_schema.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/formats/json/decimal.h"

enum {
    SCHEMA_MEMORY_MAX = 64 << 20,
    /* A default of record type may omit fields that have defaults themselves. So defaults are
     * encoded in several passes, and each pass can use the results of the earlier ones. */
    DEFAULT_PASSES = 8,
};

struct avro_parser {
    struct avro_schema *schema;
    struct tree names; /* the named types */
    char *error;
    size_t error_size;
};

static int parse_type(struct avro_parser *parser, const struct json_value *json, struct bytes space,
    struct avro_type **ret);

static PRINTF_LIKE(2, 3) int parse_failed(struct avro_parser *parser, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(parser->error, parser->error_size, format, args);
    va_end(args);
    return -EINVAL;
}

static int compare_names(const void *key, const struct tree_node *node)
{
    return bytes_compare(
        *(const struct bytes *)key, container_of_const(node, struct avro_type, node)->name);
}

static struct avro_type *create_type(struct avro_parser *parser, enum avro_kind kind)
{
    struct avro_type *type = arena_alloc(&parser->schema->arena, sizeof(*type));
    if (type)
        type->kind = kind;
    return type;
}

/* Set *ret to the full name "space.name". If `name` has a dot or `space` is empty, use `name`. */
static int join_name(
    struct avro_parser *parser, struct bytes space, struct bytes name, struct bytes *ret)
{
    bool whole = !space.len || memchr(name.data, '.', name.len);
    size_t len = whole ? name.len : space.len + 1 + name.len;
    char *joined = arena_alloc(&parser->schema->arena, len + 1);
    if (!joined)
        return -ENOMEM;
    if (!whole) {
        memcpy(joined, space.data, space.len);
        joined[space.len] = '.';
    }
    memcpy(joined + len - name.len, name.data, name.len);
    *ret = bytes_of(joined, len);
    return 0;
}

/* Find a named type. A name without a dot is looked up in the enclosing namespace first. Then it is
 * looked up without a namespace, because many schemas rely on that. */
static int find_type(
    struct avro_parser *parser, struct bytes name, struct bytes space, struct avro_type **ret)
{
    struct bytes whole;
    int status = join_name(parser, space, name, &whole);
    if (status)
        return status;
    struct tree_node *node = tree_find(&parser->names, &whole);
    if (!node)
        node = tree_find(&parser->names, &name);
    if (!node)
        return parse_failed(
            parser, "the type '%.*s' is not defined", (int)whole.len, (const char *)whole.data);
    *ret = container_of(node, struct avro_type, node);
    return 0;
}

/* Return the primitive type of this name, or -1. */
static int find_primitive(struct bytes name)
{
    static const char *const names[] = { "null", "boolean", "int", "long", "float", "double",
        "bytes", "string" };
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (bytes_equal_text(name, names[i]))
            return (int)i; /* `names` is in the order of enum avro_kind */
    }
    return -1;
}

/* Apply the attribute logicalType. An unknown or invalid one is ignored, as the specification
 * demands. */
static void set_logical(struct avro_type *type, const struct json_value *json)
{
    static const struct {
        const char *name;
        enum avro_kind kind;
        enum avro_logical logical;
        int64_t unit;
    } times[] = {
        { "date", AVRO_INT, AVRO_DATE, 0 },
        { "time-millis", AVRO_INT, AVRO_TIME, 1000 },
        { "time-micros", AVRO_LONG, AVRO_TIME, 1000000 },
        { "timestamp-millis", AVRO_LONG, AVRO_TIMESTAMP, 1000 },
        { "timestamp-micros", AVRO_LONG, AVRO_TIMESTAMP, 1000000 },
        { "timestamp-nanos", AVRO_LONG, AVRO_TIMESTAMP, 1000000000 },
        { "local-timestamp-millis", AVRO_LONG, AVRO_TIMESTAMP, 1000 },
        { "local-timestamp-micros", AVRO_LONG, AVRO_TIMESTAMP, 1000000 },
        { "local-timestamp-nanos", AVRO_LONG, AVRO_TIMESTAMP, 1000000000 },
    };
    struct bytes name = json_member_text(json, "logicalType");
    for (size_t i = 0; name.data && i < ARRAY_COUNT(times); i++) {
        if (type->kind == times[i].kind && bytes_equal_text(name, times[i].name)) {
            type->logical = times[i].logical;
            type->unit = times[i].unit;
        }
    }
    if (type->kind == AVRO_FIXED && type->size == 16 && bytes_equal_text(name, "uuid"))
        type->logical = AVRO_UUID;
    type->is_uuid_text = type->kind == AVRO_STRING && bytes_equal_text(name, "uuid");
    if ((type->kind == AVRO_FIXED || type->kind == AVRO_BYTES) &&
        bytes_equal_text(name, "decimal")) {
        int64_t precision = json_member_count(json, "precision", 0);
        int64_t scale = json_member_count(json, "scale", 0);
        if (precision > 0 && precision <= DECIMAL_DIGITS_MAX && scale <= precision) {
            type->logical = AVRO_DECIMAL;
            type->precision = (int)precision;
            type->scale = (int)scale;
        }
    }
}

/* Copy the attribute "aliases" of a field or a named type. */
static int read_aliases(struct avro_parser *parser, const struct json_value *json,
    const struct bytes **ret, size_t *ret_count)
{
    const struct json_value *list = json_member(json, "aliases");
    struct arena *arena = &parser->schema->arena;
    if (!list || list->kind != JSON_IS_ARRAY)
        return 0;
    struct bytes *aliases = arena_alloc(arena, list->size * sizeof(*aliases));
    if (!aliases)
        return -ENOMEM;
    *ret = aliases;
    json_each_item(alias, list)
    {
        if (alias->kind != JSON_IS_STRING)
            continue;
        const void *copy = arena_copy(arena, alias->text.data, alias->text.len);
        if (!copy)
            return -ENOMEM;
        aliases[(*ret_count)++] = bytes_of(copy, alias->text.len);
    }
    return 0;
}

/* Create a record, an enum or a fixed, and register its name. */
static int create_named(struct avro_parser *parser, enum avro_kind kind,
    const struct json_value *json, struct bytes space, struct avro_type **ret)
{
    struct bytes name = json_member_text(json, "name");
    struct bytes given = json_member_text(json, "namespace");
    struct avro_type *type = create_type(parser, kind);
    if (!type)
        return -ENOMEM;
    *ret = type;
    if (!name.len)
        return parse_failed(parser, "a record, enum or fixed has no name");
    int status = join_name(parser, given.data ? given : space, name, &type->name);
    if (status)
        return status;
    if (tree_find(&parser->names, &type->name))
        return parse_failed(parser, "the type '%.*s' is defined twice", (int)type->name.len,
            (const char *)type->name.data);
    tree_insert(&parser->names, &type->name, &type->node);
    return read_aliases(parser, json, &type->aliases, &type->alias_count);
}

/* Allocate type->fields, with one element for each item of the JSON array `items`. */
static int create_fields(
    struct avro_parser *parser, struct avro_type *type, const struct json_value *items)
{
    json_each_item(item, items) type->count++;
    type->fields = arena_alloc(&parser->schema->arena, type->count * sizeof(struct avro_field) + 1);
    return type->fields ? 0 : -ENOMEM;
}

static int parse_field(struct avro_parser *parser, struct avro_field *field,
    const struct json_value *json, struct bytes space)
{
    struct bytes name = json_member_text(json, "name");
    const struct json_value *type = json_member(json, "type");
    if (!name.len)
        return parse_failed(parser, "a field has no name");
    if (!type)
        return parse_failed(
            parser, "the field '%.*s' has no type", (int)name.len, (const char *)name.data);
    const void *copy = arena_copy(&parser->schema->arena, name.data, name.len);
    if (!copy)
        return -ENOMEM;
    field->name.text = bytes_of(copy, name.len);
    int status = read_aliases(parser, json, &field->name.aliases, &field->name.alias_count);
    if (!status)
        status = parse_type(parser, type, space, &field->type);
    field->default_json = json_member(json, "default");
    return status;
}

static int parse_record(struct avro_parser *parser, const struct json_value *json,
    struct bytes space, struct avro_type **ret)
{
    const struct json_value *fields = json_member(json, "fields");
    struct avro_type *type;
    int status = create_named(parser, AVRO_RECORD, json, space, &type);
    if (status)
        return status;
    if (!fields || fields->kind != JSON_IS_ARRAY)
        return parse_failed(parser, "the record '%.*s' has no fields", (int)type->name.len,
            (const char *)type->name.data);
    type->older = parser->schema->newest;
    parser->schema->newest = type;
    const uint8_t *point = memrchr(type->name.data, '.', type->name.len);
    struct bytes inner = bytes_of(type->name.data, point ? (size_t)(point - type->name.data) : 0);
    status = create_fields(parser, type, fields);
    size_t i = 0;
    json_each_item(field, fields)
    {
        if (!status)
            status = parse_field(parser, &type->fields[i++], field, inner);
    }
    *ret = type;
    return status;
}

static int parse_enum(struct avro_parser *parser, const struct json_value *json, struct bytes space,
    struct avro_type **ret)
{
    const struct json_value *symbols = json_member(json, "symbols");
    struct bytes fallback = json_member_text(json, "default");
    struct arena *arena = &parser->schema->arena;
    struct avro_type *type;
    int status = create_named(parser, AVRO_ENUM, json, space, &type);
    if (status)
        return status;
    if (!symbols || symbols->kind != JSON_IS_ARRAY)
        return parse_failed(parser, "the enum '%.*s' has no symbols", (int)type->name.len,
            (const char *)type->name.data);
    type->symbols = arena_alloc(arena, symbols->size * sizeof(struct bytes));
    if (!type->symbols)
        return -ENOMEM;
    json_each_item(symbol, symbols)
    {
        if (symbol->kind != JSON_IS_STRING)
            return parse_failed(parser, "a symbol of the enum '%.*s' is no string",
                (int)type->name.len, (const char *)type->name.data);
        const void *copy = arena_copy(arena, symbol->text.data, symbol->text.len);
        if (!copy)
            return -ENOMEM;
        type->symbols[type->count++] = bytes_of(copy, symbol->text.len);
        if (fallback.data && bytes_equal(fallback, symbol->text))
            type->default_symbol = bytes_of(copy, symbol->text.len);
    }
    *ret = type;
    return 0;
}

static int parse_fixed(struct avro_parser *parser, const struct json_value *json,
    struct bytes space, struct avro_type **ret)
{
    int64_t size = json_member_count(json, "size", -1);
    int status = create_named(parser, AVRO_FIXED, json, space, ret);
    if (status)
        return status;
    if (size < 0)
        return parse_failed(parser, "the fixed '%.*s' has no size", (int)(*ret)->name.len,
            (const char *)(*ret)->name.data);
    (*ret)->size = (size_t)size;
    set_logical(*ret, json);
    return 0;
}

/* Read the type of an array's items or a map's values. */
static int parse_items(struct avro_parser *parser, enum avro_kind kind,
    const struct json_value *json, struct bytes space, struct avro_type **ret)
{
    const struct json_value *items = json_member(json, kind == AVRO_MAP ? "values" : "items");
    struct avro_type *type = create_type(parser, kind);
    if (!items)
        return parse_failed(parser, "an array has no items, or a map no values");
    if (type)
        type->fields = arena_alloc(&parser->schema->arena, sizeof(struct avro_field));
    if (!type || !type->fields)
        return -ENOMEM;
    type->count = 1;
    *ret = type;
    return parse_type(parser, items, space, &type->fields[0].type);
}

static int parse_union(struct avro_parser *parser, const struct json_value *json,
    struct bytes space, struct avro_type **ret)
{
    struct avro_type *type = create_type(parser, AVRO_UNION);
    int status = type ? create_fields(parser, type, json) : -ENOMEM;
    size_t i = 0;
    if (!status && !type->count)
        return parse_failed(parser, "a union has no branches");
    json_each_item(branch, json)
    {
        if (!status)
            status = parse_type(parser, branch, space, &type->fields[i].type);
        if (!status && type->fields[i++].type->kind == AVRO_UNION)
            return parse_failed(parser, "a union is a branch of another union");
    }
    *ret = type;
    return status;
}

/* Read a type that is given as an object. */
static int parse_object(struct avro_parser *parser, const struct json_value *json,
    struct bytes space, struct avro_type **ret)
{
    const struct json_value *kind = json_member(json, "type");
    if (!kind)
        return parse_failed(parser, "a type has no member 'type'");
    if (kind->kind != JSON_IS_STRING)
        return parse_type(parser, kind, space, ret);
    if (bytes_equal_text(kind->text, "record") || bytes_equal_text(kind->text, "error"))
        return parse_record(parser, json, space, ret);
    if (bytes_equal_text(kind->text, "enum"))
        return parse_enum(parser, json, space, ret);
    if (bytes_equal_text(kind->text, "fixed"))
        return parse_fixed(parser, json, space, ret);
    if (bytes_equal_text(kind->text, "array"))
        return parse_items(parser, AVRO_ARRAY, json, space, ret);
    if (bytes_equal_text(kind->text, "map"))
        return parse_items(parser, AVRO_MAP, json, space, ret);
    int status = parse_type(parser, kind, space, ret);
    if (!status && (*ret)->kind < AVRO_RECORD)
        set_logical(*ret, json);
    return status;
}

static int parse_type(struct avro_parser *parser, const struct json_value *json, struct bytes space,
    struct avro_type **ret)
{
    if (json->kind == JSON_IS_OBJECT)
        return parse_object(parser, json, space, ret);
    if (json->kind == JSON_IS_ARRAY)
        return parse_union(parser, json, space, ret);
    if (json->kind != JSON_IS_STRING)
        return parse_failed(parser, "a type is neither a name, an object nor an array");
    int primitive = find_primitive(json->text);
    if (primitive < 0)
        return find_type(parser, json->text, space, ret);
    *ret = create_type(parser, (enum avro_kind)primitive);
    return *ret ? 0 : -ENOMEM;
}

/* Encode those defaults of a record that can be encoded now, and count them in *ret_count. */
static int encode_defaults(struct avro_schema *schema, struct avro_type *record, size_t *ret_count)
{
    for (size_t i = 0; i < record->count; i++) {
        struct avro_field *field = &record->fields[i];
        struct out data = { 0 };
        if (!field->default_json || field->default_data.data)
            continue;
        int status = avro_encode_default(field->type, field->default_json, &data);
        if (!status) {
            const void *copy = arena_copy(&schema->arena, data.data, data.len);
            field->default_data = bytes_of(copy, data.len);
            status = copy ? 0 : -ENOMEM;
            ++*ret_count;
        }
        out_done(&data);
        if (status == -ENOMEM)
            return status;
    }
    return 0;
}

/* Encode all defaults of a schema text. After that, its JSON can be freed. */
static int finish_defaults(struct avro_schema *schema)
{
    size_t count = 1;
    int status = 0;
    for (int pass = 0; !status && count && pass < DEFAULT_PASSES; pass++) {
        count = 0;
        for (struct avro_type *type = schema->newest; type && !status; type = type->older)
            status = encode_defaults(schema, type, &count);
    }
    for (struct avro_type *type = schema->newest; type; type = type->older) {
        for (size_t i = 0; i < type->count; i++)
            type->fields[i].default_json = NULL;
    }
    return status;
}

static int parse_text(struct avro_parser *parser, struct bytes text)
{
    struct json_values values;
    int status = json_values_read(text, &values);
    if (status == -EBADMSG)
        return parse_failed(parser, "the schema is no valid JSON");
    if (status)
        return status;
    status = parse_type(parser, values.values, bytes_of("", 0), &parser->schema->root);
    if (!status)
        status = finish_defaults(parser->schema);
    json_values_done(&values);
    return status;
}

int avro_schema_parse(struct bytes json, const struct bytes *references, size_t reference_count,
    struct avro_schema **ret, char *error, size_t error_size)
{
    struct avro_schema *schema = mem_zalloc(1, sizeof(*schema));
    struct avro_parser parser = {
        .schema = schema, .names.compare = compare_names, .error = error, .error_size = error_size
    };
    int status = 0;
    arena_init(&schema->arena, SCHEMA_MEMORY_MAX);
    for (size_t i = 0; i < reference_count && !status; i++)
        status = parse_text(&parser, references[i]);
    if (!status)
        status = parse_text(&parser, json);
    if (status) {
        avro_schema_free(schema);
        return status;
    }
    *ret = schema;
    return 0;
}

bool avro_is_record(const struct avro_schema *schema)
{
    return avro_record(schema);
}

void avro_schema_free(struct avro_schema *schema)
{
    if (!schema)
        return;
    arena_done(&schema->arena);
    mem_free(schema);
}
