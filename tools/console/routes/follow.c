/*
 * follow.c - see follow.h.
 *
 * Records that arrive are collected in an event, which is sent after TICK_MS. An event has at most
 * EVENT_RECORDS_MAX records and about EVENT_SIZE_MAX bytes, and is sent only after the previous
 * event is sent completely. Records beyond these limits are skipped, and the page gets their count.
 * So neither a fast topic nor a slow page needs more memory.
 */
#include "tools/console/routes/follow.h"

#include <inttypes.h>

#include "protocol/base/mem.h"
#include "tools/console/routes/records.h"
#include "tools/console/routes/value.h"
#include "tools/kafka/message.h"

enum {
    TICK_MS = 100,
    ALIVE_MS = 10 * 1000, /* after this time without an event, send an empty line */
    EVENT_RECORDS_MAX = 1000,
    EVENT_SIZE_MAX = 1024 * 1024,
};

struct follow {
    struct http *http;
    struct console_reader *reader;
    rd_kafka_topic_t *topic;
    rd_kafka_queue_t *queue;
    struct bytes key, value; /* text that key and value must contain; null: anything */
    struct message_headers headers;
    struct out event;   /* the records of the next event, in JSON */
    struct out pending; /* the output that is being sent */
    size_t sent;        /* bytes of `pending` that were sent */
    size_t count;       /* number of records in `event` */
    int64_t skipped;
    int64_t sent_ms; /* when an event was last made */
    bool ended;      /* the topic cannot be read any more */
};

static void message_followed(struct follow *follow, const rd_kafka_message_t *message)
{
    if (message->err) {
        follow->ended = follow->ended || !session_error_is_temporary(message->err);
        return;
    }
    struct record record = message_record(message, &follow->headers);
    if (!value_contains(record.key, follow->key) || !value_contains(record.value, follow->value))
        return;
    if (follow->count == EVENT_RECORDS_MAX || follow->event.len > EVENT_SIZE_MAX) {
        follow->skipped++;
        return;
    }
    out_text(&follow->event, follow->count++ ? "," : "");
    value_write_record(&follow->event, &record, false);
}

/* Make an event of the collected records, once the previous event is sent completely. */
static void make_event(struct follow *follow)
{
    struct out *pending = &follow->pending;
    int64_t now = session_now_ms();

    if (follow->sent < pending->len || now - follow->sent_ms < TICK_MS)
        return;
    pending->len = follow->sent = 0;
    if (follow->count > 0) {
        out_text(pending, "data: [");
        out_bytes(pending, follow->event.data, follow->event.len);
        out_text(pending, "]\n\n");
    }
    if (follow->skipped > 0)
        out_printf(pending, "event: skipped\ndata: {\"records\":%" PRId64 "}\n\n", follow->skipped);
    if (pending->len == 0 && now - follow->sent_ms >= ALIVE_MS)
        out_text(pending, ":\n\n");
    if (pending->len > 0)
        follow->sent_ms = now;
    follow->event.len = follow->count = 0;
    follow->skipped = 0;
}

/* Send pending output without blocking. Returns false if the page has closed the connection. */
static bool send_events(struct follow *follow)
{
    size_t left = follow->pending.len - follow->sent;

    if (left > 0) {
        int64_t sent =
            http_send_some(follow->http, bytes_of(follow->pending.data + follow->sent, left));
        if (sent < 0)
            return false;
        follow->sent += (size_t)sent;
    }
    return http_wait(follow->http, false, 0);
}

static void follow_loop(struct follow *follow)
{
    rd_kafka_message_t *messages[READER_BATCH_MAX];

    follow->sent_ms = session_now_ms();
    out_text(&follow->pending, ":\n\n"); /* the page learns that the stream has started */
    while (send_events(follow) && !follow->ended) {
        size_t count = reader_poll(follow->queue, TICK_MS, messages);
        for (size_t i = 0; i < count; i++) {
            message_followed(follow, messages[i]);
            rd_kafka_message_destroy(messages[i]);
        }
        (void)rd_kafka_poll(follow->reader->session.rk, 0);
        make_event(follow);
    }
}

/* Start to read the partitions at their ends. */
static rd_kafka_resp_err_t start_partitions(
    struct follow *follow, struct cluster *cluster, struct offsets *ends)
{
    rd_kafka_resp_err_t error = offsets_try(&cluster->session, ends, RD_KAFKA_OFFSET_END);

    for (size_t i = 0; i < ends->count && !error; i++) {
        int64_t offset = ends->items[i].offset < 0 ? RD_KAFKA_OFFSET_END : ends->items[i].offset;
        if (rd_kafka_consume_start_queue(
                follow->topic, ends->items[i].partition, offset, follow->queue))
            error = rd_kafka_last_error();
    }
    return error;
}

static void follow_partitions(struct console *console, struct http *http, struct offsets *ends)
{
    struct follow follow = { .http = http,
        .reader = reader_take(&console->readers, true),
        .key = bytes_text_or_null(url_get(&http->url, "key")),
        .value = bytes_text_or_null(url_get(&http->url, "value")) };

    if (!follow.reader) {
        http_error(http, 500, "cannot create a client");
        return;
    }
    follow.topic = rd_kafka_topic_new(follow.reader->session.rk, ends->items[0].topic, NULL);
    follow.queue = rd_kafka_queue_new(follow.reader->session.rk);
    rd_kafka_resp_err_t error =
        follow.topic ? start_partitions(&follow, &console->cluster, ends) : rd_kafka_last_error();
    if (error) {
        cluster_failed(&console->cluster, http, ends->items[0].topic, error, NULL);
    } else {
        http_start_stream(http, "text/event-stream");
        follow_loop(&follow);
    }
    for (size_t i = 0; i < ends->count && follow.topic; i++)
        (void)rd_kafka_consume_stop(follow.topic, ends->items[i].partition);
    if (follow.topic)
        rd_kafka_topic_destroy(follow.topic);
    rd_kafka_queue_destroy(follow.queue);
    reader_return(&console->readers, follow.reader, true);
    mem_free(follow.headers.items);
    out_done(&follow.event);
    out_done(&follow.pending);
}

void follow_topic(struct console *console, struct http *http, const char *name)
{
    const struct rd_kafka_metadata *metadata;
    int32_t partition;
    struct offsets ends = { 0 };

    if (!records_topic(console, http, &metadata, &partition))
        return;
    offsets_add_metadata(&ends, metadata, partition);
    follow_partitions(console, http, &ends);
    offsets_done(&ends);
    rd_kafka_metadata_destroy(metadata);
}
