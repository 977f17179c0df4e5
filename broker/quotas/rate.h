/*
 * rate.h - measures rates over a window of time, as Apache Kafka does, so that clients are
 * throttled for the same times.
 *
 * The window has `samples` samples. A sample begins with the first value after the end of the one
 * before, and collects values for sample_ms. The rate is the sum of all samples divided by the time
 * since the oldest one began; a window that has just begun counts as complete except for its newest
 * sample. So rates cover (samples - 1) to `samples` times sample_ms.
 *
 * Nothing here reads a clock or allocates memory.
 */
#ifndef BROKER_QUOTAS_RATE_H
#define BROKER_QUOTAS_RATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Above this number of samples, the window gets fewer and longer ones. */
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
/* Count a value. A negative one takes back what was counted before. */
void rate_add(struct rate *rate, const struct rate_window *window, double value, int64_t now_ms);
/* Return the rate per second. */
double rate_per_second(struct rate *rate, const struct rate_window *window, int64_t now_ms);
/* Return how many milliseconds without further values it takes until the rate falls to the limit;
 * 0: the rate is within the limit. */
int64_t rate_excess_ms(
    struct rate *rate, const struct rate_window *window, double limit, int64_t now_ms);

/* A token bucket, for controller_mutation_rate. It gets `limit` tokens per second, and holds at
 * most those of a whole window. */
struct bucket {
    double tokens;
    int64_t filled_ms;
    bool used; /* false: the bucket is full */
};
/* Add the tokens for the elapsed time. */
void bucket_fill(
    struct bucket *bucket, const struct rate_window *window, double limit, int64_t now_ms);
/* Return the milliseconds until the bucket has no debt. */
int64_t bucket_debt_ms(const struct bucket *bucket, double limit);

#endif
