/* side.c - the clients of the source or the target, and simple requests. See mirror.h. */
#include "protocol/base/mem.h"
#include "tools/cli/control.h"
#include "tools/mirror/mirror.h"

enum { POLL_MS = 100, NOTE_AFTER_MS = 3000 };

int side_open_client(struct session *session, rd_kafka_type_t type, rd_kafka_conf_t *conf,
    const char *const *presets)
{
    int code = EXIT_DONE;

    for (; !code && *presets; presets += 2)
        code = session_set(session->common, conf, presets[0], presets[1]);
    if (code) {
        rd_kafka_conf_destroy(conf);
        return code;
    }
    code = session_open(session, type, conf);
    /* Connect at once; otherwise the first request can wait for a second. */
    return code ? code : session_connect(session);
}

int side_open_reader(struct side *side, struct session *session, const char *wait_ms)
{
    /* When the queue is full, librdkafka 2.0 stops fetching for up to a second. So the queue holds
     * the work of about a second. */
    const char *const presets[] = { "isolation.level", "read_committed", "enable.partition.eof",
        "true", "auto.offset.reset", "earliest", "enable.auto.offset.store", "false", "check.crcs",
        "true", "fetch.wait.max.ms", wait_ms, "queued.min.messages", "500000",
        "queued.max.messages.kbytes", "131072", NULL };
    rd_kafka_conf_t *conf = session_conf(session, &side->common);

    session->no_warnings = true;
    return side_open_client(session, RD_KAFKA_CONSUMER, conf, presets);
}

int side_control(
    struct side *side, const char *method, const char *path, json_t *body, json_t **ret)
{
    struct control_socket control = { .socket = side->socket,
        .timeout_s = session_timeout_ms(&side->admin) / 1000 };
    int code = control_request(&control, method, path, body, ret);

    if (code)
        command_error(&side->common.settings, "%s: %s", side->role, control.error);
    return code;
}

static int check_socket(struct mirror *mirror, struct side *side)
{
    json_t *status;
    int code = side_control(side, "GET", "/v1/status", NULL, &status);

    if (code)
        return code;
    const char *id = json_string_value(json_object_get(status, "cluster_id"));
    if (!id || strcmp(id, side->cluster_id) != 0)
        code = mirror_refuse(mirror, "%s is not the control socket of the %s, %s", side->socket,
            side->role, side->admin.bootstrap);
    json_decref(status);
    return code;
}

int side_open(struct mirror *mirror, struct side *side)
{
    static const char *const presets[] = { "isolation.level", "read_uncommitted", NULL };

    int code = side_open_client(
        &side->admin, RD_KAFKA_CONSUMER, session_conf(&side->admin, &side->common), presets);
    if (code)
        return code;
    char *id = rd_kafka_clusterid(side->admin.rk, session_timeout_ms(&side->admin));
    if (!id)
        return session_failed(&side->admin, "cluster id", RD_KAFKA_RESP_ERR__TIMED_OUT, NULL);
    side->cluster_id = mem_strdup(id);
    rd_kafka_mem_free(side->admin.rk, id);
    code = side_open_reader(side, &side->scanner, "5");
    return code || !side->socket ? code : check_socket(mirror, side);
}

void side_close(struct side *side)
{
    session_close(&side->scanner);
    session_close(&side->admin);
    mem_free(side->cluster_id);
}

int side_partitions(struct side *side, const char *topic, int32_t *ret)
{
    const struct rd_kafka_metadata *metadata;
    int code = session_metadata(&side->admin, topic, &metadata);

    if (code)
        return code;
    rd_kafka_resp_err_t error =
        metadata->topic_cnt == 1 ? metadata->topics[0].err : RD_KAFKA_RESP_ERR__BAD_MSG;
    *ret = error ? 0 : metadata->topics[0].partition_cnt;
    rd_kafka_metadata_destroy(metadata);
    if (error && error != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
        return session_failed(&side->admin, topic, error, NULL);
    return EXIT_DONE;
}

/* Check on a scan that makes no progress: every NOTE_AFTER_MS, test the connection and note the
 * wait. Fails if the cluster does not answer. */
static int wait_for_scan(
    struct mirror *mirror, struct side *side, const struct scan *scan, int64_t *since_ms)
{
    int32_t partitions;

    if (interrupt_happened(mirror->interrupt))
        return EXIT_INTERRUPTED;
    if (session_now_ms() - *since_ms < NOTE_AFTER_MS)
        return EXIT_DONE;
    *since_ms = session_now_ms();
    int code = side_partitions(side, scan->topic, &partitions);
    if (!code)
        mirror_note(mirror, "waiting for an open transaction in %s [%d] of the %s", scan->topic,
            (int)scan->partition, side->role);
    return code;
}

static int scan_records(
    struct mirror *mirror, struct side *side, const struct scan *scan, rd_kafka_topic_t *topic)
{
    int64_t since_ms = session_now_ms();
    int code = EXIT_DONE;

    for (bool more = true; more && !code;) {
        rd_kafka_message_t *message = rd_kafka_consume(topic, scan->partition, POLL_MS);
        if (!message) {
            code = wait_for_scan(mirror, side, scan, &since_ms);
            continue;
        }
        since_ms = session_now_ms();
        if (message->err && message->err != RD_KAFKA_RESP_ERR__PARTITION_EOF)
            code = session_failed(
                &side->scanner, scan->topic, message->err, rd_kafka_message_errstr(message));
        else if (message->offset >= scan->to)
            more = false;
        else if (!message->err)
            more = scan->each(scan->context, message) && message->offset + 1 < scan->to;
        rd_kafka_message_destroy(message);
    }
    return code;
}

int side_scan(struct mirror *mirror, struct side *side, const struct scan *scan)
{
    if (scan->from >= scan->to)
        return EXIT_DONE;
    rd_kafka_topic_t *topic = rd_kafka_topic_new(side->scanner.rk, scan->topic, NULL);
    if (!topic)
        return session_failed(&side->scanner, scan->topic, rd_kafka_last_error(), NULL);
    int code = session_partitions(&side->scanner, scan->topic, true, NULL);
    if (!code && rd_kafka_consume_start(topic, scan->partition, scan->from)) {
        code = session_failed(&side->scanner, scan->topic, rd_kafka_last_error(), NULL);
    } else if (!code) {
        code = scan_records(mirror, side, scan, topic);
        (void)rd_kafka_consume_stop(topic, scan->partition);
    }
    rd_kafka_topic_destroy(topic);
    return code;
}
