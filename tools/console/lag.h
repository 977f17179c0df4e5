/*
 * lag.h - committed offsets of groups, and how far they are from the ends of the partitions.
 *
 * librdkafka 2.0 can request committed offsets only for named partitions. So a search for all
 * offsets of a group needs the list of all partitions of the cluster.
 */
#ifndef CONSOLE_LAG_H
#define CONSOLE_LAG_H

#include "tools/console/reader.h"

/* The partitions of the cluster that have leaders, sorted by topic and partition. */
struct lag_cluster {
    struct cluster *cluster;
    struct console_reader *reader; /* sends the requests to coordinators */
    const struct rd_kafka_metadata *metadata;
    struct place *places;
    size_t count;
};

/* Get the partitions. Call lag_cluster_done if this succeeds. */
rd_kafka_resp_err_t lag_cluster_open(
    struct lag_cluster *lags, struct cluster *cluster, struct console_reader *reader) MUST_CHECK;
void lag_cluster_done(struct lag_cluster *lags);
/* Return the partition, or NULL if the cluster does not have it or it has no leader. */
struct place *lag_find(const struct lag_cluster *lags, const char *topic, int32_t partition);

/* Get the committed offsets of a group for the partitions `wanted`, or for all if that is NULL. The
 * result, which the caller destroys, has only partitions with a committed offset, in the order of
 * lag_cluster. */
rd_kafka_resp_err_t lag_committed(struct lag_cluster *lags, const char *group,
    const rd_kafka_topic_partition_list_t *wanted,
    rd_kafka_topic_partition_list_t **ret) MUST_CHECK;

/* Get the end offsets of all partitions in `lists`, into lag_cluster's places. */
rd_kafka_resp_err_t lag_ends(struct lag_cluster *lags,
    rd_kafka_topic_partition_list_t *const *lists, size_t count) MUST_CHECK;
/* Return the lag of one partition whose end offset is known, or -1. */
int64_t lag_of(const struct place *end, int64_t committed);
/* Return the sum of the lags, or -1 if the list is empty or an end offset is unknown. */
int64_t lag_sum(const struct lag_cluster *lags, const rd_kafka_topic_partition_list_t *committed);

#endif
