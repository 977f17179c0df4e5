/*
 * metrics_text.h - writes metrics in the text format 0.0.4 of Prometheus, or in that of OpenMetrics
 * 1.0.
 *
 * Text from users appears only in label values, where backslashes, quotes and newlines are escaped.
 * Bytes that are not UTF-8, and NUL, become U+FFFD.
 */
#ifndef PROTOCOL_FORMATS_METRICS_TEXT_H
#define PROTOCOL_FORMATS_METRICS_TEXT_H

#include <stdbool.h>

#include "protocol/base/bytes.h"
#include "protocol/base/histogram.h"

enum metric_type { METRIC_COUNTER, METRIC_GAUGE, METRIC_HISTOGRAM };
enum metric_unit {
    UNIT_NUMBER,
    UNIT_BYTES,
    UNIT_SECONDS, /* values are passed to the sink in nanoseconds */
};

struct metric {
    const char *name;
    enum metric_type type;
    enum metric_unit unit;
    const char *help;
};

/* Return "counter", "gauge" or "histogram". */
const char *metric_type_name(enum metric_type type);

struct metric_label {
    const char *name;
    struct bytes value;
};

/* Callbacks that receive metrics. `begin` is called for each metric, even one without samples. The
 * metric's samples follow. */
struct metrics_sink {
    void *context;
    void (*begin)(void *context, const struct metric *metric);
    void (*sample)(void *context, const struct metric *metric, const struct metric_label *labels,
        size_t label_count, int64_t value);
    void (*histogram)(void *context, const struct metric *metric, const struct metric_label *labels,
        size_t label_count, const struct histogram *histogram);
};

/* Return a label value that is safe to output. NUL bytes become U+FFFD. If the text is not valid
 * UTF-8, so do all its non-ASCII bytes. The result is `text` itself, or a copy in `buffer`. */
struct bytes metrics_clean_text(struct bytes text, struct out *buffer);

struct metrics_text {
    struct out out;
    bool open_metrics;
};

/* Return a sink that appends to text->out. */
struct metrics_sink metrics_text_sink(struct metrics_text *text);
/* Append the "# EOF" line if the format is OpenMetrics. */
void metrics_text_end(struct metrics_text *text);

#endif
