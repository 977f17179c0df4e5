/*
 * metrics_text.h - writes metrics in the text format 0.0.4 of Prometheus, or in that of OpenMetrics
 * 1.0.
 *
 * Texts of users are in label values only, with \\, " and line ends escaped. Bytes that are not
 * UTF-8, and NUL, become U+FFFD.
 */
#ifndef BROKER_METRICS_METRICS_TEXT_H
#define BROKER_METRICS_METRICS_TEXT_H

#include <stdbool.h>

#include "broker/metrics/metrics.h"

struct metrics_text {
    struct out out;
    bool open_metrics;
};

/* Return a sink that appends to text->out. */
struct metrics_sink metrics_text_sink(struct metrics_text *text);
/* Append the end that OpenMetrics demands. */
void metrics_text_end(struct metrics_text *text);

#endif
