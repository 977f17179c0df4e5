/*
 * avro.h - converts records between Avro's binary encoding and JSON (Avro specification 1.12).
 *
 * | Avro | JSON | SQL |
 * |---|---|---|
 * | int, long | integer | BIGINT |
 * | float, double | the shortest number that reads back the same; "NaN", "Infinity" | DOUBLE |
 * | bytes, fixed | string in base64 | BYTES |
 * | string, enum, uuid | string | VARCHAR |
 * | decimal | number with all digits: 12.50 | DECIMAL(p,s), above 18 digits VARCHAR |
 * | timestamp-*, local-timestamp-*, date | "2026-01-31T10:00:00.123Z" | TIMESTAMP |
 * | time-millis, time-micros | "10:00:00.123" | VARCHAR |
 * | record, map, array | object, object, array | STRUCT, MAP, ARRAY |
 * | union | the value of its branch | of null and one type: that type |
 *
 * When JSON is converted to Avro, numbers may also be strings. A time may have more or fewer digits
 * than above, another offset than Z, or may be a number of milliseconds since 1970. A field that is
 * missing gets its default, or null if its type allows null. In a union the first branch that suits
 * the value best is chosen.
 *
 * A schema never changes, so several threads may use it.
 */
#ifndef PROTOCOL_FORMATS_AVRO_AVRO_H
#define PROTOCOL_FORMATS_AVRO_AVRO_H

#include <stdbool.h>

#include "protocol/base/bytes.h"

struct avro_schema;

/* Parse a schema. `references` are other schemas whose named types this schema uses. Each reference
 * may use the types of earlier ones. Returns 0, -ENOMEM, or -EINVAL with a message in `error`. */
int avro_schema_parse(struct bytes json, const struct bytes *references, size_t reference_count,
    struct avro_schema **ret, char *error, size_t error_size) MUST_CHECK;
/* Free a schema. Accepts NULL. */
void avro_schema_free(struct avro_schema *schema);

/* Convert the Avro record `data` to JSON and append it to `json`. Returns 0, -ENOMEM or -EBADMSG.
 * -EBADMSG means that the data does not fit the schema, has bytes left over or exceeds a limit
 * (output.h). After an error `json` has its old length. */
int avro_to_json(const struct avro_schema *schema, struct bytes data, struct out *json) MUST_CHECK;
/* Like avro_to_json, but write field i only if wanted[i] is set. NULL selects all fields. */
int avro_fields_to_json(const struct avro_schema *schema, struct bytes data, const bool *wanted,
    struct out *json) MUST_CHECK;
/* Build the `wanted` array for avro_fields_to_json by calling `wants` with each field's name.
 * Returns NULL if the schema is not a record. The caller frees the array with mem_free. */
bool *avro_wanted(const struct avro_schema *schema, bool (*wants)(void *context, struct bytes name),
    void *context);
/* Append the default values of the record's fields as members of a JSON object. Each member is
 * followed by a comma, as in `"a":1,"b":null,`. Returns 0 or -ENOMEM. */
int avro_defaults_to_json(const struct avro_schema *schema, struct out *json) MUST_CHECK;
/* Return the name of a required field for which `has` returns false, or null if there is none. */
struct bytes avro_missing(
    const struct avro_schema *schema, bool (*has)(void *context, struct bytes name), void *context);
/* Convert `json` to an Avro record and append it to `data`. Returns 0, -ENOMEM, or -EINVAL with a
 * message in `error` that names the field. After an error `data` has its old length. */
int avro_from_json(const struct avro_schema *schema, struct bytes json, struct out *data,
    char *error, size_t error_size) MUST_CHECK;

/* Append the fields as SQL columns: "id" BIGINT, "tags" ARRAY<VARCHAR>. Recursive types and unions
 * of different types become VARCHAR columns that hold JSON. Appends nothing if the schema is not a
 * record. */
void avro_columns(const struct avro_schema *schema, struct out *text);

#endif
