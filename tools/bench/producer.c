/*
 * Builds one produce request, and sends it again and again. See bench.h.
 *
 *     | request header ... partition | batch header | first record: key, stamp | all other bytes |
 *     '------------------- head: copied and changed each time -----------------'-- tail: shared -'
 *
 * The CRC of the tail is computed once. For each request it is combined with the CRC of the head.
 */
#include "protocol/base/crc32c.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/record.h"
#include "tools/bench/bench.h"

enum {
    KEY_SIZE = 8,
    CORRELATION_ID_AT = 8,
    PARTITION_BEFORE_BATCH = 8, /* the partition's index and the length of the records */
    QUEUED_MAX = 64,            /* requests that one connection queues at a time */
};

/* Append a batch of random values: `count` records, or as many as fit, but at least one. */
static void build_batch(struct bench *bench, int64_t count, struct out *out)
{
    const struct bench_settings *settings = bench->settings;
    struct batch_options options = batch_options_plain(CODEC_NONE);
    struct batch_builder builder = { 0 };
    uint8_t key[KEY_SIZE], *value = mem_alloc((size_t)settings->record_size);
    struct record_view record = { .value = bytes_of(value, (size_t)settings->record_size) };
    if (settings->keys)
        record.key = bytes_of(key, sizeof(key));
    batch_builder_begin(&builder, &options);
    do {
        be_put64(key, settings->keys ? random_below(&bench->random, (uint64_t)settings->keys) : 0);
        random_bytes(&bench->random, value, record.value.len);
        CHECK(batch_builder_append(&builder, &record) == 0);
    } while (builder.count < count &&
             batch_builder_fits(&builder, &record, (size_t)settings->batch_size));
    CHECK(batch_builder_finish(&builder, NULL, out) == 0);
    batch_builder_done(&builder);
    mem_free(value);
}

static void build_request(struct bench *bench, int64_t count, struct prebuilt *ret)
{
    struct out batch = { 0 };
    build_batch(bench, count, &batch);
    struct produce_request_partition_produce_data partition = { .records = { .data = batch.data,
                                                                    .len = batch.len } };
    struct produce_request_topic_produce_data topic = {
        .name = bytes_text(bench->topic), .partition_data = &partition, .partition_data_count = 1
    };
    struct produce_request request = { .acks = bench->acks,
        .timeout_ms = (int32_t)bench->settings->timeout_s * 1000,
        .topic_data = &topic,
        .topic_data_count = 1 };
    call_encode(API_PRODUCE, 0, &request, &ret->frame);
    ret->batch_at = ret->frame.len - batch.len;
    out_done(&batch);

    const uint8_t *frame = ret->frame.data, *at = frame + ret->batch_at + BATCH_HEADER_SIZE;
    struct record_view first;
    CHECK(record_parse(&at, frame + ret->frame.len, &first));
    ret->records = be_get32(frame + ret->batch_at + BATCH_AT_COUNT);
    ret->key_at = first.key.data ? (size_t)(first.key.data - frame) : 0;
    ret->head_size = (size_t)(first.value.data - frame) + STAMP_SIZE;
    ret->tail_crc = crc32c(0, frame + ret->head_size, ret->frame.len - ret->head_size);
}

static int64_t batch_size(const struct prebuilt *request)
{
    return (int64_t)(request->frame.len - request->batch_at);
}

static int64_t divide_up(int64_t number, int64_t by)
{
    return (number + by - 1) / by;
}

void producer_prepare(struct bench *bench)
{
    const struct bench_settings *settings = bench->settings;
    build_request(bench, INT64_MAX, &bench->full);
    int64_t each = bench->full.records;
    bench->batch_limit = INT64_MAX;
    if (settings->records) {
        bench->batch_limit = divide_up(settings->records, each);
        if (settings->records % each)
            build_request(bench, settings->records % each, &bench->last);
    } else if (settings->bytes) {
        bench->batch_limit = divide_up(settings->bytes, batch_size(&bench->full));
    } else if (settings->rate) {
        bench->batch_limit =
            divide_up((settings->warm_up_s + settings->duration_s) * settings->rate, each);
    }
}

static double ns_per_batch(const struct bench *bench)
{
    return (double)(bench->full.records * NS_PER_S) / (double)bench->settings->rate;
}

int64_t producer_due(const struct bench *bench, int64_t batch)
{
    return bench->start + (int64_t)((double)batch * ns_per_batch(bench));
}

int64_t producer_count_due(const struct bench *bench)
{
    int64_t count = (int64_t)((double)(bench->now - bench->start) / ns_per_batch(bench)) + 1;
    return count < bench->batch_limit ? count : bench->batch_limit;
}

bool producer_is_ready(const struct bench *bench, const struct bench_client *client)
{
    if (bench->stopped || client->sent - client->answered >= bench->settings->in_flight)
        return false;
    return bench->settings->rate ? client->next_batch < bench->batches_due
                                 : bench->batches_sent < bench->batch_limit;
}

/* Return the CRC of a request from byte `from` to its end, using the modified copy `head`. */
static uint32_t crc_from(const struct prebuilt *request, const uint8_t *head, size_t from)
{
    return crc32c_combine(crc32c(0, head + from, request->head_size - from), request->tail_crc,
        request->frame.len - request->head_size);
}

/* Queue the request for the leader's next partition, and set the checksum of `pending`. */
static void queue_request(struct bench *bench, struct bench_client *client, struct pending *pending)
{
    const struct prebuilt *request = pending->request;
    struct leader *leader = client->leader;
    uint8_t *head = link_queue(&client->link, bytes_of(request->frame.data, request->head_size));
    uint8_t *batch = head + request->batch_at, *stamp = head + request->head_size - STAMP_SIZE;
    uint64_t wall_ms = (uint64_t)(bench->now + bench->wall_offset) / 1000000;
    be_put32(head + CORRELATION_ID_AT, client->sent);
    be_put32(batch - PARTITION_BEFORE_BATCH,
        (uint32_t)leader->partitions[leader->next++ % leader->count]);
    be_put64(batch + BATCH_AT_BASE_TIMESTAMP, wall_ms);
    be_put64(batch + BATCH_AT_MAX_TIMESTAMP, wall_ms);
    if (request->key_at)
        be_put64(
            head + request->key_at, random_below(&bench->random, (uint64_t)bench->settings->keys));
    be_put64(stamp, bench->id);
    be_put64(stamp + sizeof(bench->id), (uint64_t)pending->due);
    be_put32(
        batch + BATCH_AT_CRC, crc_from(request, head, request->batch_at + BATCH_AT_ATTRIBUTES));
    if (bench->settings->verify)
        pending->checksum = crc_from(request, head, request->batch_at + BATCH_HEADER_SIZE);
    link_queue_shared(&client->link, bytes_of(request->frame.data + request->head_size,
                                         request->frame.len - request->head_size));
}

static void count_produced(struct bench *bench, const struct pending *pending)
{
    struct bench_traffic *produced = &bench->total.produced;
    produced->requests++;
    produced->records += pending->request->records;
    produced->bytes += batch_size(pending->request);
    produced->checksum += pending->checksum;
}

void producer_queue(struct bench *bench, struct bench_client *client)
{
    const struct bench_settings *settings = bench->settings;
    for (int i = 0; i < QUEUED_MAX && producer_is_ready(bench, client); i++) {
        int64_t number = settings->rate ? client->next_batch : bench->batches_sent;
        bool last = number == bench->batch_limit - 1 && bench->last.records;
        struct pending pending = { .due = settings->rate ? producer_due(bench, number) : bench->now,
            .request = last ? &bench->last : &bench->full };
        queue_request(bench, client, &pending);
        client->next_batch += (int64_t)bench->producer_count;
        bench->batches_sent++;
        if (client->sent == client->answered)
            client->waiting_since = bench->now;
        if (!bench->acks) {
            count_produced(bench, &pending);
            continue;
        }
        size_t slot = client->pending_first + (client->sent++ - client->answered);
        client->pending[slot % (size_t)settings->in_flight] = pending;
        bench->in_flight++;
    }
}

bool producer_handle(struct bench *bench, struct bench_client *client, struct bytes frame)
{
    struct produce_response response;
    if (client->sent == client->answered ||
        call_decode(bench, API_PRODUCE, client->answered, frame, &response) < 0 ||
        response.responses_count != 1 || response.responses->partition_responses_count != 1)
        return bench_fail(
            bench, EXIT_FAILED, "%s sent an invalid produce response", client->leader->address);
    const struct pending *pending = &client->pending[client->pending_first];
    int16_t code = response.responses->partition_responses->error_code;
    client->pending_first = (client->pending_first + 1) % (size_t)bench->settings->in_flight;
    client->answered++;
    bench->in_flight--;
    if (code) {
        bench_count_error(bench, code);
        bench->stopped |= !error_retriable(code); /* all further batches would fail, too */
        return true;
    }
    count_produced(bench, pending);
    uint64_t records = (uint64_t)pending->request->records;
    latency_add(&bench->measured.ack, bench->now - pending->due, records);
    latency_add(&bench->interval.ack, bench->now - pending->due, records);
    return true;
}
