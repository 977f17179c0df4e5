/*
 * json.h - reads JSON texts in place, and writes strings and numbers.
 *
 * Every text is checked completely, also the parts that nothing needs (RFC 8259, with at most
 * JSON_DEPTH_MAX levels). Only the UTF-8 of strings is checked later, when a string is used.
 */
#ifndef PROTOCOL_FORMATS_JSON_JSON_H
#define PROTOCOL_FORMATS_JSON_JSON_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"

enum {
    JSON_DEPTH_MAX = 256, /* a schema needs four levels for each level of the data */
    JSON_ESCAPE_SIZE_MAX = 6,
};

/* A string between its quotes. */
struct json_string {
    struct bytes raw;
    bool escaped; /* it has escapes */
    bool ascii;
};

/* Read the string that begins after the quote at `at`. Returns the position after the closing
 * quote, or NULL if it is malformed. */
const char *json_read_string(const char *at, const char *end, struct json_string *ret);
/* Skip a value of any kind, without space around it. Returns its end, or NULL. */
const char *json_skip(const char *at, const char *end);
static inline const char *json_space(const char *at, const char *end)
{
    while (at < end && (uint8_t)*at <= ' ' &&
           (*at == ' ' || *at == '\n' || *at == '\t' || *at == '\r'))
        at++;
    return at;
}
/* Return the value without the space around it; null if the text is not one JSON value. */
struct bytes json_value(struct bytes text);

/* Visits the members of an object or the elements of an array. */
struct json_iter {
    const char *at, *end;
    bool object, started, failed; /* failed: the text is malformed */
};
/* Begin with the value `text`. Returns false if it is neither an object nor an array. */
bool json_open(struct json_iter *iter, struct bytes text);
/* Find the next one. `ret_name` gets the name of a member. Returns false at the end and if the text
 * is malformed. */
bool json_next(struct json_iter *iter, struct json_string *ret_name, struct bytes *ret_value);
/* Return whether the string is `name`. */
bool json_string_is(const struct json_string *string, struct bytes name);
/* Copy a string without its escapes to `to`, which has room for raw.len bytes. Returns the length.
 * A surrogate without a partner becomes U+FFFD. */
size_t json_unescape(struct bytes raw, char *to);

/* Return how many of the first bytes of a string need no escape. */
size_t json_plain_len(struct bytes text);
/* Write the escape of a character that needs one. Return its length. */
size_t json_escape(uint8_t c, uint8_t to[JSON_ESCAPE_SIZE_MAX]);

/* Append a string with quotes and escapes. */
void json_write_string(struct out *out, struct bytes text);
void json_write_int(struct out *out, int64_t value);
/* Append the shortest number that reads back as the same. NaN and infinities become null. */
void json_write_double(struct out *out, double value);
/* Append a value without the space between its parts. It must be valid. */
void json_write_compact(struct out *out, struct bytes value);

#endif
