/* Histograms, and the text formats of metrics. */
#include "protocol/formats/metrics_text.h"
#include "tests/test.h"

TEST(histogram, puts_times_into_buckets)
{
    struct histogram histogram = { 0 };
    histogram_add(&histogram, -5);
    histogram_add(&histogram, 100000);
    histogram_add(&histogram, 100001);
    histogram_add(&histogram, INT64_C(10000000000));
    histogram_add(&histogram, INT64_C(10000000001));
    cr_assert_eq(histogram.counts[0], 2);
    cr_assert_eq(histogram.counts[1], 1);
    cr_assert_eq(histogram.counts[HISTOGRAM_LIMITS - 1], 1);
    cr_assert_eq(histogram.counts[HISTOGRAM_LIMITS], 1);
    cr_assert_eq(histogram.sum_ns, UINT64_C(20000200002));
}

TEST(histogram, has_rising_limits)
{
    for (size_t i = 1; i < HISTOGRAM_LIMITS; i++)
        cr_assert_gt(histogram_limit_us(i), histogram_limit_us(i - 1));
}

static const struct metric counter = { "a_total", METRIC_COUNTER, UNIT_NUMBER, "Says \"a\"." };
static const struct metric gauge = { "b", METRIC_GAUGE, UNIT_SECONDS, "B." };
static const struct metric times = { "c", METRIC_HISTOGRAM, UNIT_SECONDS, "C." };

static void assert_written(struct metrics_text *text, const char *expected)
{
    out_bytes(&text->out, "", 1);
    cr_assert_str_eq((const char *)text->out.data, expected);
    out_done(&text->out);
}

static void write_label(struct metrics_text *text, const void *value, size_t len)
{
    struct metrics_sink sink = metrics_text_sink(text);
    struct metric_label labels[] = { { "x", bytes_of(value, len) }, { "y", bytes_text("2") } };
    sink.sample(text, &counter, labels, 2, 7);
}

TEST(metrics_text, writes_help_type_and_numbers)
{
    struct metrics_text text = { 0 };
    struct metrics_sink sink = metrics_text_sink(&text);
    sink.begin(&text, &counter);
    sink.sample(&text, &counter, NULL, 0, INT64_MAX);
    sink.sample(&text, &counter, NULL, 0, INT64_MIN);
    sink.sample(&text, &gauge, NULL, 0, 0);
    sink.sample(&text, &gauge, NULL, 0, 12000000034);
    metrics_text_end(&text);
    assert_written(&text, "# HELP a_total Says \"a\".\n"
                          "# TYPE a_total counter\n"
                          "a_total 9223372036854775807\n"
                          "a_total -9223372036854775808\n"
                          "b 0.000000000\n"
                          "b 12.000000034\n");
}

TEST(metrics_text, follows_open_metrics)
{
    struct metrics_text text = { .open_metrics = true };
    struct metrics_sink sink = metrics_text_sink(&text);
    sink.begin(&text, &counter);
    sink.sample(&text, &counter, NULL, 0, 1);
    metrics_text_end(&text);
    assert_written(&text, "# HELP a Says \\\"a\\\".\n"
                          "# TYPE a counter\n"
                          "a_total 1\n"
                          "# EOF\n");
}

TEST(metrics_text, escapes_labels)
{
    struct metrics_text text = { 0 };
    static const char value[] = "\"\\\n,}= \xc3\xa4";
    write_label(&text, value, sizeof(value) - 1);
    assert_written(&text, "a_total{x=\"\\\"\\\\\\n,}= \xc3\xa4\",y=\"2\"} 7\n");
    write_label(&text, "", 0);
    assert_written(&text, "a_total{x=\"\",y=\"2\"} 7\n");
}

TEST(metrics_text, replaces_what_is_no_text)
{
    struct metrics_text text = { 0 };
    write_label(&text, "a\0b", 3);
    assert_written(&text, "a_total{x=\"a\xef\xbf\xbd"
                          "b\",y=\"2\"} 7\n");
    write_label(&text, "\xff\"", 2);
    assert_written(&text, "a_total{x=\"\xef\xbf\xbd\\\"\",y=\"2\"} 7\n");
}

TEST(metrics_text, writes_cumulative_buckets)
{
    struct metrics_text text = { 0 };
    struct metrics_sink sink = metrics_text_sink(&text);
    struct metric_label label = { "x", bytes_text("1") };
    struct histogram histogram = { .counts = { [0] = 1, [2] = 2, [HISTOGRAM_LIMITS] = 4 },
        .sum_ns = 1500000000 };
    sink.histogram(&text, &times, &label, 1, &histogram);
    out_bytes(&text.out, "", 1);
    const char *written = (const char *)text.out.data;
    cr_assert(strstr(written, "c_bucket{x=\"1\",le=\"0.0001\"} 1\n"
                              "c_bucket{x=\"1\",le=\"0.00025\"} 1\n"
                              "c_bucket{x=\"1\",le=\"0.0005\"} 3\n"));
    cr_assert(strstr(written, "c_bucket{x=\"1\",le=\"10.0\"} 3\n"
                              "c_bucket{x=\"1\",le=\"+Inf\"} 7\n"
                              "c_sum{x=\"1\"} 1.500000000\n"
                              "c_count{x=\"1\"} 7\n"));
    out_done(&text.out);
}

/* The names of limits in metrics_text.c are those of histogram.h. */
TEST(metrics_text, names_the_limits_of_histograms)
{
    struct metrics_text text = { 0 };
    struct metrics_sink sink = metrics_text_sink(&text);
    struct histogram histogram = { 0 };
    sink.histogram(&text, &times, NULL, 0, &histogram);
    out_bytes(&text.out, "", 1);
    const char *at = (const char *)text.out.data;
    for (size_t i = 0; i < HISTOGRAM_LIMITS; i++) {
        at = strstr(at, "le=\"");
        cr_assert(at);
        at += 4;
        cr_assert_float_eq(strtod(at, NULL), (double)histogram_limit_us(i) / 1e6, 1e-9);
    }
    out_done(&text.out);
}
