/* topic_configs.c - see topic_configs.h. */
#include "tools/kafka/topic_configs.h"

static void add_config(json_t *to, const rd_kafka_ConfigEntry_t *entry)
{
    const char *value = rd_kafka_ConfigEntry_value(entry);

    (void)json_object_set_new_nocheck(
        to, rd_kafka_ConfigEntry_name(entry), value ? json_string_nocheck(value) : json_null());
}

static int read_configs(rd_kafka_event_t *event, json_t *own, json_t *all, const char **ret_problem)
{
    size_t count, entries_count;
    const rd_kafka_ConfigResource_t **resources = rd_kafka_DescribeConfigs_result_resources(
        rd_kafka_event_DescribeConfigs_result(event), &count);

    if (count != 1 || rd_kafka_ConfigResource_error(resources[0])) {
        *ret_problem =
            count == 1 ? rd_kafka_ConfigResource_error_string(resources[0]) : "no answer";
        return EXIT_FAILED;
    }
    const rd_kafka_ConfigEntry_t **entries =
        rd_kafka_ConfigResource_configs(resources[0], &entries_count);
    for (size_t i = 0; i < entries_count; i++) {
        if (rd_kafka_ConfigEntry_source(entries[i]) == RD_KAFKA_CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG)
            add_config(own, entries[i]);
        if (all)
            add_config(all, entries[i]);
    }
    return EXIT_DONE;
}

int topic_configs_read(struct session *session, const char *topic, json_t *own, json_t *all)
{
    rd_kafka_AdminOptions_t *options =
        session_admin_options(session, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(session->rk);
    rd_kafka_ConfigResource_t *resource =
        rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topic);
    rd_kafka_event_t *event;

    rd_kafka_DescribeConfigs(session->rk, &resource, 1, options, queue);
    int code = session_await(session, queue, "describe configs", &event);
    if (!code) {
        const char *problem = NULL;
        code = read_configs(event, own, all, &problem);
        if (code)
            command_error(&session->common->settings, "configs of %s: %s", topic, problem);
        rd_kafka_event_destroy(event);
    }
    rd_kafka_ConfigResource_destroy(resource);
    rd_kafka_queue_destroy(queue);
    rd_kafka_AdminOptions_destroy(options);
    return code;
}

int topic_configs_replace(struct session *session, const char *topic, json_t *own)
{
    rd_kafka_AdminOptions_t *options =
        session_admin_options(session, RD_KAFKA_ADMIN_OP_ALTERCONFIGS);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(session->rk);
    rd_kafka_ConfigResource_t *resource =
        rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topic);
    rd_kafka_event_t *event;
    const char *name;
    json_t *value;

    json_object_foreach(own, name, value)(void)
        rd_kafka_ConfigResource_set_config(resource, name, json_string_value(value));
    rd_kafka_AlterConfigs(session->rk, &resource, 1, options, queue);
    int code = session_await(session, queue, "alter configs", &event);
    if (!code) {
        size_t count;
        const rd_kafka_ConfigResource_t **results = rd_kafka_AlterConfigs_result_resources(
            rd_kafka_event_AlterConfigs_result(event), &count);
        rd_kafka_resp_err_t error =
            count == 1 ? rd_kafka_ConfigResource_error(results[0]) : RD_KAFKA_RESP_ERR__BAD_MSG;
        if (error)
            code = session_failed(session, topic, error,
                count == 1 ? rd_kafka_ConfigResource_error_string(results[0]) : NULL);
        rd_kafka_event_destroy(event);
    }
    rd_kafka_ConfigResource_destroy(resource);
    rd_kafka_queue_destroy(queue);
    rd_kafka_AdminOptions_destroy(options);
    return code;
}
