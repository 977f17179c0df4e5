/*
 * compaction.h - the log cleaner: in topics with cleanup.policy=compact, it keeps the newest record
 * of each key and removes the older records. Only for files in storage/.
 *
 * As in Kafka, the cleaner searches every log.cleaner.backoff.ms for the log with the highest dirty
 * ratio, which is the size of the dirty part divided by the size of the cleaned and the dirty part:
 *
 *     start ........ first_dirty ........ cleanable end ........ active segment
 *     | cleaned      | dirty              | can't be cleaned yet |
 *
 * The cleanable part ends before the first segment that meets one of these conditions:
 *
 *  - It is the active segment.
 *  - It ends above the last stable offset.
 *  - It has dirty records younger than min.compaction.lag.ms.
 *  - It has no footer yet, or the newest checkpoint does not list it as sealed (only in Millrace).
 *
 * A log is cleaned when its dirty ratio is above min.cleanable.dirty.ratio, or when it has dirty
 * records older than max.compaction.lag.ms. The cleaning of one log is called a round. One round
 * runs at a time, in slices in the worker pool (cleanup/cleaner.h), at most at
 * log.cleaner.io.max.bytes.per.second.
 *
 * A put of kind STORE_SEGMENTS replaces a group of segments by one new segment, or by none. The key
 * is the id of the log. The value:
 *
 *     format u8 = 1 | first offset u64 | end offset u64 | new first_dirty u64 (-1: unchanged)
 *     | new segment u8 (1: there is one, 0: none)
 *     | only after 1: the new segment's metadata (eight u64, flags u32), generation u32
 *
 * The key-value store does not keep this put, because checkpoints contain the segments and
 * first_dirty. The old files are removed when the put is durable (removal.h). So after a crash the
 * log has either the old segments or the new one, and recovery removes the files that belong to no
 * segment. Only segments that a checkpoint lists as sealed are replaced. So a replay finds exactly
 * these segments, even if segment.bytes has changed.
 *
 * If a log is damaged or can't be read, the cleaner logs an error and does not clean this log again
 * before the next start. Temporary errors, such as a full disk, only postpone the cleaning.
 */
#ifndef STORAGE_CLEANUP_COMPACTION_H
#define STORAGE_CLEANUP_COMPACTION_H

#include <stdbool.h>

#include "protocol/base/cursor.h"
#include "storage/platform/timers.h"
#include "storage/storage.h"

struct compaction_round;

struct compaction {
    /* fires to search for the next log to clean, or to resume a paused compaction */
    struct timer timer;
    struct compaction_round *round;
    struct write_batch writes; /* the write batch that replaces segments */
    bool committed;            /* `writes` is committed, but its callback has not run yet */
    bool due;                  /* search for a log to clean in the next compaction_step */
};

void compaction_init(struct storage *storage);
/* Free the state of the cleaner. Requires that none of its worker jobs is running. */
void compaction_done(struct storage *storage);
void compaction_start_timer(struct storage *storage);
/* Continue the running compaction as far as possible. Stop it if its topic was deleted or the
 * storage is closing. */
void compaction_step(struct storage *storage);
bool compaction_idle(const struct storage *storage);

/* Apply a put of kind STORE_SEGMENTS, which replaces segments of a log. -EUCLEAN: the put is
 * malformed or does not match the log. */
int compaction_apply(
    struct storage *storage, struct bytes key, struct bytes value, uint64_t lsn) MUST_CHECK;
/* Save and load the cleaner's part of a checkpoint: first_dirty and the segment generations of each
 * log. This part follows the part of the logs. It is missing if no log was ever cleaned. */
void compaction_save(const struct storage *storage, struct out *out);
int compaction_load(struct storage *storage, struct cursor *cursor) MUST_CHECK;

#endif
