/*
 * status.c - see status.h.
 *
 * The broker at the control socket may not be part of the cluster at --bootstrap-server. So the
 * socket is used only if the cluster ids are equal.
 *
 * The socket gives all rights. But the console must not show more than its Kafka user may see. So
 * if the console logs in, or if access rules apply to the anonymous user, the socket is used only
 * with --socket. MILLRACE_SOCKET is not enough: it is set for other commands, and always in the
 * container image.
 */
#include "tools/console/routes/status.h"

#include <string.h>

#include "protocol/base/mem.h"
#include "tools/cli/control.h"

enum { CONTROL_TIMEOUT_S = 5 };

static json_t *control_get(struct console *console, const char *path)
{
    struct control_socket control = { .socket = console->socket, .timeout_s = CONTROL_TIMEOUT_S };
    json_t *response = NULL;

    return control_request(&control, "GET", path, NULL, &response) == EXIT_DONE ? response : NULL;
}

/* Return the status of the Millrace broker, or NULL. */
static json_t *millrace_status(struct console *console)
{
    if (!console->socket_given && session_logs_in(&console->cluster.session))
        return NULL;
    json_t *status = control_get(console, "/v1/status");
    const char *id = json_string_value(json_object_get(status, "cluster_id"));
    char *wanted = id ? rd_kafka_clusterid(console->cluster.session.rk,
                            session_timeout_ms(&console->cluster.session))
                      : NULL;
    bool same = wanted && strcmp(wanted, id) == 0;

    if (wanted)
        rd_kafka_mem_free(console->cluster.session.rk, wanted);
    if (same && (console->socket_given || !json_is_true(json_object_get(status, "authorizer"))))
        return status;
    json_decref(status);
    return NULL;
}

bool status_has_control(struct console *console)
{
    json_t *status = millrace_status(console);

    json_decref(status);
    return status != NULL;
}

json_t *status_control(struct console *console, const char *path)
{
    return status_has_control(console) ? control_get(console, path) : NULL;
}

json_t *status_topic_sizes(struct console *console)
{
    json_t *response = status_control(console, "/v1/metrics");
    const json_t *samples = json_object_get(
        json_object_get(json_object_get(response, "metrics"), "kafka_log_log_size"), "samples");
    json_t *sizes = response ? json_object() : NULL;

    for (size_t i = 0; i < json_array_size(samples); i++) {
        const json_t *sample = json_array_get(samples, i);
        const char *topic =
            json_string_value(json_object_get(json_object_get(sample, "labels"), "topic"));
        json_int_t size = json_integer_value(json_object_get(sample, "value"));
        if (topic) /* a sample is the size of one partition */
            (void)json_object_set_new(sizes, topic,
                json_integer(size + json_integer_value(json_object_get(sizes, topic))));
    }
    json_decref(response);
    return sizes;
}

static json_t *brokers_as_json(const struct rd_kafka_metadata *metadata)
{
    json_t *list = json_array();

    for (int i = 0; i < metadata->broker_cnt; i++)
        (void)json_array_append_new(
            list, json_pack("{s:i, s:o, s:i}", "id", (int)metadata->brokers[i].id, "host",
                      json_text(metadata->brokers[i].host), "port", metadata->brokers[i].port));
    return list;
}

void status_cluster(struct console *console, struct http *http, const char *name)
{
    struct cluster *cluster = &console->cluster;
    const struct rd_kafka_metadata *metadata;
    json_int_t partitions = 0;

    rd_kafka_resp_err_t error = cluster_metadata(cluster, NULL, &metadata);
    if (error) {
        cluster_failed(cluster, http, "metadata", error, NULL);
        return;
    }
    for (int i = 0; i < metadata->topic_cnt; i++)
        partitions += metadata->topics[i].partition_cnt;
    char *id = rd_kafka_clusterid(cluster->session.rk, session_timeout_ms(&cluster->session));
    json_t *status = millrace_status(console);
    const char *version = json_string_value(json_object_get(status, "version"));
    cluster_respond(http, 200,
        json_pack("{s:o, s:i, s:o, s:o, s:b, s:i, s:I, s:o}", "cluster_id", json_text(id),
            "controller", (int)rd_kafka_controllerid(cluster->session.rk, 0), "brokers",
            brokers_as_json(metadata), "millrace", json_text(version), "writable",
            console->writable, "topics", metadata->topic_cnt, "partitions", partitions, "status",
            status ? status : json_null()));
    if (id)
        rd_kafka_mem_free(cluster->session.rk, id);
    rd_kafka_metadata_destroy(metadata);
}
