/*
 * encode.h - writes rows as the values of a stream's or a table's records, in its format.
 *
 * | format | value |
 * |---|---|
 * | json | an object with all columns |
 * | delimited | a cell for each column: NULL is empty, and "" the empty text |
 * | raw | the text of the only column; NULL is a null value |
 * | kafka | the only column as Kafka's serializers write it; NULL is a null value |
 * | avro, protobuf | a record of the schema, with its id if there is a registry or a schema_id |
 */
#ifndef SQL_ENCODE_H
#define SQL_ENCODE_H

#include "processors/sql/language/relation.h"

struct sql_encoder;

struct sql_row {
    const struct sql_column *columns;
    const struct sql_value *values;
    size_t count;
};

/* Create an encoder for rows with `columns`. They are matched with the relation's columns by name.
 * A column is left out if the relation lacks it or reads it from the key. If `relation` is NULL,
 * rows are written as JSON. `relation` and `columns` must outlive the encoder. */
struct sql_encoder *sql_encoder_create(
    const struct sql_relation *relation, const struct sql_column *columns, size_t count);
/* Find the schema of the records; call this before the first row. With a registry this can block,
 * and returns the errors of sql_written_schema. */
int sql_encoder_open(struct sql_encoder *encoder, char *error, size_t error_size) MUST_CHECK;
/* Free the encoder, which may be NULL. */
void sql_encoder_destroy(struct sql_encoder *encoder);
/* Append a row as the value of a record. Returns 0 on success, and 1 if the value is null. Errors
 * are -ENOMEM, and -EINVAL with a message in `error` if the row does not fit the schema. */
int sql_encode(struct sql_encoder *encoder, const struct sql_value *values, struct out *out,
    char *error, size_t error_size) MUST_CHECK;
/* Append the key that a row with these key columns has in the records of `relation`, which may be
 * NULL: see sql_write_key. Returns like sql_encode. It does not block after sql_encoder_open or
 * sql_check_lookups. */
int sql_encode_key(const struct sql_relation *relation, struct sql_row key, struct out *out,
    char *error, size_t error_size) MUST_CHECK;
/* Return whether the relation's keys are neither text nor JSON. Call it after sql_encoder_open. */
bool sql_encodes_keys(const struct sql_relation *relation);
/* Check that rows with `columns` can be written. Returns false after an error, at `place`. */
bool sql_encoder_check(const struct sql_relation *relation, const struct sql_column *columns,
    size_t count, struct sql_place place, struct sql_error *error);

#endif
