/* relation_format.c - the formats of the values and keys of a relation. See relation.h. */
#include "processors/sql/language/eval.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/relation.h"
#include "processors/sql/language/words.h"

static const struct {
    const char *names, *description;
} formats[] = {
    [FORMAT_JSON] = { "json, json_sr", "JSON" },
    [FORMAT_DELIMITED] = { "delimited", "delimited text" },
    [FORMAT_RAW] = { "raw", "plain values" },
    [FORMAT_AVRO] = { "avro", "Avro" },
    [FORMAT_PROTOBUF] = { "protobuf, protobuf_nosr", "Protobuf" },
    [FORMAT_KAFKA] = { "kafka", "values of Kafka's serializers" },
};

/* The names of the properties that exist both for values and for keys. */
static const struct side {
    const char *format, *delimiter, *schema, *id, *message;
} of_values = { "format", "delimiter", "schema", "schema_id", "message" },
  of_keys = { "key_format", "key_delimiter", "key_schema", "key_schema_id", "key_message" };

const char *sql_format_description(enum sql_format format)
{
    return formats[format].description;
}

static void refuse(const struct sql_statement *statement, struct sql_error *error, const char *text)
{
    sql_fail(error, statement->name_place.at, statement->name_place.end, "%s", text);
}

static int64_t read_id(
    const struct sql_statement *statement, const char *key, struct sql_error *error)
{
    struct bytes text = sql_property(statement, key);
    struct sql_value id = value_int(-1);
    if (text.data)
        (void)sql_text_read(text, sql_type_of(SQL_BIGINT), &id);
    if (id.i > UINT32_MAX)
        refuse(statement, error, "the schema_id must be a number of 32 bits");
    return id.i;
}

static uint8_t read_delimiter(
    const struct sql_statement *statement, const char *key, struct sql_error *error)
{
    struct bytes text = sql_property(statement, key);
    if (!text.data)
        return ',';
    if (word_equal(text, "tab") || bytes_equal_text(text, "\\t"))
        return '\t';
    if (word_equal(text, "space"))
        return ' ';
    if (text.len == 1 && (statement->dialect_7 || !strchr("\"\r\n", text.data[0])))
        return text.data[0];
    refuse(statement, error,
        "the delimiter must be TAB, SPACE or one ASCII character other than a quote");
    return ',';
}

/* Read the format of the values or of the keys, and the properties that belong to it. */
static void read_format(struct sql_relation *relation, const struct sql_statement *statement,
    const struct side *side, struct sql_error *error)
{
    struct record_schema *schema = &relation->schema;
    for (size_t i = 0; i < ARRAY_COUNT(formats); i++) {
        if (sql_property_is(statement, side->format, formats[i].names))
            relation->format = (enum sql_format)i;
    }
    if (relation->format == FORMAT_KAFKA && statement->dialect_7)
        relation->format = FORMAT_RAW;
    relation->delimiter = read_delimiter(statement, side->delimiter, error);
    schema->text = sql_property(statement, side->schema);
    schema->message = sql_property(statement, side->message);
    schema->id = read_id(statement, side->id, error);
    schema->reader_id = -1;
    schema->no_presence = sql_property_is(statement, side->format, "protobuf_nosr");
    if (sql_property_is(statement, side->format, "avro, protobuf, json_sr"))
        schema->url = sql_property(statement, "registry");
    schema->authorities = sql_property(statement, "registry_ca");
    bool always =
        schema->url.data || schema->id >= 0 || sql_property_is(statement, side->format, "json_sr");
    bool never = sql_property_is(statement, "framed", "false");
    if (always && never)
        refuse(statement, error,
            "framed can't be false with a registry or a schema_id: such records begin with an id");
    if (schema->no_presence && sql_property_is(statement, "framed", "true"))
        refuse(statement, error, "records of the format protobuf_nosr are never framed");
    schema->framing = never || schema->no_presence                             ? FRAMING_NEVER
                      : always || sql_property_is(statement, "framed", "true") ? FRAMING_ALWAYS
                                                                               : FRAMING_ANY;
    if (!sql_property_is(statement, side->format, "avro, protobuf, json_sr"))
        schema->framing = FRAMING_NEVER;
}

void sql_declare_format(
    struct sql_relation *relation, const struct sql_statement *statement, struct sql_error *error)
{
    relation->topic = sql_property(statement, "topic");
    if (!relation->topic.data)
        relation->topic = statement->name;
    read_format(relation, statement, &of_values, error);
    relation->schema.reader_id = read_id(statement, "reader_schema_id", error);
    relation->unwrapped = sql_property_is(statement, "wrap_single_value", "false");
    relation->key_format = sql_property(statement, "key_format");
    if (!relation->key_format.data)
        relation->key_format = bytes_text("text");
    relation->json_key = word_equal(relation->key_format, "json");
    relation->no_key = word_equal(relation->key_format, "none");
    relation->key_in_value = sql_property_is(statement, "key_in_value", "true");
    for (size_t i = 0; i < statement->column_count; i++) {
        if (statement->columns[i].key && sql_writes_bare_value(statement))
            relation->key_in_value = false;
    }
    relation->on_error = sql_property_is(statement, "on_error", "drop")   ? MISFIT_DROP
                         : sql_property_is(statement, "on_error", "fail") ? MISFIT_FAIL
                                                                          : MISFIT_DEAD;
}

/* Check that FORMAT_KAFKA has one column, of a type for which Kafka has a serializer. */
static void check_kafka(const struct sql_relation *relation, const struct sql_statement *statement,
    struct sql_error *error)
{
    if (sql_value_columns(relation) != 1) {
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "the format kafka has one column for the %s; %zu are declared",
            relation->is_key ? "key" : "value", sql_value_columns(relation));
        return;
    }
    const struct sql_column_def *column = &relation->definitions[sql_first_value_column(relation)];
    uint8_t kind = column->type.kind;
    if (kind != SQL_BIGINT && kind != SQL_DOUBLE && kind != SQL_VARCHAR && kind != SQL_BYTES)
        sql_fail(error, column->place.at, column->place.end,
            "the format kafka has only INT, BIGINT, FLOAT, DOUBLE, VARCHAR and BYTES, so it can't "
            "have the column %.*s",
            (int)column->name.len, (const char *)column->name.data);
}

void sql_check_format(const struct sql_relation *relation, const struct sql_statement *statement,
    struct sql_error *error)
{
    size_t count = sql_value_columns(relation);
    bool wraps = relation->format == FORMAT_JSON || relation->format == FORMAT_AVRO ||
                 relation->format == FORMAT_PROTOBUF;
    if (relation->format == FORMAT_RAW && count > 1)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "the format raw has only one column for the value; %zu are declared", count);
    if (relation->format == FORMAT_KAFKA)
        check_kafka(relation, statement, error);
    if (!sql_property(statement, "wrap_single_value").data)
        return;
    if (count != 1)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "wrap_single_value is for values with one column; this one has %zu", count);
    if (relation->unwrapped ? relation->format == FORMAT_PROTOBUF : !wraps)
        sql_fail(error, statement->name_place.at, statement->name_place.end,
            "with %s, wrap_single_value can only be %s", sql_format_description(relation->format),
            wraps ? "true" : "false");
}

/* ---- keys ------------------------------------------------------------------------------------ */

struct sql_relation sql_key_format(const struct sql_relation *relation,
    const struct sql_statement *statement, struct sql_error *error)
{
    struct sql_relation key = {
        .name = relation->name, .topic = relation->topic, .declared = true, .is_key = true
    };
    if (sql_property(statement, "key_format").data) {
        read_format(&key, statement, &of_keys, error);
        return key;
    }
    key.format = relation->format;
    key.schema = (struct record_schema){ .url = relation->schema.url,
        .authorities = relation->schema.authorities,
        .framing = FRAMING_ALWAYS,
        .id = -1,
        .reader_id = -1,
        .optional = true };
    return key;
}

/* Return whether the keys can be other than text or JSON. `first` is the type of their first
 * column. */
static bool has_own_format(
    const struct sql_relation *relation, const struct sql_statement *statement, uint8_t first)
{
    bool single = relation->key_count == 1;
    if (relation->dialect_7 || !relation->key_count || relation->json_key)
        return false;
    if (single && first == SQL_BYTES && word_equal(relation->key_format, "text"))
        return !relation->key_in_value;
    if (!sql_property(statement, "key_format").data) /* in ksqlDB, FORMAT is that of the keys too */
        return relation->schema.url.data && !relation->key_in_value;
    return !word_equal(relation->key_format, "text") &&
           !(single && first == SQL_VARCHAR && word_equal(relation->key_format, "kafka"));
}

void sql_declare_key(struct arena *arena, const struct sql_statement *statement,
    struct sql_relation *relation, struct sql_error *error)
{
    struct sql_column_def *columns = sql_new(arena, (relation->key_count + 1) * sizeof(*columns));
    size_t count = 0;
    for (size_t i = 0; i < relation->column_count; i++) {
        if (!relation->definitions[i].key)
            continue;
        columns[count] = relation->definitions[i];
        columns[count].key = false;
        columns[count++].header = bytes_of(NULL, 0);
    }
    if (relation->no_key && (count || relation->kind == RELATION_TABLE))
        refuse(statement, error, "with the key_format none, there can be no key columns");
    if (*error->text || !has_own_format(relation, statement, columns[0].type.kind))
        return;
    struct sql_relation *key = sql_new(arena, sizeof(*key));
    if (count == 1 && columns[0].type.kind == SQL_BYTES && word_equal(relation->key_format, "text"))
        *key = (struct sql_relation){ .is_key = true, .format = FORMAT_RAW };
    else
        *key = sql_key_format(relation, statement, error);
    relation->key = key;
    key->definitions = columns;
    key->column_count = count;
    key->unwrapped = count == 1 && (key->format == FORMAT_JSON || key->format == FORMAT_AVRO);
    if (key->format == FORMAT_KAFKA)
        check_kafka(key, statement, error);
    if (!*error->text)
        sql_declare_schema(arena, statement, key, error);
    sql_declare_columns(arena, key);
}
