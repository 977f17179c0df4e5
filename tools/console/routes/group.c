/* group.c - see group.h. */
#include "tools/console/routes/group.h"

#include "tools/cli/when.h"
#include "tools/console/lag.h"

static json_t *assigned_as_json(const rd_kafka_MemberDescription_t *member)
{
    const rd_kafka_MemberAssignment_t *assignment = rd_kafka_MemberDescription_assignment(member);
    const rd_kafka_topic_partition_list_t *list =
        assignment ? rd_kafka_MemberAssignment_partitions(assignment) : NULL;
    json_t *partitions = json_array();

    for (int i = 0; list && i < list->cnt; i++)
        (void)json_array_append_new(partitions,
            json_pack("[o, i]", json_text(list->elems[i].topic), (int)list->elems[i].partition));
    return partitions;
}

static json_t *members_as_json(const rd_kafka_ConsumerGroupDescription_t *description)
{
    size_t count = rd_kafka_ConsumerGroupDescription_member_count(description);
    json_t *list = json_array();

    for (size_t i = 0; i < count; i++) {
        const rd_kafka_MemberDescription_t *member =
            rd_kafka_ConsumerGroupDescription_member(description, i);
        (void)json_array_append_new(
            list, json_pack("{s:o, s:o, s:o, s:o}", "id",
                      json_text(rd_kafka_MemberDescription_consumer_id(member)), "client_id",
                      json_text(rd_kafka_MemberDescription_client_id(member)), "host",
                      json_text(rd_kafka_MemberDescription_host(member)), "partitions",
                      assigned_as_json(member)));
    }
    return list;
}

static json_t *number_or_null(int64_t number)
{
    return number < 0 ? json_null() : json_integer(number);
}

static json_t *offsets_as_json(
    const struct lag_cluster *lags, const rd_kafka_topic_partition_list_t *committed)
{
    json_t *list = json_array();

    for (int i = 0; i < committed->cnt; i++) {
        const rd_kafka_topic_partition_t *one = &committed->elems[i];
        const struct place *end = lag_find(lags, one->topic, one->partition);
        (void)json_array_append_new(
            list, json_pack("{s:o, s:i, s:I, s:o, s:o}", "topic", json_text(one->topic),
                      "partition", (int)one->partition, "committed", (json_int_t)one->offset, "end",
                      number_or_null(end ? end->offset : -1), "lag",
                      number_or_null(lag_of(end, one->offset))));
    }
    return list;
}

/* Respond with what the cluster knows about the group. */
static void respond(struct console *console, struct http *http, const char *name,
    struct lag_cluster *lags, const rd_kafka_ConsumerGroupDescription_t *description)
{
    rd_kafka_consumer_group_state_t state = rd_kafka_ConsumerGroupDescription_state(description);
    rd_kafka_topic_partition_list_t *committed = NULL;

    rd_kafka_resp_err_t error = lag_committed(lags, name, NULL, &committed);
    if (!error)
        error = lag_ends(lags, &committed, 1);
    if (error)
        cluster_failed(&console->cluster, http, name, error, NULL);
    else if (state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD && committed->cnt == 0)
        http_error(http, 404, "there is no group %s", name);
    else
        cluster_respond(http, 200,
            json_pack("{s:s, s:s, s:o, s:o, s:o}", "name", name, "state",
                rd_kafka_consumer_group_state_name(state), "members", members_as_json(description),
                "offsets", offsets_as_json(lags, committed), "lags",
                history_values(&console->groups.lags, name, when_now_ms())));
    if (committed)
        rd_kafka_topic_partition_list_destroy(committed);
}

static void describe(
    struct console *console, struct http *http, const char *name, struct lag_cluster *lags)
{
    struct cluster *cluster = &console->cluster;
    rd_kafka_t *rk = lags->reader->session.rk;
    rd_kafka_queue_t *queue = rd_kafka_queue_new(rk);
    rd_kafka_AdminOptions_t *options =
        cluster_admin_options(cluster, RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS);
    size_t count;

    rd_kafka_DescribeConsumerGroups(rk, &name, 1, options, queue);
    rd_kafka_event_t *event = reader_await(lags->reader, cluster, queue);
    rd_kafka_resp_err_t error = event ? rd_kafka_event_error(event) : RD_KAFKA_RESP_ERR__TIMED_OUT;
    if (error) {
        cluster_failed(cluster, http, name, error, NULL);
    } else {
        const rd_kafka_ConsumerGroupDescription_t *description =
            rd_kafka_DescribeConsumerGroups_result_groups(
                rd_kafka_event_DescribeConsumerGroups_result(event), &count)[0];
        const rd_kafka_error_t *failed = rd_kafka_ConsumerGroupDescription_error(description);
        if (failed)
            cluster_failed(
                cluster, http, name, rd_kafka_error_code(failed), rd_kafka_error_string(failed));
        else
            respond(console, http, name, lags, description);
    }
    if (event)
        rd_kafka_event_destroy(event);
    rd_kafka_AdminOptions_destroy(options);
    rd_kafka_queue_destroy(queue);
}

void group_describe(struct console *console, struct http *http, const char *name)
{
    struct console_reader *reader = reader_take(&console->readers, false);
    struct lag_cluster lags;

    if (!reader) {
        http_error(http, 500, "cannot create a client");
        return;
    }
    rd_kafka_resp_err_t error = lag_cluster_open(&lags, &console->cluster, reader);
    if (error) {
        cluster_failed(&console->cluster, http, name, error, NULL);
    } else {
        describe(console, http, name, &lags);
        lag_cluster_done(&lags);
    }
    reader_return(&console->readers, reader, false);
}
