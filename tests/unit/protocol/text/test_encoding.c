/* Decoding text files with a byte-order mark, as a whole and in pieces. */
#include "protocol/text/encoding.h"

#include <errno.h>

#include "protocol/base/random.h"
#include "tests/test.h"

static void expect_decoded(struct bytes text, const char *expected)
{
    struct out out = { 0 };
    struct bytes got;

    cr_assert_eq(text_decode(text, &out, &got), 0, "%s", expected);
    cr_assert(bytes_equal_text(got, expected), "'%.*s' is not '%s'", (int)got.len,
        (const char *)got.data, expected);
    out_done(&out);
}

TEST(encoding, drops_the_mark_and_converts_utf16)
{
    expect_decoded(bytes_text("plain"), "plain");
    expect_decoded(bytes_text(""), "");
    expect_decoded(bytes_text("\xef\xbb"), "\xef\xbb");
    expect_decoded(bytes_text("\xef\xbb\xbf"), "");
    expect_decoded(bytes_text("\xef\xbb\xbfh\xc3\xa9"), "h\xc3\xa9");
    expect_decoded(bytes_of("\xff\xfeh\0\xe9\0\xac\x20\x3d\xd8\x00\xde", 12),
        "h\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80");
    expect_decoded(bytes_of("\xfe\xff\0h\0\xe9\x20\xac\xd8\x3d\xde\x00", 12),
        "h\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80");
    expect_decoded(bytes_of("\xff\xfe", 2), "");
}

TEST(encoding, appends_to_existing_output)
{
    struct out out = { 0 };
    struct bytes got;

    out_text(&out, "before");
    cr_assert_eq(text_decode(bytes_of("\xfe\xff\0a", 4), &out, &got), 0);
    cr_assert(bytes_equal_text(got, "a"));
    out_done(&out);
}

TEST(encoding, refuses_invalid_utf16)
{
    static const struct bytes wrong[] = {
        { (const uint8_t *)"\xff\xfe\x61", 3 }, /* half of a UTF-16 unit */
        /* a high surrogate at the end of the text */
        { (const uint8_t *)"\xff\xfe\x3d\xd8", 4 },
        { (const uint8_t *)"\xff\xfe\x3d\xd8\x61\x00", 6 }, /* a high surrogate before a letter */
        /* a high surrogate before another one */
        { (const uint8_t *)"\xff\xfe\x3d\xd8\x3d\xd8\0\0", 8 },
        { (const uint8_t *)"\xff\xfe\x00\xde", 4 }, /* a low surrogate alone */
    };

    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        struct out out = { 0 };
        struct bytes got;
        cr_assert_eq(text_decode(wrong[i], &out, &got), -EILSEQ, "%zu", i);
        out_done(&out);
    }
}

TEST(encoding, needs_the_whole_mark)
{
    size_t len;

    cr_assert_eq(text_mark(bytes_text(""), &len), TEXT_MARK_PARTIAL);
    cr_assert_eq(text_mark(bytes_text("\xef\xbb"), &len), TEXT_MARK_PARTIAL);
    cr_assert_eq(text_mark(bytes_text("\xff"), &len), TEXT_MARK_PARTIAL);
    cr_assert_eq(text_mark(bytes_text("\xfe"), &len), TEXT_MARK_PARTIAL);
    cr_assert_eq(text_mark(bytes_text("\xef\xbc"), &len), TEXT_MARK_NONE);
    cr_assert_eq(text_mark(bytes_text("\xef\xbb\xbf"), &len), TEXT_MARK_UTF8);
    cr_assert_eq(len, 3);
}

TEST(encoding, result_does_not_depend_on_pieces)
{
    struct random random = random_seeded(5);
    struct out text = { 0 };

    for (int i = 0; i < 300; i++) {
        uint16_t writes = (uint16_t)random_below(&random, 0xd800);
        out_bytes(&text, &writes, sizeof(writes));
        if (i % 3 == 0)
            out_bytes(&text, "\x3d\xd8\x00\xde", 4);
    }
    struct out whole = { 0 };
    struct utf16 utf16 = { 0 };
    cr_assert_eq(utf16_add(&utf16, bytes_of(text.data, text.len), &whole), 0);
    cr_assert(bytes_utf8(bytes_of(whole.data, whole.len)));
    for (int round = 0; round < 50; round++) {
        struct out pieces = { 0 };
        utf16 = (struct utf16){ 0 };
        for (size_t at = 0; at < text.len;) {
            size_t len = random_below(&random, 7);
            len = len < text.len - at ? len : text.len - at;
            cr_assert_eq(utf16_add(&utf16, bytes_of(text.data + at, len), &pieces), 0);
            at += len;
        }
        cr_assert_eq(utf16_end(&utf16), 0);
        cr_assert(bytes_equal(bytes_of(pieces.data, pieces.len), bytes_of(whole.data, whole.len)));
        out_done(&pieces);
    }
    out_done(&whole);
    out_done(&text);
}
