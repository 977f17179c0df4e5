/* group_info.h - asks a cluster for the members and the committed offsets of a consumer group. */
#ifndef TOOLS_KAFKA_GROUP_INFO_H
#define TOOLS_KAFKA_GROUP_INFO_H

#include "tools/kafka/session.h"

struct group_info {
    struct session *session;
    const char *id;
    rd_kafka_queue_t *queue;
    rd_kafka_event_t *described, *committed;
    const rd_kafka_ConsumerGroupDescription_t *description; /* part of `described` */
    rd_kafka_consumer_group_state_t state;
    /* The group has members that `description` lacks: they use the consumer protocol (KIP-848),
     * which librdkafka 2.0 cannot describe. */
    bool members_hidden;
    /* Committed offsets of all partitions of the cluster, part of `committed`; negative: none.
     * NULL if the cluster has no topics. */
    const rd_kafka_topic_partition_list_t *offsets;
};

/* Fill `info`, which must be zeroed. Returns EXIT_DONE, or another exit code after printing an
 * error message. A group that does not exist has the state DEAD and no offsets. */
int group_info_fetch(struct group_info *info, struct session *session, const char *id) MUST_CHECK;
void group_info_done(struct group_info *info);

#endif
