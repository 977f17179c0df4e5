/*
 * json_write.h - writes JSON values. The caller writes commas, colons and brackets.
 *
 * json_write_* append to a buffer without a limit. json_add_* append to a limited output
 * (output.h), for data that comes from records.
 */
#ifndef PROTOCOL_FORMATS_JSON_JSON_WRITE_H
#define PROTOCOL_FORMATS_JSON_JSON_WRITE_H

#include "protocol/formats/output.h"

/* Append a string with quotes and escapes. */
void json_write_string(struct out *out, struct bytes text);
/* Like json_write_string, but use short escapes such as \n only for the control characters that are
 * listed in `shortened`. All other control characters become \u00XX. */
void json_write_quoted(struct out *out, struct bytes text, const char *shortened);
void json_write_int(struct out *out, int64_t value);
/* Append the shortest text that parses back to `value`. NaN and infinities become null. */
void json_write_double(struct out *out, double value);
/* Append the JSON text `value` without white space between its tokens. It must be valid JSON. */
void json_write_compact(struct out *out, struct bytes value);

bool json_add_bool(struct output *json, bool value);
bool json_add_int(struct output *json, int64_t value);
bool json_add_uint(struct output *json, uint64_t value);
/* Append the shortest text that parses back to `value`. JSON has no numbers for NaN and infinities,
 * so they become the strings "NaN", "Infinity" and "-Infinity". */
bool json_add_double(struct output *json, double value);
bool json_add_float(struct output *json, float value);
/* Append a string. Returns false if the output is full or `text` is not valid UTF-8. */
bool json_add_string(struct output *json, struct bytes text);
/* Append bytes as a string in base64. */
bool json_add_base64(struct output *json, struct bytes bytes);
/* Append a time, in milliseconds since 1970, as a string in ISO 8601; see iso_time.h. */
bool json_add_time(struct output *json, int64_t ms);
static inline bool json_add_null(struct output *json)
{
    return output_bytes(json, bytes_of("null", 4));
}

/* Close an array or object with the bracket `c`. Callers write a comma after every item, so the
 * bracket replaces the last comma, if there is one. */
static inline bool json_close(struct output *json, char c)
{
    struct out *out = json->out;
    if (out->data[out->len - 1] != ',')
        return output_byte(json, (uint8_t)c);
    out->data[out->len - 1] = (uint8_t)c;
    return true;
}

#endif
