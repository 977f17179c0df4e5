/* metadata.c - see metadata.h. */
#include "tools/kafka/metadata.h"

#include <stdlib.h>
#include <string.h>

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

int metadata_compare_partitions(
    const char *topic, int32_t id, const char *other_topic, int32_t other_id)
{
    int order = strcmp(topic, other_topic);

    return order ? order : (id > other_id) - (id < other_id);
}
