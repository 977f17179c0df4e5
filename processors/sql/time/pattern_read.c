/*
 * pattern_read.c - reads a time by a pattern. See pattern.h.
 *
 * The fields are collected, a time is made of the most telling ones, and then all of them must be
 * those of this time. So a 30th of February or a wrong day of the week is refused.
 */
#include "processors/sql/time/calendar.h"
#include "processors/sql/time/pattern.h"
#include "protocol/text/c_locale.h"

struct reading {
    struct bytes left; /* of the text */
    uint64_t has;      /* a bit for each field */
    int64_t values[PATTERN_ZONE];
    const struct zone *zone;
};

static bool has(const struct reading *reading, enum pattern_field field)
{
    return reading->has >> field & 1;
}

static int64_t value_or(const struct reading *reading, enum pattern_field field, int64_t otherwise)
{
    return has(reading, field) ? reading->values[field] : otherwise;
}

static bool set(struct reading *reading, enum pattern_field field, int64_t value)
{
    bool agrees = value_or(reading, field, value) == value;
    reading->has |= UINT64_C(1) << field;
    reading->values[field] = value;
    return agrees;
}

static void skip(struct reading *reading, size_t len)
{
    reading->left = bytes_of(reading->left.data + len, reading->left.len - len);
}

/* Take a word in any letter case. */
static bool take(struct reading *reading, struct bytes word)
{
    bool found = reading->left.len >= word.len && !c_strncasecmp((const char *)reading->left.data,
                                                      (const char *)word.data, word.len);
    skip(reading, found ? word.len : 0);
    return found;
}

/* ---- the parts ------------------------------------------------------------------------------- */

static bool is_number(const struct pattern_part *part)
{
    return part->field < PATTERN_OFFSET && part->style < STYLE_SHORT;
}

static bool is_year(const struct pattern_part *part)
{
    return part->field == PATTERN_YEAR || part->field == PATTERN_YEAR_OF_ERA ||
           part->field == PATTERN_ISO_YEAR;
}

static size_t usual_digits(const struct pattern_part *part)
{
    switch (part->field) {
    case PATTERN_QUARTER:
    case PATTERN_WEEKDAY:
    case PATTERN_SUNDAY_DAY:
    case PATTERN_FRACTION: return part->width;
    case PATTERN_DAY_OF_YEAR: return 3;
    case PATTERN_MS_OF_DAY: return 8;
    case PATTERN_EPOCH: return 15;
    default: return !is_year(part) ? 2 : part->width > 4 ? part->width : 4;
    }
}

/* Read a number. One that touches another must have all its digits, or 2026111 had two meanings. */
static bool read_number(
    struct reading *reading, const struct pattern_part *part, bool after_number, bool before_number)
{
    bool fraction = part->field == PATTERN_FRACTION;
    bool has_sign = part->field == PATTERN_YEAR || part->field == PATTERN_EPOCH;
    bool negative = has_sign && take(reading, bytes_text("-"));
    bool plus = part->style == STYLE_SIGNED && !negative && take(reading, bytes_text("+"));
    bool blank = part->style == STYLE_BLANKS && take(reading, bytes_text(" "));
    size_t most = usual_digits(part) - blank, least = 1, count = 0;
    if (after_number || before_number || part->field == PATTERN_YEAR_2000 ||
        part->field == PATTERN_YEAR_1969 || (is_year(part) && part->width >= 4))
        least = most;
    if (!before_number && (fraction || (is_year(part) && (negative || plus))))
        most = 9;
    int64_t value = 0;
    for (; count < most && count < reading->left.len && c_isdigit(reading->left.data[count]);
         count++)
        value = fraction && count >= 3 ? value : value * 10 + reading->left.data[count] - '0';
    for (size_t i = count; fraction && i < 3; i++)
        value *= 10;
    skip(reading, count);
    return count >= least && set(reading, part->field, negative ? -value : value);
}

/* Read a long or a short name. */
static bool read_name(struct reading *reading, enum pattern_field field)
{
    int64_t first = field != PATTERN_ERA && field != PATTERN_PM;
    int64_t last = field == PATTERN_MONTH     ? 12
                   : field == PATTERN_WEEKDAY ? 7
                   : field == PATTERN_QUARTER ? 4
                                              : 1;
    for (int64_t value = first; value <= last; value++) {
        if (take(reading, pattern_name(field, value, STYLE_LONG)) ||
            take(reading, pattern_name(field, value, STYLE_SHORT)))
            return set(reading, field, value);
    }
    return false;
}

/* Read an offset in any of its forms. */
static bool read_offset(struct reading *reading)
{
    int64_t ms = 0;
    if (take(reading, bytes_text("Z")))
        return set(reading, PATTERN_OFFSET, 0);
    bool named = take(reading, bytes_text("GMT")) || take(reading, bytes_text("UTC"));
    size_t len = zone_offset_read(reading->left, &ms);
    skip(reading, len);
    return (named || len) && set(reading, PATTERN_OFFSET, len ? ms : 0);
}

static bool read_zone(struct reading *reading, struct zone_cache *cache)
{
    char error[ZONE_ERROR_SIZE];
    struct bytes name = bytes_of(reading->left.data, 0);
    for (; name.len < reading->left.len; name.len++) {
        uint8_t c = name.data[name.len];
        if (!c_isalnum(c) && (!c || !strchr("/_+-:", c)))
            break;
    }
    skip(reading, name.len);
    reading->zone = zone_cache_find(cache, name, error);
    /* CET is a zone with daylight saving time, but in a text it means the offset of winter. */
    if (reading->zone && name.len == 3 && c_isalpha(name.data[0])) {
        struct zone_period winter = zone_period_at(reading->zone, 0);
        if (bytes_equal_text(name, winter.abbreviation))
            return set(reading, PATTERN_OFFSET, winter.offset_ms);
    }
    return reading->zone;
}

static bool read_part(
    struct reading *reading, const struct pattern *pattern, size_t i, struct zone_cache *cache)
{
    const struct pattern_part *part = &pattern->parts[i];
    if (part->field == PATTERN_TEXT)
        return take(reading, part->text);
    if (part->field == PATTERN_OFFSET)
        return read_offset(reading);
    if (part->field == PATTERN_ZONE)
        return read_zone(reading, cache);
    if (!is_number(part))
        return read_name(reading, part->field);
    return read_number(
        reading, part, i > 0 && is_number(part - 1), i + 1 < pattern->count && is_number(part + 1));
}

/* Read the parts from *at to the next unmatched ], or to the end. Moves *at there in any case. */
static bool read_parts(
    struct reading *reading, const struct pattern *pattern, size_t *at, struct zone_cache *cache)
{
    bool fits = true;
    for (; *at < pattern->count && pattern->parts[*at].field != PATTERN_CLOSE; ++*at) {
        if (pattern->parts[*at].field != PATTERN_OPEN) {
            fits = fits && read_part(reading, pattern, *at, cache);
            continue;
        }
        struct reading before = *reading;
        ++*at;
        if (!read_parts(reading, pattern, at, cache))
            *reading = before;
    }
    return fits;
}

/* ---- the time of the fields ------------------------------------------------------------------ */

static int64_t year_of(const struct reading *reading)
{
    int64_t year = 1970 + (value_or(reading, PATTERN_YEAR_1969, 70) + 31) % 100 - 1;
    year = has(reading, PATTERN_YEAR_2000) ? 2000 + reading->values[PATTERN_YEAR_2000] : year;
    year = value_or(reading, PATTERN_YEAR_OF_ERA, year);
    return value_or(reading, PATTERN_YEAR, value_or(reading, PATTERN_ERA, 1) ? year : 1 - year);
}

static int64_t clock_of(const struct reading *reading)
{
    int64_t hour = value_or(reading, PATTERN_HOUR_0_11, value_or(reading, PATTERN_HOUR_1_12, 0));
    hour = hour % 12 + 12 * value_or(reading, PATTERN_PM, 0);
    hour = value_or(reading, PATTERN_HOUR, value_or(reading, PATTERN_HOUR_1_24, hour) % 24);
    int64_t seconds = hour * 3600 + value_or(reading, PATTERN_MINUTE, 0) * 60 +
                      value_or(reading, PATTERN_SECOND, 0);
    return value_or(
        reading, PATTERN_MS_OF_DAY, seconds * 1000 + value_or(reading, PATTERN_FRACTION, 0));
}

static bool local_time_of(const struct reading *reading, int64_t *ret)
{
    int64_t year = year_of(reading), clock = clock_of(reading);
    if (has(reading, PATTERN_DAY_OF_YEAR))
        return calendar_time(
            year, 1, 1, (reading->values[PATTERN_DAY_OF_YEAR] - 1) * ISO_MS_PER_DAY + clock, ret);
    if (has(reading, PATTERN_ISO_YEAR) && !has(reading, PATTERN_DAY)) {
        year = reading->values[PATTERN_ISO_YEAR]; /* its first week has the 4th of January */
        int64_t weekday = (value_or(reading, PATTERN_SUNDAY_DAY, 1) + 6) % 7 + 1;
        int64_t days = (value_or(reading, PATTERN_ISO_WEEK, 1) - 1) * 7 +
                       value_or(reading, PATTERN_WEEKDAY, weekday) - 1 -
                       calendar_weekday(iso_days_of((struct iso_date){ year, 1, 4 }));
        return calendar_time(year, 1, 4, days * ISO_MS_PER_DAY + clock, ret);
    }
    int64_t month = value_or(reading, PATTERN_MONTH, value_or(reading, PATTERN_QUARTER, 1) * 3 - 2);
    return calendar_time(year, month, value_or(reading, PATTERN_DAY, 1), clock, ret);
}

bool pattern_read(const struct pattern *pattern, struct bytes text, const struct zone *zone,
    struct zone_cache *cache, struct pattern_time *ret)
{
    struct reading reading = { .left = text, .zone = zone };
    size_t at = 0;
    if (!read_parts(&reading, pattern, &at, cache) || reading.left.len)
        return false;
    int64_t offset = value_or(&reading, PATTERN_OFFSET, 0);
    zone = has(&reading, PATTERN_OFFSET) ? NULL : reading.zone;
    if (has(&reading, PATTERN_EPOCH)) {
        ret->instant =
            reading.values[PATTERN_EPOCH] * 1000 + value_or(&reading, PATTERN_FRACTION, 0);
        ret->local = zone ? zone_local(zone, ret->instant) : ret->instant + offset;
    } else if (local_time_of(&reading, &ret->local) && zone_covers(ret->local)) {
        ret->instant = zone ? zone_instant(zone, ret->local) : ret->local - offset;
    } else {
        return false;
    }
    for (enum pattern_field field = PATTERN_ERA; field < PATTERN_OFFSET; field++) {
        if (has(&reading, field) && field != PATTERN_EPOCH &&
            reading.values[field] != pattern_value(field, ret->local))
            return false;
    }
    return true;
}
