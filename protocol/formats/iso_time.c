/*
 * Times as text. See iso_time.h.
 *
 * Days are counted in years that begin on the first of March, so that the leap day is the last day
 * of a year. The calendar repeats every 400 years, an era. The method is Howard Hinnant's
 * ("chrono-Compatible Low-Level Date Algorithms").
 */
#include "protocol/formats/iso_time.h"

#include <errno.h>
#include <stdlib.h>

__extension__ typedef __int128 int128;

enum {
    DAYS_PER_ERA = 146097,
    DAYS_TO_1970 = 719468, /* days from 0000-03-01 to 1970-01-01 */
    YEAR_DIGITS_MAX = 9,
    NS_PER_S = 1000 * 1000 * 1000,
    NS_PER_MS = 1000 * 1000,
    S_PER_DAY = 24 * 60 * 60,
};

struct iso_date iso_date_of(int64_t days)
{
    days += DAYS_TO_1970;
    int64_t era = divide_down(days, DAYS_PER_ERA);
    int day_of_era = (int)(days - era * DAYS_PER_ERA);
    int year = (day_of_era - day_of_era / 1460 + day_of_era / 36524 - day_of_era / 146096) / 365;
    int day_of_year = day_of_era - (365 * year + year / 4 - year / 100);
    int month = (5 * day_of_year + 2) / 153; /* 0 is March */
    int day = day_of_year - (153 * month + 2) / 5 + 1;
    return (struct iso_date){ era * 400 + year + (month >= 10), month < 10 ? month + 3 : month - 9,
        day };
}

int64_t iso_days_of(struct iso_date date)
{
    int64_t year = date.year - (date.month <= 2);
    int64_t era = divide_down(year, 400);
    int64_t year_of_era = year - era * 400;
    int month = date.month > 2 ? date.month - 3 : date.month + 9;
    int64_t day_of_year = (153 * month + 2) / 5 + date.day - 1;
    return era * DAYS_PER_ERA + year_of_era * 365 + year_of_era / 4 - year_of_era / 100 +
           day_of_year - DAYS_TO_1970;
}

/* Write a number with leading zeros. */
static uint8_t *write_digits(uint8_t *at, int64_t value, int count)
{
    for (int i = count - 1; i >= 0; i--, value /= 10)
        at[i] = (uint8_t)('0' + value % 10);
    return at + count;
}

size_t iso_clock_write(int64_t value, int64_t unit, uint8_t *to)
{
    int64_t seconds = value / unit;
    uint8_t *at = to;
    if (value < 0 || seconds >= S_PER_DAY)
        return 0;
    at = write_digits(at, seconds / 3600, 2);
    *at++ = ':';
    at = write_digits(at, seconds / 60 % 60, 2);
    *at++ = ':';
    at = write_digits(at, seconds % 60, 2);
    *at++ = '.';
    at = write_digits(at, value % unit, unit == 1000 ? 3 : unit == NS_PER_MS ? 6 : 9);
    return (size_t)(at - to);
}

size_t iso_time_write(int64_t ms, uint8_t to[ISO_TIME_SIZE_MAX])
{
    int64_t time = ms % ISO_MS_PER_DAY;
    struct iso_date date = iso_date_of(divide_down(ms, ISO_MS_PER_DAY));
    uint8_t *at = to;
    if (date.year >= 0 && date.year <= 9999) {
        at = write_digits(at, date.year, 4);
    } else {
        *at++ = date.year < 0 ? '-' : '+';
        at = write_digits(
            at, date.year < 0 ? -date.year : date.year, llabs(date.year) > 999999 ? 9 : 6);
    }
    *at++ = '-';
    at = write_digits(at, date.month, 2);
    *at++ = '-';
    at = write_digits(at, date.day, 2);
    *at++ = 'T';
    at += iso_clock_write(time < 0 ? time + ISO_MS_PER_DAY : time, 1000, at);
    *at++ = 'Z';
    return (size_t)(at - to);
}

size_t iso_time_write_exact(struct iso_time time, uint8_t to[ISO_TIME_SIZE_MAX])
{
    uint8_t *at = to + iso_time_write(time.ms, to) - 1; /* at the Z */
    if (time.ns)
        at = time.ns % 1000 ? write_digits(at, time.ns, 6) : write_digits(at, time.ns / 1000, 3);
    *at++ = 'Z';
    return (size_t)(at - to);
}

/* Read exactly `count` digits and, if `next` is not 0, the character `next` after them. */
static bool read_digits(struct bytes *text, int count, char next, int *ret)
{
    int value = 0;
    if (text->len < (size_t)count + (next != 0))
        return false;
    for (int i = 0; i < count; i++) {
        if (text->data[i] < '0' || text->data[i] > '9')
            return false;
        value = value * 10 + (text->data[i] - '0');
    }
    if (next && text->data[count] != (uint8_t)next)
        return false;
    *text = bytes_of(text->data + count + (next != 0), text->len - (size_t)count - (next != 0));
    *ret = value;
    return true;
}

/* Skip the character `c` if the text begins with it. */
static bool skip_char(struct bytes *text, char c)
{
    if (!text->len || text->data[0] != (uint8_t)c)
        return false;
    *text = bytes_of(text->data + 1, text->len - 1);
    return true;
}

/* Read a time of day in nanoseconds. The seconds and their fraction may be missing. */
static bool read_clock(struct bytes *text, int64_t *ret)
{
    int hour, minute, second = 0;
    int64_t ns = 0;
    if (!read_digits(text, 2, ':', &hour) || !read_digits(text, 2, 0, &minute))
        return false;
    if (skip_char(text, ':')) {
        if (!read_digits(text, 2, 0, &second))
            return false;
        if (skip_char(text, '.') || skip_char(text, ',')) {
            int digit;
            if (!text->len)
                return false;
            for (int64_t place = NS_PER_S / 10; read_digits(text, 1, 0, &digit); place /= 10)
                ns += digit * place;
        }
    }
    if (hour > 23 || minute > 59 || second > 59)
        return false;
    *ret = (hour * 3600 + minute * 60 + second) * (int64_t)NS_PER_S + ns;
    return true;
}

/* Read an offset from UTC in seconds: "Z", "UTC", "+02:00", "+0200", "+02" or nothing. */
static bool read_offset(struct bytes *text, int *ret)
{
    int hours, minutes = 0;
    *ret = 0;
    if (!text->len || skip_char(text, 'Z') || skip_char(text, 'z'))
        return true;
    (void)skip_char(text, ' ');
    if (bytes_equal_text(*text, "UTC")) {
        text->len = 0;
        return true;
    }
    bool west = skip_char(text, '-');
    if ((!west && !skip_char(text, '+')) || !read_digits(text, 2, 0, &hours))
        return false;
    (void)skip_char(text, ':');
    if ((text->len && !read_digits(text, 2, 0, &minutes)) || hours > 23 || minutes > 59)
        return false;
    *ret = (hours * 3600 + minutes * 60) * (west ? -1 : 1);
    return true;
}

static bool read_date(struct bytes *text, struct iso_date *ret)
{
    static const int lengths[] = { 31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 };
    int year, digits = 4;
    bool before = skip_char(text, '-');
    if (before || skip_char(text, '+')) {
        const uint8_t *dash = memchr(text->data, '-', text->len);
        digits = dash ? (int)(dash - text->data) : 0;
        if (digits < 4 || digits > YEAR_DIGITS_MAX)
            return false;
    }
    if (!read_digits(text, digits, '-', &year) || !read_digits(text, 2, '-', &ret->month) ||
        !read_digits(text, 2, 0, &ret->day))
        return false;
    ret->year = before ? -year : year;
    if (ret->month < 1 || ret->month > 12 || ret->day < 1 || ret->day > lengths[ret->month - 1])
        return false;
    return ret->month != 2 || ret->day < 29 || iso_date_of(iso_days_of(*ret)).month == 2;
}

int iso_time_read(struct bytes text, struct iso_time *ret)
{
    struct iso_date date;
    int64_t ns = 0;
    int offset = 0;
    if (!read_date(&text, &date))
        return -EINVAL;
    if (skip_char(&text, 'T') || skip_char(&text, 't') || skip_char(&text, ' ')) {
        if (!read_clock(&text, &ns) || !read_offset(&text, &offset))
            return -EINVAL;
    }
    int128 ms = (int128)iso_days_of(date) * ISO_MS_PER_DAY;
    ms += ns / NS_PER_MS - offset * INT64_C(1000);
    if (text.len || ms != (int64_t)ms)
        return -EINVAL;
    *ret = (struct iso_time){ (int64_t)ms, (int32_t)(ns % NS_PER_MS) };
    return 0;
}

int iso_clock_read(struct bytes text, int64_t unit, int64_t *ret)
{
    int64_t ns;
    if (!read_clock(&text, &ns) || text.len)
        return -EINVAL;
    *ret = ns / (NS_PER_S / unit);
    return 0;
}
