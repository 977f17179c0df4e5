/*
 * See client.h.
 *
 * Requests are appended to socket.unsent. The event `deliver` passes a part of these bytes to the
 * broker, and schedules itself again unless the broker has paused the connection. The event
 * `collect` receives a part of the broker's output and decodes complete responses.
 *
 * A connection is ended by the client (the event `cut`), by the broker (transport.close), or by the
 * death of the broker. client_forget then reports this to the waiting calls and to the role. It is
 * never called from within a function of the broker.
 */
#include "tests/sim/broker/client.h"
#include "broker/request/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

enum { ARENA_MAX = 64 << 20, IOV_MAX_COUNT = 6 };
/* position of the correlation id in a request: after size (4), API key (2) and version (2) */
enum { CORRELATION_AT = 8 };
static const int64_t ms_ns = CLOCK_NS_PER_MS;

static int64_t lag(struct sim_client *client)
{
    return 1 + (int64_t)random_below(&client->cluster->random, (uint64_t)client->lag_ns);
}

void *scratch_alloc(struct sim_cluster *cluster, size_t size)
{
    void *piece = arena_alloc(&cluster->scratch, size ? size : 1);
    CHECK(piece);
    return piece;
}

void *scratch_array(struct sim_cluster *cluster, const struct struct_table *table, int32_t count)
{
    void *array = codec_array(&cluster->scratch, table, count);
    CHECK(array);
    return array;
}

/* ---- the end of a connection ---- */

static void let_go(struct sim_client *client)
{
    struct sim_cluster *cluster = client->cluster;
    memory_socket_close(&client->socket);
    event_cancel(cluster, &client->deliver);
    event_cancel(cluster, &client->collect);
    if (client->socket.taken < client->socket.unsent.len && client->socket.taken > 0)
        cluster->totals->half_requests++;
}

void client_forget(struct sim_client *client)
{
    if (client->socket.connection)
        return;
    bool was_connected = client->connected;
    client->connected = false;
    event_cancel(client->cluster, &client->cut);
    out_done(&client->socket.unsent);
    out_done(&client->socket.received);
    client->socket.taken = client->socket.parsed = 0;
    struct list *node;
    while ((node = list_pop(&client->calls))) {
        client->call_count--;
        struct sim_call *call = list_entry(node, struct sim_call, link);
        client->cluster->moment++;
        call->answered(client, call, NULL);
    }
    if (was_connected)
        client->lost(client);
}

static void cut_fire(struct event *event)
{
    struct sim_client *client = container_of(event, struct sim_client, cut);
    if (client->socket.connection) {
        client->cluster->totals->resets++;
        cluster_log(client->cluster, "%s: cuts its connection", client->name);
        let_go(client);
    }
    client_forget(client);
}

void client_reset(struct sim_client *client)
{
    event_set(client->cluster, &client->cut, 0);
}

/* Called when the broker closes the connection. The client notices this a little later. */
static void closed(struct sim_client *client)
{
    struct sim_cluster *cluster = client->cluster;
    bool short_of_memory = !list_empty(&cluster->server.broker->memory_waiters) ||
                           broker_response_room(cluster->server.broker) == 0;
    let_go(client);
    cluster->totals->broker_closes++;
    cluster_log(cluster, "%s: the broker closed its connection", client->name);
    if (!client->may_be_closed && !short_of_memory && !cluster->stopping &&
        !cluster->server.sim.dead)
        cluster_fail(
            cluster, "%s: the broker closed its connection, and had no reason", client->name);
    event_set(cluster, &client->cut, 0);
}

/* ---- the network ---- */

/* Choose how many of `len` bytes to transfer: a few, a part, or all. */
static size_t piece(struct sim_cluster *cluster, size_t len)
{
    switch (random_below(&cluster->random, 8)) {
    case 0: return 1 + random_below(&cluster->random, len < 16 ? len : 16);
    case 1:
    case 2: return 1 + random_below(&cluster->random, len);
    default: return len;
    }
}

static void deliver_fire(struct event *event)
{
    struct sim_client *client = container_of(event, struct sim_client, deliver);
    struct sim_cluster *cluster = client->cluster;
    struct memory_socket *socket = &client->socket;
    size_t left = socket->unsent.len - socket->taken, taken = 0;
    if (!socket->connection || socket->paused || left == 0)
        return;
    const uint8_t *data = socket->unsent.data + socket->taken;
    int status = memory_socket_write(socket, piece(cluster, left), &taken);
    sim_note(&cluster->server.sim, data, taken);
    if (status) {
        closed(client);
        return;
    }
    if (socket->unsent.len > 0 && !socket->paused)
        event_set(cluster, &client->deliver, lag(client));
}

static void wants_output(struct transport *transport)
{
    struct sim_client *client = container_of(transport, struct sim_client, socket.transport);
    event_set(client->cluster, &client->collect, lag(client));
}

static void pause(struct transport *transport, bool paused)
{
    struct sim_client *client = container_of(transport, struct sim_client, socket.transport);
    client->socket.paused = paused;
    client->cluster->totals->pauses += paused;
    if (!paused)
        event_set(client->cluster, &client->deliver, lag(client));
}

static void close_now(struct transport *transport)
{
    closed(container_of(transport, struct sim_client, socket.transport));
}

static void response(struct sim_client *client, struct bytes frame)
{
    struct sim_cluster *cluster = client->cluster;
    struct list *first = list_pop(&client->calls);
    if (!first)
        cluster_fail(cluster, "%s: a response without a request", client->name);
    struct sim_call *call = list_entry(first, struct sim_call, link);
    struct reader reader = reader_of(frame);
    struct response_header header;
    client->call_count--;
    void *body =
        memory_response_decode(call->schema, call->version, &reader, &client->arena, &header);
    if (!body)
        cluster_fail(cluster, "%s: a malformed response to %s %d: %s %s", client->name,
            call->schema->name, call->version, reader.field ? reader.field : "",
            reader.reason ? reader.reason : "");
    if (header.correlation_id != call->correlation)
        cluster_fail(cluster, "%s: response %" PRId32 " where %" PRId32 " is due (%s)",
            client->name, header.correlation_id, call->correlation, call->schema->name);
    cluster->moment++;
    cluster->totals->responses++;
    call->answered(client, call, body);
    arena_reset(&client->arena);
}

static void handle_responses(struct sim_client *client)
{
    struct bytes frame;
    while (memory_socket_frame(&client->socket, &frame))
        response(client, frame);
}

/* Receive up to `most` bytes. Returns the number of received bytes. */
static size_t collect(struct sim_client *client, size_t most)
{
    size_t before = client->socket.received.len;
    size_t taken = memory_socket_read(&client->socket, most);
    if (taken)
        sim_note(&client->cluster->server.sim, client->socket.received.data + before, taken);
    return taken;
}

static void collect_fire(struct event *event)
{
    struct sim_client *client = container_of(event, struct sim_client, collect);
    struct sim_cluster *cluster = client->cluster;
    if (!client->socket.connection)
        return;
    if (!cluster->calm && !client->alone && cluster_chance(cluster, 1, 400)) {
        cluster->totals->stalls++;
        int64_t pause_ns = cluster_pick(cluster, 1, 20000) * ms_ns;
        client->stalled_ns = cluster->server.sim.now_ns + pause_ns;
        event_set(cluster, &client->collect, pause_ns);
        return;
    }
    if (collect(client, piece(cluster, 1 << 16)) == 0)
        return;
    event_set(cluster, &client->collect, lag(client));
    handle_responses(client);
}

/* ---- requests ---- */

bool client_connect(struct sim_client *client)
{
    struct sim_cluster *cluster = client->cluster;
    if (client->socket.connection)
        return true;
    if (!cluster->server.broker || cluster->stopping || heap_node_in(&client->cut.node))
        return false;
    cluster->totals->connects++;
    client->connected = true;
    client->lag_ns = cluster_chance(cluster, 1, 12) ? 200 * ms_ns : ms_ns / 2;
    memory_socket_open(&client->socket, &cluster->server, client->name);
    if (!cluster->calm && !client->alone && cluster_chance(cluster, 1, 3))
        event_set(cluster, &client->cut, cluster_pick(cluster, 0, 6000) * ms_ns);
    return true;
}

static void call_begin(struct sim_client *client, struct sim_call *call,
    const struct api_schema *schema, int16_t version)
{
    struct sim_cluster *cluster = client->cluster;
    call->schema = schema;
    call->version = version;
    call->correlation = client->next_correlation++;
    call->sent = ++cluster->moment;
    call->sent_ns = cluster->server.sim.now_ns;
    cluster->totals->requests++;
    cluster_log(
        cluster, "%s: %s %d (%" PRId32 ")", client->name, schema->name, version, call->correlation);
}

static void call_wait(struct sim_client *client, struct sim_call *call)
{
    list_append(&client->calls, &call->link);
    client->call_count++;
}

void client_send(struct sim_client *client, struct sim_call *call, int16_t api, int16_t version,
    const void *body, bool without_response)
{
    struct sim_cluster *cluster = client->cluster;
    CHECK(client->socket.connection);
    call_begin(client, call, api_schema_find(api), version);
    client->newest = client->socket.unsent.len;
    CHECK(request_encode(call->schema, version, call->correlation, bytes_text(client->name), body,
              &client->socket.unsent) == 0);
    arena_reset(&cluster->scratch);
    if (without_response)
        mem_free(call);
    else
        call_wait(client, call);
    if (!client->socket.paused && !heap_node_in(&client->deliver.node))
        event_set(cluster, &client->deliver, lag(client));
}

void client_send_again(
    struct sim_client *client, struct sim_call *copy, const struct sim_call *call)
{
    size_t at = client->newest, len = client->socket.unsent.len - at;
    CHECK(call->correlation == client->next_correlation - 1);
    call_begin(client, copy, call->schema, call->version);
    uint8_t *to = out_add(&client->socket.unsent, len);
    memcpy(to, client->socket.unsent.data + at, len);
    be_put32(client->socket.unsent.data + client->socket.unsent.len - len + CORRELATION_AT,
        (uint32_t)copy->correlation);
    call_wait(client, copy);
}

int16_t client_version(struct sim_client *client, int16_t api, int16_t min)
{
    struct versions served = api_schema_find(api)->served;
    return (int16_t)cluster_pick(client->cluster, min > served.min ? min : served.min, served.max);
}

void client_again(struct sim_client *client, int64_t ms_max)
{
    event_set(client->cluster, &client->act,
        1 + (int64_t)random_below(&client->cluster->random, (uint64_t)(ms_max * ms_ns)));
}

void client_disconnect(struct sim_client *client, bool drain)
{
    if (!client->socket.connection)
        return;
    while (drain && collect(client, SIZE_MAX))
        continue;
    let_go(client);
    if (drain)
        handle_responses(client);
}

/* ---- life ---- */

static void act_fire(struct event *event)
{
    struct sim_client *client = container_of(event, struct sim_client, act);
    client->step(client);
}

void client_init(
    struct sim_client *client, struct sim_cluster *cluster, const char *role, int index)
{
    client->cluster = cluster;
    client->role = role;
    client->index = index;
    (void)snprintf(client->name, sizeof(client->name), "%s-%d", role, index);
    client->socket.transport =
        (struct transport){ .wants_output = wants_output, .pause = pause, .close = close_now };
    client->deliver.fire = deliver_fire;
    client->collect.fire = collect_fire;
    client->cut.fire = cut_fire;
    client->act.fire = act_fire;
    client->next_correlation = (int32_t)random_below(&cluster->random, INT32_MAX / 2);
    arena_init(&client->arena, ARENA_MAX);
    list_init(&client->calls);
    list_append(&cluster->clients, &client->link);
    client_again(client, 20);
}

void client_done(struct sim_client *client)
{
    CHECK(!client->socket.connection);
    event_cancel(client->cluster, &client->act);
    event_cancel(client->cluster, &client->cut);
    list_remove(&client->link);
    memory_socket_done(&client->socket);
    arena_done(&client->arena);
}
