/*
 * decimal.h - decimal numbers as Avro stores them: a whole number in two's complement, most
 * significant byte first, and a fixed scale, the count of digits after the point.
 */
#ifndef PROTOCOL_FORMATS_JSON_DECIMAL_H
#define PROTOCOL_FORMATS_JSON_DECIMAL_H

#include "protocol/formats/json/json_read.h"
#include "protocol/formats/json/json_write.h"

enum {
    DECIMAL_DIGITS_MAX = 1000, /* larger precisions are not supported */
    DECIMAL_SIZE_MAX = 420,    /* bytes; enough for DECIMAL_DIGITS_MAX digits */
};

/* Append the decimal as a JSON number with exactly `scale` digits after the point. Returns false if
 * the output is full (output.h), or if `number` has more than DECIMAL_SIZE_MAX bytes. */
bool decimal_to_json(struct output *json, struct bytes number, int scale);
/* Encode a JSON number, or a string that holds one, in as few bytes as possible. Returns -EINVAL if
 * the value is not a number. Returns -ERANGE if it has more than `precision` digits, or more than
 * `scale` digits after the point, not counting trailing zeros. */
int decimal_from_json(const struct json_value *value, int precision, int scale,
    uint8_t to[DECIMAL_SIZE_MAX], size_t *ret_len) MUST_CHECK;

#endif
