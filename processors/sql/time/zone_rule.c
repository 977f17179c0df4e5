/* zone_rule.c - see zone_rule.h. */
#include "processors/sql/time/zone_rule.h"

#include "processors/sql/time/calendar.h"
#include "protocol/text/c_locale.h"

enum { HOUR_MS = 3600 * 1000 };

/* After an error, `failed` stays set. */
struct reader {
    const uint8_t *at, *end;
    bool failed;
};

static bool take(struct reader *reader, char c)
{
    bool found = reader->at < reader->end && *reader->at == (uint8_t)c;
    reader->at += found;
    return found;
}

static int read_number(struct reader *reader, int min, int max)
{
    const uint8_t *from = reader->at;
    int number = 0;
    while (reader->at < reader->end && c_isdigit(*reader->at) && number <= max)
        number = number * 10 + *reader->at++ - '0';
    reader->failed |= reader->at == from || number < min || number > max;
    return number;
}

/* Read [+-]hh[:mm[:ss]]. */
static int64_t read_clock(struct reader *reader, int hours_max)
{
    bool negative = !take(reader, '+') && take(reader, '-');
    int64_t ms = (int64_t)read_number(reader, 0, hours_max) * HOUR_MS;
    for (int64_t unit = 60000; unit >= 1000 && take(reader, ':'); unit /= 60)
        ms += read_number(reader, 0, 59) * unit;
    return negative ? -ms : ms;
}

/* Read CET, or <+0530>. */
static void read_abbreviation(struct reader *reader, struct zone_type *type)
{
    bool quoted = take(reader, '<');
    size_t len = 0;
    for (; reader->at < reader->end && len + 1 < sizeof(type->abbreviation); reader->at++) {
        uint8_t c = *reader->at;
        if (!c_isalpha(c) && !(quoted && (c_isdigit(c) || c == '+' || c == '-')))
            break;
        type->abbreviation[len++] = (char)c;
    }
    reader->failed |= !len || (quoted && !take(reader, '>'));
}

static struct zone_change read_change(struct reader *reader)
{
    struct zone_change change = { 0 };
    reader->failed |= !take(reader, ',');
    if (take(reader, 'M')) {
        change.form = 'M';
        change.month = read_number(reader, 1, 12);
        reader->failed |= !take(reader, '.');
        change.week = read_number(reader, 1, 5);
        reader->failed |= !take(reader, '.');
        change.day = read_number(reader, 0, 6);
    } else {
        change.form = take(reader, 'J') ? 'J' : '\0';
        change.day = read_number(reader, change.form == 'J', 365);
    }
    change.clock_ms = take(reader, '/') ? read_clock(reader, 167) : INT64_C(2) * HOUR_MS;
    return change;
}

bool zone_rule_read(struct bytes text, struct zone_rule *ret)
{
    struct reader reader = { text.data, bytes_end(text), false };
    *ret = (struct zone_rule){ 0 };
    read_abbreviation(&reader, &ret->standard);
    ret->standard.offset_ms = -read_clock(&reader, 24); /* POSIX counts toward the west */
    ret->has_daylight = reader.at < reader.end;
    if (ret->has_daylight) {
        read_abbreviation(&reader, &ret->daylight);
        ret->daylight.offset_ms = reader.at < reader.end && *reader.at != ','
                                      ? -read_clock(&reader, 24)
                                      : ret->standard.offset_ms + HOUR_MS;
        ret->start = read_change(&reader);
        ret->end = read_change(&reader);
    }
    return !reader.failed && reader.at == reader.end;
}

static int64_t local_time_of(const struct zone_change *change, int64_t year)
{
    int64_t first = iso_days_of((struct iso_date){ year, change->month ? change->month : 1, 1 });
    int days = change->day;
    if (change->form == 'J') {
        days += (days >= 60 && calendar_month_days(year, 2) == 29) - 1;
    } else if (change->form == 'M') {
        days = (days + 6 - calendar_weekday(first)) % 7 + 7 * (change->week - 1);
        days -= days >= calendar_month_days(year, change->month) ? 7 : 0;
    }
    return (first + days) * ISO_MS_PER_DAY + change->clock_ms;
}

struct zone_period zone_rule_period_at(const struct zone_rule *rule, int64_t instant)
{
    const struct zone_type *type = &rule->standard;
    int64_t since = INT64_MIN, until = INT64_MAX;
    int64_t year = rule->has_daylight ? calendar_part(instant, UNIT_YEAR) : 0;
    /* A change can be up to a week outside of its year. Of two at one instant the second counts,
     * which is how a rule says that daylight saving time lasts all year. */
    for (int i = 0; rule->has_daylight && i < 8; i++) {
        bool starts = i % 2 == 0;
        int64_t at = local_time_of(starts ? &rule->start : &rule->end, year - 2 + i / 2) -
                     (starts ? rule->standard.offset_ms : rule->daylight.offset_ms);
        if (at > instant) {
            until = at < until ? at : until;
        } else if (at >= since) {
            since = at;
            type = starts ? &rule->daylight : &rule->standard;
        }
    }
    return (struct zone_period){ type->offset_ms, until, type->abbreviation };
}
