/* See response.h. */
#include "broker/request/response.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/request/broker.h"
#include "protocol/kafka/error.h"

enum { TEXT_MAX = 512, ELEMENTS_MIN = 4096, ELEMENTS_MAX = 256 * 1024 };

void *response_array(struct request *request, const struct struct_table *table, int32_t count)
{
    void *elements = codec_array(&request->arena, table, count);
    if (!elements)
        request_fail(request, "the answer would be larger than a request may take");
    return elements;
}

/* Make room for `size` bytes at the end of the newest buffer, or in a new one. Returns false if the
 * request has failed. */
static bool elements_reserve(
    struct request *request, struct response_elements *elements, size_t size)
{
    const struct buffer *last = elements->buffer;
    if (last && last->capacity - last->len >= size)
        return true;
    size_t capacity = last ? last->capacity * 2 : ELEMENTS_MIN;
    capacity = capacity < ELEMENTS_MAX ? capacity : ELEMENTS_MAX;
    struct buffer *buffer = buffer_create(NULL, capacity < size ? size : capacity);
    if (!buffer) {
        request_fail(request, "no memory for an answer");
        return false;
    }
    request_hold(request, buffer_ref(buffer));
    bool held = buffer->references > 1; /* false: the arena is full, and the request has failed */
    buffer_unref(buffer);
    elements->buffer = held ? buffer : NULL;
    return held;
}

struct records response_element(struct request *request, struct response_elements *elements,
    const struct struct_table *table, const void *element)
{
    struct out out = { 0 };
    struct records records = { 0 };
    int status =
        codec_encode_element(request->schema->response, request->version, table, element, &out);
    if (status)
        request_fail(request, "an answer cannot be encoded");
    else if (elements_reserve(request, elements, out.len)) {
        struct buffer *buffer = elements->buffer;
        records = (struct records){ .data = buffer->data + buffer->len, .len = out.len };
        memcpy(buffer->data + buffer->len, out.data, out.len);
        buffer->len += out.len;
    }
    out_done(&out);
    return records;
}

struct bytes response_text(struct request *request, const char *format, ...)
{
    char text[TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    int len = vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (len < 0)
        return bytes_of(NULL, 0);
    if ((size_t)len >= sizeof(text))
        len = (int)sizeof(text) - 1;
    const void *copy = arena_copy(&request->arena, text, (size_t)len);
    return bytes_of(copy, copy ? (size_t)len : 0);
}

char *response_strdup(struct request *request, struct bytes text)
{
    char *copy = request_alloc(request, text.len + 1);
    if (copy && text.len)
        memcpy(copy, text.data, text.len);
    return copy;
}

struct bytes response_error_text(int16_t code)
{
    return bytes_text(error_text(code));
}

struct topic *response_topic(struct request *request, struct bytes name, const struct uuid *id)
{
    struct storage *storage = request->broker->storage;
    struct topic *topic =
        name.data ? storage_topic(storage, name) : storage_topic_by_id(storage, id);
    request_depends(request, topic ? topic->lsn : storage_deletion_lsn(storage));
    return topic;
}
