/*
 * top_figures.h - computes what `millrace top` shows from two responses to GET /v1/metrics: rates,
 * latencies, and the busiest topics, groups and processors.
 */
#ifndef TOOLS_COMMANDS_TOP_TOP_FIGURES_H
#define TOOLS_COMMANDS_TOP_TOP_FIGURES_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

enum top_order { TOP_RECORDS, TOP_BYTES_IN, TOP_BYTES_OUT, TOP_SIZE, TOP_NAME, TOP_ORDERS };

/* Names are borrowed from the newer response. Rates are per second. */
struct top_topic {
    const char *name;
    double records_in, bytes_in, bytes_out;
    double size; /* bytes */
};

struct top_group {
    const char *name;
    double lag, records; /* records: growth of the committed offsets per second */
};

struct top_processor {
    const char *name, *state;
    double lag, records_in, records_out;
    double dead_letters, restarts; /* in total */
    double warnings;               /* at present */
};

/* Latencies in seconds, measured between the two responses; -1: nothing was measured. */
struct top_latency {
    double median, most; /* the 50th and the 99th percentile */
};

struct top_figures {
    const char *version;
    double seconds; /* between the responses */
    double uptime, cpu, connections, disk_free;
    double records_in, bytes_in, bytes_out, requests, errors;
    struct top_latency produce, commit;
    struct top_topic *topics;
    struct top_group *groups;
    struct top_processor *processors;
    size_t topic_count, group_count, processor_count;
};

/* Compute the figures. Both responses must exist as long as the figures are used. */
void top_figures_compute(struct top_figures *figures, const json_t *before, const json_t *now);
void top_figures_done(struct top_figures *figures);
/* Sort topics in this order, and groups and processors by their lag. */
void top_figures_sort(struct top_figures *figures, enum top_order order);
/* Return the figures as JSON, for --json. */
json_t *top_figures_json(const struct top_figures *figures);

#endif
