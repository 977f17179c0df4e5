/* topic_admin.c - see topic_admin.h. */
#include "tools/kafka/topic_admin.h"

/* ---- topics and partitions ------------------------------------------------------------------ */

/* Wait for the response to CreateTopics or CreatePartitions for one topic. */
static struct failure await_creation(
    struct session *session, struct admin_call call, const char *what, const char *topic)
{
    rd_kafka_event_t *event;
    size_t count;

    struct failure failure = admin_await(session, call, what, &event);
    if (failure.error)
        return failure;
    const rd_kafka_CreateTopics_result_t *created = rd_kafka_event_CreateTopics_result(event);
    const rd_kafka_topic_result_t **results =
        created ? rd_kafka_CreateTopics_result_topics(created, &count)
                : rd_kafka_CreatePartitions_result_topics(
                      rd_kafka_event_CreatePartitions_result(event), &count);
    failure = count == 1 ? admin_failure(rd_kafka_topic_result_error(results[0]),
                               rd_kafka_topic_result_error_string(results[0]), "%s", topic)
                         : admin_failure(RD_KAFKA_RESP_ERR__BAD_MSG, NULL, "%s", topic);
    rd_kafka_event_destroy(event);
    return failure;
}

struct failure topic_admin_create(struct session *session, const char *topic, int32_t partitions,
    json_t *configs, bool check_only)
{
    char text[ADMIN_TEXT_SIZE];
    rd_kafka_NewTopic_t *request = rd_kafka_NewTopic_new(topic, partitions, -1, text, sizeof(text));
    const char *key;
    json_t *value;

    if (!request)
        return admin_failure(RD_KAFKA_RESP_ERR__INVALID_ARG, text, "%s", topic);
    json_object_foreach(configs, key, value)(void)
        rd_kafka_NewTopic_set_config(request, key, json_string_value(value));
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_CREATETOPICS);
    (void)rd_kafka_AdminOptions_set_validate_only(call.options, check_only, text, sizeof(text));
    rd_kafka_CreateTopics(session->rk, &request, 1, call.options, call.queue);
    rd_kafka_NewTopic_destroy(request);
    return await_creation(session, call, topic, topic);
}

struct failure topic_admin_add_partitions(
    struct session *session, const char *topic, int32_t total, bool check_only)
{
    char text[ADMIN_TEXT_SIZE];
    rd_kafka_NewPartitions_t *request =
        rd_kafka_NewPartitions_new(topic, (size_t)total, text, sizeof(text));

    if (!request)
        return admin_failure(RD_KAFKA_RESP_ERR__INVALID_ARG, text, "%s", topic);
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_CREATEPARTITIONS);
    (void)rd_kafka_AdminOptions_set_validate_only(call.options, check_only, text, sizeof(text));
    rd_kafka_CreatePartitions(session->rk, &request, 1, call.options, call.queue);
    rd_kafka_NewPartitions_destroy(request);
    return await_creation(session, call, "add partitions", topic);
}

/* ---- settings ------------------------------------------------------------------------------- */

/* Return the error in the response to a request for the settings of one topic. */
static struct failure resource_failure(
    const rd_kafka_ConfigResource_t **results, size_t count, const char *topic)
{
    if (count != 1)
        return admin_failure(RD_KAFKA_RESP_ERR__BAD_MSG, NULL, "%s", topic);
    return admin_failure(rd_kafka_ConfigResource_error(results[0]),
        rd_kafka_ConfigResource_error_string(results[0]), "%s", topic);
}

struct failure topic_configs_describe(
    struct session *session, const char *topic, struct topic_entries *ret)
{
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS);
    rd_kafka_ConfigResource_t *request =
        rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topic);
    size_t count;

    *ret = (struct topic_entries){ 0 };
    rd_kafka_DescribeConfigs(session->rk, &request, 1, call.options, call.queue);
    rd_kafka_ConfigResource_destroy(request);
    struct failure failure = admin_await(session, call, "describe configs", &ret->event);
    if (failure.error)
        return failure;
    const rd_kafka_ConfigResource_t **results = rd_kafka_DescribeConfigs_result_resources(
        rd_kafka_event_DescribeConfigs_result(ret->event), &count);
    failure = resource_failure(results, count, topic);
    if (failure.error)
        rd_kafka_event_destroy(ret->event);
    else
        ret->items = rd_kafka_ConfigResource_configs(results[0], &ret->count);
    return failure;
}

static void add_config(json_t *to, const rd_kafka_ConfigEntry_t *entry)
{
    const char *value = rd_kafka_ConfigEntry_value(entry);

    (void)json_object_set_new_nocheck(
        to, rd_kafka_ConfigEntry_name(entry), value ? json_string_nocheck(value) : json_null());
}

int topic_configs_read(struct session *session, const char *topic, json_t *own, json_t *all)
{
    struct topic_entries entries;
    struct failure failure = topic_configs_describe(session, topic, &entries);

    if (failure.of_request)
        return admin_check(session, failure);
    if (failure.error) {
        command_error(&session->common->settings, "configs of %s: %s", topic, failure.text);
        return EXIT_FAILED;
    }
    for (size_t i = 0; i < entries.count; i++) {
        const rd_kafka_ConfigEntry_t *entry = entries.items[i];
        if (rd_kafka_ConfigEntry_source(entry) == RD_KAFKA_CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG)
            add_config(own, entry);
        if (all)
            add_config(all, entry);
    }
    rd_kafka_event_destroy(entries.event);
    return EXIT_DONE;
}

struct failure topic_configs_replace(struct session *session, const char *topic, json_t *own)
{
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_ALTERCONFIGS);
    rd_kafka_ConfigResource_t *request =
        rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topic);
    rd_kafka_event_t *event;
    const char *name;
    json_t *value;
    size_t count;

    json_object_foreach(own, name, value)(void)
        rd_kafka_ConfigResource_set_config(request, name, json_string_value(value));
    rd_kafka_AlterConfigs(session->rk, &request, 1, call.options, call.queue);
    rd_kafka_ConfigResource_destroy(request);
    struct failure failure = admin_await(session, call, "alter configs", &event);
    if (failure.error)
        return failure;
    const rd_kafka_ConfigResource_t **results =
        rd_kafka_AlterConfigs_result_resources(rd_kafka_event_AlterConfigs_result(event), &count);
    failure = resource_failure(results, count, topic);
    rd_kafka_event_destroy(event);
    return failure;
}
