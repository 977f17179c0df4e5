/* Numbers, strings and times as JSON, in both directions. */
#include <errno.h>
#include <math.h>

#include "protocol/base/random.h"
#include "protocol/formats/iso_time.h"
#include "protocol/formats/json/decimal.h"
#include "protocol/formats/json/json_read.h"
#include "protocol/formats/json/json_write.h"
#include "tests/unit/protocol/formats/formats_test.h"

TEST(json_values, writes_the_shortest_numbers)
{
    static const struct {
        double value;
        const char *text;
    } doubles[] = { { 0, "0" }, { -0.0, "-0" }, { 1, "1" }, { 0.1, "0.1" }, { 12.5, "12.5" },
        { 100, "100" }, { 1e15, "1000000000000000" }, { 1e16, "1e16" }, { 1e23, "1e23" },
        { 0.0001, "0.0001" }, { 0.00001, "1e-5" }, { 1.0 / 3, "0.3333333333333333" },
        { 5e-324, "5e-324" }, { 1.7976931348623157e308, "1.7976931348623157e308" },
        { 2.2250738585072014e-308, "2.2250738585072014e-308" },
        { 5.684341886080802e-14, "5.684341886080802e-14" }, /* 2^-44: its neighbours differ */
        { 9007199254740993.0, "9007199254740992" }, { -123456.789, "-123456.789" } };
    struct out out = { 0 };
    struct output to = output_to(&out);

    for (size_t i = 0; i < ARRAY_COUNT(doubles); i++) {
        cr_assert(json_add_double(&to, doubles[i].value));
        expect_text(&out, doubles[i].text);
    }
    cr_assert(json_add_float(&to, 0.1f));
    expect_text(&out, "0.1");
    cr_assert(json_add_float(&to, 16777216.0f));
    expect_text(&out, "16777216");
    cr_assert(json_add_float(&to, 3.4028235e38f));
    expect_text(&out, "3.4028235e38");
    cr_assert(json_add_double(&to, (double)NAN) && json_add_double(&to, -(double)INFINITY));
    expect_text(&out, "\"NaN\"\"-Infinity\"");
    cr_assert(
        json_add_int(&to, INT64_MIN) && output_byte(&to, ' ') && json_add_uint(&to, UINT64_MAX));
    expect_text(&out, "-9223372036854775808 18446744073709551615");
    out_done(&out);
}

/* Write a number and read the text. It must be the same number, and no text with one digit less may
 * be. */
static void expect_shortest(double value)
{
    struct out out = { 0 };
    struct output to = output_to(&out);
    char shorter[64];
    int digits = 0;
    double got;

    cr_assert(json_add_double(&to, value));
    struct json_value number = { JSON_IS_NUMBER, 1, bytes_of(out.data, out.len) };
    cr_assert_eq(json_to_double(&number, &got), 0);
    cr_assert(got == value, "%a: %.*s", value, (int)out.len, (const char *)out.data);
    for (size_t i = 0; i < out.len && out.data[i] != 'e'; i++)
        digits += out.data[i] >= '0' && out.data[i] <= '9' && (digits || out.data[i] != '0');
    if (digits > 1 && fabs(value) < 1e15 && value != (double)(int64_t)value) {
        (void)snprintf(shorter, sizeof(shorter), "%.*e", digits - 2, value);
        cr_assert(strtod(shorter, NULL) != value, "%a: %.*s, %s", value, (int)out.len,
            (const char *)out.data, shorter);
    }
    out_done(&out);
}

TEST(json_values, reads_each_double_that_it_writes)
{
    struct random random = random_seeded(1);

    for (int i = 0; i < 100000; i++) {
        uint64_t bits = random_u64(&random);
        double value;
        memcpy(&value, &bits, sizeof(value));
        if (isfinite(value))
            expect_shortest(value);
        expect_shortest((double)random_between(&random, -1000000, 1000000) / 100);
        expect_shortest((double)random_between(&random, 1, 1000) * 1e-3 + 0.1);
    }
}

TEST(json_values, reads_each_float_that_it_writes)
{
    struct random random = random_seeded(2);

    for (int i = 0; i < 100000; i++) {
        struct out out = { 0 };
        struct output to = output_to(&out);
        uint32_t bits = (uint32_t)random_u64(&random);
        float value, got;
        memcpy(&value, &bits, sizeof(value));
        if (!isfinite(value))
            continue;
        cr_assert(json_add_float(&to, value));
        struct json_value number = { JSON_IS_NUMBER, 1, bytes_of(out.data, out.len) };
        cr_assert_eq(json_to_float(&number, &got), 0);
        cr_assert(got == value, "%a: %.*s", (double)value, (int)out.len, (const char *)out.data);
        out_done(&out);
    }
}

TEST(json_values, escapes_strings_and_refuses_invalid_ones)
{
    struct out out = { 0 };
    struct output to = output_to(&out);

    cr_assert(json_add_string(&to, bytes_text("plain text of more than eight bytes")));
    expect_text(&out, "\"plain text of more than eight bytes\"");
    cr_assert(json_add_string(&to, bytes_of("a\"b\\c\n\x01\x7f\xc3\xa9\0d", 12)));
    expect_text(&out, "\"a\\\"b\\\\c\\n\\u0001\x7f\xc3\xa9\\u0000d\"");
    cr_assert(!json_add_string(&to, bytes_text("\xff")));
    out.len = 0;
    to.len_max = 10;
    cr_assert(json_add_string(&to, bytes_text("12345678")));
    cr_assert(!output_byte(&to, ' '));
    cr_assert_eq(output_status(&to), -EBADMSG);
    out_done(&out);
}

TEST(json_values, reads_texts)
{
    struct json_values values;
    const char *text =
        " {\"a\" : [1, -2.50e+3, true], \"\\u00e9\\ud83d\\ude00\\n\":{}, \"c\":null}";

    cr_assert_eq(json_values_read(bytes_text(text), &values), 0);
    const struct json_value *root = values.values, *array = json_member(root, "a");
    cr_assert_eq(values.count, 10);
    cr_assert_eq(array->size, 4);
    cr_assert(bytes_equal_text(array->text, "[1, -2.50e+3, true]"));
    cr_assert(bytes_equal_text(array[2].text, "-2.50e+3"));
    cr_assert_eq(json_member(root, "\xc3\xa9\xf0\x9f\x98\x80\n")->kind, JSON_IS_OBJECT);
    cr_assert_eq(json_member(root, "c")->kind, JSON_IS_NULL);
    cr_assert_null(json_member(root, "d"));
    json_values_done(&values);
    /* surrogates without a partner */
    cr_assert_eq(json_values_read(bytes_text("\"\\ud800\\u0041 \\udc00\""), &values), 0);
    cr_assert(bytes_equal_text(values.values->text, "\xef\xbf\xbd"
                                                    "A \xef\xbf\xbd"));
    json_values_done(&values);
}

TEST(json_values, refuses_invalid_texts)
{
    static const char *const wrong[] = { "", " ", "{", "[1,]", "[1 2]", "{\"a\"}", "{\"a\":1,}",
        "{a:1}", "01", "1.", ".5", "+1", "1e", "--1", "nul", "\"a", "\"\\x\"", "\"\\u12\"",
        "\"\n\"", "\"\xff\"", "1 2", "[1]]" };
    struct json_values values;
    struct out deep = { 0 };

    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        cr_assert_eq(json_values_read(bytes_text(wrong[i]), &values), -EBADMSG, "%s", wrong[i]);
    cr_assert_eq(json_values_read(bytes_of("1\0", 2), &values), -EBADMSG);
    for (int i = 0; i < 100000; i++)
        out_text(&deep, "[");
    cr_assert_eq(json_values_read(bytes_of(deep.data, deep.len), &values), -EBADMSG);
    out_done(&deep);
}

TEST(json_values, converts_integers_exactly)
{
    static const struct {
        const char *text;
        int status;
        int64_t value;
    } cases[] = { { "9223372036854775807", 0, INT64_MAX }, { "-9223372036854775808", 0, INT64_MIN },
        { "9223372036854775808", -ERANGE, 0 }, { "12.0", 0, 12 }, { "1.5e1", 0, 15 },
        { "12.5", -ERANGE, 0 }, { "1e18", 0, 1000000000000000000 }, { "1e19", -ERANGE, 0 },
        { "0e999999999999", 0, 0 }, { "100e-2", 0, 1 }, { "-0", 0, 0 }, { "x", -EINVAL, 0 } };

    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct json_value number = { JSON_IS_STRING, 1, bytes_text(cases[i].text) };
        int64_t got = 0;
        cr_assert_eq(json_to_int(&number, &got), cases[i].status, "%s", cases[i].text);
        cr_assert_eq(got, cases[i].value, "%s", cases[i].text);
    }
}

TEST(json_values, writes_and_reads_times)
{
    static const struct {
        int64_t ms;
        const char *text;
    } times[] = { { 0, "1970-01-01T00:00:00.000Z" }, { -1, "1969-12-31T23:59:59.999Z" },
        { 1769853600123, "2026-01-31T10:00:00.123Z" }, { 951782400000, "2000-02-29T00:00:00.000Z" },
        { 253402300799999, "9999-12-31T23:59:59.999Z" },
        { 253402300800000, "+010000-01-01T00:00:00.000Z" },
        { -62167219200000, "0000-01-01T00:00:00.000Z" },
        { INT64_MAX, "+292278994-08-17T07:12:55.807Z" },
        { INT64_MIN, "-292275055-05-16T16:47:04.192Z" } };
    struct iso_time time;

    for (size_t i = 0; i < ARRAY_COUNT(times); i++) {
        struct out out = { 0 };
        out.len = iso_time_write(times[i].ms, out_add(&out, ISO_TIME_SIZE_MAX));
        expect_text(&out, times[i].text);
        cr_assert_eq(iso_time_read(bytes_text(times[i].text), &time), 0, "%s", times[i].text);
        cr_assert_eq(time.ms, times[i].ms, "%s", times[i].text);
        out_done(&out);
    }
}

TEST(json_values, reads_other_forms_of_times)
{
    static const char *const wrong[] = { "", "2026", "2026-01", "2026-13-01", "2026-02-29",
        "2026-01-01T", "2026-01-01T24:00", "2026-01-01T10", "2026-01-01T10:00:00.", "2026-01-01Z",
        "2026-01-01T10:00+", "2026-01-01T10:00+99", "2026-01-01 10:00:00 x", "26-01-01",
        "+9999999999-01-01" };
    struct iso_time time;

    cr_assert_eq(iso_time_read(bytes_text("2026-01-31"), &time), 0);
    cr_assert_eq(time.ms, 1769817600000);
    cr_assert_eq(iso_time_read(bytes_text("2026-01-31 12:00:00.1234567+02:00"), &time), 0);
    cr_assert_eq(time.ms, 1769853600123);
    cr_assert_eq(time.ns, 456700);
    cr_assert_eq(iso_time_read(bytes_text("2026-01-31 10:00:00,123 UTC"), &time), 0);
    cr_assert_eq(time.ms, 1769853600123);
    cr_assert_eq(iso_time_read(bytes_text("2026-01-31T04:30-0530"), &time), 0);
    cr_assert_eq(time.ms, 1769853600000);
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        cr_assert_eq(iso_time_read(bytes_text(wrong[i]), &time), -EINVAL, "%s", wrong[i]);
}

/* Convert a decimal to bytes and back. */
static void expect_decimal(const char *text, int scale, const char *expected)
{
    struct json_value number = { JSON_IS_NUMBER, 1, bytes_text(text) };
    uint8_t bytes[DECIMAL_SIZE_MAX];
    struct out out = { 0 };
    struct output to = output_to(&out);
    size_t len;

    cr_assert_eq(decimal_from_json(&number, DECIMAL_DIGITS_MAX, scale, bytes, &len), 0);
    cr_assert(decimal_to_json(&to, bytes_of(bytes, len), scale));
    expect_text(&out, expected);
    out_done(&out);
}

TEST(json_values, converts_decimals)
{
    struct json_value number = { JSON_IS_NUMBER, 1, bytes_text("123.45") };
    char digits[DECIMAL_DIGITS_MAX + 1];
    uint8_t bytes[DECIMAL_SIZE_MAX];
    size_t len;

    expect_decimal("0", 0, "0");
    expect_decimal("0", 2, "0.00");
    expect_decimal("-0.05", 2, "-0.05");
    expect_decimal("12.5", 2, "12.50");
    expect_decimal("1.25e3", 2, "1250.00");
    expect_decimal("128", 0, "128");
    expect_decimal("-128", 0, "-128");
    expect_decimal("-129", 0, "-129");
    expect_decimal("-32768.0", 0, "-32768");
    expect_decimal(
        "123456789012345678901234567890.123456789", 9, "123456789012345678901234567890.123456789");
    memset(digits, '9', sizeof(digits) - 1);
    digits[sizeof(digits) - 1] = 0;
    expect_decimal(digits, 0, digits);
    digits[0] = '-';
    expect_decimal(digits, 0, digits);
    cr_assert_eq(decimal_from_json(&number, 4, 2, bytes, &len), -ERANGE);
    cr_assert_eq(decimal_from_json(&number, 10, 1, bytes, &len), -ERANGE);
    cr_assert_eq(decimal_from_json(&number, 5, 2, bytes, &len), 0);
    cr_assert(bytes_equal(bytes_of(bytes, len), bytes_of("\x30\x39", 2)));
}

TEST(json_values, writes_integers_of_each_length)
{
    struct random random = random_seeded(1);
    struct out out = { 0 };
    struct output to = output_to(&out);
    for (uint64_t i = 0, power = 1; i < 3000; i++, power = i % 20 ? power * 10 : 1) {
        uint64_t value = i < 20 ? power : i < 40 ? power - 1 : random_u64(&random) >> i % 64;
        char expected[24];
        (void)snprintf(expected, sizeof(expected), "%llu", (unsigned long long)value);
        cr_assert(json_add_uint(&to, value));
        expect_text(&out, expected);
    }
    out_done(&out);
}
