/* test_throttling.c - what happens to clients over their quotas. */
#include "broker/quotas/quotas.h"
#include "broker/request/connection.h"
#include "protocol/kafka/error.h"
#include "tests/unit/broker/quotas/quota_test.h"

enum { TEN_KIB = 10240 };

/* Receive a response while time passes in short steps, so that the broker often has a turn, as with
 * real sockets. */
static void *receive(struct client *client, int16_t api, int16_t version)
{
    enum { STEP_MS = 5, STEPS_MAX = 100000 };
    void *response = NULL;
    for (int i = 0; i < STEPS_MAX && !response; i++) {
        memory_broker_turn(client->server);
        response = client_poll(client, api, version);
        if (!response)
            memory_broker_run(client->server, STEP_MS);
    }
    cr_assert_not_null(response);
    return response;
}

static void *call(struct client *client, int16_t api, int16_t version, const void *request)
{
    (void)client_send(client, api, version, request);
    return receive(client, api, version);
}

/* Build a batch with one record of this size. */
static struct bytes batch_of(struct client *client, size_t size)
{
    struct batch_builder builder = { 0 };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    struct out out = { 0 };
    struct record_view record = { .timestamp = 1000,
        .value = bytes_of(client_alloc(client, size), size) };
    batch_builder_begin(&builder, &options);
    cr_assert_eq(batch_builder_append(&builder, &record), 0);
    cr_assert_eq(batch_builder_finish(&builder, NULL, &out), 0);
    uint8_t *copy = client_alloc(client, out.len);
    memcpy(copy, out.data, out.len);
    struct bytes batch = bytes_of(copy, out.len);
    out_done(&out);
    batch_builder_done(&builder);
    return batch;
}

static void send_produce(struct client *client, int16_t acks, struct bytes batch)
{
    struct produce_request request;
    struct produce_request_topic_produce_data data;
    struct produce_request_partition_produce_data part;
    codec_defaults(&produce_request_message, &request);
    struct_defaults(&produce_request_topic_produce_data_table, &data);
    struct_defaults(&produce_request_partition_produce_data_table, &part);
    part.records = (struct records){ .data = batch.data, .len = batch.len };
    data.name = bytes_text("t");
    data.partition_data = &part;
    data.partition_data_count = 1;
    request.acks = acks;
    request.timeout_ms = 30000;
    request.topic_data = &data;
    request.topic_data_count = 1;
    (void)client_send(client, API_PRODUCE, 9, &request);
}

/* Produce a batch, and return the throttle time of the response. */
static int32_t produce(struct client *client, struct bytes batch)
{
    send_produce(client, -1, batch);
    struct produce_response *response = receive(client, API_PRODUCE, 9);
    cr_assert_eq(response->responses[0].partition_responses[0].error_code, 0);
    return response->throttle_time_ms;
}

static struct client *open_with_topic(struct memory_broker *server)
{
    memory_broker_open(server, NULL);
    struct client *client = client_connect(server);
    client_create_topic(client, "t", 1, NULL);
    return client;
}

static void expect_pause(struct memory_broker *server, int64_t since_ms, int32_t throttle_ms)
{
    int64_t waited = memory_broker_now_ms(server) - since_ms;
    cr_assert(waited >= throttle_ms && waited < throttle_ms + 50, "%d ms, but waited %d",
        throttle_ms, (int)waited);
}

/* The response comes at once with the throttle time; the next request waits for that time. Other
 * users and client ids are not throttled. */
TEST(throttling, of_a_producer)
{
    struct memory_broker server;
    struct client *client = open_with_topic(&server);
    struct client *other = client_connect(&server);
    client->id = "slow";
    struct bytes batch = batch_of(client, TEN_KIB);
    cr_assert_eq(produce(client, batch), 0);
    cr_assert_eq(
        set_limit(other, (struct limit){ "", "slow", NULL, "producer_byte_rate", 512 }), 0);
    int64_t start_ms = memory_broker_now_ms(&server);
    int32_t throttle_ms = produce(client, batch);
    cr_assert(throttle_ms > 10000 && throttle_ms < 11000, "%d", throttle_ms);
    cr_assert_lt(memory_broker_now_ms(&server) - start_ms, 50);
    cr_assert_eq(produce(other, batch), 0);
    cr_assert(client->socket.paused);
    cr_assert_gt(produce(client, batch), 0);
    expect_pause(&server, start_ms, throttle_ms);
    cr_assert_eq(set_limit(other, (struct limit){ "", "slow", NULL, "producer_byte_rate", 0 }), 0);
    cr_assert_null(server.broker->charge);
    memory_broker_close(&server);
}

/* A producer without responses is throttled, too. */
TEST(throttling, without_responses)
{
    struct memory_broker server;
    struct client *client = open_with_topic(&server);
    cr_assert_eq(
        set_limit(client, (struct limit){ "ANONYMOUS", NULL, NULL, "producer_byte_rate", 512 }), 0);
    send_produce(client, 0, batch_of(client, TEN_KIB));
    memory_broker_turn(&server);
    cr_assert(client->socket.paused);
    memory_broker_run(&server, 11000);
    cr_assert(!client->socket.paused);
    memory_broker_close(&server);
}

static struct fetch_response *fetch(struct client *client, int64_t offset)
{
    struct fetch_request *request = client_fetch_request(client, "t", 0, offset);
    request->max_bytes = request->topics[0].partitions[0].partition_max_bytes = 50 * TEN_KIB;
    return call(client, API_FETCH, 11, request);
}

static size_t fetched_bytes(const struct fetch_response *response)
{
    return response->responses_count ? response->responses[0].partitions[0].records.len : 0;
}

/* A response over the quota has no records, which the client gets after the pause. */
TEST(throttling, of_a_consumer)
{
    struct memory_broker server;
    struct client *client = open_with_topic(&server);
    struct bytes batch = batch_of(client, TEN_KIB);
    for (int i = 0; i < 20; i++)
        (void)produce(client, batch);
    cr_assert_eq(
        set_limit(client, (struct limit){ NULL, "", NULL, "consumer_byte_rate", 5 * TEN_KIB }), 0);
    for (int i = 0; i < 2; i++) { /* 40 of the 50 batches that a window may have */
        struct fetch_response *response = fetch(client, 0);
        cr_assert_eq(response->throttle_time_ms, 0);
        cr_assert_eq(fetched_bytes(response) / batch.len, 20);
    }
    int64_t start_ms = memory_broker_now_ms(&server);
    struct fetch_response *response = fetch(client, 0);
    cr_assert_gt(response->throttle_time_ms, 0);
    cr_assert_eq(response->responses_count, 0);
    int32_t throttle_ms = response->throttle_time_ms;
    while (fetched_bytes(response = fetch(client, 0)) == 0)
        cr_assert_gt(response->throttle_time_ms, 0);
    cr_assert_geq(memory_broker_now_ms(&server) - start_ms, throttle_ms);
    memory_broker_close(&server);
}

/* A batch that is larger than the quota of a window arrives in the end. */
TEST(throttling, a_large_batch_is_fetched)
{
    struct memory_broker server;
    struct client *client = open_with_topic(&server);
    (void)produce(client, batch_of(client, 5 * TEN_KIB));
    cr_assert_eq(
        set_limit(client, (struct limit){ NULL, "", NULL, "consumer_byte_rate", 1000 }), 0);
    cr_assert_gt(fetched_bytes(fetch(client, 0)), 5 * TEN_KIB);
    cr_assert_eq(fetched_bytes(fetch(client, 0)), 0);
    int tries = 0;
    while (fetched_bytes(fetch(client, 0)) == 0)
        cr_assert_lt(++tries, 5);
    memory_broker_close(&server);
}

/* Send ShareFetch for both partitions of the topic "t". */
static struct share_fetch_response *share_fetch(struct client *client, int32_t session_epoch)
{
    struct share_fetch_request request;
    struct share_fetch_request_fetch_topic topic;
    struct share_fetch_request_fetch_partition parts[2];
    codec_defaults(&share_fetch_request_message, &request);
    struct_defaults(&share_fetch_request_fetch_topic_table, &topic);
    for (int32_t i = 0; i < 2; i++) {
        struct_defaults(&share_fetch_request_fetch_partition_table, &parts[i]);
        parts[i].partition_index = i;
    }
    topic.topic_id = client_topic_id(client, "t");
    topic.partitions = parts;
    topic.partitions_count = 2;
    request.group_id = bytes_text("g");
    request.member_id = bytes_text("m");
    request.share_session_epoch = session_epoch;
    request.max_records = request.batch_size = 100;
    request.topics = &topic;
    request.topics_count = 1;
    return call(client, API_SHARE_FETCH, 2, &request);
}

/* A member of a share group gets its records and pauses afterwards. The metrics have the time of
 * the pause, however many partitions the records are from. */
TEST(throttling, of_a_share_group)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    client_create_topic(client, "t", 2, NULL);
    (void)share_fetch(client, 0); /* the group begins at the end of the topic */
    for (int32_t i = 0; i < 2; i++)
        (void)client_produce(client, "t", i, batch_of(client, TEN_KIB));
    cr_assert_eq(
        set_limit(client, (struct limit){ "", NULL, NULL, "consumer_byte_rate", 1000 }), 0);
    struct share_fetch_response *response = share_fetch(client, 1);
    cr_assert_eq(response->responses_count, 1);
    cr_assert_eq(response->responses[0].partitions_count, 2);
    cr_assert_gt(response->throttle_time_ms, 0);
    const struct usage *usage = usage_get(&server.broker->quotas->clients, QUOTA_FETCH,
        bytes_text("ANONYMOUS"), bytes_of(NULL, 0), memory_broker_now_ms(&server));
    cr_assert_eq(usage->throttled_ms, response->throttle_time_ms);
    response = share_fetch(client, 2); /* no records: not over the quota again */
    cr_assert_eq(response->throttle_time_ms, 0);
    memory_broker_close(&server);
}

/* ---- changes of topics ---- */

static struct create_topics_response *create(
    struct client *client, int16_t version, const char *name, int32_t partitions)
{
    struct create_topics_request request;
    struct create_topics_request_creatable_topic topic;
    codec_defaults(&create_topics_request_message, &request);
    struct_defaults(&create_topics_request_creatable_topic_table, &topic);
    topic.name = bytes_text(name);
    topic.num_partitions = partitions;
    topic.replication_factor = 1;
    request.topics = &topic;
    request.topics_count = 1;
    return call(client, API_CREATE_TOPICS, version, &request);
}

TEST(throttling, of_new_topics)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    cr_assert_eq(
        set_limit(client, (struct limit){ "", NULL, NULL, "controller_mutation_rate", 1 }), 0);
    struct create_topics_response *response = create(client, 7, "a", 31); /* 11 and a debt of 20 */
    cr_assert_eq(response->topics[0].error_code, 0);
    cr_assert_eq(response->throttle_time_ms, 0);
    int64_t start_ms = memory_broker_now_ms(&server);
    response = create(client, 7, "b", 1);
    cr_assert_eq(response->topics[0].error_code, KAFKA_ERROR_THROTTLING_QUOTA_EXCEEDED);
    cr_assert(response->throttle_time_ms > 19900 && response->throttle_time_ms <= 20000);
    int32_t throttle_ms = response->throttle_time_ms;
    response = create(client, 7, "b", 2);
    expect_pause(&server, start_ms, throttle_ms);
    cr_assert_eq(response->topics[0].error_code, 0);
    response = create(client, 5, "c", 1); /* this version has no such error */
    cr_assert_eq(response->topics[0].error_code, 0);
    cr_assert_gt(response->throttle_time_ms, 2000);
    memory_broker_close(&server);
}

/* A Metadata request that waits for space in the write-ahead log counts its new partitions once. */
TEST(throttling, of_topics_that_metadata_creates)
{
    struct memory_broker server;
    memory_broker_open(&server,
        (const char *[]){ "wal.file.bytes=1048576", "wal.files.max=2", "num.partitions=10", NULL });
    struct client *client = client_connect(&server);
    struct metadata_request request;
    struct metadata_request_topic topic = { .name = bytes_text("new") };
    codec_defaults(&metadata_request_message, &request);
    request.topics = &topic;
    request.topics_count = 1;
    cr_assert_eq(
        set_limit(client, (struct limit){ "", NULL, NULL, "controller_mutation_rate", 1 }), 0);
    client_fill_log(&server);
    (void)client_send(client, API_METADATA, 12, &request);
    cr_assert(!list_empty(&server.broker->parked));
    struct metadata_response *response = receive(client, API_METADATA, 12);
    cr_assert_not_null(storage_topic(server.broker->storage, topic.name));
    cr_assert_eq(response->throttle_time_ms, 0); /* 10 of the 11 partitions of a window */
    memory_broker_close(&server);
}

/* ---- the time of requests ---- */

static int64_t (*real_clock)(struct clock *clock);
static int64_t slow_ns;

/* Each reading of the clock takes 200 ms. */
static int64_t read_slow_clock(struct clock *clock)
{
    slow_ns += 200 * CLOCK_NS_PER_MS;
    return real_clock(clock) + slow_ns;
}

TEST(throttling, by_the_time_of_requests)
{
    struct memory_broker server;
    memory_broker_open(&server, NULL);
    struct client *client = client_connect(&server);
    struct metadata_request request;
    codec_defaults(&metadata_request_message, &request);
    cr_assert_eq(set_limit(client, (struct limit){ "", NULL, NULL, "request_percentage", 3 }), 0);
    struct metadata_response *response = call(client, API_METADATA, 12, &request);
    cr_assert_eq(response->throttle_time_ms, 0);
    real_clock = server.sim.clock.monotonic_ns;
    server.sim.clock.monotonic_ns = read_slow_clock;
    int32_t throttle_ms = 0;
    for (int i = 0; i < 4 && !throttle_ms; i++) {
        response = call(client, API_METADATA, 12, &request);
        throttle_ms = response->throttle_time_ms;
    }
    cr_assert_eq(throttle_ms, 1000); /* the longest pause for this quota */
    server.sim.clock.monotonic_ns = real_clock;
    memory_broker_close(&server);
}

/* ---- long runs ---- */

/* Produce for two minutes as fast as the broker allows. Returns the bytes. */
static size_t produce_for_minutes(
    struct memory_broker *server, struct client *client, size_t batch_max)
{
    struct random *random = &server->sim.random;
    int64_t end_ms = memory_broker_now_ms(server) + 120 * 1000;
    size_t bytes = 0;
    while (memory_broker_now_ms(server) < end_ms) {
        struct bytes batch = batch_of(client, 100 + random_u64(random) % batch_max);
        (void)produce(client, batch);
        bytes += batch.len;
    }
    return bytes;
}

TEST(throttling, keeps_the_rate_for_all_seeds)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct memory_broker server;
        sim_init(&server.sim, seed);
        memory_broker_start(&server, NULL);
        struct client *client = client_connect(&server);
        client_create_topic(client, "t", 1, NULL);
        double limit = (double)(1000 + random_u64(&server.sim.random) % 20000);
        cr_assert_eq(
            set_limit(client, (struct limit){ "", NULL, NULL, "producer_byte_rate", limit }), 0);
        double rate = (double)produce_for_minutes(&server, client, (size_t)(limit * 5)) / 120;
        cr_assert(rate > limit * 0.7 && rate < limit * 1.3, "seed %d: %g instead of %g", (int)seed,
            rate, limit);
        memory_broker_close(&server);
    }
}
