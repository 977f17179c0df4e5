/* See state_usage.h. */
#include "processors/loop/state_usage.h"

/* A worker process can report any size. This bound keeps sums and percentages from overflowing. */
#define BYTES_MAX (INT64_C(1) << 51)

static int64_t bounded(uint64_t bytes)
{
    return bytes < (uint64_t)BYTES_MAX ? (int64_t)bytes : BYTES_MAX;
}

struct state_usage state_usage_of(
    const struct task_settings *settings, const struct task_state_size *size)
{
    int64_t memory = bounded(size->memory), disk = bounded(size->disk);
    const struct state_usage moving = { memory, disk, "state.disk.max", settings->state_disk_max,
        disk, false };
    const struct state_usage staying = { memory, disk, "state.bytes.max", settings->state_bytes_max,
        bounded(size->memory_only), true };
    bool all_stays = !disk && memory && staying.used == memory;
    return all_stays || state_usage_percent(&staying) > state_usage_percent(&moving) ? staying
                                                                                     : moving;
}

static double share_of(const struct state_usage *usage)
{
    return usage->limit ? (double)usage->used / (double)usage->max : -1;
}

void state_usage_add(struct state_usage *sum, const struct state_usage *more)
{
    int64_t memory = sum->memory + more->memory, disk = sum->disk + more->disk;
    if (share_of(more) > share_of(sum))
        *sum = *more;
    sum->memory = memory;
    sum->disk = disk;
}

int64_t state_usage_percent(const struct state_usage *usage)
{
    return usage->limit ? 100 * usage->used / usage->max : 0;
}
