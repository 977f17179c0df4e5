/*
 * test_connection.c - frames, requests, responses and limits of connections to a whole broker.
 */
#include <stdio.h>

#include "broker/config/dynamic_config.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/header.h"
#include "protocol/kafka/messages.h"
#include "tests/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

static struct api_versions_request api_versions_body(void)
{
    struct api_versions_request body;
    codec_defaults(&api_versions_request_message, &body);
    body.client_software_name = bytes_text("test");
    body.client_software_version = bytes_text("1.0");
    return body;
}

static void send_request(
    struct client *client, int16_t api, int16_t version, int32_t correlation_id, const void *body)
{
    client->next_correlation = correlation_id;
    (void)client_send(client, api, version, body);
}

static void ask_versions(struct client *client, int16_t version, int32_t correlation_id)
{
    struct api_versions_request body = api_versions_body();
    send_request(client, API_API_VERSIONS, version, correlation_id, &body);
}

/* Send a JoinGroup request. Its response must wait for the first rebalance of the group. */
static void ask_join_with(
    struct client *client, const char *group, int32_t correlation_id, struct bytes metadata)
{
    struct join_group_request body;
    struct join_group_request_protocol protocol;
    codec_defaults(&join_group_request_message, &body);
    struct_defaults(&join_group_request_protocol_table, &protocol);
    protocol.name = bytes_text("range");
    protocol.metadata = metadata;
    body.group_id = bytes_text(group);
    body.session_timeout_ms = body.rebalance_timeout_ms = 60000;
    body.member_id = bytes_of("", 0);
    body.protocol_type = bytes_text("consumer");
    body.protocols = &protocol;
    body.protocols_count = 1;
    send_request(client, API_JOIN_GROUP, 3, correlation_id, &body);
}

static void ask_join(struct client *client, const char *group, int32_t correlation_id)
{
    ask_join_with(client, group, correlation_id, bytes_text("x"));
}

/* ---- lines of the log ---- */

static struct out log_lines;

static void add_log_line(void *context, enum log_level level, const char *line)
{
    (void)context;
    (void)level;
    out_printf(&log_lines, "%s\n", line);
}

static void capture_log(struct memory_broker *server)
{
    log_lines.len = 0;
    server->sim.platform.log = add_log_line;
}

static bool log_has(const char *text)
{
    out_bytes(&log_lines, "", 1);
    return strstr((const char *)log_lines.data, text);
}

static const char *const delay[] = { "group.initial.rebalance.delay.ms=100", NULL };

/* ---- ApiVersions ---- */

TEST(connection, api_versions_of_every_version)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    for (int16_t version = 0; version <= 4; version++) {
        ask_versions(client, version, 7 + version);
        memory_broker_turn(&server);
        struct api_versions_response *response = client_poll(client, API_API_VERSIONS, version);
        cr_assert_not_null(response);
        cr_assert_eq(client->correlation, 7 + version);
        cr_assert_eq(response->error_code, 0);
        cr_assert_gt(response->api_keys_count, 5);
        for (int i = 0; i < response->api_keys_count; i++) {
            const struct api_schema *schema = api_schema_find(response->api_keys[i].api_key);
            cr_assert_eq(response->api_keys[i].min_version, schema->advertised.min);
            cr_assert_eq(response->api_keys[i].max_version, schema->advertised.max);
        }
    }
    memory_broker_close(&server);
}

/* KIP-511: if the version is unknown, the response has the format of version 0, the error
 * UNSUPPORTED_VERSION and the served versions. */
TEST(connection, api_versions_of_an_unknown_version)
{
    static const int16_t versions[] = { 5, 99, 32767, -1 };
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(versions); i++) {
        /* header version 2 and an unknown body */
        uint8_t frame[] = { 0, 0, 0, 17, 0, 18, 0, 0, 0, 0, 0, 9, 0, 2, 'm', 'e', 0, 0xff, 0xff,
            0xff, 0xff };
        struct client *client = client_connect(&server);
        be_put16(frame + 6, (uint16_t)versions[i]);
        memory_socket_send(&client->socket, frame, sizeof(frame));
        memory_broker_turn(&server);
        struct api_versions_response *response = client_poll(client, API_API_VERSIONS, 0);
        cr_assert_not_null(response, "version %d", versions[i]);
        cr_assert_eq(client->correlation, 9);
        cr_assert_eq(response->error_code, KAFKA_ERROR_UNSUPPORTED_VERSION);
        cr_assert_eq(response->api_keys_count, 1);
        cr_assert_eq(response->api_keys[0].api_key, 18);
        cr_assert_eq(response->api_keys[0].max_version, 4);
        ask_versions(client, 4, 10);
        memory_broker_turn(&server);
        cr_assert_eq(client_skip_response(client), 10);
    }
    memory_broker_close(&server);
}

TEST(connection, api_versions_wants_a_name)
{
    static const char *const bad[] = { "", "-a", "a-", ".", "a b", "a\xc3\xa9" };
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        struct api_versions_request body = api_versions_body();
        body.client_software_name = bytes_text(bad[i]);
        send_request(client, API_API_VERSIONS, 3, 1, &body);
        memory_broker_turn(&server);
        struct api_versions_response *response = client_poll(client, API_API_VERSIONS, 3);
        cr_assert_not_null(response);
        cr_assert_eq(response->error_code, KAFKA_ERROR_INVALID_REQUEST, "'%s'", bad[i]);
    }
    memory_broker_close(&server);
}

/* ---- frames ---- */

TEST(connection, split_at_every_byte)
{
    struct memory_broker server;
    struct out two = { 0 };
    struct api_versions_request body = api_versions_body();
    const struct api_schema *schema = api_schema_find(API_API_VERSIONS);
    memory_broker_open(&server, NULL);
    cr_assert_eq(request_encode(schema, 3, 1, bytes_text("me"), &body, &two), 0);
    cr_assert_eq(request_encode(schema, 0, 2, bytes_text("me"), &body, &two), 0);
    for (size_t at = 0; at <= two.len; at++) {
        struct client *client = client_connect(&server);
        memory_socket_send(&client->socket, two.data, at);
        memory_broker_turn(&server);
        memory_socket_send(&client->socket, two.data + at, two.len - at);
        memory_broker_turn(&server);
        cr_assert_eq(client_skip_response(client), 1);
        cr_assert_eq(client_skip_response(client), 2);
        cr_assert_eq(client_skip_response(client), -1);
        client_close(client);
    }
    struct client *client = client_connect(&server);
    for (size_t at = 0; at < two.len; at++) {
        memory_socket_send(&client->socket, two.data + at, 1);
        memory_broker_turn(&server);
    }
    cr_assert_eq(client_skip_response(client), 1);
    cr_assert_eq(client_skip_response(client), 2);
    out_done(&two);
    memory_broker_close(&server);
}

/* Expect that the broker closes the connection and logs the reason. */
static void expect_closed(
    struct memory_broker *server, const void *data, size_t len, const char *why)
{
    struct client *client = client_connect(server);
    memory_broker_run(server, 1000); /* the broker logs at most one such line per second */
    capture_log(server);
    memory_socket_send(&client->socket, data, len);
    memory_broker_turn(server);
    cr_assert_null(client->connection, "not closed: %s", why);
    cr_assert(log_has(why), "%s", (const char *)log_lines.data);
    client_close(client);
}

TEST(connection, what_is_no_request_is_closed_with_a_reason)
{
    static const uint8_t tls[] = { 0x16, 3, 1, 0, 200, 1, 0, 0, 196, 3, 3 };
    static const uint8_t negative[] = { 0xff, 0xff, 0xff, 0xff };
    static const uint8_t giant[] = { 0x7f, 0xff, 0xff, 0xff };
    static const uint8_t empty[] = { 0, 0, 0, 0 };
    static const uint8_t key[] = { 0, 0, 0, 10, 0, 99, 0, 7, 0, 0, 0, 1, 0xff, 0xff };
    static const uint8_t version[] = { 0, 0, 0, 11, 0, 11, 0, 77, 0, 0, 0, 1, 0xff, 0xff, 0 };
    static const uint8_t header[] = { 0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 9 };
    static const uint8_t cut[] = { 0, 0, 0, 12, 0, 12, 0, 0, 0, 0, 0, 1, 0xff, 0xff, 0, 9 };
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    expect_closed(&server, tls, sizeof(tls), "speaks TLS");
    expect_closed(&server, "GET / HTTP/1.1\r\n", 16, "speaks HTTP");
    expect_closed(&server, negative, sizeof(negative), "negative");
    expect_closed(&server, "SSH-2.0-OpenSSH", 15, "speaks no Kafka");
    expect_closed(&server, "*1\r\n$4\r\nPING", 13, "speaks no Kafka");
    expect_closed(&server, giant, sizeof(giant),
        "of 2147483647 bytes is larger than socket.request.max.bytes=104857600");
    expect_closed(&server, empty, sizeof(empty), "malformed request header");
    expect_closed(&server, key, sizeof(key), "API key 99 (version 7) is not offered");
    expect_closed(&server, version, sizeof(version), "JoinGroup version 77 is not served (0 to 9");
    expect_closed(&server, header, sizeof(header), "malformed request header");
    expect_closed(&server, cut, sizeof(cut), "malformed Heartbeat version 0, field GroupId");
    cr_assert_eq(server.broker->counters.bad_frames, 11);
    memory_broker_close(&server);
    out_done(&log_lines);
}

TEST(connection, lines_about_clients_are_few)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    memory_broker_run(&server, 1000);
    capture_log(&server);
    for (int i = 0; i < 100; i++) {
        struct client *client = client_connect(&server);
        memory_socket_send(&client->socket, "GET / HTTP/1.1\r\n", 16);
        client_close(client);
    }
    size_t lines = 0;
    for (size_t i = 0; i < log_lines.len; i++)
        lines += log_lines.data[i] == '\n';
    cr_assert_leq(lines, 6);
    cr_assert_geq(lines, 1);
    memory_broker_close(&server);
    out_done(&log_lines);
}

/* ---- order and limits ---- */

TEST(connection, answers_leave_in_order)
{
    struct memory_broker server;
    memory_broker_open(&server, delay);
    struct client *client = client_connect(&server);
    ask_versions(client, 0, 1);
    ask_join(client, "g", 2);
    ask_versions(client, 0, 3);
    ask_versions(client, 3, 4);
    memory_broker_turn(&server);
    cr_assert_eq(client_skip_response(client), 1);
    cr_assert_eq(client_skip_response(client), -1, "the join has not ended");
    memory_broker_run(&server, 200);
    cr_assert_eq(client_skip_response(client), 2);
    cr_assert_eq(client_skip_response(client), 3);
    cr_assert_eq(client_skip_response(client), 4);
    memory_broker_close(&server);
}

TEST(connection, pipelined_requests_are_limited_and_all_answered)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "group.initial.rebalance.delay.ms=100",
                                    "connection.inflight.requests.max=10", NULL });
    struct client *client = client_connect(&server);
    for (int i = 0; i < 35; i++) {
        char group[20];
        (void)snprintf(group, sizeof(group), "g%d", i);
        ask_join(client, group, i);
        memory_broker_turn(&server);
    }
    cr_assert(client->socket.paused);
    cr_assert_eq(server.broker->counters.requests, 10);
    for (int i = 0; i < 35; i++) {
        if (i % 10 == 0)
            memory_broker_run(&server, 200);
        cr_assert_eq(client_skip_response(client), i);
    }
    cr_assert_not(client->socket.paused);
    memory_broker_close(&server);
}

TEST(connection, bytes_in_flight_are_limited)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "group.initial.rebalance.delay.ms=100",
                                    "connection.inflight.bytes.max=4096", NULL });
    struct client *client = client_connect(&server);
    char group[2001];
    memset(group, 'g', 2000);
    group[2000] = 0;
    for (int i = 0; i < 5; i++) {
        group[0] = (char)('a' + i);
        ask_join(client, group, i);
    }
    memory_broker_turn(&server);
    /* the second request exceeds connection.inflight.bytes.max */
    cr_assert_eq(server.broker->counters.requests, 2);
    memory_broker_run(&server, 400);
    for (int i = 0; i < 5; i++)
        cr_assert_eq(client_skip_response(client), i);
    memory_broker_close(&server);
}

TEST(connection, a_client_that_does_not_read_is_not_handled_on)
{
    enum { COUNT = 40000 };
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client->socket.read_max = 0;
    for (int i = 0; i < COUNT; i++) {
        ask_versions(client, 0, i);
        if (i % 1000 == 0)
            memory_broker_turn(&server);
    }
    memory_broker_turn(&server);
    cr_assert(client->socket.paused);
    cr_assert_lt(server.broker->memory.responses, CONNECTION_OUTPUT_MAX + 10000);
    cr_assert_lt(server.broker->counters.requests, COUNT);
    client->socket.read_max = 10007; /* the client reads at most this many bytes at a time */
    for (int i = 0; i < COUNT; i++) {
        int32_t next;
        while ((next = client_skip_response(client)) == -1)
            memory_broker_turn(&server);
        cr_assert_eq(next, i);
    }
    memory_broker_close(&server);
}

TEST(connection, goes_away_while_its_requests_wait)
{
    struct memory_broker server;
    memory_broker_open(&server, delay);
    for (int i = 0; i < 3; i++) {
        struct client *client = client_connect(&server);
        ask_join(client, "g", 1);
        ask_join(client, "h", 2);
        ask_versions(client, 0, 3);
        memory_broker_turn(&server);
        client_close(client);
    }
    memory_broker_run(&server, 1000);
    memory_broker_close(&server);
}

TEST(connection, idle_ones_are_closed)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "connections.max.idle.ms=1000",
                                    "group.initial.rebalance.delay.ms=5000", NULL });
    struct client *idle = client_connect(&server), *busy = client_connect(&server);
    struct client *waiting = client_connect(&server);
    ask_join(waiting, "g", 1);
    for (int i = 0; i < 4; i++) {
        ask_versions(busy, 0, i);
        memory_broker_run(&server, 500);
    }
    cr_assert_null(idle->connection);
    cr_assert_not_null(busy->connection);
    cr_assert_not_null(waiting->connection);
    memory_broker_close(&server);
}

/* A client is disconnected if its first request is not complete in time, even if it sends a byte
 * now and then. */
TEST(connection, the_first_request_has_a_deadline)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "connections.first.request.max.ms=2000", NULL });
    struct client *silent = client_connect(&server), *slow = client_connect(&server);
    struct client *good = client_connect(&server);
    ask_versions(good, 0, 1);
    for (int i = 0; i < 6; i++) {
        cr_assert_eq(silent->connection != NULL, i < 4, "after %d ms", i * 500);
        cr_assert_eq(slow->connection != NULL, i < 4);
        memory_socket_send(&slow->socket, &"\0\0\0\x10\0\x12"[i], 1);
        memory_broker_run(&server, 500);
    }
    cr_assert_not_null(good->connection, "after the first there is only connections.max.idle.ms");
    memory_broker_close(&server);
}

/* ---- memory ---- */

static void announce(struct client *client, uint32_t size)
{
    uint8_t head[5000];
    memset(head, 0, sizeof(head));
    be_put32(head, size);
    head[5] = 18;
    memory_socket_send(&client->socket, head, sizeof(head));
}

TEST(connection, large_requests_share_memory)
{
    enum { SIZE = 20 << 20 };
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *first = client_connect(&server), *second = client_connect(&server);
    struct client *small = client_connect(&server);
    announce(first, SIZE);
    announce(second, SIZE);
    memory_broker_turn(&server);
    cr_assert_not(first->socket.paused);
    cr_assert(second->socket.paused);
    ask_versions(small, 0, 1);
    memory_broker_turn(&server);
    cr_assert_eq(client_skip_response(small), 1);
    /* ApiVersions v0 of 20 MiB: the broker ignores the bytes after the body. */
    uint8_t *rest = mem_zalloc(1, SIZE);
    memory_socket_send(&first->socket, rest, SIZE + 4 - 5000);
    memory_broker_turn(&server);
    cr_assert_eq(client_skip_response(first), 0);
    cr_assert_not(second->socket.paused);
    memory_socket_send(&second->socket, rest, SIZE + 4 - 5000);
    memory_broker_turn(&server);
    cr_assert_eq(client_skip_response(second), 0);
    mem_free(rest);
    memory_broker_close(&server);
}

TEST(connection, who_holds_memory_and_stalls_is_closed_when_others_wait)
{
    enum { SIZE = 20 << 20 };
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "connections.first.request.max.ms=-1", NULL });
    struct client *first = client_connect(&server), *second = client_connect(&server);
    announce(first, SIZE);
    memory_broker_run(&server, 60000);
    cr_assert_not_null(first->connection, "no other client needs the memory");
    announce(second, SIZE);
    memory_broker_run(&server, 3000);
    cr_assert_null(first->connection);
    cr_assert_not_null(second->connection);
    cr_assert_not(second->socket.paused);
    memory_broker_close(&server);
}

/* The request contains many empty names: each has 2 bytes in the frame, but 32 bytes in memory. */
TEST(connection, decoding_takes_a_bounded_amount_of_memory)
{
    enum { COUNT = 20000 };
    struct memory_broker server;
    struct out frame = { 0 };
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    memory_broker_run(&server, 1000);
    be_put32(out_add(&frame, 4), 10 + 4 + 2 * COUNT);
    out_bytes(&frame, "\0\3\0\1\0\0\0\1\xff\xff", 10); /* header of a Metadata request, version 1 */
    be_put32(out_add(&frame, 4), COUNT);
    memset(out_add(&frame, 2 * COUNT), 0, 2 * COUNT);
    capture_log(&server);
    memory_socket_send(&client->socket, frame.data, frame.len);
    memory_broker_turn(&server);
    cr_assert_null(client->connection);
    cr_assert(log_has("more elements than its size allows"), "%s", (const char *)log_lines.data);
    out_done(&frame);
    memory_broker_close(&server);
    out_done(&log_lines);
}

/* When the memory for requests is used up, a client with many open requests must wait, but every
 * other client can still have one request handled. */
TEST(connection, pipelines_share_memory_but_one_request_each_goes_on)
{
    enum { GREEDY = 60, MODEST = 10 };
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "group.initial.rebalance.delay.ms=1000", NULL });
    server.config.requests_bytes_max = 20000;
    dynamic_config_changed(server.broker->dynamic_config);
    struct client *greedy = client_connect(&server), *modest[MODEST];
    char group[20];
    for (int i = 0; i < GREEDY; i++) {
        (void)snprintf(group, sizeof(group), "g%d", i);
        ask_join(greedy, group, i);
    }
    memory_broker_turn(&server);
    uint64_t taken = server.broker->counters.requests;
    cr_assert_lt(taken, GREEDY);
    cr_assert_lt(server.broker->memory.requests, 22000);
    for (int i = 0; i < MODEST; i++) {
        modest[i] = client_connect(&server);
        (void)snprintf(group, sizeof(group), "m%d", i);
        ask_join(modest[i], group, i);
    }
    memory_broker_turn(&server);
    cr_assert_eq(server.broker->counters.requests, taken + MODEST);
    memory_broker_run(&server, 10000);
    for (int i = 0; i < GREEDY; i++)
        cr_assert_eq(client_skip_response(greedy), i);
    for (int i = 0; i < MODEST; i++)
        cr_assert_eq(client_skip_response(modest[i]), i);
    memory_broker_close(&server);
}

/* Two requests are larger than the memory limit of frames. The second one is read only after the
 * response to the first one. Meanwhile small requests are handled. */
TEST(connection, requests_above_the_share_of_frames_come_one_at_a_time)
{
    enum { SIZE = 200000 };
    static const uint8_t metadata[SIZE];
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "group.initial.rebalance.delay.ms=1000",
                                    "queued.max.request.bytes=65536", NULL });
    struct client *first = client_connect(&server), *second = client_connect(&server);
    struct client *small = client_connect(&server);
    ask_join_with(first, "a", 1, bytes_of(metadata, SIZE));
    ask_join_with(second, "b", 2, bytes_of(metadata, SIZE));
    ask_versions(small, 0, 3);
    memory_broker_turn(&server);
    cr_assert_eq(client_skip_response(small), 3);
    cr_assert(second->socket.paused);
    cr_assert_gt(second->socket.unsent.len - second->socket.taken, SIZE / 2, "it was not read");
    cr_assert_gt(server.broker->memory.oversized, SIZE);
    cr_assert_lt(server.broker->memory.oversized, 2 * SIZE);
    memory_broker_run(&server, 10000);
    cr_assert_eq(client_skip_response(first), 1);
    cr_assert_eq(client_skip_response(second), 2);
    cr_assert_eq(server.broker->memory.oversized, 0);
    memory_broker_close(&server);
}

/* When the requests in progress use twice the memory limit, no other request is handled until a
 * response is sent. */
TEST(connection, handling_stops_when_memory_is_used_up)
{
    enum { CLIENTS = 100 };
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "group.initial.rebalance.delay.ms=1000", NULL });
    server.config.requests_bytes_max = 10000;
    dynamic_config_changed(server.broker->dynamic_config);
    struct client *clients[CLIENTS];
    char group[20];
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = client_connect(&server);
        (void)snprintf(group, sizeof(group), "g%d", i);
        ask_join(clients[i], group, i);
    }
    memory_broker_turn(&server);
    cr_assert_lt(server.broker->counters.requests, CLIENTS);
    cr_assert_lt(server.broker->memory.requests, 22000);
    memory_broker_run(&server, 20000);
    for (int i = 0; i < CLIENTS; i++)
        cr_assert_eq(client_skip_response(clients[i]), i);
    memory_broker_close(&server);
}

/* Many clients request the metadata of all topics with a few bytes each, and do not read the
 * response. */
TEST(connection, long_answers_are_not_made_without_memory_for_them)
{
    enum { CLIENTS = 40, TOPICS = 200 };
    struct memory_broker server;
    struct arena arena;
    struct create_topics_request create;
    memory_broker_open(&server, NULL);
    arena_init(&arena, 1 << 20);
    codec_defaults(&create_topics_request_message, &create);
    create.topics = codec_array(&arena, &create_topics_request_creatable_topic_table, TOPICS);
    create.topics_count = TOPICS;
    for (int i = 0; i < TOPICS; i++) {
        char *name = arena_alloc(&arena, 16);
        (void)snprintf(name, 16, "t%d", i);
        create.topics[i].name = bytes_text(name);
        create.topics[i].num_partitions = 1;
        create.topics[i].replication_factor = 1;
    }
    struct client *first = client_connect(&server), *clients[CLIENTS];
    send_request(first, API_CREATE_TOPICS, 4, 1, &create);
    memory_broker_run(&server, 1000);
    cr_assert_eq(client_skip_response(first), 1);
    server.config.responses_bytes_max = 40000; /* a response needs about 8,000 bytes */
    dynamic_config_changed(server.broker->dynamic_config);
    struct metadata_request all;
    codec_defaults(&metadata_request_message, &all);
    all.topics_count = -1;
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = client_connect(&server);
        clients[i]->socket.read_max = 0;
        send_request(clients[i], API_METADATA, 4, i, &all);
        memory_broker_turn(&server);
    }
    cr_assert_gt(server.broker->memory.responses, 20000);
    cr_assert_lt(server.broker->memory.responses, 40000);
    ask_versions(first, 0, 2);
    memory_broker_turn(&server);
    cr_assert_eq(client_skip_response(first), 2, "a short answer does not wait");
    struct end_txn_request end;
    codec_defaults(&end_txn_request_message, &end);
    end.transactional_id = bytes_text("x");
    send_request(first, API_END_TXN, 3, 3, &end);
    memory_broker_turn(&server);
    cr_assert_eq(client_skip_response(first), 3, "nor does a transaction");
    for (int i = 0; i < CLIENTS; i++)
        clients[i]->socket.read_max = SIZE_MAX;
    for (int i = 0; i < CLIENTS; i++)
        memory_broker_turn(&server);
    for (int i = 0; i < CLIENTS; i++)
        cr_assert_eq(client_skip_response(clients[i]), i);
    arena_done(&arena);
    memory_broker_close(&server);
}

/* ---- bad input ---- */

static void feed_garbage(
    struct memory_broker *server, struct random *random, size_t size, bool framed)
{
    struct client *client = client_connect(server);
    uint8_t *data = mem_alloc(size + 4);
    random_bytes(random, data, size + 4);
    if (framed)
        be_put32(data, (uint32_t)size);
    if (framed && size >= 4 && random_chance(random, 1, 2)) {
        /* an existing API key, and a version that is probably valid */
        be_put16(data + 4, (uint16_t)random_below(random, 61));
        be_put16(data + 6, (uint16_t)random_below(random, 14));
    }
    memory_socket_send(&client->socket, data, size + 4);
    memory_broker_turn(server);
    client_close(client);
    mem_free(data);
}

TEST(connection, garbage_of_every_length)
{
    struct memory_broker server;
    struct random random = random_seeded(1);
    memory_broker_open(&server, NULL);
    for (size_t size = 0; size <= 4096; size++) {
        feed_garbage(&server, &random, size, true);
        feed_garbage(&server, &random, size, false);
    }
    for (int i = 0; i < 2000; i++)
        feed_garbage(&server, &random, random_below(&random, 1 << 20), true);
    struct client *client = client_connect(&server);
    ask_versions(client, 0, 1);
    memory_broker_turn(&server);
    cr_assert_eq(client_skip_response(client), 1);
    memory_broker_close(&server);
}

/* Encode a random request of any API and version. */
static void random_request(struct random *random, struct out *to)
{
    const struct api_schema *schema = &api_schemas[random_below(random, API_SCHEMA_COUNT)];
    int16_t version = (int16_t)random_between(random, schema->served.min, schema->served.max);
    struct arena arena;
    arena_init(&arena, 1 << 20);
    struct filler filler = { .random = *random,
        .arena = &arena,
        .fill = random_chance(random, 1, 4) ? FILL_NULLS : FILL_RANDOM,
        .version = version };
    void *body = arena_alloc(&arena, schema->request->body->size);
    messages_fill(&filler, schema->request->body, body);
    *random = filler.random;
    cr_assert_eq(request_encode(schema, version, 1, bytes_text("me"), body, to), 0);
    arena_done(&arena);
}

/* Each request is cut at a random byte, then the client disconnects. */
TEST(connection, cut_requests_of_every_api)
{
    struct memory_broker server;
    struct random random = random_seeded(2);
    memory_broker_open(&server, delay);
    for (int i = 0; i < 2000; i++) {
        struct out frame = { 0 };
        struct client *client = client_connect(&server);
        random_request(&random, &frame);
        size_t cut = random_below(&random, frame.len) + 1;
        if (cut > 4 && random_chance(&random, 1, 2))
            be_put32(frame.data, (uint32_t)cut - 4); /* the frame is complete, the message is not */
        memory_socket_send(&client->socket, frame.data, cut);
        memory_broker_turn(&server);
        client_close(client);
        out_done(&frame);
    }
    memory_broker_run(&server, 60000);
    memory_broker_close(&server);
}

TEST(connection, flipped_bits_in_requests_of_every_api)
{
    struct memory_broker server;
    struct random random = random_seeded(3);
    memory_broker_open(&server, delay);
    for (int i = 0; i < 10000; i++) {
        struct out frame = { 0 };
        struct client *client = client_connect(&server);
        random_request(&random, &frame);
        for (uint64_t flips = random_below(&random, 4); flips > 0; flips--)
            frame.data[4 + random_below(&random, frame.len - 4)] ^=
                (uint8_t)(1 << random_below(&random, 8));
        memory_socket_send(&client->socket, frame.data, frame.len);
        memory_broker_turn(&server);
        if (random_chance(&random, 1, 10))
            memory_broker_run(&server, 10);
        client_close(client);
        out_done(&frame);
    }
    memory_broker_run(&server, 600000);
    memory_broker_close(&server);
}
