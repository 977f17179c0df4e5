/* metrics_topics.c - collects the metrics of topics and partitions. See metrics.h. */
#include <stdio.h>

#include "broker/metrics/metrics.h"
#include "broker/request/broker.h"
#include "broker/request/topic_name.h"
#include "protocol/base/mem.h"

/* Values of one topic, or the sums of all topics that are not listed. */
struct topic_row {
    const struct topic *topic; /* NULL in the row that sums the unlisted topics */
    int64_t records_in, bytes_in, bytes_out, partitions;
};

struct topic_rows {
    struct topic_row *rows; /* the last one has the sums, if `summed` is not 0 */
    size_t count;
    int64_t summed;
};

static void count_traffic(struct topic_row *row, const struct topic_traffic *traffic, int64_t sign)
{
    row->records_in += sign * (int64_t)traffic->records_in;
    row->bytes_in += sign * (int64_t)traffic->bytes_in;
    row->bytes_out += sign * (int64_t)traffic->bytes_out;
}

/* Remove from the sums the virtual topics whose names sort after `last`, the last listed one. */
static void subtract_virtual(const struct storage *storage, const char *last,
    struct topic_rows *list, struct topic_row *others)
{
    for (size_t i = 0; i < TOPIC_NAMES_INTERNAL; i++) {
        const char *name = topic_names_internal[i];
        const struct topic *topic = storage_topic(storage, bytes_text(name));
        if (!topic || !topic->is_virtual || strcmp(name, last) < 0)
            continue;
        list->summed--;
        others->partitions -= topic->log_count;
    }
}

/* Collect a row for each of the first topics. The row for all remaining topics is the broker's
 * totals minus the listed rows, because a walk over all topics could take long. So that row also
 * includes the traffic of some deleted topics. */
static struct topic_rows list_topics(const struct broker *broker)
{
    const struct storage *storage = broker->storage;
    struct topic_rows list = { .rows = mem_zalloc(METRICS_TOPICS_MAX + 1, sizeof(*list.rows)),
        .summed = (int64_t)storage_topic_count(storage) };
    struct topic_row others = { .partitions = (int64_t)storage_log_count(storage) };
    struct topic_traffic total = traffic_total(&broker->traffic);
    const struct topic *topic = NULL;
    int64_t partitions = 0;
    count_traffic(&others, &total, 1);
    while ((topic = storage_topic_next(storage, topic))) {
        partitions += topic->is_virtual ? 0 : topic->log_count;
        if (list.count == METRICS_TOPICS_MAX || partitions > METRICS_PARTITIONS_MAX)
            break;
        list.summed--;
        others.partitions -= topic->log_count;
        if (topic->is_virtual)
            continue;
        struct topic_row *row = &list.rows[list.count++];
        const struct topic_traffic *traffic = traffic_find_topic(&broker->traffic, &topic->id);
        *row = (struct topic_row){ .topic = topic, .partitions = topic->log_count };
        if (traffic) {
            count_traffic(row, traffic, 1);
            count_traffic(&others, traffic, -1);
        }
    }
    if (topic)
        subtract_virtual(storage, topic->name, &list, &others);
    if (list.summed > 0)
        list.rows[list.count++] = others;
    return list;
}

/* Add the sample of each topic. `offset` is the place of the value in struct topic_row. */
static void collect_column(
    struct collection *collection, enum metric_id id, const struct topic_rows *list, size_t offset)
{
    collection_begin(collection, id);
    for (size_t i = 0; i < list->count; i++) {
        const struct topic_row *row = &list->rows[i];
        int64_t value;
        memcpy(&value, (const uint8_t *)row + offset, sizeof(value));
        collection_add(collection, value, "topic",
            bytes_text(row->topic ? row->topic->name : METRICS_OTHERS), NULL, bytes_text(""));
    }
}

static int64_t partition_value(enum metric_id id, const struct log *log)
{
    if (id == METRIC_LOG_SIZE)
        return (int64_t)log->size_bytes;
    return id == METRIC_END_OFFSET ? log->high_watermark : log->start_offset;
}

/* Add the sample of each partition. */
static void collect_partitions(
    struct collection *collection, enum metric_id id, const struct topic_rows *list)
{
    collection_begin(collection, id);
    for (size_t i = 0; i < list->count; i++) {
        const struct topic *topic = list->rows[i].topic;
        for (int32_t p = 0; topic && p < topic->log_count; p++) {
            char partition[16];
            int len = snprintf(partition, sizeof(partition), "%d", p);
            collection_add(collection, partition_value(id, topic->logs[p]), "topic",
                bytes_text(topic->name), "partition", bytes_of(partition, (size_t)len));
        }
    }
}

void metrics_collect_topics(struct collection *collection)
{
    struct topic_rows list = list_topics(collection->source->broker);
    collect_column(collection, METRIC_RECORDS_IN, &list, offsetof(struct topic_row, records_in));
    collect_column(collection, METRIC_BYTES_IN, &list, offsetof(struct topic_row, bytes_in));
    collect_column(collection, METRIC_BYTES_OUT, &list, offsetof(struct topic_row, bytes_out));
    collect_column(
        collection, METRIC_TOPIC_PARTITIONS, &list, offsetof(struct topic_row, partitions));
    collect_partitions(collection, METRIC_LOG_SIZE, &list);
    collect_partitions(collection, METRIC_END_OFFSET, &list);
    collect_partitions(collection, METRIC_START_OFFSET, &list);
    collection_one(collection, METRIC_TOPICS_SUMMED, list.summed);
    mem_free(list.rows);
}
