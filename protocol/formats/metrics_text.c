/* See metrics_text.h. */
#include "protocol/formats/metrics_text.h"

#include <string.h>

enum {
    NUMBER_SIZE = 32, /* maximum length of a formatted number */
    NS_PER_S = 1000000000,
};

const char *metric_type_name(enum metric_type type)
{
    static const char *const names[] = {
        [METRIC_COUNTER] = "counter",
        [METRIC_GAUGE] = "gauge",
        [METRIC_HISTOGRAM] = "histogram",
    };
    return names[type];
}

struct bytes metrics_clean_text(struct bytes text, struct out *buffer)
{
    bool valid = bytes_utf8(text);
    if (valid && (text.len == 0 || !memchr(text.data, 0, text.len)))
        return text;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == 0 || (text.data[i] >= 0x80 && !valid))
            out_text(buffer, "\xef\xbf\xbd");
        else
            out_bytes(buffer, &text.data[i], 1);
    }
    return bytes_of(buffer->data, buffer->len);
}

/* ---- values ---- */

/* Format the number by hand, because out_printf would take most of the time of a scrape. */
static void write_number(struct out *out, uint64_t number, size_t digits_min)
{
    char text[NUMBER_SIZE];
    size_t at = sizeof(text);
    for (; number || sizeof(text) - at < digits_min; number /= 10)
        text[--at] = (char)('0' + number % 10);
    out_bytes(out, text + at, sizeof(text) - at);
}

static void write_seconds(struct out *out, uint64_t ns)
{
    write_number(out, ns / NS_PER_S, 1);
    out_text(out, ".");
    write_number(out, ns % NS_PER_S, 9);
}

static void write_value(struct out *out, const struct metric *metric, int64_t value)
{
    uint64_t size = value < 0 ? -(uint64_t)value : (uint64_t)value;
    if (value < 0)
        out_text(out, "-");
    if (metric->unit == UNIT_SECONDS)
        write_seconds(out, size);
    else
        write_number(out, size, 1);
}

/* ---- labels ---- */

static void write_escaped(struct out *out, struct bytes text)
{
    struct out buffer = { 0 };
    size_t from = 0;
    text = metrics_clean_text(text, &buffer);
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        const char *escaped = c == '\\' ? "\\\\" : c == '"' ? "\\\"" : c == '\n' ? "\\n" : NULL;
        if (!escaped)
            continue;
        out_bytes(out, text.data + from, i - from);
        out_text(out, escaped);
        from = i + 1;
    }
    out_bytes(out, text.data + from, text.len - from);
    out_done(&buffer);
}

/* Write the labels with their braces. `limit` is the value of the label `le`; NULL: none. */
static void write_labels(
    struct out *out, const struct metric_label *labels, size_t count, const char *limit)
{
    if (count == 0 && !limit)
        return;
    for (size_t i = 0; i < count; i++) {
        out_text(out, i ? "," : "{");
        out_text(out, labels[i].name);
        out_text(out, "=\"");
        write_escaped(out, labels[i].value);
        out_text(out, "\"");
    }
    if (limit) {
        out_text(out, count ? ",le=\"" : "{le=\"");
        out_text(out, limit);
        out_text(out, "\"");
    }
    out_text(out, "}");
}

/* ---- the sink ---- */

static void text_begin(void *context, const struct metric *metric)
{
    static const char total[] = "_total";
    struct metrics_text *text = context;
    size_t len = strlen(metric->name);
    /* OpenMetrics omits a counter's suffix _total in the HELP and TYPE lines. */
    if (text->open_metrics && metric->type == METRIC_COUNTER)
        len -= sizeof(total) - 1;
    out_text(&text->out, "# HELP ");
    out_bytes(&text->out, metric->name, len);
    out_text(&text->out, " ");
    if (text->open_metrics)
        write_escaped(&text->out, bytes_text(metric->help));
    else
        out_text(&text->out, metric->help); /* help texts contain nothing to escape */
    out_text(&text->out, "\n# TYPE ");
    out_bytes(&text->out, metric->name, len);
    out_text(&text->out, " ");
    out_text(&text->out, metric_type_name(metric->type));
    out_text(&text->out, "\n");
}

static void text_sample(void *context, const struct metric *metric,
    const struct metric_label *labels, size_t label_count, int64_t value)
{
    struct out *out = &((struct metrics_text *)context)->out;
    out_text(out, metric->name);
    write_labels(out, labels, label_count, NULL);
    out_text(out, " ");
    write_value(out, metric, value);
    out_text(out, "\n");
}

static void write_part(struct out *out, const struct metric *metric, const char *suffix,
    const struct metric_label *labels, size_t label_count, const char *limit)
{
    out_text(out, metric->name);
    out_text(out, suffix);
    write_labels(out, labels, label_count, limit);
    out_text(out, " ");
}

static void text_histogram(void *context, const struct metric *metric,
    const struct metric_label *labels, size_t label_count, const struct histogram *histogram)
{
    /* the bucket limits of histogram.h in seconds, in the notation of OpenMetrics */
    static const char *const limits[] = { "0.0001", "0.00025", "0.0005", "0.001", "0.0025", "0.005",
        "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1.0", "2.5", "5.0", "10.0", "+Inf" };
    _Static_assert(sizeof(limits) / sizeof(limits[0]) == HISTOGRAM_LIMITS + 1, "one for each");
    struct out *out = &((struct metrics_text *)context)->out;
    uint64_t count = 0;
    for (size_t i = 0; i <= HISTOGRAM_LIMITS; i++) {
        count += histogram->counts[i];
        write_part(out, metric, "_bucket", labels, label_count, limits[i]);
        write_number(out, count, 1);
        out_text(out, "\n");
    }
    write_part(out, metric, "_sum", labels, label_count, NULL);
    write_seconds(out, histogram->sum_ns);
    out_text(out, "\n");
    write_part(out, metric, "_count", labels, label_count, NULL);
    write_number(out, count, 1);
    out_text(out, "\n");
}

struct metrics_sink metrics_text_sink(struct metrics_text *text)
{
    return (struct metrics_sink){ text, text_begin, text_sample, text_histogram };
}

void metrics_text_end(struct metrics_text *text)
{
    if (text->open_metrics)
        out_text(&text->out, "# EOF\n");
}
