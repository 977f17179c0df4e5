/*
 * rolling.h - decides where a log's segments end. Only for files in storage/.
 *
 * Retention deletes whole segments. So retention.bytes and retention.ms also limit a segment,
 * besides segment.bytes and segment.ms. Otherwise a short retention would have no effect until the
 * segment is full. The decisions depend only on the log and its records, so a replay repeats them.
 */
#ifndef STORAGE_LOG_ROLLING_H
#define STORAGE_LOG_ROLLING_H

#include "storage/segment/segment.h"
#include "storage/storage.h"

enum {
    ROLLING_PARTS = 4, /* a segment holds at most 1/4 of retention.bytes and retention.ms */
    ROLLING_BYTES_MIN = 1 << 20, /* retention.bytes never limits a segment to less than this */
    ROLLING_MS_MIN = 60 * 1000,  /* retention.ms never limits a segment to less than this */
    /* With this many segments, a log no longer rolls because of retention.ms. Otherwise an import
     * of years of records could create a file for each batch. */
    ROLLING_SEGMENTS_MAX = 64,
};

/* Return whether the batch must begin a new segment after `segment`, the active one. */
bool rolling_is_due(
    const struct log *log, const struct segment *segment, const struct batch_view *batch);
/* Return whether compaction may merge the segments from `first` to `last` into one. `size` is their
 * total size in bytes. */
bool rolling_may_merge(const struct log *log, const struct segment_metadata *first,
    const struct segment_metadata *last, uint64_t size);

#endif
