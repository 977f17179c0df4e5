/* calendar.c - see calendar.h. */
#include "processors/sql/time/calendar.h"

#include "protocol/text/c_locale.h"

__extension__ typedef __int128 int128;

enum { YEAR_MAX = 300 * 1000 * 1000 }; /* a little more than 64 bits of ms hold */

/* The months of the units up to UNIT_MONTH, and the ms of the others. */
static const int64_t lengths[] = { 120, 12, 3, 1, 604800000, 86400000, 3600000, 60000, 1000, 1 };

enum time_unit calendar_unit(struct bytes name)
{
    static const char *const names[UNIT_NONE][5] = {
        [UNIT_DECADE] = { "decade", "decades" },
        [UNIT_YEAR] = { "year", "years", "yyyy", "yy" },
        [UNIT_QUARTER] = { "quarter", "quarters" },
        [UNIT_MONTH] = { "month", "months", "mon", "mm" },
        [UNIT_WEEK] = { "week", "weeks" },
        [UNIT_DAY] = { "day", "days", "dd" },
        [UNIT_HOUR] = { "hour", "hours" },
        [UNIT_MINUTE] = { "minute", "minutes", "min" },
        [UNIT_SECOND] = { "second", "seconds", "sec" },
        [UNIT_MILLISECOND] = { "millisecond", "milliseconds", "ms" },
        [UNIT_EPOCH] = { "epoch" },
        [UNIT_MILLENNIUM] = { "millennium" },
        [UNIT_CENTURY] = { "century" },
        [UNIT_ISOYEAR] = { "isoyear", "yearofweek" },
        [UNIT_DOY] = { "doy", "dayofyear" },
        [UNIT_DOW] = { "dow" },
        [UNIT_DAYOFWEEK] = { "dayofweek" },
        [UNIT_ISODOW] = { "isodow", "dow_iso", "dayofweek_iso" },
    };
    for (enum time_unit unit = UNIT_DECADE; unit < UNIT_NONE; unit++) {
        for (const char *const *at = names[unit]; *at; at++) {
            if (strlen(*at) == name.len && !c_strncasecmp(*at, (const char *)name.data, name.len))
                return unit;
        }
    }
    return UNIT_NONE;
}

int64_t calendar_unit_ms(enum time_unit unit)
{
    return lengths[unit];
}

int calendar_month_days(int64_t year, int month)
{
    static const int days[] = { 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 };
    return days[month - 1] + (month == 2 && year % 4 == 0 && (year % 100 || year % 400 == 0));
}

const char *calendar_month_name(int64_t month)
{
    static const char *const names[] = { "January", "February", "March", "April", "May", "June",
        "July", "August", "September", "October", "November", "December" };
    return names[month - 1];
}

const char *calendar_weekday_name(int64_t weekday)
{
    static const char *const names[] = { "Monday", "Tuesday", "Wednesday", "Thursday", "Friday",
        "Saturday", "Sunday" };
    return names[weekday];
}

static int64_t day_of_year(int64_t day)
{
    return day - iso_days_of((struct iso_date){ iso_date_of(day).year, 1, 1 }) + 1;
}

/* Count centuries or millennia: the first begins with the year 1, and there is no 0th. */
static int64_t ordinal(int64_t year, int64_t years)
{
    return year > 0 ? (year - 1) / years + 1 : year / years - 1;
}

int64_t calendar_part(int64_t time, enum time_unit unit)
{
    int64_t day = calendar_day(time), thursday = day + 3 - calendar_weekday(day);
    switch (unit) {
    case UNIT_MILLENNIUM: return ordinal(iso_date_of(day).year, 1000);
    case UNIT_CENTURY: return ordinal(iso_date_of(day).year, 100);
    case UNIT_DECADE: return divide_down(iso_date_of(day).year, 10);
    case UNIT_YEAR: return iso_date_of(day).year;
    case UNIT_ISOYEAR: return iso_date_of(thursday).year;
    case UNIT_QUARTER: return (iso_date_of(day).month + 2) / 3;
    case UNIT_MONTH: return iso_date_of(day).month;
    case UNIT_WEEK: return (day_of_year(thursday) + 6) / 7;
    case UNIT_DAY: return iso_date_of(day).day;
    case UNIT_DOY: return day_of_year(day);
    case UNIT_DOW: return (calendar_weekday(day) + 1) % 7;
    case UNIT_DAYOFWEEK: return (calendar_weekday(day) + 1) % 7 + 1;
    case UNIT_WEEKDAY: return calendar_weekday(day);
    case UNIT_ISODOW: return calendar_weekday(day) + 1;
    case UNIT_HOUR:
    case UNIT_MINUTE:
    case UNIT_SECOND:
    case UNIT_MILLISECOND: return calendar_clock(time) % lengths[unit - 1] / lengths[unit];
    case UNIT_EPOCH:
    case UNIT_NONE:
    default: return divide_down(time, 1000);
    }
}

static bool narrow(int128 time, int64_t *ret)
{
    *ret = (int64_t)time;
    return *ret == time;
}

bool calendar_time(int64_t year, int64_t month, int64_t day, int64_t clock, int64_t *ret)
{
    if (year < -YEAR_MAX || year > YEAR_MAX || month < 1 || month > 12 || day < 1 ||
        day > calendar_month_days(year, (int)month))
        return false;
    int128 days = iso_days_of((struct iso_date){ year, (int)month, (int)day });
    return narrow(days * ISO_MS_PER_DAY + clock, ret);
}

/* Return the number of the unit that contains a time. */
static int64_t unit_number(int64_t time, enum time_unit unit)
{
    if (unit == UNIT_WEEK)
        return divide_down(calendar_day(time) + 3, 7);
    if (unit > UNIT_WEEK)
        return divide_down(time, lengths[unit]);
    struct iso_date date = iso_date_of(calendar_day(time));
    return divide_down(date.year * 12 + date.month - 1, lengths[unit]);
}

/* Make a time of a number of months since the year 0. */
static bool time_in_month(int64_t months, int day, int64_t clock, int64_t *ret)
{
    int64_t year = divide_down(months, 12);
    int month = (int)((months % 12 + 12) % 12) + 1, last = calendar_month_days(year, month);
    return calendar_time(year, month, day < last ? day : last, clock, ret);
}

bool calendar_truncate(int64_t time, enum time_unit unit, int64_t *ret)
{
    int128 start = (int128)unit_number(time, unit) * lengths[unit];
    if (unit < UNIT_WEEK)
        return time_in_month((int64_t)start, 1, 0, ret);
    return narrow(start - (unit == UNIT_WEEK ? 3 * ISO_MS_PER_DAY : 0), ret);
}

bool calendar_add(int64_t time, int64_t count, enum time_unit unit, int64_t *ret)
{
    int128 length = (int128)count * lengths[unit];
    int64_t months;
    if (unit >= UNIT_WEEK)
        return narrow(time + length, ret);
    return narrow(unit_number(time, UNIT_MONTH) + length, &months) &&
           time_in_month(months, iso_date_of(calendar_day(time)).day, calendar_clock(time), ret);
}

static int64_t ms_in_month(int64_t time)
{
    return (calendar_part(time, UNIT_DAY) - 1) * ISO_MS_PER_DAY + calendar_clock(time);
}

int64_t calendar_whole_units(int64_t from, int64_t to, enum time_unit unit)
{
    if (unit >= UNIT_WEEK)
        return (int64_t)(((int128)to - from) / lengths[unit]);
    int64_t months = calendar_boundaries(from, to, UNIT_MONTH);
    int64_t rest = ms_in_month(to) - ms_in_month(from);
    return (months - (months > 0 && rest < 0) + (months < 0 && rest > 0)) / lengths[unit];
}

int64_t calendar_boundaries(int64_t from, int64_t to, enum time_unit unit)
{
    return unit_number(to, unit) - unit_number(from, unit);
}
