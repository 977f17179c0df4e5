/*
 * relation.h - what a name in FROM stands for: a declared stream or table, a topic, or a list (a
 * system table of the broker).
 *
 * The declared columns are followed by the pseudo columns (enum sql_pseudo), which `*` omits.
 */
#ifndef SQL_RELATION_H
#define SQL_RELATION_H

#include "processors/remote/record_decoder.h"
#include "processors/sql/language/syntax.h"

struct sql_prepared;

enum sql_relation_kind {
    RELATION_STREAM, /* each record of the topic is a row */
    RELATION_TABLE,  /* the newest record of each key is a row; a null value deletes it */
    RELATION_LIST,   /* a list of the broker, such as system.topics */
    RELATION_FILE,
};

enum sql_format {
    FORMAT_JSON,
    FORMAT_DELIMITED,
    FORMAT_RAW,
    FORMAT_AVRO,
    FORMAT_PROTOBUF,
    FORMAT_KAFKA, /* one column, as Kafka's serializers write it: numbers are big-endian */
};
/* Return the name of a format as it stands in a sentence. */
const char *sql_format_description(enum sql_format format);

enum sql_pseudo {
    PSEUDO_KEY,       /* VARCHAR */
    PSEUDO_TS,        /* TIMESTAMP */
    PSEUDO_OFFSET,    /* BIGINT */
    PSEUDO_PARTITION, /* BIGINT */
    PSEUDO_HEADERS,   /* MAP<VARCHAR, VARCHAR> */
    PSEUDO_VALUE,     /* VARCHAR */
    PSEUDO_COUNT
};

/* What to do with a misfit: a record whose values can't be read or computed as declared. */
enum sql_misfit { MISFIT_DEAD, MISFIT_DROP, MISFIT_FAIL };

struct sql_relation {
    struct bytes name;
    enum sql_relation_kind kind;
    bool declared;  /* false: it is a topic without a declaration */
    bool dialect_7; /* see SQL_DIALECT_7 */
    struct bytes topic;
    enum sql_format format;
    uint8_t delimiter; /* of FORMAT_DELIMITED */
    bool json_key;     /* the key of a record is JSON, not text */
    bool key_in_value; /* the value repeats the key columns, and they are read from it */
    bool no_key;       /* the keys of written records are null */
    bool unwrapped;    /* the value is that of the only column, not an object or record around it */
    struct bytes key_format; /* as the statement names it */
    /* If the keys are neither text nor JSON: a relation whose values are these keys, and whose
     * columns are the key columns. It has `is_key`. Otherwise NULL. */
    const struct sql_relation *key;
    bool is_key;
    struct record_schema schema;
    enum sql_misfit on_error;
    struct sql_column *columns;               /* the declared ones, then those of enum sql_pseudo */
    size_t column_count;                      /* without the pseudo columns */
    const struct sql_column_def *definitions; /* one for each declared column */
    size_t key_count;                         /* number of key columns */
    uint32_t time_column;                     /* index of the event-time column; by default _ts */
    int64_t delay_ms;                         /* how late records can be: see WATERMARK */
};

static inline uint32_t sql_pseudo_column(
    const struct sql_relation *relation, enum sql_pseudo pseudo)
{
    return (uint32_t)(relation->column_count + pseudo);
}

/* Return whether a declared column is read from the key of the records. */
static inline bool sql_column_in_key(const struct sql_relation *relation, size_t column)
{
    return relation->definitions[column].key && !relation->key_in_value;
}

/* Return whether a declared column is a part of the value of the records. */
static inline bool sql_column_in_value(const struct sql_relation *relation, size_t column)
{
    const struct sql_column_def *definition = &relation->definitions[column];
    return !sql_column_in_key(relation, column) && !definition->header.data && !definition->expr;
}

/* Return how many columns are declared as parts of the value of the records. */
static inline size_t sql_value_columns(const struct sql_relation *relation)
{
    size_t count = 0;
    for (size_t i = 0; i < relation->column_count; i++)
        count += sql_column_in_value(relation, i);
    return count;
}

/* Return the index of the first column that is a part of the value. There must be one. */
static inline size_t sql_first_value_column(const struct sql_relation *relation)
{
    size_t column = 0;
    while (!sql_column_in_value(relation, column))
        column++;
    return column;
}

/* Return "key" or "value": the part of the records that the relation's values are. */
static inline const char *sql_side_name(const struct sql_relation *relation)
{
    return relation->is_key ? "key" : "value";
}

/* The columns that a window adds, after all others. `*` contains the first two. */
enum { WINDOW_START, WINDOW_END, WINDOW_TIME, WINDOW_COLUMNS };

/* Return the number of columns, with those that `*` does not contain. */
static inline size_t sql_from_width(const struct sql_from *from)
{
    return from->column_count + (from->relation ? PSEUDO_COUNT : 0) +
           (from->window.kind ? WINDOW_COLUMNS : 0);
}

/* Make the relation that a CREATE statement declares. Returns NULL after an error. Call
 * sql_relation_done before the arena is freed: a relation also has memory outside of it. */
const struct sql_relation *sql_declare(
    struct arena *arena, const struct sql_statement *statement, struct sql_error *error);
void sql_relation_done(const struct sql_relation *relation);
/* Return a bound query that selects one column of a relation, also after an error. */
const struct sql_query *sql_select_column(struct arena *arena, const struct sql_relation *relation,
    size_t column, struct sql_prepared *prepared, struct sql_error *error);
/* Make relation->columns from its definitions, and add the pseudo columns. */
void sql_declare_columns(struct arena *arena, struct sql_relation *relation);
/* Read the schema of a relation whose format is already set. If the statement declares no value
 * columns, derive them from the schema. For FORMAT_AVRO without a schema, derive a schema from the
 * columns. See relation_schema.c. */
void sql_declare_schema(struct arena *arena, const struct sql_statement *statement,
    struct sql_relation *relation, struct sql_error *error);
/* Set the topic, the format and the schema of a relation from the properties of a statement. */
void sql_declare_format(
    struct sql_relation *relation, const struct sql_statement *statement, struct sql_error *error);
/* Check that the format can have the relation's value columns. relation_format.c */
void sql_check_format(const struct sql_relation *relation, const struct sql_statement *statement,
    struct sql_error *error);
/* Return a relation without columns that has the format of the keys. */
struct sql_relation sql_key_format(const struct sql_relation *relation,
    const struct sql_statement *statement, struct sql_error *error);
/* Set relation->key if the keys need it. */
void sql_declare_key(struct arena *arena, const struct sql_statement *statement,
    struct sql_relation *relation, struct sql_error *error);
/* Create the client for the relation's registry. relation_schema.c */
void sql_open_registry(
    struct sql_relation *relation, struct sql_place place, struct sql_error *error);
/* Return a statement that declares the fields of schema->avro or schema->type as columns of the
 * relation. A schema that is not wrapped gives one column, rowval or rowkey as in ksqlDB. Returns
 * NULL on an error. See relation_schema.c. */
const struct sql_statement *sql_schema_columns(struct arena *arena,
    const struct sql_relation *relation, const struct record_schema *schema, struct sql_place place,
    struct sql_error *error);
/* Return whether the whole of an Avro schema is the relation's only column. */
bool sql_schema_is_bare(const struct sql_relation *relation, const struct avro_schema *schema);
/* Append an Avro, Protobuf or JSON schema for the relation's value columns, depending on its
 * format. See schema_text.c. */
void sql_schema_write(struct out *out, const struct sql_relation *relation, struct sql_place place,
    struct sql_error *error);
/* Return the relation of a topic without a declaration. */
const struct sql_relation *sql_declare_topic(struct arena *arena, struct bytes topic);
/* Return the relation system.<name>, a list of the broker, or NULL. Its rows are JSON objects. */
const struct sql_relation *sql_declare_list(struct arena *arena, struct bytes name);
/* Return a property of a statement, or null. */
struct bytes sql_property(const struct sql_statement *statement, const char *key);
/* Return whether a property has one of the values in a list such as "avro, protobuf". */
bool sql_property_is(const struct sql_statement *statement, const char *key, const char *values);
/* Return whether the values that a query writes are one column, without its key columns. */
bool sql_writes_bare_value(const struct sql_statement *statement);
/* Return whether the property with this key names the topic: topic or kafka_topic. */
bool sql_names_topic(struct bytes key);
/* Append the properties of CREATE ... AS SELECT that describe the output format, such as format =
 * 'avro', schema = '...'. They go into the declaration of the query's result. */
void sql_write_format(struct out *out, const struct sql_statement *statement);
/* Check that each property of the statement is known, is valid and has an effect. */
void sql_check_properties(const struct sql_statement *statement, struct sql_error *error);

#endif
