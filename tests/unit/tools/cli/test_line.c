/* test_line.c - splitting lines into keys and values. */
#include "tools/cli/line.h"

#include "tests/test.h"

static void expect_separator(const char *text, const char *expected)
{
    struct out out = { 0 };

    line_separator(text, &out);
    cr_assert(bytes_equal_text(bytes_of(out.data, out.len), expected), "%s", text);
    out_done(&out);
}

TEST(line, separator_may_have_escapes)
{
    expect_separator(":", ":");
    expect_separator("\\t", "\t");
    expect_separator("\t", "\t");
    expect_separator("\\x1f", "\x1f");
    expect_separator("\\", "\\");
    expect_separator("\\|", "\\|");
}

TEST(line, splits_at_the_first_separator)
{
    struct record record;

    cr_assert(line_to_record(bytes_text("19::12::30"), bytes_text("::"), &record));
    cr_assert(bytes_equal_text(record.key, "19"));
    cr_assert(bytes_equal_text(record.value, "12::30"));
    cr_assert(line_to_record(bytes_text("::"), bytes_text("::"), &record));
    cr_assert(record.key.data && record.key.len == 0 && record.value.len == 0);
    cr_assert(!line_to_record(bytes_text("a:b"), bytes_text("::"), &record));
    cr_assert(!record.key.data && bytes_equal_text(record.value, "a:b"));
    cr_assert(line_to_record(bytes_text("a:b"), bytes_text(""), &record));
    cr_assert(!record.key.data && bytes_equal_text(record.value, "a:b"));
}

TEST(line, line_of_separators_is_blank)
{
    cr_assert(line_is_blank(bytes_text(""), bytes_text("")));
    cr_assert(line_is_blank(bytes_text(" \t\r"), bytes_text("")));
    cr_assert(line_is_blank(bytes_text(";; ;"), bytes_text(";")));
    cr_assert(!line_is_blank(bytes_text(";;"), bytes_text("")));
    cr_assert(!line_is_blank(bytes_text(" x"), bytes_text(";")));
    cr_assert(!line_is_blank(bytes_of("\0", 1), bytes_text(";")));
}
