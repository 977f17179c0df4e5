/* when.c - parses and prints dates and times. Only the offset of the local time zone comes from
 * the C library. */
#include "tools/cli/when.h"

#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* Parse a number of exactly `digits` decimal digits, and move *at behind them. Returns false if
 * there are fewer digits, or if the number is not from `low` to `high`. */
static bool parse_digits(const char **at, int digits, int low, int high, int *ret)
{
    int value = 0;

    for (int i = 0; i < digits; i++, (*at)++) {
        if (**at < '0' || **at > '9')
            return false;
        value = value * 10 + (**at - '0');
    }
    *ret = value;
    return value >= low && value <= high;
}

static bool skip_char(const char **at, char c)
{
    if (**at != c)
        return false;
    (*at)++;
    return true;
}

static int month_days(int year, int month)
{
    static const int days[] = { 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 };
    bool leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;

    return days[month - 1] + (leap && month == 2);
}

static int64_t days_since_1970(int year, int month, int day)
{
    int64_t years = year - 1;
    int64_t days = years * 365 + years / 4 - years / 100 + years / 400 - 719162;

    for (int m = 1; m < month; m++)
        days += month_days(year, m);
    return days + day - 1;
}

/* Parse a time zone: "", "Z", "+02:00", "-0530". */
static bool parse_zone(const char *at, int64_t *ret_ms)
{
    int hours = 0, minutes = 0;
    bool west = *at == '-';

    *ret_ms = 0;
    if (*at == '\0' || strcmp(at, "Z") == 0)
        return true;
    if (!skip_char(&at, west ? '-' : '+') || !parse_digits(&at, 2, 0, 23, &hours))
        return false;
    (void)skip_char(&at, ':');
    if (!parse_digits(&at, 2, 0, 59, &minutes) || *at)
        return false;
    *ret_ms = (hours * 60 + minutes) * INT64_C(60000) * (west ? -1 : 1);
    return true;
}

/* Parse an optional fraction of a second: ".250". */
static bool parse_fraction(const char **at, int *ret_ms)
{
    int scale = 100, any = 0;

    *ret_ms = 0;
    if (!skip_char(at, '.'))
        return true;
    for (; **at >= '0' && **at <= '9'; (*at)++, any++, scale /= 10)
        *ret_ms += (**at - '0') * scale;
    return any > 0;
}

int when_parse_iso(const char *text, int64_t *ret_ms)
{
    const char *at = text;
    int year, month, day, hour = 0, minute = 0, second = 0, ms = 0;
    int64_t zone_ms = 0;

    if (!parse_digits(&at, 4, 1, 9999, &year) || !skip_char(&at, '-') ||
        !parse_digits(&at, 2, 1, 12, &month) || !skip_char(&at, '-') ||
        !parse_digits(&at, 2, 1, month_days(year, month), &day))
        return -EINVAL;
    if (*at) {
        if ((!skip_char(&at, 'T') && !skip_char(&at, ' ')) || !parse_digits(&at, 2, 0, 23, &hour) ||
            !skip_char(&at, ':') || !parse_digits(&at, 2, 0, 59, &minute))
            return -EINVAL;
        if (skip_char(&at, ':') &&
            (!parse_digits(&at, 2, 0, 59, &second) || !parse_fraction(&at, &ms)))
            return -EINVAL;
        if (!parse_zone(at, &zone_ms))
            return -EINVAL;
    }
    int64_t seconds = days_since_1970(year, month, day) * 86400 + hour * INT64_C(3600) +
                      minute * INT64_C(60) + second;
    *ret_ms = seconds * 1000 + ms - zone_ms;
    return 0;
}

static int parse_integer(const char *text, const char **ret_end, int64_t *ret)
{
    char *end;

    if (*text < '0' || *text > '9')
        return -EINVAL;
    errno = 0;
    intmax_t value = strtoimax(text, &end, 10);
    if (errno)
        return -EINVAL;
    *ret_end = end;
    *ret = value;
    return 0;
}

/* Parse the part after a minus sign: "5" or "10m". */
static int parse_before(const char *text, int64_t now_ms, struct when *ret)
{
    static const struct {
        char writes;
        int64_t ms;
    } units[] = { { 's', 1000 }, { 'm', 60000 }, { 'h', 3600000 }, { 'd', 86400000 } };
    const char *end;
    int64_t value;

    if (parse_integer(text, &end, &value) < 0)
        return -EINVAL;
    if (*end == '\0') {
        *ret = (struct when){ WHEN_TAIL, value };
        return 0;
    }
    for (size_t i = 0; i < ARRAY_COUNT(units); i++) {
        if (*end != units[i].writes || end[1])
            continue;
        if (value > now_ms / units[i].ms)
            return -EINVAL;
        *ret = (struct when){ WHEN_TIME, now_ms - value * units[i].ms };
        return 0;
    }
    return -EINVAL;
}

int64_t when_now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int when_parse(const char *text, int64_t now_ms, struct when *ret)
{
    const char *end;
    int64_t value;

    if (strcmp(text, "beginning") == 0 || strcmp(text, "earliest") == 0) {
        *ret = (struct when){ WHEN_BEGINNING, 0 };
        return 0;
    }
    if (strcmp(text, "end") == 0 || strcmp(text, "latest") == 0) {
        *ret = (struct when){ WHEN_END, 0 };
        return 0;
    }
    if (text[0] == '-')
        return parse_before(text + 1, now_ms, ret);
    bool unix_time = text[0] == '@';
    if (parse_integer(text + unix_time, &end, &value) == 0 && *end == '\0') {
        *ret = (struct when){ unix_time ? WHEN_TIME : WHEN_OFFSET, value };
        return 0;
    }
    if (when_parse_iso(text, &value) < 0)
        return -EINVAL;
    *ret = (struct when){ WHEN_TIME, value };
    return 0;
}

/* ---- printing ------------------------------------------------------------------------------- */

/* Return the offset of the local time zone at a time, in minutes east of UTC. */
static int local_offset(int64_t time_ms)
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm local;

    return localtime_r(&seconds, &local) ? (int)(local.tm_gmtoff / 60) : 0;
}

void when_write(struct out *out, int64_t time_ms, enum when_zone zone)
{
    static const int64_t end_ms = INT64_C(253402300800000); /* the year 10000 */
    int offset = zone == WHEN_LOCAL && time_ms >= 0 && time_ms < end_ms ? local_offset(time_ms) : 0;
    int64_t local_ms = time_ms + offset * INT64_C(60000);
    int year = 1970, month = 1;

    if (time_ms < 0 || local_ms < 0 || local_ms >= end_ms) {
        out_printf(out, "%" PRId64, time_ms);
        return;
    }
    int64_t days = local_ms / 86400000, second = local_ms / 1000 % 86400;
    year += (int)(days / 366); /* not later than the right year */
    while (days_since_1970(year + 1, 1, 1) <= days)
        year++;
    days -= days_since_1970(year, 1, 1);
    for (; days >= month_days(year, month); month++)
        days -= month_days(year, month);
    out_printf(out, "%04d-%02d-%02dT%02d:%02d:%02d.%03d", year, month, (int)days + 1,
        (int)(second / 3600), (int)(second / 60 % 60), (int)(second % 60), (int)(local_ms % 1000));
    if (zone == WHEN_UTC)
        out_text(out, "Z");
    else
        out_printf(out, "%c%02d:%02d", offset < 0 ? '-' : '+', abs(offset) / 60, abs(offset) % 60);
}
