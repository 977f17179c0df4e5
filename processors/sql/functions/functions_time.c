/* functions_time.c - functions of times. All of them work in UTC. See functions.h. */
#include <stdio.h>

#include "processors/sql/functions/functions.h"
#include "processors/sql/language/words.h"
#include "protocol/formats/iso_time.h"
#include "protocol/text/c_locale.h"

enum unit {
    UNIT_YEAR,
    UNIT_QUARTER,
    UNIT_MONTH,
    UNIT_WEEK,
    UNIT_DAY,
    UNIT_HOUR,
    UNIT_MINUTE,
    UNIT_SECOND,
    UNIT_MILLISECOND,
    UNIT_DOW,
    UNIT_DOY,
    UNIT_EPOCH,
    UNIT_NONE
};

static enum unit unit_of(struct bytes name)
{
    static const char *const names[UNIT_NONE] = { "year", "quarter", "month", "week", "day", "hour",
        "minute", "second", "millisecond", "dow", "doy", "epoch" };
    enum unit unit = UNIT_YEAR;
    while (unit < UNIT_NONE && !word_equal(name, names[unit]))
        unit++;
    return unit;
}

/* Return the day of the week, 0 for Monday. 1970-01-01 was a Thursday. */
static int weekday(int64_t time_ms)
{
    int64_t days = divide_down(time_ms, ISO_MS_PER_DAY);
    return (int)(((days + 3) % 7 + 7) % 7);
}

static int64_t truncate_to(int64_t time_ms, enum unit unit)
{
    struct sql_date date = sql_date_of(time_ms);
    if (unit == UNIT_WEEK)
        date.day -= weekday(time_ms); /* the 0th is the last day of the month before */
    if (unit == UNIT_YEAR)
        date.month = 1;
    if (unit == UNIT_QUARTER)
        date.month -= (date.month - 1) % 3;
    if (unit <= UNIT_MONTH)
        date.day = 1;
    date.hour = unit <= UNIT_DAY ? 0 : date.hour;
    date.minute = unit <= UNIT_HOUR ? 0 : date.minute;
    date.second = unit <= UNIT_MINUTE ? 0 : date.second;
    date.ms = unit <= UNIT_SECOND ? 0 : date.ms;
    return sql_time_of(&date);
}

static int64_t extract_from(int64_t time_ms, enum unit unit)
{
    struct sql_date date = sql_date_of(time_ms);
    switch (unit) {
    case UNIT_YEAR: return date.year;
    case UNIT_QUARTER: return (date.month + 2) / 3;
    case UNIT_MONTH: return date.month;
    case UNIT_WEEK: { /* ISO 8601: week 1 contains the year's first Thursday */
        int64_t thursday;
        if (__builtin_add_overflow(time_ms, (3 - weekday(time_ms)) * INT64_C(86400000), &thursday))
            thursday = time_ms;
        return (thursday - truncate_to(thursday, UNIT_YEAR)) / 604800000 + 1;
    }
    case UNIT_DAY: return date.day;
    case UNIT_HOUR: return date.hour;
    case UNIT_MINUTE: return date.minute;
    case UNIT_SECOND: return date.second;
    case UNIT_MILLISECOND: return date.ms;
    case UNIT_DOW: return (weekday(time_ms) + 1) % 7; /* 0 is Sunday */
    case UNIT_DOY: return (time_ms - truncate_to(time_ms, UNIT_YEAR)) / 86400000 + 1;
    case UNIT_EPOCH:
    case UNIT_NONE:
    default: return divide_down(time_ms, 1000);
    }
}

/* Parse the unit argument, a constant. function->variant is the last unit that is accepted. */
static const char *prepare_unit(struct sql_expr *expr, struct arena *arena)
{
    const struct sql_expr *name = expr->args[0];
    enum unit unit = name->kind == EXPR_LITERAL ? unit_of(value_bytes(name->constant)) : UNIT_NONE;
    expr->data = arena_copy(arena, &unit, sizeof(unit));
    if (!expr->data || (int)unit > expr->function->variant)
        return "the unit must be YEAR, QUARTER, MONTH, WEEK, DAY, HOUR, MINUTE, SECOND or "
               "MILLISECOND; EXTRACT also has DOW, DOY and EPOCH";
    return NULL;
}

static struct sql_value extract(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 1);
    return value_int(extract_from(time.i, *(const enum unit *)expr->data));
}

static struct sql_value truncate_time(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 1);
    return value_int(truncate_to(time.i, *(const enum unit *)expr->data));
}

/* ---- formats --------------------------------------------------------------------------------- */

/* A part of a format: `letter` as in Java's patterns, repeated `count` times; or a text. */
struct part {
    char letter;
    int count;
    struct bytes text;
};

/* Read the next part of a format: yyyy-MM-dd HH:mm:ss.SSS with 'text', or %Y-%m-%d %H:%M:%S. */
static bool next_part(struct bytes *format, bool percent, struct part *ret)
{
    static const char strftime_letters[] = "YmdHMSL", java_letters[] = "yMdHmsS";
    if (!format->len)
        return false;
    const uint8_t *at = format->data, *end = bytes_end(*format);
    *ret = (struct part){ 0, 1, bytes_of(at, 1) };
    size_t len = 1;
    if (percent && *at == '%' && end - at > 1) {
        const char *letter = strchr(strftime_letters, at[1]);
        len = 2;
        ret->text = bytes_of(at + 1, 1);
        if (letter) {
            ret->letter = java_letters[letter - strftime_letters];
            ret->count = at[1] == 'Y' ? 4 : at[1] == 'L' ? 3 : 2;
        }
    } else if (!percent && *at == '\'') {
        const uint8_t *close = at + 1 < end ? memchr(at + 1, '\'', (size_t)(end - at - 1)) : NULL;
        len = (size_t)((close ? close + 1 : end) - at);
        ret->text = close == at + 1 ? bytes_of(at, 1) : bytes_of(at + 1, len - 1 - (close != NULL));
    } else if (!percent && strchr("yYMdHmsS", *at)) {
        while (at + len < end && at[len] == *at)
            len++;
        ret->letter = (char)(*at == 'Y' ? 'y' : *at);
        ret->count = (int)len;
    }
    *format = bytes_of(at + len, format->len - len);
    return true;
}

static int *date_member(struct sql_date *date, char letter)
{
    switch (letter) {
    case 'y': return &date->year;
    case 'M': return &date->month;
    case 'd': return &date->day;
    case 'H': return &date->hour;
    case 'm': return &date->minute;
    case 's': return &date->second;
    default: return &date->ms;
    }
}

static struct sql_value format_time(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct out text = { 0 };
    struct part part;
    SQL_ARG(time, 0);
    SQL_ARG(format, 1);
    struct sql_date date = sql_date_of(time.i);
    struct bytes left = value_bytes(format);
    bool percent = memchr(format.p, '%', format.n);
    while (next_part(&left, percent, &part)) {
        int number = part.letter ? *date_member(&date, part.letter) : 0;
        if (!part.letter)
            out_bytes(&text, part.text.data, part.text.len);
        else
            out_printf(&text, "%0*d", part.count < 9 ? part.count : 9,
                part.letter == 'y' && part.count == 2 ? number % 100 : number);
    }
    struct sql_value result = sql_text_result(frame, bytes_of(text.data, text.len));
    out_done(&text);
    return result;
}

/* Read a number of up to `digits` digits. */
static bool take_number(struct bytes *text, int digits, int *ret)
{
    int number = 0, count = 0;
    for (; count < digits && text->len && c_isdigit(text->data[0]); count++) {
        number = number * 10 + text->data[0] - '0';
        *text = bytes_of(text->data + 1, text->len - 1);
    }
    *ret = number;
    return count > 0;
}

static struct sql_value parse_time(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_date date = { .year = 1970, .month = 1, .day = 1 };
    struct part part;
    SQL_ARG(text, 0);
    SQL_ARG(format, 1);
    struct bytes left = value_bytes(text), pattern = value_bytes(format);
    bool percent = memchr(format.p, '%', format.n), valid = true;
    while (valid && next_part(&pattern, percent, &part)) {
        if (part.letter) {
            int digits = part.count < 2 ? 9 : part.count < 9 ? part.count : 9;
            valid = take_number(&left, digits, date_member(&date, part.letter));
            date.year += part.letter == 'y' && part.count == 2 ? 2000 : 0;
        } else {
            valid = bytes_begin_with(left, part.text);
            left = bytes_of(left.data + part.text.len * valid, left.len - part.text.len * valid);
        }
    }
    struct sql_date same = sql_date_of(sql_time_of(&date));
    if (!valid || left.len || memcmp(&same, &date, sizeof(same)) != 0)
        return sql_row_fails(frame, "'%.*s' is not a time of the form '%.*s'",
            text.n > 60 ? 60 : (int)text.n, text.p, format.n > 60 ? 60 : (int)format.n, format.p);
    return value_int(sql_time_of(&date));
}

static struct sql_value to_timestamp(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(from, 0);
    return sql_convert(frame, from, expr->args[0]->type, sql_type_of(SQL_TIMESTAMP));
}

static struct sql_value now(const struct sql_expr *expr, struct sql_frame *frame)
{
    return value_int(frame->now_ms);
}

const struct sql_function sql_time_functions[] = {
    { "extract", "vt>i", extract, "EXTRACT(unit FROM time): a part of a time, such as its HOUR",
        prepare_unit, .variant = UNIT_EPOCH },
    { "date_trunc", "vt>t", truncate_time,
        "DATE_TRUNC('unit', time): the beginning of its hour, day, week and so on", prepare_unit,
        .variant = UNIT_MILLISECOND },
    { "date_format", "tv>v", format_time,
        "DATE_FORMAT(time, format): a text; formats are yyyy-MM-dd HH:mm:ss.SSS or %Y-%m-%d" },
    { "to_timestamp", "i>t", to_timestamp,
        "TO_TIMESTAMP(x [, format]): a time from ms since 1970 or from a text" },
    { "to_timestamp", "v>t", to_timestamp },
    { "to_timestamp", "vv>t", parse_time },
    { "now", ">t", now, "NOW(): the present time" },
    { "current_timestamp", ">t", now },
    { 0 },
};
