/* See clock.h. */
#include "storage/platform/clock.h"

#include <time.h>

static struct timespec read_clock(clockid_t id)
{
    struct timespec now;
    (void)clock_gettime(id, &now); /* can't fail with these clock ids */
    return now;
}

static int64_t read_ms(clockid_t id)
{
    struct timespec now = read_clock(id);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / CLOCK_NS_PER_MS;
}

static int64_t real_monotonic_ns(struct clock *clock)
{
    struct timespec now = read_clock(CLOCK_MONOTONIC);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

static int64_t real_wall_ms(struct clock *clock)
{
    return read_ms(CLOCK_REALTIME);
}

/* Use CLOCK_BOOTTIME, because CLOCK_MONOTONIC stops while the machine is suspended. */
static int64_t real_boot_ms(struct clock *clock)
{
    return read_ms(CLOCK_REALTIME) - read_ms(CLOCK_BOOTTIME);
}

struct clock clock_real(void)
{
    return (struct clock){ real_monotonic_ns, real_wall_ms, real_boot_ms };
}
