/*
 * window_value.h - how the records of a window are combined: counts, minima, maxima, and
 * accumulators of the plugin.
 */
#ifndef PROCESSORS_STATE_WINDOWS_WINDOW_VALUE_H
#define PROCESSORS_STATE_WINDOWS_WINDOW_VALUE_H

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>

#include "processors/include/millrace/processor.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

/* Combine `number` into *to. `kind` is MR_STORE_WINDOW_COUNT, _MIN or _MAX. `first`: *to has no
 * number yet. Returns 0, or -ERANGE if a sum overflows; *to is then unchanged. */
MUST_CHECK static inline int window_number_add(
    uint16_t kind, int64_t *to, int64_t number, bool first)
{
    int64_t sum;
    if (first) {
        *to = number;
        return 0;
    }
    switch (kind) {
    case MR_STORE_WINDOW_MIN: *to = number < *to ? number : *to; return 0;
    case MR_STORE_WINDOW_MAX: *to = number > *to ? number : *to; return 0;
    default:
        if (__builtin_add_overflow(*to, number, &sum))
            return -ERANGE;
        *to = sum;
        return 0;
    }
}
/* Merge the accumulator `other` into `to`, with the store's `merge` function. With `first`, copy it
 * instead. `other` must be aligned to 8 bytes and must not point into `to`. Returns 0, or
 * -ECANCELED if `merge` has failed. */
int window_acc_merge(
    const mr_store_decl *decl, struct out *to, bool first, struct bytes other) MUST_CHECK;

/* The value of a key in one slice, or in a window. */
struct window_value {
    int64_t number;
    struct bytes acc; /* aligned to 8 bytes */
    uint64_t home;
};

/* Combines the values that the slices of a window (windows.h) have for one key. Accumulators are
 * merged within each block of slices first, so that the result is the same whether or not the
 * block's summary was used. */
struct window_sum {
    const mr_store_decl *decl;
    int64_t block_ms, offset_ms; /* block_ms 0: all slices are one block */
    bool found;                  /* a value was added */
    bool failed;                 /* `merge` has failed */
    struct window_value value;
    int64_t block;               /* the number of the last value's block */
    bool has_earlier;            /* there were values in earlier blocks */
    struct out current, earlier; /* accumulators: of the last block, and of all before it */
};

void window_sum_init(
    struct window_sum *sum, const mr_store_decl *decl, int64_t block_ms, int64_t offset_ms);
void window_sum_done(struct window_sum *sum);
static inline void window_sum_begin(struct window_sum *sum)
{
    sum->found = sum->failed = sum->has_earlier = false;
}
/* Add a value of the slice that begins at `start`. Slices must come in order. A count that
 * overflows stays at the limit. */
void window_sum_add(struct window_sum *sum, int64_t start, const struct window_value *value);
/* Complete sum->value, which is valid until the next sum begins. Returns sum->found. */
bool window_sum_end(struct window_sum *sum);

#endif
