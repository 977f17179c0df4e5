/* group_info.c - see group_info.h. */
#include "tools/kafka/group_info.h"

#include <string.h>

static int ask_description(struct group_info *info)
{
    struct session *session = info->session;
    rd_kafka_AdminOptions_t *options =
        session_admin_options(session, RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS);
    size_t count;

    rd_kafka_DescribeConsumerGroups(session->rk, &info->id, 1, options, info->queue);
    int code = session_await(session, info->queue, "describe group", &info->described);
    rd_kafka_AdminOptions_destroy(options);
    if (code)
        return code;
    info->description = rd_kafka_DescribeConsumerGroups_result_groups(
        rd_kafka_event_DescribeConsumerGroups_result(info->described), &count)[0];
    const rd_kafka_error_t *error = rd_kafka_ConsumerGroupDescription_error(info->description);
    if (error)
        return session_failed(
            session, info->id, rd_kafka_error_code(error), rd_kafka_error_string(error));
    info->state = rd_kafka_ConsumerGroupDescription_state(info->description);
    return EXIT_DONE;
}

/* Get the state from the list of groups, which has all types of groups. A cluster describes groups
 * of other types than classic ones as DEAD. */
static int ask_listed_state(struct group_info *info)
{
    struct session *session = info->session;
    rd_kafka_AdminOptions_t *options =
        session_admin_options(session, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPS);
    rd_kafka_event_t *event;
    size_t count;

    rd_kafka_ListConsumerGroups(session->rk, options, info->queue);
    int code = session_await(session, info->queue, "list groups", &event);
    rd_kafka_AdminOptions_destroy(options);
    if (code)
        return code;
    const rd_kafka_ConsumerGroupListing_t **groups = rd_kafka_ListConsumerGroups_result_valid(
        rd_kafka_event_ListConsumerGroups_result(event), &count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(rd_kafka_ConsumerGroupListing_group_id(groups[i]), info->id) == 0)
            info->state = rd_kafka_ConsumerGroupListing_state(groups[i]);
    info->members_hidden = info->state != RD_KAFKA_CONSUMER_GROUP_STATE_DEAD &&
                           info->state != RD_KAFKA_CONSUMER_GROUP_STATE_EMPTY;
    rd_kafka_event_destroy(event);
    return EXIT_DONE;
}

/* Return a list of all partitions of the cluster. It is needed because librdkafka 2.0 can request
 * committed offsets only for named partitions. */
static rd_kafka_topic_partition_list_t *all_partitions(const struct rd_kafka_metadata *metadata)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(16);

    for (int t = 0; t < metadata->topic_cnt; t++)
        for (int p = 0; p < metadata->topics[t].partition_cnt; p++)
            (void)rd_kafka_topic_partition_list_add(
                list, metadata->topics[t].topic, metadata->topics[t].partitions[p].id);
    return list;
}

static int ask_committed(struct group_info *info, const struct rd_kafka_metadata *metadata)
{
    struct session *session = info->session;
    rd_kafka_topic_partition_list_t *list = all_partitions(metadata);
    rd_kafka_AdminOptions_t *options =
        session_admin_options(session, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPOFFSETS);
    int code = EXIT_DONE;
    size_t count;

    if (list->cnt > 0) {
        rd_kafka_ListConsumerGroupOffsets_t *request =
            rd_kafka_ListConsumerGroupOffsets_new(info->id, list);
        rd_kafka_ListConsumerGroupOffsets(session->rk, &request, 1, options, info->queue);
        code = session_await(session, info->queue, "committed offsets", &info->committed);
        rd_kafka_ListConsumerGroupOffsets_destroy(request);
    }
    rd_kafka_AdminOptions_destroy(options);
    rd_kafka_topic_partition_list_destroy(list);
    if (code || !info->committed)
        return code;
    const rd_kafka_group_result_t *result = rd_kafka_ListConsumerGroupOffsets_result_groups(
        rd_kafka_event_ListConsumerGroupOffsets_result(info->committed), &count)[0];
    const rd_kafka_error_t *error = rd_kafka_group_result_error(result);
    if (error)
        return session_failed(
            session, info->id, rd_kafka_error_code(error), rd_kafka_error_string(error));
    info->offsets = rd_kafka_group_result_partitions(result);
    return EXIT_DONE;
}

int group_info_fetch(struct group_info *info, struct session *session, const char *id)
{
    const struct rd_kafka_metadata *metadata;

    int code = session_metadata(session, NULL, &metadata);
    if (code)
        return code;
    info->session = session;
    info->id = id;
    info->queue = rd_kafka_queue_new(session->rk);
    code = ask_description(info);
    if (!code && info->state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD)
        code = ask_listed_state(info);
    if (!code)
        code = ask_committed(info, metadata);
    rd_kafka_metadata_destroy(metadata);
    return code;
}

void group_info_done(struct group_info *info)
{
    if (info->described)
        rd_kafka_event_destroy(info->described);
    if (info->committed)
        rd_kafka_event_destroy(info->committed);
    if (info->queue)
        rd_kafka_queue_destroy(info->queue);
    *info = (struct group_info){ 0 };
}
