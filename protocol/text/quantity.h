/*
 * quantity.h - reads durations and sizes, such as "90s", "1.5 hours" and "256MiB".
 *
 * Units of durations: ms, millis, millisecond; s, sec, second; m, min, minute; h, hour; d, day;
 * week; and their plurals. Units of sizes, all powers of 1024: k, KiB; m, MiB; g, GiB; t, TiB.
 * Letter case does not matter. Ambiguous units are refused: MB may be 10^6 or 2^20 bytes, and a
 * capital M a minute or a month.
 */
#ifndef PROTOCOL_TEXT_QUANTITY_H
#define PROTOCOL_TEXT_QUANTITY_H

#include "protocol/base/bytes.h"

enum quantity {
    QUANTITY_COUNT,    /* has no unit */
    QUANTITY_SIZE,     /* in bytes */
    QUANTITY_DURATION, /* in milliseconds */
    QUANTITY_INTERVAL, /* a duration in SQL: M is a minute, and "5.0" needs no unit */
};

/*
 * Parse a decimal number and its unit. Spaces are allowed around both. The number may have a sign,
 * and may have a fraction if a unit follows. `plain` is the factor for a number without a unit; 0
 * makes the unit mandatory. Returns -EINVAL for bad text or if the result is not a 64-bit integer.
 */
int quantity_read(struct bytes text, enum quantity kind, int64_t plain, int64_t *ret) MUST_CHECK;

/* Return the bytes or milliseconds of a unit, or 0 if there is no such unit. */
int64_t quantity_unit(struct bytes name, enum quantity kind);
/* Parse `number`, in any format of strtod, and multiply it by `unit`. Fails like quantity_read. */
int quantity_scale(struct bytes number, int64_t unit, int64_t *ret) MUST_CHECK;

#endif
