/*
 * clock_steps.h - computes the age of a stored wall-clock time, even if the clock was wrong.
 *
 * Segments, committed offsets and producers expire some time after their last use. A simple
 * subtraction gives a wrong age if the system time has jumped in between. Such a jump is called a
 * step. An age that is too large loses data, so in doubt the smaller age is used:
 *
 * - A forward step while the broker runs does not count as elapsed time, whether the clock was
 *   behind before or is ahead now. So earlier times are moved forward by the size of the step. A
 *   backward step cancels earlier forward steps.
 * - A stored time is implausible if it is in the future, or if it is before 2020 while the clock is
 *   not. All that is known then is that the data existed at the start of the broker or at the last
 *   step. So its age counts from the later of these two moments.
 *
 * A forward step while no broker runs can't be detected, and counts as elapsed time.
 */
#ifndef STORAGE_PLATFORM_CLOCK_STEPS_H
#define STORAGE_PLATFORM_CLOCK_STEPS_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/platform/clock.h"

enum {
    CLOCK_STEP_MIN_MS = 60 * 1000, /* smaller clock jumps count only once their sum reaches this */
    CLOCK_FUTURE_MAX_MS = 3600 * 1000, /* a time counts as future only if it is further ahead */
    CLOCK_STEPS_MAX = 8,               /* if there are more steps, the oldest two are merged */
};

/* Contains no pointers, so another thread can use a copy. */
struct clock_steps {
    int64_t now_ms;     /* the wall-clock time of the last update */
    int64_t boot_ms;    /* clock_boot_ms after the last step */
    int64_t since_ms;   /* wall-clock time at the start, or after the last step */
    int64_t highest_ms; /* the latest time that the clock has shown since the start */
    /*
     * The forward jumps of the clock, oldest first. Each one adds by_ms to the stored times up to
     * from_ms, but moves none of them beyond to_ms.
     */
    struct clock_step {
        int64_t from_ms, to_ms, by_ms;
    } forward[CLOCK_STEPS_MAX];
    int count;
};

void clock_steps_init(struct clock_steps *steps, struct clock *clock);
/* Read the clock and record a jump, if there was one. Returns the size of the jump in ms: positive
 * if forward, negative if back, 0 if none. Call this whenever a time may have been stored. */
int64_t clock_steps_update(struct clock_steps *steps, struct clock *clock);

/* Return whether the age of a stored time is unknown, because the clock was or is wrong. */
bool clock_steps_is_unknown(const struct clock_steps *steps, int64_t time_ms);
/* Return how many ms have certainly passed since the clock showed this time: 0 or more. */
int64_t clock_steps_age_ms(const struct clock_steps *steps, int64_t time_ms);

#endif
