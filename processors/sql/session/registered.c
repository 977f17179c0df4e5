/* registered.c - see registered.h. */
#include "processors/sql/session/registered.h"

#include <errno.h>
#include <stdio.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/rows/written.h"
#include "processors/sql/session/infer.h"
#include "protocol/base/mem.h"
#include "protocol/formats/protobuf/protobuf.h"
#include "protocol/text/c_locale.h"

/* Return the relation that a statement declares, without its columns. */
static struct sql_relation relation_of(
    const struct sql_statement *statement, struct sql_error *error)
{
    struct sql_relation relation = { .name = statement->name,
        .dialect_7 = statement->dialect_7,
        .definitions = statement->columns,
        .column_count = statement->column_count };
    sql_declare_format(&relation, statement, error);
    if (statement->kind == STATEMENT_CREATE_FROM)
        relation.topic = statement->topic;
    return relation;
}

static bool asks_registry(const struct sql_relation *relation)
{
    return !sql_value_columns(relation) && relation->schema.url.data && !relation->schema.text.data;
}

bool sql_is_incomplete(const struct sql_statement *statement)
{
    struct sql_error ignored = { 0 };
    struct sql_relation relation = relation_of(statement, &ignored);
    if (relation.format != FORMAT_AVRO && relation.format != FORMAT_PROTOBUF)
        return false;
    return statement->kind == STATEMENT_CREATE_FROM ||
           (statement->kind == STATEMENT_CREATE && asks_registry(&relation));
}

/* ---- the newest record ----------------------------------------------------------------------- */

struct newest {
    bool found;
    int64_t ts;
    uint32_t id;
    struct out value; /* the record's value after the schema id */
};

static void compare_record(void *context, struct bytes value, int64_t ts)
{
    struct newest *newest = context;
    struct bytes rest;
    uint32_t id;
    if ((newest->found && ts < newest->ts) || !registry_frame(value, &id, &rest))
        return;
    newest->found = true;
    newest->ts = ts;
    newest->id = id;
    newest->value.len = 0;
    out_bytes(&newest->value, rest.data, rest.len);
}

/* Find the schema of the newest record, and its message if it is for Protobuf. Returns -ENODATA if
 * no record has the id of a schema. */
static int find_in_topic(const struct sql_source *source, struct sql_relation *relation,
    const struct registry_schema **ret, char *error, size_t error_size)
{
    struct newest newest = { 0 };
    int status = source && !relation->is_key
                     ? sql_each_newest(source, relation->topic, compare_record, &newest)
                     : -ENOENT;
    if (status == 0 || status == -ENOENT)
        status = newest.found
                     ? registry_schema(relation->schema.registry, newest.id, ret, error, error_size)
                     : -ENODATA;
    else
        (void)snprintf(error, error_size, "the topic %.*s can't be read: %s",
            (int)relation->topic.len, (const char *)relation->topic.data, c_strerror(-status));
    if (status == 0 && (*ret)->protobuf && !relation->schema.message.data) {
        struct bytes value = bytes_or_empty(bytes_of(newest.value.data, newest.value.len));
        relation->schema.type = registry_read_place((*ret)->protobuf, &value);
    }
    out_done(&newest.value);
    return status;
}

/* ---- the schema ------------------------------------------------------------------------------ */

/* Find the schema that has the columns. */
static int find_schema(const struct sql_source *source, struct sql_relation *relation,
    const struct registry_schema **ret, char *error, size_t error_size)
{
    struct registry *registry = relation->schema.registry;
    int64_t id = relation->schema.id >= 0 ? relation->schema.id : relation->schema.reader_id;
    if (id >= 0)
        return registry_schema(registry, (uint32_t)id, ret, error, error_size);
    char *subject = sql_subject(relation);
    int status = registry_newest(registry, bytes_text(subject), ret, NULL, error, error_size);
    if (status == -ENOENT)
        status = find_in_topic(source, relation, ret, error, error_size);
    if (status == -ENODATA)
        (void)snprintf(error, error_size,
            "the schema registry %s has no subject %s%s: declare the columns",
            registry_host(registry), subject,
            relation->is_key ? "" : ", and the topic has no record with a schema id");
    mem_free(subject);
    return status;
}

/* Name the message of the newest record in the relation, unless it is the schema's first one. */
static void choose_message(const struct sql_source *source, struct sql_relation *relation,
    const struct registry_schema *schema)
{
    const struct registry_schema *newest;
    char ignored[SQL_ERROR_SIZE];
    if (!relation->schema.type)
        (void)find_in_topic(source, relation, &newest, ignored, sizeof(ignored));
    if (!relation->schema.type)
        return;
    relation->schema.message = protobuf_message_name(relation->schema.type);
    const struct protobuf_message *message = sql_schema_message(relation, schema);
    if (!message || message == protobuf_message_by_name(schema->protobuf, NULL))
        relation->schema.message = bytes_of(NULL, 0);
}

/* Return a statement that declares the fields of the schema as columns. Sets the relation's
 * reader_id and message to where they came from. */
static const struct sql_statement *find_fields(const struct sql_source *source, struct arena *arena,
    struct sql_relation *relation, const atomic_bool *cancel, struct sql_error *error)
{
    const struct registry_schema *schema;
    const struct sql_place place = { 0 };
    char reason[SQL_ERROR_SIZE] = "out of memory";
    sql_open_registry(relation, place, error);
    if (*error->text)
        return NULL;
    registry_cancel_by(relation->schema.registry, cancel);
    if (find_schema(source, relation, &schema, reason, sizeof(reason)) ||
        !sql_schema_suits(relation, schema, reason, sizeof(reason))) {
        sql_fail(error, place.at, place.end, "%s", reason);
        return NULL;
    }
    if (schema->protobuf && !relation->schema.message.data)
        choose_message(source, relation, schema);
    relation->schema.reader_id = schema->id;
    struct record_schema described = { .avro = schema->avro,
        .type = schema->protobuf ? sql_schema_message(relation, schema) : NULL };
    return sql_schema_columns(arena, relation, &described, place, error);
}

/* Return whether the key columns must come from the registry. */
static bool lacks_keys(const struct sql_statement *statement)
{
    bool found = false;
    for (size_t i = 0; i < statement->column_count; i++)
        found |= statement->columns[i].key;
    return !found && sql_property_is(statement, "key_format", "avro, protobuf") &&
           !sql_property(statement, "key_schema").data;
}

/* ---- the statement --------------------------------------------------------------------------- */

static bool has_column(const struct sql_statement *statement, struct bytes name)
{
    for (size_t i = 0; i < statement->column_count; i++) {
        if (word_same(statement->columns[i].name, name))
            return true;
    }
    return false;
}

/* Append the fields that the statement does not declare itself, after its own columns. `keys` is
 * NULL, or has the key columns. */
static void write_columns(struct out *out, const struct sql_statement *statement,
    const struct sql_statement *keys, const struct sql_statement *fields)
{
    const char *before = statement->columns_end ? ", " : " (";
    size_t key_count = keys ? keys->column_count : 0;
    for (size_t i = 0; i < key_count + fields->column_count; i++) {
        bool key = i < key_count;
        const struct sql_column_def *column =
            key ? &keys->columns[i] : &fields->columns[i - key_count];
        if (has_column(statement, column->name) || (keys && !key && has_column(keys, column->name)))
            continue;
        out_text(out, before);
        sql_name_write(out, column->name);
        out_text(out, " ");
        sql_type_write(out, column->type);
        out_text(out, !key ? "" : statement->table ? " PRIMARY KEY" : " KEY");
        before = ", ";
    }
    if (!statement->columns_end && fields->column_count)
        out_text(out, ")");
}

/* Append the properties that say where the columns came from. */
static void write_origin(
    struct out *out, const struct sql_statement *statement, const struct record_schema *schema)
{
    if (schema->reader_id > 0 && !sql_property(statement, "reader_schema_id").data &&
        !statement->dialect_7 && schema->id < 0)
        out_printf(out, ", reader_schema_id = %lld", (long long)schema->reader_id);
    if (schema->message.data && !sql_property(statement, "message").data) {
        out_text(out, ", message = ");
        sql_literal_write(out, schema->message);
    }
}

/* Append WITH and the properties of CREATE ... FROM TOPIC, with its topic, up to the last one. */
static void write_properties(
    struct out *out, const struct sql_statement *statement, struct bytes text)
{
    out_text(out, " WITH (topic = ");
    sql_literal_write(out, statement->topic);
    for (size_t i = 0; i < statement->property_count; i++) {
        struct sql_place place = statement->properties[i].place;
        if (sql_names_topic(statement->properties[i].key))
            continue;
        out_text(out, ", ");
        out_bytes(out, text.data + place.at, place.end - place.at);
    }
}

bool sql_registered(const struct sql_source *source, struct bytes text, const atomic_bool *cancel,
    struct out *ret, struct sql_error *error)
{
    struct arena arena;
    const struct sql_statement *fields = NULL, *keys = NULL;
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement = sql_parse(&arena, text, error);
    CHECK(statement && statement->property_count);
    struct sql_relation relation = relation_of(statement, error);
    struct sql_relation key = sql_key_format(&relation, statement, error);
    if (!*error->text && asks_registry(&relation))
        fields = find_fields(source, &arena, &relation, cancel, error);
    if (fields && lacks_keys(statement))
        keys = find_fields(source, &arena, &key, cancel, error);
    size_t at = statement->columns_end ? statement->columns_end : statement->name_place.end;
    size_t end = statement->properties[statement->property_count - 1].place.end;
    out_bytes(ret, text.data, at);
    if (fields)
        write_columns(ret, statement, keys, fields);
    if (statement->kind == STATEMENT_CREATE_FROM)
        write_properties(ret, statement, text);
    else
        out_bytes(ret, text.data + at, end - at);
    write_origin(ret, statement, &relation.schema);
    out_bytes(ret, text.data + end, text.len - end);
    sql_relation_done(&relation);
    sql_relation_done(&key);
    arena_done(&arena);
    return !*error->text;
}
