/*
 * group_partition.h - the keys of stored rows that belong to a partition and to a consumer or share
 * group: committed offsets, offsets of open transactions, and the state of share partitions.
 *
 *     u16 length of the group id | group id | 16 bytes topic id | i32 partition    (big-endian)
 *
 * So the rows of a group are next to each other, and within the group the rows of a topic.
 */
#ifndef BROKER_PERSISTENCE_GROUP_PARTITION_H
#define BROKER_PERSISTENCE_GROUP_PARTITION_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/kafka/topic_partition.h"

struct group_partition {
    struct bytes group; /* points into the key that was parsed */
    struct topic_partition id;
};

/* Append the key of a row to `out`. If `topic` is NULL, append only the prefix that all keys of the
 * group have. */
void group_partition_key(
    struct out *out, struct bytes group, const struct uuid *topic, int32_t partition);
/* Parse a key. Returns false if it is damaged. */
bool group_partition_parse(struct bytes key, struct group_partition *ret);

#endif
