/* Reads the topics of a Kafka cluster for `process run`. See run.h. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tools/commands/process/run.h"
#include "tools/kafka/message.h"
#include "tools/kafka/offsets.h"
#include "tools/kafka/start.h"

enum { BATCH_MAX = 1000, WAIT_MS = 100, ERROR_TEXT_SIZE = 512 };

struct reading {
    struct session session;
    struct driver *driver;
    rd_kafka_queue_t *queue; /* the records of all partitions */
    struct source {
        rd_kafka_topic_t *topic;
        struct partition *partitions;
        size_t count;
    } * sources;
    size_t source_count;
    size_t running; /* partitions that are not read to their end */
    struct out headers;
};

static int open_session(struct reading *reading, const struct common *common)
{
    static const char *const properties[][2] = { { "enable.partition.eof", "true" },
        { "isolation.level", "read_committed" }, { "auto.offset.reset", "error" },
        { "queued.min.messages", "10000000" }, { "fetch.wait.max.ms", "10" } };
    rd_kafka_conf_t *conf = session_conf(&reading->session, common);
    int code = EXIT_DONE;

    for (size_t i = 0; i < ARRAY_COUNT(properties) && !code; i++)
        code = session_set(common, conf, properties[i][0], properties[i][1]);
    if (!code)
        return session_open(&reading->session, RD_KAFKA_CONSUMER, conf);
    rd_kafka_conf_destroy(conf);
    return code;
}

/* Find the present end of each partition of a topic. */
static int open_source(struct reading *reading, struct source *source, const char *topic)
{
    const struct rd_kafka_metadata *metadata;
    int code = session_topic(&reading->session, topic, false, &metadata);

    if (code)
        return code;
    source->count = (size_t)metadata->topics[0].partition_cnt;
    rd_kafka_metadata_destroy(metadata);
    source->topic = rd_kafka_topic_new(reading->session.rk, topic, NULL);
    if (!source->topic)
        return session_failed(&reading->session, topic, rd_kafka_last_error(), NULL);
    source->partitions = mem_zalloc(source->count, sizeof(*source->partitions));
    for (size_t i = 0; i < source->count && !code; i++) {
        struct partition *partition = &source->partitions[i];
        partition->id = (int32_t)i;
        code = offsets_range(
            &reading->session, topic, partition->id, &partition->start, &partition->end);
        partition->over = partition->start >= partition->end;
    }
    driver_set_partitions(reading->driver, topic, (int32_t)source->count);
    return code;
}

static int start_source(struct reading *reading, struct source *source)
{
    for (size_t i = 0; i < source->count; i++) {
        const struct partition *partition = &source->partitions[i];
        if (partition->over)
            continue;
        if (rd_kafka_consume_start_queue(
                source->topic, partition->id, partition->start, reading->queue))
            return session_failed(
                &reading->session, rd_kafka_topic_name(source->topic), rd_kafka_last_error(), NULL);
        reading->running++;
    }
    return EXIT_DONE;
}

/* ---- records --------------------------------------------------------------------------------- */

static int add_record(
    struct reading *reading, const struct source *source, const rd_kafka_message_t *message)
{
    char error[ERROR_TEXT_SIZE];
    const char *topic = rd_kafka_topic_name(source->topic);
    const struct driver_input input = { .topic = topic,
        .partition = message->partition,
        .offset = message->offset,
        .tag = DRIVER_NO_TAG };
    const struct record_view record = message_view(message, &reading->headers);

    if (driver_add(reading->driver, &input, &record, error, sizeof(error)) == 0)
        return EXIT_DONE;
    command_error(&reading->session.common->settings, "%s-%" PRId32 " at offset %" PRId64 ": %s",
        topic, message->partition, message->offset, error);
    return EXIT_FAILED;
}

static struct source *find_source(const struct reading *reading, const char *topic)
{
    size_t i = 0;

    while (strcmp(rd_kafka_topic_name(reading->sources[i].topic), topic) != 0)
        i++;
    return &reading->sources[i];
}

static int handle_message(struct reading *reading, const rd_kafka_message_t *message)
{
    struct source *source = find_source(reading, rd_kafka_topic_name(message->rkt));
    struct partition *partition = &source->partitions[message->partition];
    bool eof = message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;

    if (partition->over || session_error_is_temporary(message->err))
        return EXIT_DONE;
    if (message->err && !eof)
        return session_failed(&reading->session, rd_kafka_topic_name(source->topic), message->err,
            rd_kafka_message_errstr(message));
    int code =
        eof || message->offset >= partition->end ? EXIT_DONE : add_record(reading, source, message);
    if (eof || message->offset >= partition->end - 1) {
        partition->over = true;
        reading->running--;
        (void)rd_kafka_consume_stop(source->topic, partition->id);
    }
    return code;
}

static int read_all(struct reading *reading)
{
    rd_kafka_message_t *messages[BATCH_MAX];
    int64_t activity_ms = session_now_ms();
    int code = EXIT_DONE;

    while (reading->running > 0 && !code) {
        ssize_t count = rd_kafka_consume_batch_queue(reading->queue, WAIT_MS, messages, BATCH_MAX);
        for (ssize_t i = 0; i < count; i++) {
            if (!code)
                code = handle_message(reading, messages[i]);
            rd_kafka_message_destroy(messages[i]);
        }
        (void)rd_kafka_poll(reading->session.rk, 0);
        if (count > 0)
            activity_ms = session_now_ms();
        else if (session_now_ms() - activity_ms > session_timeout_ms(&reading->session))
            code = session_failed(
                &reading->session, "reading the inputs", RD_KAFKA_RESP_ERR__TIMED_OUT, NULL);
    }
    return code;
}

/* ---- the whole ------------------------------------------------------------------------------- */

static void reading_done(struct reading *reading)
{
    for (size_t i = 0; i < reading->source_count; i++) {
        struct source *source = &reading->sources[i];
        for (size_t j = 0; source->partitions && j < source->count; j++) {
            if (!source->partitions[j].over)
                (void)rd_kafka_consume_stop(source->topic, source->partitions[j].id);
        }
        if (source->topic)
            rd_kafka_topic_destroy(source->topic);
        mem_free(source->partitions);
    }
    if (reading->queue)
        rd_kafka_queue_destroy(reading->queue);
    session_close(&reading->session);
    out_done(&reading->headers);
    mem_free(reading->sources);
}

int run_read_inputs(const struct common *common, struct driver *driver)
{
    struct reading reading = { .driver = driver };
    int code = open_session(&reading, common);

    while (driver_topic(driver, true, reading.source_count))
        reading.source_count++;
    reading.sources = mem_zalloc(reading.source_count, sizeof(*reading.sources));
    if (!code)
        reading.queue = rd_kafka_queue_new(reading.session.rk);
    for (size_t i = 0; i < reading.source_count && !code; i++)
        code = open_source(&reading, &reading.sources[i], driver_topic(driver, true, i));
    for (size_t i = 0; i < reading.source_count && !code; i++)
        code = start_source(&reading, &reading.sources[i]);
    if (!code)
        code = read_all(&reading);
    reading_done(&reading);
    return code;
}
