/* convert_time.c - see convert_time.h. */
#include "processors/sql/language/convert_time.h"

#include "processors/sql/time/calendar.h"
#include "processors/sql/time/interval.h"

/* The years 0000 to 9999. A number beyond them has another meaning, such as 20260131. */
enum { NUMBER_DAYS_MIN = -719528, NUMBER_DAYS_MAX = 2932896 };

bool sql_time_read(struct bytes text, int64_t *ret_ms)
{
    struct iso_time time;
    if (iso_time_read(text, &time))
        return false;
    *ret_ms = time.ms;
    return true;
}

void sql_time_write(struct out *out, int64_t time_ms)
{
    uint8_t text[ISO_TIME_SIZE_MAX];
    out_bytes(out, text, iso_time_write(time_ms, text));
}

void sql_calendar_write(struct out *out, int64_t value, struct sql_type type)
{
    uint8_t text[ISO_TIME_SIZE_MAX];
    if (type.kind == SQL_MONTHS)
        interval_write_months(out, value);
    else if (type.kind == SQL_TIME)
        out_bytes(out, text, iso_clock_write(value, 1000, text));
    else
        out_bytes(
            out, text, iso_time_write(value * ISO_MS_PER_DAY, text) - strlen("T00:00:00.000Z"));
}

bool sql_local_time_read(struct bytes text, int64_t *ret_ms)
{
    size_t len = 0;
    if (!sql_time_read(text, ret_ms))
        return false;
    while (len < text.len && text.data[len] != ':')
        len++;
    while (len < text.len && strchr("0123456789:.,", text.data[len]))
        len++;
    return sql_time_read(bytes_of(text.data, len), ret_ms);
}

bool sql_calendar_read(struct bytes text, struct sql_type type, int64_t *ret)
{
    int64_t ms;
    if (type.kind == SQL_MONTHS) {
        struct interval interval;
        bool valid = !interval_read(text, &interval) && interval.unit == INTERVAL_MONTHS;
        *ret = interval.count;
        return valid;
    }
    if (type.kind == SQL_TIME && iso_clock_read(text, 1000, ret) == 0)
        return true;
    if (!sql_local_time_read(text, &ms) ||
        (type.kind == SQL_TIME && !memchr(text.data, ':', text.len)))
        return false;
    *ret = sql_calendar_convert(ms, sql_type_of(SQL_TIMESTAMP), type).i;
    return true;
}

bool sql_calendar_fits(struct bytes text, struct sql_type type)
{
    int64_t value;
    if (type.kind == SQL_TIME)
        return iso_clock_read(text, 1000, &value) == 0;
    return sql_calendar_read(text, type, &value) && !memchr(text.data, ':', text.len);
}

/* Return whether a number is yyyyMMdd of the years 1900 to 2099. */
static bool is_compact_date(int64_t number)
{
    int64_t year = number / 10000, month = number / 100 % 100, day = number % 100;
    return year >= 1900 && year < 2100 && month >= 1 && month <= 12 && day >= 1 && day <= 31;
}

const char *sql_time_literal_fault(struct bytes text)
{
    const int64_t least_ms = 10000000000; /* seconds have fewer digits until the year 2286 */
    struct sql_value ms;
    if (!sql_text_read(text, sql_type_of(SQL_BIGINT), &ms) || ms.i <= 0)
        return NULL;
    /* After a date can come HHmm, HHmmss or HHmmssSSS. */
    if (ms.i >= least_ms && !is_compact_date(ms.i / 10000) && !is_compact_date(ms.i / 1000000) &&
        !is_compact_date(ms.i / 1000000000))
        return NULL;
    return "these digits would be ms since 1970: write '2026-01-31 10:30:00', "
           "TO_TIMESTAMP(text, pattern), TIMESTAMP_SECONDS(n) or TIMESTAMP_MILLIS(n)";
}

bool sql_calendar_read_number(struct bytes json, struct sql_type type, struct sql_value *ret)
{
    if (type.kind == SQL_MONTHS || !sql_text_read(json, sql_type_of(SQL_BIGINT), ret))
        return false;
    return type.kind == SQL_TIME ? ret->i >= 0 && ret->i < ISO_MS_PER_DAY
                                 : ret->i >= NUMBER_DAYS_MIN && ret->i <= NUMBER_DAYS_MAX;
}

bool sql_interval_read(struct bytes text, int64_t *ret_ms)
{
    struct interval interval;
    bool valid = !interval_read(text, &interval) && interval.unit == INTERVAL_MS;
    *ret_ms = interval.count;
    return valid;
}

bool sql_calendar_converts(struct sql_type from, struct sql_type to)
{
    return (from.kind == SQL_TIMESTAMP && to.kind != SQL_MONTHS) ||
           (from.kind == SQL_DATE && to.kind == SQL_TIMESTAMP) ||
           (from.kind == SQL_MONTHS && to.kind == SQL_BIGINT);
}

struct sql_value sql_calendar_convert(int64_t value, struct sql_type from, struct sql_type to)
{
    if (from.kind == SQL_DATE)
        return value_int(value * ISO_MS_PER_DAY);
    if (to.kind == SQL_DATE) {
        int64_t days = calendar_day(value);
        return value_int(days < -SQL_DATE_DAYS_MAX ? -SQL_DATE_DAYS_MAX : days);
    }
    if (to.kind == SQL_TIME)
        return value_int(calendar_clock(value));
    return value_int(value);
}
