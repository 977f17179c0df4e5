/* See state_limit.h. */
#include "broker/persistence/state_limit.h"

#include "broker/request/internal_rows.h"
#include "storage/platform/platform.h"
#include "storage/storage.h"

struct state_limit state_limit_of(
    struct platform *platform, int64_t memory_limit, const char *what, const char *retention)
{
    return (struct state_limit){ .platform = platform,
        .what = what,
        .retention = retention,
        .max = (size_t)(memory_limit / STATE_LIMIT_DENOMINATOR * STATE_LIMIT_NUMERATOR) };
}

bool state_limit_has_room(struct state_limit *limit, size_t bytes)
{
    if (bytes < limit->max / 2)
        limit->warned = limit->refused = false;
    if (bytes >= limit->max && !limit->refused) {
        limit->refused = limit->warned = true;
        platform_log(limit->platform, LOG_ERROR,
            "%s take all of their %zu MiB, a share of memory.limit: new ones are refused; raise "
            "memory.limit or lower %s",
            limit->what, limit->max >> 20, limit->retention);
    }
    if (bytes >= limit->max / 4 * 3 && !limit->warned) {
        limit->warned = true;
        platform_log(limit->platform, LOG_WARNING,
            "%s take %zu of their %zu MiB, a share of memory.limit: when it is used up, new ones "
            "are refused; raise memory.limit or lower %s",
            limit->what, bytes >> 20, limit->max >> 20, limit->retention);
    }
    return bytes < limit->max;
}

size_t state_bytes(const struct storage *storage, uint16_t kind)
{
    struct store_size size = store_size(storage, kind);
    return size.bytes + size.entries * INTERNAL_ROW_MEMORY;
}
