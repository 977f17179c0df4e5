/*
 * feed.h - reads the committed records of one partition, as chunks for a task.
 *
 * The fetcher (fetcher.h) gets whole record batches, which become chunks unchanged. If the fetcher
 * can't be used, each partition has a queue in librdkafka, and batches are built from the messages
 * in that queue. Either way, a task takes records only from the partitions that it needs next. Only
 * one thread may use a feed.
 */
#ifndef CLUSTER_FEED_H
#define CLUSTER_FEED_H

#include <librdkafka/rdkafka.h>

#include "processors/loop/writers.h"
#include "protocol/base/buffer.h"
#include "protocol/kafka/record.h"
#include "tools/cluster/client/fetcher.h"

enum { FEED_CHUNK_BYTES = 256 << 10 };

/* What the feeds of a task share. */
struct feeds {
    rd_kafka_t *rk;
    int wake_fd; /* an eventfd, signalled when a queue gets records */
    struct buffer_pool buffers;
    struct fetcher fetcher; /* the owner of the feeds calls its send and receive */
    bool can_fetch;         /* the properties of `rk` allow the fetcher */
    struct compressor compressor;
    struct batch_builder builder;
    struct out headers, statement, chunk;
};
void feeds_init(struct feeds *feeds, rd_kafka_t *rk, int wake_fd);
/* Free the memory. Stop all feeds first. Accepts a zeroed struct. */
void feeds_done(struct feeds *feeds);

/* A zeroed struct is stopped. */
struct feed {
    const char *topic;
    int32_t partition;
    struct writers *writers; /* gets the watermark messages; NULL unless the topic is internal */
    bool fetching;           /* records come from `fetched`, not from `queue` */
    struct fetcher_partition fetched;
    rd_kafka_topic_t *handle;
    rd_kafka_queue_t *queue;
    int64_t next_offset; /* the next offset to read */
    int64_t end_offset;  /* the high watermark, as far as it is known */
    bool at_end;         /* the cluster had no more committed records at the last fetch */
    size_t taken_bytes, taken_records; /* taken from `queue`; the owner may reset the counts */
    int64_t warn_ns;                   /* used only by the owner of the feed */
};

/* Begin to fetch from next_offset. The feed must not move in memory until it is stopped. */
rd_kafka_resp_err_t feed_start(struct feeds *feeds, struct feed *feed) MUST_CHECK;
void feed_stop(struct feeds *feeds, struct feed *feed);
/* Take the records that have arrived, without waiting. *ret is a chunk of record batches, or NULL
 * if there are none; *ret_end is the offset after the last batch. The batches can be compressed.
 * The first batch of a feed can begin before the offset that was asked for. */
rd_kafka_resp_err_t feed_read(
    struct feeds *feeds, struct feed *feed, struct buffer **ret, int64_t *ret_end) MUST_CHECK;
/* Start to read the records of a batch. They are valid until the next feed_open_batch or feed_read.
 * Returns 0 or an error of batch_records. */
int feed_open_batch(
    struct feeds *feeds, const struct batch_view *batch, struct record_reader *ret) MUST_CHECK;
/* Return a chunk with a copy of record batches. */
struct buffer *feed_chunk(struct feeds *feeds, struct bytes batches);

#endif
