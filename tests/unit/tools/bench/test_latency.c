/* The histogram of `millrace bench`. */
#include <stdlib.h>

#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"
#include "tools/bench/latency.h"

static int compare_times(const void *a, const void *b)
{
    int64_t first = *(const int64_t *)a, second = *(const int64_t *)b;
    return (first > second) - (first < second);
}

TEST(latency, is_zero_when_empty)
{
    struct latency latency = { 0 };
    latency_add(&latency, 500, 0);
    struct latency_summary summary = latency_summarize(&latency);
    cr_assert(summary.count == 0 && summary.p50_ns == 0 && summary.max_ns == 0);
}

TEST(latency, weights_times_by_their_counts)
{
    struct latency latency = { 0 };
    latency_add(&latency, 10, 500);
    latency_add(&latency, 20, 490);
    latency_add(&latency, 30, 9);
    latency_add(&latency, 123456789, 1);
    struct latency_summary summary = latency_summarize(&latency);
    cr_assert_eq(summary.count, 1000);
    cr_assert_eq(summary.p50_ns, 10);
    cr_assert_eq(summary.p99_ns, 20);
    cr_assert_eq(summary.p999_ns, 30);
    cr_assert_eq(summary.max_ns, 123456789);
    latency_add(&latency, 123456789, 1); /* now more than a thousandth is slow */
    cr_assert_eq(latency_percentile(&latency, 999), 123456789);
}

TEST(latency, takes_the_extremes)
{
    struct latency latency = { 0 };
    latency_add(&latency, INT64_MIN, 1);
    latency_add(&latency, INT64_MAX, 1);
    cr_assert_eq(latency.counts[0], 1);
    cr_assert_eq(latency.counts[LATENCY_BUCKETS - 1], 1);
    cr_assert_eq(latency_percentile(&latency, 500), 0);
    cr_assert_eq(latency_percentile(&latency, 1000), INT64_MAX);
}

TEST(latency, is_close_to_the_sorted_times)
{
    enum { COUNT = 10000 };
    struct random random = random_seeded(1);
    struct latency latency = { 0 };
    int64_t *times = mem_zalloc(COUNT, sizeof(*times));
    for (size_t i = 0; i < COUNT; i++) {
        uint64_t shift = 1 + random_below(&random, 63);
        times[i] = (int64_t)(random_u64(&random) >> shift);
        latency_add(&latency, times[i], 1);
    }
    qsort(times, COUNT, sizeof(*times), compare_times);
    for (unsigned per_mille = 1; per_mille <= 1000; per_mille++) {
        int64_t exact = times[per_mille * (COUNT / 1000) - 1];
        int64_t found = latency_percentile(&latency, per_mille);
        cr_assert(found >= exact && found - exact <= exact / 128, "at %u thousandths", per_mille);
    }
    mem_free(times);
}
