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

#endif
