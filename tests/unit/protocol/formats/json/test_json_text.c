/* test_json_text.c - validating JSON, and finding its parts without changing their bytes. */
#include "protocol/formats/json/json_text.h"

#include <jansson.h>

#include "protocol/base/random.h"
#include "tests/test.h"

static int check(struct bytes text, struct bytes *ret)
{
    char error[256] = "";
    int result = json_text_check(text, ret, error, sizeof(error));

    cr_assert_eq(result == 0, error[0] == '\0', "%s", error);
    return result;
}

TEST(json_text, returns_members_and_items_unchanged)
{
    struct bytes root, name, value;

    cr_assert_eq(
        check(bytes_text(" {\"a\" : 1.50 ,\"b\":[ 1,\t{ } ],\"c\":\"}\\\"\"}\r"), &root), 0);
    cr_assert(json_text_member(&root, &name, &value));
    cr_assert(bytes_equal_text(name, "\"a\""));
    cr_assert(bytes_equal_text(value, "1.50"));
    cr_assert(json_text_member(&root, &name, &value));
    cr_assert(bytes_equal_text(value, "[ 1,\t{ } ]"));
    struct bytes array = value;
    cr_assert(json_text_item(&array, &value));
    cr_assert(bytes_equal_text(value, "1"));
    cr_assert(json_text_item(&array, &value));
    cr_assert(bytes_equal_text(value, "{ }"));
    cr_assert(!json_text_item(&array, &value));
    cr_assert(json_text_member(&root, &name, &value));
    cr_assert(bytes_equal_text(value, "\"}\\\"\""));
    cr_assert(!json_text_member(&root, &name, &value));
}

TEST(json_text, empty_object_and_array_have_no_parts)
{
    struct bytes root, name, value;

    cr_assert_eq(check(bytes_text("{ }"), &root), 0);
    cr_assert(!json_text_member(&root, &name, &value));
    cr_assert_eq(check(bytes_text("[]"), &root), 0);
    cr_assert(!json_text_item(&root, &value));
}

TEST(json_text, refuses_deep_nesting)
{
    struct out out = { 0 };
    struct bytes value;

    for (int i = 0; i < 2048; i++)
        out_text(&out, "[");
    for (int i = 0; i < 2048; i++)
        out_text(&out, "]");
    cr_assert_eq(check(bytes_of(out.data, out.len), &value), 0);
    out.data[out.len - 1] = ' ';
    cr_assert_neq(check(bytes_of(out.data, out.len), &value), 0);
    out.len = 0;
    for (int i = 0; i < 100000; i++)
        out_text(&out, "[");
    cr_assert_neq(check(bytes_of(out.data, out.len), &value), 0);
    out_done(&out);
}

/* Compare the result of json_text_check with that of jansson, for random texts that are almost
 * valid JSON. The texts contain no numbers that are too large for jansson. */
TEST(json_text, agrees_with_jansson)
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
        cr_assert_eq(ours, parsed != NULL, "%s", text);
        good += ours;
        json_decref(parsed);
    }
    cr_assert_gt(good, 1000);
}
