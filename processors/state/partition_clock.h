/*
 * partition_clock.h - the time of one input partition: the greatest timestamp that it has reached.
 *
 * One wrong timestamp in the far future must not move this time, because all later records of the
 * partition would then be late. So a timestamp that is more than jump_max after the time is
 * "unconfirmed" until the next record comes:
 *
 *   next record      result
 *   also beyond      the time moves: first to the lower of the two timestamps, then also to the
 *                    higher one, unless this is still more than jump_max away
 *   within jump_max  the unconfirmed timestamp never counts
 *
 * The first timestamp of a partition is unconfirmed, too. The rule uses nothing but the records, so
 * the partition has the same times whenever it is read.
 */
#ifndef PROCESSORS_STATE_PARTITION_CLOCK_H
#define PROCESSORS_STATE_PARTITION_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#define TASK_NO_TIME  INT64_MIN
#define TASK_TIME_MAX (INT64_C(1) << 60) /* the latest valid time */

struct partition_clock {
    int64_t time;        /* TASK_NO_TIME: not known yet */
    int64_t unconfirmed; /* timestamp of the last record, if it is unconfirmed; or TASK_NO_TIME */
};

/* Return whether `ts` is a valid time. */
static inline bool partition_time_valid(int64_t ts)
{
    return (uint64_t)ts <= TASK_TIME_MAX;
}

/* Add the timestamp of the next record. An invalid one changes nothing. Returns true if this record
 * causes an earlier, unconfirmed timestamp to be discarded. */
static inline bool partition_clock_add(struct partition_clock *clock, int64_t ts, int64_t jump_max)
{
    int64_t before = clock->unconfirmed;
    if (!partition_time_valid(ts))
        return false;
    if (clock->time != TASK_NO_TIME && ts <= clock->time + jump_max) {
        clock->time = ts > clock->time ? ts : clock->time;
        clock->unconfirmed = TASK_NO_TIME;
        return before != TASK_NO_TIME;
    }
    clock->unconfirmed = ts;
    if (before == TASK_NO_TIME)
        return false;
    int64_t low = before < ts ? before : ts, high = before < ts ? ts : before;
    bool near = high <= low + jump_max;
    clock->time = near ? high : low;
    if (near || ts == low)
        clock->unconfirmed = TASK_NO_TIME;
    return !near && ts == low;
}

/* Return the greatest time of a clock. An unconfirmed timestamp counts unless it is after
 * `limit`. */
static inline int64_t partition_clock_newest(struct partition_clock clock, int64_t limit)
{
    bool counts = clock.unconfirmed > clock.time && clock.unconfirmed <= limit;
    return counts ? clock.unconfirmed : clock.time;
}

#endif
