/* See feed.h. */
#include "tools/cluster/feed.h"

#include "processors/saved_task.h"
#include "protocol/base/mem.h"
#include "tools/client/message.h"

enum { MESSAGES_AT_ONCE = 128 };

void feeds_done(struct feeds *feeds)
{
    buffer_pool_done(&feeds->buffers);
    batch_builder_done(&feeds->builder);
    out_done(&feeds->headers);
    out_done(&feeds->chunk);
}

rd_kafka_resp_err_t feed_start(struct feeds *feeds, struct feed *feed)
{
    static const uint64_t one = 1;
    feed->at_end = false;
    feed->handle = rd_kafka_topic_new(feeds->rk, feed->topic, NULL);
    if (!feed->handle)
        return rd_kafka_last_error();
    feed->queue = rd_kafka_queue_new(feeds->rk);
    rd_kafka_queue_io_event_enable(feed->queue, feeds->wake_fd, &one, sizeof(one));
    if (rd_kafka_consume_start_queue(feed->handle, feed->partition, feed->next_offset, feed->queue))
        return rd_kafka_last_error();
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

void feed_stop(struct feed *feed)
{
    if (!feed->handle)
        return;
    (void)rd_kafka_consume_stop(feed->handle, feed->partition); /* fails if it has not started */
    rd_kafka_queue_io_event_enable(feed->queue, -1, NULL, 0);
    rd_kafka_queue_destroy(feed->queue);
    rd_kafka_topic_destroy(feed->handle);
    feed->handle = NULL;
}

struct buffer *feed_chunk(struct feeds *feeds, struct bytes batches)
{
    struct buffer *buffer = buffer_create(&feeds->buffers, batches.len);
    CHECK(buffer);
    memcpy(buffer->data, batches.data, batches.len);
    buffer->len = batches.len;
    return buffer;
}

/* If a record is a statement, pass it to the writers. Its header has the control batch. */
static bool take_statement(struct feeds *feeds, struct feed *feed, struct record_view *record)
{
    struct bytes headers = record->headers;
    struct record_header first;
    if (!record->header_count || !record_header_next(&headers, &first) ||
        !bytes_equal_text(first.key, SAVED_TASK_STATEMENT_HEADER))
        return false;
    if (first.value.len >= BATCH_HEADER_SIZE) {
        batch_set_base_offset(
            feeds->headers.data + (first.value.data - feeds->headers.data), record->offset);
        (void)writers_read(feed->writers, first.value);
    }
    return true;
}

static void finish_batch(struct feeds *feeds)
{
    if (feeds->builder.count)
        CHECK(batch_builder_finish(&feeds->builder, NULL, &feeds->chunk) == 0);
    feeds->builder.count = 0;
}

static void add_record(struct feeds *feeds, const struct record_view *record)
{
    struct batch_builder *builder = &feeds->builder;
    if (builder->count && (record->offset - builder->options.base_offset >= INT32_MAX ||
                              builder->records.len >= FEED_CHUNK_BYTES))
        finish_batch(feeds);
    if (!builder->count) {
        struct batch_options options = batch_options_plain(CODEC_NONE);
        options.base_offset = record->offset;
        batch_builder_begin(builder, &options);
    }
    CHECK(batch_builder_append_at(
              builder, (int32_t)(record->offset - builder->options.base_offset), record) == 0);
}

static rd_kafka_resp_err_t take_message(
    struct feeds *feeds, struct feed *feed, const rd_kafka_message_t *message, int64_t *chunk_end)
{
    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        feed->at_end = true;
        if (message->offset > feed->next_offset) /* after markers and aborted records */
            feed->next_offset = message->offset;
        return RD_KAFKA_RESP_ERR_NO_ERROR;
    }
    if (message->err || message->offset < feed->next_offset)
        return message->err;
    struct record_view record = message_view(message, &feeds->headers);
    record.offset = message->offset;
    feed->at_end = false;
    feed->next_offset = message->offset + 1;
    feed->taken_bytes += message->len;
    feed->taken_records++;
    if (!feed->writers || !take_statement(feeds, feed, &record)) {
        add_record(feeds, &record);
        *chunk_end = feed->next_offset;
    }
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

rd_kafka_resp_err_t feed_read(
    struct feeds *feeds, struct feed *feed, struct buffer **ret, int64_t *ret_end)
{
    rd_kafka_message_t *messages[MESSAGES_AT_ONCE];
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    int64_t before = feed->next_offset, low, high;
    feeds->chunk.len = 0;
    for (ssize_t count = 1; count > 0 && !error && !feeds->chunk.len;) {
        count = rd_kafka_consume_batch_queue(feed->queue, 0, messages, MESSAGES_AT_ONCE);
        for (ssize_t i = 0; i < count; i++) {
            error = error ? error : take_message(feeds, feed, messages[i], ret_end);
            rd_kafka_message_destroy(messages[i]);
        }
    }
    finish_batch(feeds);
    *ret = feeds->chunk.len && !error
               ? feed_chunk(feeds, bytes_of(feeds->chunk.data, feeds->chunk.len))
               : NULL;
    /* librdkafka reports the end only after a further fetch, but it knows the high watermark. */
    if (feed->next_offset != before &&
        !rd_kafka_get_watermark_offsets(feeds->rk, feed->topic, feed->partition, &low, &high) &&
        high >= 0) {
        feed->end_offset = high;
        feed->at_end |= feed->next_offset >= high;
    }
    return error;
}
