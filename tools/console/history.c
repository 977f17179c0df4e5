/* history.c - see history.h. The samples are a ring: after values[HISTORY_SAMPLES - 1] comes
 * values[0]. */
#include "tools/console/history.h"

#include <stdlib.h>

#include "protocol/base/mem.h"

/* A rate is current while the newest sample is not older than this. */
enum { RATE_VALID_MS = 3 * HISTORY_STEP_MS };

void history_open(struct history *history)
{
    *history = (struct history){ 0 };
    (void)pthread_mutex_init(&history->mutex, NULL);
}

static void series_free(struct history_series *series)
{
    mem_free(series->name);
    mem_free(series);
}

void history_done(struct history *history)
{
    for (size_t i = 0; i < history->count; i++)
        series_free(history->series[i]);
    mem_free(history->series);
    (void)pthread_mutex_destroy(&history->mutex);
}

static size_t sample_before(size_t i)
{
    return (i + HISTORY_SAMPLES - 1) % HISTORY_SAMPLES;
}

/* ---- adding --------------------------------------------------------------------------------- */

static bool is_due(const struct history *history, int64_t now_ms)
{
    int64_t last = history->times[history->newest];
    int64_t before = history->times[sample_before(history->newest)];
    /* The newest sample counts as a first one if the sample before it is too old for a rate. */
    bool first = now_ms - before > HISTORY_MS || last - before > RATE_VALID_MS;

    return now_ms < last || now_ms - last >= (first ? HISTORY_FIRST_STEP_MS : HISTORY_STEP_MS);
}

bool history_is_due(struct history *history, int64_t now_ms)
{
    (void)pthread_mutex_lock(&history->mutex);
    bool due = is_due(history, now_ms);
    (void)pthread_mutex_unlock(&history->mutex);
    return due;
}

static struct history_series *series_create(const char *name)
{
    struct history_series *series = mem_alloc(sizeof(*series));

    series->name = mem_strdup(name);
    for (size_t i = 0; i < HISTORY_SAMPLES; i++)
        series->values[i] = -1;
    return series;
}

void history_add(
    struct history *history, int64_t now_ms, const struct history_entry *entries, size_t count)
{
    size_t kept = count < HISTORY_SERIES_MAX ? count : HISTORY_SERIES_MAX, old = 0;

    (void)pthread_mutex_lock(&history->mutex);
    if (!is_due(history, now_ms)) {
        (void)pthread_mutex_unlock(&history->mutex);
        return;
    }
    struct history_series **series = mem_zalloc(kept + 1, sizeof(struct history_series *));
    history->newest = (history->newest + 1) % HISTORY_SAMPLES;
    history->times[history->newest] = now_ms;
    for (size_t i = 0; i < kept; i++) {
        int order = -1;
        while (old < history->count &&
               (order = strcmp(history->series[old]->name, entries[i].name)) < 0)
            series_free(history->series[old++]);
        series[i] = old < history->count && order == 0 ? history->series[old++]
                                                       : series_create(entries[i].name);
        series[i]->values[history->newest] = entries[i].value;
    }
    while (old < history->count)
        series_free(history->series[old++]);
    mem_free(history->series);
    history->series = series;
    history->count = kept;
    (void)pthread_mutex_unlock(&history->mutex);
}

/* ---- reading -------------------------------------------------------------------------------- */

static int by_name(const void *name, const void *series)
{
    return strcmp(name, (*(struct history_series *const *)series)->name);
}

static const struct history_series *find(const struct history *history, const char *name)
{
    struct history_series **found = history->count ? bsearch(name, history->series, history->count,
                                                         sizeof(struct history_series *), by_name)
                                                   : NULL;

    return found ? *found : NULL;
}

/* Return the rate per second from sample `from` to sample `to`, or -1. */
static double rate_between(
    const struct history *history, const struct history_series *series, size_t from, size_t to)
{
    int64_t first = series->values[from], last = series->values[to];
    int64_t ms = history->times[to] - history->times[from];

    if (history->times[from] == 0 || ms <= 0 || first < 0 || last < first)
        return -1;
    return (double)(last - first) * 1000 / (double)ms;
}

double history_rate(struct history *history, const char *name, int64_t now_ms)
{
    double rate = -1;

    (void)pthread_mutex_lock(&history->mutex);
    const struct history_series *series = find(history, name);
    if (series && now_ms - history->times[history->newest] <= RATE_VALID_MS)
        rate = rate_between(history, series, sample_before(history->newest), history->newest);
    (void)pthread_mutex_unlock(&history->mutex);
    return rate;
}

static json_t *list_samples(
    struct history *history, const char *name, int64_t now_ms, bool as_rates)
{
    json_t *list = json_array();

    (void)pthread_mutex_lock(&history->mutex);
    const struct history_series *series = find(history, name);
    for (size_t step = 1; series && step <= HISTORY_SAMPLES; step++) {
        size_t i = (history->newest + step) % HISTORY_SAMPLES;
        bool oldest = step == 1; /* the sample before it is the newest one */
        if (history->times[i] == 0 || now_ms - history->times[i] > HISTORY_MS)
            continue;
        double number = (double)series->values[i];
        if (as_rates)
            number = oldest ? -1 : rate_between(history, series, sample_before(i), i);
        if (number >= 0)
            (void)json_array_append_new(
                list, json_pack("[I, o]", (json_int_t)history->times[i],
                          as_rates ? json_real(number) : json_integer(series->values[i])));
    }
    (void)pthread_mutex_unlock(&history->mutex);
    return list;
}

json_t *history_values(struct history *history, const char *name, int64_t now_ms)
{
    return list_samples(history, name, now_ms, false);
}

json_t *history_rates(struct history *history, const char *name, int64_t now_ms)
{
    return list_samples(history, name, now_ms, true);
}
