/* What all clients of a job have in common. See job.h. */
#include "protocol/kafka/error.h"
#include "tools/cluster/job.h"

enum { TRIM_MS = 2000, ERROR_TEXT_SIZE = 256 };

int clients_check(const struct common *common)
{
    static const char *const fixed[] = { "transactional.id", "group.id", "group.protocol",
        "isolation.level", "enable.partition.eof", "enable.auto.commit", "auto.offset.reset",
        "partition.assignment.strategy", "delivery.report.only.error", "enable.idempotence" };
    for (size_t i = 0; i < common->properties.count; i++) {
        const char *property = common->properties.items[i];
        for (size_t j = 0; j < ARRAY_COUNT(fixed); j++) {
            if (!bytes_equal_text(bytes_of(property, strcspn(property, "=")), fixed[j]))
                continue;
            command_error(&common->settings,
                "-X %s: processing exactly once depends on this property, so it can't be set",
                fixed[j]);
            return EXIT_USAGE;
        }
    }
    return EXIT_DONE;
}

int client_open(struct session *session, rd_kafka_type_t type, rd_kafka_conf_t *conf,
    const struct client_setting *settings)
{
    int code = session_preset(session, conf, "client.id", "millrace-processor");
    for (; !code && settings->key; settings++)
        code = settings->preset
                   ? session_preset(session, conf, settings->key, settings->value)
                   : session_set(session->common, conf, settings->key, settings->value);
    if (!code)
        code = session_set(session->common, conf, "allow.auto.create.topics", "false");
    if (!code)
        return session_open(session, type, conf);
    rd_kafka_conf_destroy(conf);
    return code;
}

bool client_error_is_permanent(rd_kafka_resp_err_t error)
{
    static const rd_kafka_resp_err_t permanent[] = {
        RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED,
        RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED,
        RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED,
        RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE,
        RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE,
        RD_KAFKA_RESP_ERR_INVALID_RECORD,
        RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP,
        RD_KAFKA_RESP_ERR_INVALID_TRANSACTION_TIMEOUT,
        RD_KAFKA_RESP_ERR_INVALID_SESSION_TIMEOUT,
        RD_KAFKA_RESP_ERR_INCONSISTENT_GROUP_PROTOCOL,
        RD_KAFKA_RESP_ERR_FENCED_INSTANCE_ID,
        RD_KAFKA_RESP_ERR_UNSUPPORTED_VERSION,
        RD_KAFKA_RESP_ERR_UNSUPPORTED_FOR_MESSAGE_FORMAT,
        RD_KAFKA_RESP_ERR_UNSUPPORTED_COMPRESSION_TYPE,
        RD_KAFKA_RESP_ERR_POLICY_VIOLATION,
        RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE,
        RD_KAFKA_RESP_ERR__BAD_COMPRESSION,
        RD_KAFKA_RESP_ERR__NOT_IMPLEMENTED,
    };
    bool found = false;
    for (size_t i = 0; i < ARRAY_COUNT(permanent); i++)
        found |= error == permanent[i];
    return found;
}

bool client_error_can_pass(rd_kafka_resp_err_t error)
{
    if (error < RD_KAFKA_RESP_ERR_UNKNOWN) /* an error of the client, such as a lost connection */
        return error != RD_KAFKA_RESP_ERR__BAD_MSG;
    return error_retriable((int16_t)error) || error == RD_KAFKA_RESP_ERR_BROKER_NOT_AVAILABLE;
}

rd_kafka_resp_err_t client_metadata(
    rd_kafka_t *rk, const char *topic, int timeout_ms, const struct rd_kafka_metadata **ret)
{
    rd_kafka_topic_t *handle = rd_kafka_topic_new(rk, topic, NULL);
    if (!handle) /* the name is too long */
        return RD_KAFKA_RESP_ERR__INVALID_ARG;
    rd_kafka_resp_err_t error = rd_kafka_metadata(rk, 0, handle, ret, timeout_ms);
    rd_kafka_topic_destroy(handle);
    if (error)
        return error;
    error = (*ret)->topic_cnt == 1 ? (*ret)->topics[0].err : RD_KAFKA_RESP_ERR__BAD_MSG;
    if (error)
        rd_kafka_metadata_destroy(*ret);
    return error;
}

rd_kafka_resp_err_t client_partitions(
    rd_kafka_t *rk, const char *topic, int timeout_ms, int32_t *ret)
{
    const struct rd_kafka_metadata *metadata;
    rd_kafka_resp_err_t error = client_metadata(rk, topic, timeout_ms, &metadata);
    *ret = error ? 0 : metadata->topics[0].partition_cnt;
    if (!error)
        rd_kafka_metadata_destroy(metadata);
    return error || *ret > 0 ? error : RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
}

static rd_kafka_resp_err_t trim_error(rd_kafka_event_t *event)
{
    if (rd_kafka_event_error(event))
        return rd_kafka_event_error(event);
    const rd_kafka_topic_partition_list_t *results =
        rd_kafka_DeleteRecords_result_offsets(rd_kafka_event_DeleteRecords_result(event));
    for (int i = 0; i < results->cnt; i++) {
        if (results->elems[i].err)
            return results->elems[i].err;
    }
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

rd_kafka_resp_err_t client_trim(rd_kafka_t *rk, const rd_kafka_topic_partition_list_t *before)
{
    char text[ERROR_TEXT_SIZE];
    rd_kafka_queue_t *queue = rd_kafka_queue_new(rk);
    rd_kafka_DeleteRecords_t *request = rd_kafka_DeleteRecords_new(before);
    rd_kafka_AdminOptions_t *options =
        rd_kafka_AdminOptions_new(rk, RD_KAFKA_ADMIN_OP_DELETERECORDS);
    (void)rd_kafka_AdminOptions_set_request_timeout(options, TRIM_MS, text, sizeof(text));
    (void)rd_kafka_AdminOptions_set_operation_timeout(options, TRIM_MS / 2, text, sizeof(text));
    rd_kafka_DeleteRecords(rk, &request, 1, options, queue);
    rd_kafka_event_t *event = rd_kafka_queue_poll(queue, 2 * TRIM_MS);
    rd_kafka_resp_err_t error = event ? trim_error(event) : RD_KAFKA_RESP_ERR__TIMED_OUT;
    rd_kafka_event_destroy(event);
    rd_kafka_AdminOptions_destroy(options);
    rd_kafka_DeleteRecords_destroy(request);
    rd_kafka_queue_destroy(queue);
    return error;
}
