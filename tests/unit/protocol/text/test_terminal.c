/* The filter of texts for a terminal. */
#include "protocol/text/terminal.h"

#include "protocol/base/mem.h"
#include "tests/test.h"

static void expect(const char *text, bool lines, const char *shown)
{
    char *copy = mem_strdup(text);
    copy[terminal_filter(copy, strlen(copy), lines)] = '\0';
    cr_expect_str_eq(copy, shown);
    mem_free(copy);
}

TEST(terminal, controls_are_replaced)
{
    expect("\x1b]0;title\a\x7f\b\rx", true, "?]0;title????x");
    expect("a\xc2\x9b[ \x9b[ \xc0\x9b \xe0\x82\x9b", true, "a?[ ?[ ?? ???");
    expect("cut \xe2\x80", true, "cut ??");
}

TEST(terminal, lines_stay_only_on_request)
{
    expect("a\tb\r\nc\n\r", true, "a\tb\nc\n?");
    expect("a\tb\r\nc\n", false, "a?b??c?");
}

TEST(terminal, only_controls_are_not_printable)
{
    /* General_Category Cc, Zl and Zp, and Bidi_Control of the Unicode Character Database */
    static const uint32_t ranges[][2] = { { 0x80, 0x9f }, { 0x61c, 0x61c }, { 0x200e, 0x200f },
        { 0x2028, 0x2029 }, { 0x202a, 0x202e }, { 0x2066, 0x2069 } };
    for (uint32_t code = 0x80; code < 0xd800; code++) {
        bool control = false;
        for (size_t i = 0; i < ARRAY_COUNT(ranges); i++)
            control |= code >= ranges[i][0] && code <= ranges[i][1];
        const uint8_t two[] = { 0xc0 | code >> 6, 0x80 | (code & 0x3f) };
        const uint8_t three[] = { 0xe0 | code >> 12, 0x80 | (code >> 6 & 0x3f), two[1] };
        struct bytes text = code < 0x800 ? bytes_of(two, 2) : bytes_of(three, 3);
        struct terminal_character one = terminal_character(text);
        if (one.code != code || one.len != text.len || one.printable == control)
            cr_assert_fail("U+%04X", code);
    }
    expect("\xf0\x9f\x91\xa9\xe2\x80\x8d", false, "\xf0\x9f\x91\xa9\xe2\x80\x8d");
}
