/* Reads JSON texts. See json_read.h. */
#include "protocol/formats/json/json_read.h"

#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/formats/output.h"

struct json_reader {
    const char *at, *end;
    struct json_values *into;
    size_t strings_len, strings_size;
    int depth;
};

static int read_value(struct json_reader *reader);

void json_values_done(struct json_values *values)
{
    mem_free(values->values);
    mem_free(values->strings);
    *values = (struct json_values){ 0 };
}

/* Skip white space and return the next character, or 0 at the end. */
static char peek(struct json_reader *reader)
{
    reader->at = json_space(reader->at, reader->end);
    return reader->at < reader->end ? *reader->at : 0;
}

static int add_value(struct json_reader *reader, enum json_kind kind, struct bytes text)
{
    struct json_values *into = reader->into;
    if (into->count == into->capacity) {
        size_t capacity = into->capacity ? into->capacity * 2 : 32;
        if (into->count >= JSON_VALUES_MAX)
            return -EBADMSG;
        struct json_value *values =
            mem_try_realloc(into->values, capacity * sizeof(struct json_value));
        if (!values)
            return -ENOMEM;
        into->values = values;
        into->capacity = capacity;
    }
    into->values[into->count++] = (struct json_value){ kind, 1, text };
    return 0;
}

/* Read a number, true, false or null. */
static int read_simple(struct json_reader *reader, enum json_kind kind)
{
    const char *from = reader->at,
               *after = from < reader->end ? json_skip(from, reader->end) : NULL;
    if (!after)
        return -EBADMSG;
    reader->at = after;
    return add_value(reader, kind, bytes_of(from, (size_t)(after - from)));
}

static int read_string(struct json_reader *reader)
{
    struct json_values *into = reader->into;
    struct json_string string;
    reader->at = json_read_string(reader->at + 1, reader->end, &string);
    if (!reader->at)
        return -EBADMSG;
    if (!string.escaped)
        return add_value(reader, JSON_IS_STRING, string.raw);
    if (!into->strings) /* no string is longer without its escapes */
        into->strings = mem_try_alloc(reader->strings_size);
    if (!into->strings)
        return -ENOMEM;
    uint8_t *text = into->strings + reader->strings_len;
    size_t len = json_unescape(string.raw, (char *)text);
    reader->strings_len += len;
    return add_value(reader, JSON_IS_STRING, bytes_of(text, len));
}

/* Read the name of a member and the colon. */
static int read_name(struct json_reader *reader)
{
    int status = peek(reader) == '"' ? read_string(reader) : -EBADMSG;
    if (status)
        return status;
    if (peek(reader) != ':')
        return -EBADMSG;
    reader->at++;
    return 0;
}

/* Read an array or an object. */
static int read_items(struct json_reader *reader, enum json_kind kind)
{
    const char *from = reader->at++;
    char close = kind == JSON_IS_ARRAY ? ']' : '}';
    size_t index = reader->into->count;
    int status = add_value(reader, kind, bytes_of(from, 0));
    if (++reader->depth > JSON_DEPTH_MAX)
        status = -EBADMSG;
    bool more = peek(reader) != close;
    while (!status && more) {
        status = kind == JSON_IS_OBJECT ? read_name(reader) : 0;
        if (!status)
            status = read_value(reader);
        if (status)
            break;
        more = peek(reader) == ',';
        if (more)
            reader->at++;
        else if (peek(reader) != close)
            status = -EBADMSG;
    }
    if (status)
        return status;
    reader->at++;
    reader->depth--;
    struct json_value *value = &reader->into->values[index];
    value->size = (uint32_t)(reader->into->count - index);
    value->text.len = (size_t)(reader->at - from);
    return 0;
}

static int read_value(struct json_reader *reader)
{
    switch (peek(reader)) {
    case '{': return read_items(reader, JSON_IS_OBJECT);
    case '[': return read_items(reader, JSON_IS_ARRAY);
    case '"': return read_string(reader);
    case 'n': return read_simple(reader, JSON_IS_NULL);
    case 't': return read_simple(reader, JSON_IS_TRUE);
    case 'f': return read_simple(reader, JSON_IS_FALSE);
    default: return read_simple(reader, JSON_IS_NUMBER);
    }
}

int json_values_read(struct bytes text, struct json_values *ret)
{
    struct json_values values = { 0 };
    struct json_reader reader = { .at = (const char *)text.data,
        .end = (const char *)bytes_end(text),
        .into = &values,
        .strings_size = text.len };
    if (!text.len || text.len > FORMATS_LEN_MAX || !bytes_utf8(text))
        return -EBADMSG;
    int status = read_value(&reader);
    if (!status && json_space(reader.at, reader.end) < reader.end)
        status = -EBADMSG;
    if (status) {
        json_values_done(&values);
        return status;
    }
    *ret = values;
    return 0;
}

const struct json_value *json_member(const struct json_value *object, const char *name)
{
    if (!object || object->kind != JSON_IS_OBJECT)
        return NULL;
    json_each_member(member, object)
    {
        if (bytes_equal_text(member->text, name))
            return member + 1;
    }
    return NULL;
}

const struct json_value *json_member_from(
    const struct json_value *object, struct bytes name, const struct json_value **from)
{
    const struct json_value *first = object + 1, *end = json_after(object);
    const struct json_value *start = *from < end ? *from : first, *member = start;
    if (first == end)
        return NULL;
    do {
        const struct json_value *next = json_after(member + 1);
        if (bytes_equal(member->text, name)) {
            *from = next;
            return member + 1;
        }
        member = next < end ? next : first;
    } while (member != start);
    return NULL;
}

struct bytes json_member_text(const struct json_value *object, const char *name)
{
    const struct json_value *value = json_member(object, name);
    return value && value->kind == JSON_IS_STRING ? value->text : bytes_of(NULL, 0);
}

int64_t json_member_count(const struct json_value *object, const char *name, int64_t otherwise)
{
    const struct json_value *value = json_member(object, name);
    int64_t count;
    if (!value || json_to_int(value, &count) || count < 0 || count > INT32_MAX)
        return otherwise;
    return count;
}
