/* test_input.c - splitting the bytes of a pipe into records and lines. */
#include "tools/cli/input.h"

#include <errno.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"

struct pipe_input {
    int to;
    struct input input;
    int from;
};

static struct pipe_input opened(const char *delimiter, size_t record_max)
{
    int ends[2];
    struct pipe_input p;

    cr_assert_eq(pipe(ends), 0);
    p.from = ends[0];
    p.to = ends[1];
    input_init(&p.input, p.from, bytes_text(delimiter), record_max);
    return p;
}

static void feed(struct pipe_input *p, const char *text)
{
    if (text) {
        cr_assert_eq(write(p->to, text, strlen(text)), (ssize_t)strlen(text));
    } else {
        (void)close(p->to);
        p->to = -1;
    }
    cr_assert_eq(input_fill(&p->input), 0);
}

static void expect(struct pipe_input *p, enum input_result result, const char *text)
{
    struct bytes record = { 0 };

    cr_assert_eq(input_next(&p->input, &record), result);
    if (result == INPUT_RECORD)
        cr_assert(bytes_equal_text(record, text), "'%.*s' is not '%s'", (int)record.len,
            (const char *)record.data, text);
}

static void closed(struct pipe_input *p)
{
    input_done(&p->input);
    (void)close(p->from);
    if (p->to >= 0)
        (void)close(p->to);
}

TEST(input, cuts_lines_that_arrive_in_pieces)
{
    struct pipe_input p = opened("\n", 100);

    expect(&p, INPUT_EMPTY, NULL);
    feed(&p, "one\ntw");
    expect(&p, INPUT_RECORD, "one");
    expect(&p, INPUT_EMPTY, NULL);
    feed(&p, "o\n\nlast");
    expect(&p, INPUT_RECORD, "two");
    expect(&p, INPUT_RECORD, "");
    expect(&p, INPUT_EMPTY, NULL);
    feed(&p, NULL);
    expect(&p, INPUT_RECORD, "last");
    expect(&p, INPUT_END, NULL);
    cr_assert_eq(p.input.number, 4);
    closed(&p);
}

TEST(input, no_empty_record_after_the_last_delimiter)
{
    struct pipe_input p = opened("\n", 100);

    feed(&p, "a\n");
    feed(&p, NULL);
    expect(&p, INPUT_RECORD, "a");
    expect(&p, INPUT_END, NULL);
    closed(&p);
}

TEST(input, finds_a_delimiter_that_arrives_in_pieces)
{
    struct pipe_input p = opened("<=>", 100);

    feed(&p, "a<");
    expect(&p, INPUT_EMPTY, NULL);
    feed(&p, "=");
    expect(&p, INPUT_EMPTY, NULL);
    feed(&p, ">b<=<=>");
    expect(&p, INPUT_RECORD, "a");
    expect(&p, INPUT_RECORD, "b<=");
    closed(&p);
}

TEST(input, reports_a_record_that_is_too_long_and_continues)
{
    struct pipe_input p = opened("\n", 4);

    feed(&p, "1234\n12345\nok\n");
    expect(&p, INPUT_RECORD, "1234");
    expect(&p, INPUT_TOO_LONG, NULL);
    expect(&p, INPUT_RECORD, "ok");
    closed(&p);
}

TEST(input, skips_a_long_record_in_bounded_memory)
{
    struct pipe_input p = opened("\n", 10);
    char piece[60001];

    memset(piece, 'x', sizeof(piece) - 1);
    piece[sizeof(piece) - 1] = '\0';
    for (int i = 0; i < 200; i++) {
        feed(&p, piece);
        expect(&p, INPUT_EMPTY, NULL);
    }
    cr_assert_lt(p.input.capacity, 1 << 20);
    feed(&p, "x\nnext\n");
    expect(&p, INPUT_TOO_LONG, NULL);
    expect(&p, INPUT_RECORD, "next");
    feed(&p, piece);
    expect(&p, INPUT_EMPTY, NULL);
    feed(&p, NULL);
    expect(&p, INPUT_TOO_LONG, NULL);
    expect(&p, INPUT_END, NULL);
    closed(&p);
}

TEST(input, returns_all_bytes_of_random_input)
{
    struct random random = random_seeded(11);

    for (int round = 0; round < 200; round++) {
        struct pipe_input p = opened("ab", 1000);
        struct out sent = { 0 }, got = { 0 };
        struct bytes record;
        for (int piece = 0; piece < 20; piece++) {
            char text[40];
            size_t len = random_below(&random, sizeof(text) - 1) + 1;
            for (size_t i = 0; i < len; i++)
                text[i] = "abc"[random_below(&random, 3)];
            text[len] = '\0';
            feed(&p, text);
            out_text(&sent, text);
            while (input_next(&p.input, &record) == INPUT_RECORD) {
                cr_assert_null(memmem(record.data, record.len, "ab", 2));
                out_bytes(&got, record.data, record.len);
                out_text(&got, "ab");
            }
        }
        feed(&p, NULL);
        if (input_next(&p.input, &record) == INPUT_RECORD)
            out_bytes(&got, record.data, record.len);
        cr_assert(bytes_equal(bytes_of(sent.data, sent.len), bytes_of(got.data, got.len)));
        out_done(&sent);
        out_done(&got);
        closed(&p);
    }
}

/* Split `text` into records, and compare them with `expected`, which has each record in brackets.
 * If `whole` is set, the text is written to the pipe at once, otherwise byte by byte. */
static void expect_lines(const char *text, size_t len, bool whole, const char *expected)
{
    struct pipe_input p = opened("", 20);
    struct out got = { 0 };
    struct bytes record;

    for (size_t at = 0; at <= len; at += whole ? len + 1 : 1) {
        size_t piece = whole ? len : 1;
        if (at < len)
            cr_assert_eq(write(p.to, text + at, piece), (ssize_t)piece);
        if (whole || at == len) {
            (void)close(p.to);
            p.to = -1;
        }
        for (int i = 0; i < (whole ? 2 : 1); i++) {
            cr_assert_eq(input_fill(&p.input), 0);
            while (input_next(&p.input, &record) == INPUT_RECORD)
                out_printf(&got, "[%.*s]", (int)record.len, (const char *)record.data);
        }
    }
    cr_assert(bytes_equal_text(bytes_of(got.data, got.len), expected), "%.*s is not %s",
        (int)got.len, (const char *)got.data, expected);
    out_done(&got);
    closed(&p);
}

TEST(input, accepts_all_line_ends_and_encodings)
{
    static const struct {
        const char *text;
        size_t len; /* length of `text`; 0: `text` ends at its first zero byte */
        const char *expected;
    } cases[] = {
        { "one\r\ntwo\n\r\nlast\r", 0, "[one][two][][last]" },
        { "a\rb\r\n", 0, "[a\rb]" },
        { "a\rb\r\rc", 0, "[a][b][][c]" },
        { "\xef\xbb\xbfone\n\xef\xbb\xbftwo", 0, "[one][\xef\xbb\xbftwo]" },
        { "\xef", 0, "[\xef]" },
        { "\xff\xfe\xe9\0\r\0\n\0\x3d\xd8\x00\xde", 12, "[\xc3\xa9][\xf0\x9f\x98\x80]" },
        { "\xfe\xff\0a\0\n\0b\0\n", 10, "[a][b]" },
        { "", 0, "" },
    };

    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        size_t len = cases[i].len ? cases[i].len : strlen(cases[i].text);
        expect_lines(cases[i].text, len, true, cases[i].expected);
        expect_lines(cases[i].text, len, false, cases[i].expected);
    }
}

TEST(input, cuts_long_text_with_cr_line_ends)
{
    expect_lines(
        "0123456789\r0123456789\r0123456789", 32, true, "[0123456789][0123456789][0123456789]");
}

TEST(input, keeps_cr_with_an_explicit_delimiter)
{
    struct pipe_input p = opened("\n", 100);

    feed(&p, "one\r\ntwo\r");
    feed(&p, NULL);
    expect(&p, INPUT_RECORD, "one\r");
    expect(&p, INPUT_RECORD, "two\r");
    closed(&p);
}

TEST(input, refuses_invalid_utf16)
{
    struct pipe_input p = opened("", 100);

    feed(&p, "\xff\xfe\x61");
    (void)close(p.to);
    p.to = -1;
    cr_assert_eq(input_fill(&p.input), -EILSEQ);
    closed(&p);
}
