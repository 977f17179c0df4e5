/* Finds the leaders of a fetcher's partitions, with librdkafka. See fetcher.h. */
#include "protocol/base/mem.h"
#include "tools/cluster/fetcher.h"
#include "tools/cluster/job.h"

enum { METADATA_MS = 1000, TROUBLE_REFRESH_MS = 1000 };

/* Return the broker at an address, which is added if it is new. */
static struct fetcher_broker *broker_at(
    struct fetcher *fetcher, const struct rd_kafka_metadata_broker *address)
{
    list_foreach (node, &fetcher->brokers) {
        struct fetcher_broker *known = list_entry(node, struct fetcher_broker, node);
        if (known->port == address->port && strcmp(known->host, address->host) == 0)
            return known;
    }
    struct fetcher_broker *broker = mem_zalloc(1, sizeof(*broker));
    broker->host = mem_strdup(address->host);
    broker->port = address->port;
    list_append(&fetcher->brokers, &broker->node);
    return broker;
}

/* Return the leader of a partition, or NULL if it has none. */
static struct fetcher_broker *leader_in(
    struct fetcher *fetcher, const struct rd_kafka_metadata *metadata, int32_t index)
{
    const struct rd_kafka_metadata_topic *topic = &metadata->topics[0];
    int32_t id = -1;
    for (int i = 0; i < topic->partition_cnt; i++)
        id = topic->partitions[i].id == index ? topic->partitions[i].leader : id;
    for (int i = 0; id >= 0 && i < metadata->broker_cnt; i++) {
        if (metadata->brokers[i].id == id)
            return broker_at(fetcher, &metadata->brokers[i]);
    }
    return NULL;
}

/* Set the leaders of all partitions of a topic. Without a new one, a partition keeps its leader. */
static void update_topic(struct fetcher *fetcher, const char *topic)
{
    const struct rd_kafka_metadata *metadata;
    rd_kafka_resp_err_t error = client_metadata(fetcher->rk, topic, METADATA_MS, &metadata);
    list_foreach (node, &fetcher->partitions) {
        struct fetcher_partition *partition = list_entry(node, struct fetcher_partition, node);
        if (strcmp(partition->topic, topic) != 0)
            continue;
        struct fetcher_broker *leader =
            error ? NULL : leader_in(fetcher, metadata, partition->index);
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
