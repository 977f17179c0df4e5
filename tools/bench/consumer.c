/*
 * Fetches batches and counts them. See bench.h.
 *
 * A consumer has one request in flight. It uses a fetch session (KIP-227) if the broker grants one,
 * as the Java client does; then a request names only the partitions whose position has moved.
 */
#include <inttypes.h>

#include "protocol/base/crc32c.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/record.h"
#include "tools/bench/bench.h"

enum { FETCH_WAIT_MS = 500, FETCH_BYTES_MAX = 16 << 20, FINAL_EPOCH = -1 };

void consumer_queue(struct bench *bench, struct bench_client *client)
{
    const int32_t *indices = client->session_id ? client->moved : client->partitions;
    size_t count = client->session_id ? client->moved_count : client->partition_count;
    struct fetch_request_topic topic = { .topic = bytes_text(bench->topic),
        .partitions = mem_zalloc(count + 1, sizeof(*topic.partitions)),
        .partitions_count = (int32_t)count };
    struct fetch_request request;
    struct out out = { 0 };
    /* Without a fetch session, rotate the order of the partitions, so that none starves. */
    for (size_t i = 0; i < count; i++) {
        int32_t index = indices[(i + client->sent) % count];
        topic.partitions[i] = (struct fetch_request_partition){ .partition = index,
            .current_leader_epoch = -1,
            .fetch_offset = bench->partitions[index].position,
            .log_start_offset = -1,
            .partition_max_bytes = (int32_t)bench->settings->fetch_size };
    }
    codec_defaults(&fetch_request_message, &request);
    request.max_wait_ms = FETCH_WAIT_MS;
    request.min_bytes = 1;
    request.max_bytes = FETCH_BYTES_MAX;
    request.session_id = client->session_id;
    request.session_epoch = client->session_id ? client->session_epoch : 0;
    request.topics = &topic;
    request.topics_count = count > 0;
    call_encode(API_FETCH, client->sent++, &request, &out);
    (void)link_queue(&client->link, bytes_of(out.data, out.len));
    client->waiting_since = bench->now;
    out_done(&out);
    mem_free(topic.partitions);
}

void consumer_end_session(struct bench_client *client)
{
    struct fetch_request request;
    struct out out = { 0 };
    if (!client->session_id)
        return;
    codec_defaults(&fetch_request_message, &request);
    request.session_id = client->session_id;
    request.session_epoch = FINAL_EPOCH;
    call_encode(API_FETCH, client->sent++, &request, &out);
    (void)link_queue(&client->link, bytes_of(out.data, out.len));
    out_done(&out);
    int error = link_send(&client->link);
    (void)error; /* the broker removes an unused session later */
}

/* Return whether the batch has the right checksum, and as many valid records as it declares. */
static bool is_intact(const struct batch_view *batch, struct bytes records)
{
    struct record_reader reader;
    struct record_view record;
    record_reader_init(&reader, batch, records);
    while (record_next(&reader, &record))
        continue;
    return record_reader_end(&reader) == 0 && batch_check(batch) == BATCH_OK;
}

/* Read the time at which a batch was due. Returns false for a batch of another producer. */
static bool read_stamp(const struct bench *bench, struct bytes records, int64_t *ret_due)
{
    const uint8_t *at = records.data;
    struct record_view first;
    if (!records.len || !record_parse(&at, bytes_end(records), &first) ||
        first.value.len < STAMP_SIZE || be_get64(first.value.data) != bench->id)
        return false;
    *ret_due = (int64_t)be_get64(first.value.data + sizeof(bench->id));
    return true;
}

/* Count a batch without its first `skipped` records. Returns false if it is damaged. */
static bool count_batch(struct bench *bench, const struct batch_view *batch, int64_t skipped)
{
    struct bench_traffic *consumed = &bench->total.consumed;
    struct bytes records = { 0 };
    bool verify = bench->settings->verify;
    int64_t due;
    if ((verify || bench->produces) &&
        batch_records(batch, &bench->compressor, LINK_FRAME_MAX, &records) < 0)
        return false;
    if (verify && !is_intact(batch, records))
        return false;
    if (batch_is_control(batch))
        return true;
    if (bench->produces) {
        if (!read_stamp(bench, records, &due))
            return true;
        latency_add(&bench->measured.end_to_end, bench->now - due, (uint64_t)batch->count);
        latency_add(&bench->interval.end_to_end, bench->now - due, (uint64_t)batch->count);
    }
    consumed->records += batch->count > skipped ? batch->count - skipped : 0;
    consumed->bytes += (int64_t)batch->size;
    if (verify)
        consumed->checksum += crc32c(0, records.data, records.len);
    return true;
}

/* Count the whole batches of one partition, and move its position. */
static bool read_batches(struct bench *bench, int32_t index, struct bytes run)
{
    struct bench_partition *partition = &bench->partitions[index];
    struct batch_view batch;
    enum batch_outcome outcome;
    while ((outcome = batch_next(&run, &batch)) == BATCH_OK) {
        int64_t next = batch_last_offset(&batch) + 1, position = partition->position;
        if (!bench->produces && position >= partition->end)
            return true; /* this batch was written after the run began */
        if (next <= position)
            continue;
        if (!count_batch(
                bench, &batch, position > batch.base_offset ? position - batch.base_offset : 0))
            break;
        partition->position = next;
        if (!bench->produces && next > partition->end)
            next = partition->end;
        bench->offsets_fetched += next - position;
    }
    return outcome == BATCH_END || outcome == BATCH_PARTIAL ||
           bench_fail(bench, EXIT_FAILED, "partition %d has a damaged batch at offset %" PRId64,
               index, partition->position);
}

static bool fail_fetch(struct bench *bench, int16_t code)
{
    bench_count_error(bench, code);
    return bench_fail(
        bench, EXIT_FAILED, "cannot fetch: %s (%s)", error_text(code), error_name(code));
}

static bool fail_response(struct bench *bench, const struct bench_client *client)
{
    return bench_fail(
        bench, EXIT_FAILED, "%s sent an invalid fetch response", client->leader->address);
}

static bool read_topic(struct bench *bench, struct bench_client *client,
    const struct fetch_response_fetchable_topic_response *topic)
{
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        const struct fetch_response_partition_data *data = &topic->partitions[i];
        if (data->error_code)
            return fail_fetch(bench, data->error_code);
        if (!data->records.len)
            continue;
        if ((size_t)data->partition_index >= bench->partition_count ||
            client->moved_count == client->partition_count)
            return fail_response(bench, client);
        client->moved[client->moved_count++] = data->partition_index;
        if (!read_batches(bench, data->partition_index, records_bytes(data->records)))
            return false;
    }
    return true;
}

bool consumer_handle(struct bench *bench, struct bench_client *client, struct bytes frame)
{
    struct fetch_response response;
    if (client->sent == client->answered ||
        call_decode(bench, API_FETCH, client->answered++, frame, &response) < 0)
        return fail_response(bench, client);
    if (response.error_code && response.error_code != KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND)
        return fail_fetch(bench, response.error_code);
    bool continued = client->session_id && client->session_epoch < INT32_MAX;
    client->session_epoch = continued ? client->session_epoch + 1 : 1;
    client->session_id = response.error_code ? 0 : response.session_id;
    client->moved_count = 0;
    bench->total.consumed.requests++;
    for (int32_t i = 0; i < response.responses_count; i++)
        if (!read_topic(bench, client, &response.responses[i]))
            return false;
    return true;
}
