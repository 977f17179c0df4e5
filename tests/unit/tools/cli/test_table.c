/* test_table.c - printing tables with aligned columns. */
#include "tools/cli/table.h"

#include "tests/test.h"

static void expect_within(const struct table *table, size_t limit, const char *text)
{
    char *printed = NULL;
    size_t size = 0;
    FILE *file = open_memstream(&printed, &size);

    if (limit)
        table_print_within(table, limit, file);
    else
        table_print(table, file);
    cr_assert_eq(fclose(file), 0);
    cr_assert_str_eq(printed, text);
    free(printed);
}

static void expect(const struct table *table, const char *text)
{
    expect_within(table, 0, text);
}

TEST(table, aligns_columns)
{
    static const char *const heads[] = { "NAME", ">COUNT", "STATE" };
    struct table table;

    table_init(&table, heads, 3);
    table_cell(&table, "%s", "a-long-name");
    table_cell(&table, "%d", 7);
    table_cell(&table, "%s", "ok");
    table_cell(&table, "%s", "b");
    table_cell(&table, "%d", 1234567);
    table_cell(&table, "%s", "");
    expect(&table, "NAME           COUNT  STATE\n"
                   "a-long-name        7  ok\n"
                   "b            1234567  -\n");
    table_done(&table);
}

TEST(table, counts_utf8_characters_and_replaces_control_characters)
{
    static const char *const heads[] = { "A", "B" };
    struct table table;

    table_init(&table, heads, 2);
    table_cell(&table, "%s", "h\xc3\xa4\xc3\xb6");
    table_cell(&table, "%s", "\x1b[31m\n");
    expect(&table, "A    B\nh\xc3\xa4\xc3\xb6  ?[31m?\n");
    table_done(&table);
}

TEST(table, prints_heads_without_rows)
{
    static const char *const heads[] = { "TOPIC", ">N" };
    struct table table;

    table_init(&table, heads, 2);
    expect(&table, "TOPIC  N\n");
    table_done(&table);
}

TEST(table, aligns_wide_and_combining_characters)
{
    static const char *const heads[] = { "NAME", ">N" };
    struct table table;

    table_init(&table, heads, 2);
    table_cell(&table, "%s", "\u8aad\u8005"); /* 2 characters, 4 columns */
    table_cell(&table, "1");
    table_cell(&table, "%s", "\U0001f600");
    table_cell(&table, "1");
    table_cell(&table, "%s", "cafe\u0301s");
    table_cell(&table, "1");
    expect(&table, "NAME   N\n"
                   "\u8aad\u8005   1\n"
                   "\U0001f600     1\n"
                   "cafe\u0301s  1\n");
    table_done(&table);
}

TEST(table, replaces_what_a_terminal_could_misread)
{
    static const char *const heads[] = { "A", "B" };
    struct table table;

    table_init(&table, heads, 2);
    table_cell(&table, "%s",
        "\xc2\x9b"
        "2J"); /* CSI as one character */
    table_cell(&table, "%s", "\xff\xe4x\xe2\x82");
    expect(&table, "A    B\n?2J  ??x??\n");
    table_done(&table);
}

TEST(table, splits_long_texts_to_fit)
{
    static const char *const heads[] = { "TOPIC", ">COUNT", "OWNER" };
    struct table table;

    table_init(&table, heads, 3);
    table_cell(&table, "a.rather.long.name.of.a.topic");
    table_cell(&table, "1234567890");
    table_cell(&table, "me");
    table_cell(&table, "b");
    table_cell(&table, "1");
    table_cell(&table, "you");
    expect_within(&table, 48,
        "TOPIC                               COUNT  OWNER\n"
        "a.rather.long.name.of.a.topic  1234567890  me\n"
        "b                                       1  you\n");
    expect_within(&table, 30,
        "TOPIC             COUNT  OWNER\n"
        "a.rather.    1234567890  me\n"
        "long.name.\n"
        "of.a.topic\n"
        "b                     1  you\n");
    /* Heads and numbers stay whole. */
    expect_within(&table, 3,
        "TOPIC       COUNT  OWNER\n"
        "a.rat  1234567890  me\n"
        "her.\n"
        "long.\n"
        "name.\n"
        "of.a.\n"
        "topic\n"
        "b               1  you\n");
    table_done(&table);
}

TEST(table, splits_wide_characters_between_columns)
{
    static const char *const heads[] = { "N" };
    struct table table;

    table_init(&table, heads, 1);
    table_cell(&table, "%s", "\u8aad\u8005\u8aad");
    expect_within(&table, 5, "N\n\u8aad\u8005\n\u8aad\n");
    expect_within(&table, 1, "N\n\u8aad\n\u8005\n\u8aad\n");
    table_done(&table);
}
