/*
 * decimal.h - decimal numbers as Avro stores them: a whole number in two's complement, most
 * significant byte first, and a fixed scale, the count of digits after the point.
 */
#ifndef PROTOCOL_FORMATS_AVRO_DECIMAL_H
#define PROTOCOL_FORMATS_AVRO_DECIMAL_H

#include "protocol/formats/json/json_read.h"
#include "protocol/formats/json/json_write.h"

enum {
    DECIMAL_DIGITS_MAX = 1000, /* larger precisions are not supported */
    DECIMAL_SIZE_MAX = 420,    /* bytes; enough for so many digits */
};

/* Append the number with exactly `scale` digits after the point. Returns false also if it has more
 * than DECIMAL_SIZE_MAX bytes. */
bool decimal_to_json(struct output *json, struct bytes number, int scale);
/* Convert a number, or a string with one, to the fewest bytes. Returns 0; -EINVAL if it is none;
 * -ERANGE if it has more than `precision` digits or, apart from zeros, more than `scale` digits
 * after the point. */
int decimal_from_json(const struct json_value *value, int precision, int scale,
    uint8_t to[DECIMAL_SIZE_MAX], size_t *ret_len) MUST_CHECK;

#endif
