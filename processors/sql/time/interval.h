/*
 * interval.h - reads and writes intervals as text.
 *
 * An interval counts either ms or months, because a month has no fixed length. The functions that
 * read return NULL, or a text that says what is wrong.
 */
#ifndef PROCESSORS_SQL_TIME_INTERVAL_H
#define PROCESSORS_SQL_TIME_INTERVAL_H

#include "protocol/base/bytes.h"

#define INTERVAL_MS_MAX     INT64_C(1000000000000000) /* more than 31,000 years */
#define INTERVAL_MONTHS_MAX INT64_C(1200000)

struct interval {
    int64_t count;
    enum interval_unit { INTERVAL_EMPTY, INTERVAL_MS, INTERVAL_MONTHS } unit;
};

/* Return whether a word is a unit, such as DAY, days or ms. */
bool interval_is_unit(struct bytes word);
/* Add a part to an interval, which starts zeroed. */
const char *interval_sum(struct interval *sum, struct interval part);
/* Add `number` times `unit` in the same way. */
const char *interval_add(struct interval *sum, struct bytes number, struct bytes unit);
/* Read '5s', '1 year 2 months', '1 day 02:30:00', 'PT1M30S', or a bare number of ms. */
const char *interval_read(struct bytes text, struct interval *ret);
/* Read the fields from the unit `first` to `last`: '1 02:30' DAY TO MINUTE, '1-6' YEAR TO MONTH. */
const char *interval_read_fields(
    struct bytes text, struct bytes first, struct bytes last, struct interval *ret);
/* Append a number of months, as in "1 year 2 months". */
void interval_write_months(struct out *out, int64_t months);

#endif
