/*
 * metrics.h - the metrics of a broker: their table, and their present values.
 *
 * metrics_collect passes the values to a sink, which writes them for Prometheus (metrics_text.h) or
 * as JSON for the control API (metrics_json.h). metrics_table.c has all metrics with their meaning;
 * tools/metrics/list.py also makes the manual's page from it.
 *
 * Names beginning with kafka_ are those that the Prometheus JMX exporter gives to the metrics of
 * Apache Kafka, or those of kafka_exporter, so that their dashboards work.
 *
 * The size of a collection is bounded. Topics beyond METRICS_TOPICS_MAX or METRICS_PARTITIONS_MAX,
 * in the order of their names, are summed under the topic METRICS_OTHERS, which cannot be the name
 * of a topic.
 */
#ifndef BROKER_METRICS_METRICS_H
#define BROKER_METRICS_METRICS_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/formats/metrics_text.h"

struct broker;
struct listeners;

enum {
    METRICS_TOPICS_MAX = 1000,
    METRICS_PARTITIONS_MAX = 2000,
    METRICS_OFFSETS_MAX = 2000,       /* limit of committed offsets that are listed singly */
    METRICS_OFFSETS_READ_MAX = 20000, /* limit of committed offsets in the per-group sums */
    METRICS_THROTTLED_MAX = 1000,     /* limit of throttled clients that are listed */
    METRICS_LABELS_MAX = 4,
};
#define METRICS_OTHERS "(others)"

enum metric_id {
    METRIC_INFO,
    METRIC_UPTIME,
    METRIC_CPU,

    METRIC_BROKERS,
    METRIC_CONTROLLERS,
    METRIC_OFFLINE_PARTITIONS,
    METRIC_GLOBAL_TOPICS,
    METRIC_GLOBAL_PARTITIONS,
    METRIC_PARTITIONS,
    METRIC_LEADERS,
    METRIC_UNDER_REPLICATED,

    METRIC_RECORDS_IN,
    METRIC_BYTES_IN,
    METRIC_BYTES_OUT,
    METRIC_TOPIC_PARTITIONS,
    METRIC_LOG_SIZE,
    METRIC_END_OFFSET,
    METRIC_START_OFFSET,
    METRIC_TOPICS_SUMMED,

    METRIC_REQUESTS,
    METRIC_REQUEST_TIME,
    METRIC_ERRORS,
    METRIC_CONNECTIONS,
    METRIC_CONNECTIONS_TOTAL,
    METRIC_CONNECTIONS_REFUSED,
    METRIC_RECEIVED_BYTES,
    METRIC_SENT_BYTES,
    METRIC_BAD_REQUESTS,
    METRIC_THROTTLED,

    METRIC_ACKNOWLEDGED,
    METRIC_COMMIT_TIME,
    METRIC_SYNC_TIME,
    METRIC_WAL_APPENDED,
    METRIC_WAL_WRITTEN,
    METRIC_WAL_DURABLE,
    METRIC_WAL_UNRELEASED,
    METRIC_DISK_SIZE,
    METRIC_DISK_FREE,

    METRIC_MEMORY_LIMIT,
    METRIC_MEMORY,
    METRIC_MEMORY_SHARE,

    METRIC_GROUP_OFFSET,
    METRIC_GROUP_LAG,
    METRIC_GROUP_LAG_SUM,
    METRIC_OFFSETS_UNREAD,

    METRIC_PROCESSOR_STATE,
    METRIC_PROCESSOR_LAG,
    METRIC_PROCESSOR_IN,
    METRIC_PROCESSOR_OUT,
    METRIC_PROCESSOR_LATE,
    METRIC_PROCESSOR_PARTLY_LATE,
    METRIC_PROCESSOR_DROPPED,
    METRIC_PROCESSOR_DEAD,
    METRIC_PROCESSOR_RESTARTS,
    METRIC_PROCESSOR_RETRIES,
    METRIC_PROCESSOR_STATE_MEMORY,
    METRIC_PROCESSOR_STATE_DISK,
    METRIC_PROCESSOR_STATE_USED,
    METRIC_PROCESSOR_STATE_LIMIT,
    METRIC_PROCESSOR_WARNINGS,
    METRIC_PROCESSOR_COUNTER,

    METRIC_COUNT,
};
/* Return the definition of a metric from metrics_table.c. */
const struct metric *metric_find(enum metric_id id);

/* What the metrics describe. */
struct metrics_source {
    const struct broker *broker;
    const struct listeners *listeners;
    int64_t started_ns; /* on the monotonic clock */
};

/* Pass all metrics to the sink. */
void metrics_collect(const struct metrics_source *source, const struct metrics_sink *sink);

/* ---- for metrics.c and the other files metrics_*.c that collect ---- */

/* The metric whose samples are collected. */
struct collection {
    const struct metrics_source *source;
    const struct metrics_sink *sink;
    const struct metric *metric;
};

void collection_begin(struct collection *collection, enum metric_id id);
/* Pass a sample with up to two labels to the sink. The first NULL name ends the labels. */
void collection_add(struct collection *collection, int64_t value, const char *name,
    struct bytes label, const char *second_name, struct bytes second);
/* Begin a metric that has one sample without labels. */
void collection_one(struct collection *collection, enum metric_id id, int64_t value);

void metrics_collect_topics(struct collection *collection);
void metrics_collect_groups(struct collection *collection);
void metrics_collect_processors(struct collection *collection);
void metrics_collect_quotas(struct collection *collection);

#endif
