/* The contents of a task's transactions. See worker.h. */
#include "tools/cluster/worker.h"

int transaction_connect(struct attempt *attempt)
{
    bool own =
        connections_are_usable(&attempt->feeds.fetcher.brokers) && !attempt->worker->old_cluster;
    attempt->producer_table = own ? &own_producer_table : &library_producer_table;
    return attempt->producer_table->connect(attempt);
}

void transaction_disconnect(struct attempt *attempt)
{
    if (attempt->producer_table)
        attempt->producer_table->disconnect(attempt);
}

int transaction_begin(struct attempt *attempt)
{
    if (attempt->in_transaction)
        return 0;
    int r = attempt->producer_table->begin ? attempt->producer_table->begin(attempt) : 0;
    attempt->in_transaction = r == 0;
    attempt->began_ns = job_now_ns();
    return r;
}

static int send_records(struct attempt *attempt, size_t target, int32_t partition,
    const struct batch_view *batch, struct attempt_changelog *changelog)
{
    const struct producer_ops *table = attempt->producer_table;
    struct record_reader reader;
    int r = 0;
    if (table->send_batch)
        return table->send_batch(attempt, target, partition, batch, changelog);
    record_reader_init(&reader, batch, batch->records);
    for (struct record_view record; r == 0 && record_next(&reader, &record);)
        r = table->send(attempt, target, partition, &record, changelog);
    return r;
}

static int send_batch(struct attempt *attempt, const struct sealed_batch *sealed)
{
    const struct task_settings *settings = &attempt->processor->settings;
    struct bytes bytes = bytes_of(attempt->own.loop.result->sealed.data + sealed->at, sealed->len);
    size_t store = sealed->target - settings->output_count; /* wraps around for an output */
    bool is_changelog = store < settings->store_count;
    struct batch_view batch;
    CHECK(batch_parse(bytes, &batch) == BATCH_OK);
    int r = send_records(attempt, sealed->target, sealed->partition, &batch,
        is_changelog ? &attempt->changelogs[store] : NULL);
    if (is_changelog)
        changelogs_add(attempt, store, bytes, sealed->count);
    return r;
}

int transaction_add_write_batch(struct attempt *attempt)
{
    const struct task_result *result = attempt->own.loop.result;
    int r = transaction_begin(attempt);
    for (size_t i = 0; r == 0 && i < result->batch_count; i++)
        r = send_batch(attempt, &result->batches[i]);
    attempt->checkpoint.len = 0;
    out_bytes(&attempt->checkpoint, result->checkpoint.data, result->checkpoint.len);
    return r;
}

int transaction_add_statement(struct attempt *attempt, const struct writer_statement *statement)
{
    const struct task_settings *settings = &attempt->processor->settings;
    struct out batch = { 0 }, headers = { 0 };
    writer_statement_write(statement, job_wall_ms(), &batch);
    record_header_add(
        &headers, bytes_text(SAVED_TASK_STATEMENT_HEADER), bytes_of(batch.data, batch.len));
    const struct record_view record = { .timestamp = job_wall_ms(),
        .headers = bytes_of(headers.data, headers.len),
        .header_count = 1 };
    int r = transaction_begin(attempt);
    for (size_t i = 0; i < settings->output_count; i++) {
        bool internal = settings_output_is_internal(settings, i);
        for (int32_t p = 0;
             r == 0 && internal && p < attempt->own.loop.request->targets[i].partitions; p++)
            r = attempt->producer_table->send(attempt, i, p, &record, NULL);
    }
    out_done(&batch);
    out_done(&headers);
    return r;
}

int transaction_commit(struct attempt *attempt)
{
    const struct producer_ops *table = attempt->producer_table;
    rd_kafka_topic_partition_list_t *offsets = rd_kafka_topic_partition_list_new(0);
    struct out value = { 0 };
    positions_save(attempt, &value, offsets);
    const struct record_view record = { .timestamp = job_wall_ms(),
        .key = bytes_text(SAVED_TASK_KEY),
        .value = bytes_of(value.data, value.len) };
    int r = table->send(
        attempt, attempt->processor->target_count, attempt->worker->index, &record, NULL);
    if (r == 0)
        r = table->commit(attempt, offsets);
    out_done(&value);
    rd_kafka_topic_partition_list_destroy(offsets);
    if (r)
        return r;
    attempt->in_transaction = false;
    changelogs_committed(attempt);
    return 0;
}
