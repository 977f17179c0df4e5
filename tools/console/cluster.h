/*
 * cluster.h - the Kafka cluster of the console: clients of librdkafka, and requests that several
 * parts of the console need.
 *
 * One client sends the requests for metadata and administration; all threads use it. Records are
 * read with clients of their own (reader.h), because a client reads a partition only once at a
 * time.
 */
#ifndef CONSOLE_CLUSTER_H
#define CONSOLE_CLUSTER_H

#include <pthread.h>

#include "tools/http/http.h"
#include "tools/kafka/session.h"

enum { CLUSTER_TIMEOUT_MS = 10 * 1000, CLUSTER_ERROR_SIZE = 512 };

struct cluster {
    const struct common *common;
    struct session session; /* the client for metadata and administration */
    pthread_mutex_t mutex;  /* guards connection_error */
    char connection_error[CONNECTION_ERROR_SIZE];
};

/* Create the client; it connects later. Returns EXIT_DONE, or another exit code after printing an
 * error message. */
int cluster_open(struct cluster *cluster, const struct common *common) MUST_CHECK;
/* Return a configuration for another client, whose connection errors are kept, too. `session`
 * becomes the client's; open it with session_open. */
rd_kafka_conf_t *cluster_conf(struct cluster *cluster, struct session *session) MUST_CHECK;

/* Return the time limit of a request in ms: --timeout, or 10 s. */
int cluster_timeout_ms(const struct cluster *cluster);

/* Respond that `what` failed: 504 if no broker answers, 404 if the topic or group does not exist,
 * else 502. `text` is the reason, or NULL for the description of `error`. */
void cluster_failed(struct cluster *cluster, struct http *http, const char *what,
    rd_kafka_resp_err_t error, const char *text);

/* Return whether the name of a topic is one that Kafka accepts. */
bool cluster_topic_name_is_valid(const char *name);

/* Return options for an admin request. Their time limit is longer than that of cluster_await. The
 * caller destroys them. */
rd_kafka_AdminOptions_t *cluster_admin_options(
    struct cluster *cluster, rd_kafka_admin_op_t op) MUST_CHECK;
/* Wait for the result of an admin request. Returns NULL if none arrives in time. The caller
 * destroys the event. */
rd_kafka_event_t *cluster_await(struct cluster *cluster, rd_kafka_queue_t *queue) MUST_CHECK;

/* Get the metadata of `topic`, or of all topics if it is NULL. The caller destroys *ret. A topic
 * that does not exist is the error UNKNOWN_TOPIC_OR_PART. */
rd_kafka_resp_err_t cluster_metadata(
    struct cluster *cluster, const char *topic, const struct rd_kafka_metadata **ret) MUST_CHECK;

/* A partition and an offset of it. */
struct place {
    const char *topic; /* borrowed */
    int32_t partition;
    int64_t offset; /* -1: unknown */
};

/* Set the offset of each place to the offset of the first record whose timestamp is time_ms or
 * later. time_ms may also be RD_KAFKA_OFFSET_BEGINNING or RD_KAFKA_OFFSET_END. If there is no such
 * record, or the broker does not return its offset, the offset becomes -1. The partitions must have
 * leaders. Returns an error if all requests fail. */
rd_kafka_resp_err_t cluster_offsets(
    struct cluster *cluster, struct place *places, size_t count, int64_t time_ms) MUST_CHECK;

/* Return a JSON string, or null for NULL and for text that is not UTF-8. */
json_t *json_text(const char *text);
/* Send a JSON value, which this function releases. */
void cluster_respond(struct http *http, int status, json_t *value);

#endif
