/* metadata.c - see metadata.h. */
#include "tools/kafka/metadata.h"

#include <stdlib.h>
#include <string.h>

rd_kafka_resp_err_t metadata_request(
    rd_kafka_t *rk, const char *topic, int timeout_ms, const struct rd_kafka_metadata **ret)
{
    rd_kafka_topic_t *handle = topic ? rd_kafka_topic_new(rk, topic, NULL) : NULL;

    if (topic && !handle)
        return rd_kafka_last_error();
    rd_kafka_resp_err_t error = rd_kafka_metadata(rk, topic == NULL, handle, ret, timeout_ms);
    if (handle)
        rd_kafka_topic_destroy(handle);
    return error;
}

rd_kafka_resp_err_t metadata_topic_error(const struct rd_kafka_metadata *metadata)
{
    return metadata->topic_cnt == 1 ? metadata->topics[0].err
                                    : RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct rd_kafka_metadata_topic *)a)->topic,
        ((const struct rd_kafka_metadata_topic *)b)->topic);
}

void metadata_sort_topics(const struct rd_kafka_metadata *metadata)
{
    qsort(metadata->topics, (size_t)metadata->topic_cnt, sizeof(*metadata->topics), by_name);
}

static int by_id(const void *a, const void *b)
{
    return ((const struct rd_kafka_metadata_partition *)a)->id -
           ((const struct rd_kafka_metadata_partition *)b)->id;
}

void metadata_sort_partitions(const struct rd_kafka_metadata_topic *topic)
{
    qsort(topic->partitions, (size_t)topic->partition_cnt, sizeof(*topic->partitions), by_id);
}

json_t *metadata_ids_as_json(const int32_t *ids, int count)
{
    json_t *list = json_array();

    for (int i = 0; i < count; i++)
        (void)json_array_append_new(list, json_integer(ids[i]));
    return list;
}
