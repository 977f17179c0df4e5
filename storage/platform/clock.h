/*
 * clock.h - the interface to time: the system clocks, or simulated ones in tests.
 *
 * - monotonic_ns never goes back. Use it for deadlines.
 * - wall_ms is Unix time in milliseconds. It jumps when the system time is set. So use it only for
 *   timestamps that are shown or stored, and compute their age with clock_steps.h.
 * - boot_ms is the wall-clock time at which the machine booted. Apart from rounding, it changes
 *   only when the system time is set.
 */
#ifndef STORAGE_PLATFORM_CLOCK_H
#define STORAGE_PLATFORM_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

struct clock {
    int64_t (*monotonic_ns)(struct clock *clock);
    int64_t (*wall_ms)(struct clock *clock);
    int64_t (*boot_ms)(struct clock *clock);
};

/* Returns the clocks of the system. */
struct clock clock_real(void);

static inline int64_t clock_monotonic_ns(struct clock *clock)
{
    return clock->monotonic_ns(clock);
}
static inline int64_t clock_wall_ms(struct clock *clock)
{
    return clock->wall_ms(clock);
}
static inline int64_t clock_boot_ms(struct clock *clock)
{
    return clock->boot_ms(clock);
}

/* Returns whether the time is plausible: in 2020 or later. A machine without a clock battery boots
 * with an earlier year, such as 1970 or 2000. */
static inline bool clock_is_set(int64_t wall_ms)
{
    return wall_ms >= INT64_C(1577836800000);
}

#define CLOCK_NS_PER_MS INT64_C(1000000)
/* Adds `ms` milliseconds (0 or more) to now_ns. Returns INT64_MAX if the sum is too large. */
static inline int64_t clock_after_ms(int64_t now_ns, int64_t ms)
{
    return ms < (INT64_MAX - now_ns) / CLOCK_NS_PER_MS ? now_ns + ms * CLOCK_NS_PER_MS : INT64_MAX;
}

#endif
