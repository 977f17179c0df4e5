/* reader.c - see reader.h. */
#include "tools/console/reader.h"

#include "protocol/base/mem.h"

enum { IDLE_MAX = 4 };

void readers_open(struct readers *readers, struct cluster *cluster)
{
    *readers = (struct readers){ .cluster = cluster };
    (void)pthread_mutex_init(&readers->mutex, NULL);
}

static struct console_reader *reader_create(struct cluster *cluster, bool follow)
{
    static const struct {
        const char *key, *search, *follow;
    } properties[] = {
        { "enable.partition.eof", "true", "false" },
        /* A search reads only records that exist, so the broker need not wait for more. */
        { "fetch.wait.max.ms", "10", "500" },
        { "auto.offset.reset", "error", "latest" },
        /* Limit the queue by bytes only: when it is full, librdkafka checks only once per second
         * whether there is room again. */
        { "queued.min.messages", "10000000", "10000000" },
        { "queued.max.messages.kbytes", "32768", "8192" },
        { "fetch.max.bytes", "16777216", "8388608" },
    };
    struct console_reader *reader = mem_zalloc(1, sizeof(*reader));
    rd_kafka_conf_t *conf = cluster_conf(cluster, &reader->session);
    int code = EXIT_DONE;

    for (size_t i = 0; i < ARRAY_COUNT(properties) && !code; i++)
        code = session_set(cluster->common, conf, properties[i].key,
            follow ? properties[i].follow : properties[i].search);
    if (code)
        rd_kafka_conf_destroy(conf);
    else
        code = session_open(&reader->session, RD_KAFKA_CONSUMER, conf);
    if (!code)
        return reader;
    mem_free(reader);
    return NULL;
}

struct console_reader *reader_take(struct readers *readers, bool follow)
{
    struct console_reader *reader = NULL;

    if (!follow) {
        (void)pthread_mutex_lock(&readers->mutex);
        reader = readers->idle;
        if (reader) {
            readers->idle = reader->next;
            readers->idle_count--;
        }
        (void)pthread_mutex_unlock(&readers->mutex);
    }
    return reader ? reader : reader_create(readers->cluster, follow);
}

void reader_return(struct readers *readers, struct console_reader *reader, bool follow)
{
    (void)pthread_mutex_lock(&readers->mutex);
    bool keep = !follow && !reader->lost && readers->idle_count < IDLE_MAX;
    if (keep) {
        reader->next = readers->idle;
        readers->idle = reader;
        readers->idle_count++;
    }
    (void)pthread_mutex_unlock(&readers->mutex);
    if (keep)
        return;
    session_close(&reader->session);
    mem_free(reader);
}

rd_kafka_resp_err_t reader_finish(
    struct readers *readers, struct console_reader *reader, struct failure failure)
{
    reader->lost = failure.error == RD_KAFKA_RESP_ERR__TIMED_OUT;
    reader_return(readers, reader, false);
    return failure.error;
}

size_t reader_poll(rd_kafka_queue_t *queue, int timeout_ms, rd_kafka_message_t **messages)
{
    /* rd_kafka_consume_batch_queue would wait until the array is full. */
    messages[0] = rd_kafka_consume_queue(queue, timeout_ms);
    if (!messages[0])
        return 0;
    ssize_t more = rd_kafka_consume_batch_queue(queue, 0, messages + 1, READER_BATCH_MAX - 1);
    return 1 + (more > 0 ? (size_t)more : 0);
}
