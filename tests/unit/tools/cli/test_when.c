/* test_when.c - parsing the positions of `consume --from`, and printing times. */
#include "tools/cli/when.h"

#include <stdlib.h>
#include <time.h>

#include "tests/test.h"

static const int64_t now_ms = INT64_C(1800000000000);

static void expect(const char *text, enum when_kind kind, int64_t number)
{
    struct when when;

    cr_assert_eq(when_parse(text, now_ms, &when), 0, "%s", text);
    cr_assert_eq(when.kind, kind, "%s", text);
    cr_assert_eq(when.number, number, "%s: %lld", text, (long long)when.number);
}

TEST(when, reads_offsets_and_tails)
{
    expect("beginning", WHEN_BEGINNING, 0);
    expect("earliest", WHEN_BEGINNING, 0);
    expect("end", WHEN_END, 0);
    expect("latest", WHEN_END, 0);
    expect("0", WHEN_OFFSET, 0);
    expect("9223372036854775807", WHEN_OFFSET, INT64_MAX);
    expect("-5", WHEN_TAIL, 5);
}

TEST(when, reads_times)
{
    expect("@1767225600000", WHEN_TIME, INT64_C(1767225600000));
    expect("1970-01-01", WHEN_TIME, 0);
    expect("2026-01-01", WHEN_TIME, INT64_C(1767225600000));
    expect("2024-02-29T00:00", WHEN_TIME, INT64_C(1709164800000));
    expect("2026-01-01T00:00:01.5", WHEN_TIME, INT64_C(1767225601500));
    expect("2026-01-01T00:00:01.123456Z", WHEN_TIME, INT64_C(1767225601123));
    expect("2026-01-01T02:00:00+02:00", WHEN_TIME, INT64_C(1767225600000));
    expect("2025-12-31T18:30:00-0530", WHEN_TIME, INT64_C(1767225600000));
    expect("2026-01-01T23:59+23:59", WHEN_TIME, INT64_C(1767225600000));
    expect("2000-03-01 00:00:00", WHEN_TIME, INT64_C(951868800000));
    expect("1969-12-31T23:59:59", WHEN_TIME, -1000);
}

TEST(when, reads_times_before_now)
{
    expect("-90s", WHEN_TIME, now_ms - 90000);
    expect("-10m", WHEN_TIME, now_ms - 600000);
    expect("-10min", WHEN_TIME, now_ms - 600000);
    expect("-1.5 hours", WHEN_TIME, now_ms - 5400000);
    expect("-2h", WHEN_TIME, now_ms - 7200000);
    expect("-1d", WHEN_TIME, now_ms - 86400000);
}

TEST(when, refuses_invalid_positions)
{
    static const char *const wrong[] = { "", "start", "-", "@", "@x", "12x", "-10x", "-10mm", "--5",
        "+5", " 5", "9223372036854775808", "-99999999999999d", "2026-13-01", "2026-02-29",
        "2026-00-10", "2026-1-1", "2026-01-01T", "2026-01-01T24:00", "2026-01-01T10",
        "2026-01-01T10:00:60", "2026-01-01T10:00:00.", "2026-01-01T10:00:00+25:00",
        "2026-01-01T10:00:00 Z", "2026-01-01T10:00:00Zx", "-1M", "-5 ", "--5s" };

    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        struct when when;
        cr_assert_neq(when_parse(wrong[i], now_ms, &when), 0, "%s", wrong[i]);
    }
}

static void expect_time(int64_t time_ms, enum when_zone zone, const char *text)
{
    struct out out = { 0 };

    when_write(&out, time_ms, zone);
    cr_assert(bytes_equal_text(bytes_of(out.data, out.len), text), "got %.*s, want %s",
        (int)out.len, (const char *)out.data, text);
    out_done(&out);
}

TEST(when, prints_times)
{
    expect_time(0, WHEN_UTC, "1970-01-01T00:00:00.000Z");
    expect_time(INT64_C(1709164799999), WHEN_UTC, "2024-02-28T23:59:59.999Z");
    expect_time(INT64_C(1709164800000), WHEN_UTC, "2024-02-29T00:00:00.000Z");
    expect_time(INT64_C(1767225600250), WHEN_UTC, "2026-01-01T00:00:00.250Z");
    expect_time(INT64_C(253402300799999), WHEN_UTC, "9999-12-31T23:59:59.999Z");
    expect_time(INT64_C(253402300800000), WHEN_UTC, "253402300800000");
    expect_time(INT64_MAX, WHEN_LOCAL, "9223372036854775807");
    expect_time(-1, WHEN_LOCAL, "-1");
}

TEST(when, prints_what_it_parses)
{
    for (int64_t time_ms = 0; time_ms < INT64_C(253402300800000);
         time_ms += INT64_C(86399999 * 29)) {
        struct out out = { 0 };
        when_write(&out, time_ms, WHEN_UTC);
        out_bytes(&out, "", 1);
        expect((const char *)out.data, WHEN_TIME, time_ms);
        out_done(&out);
    }
}

TEST(when, prints_local_times)
{
    /* POSIX counts zones to the west of UTC. */
    (void)setenv("TZ", "ABC5:30", 1);
    tzset();
    expect_time(INT64_C(1767225600250), WHEN_LOCAL, "2025-12-31T18:30:00.250-05:30");
    expect_time(0, WHEN_LOCAL, "0");
    (void)setenv("TZ", "ABC-9:30", 1);
    tzset();
    expect_time(INT64_C(1767225600250), WHEN_LOCAL, "2026-01-01T09:30:00.250+09:30");
}
