/* See latency.h. Up to 255 ns a bucket is 1 ns wide; then the width doubles every 128 buckets. */
#include "tools/bench/latency.h"

#include <stddef.h>

enum { STEPS = 1 << LATENCY_STEP_BITS };

static size_t bucket_of(uint64_t ns)
{
    int shift = 63 - __builtin_clzll(ns | STEPS) - LATENCY_STEP_BITS;
    return (size_t)shift * STEPS + (size_t)(ns >> shift);
}

/* Return the highest time in a bucket. */
static int64_t bucket_limit(size_t bucket)
{
    size_t shift = bucket < STEPS ? 0 : bucket / STEPS - 1;
    return (int64_t)(((uint64_t)(bucket - shift * STEPS + 1) << shift) - 1);
}

void latency_add(struct latency *latency, int64_t ns, uint64_t count)
{
    if (ns < 0)
        ns = 0;
    latency->counts[bucket_of((uint64_t)ns)] += count;
    latency->count += count;
    if (count && ns > latency->max_ns)
        latency->max_ns = ns;
}

int64_t latency_percentile(const struct latency *latency, unsigned per_mille)
{
    uint64_t rank = (latency->count * per_mille + 999) / 1000, seen = 0;
    for (size_t bucket = 0; bucket < LATENCY_BUCKETS; bucket++) {
        seen += latency->counts[bucket];
        if (seen >= rank)
            return bucket_limit(bucket) < latency->max_ns ? bucket_limit(bucket) : latency->max_ns;
    }
    return latency->max_ns;
}

struct latency_summary latency_summarize(const struct latency *latency)
{
    return (struct latency_summary){ .count = latency->count,
        .p50_ns = latency_percentile(latency, 500),
        .p99_ns = latency_percentile(latency, 990),
        .p999_ns = latency_percentile(latency, 999),
        .max_ns = latency->max_ns };
}
