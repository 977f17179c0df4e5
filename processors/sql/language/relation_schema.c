/*
 * relation_schema.c - the columns of a relation whose records have a schema. See relation.h.
 *
 * A statement can leave out the columns that are in the values of the records: they follow from the
 * schema. The other way round, a schema for Avro follows from the columns: see schema_text.c.
 */
#include <errno.h>
#include <stdio.h>

#include "processors/remote/registry.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/relation.h"
#include "processors/sql/language/words.h"
#include "protocol/base/mem.h"
#include "protocol/formats/avro/avro.h"
#include "protocol/formats/protobuf/protobuf.h"

enum { REASON_SIZE = 200 };

/* ---- the columns of a schema ----------------------------------------------------------------- */

static int read_protobuf(struct record_schema *schema, char *reason, size_t size)
{
    struct bytes wanted = schema->message;
    char *name = wanted.data ? mem_strndup((const char *)wanted.data, wanted.len) : NULL;
    int status = protobuf_schema_parse(schema->text, NULL, 0, &schema->protobuf, reason, size);
    if (!status)
        schema->type = protobuf_message_by_name(schema->protobuf, name);
    if (!status && !schema->type)
        (void)snprintf(
            reason, size, name ? "it has no message %s" : "it has no message%s", name ? name : "");
    mem_free(name);
    return status ? status : schema->type ? 0 : -EINVAL;
}

/* Read the text of the schema. */
static bool read_schema(
    struct sql_relation *relation, struct sql_place place, struct sql_error *error)
{
    struct record_schema *schema = &relation->schema;
    char reason[REASON_SIZE] = "out of memory";
    int status = relation->format == FORMAT_PROTOBUF ? read_protobuf(schema, reason, sizeof(reason))
                                                     : avro_schema_parse(schema->text, NULL, 0,
                                                           &schema->avro, reason, sizeof(reason));
    if (status)
        sql_fail(error, place.at, place.end, "the schema is not understood: %s", reason);
    return status == 0;
}

bool sql_schema_is_bare(const struct sql_relation *relation, const struct avro_schema *schema)
{
    if (!schema)
        return false;
    if (!relation->is_key)
        return relation->unwrapped;
    /* Producers write a key of one column both ways. */
    return relation->column_count <= 1 &&
           (!avro_is_record(schema) ||
               (relation->column_count && relation->definitions[0].type.kind == SQL_STRUCT));
}

const struct sql_statement *sql_schema_columns(struct arena *arena,
    const struct sql_relation *relation, const struct record_schema *schema, struct sql_place place,
    struct sql_error *error)
{
    struct out text = { 0 };
    struct sql_error fault = { 0 };
    const struct sql_statement *found = NULL;
    out_text(&text, "CREATE STREAM s (");
    size_t before = text.len;
    if (sql_schema_is_bare(relation, schema->avro)) {
        out_text(&text, relation->is_key ? "rowkey " : "rowval ");
        avro_column_type(schema->avro, &text);
    } else if (schema->avro) {
        avro_columns(schema->avro, relation->dialect_7, &text);
    } else {
        protobuf_columns(schema->type, &text);
    }
    if (text.len == before) {
        sql_fail(error, place.at, place.end, "the schema must be a record with fields%s",
            schema->avro && !relation->is_key ? ", unless wrap_single_value is false" : "");
    } else {
        out_text(&text, ")");
        char *copy = sql_new(arena, text.len);
        memcpy(copy, text.data, text.len);
        found = sql_parse(arena, bytes_of(copy, text.len), &fault);
    }
    if (*fault.text)
        sql_fail(error, place.at, place.end, "the schema has fields that SQL can't have: %s",
            fault.text);
    out_done(&text);
    return found;
}

/* Make a schema of the columns that are in the values. */
static void make_schema(struct arena *arena, struct sql_relation *relation, struct sql_place place,
    struct sql_error *error)
{
    struct out text = { 0 };
    sql_schema_write(&text, relation, place, error);
    char *copy = sql_new(arena, text.len);
    memcpy(copy, text.data, text.len);
    relation->schema.text = bytes_of(copy, text.len);
    out_done(&text);
}

/* ---- declarations ---------------------------------------------------------------------------- */

static bool has_column(const struct sql_column_def *columns, size_t count,
    const struct sql_column_def *wanted, bool exact)
{
    for (size_t i = 0; i < count; i++) {
        if (exact ? bytes_equal(columns[i].name, wanted->name)
                  : word_same(columns[i].name, wanted->name))
            return true;
    }
    return false;
}

/* Add the columns of the schema that the statement does not have. */
static void add_columns(struct arena *arena, struct sql_relation *relation,
    const struct sql_statement *schema, struct sql_place place)
{
    size_t count = relation->column_count;
    struct sql_column_def *columns =
        sql_new(arena, (count + schema->column_count) * sizeof(*columns));
    if (count)
        memcpy(columns, relation->definitions, count * sizeof(*columns));
    for (size_t i = 0; i < schema->column_count; i++) {
        if (has_column(columns, relation->column_count, &schema->columns[i], relation->dialect_7))
            continue;
        columns[count] = schema->columns[i];
        columns[count++].place = place;
    }
    relation->definitions = columns;
    relation->column_count = count;
}

/* Check that the values can have a schema. `named`: the statement declares value columns. */
static bool check_schema(const struct sql_relation *relation, bool named, struct sql_place place,
    struct sql_error *error)
{
    const struct record_schema *schema = &relation->schema;
    const char *problem = NULL;
    if (schema->text.data)
        return true;
    if (!named && schema->url.data)
        problem = "a script must declare the columns: only a broker and `millrace sql` ask the "
                  "registry for them";
    else if (!named)
        problem = "the format needs a schema: write WITH (schema = '...')";
    else if (relation->format == FORMAT_PROTOBUF && !schema->url.data && !schema->no_presence)
        problem = relation->is_key
                      ? "the key_format protobuf needs a registry or a key_schema"
                      : "the format protobuf needs the text of a .proto file: write WITH (schema = "
                        "'...')";
    if (problem)
        sql_fail(error, place.at, place.end, "%s", problem);
    return !problem;
}

void sql_open_registry(
    struct sql_relation *relation, struct sql_place place, struct sql_error *error)
{
    struct record_schema *schema = &relation->schema;
    char reason[REASON_SIZE];
    char *url = mem_strndup((const char *)schema->url.data, schema->url.len);
    if (registry_create(url, &schema->registry, reason, sizeof(reason)))
        sql_fail(error, place.at, place.end, "%s", reason);
    else
        registry_connect_by(schema->registry, !relation->dialect_7, schema->authorities);
    mem_free(url);
}

void sql_declare_schema(struct arena *arena, const struct sql_statement *statement,
    struct sql_relation *relation, struct sql_error *error)
{
    struct sql_place place = statement->name_place;
    bool named = sql_value_columns(relation) > 0;
    if (relation->format == FORMAT_JSON && relation->schema.url.data)
        sql_open_registry(relation, place, error);
    if ((relation->format != FORMAT_AVRO && relation->format != FORMAT_PROTOBUF) ||
        !check_schema(relation, named, place, error))
        return;
    if (!relation->schema.text.data && !relation->schema.url.data)
        make_schema(arena, relation, place, error);
    if (relation->schema.text.data && (*error->text || !read_schema(relation, place, error)))
        return;
    if (relation->schema.url.data)
        sql_open_registry(relation, place, error);
    if (!relation->schema.text.data ||
        (named && sql_schema_is_bare(relation, relation->schema.avro)))
        return;
    const struct sql_statement *schema =
        sql_schema_columns(arena, relation, &relation->schema, place, error);
    if (schema && !named)
        add_columns(arena, relation, schema, place);
    for (size_t i = 0; schema && i < relation->column_count; i++) {
        const struct sql_column_def *column = &relation->definitions[i];
        if (sql_column_in_value(relation, i) &&
            !has_column(schema->columns, schema->column_count, column, false))
            sql_fail(error, column->place.at, column->place.end, "the schema has no field %.*s",
                (int)column->name.len, (const char *)column->name.data);
    }
}

void sql_relation_done(const struct sql_relation *relation)
{
    if (relation->key)
        sql_relation_done(relation->key);
    avro_schema_free(relation->schema.avro);
    protobuf_schema_free(relation->schema.protobuf);
    registry_destroy(relation->schema.registry);
}
