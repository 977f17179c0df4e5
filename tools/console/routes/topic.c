/* topic.c - see topic.h. */
#include "tools/console/routes/topic.h"

#include "tools/cli/when.h"
#include "tools/kafka/metadata.h"
#include "tools/kafka/topic_admin.h"

/* ---- settings ------------------------------------------------------------------------------- */

static const char *source_name(rd_kafka_ConfigSource_t source)
{
    if (source == RD_KAFKA_CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG)
        return "topic";
    return source == RD_KAFKA_CONFIG_SOURCE_DEFAULT_CONFIG ? "default" : "broker";
}

/* Get the settings of a topic. A user may lack the right to read them, so an error gives null. */
static json_t *topic_settings(struct cluster *cluster, const char *topic)
{
    struct topic_entries entries;

    if (topic_configs_describe(&cluster->session, topic, &entries).error)
        return json_null();
    json_t *list = json_array();
    for (size_t i = 0; i < entries.count; i++) {
        const rd_kafka_ConfigEntry_t *entry = entries.items[i];
        (void)json_array_append_new(list,
            json_pack("{s:o, s:o, s:s, s:b}", "name", json_text(rd_kafka_ConfigEntry_name(entry)),
                "value", json_text(rd_kafka_ConfigEntry_value(entry)), "source",
                source_name(rd_kafka_ConfigEntry_source(entry)), "read_only",
                rd_kafka_ConfigEntry_is_read_only(entry)));
    }
    rd_kafka_event_destroy(entries.event);
    return list;
}

/* ---- partitions ----------------------------------------------------------------------------- */

static json_t *partitions_as_json(
    const struct rd_kafka_metadata_topic *topic, const struct offsets *ranges)
{
    json_t *list = json_array();

    for (int i = 0; i < topic->partition_cnt; i++) {
        const struct rd_kafka_metadata_partition *one = &topic->partitions[i];
        (void)json_array_append_new(list,
            json_pack("{s:i, s:i, s:o, s:o, s:o, s:o}", "id", (int)one->id, "leader",
                (int)one->leader, "replicas", metadata_ids_as_json(one->replicas, one->replica_cnt),
                "isr", metadata_ids_as_json(one->isrs, one->isr_cnt), "start",
                json_known(ranges->items[i].low), "end", json_known(ranges->items[i].high)));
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
    struct offsets ranges = { 0 };
    metadata_sort_partitions(topic);
    offsets_add_metadata(&ranges, metadata, -1);
    error = offsets_try_ranges(&cluster->session, &ranges);
    if (error)
        cluster_failed(cluster, http, name, error, NULL);
    else
        cluster_respond(http, 200,
            json_pack("{s:s, s:o, s:o, s:o}", "name", name, "partitions",
                partitions_as_json(topic, &ranges), "config", topic_settings(cluster, name),
                "rates", history_rates(&console->topics.ends, name, when_now_ms())));
    offsets_done(&ranges);
    rd_kafka_metadata_destroy(metadata);
}
