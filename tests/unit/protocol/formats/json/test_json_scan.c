/* test_json_scan.c - validating JSON, and finding its parts without changing their bytes. */
#include "protocol/formats/json/json.h"

#include <jansson.h>

#include "protocol/base/random.h"
#include "protocol/formats/json/json_read.h"
#include "tests/test.h"

static int check(struct bytes text, struct bytes *ret)
{
    struct json_scan scan = { 0 };

    *ret = json_scan(text, JSON_DEPTH_CEILING, &scan);
    cr_assert_eq(!ret->data, scan.error != NULL);
    return ret->data ? 0 : -1;
}

TEST(json_scan, returns_members_and_items_unchanged)
{
    struct json_iter object, array, empty;
    struct json_string name;
    struct bytes value;

    cr_assert_eq(
        check(bytes_text(" {\"a\" : 1.50 ,\"b\":[ 1,\t{ } ],\"c\":\"}\\\"\"}\r"), &value), 0);
    cr_assert(json_open(&object, value) && json_next(&object, &name, &value));
    cr_assert(bytes_equal_text(name.raw, "a") && bytes_equal_text(value, "1.50"));
    cr_assert(json_next(&object, &name, &value) && bytes_equal_text(value, "[ 1,\t{ } ]"));
    cr_assert(json_open(&array, value));
    cr_assert(json_next(&array, NULL, &value) && bytes_equal_text(value, "1"));
    cr_assert(json_next(&array, NULL, &value) && bytes_equal_text(value, "{ }"));
    cr_assert(json_open(&empty, value) && !json_next(&empty, &name, &value) && !empty.failed);
    cr_assert(!json_next(&array, NULL, &value) && !array.failed);
    cr_assert(json_next(&object, &name, &value) && bytes_equal_text(value, "\"}\\\"\""));
    cr_assert(!json_next(&object, &name, &value) && !object.failed);
}

TEST(json_scan, says_what_is_wrong_and_where)
{
    static const struct {
        const char *text, *error;
        ptrdiff_t at;
    } rows[] = { { "", "the text ends", 0 }, { "[\"a\\u00", "the text ends", 7 },
        { "[1,]", "a value is", 3 }, { "[nul]", "a value is", 1 }, { "[01]", "begin with 0", 3 },
        { "[1.]", "after its point", 3 }, { "[1e+]", "exponent", 4 }, { "[1}", "comma or ]", 2 },
        { "{\"a\":1]", "comma or }", 6 }, { "{a:1}", "name in quotes", 1 },
        { "{\"a\" 1}", "a colon", 5 }, { "\"a\tb\"", "control character", 2 },
        { "\"\\x\"", "unknown escape", 2 }, { "\"\\u12x\"", "four hexadecimal", 5 },
        { "1 2", "after the value", 2 }, { "[[[]]]", "too deeply", 2 } };

    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct json_scan scan = { 0 };
        cr_assert_null(json_scan(bytes_text(rows[i].text), 2, &scan).data, "%s", rows[i].text);
        cr_assert(strstr(scan.error, rows[i].error), "%s: %s", rows[i].text, scan.error);
        cr_assert_eq(scan.error_at - rows[i].text, rows[i].at, "%s", rows[i].text);
    }
}

TEST(json_scan, refuses_deep_nesting)
{
    struct out out = { 0 };
    struct bytes value;

    for (int i = 0; i < 2048; i++)
        out_text(&out, "[");
    for (int i = 0; i < 2048; i++)
        out_text(&out, "]");
    cr_assert_eq(check(bytes_of(out.data, out.len), &value), 0);
    cr_assert_null(json_value(bytes_of(out.data, out.len)).data);
    out.data[out.len - 1] = ' ';
    cr_assert_neq(check(bytes_of(out.data, out.len), &value), 0);
    out.len = 0;
    for (int i = 0; i < 100000; i++)
        out_text(&out, "[");
    cr_assert_neq(check(bytes_of(out.data, out.len), &value), 0);
    out_done(&out);
}

/* Compare the result of json_scan with that of jansson, for random texts that are almost
 * valid JSON. The texts contain no numbers that are too large for jansson. */
TEST(json_scan, agrees_with_jansson)
{
    static const char *const pieces[] = { "{", "}", "[", "]", ",", ":", "\"a\"", "\"b\"",
        "\"\\u00e9\"", "\"\\x\"", "1", "-0.5e-1", "01", "1.", "-", "true", "nul", "null", " ", "\n",
        "\"", "\"\t\"", "\xff", "\xc3\xa9" };
    struct random random = random_seeded(7);
    int good = 0;

    for (int round = 0; round < 200000; round++) {
        char text[128] = "";
        struct bytes value;
        size_t len = 0;
        for (size_t i = random_below(&random, 9) + 1; i > 0; i--) {
            const char *piece = pieces[random_below(&random, ARRAY_COUNT(pieces))];
            memcpy(text + len, piece, strlen(piece) + 1);
            len += strlen(piece);
        }
        json_t *parsed = json_loadb(text, len, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
        bool ours = check(bytes_of(text, len), &value) == 0;
        struct json_values values = { 0 };
        cr_assert_eq(ours, json_value(bytes_of(text, len)).data != NULL, "%s", text);
        ours &= bytes_utf8(bytes_of(text, len));
        cr_assert_eq(ours, json_values_read(bytes_of(text, len), &values) == 0, "%s", text);
        json_values_done(&values);
        cr_assert_eq(ours, parsed != NULL, "%s", text);
        good += ours;
        json_decref(parsed);
    }
    cr_assert_gt(good, 1000);
}
