/* test_quantity.c - the spellings of durations and sizes. */
#include "protocol/text/quantity.h"

#include <inttypes.h>

#include "tests/test.h"

struct spelling {
    const char *text;
    int64_t value;
};

static void expect_values(const struct spelling *rows, size_t count, enum quantity kind)
{
    for (size_t i = 0; i < count; i++) {
        int64_t value = 0;
        cr_assert_eq(
            quantity_read(bytes_text(rows[i].text), kind, 1, &value), 0, "%s", rows[i].text);
        cr_assert_eq(value, rows[i].value, "%s: %" PRId64, rows[i].text, value);
    }
}

static void expect_refused(const char *const *texts, size_t count, enum quantity kind)
{
    for (size_t i = 0; i < count; i++) {
        int64_t value = 7;
        cr_assert_neq(quantity_read(bytes_text(texts[i]), kind, 1, &value), 0, "%s", texts[i]);
        cr_assert_eq(value, 7, "%s", texts[i]);
    }
}

TEST(quantity, released_durations_keep_their_values)
{
    static const struct spelling rows[] = { /* keys of the broker */
        { "250", 250 }, { "-1", -1 }, { "+5s", 5000 }, { "-2s", -2000 }, { "010", 10 },
        { "5min", 300000 }, { "5  MIN", 300000 }, { "7MS", 7 }, { "2 H", 7200000 },
        { "9223372036854775807", INT64_MAX }, { "-9223372036854775808ms", INT64_MIN },
        { "106751991167d", INT64_C(9223372036828800000) },
        /* settings of processors, and --from */
        { "250ms", 250 }, { "90s", 90000 }, { "5m", 300000 }, { "2h", 7200000 },
        { "400d", INT64_C(34560000000) }, { "\t5s", 5000 },
        /* SQL */
        { "5 millis", 5 }, { "5 milliseconds", 5 }, { "1 sec", 1000 }, { "3secs", 3000 },
        { "1 Second ", 1000 }, { "2 mins", 120000 }, { "2 MINUTES", 120000 },
        { "1.5 hours", 5400000 }, { ".5d", 43200000 }, { "5.s", 5000 }, { "7 days", 604800000 },
        { "2 weeks", 1209600000 }, { "0.001s", 1 }
    };
    expect_values(rows, ARRAY_COUNT(rows), QUANTITY_DURATION);
    expect_values(rows, ARRAY_COUNT(rows), QUANTITY_INTERVAL);
}

TEST(quantity, released_sizes_keep_their_values)
{
    static const struct spelling rows[] = { { "65536", 65536 }, { "-1", -1 }, { "1KiB", 1024 },
        { "256MiB", 268435456 }, { "256 mib", 268435456 }, { "2GIB", INT64_C(2147483648) },
        { "8388607TiB", INT64_C(9223370937343148032) }, { "64k", 65536 }, { "256m", 268435456 },
        { "+2g", INT64_C(2147483648) } };
    expect_values(rows, ARRAY_COUNT(rows), QUANTITY_SIZE);
}

TEST(quantity, only_sql_takes_a_capital_m_or_a_fraction_without_a_unit)
{
    static const struct spelling rows[] = { { "6M", 360000 }, { "1.000", 1 } };
    static const char *const texts[] = { "6M", "1.000" };
    expect_values(rows, ARRAY_COUNT(rows), QUANTITY_INTERVAL);
    expect_refused(texts, ARRAY_COUNT(texts), QUANTITY_DURATION);
}

TEST(quantity, fractions_are_exact)
{
    for (int64_t ms = 0; ms < 100000; ms += 7) {
        char text[32];
        (void)snprintf(text, sizeof(text), "%" PRId64 ".%03" PRId64 "s", ms / 1000, ms % 1000);
        expect_values(&(struct spelling){ text, ms }, 1, QUANTITY_DURATION);
    }
    expect_values(&(struct spelling){ "1.5G", 1610612736 }, 1, QUANTITY_SIZE);
}

TEST(quantity, refuses_what_is_ambiguous_or_out_of_range)
{
    static const char *const texts[] = { "", " ", "-", ".", "s", "k", ".s", "- 5", "--5", "1,5s",
        "1 000", "1.2.3s", "1e3", "0x10", "inf", "nan", "1h30m", "5 m s", "5mss", "5w", "1 month",
        "1y", "5us", "1MB", "1kb", "1GB", "1B", "1Mi", "1KiBs", "1.5", "0.5ms", "1.0005s", "0.1k",
        "9223372036854775808", "106751991168d", "8388608TiB", "99999999999999999999.5s",
        "0.000000000000000000000000000000000000000000000000000000000000000000001s" };
    for (enum quantity kind = QUANTITY_COUNT; kind <= QUANTITY_INTERVAL; kind++)
        expect_refused(texts, ARRAY_COUNT(texts), kind);
    expect_refused((const char *const[]){ "5s", "5min" }, 2, QUANTITY_SIZE);
    expect_refused((const char *const[]){ "5k", "5MiB" }, 2, QUANTITY_DURATION);
    expect_refused((const char *const[]){ "5k", "5s", "5.0" }, 3, QUANTITY_COUNT);
}

TEST(quantity, the_caller_chooses_the_unit_of_a_plain_number)
{
    int64_t value;
    cr_assert_eq(quantity_read(bytes_text("5"), QUANTITY_DURATION, 1000, &value), 0);
    cr_assert_eq(value, 5000);
    cr_assert_eq(quantity_read(bytes_text("5ms"), QUANTITY_DURATION, 1000, &value), 0);
    cr_assert_eq(value, 5);
    cr_assert_neq(quantity_read(bytes_text("5"), QUANTITY_DURATION, 0, &value), 0);
}

TEST(quantity, scales_the_numbers_of_sql)
{
    int64_t value;
    cr_assert_eq(quantity_scale(bytes_text("1.5e3"), 1000, &value), 0);
    cr_assert_eq(value, 1500000);
    cr_assert_neq(quantity_scale(bytes_text("nan"), 1000, &value), 0);
    cr_assert_neq(quantity_scale(bytes_of("5\0x", 3), 1000, &value), 0);
}
