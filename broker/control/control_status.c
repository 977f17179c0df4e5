/* control_status.c - requests of the control API for the status and the metrics of the broker. */
#include <unistd.h>

#include "broker/control/routes.h"
#include "broker/metrics/metrics_json.h"

static json_t *listeners_as_json(const struct listeners *listeners)
{
    json_t *array = json_array();
    for (size_t i = 0; i < listeners->count; i++) {
        const struct listener *listener = &listeners->items[i];
        json_t *one = json_pack("{s:s, s:s, s:i, s:I}", "name", listener->config->name, "host",
            listener->config->host, "port", (int)listener->port, "connections",
            (json_int_t)listener->connections);
        (void)json_array_append_new(array, one); /* fails only if memory runs out */
    }
    return array;
}

static json_t *storage_as_json(const struct storage *storage)
{
    struct storage_stats stats = storage_stats(storage);
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "topics",
        (json_int_t)storage_topic_count(storage), "partitions",
        (json_int_t)storage_log_count(storage), "batches", (json_int_t)stats.batches, "bytes",
        (json_int_t)stats.bytes, "wal_writes", (json_int_t)stats.wal_writes, "wal_syncs",
        (json_int_t)stats.wal_syncs, "writebacks", (json_int_t)stats.writebacks, "checkpoints",
        (json_int_t)stats.checkpoints, "replayed_records", (json_int_t)stats.replayed_records,
        "recovery_us", (json_int_t)(stats.recovery_ns / 1000));
}

static json_t *memory_as_json(const struct broker *broker)
{
    const struct broker_config *config = broker->config;
    json_int_t frames = (json_int_t)broker->memory.frames + (json_int_t)broker->memory.oversized;
    return json_pack("{s:I, s:I, s:I, s:I}", "limit", (json_int_t)config->memory_limit, "frames",
        frames, "requests", (json_int_t)broker->memory.requests, "answers",
        (json_int_t)broker->memory.responses);
}

void control_status(struct control *control, struct control_request *request, const char *unused)
{
    const struct broker *broker = control->broker;
    const struct broker_counters *counters = &broker->counters;
    int64_t up_ns =
        clock_monotonic_ns(broker->platform->clock) - control->options.source.started_ns;
    json_t *response = json_pack("{s:s, s:i, s:s, s:s, s:s, s:i, s:I, s:o, s:I, s:o, s:o, s:o}",
        "version", MILLRACE_VERSION, "pid", (int)getpid(), "data", broker->config->log_dir, "disk",
        broker->platform->disk->table->name, "cluster_id", broker_cluster_id(broker), "node_id",
        (int)broker->config->node_id, "up_ms", (json_int_t)(up_ns / CLOCK_NS_PER_MS), "listeners",
        listeners_as_json(control->options.source.listeners), "connections",
        (json_int_t)broker->connection_count, "counters",
        json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "connections",
            (json_int_t)counters->connections, "refused", (json_int_t)counters->refused, "requests",
            (json_int_t)counters->requests, "bytes_in", (json_int_t)counters->bytes_in, "bytes_out",
            (json_int_t)counters->bytes_out, "bad_frames", (json_int_t)counters->bad_frames),
        "storage", storage_as_json(broker->storage), "memory", memory_as_json(broker));
    (void)json_object_set_new(response, "authorizer", json_boolean(broker->config->authorizer));
    if (response)
        control_respond(request, 200, response);
    else
        control_refuse(request, 500, "the status cannot be written as JSON");
}

void control_metrics(struct control *control, struct control_request *request, const char *unused)
{
    int64_t now_ns = clock_monotonic_ns(control->broker->platform->clock);
    control_respond(request, 200,
        json_pack("{s:I, s:o}", "time_ms", (json_int_t)(now_ns / CLOCK_NS_PER_MS), "metrics",
            metrics_json(&control->options.source)));
}
