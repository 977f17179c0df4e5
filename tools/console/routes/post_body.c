/* post_body.c - see post_body.h. */
#include "tools/console/routes/post_body.h"

#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/text/base64.h"

/* Decode base64. Returns false if it is malformed. */
static bool read_base64(struct post_body *body, const json_t *json, struct bytes *ret)
{
    struct bytes text = bytes_of(json_string_value(json), json_string_length(json));
    struct out *out = &body->decoded[body->decoded_count];
    size_t len;

    if (!text.data)
        return false;
    uint8_t *to = out_add(out, text.len / 4 * 3 + 1);
    body->decoded_count++;
    if (base64_read(text, to, &len))
        return false;
    *ret = bytes_of(to, len);
    return true;
}

/* Read a key or value; a missing one is null. */
static bool read_value(struct post_body *body, const json_t *json, struct bytes *ret)
{
    *ret = bytes_of(NULL, 0);
    if (!json || json_is_null(json))
        return true;
    if (json_is_string(json)) {
        *ret = bytes_of(json_string_value(json), json_string_length(json));
        return true;
    }
    return json_object_size(json) == 1 && read_base64(body, json_object_get(json, "base64"), ret);
}

static const char *read_headers(struct post_body *body, const json_t *list)
{
    size_t count = json_array_size(list);

    if (list && !json_is_array(list) && !json_is_null(list))
        return "headers must be an array of [name, value]";
    if (count > POST_HEADERS_MAX)
        return "a record can have at most 1000 headers here";
    body->headers = mem_zalloc(count + 1, sizeof(*body->headers));
    for (size_t i = 0; i < count; i++) {
        const json_t *pair = json_array_get(list, i), *name = json_array_get(pair, 0);
        struct client_header *header = &body->headers[body->header_count++];
        header->name = json_string_value(name);
        if (json_array_size(pair) != 2 || !header->name ||
            strlen(header->name) != json_string_length(name) ||
            !read_value(body, json_array_get(pair, 1), &header->value))
            return "a header must be [name, value]; the value is null, a string or {\"base64\": "
                   "text}";
    }
    return NULL;
}

/* Read the members of body->json into `body`. Returns NULL, or an error message. */
static const char *read_members(struct post_body *body)
{
    static const char *const names[] = { "topic", "partition", "key", "value", "headers" };
    const json_t *partition = json_object_get(body->json, "partition");
    const char *name;
    json_t *member;

    if (!json_is_object(body->json))
        return "the body must be an object";
    json_object_foreach(body->json, name, member)
    {
        size_t i = 0;
        while (i < ARRAY_COUNT(names) && strcmp(names[i], name) != 0)
            i++;
        if (i == ARRAY_COUNT(names))
            return "the members of the body are topic, partition, key, value and headers";
    }
    body->topic = json_string_value(json_object_get(body->json, "topic"));
    if (!body->topic)
        return "topic must be a string";
    body->partition = -1;
    if (partition && !json_is_null(partition)) {
        json_int_t number = json_is_integer(partition) ? json_integer_value(partition) : -1;
        if (number < 0 || number > INT32_MAX)
            return "partition must be a number from 0, or null";
        body->partition = (int32_t)number;
    }
    if (!read_value(body, json_object_get(body->json, "key"), &body->key))
        return "key must be null, a string or {\"base64\": text}";
    if (!read_value(body, json_object_get(body->json, "value"), &body->value))
        return "value must be null, a string or {\"base64\": text}";
    return read_headers(body, json_object_get(body->json, "headers"));
}

int post_body_read(struct bytes text, struct post_body *ret, char *error, size_t error_size)
{
    json_error_t problem;

    *ret = (struct post_body){ 0 };
    ret->json = json_loadb(text.data ? (const char *)text.data : "", text.len,
        JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &problem);
    if (!ret->json) {
        (void)snprintf(error, error_size, "the body is not JSON: %s", problem.text);
        return -EINVAL;
    }
    /* One buffer each for the key, the value and every header. */
    ret->decoded = mem_zalloc(2 + POST_HEADERS_MAX, sizeof(*ret->decoded));
    const char *wrong = read_members(ret);
    if (!wrong)
        return 0;
    (void)snprintf(error, error_size, "%s", wrong);
    return -EINVAL;
}

void post_body_done(struct post_body *body)
{
    for (size_t i = 0; i < body->decoded_count; i++)
        out_done(&body->decoded[i]);
    mem_free(body->decoded);
    mem_free(body->headers);
    json_decref(body->json);
}
