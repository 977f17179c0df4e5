/*
 * record_error.h - says why a JSON text does not fit a schema, and which field is wrong.
 *
 *     the field 'address.city' must be a string, not 5
 */
#ifndef PROTOCOL_FORMATS_JSON_RECORD_ERROR_H
#define PROTOCOL_FORMATS_JSON_RECORD_ERROR_H

#include "protocol/formats/json/json_read.h"

/* The path of the field that is being converted. `parent` is the field that contains it. */
struct record_path {
    const struct record_path *parent;
    struct bytes name;
};

struct record_error {
    char *text;
    size_t size;
    const struct record_path *path; /* NULL outside of all fields */
};

/* Write "the field 'PATH' PROBLEM". Returns -EINVAL. */
int record_error_set(struct record_error *error, const char *problem);
/* Write "the field 'PATH' must be EXPECTED, not VALUE". Returns -EINVAL. */
int record_error_expected(
    struct record_error *error, const char *expected, const struct json_value *value);
/* Write "the field 'PATH.NAME' is not in the schema". Returns -EINVAL. */
int record_error_unknown(struct record_error *error, struct bytes name);

#endif
