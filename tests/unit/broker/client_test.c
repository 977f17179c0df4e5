/* See client_test.h. */
#include "tests/unit/broker/client_test.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "broker/persistence/commit.h"
#include "broker/request/connection.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

enum { ARENA_MAX = 512 << 20, STEPS_MAX = 2000000 };

static void destroy_client(struct memory_socket *socket)
{
    client_close(container_of(socket, struct client, socket));
}

static void close_connection(struct transport *transport)
{
    struct client *client = container_of(transport, struct client, socket.transport);
    client->connection = NULL;
    memory_socket_close(&client->socket);
}

struct client *client_connect(struct memory_broker *server)
{
    struct client *client = mem_zalloc(1, sizeof(*client));
    client->server = server;
    client->id = "test";
    client->next_correlation = 1;
    client->socket.destroy = destroy_client;
    arena_init(&client->arena, ARENA_MAX);
    memory_socket_open(&client->socket, server, "127.0.0.1:50000");
    client->socket.transport.close = close_connection;
    client->connection = client->socket.connection;
    return client;
}

struct client *client_connect_as(struct memory_broker *server, const char *user)
{
    struct client *client = client_connect(server);
    connection_set_principal(client->connection, user);
    return client;
}

void client_close(struct client *client)
{
    memory_socket_done(&client->socket);
    arena_done(&client->arena);
    mem_free(client);
}

void *client_alloc(struct client *client, size_t size)
{
    void *piece = arena_alloc(&client->arena, size);
    cr_assert_not_null(piece);
    return piece;
}

int32_t client_send(struct client *client, int16_t api, int16_t version, const void *request)
{
    const struct api_schema *schema = api_schema_find(api);
    int32_t correlation = client->next_correlation++;
    struct out out = { 0 };
    cr_assert_eq(
        request_encode(schema, version, correlation, bytes_text(client->id), request, &out), 0,
        "%s %d cannot be encoded", schema->name, version);
    memory_socket_send(&client->socket, out.data, out.len);
    out_done(&out);
    return correlation;
}

void client_send_raw(struct client *client, const void *data, size_t len)
{
    uint8_t size[4];
    be_put32(size, (uint32_t)len);
    memory_socket_send(&client->socket, size, sizeof(size));
    memory_socket_send(&client->socket, data, len);
}

void *client_poll(struct client *client, int16_t api, int16_t version)
{
    const struct api_schema *schema = api_schema_find(api);
    struct response_header header;
    struct bytes frame;
    if (!memory_socket_frame(&client->socket, &frame))
        return NULL;
    uint8_t *copy = arena_copy(&client->arena, frame.data, frame.len);
    cr_assert_not_null(copy);
    struct reader reader = reader_of(bytes_of(copy, frame.len));
    void *response = memory_response_decode(schema, version, &reader, &client->arena, &header);
    cr_assert_not_null(response, "the response to %s %d cannot be decoded: %s", schema->name,
        version, reader.reason ? reader.reason : "it is longer");
    client->correlation = header.correlation_id;
    return response;
}

int32_t client_skip_response(struct client *client)
{
    struct bytes frame;
    return memory_socket_frame(&client->socket, &frame) ? (int32_t)be_get32(frame.data) : -1;
}

void *client_receive(struct client *client, int16_t api, int16_t version)
{
    for (int i = 0; i < STEPS_MAX; i++) {
        memory_broker_turn(client->server);
        void *response = client_poll(client, api, version);
        if (response || !client->connection)
            return response;
        cr_assert(sim_step(&client->server->sim), "no event is left, and no response to %s came",
            api_schema_find(api)->name);
    }
    cr_assert_fail("no response");
    return NULL;
}

void *client_call(struct client *client, int16_t api, int16_t version, const void *request)
{
    (void)client_send(client, api, version, request);
    return client_receive(client, api, version);
}

/* ---- helpers for frequent requests --------------------------------------------------------- */

void client_create_topic(
    struct client *client, const char *name, int32_t partitions, const char *const *configs)
{
    struct create_topics_request request;
    struct create_topics_request_creatable_topic topic;
    struct create_topics_request_creatable_topic_config values[16];
    codec_defaults(&create_topics_request_message, &request);
    struct_defaults(&create_topics_request_creatable_topic_table, &topic);
    topic.name = bytes_text(name);
    topic.num_partitions = partitions;
    topic.replication_factor = -1;
    topic.configs = values;
    for (; configs && *configs; configs++) {
        const char *equals = strchr(*configs, '=');
        values[topic.configs_count].name = bytes_of(*configs, (size_t)(equals - *configs));
        values[topic.configs_count++].value = bytes_text(equals + 1);
    }
    request.topics = &topic;
    request.topics_count = 1;
    struct create_topics_response *response = client_call(client, API_CREATE_TOPICS, 5, &request);
    cr_assert_not_null(response);
    cr_assert_eq(response->topics[0].error_code, 0, "topic %s: %s %.*s", name,
        error_name(response->topics[0].error_code), (int)response->topics[0].error_message.len,
        response->topics[0].error_message.data);
}

struct bytes client_batch(struct client *client, enum codec codec, int32_t first, int32_t count)
{
    struct batch_builder builder = { 0 };
    struct batch_options options = batch_options_plain(codec);
    struct compressor compressor;
    struct out out = { 0 };
    compressor_init(&compressor);
    batch_builder_begin(&builder, &options);
    for (int32_t i = 0; i < count; i++) {
        char value[32];
        (void)snprintf(value, sizeof(value), "value-%d", first + i);
        struct record_view record = { .timestamp = 1000 + i, .value = bytes_text(value) };
        cr_assert_eq(batch_builder_append(&builder, &record), 0);
    }
    cr_assert_eq(batch_builder_finish(&builder, &compressor, &out), 0);
    uint8_t *copy = client_alloc(client, out.len);
    memcpy(copy, out.data, out.len);
    struct bytes batch = bytes_of(copy, out.len);
    out_done(&out);
    batch_builder_done(&builder);
    compressor_done(&compressor);
    return batch;
}

static int put_filler(struct memory_broker *server, size_t size)
{
    static uint8_t data[60000];
    struct commit *filler = commit_create_background(server->broker);
    write_batch_put(&filler->writes, STORE_TASK, bytes_text("filler"), bytes_of(data, size));
    return commit_run(filler);
}

void client_fill_log(struct memory_broker *server)
{
    static const size_t sizes[] = { 60000, 1000, 1 };
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        int status;
        while ((status = put_filler(server, sizes[i])) == 0)
            continue;
        cr_assert_eq(status, -EAGAIN);
    }
}

struct uuid client_topic_id(struct client *client, const char *topic)
{
    struct topic *found = storage_topic(client->server->broker->storage, bytes_text(topic));
    return found ? found->id : (struct uuid){ { 0 } };
}

struct produce_response_partition_produce_response *client_produce_at(struct client *client,
    int16_t version, int16_t acks, const char *topic, int32_t partition, struct bytes batch)
{
    struct produce_request request;
    struct produce_request_topic_produce_data data;
    struct produce_request_partition_produce_data part;
    codec_defaults(&produce_request_message, &request);
    struct_defaults(&produce_request_topic_produce_data_table, &data);
    struct_defaults(&produce_request_partition_produce_data_table, &part);
    part.index = partition;
    part.records = (struct records){ .data = batch.data, .len = batch.len };
    data.name = bytes_text(topic);
    data.topic_id = client_topic_id(client, topic);
    data.partition_data = &part;
    data.partition_data_count = 1;
    request.acks = acks;
    request.timeout_ms = 30000;
    request.topic_data = &data;
    request.topic_data_count = 1;
    (void)client_send(client, API_PRODUCE, version, &request);
    if (acks == 0)
        return NULL;
    struct produce_response *response = client_receive(client, API_PRODUCE, version);
    return response ? &response->responses[0].partition_responses[0] : NULL;
}

struct produce_response_partition_produce_response *client_produce(
    struct client *client, const char *topic, int32_t partition, struct bytes batch)
{
    return client_produce_at(client, 8, -1, topic, partition, batch);
}

struct fetch_request *client_fetch_request(
    struct client *client, const char *topic, int32_t partition, int64_t offset)
{
    struct fetch_request *request = client_alloc(client, sizeof(*request));
    codec_defaults(&fetch_request_message, request);
    request->topics = client_alloc(client, sizeof(*request->topics));
    struct_defaults(&fetch_request_topic_table, request->topics);
    request->topics_count = 1;
    request->topics->topic = bytes_text(topic);
    request->topics->topic_id = client_topic_id(client, topic);
    request->topics->partitions = client_alloc(client, sizeof(*request->topics->partitions));
    struct_defaults(&fetch_request_partition_table, request->topics->partitions);
    request->topics->partitions_count = 1;
    request->topics->partitions->partition = partition;
    request->topics->partitions->fetch_offset = offset;
    request->topics->partitions->partition_max_bytes = 1 << 20;
    request->max_wait_ms = 500;
    request->min_bytes = 1;
    request->max_bytes = 50 << 20;
    return request;
}

struct fetch_response_partition_data *client_fetch(
    struct client *client, int16_t version, const struct fetch_request *request)
{
    struct fetch_response *response = client_call(client, API_FETCH, version, request);
    cr_assert_not_null(response);
    cr_assert_eq(response->error_code, 0);
    return &response->responses[0].partitions[0];
}

int16_t client_add_rule(struct client *client, struct create_acls_request_acl_creation rule)
{
    struct create_acls_request request;
    codec_defaults(&create_acls_request_message, &request);
    request.creations = &rule;
    request.creations_count = 1;
    struct create_acls_response *response = client_call(client, API_CREATE_ACLS, 3, &request);
    cr_assert_eq(response->results_count, 1);
    return response->results[0].error_code;
}

int16_t client_shake(struct client *client, int16_t version, const char *mechanism)
{
    struct sasl_handshake_request request;
    codec_defaults(&sasl_handshake_request_message, &request);
    request.mechanism = bytes_text(mechanism);
    struct sasl_handshake_response *response =
        client_call(client, API_SASL_HANDSHAKE, version, &request);
    return response ? response->error_code : -1;
}

struct sasl_authenticate_response *client_authenticate(struct client *client, struct bytes message)
{
    struct sasl_authenticate_request request;
    codec_defaults(&sasl_authenticate_request_message, &request);
    request.auth_bytes = message;
    return client_call(client, API_SASL_AUTHENTICATE, 2, &request);
}
