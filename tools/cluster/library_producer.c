/*
 * Sends a task's records with librdkafka's producer, if own_producer.c can't be used. See worker.h.
 *
 * librdkafka has three kinds of errors. After a retriable error the call is repeated. After an
 * abortable error the transaction is aborted, and after a fatal error the producer is destroyed.
 * These two end the attempt. They also end the task if another attempt would get the same error.
 */
#include <errno.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "tools/cluster/worker.h"
#include "tools/kafka/message.h"

enum { NUMBER_SIZE = 24, ERROR_TEXT_SIZE = 512 };

/* ---- errors ---------------------------------------------------------------------------------- */

/* Set the attempt's reason from a failed call, and free `error`. Returns -EIO or -EAGAIN. */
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

enum { REPEAT = 1 };

/* Check the result of a librdkafka call, and free `error`. Returns 0 after success, REPEAT if the
 * call must be retried, or a negative status (worker.h) that ends the attempt. */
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
    return attempt_is_overdue(attempt) ? -ECANCELED : REPEAT;
}

/* ---- the producer ---------------------------------------------------------------------------- */

/* Handle a delivery report: store the offset of a changelog record, or the first permanent
 * error. */
static void delivered(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque)
{
    struct attempt *attempt = container_of(opaque, struct attempt, producer);
    struct attempt_changelog *changelog = message->_private;
    if (message->err && !attempt->delivery_error && client_error_is_permanent(message->err)) {
        attempt->delivery_error = message->err;
        attempt->delivery_topic = rd_kafka_topic_name(message->rkt);
    }
    if (!message->err && changelog)
        changelog_delivered(changelog, message->offset, 1);
}

static int open_producer(struct attempt *attempt)
{
    const struct job_processor *processor = attempt->processor;
    char *id = attempt_transactional_id(attempt);
    char batch_bytes[NUMBER_SIZE];
    size_t least = PRODUCER_BATCH_BYTES_MAX;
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
        { "linger.ms", "100", true },         /* a commit flushes without this delay */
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

static int library_connect(struct attempt *attempt)
{
    const struct job_processor *processor = attempt->processor;
    int r = open_producer(attempt);
    if (r)
        return r;
    rd_kafka_t *rk = attempt->producer.rk;
    attempt->targets = mem_zalloc(processor->target_count + 1, sizeof(rd_kafka_topic_t *));
    for (size_t i = 0, answers = true; i <= processor->target_count; i++) {
        const char *name = job_target_name(processor, i);
        int32_t ignored;
        if (!(attempt->targets[i] = rd_kafka_topic_new(rk, name, NULL)))
            return attempt_error(attempt, name, rd_kafka_last_error());
        /* Request the metadata now; librdkafka would look up the leaders up to a second later. */
        answers = answers && !client_partitions(rk, name, WORKER_CALL_MS, &ignored);
    }
    do
        r = judge(attempt, "taking over the task", rd_kafka_init_transactions(rk, WORKER_CALL_MS));
    while (r == REPEAT);
    return r;
}

static void library_disconnect(struct attempt *attempt)
{
    rd_kafka_t *rk = attempt->producer.rk;
    if (attempt->in_transaction) { /* if the abort fails, the next owner or a timeout aborts */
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

/* ---- transactions ---------------------------------------------------------------------------- */

static int library_begin(struct attempt *attempt)
{
    rd_kafka_error_t *error = rd_kafka_begin_transaction(attempt->producer.rk);
    return error ? call_failed(attempt, "beginning a transaction", error) : 0;
}

static int library_send(struct attempt *attempt, size_t target, int32_t partition,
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
        if (attempt_is_overdue(attempt))
            return -ECANCELED;
    }
}

static int library_commit(struct attempt *attempt, rd_kafka_topic_partition_list_t *offsets)
{
    rd_kafka_t *rk = attempt->producer.rk;
    rd_kafka_consumer_group_metadata_t *group =
        rd_kafka_consumer_group_metadata_new(attempt->processor->name);
    int r = REPEAT;
    while (r == REPEAT)
        r = judge(attempt, "committing offsets",
            rd_kafka_send_offsets_to_transaction(rk, offsets, group, WORKER_STOP_MS));
    rd_kafka_consumer_group_metadata_destroy(group);
    for (r = r ? r : REPEAT; r == REPEAT;)
        r = judge(attempt, "committing", rd_kafka_commit_transaction(rk, WORKER_STOP_MS));
    return r;
}

const struct producer_ops library_producer_table = {
    .connect = library_connect,
    .disconnect = library_disconnect,
    .begin = library_begin,
    .send = library_send,
    .commit = library_commit,
};
