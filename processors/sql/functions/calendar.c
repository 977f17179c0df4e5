/* calendar.c - dates and times in UTC, in the calendar of ISO 8601. See eval.h. */
#include "processors/sql/language/eval.h"
#include "protocol/formats/iso_time.h"

struct sql_date sql_date_of(int64_t time_ms)
{
    int64_t days = time_ms / ISO_MS_PER_DAY, ms = time_ms % ISO_MS_PER_DAY;
    if (ms < 0) {
        days--;
        ms += ISO_MS_PER_DAY;
    }
    struct iso_date date = iso_date_of(days);
    return (struct sql_date){ .year = (int)date.year,
        .month = date.month,
        .day = date.day,
        .hour = (int)(ms / 3600000),
        .minute = (int)(ms / 60000 % 60),
        .second = (int)(ms / 1000 % 60),
        .ms = (int)(ms % 1000) };
}

int64_t sql_time_of(const struct sql_date *date)
{
    sql_wide days = iso_days_of((struct iso_date){ date->year, date->month, date->day });
    sql_wide ms = days * ISO_MS_PER_DAY + date->hour * INT64_C(3600000) +
                  date->minute * INT64_C(60000) + date->second * INT64_C(1000) + date->ms;
    return ms < INT64_MIN ? INT64_MIN : ms > INT64_MAX ? INT64_MAX : (int64_t)ms;
}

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
