/* cluster.c - see cluster.h. */
#include "tools/console/cluster.h"

#include <string.h>

#include "protocol/base/mem.h"
#include "tools/kafka/metadata.h"

enum { TOPIC_NAME_MAX = 249 }; /* limit of Kafka */

/* ---- clients -------------------------------------------------------------------------------- */

/* Keep a connection error for later error messages. librdkafka calls this function in the thread
 * that polls. */
static void connection_failed(rd_kafka_t *rk, int error, const char *reason, void *opaque)
{
    struct cluster *cluster = opaque;

    (void)pthread_mutex_lock(&cluster->mutex);
    session_keep_error(cluster->connection_error, error, reason);
    (void)pthread_mutex_unlock(&cluster->mutex);
}

rd_kafka_conf_t *cluster_conf(struct cluster *cluster, struct session *session)
{
    rd_kafka_conf_t *conf = session_conf(session, cluster->common);

    session->no_warnings = session != &cluster->session; /* print warnings only once */
    session->abandons_requests = true;
    rd_kafka_conf_set_opaque(conf, cluster);
    rd_kafka_conf_set_error_cb(conf, connection_failed);
    return conf;
}

int cluster_open(struct cluster *cluster, const struct common *common)
{
    *cluster = (struct cluster){ .common = common };
    (void)pthread_mutex_init(&cluster->mutex, NULL);
    rd_kafka_conf_t *conf = cluster_conf(cluster, &cluster->session);
    return session_open(&cluster->session, RD_KAFKA_CONSUMER, conf);
}

/* ---- responses ------------------------------------------------------------------------------ */

void cluster_respond(struct http *http, int status, json_t *value)
{
    size_t len = value ? json_dumpb(value, NULL, 0, JSON_COMPACT) : 0;

    if (len == 0) {
        http_error(http, 500, "the response cannot be written as JSON");
    } else {
        char *text = mem_alloc(len);
        (void)json_dumpb(value, text, len, JSON_COMPACT);
        http_respond(
            http, status, "application/json", "Cache-Control: no-store\r\n", bytes_of(text, len));
        mem_free(text);
    }
    json_decref(value);
}

static bool is_missing(rd_kafka_resp_err_t error)
{
    return error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART ||
           error == RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC ||
           error == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION ||
           error == RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND;
}

void cluster_failed(struct cluster *cluster, struct http *http, const char *what,
    rd_kafka_resp_err_t error, const char *text)
{
    char reason[CONNECTION_ERROR_SIZE];

    if (!session_is_connection_error(error)) {
        http_error(http, is_missing(error) ? 404 : 502, "%s: %s", what,
            text ? text : rd_kafka_err2str(error));
        return;
    }
    (void)rd_kafka_poll(cluster->session.rk, 0);
    (void)pthread_mutex_lock(&cluster->mutex);
    memcpy(reason, cluster->connection_error, sizeof(reason));
    (void)pthread_mutex_unlock(&cluster->mutex);
    http_error(http, 504, "%s: no answer from %s%s%s", what, cluster->session.bootstrap,
        reason[0] ? ": " : "", reason);
}

/* ---- metadata ------------------------------------------------------------------------------- */

static bool topic_name_is_valid(const char *name)
{
    size_t len = strlen(name);

    return len > 0 && len <= TOPIC_NAME_MAX &&
           strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") == len;
}

rd_kafka_resp_err_t cluster_metadata(
    struct cluster *cluster, const char *topic, const struct rd_kafka_metadata **ret)
{
    if (topic && !topic_name_is_valid(topic))
        return RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
    rd_kafka_resp_err_t error =
        metadata_request(cluster->session.rk, topic, session_timeout_ms(&cluster->session), ret);
    if (error || !topic)
        return error;
    error = metadata_topic_error(*ret);
    if (error)
        rd_kafka_metadata_destroy(*ret);
    return error;
}

rd_kafka_resp_err_t cluster_partitions(struct cluster *cluster, struct offsets *ret)
{
    const struct rd_kafka_metadata *metadata;
    rd_kafka_resp_err_t error = cluster_metadata(cluster, NULL, &metadata);

    if (error)
        return error;
    offsets_add_metadata(ret, metadata, -1);
    rd_kafka_metadata_destroy(metadata);
    return error;
}

rd_kafka_resp_err_t cluster_ends(struct cluster *cluster, const struct offsets *partitions,
    const struct group_info *groups, size_t count, struct offsets *ret)
{
    for (size_t g = 0; g < count; g++)
        for (int i = 0; groups[g].committed && i < groups[g].committed->cnt; i++) {
            const rd_kafka_topic_partition_t *one = &groups[g].committed->elems[i];
            offsets_add(ret, one->topic, one->partition)->leaderless =
                offsets_get(partitions, one->topic, one->partition)->leaderless;
        }
    offsets_sort(ret);
    return offsets_try(&cluster->session, ret, RD_KAFKA_OFFSET_END);
}
