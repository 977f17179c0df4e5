/* group.c - see group.h. */
#include "tools/console/routes/group.h"

#include "tools/cli/when.h"

static json_t *members_as_json(const struct group_info *group)
{
    json_t *list = json_array();

    for (size_t m = 0; m < group->member_count; m++) {
        const struct member_info *member = &group->members[m];
        json_t *partitions = json_array();
        for (size_t i = 0; i < member->assigned.count; i++)
            (void)json_array_append_new(
                partitions, json_pack("[o, i]", json_text(member->assigned.items[i].topic),
                                (int)member->assigned.items[i].partition));
        (void)json_array_append_new(
            list, json_pack("{s:o, s:o, s:o, s:o}", "id", json_text(member->id), "client_id",
                      json_text(member->client_id), "host", json_text(member->host), "partitions",
                      partitions));
    }
    return list;
}

static json_t *offsets_as_json(const struct group_info *group, const struct offsets *ends)
{
    json_t *list = json_array();

    for (int i = 0; i < group->committed->cnt; i++) {
        const rd_kafka_topic_partition_t *one = &group->committed->elems[i];
        int64_t end = offsets_get(ends, one->topic, one->partition)->high;
        (void)json_array_append_new(
            list, json_pack("{s:o, s:i, s:I, s:o, s:o}", "topic", json_text(one->topic),
                      "partition", (int)one->partition, "committed", (json_int_t)one->offset, "end",
                      json_known(end), "lag", json_known(offsets_lag(one->offset, end))));
    }
    return list;
}

void group_describe(struct console *console, struct http *http, const char *name)
{
    struct console_reader *reader = reader_take(&console->readers, false);
    struct cluster *cluster = &console->cluster;
    struct offsets partitions = { 0 }, ends = { 0 };
    struct group_info group = { 0 };

    if (!reader) {
        http_error(http, 500, "cannot create a client");
        return;
    }
    struct failure failure = { .error = cluster_partitions(cluster, &partitions) };
    if (!failure.error)
        failure = group_info_fetch(&reader->session, &partitions, name, &group);
    (void)reader_finish(&console->readers, reader, failure);
    if (!failure.error)
        failure = (struct failure){ .error = cluster_ends(cluster, &partitions, &group, 1, &ends) };
    if (failure.error)
        cluster_failed(cluster, http, name, failure.error, failure.text[0] ? failure.text : NULL);
    else if (group.state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD && ends.count == 0)
        http_error(http, 404, "there is no group %s", name);
    else
        cluster_respond(http, 200,
            json_pack("{s:s, s:s, s:o, s:o, s:o}", "name", name, "state",
                rd_kafka_consumer_group_state_name(group.state), "members", members_as_json(&group),
                "offsets", offsets_as_json(&group, &ends), "lags",
                history_values(&console->groups.lags, name, when_now_ms())));
    group_info_done(&group);
    offsets_done(&ends);
    offsets_done(&partitions);
}
