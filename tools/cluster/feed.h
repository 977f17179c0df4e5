/*
 * feed.h - reads the committed records of one partition, as chunks for a task.
 *
 * Each partition has a queue of its own in librdkafka, so a task takes records only from the
 * partitions that it needs next. A feed belongs to one thread.
 */
#ifndef CLUSTER_FEED_H
#define CLUSTER_FEED_H

#include <librdkafka/rdkafka.h>

#include "processors/writers.h"
#include "protocol/base/buffer.h"
#include "protocol/record.h"

enum { FEED_CHUNK_BYTES = 256 << 10 };

/* What the feeds of a task share. */
struct feeds {
    rd_kafka_t *rk;
    int wake_fd; /* an eventfd: a queue has got records */
    struct buffer_pool buffers;
    struct batch_builder builder;
    struct out headers, chunk;
};
void feeds_done(struct feeds *feeds);

/* A zeroed struct is stopped. */
struct feed {
    const char *topic;
    int32_t partition;
    struct writers *writers; /* gets the statements of an internal topic; otherwise NULL */
    rd_kafka_topic_t *handle;
    rd_kafka_queue_t *queue;
    int64_t next_offset; /* after all that was read */
    int64_t end_offset;  /* the end of the partition, as far as it is known */
    bool at_end;         /* the cluster had no more committed records at the last fetch */
    size_t taken_bytes, taken_records; /* for the owner, which can reset them */
};

/* Begin to fetch from next_offset. */
rd_kafka_resp_err_t feed_start(struct feeds *feeds, struct feed *feed) MUST_CHECK;
void feed_stop(struct feed *feed);
/* Take records that have arrived, without waiting. *ret is a chunk of record batches, or NULL if
 * there are none; *ret_end is the offset after its last record. */
rd_kafka_resp_err_t feed_read(
    struct feeds *feeds, struct feed *feed, struct buffer **ret, int64_t *ret_end) MUST_CHECK;
/* Return a chunk with a copy of record batches. */
struct buffer *feed_chunk(struct feeds *feeds, struct bytes batches);

#endif
