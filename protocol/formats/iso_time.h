/*
 * iso_time.h - points in time as text in ISO 8601, and as milliseconds since 1970 in UTC.
 *
 * A text that iso_time_write writes looks like "2026-01-31T10:00:00.123Z". A year before 0000 or
 * after 9999 has a sign and six or more digits: "+010000-01-01T00:00:00.000Z".
 */
#ifndef PROTOCOL_FORMATS_ISO_TIME_H
#define PROTOCOL_FORMATS_ISO_TIME_H

#include "protocol/base/bytes.h"

enum { ISO_TIME_SIZE_MAX = 40, ISO_MS_PER_DAY = 24 * 60 * 60 * 1000 };

struct iso_time {
    int64_t ms;
    int32_t ns; /* nanoseconds within the millisecond */
};

struct iso_date {
    int64_t year;
    int month, day; /* both are counted from 1 */
};

/* Divide and round down, also below zero. */
static inline int64_t divide_down(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

/* Convert between days since 1970-01-01 and dates. */
struct iso_date iso_date_of(int64_t days);
int64_t iso_days_of(struct iso_date date);

/* Write `ms` as ISO 8601 text, without a NUL, and return the length. Accepts any value. */
size_t iso_time_write(int64_t ms, uint8_t to[ISO_TIME_SIZE_MAX]);
/* The same, with six or nine digits after the point if the time needs them. */
size_t iso_time_write_exact(struct iso_time time, uint8_t to[ISO_TIME_SIZE_MAX]);
/*
 * Parse a time in the format of iso_time_write. Returns 0 or -EINVAL. Also accepts these variants:
 * - The time of day, its seconds or their fraction may be missing.
 * - A space may replace the T, and a comma may replace the point.
 * - The Z may be missing, which means UTC, or be replaced by " UTC" or an offset such as "+02:00".
 */
int iso_time_read(struct bytes text, struct iso_time *ret) MUST_CHECK;

/* Write a time of day, without a NUL, in at most 18 bytes: "10:00:00.123", with three, six or nine
 * digits after the point. `unit` is the number of units in a second: 1000, 1000000 or 1000000000.
 * Return the length, or 0 if the value is not within a day. */
size_t iso_clock_write(int64_t value, int64_t unit, uint8_t *to);
/* Read a time of day, whose seconds and their fraction may be missing. Returns 0 or -EINVAL. */
int iso_clock_read(struct bytes text, int64_t unit, int64_t *ret) MUST_CHECK;

#endif
