/* interval.c - see interval.h. */
#include "processors/sql/time/interval.h"

#include <math.h>

#include "protocol/text/c_locale.h"
#include "protocol/text/quantity.h"
#include "protocol/text/trim.h"

static const char too_long[] = "the interval is too long";
static const char no_interval[] =
    "this is not an interval such as '5 seconds' or '1 year 2 months'";

/* A unit is `factor` / `divisor` ms or months. */
struct unit {
    enum interval_unit of;
    int64_t factor, divisor;
};

static bool same_word(struct bytes word, const char *name)
{
    return strlen(name) == word.len && c_strncasecmp(name, (const char *)word.data, word.len) == 0;
}

static struct unit unit_of(struct bytes word)
{
    static const struct {
        const char *names[6];
        struct unit unit;
    } units[] = {
        { { "month", "months", "mon", "mons" }, { INTERVAL_MONTHS, 1, 1 } },
        { { "quarter", "quarters" }, { INTERVAL_MONTHS, 3, 1 } },
        { { "year", "years", "y", "yr", "yrs" }, { INTERVAL_MONTHS, 12, 1 } },
        { { "decade", "decades" }, { INTERVAL_MONTHS, 120, 1 } },
        { { "century", "centuries" }, { INTERVAL_MONTHS, 1200, 1 } },
        { { "w" }, { INTERVAL_MS, 604800000, 1 } },
        { { "hr", "hrs" }, { INTERVAL_MS, 3600000, 1 } },
        { { "microsecond", "microseconds", "us" }, { INTERVAL_MS, 1, 1000 } },
        { { "nanosecond", "nanoseconds", "ns" }, { INTERVAL_MS, 1, 1000000 } },
    };
    int64_t ms = quantity_unit(word, QUANTITY_INTERVAL);
    for (size_t i = 0; !ms && i < ARRAY_COUNT(units); i++) {
        for (const char *const *name = units[i].names; *name; name++) {
            if (same_word(word, *name))
                return units[i].unit;
        }
    }
    return (struct unit){ ms ? INTERVAL_MS : INTERVAL_EMPTY, ms, 1 };
}

bool interval_is_unit(struct bytes word)
{
    return unit_of(word).of != INTERVAL_EMPTY;
}

/* Say why a number times a unit is no whole number of ms or months. */
static const char *number_fault(struct bytes number, struct unit unit)
{
    char text[64] = "", *end;
    if (!number.len || number.len >= sizeof(text))
        return no_interval;
    memcpy(text, number.data, number.len);
    double count = c_strtod(text, &end) * (double)unit.factor / (double)unit.divisor;
    if (end != text + number.len || isnan(count))
        return no_interval;
    if (fabs(count) > (double)INTERVAL_MS_MAX)
        return too_long;
    return unit.of == INTERVAL_MS ? "an interval is a whole number of milliseconds"
                                  : "an interval of months is a whole number of months";
}

const char *interval_sum(struct interval *sum, struct interval part)
{
    int64_t max = part.unit == INTERVAL_MS ? INTERVAL_MS_MAX : INTERVAL_MONTHS_MAX;
    if (sum->unit && sum->unit != part.unit)
        return "an interval can't have both months and days or smaller units: add two intervals "
               "to the time, one after the other";
    sum->unit = part.unit;
    if (__builtin_add_overflow(sum->count, part.count, &sum->count))
        return too_long;
    return sum->count > max || sum->count < -max ? too_long : NULL;
}

static const char *add_units(struct interval *sum, struct bytes number, struct unit unit)
{
    int64_t count;
    if (!unit.of)
        return "the unit of an interval is MILLISECOND, SECOND, MINUTE, HOUR, DAY, WEEK, MONTH, "
               "QUARTER or YEAR";
    if (quantity_scale(number, unit.factor, &count) || count % unit.divisor)
        return number_fault(number, unit);
    return interval_sum(sum, (struct interval){ count / unit.divisor, unit.of });
}

static struct bytes after(struct bytes text, size_t len)
{
    return bytes_of(text.data + len, text.len - len);
}

const char *interval_add(struct interval *sum, struct bytes number, struct bytes unit)
{
    return add_units(sum, text_trim(number), unit_of(unit));
}

/* Take the characters at the start of a text that are in `set`. */
static struct bytes take(struct bytes *text, const char *set)
{
    struct bytes taken = bytes_of(text->data, 0);
    while (taken.len < text->len && text->data[taken.len] && strchr(set, text->data[taken.len]))
        taken.len++;
    *text = after(*text, taken.len);
    return taken;
}

/* ---- fields ---------------------------------------------------------------------------------- */

enum field { FIELD_YEAR, FIELD_MONTH, FIELD_DAY, FIELD_HOUR, FIELD_MINUTE, FIELD_SECOND, FIELDS };

static const struct {
    struct unit unit;
    char separator; /* before the field */
    int64_t limit;  /* unless it is the first field */
} fields[FIELDS] = {
    { { INTERVAL_MONTHS, 12, 1 } },
    { { INTERVAL_MONTHS, 1, 1 }, '-', 12 },
    { { INTERVAL_MS, 86400000, 1 } },
    { { INTERVAL_MS, 3600000, 1 }, ' ', 24 },
    { { INTERVAL_MS, 60000, 1 }, ':', 60 },
    { { INTERVAL_MS, 1000, 1 }, ':', 60 },
};

static enum field field_of(struct bytes word)
{
    struct unit unit = unit_of(word);
    enum field field = FIELD_YEAR;
    while (field < FIELDS &&
           (fields[field].unit.of != unit.of || fields[field].unit.factor != unit.factor))
        field++;
    return field;
}

/* Read fields with their separators. A sign before the first one is that of all. */
static const char *read_fields(
    struct bytes text, enum field first, enum field last, struct interval *ret)
{
    static const char misfit[] = "the text of the interval does not fit its fields, as in '1-6' "
                                 "YEAR TO MONTH or '1 02:30:00' DAY TO SECOND";
    struct bytes sign = take(&text, "+-");
    *ret = (struct interval){ 0 };
    for (enum field field = first; field <= last; field++) {
        if (field > first && (!text.len || text.data[0] != (uint8_t)fields[field].separator))
            return misfit;
        text = after(text, field > first);
        int64_t before = ret->count;
        struct bytes number = take(&text, field == FIELD_SECOND ? "0123456789." : "0123456789");
        const char *fault = number.len ? add_units(ret, number, fields[field].unit) : misfit;
        if (fault)
            return fault;
        if (field > first && ret->count - before >= fields[field].limit * fields[field].unit.factor)
            return "a field of the interval is beyond its range";
    }
    ret->count *= bytes_equal_text(sign, "-") ? -1 : 1;
    return text.len || sign.len > 1 ? misfit : NULL;
}

const char *interval_read_fields(
    struct bytes text, struct bytes first, struct bytes last, struct interval *ret)
{
    enum field from = field_of(first), to = field_of(last);
    if (from >= to || to == FIELDS || fields[from].unit.of != fields[to].unit.of)
        return "the fields of an interval are YEAR TO MONTH, or two of DAY, HOUR, MINUTE and "
               "SECOND in this order";
    return read_fields(text_trim(text), from, to, ret);
}

/* ---- texts with units ------------------------------------------------------------------------ */

/* Read what follows the P of ISO 8601, as in P1Y2M or P1DT2H. */
static const char *read_iso(struct bytes text, struct interval *sum)
{
    bool clock = false;
    const char *fault = text.len ? NULL : no_interval;
    while (text.len && !fault) {
        clock |= take(&text, "Tt").len > 0;
        struct bytes number = take(&text, "+-0123456789.");
        if (!text.len || !text.data[0] || !strchr(clock ? "HMS" : "YMWD", c_toupper(text.data[0])))
            return no_interval;
        bool months = !clock && c_toupper(text.data[0]) == 'M';
        fault = add_units(
            sum, number, months ? fields[FIELD_MONTH].unit : unit_of(bytes_of(text.data, 1)));
        text = after(text, 1);
    }
    return fault;
}

/* Add hours and minutes, perhaps with seconds: 02:30:00. */
static const char *add_clock(struct interval *sum, struct bytes text)
{
    struct interval clock;
    size_t colons = 0;
    for (size_t i = 0; i < text.len; i++)
        colons += text.data[i] == ':';
    const char *fault =
        read_fields(text, FIELD_HOUR, colons == 1 ? FIELD_MINUTE : FIELD_SECOND, &clock);
    return fault ? fault : interval_sum(sum, clock);
}

const char *interval_read(struct bytes text, struct interval *ret)
{
    text = text_trim(text);
    *ret = (struct interval){ 0 };
    if (text.len && c_toupper(text.data[0]) == 'P')
        return read_iso(after(text, 1), ret);
    const char *fault = text.len ? NULL : no_interval;
    while (text.len && !fault) {
        struct bytes number = take(&text, "+-0123456789.:");
        struct bytes unit = text = text_trim(text);
        for (unit.len = 0; unit.len < text.len && c_isalpha(text.data[unit.len]);)
            unit.len++;
        text = text_trim(after(text, unit.len));
        if (!number.len)
            fault = no_interval;
        else if (unit.len)
            fault = add_units(ret, number, unit_of(unit));
        else if (memchr(number.data, ':', number.len) && !text.len)
            fault = add_clock(ret, number);
        else
            fault = ret->unit || text.len ? no_interval
                                          : add_units(ret, number, unit_of(bytes_text("ms")));
    }
    return fault;
}

void interval_write_months(struct out *out, int64_t months)
{
    long long years = months / 12, rest = months % 12;
    if (years)
        out_printf(out, "%lld year%s", years, years == 1 || years == -1 ? "" : "s");
    if (rest || !years)
        out_printf(
            out, "%s%lld month%s", years ? " " : "", rest, rest == 1 || rest == -1 ? "" : "s");
}
