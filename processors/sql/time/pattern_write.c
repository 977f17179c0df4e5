/* pattern_write.c - writes a time by a pattern. See pattern.h. */
#include <stdlib.h>

#include "processors/sql/time/calendar.h"
#include "processors/sql/time/pattern.h"

int64_t pattern_value(enum pattern_field field, int64_t local)
{
    static const uint8_t units[PATTERN_OFFSET] = { UNIT_YEAR, UNIT_YEAR, UNIT_YEAR, UNIT_YEAR,
        UNIT_YEAR, UNIT_YEAR, UNIT_ISOYEAR, UNIT_QUARTER, UNIT_MONTH, UNIT_WEEK, UNIT_DOY, UNIT_DOY,
        UNIT_DOY, UNIT_DAY, UNIT_ISODOW, UNIT_DOW, UNIT_EPOCH, UNIT_HOUR, UNIT_HOUR, UNIT_HOUR,
        UNIT_HOUR, UNIT_HOUR, UNIT_MINUTE, UNIT_SECOND, UNIT_MILLISECOND, UNIT_NONE };
    int64_t part = calendar_part(local, (enum time_unit)units[field]);
    switch ((int)field) {
    case PATTERN_ERA: return part > 0;
    case PATTERN_YEAR_OF_ERA: return part > 0 ? part : 1 - part;
    case PATTERN_YEAR_2000:
    case PATTERN_YEAR_1969: return llabs(part) % 100;
    case PATTERN_CENTURY: return divide_down(part, 100);
    case PATTERN_SUNDAY_WEEK: return (part + 6 - calendar_part(local, UNIT_DOW)) / 7;
    case PATTERN_MONDAY_WEEK: return (part + 6 - calendar_part(local, UNIT_WEEKDAY)) / 7;
    case PATTERN_PM: return part >= 12;
    case PATTERN_HOUR_1_24: return part ? part : 24;
    case PATTERN_HOUR_0_11: return part % 12;
    case PATTERN_HOUR_1_12: return (part + 11) % 12 + 1;
    case PATTERN_MS_OF_DAY: return calendar_clock(local);
    default: return part;
    }
}

struct bytes pattern_name(enum pattern_field field, int64_t value, enum pattern_style style)
{
    static const char *const eras[][2] = { { "BC", "Before Christ" }, { "AD", "Anno Domini" } };
    static const char *const quarters[][2] = { { "Q1", "1st quarter" }, { "Q2", "2nd quarter" },
        { "Q3", "3rd quarter" }, { "Q4", "4th quarter" } };
    bool whole = style == STYLE_LONG;
    if (field == PATTERN_ERA)
        return bytes_text(eras[value][whole]);
    if (field == PATTERN_QUARTER)
        return bytes_text(quarters[value - 1][whole]);
    if (field == PATTERN_PM)
        return bytes_text(style == STYLE_LOWER ? (value ? "pm" : "am") : value ? "PM" : "AM");
    const char *name =
        field == PATTERN_MONTH ? calendar_month_name(value) : calendar_weekday_name(value - 1);
    return bytes_of(name, whole ? strlen(name) : style == STYLE_NARROW ? 1 : 3);
}

static void write_number(struct out *out, int64_t value, int width, enum pattern_style style)
{
    char digits[24], *end = digits + sizeof(digits), *at = end;
    for (int64_t rest = llabs(value); rest || at == end; rest /= 10)
        *--at = (char)('0' + rest % 10);
    bool plus = style == STYLE_SIGNED && end - at > width;
    while (end - at < width)
        *--at = style == STYLE_BLANKS ? ' ' : '0';
    if (value < 0 || plus)
        *--at = value < 0 ? '-' : '+';
    out_bytes(out, at, (size_t)(end - at));
}

static void write_fraction(struct out *out, int64_t ms, int width)
{
    for (int i = 0; i < width; i++, ms = ms % 100 * 10)
        *out_add(out, 1) = (uint8_t)('0' + ms / 100);
}

static void write_offset(struct out *out, const struct pattern_part *part, int64_t offset_ms)
{
    int64_t seconds = llabs(offset_ms) / 1000, minutes = seconds / 60;
    bool gmt = part->style < STYLE_X, with_seconds = seconds % 60 && (gmt || part->width > 3);
    const char *colon = gmt || part->width == 3 || part->width == 5 ? ":" : "";
    bool zero = !minutes && !with_seconds;
    bool hours_do = gmt ? part->style == STYLE_SHORT : part->width == 1;
    out_text(out, gmt ? "GMT" : zero && part->style == STYLE_X_OR_Z ? "Z" : "");
    if (zero && part->style != STYLE_X)
        return;
    out_text(out, offset_ms < 0 && !zero ? "-" : "+");
    write_number(out, minutes / 60, part->style == STYLE_SHORT ? 1 : 2, STYLE_ZEROS);
    if (minutes % 60 || with_seconds || !hours_do)
        out_printf(out, "%s%02d", colon, (int)(minutes % 60));
    if (with_seconds)
        out_printf(out, "%s%02d", colon, (int)(seconds % 60));
}

static void write_field(struct out *out, const struct pattern_part *part, int64_t time)
{
    int64_t value = pattern_value(part->field, time);
    if (part->field == PATTERN_FRACTION) {
        write_fraction(out, value, part->width);
    } else if (part->style < STYLE_SHORT) {
        write_number(out, value, part->width, part->style);
    } else {
        struct bytes name = pattern_name(part->field, value, part->style);
        out_bytes(out, name.data, name.len);
    }
}

void pattern_write(
    struct out *out, const struct pattern *pattern, int64_t instant, const struct zone *zone)
{
    struct zone_period period = { .abbreviation = "UTC" };
    if (zone)
        period = zone_period_at(zone, instant);
    for (size_t i = 0; i < pattern->count; i++) {
        const struct pattern_part *part = &pattern->parts[i];
        if (part->field == PATTERN_TEXT)
            out_bytes(out, part->text.data, part->text.len);
        else if (part->field == PATTERN_ZONE)
            out_text(
                out, zone && part->style == STYLE_LONG ? zone_name(zone) : period.abbreviation);
        else if (part->field == PATTERN_OFFSET)
            write_offset(out, part, period.offset_ms);
        else if (part->field < PATTERN_OFFSET)
            write_field(out, part, instant + (part->field == PATTERN_EPOCH ? 0 : period.offset_ms));
    }
}
