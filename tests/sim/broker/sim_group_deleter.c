/*
 * A client that deletes groups and committed offsets (DeleteGroups, OffsetDelete).
 *
 * The client tries to delete random groups. The broker must refuse this while a group has members.
 * So the client sometimes closes a group first: its members leave, and do not join again for a
 * while (group_model_is_closed). The client deletes offsets at any time; the broker must keep the
 * offsets of subscribed topics. The model treats a deletion as a commit without an offset.
 *
 * Instead of deleting a closed group, the client sometimes suspends the machine until the
 * offsets of the group, and perhaps the group itself, have expired. At the end, when all groups are
 * empty, it checks that everything has expired (sim_group_deleter_look).
 */
#include <inttypes.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "tests/sim/broker/member_offsets.h"
#include "tests/sim/broker/sim_clients.h"

enum {
    PACE_MS = 400,
    CLOSED_MS_MIN = 2000,
    /* in this time some members leave, and the sessions of the others time out */
    CLOSED_MS_MAX = 12000,
    JUMP_MS_MIN = 20000,
    JUMP_MS_MAX = 90000,
};

struct group_deleter {
    struct sim_client client; /* must be the first member */
    bool busy;
    int closed;       /* the closed group; -1: none */
    bool waits;       /* wait until the closed group expires, instead of deleting it */
    bool looks, gone; /* looks: sim_group_deleter_look is running; gone: its argument */
};

struct janitor_call {
    struct sim_call call; /* must be the first member */
    int group;
    bool whole;
    /* the number of the deletion for each partition; 0: the partition is not part of this call */
    int64_t numbers[GROUP_MODEL_KEYS];
};

static struct group_deleter *janitor_of(struct sim_client *client)
{
    return container_of(client, struct group_deleter, client);
}

static struct janitor_call *call_make(struct group_deleter *deleter, int group, uint32_t keys,
    void (*answered)(struct sim_client *client, struct sim_call *call, void *response))
{
    struct sim_cluster *cluster = deleter->client.cluster;
    struct janitor_call *call = mem_zalloc(1, sizeof(*call));
    call->call.answered = answered;
    call->group = group;
    for (int key = 0; key < GROUP_MODEL_KEYS; key++)
        if (keys & 1u << key)
            call->numbers[key] = group_model_erase(cluster, group, key);
    deleter->busy = true;
    return call;
}

static void sent(struct sim_cluster *cluster, const struct janitor_call *call)
{
    for (int key = 0; key < GROUP_MODEL_KEYS; key++)
        if (call->numbers[key])
            group_model_commit_sent(cluster, call->group, key, call->numbers[key]);
}

static void resolve(
    struct sim_cluster *cluster, struct janitor_call *call, int key, enum commit_outcome outcome)
{
    if (call->numbers[key])
        group_model_committed(cluster, call->group, key, call->numbers[key], outcome);
    call->numbers[key] = 0;
}

static void resolve_all(
    struct sim_cluster *cluster, struct janitor_call *call, enum commit_outcome outcome)
{
    for (int key = 0; key < GROUP_MODEL_KEYS; key++)
        resolve(cluster, call, key, outcome);
}

/* ---- DeleteGroups ---- */

static void group_deleted(struct sim_client *client, struct sim_call *base, void *body)
{
    struct janitor_call *call = container_of(base, struct janitor_call, call);
    struct sim_cluster *cluster = client->cluster;
    const struct delete_groups_response *response = body;
    enum commit_outcome outcome = COMMIT_UNKNOWN;
    janitor_of(client)->busy = false;
    if (response && response->results_count != 1)
        cluster_fail(
            cluster, "deleter: DeleteGroups answers for %" PRId32, response->results_count);
    int16_t error = response ? response->results[0].error_code : KAFKA_ERROR_NONE;
    switch (error) {
    case KAFKA_ERROR_NONE:
        outcome = response ? COMMIT_DONE : COMMIT_UNKNOWN;
        cluster->totals->groups_deleted += response != NULL;
        break;
    case KAFKA_ERROR_NON_EMPTY_GROUP:
    case KAFKA_ERROR_GROUP_ID_NOT_FOUND: outcome = COMMIT_REFUSED; break;
    case KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE: break;
    default: cluster_fail(cluster, "deleter: DeleteGroups: %s", error_name(error));
    }
    cluster->totals->deletions_refused += error == KAFKA_ERROR_NON_EMPTY_GROUP;
    /* After NON_EMPTY_GROUP the result of an earlier deletion without a response is still unknown:
     * it may have deleted the group, and members may have created the group again. */
    if (response && (error == KAFKA_ERROR_NONE || error == KAFKA_ERROR_GROUP_ID_NOT_FOUND))
        group_model_deletion_told(cluster, call->group, call->call.sent_ns);
    resolve_all(cluster, call, outcome);
    mem_free(call);
}

static void delete_group(struct group_deleter *deleter, int group)
{
    struct sim_cluster *cluster = deleter->client.cluster;
    struct delete_groups_request request;
    struct bytes *name = scratch_alloc(cluster, sizeof(*name));
    codec_defaults(&delete_groups_request_message, &request);
    *name = bytes_text(group_model_group_name(group));
    request.groups_names = name;
    request.groups_names_count = 1;
    struct janitor_call *call = call_make(deleter, group, ~0u, group_deleted);
    group_model_deletion(cluster, group);
    client_send(&deleter->client, &call->call, API_DELETE_GROUPS,
        client_version(&deleter->client, API_DELETE_GROUPS, 0), &request, false);
    sent(cluster, call);
}

/* ---- OffsetDelete ---- */

static void offset_row(
    struct sim_cluster *cluster, struct janitor_call *call, int key, int16_t error)
{
    if (key < 0 || call->numbers[key] == 0)
        cluster_fail(cluster, "deleter: OffsetDelete answers for another partition");
    if (error && error != KAFKA_ERROR_GROUP_SUBSCRIBED_TO_TOPIC)
        cluster_fail(cluster, "deleter: OffsetDelete of key %d: %s", key, error_name(error));
    if (!error && sim_group_wants(cluster, call->group, key, call->call.sent))
        cluster_fail(cluster,
            "deleter: the offset of key %d of %s was deleted, and a member reads it", key,
            group_model_group_name(call->group));
    cluster->totals->offsets_deleted += !error;
    cluster->totals->offsets_spared += error != 0;
    resolve(cluster, call, key, error ? COMMIT_REFUSED : COMMIT_DONE);
}

static void offsets_deleted(struct sim_client *client, struct sim_call *base, void *body)
{
    struct janitor_call *call = container_of(base, struct janitor_call, call);
    struct sim_cluster *cluster = client->cluster;
    const struct offset_delete_response *response = body;
    janitor_of(client)->busy = false;
    int16_t error = response ? response->error_code : KAFKA_ERROR_NONE;
    for (int32_t i = 0; response && i < response->topics_count; i++) {
        const struct offset_delete_response_topic *topic = &response->topics[i];
        for (int t = 0; t < GROUP_MODEL_TOPICS; t++) {
            if (!bytes_equal_text(topic->name, cluster->group_model.topics[t].name))
                continue;
            for (int32_t p = 0; p < topic->partitions_count; p++)
                offset_row(cluster, call,
                    t * GROUP_MODEL_PARTITIONS + topic->partitions[p].partition_index,
                    topic->partitions[p].error_code);
        }
    }
    if (error == KAFKA_ERROR_GROUP_ID_NOT_FOUND)
        resolve_all(cluster, call, COMMIT_REFUSED);
    else if (error && error != KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE)
        cluster_fail(cluster, "deleter: OffsetDelete: %s", error_name(error));
    for (int key = 0; response && !error && key < GROUP_MODEL_KEYS; key++)
        if (call->numbers[key])
            cluster_fail(cluster, "deleter: OffsetDelete leaves out key %d", key);
    resolve_all(cluster, call, COMMIT_UNKNOWN);
    mem_free(call);
}

static void delete_offsets(struct group_deleter *deleter, int group)
{
    struct sim_cluster *cluster = deleter->client.cluster;
    struct offset_delete_request request;
    uint32_t keys = group_model_keys(cluster, ~0u);
    codec_defaults(&offset_delete_request_message, &request);
    request.group_id = bytes_text(group_model_group_name(group));
    request.topics = scratch_array(cluster, &offset_delete_request_topic_table, GROUP_MODEL_TOPICS);
    for (int key = 0; key < GROUP_MODEL_KEYS; key++)
        keys &= cluster_chance(cluster, 1, 3) ? ~0u : ~(1u << key);
    if (!keys)
        return;
    for (int t = 0; t < GROUP_MODEL_TOPICS; t++) {
        struct offset_delete_request_topic *topic = &request.topics[request.topics_count];
        topic->partitions =
            scratch_array(cluster, &offset_delete_request_partition_table, GROUP_MODEL_PARTITIONS);
        for (int32_t p = 0; p < GROUP_MODEL_PARTITIONS; p++)
            if (keys & 1u << (t * GROUP_MODEL_PARTITIONS + p))
                topic->partitions[topic->partitions_count++].partition_index = p;
        topic->name = bytes_text(cluster->group_model.topics[t].name);
        request.topics_count += topic->partitions_count > 0;
    }
    struct janitor_call *call = call_make(deleter, group, keys, offsets_deleted);
    client_send(&deleter->client, &call->call, API_OFFSET_DELETE, 0, &request, false);
    sent(cluster, call);
}

/* ---- steps ---- */

static void close_group(struct group_deleter *deleter, int group)
{
    struct sim_cluster *cluster = deleter->client.cluster;
    cluster_log(cluster, "deleter: %s is closed", group_model_group_name(group));
    deleter->closed = group;
    deleter->waits = group == GROUP_MODEL_SIMPLE || cluster_chance(cluster, 1, 2);
    if (deleter->waits && cluster_chance(cluster, 1, 2))
        group_model_suspend(cluster, cluster_pick(cluster, JUMP_MS_MIN, JUMP_MS_MAX));
    cluster->group_model.groups[group].closed_ns =
        cluster->server.sim.now_ns +
        cluster_pick(cluster, CLOSED_MS_MIN, CLOSED_MS_MAX) * CLOCK_NS_PER_MS;
}

static void wait_for_time(struct group_deleter *deleter)
{
    struct sim_cluster *cluster = deleter->client.cluster;
    if (!group_model_is_occupied(cluster, deleter->closed) && cluster_chance(cluster, 1, 6))
        group_model_suspend(cluster, cluster_pick(cluster, JUMP_MS_MIN, JUMP_MS_MAX));
    offsets_fetch(&deleter->client, deleter->closed);
}

static void act(struct group_deleter *deleter)
{
    struct sim_cluster *cluster = deleter->client.cluster;
    int group = (int)random_below(&cluster->random, GROUP_MODEL_GROUPS);
    if (deleter->closed >= 0 && !group_model_is_closed(cluster, deleter->closed))
        deleter->closed = -1;
    if (deleter->closed < 0 && cluster_chance(cluster, 1, 25))
        close_group(deleter, group);
    if (deleter->closed >= 0 && cluster_chance(cluster, 1, 2))
        group = deleter->closed;
    if (group == deleter->closed && deleter->waits)
        wait_for_time(deleter);
    else if (group == deleter->closed ? cluster_chance(cluster, 1, 2)
                                      : cluster_chance(cluster, 1, 12))
        delete_group(deleter, group);
    else if (cluster_chance(cluster, 1, 4))
        delete_offsets(deleter, group);
    else if (cluster_chance(cluster, 1, 2))
        offsets_fetch(&deleter->client, group);
}

/* ---- in the end ---- */

static void listed(struct sim_client *client, struct sim_call *call, void *body)
{
    struct group_deleter *deleter = janitor_of(client);
    const struct list_groups_response *response = body;
    if (response && response->error_code)
        cluster_fail(client->cluster, "deleter: ListGroups: %s", error_name(response->error_code));
    if (response && deleter->gone && response->groups_count)
        cluster_fail(client->cluster,
            "deleter: all groups are empty, and there are %" PRId32 " groups",
            response->groups_count);
    if (response && !deleter->gone)
        client->cluster->totals->groups_ended += (uint64_t)response->groups_count;
    deleter->looks &= !response;
    mem_free(call);
}

static void look(struct group_deleter *deleter)
{
    struct list_groups_request request;
    struct sim_call *call = mem_zalloc(1, sizeof(*call));
    for (int group = 0; group < GROUP_MODEL_GROUPS; group++)
        offsets_fetch(&deleter->client, group);
    call->answered = listed;
    codec_defaults(&list_groups_request_message, &request);
    client_send(&deleter->client, call, API_LIST_GROUPS,
        client_version(&deleter->client, API_LIST_GROUPS, 0), &request, false);
}

void sim_group_deleter_look(struct sim_client *client, bool gone)
{
    janitor_of(client)->looks = true;
    janitor_of(client)->gone = gone;
}

bool sim_group_deleter_has_looked(const struct sim_client *client)
{
    return !container_of_const(client, struct group_deleter, client)->looks;
}

static void step(struct sim_client *client)
{
    struct group_deleter *deleter = janitor_of(client);
    struct sim_cluster *cluster = client->cluster;
    client_again(client, PACE_MS);
    if (deleter->looks && !client->call_count && client_connect(client))
        look(deleter);
    /* after the faults the client rarely sends requests, so the broker may close the idle
     * connection */
    client->may_be_closed = cluster->calm;
    if (!cluster->calm && !cluster->quiet && !deleter->busy && group_model_ready(cluster) &&
        client_connect(client))
        act(deleter);
}

static void lost(struct sim_client *client)
{
    janitor_of(client)->busy = false;
}

static void destroy(struct sim_client *client)
{
    client_done(client);
    mem_free(janitor_of(client));
}

struct sim_client *sim_group_deleter_create(struct sim_cluster *cluster)
{
    struct group_deleter *deleter = mem_zalloc(1, sizeof(*deleter));
    client_init(&deleter->client, cluster, "deleter", 0);
    deleter->closed = -1;
    deleter->client.step = step;
    deleter->client.lost = lost;
    deleter->client.destroy = destroy;
    return &deleter->client;
}
