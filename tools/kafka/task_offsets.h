/*
 * task_offsets.h - the offsets that the tasks of a processor NAME commit for the group NAME.
 *
 * These offsets only show the lag: the real positions are in the saved tasks
 * (processors/loop/saved_task.h). A task puts a mark into the metadata of its offsets. An offset
 * without this mark was set by a tool, and overrides the saved position.
 */
#ifndef TOOLS_KAFKA_TASK_OFFSETS_H
#define TOOLS_KAFKA_TASK_OFFSETS_H

#include <librdkafka/rdkafka.h>
#include <stdbool.h>

/* Add the position of a task to a list of offsets to commit. */
void task_offsets_add(
    rd_kafka_topic_partition_list_t *list, const char *topic, int32_t partition, int64_t position);
/* Return whether a committed offset comes from task_offsets_add. */
bool task_offset_is_marked(const rd_kafka_topic_partition_t *offset);

#endif
