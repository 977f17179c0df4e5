/*
 * metrics_text.h - writes metrics in the text format 0.0.4 of Prometheus, or in that of OpenMetrics
 * 1.0.
 *
 * Texts of users are in label values only, with \\, " and line ends escaped. Bytes that are not
 * UTF-8, and NUL, become U+FFFD.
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
    UNIT_SECONDS, /* the sink gets nanoseconds */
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

/* Receives all metrics, also those without a sample. The samples of a metric follow its `begin`. */
struct metrics_sink {
    void *context;
    void (*begin)(void *context, const struct metric *metric);
    void (*sample)(void *context, const struct metric *metric, const struct metric_label *labels,
        size_t label_count, int64_t value);
    void (*histogram)(void *context, const struct metric *metric, const struct metric_label *labels,
        size_t label_count, const struct histogram *histogram);
};

/* Return the text of a label for the output: NUL, and all bytes beyond ASCII if the text is not
 * UTF-8, become U+FFFD. The result is `text` itself, or a copy in `buffer`. */
struct bytes metrics_clean_text(struct bytes text, struct out *buffer);

struct metrics_text {
    struct out out;
    bool open_metrics;
};

/* Return a sink that appends to text->out. */
struct metrics_sink metrics_text_sink(struct metrics_text *text);
/* Append the end that OpenMetrics demands. */
void metrics_text_end(struct metrics_text *text);

#endif
