/* ordered.h - times as parts of the keys of a map on disk: 8 bytes that sort like the numbers. */
#ifndef PROCESSORS_STATE_WINDOWS_SPILL_ORDERED_H
#define PROCESSORS_STATE_WINDOWS_SPILL_ORDERED_H

#include <stdint.h>

#include "protocol/base/bytes.h"

enum { ORDERED_SIZE = 8 };

static inline void ordered_put(struct out *to, int64_t time)
{
    be_put64(out_add(to, ORDERED_SIZE), (uint64_t)time ^ UINT64_C(1) << 63);
}

static inline int64_t ordered_get(const uint8_t *from)
{
    return (int64_t)(be_get64(from) ^ UINT64_C(1) << 63);
}

/* Replace the content of `to` with the start of a key: the tag of an order, and a time. */
static inline void ordered_begin(struct out *to, uint8_t tag, int64_t time)
{
    to->len = 0;
    *out_add(to, 1) = tag;
    ordered_put(to, time);
}

/* Return the content of a buffer, never with data NULL. */
static inline struct bytes ordered_bytes(const struct out *out)
{
    return bytes_or_empty(bytes_of(out->data, out->len));
}

/* Replace the content of `to`. */
static inline void ordered_copy(struct out *to, struct bytes from)
{
    to->len = 0;
    (void)out_add(to, 0);
    out_bytes(to, from.data, from.len);
}

#endif
