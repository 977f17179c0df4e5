/* test_properties.c - the parser of Java's .properties files. */
#include "broker/config/properties.h"
#include "tests/test.h"

#include <errno.h>

/* Writes all pairs to `to` as lines "LINE key|value". After the last pair writes "end", or "broken"
 * if the text is invalid. */
static void read_all(const char *text, size_t len, struct out *to)
{
    struct properties properties;
    int status;
    properties_init(&properties, bytes_of(text, len));
    while ((status = properties_next(&properties)) == 0)
        out_printf(to, "%d %.*s|%.*s\n", properties.line, (int)properties.key.len,
            (const char *)properties.key.data, (int)properties.value.len,
            properties.value.data ? (const char *)properties.value.data : "");
    out_printf(to, "%s\n", status == -ENOENT ? "end" : "broken");
    out_bytes(to, "", 1);
    properties_done(&properties);
}

static void expect_len(const char *text, size_t len, const char *expected)
{
    struct out got = { 0 };
    read_all(text, len, &got);
    cr_assert_str_eq((const char *)got.data, expected);
    out_done(&got);
}

static void expect(const char *text, const char *expected)
{
    expect_len(text, strlen(text), expected);
}

TEST(properties, separators_and_blanks)
{
    expect("a=1\nb:2\nc 3\n  d\t=  4 \ne = : 5\nf",
        "1 a|1\n2 b|2\n3 c|3\n4 d|4 \n5 e|: 5\n6 f|\nend\n");
}

TEST(properties, comments_and_empty_lines)
{
    expect("# x=1\n! y=2\n\n   \n  # z\r\na=1\r\rb=2", "6 a|1\n8 b|2\nend\n");
}

TEST(properties, continued_lines)
{
    expect("a=1,\\\n    2,\\\r\n\t3\nb=\\\\\nc=4\\", "1 a|1,2,3\n4 b|\\\n5 c|4\nend\n");
}

TEST(properties, a_comment_mark_after_a_continuation_is_text)
{
    expect("a=1\\\n#2\nb=3", "1 a|1#2\n3 b|3\nend\n");
}

TEST(properties, escapes)
{
    expect("a\\ b\\=c\\:d=\\t\\n\\f\\r\\q\\#", "1 a b=c:d|\t\n\f\rq#\nend\n");
    expect("u=\\u0041\\u00e9\\u20ac\\ud83d\\ude00",
        "1 u|A\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80\nend\n");
}

TEST(properties, invalid_escapes)
{
    expect("a=\\u12", "broken\n");
    expect("a=\\u12g4", "broken\n");
    expect("a=\\ud83d", "broken\n");
    expect("a=\\ud83dxxxxxx", "broken\n");
    expect("a=\\ud83d\\u0041", "broken\n");
    expect("a=\\ude00", "broken\n");
    expect("a=\\u0000", "broken\n");
    expect_len("a=\0b", 4, "broken\n");
}

TEST(properties, reading_continues_after_an_invalid_line)
{
    struct properties properties;
    properties_init(&properties, bytes_text("a=\\u12\nb=2\n"));
    cr_assert_eq(properties_next(&properties), -EBADMSG);
    cr_assert_eq(properties.line, 1);
    cr_assert_eq(properties_next(&properties), 0);
    cr_assert_eq(properties.line, 2);
    properties_done(&properties);
}

/* Reads the same pairs in each encoding that editors use. */
TEST(properties, encodings)
{
#define UTF16_LE "r\0=\0\xe9\0\n\0s\0=\0\x3d\xd8\0\xde"
#define UTF16_BE "\0r\0=\0\xe9\0\n\0s\0=\xd8\x3d\xde\0"
    static const char expected[] = "1 r|\xc3\xa9\n2 s|\xf0\x9f\x98\x80\nend\n";
    expect("r=\xc3\xa9\ns=\xf0\x9f\x98\x80", expected);
    expect("\xef\xbb\xbfr=\xc3\xa9\ns=\xf0\x9f\x98\x80", expected);
    expect_len("\xff\xfe" UTF16_LE, 2 + sizeof(UTF16_LE) - 1, expected);
    expect_len("\xfe\xff" UTF16_BE, 2 + sizeof(UTF16_BE) - 1, expected);
    expect_len(UTF16_LE, sizeof(UTF16_LE) - 1, expected);
    expect_len(UTF16_BE, sizeof(UTF16_BE) - 1, expected);
}

TEST(properties, the_end_mark_of_dos_is_skipped)
{
    expect("a=1\r\n\x1a", "1 a|1\nend\n");
}

TEST(properties, byte_order_marks_of_joined_files_are_skipped)
{
    expect("\xef\xbb\xbf# a\na=1\n\xef\xbb\xbf# b\n\xef\xbb\xbf b=2\n", "2 a|1\n4 b|2\nend\n");
}

TEST(properties, invalid_utf16_is_reported_once)
{
    static const char *const texts[] = { "\xff\xfe\x61", "\xfe\xff\xde\x01", "\xff\xfe\x3d\xd8" };
    static const size_t lens[] = { 3, 4, 4 };
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        struct properties properties;
        properties_init(&properties, bytes_of(texts[i], lens[i]));
        cr_assert_eq(properties_next(&properties), -EILSEQ);
        cr_assert_eq(properties.line, 1);
        cr_assert_eq(properties_next(&properties), -ENOENT);
        properties_done(&properties);
    }
}

TEST(properties, truncated_texts_end)
{
    static const char text[] = "# c\na=\\u0041\\\n  x\nb:\\t\nc\\ud83d\\ude00 1\n";
    for (size_t len = 0; len < sizeof(text); len++) {
        struct out got = { 0 };
        read_all(text, len, &got);
        out_done(&got);
    }
}
