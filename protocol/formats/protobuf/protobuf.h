/*
 * protobuf.h - converts messages between the binary encoding of Protocol Buffers and JSON.
 *
 * A schema is the text of a .proto file in the syntax proto2 or proto3.
 *
 * | Protobuf | JSON | SQL |
 * |---|---|---|
 * | int32, uint64, ... | integer | BIGINT |
 * | float, double | the shortest number that reads back the same; "NaN", "Infinity" | DOUBLE |
 * | bool, string | true or false, string | BOOLEAN, VARCHAR |
 * | bytes | string in base64 | BYTES |
 * | enum | its name; an unknown number as a string | VARCHAR |
 * | repeated, map, message | array, object, object | ARRAY, MAP, STRUCT |
 * | google.protobuf.Timestamp | "2026-01-31T10:00:00.123Z" | TIMESTAMP |
 * | google.protobuf.Int32Value and the other wrappers | the value or null | its type |
 * | google.protobuf.Struct, Value, ListValue | the JSON that it means | VARCHAR |
 *
 * The members have the names of the fields as they are in the schema. A field that is not set is
 * null if that differs from its default value, otherwise it has that value. Fields that the
 * schema does not have are skipped.
 *
 * When JSON is converted, a member that is null or missing is not set. Numbers may also be strings
 * and the other way round, and a time a number of milliseconds since 1970.
 *
 * A schema never changes, so several threads may use it.
 */
#ifndef PROTOCOL_FORMATS_PROTOBUF_PROTOBUF_H
#define PROTOCOL_FORMATS_PROTOBUF_PROTOBUF_H

#include "protocol/base/bytes.h"

struct protobuf_schema;
struct protobuf_message; /* belongs to its schema */

/* A file that others can import. */
struct protobuf_file {
    struct bytes name; /* as in the import statement: "shop/address.proto" */
    struct bytes text;
};

/* Read a schema. `imports` are the files that it imports, in any order; the usual files of Google
 * and Confluent are built in. Returns 0; -EINVAL with a message in `error`; -ENOMEM. */
int protobuf_schema_parse(struct bytes text, const struct protobuf_file *imports,
    size_t import_count, struct protobuf_schema **ret, char *error, size_t error_size) MUST_CHECK;
/* Accepts NULL. */
void protobuf_schema_free(struct protobuf_schema *schema);

/* Return a message by its name, with or without the package; the first one of the file for NULL.
 * Returns NULL if there is none. */
const struct protobuf_message *protobuf_message_by_name(
    const struct protobuf_schema *schema, const char *name);
/* Return a message by its path of indexes: the first is among the messages of the file, each
 * further one among the nested messages. Returns NULL if there is none. */
const struct protobuf_message *protobuf_message_by_indexes(
    const struct protobuf_schema *schema, const int32_t *indexes, size_t count);
/* Write the path of indexes of a message, at most FORMATS_DEPTH_MAX. Return their number. */
size_t protobuf_message_indexes(const struct protobuf_message *message, int32_t *indexes);

/* Append a message as JSON. Returns 0; -EBADMSG if the data does not fit the schema or exceeds a
 * limit (output.h); -ENOMEM. After an error `json` has its old length. */
int protobuf_to_json(
    const struct protobuf_message *message, struct bytes data, struct out *json) MUST_CHECK;
/* Append a message in binary. Returns 0; -EINVAL with a message in `error` that names the field;
 * -ENOMEM. After an error `data` has its old length. */
int protobuf_from_json(const struct protobuf_message *message, struct bytes json, struct out *data,
    char *error, size_t error_size) MUST_CHECK;

/* Append the fields as SQL columns: "id" BIGINT, "tags" ARRAY<VARCHAR>. A recursive type becomes a
 * VARCHAR column that holds JSON. */
void protobuf_columns(const struct protobuf_message *message, struct out *text);

#endif
