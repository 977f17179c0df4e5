/*
 * histogram.h - a histogram of times with fixed buckets, from 0.1 ms to 10 s.
 *
 * A histogram has no lock, so only one thread may use it. A zeroed struct is valid and empty.
 */
#ifndef BASE_HISTOGRAM_H
#define BASE_HISTOGRAM_H

#include <stddef.h>
#include <stdint.h>

enum { HISTOGRAM_LIMITS = 16 };

struct histogram {
    /* counts[i] counts the times in (limit i - 1, limit i]. The last element counts longer ones. */
    uint64_t counts[HISTOGRAM_LIMITS + 1];
    uint64_t sum_ns;
};

/* Return the inclusive upper limit of a bucket, in microseconds. */
static inline int64_t histogram_limit_us(size_t bucket)
{
    static const int32_t limits[HISTOGRAM_LIMITS] = { 100, 250, 500, 1000, 2500, 5000, 10000, 25000,
        50000, 100000, 250000, 500000, 1000000, 2500000, 5000000, 10000000 };
    return limits[bucket];
}

/* Add a time. A negative one counts as 0. */
static inline void histogram_add(struct histogram *histogram, int64_t ns)
{
    size_t bucket = 0;
    if (ns < 0)
        ns = 0;
    /* a binary search, because this runs for every request */
    for (size_t step = HISTOGRAM_LIMITS / 2; step; step /= 2)
        bucket += ns > histogram_limit_us(bucket + step - 1) * 1000 ? step : 0;
    bucket += ns > histogram_limit_us(bucket) * 1000;
    histogram->counts[bucket]++;
    histogram->sum_ns += (uint64_t)ns;
}

#endif
