/* Appends JSON values. See json_write.h. */
#include "protocol/formats/json/json_write.h"

#include <math.h>

#include "protocol/formats/iso_time.h"
#include "protocol/formats/json/json.h"
#include "protocol/formats/shortest.h"
#include "protocol/text/base64.h"

bool json_add_bool(struct output *json, bool value)
{
    return output_bytes(json, value ? bytes_of("true", 4) : bytes_of("false", 5));
}

bool json_add_int(struct output *json, int64_t value)
{
    uint8_t *at = output_room(json, SHORTEST_SIZE_MAX);
    if (!at)
        return false;
    at[0] = '-';
    size_t sign = value < 0;
    json->out->len += sign + shortest_uint(sign ? -(uint64_t)value : (uint64_t)value, at + sign);
    return true;
}

bool json_add_uint(struct output *json, uint64_t value)
{
    uint8_t *at = output_room(json, SHORTEST_SIZE_MAX);
    if (!at)
        return false;
    json->out->len += shortest_uint(value, at);
    return true;
}

/* Append a number that JSON does not have. */
static bool json_add_not_finite(struct output *json, double value)
{
    if (isnan(value))
        return output_bytes(json, bytes_of("\"NaN\"", 5));
    return output_bytes(
        json, value > 0 ? bytes_of("\"Infinity\"", 10) : bytes_of("\"-Infinity\"", 11));
}

bool json_add_double(struct output *json, double value)
{
    if (!isfinite(value))
        return json_add_not_finite(json, value);
    uint8_t *at = output_room(json, SHORTEST_SIZE_MAX);
    if (!at)
        return false;
    json->out->len += shortest_double(value, at);
    return true;
}

bool json_add_float(struct output *json, float value)
{
    if (!isfinite(value))
        return json_add_not_finite(json, (double)value);
    uint8_t *at = output_room(json, SHORTEST_SIZE_MAX);
    if (!at)
        return false;
    json->out->len += shortest_float(value, at);
    return true;
}

bool json_add_string(struct output *json, struct bytes text)
{
    if (text.len > FORMATS_LEN_MAX || !bytes_utf8(text) || !output_byte(json, '"'))
        return false;
    for (size_t i = 0; i < text.len;) {
        size_t plain = json_plain_len(bytes_of(text.data + i, text.len - i));
        uint8_t *at = output_room(json, plain + (i + plain < text.len ? JSON_ESCAPE_SIZE_MAX : 0));
        if (!at)
            return false;
        memcpy(at, text.data + i, plain);
        json->out->len += plain;
        i += plain;
        if (i < text.len)
            json->out->len += json_escape(text.data[i++], at + plain);
    }
    return output_byte(json, '"');
}

bool json_add_base64(struct output *json, struct bytes bytes)
{
    if (bytes.len > FORMATS_LEN_MAX || !output_room(json, (bytes.len + 2) / 3 * 4 + 2))
        return false;
    (void)output_byte(json, '"');
    base64_write(json->out, bytes);
    return output_byte(json, '"');
}

bool json_add_time(struct output *json, int64_t ms)
{
    uint8_t *at = output_room(json, ISO_TIME_SIZE_MAX + 2);
    if (!at)
        return false;
    at[0] = '"';
    size_t len = iso_time_write(ms, at + 1);
    at[len + 1] = '"';
    json->out->len += len + 2;
    return true;
}
