/*
 * post.c - see post.h.
 *
 * All threads share one producer, which is created for the first record. A thread waits for the
 * result of its record by polling the producer. The result may be reported in the poll of another
 * thread, so a mutex guards it.
 */
#include "tools/console/routes/post.h"

#include <stdio.h>

#include "protocol/base/mem.h"
#include "tools/console/console.h"
#include "tools/console/routes/post_body.h"
#include "tools/kafka/refusal.h"

enum { POLL_MS = 50, NUMBER_SIZE = 32 };

struct delivery {
    bool done;
    rd_kafka_resp_err_t error;
    int32_t partition;
    int64_t offset;
};

/* Store the result of a record. librdkafka calls this function in a thread that polls. */
static void delivered(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque)
{
    struct cluster *cluster = opaque;
    struct delivery *delivery = message->_private;

    (void)pthread_mutex_lock(&cluster->mutex);
    *delivery = (struct delivery){ .done = true,
        .error = message->err,
        .partition = message->partition,
        .offset = message->offset };
    (void)pthread_mutex_unlock(&cluster->mutex);
}

static int open_producer(struct cluster *cluster, struct session *session)
{
    char timeout_ms[NUMBER_SIZE], size_max[NUMBER_SIZE];
    const struct {
        const char *key, *value;
    } properties[] = {
        { "partitioner", "murmur2_random" }, /* as `millrace produce` and Java */
        { "linger.ms", "0" }, { "message.timeout.ms", timeout_ms },
        { "retries", "10" }, /* then librdkafka reports the broker's error, and not a timeout */
        { "message.max.bytes", size_max }, /* only the broker's limit shall apply */
    };
    rd_kafka_conf_t *conf = cluster_conf(cluster, session);
    int code = EXIT_DONE;

    (void)snprintf(timeout_ms, sizeof(timeout_ms), "%d", session_timeout_ms(&cluster->session));
    (void)snprintf(size_max, sizeof(size_max), "%d", HTTP_BODY_MAX);
    rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    for (size_t i = 0; i < ARRAY_COUNT(properties) && !code; i++)
        code = session_set(cluster->common, conf, properties[i].key, properties[i].value);
    if (!code)
        return session_open(session, RD_KAFKA_PRODUCER, conf);
    rd_kafka_conf_destroy(conf);
    return code;
}

void producer_open(struct console_producer *producer, struct cluster *cluster)
{
    *producer = (struct console_producer){ .cluster = cluster };
    (void)pthread_mutex_init(&producer->mutex, NULL);
}

/* Return the producer, or NULL if it cannot be created. */
static rd_kafka_t *producer_get(struct console_producer *producer)
{
    (void)pthread_mutex_lock(&producer->mutex);
    if (!producer->session.rk && open_producer(producer->cluster, &producer->session))
        producer->session.rk = NULL;
    rd_kafka_t *rk = producer->session.rk;
    (void)pthread_mutex_unlock(&producer->mutex);
    return rk;
}

/* Send the record and wait for the result. The wait ends, because librdkafka reports a result for
 * each record, at the latest after message.timeout.ms. */
static struct delivery send_record(
    struct cluster *cluster, rd_kafka_t *rk, const struct post_body *body)
{
    rd_kafka_headers_t *headers = rd_kafka_headers_new(body->header_count);
    struct delivery delivery = { 0 }, result;

    for (size_t i = 0; i < body->header_count; i++)
        (void)rd_kafka_header_add(headers, body->headers[i].name, -1, body->headers[i].value.data,
            (ssize_t)body->headers[i].value.len);
    rd_kafka_resp_err_t error = rd_kafka_producev(rk, RD_KAFKA_V_TOPIC(body->topic),
        RD_KAFKA_V_PARTITION(body->partition), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
        RD_KAFKA_V_KEY((void *)(uintptr_t)body->key.data, body->key.len),
        RD_KAFKA_V_VALUE((void *)(uintptr_t)body->value.data, body->value.len),
        RD_KAFKA_V_HEADERS(headers), RD_KAFKA_V_OPAQUE(&delivery), RD_KAFKA_V_END);
    if (error) {
        rd_kafka_headers_destroy(headers);
        return (struct delivery){ .error = error };
    }
    do {
        (void)rd_kafka_poll(rk, POLL_MS);
        (void)pthread_mutex_lock(&cluster->mutex);
        result = delivery;
        (void)pthread_mutex_unlock(&cluster->mutex);
    } while (!result.done);
    return result;
}

/* Return whether the topic exists and has the partition; if not, respond with an error. Without
 * this check, producing could make the broker create the topic. */
static bool topic_exists(struct cluster *cluster, struct http *http, const struct post_body *body)
{
    const struct rd_kafka_metadata *metadata;
    rd_kafka_resp_err_t error = cluster_metadata(cluster, body->topic, &metadata);

    if (error) {
        cluster_failed(cluster, http, body->topic, error, NULL);
        return false;
    }
    bool exists = body->partition < metadata->topics[0].partition_cnt;
    if (!exists)
        http_error(http, 404, "topic %s has no partition %d", body->topic, (int)body->partition);
    rd_kafka_metadata_destroy(metadata);
    return exists;
}

static void handle_body(struct console *console, struct http *http, const struct post_body *body)
{
    struct cluster *cluster = &console->cluster;

    if (!topic_exists(cluster, http, body))
        return;
    rd_kafka_t *rk = producer_get(&console->producer);
    if (!rk) {
        http_error(http, 500, "cannot create a producer");
        return;
    }
    struct delivery result = send_record(cluster, rk, body);
    if (result.error)
        cluster_failed(cluster, http, body->topic, result.error, refusal_text(result.error));
    else
        cluster_respond(http, 200,
            json_pack("{s:i, s:I}", "partition", (int)result.partition, "offset",
                (json_int_t)result.offset));
}

void post_record(struct console *console, struct http *http, const char *name)
{
    char error[POST_ERROR_SIZE];
    struct post_body body;

    if (!console->writable) {
        http_error(http, 403,
            "this console does not write (--no-write, or an address that other "
            "machines can reach without --allow-write)");
        return;
    }
    if (post_body_read(
            bytes_of(http->request.body.data, http->request.body.len), &body, error, sizeof(error)))
        http_error(http, 400, "%s", error);
    else
        handle_body(console, http, &body);
    post_body_done(&body);
}
