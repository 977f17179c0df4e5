/* See aging.h. */
#include "storage/cleanup/aging.h"

#include <inttypes.h>

#include "protocol/base/numbers.h"
#include "storage/storage_internal.h"

const struct clock_steps *aging_update(struct storage *storage)
{
    int64_t by_ms = clock_steps_update(&storage->clock_steps, storage->platform->clock);
    if (by_ms)
        platform_log(storage->platform, LOG_WARNING,
            "the system's clock was set %s by %" PRId64 " s; for retention and expiry, this step "
            "does not count as time that has passed",
            by_ms > 0 ? "forward" : "back", (by_ms > 0 ? by_ms : -by_ms) / 1000);
    return &storage->clock_steps;
}

int64_t storage_age_ms(struct storage *storage, int64_t time_ms)
{
    return clock_steps_age_ms(aging_update(storage), time_ms);
}

struct segment_age aging_segment_age(
    const struct clock_steps *steps, const struct segment_metadata *meta)
{
    int64_t newest_ms = meta->max_timestamp;
    struct segment_age appended = { clock_steps_age_ms(steps, meta->append_ms),
        clock_steps_is_unknown(steps, meta->append_ms) };
    if (appended.unknown || newest_ms < 0 || newest_ms > steps->now_ms + CLOCK_FUTURE_MAX_MS)
        return appended;
    if (!clock_is_set(newest_ms) && clock_is_set(meta->append_ms)) /* the records are really old */
        return (struct segment_age){ .ms = steps->now_ms - newest_ms };
    int64_t age_ms = clock_steps_age_ms(steps, newest_ms);
    /* A timestamp that was in the future may look old after the clock was set forward. */
    if (newest_ms > meta->append_ms)
        age_ms = int64_min(age_ms, appended.ms);
    return (struct segment_age){ .ms = age_ms };
}

int64_t aging_append_ms(
    const struct segment_metadata *meta, int64_t timestamp, int64_t now_ms, bool replay)
{
    if (timestamp < 0 || clock_is_set(timestamp) || !clock_is_set(now_ms))
        return now_ms;
    /* The timestamp is before 2020, so it may come from this machine before its clock was set. With
     * the current time as append time, such records would look decades old at once. */
    return replay || (meta->size > 0 && !clock_is_set(meta->append_ms)) ? timestamp : now_ms;
}
