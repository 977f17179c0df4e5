/*
 * aging.h - the age of segments and of other stored times, for retention and expiry. Only for files
 * in storage/; others call storage_age_ms. platform/clock_steps.h has the rules for wrong clocks.
 */
#ifndef STORAGE_CLEANUP_AGING_H
#define STORAGE_CLEANUP_AGING_H

#include "storage/platform/clock_steps.h"
#include "storage/segment/segment.h"
#include "storage/storage.h"

/* Read the clock, and log a warning if it was set. The result is valid until the next call. */
const struct clock_steps *aging_update(struct storage *storage);

struct segment_age {
    int64_t ms;
    bool unknown; /* the clock was wrong, so `ms` is only a lower bound */
};

/* Return the age of a segment's newest record. As in Kafka, it follows from the largest timestamp.
 * Without one, or while it is in the future, the time of the last append counts; otherwise a
 * producer with a wrong clock could keep a segment for ever. If our own clock was wrong at the last
 * append, the newest record may not have the largest timestamp, and the age is unknown. */
struct segment_age aging_segment_age(
    const struct clock_steps *steps, const struct segment_metadata *meta);

/* Return the value of meta->append_ms after this batch. `replay`: the batch was appended before the
 * start, at a time that is not known. */
int64_t aging_append_ms(
    const struct segment_metadata *meta, int64_t timestamp, int64_t now_ms, bool replay);

#endif
