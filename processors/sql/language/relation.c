/* relation.c - makes relations from declarations. See relation.h. */
#include "processors/sql/language/relation.h"

#include <stdio.h>

#include "processors/sql/language/bind.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/text/nearest.h"

/* ---- properties ------------------------------------------------------------------------------ */

/* The properties, the names that ksqlDB has for them, and the allowed values. */
static const struct {
    const char *key, *other;
    const char *values[6]; /* none: any text */
    char kind;             /* i: a number; t: an interval; otherwise 0 */
} properties[] = {
    { "topic", "kafka_topic", { 0 }, 0 },
    { "format", "value_format", { "json", "delimited", "raw", "avro", "protobuf", "kafka" }, 0 },
    { "key_format", NULL, { "text", "kafka", "json" }, 0 },
    { "key_in_value", NULL, { "true", "false" }, 0 },
    { "delimiter", "value_delimiter", { 0 }, 0 },
    { "partitions", NULL, { 0 }, 'i' },
    { "replicas", NULL, { 0 }, 'i' },
    { "on_error", NULL, { "dead", "drop", "fail" }, 0 },
    { "timestamp", NULL, { 0 }, 0 },
    { "schema", NULL, { 0 }, 0 },
    { "schema_id", "value_schema_id", { 0 }, 'i' },
    { "message", NULL, { 0 }, 0 },
    { "registry", "schema_registry", { 0 }, 0 },
    { "framed", NULL, { "true", "false" }, 0 },
    { "grace", NULL, { 0 }, 't' },
    { "start", NULL, { "earliest", "latest" }, 0 },
    { "idle", NULL, { 0 }, 't' },
    { "memory", NULL, { 0 }, 0 },
    { "retention", "retention_ms", { 0 }, 't' },
};

struct bytes sql_property(const struct sql_statement *statement, const char *key)
{
    const char *other = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(properties); i++) {
        if (strcmp(properties[i].key, key) == 0)
            other = properties[i].other;
    }
    for (size_t i = 0; i < statement->property_count; i++) {
        const struct sql_property *property = &statement->properties[i];
        if (word_equal(property->key, key) || (other && word_equal(property->key, other)))
            return property->value;
    }
    return bytes_of(NULL, 0);
}

bool sql_names_topic(struct bytes key)
{
    return word_equal(key, "topic") || word_equal(key, "kafka_topic");
}

static bool valid_value(size_t known, struct bytes value)
{
    int64_t ignored;
    bool any = !properties[known].values[0], valid = false;
    for (size_t i = 0; i < 6 && properties[known].values[i]; i++)
        valid |= word_equal(value, properties[known].values[i]);
    if (properties[known].kind == 'i') {
        struct sql_value number;
        return sql_text_read(value, sql_type_of(SQL_BIGINT), &number) && number.i > 0;
    }
    return properties[known].kind == 't' ? sql_interval_text(value, &ignored) : any || valid;
}

static void refuse_value(const struct sql_property *property, size_t known, struct sql_error *error)
{
    char values[100] = "";
    for (size_t i = 0, len = 0; i < 6 && properties[known].values[i]; i++)
        len += (size_t)snprintf(
            values + len, sizeof(values) - len, "%s%s", i ? ", " : "", properties[known].values[i]);
    sql_fail(error, property->place.at, property->place.end, "%s must be %s", properties[known].key,
        properties[known].kind == 'i'   ? "a number from 1 on"
        : properties[known].kind == 't' ? "a time such as '5 seconds'"
                                        : values);
}

void sql_check_properties(const struct sql_statement *statement, struct sql_error *error)
{
    for (size_t i = 0; i < statement->property_count; i++) {
        const struct sql_property *property = &statement->properties[i];
        size_t known = 0;
        char name[NEAREST_NAME_MAX + 1];
        struct nearest nearest;
        (void)snprintf(
            name, sizeof(name), "%.*s", (int)property->key.len, (const char *)property->key.data);
        nearest_init(&nearest, name);
        for (size_t j = 0; j < ARRAY_COUNT(properties); j++)
            nearest_offer(&nearest, properties[j].key);
        while (known < ARRAY_COUNT(properties) &&
               !word_equal(property->key, properties[known].key) &&
               !(properties[known].other && word_equal(property->key, properties[known].other)))
            known++;
        if (known == ARRAY_COUNT(properties))
            sql_fail(error, property->place.at, property->place.end,
                "there is no property %s%s%s%s", name, nearest.best ? "; did you mean " : "",
                nearest.best ? nearest.best : "", nearest.best ? "?" : "");
        else if (!valid_value(known, property->value))
            refuse_value(property, known, error);
    }
}

void sql_write_format(struct out *out, const struct sql_statement *statement)
{
    static const char *const keys[] = { "key_format", "schema", "schema_id", "message", "registry",
        "framed", "delimiter" };
    struct bytes format = sql_property(statement, "format");
    out_text(out, "format = ");
    sql_literal_write(out, format.data ? format : bytes_text("json"));
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        struct bytes value = sql_property(statement, keys[i]);
        if (!value.data)
            continue;
        out_printf(out, ", %s = ", keys[i]);
        sql_literal_write(out, value);
    }
}

/* ---- relations ------------------------------------------------------------------------------- */

/* Add `column_count` columns, which the caller sets, and the pseudo columns. */
static void add_columns(struct arena *arena, struct sql_relation *relation, size_t column_count)
{
    static const struct {
        const char *name;
        enum sql_kind kind;
    } pseudo[PSEUDO_COUNT] = { [PSEUDO_KEY] = { "_key", SQL_VARCHAR },
        [PSEUDO_TS] = { "_ts", SQL_TIMESTAMP },
        [PSEUDO_OFFSET] = { "_offset", SQL_BIGINT },
        [PSEUDO_PARTITION] = { "_partition", SQL_BIGINT },
        [PSEUDO_HEADERS] = { "_headers", SQL_MAP },
        [PSEUDO_VALUE] = { "_value", SQL_VARCHAR } };
    struct sql_nested *text = sql_new(arena, sizeof(*text) + sizeof(text->fields[0]));
    relation->columns = sql_new(arena, (column_count + PSEUDO_COUNT) * sizeof(*relation->columns));
    relation->column_count = column_count;
    relation->time_column = sql_pseudo_column(relation, PSEUDO_TS);
    text->count = 1;
    text->fields[0].type = sql_type_of(SQL_VARCHAR);
    for (size_t i = 0; i < PSEUDO_COUNT; i++) {
        struct sql_column *column = &relation->columns[column_count + i];
        column->name = bytes_text(pseudo[i].name);
        column->type = sql_type_of(pseudo[i].kind);
        column->hidden = true;
        if (i == PSEUDO_HEADERS)
            column->type.nested = text;
    }
}

const struct sql_relation *sql_declare_topic(struct arena *arena, struct bytes topic)
{
    struct sql_relation *relation = sql_new(arena, sizeof(*relation));
    add_columns(arena, relation, 0);
    relation->name = relation->topic = topic;
    relation->format = FORMAT_RAW;
    relation->on_error = MISFIT_DROP;
    return relation;
}

static const struct {
    const char *name, *description;
} formats[] = {
    [FORMAT_JSON] = { "json", "JSON" },
    [FORMAT_DELIMITED] = { "delimited", "delimited text" },
    [FORMAT_RAW] = { "raw", "plain values" },
    [FORMAT_AVRO] = { "avro", "Avro" },
    [FORMAT_PROTOBUF] = { "protobuf", "Protobuf" },
};

const char *sql_format_description(enum sql_format format)
{
    return formats[format].description;
}

static enum sql_format format_of(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_COUNT(formats); i++) {
        if (word_equal(name, formats[i].name))
            return (enum sql_format)i;
    }
    return name.len ? FORMAT_RAW : FORMAT_JSON; /* ksqlDB's KAFKA is the bare value */
}

/* Read the properties of FORMAT_AVRO and FORMAT_PROTOBUF. */
static void read_schema(
    struct sql_relation *relation, const struct sql_statement *statement, struct sql_error *error)
{
    struct bytes framed = sql_property(statement, "framed");
    struct bytes id = sql_property(statement, "schema_id");
    struct sql_value number = value_int(-1);
    if (id.data)
        (void)sql_text_read(id, sql_type_of(SQL_BIGINT), &number);
    relation->schema.text = sql_property(statement, "schema");
    relation->schema.id = number.i;
    relation->schema.message = sql_property(statement, "message");
    relation->schema.url = sql_property(statement, "registry");
    bool always = relation->schema.url.data || id.data;
    relation->schema.framing = always || word_equal(bytes_or_empty(framed), "true") ? FRAMING_ALWAYS
                               : framed.data                                        ? FRAMING_NEVER
                                                                                    : FRAMING_ANY;
    if (number.i > UINT32_MAX)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "the schema_id must be a number of 32 bits");
    if (always && word_equal(bytes_or_empty(framed), "false"))
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "framed can't be false with a registry or a schema_id: such records begin with an id");
}

void sql_declare_format(
    struct sql_relation *relation, const struct sql_statement *statement, struct sql_error *error)
{
    struct bytes delimiter = sql_property(statement, "delimiter");
    struct bytes on_error = sql_property(statement, "on_error");
    relation->topic = sql_property(statement, "topic");
    if (!relation->topic.data)
        relation->topic = statement->name;
    relation->format = format_of(sql_property(statement, "format"));
    relation->json_key = word_equal(bytes_or_empty(sql_property(statement, "key_format")), "json");
    relation->key_in_value =
        word_equal(bytes_or_empty(sql_property(statement, "key_in_value")), "true");
    relation->delimiter = ',';
    if (word_equal(bytes_or_empty(delimiter), "tab"))
        relation->delimiter = '\t';
    else if (word_equal(bytes_or_empty(delimiter), "space"))
        relation->delimiter = ' ';
    else if (delimiter.len == 1)
        relation->delimiter = delimiter.data[0];
    else if (delimiter.data)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "the delimiter must be one character, TAB or SPACE");
    read_schema(relation, statement, error);
    relation->on_error = word_equal(bytes_or_empty(on_error), "drop")   ? MISFIT_DROP
                         : word_equal(bytes_or_empty(on_error), "fail") ? MISFIT_FAIL
                                                                        : MISFIT_DEAD;
}

/* Find the time attribute. */
static void read_time(
    struct sql_relation *relation, const struct sql_statement *statement, struct sql_error *error)
{
    struct bytes name =
        statement->watermark.len ? statement->watermark : sql_property(statement, "timestamp");
    struct sql_place place =
        statement->watermark.len ? statement->watermark_place : statement->name_place;
    relation->delay_ms = statement->delay_ms;
    if (!name.data)
        return;
    for (uint32_t i = 0; i < relation->column_count + PSEUDO_COUNT; i++) {
        if (!word_same(relation->columns[i].name, name))
            continue;
        relation->time_column = i;
        if (relation->columns[i].type.kind != SQL_TIMESTAMP)
            sql_fail(error, place.at, place.end,
                "the time of the record must have the type TIMESTAMP; a column t AS "
                "TO_TIMESTAMP(x) "
                "converts other types");
        return;
    }
    sql_fail(error, place.at, place.end, "there is no column %.*s", (int)name.len,
        (const char *)name.data);
}

static const struct sql_relation *find_self(void *context, struct bytes schema, struct bytes name)
{
    return context;
}

/* Find the types of the computed columns. */
static void type_computed(
    struct arena *arena, struct sql_relation *relation, struct sql_error *error)
{
    const struct sql_column_def *definitions = relation->definitions;
    struct sql_names names = { find_self, NULL, relation };
    for (size_t i = 0; i < relation->column_count && !*error->text; i++) {
        if (!definitions[i].expr)
            continue;
        struct sql_prepared prepared = { 0 };
        struct sql_query *query = sql_new(arena, sizeof(*query));
        struct sql_expr *column = sql_new(arena, sizeof(*column));
        *column = (struct sql_expr){ .kind = EXPR_COLUMN, .place = definitions[i].place };
        *SQL_APPEND(arena, column->names, column->name_count) = definitions[i].name;
        *SQL_APPEND(arena, query->items, query->item_count) = (struct sql_item){ .expr = column };
        query->dialect_7 = relation->dialect_7;
        query->from = sql_new(arena, sizeof(*query->from));
        query->from->name = relation->name;
        if (sql_bind(arena, query, &names, &prepared, error) == 0)
            relation->columns[i].type = column->type;
        if (query->needs_sqlite || query->grouped)
            sql_fail(error, definitions[i].place.at, definitions[i].place.end,
                "a column can't be computed from aggregates or queries");
        sql_release(&prepared);
    }
}

/* Check that FORMAT_RAW has one column for the value. */
static void check_raw(const struct sql_relation *relation, const struct sql_statement *statement,
    struct sql_error *error)
{
    size_t count = sql_value_columns(relation);
    if (relation->format == FORMAT_RAW && count > 1)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "the format raw has only one column for the value; %zu are declared", count);
}

static struct sql_relation *declare(
    struct arena *arena, const struct sql_statement *statement, struct sql_error *error)
{
    struct sql_relation *relation = sql_new(arena, sizeof(*relation));
    relation->dialect_7 = statement->dialect_7;
    relation->name = statement->name;
    relation->kind = statement->table ? RELATION_TABLE : RELATION_STREAM;
    relation->declared = true;
    relation->definitions = statement->columns;
    relation->column_count = statement->column_count;
    sql_check_properties(statement, error);
    sql_declare_format(relation, statement, error);
    if (!*error->text && (relation->format == FORMAT_AVRO || relation->format == FORMAT_PROTOBUF))
        sql_declare_schema(arena, statement, relation, error);
    add_columns(arena, relation, relation->column_count);
    for (size_t i = 0; i < relation->column_count; i++) {
        const struct sql_column_def *column = &relation->definitions[i];
        relation->columns[i] = (struct sql_column){ .name = column->name, .type = column->type };
        relation->key_count += column->key;
        for (size_t j = 0; j < i; j++) {
            if (bytes_equal(column->name, relation->definitions[j].name))
                sql_fail(error, column->place.at, column->place.end, "there are two columns %.*s",
                    (int)column->name.len, (const char *)column->name.data);
        }
    }
    check_raw(relation, statement, error);
    if (!*error->text)
        type_computed(arena, relation, error);
    if (!*error->text)
        read_time(relation, statement, error);
    if (relation->kind == RELATION_TABLE && !relation->key_count && !relation->key_in_value)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "a table needs a PRIMARY KEY: the column that comes from the key of the records");
    return relation;
}

const struct sql_relation *sql_declare(
    struct arena *arena, const struct sql_statement *statement, struct sql_error *error)
{
    struct sql_relation *relation = declare(arena, statement, error);
    if (!*error->text)
        return relation;
    sql_relation_done(relation);
    return NULL;
}

/* ---- lists of the broker --------------------------------------------------------------------- */

static const struct {
    const char *name, *columns;
} lists[] = {
    { "topics", "name VARCHAR, partitions BIGINT, records BIGINT, bytes BIGINT" },
    { "groups", "name VARCHAR, kind VARCHAR, state VARCHAR, lag BIGINT" },
    { "offsets", "\"group\" VARCHAR, topic VARCHAR, \"partition\" BIGINT, committed BIGINT, "
                 "\"end\" BIGINT, lag BIGINT" },
    { "processors", "name VARCHAR, state VARCHAR, records BIGINT, emitted BIGINT, dead BIGINT, "
                    "lag BIGINT, error VARCHAR" },
    { "queries", "name VARCHAR, state VARCHAR, records BIGINT, lag BIGINT, error VARCHAR, "
                 "query VARCHAR, dialect BIGINT, late BIGINT, dropped BIGINT, dead BIGINT" },
    { "streams", "name VARCHAR, topic VARCHAR, columns VARCHAR" },
    { "tables", "name VARCHAR, topic VARCHAR, columns VARCHAR" },
    { "functions", "name VARCHAR, help VARCHAR" },
};

const struct sql_relation *sql_declare_list(struct arena *arena, struct bytes name)
{
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++) {
        struct sql_error error = { 0 };
        struct out text = { 0 };
        if (!word_equal(name, lists[i].name))
            continue;
        out_printf(&text, "CREATE STREAM %s (%s)", lists[i].name, lists[i].columns);
        struct bytes copy = bytes_of(arena_copy(arena, text.data, text.len), text.len);
        out_done(&text);
        const struct sql_statement *statement = sql_parse(arena, copy, &error);
        CHECK(statement);
        struct sql_relation *relation = declare(arena, statement, &error);
        CHECK(!*error.text);
        relation->kind = RELATION_LIST;
        return relation;
    }
    return NULL;
}
