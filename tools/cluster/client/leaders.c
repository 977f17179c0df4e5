/* Finds the leaders of a fetcher's partitions, with librdkafka. See fetcher.h. */
#include "tools/cluster/client/fetcher.h"
#include "tools/cluster/job.h"

enum { METADATA_MS = 1000, TROUBLE_REFRESH_MS = 1000 };

/* Set the leaders of all partitions of a topic. Without a new one, a partition keeps its leader. */
static void update_topic(struct fetcher *fetcher, const char *topic)
{
    const struct rd_kafka_metadata *metadata;
    rd_kafka_resp_err_t error = client_metadata(fetcher->brokers.rk, topic, METADATA_MS, &metadata);
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        if (strcmp(partition->topic, topic) != 0)
            continue;
        struct own_connection *leader =
            error ? NULL : connections_leader(&fetcher->brokers, metadata, partition->index);
        partition->checked_ns = job_now_ns();
        if (leader && leader != partition->leader) {
            partition->leader = leader;
            partition->asked = false; /* so the response of the old leader does not count */
        } else if (!partition->leader) {
            fetch_failed(
                fetcher, partition, error ? error : RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE);
        }
    }
    if (!error)
        rd_kafka_metadata_destroy(metadata);
}

void leaders_find(struct fetcher *fetcher, int64_t now)
{
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        /* A broker that hangs, or has lost its controller, does not report a new leader. */
        int64_t refresh_ms = partition->trouble ? TROUBLE_REFRESH_MS : fetcher->settings.refresh_ms;
        bool old = refresh_ms > 0 && now >= clock_after_ms(partition->checked_ns, refresh_ms);
        if (partition->leader ? old : fetch_is_wanted(partition) && now >= partition->due_ns)
            update_topic(fetcher, partition->topic);
    }
}
