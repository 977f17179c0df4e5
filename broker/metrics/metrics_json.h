/*
 * metrics_json.h - metrics as JSON, for GET /v1/metrics of the control API:
 *
 *     {"NAME": {"type": "counter", "samples": [{"labels": {"topic": "a"}, "value": 5}, ...]}, ...}
 *
 * Values are integers, or real numbers if the unit is seconds. A sample of a histogram has, instead
 * of "value", "count", "sum" and "buckets": a list of [limit in seconds, count up to this limit].
 * Texts that are not UTF-8 are changed as in metrics_text.h.
 */
#ifndef BROKER_METRICS_METRICS_JSON_H
#define BROKER_METRICS_METRICS_JSON_H

#include <jansson.h>

struct metrics_source;

/* Return all metrics. The caller releases the object. */
json_t *metrics_json(const struct metrics_source *source);

#endif
