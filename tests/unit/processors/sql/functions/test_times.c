/* The types of times, their literals, operators and functions, and the bounds of windows. */
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

/* A SELECT list, and its row. After "error: " comes a part of the message. */
struct example {
    const char *items, *row;
};

static void check_examples(const struct example *examples, size_t count)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    sql_topics_add(&topics, "t", 0, 1000, NULL,
        "{\"d\":\"2024-02-29\",\"c\":\"23:30:05.25\",\"days\":-1,\"ms\":1500,\"big\":20260131,"
        "\"at\":\"2026-03-07T15:04:05.678Z\",\"zone\":\"Asia/Kolkata\"}");
    for (size_t i = 0; i < count; i++) {
        char *script = mem_printf("CREATE STREAM t (d DATE, c TIME, days DATE, ms TIME, big DATE,"
                                  " at TIMESTAMP, zone VARCHAR); SELECT %s FROM t",
            examples[i].items);
        char *row = sql_test_select(&topics, script, ENGINE_ANY, 0);
        row[strcspn(row, "\n")] = '\0';
        if (strncmp(examples[i].row, "error: ", 7) == 0)
            cr_expect(strstr(row, examples[i].row + 7), "%s\n%s", examples[i].items, row);
        else
            cr_expect_str_eq(row, examples[i].row, "%s\n%s", examples[i].items, row);
        mem_free(row);
        mem_free(script);
    }
    sql_topics_done(&topics);
}

TEST(times, dates_and_times_are_read_and_cast)
{
    static const struct example examples[] = {
        { "d, c, days, ms", "2024-02-29|23:30:05.250|1969-12-31|00:00:01.500" },
        { "CAST(at AS DATE), CAST(at AS TIME), CAST(d AS TIMESTAMP)",
            "2026-03-07|15:04:05.678|2024-02-29T00:00:00.000Z" },
        { "CAST(TO_TIMESTAMP(-1) AS DATE), CAST(TO_TIMESTAMP(-1) AS TIME)",
            "1969-12-31|23:59:59.999" },
        { "CAST('2026-01-01 23:00:00-05:00' AS DATE)", "2026-01-01" },
        { "CAST('14 months' AS INTERVAL YEAR TO MONTH)", "1 year 2 months" },
        { "d < at, d = '2024-02-29', c > '23:30', EXTRACT(YEAR FROM d)", "true|true|true|2024" },
        { "CAST(5 AS DATE)", "error: can't convert" },
        { "d = '2023-02-29'", "error: is not a DATE" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

TEST(times, literals)
{
    static const struct example examples[] = {
        { "DATE '2026-01-31', TIME '10:30', TIMESTAMP WITH TIME ZONE '2026-01-31 10:30+01'",
            "2026-01-31|10:30:00.000|2026-01-31T09:30:00.000Z" },
        { "TIMESTAMP '2026-07-01 12:00 Europe/Berlin'", "2026-07-01T10:00:00.000Z" },
        { "CAST(d AS TIMESTAMP(3) WITH LOCAL TIME ZONE)", "2024-02-29T00:00:00.000Z" },
        { "DATE '2026-02-30'", "error: not a DATE" },
        { "TIME '24:00'", "error: not a TIME" },
        { "INTERVAL '1' MONTH, INTERVAL '1 year 2 months', INTERVAL '-1-6' YEAR TO MONTH",
            "1 month|1 year 2 months|-1 year -6 months" },
        { "INTERVAL 3 DAYS, INTERVAL '1.5' SECOND, INTERVAL '1 02:00' DAY TO MINUTE",
            "259200000|1500|93600000" },
        { "INTERVAL -1 HOUR, INTERVAL '-1' HOUR, INTERVAL 1 MINUTE 2 SECONDS, INTERVAL (1 + 1) "
          "SECOND",
            "-3600000|-3600000|62000|2000" },
        { "INTERVAL '250', INTERVAL '5m', INTERVAL 'PT1M1S', INTERVAL '1 day -00:00:01.5'",
            "250|300000|61000|86398500" },
        { "INTERVAL '1 day' - INTERVAL '1 hour' w, CAST('-2s' AS INTERVAL)", "82800000|-2000" },
        { "INTERVAL '1.5 ms'", "error: whole number of milliseconds" },
        { "INTERVAL '1' MICROSECOND", "error: whole number of milliseconds" },
        { "INTERVAL '1' FORTNIGHT", "error: the unit of an interval" },
        { "INTERVAL '1 day' MONTH", "error: unit twice" },
        { "INTERVAL '1 month 1 day'", "error: both months and days" },
        { "INTERVAL '1 24:00' DAY TO MINUTE", "error: beyond its range" },
        { "INTERVAL '1' DAY TO MONTH", "error: the fields of an interval" },
        { "INTERVAL '1e18' DAY", "error: too long" },
        { "CURRENT_DATE = CAST(CURRENT_TIMESTAMP AS DATE), CURRENT_TIME = CAST(NOW() AS TIME)",
            "true|true" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

TEST(times, arithmetic)
{
    static const struct example examples[] = {
        { "date '1998-12-01' - interval '90' day (3), d + INTERVAL '1' YEAR, at - '1 month'",
            "1998-09-02T00:00:00.000Z|2025-02-28T00:00:00.000Z|2026-02-07T15:04:05.678Z" },
        { "d + 1, 1 + d, d - 60, d - DATE '2024-01-01', d - '2024-01-01'",
            "2024-03-01|2024-03-01|2023-12-31|59|59" },
        { "c + INTERVAL '1' HOUR, c - ms, d + c",
            "00:30:05.250|84603750|2024-02-29T23:30:05.250Z" },
        { "INTERVAL '1' YEAR * 2 - INTERVAL '1' MONTH, INTERVAL '1' HOUR * 1.5, (c - ms) / (c - "
          "ms)",
            "1 year 11 months|5400000|1.0" },
        { "d + 9223372036854775807", "error: outside the range" },
        { "at + INTERVAL '1' YEAR * 400000000", "error: outside the range" },
        { "INTERVAL '1' MONTH > INTERVAL '30' DAY", "error: can't combine" },
        { "'5' + 1", "error: can't combine" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

TEST(times, functions)
{
    static const struct example examples[] = {
        { "YEAR(at), QUARTER(at), WEEK(at), DAYOFWEEK(at), WEEKDAY(at), HOUR(c), DAYNAME(d)",
            "2026|1|10|7|5|23|Thursday" },
        { "EXTRACT(ISOYEAR FROM DATE '2021-01-03'), DATE_PART('week', DATE '2021-01-03')",
            "2020|53" },
        { "EXTRACT(EPOCH FROM TO_TIMESTAMP(-1)), DATE_TRUNC('week', TO_TIMESTAMP(-1))",
            "-1|1969-12-29T00:00:00.000Z" },
        { "EXTRACT(HOUR FROM INTERVAL '-36' HOUR), EXTRACT(MONTH FROM INTERVAL '14' MONTH)",
            "-12|2" },
        { "EXTRACT(YEAR FROM c)", "error: a TIME has the parts" },
        { "DATE_TRUNC('year', TO_TIMESTAMP(-9223372036854775808))", "error: outside the range" },
        { "FLOOR(at TO HOUR), TIME_BUCKET(INTERVAL '15' MINUTE, TO_TIMESTAMP(-1))",
            "2026-03-07T15:00:00.000Z|1969-12-31T23:45:00.000Z" },
        { "TIMESTAMPADD(MONTH, -1, at), DATEADD(DAYS, 1, d), TIMESUB(MINUTES, 1, ms)",
            "2026-02-07T15:04:05.678Z|2024-03-01|23:59:01.500" },
        { "DATEADD(HOURS, 1, d)", "error: no unit shorter than DAY" },
        { "DATE_ADD('2016-07-30', 1), ADD_MONTHS(d, 12), LAST_DAY('2100-02-01'), NEXT_DAY(d, 'TH')",
            "2016-07-31|2025-02-28|2100-02-28|2024-03-07" },
        { "DATEDIFF(at, d), DATE_DIFF('month', d, d + 1), TIMESTAMPDIFF(MONTH, d, d + 1)",
            "737|1|0" },
        { "MONTHS_BETWEEN('1997-02-28 10:30:00', '1996-10-30')", "3.94959677" },
        { "MAKE_DATE(2024, 2, 29), MAKE_TIME(1, 2, 1.001), MAKE_TIMESTAMP(1969, 12, 31, 1, 2, 3)",
            "2024-02-29|01:02:01.001|1969-12-31T01:02:03.000Z" },
        { "MAKE_DATE(2023, 2, 29)", "error: there is no date" },
        { "TIMESTAMP_SECONDS(1.5), UNIX_SECONDS(at), UNIX_DATE(days), FROM_UNIXTIME(60, 'mm')",
            "1970-01-01T00:00:01.500Z|1772895845|-1|01" },
        { "FROM_UNIXTIME(60)", "error: seconds in Spark and Flink, but ms in ksqlDB" },
        { "UNIX_TIMESTAMP(at)", "error: seconds in Spark and Flink, but ms in ksqlDB" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

TEST(times, zones)
{
    static const struct example examples[] = {
        { "at AT TIME ZONE zone, FROM_UTC_TIMESTAMP(at, '-08:00'), TO_UTC_TIMESTAMP(at, 'UTC+1')",
            "2026-03-07T20:34:05.678Z|2026-03-07T07:04:05.678Z|2026-03-07T14:04:05.678Z" },
        { "TO_UTC_TIMESTAMP('2026-03-29 02:30', 'Europe/Berlin')", "2026-03-29T01:30:00.000Z" },
        { "TO_UTC_TIMESTAMP('2026-10-25 02:30', 'Europe/Berlin')", "2026-10-25T00:30:00.000Z" },
        { "CONVERT_TZ('2100-07-01', 'Australia/Sydney', 'America/New_York')",
            "2100-06-30T10:00:00.000Z" },
        { "DATE_TRUNC('day', TIMESTAMP '2018-11-04 12:00', 'America/Sao_Paulo')",
            "2018-11-04T03:00:00.000Z" },
        { "DATE_TRUNC('hour', TIMESTAMP '2026-10-25 01:30', 'Europe/Berlin')",
            "2026-10-25T01:00:00.000Z" },
        { "at AT TIME ZONE NULL", "NULL" },
        { "at AT TIME ZONE (zone || 'x')", "error: there is no time zone" },
        { "at AT TIME ZONE 'Europe'", "error: there is no time zone 'Europe'" },
        { "at AT TIME ZONE 'Europe/../UTC'", "error: there is no time zone" },
        { "DATE_TRUNC('day', at AT TIME ZONE zone) AT TIME ZONE zone",
            "error: local time already" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

TEST(times, patterns)
{
    static const struct example examples[] = {
        { "DATE_FORMAT(at, 'EEE, d MMM yy hh:mm:ss.S a ''o''''clock''')",
            "Sat, 7 Mar 26 03:04:05.6 PM o'clock" },
        { "FORMAT_TIMESTAMP(at, 'YYYY-MM-ddTHH:mmXXX VV z Z', zone)",
            "2026-03-07T20:34+05:30 Asia/Kolkata IST +0530" },
        { "STRFTIME(at, '%a %e %B %G-W%V %-I%P %f %j %%'), FORMAT_TIME(c, 'k.mm')",
            "Sat  7 March 2026-W10 3pm 678000 066 %|23.30" },
        { "DATE_FORMAT(at, 'yyyy-ww')", "error: %V" },
        { "DATE_FORMAT(at, 'YYYY-MM-DD')", "error: day of the year" },
        { "DATE_FORMAT(at, '%H:%i')", "error: %i in the pattern is not supported" },
        { "DATE_FORMAT(at, zone)", "error: is not supported" },
        { "FORMAT_TIME(c, 'dd')", "error: a part of a date" },
        { "TO_TIMESTAMP('2026-03-07 15:04:05.50', 'yyyy-MM-dd HH:mm:ss.SS')",
            "2026-03-07T15:04:05.500Z" },
        { "PARSE_TIMESTAMP('07/MAR/2026:15:04 -0700', 'dd/MMM/yyyy:HH:mm[:ss] Z', zone)",
            "2026-03-07T22:04:00.000Z" },
        { "PARSE_TIMESTAMP('20260307', 'yyyyMMdd', zone), PARSE_TIME('12:05 am', 'h:mm a')",
            "2026-03-06T18:30:00.000Z|00:05:00.000" },
        { "STRPTIME('2020-W53-7', '%G-W%V-%u'), TO_DATE('1.2.69', '%d.%m.%y')",
            "2021-01-03T00:00:00.000Z|1969-02-01" },
        { "TO_TIMESTAMP('3:00', 'h:mm')", "error: needs AM or PM" },
        { "TO_DATE('2026-02-29', 'yyyy-MM-dd')", "error: not a time of the form" },
        { "TO_DATE('2026-366', 'yyyy-DDD')", "error: not a time of the form" },
        { "TO_DATE('26-02-01', 'yyyy-MM-dd')", "error: not a time of the form" },
        { "TO_DATE('2026111', 'yyyyMMdd')", "error: not a time of the form" },
        { "TO_DATE('Mon 2026-03-07', 'EEE yyyy-MM-dd')", "error: not a time of the form" },
        { "PARSE_TIME('10:60', 'HH:mm')", "error: not a time of the form" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

/* ---- windows --------------------------------------------------------------------------------- */

/* Run a continuous query, and compare the values that it writes with those of the SELECT. */
static void check_windows(const char *hint, const char *select, const char *rows)
{
    static const char *const times[] = { "2026-03-28T22:59:59Z", "2026-03-28T23:00:00Z",
        "2026-03-29T21:59:59Z", "2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z",
        "2026-10-25T22:59:59Z" };
    static const char stream[] = "CREATE STREAM t (k BIGINT, at TIMESTAMP, WATERMARK FOR at);";
    struct sql_topics topics, written;
    sql_topics_init(&topics);
    sql_topics_init(&written);
    for (size_t i = 0; i < ARRAY_COUNT(times); i++) {
        char *value = mem_printf("{\"k\":1,\"at\":\"%s\"}", times[i]);
        sql_topics_add(&topics, "t", 0, 1000, NULL, value);
        mem_free(value);
    }
    char *script = mem_printf("%s %s CREATE TABLE o AS %s", stream, hint, select);
    char *query = mem_printf("%s %s", stream, select);
    char *error = sql_test_live_to(&topics, script, &written);
    cr_assert_null(error, "%s: %s", select, error);
    char *results[] = {
        sql_test_select(&written,
            "CREATE TABLE o (id VARCHAR PRIMARY KEY, s VARCHAR, e VARCHAR, n BIGINT);"
            "SELECT s, e, n FROM o",
            ENGINE_ANY, 0),
        *hint ? NULL : sql_test_select(&topics, query, ENGINE_ANY, 0),
    };
    for (size_t i = 0; i < ARRAY_COUNT(results) && results[i]; i++) {
        sql_test_sort(results[i]);
        cr_expect_str_eq(results[i], rows, "%s (%zu)\n%s", select, i, results[i]);
        mem_free(results[i]);
    }
    mem_free(query);
    mem_free(script);
    sql_topics_done(&written);
    sql_topics_done(&topics);
}

#define BOUNDS                                                                                     \
    "SELECT DATE_FORMAT(window_start, 'MM-dd HH:mm:ss') AS s,"                                     \
    " DATE_FORMAT(window_end, 'MM-dd HH:mm:ss.SSS') AS e, COUNT(*) AS n FROM "
#define BY_WINDOW " GROUP BY window_start, window_end"

TEST(times, days_of_a_zone_follow_its_clocks)
{
    static const char days[] = "03-27 23:00:00|03-28 23:00:00.000|1\n"
                               "03-28 23:00:00|03-29 22:00:00.000|2\n"
                               "10-24 22:00:00|10-25 23:00:00.000|3\n";
    check_windows("",
        BOUNDS "TUMBLE(TABLE t, DESCRIPTOR(at), 1 DAY, TIME ZONE 'Europe/Berlin')" BY_WINDOW, days);
    check_windows(
        "", BOUNDS "t WINDOW TUMBLING (SIZE 1 DAY, TIME ZONE 'Europe/Berlin') GROUP BY k", days);
    /* 02:45 is skipped in March and repeated in October. */
    check_windows("",
        BOUNDS
        "TUMBLE(TABLE t, DESCRIPTOR(at), 1 DAY, '02:45', TIME ZONE 'Europe/Berlin')" BY_WINDOW,
        "03-28 01:45:00|03-29 01:00:00.000|2\n03-29 01:00:00|03-30 00:45:00.000|1\n"
        "10-24 00:45:00|10-25 00:45:00.000|1\n10-25 00:45:00|10-26 01:45:00.000|2\n");
}

TEST(times, a_window_can_have_a_negative_offset)
{
    check_windows("", BOUNDS "TUMBLE(TABLE t, DESCRIPTOR(at), 1 DAY, INTERVAL '-1' HOUR)" BY_WINDOW,
        "03-27 23:00:00|03-28 23:00:00.000|1\n03-28 23:00:00|03-29 23:00:00.000|2\n"
        "10-24 23:00:00|10-25 23:00:00.000|3\n");
}

TEST(times, a_session_ends_as_where_its_syntax_comes_from)
{
    static const char flink[] = BOUNDS "SESSION(TABLE t, DESCRIPTOR(at), 1 DAY)" BY_WINDOW;
    static const char ksql[] = BOUNDS "t WINDOW SESSION (1 DAY) GROUP BY k";
    static const char old[] =
        "03-28 22:59:59|03-29 21:59:59.001|3\n10-25 00:30:00|10-25 22:59:59.001|3\n";
    check_windows(
        "", flink, "03-28 22:59:59|03-30 21:59:59.000|3\n10-25 00:30:00|10-26 22:59:59.000|3\n");
    check_windows(
        "", ksql, "03-28 22:59:59|03-29 21:59:59.000|3\n10-25 00:30:00|10-25 22:59:59.000|3\n");
    check_windows(SQL_DIALECT_7, flink, old);
    check_windows(SQL_DIALECT_7, ksql, old);
}

/* Check that a query writes a value, over records whose last one is an hour late. */
static void check_written(const char *query, const char *value)
{
    static const int minutes[] = { 0, 61, 62, 63, 5 };
    struct sql_topics topics;
    sql_topics_init(&topics);
    for (size_t i = 0; i < ARRAY_COUNT(minutes); i++) {
        char *record = mem_printf("{\"k\":1,\"at\":%d}", 3600000 + minutes[i] * 60000);
        sql_topics_add(&topics, "t", 0, 3600000, "a", record);
        mem_free(record);
    }
    char *script =
        mem_printf("CREATE STREAM t (id VARCHAR KEY, at TIMESTAMP, WATERMARK FOR at); %s", query);
    char *records = sql_test_live(&topics, script, FORM_TABLE);
    cr_expect(strstr(records, value), "%s\n%s", query, records);
    mem_free(records);
    mem_free(script);
    sql_topics_done(&topics);
}

TEST(times, a_window_clause_waits_for_late_records_as_in_ksqldb)
{
#define HOURS                                                                                      \
    "CREATE TABLE o AS SELECT WINDOWSTART AS s, COUNT(*) AS n FROM t WINDOW TUMBLING (SIZE 1 HOUR"
    check_written(HOURS ") GROUP BY id", "{\"s\":3600000,\"n\":2}");
    check_written(HOURS ") GROUP BY id EMIT FINAL", "{\"s\":3600000,\"n\":1}");
    check_written(HOURS ", GRACE PERIOD 0 SECONDS) GROUP BY id", "{\"s\":3600000,\"n\":1}");
    check_written(SQL_DIALECT_7 HOURS ") GROUP BY id", "{\"s\":3600000,\"n\":1}");
}

TEST(times, windows_refuse_what_they_would_ignore)
{
    check_written(HOURS ", ADVANCE BY 1 MINUTE) GROUP BY id", "only a HOPPING window");
    check_written(HOURS ", TIME ZONE 'Asia/Kolkata') GROUP BY id", "only windows of whole days");
    check_written(HOURS ", GRACE PERIOD -1 SECOND) GROUP BY id", "can't be negative");
    check_written(HOURS ", GRACE PERIOD 1 MONTH) GROUP BY id", "no fixed length");
}

TEST(times, dialect_7_keeps_its_columns)
{
    check_written(SQL_DIALECT_7 "CREATE STREAM o AS SELECT DATE '2026-01-31' AS d,"
                                " DATE_FORMAT(_ts, '[HH] oo') AS f,"
                                " DATE '2026-01-31' + INTERVAL '1' MONTH FROM t",
        "{\"d\":\"2026-01-31T00:00:00.000Z\",\"f\":\"[01] "
        "oo\",\"MONTH\":\"2026-02-28T00:00:00.000Z\"}");
}

TEST(times, a_column_hides_current_date)
{
    check_written("CREATE STREAM u (k BIGINT, current_date AS k + 1) WITH (topic = 't');"
                  "CREATE STREAM o AS SELECT current_date AS d FROM u",
        "{\"d\":2}");
}
