/*
 * cluster.h - the Kafka cluster of the console: clients of librdkafka, and requests that several
 * parts of the console need.
 *
 * One client sends the requests for metadata and administration; all threads use it. Separate
 * clients read the records (reader.h), because one client cannot read a partition at two positions
 * at once.
 */
#ifndef CONSOLE_CLUSTER_H
#define CONSOLE_CLUSTER_H

#include <pthread.h>

#include "tools/http/http.h"
#include "tools/kafka/group_info.h"

struct cluster {
    const struct common *common;
    struct session session; /* the client for metadata and administration */
    pthread_mutex_t mutex;  /* guards connection_error */
    char connection_error[CONNECTION_ERROR_SIZE];
};

/* Create the client; it connects later. Returns EXIT_DONE, or another exit code after printing an
 * error message. */
int cluster_open(struct cluster *cluster, const struct common *common) MUST_CHECK;
/* Return the configuration for an additional client, to pass to session_open with `session`. The
 * connection errors of that client are also stored in cluster->connection_error. */
rd_kafka_conf_t *cluster_conf(struct cluster *cluster, struct session *session) MUST_CHECK;

/* Respond that `what` failed: 504 if no broker answers, 404 if the topic or group does not exist,
 * else 502. `text` is the reason, or NULL for the description of `error`. */
void cluster_failed(struct cluster *cluster, struct http *http, const char *what,
    rd_kafka_resp_err_t error, const char *text);

/* Get the metadata of `topic`, or of all topics if it is NULL. The caller destroys *ret. A topic
 * that does not exist is the error UNKNOWN_TOPIC_OR_PART. */
rd_kafka_resp_err_t cluster_metadata(
    struct cluster *cluster, const char *topic, const struct rd_kafka_metadata **ret) MUST_CHECK;

/* Add all partitions of the cluster to an empty list. */
rd_kafka_resp_err_t cluster_partitions(struct cluster *cluster, struct offsets *ret) MUST_CHECK;
/* Add the partitions in which these groups have committed offsets to an empty list, and find their
 * end offsets. `partitions` is from cluster_partitions. */
rd_kafka_resp_err_t cluster_ends(struct cluster *cluster, const struct offsets *partitions,
    const struct group_info *groups, size_t count, struct offsets *ret) MUST_CHECK;

/* Send a JSON value, which this function releases. */
void cluster_respond(struct http *http, int status, json_t *value);

#endif
