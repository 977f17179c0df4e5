/* metrics_groups.c - collects committed offsets and the lag of groups. See metrics.h. */
#include <stdio.h>

#include "broker/metrics/metrics.h"
#include "broker/persistence/committed_offset.h"
#include "broker/persistence/group_partition.h"
#include "broker/request/broker.h"
#include "protocol/base/mem.h"

/* A committed offset. The pointers are valid until the next log_commit. */
struct offset_row {
    struct bytes group;
    const struct topic *topic;
    int32_t partition;
    int64_t offset, lag;
};

struct offset_rows {
    const struct storage *storage;
    struct offset_row *rows;
    size_t count, capacity, read;
};

static bool add_offset(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct offset_rows *list = context;
    struct group_partition partition;
    struct committed_offset committed;
    if (list->read == METRICS_OFFSETS_READ_MAX)
        return false;
    list->read++;
    if (!group_partition_parse(key, &partition) || !committed_offset_decode(value, &committed))
        return true;
    const struct topic *topic = storage_topic_by_id(list->storage, &partition.id.topic_id);
    const struct log *log = topic ? topic_log(topic, partition.id.partition) : NULL;
    if (!log)
        return true;
    int64_t lag = log->high_watermark - committed.offset;
    if (list->count == list->capacity)
        mem_grow(list->rows, &list->capacity, list->count + 1);
    list->rows[list->count++] = (struct offset_row){ .group = partition.group,
        .topic = topic,
        .partition = partition.id.partition,
        .offset = committed.offset,
        .lag = lag > 0 ? lag : 0 };
    return true;
}

static void collect_offsets(
    struct collection *collection, enum metric_id id, const struct offset_rows *list)
{
    collection_begin(collection, id);
    for (size_t i = 0; i < list->count && i < METRICS_OFFSETS_MAX; i++) {
        const struct offset_row *row = &list->rows[i];
        char partition[16];
        int len = snprintf(partition, sizeof(partition), "%d", row->partition);
        struct metric_label labels[] = { { "consumergroup", row->group },
            { "topic", bytes_text(row->topic->name) },
            { "partition", bytes_of(partition, (size_t)len) } };
        collection->sink->sample(collection->sink->context, collection->metric, labels,
            ARRAY_COUNT(labels), id == METRIC_GROUP_LAG ? row->lag : row->offset);
    }
}

/* Add the total lag of each group and topic. The rows must be sorted by group and topic. */
static void collect_sums(struct collection *collection, const struct offset_rows *list)
{
    int64_t sum = 0;
    collection_begin(collection, METRIC_GROUP_LAG_SUM);
    for (size_t i = 0; i < list->count; i++) {
        const struct offset_row *row = &list->rows[i], *next = row + 1;
        sum += row->lag;
        if (i + 1 < list->count && next->topic == row->topic &&
            bytes_equal(next->group, row->group))
            continue;
        collection_add(
            collection, sum, "consumergroup", row->group, "topic", bytes_text(row->topic->name));
        sum = 0;
    }
}

void metrics_collect_groups(struct collection *collection)
{
    struct offset_rows list = { .storage = collection->source->broker->storage };
    store_each(list.storage, STORE_OFFSET, bytes_of("", 0), add_offset, &list);
    collect_offsets(collection, METRIC_GROUP_OFFSET, &list);
    collect_offsets(collection, METRIC_GROUP_LAG, &list);
    collect_sums(collection, &list);
    collection_one(collection, METRIC_OFFSETS_UNREAD,
        (int64_t)(store_size(list.storage, STORE_OFFSET).entries - list.read));
    mem_free(list.rows);
}
