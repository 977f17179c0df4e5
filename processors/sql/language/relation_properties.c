/* relation_properties.c - the properties in WITH (...): their names and values. See relation.h. */
#include <stdio.h>

#include "processors/sql/language/eval.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/relation.h"
#include "processors/sql/language/words.h"
#include "protocol/text/nearest.h"

/* What a statement can have that gives a property its effect. */
enum trait {
    HAS_ANYTHING,
    HAS_QUERY,
    HAS_NO_QUERY,
    HAS_TIMESTAMP,
    HAS_REGISTRY,
    HAS_ANY_IDS,
    HAS_CELLS,
    HAS_SCHEMA,
    HAS_MESSAGE,
    HAS_IDS,
    HAS_READER,
    HAS_KEY_CELLS,
    HAS_KEY_SCHEMA,
    HAS_KEY_MESSAGE,
    HAS_KEY_IDS,
};

static const char *const trait_names[] = {
    [HAS_QUERY] = "CREATE ... AS SELECT",
    [HAS_NO_QUERY] = "declarations without a query",
    [HAS_TIMESTAMP] = "statements with the property timestamp",
    [HAS_REGISTRY] = "statements with the property registry",
    [HAS_ANY_IDS] = "the formats avro, protobuf and json_sr",
    [HAS_CELLS] = "the format delimited",
    [HAS_SCHEMA] = "the formats avro and protobuf",
    [HAS_MESSAGE] = "the format protobuf",
    [HAS_IDS] = "the formats avro, protobuf and json_sr",
    [HAS_READER] = "declarations of avro or protobuf with a registry and without a schema",
    [HAS_KEY_CELLS] = "the key_format delimited",
    [HAS_KEY_SCHEMA] = "the key formats avro and protobuf",
    [HAS_KEY_MESSAGE] = "the key_format protobuf",
    [HAS_KEY_IDS] = "the key formats avro, protobuf and json_sr",
};

/* The properties, the names that ksqlDB has for them, and the allowed values. */
static const struct {
    const char *key, *other;
    const char *values; /* separated by ", "; NULL: any text */
    char kind;          /* i: a number; t: an interval; otherwise 0 */
    bool of_records;    /* the declaration of a query's result has it too */
    enum trait needs;
} properties[] = {
    { "topic", "kafka_topic" },
    { "format", "value_format",
        "json, delimited, raw, avro, protobuf, kafka, json_sr, protobuf_nosr" },
    { "key_format", NULL,
        "text, kafka, json, delimited, avro, protobuf, json_sr, protobuf_nosr, none", 0, true },
    { "schema", NULL, NULL, 0, true, HAS_SCHEMA },
    { "schema_id", "value_schema_id", NULL, 'i', true, HAS_IDS },
    { "message", NULL, NULL, 0, true, HAS_MESSAGE },
    { "registry", "schema_registry", NULL, 0, true, HAS_ANY_IDS },
    { "framed", NULL, "true, false", 0, true, HAS_SCHEMA },
    { "delimiter", "value_delimiter", NULL, 0, true, HAS_CELLS },
    { "registry_ca", NULL, NULL, 0, true, HAS_REGISTRY },
    { "reader_schema_id", NULL, NULL, 'i', false, HAS_READER },
    { "wrap_single_value", NULL, "true, false", 0, true },
    { "key_schema", NULL, NULL, 0, true, HAS_KEY_SCHEMA },
    { "key_schema_id", NULL, NULL, 'i', true, HAS_KEY_IDS },
    { "key_message", NULL, NULL, 0, true, HAS_KEY_MESSAGE },
    { "key_delimiter", NULL, NULL, 0, true, HAS_KEY_CELLS },
    { "key_in_value", NULL, "true, false", 0, false, HAS_NO_QUERY },
    { "partitions", NULL, NULL, 'i' },
    { "replicas", NULL, NULL, 'i' },
    { "retention", "retention_ms", NULL, 't' },
    { "on_error", NULL, "dead, drop, fail" },
    { "timestamp", NULL, NULL, 0, true },
    { "timestamp_format", NULL, NULL, 0, true, HAS_TIMESTAMP },
    { "grace", NULL, NULL, 't', false, HAS_QUERY },
    { "start", NULL, "earliest, latest", 0, false, HAS_QUERY },
    { "idle", NULL, NULL, 't', false, HAS_QUERY },
    { "memory", NULL, NULL, 0, false, HAS_QUERY },
    { "tasks", NULL, NULL, 'i', false, HAS_QUERY },
};

/* Return the index of the property with this name, or the number of properties. */
static size_t find_property(struct bytes name)
{
    size_t i = 0;
    while (i < ARRAY_COUNT(properties) && !word_equal(name, properties[i].key) &&
           !(properties[i].other && word_equal(name, properties[i].other)))
        i++;
    return i;
}

static const struct sql_property *find_given(const struct sql_statement *statement, size_t known)
{
    for (size_t i = 0; i < statement->property_count; i++) {
        if (find_property(statement->properties[i].key) == known)
            return &statement->properties[i];
    }
    return NULL;
}

struct bytes sql_property(const struct sql_statement *statement, const char *key)
{
    size_t known = find_property(bytes_text(key));
    CHECK(known < ARRAY_COUNT(properties));
    const struct sql_property *property = find_given(statement, known);
    return property ? property->value : bytes_of(NULL, 0);
}

/* Return whether a list such as "json, avro" has a word. */
static bool is_among(struct bytes word, const char *list)
{
    for (size_t len; *list; list += len + strspn(list + len, ", ")) {
        len = strcspn(list, ",");
        if (word.data && word_same(word, bytes_of(list, len)))
            return true;
    }
    return false;
}

bool sql_property_is(const struct sql_statement *statement, const char *key, const char *values)
{
    return is_among(sql_property(statement, key), values);
}

bool sql_names_topic(struct bytes key)
{
    return word_equal(key, "topic") || word_equal(key, "kafka_topic");
}

static bool has_trait(const struct sql_statement *statement, enum trait trait)
{
    static const char *const formats[] = { "delimited", "avro, protobuf, protobuf_nosr",
        "protobuf, protobuf_nosr", "avro, protobuf, json_sr" };
    switch (trait) {
    case HAS_ANYTHING: break;
    case HAS_QUERY: return statement->query;
    case HAS_NO_QUERY: return !statement->query;
    case HAS_TIMESTAMP: return sql_property(statement, "timestamp").data;
    case HAS_REGISTRY: return sql_property(statement, "registry").data;
    case HAS_ANY_IDS: return has_trait(statement, HAS_IDS) || has_trait(statement, HAS_KEY_IDS);
    case HAS_READER:
        return !statement->query && has_trait(statement, HAS_REGISTRY) &&
               sql_property_is(statement, "format", "avro, protobuf") &&
               !sql_property(statement, "schema").data;
    case HAS_CELLS:
    case HAS_SCHEMA:
    case HAS_MESSAGE:
    case HAS_IDS: return sql_property_is(statement, "format", formats[trait - HAS_CELLS]);
    case HAS_KEY_CELLS:
    case HAS_KEY_SCHEMA:
    case HAS_KEY_MESSAGE:
    case HAS_KEY_IDS:
        return sql_property_is(statement, "key_format", formats[trait - HAS_KEY_CELLS]);
    }
    return true;
}

static bool valid_value(size_t known, struct bytes value)
{
    struct sql_value number;
    int64_t ignored;
    if (properties[known].kind == 'i')
        return sql_text_read(value, sql_type_of(SQL_BIGINT), &number) && number.i > 0;
    if (properties[known].kind == 't')
        return sql_interval_text(value, &ignored);
    return !properties[known].values || is_among(value, properties[known].values);
}

static void refuse_name(const struct sql_property *property, struct sql_error *error)
{
    char name[NEAREST_NAME_MAX + 1];
    struct nearest nearest;
    (void)snprintf(
        name, sizeof(name), "%.*s", (int)property->key.len, (const char *)property->key.data);
    nearest_init(&nearest, name);
    for (size_t i = 0; i < ARRAY_COUNT(properties); i++)
        nearest_offer(&nearest, properties[i].key);
    sql_fail(error, property->place.at, property->place.end, "there is no property %s%s%s%s", name,
        nearest.best ? "; did you mean " : "", nearest.best ? nearest.best : "",
        nearest.best ? "?" : "");
}

void sql_check_properties(const struct sql_statement *statement, struct sql_error *error)
{
    for (size_t i = 0; i < statement->property_count; i++) {
        const struct sql_property *property = &statement->properties[i];
        struct sql_place place = property->place;
        size_t known = find_property(property->key);
        if (known == ARRAY_COUNT(properties))
            refuse_name(property, error);
        else if (!valid_value(known, property->value))
            sql_fail(error, place.at, place.end, "%s must be %s", properties[known].key,
                properties[known].kind == 'i'   ? "a number from 1 on"
                : properties[known].kind == 't' ? "a time such as '5 seconds'"
                                                : properties[known].values);
        else if (!statement->dialect_7 && find_given(statement, known) != property)
            sql_fail(error, place.at, place.end, "%s is given twice", properties[known].key);
    }
    for (size_t i = 0; i < ARRAY_COUNT(properties) && !statement->dialect_7; i++) {
        const struct sql_property *property = find_given(statement, i);
        if (property && !has_trait(statement, properties[i].needs))
            sql_fail(error, property->place.at, property->place.end,
                "%s has no effect here: it is for %s", properties[i].key,
                trait_names[properties[i].needs]);
    }
}

void sql_write_format(struct out *out, const struct sql_statement *statement)
{
    struct bytes format = sql_property(statement, "format");
    out_text(out, "format = ");
    sql_literal_write(out, format.data ? format : bytes_text("json"));
    for (size_t i = 0; i < ARRAY_COUNT(properties); i++) {
        const struct sql_property *property = find_given(statement, i);
        if (!property || !properties[i].of_records ||
            (statement->dialect_7 && word_equal(property->key, "timestamp")))
            continue;
        out_printf(out, ", %s = ", properties[i].key);
        sql_literal_write(out, property->value);
    }
}

bool sql_writes_bare_value(const struct sql_statement *statement)
{
    return !statement->dialect_7 && (sql_property_is(statement, "format", "kafka") ||
                                        sql_property_is(statement, "wrap_single_value", "false"));
}
