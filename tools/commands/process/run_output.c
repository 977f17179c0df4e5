/* Sends the output of `process run` to a Kafka cluster. See run.h. */
#include <stdio.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "tools/cli/interrupt.h"
#include "tools/commands/process/run.h"
#include "tools/kafka/message.h"

enum { WAIT_MS = 100 };

/* ---- keeping records ------------------------------------------------------------------------- */

void run_outputs_add(void *context, const struct driver_output *output)
{
    struct run_outputs *outputs = context;
    const struct record_view *record = output->record;

    mem_grow(outputs->records, &outputs->capacity, outputs->count + 1);
    outputs->records[outputs->count++] = (struct run_output){
        .topic = output->topic,
        .partition = output->dead ? -1 : output->partition,
        .header_count = record->header_count,
        .timestamp = record->timestamp,
        .at = outputs->bytes.len,
        .header_size = (uint32_t)record->headers.len,
        .key_size = (uint32_t)record->key.len,
        .value_size = (uint32_t)record->value.len,
        .no_key = !record->key.data,
        .no_value = !record->value.data,
    };
    out_bytes(&outputs->bytes, record->headers.data, record->headers.len);
    out_bytes(&outputs->bytes, record->key.data, record->key.len);
    out_bytes(&outputs->bytes, record->value.data, record->value.len);
}

void run_outputs_done(struct run_outputs *outputs)
{
    mem_free(outputs->records);
    out_done(&outputs->bytes);
}

/* ---- sending --------------------------------------------------------------------------------- */

/* Print that a call has failed, and free the error. Returns the exit code. */
static int call_failed(struct session *session, rd_kafka_error_t *error)
{
    int code = session_failed(
        session, "writing the outputs", rd_kafka_error_code(error), rd_kafka_error_string(error));

    rd_kafka_error_destroy(error);
    return code;
}

static rd_kafka_error_t *send_record(
    const struct session *session, const struct run_outputs *outputs, const struct run_output *one)
{
    static const uint8_t empty[1];
    const uint8_t *at = outputs->bytes.data ? outputs->bytes.data + one->at : empty;
    const uint8_t *key = at + one->header_size, *value = key + one->key_size;
    const struct record_view record = { .timestamp = one->timestamp,
        .key = bytes_of(one->no_key ? NULL : key, one->key_size),
        .value = bytes_of(one->no_value ? NULL : value, one->value_size),
        .headers = bytes_of(at, one->header_size),
        .header_count = one->header_count };
    rd_kafka_topic_t *topic = rd_kafka_topic_new(session->rk, one->topic, NULL);

    if (!topic)
        return rd_kafka_error_new(rd_kafka_last_error(), "%s", one->topic);
    rd_kafka_error_t *error = message_send(session->rk, topic, one->partition, &record, NULL);
    rd_kafka_topic_destroy(topic);
    return error;
}

static int send_all(
    const struct run_outputs *outputs, struct session *session, struct interrupt *interrupt)
{
    for (size_t i = 0; i < outputs->count;) {
        rd_kafka_error_t *error = send_record(session, outputs, &outputs->records[i]);
        bool full = error && rd_kafka_error_code(error) == RD_KAFKA_RESP_ERR__QUEUE_FULL;
        if (error && !full)
            return call_failed(session, error);
        (void)rd_kafka_poll(session->rk, full ? WAIT_MS : 0);
        if (full)
            rd_kafka_error_destroy(error);
        else
            i++;
        if ((full || i % 1024 == 0) && interrupt_happened(interrupt))
            return EXIT_INTERRUPTED;
    }
    return EXIT_DONE;
}

static int commit(struct session *session)
{
    for (;;) {
        rd_kafka_error_t *error = rd_kafka_commit_transaction(session->rk, -1);
        if (!error)
            return EXIT_DONE;
        if (!rd_kafka_error_is_retriable(error))
            return call_failed(session, error);
        rd_kafka_error_destroy(error);
    }
}

int run_outputs_send(
    const struct run_outputs *outputs, struct session *session, const struct common *common)
{
    int timeout_ms = session_timeout_ms(session);
    struct interrupt interrupt;
    rd_kafka_error_t *error = rd_kafka_init_transactions(session->rk, timeout_ms);

    if (!error)
        error = rd_kafka_begin_transaction(session->rk);
    if (error)
        return call_failed(session, error);
    interrupt_open(&interrupt);
    int code = send_all(outputs, session, &interrupt);
    if (!code)
        code = commit(session);
    if (code) {
        error = rd_kafka_abort_transaction(session->rk, timeout_ms);
        if (error) /* the broker aborts the transaction after transaction.timeout.ms */
            rd_kafka_error_destroy(error);
    }
    interrupt_close(&interrupt);
    return code;
}
