/*
 * time_model.h - the right results of the windows and joins of sim_time, computed naively from all
 * committed events. It knows nothing of partitions, watermarks or the order of arrival.
 *
 * Each event has a random id. A result is one number: the sum of the ids in a window, or of a pair.
 */
#ifndef TESTS_SIM_PROCESSORS_TIME_MODEL_H
#define TESTS_SIM_PROCESSORS_TIME_MODEL_H

#include <stdlib.h>

#include "protocol/base/mem.h"

enum { HOP_MS = 15000, STEP_MS = 5000, GAP_MS = 3000, WITHIN_MS = 5000, KEYS = 5 };
enum { LATE_KEY = 'z' }; /* of the events that are too late for all windows */

struct timed_event {
    int64_t ts, id;
    char key; /* one of the first KEYS letters, or LATE_KEY */
};

struct events {
    struct timed_event *all;
    size_t count, capacity;
};

struct numbers {
    int64_t *all;
    size_t count, capacity;
};

static inline void events_add(struct events *events, struct timed_event event)
{
    mem_grow(events->all, &events->capacity, events->count + 1);
    events->all[events->count++] = event;
}

static inline void numbers_add(struct numbers *numbers, int64_t number)
{
    mem_grow(numbers->all, &numbers->capacity, numbers->count + 1);
    numbers->all[numbers->count++] = number;
}

/* The models. `streams` are the two streams, each sorted by time and not empty. */
typedef void time_model(const struct events *streams, struct numbers *ret);

static inline void model_hops(const struct events *streams, struct numbers *ret)
{
    int64_t first = streams->all[0].ts / STEP_MS * STEP_MS - HOP_MS;
    for (int64_t start = first; start <= streams->all[streams->count - 1].ts; start += STEP_MS) {
        int64_t sums[KEYS] = { 0 };
        for (size_t i = 0; i < streams->count; i++) {
            const struct timed_event *event = &streams->all[i];
            if (event->key != LATE_KEY && event->ts >= start && event->ts < start + HOP_MS)
                sums[event->key - 'a'] += event->id;
        }
        for (size_t key = 0; key < KEYS; key++) {
            if (sums[key])
                numbers_add(ret, sums[key]);
        }
    }
}

static inline void model_sessions(const struct events *streams, struct numbers *ret)
{
    for (int key = 'a'; key < 'a' + KEYS; key++) {
        int64_t last = 0;
        for (size_t i = 0; i < streams->count; i++) {
            const struct timed_event *event = &streams->all[i];
            if (event->key != key)
                continue;
            if (!last || event->ts - last > GAP_MS)
                numbers_add(ret, 0);
            ret->all[ret->count - 1] += event->id;
            last = event->ts;
        }
    }
}

static inline void model_pairs(const struct events *streams, bool outer, struct numbers *ret)
{
    for (size_t i = 0; i < streams[0].count; i++) {
        const struct timed_event *left = &streams[0].all[i];
        size_t before = ret->count;
        for (size_t j = 0; j < streams[1].count; j++) {
            const struct timed_event *right = &streams[1].all[j];
            if (left->key == right->key && llabs(left->ts - right->ts) <= WITHIN_MS)
                numbers_add(ret, left->id + right->id);
        }
        if (outer && ret->count == before)
            numbers_add(ret, left->id);
    }
}

static inline void model_join(const struct events *streams, struct numbers *ret)
{
    model_pairs(streams, false, ret);
}

static inline void model_left_join(const struct events *streams, struct numbers *ret)
{
    model_pairs(streams, true, ret);
}

#endif
