/* json_marks.h - marks the strings of a JSON text that encode a time or binary data. */
#ifndef PROTOCOL_FORMATS_JSON_JSON_MARKS_H
#define PROTOCOL_FORMATS_JSON_JSON_MARKS_H

#include "protocol/formats/iso_time.h"
#include "protocol/formats/json/json_read.h"

enum json_mark { JSON_UNMARKED, JSON_MARK_TIME, JSON_MARK_BINARY };

struct marked_json {
    struct bytes text;
    /* Has the mark of a string at the offset of its opening quote, and may be shorter than `text`.
     * A marked string has no escapes. */
    struct bytes marks;
};

/* Return the mark of a value that was read from json->text. */
static inline enum json_mark json_mark_of(
    const struct marked_json *json, const struct json_value *value)
{
    size_t quote = (uintptr_t)value->text.data - (uintptr_t)json->text.data - 1;
    if (value->kind != JSON_IS_STRING || quote >= json->marks.len)
        return JSON_UNMARKED;
    return (enum json_mark)json->marks.data[quote];
}

/* Get the milliseconds of a value that is marked as a time. Returns false for all others. */
static inline bool json_marked_time(
    const struct marked_json *json, const struct json_value *value, int64_t *ret)
{
    struct iso_time time;
    if (json_mark_of(json, value) != JSON_MARK_TIME || iso_time_read(value->text, &time))
        return false;
    *ret = time.ms;
    return true;
}

#endif
