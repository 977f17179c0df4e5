/* Completes a Protobuf schema after all its files are read. See protobuf_schema.h. */
#include <errno.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/formats/json/json_read.h"
#include "protocol/formats/json/json_write.h"
#include "protocol/formats/protobuf/protobuf_schema.h"

static PRINTF_LIKE(2, 3) int link_failed(struct protobuf_parser *parser, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(parser->error, parser->error_size, format, args);
    va_end(args);
    return -EINVAL;
}

/* Return the scalar type of this name, or -1. */
static int find_scalar(struct bytes name)
{
    static const char *const names[] = { "double", "float", "int32", "int64", "uint32", "uint64",
        "sint32", "sint64", "fixed32", "fixed64", "sfixed32", "sfixed64", "bool", "string",
        "bytes" };
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (bytes_equal_text(name, names[i]))
            return (int)i; /* `names` is in the order of enum protobuf_kind */
    }
    return -1;
}

/* Resolve a type name that is used in the message `scope`. Search that message first, then each
 * enclosing message, then each enclosing level of the package. */
static struct protobuf_symbol *find_symbol(
    const struct protobuf_schema *schema, struct bytes scope, struct bytes name)
{
    struct tree_node *node = NULL;
    struct out whole = { 0 };
    bool absolute = name.len && name.data[0] == '.';
    if (absolute) {
        name = bytes_of(name.data + 1, name.len - 1);
        scope.len = 0;
    }
    for (;;) {
        whole.len = 0;
        out_bytes(&whole, scope.data, scope.len);
        if (scope.len)
            out_text(&whole, ".");
        out_bytes(&whole, name.data, name.len);
        struct bytes key = bytes_of(whole.data, whole.len);
        node = tree_find(&schema->symbols, &key);
        if (node || !scope.len)
            break;
        const uint8_t *point = memrchr(scope.data, '.', scope.len);
        scope.len = point ? (size_t)(point - scope.data) : 0;
    }
    out_done(&whole);
    return node ? container_of(node, struct protobuf_symbol, node) : NULL;
}

static int link_type(struct protobuf_parser *parser, const struct protobuf_message *message,
    struct protobuf_field *field)
{
    int scalar = find_scalar(field->type_name);
    if (scalar >= 0) {
        field->kind = (enum protobuf_kind)scalar;
        return 0;
    }
    const struct protobuf_symbol *symbol =
        find_symbol(parser->schema, message->name, field->type_name);
    if (!symbol)
        return link_failed(parser, "the type '%.*s' of the field '%.*s.%.*s' is not defined",
            (int)field->type_name.len, (const char *)field->type_name.data, (int)message->name.len,
            (const char *)message->name.data, (int)field->name.len, (const char *)field->name.data);
    field->kind = symbol->message ? PROTOBUF_MESSAGE : PROTOBUF_ENUM;
    field->message = symbol->message;
    field->enumeration = symbol->enumeration;
    return 0;
}

/* Write the default value of a numeric field as JSON. */
static bool write_number(struct output *json, enum protobuf_kind kind, struct bytes text)
{
    char copy[64], *end;
    size_t len = 0;
    for (size_t i = 0; i < text.len && len + 1 < sizeof(copy); i++) {
        if (text.data[i] != ' ')
            copy[len++] = (char)text.data[i];
    }
    copy[len] = 0;
    if (kind == PROTOBUF_DOUBLE || kind == PROTOBUF_FLOAT) {
        struct json_value number = { JSON_IS_NUMBER, 1, bytes_of(copy, len) };
        double value;
        if (!strcmp(copy, "nan") || !strcmp(copy, "inf") || !strcmp(copy, "-inf"))
            value = copy[0] == 'n'   ? (double)NAN
                    : copy[0] == 'i' ? (double)INFINITY
                                     : -(double)INFINITY;
        else if (json_to_double(&number, &value))
            return false;
        return json_add_double(json, value);
    }
    errno = 0;
    if (copy[0] == '-') {
        long long value = strtoll(copy, &end, 0);
        return !*end && !errno && json_add_int(json, value);
    }
    unsigned long long value = strtoull(copy, &end, 0);
    return len && !*end && !errno && json_add_uint(json, value);
}

/* Write the default that the schema gives for a field. Returns false if it is invalid. */
static bool write_default(struct output *json, const struct protobuf_field *field)
{
    struct bytes text = field->default_text;
    if (field->kind == PROTOBUF_ENUM)
        return json_add_string(json, text);
    if (field->kind == PROTOBUF_BOOL)
        return (bytes_equal_text(text, "true") || bytes_equal_text(text, "false")) &&
               output_bytes(json, text);
    if (field->kind != PROTOBUF_STRING && field->kind != PROTOBUF_BYTES)
        return write_number(json, field->kind, text);
    struct out value = { 0 };
    value.len = protobuf_unescape(text, out_add(&value, text.len));
    struct bytes bytes = bytes_of(value.data, value.len);
    bool ok = field->kind == PROTOBUF_STRING ? json_add_string(json, bytes)
                                             : json_add_base64(json, bytes);
    out_done(&value);
    return ok;
}

/* Compute field->absent, the JSON text that is written if a message lacks the field. */
static int link_absent(struct protobuf_parser *parser, struct protobuf_field *field)
{
    struct out text = { 0 };
    struct output json = output_to(&text);
    const char *absent = "null";
    if (field->repeated) {
        absent = field->is_map ? "{}" : "[]";
    } else if (field->default_text.data) {
        if (!write_default(&json, field)) {
            out_done(&text);
            return link_failed(parser, "the default of the field '%.*s' is invalid",
                (int)field->name.len, (const char *)field->name.data);
        }
        absent = "";
    } else if (field->implicit && field->kind == PROTOBUF_ENUM) {
        (void)json_add_string(&json, field->enumeration->values[0].name);
        absent = field->enumeration->is_null ? "null" : "";
    } else if (field->implicit) {
        absent = field->kind == PROTOBUF_BOOL ? "false" : "0";
        if (field->kind == PROTOBUF_STRING || field->kind == PROTOBUF_BYTES)
            absent = "\"\"";
    }
    struct bytes chosen = *absent ? bytes_text(absent) : bytes_of(text.data, text.len);
    field->absent =
        bytes_of(arena_copy(&parser->schema->arena, chosen.data, chosen.len), chosen.len);
    out_done(&text);
    return field->absent.data ? 0 : -ENOMEM;
}

static int link_field(struct protobuf_parser *parser, const struct protobuf_message *message,
    struct protobuf_field *field)
{
    int status = field->message ? 0 : link_type(parser, message, field);
    if (status)
        return status;
    if (field->kind == PROTOBUF_MESSAGE)
        field->implicit = false;
    field->packed &= protobuf_wire_of(field->kind) != WIRE_BYTES;
    status = link_absent(parser, field);
    field->type_name = field->default_text = bytes_of(NULL, 0);
    return status;
}

static int compare_numbers(const void *a, const void *b)
{
    const struct protobuf_field *const *left = a, *const *right = b;
    return ((*left)->number > (*right)->number) - ((*left)->number < (*right)->number);
}

/* Return the JSON form of a built-in message with this name. */
static enum protobuf_form find_form(struct bytes name)
{
    static const char *const bare[] = { "DoubleValue", "FloatValue", "Int64Value", "UInt64Value",
        "Int32Value", "UInt32Value", "BoolValue", "StringValue", "BytesValue", "Struct",
        "ListValue" };
    struct bytes package = bytes_text("google.protobuf.");
    if (!bytes_begin_with(name, package))
        return FORM_OBJECT;
    name = bytes_of(name.data + package.len, name.len - package.len);
    if (bytes_equal_text(name, "Timestamp"))
        return FORM_TIMESTAMP;
    if (bytes_equal_text(name, "Value"))
        return FORM_VALUE;
    for (size_t i = 0; i < ARRAY_COUNT(bare); i++) {
        if (bytes_equal_text(name, bare[i]))
            return FORM_BARE;
    }
    return FORM_OBJECT;
}

static int link_message(struct protobuf_parser *parser, struct protobuf_message *message)
{
    size_t count = 0;
    message->by_number =
        arena_alloc(&parser->schema->arena, (message->field_count + 1) * sizeof(void *));
    if (!message->by_number)
        return -ENOMEM;
    for (struct protobuf_field *field = message->fields; field; field = field->next) {
        int status = link_field(parser, message, field);
        if (status)
            return status;
        field->slot = (uint32_t)count;
        message->by_number[count++] = field;
    }
    qsort(message->by_number, count, sizeof(void *), compare_numbers);
    for (size_t i = 1; i < count; i++) {
        if (message->by_number[i]->number == message->by_number[i - 1]->number)
            return link_failed(parser, "two fields of '%.*s' have the number %u",
                (int)message->name.len, (const char *)message->name.data,
                message->by_number[i]->number);
    }
    return 0;
}

int protobuf_link(struct protobuf_parser *parser)
{
    struct protobuf_symbol *symbol = parser->schema->newest;
    int status = 0;
    for (; symbol && !status; symbol = symbol->older) {
        if (!symbol->message)
            continue;
        status = link_message(parser, symbol->message);
        if (symbol->message->builtin && symbol->message->form == FORM_OBJECT)
            symbol->message->form = find_form(symbol->name);
    }
    return status;
}
