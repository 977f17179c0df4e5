/*
 * Reads .proto files. See protobuf_schema.h.
 *
 * First the file and all that it imports are read, which creates the messages, their fields and the
 * enums. A field may use a type that comes later, so the types of the fields are found at the end
 * (protobuf_types.c). Statements that do not change the encoding are skipped: options, services,
 * extensions and reserved numbers.
 */
#include "protocol/formats/protobuf/protobuf_schema.h"

#include <errno.h>

#include "protocol/base/mem.h"

enum {
    SCHEMA_MEMORY_MAX = 64 << 20,
    NUMBER_MAX = (1 << 29) - 1, /* the highest field number */
};

/* The message or file whose statements are being parsed. */
struct block {
    struct protobuf_message *message; /* NULL: a file */
    struct protobuf_field **next_field;
    struct protobuf_message *
        *next_message; /* NULL in an imported file, whose messages are not listed */
    int32_t messages, maps;
};

static int parse_file(
    struct protobuf_parser *parser, struct bytes name, struct bytes text, bool root);

static int compare_symbols(const void *key, const struct tree_node *node)
{
    return bytes_compare(
        *(const struct bytes *)key, container_of_const(node, struct protobuf_symbol, node)->name);
}

/* Register the symbol "SCOPE.NAME", where the scope is the enclosing message or the package. */
static int create_symbol(struct protobuf_parser *parser, const struct protobuf_message *scope,
    struct bytes name, struct protobuf_symbol **ret)
{
    struct protobuf_schema *schema = parser->schema;
    struct bytes outer = scope ? scope->name : parser->package;
    struct protobuf_symbol *symbol = arena_alloc(&schema->arena, sizeof(*symbol));
    size_t before = outer.len ? outer.len + 1 : 0;
    char *whole = arena_alloc(&schema->arena, before + name.len + 1);
    if (!symbol || !whole)
        return -ENOMEM;
    if (before) {
        memcpy(whole, outer.data, outer.len);
        whole[outer.len] = '.';
    }
    memcpy(whole + before, name.data, name.len);
    symbol->name = bytes_of(whole, before + name.len);
    if (tree_find(&schema->symbols, &symbol->name))
        return protobuf_failed(parser, "'%s' is defined twice", whole);
    tree_insert(&schema->symbols, &symbol->name, &symbol->node);
    symbol->older = schema->newest;
    schema->newest = symbol;
    *ret = symbol;
    return 0;
}

/* Read "NAME = NUMBER [OPTIONS];" of an enum. */
static int parse_enum_value(struct protobuf_parser *parser, struct output *values)
{
    struct protobuf_enum_value value = { 0 };
    int64_t number = 0;
    int status = protobuf_take(parser, TOKEN_NAME, "a name", &value.name);
    if (!status)
        status = protobuf_expect(parser, "=");
    if (!status)
        status = protobuf_take_number(parser, &number);
    if (!status && number != (int32_t)number)
        return protobuf_failed(parser, "the number of a value does not fit 32 bits");
    if (status)
        return status;
    const void *name = arena_copy(&parser->schema->arena, value.name.data, value.name.len);
    value = (struct protobuf_enum_value){ bytes_of(name, value.name.len), (int32_t)number };
    if (!name || !output_bytes(values, bytes_of(&value, sizeof(value))))
        return -ENOMEM;
    return protobuf_skip_statement(parser);
}

static int parse_enum(struct protobuf_parser *parser, const struct protobuf_message *scope)
{
    struct arena *arena = &parser->schema->arena;
    struct protobuf_symbol *symbol = NULL;
    struct bytes name = { 0 };
    struct out values = { 0 };
    struct output to = output_to(&values);
    int status = protobuf_take(parser, TOKEN_NAME, "the name of an enum", &name);
    if (!status)
        status = create_symbol(parser, scope, name, &symbol);
    if (!status)
        status = protobuf_expect(parser, "{");
    while (!status && !protobuf_is(parser, "}")) {
        bool other = protobuf_is(parser, "option") || protobuf_is(parser, "reserved") ||
                     protobuf_is(parser, ";");
        status = other ? protobuf_skip_statement(parser) : parse_enum_value(parser, &to);
    }
    if (!status && !values.len)
        status = protobuf_failed(parser, "an enum has no values");
    if (!status) {
        struct protobuf_enum *created = arena_alloc(arena, sizeof(*created));
        if (created) {
            created->values = arena_copy(arena, values.data, values.len);
            created->count = values.len / sizeof(struct protobuf_enum_value);
            created->is_null =
                parser->builtin && bytes_equal_text(symbol->name, "google.protobuf.NullValue");
        }
        symbol->enumeration = created;
        status = created && created->values ? protobuf_next(parser) : -ENOMEM;
    }
    out_done(&values);
    return status;
}

/* Read the name and value of an option if it is a feature that changes the encoding, and apply it
 * to `field`. Returns 1 for other options. The value stays the next token. */
static int parse_feature(struct protobuf_parser *parser, struct protobuf_field *field)
{
    bool presence = protobuf_is(parser, "features.field_presence");
    bool packing = protobuf_is(parser, "features.repeated_field_encoding");
    if (protobuf_is(parser, "features"))
        return protobuf_failed(parser, "write each feature as features.NAME = VALUE");
    if (!presence && !packing && !protobuf_is(parser, "features.message_encoding"))
        return 1;
    int status = protobuf_next(parser);
    if (!status)
        status = protobuf_expect(parser, "=");
    if (!status && protobuf_is(parser, "DELIMITED"))
        return protobuf_failed(parser, "the message_encoding DELIMITED is not supported");
    if (presence) {
        field->implicit = protobuf_is(parser, "IMPLICIT");
        field->required = protobuf_is(parser, "LEGACY_REQUIRED");
    }
    if (packing)
        field->packed = protobuf_is(parser, "PACKED");
    return status;
}

/* Parse one option of a field. Only `packed`, `default` and features have an effect. */
static int parse_option(struct protobuf_parser *parser, struct protobuf_field *field)
{
    bool packed = protobuf_is(parser, "packed"), is_default = protobuf_is(parser, "default");
    int status = parse_feature(parser, field), depth = 0;
    if (status > 0)
        status = protobuf_next(parser);
    if (!status && protobuf_is(parser, "=") && (packed || is_default)) {
        status = protobuf_next(parser);
        const uint8_t *from = parser->token.text.data;
        if (!status && is_default && protobuf_is(parser, "-"))
            status = protobuf_next(parser);
        if (packed)
            field->packed = protobuf_is(parser, "true");
        if (is_default)
            field->default_text = bytes_of(from, (size_t)(bytes_end(parser->token.text) - from));
    }
    while (!status && (depth || (!protobuf_is(parser, ",") && !protobuf_is(parser, "]")))) {
        if (parser->token.kind == TOKEN_END)
            return protobuf_failed(parser, "the options of a field have no end");
        depth += protobuf_is(parser, "{") || protobuf_is(parser, "[");
        depth -= protobuf_is(parser, "}") || protobuf_is(parser, "]");
        status = protobuf_next(parser);
    }
    return status;
}

static int set_name(struct protobuf_parser *parser, struct protobuf_field *field, struct bytes name)
{
    field->name.text = bytes_of(arena_copy(&parser->schema->arena, name.data, name.len), name.len);
    return field->name.text.data ? 0 : -ENOMEM;
}

/* Read the rest of a field after its type: "NAME = NUMBER [OPTIONS];" */
static int parse_field_rest(
    struct protobuf_parser *parser, struct block *block, struct protobuf_field *field)
{
    struct bytes name = { 0 };
    int64_t number = 0;
    int status = protobuf_take(parser, TOKEN_NAME, "the name of a field", &name);
    if (!status)
        status = set_name(parser, field, name);
    if (!status)
        status = protobuf_expect(parser, "=");
    if (!status)
        status = protobuf_take_number(parser, &number);
    if (!status && (number < 1 || number > NUMBER_MAX))
        return protobuf_failed(parser, "a field has the number %lld", (long long)number);
    field->number = (uint32_t)number;
    if (!status && protobuf_is(parser, "[")) {
        do {
            status = protobuf_next(parser);
            if (!status)
                status = parse_option(parser, field);
        } while (!status && protobuf_is(parser, ","));
        if (!status)
            status = protobuf_expect(parser, "]");
    }
    if (!status)
        status = protobuf_expect(parser, ";");
    *block->next_field = field;
    block->next_field = &field->next;
    block->message->field_count++;
    return status;
}

static struct protobuf_field *create_field(struct protobuf_parser *parser, struct bytes type)
{
    struct protobuf_field *field = arena_alloc(&parser->schema->arena, sizeof(*field));
    if (field)
        field->type_name = type;
    return field;
}

/* Create the message of a map's entries, which has the fields "key" and "value". */
static struct protobuf_message *create_entry(struct protobuf_parser *parser,
    const struct protobuf_message *scope, const struct bytes types[2])
{
    struct protobuf_symbol *symbol = arena_alloc(&parser->schema->arena, sizeof(*symbol));
    struct protobuf_message *entry = arena_alloc(&parser->schema->arena, sizeof(*entry));
    if (!symbol || !entry)
        return NULL;
    entry->name = scope->name; /* resolve the key and value types in the outer message */
    struct protobuf_field **next = &entry->fields;
    for (uint32_t i = 0; i < 2; i++) {
        struct protobuf_field *field = create_field(parser, types[i]);
        if (!field || set_name(parser, field, bytes_text(i ? "value" : "key")))
            return NULL;
        field->number = i + 1;
        field->implicit = true;
        *next = field;
        next = &field->next;
    }
    entry->field_count = 2;
    entry->form = FORM_ENTRY;
    symbol->message = entry; /* a nameless symbol, so that protobuf_link visits the entry */
    symbol->older = parser->schema->newest;
    parser->schema->newest = symbol;
    return entry;
}

/* Read "<KEY, VALUE> NAME = NUMBER;" after "map". */
static int parse_map(struct protobuf_parser *parser, struct block *block)
{
    struct bytes types[2] = { 0 };
    int status = protobuf_expect(parser, "<");
    if (!status)
        status = protobuf_take(parser, TOKEN_NAME, "the type of a map's keys", &types[0]);
    if (!status)
        status = protobuf_expect(parser, ",");
    if (!status)
        status = protobuf_take(parser, TOKEN_NAME, "the type of a map's values", &types[1]);
    if (!status)
        status = protobuf_expect(parser, ">");
    if (status)
        return status;
    struct protobuf_field *field = create_field(parser, bytes_of(NULL, 0));
    struct protobuf_message *entry = create_entry(parser, block->message, types);
    if (!field || !entry)
        return -ENOMEM;
    field->kind = PROTOBUF_MESSAGE;
    field->message = entry;
    field->repeated = field->is_map = true;
    block->maps++;
    return parse_field_rest(parser, block, field);
}

/* Read a field. Groups are refused. `oneof` is the number of the enclosing oneof, or 0. */
static int parse_field(struct protobuf_parser *parser, struct block *block, uint32_t oneof)
{
    bool repeated = protobuf_is(parser, "repeated"), required = protobuf_is(parser, "required");
    bool optional = protobuf_is(parser, "optional");
    struct bytes type = { 0 };
    int status = repeated || required || optional ? protobuf_next(parser) : 0;
    if (!status)
        status = protobuf_take(parser, TOKEN_NAME, "a field", &type);
    if (status)
        return status;
    if (bytes_equal_text(type, "group"))
        return protobuf_failed(parser, "the group '%.*s' is not supported; use a message",
            (int)parser->token.text.len, (const char *)parser->token.text.data);
    if (bytes_equal_text(type, "map") && protobuf_is(parser, "<"))
        return parse_map(parser, block);
    struct protobuf_field *field = create_field(parser, type);
    if (!field)
        return -ENOMEM;
    field->repeated = repeated;
    field->required = required;
    field->oneof = oneof;
    field->implicit = parser->implicit && !repeated && !optional && !oneof;
    field->packed = parser->packs && repeated;
    return parse_field_rest(parser, block, field);
}

static int parse_oneof(struct protobuf_parser *parser, struct block *block)
{
    struct bytes name;
    uint32_t oneof = ++block->message->oneof_count;
    int status = protobuf_take(parser, TOKEN_NAME, "the name of a oneof", &name);
    if (!status)
        status = protobuf_expect(parser, "{");
    while (!status && !protobuf_is(parser, "}")) {
        bool other = protobuf_is(parser, "option") || protobuf_is(parser, ";");
        status = other ? protobuf_skip_statement(parser) : parse_field(parser, block, oneof);
    }
    return status ? status : protobuf_next(parser);
}

static int parse_message(struct protobuf_parser *parser, struct block *outer);

/* Read an option of a message or a file. Only map_entry and features have an effect. */
static int parse_block_option(struct protobuf_parser *parser, const struct block *block)
{
    struct protobuf_message *message = block->message;
    struct protobuf_field defaults = { .implicit = parser->implicit, .packed = parser->packs };
    int status = protobuf_next(parser);
    if (!status)
        status = parse_feature(parser, &defaults);
    if (!status && (message || block->messages))
        return protobuf_failed(parser, "the features of a file must precede its messages");
    parser->implicit = defaults.implicit;
    parser->packs = defaults.packed;
    status = status > 0 ? 0 : status;
    if (!status && message && protobuf_is(parser, "map_entry")) {
        status = protobuf_next(parser);
        if (!status)
            status = protobuf_expect(parser, "=");
        message->map_entry = protobuf_is(parser, "true");
    }
    return status ? status : protobuf_skip_statement(parser);
}

/* Read a statement that is valid both in a file and in a message. Returns 1 for other
 * statements. */
static int parse_common(struct protobuf_parser *parser, struct block *block)
{
    bool is_message = protobuf_is(parser, "message"), is_enum = protobuf_is(parser, "enum");
    if (is_message || is_enum) {
        int status = protobuf_next(parser);
        if (status)
            return status;
        return is_message ? parse_message(parser, block) : parse_enum(parser, block->message);
    }
    if (protobuf_is(parser, "option"))
        return parse_block_option(parser, block);
    if (protobuf_is(parser, "extend") || protobuf_is(parser, ";"))
        return protobuf_skip_statement(parser);
    return 1;
}

static int parse_statement(struct protobuf_parser *parser, struct block *block)
{
    int status = parse_common(parser, block);
    if (status <= 0)
        return status;
    if (protobuf_is(parser, "reserved") || protobuf_is(parser, "extensions"))
        return protobuf_skip_statement(parser);
    if (protobuf_is(parser, "oneof")) {
        status = protobuf_next(parser);
        return status ? status : parse_oneof(parser, block);
    }
    return parse_field(parser, block, 0);
}

/* Read a message after the word "message". */
static int parse_message(struct protobuf_parser *parser, struct block *outer)
{
    struct protobuf_message *message = arena_alloc(&parser->schema->arena, sizeof(*message));
    struct protobuf_symbol *symbol = NULL;
    struct bytes name = { 0 };
    int status = message ? 0 : -ENOMEM;
    if (!status)
        status = protobuf_take(parser, TOKEN_NAME, "the name of a message", &name);
    if (!status)
        status = create_symbol(parser, outer->message, name, &symbol);
    if (!status)
        status = protobuf_expect(parser, "{");
    if (!status && parser->depth == FORMATS_DEPTH_MAX)
        status = protobuf_failed(parser, "the messages are nested too deeply");
    if (status)
        return status;
    parser->depth++;
    symbol->message = message;
    message->name = symbol->name;
    message->builtin = parser->builtin;
    message->parent = outer->message;
    message->index = outer->messages++;
    message->maps_before = outer->maps;
    if (outer->next_message) {
        *outer->next_message = message;
        outer->next_message = &message->next;
    }
    struct block block = { message, &message->fields, &message->inner, 0 };
    while (!status && !protobuf_is(parser, "}"))
        status = parse_statement(parser, &block);
    parser->depth--;
    return status ? status : protobuf_next(parser);
}

/* Parse an import statement and the file that it names. Built-in files take precedence over
 * `imports`. A file that was parsed before is skipped. */
static int parse_import(struct protobuf_parser *parser)
{
    struct bytes name = { 0 }, text;
    int status = 0;
    if (protobuf_is(parser, "public") || protobuf_is(parser, "weak"))
        status = protobuf_next(parser);
    if (!status)
        status = protobuf_take(parser, TOKEN_STRING, "the name of a file", &name);
    if (!status && !protobuf_is(parser, ";"))
        status = protobuf_expect(parser, ";");
    if (status)
        return status;
    text = protobuf_builtin(name);
    bool builtin = text.data != NULL;
    for (size_t i = 0; !text.data && i < parser->import_count; i++) {
        if (bytes_equal(parser->imports[i].name, name))
            text = parser->imports[i].text;
    }
    if (!text.data)
        return protobuf_failed(
            parser, "the import '%.*s' is missing", (int)name.len, (const char *)name.data);
    struct protobuf_parser outer = *parser;
    parser->builtin = builtin;
    status = parse_file(parser, name, text, false);
    if (status)
        return status;
    outer.seen = parser->seen;
    *parser = outer;
    return protobuf_next(parser);
}

/* Read `syntax = "proto3";` or `edition = "2023";` after its first word. */
static int parse_syntax(struct protobuf_parser *parser, bool edition)
{
    struct bytes syntax = { 0 };
    int status = protobuf_expect(parser, "=");
    if (!status)
        status = protobuf_take(parser, TOKEN_STRING, "a string", &syntax);
    if (status)
        return status;
    parser->implicit = bytes_equal_text(syntax, "proto3");
    parser->packs = parser->implicit || edition;
    if (edition && !bytes_equal_text(syntax, "2023"))
        return protobuf_failed(parser, "the edition '%.*s' is not supported, only 2023",
            (int)syntax.len, (const char *)syntax.data);
    if (!parser->packs && !bytes_equal_text(syntax, "proto2"))
        return protobuf_failed(parser, "the syntax '%.*s' is not supported, only proto2 and proto3",
            (int)syntax.len, (const char *)syntax.data);
    return protobuf_expect(parser, ";");
}

static int parse_file_statement(struct protobuf_parser *parser, struct block *block)
{
    int status = parse_common(parser, block);
    if (status <= 0)
        return status;
    bool edition = protobuf_is(parser, "edition"), package = protobuf_is(parser, "package");
    bool syntax = edition || protobuf_is(parser, "syntax");
    if (protobuf_is(parser, "service"))
        return protobuf_skip_statement(parser);
    if (!syntax && !package && !protobuf_is(parser, "import"))
        return protobuf_failed(parser, "a statement begins with '%.*s'",
            (int)(parser->token.text.len < 50 ? parser->token.text.len : 50),
            (const char *)parser->token.text.data);
    status = protobuf_next(parser);
    if (status)
        return status;
    if (syntax)
        return parse_syntax(parser, edition);
    if (!package)
        return parse_import(parser);
    status = protobuf_take(parser, TOKEN_NAME, "the name of the package", &parser->package);
    return status ? status : protobuf_expect(parser, ";");
}

bool protobuf_has_read(const struct protobuf_parser *parser, struct bytes name)
{
    const struct protobuf_seen *seen = parser->seen;
    while (seen && !bytes_equal(seen->name, name))
        seen = seen->older;
    return seen;
}

/* Set *ret to whether the file was parsed before, and add it to the list of parsed files. */
static int file_seen(struct protobuf_parser *parser, struct bytes name, bool *ret)
{
    *ret = protobuf_has_read(parser, name);
    if (*ret)
        return 0;
    struct protobuf_seen *seen = arena_alloc(&parser->schema->arena, sizeof(*seen));
    if (!seen)
        return -ENOMEM;
    *seen = (struct protobuf_seen){ name, parser->seen };
    parser->seen = seen;
    return 0;
}

/* Read a file. `root` is false for a file that another one imports. */
static int parse_file(
    struct protobuf_parser *parser, struct bytes name, struct bytes text, bool root)
{
    struct block block = { .next_message = root ? &parser->schema->messages : NULL };
    bool seen;
    int status = file_seen(parser, name, &seen);
    if (status || seen)
        return status;
    if (text.len > FORMATS_LEN_MAX || !bytes_utf8(text))
        return protobuf_failed(parser, "the file is too large or not in UTF-8");
    parser->file = name;
    parser->package = bytes_of("", 0);
    parser->at = text.data + (bytes_begin_with(text, bytes_text("\xef\xbb\xbf")) ? 3 : 0);
    parser->end = bytes_end(text);
    parser->line = 1;
    parser->implicit = parser->packs = false;
    status = protobuf_next(parser);
    while (!status && parser->token.kind != TOKEN_END)
        status = parse_file_statement(parser, &block);
    return status;
}

int protobuf_schema_parse(struct bytes text, const struct protobuf_file *imports,
    size_t import_count, struct protobuf_schema **ret, char *error, size_t error_size)
{
    struct protobuf_schema *schema = mem_zalloc(1, sizeof(*schema));
    struct protobuf_parser parser = { .schema = schema,
        .imports = imports,
        .import_count = import_count,
        .error = error,
        .error_size = error_size };
    arena_init(&schema->arena, SCHEMA_MEMORY_MAX);
    schema->symbols.compare = compare_symbols;
    int status = parse_file(&parser, bytes_text("the schema"), text, true);
    if (!status)
        status = protobuf_link(&parser);
    if (status) {
        protobuf_schema_free(schema);
        return status;
    }
    *ret = schema;
    return 0;
}

void protobuf_schema_free(struct protobuf_schema *schema)
{
    if (!schema)
        return;
    arena_done(&schema->arena);
    mem_free(schema);
}

const struct protobuf_message *protobuf_message_by_name(
    const struct protobuf_schema *schema, const char *name)
{
    if (!name)
        return schema->messages;
    struct bytes key = bytes_text(name);
    struct tree_node *node = tree_find(&schema->symbols, &key);
    if (node)
        return container_of(node, struct protobuf_symbol, node)->message;
    for (const struct protobuf_symbol *symbol = schema->newest; symbol; symbol = symbol->older) {
        struct bytes whole = symbol->name;
        if (symbol->message && whole.len > key.len && whole.data[whole.len - key.len - 1] == '.' &&
            bytes_equal(bytes_of(bytes_end(whole) - key.len, key.len), key))
            return symbol->message;
    }
    return NULL;
}

static const struct protobuf_message *find_by_indexes(
    const struct protobuf_schema *schema, const int32_t *indexes, size_t count, bool with_maps)
{
    const struct protobuf_message *message = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct protobuf_message *found = i ? message->inner : schema->messages;
        while (found && found->index + (with_maps ? found->maps_before : 0) != indexes[i])
            found = found->next;
        if (!found)
            return NULL;
        message = found;
    }
    return message;
}

const struct protobuf_message *protobuf_message_by_indexes(
    const struct protobuf_schema *schema, const int32_t *indexes, size_t count)
{
    const struct protobuf_message *message = find_by_indexes(schema, indexes, count, false);
    return message ? message : find_by_indexes(schema, indexes, count, true);
}

struct bytes protobuf_message_name(const struct protobuf_message *message)
{
    return message->name;
}

size_t protobuf_message_indexes(const struct protobuf_message *message, int32_t *indexes)
{
    size_t count = 0, i = 0;
    for (const struct protobuf_message *outer = message; outer; outer = outer->parent)
        count++;
    for (const struct protobuf_message *outer = message; outer; outer = outer->parent)
        indexes[count - ++i] = outer->index;
    return count;
}
