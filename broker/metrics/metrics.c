/* metrics.c - collects the metrics of the broker itself. See metrics.h. */
#include "broker/metrics/metrics.h"

#include <stdio.h>
#include <sys/resource.h>

#include "broker/network/listener.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/request.h"
#include "protocol/kafka/codec.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "storage/measures.h"

void collection_begin(struct collection *collection, enum metric_id id)
{
    collection->metric = metric_find(id);
    collection->sink->begin(collection->sink->context, collection->metric);
}

void collection_add(struct collection *collection, int64_t value, const char *name,
    struct bytes label, const char *second_name, struct bytes second)
{
    struct metric_label labels[] = { { name, label }, { second_name, second } };
    size_t count = !name ? 0 : !second_name ? 1 : 2;
    collection->sink->sample(collection->sink->context, collection->metric, labels, count, value);
}

void collection_one(struct collection *collection, enum metric_id id, int64_t value)
{
    collection_begin(collection, id);
    collection->sink->sample(collection->sink->context, collection->metric, NULL, 0, value);
}

static void add_named(
    struct collection *collection, int64_t value, const char *name, const char *label)
{
    collection_add(collection, value, name, bytes_text(label), NULL, bytes_text(""));
}

static void collect_process(struct collection *collection)
{
    const struct broker *broker = collection->source->broker;
    int64_t up_ns = clock_monotonic_ns(broker->platform->clock) - collection->source->started_ns;
    struct rusage usage = { 0 };
    char node[16];
    (void)snprintf(node, sizeof(node), "%d", broker->config->node_id);
    struct metric_label labels[] = { { "version", bytes_text(MILLRACE_VERSION) },
        { "cluster_id", bytes_text(broker_cluster_id(broker)) }, { "node_id", bytes_text(node) } };
    collection_begin(collection, METRIC_INFO);
    collection->sink->sample(
        collection->sink->context, collection->metric, labels, ARRAY_COUNT(labels), 1);
    collection_one(collection, METRIC_UPTIME, up_ns);
    (void)getrusage(RUSAGE_SELF, &usage);
    collection_one(collection, METRIC_CPU,
        ((int64_t)usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000 * CLOCK_NS_PER_MS +
            ((int64_t)usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) * 1000);
}

static void collect_cluster(struct collection *collection)
{
    const struct storage *storage = collection->source->broker->storage;
    int64_t partitions = (int64_t)storage_log_count(storage);
    collection_one(collection, METRIC_BROKERS, 1);
    collection_one(collection, METRIC_CONTROLLERS, 1);
    collection_one(collection, METRIC_OFFLINE_PARTITIONS, 0);
    collection_one(collection, METRIC_GLOBAL_TOPICS, (int64_t)storage_topic_count(storage));
    collection_one(collection, METRIC_GLOBAL_PARTITIONS, partitions);
    collection_one(collection, METRIC_PARTITIONS, partitions);
    collection_one(collection, METRIC_LEADERS, partitions);
    collection_one(collection, METRIC_UNDER_REPLICATED, 0);
}

static void collect_requests(struct collection *collection)
{
    const struct traffic *traffic = &collection->source->broker->traffic;
    size_t count;
    const struct api *apis = api_table(&count);
    collection_begin(collection, METRIC_REQUESTS);
    for (size_t i = 0; i < count; i++) {
        uint64_t requests = traffic->apis[apis[i].key].requests;
        if (requests)
            add_named(collection, (int64_t)requests, "request", api_schema_find(apis[i].key)->name);
    }
    collection_begin(collection, METRIC_REQUEST_TIME);
    for (size_t i = 0; i < count; i++) {
        struct metric_label label = { "request", bytes_text(api_schema_find(apis[i].key)->name) };
        if (traffic->apis[apis[i].key].requests)
            collection->sink->histogram(collection->sink->context, collection->metric, &label, 1,
                &traffic->apis[apis[i].key].time);
    }
}

static void collect_errors(struct collection *collection)
{
    static const struct {
        int16_t code;
        const char *name;
    } errors[] = {
#define ERROR_ROW(code, name, retriable, text) { code, #name },
        KAFKA_ERRORS(ERROR_ROW)
#undef ERROR_ROW
    };
    const struct traffic *traffic = &collection->source->broker->traffic;
    collection_begin(collection, METRIC_ERRORS);
    for (size_t i = 0; i < ARRAY_COUNT(errors); i++) {
        uint64_t count = traffic->errors[errors[i].code + 1];
        if (count)
            add_named(collection, (int64_t)count, "error", errors[i].name);
    }
}

static void collect_connections(struct collection *collection)
{
    const struct listeners *listeners = collection->source->listeners;
    const struct broker_counters *counters = &collection->source->broker->counters;
    collection_begin(collection, METRIC_CONNECTIONS);
    for (size_t i = 0; i < listeners->count; i++)
        add_named(collection, (int64_t)listeners->items[i].connections, "listener",
            listeners->items[i].config->name);
    collection_one(collection, METRIC_CONNECTIONS_TOTAL, (int64_t)counters->connections);
    collection_one(collection, METRIC_CONNECTIONS_REFUSED, (int64_t)counters->refused);
    collection_one(collection, METRIC_RECEIVED_BYTES, (int64_t)counters->bytes_in);
    collection_one(collection, METRIC_SENT_BYTES, (int64_t)counters->bytes_out);
    collection_one(collection, METRIC_BAD_REQUESTS, (int64_t)counters->bad_frames);
}

static void collect_storage(struct collection *collection)
{
    const struct broker *broker = collection->source->broker;
    const struct metrics_sink *sink = collection->sink;
    struct storage_measures measures = storage_measure(broker->storage);
    collection_one(collection, METRIC_ACKNOWLEDGED, (int64_t)broker->traffic.acknowledged);
    collection_begin(collection, METRIC_COMMIT_TIME);
    sink->histogram(sink->context, collection->metric, NULL, 0, measures.commit);
    collection_begin(collection, METRIC_SYNC_TIME);
    sink->histogram(sink->context, collection->metric, NULL, 0, measures.sync);
    collection_one(collection, METRIC_WAL_APPENDED, (int64_t)measures.appended);
    collection_one(collection, METRIC_WAL_WRITTEN, (int64_t)measures.written);
    collection_one(collection, METRIC_WAL_DURABLE, (int64_t)measures.durable);
    collection_one(
        collection, METRIC_WAL_UNRELEASED, (int64_t)(measures.appended - measures.released));
    collection_one(collection, METRIC_DISK_SIZE, (int64_t)measures.disk_size);
    collection_one(collection, METRIC_DISK_FREE, (int64_t)measures.disk_free);
}

static void collect_memory(struct collection *collection)
{
    const struct broker *broker = collection->source->broker;
    const struct broker_config *config = broker->config;
    collection_one(collection, METRIC_MEMORY_LIMIT, config->memory_limit);
    collection_begin(collection, METRIC_MEMORY);
    add_named(collection, (int64_t)broker->memory.frames, "share", "frames");
    add_named(collection, (int64_t)broker->memory.requests, "share", "requests");
    add_named(collection, (int64_t)broker->memory.responses, "share", "responses");
    add_named(collection, (int64_t)broker->memory.oversized, "share", "oversized");
    collection_begin(collection, METRIC_MEMORY_SHARE);
    add_named(collection, config->frames_bytes_max, "share", "frames");
    add_named(collection, config->requests_bytes_max, "share", "requests");
    add_named(collection, config->responses_bytes_max, "share", "responses");
}

void metrics_collect(const struct metrics_source *source, const struct metrics_sink *sink)
{
    struct collection collection = { .source = source, .sink = sink };
    collect_process(&collection);
    collect_cluster(&collection);
    metrics_collect_topics(&collection);
    collect_requests(&collection);
    collect_errors(&collection);
    collect_connections(&collection);
    metrics_collect_quotas(&collection);
    collect_storage(&collection);
    collect_memory(&collection);
    metrics_collect_groups(&collection);
    metrics_collect_processors(&collection);
}
