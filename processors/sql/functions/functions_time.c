/* functions_time.c - functions of the calendar. All of them work in UTC. See functions.h. */
#include "processors/sql/functions/functions_time.h"

#include <math.h>

#include "processors/sql/language/bind.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

/* ---- units ----------------------------------------------------------------------------------- */

enum time_unit time_unit_arg(const struct sql_expr *expr)
{
    const struct sql_expr *name = expr->args[0];
    return name->kind == EXPR_LITERAL ? calendar_unit(value_bytes(name->constant)) : UNIT_NONE;
}

static enum time_unit unit_of(const struct sql_expr *expr)
{
    return *(const enum time_unit *)expr->data;
}

static void keep_unit(struct sql_expr *expr, struct arena *arena)
{
    enum time_unit *unit = expr->data = sql_new(arena, sizeof(*unit));
    *unit = time_unit_arg(expr);
}

/* Prepare a call whose first argument is a length of time. */
static const char *prepare_length(struct sql_expr *expr, struct arena *arena)
{
    keep_unit(expr, arena);
    if (unit_of(expr) > UNIT_MILLISECOND)
        return TIME_UNITS_TEXT;
    if (expr->type.kind == SQL_DATE && unit_of(expr) > UNIT_DAY)
        return "a DATE has no unit shorter than DAY; TIMESTAMPADD gives a TIMESTAMP";
    if (expr->args[expr->arg_count - 1]->type.kind == SQL_TIME && unit_of(expr) <= UNIT_DAY)
        return "a TIME has no unit longer than HOUR";
    return NULL;
}

static const char *prepare_part(struct sql_expr *expr, struct arena *arena)
{
    keep_unit(expr, arena);
    enum time_unit unit = unit_of(expr);
    uint8_t kind = expr->args[1]->type.kind;
    if (kind == SQL_TIME && (unit < UNIT_HOUR || unit > UNIT_EPOCH))
        return "a TIME has the parts HOUR, MINUTE, SECOND, MILLISECOND and EPOCH";
    if (kind == SQL_INTERVAL && (unit < UNIT_DAY || unit > UNIT_EPOCH))
        return "this interval has the parts DAY, HOUR, MINUTE, SECOND, MILLISECOND and EPOCH";
    if (kind == SQL_MONTHS && unit != UNIT_YEAR && unit != UNIT_MONTH)
        return "this interval has the parts YEAR and MONTH";
    return unit == UNIT_NONE ? TIME_UNITS_TEXT
               "; EXTRACT also has DOW, ISODOW, DOY, ISOYEAR, DECADE, CENTURY, MILLENNIUM and EPOCH"
                             : NULL;
}

/* ---- parts ----------------------------------------------------------------------------------- */

static struct sql_value extract(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 1);
    return value_int(calendar_part(time.i, unit_of(expr)));
}

/* All parts of a negative interval are negative. */
static struct sql_value extract_of_interval(const struct sql_expr *expr, struct sql_frame *frame)
{
    enum time_unit unit = unit_of(expr);
    SQL_ARG(length, 1);
    if (unit <= UNIT_MONTH)
        return value_int(unit == UNIT_YEAR ? length.i / 12 : length.i % 12);
    if (unit == UNIT_DAY || unit == UNIT_EPOCH)
        return value_int(length.i / (unit == UNIT_DAY ? ISO_MS_PER_DAY : 1000));
    return value_int(length.i % calendar_unit_ms(unit - 1) / calendar_unit_ms(unit));
}

static struct sql_value part(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 0);
    return value_int(calendar_part(time.i, (enum time_unit)expr->function->variant));
}

static struct sql_value name_of_part(const struct sql_expr *expr, struct sql_frame *frame)
{
    enum time_unit unit = (enum time_unit)expr->function->variant;
    SQL_ARG(time, 0);
    int64_t number = calendar_part(time.i, unit);
    const char *name =
        unit == UNIT_MONTH ? calendar_month_name(number) : calendar_weekday_name(number);
    return value_text(name, strlen(name));
}

static struct sql_value truncate_time(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 1);
    return calendar_truncate(time.i, unit_of(expr), &time.i) ? time : time_out_of_range(frame);
}

static struct sql_value bucket(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(size, 0);
    SQL_ARG(time, 1);
    /* The default is Monday, 2000-01-03, as in TimescaleDB and DuckDB. */
    struct sql_value origin =
        expr->arg_count > 2 ? sql_run(expr->args[2], frame) : value_int(INT64_C(946857600000));
    if (origin.tag == VALUE_NULL)
        return origin;
    if (size.i <= 0)
        return sql_row_fails(frame, "the size of a bucket must be 1 ms or more");
    int64_t since = (int64_t)(((sql_wide)time.i - origin.i) % size.i);
    return time_add(expr, frame, time.i, since < 0 ? -since - size.i : -since, UNIT_MILLISECOND);
}

/* ---- adding and subtracting ------------------------------------------------------------------ */

/* `variant` is 1, or -1 to subtract. */
static struct sql_value add_units(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(count, 1);
    SQL_ARG(time, 2);
    if (count.i == INT64_MIN)
        return time_out_of_range(frame);
    return time_add(expr, frame, time.i, count.i * expr->function->variant, unit_of(expr));
}

static struct sql_value date_of(int64_t time)
{
    return sql_calendar_convert(time, sql_type_of(SQL_TIMESTAMP), sql_type_of(SQL_DATE));
}

static struct sql_value add_months(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 0);
    SQL_ARG(count, 1);
    return time_add(expr, frame, date_of(time.i).i, count.i, UNIT_MONTH);
}

static struct sql_value last_day(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 0);
    int64_t day = date_of(time.i).i;
    struct iso_date date = iso_date_of(day);
    int days = calendar_month_days(date.year, date.month) - date.day;
    return time_add(expr, frame, day, days, UNIT_DAY);
}

static struct sql_value next_day(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 0);
    SQL_ARG(name, 1);
    int64_t day = date_of(time.i).i;
    for (int days = 1; days <= 7 && name.n >= 2; days++) {
        const char *whole = calendar_weekday_name(calendar_weekday(day + days));
        if (word_same(value_bytes(name), bytes_of(whole, name.n <= 3 ? name.n : strlen(whole))))
            return time_add(expr, frame, day, days, UNIT_DAY);
    }
    return sql_row_fails(
        frame, "'%.*s' is not a day of the week", name.n > 60 ? 60 : (int)name.n, name.p);
}

enum { WHOLE_UNITS, BOUNDARIES };

static struct sql_value difference(const struct sql_expr *expr, struct sql_frame *frame)
{
    enum time_unit unit = unit_of(expr);
    SQL_ARG(from, 1);
    SQL_ARG(to, 2);
    if (unit == UNIT_MILLISECOND)
        return __builtin_sub_overflow(to.i, from.i, &to.i) ? time_out_of_range(frame) : to;
    return value_int(expr->function->variant == WHOLE_UNITS
                         ? calendar_whole_units(from.i, to.i, unit)
                         : calendar_boundaries(from.i, to.i, unit));
}

static struct sql_value days_between(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(to, 0);
    SQL_ARG(from, 1);
    return value_int(calendar_boundaries(from.i, to.i, UNIT_DAY));
}

/* Count as Spark does: whole months between the same days or two last days of months; otherwise
 * with a fraction of 31 days, to eight digits. */
static struct sql_value months_between(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(to, 0);
    SQL_ARG(from, 1);
    struct iso_date a = iso_date_of(calendar_day(to.i)), b = iso_date_of(calendar_day(from.i));
    double months = (double)calendar_boundaries(from.i, to.i, UNIT_MONTH);
    if (a.day == b.day || (a.day == calendar_month_days(a.year, a.month) &&
                              b.day == calendar_month_days(b.year, b.month)))
        return value_double(months);
    int64_t seconds = (a.day - b.day) * INT64_C(86400) + calendar_clock(to.i) / 1000 -
                      calendar_clock(from.i) / 1000;
    return value_double(floor((months + (double)seconds / (31 * 86400)) * 1e8 + 0.5) / 1e8);
}

/* ---- making times ---------------------------------------------------------------------------- */

/* Read the arguments hour, minute and second. Returns the ms since midnight. */
static struct sql_value clock_at(const struct sql_expr *expr, struct sql_frame *frame, size_t first)
{
    SQL_ARG(hour, first);
    SQL_ARG(minute, first + 1);
    SQL_ARG(second, first + 2);
    if (hour.i < 0 || hour.i > 23 || minute.i < 0 || minute.i > 59 ||
        !(second.d >= 0 && second.d < 60))
        return sql_row_fails(frame, "there is no such time of day: hours end at 23, others at 59");
    int64_t ms = llround(second.d * 1e6) / 1000; /* 1.001 * 1000 is less than 1001 */
    return value_int((hour.i * 60 + minute.i) * 60000 + (ms < 60000 ? ms : 59999));
}

static struct sql_value make_time(const struct sql_expr *expr, struct sql_frame *frame)
{
    return clock_at(expr, frame, 0);
}

static struct sql_value make_date(const struct sql_expr *expr, struct sql_frame *frame)
{
    int64_t time;
    SQL_ARG(year, 0);
    SQL_ARG(month, 1);
    SQL_ARG(day, 2);
    struct sql_value clock = expr->arg_count > 3 ? clock_at(expr, frame, 3) : value_int(0);
    if (clock.tag == VALUE_NULL)
        return clock;
    if (!calendar_time(year.i, month.i, day.i, clock.i, &time))
        return sql_row_fails(frame, "there is no date %lld-%02lld-%02lld", (long long)year.i,
            (long long)month.i, (long long)day.i);
    return expr->type.kind == SQL_DATE ? date_of(time) : value_int(time);
}

static struct sql_value cast(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(from, 0);
    return sql_convert(frame, from, expr->args[0]->type, expr->type);
}

static void bind_text(struct sql_binder *binder, struct sql_expr *expr)
{
    bind_check_literal(binder, expr->args[0], expr->type);
}

/* Count the units `variant` from 1970. */
static struct sql_value since_1970(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(count, 0);
    return time_add(expr, frame, 0, count.i, (enum time_unit)expr->function->variant);
}

static struct sql_value from_fraction(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(seconds, 0);
    if (!(fabs(seconds.d) < 9e12)) /* its microseconds must fit into 64 bits */
        return time_out_of_range(frame);
    return value_int(divide_down(llround(seconds.d * 1e6), 1000));
}

static struct sql_value with_precision(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(count, 0);
    SQL_ARG(digits, 1);
    if (digits.i != 0 && digits.i != 3)
        return sql_row_fails(frame, "the precision is 0 for seconds, or 3 for milliseconds");
    return time_add(expr, frame, 0, count.i, digits.i ? UNIT_MILLISECOND : UNIT_SECOND);
}

/* Divide by `variant`, rounding down. */
static struct sql_value divided(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(count, 0);
    return value_int(divide_down(count.i, expr->function->variant));
}

static struct sql_value unix_micros(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 0);
    return __builtin_mul_overflow(time.i, 1000, &time.i) ? time_out_of_range(frame) : time;
}

static struct sql_value epoch(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(time, 0);
    return value_double((double)time.i / 1000);
}

static const char *refuse_unix(struct sql_expr *expr, struct arena *arena)
{
    return expr->type.kind == SQL_TIMESTAMP
               ? "FROM_UNIXTIME takes seconds in Spark and Flink, but ms in ksqlDB: write "
                 "TIMESTAMP_SECONDS(n) or TIMESTAMP_MILLIS(n)"
               : "UNIX_TIMESTAMP gives seconds in Spark and Flink, but ms in ksqlDB: write "
                 "UNIX_SECONDS(time) or UNIX_MILLIS(time)";
}

static struct sql_value now(const struct sql_expr *expr, struct sql_frame *frame)
{
    return sql_calendar_convert(frame->now_ms, sql_type_of(SQL_TIMESTAMP), expr->type);
}

const struct sql_function sql_time_functions[] = {
    { "extract", "vt>i", extract, "EXTRACT(unit FROM time): a part of a time, such as its HOUR",
        prepare_part },
    { "extract", "vT>i", extract, NULL, prepare_part },
    { "extract", "vn>i", extract_of_interval, NULL, prepare_part },
    { "extract", "vY>i", extract_of_interval, NULL, prepare_part },
    { "date_part", "vt>i", extract, "DATE_PART('unit', time): the same as EXTRACT", prepare_part },
    { "date_part", "vT>i", extract, NULL, prepare_part },
    { "date_part", "vn>i", extract_of_interval, NULL, prepare_part },
    { "date_part", "vY>i", extract_of_interval, NULL, prepare_part },
    { "year", "t>i", part, "YEAR(time): its year; also QUARTER, MONTH, WEEK, DAY and DAYOFYEAR",
        .variant = UNIT_YEAR },
    { "quarter", "t>i", part, .variant = UNIT_QUARTER },
    { "month", "t>i", part, .variant = UNIT_MONTH },
    { "week", "t>i", part, .variant = UNIT_WEEK },
    { "weekofyear", "t>i", part, .variant = UNIT_WEEK },
    { "day", "t>i", part, .variant = UNIT_DAY },
    { "dayofmonth", "t>i", part, .variant = UNIT_DAY },
    { "dayofyear", "t>i", part, .variant = UNIT_DOY },
    { "dayofweek", "t>i", part, "DAYOFWEEK(time): 1 for Sunday to 7 for Saturday",
        .variant = UNIT_DAYOFWEEK },
    { "weekday", "t>i", part, "WEEKDAY(time): 0 for Monday to 6 for Sunday",
        .variant = UNIT_WEEKDAY },
    { "isodow", "t>i", part, .variant = UNIT_ISODOW },
    { "isoyear", "t>i", part, .variant = UNIT_ISOYEAR },
    { "hour", "t>i", part, "HOUR(time): its hour; also MINUTE and SECOND", .variant = UNIT_HOUR },
    { "hour", "T>i", part, .variant = UNIT_HOUR },
    { "minute", "t>i", part, .variant = UNIT_MINUTE },
    { "minute", "T>i", part, .variant = UNIT_MINUTE },
    { "second", "t>i", part, .variant = UNIT_SECOND },
    { "second", "T>i", part, .variant = UNIT_SECOND },
    { "dayname", "t>v", name_of_part, "DAYNAME(time): Monday and so on", .variant = UNIT_WEEKDAY },
    { "monthname", "t>v", name_of_part, "MONTHNAME(time): January and so on",
        .variant = UNIT_MONTH },
    { "date_trunc", "vt>t", truncate_time,
        "DATE_TRUNC('unit', time [, zone]): the beginning of its hour, day, week and so on",
        prepare_length },
    { "date_trunc", "vT>T", truncate_time, NULL, prepare_length },
    { "time_bucket", "nt>t", bucket,
        "TIME_BUCKET(interval, time [, origin]): the beginning of its interval" },
    { "time_bucket", "ntt>t", bucket },
    { "date_bin", "ntt>t", bucket },

    { "timestampadd", "vit>t", add_units,
        "TIMESTAMPADD(unit, n, time): n units later; also DATEADD and TIMEADD", prepare_length,
        .variant = 1 },
    { "timestampadd", "viT>T", add_units, NULL, prepare_length, .variant = 1 },
    { "dateadd", "vit>t", add_units, NULL, prepare_length, .variant = 1 },
    { "dateadd", "viD>D", add_units, NULL, prepare_length, .variant = 1 },
    { "date_add", "vit>t", add_units, NULL, prepare_length, .variant = 1 },
    { "date_add", "viD>D", add_units, NULL, prepare_length, .variant = 1 },
    { "timeadd", "viT>T", add_units, NULL, prepare_length, .variant = 1 },
    { "timestampsub", "vit>t", add_units,
        "TIMESTAMPSUB(unit, n, time): n units earlier; also DATESUB and TIMESUB", prepare_length,
        .variant = -1 },
    { "datesub", "viD>D", add_units, NULL, prepare_length, .variant = -1 },
    { "timesub", "viT>T", add_units, NULL, prepare_length, .variant = -1 },
    { "add_months", "ti>D", add_months, "ADD_MONTHS(date, n): the date n months later" },
    { "last_day", "t>D", last_day, "LAST_DAY(date): the last day of its month" },
    { "next_day", "tv>D", next_day, "NEXT_DAY(date, 'Monday'): the first such day after it" },
    { "timestampdiff", "vtt>i", difference,
        "TIMESTAMPDIFF(unit, from, to): the whole units between two times", prepare_length,
        .variant = WHOLE_UNITS },
    { "timestampdiff", "vTT>i", difference, NULL, prepare_length, .variant = WHOLE_UNITS },
    { "date_diff", "vtt>i", difference,
        "DATE_DIFF(unit, from, to): how many units begin between two times", prepare_length,
        .variant = BOUNDARIES },
    { "date_diff", "vTT>i", difference, NULL, prepare_length, .variant = BOUNDARIES },
    { "date_diff", "tt>i", days_between },
    { "datediff", "tt>i", days_between, "DATEDIFF(to, from): the days between two dates" },
    { "datediff", "vtt>i", difference, NULL, prepare_length, .variant = BOUNDARIES },
    { "months_between", "tt>d", months_between,
        "MONTHS_BETWEEN(to, from): the months between two times, with a fraction" },

    { "make_date", "iii>D", make_date, "MAKE_DATE(year, month, day): a DATE" },
    { "make_time", "iid>T", make_time, "MAKE_TIME(hour, minute, second): a TIME" },
    { "make_timestamp", "iiiiid>t", make_date,
        "MAKE_TIMESTAMP(year, month, day, hour, minute, second): a TIMESTAMP" },
    { "to_timestamp", "i>t", cast,
        "TO_TIMESTAMP(x [, pattern [, zone]]): a time from ms since 1970 or from a text" },
    { "to_timestamp", "v>t", cast, .bind = bind_text },
    { "to_timestamp", "t>t", cast },
    { "to_date", "v>D", cast, "TO_DATE(x [, pattern]): the date of a time or a text" },
    { "to_date", "t>D", cast },
    { "date", "v>D", cast },
    { "date", "t>D", cast },
    { "timestamp_seconds", "i>t", since_1970,
        "TIMESTAMP_SECONDS(n): a time from seconds since 1970; also _MILLIS and _MICROS",
        .variant = UNIT_SECOND },
    { "timestamp_seconds", "d>t", from_fraction },
    { "timestamp_millis", "i>t", cast },
    { "timestamp_micros", "i>t", divided, .variant = 1000 },
    { "to_timestamp_ltz", "ii>t", with_precision },
    { "date_from_unix_date", "i>D", since_1970, "DATE_FROM_UNIX_DATE(n): n days after 1970-01-01",
        .variant = UNIT_DAY },
    { "from_days", "i>D", since_1970, .variant = UNIT_DAY },
    { "unix_seconds", "t>i", divided,
        "UNIX_SECONDS(time): seconds since 1970; also _MILLIS, _MICROS, and _DATE for days",
        .variant = 1000 },
    { "unix_millis", "t>i", divided, .variant = 1 },
    { "unix_micros", "t>i", unix_micros },
    { "unix_date", "t>i", divided, .variant = ISO_MS_PER_DAY },
    { "epoch", "t>d", epoch,
        "EPOCH(time): seconds since 1970, or of an interval, with a fraction" },
    { "epoch", "n>d", epoch },
    { "epoch_ms", "t>i", divided, .variant = 1 },
    { "epoch_ms", "n>i", divided, .variant = 1 },
    { "epoch_ms", "i>t", cast },
    { "windowstart", "t>i", divided, .variant = 1 }, /* see bind_time_name */
    { "windowend", "t>i", divided, .variant = 1 },
    { "from_unixtime", "i>t", cast, NULL, refuse_unix },
    { "unix_timestamp", ">i", now, NULL, refuse_unix },
    { "unix_timestamp", ".>i", cast, NULL, refuse_unix },

    { "now", ">t", now, "NOW(): the present time; also CURRENT_TIMESTAMP, _DATE and _TIME" },
    { "current_timestamp", ">t", now },
    { "localtimestamp", ">t", now },
    { "current_date", ">D", now },
    { "today", ">D", now },
    { "current_time", ">T", now },
    { "localtime", ">T", now },
    { 0 },
};
