/* Produce requests of clients. */
#include "broker/internal_topics/internal_topics.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "tests/test.h"
#include "tests/unit/broker/client_test.h"

#include <limits.h>
#include <stdio.h>

#include "broker/records/validation.h"
#include "broker/request/api.h"

static struct log *log_of(struct memory_broker *server, const char *topic, int32_t partition)
{
    return topic_log(storage_topic(server->broker->storage, bytes_text(topic)), partition);
}

/* Returns the bytes of a batch, so that the test can change them. */
static uint8_t *writable(struct bytes batch)
{
    return (uint8_t *)(uintptr_t)batch.data;
}

/* Parameters of a batch. The value of each record has `value_len` bytes: random bytes if `noise` is
 * set, otherwise a repeated letter. */
struct recipe {
    enum codec codec;
    int32_t count;
    size_t value_len;
    bool noise, keyed;
    int64_t timestamp;
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t sequence;
    uint16_t attributes;
};

static struct recipe plain(int32_t count)
{
    return (struct recipe){ .count = count,
        .value_len = 10,
        .timestamp = 1000,
        .producer_id = -1,
        .producer_epoch = -1,
        .sequence = -1 };
}

static struct recipe idempotent(int64_t id, int16_t epoch, int32_t sequence, int32_t count)
{
    struct recipe recipe = plain(count);
    recipe.producer_id = id;
    recipe.producer_epoch = epoch;
    recipe.sequence = sequence;
    return recipe;
}

static struct bytes cook(struct client *client, const struct recipe *recipe)
{
    struct batch_builder builder = { 0 };
    struct batch_options options = batch_options_plain(recipe->codec);
    struct compressor compressor;
    struct out out = { 0 };
    uint8_t *value = client_alloc(client, recipe->value_len + 1);
    struct random random = random_seeded(5);
    options.producer_id = recipe->producer_id;
    options.producer_epoch = recipe->producer_epoch;
    options.base_sequence = recipe->sequence;
    options.attributes = recipe->attributes;
    compressor_init(&compressor);
    batch_builder_begin(&builder, &options);
    for (int32_t i = 0; i < recipe->count; i++) {
        memset(value, 'x', recipe->value_len);
        if (recipe->noise)
            random_bytes(&random, value, recipe->value_len);
        struct record_view record = { .timestamp = recipe->timestamp,
            .key = recipe->keyed ? bytes_text("k") : bytes_of(NULL, 0),
            .value = bytes_of(value, recipe->value_len) };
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

/* Reads the stored batch at an offset, as a fetch does. */
static struct batch_view stored(struct client *client, const char *topic, int64_t offset)
{
    struct batch_view view;
    struct fetch_response_partition_data *part =
        client_fetch(client, 12, client_fetch_request(client, topic, 0, offset));
    cr_assert_eq(part->error_code, 0);
    cr_assert_eq(batch_parse(records_bytes(part->records), &view), BATCH_OK);
    cr_assert_eq(batch_check(&view), BATCH_OK);
    return view;
}

/* ---- accepted requests --------------------------------------------------------------------- */

TEST(handle_produce, returns_the_base_offset_in_every_version)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 2, NULL);
    int64_t next = 0;
    for (int16_t version = 3; version <= 13; version++) {
        struct produce_response_partition_produce_response *part = client_produce_at(
            client, version, -1, "t", 1, client_batch(client, CODEC_NONE, 0, version));
        cr_assert_eq(part->error_code, 0);
        cr_assert_eq(part->index, 1);
        cr_assert_eq(part->base_offset, next);
        cr_assert_eq(part->log_append_time_ms, -1);
        cr_assert_eq(part->log_start_offset, version < 5 ? -1 : 0);
        cr_assert_eq(part->record_errors_count, 0);
        cr_assert_null(part->error_message.data);
        next += version;
        cr_assert_eq(log_of(&server, "t", 1)->high_watermark, next);
    }
    memory_broker_close(&server);
}

TEST(handle_produce, each_partition_has_its_own_result)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "a", 2, NULL);
    client_create_topic(client, "b", 1, NULL);
    struct produce_request request;
    struct produce_request_topic_produce_data data[3];
    struct produce_request_partition_produce_data parts[3][3];
    codec_defaults(&produce_request_message, &request);
    request.acks = 1;
    request.topic_data = data;
    request.topic_data_count = 3;
    static const char *const names[] = { "a", "missing", "b" };
    for (int t = 0; t < 3; t++) {
        struct_defaults(&produce_request_topic_produce_data_table, &data[t]);
        data[t].name = bytes_text(names[t]);
        data[t].partition_data = parts[t];
        data[t].partition_data_count = 3;
        for (int p = 0; p < 3; p++) {
            struct bytes batch = client_batch(client, CODEC_NONE, 0, 1 + p);
            /* Partition 0 of "a" and "b" is in the request twice: both batches are appended, in
             * this order. */
            parts[t][p] = (struct produce_request_partition_produce_data){ .index = p == 2 ? 0 : p,
                .records = { .data = batch.data, .len = batch.len } };
        }
    }
    struct produce_response *response = client_call(client, API_PRODUCE, 9, &request);
    cr_assert_not_null(response);
    cr_assert_eq(response->responses_count, 3);
    struct produce_response_partition_produce_response *rows =
        response->responses[0].partition_responses;
    cr_assert(bytes_equal_text(response->responses[0].name, "a"));
    cr_assert_eq(rows[0].error_code, 0);
    cr_assert_eq(rows[0].base_offset, 0);
    cr_assert_eq(rows[1].error_code, 0);
    cr_assert_eq(rows[1].base_offset, 0);
    cr_assert_eq(rows[2].error_code, 0);
    cr_assert_eq(rows[2].base_offset, 1);
    for (int p = 0; p < 3; p++)
        cr_assert_eq(response->responses[1].partition_responses[p].error_code,
            KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    rows = response->responses[2].partition_responses;
    cr_assert_eq(rows[0].error_code, 0);
    cr_assert_eq(rows[1].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    cr_assert_eq(rows[1].base_offset, -1);
    cr_assert_eq(rows[2].base_offset, 1);
    cr_assert_eq(log_of(&server, "a", 0)->end_offset, 4);
    memory_broker_close(&server);
}

TEST(handle_produce, more_partitions_than_fit_in_a_write_batch)
{
    enum { COUNT = 150 };
    static struct produce_request_partition_produce_data parts[COUNT];
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", COUNT, NULL);
    struct bytes batch = client_batch(client, CODEC_NONE, 0, 3);
    struct produce_request request;
    struct produce_request_topic_produce_data data;
    codec_defaults(&produce_request_message, &request);
    struct_defaults(&produce_request_topic_produce_data_table, &data);
    data.name = bytes_text("t");
    data.partition_data = parts;
    data.partition_data_count = COUNT;
    request.acks = -1;
    request.topic_data = &data;
    request.topic_data_count = 1;
    for (int32_t i = 0; i < COUNT; i++)
        parts[i] = (struct produce_request_partition_produce_data){ .index = i,
            .records = { .data = batch.data, .len = batch.len } };
    for (int round = 0; round < 2; round++) {
        struct produce_response *response = client_call(client, API_PRODUCE, 9, &request);
        for (int32_t i = 0; i < COUNT; i++) {
            cr_assert_eq(response->responses[0].partition_responses[i].index, i);
            cr_assert_eq(response->responses[0].partition_responses[i].error_code, 0);
            cr_assert_eq(response->responses[0].partition_responses[i].base_offset, 3 * round);
        }
    }
    memory_broker_close(&server);
}

TEST(handle_produce, acks_0_has_no_response_and_an_error_closes_the_connection)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    (void)client_produce_at(client, 8, 0, "t", 0, client_batch(client, CODEC_NONE, 0, 5));
    /* The next response belongs to the next request, because a request with acks=0 has no
     * response. */
    struct produce_response_partition_produce_response *part =
        client_produce(client, "t", 0, client_batch(client, CODEC_NONE, 0, 1));
    cr_assert_eq(part->base_offset, 5);
    (void)client_produce_at(client, 8, 0, "t", 1, client_batch(client, CODEC_NONE, 0, 5));
    memory_broker_run(&server, 1000);
    cr_assert_null(client->connection);
    memory_broker_close(&server);
}

TEST(handle_produce, invalid_acks_are_refused)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    cr_assert_eq(
        client_produce_at(client, 8, 2, "t", 0, client_batch(client, CODEC_NONE, 0, 1))->error_code,
        KAFKA_ERROR_INVALID_REQUIRED_ACKS);
    cr_assert_eq(client_produce_at(client, 8, -2, "t", 0, client_batch(client, CODEC_NONE, 0, 1))
                     ->error_code,
        KAFKA_ERROR_INVALID_REQUIRED_ACKS);
    cr_assert_eq(log_of(&server, "t", 0)->end_offset, 0);
    memory_broker_close(&server);
}

TEST(handle_produce, an_unknown_topic_id_is_an_error_in_version_13)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    cr_assert_eq(
        client_produce_at(client, 13, -1, "none", 0, client_batch(client, CODEC_NONE, 0, 1))
            ->error_code,
        KAFKA_ERROR_UNKNOWN_TOPIC_ID);
    memory_broker_close(&server);
}

TEST(handle_produce, produce_does_not_create_topics)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    cr_assert_eq(client_produce(client, "t", 0, client_batch(client, CODEC_NONE, 0, 1))->error_code,
        KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    cr_assert_eq(storage_topic_count(server.broker->storage), 0);
    memory_broker_close(&server);
}

TEST(handle_produce, min_insync_replicas_above_1_counts_as_1)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, (const char *[]){ "min.insync.replicas=2", NULL });
    cr_assert_eq(
        client_produce(client, "t", 0, client_batch(client, CODEC_NONE, 0, 1))->error_code, 0);
    memory_broker_close(&server);
}

TEST(handle_produce, only_the_admin_client_writes_to_internal_topics)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "__share_group_state", 1, NULL);
    cr_assert_eq(
        client_produce(client, "__share_group_state", 0, client_batch(client, CODEC_NONE, 0, 1))
            ->error_code,
        KAFKA_ERROR_INVALID_TOPIC_EXCEPTION);
    client->id = "__admin_client";
    cr_assert_eq(
        client_produce(client, "__share_group_state", 0, client_batch(client, CODEC_NONE, 0, 1))
            ->error_code,
        0);
    cr_assert(
        internal_topics_show(server.broker->internal_topics, bytes_text("__transaction_state")));
    cr_assert_eq(
        client_produce(client, "__transaction_state", 0, client_batch(client, CODEC_NONE, 0, 1))
            ->error_code,
        KAFKA_ERROR_INVALID_TOPIC_EXCEPTION, "computed topics are read-only");
    memory_broker_close(&server);
}

/* ---- errors -------------------------------------------------------------------------------- */

/* Sends the bytes in a Produce request. Expects the error code `code` and an unchanged log. */
static struct produce_response_partition_produce_response *refused(struct memory_broker *server,
    struct client *client, int16_t version, struct bytes batch, int16_t code)
{
    int64_t end = log_of(server, "t", 0)->end_offset;
    struct produce_response_partition_produce_response *part =
        client_produce_at(client, version, -1, "t", 0, batch);
    cr_assert_not_null(part);
    cr_assert_eq(
        part->error_code, code, "%s, not %s", error_name(part->error_code), error_name(code));
    cr_assert_eq(part->base_offset, -1);
    cr_assert_eq(log_of(server, "t", 0)->end_offset, end);
    return part;
}

static struct bytes twice(struct client *client, struct bytes batch)
{
    uint8_t *both = client_alloc(client, 2 * batch.len);
    memcpy(both, batch.data, batch.len);
    memcpy(both + batch.len, batch.data, batch.len);
    return bytes_of(both, 2 * batch.len);
}

TEST(handle_produce, invalid_batches_are_refused)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct bytes batch = client_batch(client, CODEC_NONE, 0, 3);
    (void)refused(&server, client, 8, bytes_of(NULL, 0), KAFKA_ERROR_INVALID_RECORD);
    (void)refused(&server, client, 8, bytes_of("", 0), KAFKA_ERROR_INVALID_RECORD);
    (void)refused(
        &server, client, 8, bytes_of(batch.data, batch.len - 1), KAFKA_ERROR_INVALID_RECORD);
    (void)refused(&server, client, 8, twice(client, batch), KAFKA_ERROR_INVALID_RECORD);
    batch = client_batch(client, CODEC_NONE, 0, 3);
    writable(batch)[batch.len - 1] ^= 1;
    (void)refused(&server, client, 8, batch, KAFKA_ERROR_CORRUPT_MESSAGE);
    batch = client_batch(client, CODEC_NONE, 0, 3);
    writable(batch)[BATCH_AT_MAGIC] = 1;
    (void)refused(&server, client, 8, batch, KAFKA_ERROR_INVALID_RECORD);
    batch = client_batch(client, CODEC_NONE, 0, 3);
    be_put64(writable(batch), 5);
    (void)refused(&server, client, 8, batch, KAFKA_ERROR_INVALID_RECORD);
    batch = client_batch(client, CODEC_NONE, 0, 3);
    be_put32(writable(batch) + BATCH_AT_COUNT, 2);
    batch_set_crc(writable(batch));
    (void)refused(&server, client, 8, batch, KAFKA_ERROR_INVALID_RECORD);
    batch = client_batch(client, CODEC_NONE, 0, 3);
    be_put64(writable(batch) + BATCH_AT_PRODUCER_ID, 5);
    batch_set_crc(writable(batch));
    (void)refused(&server, client, 8, batch, KAFKA_ERROR_INVALID_RECORD);
    batch = client_batch(client, CODEC_NONE, 0, 3);
    be_put16(writable(batch) + BATCH_AT_ATTRIBUTES, BATCH_ATTRIBUTE_CONTROL);
    batch_set_crc(writable(batch));
    (void)refused(&server, client, 8, batch, KAFKA_ERROR_INVALID_RECORD);
    batch = client_batch(client, CODEC_NONE, 0, 3);
    be_put16(writable(batch) + BATCH_AT_ATTRIBUTES, 6);
    batch_set_crc(writable(batch));
    (void)refused(&server, client, 8, batch, KAFKA_ERROR_UNSUPPORTED_COMPRESSION_TYPE);
    batch = client_batch(client, CODEC_GZIP, 0, 3);
    writable(batch)[BATCH_HEADER_SIZE + 12] ^= 0xff;
    batch_set_crc(writable(batch));
    (void)refused(&server, client, 8, batch, KAFKA_ERROR_INVALID_RECORD);
    memory_broker_close(&server);
}

TEST(handle_produce, zstd_needs_version_7)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    (void)refused(&server, client, 6, client_batch(client, CODEC_ZSTD, 0, 3),
        KAFKA_ERROR_UNSUPPORTED_COMPRESSION_TYPE);
    cr_assert_eq(client_produce_at(client, 7, -1, "t", 0, client_batch(client, CODEC_ZSTD, 0, 3))
                     ->error_code,
        0);
    memory_broker_close(&server);
}

TEST(handle_produce, max_message_bytes_limits_batches)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    struct recipe recipe = plain(1);
    recipe.value_len = 2000;
    struct bytes batch = cook(client, &recipe);
    char exact[40], less[40];
    (void)snprintf(exact, sizeof(exact), "max.message.bytes=%zu", batch.len);
    (void)snprintf(less, sizeof(less), "max.message.bytes=%zu", batch.len - 1);
    client_create_topic(client, "exact", 1, (const char *[]){ exact, NULL });
    client_create_topic(client, "t", 1, (const char *[]){ less, NULL });
    cr_assert_eq(client_produce(client, "exact", 0, batch)->error_code, 0);
    (void)refused(&server, client, 8, cook(client, &recipe), KAFKA_ERROR_MESSAGE_TOO_LARGE);
    memory_broker_close(&server);
}

TEST(handle_produce, a_batch_larger_than_a_segment_is_refused)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1,
        (const char *[]){ "segment.bytes=1048576", "max.message.bytes=3000000", NULL });
    struct recipe recipe = plain(1);
    recipe.value_len = 1200000;
    (void)refused(&server, client, 8, cook(client, &recipe), KAFKA_ERROR_RECORD_LIST_TOO_LARGE);
    memory_broker_close(&server);
}

TEST(handle_produce, a_compacted_topic_lists_the_records_without_a_key)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, (const char *[]){ "cleanup.policy=compact", NULL });
    struct recipe recipe = plain(3);
    struct produce_response_partition_produce_response *part =
        refused(&server, client, 8, cook(client, &recipe), KAFKA_ERROR_INVALID_RECORD);
    cr_assert_eq(part->record_errors_count, 3);
    cr_assert_eq(part->record_errors[2].batch_index, 2);
    cr_assert(bytes_equal_text(part->record_errors[2].batch_index_error_message,
        "Compacted topic cannot accept message without key in topic partition t-0."));
    cr_assert_not_null(part->error_message.data);
    part = refused(&server, client, 7, cook(client, &recipe), KAFKA_ERROR_INVALID_RECORD);
    cr_assert_eq(part->record_errors_count, 0);
    recipe.keyed = true;
    cr_assert_eq(client_produce(client, "t", 0, cook(client, &recipe))->error_code, 0);
    memory_broker_close(&server);
}

TEST(handle_produce, timestamps_outside_the_range_are_refused)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1,
        (const char *[]){
            "message.timestamp.before.max.ms=1000", "message.timestamp.after.max.ms=1000", NULL });
    struct recipe recipe = plain(2);
    int64_t now = clock_wall_ms(server.sim.platform.clock);
    recipe.timestamp = now - 5000;
    struct produce_response_partition_produce_response *part =
        refused(&server, client, 9, cook(client, &recipe), KAFKA_ERROR_INVALID_TIMESTAMP);
    cr_assert_eq(part->record_errors_count, 2);
    cr_assert_eq(part->log_start_offset, 0);
    recipe.timestamp = now + 5000;
    (void)refused(&server, client, 9, cook(client, &recipe), KAFKA_ERROR_INVALID_TIMESTAMP);
    recipe.timestamp = now;
    cr_assert_eq(client_produce(client, "t", 0, cook(client, &recipe))->error_code, 0);
    recipe.timestamp = -1; /* no timestamp */
    cr_assert_eq(client_produce(client, "t", 0, cook(client, &recipe))->error_code, 0);
    memory_broker_close(&server);
}

TEST(handle_produce, timestamps_may_be_an_hour_ahead_by_default)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct recipe recipe = plain(1);
    recipe.timestamp = clock_wall_ms(server.sim.platform.clock) + 3700 * 1000;
    (void)refused(&server, client, 9, cook(client, &recipe), KAFKA_ERROR_INVALID_TIMESTAMP);
    recipe.timestamp -= 200 * 1000;
    cr_assert_eq(client_produce(client, "t", 0, cook(client, &recipe))->error_code, 0);
    memory_broker_close(&server);
}

TEST(handle_produce, a_transaction_without_its_id_is_refused)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct recipe recipe = idempotent(1, 0, 0, 1);
    recipe.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
    (void)refused(&server, client, 9, cook(client, &recipe),
        KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    memory_broker_close(&server);
}

/* ---- stored batches ------------------------------------------------------------------------ */

TEST(handle_produce, batches_keep_the_codec_of_the_producer)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    for (int codec = CODEC_NONE; codec < CODEC_COUNT; codec++) {
        struct bytes batch = client_batch(client, (enum codec)codec, 0, 10);
        cr_assert_eq(client_produce(client, "t", 0, batch)->base_offset, codec * 10);
        struct batch_view view = stored(client, "t", codec * 10);
        cr_assert_eq(batch_codec(&view), (enum codec)codec);
        cr_assert_eq(view.base_offset, codec * 10);
        cr_assert(view.leader_epoch >= 0);
        cr_assert_eq(view.count, 10);
        cr_assert_eq(view.max_timestamp, 1009);
    }
    memory_broker_close(&server);
}

TEST(handle_produce, compression_type_of_the_topic_recompresses_batches)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    static const char *const names[] = { "uncompressed", "gzip", "snappy", "lz4", "zstd" };
    for (int codec = CODEC_NONE; codec < CODEC_COUNT; codec++) {
        char config[40];
        (void)snprintf(config, sizeof(config), "compression.type=%s", names[codec]);
        client_create_topic(client, names[codec], 1, (const char *[]){ config, NULL });
        for (int from = CODEC_NONE; from < CODEC_COUNT; from++) {
            int64_t offset = 10 * from;
            struct bytes batch = client_batch(client, (enum codec)from, 0, 10);
            cr_assert_eq(client_produce(client, names[codec], 0, batch)->base_offset, offset);
            struct batch_view view = stored(client, names[codec], offset);
            cr_assert_eq(batch_codec(&view), (enum codec)codec);
            cr_assert_eq(view.count, 10);
            cr_assert_eq(view.base_offset, offset);
        }
    }
    memory_broker_close(&server);
}

TEST(handle_produce, log_append_time_is_set_by_the_broker)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(
        client, "t", 1, (const char *[]){ "message.timestamp.type=LogAppendTime", NULL });
    memory_broker_run(&server, 5000);
    int64_t now = clock_wall_ms(server.sim.platform.clock);
    struct produce_response_partition_produce_response *part =
        client_produce(client, "t", 0, client_batch(client, CODEC_LZ4, 0, 3));
    cr_assert_eq(part->error_code, 0);
    cr_assert(part->log_append_time_ms >= now && part->log_append_time_ms < now + 1000);
    struct batch_view view = stored(client, "t", 0);
    cr_assert(batch_is_log_append_time(&view));
    cr_assert_eq(view.max_timestamp, part->log_append_time_ms);
    memory_broker_close(&server);
}

TEST(handle_produce, a_wrong_max_timestamp_is_corrected)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct bytes batch = client_batch(client, CODEC_ZSTD, 0, 3);
    be_put64(writable(batch) + BATCH_AT_MAX_TIMESTAMP, 99);
    batch_set_crc(writable(batch));
    cr_assert_eq(client_produce(client, "t", 0, batch)->error_code, 0);
    cr_assert_eq(stored(client, "t", 0).max_timestamp, 1002);
    memory_broker_close(&server);
}

/* ---- idempotence --------------------------------------------------------------------------- */

static struct produce_response_partition_produce_response *send_sequence(
    struct client *client, int64_t id, int16_t epoch, int32_t sequence, int32_t count)
{
    struct recipe recipe = idempotent(id, epoch, sequence, count);
    return client_produce(client, "t", 0, cook(client, &recipe));
}

TEST(handle_produce, a_duplicate_gets_the_offset_of_the_original)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    for (int32_t i = 0; i < 5; i++)
        cr_assert_eq(send_sequence(client, 9, 0, 10 * i, 10)->base_offset, 10 * i);
    for (int32_t i = 0; i < 5; i++) {
        struct produce_response_partition_produce_response *part =
            send_sequence(client, 9, 0, 10 * i, 10);
        cr_assert_eq(part->error_code, 0);
        cr_assert_eq(part->base_offset, 10 * i);
        cr_assert_eq(part->log_start_offset, 0);
    }
    cr_assert_eq(log_of(&server, "t", 0)->end_offset, 50);
    /* The broker remembers only the last five batches of a producer. */
    cr_assert_eq(send_sequence(client, 9, 0, 50, 10)->base_offset, 50);
    cr_assert_eq(
        send_sequence(client, 9, 0, 0, 10)->error_code, KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER);
    memory_broker_close(&server);
}

TEST(handle_produce, two_batches_of_a_producer_for_one_partition_in_one_request)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct produce_request request;
    struct produce_request_topic_produce_data data;
    struct produce_request_partition_produce_data parts[2];
    codec_defaults(&produce_request_message, &request);
    struct_defaults(&produce_request_topic_produce_data_table, &data);
    for (int i = 0; i < 2; i++) {
        struct recipe recipe = idempotent(9, 0, 10 * i + 10, 10);
        struct bytes batch = cook(client, &recipe);
        parts[i] = (struct produce_request_partition_produce_data){ .index = 0,
            .records = { .data = batch.data, .len = batch.len } };
    }
    /* The log knows the producer, so each sequence must follow the last one. */
    cr_assert_eq(send_sequence(client, 9, 0, 0, 10)->error_code, 0);
    data.name = bytes_text("t");
    data.partition_data = parts;
    data.partition_data_count = 2;
    request.topic_data = &data;
    request.topic_data_count = 1;
    request.acks = -1;
    for (int round = 0; round < 2; round++) {
        struct produce_response *response = client_call(client, API_PRODUCE, 9, &request);
        for (int i = 0; i < 2; i++) {
            cr_assert_eq(response->responses[0].partition_responses[i].error_code, 0);
            cr_assert_eq(response->responses[0].partition_responses[i].base_offset, 10 * i + 10);
        }
    }
    cr_assert_eq(log_of(&server, "t", 0)->end_offset, 30);
    memory_broker_close(&server);
}

TEST(handle_produce, sequence_gaps_and_old_epochs_are_refused)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    /* The log does not know the producer, so any sequence is valid. */
    cr_assert_eq(send_sequence(client, 9, 1, 7, 3)->error_code, 0);
    cr_assert_eq(
        send_sequence(client, 9, 1, 11, 1)->error_code, KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER);
    cr_assert_eq(
        send_sequence(client, 9, 1, 9, 1)->error_code, KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER);
    cr_assert_eq(
        send_sequence(client, 9, 0, 10, 1)->error_code, KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
    cr_assert_eq(
        send_sequence(client, 9, 2, 10, 1)->error_code, KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER);
    cr_assert_eq(send_sequence(client, 9, 1, 10, 1)->error_code, 0);
    cr_assert_eq(send_sequence(client, 9, 1, 12, 1)->log_start_offset, 0);
    cr_assert_eq(
        send_sequence(client, 10, -2, 0, 1)->error_code, KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
    cr_assert_eq(send_sequence(client, 9, 2, 0, 1)->error_code, 0);
    cr_assert_eq(log_of(&server, "t", 0)->end_offset, 5);
    memory_broker_close(&server);
}

TEST(handle_produce, sequences_wrap_to_zero)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    cr_assert_eq(send_sequence(client, 9, 0, INT_MAX - 1, 1)->error_code, 0);
    /* sequence numbers INT_MAX, 0 and 1 */
    cr_assert_eq(send_sequence(client, 9, 0, INT_MAX, 3)->error_code, 0);
    cr_assert_eq(send_sequence(client, 9, 0, 2, 1)->error_code, 0);
    cr_assert_eq(send_sequence(client, 9, 0, INT_MAX, 3)->base_offset, 1);
    memory_broker_close(&server);
}

TEST(handle_produce, duplicates_are_detected_after_a_power_cut)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    cr_assert_eq(send_sequence(client, 9, 0, 0, 10)->base_offset, 0);
    cr_assert_eq(send_sequence(client, 9, 0, 10, 10)->base_offset, 10);
    memory_broker_crash(&server, true);
    memory_broker_start(&server, NULL);
    client = client_connect(&server);
    cr_assert_eq(send_sequence(client, 9, 0, 10, 10)->base_offset, 10);
    cr_assert_eq(send_sequence(client, 9, 0, 20, 10)->base_offset, 20);
    memory_broker_close(&server);
}

TEST(handle_produce, a_duplicate_waits_until_the_original_is_durable)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *one = client_connect(&server), *two = client_connect(&server);
    client_create_topic(one, "t", 1, NULL);
    struct produce_request request;
    struct produce_request_topic_produce_data data;
    struct produce_request_partition_produce_data part;
    struct recipe recipe = idempotent(9, 0, 0, 10);
    struct bytes batch = cook(one, &recipe);
    codec_defaults(&produce_request_message, &request);
    struct_defaults(&produce_request_topic_produce_data_table, &data);
    part.index = 0;
    part.records = (struct records){ .data = batch.data, .len = batch.len };
    data.name = bytes_text("t");
    data.partition_data = &part;
    data.partition_data_count = 1;
    request.topic_data = &data;
    request.topic_data_count = 1;
    request.acks = -1;
    (void)client_send(one, API_PRODUCE, 9, &request);
    (void)client_send(two, API_PRODUCE, 9, &request);
    struct produce_response *response = client_receive(two, API_PRODUCE, 9);
    cr_assert_eq(response->responses[0].partition_responses[0].error_code, 0);
    cr_assert_eq(response->responses[0].partition_responses[0].base_offset, 0);
    memory_broker_crash(&server, true);
    memory_broker_start(&server, NULL);
    cr_assert_eq(log_of(&server, "t", 0)->end_offset, 10);
    memory_broker_close(&server);
}

/* ---- the thread pool and the ring of the write-ahead log ----------------------------------- */

/* Sends a large batch, which is validated on the thread pool, and then small ones on the same
 * connection. */
TEST(handle_produce, requests_of_a_connection_are_committed_in_order)
{
    enum { COUNT = 12 };
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct memory_broker server;
        sim_init(&server.sim, seed);
        server.sim.faults.latency_max_ns = 5 * CLOCK_NS_PER_MS;
        memory_broker_start(&server, NULL);
        struct client *client = client_connect(&server);
        client_create_topic(client, "t", 1, NULL);
        struct produce_request request;
        struct produce_request_topic_produce_data data;
        struct produce_request_partition_produce_data part;
        int32_t sequence = 0;
        for (int i = 0; i < COUNT; i++) {
            struct recipe recipe = idempotent(9, 0, sequence, i % 3 == 2 ? 2 : 100);
            recipe.codec = i % 3 == 2 ? CODEC_NONE : CODEC_ZSTD;
            recipe.noise = true;
            recipe.value_len = 1000;
            sequence += recipe.count;
            struct bytes batch = cook(client, &recipe);
            codec_defaults(&produce_request_message, &request);
            struct_defaults(&produce_request_topic_produce_data_table, &data);
            part.index = 0;
            part.records = (struct records){ .data = batch.data, .len = batch.len };
            data.name = bytes_text("t");
            data.partition_data = &part;
            data.partition_data_count = 1;
            request.topic_data = &data;
            request.topic_data_count = 1;
            request.acks = i % 4 == 1 ? 0 : -1;
            (void)client_send(client, API_PRODUCE, 9, &request);
        }
        for (int i = 0; i < COUNT; i++) {
            if (i % 4 == 1)
                continue;
            struct produce_response *response = client_receive(client, API_PRODUCE, 9);
            cr_assert_not_null(response);
            cr_assert_eq(response->responses[0].partition_responses[0].error_code, 0,
                "seed %d, request %d: %s", (int)seed, i,
                error_name(response->responses[0].partition_responses[0].error_code));
        }
        cr_assert_eq(log_of(&server, "t", 0)->end_offset, sequence);
        cr_assert(server.sim.counts.jobs > 0);
        memory_broker_close(&server);
    }
}

TEST(handle_produce, the_client_disconnects_during_validation)
{
    struct memory_broker server;
    sim_init(&server.sim, 3);
    server.sim.faults.latency_max_ns = 50 * CLOCK_NS_PER_MS;
    memory_broker_start(&server, NULL);
    struct client *client = client_connect(&server), *other = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct recipe recipe = plain(100);
    recipe.codec = CODEC_GZIP;
    recipe.noise = true;
    recipe.value_len = 1000;
    for (int i = 0; i < 10; i++) {
        struct bytes batch = cook(client, &recipe);
        (void)client_produce_at(client, 8, 0, "t", 0, batch);
    }
    (void)memory_broker_step(&server);
    client_close(client);
    cr_assert_eq(
        client_produce(other, "t", 0, client_batch(other, CODEC_NONE, 0, 1))->error_code, 0);
    memory_broker_run(&server, 1000);
    memory_broker_close(&server);
}

TEST(handle_produce, large_decompressed_batches_are_accepted_up_to_a_limit)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    struct recipe recipe = plain(1);
    recipe.codec = CODEC_ZSTD;
    recipe.value_len = VALIDATION_INLINE_MAX + 1000;
    cr_assert_eq(client_produce(client, "t", 0, cook(client, &recipe))->error_code, 0);
    recipe.value_len = VALIDATION_USUAL_MAX + 1000;
    cr_assert_eq(client_produce(client, "t", 0, cook(client, &recipe))->error_code, 0);
    recipe.value_len = VALIDATION_LARGE_MAX + 1000;
    (void)refused(&server, client, 8, cook(client, &recipe), KAFKA_ERROR_MESSAGE_TOO_LARGE);
    memory_broker_close(&server);
}

TEST(handle_produce, a_batch_larger_than_a_write_batch_keeps_its_order)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server), *other = client_connect(&server);
    client_create_topic(client, "t", 1, (const char *[]){ "max.message.bytes=20000000", NULL });
    struct recipe large = idempotent(7, 0, 0, 1), next = idempotent(7, 0, 1, 1);
    large.value_len = storage_write_batch_max(server.broker->storage);
    next.value_len = 1000;
    struct produce_response_partition_produce_response *row =
        client_produce(client, "t", 0, cook(client, &large));
    cr_assert_eq(row->error_code, 0);
    cr_assert_eq(row->base_offset, 0);
    cr_assert_eq(storage_stats(server.broker->storage).large_batches, 1);
    row = client_produce(client, "t", 0, cook(client, &large));
    cr_assert_eq(row->error_code, 0, "a duplicate");
    cr_assert_eq(row->base_offset, 0);
    row = client_produce(client, "t", 0, cook(client, &next));
    cr_assert_eq(row->error_code, 0);
    cr_assert_eq(row->base_offset, 1);
    /* The client disconnects while its batch is written. */
    large.sequence = 2;
    (void)client_produce_at(client, 8, 0, "t", 0, cook(client, &large));
    client_close(client);
    next.producer_id = 8;
    next.sequence = 0;
    cr_assert_eq(client_produce(other, "t", 0, cook(other, &next))->error_code, 0);
    memory_broker_run(&server, 1000);
    memory_broker_close(&server);
}

TEST(handle_produce, requests_wait_while_the_ring_is_full)
{
    enum { CLIENTS = 4, EACH = 60 };
    struct memory_broker server;
    sim_init(&server.sim, 9);
    server.sim.faults.latency_max_ns = 20 * CLOCK_NS_PER_MS;
    memory_broker_start(&server,
        (const char *[]){ "wal.file.bytes=1048576", "wal.files.max=2", "durability=fsync", NULL });
    struct client *clients[CLIENTS];
    int64_t total = 0;
    for (int c = 0; c < CLIENTS; c++)
        clients[c] = client_connect(&server);
    client_create_topic(clients[0], "t", CLIENTS, NULL);
    struct recipe recipe = plain(60);
    recipe.value_len = 1000;
    for (int i = 0; i < EACH; i++) {
        for (int c = 0; c < CLIENTS; c++) {
            struct produce_request request;
            struct produce_request_topic_produce_data data;
            struct produce_request_partition_produce_data part;
            struct bytes batch = cook(clients[c], &recipe);
            codec_defaults(&produce_request_message, &request);
            struct_defaults(&produce_request_topic_produce_data_table, &data);
            part.index = c;
            part.records = (struct records){ .data = batch.data, .len = batch.len };
            data.name = bytes_text("t");
            data.partition_data = &part;
            data.partition_data_count = 1;
            request.topic_data = &data;
            request.topic_data_count = 1;
            request.acks = -1;
            (void)client_send(clients[c], API_PRODUCE, 9, &request);
        }
    }
    bool parked = false;
    for (int i = 0; i < EACH; i++) {
        for (int c = 0; c < CLIENTS; c++) {
            parked |= !list_empty(&server.broker->parked);
            struct produce_response *response = client_receive(clients[c], API_PRODUCE, 9);
            cr_assert_eq(response->responses[0].partition_responses[0].error_code, 0);
            cr_assert_eq(response->responses[0].partition_responses[0].base_offset, 60 * i);
            total += 60;
        }
    }
    cr_assert(parked, "the ring was never full: the test shows nothing");
    cr_assert_eq(total, CLIENTS * EACH * 60);
    memory_broker_close(&server);
}

TEST(handle_produce, a_full_disk_is_a_retriable_error)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 1, NULL);
    cr_assert_eq(
        client_produce(client, "t", 0, client_batch(client, CODEC_NONE, 0, 1))->error_code, 0);
    server.sim.faults.capacity = 1;
    memory_broker_run(&server, 60000);
    cr_assert_eq(client_produce(client, "t", 0, client_batch(client, CODEC_NONE, 0, 1))->error_code,
        KAFKA_ERROR_KAFKA_STORAGE_ERROR);
    server.sim.faults.capacity = 0;
    memory_broker_run(&server, 60000);
    cr_assert_eq(
        client_produce(client, "t", 0, client_batch(client, CODEC_NONE, 0, 1))->error_code, 0);
    memory_broker_close(&server);
}
