/* calendar.h - computes with times, which are ms since 1970, in the calendar of ISO 8601. */
#ifndef PROCESSORS_SQL_TIME_CALENDAR_H
#define PROCESSORS_SQL_TIME_CALENDAR_H

#include "protocol/formats/iso_time.h"

enum time_unit {
    /* lengths of time, the longest first */
    UNIT_DECADE,
    UNIT_YEAR,
    UNIT_QUARTER,
    UNIT_MONTH,
    UNIT_WEEK, /* begins on Monday; week 1 has the year's first Thursday */
    UNIT_DAY,
    UNIT_HOUR,
    UNIT_MINUTE,
    UNIT_SECOND,
    UNIT_MILLISECOND,
    /* only for calendar_part */
    UNIT_EPOCH, /* seconds since 1970 */
    UNIT_MILLENNIUM,
    UNIT_CENTURY,
    UNIT_ISOYEAR, /* the year to which the week belongs */
    UNIT_DOY,
    UNIT_DOW,       /* Sunday is 0 */
    UNIT_DAYOFWEEK, /* Sunday is 1 */
    UNIT_WEEKDAY,   /* Monday is 0 */
    UNIT_ISODOW,    /* Monday is 1 */
    UNIT_NONE
};

/* Find a unit by its name, such as HOUR or days. Returns UNIT_NONE if there is none. */
enum time_unit calendar_unit(struct bytes name);
/* Return the ms of a unit from UNIT_WEEK to UNIT_MILLISECOND. */
int64_t calendar_unit_ms(enum time_unit unit);

static inline int64_t calendar_day(int64_t time)
{
    return divide_down(time, ISO_MS_PER_DAY);
}
/* Return the ms since midnight. */
static inline int64_t calendar_clock(int64_t time)
{
    return (time % ISO_MS_PER_DAY + ISO_MS_PER_DAY) % ISO_MS_PER_DAY;
}
/* Return the day of the week, 0 for Monday. 1970-01-01 was a Thursday. */
static inline int calendar_weekday(int64_t day)
{
    return (int)((day % 7 + 10) % 7);
}
int calendar_month_days(int64_t year, int month);
/* Return the English name of a month, from 1, or of a day of the week, from 0 for Monday. */
const char *calendar_month_name(int64_t month);
const char *calendar_weekday_name(int64_t weekday);

int64_t calendar_part(int64_t time, enum time_unit unit);
/* Count the whole units from one time to another, and the beginnings of units between them. The
 * unit is longer than a millisecond. */
int64_t calendar_whole_units(int64_t from, int64_t to, enum time_unit unit);
int64_t calendar_boundaries(int64_t from, int64_t to, enum time_unit unit);

/* These return false if the result does not fit into 64 bits. */

/* Make a time of a date and the ms since its midnight. Also fails if there is no such date. */
bool calendar_time(int64_t year, int64_t month, int64_t day, int64_t clock, int64_t *ret);
bool calendar_truncate(int64_t time, enum time_unit unit, int64_t *ret);
/* Add units. A day that the resulting month does not have becomes its last day. */
bool calendar_add(int64_t time, int64_t count, enum time_unit unit, int64_t *ret);

#endif
