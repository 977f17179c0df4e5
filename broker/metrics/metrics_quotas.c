/* metrics_quotas.c - collects for how long clients were throttled. See metrics.h. */
#include "broker/metrics/metrics.h"
#include "broker/quotas/quotas.h"
#include "broker/request/broker.h"

static void add_usage(struct collection *collection, const struct usage *usage)
{
    struct metric_label quota = { "quota", bytes_text(quota_kind_name(usage->kind)) };
    struct metric_label client[] = { quota, { "user", usage->first },
        { "client_id", usage->second } };
    struct metric_label address[] = { quota, { "ip", usage->first } };
    bool of_address = usage->kind == QUOTA_CONNECTION;
    collection->sink->sample(collection->sink->context, collection->metric,
        of_address ? address : client, of_address ? ARRAY_COUNT(address) : ARRAY_COUNT(client),
        usage->throttled_ms * CLOCK_NS_PER_MS);
}

/* Add the clients that were throttled, the most recently used rows first. */
static void add_table(
    struct collection *collection, const struct usage_table *table, size_t *rows_left)
{
    const struct list *head = &table->by_use;
    for (struct list *node = head->prev; node != head && *rows_left > 0; node = node->prev) {
        const struct usage *usage = list_entry(node, struct usage, link);
        if (usage->throttled_ms == 0)
            continue;
        add_usage(collection, usage);
        (*rows_left)--;
    }
}

void metrics_collect_quotas(struct collection *collection)
{
    const struct quotas *quotas = collection->source->broker->quotas;
    size_t rows_left = METRICS_THROTTLED_MAX;
    collection_begin(collection, METRIC_THROTTLED);
    add_table(collection, &quotas->clients, &rows_left);
    add_table(collection, &quotas->mutations, &rows_left);
}
