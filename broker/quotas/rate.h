/*
 * rate.h - measures rates over a window of time, as Apache Kafka does, so that clients are
 * throttled for the same times.
 *
 * The window has `samples` samples. Each sample collects values for sample_ms. The first value
 * after that time starts the next sample. The rate is the sum of all samples divided by the time
 * since the oldest sample began. If that time is shorter than (samples - 1) sample periods, whole
 * periods are added to it. So a rate is averaged over (samples - 1) to `samples` periods of
 * sample_ms.
 *
 * Nothing here reads a clock or allocates memory.
 */
#ifndef BROKER_QUOTAS_RATE_H
#define BROKER_QUOTAS_RATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A window that is configured with more samples gets this many, and each sample is longer. */
enum { RATE_SAMPLES_MAX = 100 };

struct rate_window {
    int32_t samples;
    int64_t sample_ms;
};
/* Return the window of the settings quota.window.num and quota.window.size.seconds. */
struct rate_window rate_window_of(int32_t samples, int32_t sample_seconds);

struct rate {
    int32_t count;   /* samples in use */
    int32_t current; /* index of the newest sample */
    struct rate_sample {
        int64_t start_ms, last_ms; /* time of the first and of the last value */
        double sum;
    } samples[]; /* window->samples + 1 */
};
/* Return the size of a rate in bytes. A zeroed rate has no values. */
size_t rate_size(const struct rate_window *window);
/* Add a value to the rate. A negative value undoes an earlier addition. */
void rate_add(struct rate *rate, const struct rate_window *window, double value, int64_t now_ms);
/* Return the rate per second. */
double rate_per_second(struct rate *rate, const struct rate_window *window, int64_t now_ms);
/* Return how many milliseconds it takes until the rate falls to the limit if no more values are
 * added. Returns 0 if the rate is within the limit. */
int64_t rate_excess_ms(
    struct rate *rate, const struct rate_window *window, double limit, int64_t now_ms);

/* A token bucket, for controller_mutation_rate. It gains `limit` tokens per second. Its capacity is
 * the number of tokens that it gains in a whole window. */
struct bucket {
    double tokens;
    int64_t filled_ms;
    bool used; /* false: the bucket is full */
};
/* Add the tokens for the elapsed time. */
void bucket_fill(
    struct bucket *bucket, const struct rate_window *window, double limit, int64_t now_ms);
/* Return the milliseconds until the number of tokens is no longer negative. */
int64_t bucket_debt_ms(const struct bucket *bucket, double limit);

#endif
