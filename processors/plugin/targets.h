/* targets.h - the names of the topics that a processor writes, and the settings of new ones. */
#ifndef PROCESSORS_PLUGIN_TARGETS_H
#define PROCESSORS_PLUGIN_TARGETS_H

#include "processors/plugin/settings.h"

/* segment.bytes of internal topics. Processed records are deleted only with their whole segment.
 * Kafka Streams uses the same size for its repartition topics. */
#define TARGETS_INTERNAL_SEGMENT_BYTES "52428800"
/* The same for the changelogs in a broker. */
#define TARGETS_CHANGELOG_SEGMENT_BYTES "16777216"

/* Return the names in the order of task.targets: outputs, changelogs, dead letters. The caller
 * frees each name and the array. */
char **targets_name(const struct task_settings *settings, const char *processor, size_t *ret_count);
/* Check that the names are short enough, and that no topic occurs twice among the targets and the
 * inputs. Returns 0, or -EINVAL with a message in `error`. */
int targets_check(const struct task_settings *settings, char *const *targets, size_t count,
    char *error, size_t error_size) MUST_CHECK;
/* Check that all inputs with MR_IN_COPARTITION send a given key to the same task. `partitions` has
 * the partition count of each input. Returns 0, or -EINVAL with a message in `error`. */
int targets_check_joined(const struct task_settings *settings, const int32_t *partitions,
    int32_t tasks, char *error, size_t error_size) MUST_CHECK;
/* Check the same for each stream and each input with MR_IN_TABLE. */
int targets_check_tables(const struct task_settings *settings, const int32_t *partitions,
    int32_t tasks, char *error, size_t error_size) MUST_CHECK;
/* Return whether an input is a table of a query. Each task reads all its partitions, because a key
 * can be in any of them. */
bool targets_read_whole(const struct task_settings *settings, size_t input);
/* Return the same for the input with this topic; false if there is none. */
bool targets_read_whole_topic(const struct task_settings *settings, const char *topic);

#endif
