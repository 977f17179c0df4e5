/*
 * aging.h - computes the age of segments and of other stored times, for retention and expiry. Only
 * for files in storage/; code in other folders calls storage_age_ms. platform/clock_steps.h
 * explains how a wrong clock is handled.
 */
#ifndef STORAGE_CLEANUP_AGING_H
#define STORAGE_CLEANUP_AGING_H

#include "storage/platform/clock_steps.h"
#include "storage/segment/segment.h"
#include "storage/storage.h"

/*
 * Update and return storage->clock_steps, which is valid until the next call. Logs a warning if the
 * system time has jumped.
 */
const struct clock_steps *aging_update(struct storage *storage);

struct segment_age {
    int64_t ms;
    bool unknown; /* the clock was wrong, so `ms` is only a lower bound */
};

/* Return the age of a segment's newest record. As in Kafka, the age is computed from the largest
 * timestamp. If that timestamp is missing or in the future, the time of the last append is used
 * instead, so that a producer with a wrong clock can't keep a segment for ever. If the broker's
 * clock was wrong at the last append, the age is unknown, because the newest record may not have
 * the largest timestamp. */
struct segment_age aging_segment_age(
    const struct clock_steps *steps, const struct segment_metadata *meta);

/* Return the new value of meta->append_ms for the append of a batch with this timestamp. `replay`:
 * the batch comes from recovery, so the time of its original append is unknown. */
int64_t aging_append_ms(
    const struct segment_metadata *meta, int64_t timestamp, int64_t now_ms, bool replay);

#endif
