/*
 * record.h - a record of a topic, and its two text forms: JSON, and a format chosen by the user.
 *
 * `consume --json` writes one object per line, and `produce --json-lines` reads it:
 *     {"topic":"t","partition":0,"offset":17,"timestamp":1767225600000,"key":"k","value":"v",
 *      "headers":[{"name":"n","value":"v"}]}
 * A key, value or header name that is not UTF-8 becomes "key_base64", "value_base64" or
 * "name_base64", and a null becomes JSON's null.
 *
 * The timestamp -1 means that the record has none. In input, every member is optional, and headers
 * may also be an object {"n":"v"}. If a key or value is not a string but another JSON value, its
 * JSON text is sent unchanged.
 */
#ifndef TOOLS_CLI_RECORD_H
#define TOOLS_CLI_RECORD_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "protocol/base/arena.h"
#include "protocol/base/bytes.h"

enum { RECORD_HEADERS_MAX = 10000 };
#define RECORD_TIME_OF_SENDING INT64_MIN

struct client_header {
    const char *name;
    struct bytes value;
};

/* All pointers are borrowed. */
struct record {
    const char *topic;       /* NULL: not given */
    int32_t partition;       /* -1: the sender chooses it */
    int64_t offset;          /* -1: none */
    int64_t timestamp_ms;    /* -1: none; RECORD_TIME_OF_SENDING: the sender sets it */
    bool appended;           /* the timestamp was set by the broker (LogAppendTime) */
    struct bytes key, value; /* `data` is NULL for a null key or value */
    const struct client_header *headers;
    size_t header_count;
};

/* Append the record as JSON, without a newline. */
void record_to_json(const struct record *record, struct out *out);
/* Parse a record from JSON; its data is stored in `arena`. Returns 0, -EINVAL with a
 * message in `error`, or -ENOMEM if the arena is full. The member
 * `timestamp_type` is ignored. */
int record_from_json(struct bytes text, struct arena *arena, struct record *ret, char *error,
    size_t error_size) MUST_CHECK;

/*
 * A format for text output, as in `consume --format`. Tokens:
 *     %t topic, %p partition, %o offset, %T timestamp in ms,
 *     %k key, %K its size, %v or %s value, %V or %S its size (-1 for null),
 *     %h headers as n=v,n=v, %% a percent sign
 *     %k{hex}, %v{hex}, %s{hex} hexadecimal, %T{utc}, %T{local} a time as in RFC 3339
 * Escapes: \n \r \t \0 \\ \xHH.
 */
struct record_format;

/* Parse a format. Returns NULL, with a message in `error`, if it is invalid. */
struct record_format *record_format_create(const char *text, char *error, size_t error_size);
void record_format_destroy(struct record_format *format);
void record_format_write(
    const struct record_format *format, const struct record *record, struct out *out);

#endif
