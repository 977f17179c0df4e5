/*
 * targets.h - the partitions that a command changes, and an offset in each of them.
 *
 * `groups reset` and `topics trim` get partitions as "TOPIC" or "TOPIC:PARTITION", and a position
 * such as "earliest", 1000 or "-90s".
 */
#ifndef TOOLS_KAFKA_TARGETS_H
#define TOOLS_KAFKA_TARGETS_H

#include "tools/cli/when.h"
#include "tools/kafka/session.h"

struct target {
    const char *topic; /* part of `names` */
    int32_t partition;
    int64_t low, high; /* first and end offset */
    int64_t offset;    /* the offset that the position means in this partition */
    int64_t before;    /* for the caller: the offset before the change; at first -1 */
};

/* A zeroed struct is empty. */
struct targets {
    struct target *items; /* after targets_find: in the order of topic and partition, each once */
    size_t count, capacity;
    char **names;
    size_t name_count, name_capacity;
};

/* Parse a position: "earliest", "latest", an offset, or a time as in when.h. Returns EXIT_DONE, or
 * EXIT_USAGE after printing an error message that names `option`. */
int targets_position(
    const struct common *common, const char *option, const char *text, struct when *ret) MUST_CHECK;

/* Add one partition. */
void targets_add(struct targets *targets, const char *topic, int32_t partition);
/* Add the partitions that `text` names. Returns EXIT_DONE, or another exit code after printing an
 * error message. */
int targets_add_named(
    struct targets *targets, struct session *session, const char *text) MUST_CHECK;
/* Set `low`, `high` and `offset` of all targets. An offset above the end of a partition is an
 * error. Returns EXIT_DONE, or another exit code after printing an error message. */
int targets_find(
    struct targets *targets, struct session *session, const struct when *when) MUST_CHECK;
/* Return the target for a partition, or NULL. Call targets_find first, which sorts them. */
struct target *targets_get(const struct targets *targets, const char *topic, int32_t partition);
void targets_done(struct targets *targets);

/* Return the partitions with their `offset`. The caller destroys the list. */
rd_kafka_topic_partition_list_t *targets_list(const struct targets *targets) MUST_CHECK;

#endif
