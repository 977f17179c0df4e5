/*
 * latency.h - a log-linear histogram of times in nanoseconds.
 *
 * Each power of two is divided into 128 buckets, so a percentile is less than 0.8 % too high, and
 * never too low. The maximum is exact. A zeroed struct is valid and empty.
 */
#ifndef BENCH_LATENCY_H
#define BENCH_LATENCY_H

#include <stdint.h>

enum {
    LATENCY_STEP_BITS = 7,
    LATENCY_BUCKETS = (64 - LATENCY_STEP_BITS) << LATENCY_STEP_BITS, /* for all of int64_t */
};

struct latency {
    uint64_t counts[LATENCY_BUCKETS];
    uint64_t count;
    int64_t max_ns;
};

struct latency_summary {
    uint64_t count;
    int64_t p50_ns, p99_ns, p999_ns, max_ns;
};

/* Add a time `count` times. A negative time counts as 0. */
void latency_add(struct latency *latency, int64_t ns, uint64_t count);
/* Return the percentile `per_mille` / 10: at least this share of the added times is not above the
 * result. Returns 0 if the histogram is empty. */
int64_t latency_percentile(const struct latency *latency, unsigned per_mille);
struct latency_summary latency_summarize(const struct latency *latency);

#endif
