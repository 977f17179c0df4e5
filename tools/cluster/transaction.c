/*
 * The producer of a task, and its transactions. See worker.h.
 *
 * librdkafka has three kinds of errors. A retriable call is repeated. After an abortable error the
 * transaction is aborted, and after a fatal one the producer is destroyed. Both end the attempt,
 * and end the task if another attempt would meet the same error.
 */
#include <errno.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "tools/client/message.h"
#include "tools/cluster/worker.h"

enum { BATCH_BYTES_MAX = 1000000, NUMBER_SIZE = 24, ERROR_TEXT_SIZE = 512 };

/* ---- errors ---------------------------------------------------------------------------------- */

/* Return the status for a call that has failed, and free the error. */
static int call_failed(struct attempt *attempt, const char *what, rd_kafka_error_t *error)
{
    char fatal[ERROR_TEXT_SIZE];
    rd_kafka_resp_err_t code = rd_kafka_fatal_error(attempt->producer.rk, fatal, sizeof(fatal));
    const char *text = code ? fatal : rd_kafka_error_string(error);
    code = code ? code : rd_kafka_error_code(error);
    int r = attempt_fail(attempt, client_error_is_permanent(code) ? -EIO : -EAGAIN, "%s: %s (%s)",
        what, text, rd_kafka_err2name(code));
    rd_kafka_error_destroy(error);
    (void)rd_kafka_poll(attempt->producer.rk, 0);
    return attempt->delivery_error
               ? attempt_error(attempt, attempt->delivery_topic, attempt->delivery_error)
               : r;
}

/* Return whether a worker that must stop has no time left. */
static bool is_overdue(const struct attempt *attempt)
{
    int64_t stop_ns = atomic_load(&attempt->worker->stop_ns);
    return stop_ns &&
           (!attempt->in_transaction || job_now_ns() >= clock_after_ms(stop_ns, WORKER_STOP_MS));
}

enum { REPEAT = 1 };

/* Handle the result of a call. Returns REPEAT if it must be called again. */
static int judge(struct attempt *attempt, const char *what, rd_kafka_error_t *error)
{
    if (!error)
        return 0;
    if (!rd_kafka_error_is_retriable(error) ||
        client_error_is_permanent(rd_kafka_error_code(error)))
        return call_failed(attempt, what, error);
    bool waited = rd_kafka_error_code(error) == RD_KAFKA_RESP_ERR__TIMED_OUT;
    rd_kafka_error_destroy(error);
    (void)rd_kafka_poll(attempt->producer.rk, waited ? 0 : WORKER_POLL_MS);
    return is_overdue(attempt) ? -ECANCELED : REPEAT;
}

/* ---- the producer ---------------------------------------------------------------------------- */

/* Note the offset of a record of a changelog, or the cause of a failure. */
static void delivered(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque)
{
    struct attempt *attempt = container_of(opaque, struct attempt, producer);
    struct attempt_changelog *changelog = message->_private;
    if (message->err && !attempt->delivery_error && client_error_is_permanent(message->err)) {
        attempt->delivery_error = message->err;
        attempt->delivery_topic = rd_kafka_topic_name(message->rkt);
    }
    if (message->err || !changelog || message->offset < 0)
        return;
    changelog->first = changelog->first < 0 ? message->offset : changelog->first;
    changelog->end = message->offset + 1;
}

static int open_producer(struct attempt *attempt)
{
    const struct job_processor *processor = attempt->processor;
    char *id = mem_printf("%s-%d", processor->name, attempt->worker->index);
    char batch_bytes[NUMBER_SIZE];
    size_t least = BATCH_BYTES_MAX;
    for (size_t i = 0; i < processor->target_count; i++)
        least = processor->layout.targets[i].size_max < least
                    ? processor->layout.targets[i].size_max
                    : least;
    (void)snprintf(batch_bytes, sizeof(batch_bytes), "%zu", least ? least : 1);
    const struct client_setting settings[] = {
        { "transactional.id", id },
        { "enable.idempotence", "true" },
        { "acks", "all" },
        { "batch.size", batch_bytes },
        { "message.max.bytes", "104857600" }, /* the task checks the limits of the topics */
        { "linger.ms", "100", true },         /* a commit does not wait for it */
        { "compression.codec", codec_name(processor->compression), !processor->compression },
        { NULL },
    };
    rd_kafka_conf_t *conf = session_conf(&attempt->producer, &processor->job->options->common);
    rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    attempt->producer.no_warnings = attempt->producer.no_fatal_message = true;
    int code = client_open(&attempt->producer, RD_KAFKA_PRODUCER, conf, settings);
    mem_free(id);
    return code ? attempt_fail(attempt, -EIO, "can't create a producer") : 0;
}

int transaction_connect(struct attempt *attempt)
{
    const struct job_processor *processor = attempt->processor;
    int r = open_producer(attempt);
    if (r)
        return r;
    rd_kafka_t *rk = attempt->producer.rk;
    attempt->targets = mem_zalloc(processor->target_count + 1, sizeof(rd_kafka_topic_t *));
    for (size_t i = 0, answers = true; i <= processor->target_count; i++) {
        const char *name =
            i < processor->target_count ? processor->targets[i] : processor->checkpoints;
        int32_t ignored;
        if (!(attempt->targets[i] = rd_kafka_topic_new(rk, name, NULL)))
            return attempt_error(attempt, name, rd_kafka_last_error());
        /* Otherwise librdkafka asks for the leaders up to a second later. */
        answers = answers && !client_partitions(rk, name, WORKER_CALL_MS, &ignored);
    }
    do
        r = judge(attempt, "taking over the task", rd_kafka_init_transactions(rk, WORKER_CALL_MS));
    while (r == REPEAT);
    return r;
}

void transaction_disconnect(struct attempt *attempt)
{
    rd_kafka_t *rk = attempt->producer.rk;
    if (attempt->in_transaction) { /* if this fails, the next owner or a time limit aborts it */
        rd_kafka_error_t *error = rd_kafka_abort_transaction(rk, WORKER_CALL_MS);
        if (error)
            rd_kafka_error_destroy(error);
    }
    if (rk) {
        (void)rd_kafka_purge(rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
        (void)rd_kafka_poll(rk, 0);
    }
    for (size_t i = 0; attempt->targets && i <= attempt->processor->target_count; i++) {
        if (attempt->targets[i])
            rd_kafka_topic_destroy(attempt->targets[i]);
    }
    mem_free(attempt->targets);
    session_close(&attempt->producer);
}

/* ---- records --------------------------------------------------------------------------------- */

int transaction_begin(struct attempt *attempt)
{
    if (attempt->in_transaction)
        return 0;
    rd_kafka_error_t *error = rd_kafka_begin_transaction(attempt->producer.rk);
    attempt->in_transaction = !error;
    attempt->began_ns = job_now_ns();
    return error ? call_failed(attempt, "beginning a transaction", error) : 0;
}

static int send_record(struct attempt *attempt, size_t target, int32_t partition,
    const struct record_view *record, struct attempt_changelog *changelog)
{
    for (;;) {
        rd_kafka_error_t *error = message_send(
            attempt->producer.rk, attempt->targets[target], partition, record, changelog);
        if (!error)
            return 0;
        if (rd_kafka_error_code(error) != RD_KAFKA_RESP_ERR__QUEUE_FULL)
            return call_failed(attempt, rd_kafka_topic_name(attempt->targets[target]), error);
        rd_kafka_error_destroy(error);
        (void)rd_kafka_poll(attempt->producer.rk, WORKER_POLL_MS);
        if (is_overdue(attempt))
            return -ECANCELED;
    }
}

static int send_batch(struct attempt *attempt, const struct sealed_batch *sealed)
{
    const struct task *task = attempt->own.task;
    struct bytes bytes = bytes_of(task->sealed.data + sealed->at, sealed->len);
    size_t store = sealed->target - task->settings->output_count; /* of an output: very large */
    bool is_changelog = store < task->settings->store_count;
    struct batch_view batch;
    struct record_reader reader;
    int r = 0;
    CHECK(batch_next(&(struct bytes){ bytes.data, bytes.len }, &batch) == BATCH_OK);
    record_reader_init(&reader, &batch, batch.records);
    for (struct record_view record; r == 0 && record_next(&reader, &record);)
        r = send_record(attempt, sealed->target, sealed->partition, &record,
            is_changelog ? &attempt->changelogs[store] : NULL);
    if (is_changelog)
        changelogs_add(attempt, store, bytes, sealed->count);
    return r;
}

int transaction_add_write_batch(struct attempt *attempt)
{
    const struct task *task = attempt->own.task;
    int r = transaction_begin(attempt);
    for (size_t i = 0; r == 0 && i < task->batch_count; i++)
        r = send_batch(attempt, &task->batches[i]);
    attempt->checkpoint.len = 0;
    out_bytes(&attempt->checkpoint, task->checkpoint.data, task->checkpoint.len);
    (void)rd_kafka_poll(attempt->producer.rk, 0);
    return r;
}

int transaction_add_statement(struct attempt *attempt, const struct writer_statement *statement)
{
    const struct task *task = attempt->own.task;
    struct out batch = { 0 }, headers = { 0 };
    writer_statement_write(statement, job_wall_ms(), &batch);
    record_header_add(
        &headers, bytes_text(SAVED_TASK_STATEMENT_HEADER), bytes_of(batch.data, batch.len));
    const struct record_view record = { .timestamp = job_wall_ms(),
        .headers = bytes_of(headers.data, headers.len),
        .header_count = 1 };
    int r = transaction_begin(attempt);
    for (size_t i = 0; i < task->settings->output_count; i++) {
        bool internal = settings_output_is_internal(task->settings, i);
        for (int32_t p = 0; r == 0 && internal && p < task->targets[i].partitions; p++)
            r = send_record(attempt, i, p, &record, NULL);
    }
    out_done(&batch);
    out_done(&headers);
    return r;
}

/* ---- commits --------------------------------------------------------------------------------- */

/* Send the saved task, and the offsets of the group. The request names no generation of the group,
 * so a rebalance does not abort the transaction. */
static int send_progress(struct attempt *attempt)
{
    rd_kafka_topic_partition_list_t *offsets = rd_kafka_topic_partition_list_new(0);
    rd_kafka_consumer_group_metadata_t *group =
        rd_kafka_consumer_group_metadata_new(attempt->processor->name);
    struct out value = { 0 };
    positions_save(attempt, &value, offsets);
    const struct record_view record = { .timestamp = job_wall_ms(),
        .key = bytes_text(SAVED_TASK_KEY),
        .value = bytes_of(value.data, value.len) };
    int r = send_record(
        attempt, attempt->processor->target_count, attempt->worker->index, &record, NULL);
    for (r = r ? r : REPEAT; r == REPEAT;)
        r = judge(attempt, "committing offsets",
            rd_kafka_send_offsets_to_transaction(
                attempt->producer.rk, offsets, group, WORKER_STOP_MS));
    out_done(&value);
    rd_kafka_consumer_group_metadata_destroy(group);
    rd_kafka_topic_partition_list_destroy(offsets);
    return r;
}

int transaction_commit(struct attempt *attempt)
{
    int r = send_progress(attempt);
    for (r = r ? r : REPEAT; r == REPEAT;)
        r = judge(attempt, "committing",
            rd_kafka_commit_transaction(attempt->producer.rk, WORKER_STOP_MS));
    if (r)
        return r;
    attempt->in_transaction = false;
    changelogs_committed(attempt);
    return 0;
}
