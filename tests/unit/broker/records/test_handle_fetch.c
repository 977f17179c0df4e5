/* Fetch requests of clients. */
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>

#include "broker/request/api.h"
#include "broker/request/memory.h"
#include "broker/sql/log_source.h"

static struct log *log_of(struct memory_broker *server, const char *topic, int32_t partition)
{
    return topic_log(storage_topic(server->broker->storage, bytes_text(topic)), partition);
}

/* The numbers of batches and records in a response, and the offset after them. harvest() checks
 * that the records are in order from `offset` on. */
struct harvest {
    int32_t batches, records;
    int64_t next;
};

static struct harvest harvest(const struct fetch_response_partition_data *part, int64_t offset)
{
    struct harvest harvest = { .next = offset };
    struct bytes run = records_bytes(part->records);
    struct batch_view view;
    while (batch_next(&run, &view) == BATCH_OK) {
        cr_assert_eq(batch_check(&view), BATCH_OK);
        cr_assert(
            harvest.batches == 0 ? view.base_offset <= offset : view.base_offset == harvest.next);
        harvest.batches++;
        harvest.records += view.count;
        harvest.next = batch_last_offset(&view) + 1;
    }
    return harvest;
}

/* Builds a request for several partitions of a topic, from offset 0, with the given limits. */
static struct fetch_request *fetch_many(struct client *client, const char *topic, int32_t count,
    int32_t max_bytes, int32_t partition_max_bytes)
{
    struct fetch_request *request = client_fetch_request(client, topic, 0, 0);
    struct fetch_request_partition *partitions =
        client_alloc(client, (size_t)count * sizeof(*partitions));
    for (int32_t i = 0; i < count; i++) {
        partitions[i] = request->topics->partitions[0];
        partitions[i].partition = i;
        partitions[i].partition_max_bytes = partition_max_bytes;
    }
    request->topics->partitions = partitions;
    request->topics->partitions_count = count;
    request->max_bytes = max_bytes;
    return request;
}

static void fill(struct client *client, const char *topic, int32_t partition, int32_t batches)
{
    for (int32_t i = 0; i < batches; i++) {
        struct bytes batch = client_batch(client, CODEC_NONE, 10 * i, 10);
        cr_assert_eq(client_produce(client, topic, partition, batch)->error_code, 0);
    }
}

/* ---- records and errors -------------------------------------------------------------------- */

TEST(handle_fetch, returns_the_produced_batches_in_every_version)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    fill(client, "t", 0, 3);
    for (int16_t version = 4; version <= 18; version++) {
        struct fetch_request *request = client_fetch_request(client, "t", 0, 0);
        struct fetch_response *response = client_call(client, API_FETCH, version, request);
        cr_assert_eq(response->throttle_time_ms, 0);
        cr_assert_eq(response->error_code, 0);
        cr_assert_eq(response->session_id, 0);
        cr_assert_eq(response->node_endpoints_count, 0);
        cr_assert_eq(response->responses_count, 1);
        if (version < 13)
            cr_assert(bytes_equal_text(response->responses[0].topic, "t"));
        else
            cr_assert(uuid_equal(response->responses[0].topic_id, client_topic_id(client, "t")));
        struct fetch_response_partition_data *part = &response->responses[0].partitions[0];
        cr_assert_eq(part->error_code, 0);
        cr_assert_eq(part->high_watermark, 30);
        cr_assert_eq(part->last_stable_offset, 30);
        cr_assert_eq(part->log_start_offset, version < 5 ? -1 : 0);
        cr_assert_eq(part->preferred_read_replica, -1);
        cr_assert_eq(part->diverging_epoch.epoch, -1);
        cr_assert_eq(part->current_leader.leader_id, -1);
        cr_assert_eq(part->aborted_transactions_count, -1);
        struct harvest got = harvest(part, 0);
        cr_assert_eq(got.batches, 3);
        cr_assert_eq(got.records, 30);
    }
    memory_broker_close(&server);
}

TEST(handle_fetch, returns_the_whole_batch_that_contains_the_offset)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    fill(client, "t", 0, 3);
    struct harvest got =
        harvest(client_fetch(client, 12, client_fetch_request(client, "t", 0, 15)), 15);
    cr_assert_eq(got.batches, 2);
    cr_assert_eq(got.next, 30);
    memory_broker_close(&server);
}

TEST(handle_fetch, read_committed_gets_an_empty_list_of_aborted_transactions)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    fill(client, "t", 0, 1);
    struct fetch_request *request = client_fetch_request(client, "t", 0, 0);
    request->isolation_level = 1;
    struct fetch_response_partition_data *part = client_fetch(client, 12, request);
    cr_assert_eq(part->aborted_transactions_count, 0);
    cr_assert_eq(harvest(part, 0).records, 10);
    memory_broker_close(&server);
}

/* ---- errors -------------------------------------------------------------------------------- */

static void refused(
    struct client *client, int16_t version, const struct fetch_request *request, int16_t code)
{
    int64_t began = memory_broker_now_ms(client->server);
    struct fetch_response_partition_data *part = client_fetch(client, version, request);
    cr_assert_eq(part->error_code, code, "%s", error_name(part->error_code));
    cr_assert_eq(part->high_watermark, -1);
    cr_assert_eq(part->last_stable_offset, -1);
    cr_assert_eq(part->log_start_offset, -1);
    cr_assert_not_null(part->records.data);
    cr_assert_eq(part->records.len, 0);
    cr_assert_eq(part->current_leader.leader_id, -1);
    bool missed =
        code == KAFKA_ERROR_UNKNOWN_TOPIC_ID || code == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    cr_assert_eq(part->aborted_transactions_count, missed ? 0 : -1);
    cr_assert(memory_broker_now_ms(client->server) - began < 400, "an error does not wait");
}

TEST(handle_fetch, partition_errors_have_kafkas_codes)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    fill(client, "t", 0, 1);
    refused(client, 12, client_fetch_request(client, "u", 0, 0),
        KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    refused(client, 13, client_fetch_request(client, "u", 0, 0), KAFKA_ERROR_UNKNOWN_TOPIC_ID);
    refused(client, 13, client_fetch_request(client, "t", 1, 0),
        KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    refused(client, 12, client_fetch_request(client, "t", 0, 11), KAFKA_ERROR_OFFSET_OUT_OF_RANGE);
    refused(client, 12, client_fetch_request(client, "t", 0, -1), KAFKA_ERROR_OFFSET_OUT_OF_RANGE);
    struct fetch_request *request = client_fetch_request(client, "t", 0, 0);
    request->topics->partitions->current_leader_epoch = log_of(&server, "t", 0)->leader_epoch + 1;
    refused(client, 12, request, KAFKA_ERROR_UNKNOWN_LEADER_EPOCH);
    request->topics->partitions->current_leader_epoch = log_of(&server, "t", 0)->leader_epoch;
    cr_assert_eq(client_fetch(client, 12, request)->error_code, 0);
    memory_broker_close(&server);
}

TEST(handle_fetch, fetches_of_followers_are_refused)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    fill(client, "t", 0, 1);
    for (int16_t version = 4; version <= 18; version++) {
        for (int32_t replica = -2; replica <= 1; replica++) {
            struct fetch_request *request = client_fetch_request(client, "t", 0, 0);
            request->topics->topic_id = log_of(&server, "t", 0)->topic->id;
            request->replica_id = version < 15 ? replica : -1;
            request->replica_state.replica_id = version < 15 ? -1 : replica;
            struct fetch_response *response = client_call(client, API_FETCH, version, request);
            struct fetch_response_partition_data *part = response->responses->partitions;
            cr_assert_eq(part->error_code, replica < 0 ? 0 : KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER);
            cr_assert_eq(harvest(part, 0).records, replica < 0 ? 10 : 0);
            cr_assert_eq(response->node_endpoints_count, 0);
        }
    }
    memory_broker_close(&server);
}

TEST(handle_fetch, the_log_end_offset_is_in_range)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    fill(client, "t", 0, 1);
    struct fetch_request *request = client_fetch_request(client, "t", 0, 10);
    struct fetch_response_partition_data *part = client_fetch(client, 12, request);
    cr_assert_eq(part->error_code, 0);
    cr_assert_eq(part->high_watermark, 10);
    cr_assert_eq(part->records.len, 0);
    cr_assert_not_null(part->records.data);
    memory_broker_close(&server);
}

/* Raises the leader epoch by a crash and a restart. */
static struct client *reborn(struct memory_broker *server)
{
    memory_broker_crash(server, true);
    memory_broker_start(server, NULL);
    return client_connect(server);
}

TEST(handle_fetch, an_old_leader_epoch_is_fenced_and_gets_the_leaders_address)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    fill(client, "t", 0, 1);
    int32_t old = log_of(&server, "t", 0)->leader_epoch;
    client = reborn(&server);
    cr_assert(log_of(&server, "t", 0)->leader_epoch > old);
    struct fetch_request *request = client_fetch_request(client, "t", 0, 0);
    request->topics->partitions->current_leader_epoch = old;
    refused(client, 12, request, KAFKA_ERROR_FENCED_LEADER_EPOCH);
    struct fetch_response *response = client_call(client, API_FETCH, 16, request);
    struct fetch_response_partition_data *part = &response->responses[0].partitions[0];
    cr_assert_eq(part->error_code, KAFKA_ERROR_FENCED_LEADER_EPOCH);
    cr_assert_eq(part->current_leader.leader_id, server.config.node_id);
    cr_assert_eq(part->current_leader.leader_epoch, log_of(&server, "t", 0)->leader_epoch);
    cr_assert_eq(response->node_endpoints_count, 1);
    cr_assert_eq(response->node_endpoints[0].port, 9092);
    cr_assert(bytes_equal_text(response->node_endpoints[0].host, "broker.test"));
    memory_broker_close(&server);
}

TEST(handle_fetch, a_diverging_log_gets_the_diverging_epoch)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    fill(client, "t", 0, 2);
    int32_t old = log_of(&server, "t", 0)->leader_epoch;
    client = reborn(&server);
    fill(client, "t", 0, 1);
    /* The client has read up to offset 25 in the old epoch, but in this log that epoch ends at
     * 20. */
    struct fetch_request *request = client_fetch_request(client, "t", 0, 25);
    request->topics->partitions->last_fetched_epoch = old;
    struct fetch_response_partition_data *part = client_fetch(client, 12, request);
    cr_assert_eq(part->error_code, 0);
    cr_assert_eq(part->diverging_epoch.epoch, old);
    cr_assert_eq(part->diverging_epoch.end_offset, 20);
    cr_assert_eq(part->records.len, 0);
    cr_assert_eq(part->high_watermark, 30);
    /* At offset 20 the client does not diverge from the log. */
    request->topics->partitions->fetch_offset = 20;
    part = client_fetch(client, 12, request);
    cr_assert_eq(part->diverging_epoch.epoch, -1);
    cr_assert_eq(harvest(part, 20).records, 10);
    /* An unknown epoch cannot be compared. */
    request->topics->partitions->last_fetched_epoch = log_of(&server, "t", 0)->leader_epoch + 5;
    refused(client, 12, request, KAFKA_ERROR_OFFSET_OUT_OF_RANGE);
    memory_broker_close(&server);
}

/* ---- limits -------------------------------------------------------------------------------- */

TEST(handle_fetch, the_first_batch_may_exceed_the_limits)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 4, NULL);
    fill(client, "t", 1, 2);
    fill(client, "t", 2, 2);
    struct fetch_response *response =
        client_call(client, API_FETCH, 12, fetch_many(client, "t", 4, 1, 1));
    struct fetch_response_partition_data *parts = response->responses[0].partitions;
    cr_assert_eq(parts[0].records.len, 0);
    cr_assert_eq(harvest(&parts[1], 0).batches, 1);
    cr_assert_eq(parts[2].records.len, 0);
    cr_assert_eq(parts[3].records.len, 0);
    response = client_call(client, API_FETCH, 12, fetch_many(client, "t", 4, 0, 0));
    cr_assert_eq(harvest(&response->responses[0].partitions[1], 0).batches, 1);
    memory_broker_close(&server);
}

TEST(handle_fetch, partitions_are_read_in_the_order_of_the_request)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 2, NULL);
    fill(client, "t", 0, 2);
    fill(client, "t", 1, 2);
    struct fetch_request *request = fetch_many(client, "t", 2, 1, 1000000);
    request->topics->partitions[0].partition = 1;
    request->topics->partitions[1].partition = 0;
    struct fetch_response *response = client_call(client, API_FETCH, 12, request);
    cr_assert_eq(response->responses[0].partitions[0].partition_index, 1);
    cr_assert_eq(harvest(&response->responses[0].partitions[0], 0).batches, 1);
    cr_assert_eq(response->responses[0].partitions[1].records.len, 0);
    memory_broker_close(&server);
}

TEST(handle_fetch, partition_max_bytes_and_max_bytes_are_kept)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 3, NULL);
    for (int32_t p = 0; p < 3; p++)
        fill(client, "t", p, 10);
    int32_t size = (int32_t)client_batch(client, CODEC_NONE, 10, 10).len;
    struct fetch_response *response =
        client_call(client, API_FETCH, 12, fetch_many(client, "t", 3, INT_MAX, 4 * size));
    for (int32_t p = 0; p < 3; p++) {
        size_t len = response->responses[0].partitions[p].records.len;
        cr_assert(len <= (size_t)(4 * size) && len > (size_t)(2 * size), "%zu", len);
    }
    response = client_call(client, API_FETCH, 12, fetch_many(client, "t", 3, 5 * size, 4 * size));
    size_t total = 0;
    for (int32_t p = 0; p < 3; p++)
        total += response->responses[0].partitions[p].records.len;
    cr_assert(total <= (size_t)(5 * size) && total > (size_t)(3 * size));
    cr_assert_eq(response->responses[0].partitions[2].records.len, 0);
    memory_broker_close(&server);
}

TEST(handle_fetch, a_nearly_full_response_does_not_try_all_partitions)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 40, NULL);
    for (int32_t p = 0; p < 39; p++)
        fill(client, "t", p, 1);
    struct bytes small = client_batch(client, CODEC_NONE, 0, 1);
    cr_assert_eq(client_produce(client, "t", 39, small)->error_code, 0);
    int32_t size = (int32_t)client_batch(client, CODEC_NONE, 0, 10).len;
    struct fetch_request *request = fetch_many(client, "t", 40, 2 * size - 1, 1 << 20);
    struct fetch_response *response = client_call(client, API_FETCH, 12, request);
    cr_assert_eq(response->responses[0].partitions[0].records.len, size);
    cr_assert_eq(response->responses[0].partitions[39].records.len, 0);
    request->min_bytes = size + 1;
    response = client_call(client, API_FETCH, 12, request);
    cr_assert_eq(response->responses[0].partitions[39].records.len, small.len, "for min_bytes");
    memory_broker_close(&server);
}

TEST(handle_fetch, fetch_max_bytes_is_kept)
{
    struct memory_broker server;
    memory_broker_open(&server, (const char *[]){ "fetch.max.bytes=1024", NULL });
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 2, NULL);
    fill(client, "t", 0, 20);
    fill(client, "t", 1, 20);
    struct fetch_response *response =
        client_call(client, API_FETCH, 12, fetch_many(client, "t", 2, INT_MAX, INT_MAX));
    cr_assert(response->responses[0].partitions[0].records.len > 0);
    cr_assert(response->responses[0].partitions[0].records.len <= 1024);
    memory_broker_close(&server);
}

/* ---- waiting ------------------------------------------------------------------------------- */

static int32_t size_of_batch(struct client *client)
{
    return (int32_t)client_batch(client, CODEC_NONE, 0, 10).len;
}

TEST(handle_fetch, a_fetch_of_an_empty_log_waits_for_max_wait_ms)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct fetch_request *request = client_fetch_request(client, "t", 0, 0);
    int64_t began = memory_broker_now_ms(&server);
    struct fetch_response_partition_data *part = client_fetch(client, 12, request);
    cr_assert_eq(part->error_code, 0);
    cr_assert_eq(part->records.len, 0);
    cr_assert_eq(memory_broker_now_ms(&server) - began, 500);
    request->max_wait_ms = 0;
    began = memory_broker_now_ms(&server);
    (void)client_fetch(client, 12, request);
    cr_assert_eq(memory_broker_now_ms(&server), began);
    request->max_wait_ms = 500;
    request->min_bytes = 0;
    (void)client_fetch(client, 12, request);
    cr_assert_eq(memory_broker_now_ms(&server), began);
    memory_broker_close(&server);
}

TEST(handle_fetch, new_records_end_the_wait)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *reader = client_connect(&server), *writer = client_connect(&server);
    client_create_topic(writer, "t", 2, NULL);
    struct fetch_request *request = fetch_many(reader, "t", 2, INT_MAX, INT_MAX);
    request->max_wait_ms = 60000;
    (void)client_send(reader, API_FETCH, 12, request);
    memory_broker_run(&server, 100);
    cr_assert_null(client_poll(reader, API_FETCH, 12));
    int64_t began = memory_broker_now_ms(&server);
    fill(writer, "t", 1, 1);
    struct fetch_response *response = client_receive(reader, API_FETCH, 12);
    cr_assert(memory_broker_now_ms(&server) - began < 100);
    cr_assert_eq(response->responses[0].partitions[0].records.len, 0);
    cr_assert_eq(harvest(&response->responses[0].partitions[1], 0).records, 10);
    memory_broker_close(&server);
}

TEST(handle_fetch, min_bytes_are_counted_over_all_partitions)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *reader = client_connect(&server), *writer = client_connect(&server);
    client_create_topic(writer, "t", 3, NULL);
    fill(writer, "t", 0, 1);
    struct fetch_request *request = fetch_many(reader, "t", 3, INT_MAX, INT_MAX);
    request->max_wait_ms = 60000;
    request->min_bytes = 3 * size_of_batch(writer);
    (void)client_send(reader, API_FETCH, 12, request);
    memory_broker_run(&server, 100);
    cr_assert_null(client_poll(reader, API_FETCH, 12));
    fill(writer, "t", 1, 1);
    memory_broker_run(&server, 100);
    cr_assert_null(client_poll(reader, API_FETCH, 12));
    fill(writer, "t", 2, 1);
    memory_broker_run(&server, 100);
    struct fetch_response *response = client_poll(reader, API_FETCH, 12);
    cr_assert_not_null(response);
    for (int32_t p = 0; p < 3; p++)
        cr_assert_eq(harvest(&response->responses[0].partitions[p], 0).records, 10);
    memory_broker_close(&server);
}

TEST(handle_fetch, waiting_for_min_bytes_does_not_reread_the_log)
{
    enum { COUNT = 40 };
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *reader = client_connect(&server), *writer = client_connect(&server);
    client_create_topic(writer, "t", 1, NULL);
    struct fetch_request *request = client_fetch_request(reader, "t", 0, 0);
    request->max_wait_ms = 60000;
    request->min_bytes = COUNT * (size_of_batch(writer) + 1);
    (void)client_send(reader, API_FETCH, 12, request);
    memory_broker_run(&server, 100);
    struct storage_stats before = storage_stats(server.broker->storage);
    fill(writer, "t", 0, COUNT);
    struct storage_stats after = storage_stats(server.broker->storage);
    cr_assert(after.reads_ring - before.reads_ring <= 3, "%d reads",
        (int)(after.reads_ring - before.reads_ring));
    fill(writer, "t", 0, 2);
    struct fetch_response *response = client_receive(reader, API_FETCH, 12);
    cr_assert(response->responses[0].partitions[0].records.len >= (size_t)request->min_bytes);
    memory_broker_close(&server);
}

/* A waiting fetch counts an appended record as soon as the record is durable. */
TEST(handle_fetch, records_that_become_durable_end_the_wait)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *writer = client_connect(&server), *reader = client_connect(&server);
    client_create_topic(writer, "t", 1, NULL);
    struct bytes batch = client_batch(writer, CODEC_NONE, 0, 10);
    struct produce_request request;
    struct produce_request_topic_produce_data data;
    struct produce_request_partition_produce_data part;
    codec_defaults(&produce_request_message, &request);
    struct_defaults(&produce_request_topic_produce_data_table, &data);
    part = (struct produce_request_partition_produce_data){ .index = 0,
        .records = { .data = batch.data, .len = batch.len } };
    data.name = bytes_text("t");
    data.partition_data = &part;
    data.partition_data_count = 1;
    request.topic_data = &data;
    request.topic_data_count = 1;
    request.acks = -1;
    struct fetch_request *fetch = client_fetch_request(reader, "t", 0, 0);
    fetch->max_wait_ms = 60000;
    fetch->min_bytes = size_of_batch(writer) / 2;
    (void)client_send(writer, API_PRODUCE, 9, &request);
    (void)client_send(reader, API_FETCH, 12, fetch);
    memory_broker_run(&server, 1000);
    struct fetch_response *response = client_poll(reader, API_FETCH, 12);
    cr_assert_not_null(response);
    cr_assert_eq(harvest(&response->responses[0].partitions[0], 0).records, 10);
    memory_broker_close(&server);
}

/* Tests a fetch while all memory for responses is in use, for example by clients that do not
 * read. */
TEST(handle_fetch, waits_for_response_memory)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    size_t room = (size_t)server.config.responses_bytes_max;
    client_create_topic(client, "t", 1, NULL);
    fill(client, "t", 0, 5);
    broker_response_take(server.broker, room);
    struct fetch_request *request = client_fetch_request(client, "t", 0, 0);
    request->max_wait_ms = 1000;
    (void)client_send(client, API_FETCH, 12, request);
    memory_broker_run(&server, 500);
    cr_assert_null(client_poll(client, API_FETCH, 12));
    broker_response_give(server.broker, room);
    memory_broker_run(&server, 1);
    struct fetch_response *response = client_poll(client, API_FETCH, 12);
    cr_assert_not_null(response);
    cr_assert_eq(harvest(&response->responses[0].partitions[0], 0).batches, 5);
    cr_assert_eq(server.broker->memory.responses, 0, "all is given back");

    broker_response_take(server.broker, room);
    (void)client_send(client, API_FETCH, 12, request);
    memory_broker_run(&server, 1100);
    response = client_poll(client, API_FETCH, 12);
    cr_assert_not_null(response, "the deadline holds all the same");
    cr_assert_eq(response->responses[0].partitions[0].error_code, KAFKA_ERROR_NONE);
    cr_assert_eq(response->responses[0].partitions[0].records.len, 0);
    broker_response_give(server.broker, room);
    memory_broker_close(&server);
}

/* When three quarters of the memory for responses are in use, the rest is reserved for small
 * responses to clients that read. */
TEST(handle_fetch, small_batches_are_read_when_response_memory_is_short)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    size_t room = broker_response_room(server.broker);
    cr_assert_lt(room, (size_t)server.config.responses_bytes_max);
    client_create_topic(client, "small", 1, NULL);
    client_create_topic(client, "large", 1, NULL);
    fill(client, "small", 0, 5);
    struct bytes large = client_batch(client, CODEC_NONE, 0, 4000);
    cr_assert_gt(large.len, RESPONSE_SMALL_MAX);
    cr_assert_eq(client_produce(client, "large", 0, large)->error_code, KAFKA_ERROR_NONE);
    broker_response_take(server.broker, room);
    struct fetch_request *request = client_fetch_request(client, "small", 0, 0);
    request->max_wait_ms = 1000;
    (void)client_send(client, API_FETCH, 12, request);
    memory_broker_run(&server, 10);
    struct fetch_response *response = client_poll(client, API_FETCH, 12);
    cr_assert_not_null(response, "at once");
    cr_assert_eq(harvest(&response->responses[0].partitions[0], 0).batches, 5);

    request = client_fetch_request(client, "large", 0, 0);
    request->max_wait_ms = 1000;
    (void)client_send(client, API_FETCH, 12, request);
    memory_broker_run(&server, 500);
    cr_assert_null(client_poll(client, API_FETCH, 12));
    broker_response_give(server.broker, room);
    memory_broker_run(&server, 10);
    response = client_poll(client, API_FETCH, 12);
    cr_assert_not_null(response);
    cr_assert_eq(harvest(&response->responses[0].partitions[0], 0).records, 4000);
    memory_broker_close(&server);
}

TEST(handle_fetch, fewer_than_min_bytes_are_returned_at_the_deadline)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *reader = client_connect(&server), *writer = client_connect(&server);
    client_create_topic(writer, "t", 1, NULL);
    struct fetch_request *request = client_fetch_request(reader, "t", 0, 0);
    request->min_bytes = 1000000;
    (void)client_send(reader, API_FETCH, 12, request);
    memory_broker_run(&server, 100);
    fill(writer, "t", 0, 2);
    struct fetch_response *response = client_receive(reader, API_FETCH, 12);
    cr_assert_eq(harvest(&response->responses[0].partitions[0], 0).records, 20);
    cr_assert(memory_broker_now_ms(&server) >= 500);
    memory_broker_close(&server);
}

TEST(handle_fetch, a_topic_that_is_deleted_ends_the_wait)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *reader = client_connect(&server), *writer = client_connect(&server);
    client_create_topic(writer, "t", 1, NULL);
    struct fetch_request *request = client_fetch_request(reader, "t", 0, 0);
    request->max_wait_ms = 60000;
    (void)client_send(reader, API_FETCH, 12, request);
    memory_broker_run(&server, 100);
    struct delete_topics_request deletion;
    struct bytes name = bytes_text("t");
    codec_defaults(&delete_topics_request_message, &deletion);
    deletion.topic_names = &name;
    deletion.topic_names_count = 1;
    (void)client_call(writer, API_DELETE_TOPICS, 1, &deletion);
    memory_broker_run(&server, 100);
    struct fetch_response *response = client_poll(reader, API_FETCH, 12);
    cr_assert_not_null(response);
    cr_assert_eq(
        response->responses[0].partitions[0].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    memory_broker_close(&server);
}

TEST(handle_fetch, the_client_disconnects_while_the_fetch_waits)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *reader = client_connect(&server), *writer = client_connect(&server);
    client_create_topic(writer, "t", 2, NULL);
    struct fetch_request *request = fetch_many(reader, "t", 2, INT_MAX, INT_MAX);
    request->max_wait_ms = 60000;
    (void)client_send(reader, API_FETCH, 12, request);
    memory_broker_run(&server, 100);
    cr_assert_not(list_empty(&log_of(&server, "t", 0)->waiters));
    client_close(reader);
    cr_assert(list_empty(&log_of(&server, "t", 0)->waiters));
    fill(writer, "t", 0, 1);
    memory_broker_run(&server, 100000);
    memory_broker_close(&server);
}

TEST(handle_fetch, a_fetch_without_partitions_does_not_wait)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    struct fetch_request *request = client_fetch_request(client, "t", 0, 0);
    request->topics_count = 0;
    struct fetch_response *response = client_call(client, API_FETCH, 12, request);
    cr_assert_eq(response->responses_count, 0);
    cr_assert_eq(memory_broker_now_ms(&server), 0);
    memory_broker_close(&server);
}

/* ---- reads from the disk ------------------------------------------------------------------- */

/* Moves all records to segment files, and makes the page cache miss every read, so that reads need
 * the thread pool. */
static void make_cold(struct memory_broker *server)
{
    memory_broker_run(server, 60000);
    server->sim.faults.cold_read = 10000;
}

TEST(handle_fetch, cold_reads_run_concurrently_within_the_limits)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct memory_broker server;
        sim_init(&server.sim, seed);
        server.sim.faults.latency_max_ns = 5 * CLOCK_NS_PER_MS;
        memory_broker_start(&server, NULL);
        struct client *client = client_connect(&server);
        client_create_topic(client, "t", 5, NULL);
        for (int32_t p = 1; p < 5; p++)
            fill(client, "t", p, 10);
        int32_t size = size_of_batch(client);
        make_cold(&server);
        struct fetch_response *response =
            client_call(client, API_FETCH, 12, fetch_many(client, "t", 5, INT_MAX, INT_MAX));
        for (int32_t p = 1; p < 5; p++)
            cr_assert_eq(harvest(&response->responses[0].partitions[p], 0).records, 100);
        response =
            client_call(client, API_FETCH, 12, fetch_many(client, "t", 5, 12 * size, 100 * size));
        size_t total = 0;
        for (int32_t p = 0; p < 5; p++)
            total += response->responses[0].partitions[p].records.len;
        cr_assert(total > 0 && total <= (size_t)(12 * size));
        cr_assert(response->responses[0].partitions[1].records.len > 0);
        response = client_call(client, API_FETCH, 12, fetch_many(client, "t", 5, 1, 1));
        cr_assert_eq(harvest(&response->responses[0].partitions[1], 0).batches, 1);
        cr_assert(server.sim.counts.cold_reads > 0, "nothing was cold: the test shows nothing");
        memory_broker_close(&server);
    }
}

TEST(handle_fetch, the_client_disconnects_during_a_cold_read)
{
    struct memory_broker server;
    sim_init(&server.sim, 4);
    server.sim.faults.latency_max_ns = 50 * CLOCK_NS_PER_MS;
    memory_broker_start(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 3, NULL);
    for (int32_t p = 0; p < 3; p++)
        fill(client, "t", p, 5);
    make_cold(&server);
    (void)client_send(client, API_FETCH, 12, fetch_many(client, "t", 3, INT_MAX, INT_MAX));
    (void)memory_broker_step(&server);
    client_close(client);
    memory_broker_run(&server, 1000);
    memory_broker_close(&server);
}

TEST(handle_fetch, an_unreadable_segment_fails_only_its_partition)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 2, NULL);
    fill(client, "t", 0, 5);
    fill(client, "t", 1, 5);
    make_cold(&server);
    server.sim.faults.read_error = 10000;
    struct fetch_response *response =
        client_call(client, API_FETCH, 12, fetch_many(client, "t", 2, INT_MAX, INT_MAX));
    for (int32_t p = 0; p < 2; p++)
        cr_assert_eq(
            response->responses[0].partitions[p].error_code, KAFKA_ERROR_KAFKA_STORAGE_ERROR);
    server.sim.faults.read_error = 0;
    response = client_call(client, API_FETCH, 12, fetch_many(client, "t", 2, INT_MAX, INT_MAX));
    for (int32_t p = 0; p < 2; p++)
        cr_assert_eq(harvest(&response->responses[0].partitions[p], 0).records, 50);
    memory_broker_close(&server);
}

TEST(handle_fetch, the_first_batch_comes_from_the_next_readable_partition)
{
    struct memory_broker server;
    sim_init(&server.sim, 4);
    server.sim.faults.latency_max_ns = 5 * CLOCK_NS_PER_MS;
    memory_broker_start(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 2, NULL);
    fill(client, "t", 0, 5);
    fill(client, "t", 1, 5);
    make_cold(&server);
    cr_assert_eq(sim_flip(&server.sim, "/data/t-0/00000000000000000000.log", BATCH_AT_MAGIC, 4), 0);
    struct fetch_response *response =
        client_call(client, API_FETCH, 12, fetch_many(client, "t", 2, INT_MAX, 1));
    cr_assert_eq(response->responses[0].partitions[0].error_code, KAFKA_ERROR_CORRUPT_MESSAGE);
    cr_assert_eq(harvest(&response->responses[0].partitions[1], 0).batches, 1);
    memory_broker_close(&server);
}

/* ---- reads of queries ---------------------------------------------------------------------- */

struct query_read {
    struct log_source source;
    struct sql_chunk chunk;
    int status;
};

static void wake_nothing(void *context)
{
}

static void *read_chunk(void *context)
{
    struct query_read *read = context;
    read->status = read->source.source.read(
        read->source.source.context, bytes_text("t"), 0, 0, 50, &read->chunk);
    return NULL;
}

static bool has_request(struct log_source *source)
{
    (void)pthread_mutex_lock(&source->lock);
    bool found = !list_empty(&source->requests);
    (void)pthread_mutex_unlock(&source->lock);
    return found;
}

TEST(handle_fetch, a_query_drops_a_chunk_whose_records_are_deleted_during_the_read)
{
    struct memory_broker server;
    struct query_read read = { .source.wake = wake_nothing };
    pthread_t thread;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    fill(client, "t", 0, 5);
    make_cold(&server);
    log_source_init(&read.source, server.broker);
    cr_assert_eq(pthread_create(&thread, NULL, read_chunk, &read), 0);
    while (!has_request(&read.source))
        (void)sched_yield();
    log_source_turn(&read.source);
    cr_assert_not(list_empty(&read.source.reading), "the read has not waited for the disk");
    log_of(&server, "t", 0)->start_offset = 15;
    memory_broker_run(&server, 1000);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    cr_assert_eq(read.status, 0);
    cr_assert_eq(read.chunk.batches.len, 0);
    cr_assert_eq(read.chunk.end_offset, 15);
    log_source_done(&read.source);
    memory_broker_close(&server);
}
