/*
 * slide_series.h - the records of one key in the store for sliding windows, and their combinations.
 *
 * Records of the same time are combined into one point. The result at the time u consists of the
 * points whose time is in (u - size, u]. A record that was too late for its own result can still
 * count in later ones: it belongs to a point that counts only from a given time on.
 *
 * Counts: each point has the total of all points up to it, so a result is the difference of two
 * totals. Minima, maxima and accumulators have no difference. For them, the points are the leaves
 * of a binary tree, in which each node has the points whose times begin with the same bits. The
 * series keeps the combined values of the nodes. So a result takes O(log n) steps, and accumulators
 * are always merged in the same groups, also after a restart.
 */
#ifndef PROCESSORS_STATE_WINDOWS_SLIDE_SERIES_H
#define PROCESSORS_STATE_WINDOWS_SLIDE_SERIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/include/millrace/processor.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

struct slide_acc {
    size_t len; /* 8 bytes, so that `data` is aligned */
    uint8_t data[];
};

union slide_value {
    int64_t number;
    struct slide_acc *acc; /* if the kind of the store is MR_STORE_WINDOW */
};

__extension__ typedef __int128 slide_total;

/* Values that are computed from the points when they are needed. */
union slide_cache {
    slide_total total; /* for counts: the sum of all points up to this one */
    /* For other kinds: the node of the tree whose right half begins with this point. */
    struct slide_node {
        uint32_t left, right; /* number of points in its halves; 0: the value is not known */
        union slide_value value;
    } node;
};

struct slide_point {
    int64_t time;
    /* The point counts in the results at time `from` and later. If `from` equals `time`, the point
     * also has a result of its own. */
    int64_t from;
    union slide_value value;
    bool dirty;    /* changed in this write batch */
    bool reported; /* its result has not changed since its last early result */
    union slide_cache cache;
};

/* Return whether a point has a result of its own. */
static inline bool slide_has_result(const struct slide_point *point)
{
    return point->from == point->time;
}

/* A point that counts only in results from the time `from` on. */
struct slide_delay {
    int64_t time, from;
};

struct slide_series {
    const mr_store_decl *decl;
    struct slide_point *points; /* ordered by time and `from` */
    size_t count, capacity;
    size_t cached;    /* no cached value depends on a point at this index or later */
    size_t low, high; /* index range of the last result read; a search hint for the next read */
    size_t acc_bytes; /* memory for accumulators */
    /* All points with from > time, in the same order as `points`. An element is kept while there
     * are open results before its `from`. It can be outdated, so that its point no longer
     * exists. */
    struct slide_delay *delays;
    size_t delay_count, delay_capacity;
    struct out merged;        /* memory for merging accumulators */
    struct slide_acc *result; /* the last result, if it had to be merged from several nodes */
};

void slide_series_done(struct slide_series *series);
size_t slide_series_bytes(const struct slide_series *series);

/* Return the index of the first point that is not before (time, from). */
size_t slide_find(const struct slide_series *series, int64_t time, int64_t from);
/* Return whether there is a point (time, from) at this index. */
static inline bool slide_is_at(
    const struct slide_series *series, size_t index, int64_t time, int64_t from)
{
    return index < series->count && series->points[index].time == time &&
           series->points[index].from == from;
}
/* Create the value of a new point from its first record. */
union slide_value slide_value_new(struct slide_series *series, int64_t number, struct bytes acc);
/* Combine the value of a point with that of a further record. Returns 0, -ERANGE or -ECANCELED. */
int slide_value_add(struct slide_series *series, union slide_value value, int64_t number,
    struct bytes acc, union slide_value *ret) MUST_CHECK;
void slide_value_free(struct slide_series *series, union slide_value value);

/* Insert a point. The series owns its value. */
void slide_insert(struct slide_series *series, size_t index, const struct slide_point *point);
/* Remove a point and free its value. */
void slide_remove(struct slide_series *series, size_t index);
/* Replace the value of a point. Returns the old value, which the caller then owns. */
union slide_value slide_replace(struct slide_series *series, size_t index, union slide_value value);
/* Remove the points that are no longer needed, given that all results before `time` are closed. */
void slide_trim(struct slide_series *series, int64_t size_ms, int64_t time);

/* Combine the points that count in the result at `time`. There must be at least one. The result is
 * valid until the series changes or is read again. Returns 0, or -ECANCELED if `merge` has failed.
 */
int slide_read(
    struct slide_series *series, int64_t size_ms, int64_t time, union slide_value *ret) MUST_CHECK;

#endif
