/* written.c - see written.h. */
#include "processors/sql/rows/written.h"

#include <errno.h>
#include <stdio.h>

#include "processors/sql/language/parse.h"
#include "protocol/base/mem.h"
#include "protocol/formats/avro/avro.h"
#include "protocol/formats/protobuf/protobuf.h"

/* Stands for the schema of optional keys whose subject does not exist. */
static const struct registry_schema no_schema = { 0 };

static enum registry_format format_of(const struct sql_relation *relation)
{
    return relation->format == FORMAT_PROTOBUF ? REGISTRY_PROTOBUF
           : relation->format == FORMAT_AVRO   ? REGISTRY_AVRO
                                               : REGISTRY_JSON;
}

char *sql_subject(const struct sql_relation *relation)
{
    return mem_printf("%.*s-%s", (int)relation->topic.len, (const char *)relation->topic.data,
        sql_side_name(relation));
}

const struct protobuf_message *sql_schema_message(
    const struct sql_relation *relation, const struct registry_schema *schema)
{
    return record_schema_message(&relation->schema, schema->protobuf);
}

bool sql_schema_suits(const struct sql_relation *relation, const struct registry_schema *schema,
    char *error, size_t error_size)
{
    static const char *const names[] = {
        [REGISTRY_AVRO] = "Avro", [REGISTRY_PROTOBUF] = "Protobuf", [REGISTRY_JSON] = "JSON"
    };
    enum registry_format wanted = format_of(relation);
    if (schema->format != wanted)
        (void)snprintf(error, error_size, "the schema %s in the registry %s is for %s, not %s",
            schema->name, registry_host(relation->schema.registry), names[schema->format],
            names[wanted]);
    else if (wanted == REGISTRY_PROTOBUF && !sql_schema_message(relation, schema))
        (void)snprintf(error, error_size, "the schema %s in the registry %s has no message %.*s",
            schema->name, registry_host(relation->schema.registry),
            (int)relation->schema.message.len,
            (const char *)bytes_or_empty(relation->schema.message).data);
    else
        return true;
    return false;
}

static bool is_written(void *context, struct bytes name)
{
    const struct sql_relation *relation = context;
    for (size_t i = 0; i < relation->column_count; i++) {
        if (sql_column_in_value(relation, i) && bytes_equal(relation->definitions[i].name, name))
            return true;
    }
    return false;
}

/* Return whether a schema field of this type can hold a column's values. sql_schema_write maps some
 * column types to other types with the same JSON form, so these fit too. */
static bool type_fits(struct sql_type field, struct sql_type column, bool protobuf)
{
    return sql_type_equal(field, column) ||
           (column.kind == SQL_INTERVAL && field.kind == SQL_BIGINT) ||
           (field.kind == SQL_VARCHAR &&
               (column.kind == SQL_MONTHS ||
                   (protobuf && (column.kind == SQL_DECIMAL || column.kind == SQL_DATE ||
                                    column.kind == SQL_TIME))));
}

/* Return whether the schema has a field for a column. */
static bool has_field(const struct sql_statement *fields, const struct sql_column_def *column,
    bool protobuf, bool bare)
{
    for (size_t i = 0; i < fields->column_count; i++) {
        if (bare || bytes_equal(fields->columns[i].name, column->name))
            return type_fits(fields->columns[i].type, column->type, protobuf);
    }
    return false;
}

/* Return whether rows with all columns of the relation can be written with the schema. */
static bool rows_fit(const struct sql_relation *relation, const struct registry_schema *schema)
{
    char ignored[200];
    struct sql_error error = { 0 };
    struct arena arena;
    bool bare = sql_schema_is_bare(relation, schema->avro);
    if (schema->format == REGISTRY_JSON ||
        !sql_schema_suits(relation, schema, ignored, sizeof(ignored)))
        return false;
    const struct record_schema described = { .avro = schema->avro,
        .type = schema->protobuf ? sql_schema_message(relation, schema) : NULL };
    if (schema->avro && !bare &&
        avro_missing(schema->avro, is_written, (void *)(uintptr_t)relation).data)
        return false;
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *fields =
        sql_schema_columns(&arena, relation, &described, (struct sql_place){ 0 }, &error);
    bool fit = fields;
    for (size_t i = 0; i < relation->column_count && fit; i++)
        fit = !sql_column_in_value(relation, i) ||
              has_field(fields, &relation->definitions[i], schema->protobuf, bare);
    arena_done(&arena);
    return fit;
}

/* Register a schema that follows from the columns. */
static int register_columns(const struct sql_relation *relation, struct bytes subject,
    const struct registry_schema **ret, char *error, size_t error_size)
{
    struct sql_error fault = { 0 };
    struct out text = { 0 };
    int status = -EINVAL;
    sql_schema_write(&text, relation, (struct sql_place){ 0 }, &fault);
    if (*fault.text)
        (void)snprintf(error, error_size, "%s", fault.text);
    else
        status = registry_register(relation->schema.registry, subject, format_of(relation),
            bytes_of(text.data, text.len), ret, error, error_size);
    out_done(&text);
    return status;
}

/* Return the schema of a relation without schema_id. */
static int find_schema(const struct sql_relation *relation, struct bytes subject,
    const struct registry_schema **ret, char *error, size_t error_size)
{
    struct registry *registry = relation->schema.registry;
    if (relation->schema.text.data)
        return registry_register(
            registry, subject, format_of(relation), relation->schema.text, ret, error, error_size);
    int status = registry_newest(registry, subject, ret, NULL, error, error_size);
    if (status == -ENOENT && relation->schema.optional) {
        *ret = &no_schema;
        return 0;
    }
    if (status == 0 ? relation->is_key || rows_fit(relation, *ret)
                    : relation->is_key && status != -ENOENT)
        return status;
    if (status == 0 && relation->schema.reader_id >= 0) {
        status =
            registry_schema(registry, (uint32_t)relation->schema.reader_id, ret, error, error_size);
        if (status == 0 && rows_fit(relation, *ret))
            return 0;
    }
    /* Even if we can't parse the newest version, the registry may accept a new one. */
    return status == 0 || status == -ENOENT || status == -EINVAL
               ? register_columns(relation, subject, ret, error, error_size)
               : status;
}

/* Find the schema, and let the relation keep it. */
static int fetch_schema(const struct sql_relation *relation, char *error, size_t error_size)
{
    struct registry *registry = relation->schema.registry;
    const struct registry_schema *schema = NULL;
    char *subject = sql_subject(relation);
    int status =
        relation->schema.id >= 0
            ? registry_schema(registry, (uint32_t)relation->schema.id, &schema, error, error_size)
            : find_schema(relation, bytes_text(subject), &schema, error, error_size);
    if (status == 0 && schema != &no_schema &&
        !sql_schema_suits(relation, schema, error, error_size))
        status = -EINVAL;
    if (status == 0)
        registry_keep_written(registry, schema);
    mem_free(subject);
    return status;
}

int sql_written_schema(const struct sql_relation *relation, const struct registry_schema **ret,
    char *error, size_t error_size)
{
    struct registry *registry = relation->schema.registry;
    *ret = NULL;
    if (!registry || (relation->schema.id >= 0 && relation->schema.text.data))
        return 0;
    int status = registry_written(registry) ? 0 : fetch_schema(relation, error, error_size);
    const struct registry_schema *schema = registry_written(registry);
    *ret = schema == &no_schema ? NULL : schema;
    return status;
}

int sql_written_fetch(
    const struct sql_relation *relation, const atomic_bool *cancel, char *error, size_t error_size)
{
    const struct registry_schema *ignored;
    if (cancel && relation->schema.registry)
        registry_cancel_by(relation->schema.registry, cancel);
    int status = sql_written_schema(relation, &ignored, error, error_size);
    return status || !relation->key ? status
                                    : sql_written_fetch(relation->key, cancel, error, error_size);
}

int sql_check_lookups(const struct sql_relation *table, char *error, size_t error_size)
{
    const struct sql_relation *key = table->key;
    const struct registry_schema *schema;
    int64_t version = 1;
    if (!key || !key->schema.registry)
        return 0;
    char *subject = sql_subject(key);
    int status = key->schema.id >= 0 ? 0
                                     : registry_newest(key->schema.registry, bytes_text(subject),
                                           &schema, &version, error, error_size);
    if (status == -ENOENT && key->schema.optional)
        status = 0;
    if (status == 0 && version > 1) {
        (void)snprintf(error, error_size,
            "the subject %s has several versions, so equal keys can differ: declare the table with "
            "the key_format and key_schema_id of its records",
            subject);
        status = -EINVAL;
    }
    mem_free(subject);
    return status ? status : sql_written_schema(key, &schema, error, error_size);
}
