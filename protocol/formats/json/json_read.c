/* Reads JSON texts. See json_read.h. */
#include "protocol/formats/json/json_read.h"

#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/formats/output.h"

struct json_reader {
    struct json_scan scan;
    struct json_values into;
    size_t strings_len, strings_size;
    /* Index of the innermost open array or object. While a container is open, its `size` member
     * holds the index of the enclosing container. */
    uint32_t open;
    bool no_memory;
};

void json_values_done(struct json_values *values)
{
    mem_free(values->values);
    mem_free(values->strings);
    *values = (struct json_values){ 0 };
}

static bool add_value(struct json_reader *reader, enum json_kind kind, struct bytes text)
{
    struct json_values *into = &reader->into;
    if (into->count == into->capacity) {
        size_t capacity = into->capacity ? into->capacity * 2 : 32;
        if (into->count >= JSON_VALUES_MAX)
            return false;
        struct json_value *values = mem_try_realloc(into->values, capacity * sizeof(*values));
        if ((reader->no_memory = !values))
            return false;
        into->values = values;
        into->capacity = capacity;
    }
    into->values[into->count++] = (struct json_value){ kind, 1, text };
    return true;
}

static bool add_escaped(struct json_reader *reader, struct bytes raw)
{
    struct json_values *into = &reader->into;
    if (!into->strings) /* enough for all strings: unescaping never makes them longer */
        into->strings = mem_try_alloc(reader->strings_size);
    if ((reader->no_memory = !into->strings))
        return false;
    uint8_t *text = into->strings + reader->strings_len;
    size_t len = json_unescape(raw, (char *)text);
    reader->strings_len += len;
    return add_value(reader, JSON_IS_STRING, bytes_of(text, len));
}

static bool open_level(struct json_reader *reader, enum json_kind kind, struct bytes bracket)
{
    uint32_t index = (uint32_t)reader->into.count;
    if (!add_value(reader, kind, bracket))
        return false;
    reader->into.values[index].size = reader->open;
    reader->open = index;
    return true;
}

static void close_level(struct json_reader *reader, struct bytes bracket)
{
    struct json_value *value = &reader->into.values[reader->open];
    uint32_t outer = value->size;
    value->size = (uint32_t)reader->into.count - reader->open;
    value->text.len = (size_t)(bracket.data + 1 - value->text.data);
    reader->open = outer;
}

static bool add_token(struct json_scan *scan, struct bytes text, bool escaped)
{
    struct json_reader *reader = container_of(scan, struct json_reader, scan);
    switch (text.data[0]) {
    case '"':
        text = bytes_of(text.data + 1, text.len - 2);
        return escaped ? add_escaped(reader, text) : add_value(reader, JSON_IS_STRING, text);
    case '{': return open_level(reader, JSON_IS_OBJECT, text);
    case '[': return open_level(reader, JSON_IS_ARRAY, text);
    case '}':
    case ']': close_level(reader, text); return true;
    case 'n': return add_value(reader, JSON_IS_NULL, text);
    case 't': return add_value(reader, JSON_IS_TRUE, text);
    case 'f': return add_value(reader, JSON_IS_FALSE, text);
    default: return add_value(reader, JSON_IS_NUMBER, text);
    }
}

int json_values_read_again(struct bytes text, struct json_values *values)
{
    struct json_reader reader = { .scan.token = add_token,
        .into = { .values = values->values, .capacity = values->capacity },
        .strings_size = text.len };
    mem_free(values->strings);
    bool valid = text.len && text.len <= FORMATS_LEN_MAX && bytes_utf8(text) &&
                 json_scan(text, JSON_DEPTH_MAX, &reader.scan).data;
    *values = reader.into;
    return valid ? 0 : reader.no_memory ? -ENOMEM : -EBADMSG;
}

int json_values_read(struct bytes text, struct json_values *ret)
{
    struct json_values values = { 0 };
    int status = json_values_read_again(text, &values);
    if (status)
        json_values_done(&values);
    else
        *ret = values;
    return status;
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
