/* The figures and the screen of `millrace top`. */
#include "tests/test.h"
#include "tools/commands/top/top_figures.h"
#include "tools/commands/top/top_screen.h"

static void assert_number(double number, const char *expected)
{
    char text[TOP_NUMBER_SIZE];
    top_number(text, number);
    cr_assert_str_eq(text, expected, "%f is %s, not %s", number, text, expected);
}

TEST(top_screen, writes_short_numbers)
{
    assert_number(0, "0");
    assert_number(0.254, "0.25");
    assert_number(7, "7");
    assert_number(9.94, "9.9");
    assert_number(12.4, "12");
    assert_number(999, "999");
    assert_number(999.9, "1k");
    assert_number(1250, "1.2k");
    assert_number(99960, "100k");
    assert_number(3.1e6, "3.1M");
    assert_number(1e21, "1000E");
    char text[TOP_NUMBER_SIZE];
    top_bytes(text, 1536);
    cr_assert_str_eq(text, "1.5K");
    top_bytes(text, 5);
    cr_assert_str_eq(text, "5B");
}

static struct top_topic topics[] = {
    { .name = "small", .records_in = 1 },
    { .name = "\xe6\x97\xa5\xe6\x9c\xac\xe8\xaa\x9e", .records_in = 3 },
    { .name = "evil\x1b[2J", .records_in = 2 },
};
static struct top_group groups[] = { { .name = "a", .lag = 1 }, { .name = "b", .lag = 2 } };
static struct top_processor processors[] = { { .name = "p", .state = "FAILED", .lag = 1 } };

static struct top_figures example(void)
{
    return (struct top_figures){ .version = "1",
        .produce = { -1, -1 },
        .commit = { 0.001, 0.002 },
        .topics = topics,
        .topic_count = 3,
        .groups = groups,
        .group_count = 2,
        .processors = processors,
        .processor_count = 1 };
}

/* Return the screen as a text, which the caller frees with out_done. */
static struct out screen_of(const struct top_figures *figures, size_t columns, size_t rows)
{
    struct out out = { 0 };
    struct top_screen screen = {
        .columns = columns, .rows = rows, .line_end = "\n", .last_line = rows ? "q quit" : NULL
    };
    top_screen_draw(&screen, figures, &out);
    out_bytes(&out, "", 1);
    return out;
}

TEST(top_screen, sorts_and_shows_names_as_text)
{
    struct top_figures figures = example();
    top_figures_sort(&figures, TOP_RECORDS);
    struct out out = screen_of(&figures, 80, 0);
    const char *text = (const char *)out.data;
    const char *wide = strstr(text, "\n\xe6\x97\xa5"), *evil = strstr(text, "\nevil?[2J ");
    cr_assert(wide && evil && wide < evil && evil < strstr(text, "\nsmall "), "%s", text);
    cr_assert(strstr(text, "\nb ") < strstr(text, "\na "));
    cr_assert(strstr(text, "\nFAILED p "));
    cr_assert(strstr(text, "produce - commit 1 / 2 ms"));
    cr_assert_null(strchr(text, '\x1b'));
    out_done(&out);
}

/* Return the columns of a line of these tests, whose wide characters have three bytes each. */
static size_t columns_of(const char *line, size_t len)
{
    size_t columns = 0;
    for (size_t i = 0; i < len; i++)
        columns += (unsigned char)line[i] < 0x80 ? 1 : (unsigned char)line[i] >= 0xc0 ? 2 : 0;
    return columns;
}

TEST(top_screen, fits_every_terminal)
{
    struct top_figures figures = example();
    for (size_t columns = 1; columns < 100; columns += 7) {
        for (size_t rows = 1; rows < 30; rows++) {
            struct out out = screen_of(&figures, columns, rows);
            size_t lines = 1;
            for (const char *at = (const char *)out.data; *at; at += *at == '\n') {
                size_t len = strcspn(at, "\n");
                cr_assert_leq(columns_of(at, len), columns, "%zu x %zu: %s", columns, rows, at);
                at += len;
                lines += *at == '\n';
            }
            cr_assert_eq(lines, rows, "%zu x %zu: %zu lines", columns, rows, lines);
            out_done(&out);
        }
    }
}

static json_t *response(int ms, int records, int committed, int fast, int slow)
{
    return json_pack("{s:i, s:{s:{s:[{s:{s:s}, s:i}]}, s:{s:[{s:{s:s, s:s}, s:i}]}, "
                     "s:{s:[{s:{s:s, s:s}, s:i}]}, s:{s:[{s:{s:s}, s:i, s:[[f, i], [f, i]]}]}}}",
        "time_ms", ms, "metrics", "kafka_server_brokertopicmetrics_messagesin_total", "samples",
        "labels", "topic", "t", "value", records, "kafka_consumergroup_current_offset", "samples",
        "labels", "consumergroup", "g", "topic", "t", "value", committed,
        "kafka_consumergroup_lag_sum", "samples", "labels", "consumergroup", "g", "topic", "t",
        "value", records - committed, "millrace_request_seconds", "samples", "labels", "request",
        "Produce", "count", fast + slow, "buckets", 0.001, fast, 0.003, fast + slow);
}

TEST(top_figures, computes_rates_and_latencies)
{
    json_t *before = response(1000, 100, 50, 10, 10), *now = response(3000, 300, 150, 110, 110);
    struct top_figures figures;
    top_figures_compute(&figures, before, now);
    cr_assert_float_eq(figures.records_in, 100, 1e-9);
    cr_assert_eq(figures.topic_count, 1);
    cr_assert_float_eq(figures.topics[0].records_in, 100, 1e-9);
    cr_assert_eq(figures.group_count, 1);
    cr_assert_float_eq(figures.groups[0].records, 50, 1e-9);
    cr_assert_float_eq(figures.groups[0].lag, 150, 1e-9);
    cr_assert_float_eq(figures.produce.median, 0.001, 1e-9);
    cr_assert_float_eq(figures.produce.most, 0.00296, 1e-9);
    cr_assert_lt(figures.commit.median, 0);
    top_figures_done(&figures);
    /* a counter that has fallen began again at 0; a response to itself has no rates */
    top_figures_compute(&figures, now, before);
    cr_assert_float_eq(figures.records_in, 100, 1e-9);
    top_figures_done(&figures);
    top_figures_compute(&figures, now, now);
    cr_assert_float_eq(figures.records_in, 0, 1e-9);
    top_figures_done(&figures);
    json_decref(before);
    json_decref(now);
}

TEST(top_figures, accept_a_response_without_metrics)
{
    json_t *empty = json_object();
    struct top_figures figures;
    top_figures_compute(&figures, empty, empty);
    cr_assert_eq(figures.topic_count + figures.group_count + figures.processor_count, 0);
    top_figures_done(&figures);
    json_decref(empty);
}
