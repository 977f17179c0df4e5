/* sender.c - see sender.h. */
#include "tools/kafka/sender.h"

#include <inttypes.h>
#include <stdio.h>

#include "protocol/base/mem.h"

enum { PURGE_WAIT_MS = 1000 };

/* ---- reports -------------------------------------------------------------------------------- */

static void count_failure(struct sender *sender, rd_kafka_resp_err_t error)
{
    rd_kafka_resp_err_t refusal = session_refusal(&sender->session);

    if (error == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT && refusal)
        error = refusal;
    sender->failed++;
    for (size_t i = 0; i < SENDER_REASONS_MAX; i++) {
        if (sender->reasons[i].count && sender->reasons[i].error != error)
            continue;
        sender->reasons[i].error = error;
        sender->reasons[i].count++;
        return;
    }
}

static void delivery_reported(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque)
{
    struct session *session = opaque;
    struct sender *sender = container_of(session, struct sender, session);
    bool purged = message->err == RD_KAFKA_RESP_ERR__PURGE_QUEUE ||
                  message->err == RD_KAFKA_RESP_ERR__PURGE_INFLIGHT;

    if (!purged) {
        sender->activity_ms = session_now_ms();
        session_alive(session);
    }
    if (!message->err) {
        sender->delivered++;
        sender->delivered_size += message->len + message->key_len;
    } else if (!purged) {
        count_failure(sender, message->err);
    } else if (rd_kafka_message_status(message) == RD_KAFKA_MSG_STATUS_NOT_PERSISTED) {
        count_failure(sender, RD_KAFKA_RESP_ERR__MSG_TIMED_OUT);
    }
}

void sender_poll(struct sender *sender, int timeout_ms)
{
    (void)rd_kafka_poll(sender->session.rk, timeout_ms);
    if (!sender_is_idle(sender))
        session_waiting(&sender->session);
}

bool sender_is_idle(const struct sender *sender)
{
    return sender->delivered + sender->failed == sender->sent;
}

bool sender_is_stuck(struct sender *sender)
{
    return sender->timeout_ms > 0 && !sender_is_idle(sender) &&
           session_now_ms() - sender->activity_ms > sender->timeout_ms;
}

void sender_give_up(struct sender *sender)
{
    (void)rd_kafka_purge(sender->session.rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
    (void)rd_kafka_flush(sender->session.rk, PURGE_WAIT_MS);
}

/* ---- one record ----------------------------------------------------------------------------- */

static rd_kafka_headers_t *make_headers(const struct sender *sender, const struct record *record)
{
    size_t common = sender->header_count, all = common + record->header_count;

    if (all == 0)
        return NULL;
    rd_kafka_headers_t *headers = rd_kafka_headers_new(all);
    for (size_t i = 0; i < all; i++) {
        const struct client_header *header =
            i < common ? &sender->headers[i] : &record->headers[i - common];
        (void)rd_kafka_header_add(
            headers, header->name, -1, header->value.data, (ssize_t)header->value.len);
    }
    return headers;
}

/* Choose the partition. A record that was copied from a topic (it has an offset) keeps its
 * partition number, modulo the number of partitions here. So the records of one partition
 * stay in order. */
static int32_t sender_choose_partition(const struct sender *sender, const struct record *record)
{
    int32_t partition = record->partition >= 0 ? record->partition : sender->partition;

    if (partition < 0)
        return RD_KAFKA_PARTITION_UA;
    return record->offset >= 0 ? partition % sender->partition_count : partition;
}

/* Return the timestamp for librdkafka, where 0 means the current time. So a record with the
 * timestamp 0 gets 1. */
static int64_t choose_timestamp(const struct record *record)
{
    if (record->timestamp_ms == RECORD_TIME_OF_SENDING)
        return 0;
    return record->timestamp_ms == 0 ? 1 : record->timestamp_ms;
}

static rd_kafka_resp_err_t send_once(struct sender *sender, const struct record *record)
{
    rd_kafka_headers_t *headers = make_headers(sender, record);
    rd_kafka_vu_t arguments[] = {
        { .vtype = RD_KAFKA_VTYPE_RKT, .u.rkt = sender->topic },
        { .vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = sender_choose_partition(sender, record) },
        { .vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY },
        /* librdkafka declares these pointers as void * but only copies the data. */
        { .vtype = RD_KAFKA_VTYPE_KEY,
            .u.mem = { (void *)(uintptr_t)record->key.data, record->key.len } },
        { .vtype = RD_KAFKA_VTYPE_VALUE,
            .u.mem = { (void *)(uintptr_t)record->value.data, record->value.len } },
        { .vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = choose_timestamp(record) },
        { .vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = headers },
    };
    size_t count = ARRAY_COUNT(arguments) - (headers ? 0 : 1);

    rd_kafka_error_t *error = rd_kafka_produceva(sender->session.rk, arguments, count);
    if (!error)
        return RD_KAFKA_RESP_ERR_NO_ERROR;
    rd_kafka_resp_err_t code = rd_kafka_error_code(error);
    rd_kafka_error_destroy(error);
    if (headers)
        rd_kafka_headers_destroy(headers);
    return code;
}

bool sender_send(struct sender *sender, const struct record *record)
{
    rd_kafka_resp_err_t error = send_once(sender, record);

    if (error == RD_KAFKA_RESP_ERR__QUEUE_FULL)
        return false;
    if (sender_is_idle(sender))
        sender->activity_ms = session_now_ms();
    sender->sent++;
    sender->moved += record->offset >= 0 && record->partition >= sender->partition_count;
    sender->zero_timestamps += record->timestamp_ms == 0;
    if (error)
        count_failure(sender, error);
    return true;
}

/* ---- start and end -------------------------------------------------------------------------- */

int sender_open(struct sender *sender, rd_kafka_conf_t *conf, const char *name)
{
    rd_kafka_conf_set_dr_msg_cb(conf, delivery_reported);
    sender->session.watches_refusals = true;
    int code = session_open(&sender->session, RD_KAFKA_PRODUCER, conf);
    if (!code)
        code = session_partitions(&sender->session, name, true, &sender->partition_count);
    if (code)
        return code;
    if (sender->partition >= sender->partition_count) {
        command_error(&sender->session.common->settings,
            "topic %s has no partition %" PRId32 "; it has %" PRId32 ", from 0", name,
            sender->partition, sender->partition_count);
        return EXIT_FAILED;
    }
    sender->topic = rd_kafka_topic_new(sender->session.rk, name, NULL);
    return sender->topic ? EXIT_DONE
                         : session_failed(&sender->session, name, rd_kafka_last_error(), NULL);
}

void sender_close(struct sender *sender)
{
    if (sender->topic)
        rd_kafka_topic_destroy(sender->topic);
    if (sender->session.rk && !sender_is_idle(sender))
        sender_give_up(sender);
    session_close(&sender->session);
}
