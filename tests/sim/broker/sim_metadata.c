/* See sim_metadata.h. */
#include "tests/sim/broker/sim_metadata.h"

#include <inttypes.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

enum { VERSION_WITH_IDS = 10, VERSION_WITH_EPOCHS = 7, VERSION_WITH_CREATE = 4 };

/* The state of a topic when the request was sent, as earlier responses have shown it. */
struct floor {
    struct ledger_topic *topic;
    int32_t partitions;
    int32_t epochs[LEDGER_PARTITIONS_MAX];
};

struct metadata_call {
    struct sim_call call; /* must be the first member */
    int slot;
    bool create;
    bool seen[SLOT_COUNT];
    struct floor floors[SLOT_COUNT];
};

static void row_there(struct sim_client *client, struct metadata_call *call, int slot,
    const struct metadata_response_topic *row)
{
    struct sim_cluster *cluster = client->cluster;
    const struct floor *floor = &call->floors[slot];
    struct ledger_topic *before = cluster->ledger.newest[slot];
    struct ledger_topic *topic = call->call.version >= VERSION_WITH_IDS
                                     ? ledger_meet(cluster, slot, &row->topic_id, call->call.sent)
                                     : floor->topic;
    if (topic && topic != before && slot > SLOT_CHURN_B)
        cluster->totals->auto_created++;
    /* If the response has no topic ids, it may describe another topic with the same name. */
    if (!topic || (call->call.version < VERSION_WITH_IDS && slot >= SLOT_STABLE_COUNT))
        return;
    bool same = topic == floor->topic;
    ledger_partitions(cluster, topic, same ? floor->partitions : 0, row->partitions_count);
    for (int32_t i = 0; i < row->partitions_count; i++) {
        const struct metadata_response_partition *partition = &row->partitions[i];
        if (partition->partition_index != i || partition->error_code ||
            partition->leader_id != cluster->server.config.node_id)
            cluster_fail(cluster, "%s: partition %" PRId32 " of %s is wrong", client->name, i,
                slots[slot].name);
        if (call->call.version >= VERSION_WITH_EPOCHS)
            ledger_epoch(
                cluster, &topic->logs[i], same ? floor->epochs[i] : 0, partition->leader_epoch);
    }
}

static void missing(struct sim_client *client, const struct metadata_call *call, int slot)
{
    struct sim_cluster *cluster = client->cluster;
    uint64_t promised = cluster->ledger.promised[slot];
    ledger_miss(cluster, call->floors[slot].topic, call->call.sent);
    if (promised && promised < call->call.sent)
        cluster_fail(
            cluster, "%s: topic %s was created, and is not there", client->name, slots[slot].name);
}

static void row_check(struct sim_client *client, struct metadata_call *call,
    const struct metadata_response_topic *row)
{
    struct sim_cluster *cluster = client->cluster;
    int slot = ledger_slot(row->name);
    if (row->is_internal && slot == SLOT_COUNT) /* an internal topic, which no client has created */
        return;
    if (slot == SLOT_COUNT || call->seen[slot])
        cluster_fail(cluster, "%s: Metadata has the unknown topic %.*s", client->name,
            (int)row->name.len, (const char *)row->name.data);
    call->seen[slot] = true;
    if (!row->error_code)
        row_there(client, call, slot, row);
    else if (row->error_code == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION)
        missing(client, call, slot);
    else if (row->error_code != KAFKA_ERROR_KAFKA_STORAGE_ERROR &&
             !(row->error_code == KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER && cluster->stopping))
        cluster_fail(cluster, "%s: Metadata of %s: %s", client->name, slots[slot].name,
            error_name(row->error_code));
}

static void metadata_received(struct sim_client *client, struct sim_call *base, void *body)
{
    struct metadata_call *call = container_of(base, struct metadata_call, call);
    struct sim_cluster *cluster = client->cluster;
    const struct metadata_response *response = body;
    if (!response) {
        mem_free(call);
        return;
    }
    if (response->brokers_count != 1 ||
        response->brokers[0].node_id != cluster->server.config.node_id)
        cluster_fail(cluster, "%s: Metadata has other brokers", client->name);
    for (int32_t i = 0; i < response->topics_count; i++)
        row_check(client, call, &response->topics[i]);
    for (int slot = 0; slot < SLOT_COUNT; slot++) {
        bool asked = call->slot == METADATA_ALL || call->slot == slot;
        if (asked && !call->seen[slot])
            missing(client, call, slot);
    }
    mem_free(call);
}

void sim_metadata_ask(struct sim_client *client, int slot, bool create)
{
    struct sim_cluster *cluster = client->cluster;
    struct metadata_call *call = mem_zalloc(1, sizeof(*call));
    struct metadata_request request;
    int16_t version = client_version(client, API_METADATA, create ? VERSION_WITH_CREATE : 1);
    /* Before version 4 a Metadata request always creates the topics that it names. So use an older
     * version only if no topic can be missing. */
    bool stays = slot == METADATA_ALL || (slot < SLOT_STABLE_COUNT && cluster->ledger.newest[slot]);
    if (version < VERSION_WITH_CREATE && !stays)
        version = VERSION_WITH_CREATE;
    codec_defaults(&metadata_request_message, &request);
    request.allow_auto_topic_creation = create;
    request.topics_count = slot == METADATA_ALL ? -1 : 1;
    if (slot != METADATA_ALL) {
        request.topics = scratch_array(cluster, &metadata_request_topic_table, 1);
        request.topics->name = bytes_text(slots[slot].name);
    }
    call->slot = slot;
    call->create = create;
    for (int s = 0; s < SLOT_COUNT; s++) {
        struct ledger_topic *topic = cluster->ledger.newest[s];
        struct floor *floor = &call->floors[s];
        floor->topic = topic;
        floor->partitions = topic ? topic->partitions : 0;
        for (int p = 0; topic && p < LEDGER_PARTITIONS_MAX; p++)
            floor->epochs[p] = topic->logs[p].epoch;
    }
    call->call.answered = metadata_received;
    client_send(client, &call->call, API_METADATA, version, &request, false);
}
