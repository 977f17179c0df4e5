/* registered.c - see registered.h. */
#include "processors/sql/session/registered.h"

#include <errno.h>
#include <stdio.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/rows/written.h"
#include "processors/sql/session/infer.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

/* Return the relation that a statement declares, without its columns. */
static struct sql_relation relation_of(
    const struct sql_statement *statement, struct sql_error *error)
{
    struct sql_relation relation = { .name = statement->name,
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
    int status =
        source ? sql_each_newest(source, relation->topic, compare_record, &newest) : -ENOENT;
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
    if (relation->schema.id >= 0)
        return registry_schema(registry, (uint32_t)relation->schema.id, ret, error, error_size);
    int len = (int)relation->topic.len;
    const char *topic = (const char *)relation->topic.data;
    char *subject = mem_printf("%.*s-value", len, topic);
    int status = registry_newest(registry, bytes_text(subject), ret, error, error_size);
    if (status == -ENOENT)
        status = find_in_topic(source, relation, ret, error, error_size);
    if (status == -ENODATA)
        (void)snprintf(error, error_size,
            "the schema registry %s has no subject %s, and the topic has no record with a schema "
            "id: declare the columns",
            registry_host(registry), subject);
    mem_free(subject);
    return status;
}

/* Return a statement that declares the fields of the schema as columns. */
static const struct sql_statement *find_fields(const struct sql_source *source, struct arena *arena,
    struct sql_relation *relation, struct sql_place place, struct sql_error *error)
{
    const struct registry_schema *schema;
    char reason[SQL_ERROR_SIZE] = "out of memory";
    if (find_schema(source, relation, &schema, reason, sizeof(reason)) ||
        !sql_schema_suits(relation, schema, reason, sizeof(reason))) {
        sql_fail(error, place.at, place.end, "%s", reason);
        return NULL;
    }
    struct sql_schema described = { .avro = schema->avro, .type = relation->schema.type };
    if (schema->protobuf && !described.type)
        described.type = sql_schema_message(relation, schema);
    return sql_schema_columns(arena, &described, place, error);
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

/* Append the fields that the statement does not declare itself, after its own columns. */
static void write_columns(
    struct out *out, const struct sql_statement *statement, const struct sql_statement *fields)
{
    const char *before = statement->columns_end ? ", " : " (";
    for (size_t i = 0; i < fields->column_count; i++) {
        if (has_column(statement, fields->columns[i].name))
            continue;
        out_text(out, before);
        sql_name_write(out, fields->columns[i].name);
        out_text(out, " ");
        sql_type_write(out, fields->columns[i].type);
        before = ", ";
    }
    if (!statement->columns_end && fields->column_count)
        out_text(out, ")");
}

/* Append WITH and the properties of CREATE ... FROM TOPIC, with its topic. */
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
    out_text(out, ")");
}

bool sql_registered(const struct sql_source *source, struct bytes text, const atomic_bool *cancel,
    struct out *ret, struct sql_error *error)
{
    struct arena arena;
    const struct sql_statement *fields = NULL;
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement = sql_parse(&arena, text, error);
    CHECK(statement);
    struct sql_relation relation = relation_of(statement, error);
    if (!*error->text && asks_registry(&relation)) {
        sql_open_registry(&relation.schema, statement->name_place, error);
        if (!*error->text) {
            registry_cancel_by(relation.schema.registry, cancel);
            fields = find_fields(source, &arena, &relation, statement->name_place, error);
        }
    }
    size_t at = statement->columns_end ? statement->columns_end : statement->name_place.end;
    out_bytes(ret, text.data, at);
    if (fields)
        write_columns(ret, statement, fields);
    if (statement->kind == STATEMENT_CREATE_FROM)
        write_properties(ret, statement, text);
    else
        out_bytes(ret, text.data + at, text.len - at);
    sql_relation_done(&relation);
    arena_done(&arena);
    return !*error->text;
}
