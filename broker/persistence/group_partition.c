/* See group_partition.h. */
#include "broker/persistence/group_partition.h"

#include <string.h>

void group_partition_key(
    struct out *out, struct bytes group, const struct uuid *topic, int32_t partition)
{
    be_put16(out_add(out, 2), (uint16_t)group.len);
    out_bytes(out, group.data, group.len);
    if (!topic)
        return;
    out_bytes(out, topic->b, sizeof(topic->b));
    be_put32(out_add(out, 4), (uint32_t)partition);
}

bool group_partition_parse(struct bytes key, struct group_partition *ret)
{
    struct uuid *topic_id = &ret->id.topic_id;
    size_t group_len = key.len >= 2 ? be_get16(key.data) : 0;
    if (key.len != 2 + group_len + sizeof(topic_id->b) + 4)
        return false;
    const uint8_t *partition_at = key.data + 2 + group_len;
    ret->group = bytes_of(key.data + 2, group_len);
    memcpy(topic_id->b, partition_at, sizeof(topic_id->b));
    ret->id.partition = (int32_t)be_get32(partition_at + sizeof(topic_id->b));
    return true;
}
