/*
 * clock_steps.h - finds the age of a stored wall-clock time, although clocks can be wrong.
 *
 * Segments, committed offsets and producers expire by the time of their last use. The current time
 * minus that time is not their age if the clock was set in between. An age that is too large loses
 * data, so in doubt the smaller age is used:
 *
 *  - The clock was set forward while the broker ran. It was behind before, or is ahead now. In both
 *    cases the step is not elapsed time, so earlier times move forward with it. A step back
 *    undoes the steps forward before it.
 *  - The time is in the future, or before 2020 although the clock is set. It comes from a wrong
 *    clock, or the clock is wrong now. It counts from the start of the broker or the last step,
 *    whichever is later: all that is known is that it existed then.
 *
 * A step forward while no broker runs looks like time that has passed, and counts as such.
 */
#ifndef STORAGE_PLATFORM_CLOCK_STEPS_H
#define STORAGE_PLATFORM_CLOCK_STEPS_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/platform/clock.h"

enum {
    CLOCK_STEP_MIN_MS = 60 * 1000,     /* smaller steps are noticed when they add up to this */
    CLOCK_FUTURE_MAX_MS = 3600 * 1000, /* a time that is further ahead is in the future */
    CLOCK_STEPS_MAX = 8,               /* beyond this, the oldest steps are merged */
};

/* A plain value: a copy can be used in another thread. */
struct clock_steps {
    int64_t now_ms;     /* the wall-clock time of the last update */
    int64_t boot_ms;    /* clock_boot_ms after the last step */
    int64_t since_ms;   /* wall-clock time at the start, or after the last step */
    int64_t highest_ms; /* the latest time that the clock has shown since the start */
    /* The steps forward, oldest first. Times up to from_ms move by by_ms, but not beyond to_ms. */
    struct clock_step {
        int64_t from_ms, to_ms, by_ms;
    } forward[CLOCK_STEPS_MAX];
    int count;
};

void clock_steps_init(struct clock_steps *steps, struct clock *clock);
/* Read the clock. Returns by how many ms it was set forward (> 0) or back (< 0) since the last
 * step, or 0. Call it whenever a time may have been stored. */
int64_t clock_steps_update(struct clock_steps *steps, struct clock *clock);

/* Return whether the time comes from a wrong clock, or the clock is wrong now. */
bool clock_steps_is_unknown(const struct clock_steps *steps, int64_t time_ms);
/* Return how many ms have certainly passed since the clock showed this time: 0 or more. */
int64_t clock_steps_age_ms(const struct clock_steps *steps, int64_t time_ms);

#endif
