/*
 * json_read.h - reads a JSON text (RFC 8259) into an array of its values.
 *
 * The values stand in the order of the text. The contents of an array or an object follow it; in an
 * object each member is a string, its name, and then its value:
 *
 *     {"a":[1,2],"b":null}    ->    object "a" array 1 2 "b" null
 *
 * Numbers keep their digits, so that none is lost.
 */
#ifndef PROTOCOL_FORMATS_JSON_JSON_READ_H
#define PROTOCOL_FORMATS_JSON_JSON_READ_H

#include <stdbool.h>

#include "protocol/base/bytes.h"

enum json_kind {
    JSON_IS_NULL,
    JSON_IS_FALSE,
    JSON_IS_TRUE,
    JSON_IS_NUMBER,
    JSON_IS_STRING,
    JSON_IS_ARRAY,
    JSON_IS_OBJECT,
};

enum { JSON_VALUES_MAX = 4 << 20 }; /* maximum number of values in one text */

struct json_value {
    enum json_kind kind;
    uint32_t size;     /* number of array entries for this value and all its contents */
    struct bytes text; /* a string's unescaped content; otherwise the source text */
};

struct json_values {
    struct json_value *values; /* the first one is the value of the whole text */
    size_t count, capacity;
    uint8_t *strings; /* unescaped copies of the strings with escapes */
};

/* Parse a JSON text. The values point into `text`. Free them with json_values_done. Returns 0,
 * -ENOMEM, or -EBADMSG if the text is not valid JSON, is not UTF-8 or exceeds a limit. */
int json_values_read(struct bytes text, struct json_values *ret) MUST_CHECK;
/* Like json_values_read, but reuse the memory of `values`, which is zero at first. Call
 * json_values_done also after an error. */
int json_values_read_again(struct bytes text, struct json_values *values) MUST_CHECK;
void json_values_done(struct json_values *values);

/* Return the value that follows this one and its contents, or the end of their container. */
static inline const struct json_value *json_after(const struct json_value *value)
{
    return value + value->size;
}
/* json_each_item loops over the items of an array. json_each_member loops over the member names of
 * an object; the value of each member is at name + 1. */
#define json_each_item(item, array)                                                                \
    for (const struct json_value *item = (array) + 1; item < json_after(array);                    \
         item = json_after(item))
#define json_each_member(name, object)                                                             \
    for (const struct json_value *name = (object) + 1; name < json_after(object);                  \
         name = json_after(name + 1))

/* Return the value of a member, or NULL if there is none. `object` may be NULL or no object. */
const struct json_value *json_member(const struct json_value *object, const char *name);
/* Like json_member, but start the search at *from, and move *from past the member that is found. So
 * lookups in the order of the text succeed at once. Initialize *from to object + 1. */
const struct json_value *json_member_from(
    const struct json_value *object, struct bytes name, const struct json_value **from);
/* Return the text of a string member. Returns null if the member is missing or is no string. */
struct bytes json_member_text(const struct json_value *object, const char *name);
/* Return the value of a member that is an integer from 0 to 2^31 - 1, or `otherwise`. */
int64_t json_member_count(const struct json_value *object, const char *name, int64_t otherwise);

/* Convert a JSON number, or a string that contains one. Returns -EINVAL for any other value, and
 * -ERANGE if the number is too large. The integer functions also return -ERANGE for a fraction.
 * json_to_double and json_to_float also accept the strings "NaN", "Infinity" and "-Infinity". */
int json_to_int(const struct json_value *value, int64_t *ret) MUST_CHECK;
int json_to_uint(const struct json_value *value, uint64_t *ret) MUST_CHECK;
int json_to_double(const struct json_value *value, double *ret) MUST_CHECK;
int json_to_float(const struct json_value *value, float *ret) MUST_CHECK;

/* A decimal number: the digits of `digits` without its point, times 10^exponent. */
struct json_number {
    bool negative;
    struct bytes digits; /* may contain one point */
    int64_t exponent;    /* applies to the digits without the point */
};
/* Split the text of a number into sign, digits and exponent. Returns false if it is no number. */
bool json_number_split(struct bytes text, struct json_number *ret);

#endif
