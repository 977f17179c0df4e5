/*
 * avro.h - decodes and encodes records in Avro's binary encoding (Avro specification 1.12).
 *
 * | Avro | JSON | SQL |
 * |---|---|---|
 * | int, long | integer | BIGINT |
 * | float, double | the shortest number that reads back the same; "NaN", "Infinity" | DOUBLE |
 * | bytes, fixed | string in base64 | BYTES |
 * | string, enum, uuid | string | VARCHAR |
 * | decimal | number with all digits: 12.50 | DECIMAL(p,s) |
 * | timestamp-*, local-timestamp-*; date | "2026-01-31T10:00:00.123Z" | TIMESTAMP; DATE |
 * | time-millis; time-micros | "10:00:00.123" | TIME; VARCHAR |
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

#include "protocol/formats/datum.h"

struct avro_schema;
struct marked_json;

/* Parse a schema. `references` are other schemas whose named types this schema uses. Each reference
 * may use the types of earlier ones. Returns 0, -ENOMEM, or -EINVAL with a message in `error`. */
int avro_schema_parse(struct bytes json, const struct bytes *references, size_t reference_count,
    struct avro_schema **ret, char *error, size_t error_size) MUST_CHECK;
/* Free a schema. Accepts NULL. */
void avro_schema_free(struct avro_schema *schema);

/* Decode a record that was written with the schema `writer`. Returns 0, -ENOMEM, or -EBADMSG if the
 * data does not fit the schema, has bytes left over or exceeds a limit.
 *
 * `as` is the reader's schema, or NULL. Its names, aliases, defaults and promotions apply as in
 * "Schema Resolution" of the specification. Where that signals an error, the caller decides: a
 * value without a matching type or symbol stays as it was written, and a missing field without a
 * default is null if its type allows it, otherwise DATUM_MISSING. */
int avro_read(const struct avro_schema *writer, const struct avro_schema *as, struct bytes data,
    struct datums *ret) MUST_CHECK;
/* Return whether the schema is a record, or a union of null and a record. */
bool avro_is_record(const struct avro_schema *schema);
/* Return the name of a required field for which `has` returns false, or null if there is none. */
struct bytes avro_missing(
    const struct avro_schema *schema, bool (*has)(void *context, struct bytes name), void *context);
/* Convert `json` to an Avro record and append it to `data`. Returns 0, -ENOMEM, or -EINVAL with a
 * message in `error` that names the field. After an error `data` has its old length. */
int avro_from_json(const struct avro_schema *schema, struct bytes json, struct out *data,
    char *error, size_t error_size) MUST_CHECK;
/* Like avro_from_json, but a number for a date or a timestamp is in the unit of its type, and
 * UUIDs and times of day must be valid. */
int avro_from_json_in_units(const struct avro_schema *schema, struct bytes json, struct out *data,
    char *error, size_t error_size) MUST_CHECK;
/* Like avro_from_json_in_units. Marks choose the branch of a union, and a marked time is also
 * accepted, as milliseconds, for an integer or a time of day. */
int avro_from_marked_json(const struct avro_schema *schema, const struct marked_json *json,
    struct out *data, char *error, size_t error_size) MUST_CHECK;

/* Append the fields as SQL columns: "id" BIGINT, "tags" ARRAY<VARCHAR>. Recursive types and unions
 * of different types become VARCHAR columns that hold JSON. Appends nothing if the schema is not a
 * record. With `narrow`, a date is a TIMESTAMP, and times and decimals of more than 18 digits are
 * VARCHAR. */
void avro_columns(const struct avro_schema *schema, bool narrow, struct out *text);
/* Append the SQL type of the whole schema. */
void avro_column_type(const struct avro_schema *schema, struct out *text);

#endif
