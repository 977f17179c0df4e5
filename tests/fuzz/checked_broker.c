/* See checked_broker.h. */
#include "tests/fuzz/checked_broker.h"

#include "broker/request/api.h"
#include "protocol/kafka/messages.h"

enum { RESPONSE_ARENA_MAX = 64 << 20 };

struct pending_request {
    const struct api_schema *api; /* NULL: the broker has to close the connection */
    bool silent;                  /* a Produce with acks=0: has no response */
    int16_t version;
    int32_t correlation_id;
};

/* ---- requests that wait for a response ---- */

static bool is_silent(struct bytes frame)
{
    struct request_header header;
    struct produce_request body;
    struct reader reader = reader_of(frame);
    struct arena arena;
    arena_init(&arena, RESPONSE_ARENA_MAX);
    bool silent = request_header_decode(&reader, &header) == 0 &&
                  header.request_api_key == API_PRODUCE &&
                  codec_decode(&produce_request_message, header.request_api_version, &reader,
                      &arena, &body) == 0 &&
                  body.acks == 0;
    arena_done(&arena);
    return silent;
}

static void note_request(struct checked_client *client, struct bytes frame)
{
    struct pending_request pending = { 0 };
    if (frame.len >= 8) {
        int16_t key = (int16_t)be_get16(frame.data), version = (int16_t)be_get16(frame.data + 2);
        if (api_find(key))
            pending.api = api_schema_find(key);
        if (pending.api && !versions_have(pending.api->served, version))
            version = key == API_API_VERSIONS ? 0 : version;
        pending.version = version;
        pending.silent = is_silent(frame);
        pending.correlation_id = (int32_t)be_get32(frame.data + 4);
    }
    out_bytes(&client->pending, &pending, sizeof(pending));
}

static void drop_front(struct out *out, size_t len)
{
    out->len -= len;
    if (out->len > 0)
        memmove(out->data, out->data + len, out->len);
}

static void note_sent(struct checked_client *client, const uint8_t *data, size_t len)
{
    struct out *sent = &client->sent;
    size_t at = 0;
    out_bytes(sent, data, len);
    while (sent->len - at >= 4 && sent->len - at - 4 >= be_get32(sent->data + at)) {
        size_t size = be_get32(sent->data + at);
        note_request(client, bytes_of(sent->data + at + 4, size));
        at += 4 + size;
    }
    drop_front(sent, at);
}

/* Return the request that this response belongs to. */
static struct pending_request take_pending(struct checked_client *client, int32_t correlation_id)
{
    while (client->pending_first < client->pending.len) {
        struct pending_request pending;
        memcpy(&pending, client->pending.data + client->pending_first, sizeof(pending));
        client->pending_first += sizeof(pending);
        CHECK(pending.api); /* fails if the broker should have closed the connection */
        if (pending.silent)
            continue;
        CHECK(pending.correlation_id == correlation_id);
        return pending;
    }
    check_failed(__FILE__, __LINE__, "a response without a request");
}

static void check_response(struct checked_client *client, struct bytes frame)
{
    struct checked_broker *checked = client->owner;
    struct response_header header;
    struct arena arena;
    CHECK(frame.len >= 4);
    struct pending_request pending = take_pending(client, (int32_t)be_get32(frame.data));
    arena_init(&arena, RESPONSE_ARENA_MAX);
    struct reader reader = reader_of(frame);
    void *body = memory_response_decode(pending.api, pending.version, &reader, &arena, &header);
    CHECK(body);
    checked->responses++;
    if (checked->answered)
        checked->answered(checked->context, pending.api, pending.version, body);
    arena_done(&arena);
}

static void check_responses(struct checked_broker *checked)
{
    for (int i = 0; i < CHECKED_CLIENTS; i++) {
        struct bytes frame;
        struct checked_client *client = &checked->clients[i];
        while (client->socket.connection && memory_socket_frame(&client->socket, &frame))
            check_response(client, frame);
    }
}

/* ---- clients ---- */

bool checked_client_is_open(const struct checked_client *client)
{
    return client->socket.connection != NULL;
}

void checked_client_close(struct checked_client *client)
{
    memory_socket_close(&client->socket);
}

void checked_client_send(struct checked_client *client, const void *data, size_t len)
{
    if (!client->socket.connection) {
        client->sent.len = client->pending.len = client->pending_first = 0;
        memory_socket_open(&client->socket, &client->owner->server, "c");
    }
    memory_socket_send(&client->socket, data, len);
    /* If the broker has refused a request, it has closed the connection, and no response can
     * follow. Do not decode such a request here: bad_inputs.c measures the memory of a refusal, and
     * would count the memory for this decoding, too. */
    if (checked_client_is_open(client))
        note_sent(client, data, len);
}

/* ---- the broker ---- */

void checked_broker_turn(struct checked_broker *checked)
{
    memory_broker_turn(&checked->server);
    check_responses(checked);
}

void checked_broker_run(struct checked_broker *checked, int64_t ms)
{
    memory_broker_run(&checked->server, ms);
    check_responses(checked);
}

void checked_broker_open(struct checked_broker *checked, const char *const *options)
{
    *checked = (struct checked_broker){ 0 };
    for (int i = 0; i < CHECKED_CLIENTS; i++)
        checked->clients[i].owner = checked;
    memory_broker_open(&checked->server, options);
}

void checked_broker_restart(
    struct checked_broker *checked, bool power_cut, const char *const *options)
{
    memory_broker_crash(&checked->server, power_cut);
    memory_broker_start(&checked->server, options);
}

void checked_broker_close(struct checked_broker *checked)
{
    memory_broker_close(&checked->server);
    for (int i = 0; i < CHECKED_CLIENTS; i++) {
        out_done(&checked->clients[i].sent);
        out_done(&checked->clients[i].pending);
    }
}
