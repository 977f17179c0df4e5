/*
 * An admin client. First it creates the stable topics. Then it creates the other topics, adds
 * partitions to them and deletes them, and describes topics, configurations and the cluster.
 *
 * Each topic name has one admin at a time, so the admin knows the state of its topic unless a
 * response was lost.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "tests/sim/broker/sim_clients.h"
#include "tests/sim/broker/sim_metadata.h"

enum {
    CREATE_WITH_IDS = 7,
    DELETE_BY_ID = 6,
    RESOURCE_TOPIC = 2,
    RESOURCE_GROUP = 32,
    SETTING_LEAST = 45000, /* the range of consumer.session.timeout.ms */
    SETTING_MOST = 60000,
    PARTITIONS_LIMIT = 6, /* topics get up to this many partitions */
};

struct sim_admin {
    struct sim_client client; /* must be the first member */
    int made;                 /* number of stable topics that exist */
    bool busy;
    char cluster_id[64];
    /* A configuration value that only this client changes, and always increases: the last requested
     * value, and the last one that a response confirmed; 0: none. */
    int32_t setting_asked, setting_promised;
};

struct admin_call {
    struct sim_call call; /* must be the first member */
    int slot;
    struct ledger_topic *topic;
    int32_t count;
    bool sure; /* the topic existed when the request was sent, and no other request deletes it */
    /* the requested value; for a describe request, the value that was confirmed before */
    int32_t setting;
};

static struct sim_admin *admin_of(struct sim_client *client)
{
    return container_of(client, struct sim_admin, client);
}

static struct admin_call *call_make(int slot, struct ledger_topic *topic,
    void (*answered)(struct sim_client *client, struct sim_call *call, void *response))
{
    struct admin_call *call = mem_zalloc(1, sizeof(*call));
    call->call.answered = answered;
    call->slot = slot;
    call->topic = topic;
    return call;
}

static bool passes(const struct sim_cluster *cluster, int16_t error)
{
    return (error == KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER && cluster->stopping) ||
           (error == KAFKA_ERROR_KAFKA_STORAGE_ERROR &&
               (cluster->server.sim.counts.no_space || cluster->server.sim.counts.write_errors ||
                   cluster->server.sim.counts.sync_errors));
}

/* ---- CreateTopics ---- */

static void created(struct sim_client *client, struct sim_call *base, void *body)
{
    struct admin_call *call = container_of(base, struct admin_call, call);
    const struct create_topics_response *response = body;
    struct sim_cluster *cluster = client->cluster;
    admin_of(client)->busy = false;
    if (!response) {
        mem_free(call);
        return;
    }
    const struct create_topics_response_creatable_topic_result *row = &response->topics[0];
    if (response->topics_count != 1 || !bytes_equal_text(row->name, slots[call->slot].name))
        cluster_fail(cluster, "%s: CreateTopics answers for another topic", client->name);
    if (row->error_code == 0) {
        cluster->totals->created++;
        cluster->ledger.promised[call->slot] = cluster->moment;
        ledger_durable(cluster, base->sent);
        if (call->sure)
            cluster_fail(cluster, "%s: %s is made again", client->name, slots[call->slot].name);
        if (base->version >= CREATE_WITH_IDS)
            ledger_partitions(cluster, ledger_meet(cluster, call->slot, &row->topic_id, base->sent),
                0, slots[call->slot].partitions);
    } else if (row->error_code == KAFKA_ERROR_TOPIC_ALREADY_EXISTS) {
        cluster->ledger.promised[call->slot] = cluster->moment;
    } else if (!passes(cluster, row->error_code)) {
        cluster_fail(cluster, "%s: CreateTopics of %s: %s", client->name, slots[call->slot].name,
            error_name(row->error_code));
    }
    mem_free(call);
}

static void create(struct sim_admin *admin, int slot)
{
    struct sim_cluster *cluster = admin->client.cluster;
    const struct slot_info *info = &slots[slot];
    struct ledger_topic *topic = cluster->ledger.newest[slot];
    struct admin_call *call = call_make(slot, topic, created);
    struct create_topics_request request;
    codec_defaults(&create_topics_request_message, &request);
    request.topics_count = 1;
    request.topics = scratch_array(cluster, &create_topics_request_creatable_topic_table, 1);
    request.topics->name = bytes_text(info->name);
    request.topics->num_partitions = info->partitions;
    request.topics->replication_factor = 1;
    request.topics->configs = scratch_array(
        cluster, &create_topics_request_creatable_topic_config_table, LEDGER_CONFIGS_MAX);
    for (int i = 0; info->configs[2 * i]; i++) {
        request.topics->configs[i].name = bytes_text(info->configs[2 * i]);
        request.topics->configs[i].value = bytes_text(info->configs[2 * i + 1]);
        request.topics->configs_count++;
    }
    call->sure = topic && topic->known && !topic->delete_sent;
    admin->busy = true;
    int16_t version = client_version(&admin->client, API_CREATE_TOPICS, 2);
    client_send(&admin->client, &call->call, API_CREATE_TOPICS, version, &request, false);
}

/* ---- DeleteTopics ---- */

static void deleted(struct sim_client *client, struct sim_call *base, void *body)
{
    struct admin_call *call = container_of(base, struct admin_call, call);
    const struct delete_topics_response *response = body;
    struct sim_cluster *cluster = client->cluster;
    admin_of(client)->busy = false;
    if (!response) {
        mem_free(call);
        return;
    }
    int16_t error = response->responses[0].error_code;
    if (error == 0) {
        cluster->totals->deleted++;
        ledger_durable(cluster, base->sent);
        if (!call->topic->gone)
            call->topic->gone = cluster->moment;
    } else if (error == KAFKA_ERROR_UNKNOWN_TOPIC_ID ||
               error == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION) {
        ledger_miss(cluster, call->topic, base->sent);
    } else if (!passes(cluster, error)) {
        cluster_fail(cluster, "%s: DeleteTopics of %s: %s", client->name, slots[call->slot].name,
            error_name(error));
    }
    mem_free(call);
}

static void delete (struct sim_admin *admin, struct ledger_topic *topic)
{
    struct sim_cluster *cluster = admin->client.cluster;
    struct admin_call *call = call_make(topic->slot, topic, deleted);
    struct delete_topics_request request;
    int16_t version = client_version(&admin->client, API_DELETE_TOPICS, 1);
    struct bytes name = bytes_text(slots[topic->slot].name);
    codec_defaults(&delete_topics_request_message, &request);
    request.topic_names = scratch_alloc(cluster, sizeof(*request.topic_names));
    *request.topic_names = name;
    request.topic_names_count = 1;
    request.topics = scratch_array(cluster, &delete_topics_request_delete_topic_state_table, 1);
    request.topics_count = 1;
    if (version >= DELETE_BY_ID && cluster_chance(cluster, 1, 2))
        request.topics->topic_id = topic->id;
    else
        request.topics->name = name;
    request.timeout_ms = 30000;
    cluster->ledger.promised[topic->slot] = 0;
    if (!topic->delete_sent)
        topic->delete_sent = cluster->moment + 1;
    admin->busy = true;
    client_send(&admin->client, &call->call, API_DELETE_TOPICS, version, &request, false);
}

/* ---- CreatePartitions ---- */

static void grown(struct sim_client *client, struct sim_call *base, void *body)
{
    struct admin_call *call = container_of(base, struct admin_call, call);
    const struct create_partitions_response *response = body;
    struct sim_cluster *cluster = client->cluster;
    admin_of(client)->busy = false;
    if (response && response->results[0].error_code == 0) {
        cluster->totals->grown++;
        ledger_durable(cluster, base->sent);
        ledger_partitions(cluster, call->topic, call->count, call->count);
    } else if (response && response->results[0].error_code != KAFKA_ERROR_INVALID_PARTITIONS &&
               !passes(cluster, response->results[0].error_code)) {
        cluster_fail(cluster, "%s: CreatePartitions of %s: %s", client->name,
            slots[call->slot].name, error_name(response->results[0].error_code));
    }
    mem_free(call);
}

static void grow(struct sim_admin *admin, struct ledger_topic *topic)
{
    struct sim_cluster *cluster = admin->client.cluster;
    struct admin_call *call = call_make(topic->slot, topic, grown);
    struct create_partitions_request request;
    codec_defaults(&create_partitions_request_message, &request);
    call->count = topic->partitions_max + 1;
    topic->partitions_max = call->count;
    request.topics_count = 1;
    request.topics = scratch_array(cluster, &create_partitions_request_topic_table, 1);
    request.topics->name = bytes_text(slots[topic->slot].name);
    request.topics->count = call->count;
    request.topics->assignments_count = -1;
    request.timeout_ms = 30000;
    admin->busy = true;
    int16_t version = client_version(&admin->client, API_CREATE_PARTITIONS, 0);
    client_send(&admin->client, &call->call, API_CREATE_PARTITIONS, version, &request, false);
}

/* ---- descriptions ---- */

static void cluster_described(struct sim_client *client, struct sim_call *call, void *body)
{
    struct sim_admin *admin = admin_of(client);
    const struct describe_cluster_response *response = body;
    if (response) {
        size_t len = response->cluster_id.len;
        if (response->error_code || response->brokers_count != 1 ||
            len >= sizeof(admin->cluster_id) ||
            (admin->cluster_id[0] && !bytes_equal_text(response->cluster_id, admin->cluster_id)))
            cluster_fail(client->cluster, "%s: another cluster: %.*s", client->name, (int)len,
                (const char *)response->cluster_id.data);
        memcpy(admin->cluster_id, response->cluster_id.data, len);
        client->cluster->totals->described++;
    }
    mem_free(call);
}

static void describe_cluster(struct sim_admin *admin)
{
    struct sim_client *client = &admin->client;
    struct sim_call *call = mem_zalloc(1, sizeof(*call));
    struct describe_cluster_request request;
    codec_defaults(&describe_cluster_request_message, &request);
    call->answered = cluster_described;
    client_send(client, call, API_DESCRIBE_CLUSTER, client_version(client, API_DESCRIBE_CLUSTER, 0),
        &request, false);
}

static void configs_described(struct sim_client *client, struct sim_call *base, void *body)
{
    struct admin_call *call = container_of(base, struct admin_call, call);
    const struct describe_configs_response *response = body;
    struct sim_cluster *cluster = client->cluster;
    const struct slot_info *info = &slots[call->slot];
    for (int i = 0; response && info->configs[2 * i]; i++) {
        const struct describe_configs_response_result *result = &response->results[0];
        bool found = false;
        for (int32_t k = 0; k < result->configs_count; k++)
            found |= bytes_equal_text(result->configs[k].name, info->configs[2 * i]) &&
                     bytes_equal_text(result->configs[k].value, info->configs[2 * i + 1]);
        if (!found || result->error_code)
            cluster_fail(cluster, "%s: %s has lost its %s (%s, %" PRId32 " values)", client->name,
                info->name, info->configs[2 * i], error_name(result->error_code),
                result->configs_count);
        cluster->totals->described++;
    }
    mem_free(call);
}

static void describe_configs(struct sim_admin *admin, int slot)
{
    struct sim_client *client = &admin->client;
    struct sim_cluster *cluster = client->cluster;
    struct admin_call *call = call_make(slot, NULL, configs_described);
    struct describe_configs_request request;
    codec_defaults(&describe_configs_request_message, &request);
    request.resources_count = 1;
    request.resources = scratch_array(cluster, &describe_configs_request_resource_table, 1);
    request.resources->resource_type = RESOURCE_TOPIC;
    request.resources->resource_name = bytes_text(slots[slot].name);
    request.resources->configuration_keys_count = -1;
    client_send(client, &call->call, API_DESCRIBE_CONFIGS,
        client_version(client, API_DESCRIBE_CONFIGS, 1), &request, false);
}

/* ---- a value set at run time ---- */

static struct bytes setting_name(struct sim_admin *admin)
{
    return bytes_text(admin->client.name);
}

static void setting_set(struct sim_client *client, struct sim_call *base, void *body)
{
    struct admin_call *call = container_of(base, struct admin_call, call);
    const struct incremental_alter_configs_response *response = body;
    struct sim_cluster *cluster = client->cluster;
    if (response) {
        int16_t error = response->responses[0].error_code;
        if (!error)
            admin_of(client)->setting_promised = call->setting;
        else if (!passes(cluster, error))
            cluster_fail(
                cluster, "%s: a value could not be set: %s", client->name, error_name(error));
        cluster->totals->settings_set += !error;
    }
    mem_free(call);
}

static void set_setting(struct sim_admin *admin)
{
    struct sim_client *client = &admin->client;
    struct sim_cluster *cluster = client->cluster;
    struct incremental_alter_configs_request request;
    char text[16];
    if (admin->setting_asked == SETTING_MOST)
        return;
    struct admin_call *call = call_make(0, NULL, setting_set);
    admin->setting_asked = admin->setting_asked ? admin->setting_asked + 1 : SETTING_LEAST;
    call->setting = admin->setting_asked;
    (void)snprintf(text, sizeof(text), "%" PRId32, call->setting);
    codec_defaults(&incremental_alter_configs_request_message, &request);
    request.resources_count = 1;
    request.resources =
        scratch_array(cluster, &incremental_alter_configs_request_alter_configs_resource_table, 1);
    request.resources->resource_type = RESOURCE_GROUP;
    request.resources->resource_name = setting_name(admin);
    request.resources->configs_count = 1;
    request.resources->configs =
        scratch_array(cluster, &incremental_alter_configs_request_alterable_config_table, 1);
    request.resources->configs->name = bytes_text("consumer.session.timeout.ms");
    request.resources->configs->value = bytes_text(text);
    client_send(client, &call->call, API_INCREMENTAL_ALTER_CONFIGS,
        client_version(client, API_INCREMENTAL_ALTER_CONFIGS, 0), &request, false);
}

/* Check the value that DescribeConfigs returned. It must be between the confirmed and the requested
 * value. */
static void setting_told(struct sim_client *client, struct sim_call *base, void *body)
{
    struct admin_call *call = container_of(base, struct admin_call, call);
    const struct describe_configs_response *response = body;
    struct sim_admin *admin = admin_of(client);
    if (response) {
        const struct describe_configs_response_resource_result *row = response->results[0].configs;
        char text[16] = "";
        if (response->results[0].error_code || row->value.len >= sizeof(text))
            cluster_fail(client->cluster, "%s: the value is missing", client->name);
        memcpy(text, row->value.data, row->value.len);
        long told = strtol(text, NULL, 10);
        /* 8 (GROUP_CONFIG): the value was set for this group; otherwise it is the default */
        bool own = row->config_source == 8;
        if ((own && (told < call->setting || told > admin->setting_asked)) ||
            (!own && call->setting))
            cluster_fail(client->cluster,
                "%s: %ld was described (source %d); %" PRId32 " was promised, %" PRId32
                " asked for",
                client->name, told, row->config_source, call->setting, admin->setting_asked);
        client->cluster->totals->settings_told += own;
        if (own && told > admin->setting_promised)
            /* later responses must not have a lower value */
            admin->setting_promised = (int32_t)told;
    }
    mem_free(call);
}

static void ask_setting(struct sim_admin *admin)
{
    struct sim_client *client = &admin->client;
    struct sim_cluster *cluster = client->cluster;
    struct admin_call *call = call_make(0, NULL, setting_told);
    struct describe_configs_request request;
    struct bytes key = bytes_text("consumer.session.timeout.ms");
    call->setting = admin->setting_promised;
    codec_defaults(&describe_configs_request_message, &request);
    request.resources_count = 1;
    request.resources = scratch_array(cluster, &describe_configs_request_resource_table, 1);
    request.resources->resource_type = RESOURCE_GROUP;
    request.resources->resource_name = setting_name(admin);
    request.resources->configuration_keys = &key;
    request.resources->configuration_keys_count = 1;
    client_send(client, &call->call, API_DESCRIBE_CONFIGS,
        client_version(client, API_DESCRIBE_CONFIGS, 1), &request, false);
}

static void groups_listed(struct sim_client *client, struct sim_call *call, void *body)
{
    const struct list_groups_response *response = body;
    for (int32_t i = 0; response && i < response->groups_count; i++) {
        bool known = false;
        for (int g = 0; g < GROUP_MODEL_GROUPS; g++)
            known |= bytes_equal_text(response->groups[i].group_id, group_model_group_name(g));
        if (!known)
            cluster_fail(client->cluster, "%s: an unknown group", client->name);
        client->cluster->totals->described++;
    }
    mem_free(call);
}

static void list_groups(struct sim_admin *admin)
{
    struct sim_client *client = &admin->client;
    struct sim_call *call = mem_zalloc(1, sizeof(*call));
    struct list_groups_request request;
    codec_defaults(&list_groups_request_message, &request);
    call->answered = groups_listed;
    client_send(
        client, call, API_LIST_GROUPS, client_version(client, API_LIST_GROUPS, 0), &request, false);
}

static void group_described(struct sim_client *client, struct sim_call *call, void *body)
{
    const struct describe_groups_response *response = body;
    if (response) {
        const struct describe_groups_response_described_group *group = &response->groups[0];
        static const char *const states[] = { "Empty", "PreparingRebalance", "CompletingRebalance",
            "Stable", "Dead" };
        bool known = false;
        for (size_t i = 0; i < ARRAY_COUNT(states); i++)
            known |= bytes_equal_text(group->group_state, states[i]);
        if (!known)
            cluster_fail(client->cluster, "%s: a group is %.*s", client->name,
                (int)group->group_state.len, (const char *)group->group_state.data);
        client->cluster->totals->described++;
    }
    mem_free(call);
}

static void describe_group(struct sim_admin *admin)
{
    struct sim_client *client = &admin->client;
    struct sim_cluster *cluster = client->cluster;
    struct sim_call *call = mem_zalloc(1, sizeof(*call));
    struct describe_groups_request request;
    codec_defaults(&describe_groups_request_message, &request);
    request.groups = scratch_alloc(cluster, sizeof(*request.groups));
    *request.groups =
        bytes_text(group_model_group_name((int)random_below(&cluster->random, GROUP_MODEL_GROUPS)));
    request.groups_count = 1;
    call->answered = group_described;
    client_send(client, call, API_DESCRIBE_GROUPS, client_version(client, API_DESCRIBE_GROUPS, 0),
        &request, false);
}

/* ---- steps ---- */

static bool is_there(const struct sim_cluster *cluster, int slot)
{
    const struct ledger_topic *topic = cluster->ledger.newest[slot];
    return topic && topic->known && !topic->gone;
}

static void churn(struct sim_admin *admin)
{
    struct sim_cluster *cluster = admin->client.cluster;
    int slot = (int)cluster_pick(cluster, SLOT_CHURN_A, SLOT_CHURN_B);
    struct ledger_topic *topic = cluster->ledger.newest[slot];
    if (!is_there(cluster, slot) && cluster_chance(cluster, 2, 3))
        create(admin, slot);
    else if (!is_there(cluster, slot))
        sim_metadata_ask(&admin->client, slot, false);
    else if (topic->partitions == 0 || cluster_chance(cluster, 1, 2))
        sim_metadata_ask(&admin->client, slot, false);
    else if (cluster_chance(cluster, 1, 3))
        delete (admin, topic);
}

static void grow_some(struct sim_admin *admin)
{
    struct sim_cluster *cluster = admin->client.cluster;
    int slot = cluster_chance(cluster, 1, 2) ? SLOT_SYNCED : SLOT_AUTO_A;
    struct ledger_topic *topic = cluster->ledger.newest[slot];
    if (is_there(cluster, slot) && topic->partitions_max < PARTITIONS_LIMIT)
        grow(admin, topic);
}

static void look_around(struct sim_admin *admin)
{
    struct sim_cluster *cluster = admin->client.cluster;
    switch (random_below(&cluster->random, 8)) {
    case 0: sim_metadata_ask(&admin->client, METADATA_ALL, false); break;
    case 1:
        sim_metadata_ask(
            &admin->client, (int)cluster_pick(cluster, SLOT_AUTO_A, SLOT_AUTO_B), true);
        break;
    case 2: describe_cluster(admin); break;
    case 3:
        if (is_there(cluster, SLOT_SYNCED))
            describe_configs(admin, SLOT_SYNCED);
        break;
    case 4: list_groups(admin); break;
    case 5: set_setting(admin); break;
    case 6: ask_setting(admin); break;
    default: describe_group(admin);
    }
}

static void step(struct sim_client *client)
{
    struct sim_admin *admin = admin_of(client);
    struct sim_cluster *cluster = client->cluster;
    client_again(client, admin->made < SLOT_STABLE_COUNT ? 5 : 150);
    /* after the faults the admin client sends nothing, so the broker may close the idle
     * connection */
    client->may_be_closed = cluster->calm && client->call_count == 0;
    if (cluster->quiet || admin->busy || !client_connect(client))
        return;
    while (admin->made < SLOT_STABLE_COUNT && is_there(cluster, admin->made))
        admin->made++;
    if (admin->made < SLOT_STABLE_COUNT) {
        if (cluster->ledger.promised[admin->made] || cluster_chance(cluster, 1, 4))
            sim_metadata_ask(client, admin->made, false);
        else
            create(admin, admin->made);
        return;
    }
    if (cluster->calm || client->call_count > 2)
        return;
    if (cluster_chance(cluster, 1, 2))
        churn(admin);
    else if (cluster_chance(cluster, 1, 6))
        grow_some(admin);
    else
        look_around(admin);
}

static void lost(struct sim_client *client)
{
    admin_of(client)->busy = false;
}

static void destroy(struct sim_client *client)
{
    client_done(client);
    mem_free(admin_of(client));
}

struct sim_client *sim_admin_create(struct sim_cluster *cluster, int index)
{
    struct sim_admin *admin = mem_zalloc(1, sizeof(*admin));
    client_init(&admin->client, cluster, "admin", index);
    admin->client.step = step;
    admin->client.lost = lost;
    admin->client.destroy = destroy;
    return &admin->client;
}
