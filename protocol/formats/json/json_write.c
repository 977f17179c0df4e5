/* Appends JSON values. See json_write.h. */
#include "protocol/formats/json/json_write.h"

#include <math.h>

#include "protocol/formats/iso_time.h"
#include "protocol/formats/json/json.h"
#include "protocol/formats/json/json_special.h"
#include "protocol/formats/shortest.h"
#include "protocol/text/base64.h"

enum { ESCAPE_SIZE_MAX = 6 };

static const char controls[] = "\b\f\n\r\t", letters[] = "bfnrt";

/* Write the escape of a character that needs one. Return its length. */
static size_t write_escape(uint8_t c, const char *shortened, uint8_t to[ESCAPE_SIZE_MAX])
{
    to[0] = '\\';
    to[1] = c;
    if (c == '"' || c == '\\')
        return 2;
    for (size_t i = 0; controls[i]; i++) {
        if ((uint8_t)controls[i] == c && (shortened == controls || strchr(shortened, c))) {
            to[1] = (uint8_t)letters[i];
            return 2;
        }
    }
    const uint8_t code[] = { 'u', '0', '0', (uint8_t)('0' + (c >> 4)), "0123456789abcdef"[c & 15] };
    memcpy(to + 1, code, sizeof(code));
    return ESCAPE_SIZE_MAX;
}

static size_t write_int(int64_t value, uint8_t to[SHORTEST_SIZE_MAX])
{
    size_t sign = value < 0;
    to[0] = '-';
    return sign + shortest_uint(sign ? -(uint64_t)value : (uint64_t)value, to + sign);
}

/* ---- without a limit ------------------------------------------------------------------------- */

void json_write_quoted(struct out *out, struct bytes text, const char *shortened)
{
    CHECK(text.data || !text.len);
    const char *at = (const char *)text.data, *end = (const char *)bytes_end(text);
    unsigned high = 0;
    *out_add(out, 1) = '"';
    while (at != end) {
        uint8_t escape[ESCAPE_SIZE_MAX];
        const char *special = json_special(at, end, &high);
        out_bytes(out, at, (size_t)(special - at));
        at = special;
        if (at < end)
            out_bytes(out, escape, write_escape((uint8_t)*at++, shortened, escape));
    }
    *out_add(out, 1) = '"';
}

void json_write_string(struct out *out, struct bytes text)
{
    json_write_quoted(out, text, controls);
}

void json_write_int(struct out *out, int64_t value)
{
    size_t len = write_int(value, out_add(out, SHORTEST_SIZE_MAX));
    out->len -= SHORTEST_SIZE_MAX - len;
}

void json_write_double(struct out *out, double value)
{
    if (!isfinite(value)) {
        out_text(out, "null");
        return;
    }
    size_t len = shortest_double(value, out_add(out, SHORTEST_SIZE_MAX));
    out->len -= SHORTEST_SIZE_MAX - len;
    if (fabs(value) < SHORTEST_PLAIN_END && value == (double)(int64_t)value)
        out_text(out, ".0"); /* so that SQL does not read it as a BIGINT */
}

void json_write_compact(struct out *out, struct bytes value)
{
    const char *at = (const char *)value.data, *end = (const char *)bytes_end(value);
    struct json_string string;
    while (at < end) {
        const char *from = at;
        if (*at == '"') {
            at = json_read_string(at + 1, end, &string);
            CHECK(at);
        } else {
            while (
                at < end && *at != '"' && *at != ' ' && *at != '\n' && *at != '\t' && *at != '\r')
                at++;
        }
        out_bytes(out, from, (size_t)(at - from));
        at = json_space(at, end);
    }
}

/* ---- with a limit ---------------------------------------------------------------------------- */

bool json_add_bool(struct output *json, bool value)
{
    return output_bytes(json, value ? bytes_of("true", 4) : bytes_of("false", 5));
}

bool json_add_int(struct output *json, int64_t value)
{
    uint8_t *at = output_room(json, SHORTEST_SIZE_MAX);
    if (!at)
        return false;
    json->out->len += write_int(value, at);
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

/* Append NaN or an infinity as a string, because JSON has no such numbers. */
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
    const char *at = (const char *)text.data, *end = (const char *)bytes_end(text);
    size_t size = text.len + 2;
    unsigned high = 0;
    uint8_t escape[ESCAPE_SIZE_MAX];
    if (text.len > FORMATS_LEN_MAX)
        return false;
    while (at != end && (at = json_special(at, end, &high)) != end)
        size += write_escape((uint8_t)*at++, controls, escape) - 1;
    uint8_t *to = high && !bytes_utf8(text) ? NULL : output_room(json, size);
    if (!to)
        return false;
    if (size > text.len + 2 || !text.len) {
        json_write_string(json->out, text);
    } else { /* the common case: there is nothing to escape, so just copy */
        to[0] = to[size - 1] = '"';
        memcpy(to + 1, text.data, text.len);
        json->out->len += size;
    }
    return true;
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
