/* See task_offsets.h. */
#include "tools/kafka/task_offsets.h"

#include "protocol/base/bytes.h"

#define MARK "millrace"

void task_offsets_add(
    rd_kafka_topic_partition_list_t *list, const char *topic, int32_t partition, int64_t position)
{
    rd_kafka_topic_partition_t *added = rd_kafka_topic_partition_list_add(list, topic, partition);

    added->offset = position;
    added->metadata_size = sizeof(MARK) - 1;
    added->metadata = rd_kafka_mem_malloc(NULL, added->metadata_size);
    memcpy(added->metadata, MARK, added->metadata_size);
}

bool task_offset_is_marked(const rd_kafka_topic_partition_t *offset)
{
    return offset->metadata &&
           bytes_equal_text(
               bytes_of(offset->metadata, strnlen(offset->metadata, offset->metadata_size)), MARK);
}
