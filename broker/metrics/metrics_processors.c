/* metrics_processors.c - collects the metrics of stream processors. See metrics.h. */
#include "broker/metrics/metrics.h"
#include "broker/request/broker.h"
#include "processors/engine/processors.h"
#include "protocol/base/mem.h"

/* A copy of a processor's counters. The data from processors_each is valid only temporarily. */
struct processor_row {
    char *name;
    const char *state; /* a string literal */
    int64_t lag;       /* -1: unknown */
    uint64_t records, emitted, late, partly_late, dropped, dead, deaths, retries;
    struct state_usage usage; /* its sizes are -1 if they are unknown */
};

struct processor_rows {
    struct processor_row rows[PROCESSORS_MAX];
    size_t count;
};

static bool add_processor(void *context, const struct processors_info *info)
{
    static const struct state_usage unknown = { .memory = -1, .disk = -1, .max = -1, .used = -1 };
    struct processor_rows *list = context;
    if (list->count == PROCESSORS_MAX)
        return false;
    list->rows[list->count++] = (struct processor_row){ .name = mem_strdup(info->name),
        .state = info->state,
        .lag = info->lag,
        .records = info->records,
        .emitted = info->emitted,
        .late = info->late,
        .partly_late = info->partly_late,
        .dropped = info->dropped,
        .dead = info->dead,
        .deaths = info->deaths,
        .retries = info->retries,
        .usage = info->usage.limit ? info->usage : unknown };
    return true;
}

static void collect_column(struct collection *collection, enum metric_id id,
    const struct processor_rows *list, size_t offset)
{
    collection_begin(collection, id);
    for (size_t i = 0; i < list->count; i++) {
        int64_t value;
        memcpy(&value, (const uint8_t *)&list->rows[i] + offset, sizeof(value));
        if (value >= 0)
            collection_add(collection, value, "processor", bytes_text(list->rows[i].name), NULL,
                bytes_text(""));
    }
}

/* Add the custom counters that the processor defines. */
static bool add_counters(void *context, const struct processors_info *info)
{
    for (size_t i = 0; i < info->metric_count; i++)
        collection_add(context, info->metrics[i].value, "processor", bytes_text(info->name),
            "counter", bytes_text(info->metrics[i].name));
    return true;
}

static bool add_warnings(void *context, const struct processors_info *info)
{
    for (size_t i = 0; i < info->warning_count; i++)
        collection_add(context, info->warnings[i].count, "processor", bytes_text(info->name),
            "kind", bytes_text(info->warnings[i].kind));
    return true;
}

void metrics_collect_processors(struct collection *collection)
{
    static const struct {
        enum metric_id id;
        size_t offset;
    } columns[] = {
        { METRIC_PROCESSOR_LAG, offsetof(struct processor_row, lag) },
        { METRIC_PROCESSOR_IN, offsetof(struct processor_row, records) },
        { METRIC_PROCESSOR_OUT, offsetof(struct processor_row, emitted) },
        { METRIC_PROCESSOR_LATE, offsetof(struct processor_row, late) },
        { METRIC_PROCESSOR_PARTLY_LATE, offsetof(struct processor_row, partly_late) },
        { METRIC_PROCESSOR_DROPPED, offsetof(struct processor_row, dropped) },
        { METRIC_PROCESSOR_DEAD, offsetof(struct processor_row, dead) },
        { METRIC_PROCESSOR_RESTARTS, offsetof(struct processor_row, deaths) },
        { METRIC_PROCESSOR_RETRIES, offsetof(struct processor_row, retries) },
        { METRIC_PROCESSOR_STATE_MEMORY, offsetof(struct processor_row, usage.memory) },
        { METRIC_PROCESSOR_STATE_DISK, offsetof(struct processor_row, usage.disk) },
        { METRIC_PROCESSOR_STATE_USED, offsetof(struct processor_row, usage.used) },
        { METRIC_PROCESSOR_STATE_LIMIT, offsetof(struct processor_row, usage.max) },
    };
    struct processors *processors = collection->source->broker->processors;
    struct processor_rows list = { 0 };
    processors_each(processors, add_processor, &list);
    collection_begin(collection, METRIC_PROCESSOR_STATE);
    for (size_t i = 0; i < list.count; i++)
        collection_add(collection, 1, "processor", bytes_text(list.rows[i].name), "state",
            bytes_text(list.rows[i].state));
    for (size_t i = 0; i < ARRAY_COUNT(columns); i++)
        collect_column(collection, columns[i].id, &list, columns[i].offset);
    collection_begin(collection, METRIC_PROCESSOR_WARNINGS);
    processors_each(processors, add_warnings, collection);
    collection_begin(collection, METRIC_PROCESSOR_COUNTER);
    processors_each(processors, add_counters, collection);
    for (size_t i = 0; i < list.count; i++)
        mem_free(list.rows[i].name);
}
