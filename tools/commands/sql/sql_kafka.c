/* sql_kafka.c - see sql_kafka.h. */
#include "tools/commands/sql/sql_kafka.h"

#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/kafka/record.h"
#include "tools/kafka/message.h"
#include "tools/kafka/offsets.h"

enum { BATCH_RECORDS = 5000, BATCH_BYTES = 4 << 20, WAIT_MS = 100 };

/* A partition that is being read. One thread at a time uses it. */
struct stream {
    rd_kafka_topic_t *topic;
    int32_t partition;
    rd_kafka_queue_t *queue;
    int64_t next; /* the next offset to read; -1: the stream is stopped */
};

/* ---- the session ----------------------------------------------------------------------------- */

static int open_session(struct sql_kafka *kafka, const struct common *common)
{
    static const char *const properties[][2] = { { "enable.partition.eof", "true" },
        { "isolation.level", "read_committed" }, { "auto.offset.reset", "error" },
        { "queued.min.messages", "1000000" }, { "fetch.wait.max.ms", "10" } };
    rd_kafka_conf_t *conf = session_conf(&kafka->session, common);
    int code = EXIT_DONE;
    for (size_t i = 0; i < ARRAY_COUNT(properties) && !code; i++)
        code = session_set(common, conf, properties[i][0], properties[i][1]);
    if (!code)
        return session_open(&kafka->session, RD_KAFKA_CONSUMER, conf);
    rd_kafka_conf_destroy(conf);
    return code;
}

void sql_kafka_rest(struct sql_kafka *kafka)
{
    for (size_t i = 0; i < kafka->count; i++) {
        struct stream *stream = kafka->streams[i];
        if (stream->next >= 0)
            (void)rd_kafka_consume_stop(stream->topic, stream->partition);
        rd_kafka_queue_destroy(stream->queue);
        rd_kafka_topic_destroy(stream->topic);
        mem_free(stream);
    }
    kafka->count = 0;
}

void sql_kafka_close(struct sql_kafka *kafka)
{
    sql_kafka_rest(kafka);
    mem_free(kafka->streams);
    session_close(&kafka->session);
    (void)pthread_mutex_destroy(&kafka->lock);
}

/* ---- metadata -------------------------------------------------------------------------------- */

void sql_kafka_each(
    struct sql_kafka *kafka, void (*each)(void *context, const char *name), void *context)
{
    const struct rd_kafka_metadata *metadata;
    if (session_metadata(&kafka->session, NULL, &metadata))
        return;
    for (int i = 0; i < metadata->topic_cnt; i++)
        each(context, metadata->topics[i].topic);
    rd_kafka_metadata_destroy(metadata);
}

struct search {
    struct bytes name;
    bool found;
};

static void compare(void *context, const char *name)
{
    struct search *search = context;
    search->found |= bytes_equal_text(search->name, name);
}

bool sql_kafka_has(struct sql_kafka *kafka, struct bytes topic)
{
    struct search search = { topic, false };
    sql_kafka_each(kafka, compare, &search);
    return search.found;
}

static int open_topic(
    void *context, struct bytes topic, struct sql_offsets **ret, size_t *ret_count)
{
    struct sql_kafka *kafka = context;
    const struct rd_kafka_metadata *metadata;
    char *name = mem_strndup((const char *)topic.data, topic.len);
    struct offsets ranges = { 0 };
    int code = session_topic(&kafka->session, name, false, &metadata);
    if (!code) {
        offsets_add_metadata(&ranges, metadata, -1);
        rd_kafka_metadata_destroy(metadata);
        code = offsets_find_ranges(&kafka->session, &ranges);
    }
    *ret = code ? NULL : mem_zalloc(ranges.count + 1, sizeof(**ret));
    *ret_count = ranges.count;
    for (size_t i = 0; !code && i < ranges.count; i++)
        (*ret)[i] =
            (struct sql_offsets){ .start = ranges.items[i].low, .end = ranges.items[i].high };
    offsets_done(&ranges);
    mem_free(name);
    return code ? -EIO : 0;
}

static int find_time(void *context, struct bytes topic, int32_t partition, int64_t time_ms,
    int64_t end, int64_t *ret)
{
    struct sql_kafka *kafka = context;
    char *name = mem_strndup((const char *)topic.data, topic.len);
    struct offsets list = { 0 };
    const struct partition_offsets *found = offsets_add(&list, name, partition);
    int code = offsets_find(&kafka->session, &list, time_ms < 0 ? 0 : time_ms);
    *ret = found->offset < 0 ? end : found->offset;
    offsets_done(&list);
    mem_free(name);
    return code ? -EIO : 0;
}

static void put_topic(void *context, const char *name)
{
    struct out *out = context;
    out_text(out, "{\"name\":");
    json_write_string(out, bytes_text(name));
    out_text(out, "}\n");
}

static int list(void *context, struct bytes name, struct out *ret)
{
    if (!bytes_equal_text(name, "topics"))
        return -ENOENT;
    sql_kafka_each(context, put_topic, ret);
    return 0;
}

/* ---- records --------------------------------------------------------------------------------- */

/* Return the stream of a partition, positioned at `offset`. Returns NULL after printing an
 * error. */
static struct stream *get_stream(
    struct sql_kafka *kafka, struct bytes topic, int32_t partition, int64_t offset)
{
    struct stream *stream = NULL;
    (void)pthread_mutex_lock(&kafka->lock);
    for (size_t i = 0; i < kafka->count && !stream; i++) {
        struct stream *one = kafka->streams[i];
        if (one->partition == partition && bytes_equal_text(topic, rd_kafka_topic_name(one->topic)))
            stream = one;
    }
    if (!stream) {
        char *name = mem_strndup((const char *)topic.data, topic.len);
        stream = mem_zalloc(1, sizeof(*stream));
        *stream = (struct stream){ rd_kafka_topic_new(kafka->session.rk, name, NULL), partition,
            rd_kafka_queue_new(kafka->session.rk), -1 };
        mem_grow(kafka->streams, &kafka->capacity, kafka->count + 1);
        kafka->streams[kafka->count++] = stream;
        mem_free(name);
    }
    (void)pthread_mutex_unlock(&kafka->lock);
    if (stream->next == offset)
        return stream;
    if (stream->next >= 0)
        (void)rd_kafka_consume_stop(stream->topic, partition);
    stream->next = offset;
    if (!rd_kafka_consume_start_queue(stream->topic, partition, offset, stream->queue))
        return stream;
    stream->next = -1;
    (void)session_failed(
        &kafka->session, rd_kafka_topic_name(stream->topic), rd_kafka_last_error(), NULL);
    return NULL;
}

/* The records that one call returns. */
struct reading {
    struct sql_kafka *kafka;
    struct stream *stream;
    struct batch_builder builder;
    struct out headers;
    int64_t first, end;
    int status;
    bool complete;
};

static void take_message(struct reading *reading, const rd_kafka_message_t *message)
{
    struct stream *stream = reading->stream;
    if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        stream->next = reading->end;
        reading->complete = true;
        return;
    }
    if (session_error_is_temporary(message->err) || message->offset < stream->next)
        return;
    if (message->err) {
        (void)session_failed(&reading->kafka->session, rd_kafka_topic_name(stream->topic),
            message->err, rd_kafka_message_errstr(message));
        reading->status = -EIO;
        return;
    }
    stream->next = message->offset + 1;
    reading->complete = stream->next >= reading->end;
    if (message->offset >= reading->end)
        return;
    const struct record_view record = message_view(message, &reading->headers);
    int32_t delta = (int32_t)(message->offset - reading->first);
    int r = batch_builder_append_at(&reading->builder, delta, &record);
    reading->status = reading->status ? reading->status : r;
}

static int read_messages(struct reading *reading)
{
    rd_kafka_message_t *messages[BATCH_RECORDS];
    struct session *session = &reading->kafka->session;
    int64_t started = session_now_ms();
    while (!reading->complete && !reading->status && !reading->builder.count) {
        ssize_t count =
            rd_kafka_consume_batch_queue(reading->stream->queue, WAIT_MS, messages, BATCH_RECORDS);
        for (ssize_t i = 0; i < count; i++) {
            if (!reading->complete && !reading->status)
                take_message(reading, messages[i]);
            rd_kafka_message_destroy(messages[i]);
        }
        if (count <= 0 && session_now_ms() - started > session_timeout_ms(session)) {
            (void)session_failed(session, rd_kafka_topic_name(reading->stream->topic),
                RD_KAFKA_RESP_ERR__TIMED_OUT, NULL);
            return -EIO;
        }
    }
    return reading->status;
}

static int read_chunk(void *context, struct bytes topic, int32_t partition, int64_t offset,
    int64_t end, struct sql_chunk *ret)
{
    struct sql_kafka *kafka = context;
    struct reading reading = { .kafka = kafka, .first = offset, .end = end };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    struct out *batch;
    *ret = (struct sql_chunk){ .end_offset = end };
    reading.stream = get_stream(kafka, topic, partition, offset);
    if (!reading.stream)
        return -EIO;
    options.base_offset = offset;
    batch_builder_begin(&reading.builder, &options);
    int r = read_messages(&reading);
    if (r == 0) {
        batch = mem_zalloc(1, sizeof(*batch));
        ret->owner = batch;
        if (reading.builder.count)
            r = batch_builder_finish(&reading.builder, NULL, batch);
        ret->batches = bytes_of(batch->data, batch->len);
        ret->end_offset = reading.complete ? end : reading.stream->next;
    }
    batch_builder_done(&reading.builder);
    out_done(&reading.headers);
    return r;
}

static void release(void *context, struct sql_chunk *chunk)
{
    struct out *batch = chunk->owner;
    if (batch)
        out_done(batch);
    mem_free(batch);
}

int sql_kafka_open(struct sql_kafka *kafka, const struct common *common)
{
    *kafka = (struct sql_kafka){ .source = { kafka, open_topic, read_chunk, release, find_time,
                                     list, true } };
    CHECK(pthread_mutex_init(&kafka->lock, NULL) == 0);
    return open_session(kafka, common);
}
