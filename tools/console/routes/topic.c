/* topic.c - see topic.h. */
#include "tools/console/routes/topic.h"

#include <stdlib.h>

#include "protocol/base/mem.h"
#include "tools/cli/when.h"
#include "tools/kafka/metadata.h"

/* ---- settings ------------------------------------------------------------------------------- */

static const char *source_name(rd_kafka_ConfigSource_t source)
{
    if (source == RD_KAFKA_CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG)
        return "topic";
    return source == RD_KAFKA_CONFIG_SOURCE_DEFAULT_CONFIG ? "default" : "broker";
}

static json_t *settings_as_json(const rd_kafka_ConfigResource_t *resource)
{
    size_t count;
    const rd_kafka_ConfigEntry_t **entries = rd_kafka_ConfigResource_configs(resource, &count);
    json_t *list = json_array();

    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(
            list, json_pack("{s:o, s:o, s:s, s:b}", "name",
                      json_text(rd_kafka_ConfigEntry_name(entries[i])), "value",
                      json_text(rd_kafka_ConfigEntry_value(entries[i])), "source",
                      source_name(rd_kafka_ConfigEntry_source(entries[i])), "read_only",
                      rd_kafka_ConfigEntry_is_read_only(entries[i])));
    return list;
}

/* Get the settings of a topic. A user may lack the right to read them, so an error gives null. */
static json_t *topic_settings(struct cluster *cluster, const char *topic)
{
    rd_kafka_ConfigResource_t *resource =
        rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topic);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(cluster->session.rk);
    rd_kafka_AdminOptions_t *options =
        cluster_admin_options(cluster, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS);
    json_t *settings = NULL;
    size_t count = 0;

    rd_kafka_DescribeConfigs(cluster->session.rk, &resource, 1, options, queue);
    rd_kafka_event_t *event = cluster_await(cluster, queue);
    if (event && !rd_kafka_event_error(event)) {
        const rd_kafka_ConfigResource_t **found = rd_kafka_DescribeConfigs_result_resources(
            rd_kafka_event_DescribeConfigs_result(event), &count);
        if (count == 1 && !rd_kafka_ConfigResource_error(found[0]))
            settings = settings_as_json(found[0]);
    }
    if (event)
        rd_kafka_event_destroy(event);
    rd_kafka_AdminOptions_destroy(options);
    rd_kafka_queue_destroy(queue);
    rd_kafka_ConfigResource_destroy(resource);
    return settings ? settings : json_null();
}

/* ---- partitions ----------------------------------------------------------------------------- */

static json_t *offset_as_json(int64_t offset)
{
    return offset < 0 ? json_null() : json_integer(offset);
}

/* Get the offsets of the partitions that have leaders, in the order of the metadata; the others
 * keep -1. */
static rd_kafka_resp_err_t get_offsets(struct cluster *cluster,
    const struct rd_kafka_metadata_topic *topic, int64_t time_ms, int64_t *offsets)
{
    size_t total = (size_t)topic->partition_cnt, count = 0;
    struct place *places = mem_zalloc(total + 1, sizeof(*places));

    for (size_t i = 0; i < total; i++)
        if (topic->partitions[i].leader >= 0)
            places[count++] =
                (struct place){ .topic = topic->topic, .partition = topic->partitions[i].id };
    rd_kafka_resp_err_t error = cluster_offsets(cluster, places, count, time_ms);
    count = 0;
    for (size_t i = 0; i < total; i++)
        offsets[i] = topic->partitions[i].leader >= 0 ? places[count++].offset : -1;
    mem_free(places);
    return error;
}

static json_t *partitions_as_json(
    const struct rd_kafka_metadata_topic *topic, const int64_t *starts, const int64_t *ends)
{
    json_t *list = json_array();

    for (int i = 0; i < topic->partition_cnt; i++) {
        const struct rd_kafka_metadata_partition *one = &topic->partitions[i];
        (void)json_array_append_new(list,
            json_pack("{s:i, s:i, s:o, s:o, s:o, s:o}", "id", (int)one->id, "leader",
                (int)one->leader, "replicas", metadata_ids_as_json(one->replicas, one->replica_cnt),
                "isr", metadata_ids_as_json(one->isrs, one->isr_cnt), "start",
                offset_as_json(starts[i]), "end", offset_as_json(ends[i])));
    }
    return list;
}

void topic_describe(struct console *console, struct http *http, const char *name)
{
    struct cluster *cluster = &console->cluster;
    const struct rd_kafka_metadata *metadata;

    rd_kafka_resp_err_t error = cluster_metadata(cluster, name, &metadata);
    if (error) {
        cluster_failed(cluster, http, name, error, NULL);
        return;
    }
    const struct rd_kafka_metadata_topic *topic = &metadata->topics[0];
    size_t count = (size_t)topic->partition_cnt;
    int64_t *starts = mem_zalloc(count + 1, sizeof(*starts));
    int64_t *ends = mem_zalloc(count + 1, sizeof(*ends));
    metadata_sort_partitions(topic);
    error = get_offsets(cluster, topic, RD_KAFKA_OFFSET_BEGINNING, starts);
    if (!error)
        error = get_offsets(cluster, topic, RD_KAFKA_OFFSET_END, ends);
    if (error)
        cluster_failed(cluster, http, name, error, NULL);
    else
        cluster_respond(http, 200,
            json_pack("{s:s, s:o, s:o, s:o}", "name", name, "partitions",
                partitions_as_json(topic, starts, ends), "config", topic_settings(cluster, name),
                "rates", history_rates(&console->topics.ends, name, when_now_ms())));
    mem_free(starts);
    mem_free(ends);
    rd_kafka_metadata_destroy(metadata);
}
