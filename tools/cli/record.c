/*
 * record.c - converts records to and from JSON.
 *
 * Writing is done without jansson, because it happens for every record that is consumed. Reading
 * splits the line with json.h, so that values are copied as they are written; jansson decodes
 * only escaped strings and numbers. An error message names the wrong member.
 */
#include "tools/cli/record.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdarg.h>

#include "protocol/base/mem.h"
#include "protocol/formats/iso_time.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/base64.h"
#include "tools/cli/text.h"

/* ---- to JSON -------------------------------------------------------------------------------- */

static void write_text(struct out *out, const char *name, struct bytes bytes)
{
    bool text = !bytes.data || bytes_utf8(bytes);

    out_printf(out, "\"%s%s\":", name, text ? "" : "_base64");
    if (!bytes.data) {
        out_text(out, "null");
    } else if (text) {
        text_json_string(out, bytes);
    } else {
        out_text(out, "\"");
        base64_write(out, bytes);
        out_text(out, "\"");
    }
}

static void record_write_header(struct out *out, const struct client_header *header)
{
    struct bytes name = bytes_text(header->name);

    out_text(out, "{");
    write_text(out, "name", name);
    out_text(out, ",");
    write_text(out, "value", header->value);
    out_text(out, "}");
}

void record_to_json(const struct record *record, struct out *out)
{
    out_text(out, "{\"topic\":");
    text_json_string(out, bytes_text(record->topic));
    out_printf(
        out, ",\"partition\":%" PRId32 ",\"offset\":%" PRId64, record->partition, record->offset);
    out_printf(out, ",\"timestamp\":%" PRId64, record->timestamp_ms);
    if (record->timestamp_ms >= 0)
        out_printf(
            out, ",\"timestamp_type\":\"%s\"", record->appended ? "LogAppendTime" : "CreateTime");
    out_text(out, ",");
    write_text(out, "key", record->key);
    out_text(out, ",");
    write_text(out, "value", record->value);
    out_text(out, ",\"headers\":[");
    for (size_t i = 0; i < record->header_count; i++) {
        out_text(out, i ? "," : "");
        record_write_header(out, &record->headers[i]);
    }
    out_text(out, "]}");
}

/* ---- from JSON ------------------------------------------------------------------------------ */

struct reading {
    struct arena *arena;
    char *error;
    size_t error_size;
};

static int record_error(struct reading *reading, const char *format, ...) PRINTF_LIKE(2, 3);
static int record_error(struct reading *reading, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(reading->error, reading->error_size, format, arguments);
    va_end(arguments);
    return -EINVAL;
}

static int record_too_large(struct reading *reading)
{
    (void)record_error(reading, "the record is too large");
    return -ENOMEM;
}

/* Copy bytes into the arena and append a zero byte. So an empty value is not NULL, and a name
 * is a C string. */
static int copy_to_arena(struct reading *reading, const void *data, size_t len, struct bytes *ret)
{
    uint8_t *copy = arena_alloc(reading->arena, len + 1);

    if (!copy)
        return record_too_large(reading);
    if (len > 0)
        memcpy(copy, data, len);
    *ret = bytes_of(copy, len);
    return 0;
}

static bool is_string(struct bytes json)
{
    return json.data && json.data[0] == '"';
}
static bool is_null(struct bytes json)
{
    return !json.data || json.data[0] == 'n';
}

/* Return an iterator over a JSON object or array, which must have been validated. */
static struct json_iter visit(struct bytes json)
{
    struct json_iter iter;

    CHECK(json_open(&iter, json));
    iter.depth_max = JSON_DEPTH_CEILING;
    return iter;
}

/* Find the next member, and return its name with the quotes. */
static bool next_member(struct json_iter *iter, struct bytes *ret_name, struct bytes *ret_value)
{
    struct json_string name;

    if (!json_next(iter, &name, ret_value))
        return false;
    *ret_name = bytes_of(name.raw.data - 1, name.raw.len + 2);
    return true;
}

/* Decode a JSON string. */
static int read_string(struct reading *reading, struct bytes json, struct bytes *ret)
{
    json_error_t problem;

    if (!memchr(json.data, '\\', json.len))
        return copy_to_arena(reading, json.data + 1, json.len - 2, ret);
    json_t *string =
        json_loadb((const char *)json.data, json.len, JSON_DECODE_ANY | JSON_ALLOW_NUL, &problem);
    if (!string)
        return record_error(reading, "not JSON: %s", problem.text);
    int error = copy_to_arena(reading, json_string_value(string), json_string_length(string), ret);
    json_decref(string);
    return error;
}

/* Read a whole number; it may be written as 1.5e3. */
static bool read_integer(struct bytes json, int64_t *ret)
{
    json_t *value = json_loadb((const char *)json.data, json.len, JSON_DECODE_ANY, NULL);
    double real = json_number_value(value);
    bool exact = real >= -0x1p53 && real <= 0x1p53 && real == (double)(int64_t)real;

    bool whole = json_is_integer(value) || (json_is_real(value) && exact);
    if (whole)
        *ret = json_is_integer(value) ? json_integer_value(value) : (int64_t)real;
    json_decref(value);
    return whole;
}

/* ---- the members of an object --------------------------------------------------------------- */

/* The members of a record and of a header. Each _base64 form follows its plain form. */
enum member {
    TOPIC,
    OFFSET,
    PARTITION,
    TIMESTAMP,
    TIMESTAMP_TYPE,
    HEADERS,
    KEY,
    KEY_BASE64,
    VALUE,
    VALUE_BASE64,
    NAME,
    NAME_BASE64,
    MEMBER_COUNT,
};
static const char *const member_names[MEMBER_COUNT] = { "topic", "offset", "partition", "timestamp",
    "timestamp_type", "headers", "key", "key_base64", "value", "value_base64", "name",
    "name_base64" };

/* Find the members of `object` and return their JSON text; it is NULL for a missing member. If
 * `known` is not 0, only the first `known` names of member_names are allowed, and any other name is
 * an error: a misspelt member must not count as missing. If `known` is 0, other names are
 * ignored. */
static int find_members(
    struct reading *reading, struct bytes object, size_t known, struct bytes ret[MEMBER_COUNT])
{
    struct json_iter iter = visit(object);
    struct bytes json, value, name;

    memset(ret, 0, MEMBER_COUNT * sizeof(*ret));
    while (next_member(&iter, &json, &value)) {
        int error = read_string(reading, json, &name);
        if (error)
            return error;
        size_t i = 0, count = known ? known : MEMBER_COUNT;
        while (i < count && !bytes_equal_text(name, member_names[i]))
            i++;
        if (i == count && known)
            return record_error(reading,
                "unknown member \"%.40s\"; known are key, value, headers, partition, timestamp",
                (const char *)name.data);
        if (i == count)
            continue;
        if (ret[i].data)
            return record_error(reading, "duplicate member \"%s\"", member_names[i]);
        ret[i] = value;
    }
    return 0;
}

/* Decode the member `which`, or its _base64 form. The result is null if the object has neither. A
 * value that is not a string is copied as JSON text. */
static int record_read_bytes(struct reading *reading, const struct bytes members[MEMBER_COUNT],
    enum member which, struct bytes *ret)
{
    struct bytes value = members[which], encoded = members[which + 1];
    const char *name = member_names[which];

    *ret = bytes_of(NULL, 0);
    if (!encoded.data && is_null(value))
        return 0;
    if (!encoded.data)
        return is_string(value) ? read_string(reading, value, ret)
                                : copy_to_arena(reading, value.data, value.len, ret);
    if (value.data)
        return record_error(reading, "both %s and %s_base64 are given", name, name);
    if (!is_string(encoded))
        return record_error(reading, "%s_base64 must be a string", name);
    int error = read_string(reading, encoded, &value);
    if (error)
        return error;
    uint8_t *data = arena_alloc(reading->arena, value.len / 4 * 3 + 1);
    if (!data)
        return record_too_large(reading);
    size_t len = 0;
    if (base64_read(value, data, &len) < 0)
        return record_error(reading, "%s_base64 is not base64", name);
    *ret = bytes_of(data, len);
    return 0;
}

/* ---- headers -------------------------------------------------------------------------------- */

static int read_header(
    struct reading *reading, const struct bytes members[MEMBER_COUNT], struct client_header *header)
{
    struct bytes name;
    int error = record_read_bytes(reading, members, NAME, &name);

    if (error)
        return error;
    if (memchr(name.data, 0, name.len))
        return record_error(reading, "the name of a header contains a NUL");
    header->name = (const char *)name.data;
    return record_read_bytes(reading, members, VALUE, &header->value);
}

/* Read headers of the form {"n":"v"}. */
static int read_header_object(
    struct reading *reading, struct bytes object, struct client_header *headers)
{
    struct json_iter iter = visit(object);
    struct bytes members[MEMBER_COUNT] = { 0 };
    int error = 0;

    for (size_t i = 0; !error && next_member(&iter, &members[NAME], &members[VALUE]); i++)
        error = read_header(reading, members, &headers[i]);
    return error;
}

/* Read headers of the form [{"name":"n","value":"v"}]. */
static int read_header_array(
    struct reading *reading, struct bytes array, struct client_header *headers)
{
    struct json_iter iter = visit(array);
    struct bytes item, members[MEMBER_COUNT];

    for (size_t i = 0; json_next(&iter, NULL, &item); i++) {
        int error = item.data[0] == '{' ? find_members(reading, item, 0, members) : 0;
        if (error)
            return error;
        if (item.data[0] != '{' || (!is_string(members[NAME]) && !members[NAME_BASE64].data))
            return record_error(reading,
                "headers[%zu] must be an object with a name, like {\"name\":\"n\",\"value\":\"v\"}",
                i);
        error = read_header(reading, members, &headers[i]);
        if (error)
            return error;
    }
    return 0;
}

static int record_read_headers(struct reading *reading, struct bytes json, struct record *record)
{
    struct json_string name;
    struct bytes value;
    size_t count = 0;

    if (is_null(json))
        return 0;
    bool object = json.data[0] == '{';
    if (!object && json.data[0] != '[')
        return record_error(reading, "headers must be an object or an array");
    for (struct json_iter iter = visit(json); json_next(&iter, &name, &value);)
        count++;
    if (count > RECORD_HEADERS_MAX)
        return record_error(reading, "more than %d headers", RECORD_HEADERS_MAX);
    struct client_header *headers = arena_alloc(reading->arena, (count + 1) * sizeof(*headers));
    if (!headers)
        return record_too_large(reading);
    record->headers = headers;
    record->header_count = count;
    return object ? read_header_object(reading, json, headers)
                  : read_header_array(reading, json, headers);
}

/* ---- the record ----------------------------------------------------------------------------- */

static int read_timestamp(struct reading *reading, struct bytes json, struct record *record)
{
    struct bytes text = { NULL, 0 };

    if (is_null(json))
        return 0;
    if (is_string(json)) {
        int error = read_string(reading, json, &text);
        if (error)
            return error;
        struct iso_time time;
        if (iso_time_read(text, &time) == 0 && time.ms >= 0) {
            record->timestamp_ms = time.ms;
            return 0;
        }
    } else if (read_integer(json, &record->timestamp_ms) && record->timestamp_ms >= -1) {
        return 0;
    }
    return record_error(reading,
        "timestamp must be milliseconds since 1970, -1 for none, or a time like "
        "\"2026-01-31T12:30:00Z\"");
}

static int read_numbers(
    struct reading *reading, const struct bytes members[MEMBER_COUNT], struct record *record)
{
    int64_t partition;

    if (!is_null(members[OFFSET]) && !read_integer(members[OFFSET], &record->offset))
        record->offset = -1; /* the record then counts as new, not as copied from a topic */
    if (!is_null(members[PARTITION])) {
        if (!read_integer(members[PARTITION], &partition) || partition < 0 || partition > INT32_MAX)
            return record_error(reading, "partition must be a whole number from 0");
        record->partition = (int32_t)partition;
    }
    return read_timestamp(reading, members[TIMESTAMP], record);
}

/* Copy the name of the topic. Anything but a string is ignored. */
static int read_topic(struct reading *reading, struct bytes json, struct record *record)
{
    struct bytes topic = { 0 };

    if (!is_string(json))
        return 0;
    int error = read_string(reading, json, &topic);
    if (!error)
        record->topic = (const char *)topic.data;
    return error;
}

static int check_line(struct reading *reading, struct bytes line, struct bytes *ret_value)
{
    static const char hint[] = "each line must be an object like {\"value\":\"v\"}";
    struct json_scan scan = { 0 };

    line = bytes_or_empty(line);
    *ret_value = json_scan(line, JSON_DEPTH_CEILING, &scan);
    if (!bytes_utf8(line))
        return record_error(reading, "not JSON: the text is not UTF-8; %s", hint);
    if (!ret_value->data)
        return record_error(reading, "not JSON: %s (at byte %td); %s", scan.error,
            scan.error_at - (const char *)line.data + 1, hint);
    return 0;
}

int record_from_json(
    struct bytes text, struct arena *arena, struct record *ret, char *error, size_t error_size)
{
    struct reading reading = { arena, error, error_size };
    struct record record = {
        .partition = -1, .offset = -1, .timestamp_ms = RECORD_TIME_OF_SENDING
    };
    struct bytes root, members[MEMBER_COUNT];

    if (check_line(&reading, text, &root) < 0)
        return -EINVAL;
    if (root.data[0] != '{')
        return record_error(&reading, "a record must be an object like {\"value\":\"v\"}");
    int failed = find_members(&reading, root, NAME, members);
    if (!failed)
        failed = read_topic(&reading, members[TOPIC], &record);
    if (!failed)
        failed = read_numbers(&reading, members, &record);
    if (!failed)
        failed = record_read_bytes(&reading, members, KEY, &record.key);
    if (!failed)
        failed = record_read_bytes(&reading, members, VALUE, &record.value);
    if (!failed)
        failed = record_read_headers(&reading, members[HEADERS], &record);
    if (!failed)
        *ret = record;
    return failed;
}
