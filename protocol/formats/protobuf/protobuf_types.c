/* Completes a Protobuf schema after all its files are read. See protobuf_schema.h. */
#include <errno.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/formats/json/json_read.h"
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
    /* Files that define options use types of descriptor.proto, but records hardly ever do. */
    field->undefined =
        !symbol && memmem(field->type_name.data, field->type_name.len, "google.protobuf.", 16) &&
        protobuf_has_read(parser, bytes_text("google/protobuf/descriptor.proto"));
    if (field->undefined) {
        field->kind = PROTOBUF_STRING;
        field->implicit = false;
        field->default_text = bytes_of(NULL, 0);
        return 0;
    }
    if (!symbol)
        return link_failed(parser, "the type '%.*s' of the field '%.*s.%.*s' is not defined",
            (int)field->type_name.len, (const char *)field->type_name.data, (int)message->name.len,
            (const char *)message->name.data, (int)field->name.text.len,
            (const char *)field->name.text.data);
    field->kind = symbol->message ? PROTOBUF_MESSAGE : PROTOBUF_ENUM;
    field->message = symbol->message;
    field->enumeration = symbol->enumeration;
    field->is_map = field->message && field->message->form == FORM_ENTRY;
    if (field->is_map && !field->repeated)
        return link_failed(parser, "the field '%.*s' has map entries, but is not repeated",
            (int)field->name.text.len, (const char *)field->name.text.data);
    return 0;
}

/* Read the default value of a numeric field. */
static bool read_number(enum protobuf_kind kind, struct bytes text, struct datum *ret)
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
        *ret = (struct datum){ .kind = DATUM_DOUBLE, .d = value };
        return true;
    }
    errno = 0;
    if (copy[0] == '-')
        *ret = (struct datum){ .kind = DATUM_INT, .i = strtoll(copy, &end, 0) };
    else
        *ret = (struct datum){ .kind = DATUM_UINT, .u = strtoull(copy, &end, 0) };
    return len && !*end && !errno;
}

/* Set field->absent to the default that the schema gives. Returns -EINVAL if it is invalid. */
static int read_default(struct arena *arena, struct protobuf_field *field)
{
    struct bytes text = field->default_text;
    struct datum *absent = &field->absent;
    if (field->kind == PROTOBUF_BOOL) {
        *absent = (struct datum){ .kind = DATUM_BOOLEAN, .i = bytes_equal_text(text, "true") };
        return absent->i || bytes_equal_text(text, "false") ? 0 : -EINVAL;
    }
    if (field->kind < PROTOBUF_BOOL)
        return read_number(field->kind, text, absent) ? 0 : -EINVAL;
    uint8_t *copy = arena_alloc(arena, text.len + 1);
    if (!copy)
        return -ENOMEM;
    absent->kind = field->kind == PROTOBUF_BYTES ? DATUM_BYTES : DATUM_STRING;
    absent->bytes = bytes_of(copy, protobuf_unescape(text, copy));
    return field->kind == PROTOBUF_BYTES ||
                   (field->kind != PROTOBUF_MESSAGE && bytes_utf8(absent->bytes))
               ? 0
               : -EINVAL;
}

/* Set field->absent, which is null at first. */
static int link_absent(struct protobuf_parser *parser, struct protobuf_field *field)
{
    struct datum *absent = &field->absent;
    int status = 0;
    if (field->repeated) {
        absent->kind = field->is_map ? DATUM_MAP : DATUM_ARRAY;
    } else if (field->default_text.data) {
        status = read_default(&parser->schema->arena, field);
    } else if (field->implicit && field->kind == PROTOBUF_ENUM) {
        absent->kind = field->enumeration->is_null ? DATUM_NULL : DATUM_STRING;
        absent->bytes = field->enumeration->values[0].name;
    } else if (field->implicit && field->kind > PROTOBUF_BOOL) {
        absent->kind = field->kind == PROTOBUF_STRING ? DATUM_STRING : DATUM_BYTES;
        absent->bytes = bytes_of("", 0);
    } else if (field->implicit) {
        absent->kind = field->kind == PROTOBUF_BOOL ? DATUM_BOOLEAN : DATUM_INT;
    }
    if (status != -EINVAL)
        return status;
    return link_failed(parser, "the default of the field '%.*s' is invalid",
        (int)field->name.text.len, (const char *)field->name.text.data);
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

/* Return the form of a built-in message with this name. */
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

static enum datum_kind find_record_kind(const struct protobuf_message *message)
{
    if (!message->builtin)
        return DATUM_RECORD;
    return bytes_equal_text(message->name, "google.type.Date")         ? DATUM_DATE_RECORD
           : bytes_equal_text(message->name, "google.type.TimeOfDay")  ? DATUM_TIME_RECORD
           : bytes_equal_text(message->name, "confluent.type.Decimal") ? DATUM_DECIMAL_RECORD
                                                                       : DATUM_RECORD;
}

/* Make a message with the option map_entry the same as the entry of map<key, value>. */
static void make_entry(struct protobuf_message *message)
{
    struct protobuf_field *key = message->fields, *value = key ? key->next : NULL;
    if (!value || value->next || key->number != 1 || value->number != 2 || key->repeated ||
        value->repeated || find_scalar(key->type_name) < PROTOBUF_INT32)
        return;
    message->form = FORM_ENTRY;
    key->implicit = value->implicit = true;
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
    for (const struct protobuf_symbol *entry = symbol; entry; entry = entry->older) {
        if (entry->message && entry->message->map_entry)
            make_entry(entry->message);
    }
    for (; symbol && !status; symbol = symbol->older) {
        if (!symbol->message)
            continue;
        status = link_message(parser, symbol->message);
        symbol->message->record_kind = (uint8_t)find_record_kind(symbol->message);
        if (symbol->message->builtin && symbol->message->form == FORM_OBJECT)
            symbol->message->form = find_form(symbol->name);
    }
    return status;
}
