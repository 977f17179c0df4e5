/*
 * history.h - time series of the last 10 minutes, such as the end offsets of topics.
 *
 * All numbers of a sample have the same time. The memory has a limit: HISTORY_SAMPLES numbers for
 * each of at most HISTORY_SERIES_MAX names. A series is dropped when a sample lacks its name.
 */
#ifndef CONSOLE_HISTORY_H
#define CONSOLE_HISTORY_H

#include <jansson.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/check.h"

enum {
    HISTORY_STEP_MS = 5000,
    /* time to the second sample; short, so that a rate appears soon */
    HISTORY_FIRST_STEP_MS = 1000,
    HISTORY_SAMPLES = 120,
    HISTORY_MS = HISTORY_STEP_MS * HISTORY_SAMPLES,
    HISTORY_SERIES_MAX = 10000,
};

/* A name and its number in a sample; -1: unknown. */
struct history_entry {
    const char *name; /* borrowed */
    int64_t value;
};

struct history_series {
    char *name;
    int64_t values[HISTORY_SAMPLES]; /* values[i] belongs to times[i] */
};

struct history {
    pthread_mutex_t mutex;
    int64_t times[HISTORY_SAMPLES]; /* ms since 1970; 0: no sample */
    size_t newest;
    struct history_series **series; /* sorted by name */
    size_t count;
};

void history_open(struct history *history);
void history_done(struct history *history);

/* Return whether it is time for another sample. */
bool history_is_due(struct history *history, int64_t now_ms);
/* Add a sample. The entries must be sorted by name (strcmp), without duplicates. Does nothing if it
 * is too early for another sample. */
void history_add(
    struct history *history, int64_t now_ms, const struct history_entry *entries, size_t count);

/* Return the latest growth per second of the series `name`, or -1 if it is unknown. */
double history_rate(struct history *history, const char *name, int64_t now_ms);
/* Return [[time, number],...], the oldest first. */
json_t *history_values(struct history *history, const char *name, int64_t now_ms);
/* Return [[time, rate per second],...]. Samples after which the number became smaller are left
 * out. */
json_t *history_rates(struct history *history, const char *name, int64_t now_ms);

#endif
