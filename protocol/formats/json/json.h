/*
 * json.h - scans JSON texts (RFC 8259) in place. Includes the writer, json_write.h.
 *
 * The scanner checks all of a text, also the parts that the caller skips. It does not check that
 * strings are UTF-8: the caller must check the strings that it uses.
 */
#ifndef PROTOCOL_FORMATS_JSON_JSON_H
#define PROTOCOL_FORMATS_JSON_JSON_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/formats/json/json_write.h"

enum {
    JSON_DEPTH_MAX = 256,      /* default limit; schemas need four levels per level of data */
    JSON_DEPTH_CEILING = 2048, /* the highest limit that a caller can ask for, as in jansson */
};

/* The content of a JSON string, without its quotes and with escapes not yet decoded. */
struct json_string {
    struct bytes raw;
    bool escaped; /* `raw` contains backslash escapes */
    bool ascii;
};

/* Read a string. `at` points just after its opening quote. Returns the position after the closing
 * quote, or NULL if the string is malformed. */
const char *json_read_string(const char *at, const char *end, struct json_string *ret);
/* Skip the JSON value that starts exactly at `at`. Returns its end, or NULL if it is malformed. */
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

/* The token callback and the error details for json_scan. */
struct json_scan {
    /* Called for each bracket, member name and scalar, with its text as in the input. `escaped` is
     * true for a string with escapes. Returning false ends the scan with an error. May be NULL. */
    bool (*token)(struct json_scan *scan, struct bytes text, bool escaped);
    const char *error, *error_at; /* what is wrong, and where in the text */
};
/* Like json_value, but allow at most `depth_max` levels of nesting, and report to `scan`. */
struct bytes json_scan(struct bytes text, size_t depth_max, struct json_scan *scan);

/* Visits the members of an object or the elements of an array. */
struct json_iter {
    const char *at, *end;
    size_t depth_max;             /* nesting limit for each value; may be changed after json_open */
    bool object, started, failed; /* failed: the text is malformed */
};
/* Start to iterate over the JSON value `text`. Returns false if it is not an object or array. */
bool json_open(struct json_iter *iter, struct bytes text);
/* Find the next member or element. `ret_name` gets the name of a member. Returns false at the end
 * and if the text is malformed. */
bool json_next(struct json_iter *iter, struct json_string *ret_name, struct bytes *ret_value);
/* Return whether the string equals `name` after its escapes are decoded. */
bool json_string_is(const struct json_string *string, struct bytes name);
/* Copy a string without its escapes to `to`, which has room for raw.len bytes. Returns the length.
 * A surrogate without a partner becomes U+FFFD. */
size_t json_unescape(struct bytes raw, char *to);

#endif
