/*
 * offsets.h - a list of partitions, and the ListOffsets requests that find their offsets.
 *
 * The end offset depends on the client's isolation.level. With librdkafka's default,
 * read_committed, it is the last stable offset; with read_uncommitted it is the high watermark.
 */
#ifndef TOOLS_KAFKA_OFFSETS_H
#define TOOLS_KAFKA_OFFSETS_H

#include "tools/kafka/session.h"

/* An offset that is unknown or does not exist is -1. */
struct partition_offsets {
    const char *topic; /* owned by the list */
    int32_t partition;
    bool leaderless;           /* the partition had no leader when it was added */
    rd_kafka_resp_err_t error; /* of the last request */
    int64_t offset;            /* the result of the last request */
    int64_t low, high;         /* the first and the end offset */
};

/* A zeroed struct is empty. */
struct offsets {
    struct partition_offsets *items;
    size_t count, capacity;
    char **names;
    size_t name_count, name_capacity;
};

/* Add a partition. The result is valid until the list changes. */
struct partition_offsets *offsets_add(struct offsets *list, const char *topic, int32_t partition);
/* Add the partition `wanted` of all topics in `metadata`, or all partitions if it is -1. Then sort
 * the list. */
void offsets_add_metadata(
    struct offsets *list, const struct rd_kafka_metadata *metadata, int32_t wanted);
/* Sort by topic and partition, and remove duplicates. */
void offsets_sort(struct offsets *list);
/* Return a partition of a sorted list, or NULL. */
struct partition_offsets *offsets_get(
    const struct offsets *list, const char *topic, int32_t partition);
/* Return the partitions with their `offset` as a list of librdkafka, which the caller destroys. */
rd_kafka_topic_partition_list_t *offsets_as_list(const struct offsets *list) MUST_CHECK;
void offsets_done(struct offsets *list);

/* Set `offset` of each partition to that of its first record at or after `time_ms`. The time may be
 * RD_KAFKA_OFFSET_BEGINNING, which also sets `low`, or RD_KAFKA_OFFSET_END, which also sets `high`.
 * Partitions that fail or have no leader get -1. Returns an error only if all requests fail. */
rd_kafka_resp_err_t offsets_try(
    struct session *session, struct offsets *list, int64_t time_ms) MUST_CHECK;
/* Set `low` and `high` of each partition, with offsets_try. */
rd_kafka_resp_err_t offsets_try_ranges(struct session *session, struct offsets *list) MUST_CHECK;

/* Like offsets_try and offsets_try_ranges, but wait for leaders, and fail if any partition fails.
 * Return EXIT_DONE, or another exit code after printing an error message. */
int offsets_find(struct session *session, struct offsets *list, int64_t time_ms) MUST_CHECK;
int offsets_find_ranges(struct session *session, struct offsets *list) MUST_CHECK;
/* Like offsets_find_ranges, for one partition. */
int offsets_range(struct session *session, const char *topic, int32_t partition, int64_t *ret_low,
    int64_t *ret_high) MUST_CHECK;

/* Return the number of offsets from `committed` to `end`, or -1 if one of them is unknown. */
int64_t offsets_lag(int64_t committed, int64_t end);

/* The most partitions to pass to one call of librdkafka. The time of a call grows with the square
 * of the number of partitions. */
enum { OFFSETS_REQUEST_MAX = 300 };

#endif
