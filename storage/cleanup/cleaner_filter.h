/*
 * cleaner_filter.h - decides which records of a compacted log are kept. It works on record batches
 * in memory and uses neither files nor clocks.
 *
 * It reads the log twice, as Kafka's log cleaner does. The first pass (cleaner_filter_map_keys)
 * reads the dirty part and maps each key to its newest offset, until the map is full. After this
 * pass, the map contains the keys of all dirty records below `mapped_end`. The second pass
 * (cleaner_filter_copy) reads the log from its start and copies what is still needed:
 *
 *   record       From `mapped_end` on: always kept. Below `mapped_end`: kept if no other record
 *                below `mapped_end` is newer and has the same key. Dropped if it has no key.
 *   tombstone    A record with a null value is kept until its delete horizon. The first compaction
 *                that copies it sets the horizon of its batch to now + delete.retention.ms
 *                (KIP-534).
 *   aborted      Records of aborted transactions are dropped.
 *   marker       The marker of a transaction is kept as long as the log has data of the
 *                transaction. When the log has no more data of the transaction, the marker gets a
 *                delete horizon, and is dropped after this time.
 *   last batch   The last batch of each idempotent producer that the log remembers (producers.h)
 *                and the batch that ends at `cleanable_end` are kept, if necessary without records.
 *                These batches contain the producer's sequence number and the end offset.
 *
 * Records keep their offsets. Batches keep their base offset, last offset, sequence and codec.
 *
 * Unlike Kafka, a tombstone from `mapped_end` on gets no delete horizon yet: this compaction has
 * not removed the older records of its key.
 */
#ifndef STORAGE_CLEANUP_CLEANER_FILTER_H
#define STORAGE_CLEANUP_CLEANER_FILTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/kafka/batch.h"
#include "protocol/kafka/compress.h"
#include "protocol/kafka/record.h"
#include "storage/cleanup/offset_map.h"
#include "storage/platform/clock_steps.h"

/* Limit for the decompressed records of one batch. A larger batch fails with -E2BIG. */
enum { CLEANER_FILTER_RECORDS_MAX = 64 << 20 };

/* An idempotent producer that the log remembers (producers.h). Its last batch is kept, because this
 * batch contains the producer's state. */
struct cleaner_filter_producer {
    int64_t id;
    /* Last offset of the producer's newest data batch. If it is -1, the producer has no data batch,
     * and compaction keeps its transaction markers with this `epoch` instead. */
    int64_t last_offset;
    int16_t epoch;
};

/* An aborted transaction with data in [first_offset, last_offset]. */
struct cleaner_filter_aborted {
    int64_t producer_id, first_offset, last_offset;
};

/* Statistics of the second pass. `horizons` counts the batches that got a new delete horizon.
 * `emptied` counts the batches that lost all records and kept only their header. */
struct cleaner_filter_counts {
    uint64_t batches_in, batches_out, records_in, records_out, horizons, emptied;
};

struct cleaner_filter {
    /* Input, set by the caller. */
    struct clock_steps clock;
    int64_t delete_retention_ms;
    int64_t dirty_from; /* first offset of the dirty part */
    /* end offset of this compaction; the batch that ends at this offset is kept */
    int64_t cleanable_end;
    struct cleaner_filter_producer *producers; /* sorted by cleaner_filter_sort */
    size_t producer_count;
    struct cleaner_filter_aborted *aborted; /* sorted by cleaner_filter_sort */
    size_t aborted_count, aborted_capacity;
    /* Result of the first pass: the map contains the keys of all records in [dirty_from,
     * mapped_end). */
    int64_t mapped_end;
    struct cleaner_filter_counts counts;
    /* Private to cleaner_filter.c. */
    struct offset_map map;
    struct compressor compressor;
    struct batch_builder builder;
    int64_t *open; /* ids of producers with an open transaction, ascending */
    size_t open_count, open_capacity;
};

/* Sorts `producers` and `aborted`. Call this after you have filled them. */
void cleaner_filter_sort(struct cleaner_filter *filter);
/* Frees everything inside, including `producers` and `aborted`. Accepts a zeroed struct. */
void cleaner_filter_done(struct cleaner_filter *filter);
/* Forgets the open transactions. Call this before you read the log from its start again. */
void cleaner_filter_rewind(struct cleaner_filter *filter);
/* Runs the first pass on one verified batch: adds its keys to the map. Call it for each batch in
 * order, beginning with the batch that contains dirty_from. Returns -ENOSPC if the map is full;
 * mapped_end is then after the last mapped record. Returns -EBADMSG, -E2BIG or -ENOMEM if the
 * records can't be read. */
int cleaner_filter_map_keys(
    struct cleaner_filter *filter, const struct batch_view *batch) MUST_CHECK;
/* Runs the second pass on one batch: appends the batch to `out` without its obsolete records.
 * Appends nothing if the whole batch is dropped. Call it for each batch in order. Returns -EBADMSG,
 * -E2BIG or -ENOMEM if the records can't be read. */
int cleaner_filter_copy(
    struct cleaner_filter *filter, const struct batch_view *batch, struct out *out) MUST_CHECK;

#endif
