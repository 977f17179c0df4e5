/* control_query.c - POST /v1/processors/NAME/query: reads the state of a processor. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/control/routes.h"
#include "broker/control/state_json.h"
#include "processors/engine/runner/queries.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum { POSITION_SIZE = 100 };

struct query_call {
    struct processors_query query;
    struct control_request *request;
    struct out from, to, end; /* memory for keys */
};

static void free_call(struct query_call *call)
{
    out_done(&call->from);
    out_done(&call->to);
    out_done(&call->end);
    out_done(&call->query.rows);
    mem_free(call);
}

/* ---- the response ---------------------------------------------------------------------------- */

/* Return the position as a text. The client sends it back to get the next rows. */
static json_t *position_as_json(const struct query_position *position)
{
    char text[POSITION_SIZE];
    const uint64_t *at = position->cursor.at;
    (void)snprintf(text, sizeof(text), "%" PRIu32 ".%" PRIx64 ".%" PRIx64 ".%" PRIx64,
        position->task, at[0], at[1], at[2]);
    return json_string(text);
}

static void query_done(struct processors_query *query, int status)
{
    struct query_call *call = container_of(query, struct query_call, query);
    struct control_request *request = call->request;
    if (status) {
        control_refuse(request,
            status == -ENOENT  ? 404
            : status == -EBUSY ? 409
                               : 503,
            "%s", query->error);
        free_call(call);
        return;
    }
    struct bytes left = bytes_of(query->rows.data, query->rows.len);
    struct state_row row;
    json_t *rows = json_array();
    while (left.len && state_row_read(&left, &row) == 0)
        (void)json_array_append_new(rows, state_row_json(&row));
    control_respond(request, 200,
        json_pack("{s:o, s:o}", "rows", rows, "next",
            query->finished ? json_null() : position_as_json(&query->position)));
    free_call(call);
}

/* ---- the request ----------------------------------------------------------------------------- */

/* Read the position at which the next part begins: four numbers, as position_as_json writes them.
 * Returns false if it is not valid. */
static bool read_position(const json_t *next, struct query_position *ret)
{
    uint64_t task = 0, *at = ret->cursor.at, *const numbers[] = { &task, &at[0], &at[1], &at[2] };
    if (!next || json_is_null(next))
        return true;
    const char *text = json_string_value(next);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        char *end = NULL;
        if (!text || !c_isxdigit((unsigned char)*text))
            return false;
        *numbers[i] = strtoull(text, &end, i ? 16 : 10);
        if (*end != (i + 1 < ARRAY_COUNT(numbers) ? '.' : '\0'))
            return false;
        text = end + 1;
    }
    ret->task = (uint32_t)task;
    return task <= UINT32_MAX;
}

/* Read a key. It stays null if the request does not have it. Returns false if it is not valid. */
static bool read_key(const json_t *body, const char *name, struct out *memory, struct bytes *ret)
{
    int r = state_json_get(body, name, memory);
    if (r == 0)
        *ret = bytes_or_empty(bytes_of(memory->data, memory->len));
    return r != -EINVAL;
}

/* Return the first key that is greater than all keys that begin with `prefix`, or null if there is
 * none. */
static struct bytes end_of_prefix(struct bytes prefix, struct out *memory)
{
    size_t len = prefix.len;
    while (len && prefix.data[len - 1] == UINT8_MAX)
        len--;
    if (!len)
        return bytes_of(NULL, 0);
    out_bytes(memory, prefix.data, len);
    memory->data[len - 1]++;
    return bytes_of(memory->data, memory->len);
}

/* Read which keys are wanted. Returns NULL or an error text. */
static const char *read_range(struct query_call *call, const json_t *body)
{
    struct processors_query *query = &call->query;
    struct bytes key = { NULL, 0 }, prefix = { NULL, 0 };
    if (!read_key(body, "from", &call->from, &query->from) ||
        !read_key(body, "to", &call->to, &query->to))
        return "\"from\" and \"to\" must be keys";
    if (!read_key(body, "prefix", &call->from, &prefix) || (prefix.data && query->from.data))
        return "\"prefix\" must be the start of a key, without \"from\"";
    if (!read_key(body, "key", &call->from, &key) ||
        (key.data && (query->from.data || query->to.data || prefix.data)))
        return "\"key\" must be a key, without \"from\", \"to\" and \"prefix\"";
    if (prefix.data) {
        struct bytes end = end_of_prefix(prefix, &call->end);
        query->from = prefix;
        if (!query->to.data || (end.data && bytes_compare(end, query->to) < 0))
            query->to = end;
    } else if (key.data) {
        out_bytes(&call->end, key.data, key.len);
        out_bytes(&call->end, "", 1); /* the next key in the order of bytes */
        query->from = key;
        query->to = bytes_of(call->end.data, call->end.len);
    }
    return NULL;
}

static const char *read_query(struct query_call *call, const json_t *body)
{
    struct processors_query *query = &call->query;
    const json_t *limit = json_object_get(body, "limit"), *time = json_object_get(body, "time");
    query->store = json_string_value(json_object_get(body, "store"));
    if (!query->store)
        return "\"store\" must be the name of a store";
    if (limit && (!json_is_integer(limit) || json_integer_value(limit) < 1))
        return "\"limit\" must be a number from 1";
    if (time && !json_is_integer(time))
        return "\"time\" must be a time in ms since 1970";
    if (!read_position(json_object_get(body, "next"), &query->position))
        return "\"next\" must be the text that the last response had";
    query->rows_max = (size_t)json_integer_value(limit);
    query->time = time ? json_integer_value(time) : READ_ALL_TIMES;
    return read_range(call, body);
}

void control_query(struct control *control, struct control_request *request, const char *name)
{
    struct query_call *call = mem_zalloc(1, sizeof(*call));
    const char *wrong = read_query(call, request->body);
    call->request = request;
    call->query.name = name;
    call->query.done = query_done;
    if (!wrong) {
        processors_query(control->broker->processors, &call->query);
        return;
    }
    control_refuse(request, 400, "%s", wrong);
    free_call(call);
}
