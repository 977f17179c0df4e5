/* metadata.h - orders the topics and partitions of librdkafka. */
#ifndef TOOLS_KAFKA_METADATA_H
#define TOOLS_KAFKA_METADATA_H

#include <jansson.h>
#include <librdkafka/rdkafka.h>

/* Sort topics by name. */
void metadata_sort_topics(const struct rd_kafka_metadata *metadata);
/* Sort partitions by id. */
void metadata_sort_partitions(const struct rd_kafka_metadata_topic *topic);
/* Return the ids of brokers as a JSON array. */
json_t *metadata_ids_as_json(const int32_t *ids, int count);

/* Compare partitions by topic and id, for qsort and bsearch. Returns < 0, 0 or > 0. */
int metadata_compare_partitions(
    const char *topic, int32_t id, const char *other_topic, int32_t other_id);

#endif
