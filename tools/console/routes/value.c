/* value.c - see value.h. */
#include "tools/console/routes/value.h"

#include <inttypes.h>

#include "protocol/text/base64.h"
#include "tools/cli/text.h"

enum { UTF8_MAX = 4 };

bool value_contains(struct bytes value, struct bytes text)
{
    return !text.data || (value.data && memmem(value.data, value.len, text.data, text.len));
}

static bool has_control(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if ((c < 0x20 && c != '\t' && c != '\n' && c != '\r') || c == 0x7f)
            return true;
    }
    return false;
}

/* Return the first `max` bytes. If that cuts a character of UTF-8, return the text before it. */
static struct bytes cut_text(struct bytes value, size_t max)
{
    size_t len = max;

    while (len > 0 && max - len < UTF8_MAX && (value.data[len] & 0xc0) == 0x80)
        len--;
    return bytes_utf8(bytes_of(value.data, len)) ? bytes_of(value.data, len)
                                                 : bytes_of(value.data, max);
}

bool value_write(struct out *out, struct bytes value, size_t max)
{
    bool cut = value.data && value.len > max;

    if (cut)
        value = cut_text(value, max);
    if (!value.data) {
        out_text(out, "null");
    } else if (bytes_utf8(value) && !has_control(value)) {
        text_json_string(out, value);
    } else {
        out_text(out, "{\"base64\":\"");
        base64_write(out, value);
        out_text(out, "\"}");
    }
    return cut;
}

void value_write_record(struct out *out, const struct record *record, bool whole)
{
    size_t max = whole ? SIZE_MAX : VALUE_SHOWN_MAX;

    out_printf(out, "{\"partition\":%" PRId32 ",\"offset\":%" PRId64 ",\"timestamp\":%" PRId64,
        record->partition, record->offset, record->timestamp_ms);
    out_text(out, ",\"key\":");
    bool cut = value_write(out, record->key, max);
    out_text(out, ",\"value\":");
    cut |= value_write(out, record->value, max);
    out_text(out, ",\"headers\":[");
    for (size_t i = 0; i < record->header_count; i++) {
        out_text(out, i ? ",[" : "[");
        cut |= value_write(out, bytes_text(record->headers[i].name), max);
        out_text(out, ",");
        cut |= value_write(out, record->headers[i].value, max);
        out_text(out, "]");
    }
    out_printf(
        out, "],\"size\":%zu%s}", record->key.len + record->value.len, cut ? ",\"cut\":true" : "");
}
