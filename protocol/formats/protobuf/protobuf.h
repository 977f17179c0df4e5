/*
 * protobuf.h - decodes and encodes messages in the binary encoding of Protocol Buffers.
 *
 * A schema is the text of a .proto file in the syntax proto2 or proto3, or of edition 2023.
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
 * The members have the names of the fields as they are in the schema. A field that is not set
 * becomes its default value, or null if the schema distinguishes "not set" from the default. Fields
 * that the schema does not have are skipped.
 *
 * When JSON is converted, a member that is null or missing is not set. Numbers may also be strings
 * and the other way round, and a time a number of milliseconds since 1970.
 *
 * A schema never changes, so several threads may use it.
 */
#ifndef PROTOCOL_FORMATS_PROTOBUF_PROTOBUF_H
#define PROTOCOL_FORMATS_PROTOBUF_PROTOBUF_H

#include "protocol/formats/datum.h"

struct marked_json;
struct protobuf_schema;
struct protobuf_message; /* belongs to its schema */

/* A .proto file that a schema can import. */
struct protobuf_file {
    struct bytes name; /* as in the import statement: "shop/address.proto" */
    struct bytes text;
};

/*
 * Parse a schema. `imports` are the files that the schema imports, in any order. The common files
 * of Google and Confluent are built in. Returns 0, -ENOMEM, or -EINVAL with a message in `error`.
 */
int protobuf_schema_parse(struct bytes text, const struct protobuf_file *imports,
    size_t import_count, struct protobuf_schema **ret, char *error, size_t error_size) MUST_CHECK;
/* Free a schema. Accepts NULL. */
void protobuf_schema_free(struct protobuf_schema *schema);

/* Return the message type with this name, or NULL if there is none. The name may include the
 * package. If `name` is NULL, return the first message type of the file. */
const struct protobuf_message *protobuf_message_by_name(
    const struct protobuf_schema *schema, const char *name);
/*
 * Return the message type at a path of indexes, or NULL if there is none. The first index selects a
 * top-level message of the file. Each further index selects a message nested in the previous one.
 * Some serializers also count the entry types of maps; this is tried if there is no such message.
 */
const struct protobuf_message *protobuf_message_by_indexes(
    const struct protobuf_schema *schema, const int32_t *indexes, size_t count);
/* Store the message's path for protobuf_message_by_indexes in `indexes`, and return its length. The
 * path has at most FORMATS_DEPTH_MAX elements. */
size_t protobuf_message_indexes(const struct protobuf_message *message, int32_t *indexes);

/* Return the name of a message type, with its package and outer messages. */
struct bytes protobuf_message_name(const struct protobuf_message *message);

/* Decode a message. `as` is another version of its type, or NULL. It selects and names the fields,
 * which correspond by their numbers. Returns 0, -ENOMEM, or -EBADMSG if the data does not fit the
 * schema or exceeds a limit. */
int protobuf_read(const struct protobuf_message *message, const struct protobuf_message *as,
    struct bytes data, struct datums *ret) MUST_CHECK;
/* Convert `json` to a binary message and append it to `data`. Returns 0, -ENOMEM, or -EINVAL with a
 * text in `error` that names the field. After an error `data` has its old length. */
int protobuf_from_json(const struct protobuf_message *message, struct bytes json, struct out *data,
    char *error, size_t error_size) MUST_CHECK;
/* Like protobuf_from_json. A marked time is also accepted, as milliseconds, for an integer. */
int protobuf_from_marked_json(const struct protobuf_message *message,
    const struct marked_json *json, struct out *data, char *error, size_t error_size) MUST_CHECK;

/* Append the fields as SQL columns: "id" BIGINT, "tags" ARRAY<VARCHAR>. A recursive type becomes a
 * VARCHAR column that holds JSON. */
void protobuf_columns(const struct protobuf_message *message, struct out *text);

#endif
