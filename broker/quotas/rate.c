/* See rate.h. */
#include "broker/quotas/rate.h"

#include <math.h>

#include "protocol/base/check.h"

static const double ms_per_second = 1000;

/* Round milliseconds to an integer, saturating at INT32_MAX. */
static int64_t whole_ms(double ms)
{
    static const double max = (double)INT32_MAX;
    return (int64_t)round(ms < max ? ms : max);
}

struct rate_window rate_window_of(int32_t samples, int32_t sample_seconds)
{
    int64_t sample_ms = (int64_t)sample_seconds * 1000;
    if (samples <= RATE_SAMPLES_MAX)
        return (struct rate_window){ samples, sample_ms };
    return (struct rate_window){ RATE_SAMPLES_MAX, samples * sample_ms / RATE_SAMPLES_MAX };
}

size_t rate_size(const struct rate_window *window)
{
    return sizeof(struct rate) + ((size_t)window->samples + 1) * sizeof(struct rate_sample);
}

void rate_add(struct rate *rate, const struct rate_window *window, double value, int64_t now_ms)
{
    struct rate_sample *sample = &rate->samples[rate->current];
    if (rate->count == 0) {
        rate->count = 1;
        *sample = (struct rate_sample){ .start_ms = now_ms };
    } else if (now_ms - sample->start_ms >= window->sample_ms) {
        rate->current = (rate->current + 1) % (window->samples + 1);
        sample = &rate->samples[rate->current];
        *sample = (struct rate_sample){ .start_ms = now_ms };
        if (rate->current == rate->count)
            rate->count++;
    }
    sample->sum += value;
    sample->last_ms = now_ms;
}

/* Clear the samples that have left the window, and set *ret_sum to the sum of the remaining ones.
 * Returns the length of the window in milliseconds. */
static int64_t rate_measure(
    struct rate *rate, const struct rate_window *window, int64_t now_ms, double *ret_sum)
{
    int64_t oldest_ms = now_ms;
    *ret_sum = 0;
    for (int32_t i = 0; i < rate->count; i++) {
        struct rate_sample *sample = &rate->samples[i];
        if (now_ms - sample->last_ms >= window->samples * window->sample_ms)
            *sample = (struct rate_sample){ .start_ms = now_ms, .last_ms = now_ms };
        if (sample->start_ms < oldest_ms)
            oldest_ms = sample->start_ms;
        *ret_sum += sample->sum;
    }
    int64_t length = now_ms - oldest_ms;
    int64_t missing = window->samples - 1 - length / window->sample_ms;
    if (missing > 0)
        length += missing * window->sample_ms;
    return length > 0 ? length : 1;
}

double rate_per_second(struct rate *rate, const struct rate_window *window, int64_t now_ms)
{
    double sum;
    int64_t length = rate_measure(rate, window, now_ms, &sum);
    return sum / ((double)length / ms_per_second);
}

int64_t rate_excess_ms(
    struct rate *rate, const struct rate_window *window, double limit, int64_t now_ms)
{
    double sum;
    CHECK(limit > 0);
    int64_t length = rate_measure(rate, window, now_ms, &sum);
    double per_second = sum / ((double)length / ms_per_second);
    return per_second > limit ? whole_ms((per_second - limit) / limit * (double)length) : 0;
}

void bucket_fill(
    struct bucket *bucket, const struct rate_window *window, double limit, int64_t now_ms)
{
    double seconds = (double)(now_ms - bucket->filled_ms) / ms_per_second;
    double most = limit * (double)(window->samples * window->sample_ms) / ms_per_second;
    bucket->tokens += limit * seconds;
    if (bucket->tokens > most || !bucket->used)
        bucket->tokens = most;
    bucket->filled_ms = now_ms;
    bucket->used = true;
}

int64_t bucket_debt_ms(const struct bucket *bucket, double limit)
{
    return bucket->tokens < 0 ? whole_ms(-bucket->tokens / limit * ms_per_second) : 0;
}
