/* See feed.h. */
#include "tools/cluster/feed.h"

#include <errno.h>

#include "processors/loop/saved_task.h"
#include "protocol/base/mem.h"
#include "tools/cluster/job.h"
#include "tools/kafka/message.h"

enum { MESSAGES_AT_ONCE = 128, BUFFERS_KEPT = 4 << 20 };

/* ---- begin and end --------------------------------------------------------------------------- */

void feeds_init(struct feeds *feeds, rd_kafka_t *rk, int wake_fd)
{
    *feeds = (struct feeds){ .rk = rk, .wake_fd = wake_fd };
    buffer_pool_init(&feeds->buffers, BUFFERS_KEPT);
    compressor_init(&feeds->compressor);
    feeds->can_fetch = fetcher_init(&feeds->fetcher, rk, &feeds->buffers);
}

void feeds_done(struct feeds *feeds)
{
    fetcher_done(&feeds->fetcher);
    buffer_pool_done(&feeds->buffers);
    compressor_done(&feeds->compressor);
    batch_builder_done(&feeds->builder);
    out_done(&feeds->headers);
    out_done(&feeds->statement);
    out_done(&feeds->chunk);
}

static rd_kafka_resp_err_t start_queue(struct feeds *feeds, struct feed *feed)
{
    static const uint64_t one = 1;
    feed->handle = rd_kafka_topic_new(feeds->rk, feed->topic, NULL);
    if (!feed->handle)
        return rd_kafka_last_error();
    feed->queue = rd_kafka_queue_new(feeds->rk);
    rd_kafka_queue_io_event_enable(feed->queue, feeds->wake_fd, &one, sizeof(one));
    if (rd_kafka_consume_start_queue(feed->handle, feed->partition, feed->next_offset, feed->queue))
        return rd_kafka_last_error();
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

rd_kafka_resp_err_t feed_start(struct feeds *feeds, struct feed *feed)
{
    feed->at_end = false;
    feed->fetching = feeds->can_fetch;
    if (!feed->fetching)
        return start_queue(feeds, feed);
    feed->fetched = (struct fetcher_partition){ feed->topic, feed->partition, feed->next_offset };
    fetcher_add(&feeds->fetcher, &feed->fetched);
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

void feed_stop(struct feeds *feeds, struct feed *feed)
{
    if (feed->fetching)
        fetcher_remove(&feeds->fetcher, &feed->fetched);
    feed->fetching = false;
    if (!feed->handle)
        return;
    (void)rd_kafka_consume_stop(feed->handle, feed->partition); /* fails if it has not started */
    rd_kafka_queue_io_event_enable(feed->queue, -1, NULL, 0);
    rd_kafka_queue_destroy(feed->queue);
    rd_kafka_topic_destroy(feed->handle);
    feed->handle = NULL;
}

/* ---- chunks of single records ---------------------------------------------------------------- */

struct buffer *feed_chunk(struct feeds *feeds, struct bytes batches)
{
    struct buffer *buffer = buffer_create(&feeds->buffers, batches.len);
    CHECK(buffer);
    memcpy(buffer->data, batches.data, batches.len);
    buffer->len = batches.len;
    return buffer;
}

/* If the record is a watermark message (a statement), pass it to feed->writers and return true. The
 * message is a control batch in the value of the record's first header. */
static bool take_statement(struct feeds *feeds, struct feed *feed, const struct record_view *record)
{
    struct bytes headers = record->headers;
    struct record_header first;
    if (!record->header_count || !record_header_next(&headers, &first) ||
        !bytes_equal_text(first.key, SAVED_TASK_STATEMENT_HEADER))
        return false;
    if (first.value.len >= BATCH_HEADER_SIZE) {
        feeds->statement.len = 0;
        out_bytes(&feeds->statement, first.value.data, first.value.len);
        batch_set_base_offset(feeds->statement.data, record->offset);
        (void)writers_read(feed->writers, bytes_of(feeds->statement.data, feeds->statement.len));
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

/* Add a record to the next chunk, unless it was read before or is a watermark message. */
static void take_record(
    struct feeds *feeds, struct feed *feed, const struct record_view *record, int64_t *chunk_end)
{
    if (record->offset < feed->next_offset)
        return;
    feed->next_offset = record->offset + 1;
    if (!feed->writers || !take_statement(feeds, feed, record)) {
        add_record(feeds, record);
        *chunk_end = feed->next_offset;
    }
}

/* Return the chunk of the records that were taken; NULL if there are none, or after an error. */
static struct buffer *finish_chunk(struct feeds *feeds, bool failed)
{
    finish_batch(feeds);
    struct bytes batches = bytes_of(feeds->chunk.data, feeds->chunk.len);
    feeds->chunk.len = 0;
    return batches.len && !failed ? feed_chunk(feeds, batches) : NULL;
}

/* ---- from librdkafka ------------------------------------------------------------------------- */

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
    feed->taken_bytes += message->len;
    feed->taken_records++;
    take_record(feeds, feed, &record, chunk_end);
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

static rd_kafka_resp_err_t read_queue(
    struct feeds *feeds, struct feed *feed, struct buffer **ret, int64_t *ret_end)
{
    rd_kafka_message_t *messages[MESSAGES_AT_ONCE];
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    int64_t before = feed->next_offset, low, high;
    for (ssize_t count = 1; count > 0 && !error && !feeds->chunk.len;) {
        count = rd_kafka_consume_batch_queue(feed->queue, 0, messages, MESSAGES_AT_ONCE);
        for (ssize_t i = 0; i < count; i++) {
            error = error ? error : take_message(feeds, feed, messages[i], ret_end);
            rd_kafka_message_destroy(messages[i]);
        }
    }
    *ret = finish_chunk(feeds, error);
    /* librdkafka reports the end only after a further fetch, but it knows the high watermark. That
     * also rises without a message, if a transaction is open. */
    if (!rd_kafka_get_watermark_offsets(feeds->rk, feed->topic, feed->partition, &low, &high) &&
        high >= 0) {
        feed->end_offset = high;
        feed->at_end |= feed->next_offset != before && feed->next_offset >= high;
    }
    return error;
}

/* ---- from the fetcher ------------------------------------------------------------------------ */

int feed_open_batch(struct feeds *feeds, const struct batch_view *batch, struct record_reader *ret)
{
    struct bytes records;
    int r = batch_records(batch, &feeds->compressor, INPUT_READER_UNPACKED_MAX, &records);
    if (r == 0)
        record_reader_init(ret, batch, records);
    return r;
}

static int take_batch(
    struct feeds *feeds, struct feed *feed, const struct batch_view *batch, int64_t *chunk_end)
{
    struct record_reader reader;
    int r = feed_open_batch(feeds, batch, &reader);
    for (struct record_view record; r == 0 && record_next(&reader, &record);) {
        if (record.offset_delta < 0 || record.offset_delta > batch->last_offset_delta)
            return -EBADMSG;
        take_record(feeds, feed, &record, chunk_end);
    }
    return r ? r : record_reader_end(&reader);
}

/* Pass the watermark messages in a chunk of an internal topic to feed->writers. Replace *chunk by a
 * chunk with the other records, or by NULL if there are none. */
static int take_statements(
    struct feeds *feeds, struct feed *feed, struct buffer **chunk, int64_t *chunk_end)
{
    struct bytes batches = buffer_bytes(*chunk);
    int r = 0;
    for (struct batch_view batch; r == 0 && batch_next(&batches, &batch) == BATCH_OK;)
        r = take_batch(feeds, feed, &batch, chunk_end);
    buffer_unref(*chunk);
    *chunk = finish_chunk(feeds, r);
    return r;
}

static rd_kafka_resp_err_t read_fetched(
    struct feeds *feeds, struct feed *feed, struct buffer **ret, int64_t *ret_end)
{
    struct fetcher_partition *fetched = &feed->fetched;
    *ret = fetched->batches;
    *ret_end = fetched->batches_end;
    fetched->batches = NULL;
    if (*ret && feed->writers && take_statements(feeds, feed, ret, ret_end))
        return RD_KAFKA_RESP_ERR__BAD_MSG;
    feed->next_offset = fetched->next_offset;
    feed->at_end = fetched->at_end;
    if (fetched->high_watermark >= 0)
        feed->end_offset = fetched->high_watermark;
    if (*ret || !fetched->unsupported)
        return *ret ? RD_KAFKA_RESP_ERR_NO_ERROR : fetched->error;
    job_log(LOG_INFO, "librdkafka reads %s-%d, because its broker or its records are old",
        feed->topic, feed->partition);
    feed_stop(feeds, feed);
    return start_queue(feeds, feed);
}

rd_kafka_resp_err_t feed_read(
    struct feeds *feeds, struct feed *feed, struct buffer **ret, int64_t *ret_end)
{
    return feed->fetching ? read_fetched(feeds, feed, ret, ret_end)
                          : read_queue(feeds, feed, ret, ret_end);
}
