/*
 * topic_partition.h - one partition of a topic, named by the topic's id (Kafka's TopicIdPartition).
 */
#ifndef PROTOCOL_KAFKA_TOPIC_PARTITION_H
#define PROTOCOL_KAFKA_TOPIC_PARTITION_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "protocol/kafka/uuid.h"

struct topic_partition {
    struct uuid topic_id;
    int32_t partition;
};

/* Compare by the bytes of the topic's id, then by the partition. Returns < 0, 0 or > 0, like
 * memcmp. */
static inline int topic_partition_compare(
    const struct topic_partition *a, const struct topic_partition *b)
{
    int order = memcmp(a->topic_id.b, b->topic_id.b, sizeof(a->topic_id.b));
    return order ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static inline bool topic_partition_equal(
    const struct topic_partition *a, const struct topic_partition *b)
{
    return topic_partition_compare(a, b) == 0;
}

#endif
