/*
 * See member_offsets.h.
 *
 * A producer sends InitProducerId once. For each transaction it sends AddOffsetsToTxn (version 1 of
 * the transaction protocol), TxnOffsetCommit and EndTxn. After a lost connection it repeats the
 * request. If the group refuses the offsets, the producer aborts the transaction. If the producer
 * is fenced, the offsets of its transaction are not committed. But if it had already sent EndTxn to
 * commit them, the result is unknown.
 */
#include "tests/sim/broker/member_offsets.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

enum {
    COMMIT_KEEPS_LAST = 4,
    KEEP_MS_MAX = 3000,
    COMMIT_WITH_IDS = 10,
    FETCH_OF_GROUPS = 8,
    FETCH_WITH_IDS = 10,
    FETCH_STABLE = 7
};

struct offsets_call {
    struct sim_call call; /* must be the first member */
    struct committer committer;
    /* the committed offset of each partition; 0: the partition is not part of this call */
    int64_t offsets[GROUP_MODEL_KEYS];
    bool all, stable;
};

static struct offsets_call *call_make(
    void (*answered)(struct sim_client *client, struct sim_call *call, void *response), int group)
{
    struct offsets_call *call = mem_zalloc(1, sizeof(*call));
    call->call.answered = answered;
    call->committer.claim.group = group;
    return call;
}

static struct bytes group_of(int group)
{
    return bytes_text(group_model_group_name(group));
}

static struct bytes instance_of(const struct committer *committer)
{
    return committer->instance[0] ? bytes_text(committer->instance) : (struct bytes){ 0 };
}

static bool is_member(const struct committer *committer)
{
    return committer->claim.generation >= 0;
}

/* Return the number of a partition in the model (its key, see group_model.h); -1: the partition
 * does not belong to the model. */
static int key_of(const struct sim_cluster *cluster, struct bytes name, const struct uuid *id,
    bool by_id, int32_t partition)
{
    for (int t = 0; t < GROUP_MODEL_TOPICS; t++) {
        const struct group_model_topic *topic = &cluster->group_model.topics[t];
        bool same = topic->name &&
                    (by_id ? uuid_equal(topic->id, *id) : bytes_equal_text(name, topic->name));
        if (same && partition >= 0 && partition < GROUP_MODEL_PARTITIONS)
            return t * GROUP_MODEL_PARTITIONS + partition;
    }
    return -1;
}

/* ---- OffsetCommit ---- */

static void commit_row(struct sim_client *client, struct offsets_call *call, int key, int16_t error)
{
    struct sim_cluster *cluster = client->cluster;
    struct committer *committer = &call->committer;
    if (key < 0 || call->offsets[key] == 0)
        cluster_fail(cluster, "%s: OffsetCommit answers for another partition", client->name);
    group_model_committed(cluster, committer->claim.group, key, call->offsets[key],
        error ? COMMIT_REFUSED : COMMIT_DONE);
    call->offsets[key] = 0;
    cluster->totals->commits += error == 0;
    cluster->totals->commits_refused += error != 0;
    if (error)
        committer->refused(client, &call->call, &committer->claim, error);
    else if (committer->follows)
        group_model_holds(cluster, &committer->claim, 1u << key, "a commit");
    else if (is_member(committer))
        group_model_accepted(cluster, &committer->claim, "a commit");
}

static void committed(struct sim_client *client, struct sim_call *base, void *body)
{
    struct offsets_call *call = container_of(base, struct offsets_call, call);
    const struct offset_commit_response *response = body;
    struct sim_cluster *cluster = client->cluster;
    call->committer.claim.sent = base->sent;
    for (int32_t t = 0; response && t < response->topics_count; t++) {
        const struct offset_commit_response_topic *topic = &response->topics[t];
        for (int32_t p = 0; p < topic->partitions_count; p++) {
            int key = key_of(cluster, topic->name, &topic->topic_id,
                base->version >= COMMIT_WITH_IDS, topic->partitions[p].partition_index);
            commit_row(client, call, key, topic->partitions[p].error_code);
        }
    }
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (!call->offsets[key])
            continue;
        if (response)
            cluster_fail(cluster, "%s: OffsetCommit leaves out key %d", client->name, key);
        group_model_committed(
            cluster, call->committer.claim.group, key, call->offsets[key], COMMIT_UNKNOWN);
    }
    mem_free(call);
}

struct bytes offset_note(struct sim_cluster *cluster, int64_t offset)
{
    char *text = scratch_alloc(cluster, 64);
    int len = snprintf(text, 64, "offset %" PRId64, offset);
    if (offset % 7 == 0)
        return (struct bytes){ 0 }; /* null; the broker returns an empty text for it */
    return bytes_of(text, (size_t)len);
}

/* Set a retention time in some of the commit requests. */
static void keep_for(struct sim_cluster *cluster, const struct offsets_call *call, int16_t version,
    struct offset_commit_request *request)
{
    if (!cluster->group_model.retention_ms || version > COMMIT_KEEPS_LAST ||
        !cluster_chance(cluster, 1, 3))
        return;
    request->retention_time_ms = cluster_pick(cluster, 0, KEEP_MS_MAX);
    for (int key = 0; key < GROUP_MODEL_KEYS; key++)
        if (call->offsets[key])
            group_model_commit_keeps(cluster, call->committer.claim.group, key, call->offsets[key],
                request->retention_time_ms);
}

void offsets_commit(struct sim_client *client, const struct committer *committer)
{
    struct sim_cluster *cluster = client->cluster;
    struct offset_commit_request request;
    int16_t version = client_version(client, API_OFFSET_COMMIT,
        committer->follows       ? 9
        : committer->instance[0] ? 7
                                 : 2);
    codec_defaults(&offset_commit_request_message, &request);
    request.group_id = group_of(committer->claim.group);
    request.generation_id_or_member_epoch = committer->claim.generation;
    request.member_id = is_member(committer) ? bytes_text(committer->claim.id) : bytes_of("", 0);
    request.group_instance_id = instance_of(committer);
    request.topics = scratch_array(cluster, &offset_commit_request_topic_table, GROUP_MODEL_KEYS);
    struct offsets_call *call = call_make(committed, committer->claim.group);
    call->committer = *committer;
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (!(committer->keys & 1u << key) || cluster_chance(cluster, 1, 3))
            continue;
        struct offset_commit_request_topic *topic = &request.topics[request.topics_count++];
        call->offsets[key] =
            group_model_commit(cluster, committer->claim.group, key, COMMIT_PENDING);
        topic->name = bytes_text(group_model_topic(cluster, key)->name);
        topic->topic_id = group_model_topic(cluster, key)->id;
        topic->partitions_count = 1;
        topic->partitions = scratch_array(cluster, &offset_commit_request_partition_table, 1);
        topic->partitions->partition_index = group_model_partition(key);
        topic->partitions->committed_offset = call->offsets[key];
        topic->partitions->committed_leader_epoch = (int32_t)(call->offsets[key] % 100);
        topic->partitions->committed_metadata = offset_note(cluster, call->offsets[key]);
    }
    if (request.topics_count == 0) {
        mem_free(call);
        return;
    }
    keep_for(cluster, call, version, &request);
    client_send(client, &call->call, API_OFFSET_COMMIT, version, &request, false);
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (call->offsets[key])
            group_model_commit_sent(cluster, committer->claim.group, key, call->offsets[key]);
    }
}

/* ---- OffsetFetch ---- */

struct told {
    int64_t offset;
    int32_t epoch;
    struct bytes metadata;
    int16_t error;
};

static void fetch_row(
    struct sim_client *client, struct offsets_call *call, int key, const struct told *told)
{
    struct sim_cluster *cluster = client->cluster;
    bool unstable = told->error == KAFKA_ERROR_UNSTABLE_OFFSET_COMMIT && call->stable;
    if (key < 0 || (told->error && !unstable))
        cluster_fail(
            cluster, "%s: OffsetFetch of key %d: %s", client->name, key, error_name(told->error));
    call->offsets[key] = 1; /* marks the partition as contained in the response */
    cluster->totals->offsets_unstable += unstable;
    if (unstable)
        return;
    group_model_fetched(cluster, call->committer.claim.group, key, told->offset, call->call.sent);
    if (told->offset < 0)
        return;
    struct bytes note = offset_note(cluster, told->offset);
    /* Older versions of OffsetCommit have no leader epoch. Then OffsetFetch returns -1. */
    if (!bytes_equal(note, told->metadata) ||
        (told->epoch != -1 && told->epoch != told->offset % 100))
        cluster_fail(cluster, "%s: offset %" PRId64 " came back with another note", client->name,
            told->offset);
}

static void rows_of_group(struct sim_client *client, struct offsets_call *call,
    const struct offset_fetch_response *response)
{
    struct sim_cluster *cluster = client->cluster;
    if (response->groups_count != 1 || response->groups[0].error_code)
        cluster_fail(cluster, "%s: OffsetFetch: no such group", client->name);
    for (int32_t t = 0; t < response->groups[0].topics_count; t++) {
        const struct offset_fetch_response_topics *topic = &response->groups[0].topics[t];
        for (int32_t p = 0; p < topic->partitions_count; p++) {
            const struct offset_fetch_response_partitions *row = &topic->partitions[p];
            struct told told = { row->committed_offset, row->committed_leader_epoch, row->metadata,
                row->error_code };
            fetch_row(client, call,
                key_of(cluster, topic->name, &topic->topic_id, call->call.version >= FETCH_WITH_IDS,
                    row->partition_index),
                &told);
        }
    }
}

static void rows_of_old(struct sim_client *client, struct offsets_call *call,
    const struct offset_fetch_response *response)
{
    struct sim_cluster *cluster = client->cluster;
    if (response->error_code)
        cluster_fail(
            cluster, "%s: OffsetFetch: %s", client->name, error_name(response->error_code));
    for (int32_t t = 0; t < response->topics_count; t++) {
        const struct offset_fetch_response_topic *topic = &response->topics[t];
        for (int32_t p = 0; p < topic->partitions_count; p++) {
            const struct offset_fetch_response_partition *row = &topic->partitions[p];
            struct told told = { row->committed_offset, row->committed_leader_epoch, row->metadata,
                row->error_code };
            fetch_row(client, call, key_of(cluster, topic->name, NULL, false, row->partition_index),
                &told);
        }
    }
}

static void fetched(struct sim_client *client, struct sim_call *base, void *body)
{
    struct offsets_call *call = container_of(base, struct offsets_call, call);
    if (!body) {
        mem_free(call);
        return;
    }
    if (base->version >= FETCH_OF_GROUPS)
        rows_of_group(client, call, body);
    else
        rows_of_old(client, call, body);
    uint32_t keys = call->committer.keys;
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (call->offsets[key] || !(keys & 1u << key))
            continue;
        if (!call->all)
            cluster_fail(client->cluster, "%s: OffsetFetch leaves out key %d", client->name, key);
        group_model_fetched(client->cluster, call->committer.claim.group, key, -1, base->sent);
    }
    arena_reset(&client->cluster->scratch);
    mem_free(call);
}

/* Fill in the topics and partitions whose bits are set in `keys`. Versions 1 to 7 of OffsetFetch
 * use other structs than later versions, so fill in both. */
static void ask_rows(
    struct sim_cluster *cluster, struct offset_fetch_request *request, uint32_t keys)
{
    struct offset_fetch_request_group *group = request->groups;
    group->topics = scratch_array(cluster, &offset_fetch_request_topics_table, GROUP_MODEL_KEYS);
    request->topics = scratch_array(cluster, &offset_fetch_request_topic_table, GROUP_MODEL_KEYS);
    group->topics_count = request->topics_count = 0;
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (!(keys & 1u << key))
            continue;
        const struct group_model_topic *topic = group_model_topic(cluster, key);
        struct offset_fetch_request_topics *row = &group->topics[group->topics_count++];
        struct offset_fetch_request_topic *old = &request->topics[request->topics_count++];
        int32_t *partition = scratch_alloc(cluster, sizeof(*partition));
        *partition = group_model_partition(key);
        row->name = old->name = bytes_text(topic->name);
        row->topic_id = topic->id;
        row->partition_indexes = old->partition_indexes = partition;
        row->partition_indexes_count = old->partition_indexes_count = 1;
    }
}

void offsets_fetch(struct sim_client *client, int party_group)
{
    struct sim_cluster *cluster = client->cluster;
    struct offsets_call *call = call_make(fetched, party_group);
    struct offset_fetch_request request;
    codec_defaults(&offset_fetch_request_message, &request);
    call->all = cluster_chance(cluster, 1, 3);
    call->committer.keys = group_model_keys(cluster, ~0u);
    request.group_id = group_of(party_group);
    request.groups_count = 1;
    request.groups = scratch_array(cluster, &offset_fetch_request_group_table, 1);
    request.groups->group_id = group_of(party_group);
    ask_rows(cluster, &request, call->committer.keys);
    if (call->all) {
        request.topics = NULL;
        request.groups->topics = NULL;
        request.topics_count = request.groups->topics_count = -1;
    }
    int16_t version = client_version(client, API_OFFSET_FETCH, call->all ? 2 : 1);
    call->stable = request.require_stable =
        version >= FETCH_STABLE && cluster_chance(cluster, 1, 2);
    client_send(client, &call->call, API_OFFSET_FETCH, version, &request, false);
}

/* ---- transactions ---- */

struct spender_call {
    struct sim_call call; /* must be the first member */
    struct spender *spender;
};

static void ask(struct sim_client *client, struct spender *spender, int16_t api, int16_t version,
    const void *request,
    void (*answered)(struct sim_client *client, struct sim_call *call, void *response))
{
    struct spender_call *call = mem_zalloc(1, sizeof(*call));
    call->call.answered = answered;
    call->spender = spender;
    spender->waiting = true;
    client_send(client, &call->call, api, version, request, false);
}

static struct spender *finish_spender_call(struct sim_call *call)
{
    struct spender *spender = container_of(call, struct spender_call, call)->spender;
    spender->waiting = false;
    return spender;
}

static void call_free(struct sim_call *call)
{
    mem_free(container_of(call, struct spender_call, call));
}

static struct bytes id_of(const struct spender *spender)
{
    static const char *const ids[GROUP_MODEL_PRODUCERS] = { "spender-0", "spender-1", "spender-2",
        "spender-3", "spender-4", "spender-5", "spender-6", "spender-7", "spender-8", "spender-9",
        "spender-10", "spender-11" };
    return bytes_text(ids[spender->producer]);
}

bool spender_is_busy(const struct spender *spender)
{
    return spender->stage == SPENDING_ADD || spender->stage == SPENDING_OFFSETS ||
           spender->stage == SPENDING_END || spender->waiting;
}

/* Report the outcome of the transaction's offsets to the model. */
static void resolve(struct sim_client *client, struct spender *spender, enum commit_outcome outcome)
{
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (spender->offsets[key])
            group_model_committed(client->cluster, spender->committer.claim.group, key,
                spender->offsets[key], outcome);
        if (outcome != COMMIT_PENDING)
            spender->offsets[key] = 0;
    }
}

static void each_held(struct sim_client *client, const struct spender *spender,
    void (*each)(struct sim_cluster *cluster, int group, int key, int64_t offset))
{
    for (int key = 0; key < GROUP_MODEL_KEYS; key++)
        if (spender->offsets[key])
            each(client->cluster, spender->committer.claim.group, key, spender->offsets[key]);
}

/* Handle the error that the producer is fenced: another producer uses its transactional id, or the
 * transaction has timed out. */
static void fenced(struct sim_client *client, struct spender *spender, enum commit_outcome outcome)
{
    struct totals *totals = client->cluster->totals;
    bool asked = spender->stage == SPENDING_END && spender->commits;
    totals->txns_fenced++;
    totals->txns_unsure += asked && outcome == COMMIT_UNKNOWN;
    resolve(client, spender, asked ? outcome : COMMIT_REFUSED);
    spender->stage = SPENDING_INIT;
    spender->named = false;
}

static bool passes(int16_t error)
{
    return error == KAFKA_ERROR_CONCURRENT_TRANSACTIONS ||
           error == KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE ||
           error == KAFKA_ERROR_REQUEST_TIMED_OUT || error == KAFKA_ERROR_KAFKA_STORAGE_ERROR ||
           error == KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER;
}

/* Handle the error code of a response. Returns true if there was no error. */
static bool is_fine(
    struct sim_client *client, struct spender *spender, const struct sim_call *call, int16_t error)
{
    struct sim_cluster *cluster = client->cluster;
    bool zombie =
        group_model_fenced(cluster, spender->producer, spender->id, spender->epoch, call->sent);
    switch (error) {
    case KAFKA_ERROR_NONE:
        if (zombie)
            cluster_fail(cluster, "%s: %s of a zombie (%" PRId64 "/%d) was accepted", client->name,
                call->schema->name, spender->id, spender->epoch);
        return true;
    case KAFKA_ERROR_INVALID_PRODUCER_EPOCH:
    case KAFKA_ERROR_PRODUCER_FENCED:
    case KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING:
    case KAFKA_ERROR_TRANSACTION_ABORTABLE:
        cluster->totals->zombies += zombie;
        fenced(client, spender, COMMIT_UNKNOWN);
        return false;
    case KAFKA_ERROR_INVALID_TXN_STATE:
        /* The transaction was aborted before it could be committed. Only a timeout or another
         * producer can have done this, so treat the producer as fenced. */
        fenced(client, spender, spender->v2 ? COMMIT_REFUSED : COMMIT_UNKNOWN);
        return false;
    default: break;
    }
    if (!passes(error))
        cluster_fail(cluster, "%s: %s: %s", client->name, call->schema->name, error_name(error));
    return false;
}

static void init_told(struct sim_client *client, struct sim_call *call, void *body)
{
    struct spender *spender = finish_spender_call(call);
    const struct init_producer_id_response *response = body;
    if (response && !response->error_code) {
        spender->id = response->producer_id;
        spender->epoch = response->producer_epoch;
        spender->named = true;
        spender->stage = SPENDING_NOTHING;
        group_model_producer(client->cluster, spender->producer, spender->id, spender->epoch);
    } else if (response && !passes(response->error_code)) {
        cluster_fail(client->cluster, "%s: InitProducerId: %s", client->name,
            error_name(response->error_code));
    }
    call_free(call);
}

static void ask_init(struct sim_client *client, struct spender *spender)
{
    struct init_producer_id_request request;
    codec_defaults(&init_producer_id_request_message, &request);
    request.transactional_id = id_of(spender);
    request.transaction_timeout_ms = (int32_t)cluster_pick(client->cluster, 1000, 6000);
    spender->v2 = cluster_chance(client->cluster, 1, 2);
    ask(client, spender, API_INIT_PRODUCER_ID, (int16_t)cluster_pick(client->cluster, 0, 5),
        &request, init_told);
}

void spender_begin(
    struct sim_client *client, struct spender *spender, const struct committer *committer)
{
    struct sim_cluster *cluster = client->cluster;
    if (!spender->named) {
        spender->stage = SPENDING_INIT;
        return;
    }
    spender->committer = *committer;
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (committer->keys & 1u << key && cluster_chance(cluster, 1, 2))
            spender->offsets[key] =
                group_model_commit(cluster, committer->claim.group, key, COMMIT_HELD);
    }
    spender->commits = cluster_chance(cluster, 3, 4);
    spender->stage = spender->v2 ? SPENDING_OFFSETS : SPENDING_ADD;
}

static void added(struct sim_client *client, struct sim_call *call, void *body)
{
    struct spender *spender = finish_spender_call(call);
    const struct add_offsets_to_txn_response *response = body;
    if (response && is_fine(client, spender, call, response->error_code))
        spender->stage = SPENDING_OFFSETS;
    call_free(call);
}

static void ask_add(struct sim_client *client, struct spender *spender)
{
    struct add_offsets_to_txn_request request;
    codec_defaults(&add_offsets_to_txn_request_message, &request);
    request.transactional_id = id_of(spender);
    request.producer_id = spender->id;
    request.producer_epoch = spender->epoch;
    request.group_id = group_of(spender->committer.claim.group);
    ask(client, spender, API_ADD_OFFSETS_TO_TXN, (int16_t)cluster_pick(client->cluster, 0, 4),
        &request, added);
}

/* Return whether the error means that the group has removed or fenced the member. Then the
 * transaction can only be aborted. */
static bool is_refusal(int16_t error)
{
    return error == KAFKA_ERROR_ILLEGAL_GENERATION || error == KAFKA_ERROR_UNKNOWN_MEMBER_ID ||
           error == KAFKA_ERROR_FENCED_INSTANCE_ID || error == KAFKA_ERROR_STALE_MEMBER_EPOCH;
}

static void spent(struct sim_client *client, struct sim_call *call, void *body)
{
    struct spender *spender = finish_spender_call(call);
    struct committer *committer = &spender->committer;
    const struct txn_offset_commit_response *response = body;
    int16_t error = KAFKA_ERROR_NONE;
    for (int32_t i = 0; response && !error && i < response->topics_count; i++)
        error = response->topics[i].partitions->error_code;
    if (response && is_refusal(error) && is_member(committer)) {
        client->cluster->totals->members_refused++;
        resolve(client, spender, COMMIT_REFUSED);
        spender->commits = false;
        spender->stage = SPENDING_END;
    } else if (response && is_fine(client, spender, call, error)) {
        committer->claim.sent = call->sent;
        if (is_member(committer) && !committer->follows && response->topics_count)
            group_model_accepted(client->cluster, &committer->claim, "a commit in a transaction");
        for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
            if (spender->offsets[key])
                group_model_commit_placed(
                    client->cluster, committer->claim.group, key, spender->offsets[key]);
        }
        spender->stage = SPENDING_END;
    }
    call_free(call);
}

static void ask_offsets(struct sim_client *client, struct spender *spender)
{
    struct sim_cluster *cluster = client->cluster;
    const struct committer *committer = &spender->committer;
    struct txn_offset_commit_request request;
    codec_defaults(&txn_offset_commit_request_message, &request);
    request.transactional_id = id_of(spender);
    request.group_id = group_of(committer->claim.group);
    request.producer_id = spender->id;
    request.producer_epoch = spender->epoch;
    request.generation_id = committer->claim.generation;
    request.member_id = is_member(committer) ? bytes_text(committer->claim.id) : bytes_of("", 0);
    request.group_instance_id = instance_of(committer);
    request.topics =
        scratch_array(cluster, &txn_offset_commit_request_topic_table, GROUP_MODEL_KEYS);
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (!spender->offsets[key])
            continue;
        struct txn_offset_commit_request_topic *topic = &request.topics[request.topics_count++];
        topic->name = bytes_text(group_model_topic(cluster, key)->name);
        topic->partitions_count = 1;
        topic->partitions = scratch_array(cluster, &txn_offset_commit_request_partition_table, 1);
        topic->partitions->partition_index = group_model_partition(key);
        topic->partitions->committed_offset = spender->offsets[key];
        topic->partitions->committed_leader_epoch = (int32_t)(spender->offsets[key] % 100);
        topic->partitions->committed_metadata = offset_note(cluster, spender->offsets[key]);
    }
    if (request.topics_count == 0) {
        spender->commits = false;
        spender->stage = SPENDING_END;
        return;
    }
    int16_t version = spender->v2 ? 5 : (int16_t)cluster_pick(cluster, 3, 4);
    ask(client, spender, API_TXN_OFFSET_COMMIT, version, &request, spent);
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (spender->offsets[key])
            group_model_commit_sent(cluster, committer->claim.group, key, spender->offsets[key]);
    }
}

static void ended(struct sim_client *client, struct sim_call *call, void *body)
{
    struct spender *spender = finish_spender_call(call);
    const struct end_txn_response *response = body;
    if (response && is_fine(client, spender, call, response->error_code)) {
        struct totals *totals = client->cluster->totals;
        *(spender->commits ? &totals->txns_committed : &totals->txns_aborted) += 1;
        /* Check expired offsets only if the transaction was committed. An abort also succeeds if
         * the transaction has timed out, and then offsets may have expired. */
        if (spender->commits)
            each_held(client, spender, group_model_commit_ended);
        resolve(client, spender, spender->commits ? COMMIT_DONE : COMMIT_REFUSED);
        if (spender->v2) {
            spender->id = response->producer_id;
            spender->epoch = response->producer_epoch;
            group_model_producer(client->cluster, spender->producer, spender->id, spender->epoch);
        }
        spender->stage = SPENDING_NOTHING;
    }
    call_free(call);
}

static void ask_end(struct sim_client *client, struct spender *spender)
{
    struct end_txn_request request;
    codec_defaults(&end_txn_request_message, &request);
    request.transactional_id = id_of(spender);
    request.producer_id = spender->id;
    request.producer_epoch = spender->epoch;
    request.committed = spender->commits;
    each_held(client, spender, group_model_commit_ending);
    if (spender->commits)
        resolve(client, spender, COMMIT_PENDING);
    ask(client, spender, API_END_TXN,
        spender->v2 ? 5 : (int16_t)cluster_pick(client->cluster, 0, 4), &request, ended);
}

void spender_step(struct sim_client *client, struct spender *spender)
{
    /* While the group is closed, wait longer, so that its offsets may expire during the
     * transaction. */
    uint32_t patience =
        group_model_is_closed(client->cluster, spender->committer.claim.group) ? 15 : 3;
    if (spender->waiting)
        return;
    switch (spender->stage) {
    case SPENDING_NOTHING: break;
    case SPENDING_INIT:
        if (!client->cluster->calm)
            ask_init(client, spender);
        break;
    case SPENDING_ADD: ask_add(client, spender); break;
    case SPENDING_OFFSETS: ask_offsets(client, spender); break;
    case SPENDING_END: /* wait at random, so that other clients commit meanwhile */
        if (client->cluster->calm || cluster_chance(client->cluster, 1, patience))
            ask_end(client, spender);
        break;
    }
}
