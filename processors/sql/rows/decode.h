/*
 * decode.h - converts the values of records in Avro and Protobuf to JSON objects.
 *
 * Without a registry, all records have the relation's schema. With a registry, each record begins
 * with the id of its schema. The relation's schema, if any, then supplies defaults for missing
 * fields. The first record with each id blocks on the registry, so don't call sql_decode on the
 * loop's thread.
 */
#ifndef SQL_DECODE_H
#define SQL_DECODE_H

#include "processors/sql/language/relation.h"

/* Return which schema fields are needed for the columns marked in `used`. NULL means all fields.
 * The caller frees the result with mem_free. */
bool *sql_decoded_fields(const struct sql_relation *relation, const bool *used);
/* Decode an Avro or Protobuf value, and append it as a JSON object. Returns -EBADMSG if the value
 * does not fit the schema. Any other error means that no record can be read now, such as -EIO if
 * the registry does not answer. Except for -ENOMEM, `error` gets a message. */
int sql_decode(const struct sql_relation *relation, struct bytes value, const bool *fields,
    struct out *json, char *error, size_t error_size) MUST_CHECK;

#endif
