/* group_info.h - requests about consumer groups: their states, members and committed offsets. */
#ifndef TOOLS_KAFKA_GROUP_INFO_H
#define TOOLS_KAFKA_GROUP_INFO_H

#include "tools/kafka/admin.h"
#include "tools/kafka/offsets.h"

struct member_info {
    char *id, *client_id, *host;
    struct offsets assigned; /* its partitions, in the order of the response */
};

struct group_info {
    char *id;
    rd_kafka_consumer_group_state_t state; /* DEAD: the group does not exist */
    bool simple; /* from ListGroups: the group is used only to store offsets */

    /* From group_info_describe: */
    char *assignor;         /* NULL: none */
    char *coordinator_host; /* NULL: unknown */
    int coordinator_id, coordinator_port;
    struct member_info *members;
    size_t member_count;
    /* The group has members that `members` lacks: they use the consumer protocol (KIP-848), which
     * librdkafka 2.0 cannot describe. */
    bool members_hidden;

    /* From group_info_committed: the committed offsets with their metadata, sorted by topic and
     * partition. */
    rd_kafka_topic_partition_list_t *committed;
};

struct group_list {
    struct group_info *items; /* sorted by id */
    size_t count;
    struct failure *failures; /* one for each broker that did not list its groups */
    size_t failure_count;
};

/* List the groups with their states. The caller always calls group_list_done. */
struct failure group_list_fetch(struct session *session, struct group_list *ret) MUST_CHECK;
void group_list_done(struct group_list *list);

/* Describe groups that have an `id` and a `state`. Returns the first failure; the other groups are
 * still described. */
struct failure group_info_describe(
    struct session *session, struct group_info *groups, size_t count) MUST_CHECK;
/* Get the committed offsets of a group for the sorted `partitions` of the cluster. Kafka before 2.4
 * returns no offsets if librdkafka before 2.3 asks for all partitions. So with `maybe_old`, an
 * empty result is checked by slower requests that name each partition. */
struct failure group_info_committed(struct session *session, const struct offsets *partitions,
    bool maybe_old, struct group_info *group) MUST_CHECK;
/* Describe one group and get its committed offsets. The caller always calls group_info_done. */
struct failure group_info_fetch(struct session *session, const struct offsets *partitions,
    const char *id, struct group_info *ret) MUST_CHECK;
/* Like group_info_fetch, for all partitions of the cluster. Returns EXIT_DONE, or another exit code
 * after printing an error message. */
int group_info_load(struct session *session, const char *id, struct group_info *ret) MUST_CHECK;
void group_info_done(struct group_info *group);

/* Return the committed offset of a partition, or -1. */
int64_t group_info_offset(const struct group_info *group, const char *topic, int32_t partition);
/* Return whether the state is that of a group with members. */
bool group_info_is_active(const struct group_info *group);

/* Add the partition and the metadata of `from` to a list, with `offset`. */
void group_add_offset(
    rd_kafka_topic_partition_list_t *list, const rd_kafka_topic_partition_t *from, int64_t offset);
/* Commit offsets for a group that has no members. */
struct failure group_commit_offsets(struct session *session, const char *id,
    const rd_kafka_topic_partition_list_t *offsets) MUST_CHECK;

#endif
