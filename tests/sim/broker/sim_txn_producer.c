/*
 * A transactional producer, one of several that share a transactional id.
 *
 *     TOPICS ──▶ INIT ──▶ ADD (version 1) ──▶ SEND ... ──▶ OFFSET ──▶ END ──▶ ADD ...
 *
 * It sends one request at a time, and repeats it unchanged if the response was lost. Sometimes it
 * disappears during a transaction; then the next producer with its transactional id aborts the
 * transaction. Sometimes it waits until the transaction has timed out. It commits only if every
 * batch was acknowledged.
 */
#include <inttypes.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/record.h"
#include "tests/sim/broker/txn_model.h"

const char *const txn_topics[TXN_TOPICS] = { "ta", "tb", "tc" };

enum stage { AT_TOPICS, AT_INIT, AT_ADD, AT_SEND, AT_OFFSET, AT_END };
enum { IDS_LAST_VERSION = 12, RECORDS_MAX = 4 };

struct txn_producer {
    struct sim_client client; /* must be the first member */
    int id;
    bool v2, waiting, commits;
    /* decided: it was decided after the faults whether the producer ends forever; dead: the
     * producer has ended forever */
    bool decided, dead;
    enum stage stage;
    int64_t producer_id;
    int16_t epoch;
    /* the next InitProducerId request contains the current producer id and epoch */
    bool bumps;
    uint32_t txn;    /* number of the open transaction in the model; 0: none */
    uint32_t parts;  /* bits of the partitions of this transaction */
    uint32_t rounds; /* batches still to be sent */
    uint32_t todo;   /* bits of the partitions whose batch of this round is not acknowledged yet */
    uint32_t added;  /* version 1: bits of the partitions that were added to the transaction */
    bool group_added, tried_before;
    /* next sequence number, and number of records of the batch in `data` */
    int32_t sequence[TXN_PARTS], count[TXN_PARTS];
    struct out data[TXN_PARTS];
};

static struct txn_producer *transactor_of(struct sim_client *client)
{
    return container_of(client, struct txn_producer, client);
}

static struct txn *txn_of(const struct txn_producer *t)
{
    return &txn_model_of(t->client.cluster)->txns[t->txn - 1];
}

static struct txn_counts *counts_of(const struct txn_producer *t)
{
    return txn_model_of(t->client.cluster)->counts;
}

/* ---- what answers mean --------------------------------------------------------------------- */

static void give_up(struct txn_producer *t)
{
    if (t->txn && txn_of(t)->outcome == TXN_OPEN)
        txn_of(t)->outcome = TXN_ABORTED;
    t->txn = 0;
    t->stage = AT_INIT;
}

static bool passes(int16_t error)
{
    return error == KAFKA_ERROR_CONCURRENT_TRANSACTIONS ||
           error == KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE ||
           error == KAFKA_ERROR_KAFKA_STORAGE_ERROR ||
           error == KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER || error == KAFKA_ERROR_REQUEST_TIMED_OUT;
}

static bool is_fencing(int16_t error)
{
    return error == KAFKA_ERROR_INVALID_PRODUCER_EPOCH || error == KAFKA_ERROR_PRODUCER_FENCED ||
           error == KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING;
}

/* Return whether a newer producer with the same transactional id was known before the request was
 * sent. */
static bool was_fenced(const struct txn_producer *t, const struct sim_call *call)
{
    const struct txn_model *txns = txn_model_of(t->client.cluster);
    return txns->newest[t->id].moment && txns->newest[t->id].moment < call->sent &&
           (txns->newest[t->id].producer_id != t->producer_id ||
               txns->newest[t->id].epoch > t->epoch);
}

/* Handle the error code of a response. Returns false if the request must be repeated, or if the
 * transaction has ended. */
static bool is_fine(struct txn_producer *t, const struct sim_call *call, int16_t error)
{
    struct sim_cluster *cluster = t->client.cluster;
    if (error == 0) {
        if (was_fenced(t, call))
            cluster_fail(cluster, "%s: %s of a zombie (%" PRId64 "/%d) was accepted",
                t->client.name, call->schema->name, t->producer_id, t->epoch);
        return true;
    }
    if (passes(error))
        return false;
    if (is_fencing(error) || error == KAFKA_ERROR_INVALID_TXN_STATE ||
        error == KAFKA_ERROR_TRANSACTION_ABORTABLE) {
        counts_of(t)->fenced++;
        counts_of(t)->zombies += was_fenced(t, call);
        give_up(t);
        return false;
    }
    cluster_fail(cluster, "%s: %s: %s", t->client.name, call->schema->name, error_name(error));
}

/* Schedule the next step after a response. Returns false if the connection was lost, so that there
 * is no response. */
static bool schedule_next(struct txn_producer *t, const void *response)
{
    t->waiting = false;
    if (!response) {
        t->tried_before = true;
        counts_of(t)->retries++;
    }
    return response;
}

static void ask(struct txn_producer *t, int16_t api, int16_t version, const void *request,
    void (*answered)(struct sim_client *client, struct sim_call *call, void *response))
{
    struct sim_call *call = mem_zalloc(1, sizeof(*call));
    call->answered = answered;
    t->waiting = true;
    client_send(&t->client, call, api, version, request, false);
}

static struct bytes id_of(const struct txn_producer *t)
{
    static const char *const ids[TXN_IDS] = { "id-0", "id-1", "id-2" };
    return bytes_text(ids[t->id]);
}

static struct bytes group_of(const struct txn_producer *t)
{
    static const char *const groups[TXN_IDS] = { "group-0", "group-1", "group-2" };
    return bytes_text(groups[t->id]);
}

/* ---- topics -------------------------------------------------------------------------------- */

static void topics_told(struct sim_client *client, struct sim_call *call, void *body)
{
    struct txn_producer *t = transactor_of(client);
    const struct metadata_response *response = body;
    if (schedule_next(t, response)) {
        bool all = true;
        for (int32_t i = 0; i < response->topics_count; i++)
            all &= !response->topics[i].error_code &&
                   response->topics[i].partitions_count == TXN_PARTITIONS;
        if (all)
            t->stage = AT_INIT;
    }
    mem_free(call);
}

static void ask_topics(struct txn_producer *t)
{
    struct sim_cluster *cluster = t->client.cluster;
    struct metadata_request request;
    codec_defaults(&metadata_request_message, &request);
    request.topics = scratch_array(cluster, &metadata_request_topic_table, TXN_TOPICS);
    request.topics_count = TXN_TOPICS;
    for (int i = 0; i < TXN_TOPICS; i++)
        request.topics[i].name = bytes_text(txn_topics[i]);
    request.allow_auto_topic_creation = true;
    ask(t, API_METADATA, 9, &request, topics_told);
}

/* ---- init ---------------------------------------------------------------------------------- */

static void plan(struct txn_producer *t)
{
    struct sim_cluster *cluster = t->client.cluster;
    struct txn_model *txns = txn_model_of(cluster);
    mem_grow(txns->txns, &txns->capacity, txns->count + 1);
    struct txn *txn = &txns->txns[txns->count++];
    *txn = (struct txn){ .id = t->id, .offset_partition = -1 };
    t->txn = (uint32_t)txns->count;
    t->parts = 0;
    for (int64_t i = cluster_pick(cluster, 1, 4); i > 0; i--)
        t->parts |= 1U << random_below(&cluster->random, TXN_PARTS);
    if (cluster_chance(cluster, 1, 2))
        txn->offset_partition = (int)random_below(&cluster->random, TXN_PARTITIONS);
    t->rounds = (uint32_t)cluster_pick(cluster, 1, 3);
    t->commits = cluster_chance(cluster, 3, 4);
    t->todo = t->added = 0;
    t->group_added = t->tried_before = false;
    t->stage = t->v2 ? AT_SEND : AT_ADD;
    txns->counts->begun++;
}

static void init_told(struct sim_client *client, struct sim_call *call, void *body)
{
    struct txn_producer *t = transactor_of(client);
    struct sim_cluster *cluster = client->cluster;
    const struct init_producer_id_response *response = body;
    bool bumped = t->bumps;
    t->bumps = false;
    if (schedule_next(t, response) && !response->error_code) {
        struct txn_model *txns = txn_model_of(cluster);
        bool newer = response->producer_id != t->producer_id || response->producer_epoch > t->epoch;
        t->producer_id = response->producer_id;
        t->epoch = response->producer_epoch;
        if (txns->newest[t->id].producer_id != t->producer_id ||
            t->epoch > txns->newest[t->id].epoch) {
            txns->newest[t->id].producer_id = t->producer_id;
            txns->newest[t->id].epoch = t->epoch;
            txns->newest[t->id].moment = cluster->moment;
        }
        if (newer)
            memset(t->sequence, 0, sizeof(t->sequence));
        t->v2 = cluster_chance(cluster, 1, 2);
        plan(t);
    } else if (response && !passes(response->error_code) &&
               !(bumped && is_fencing(response->error_code))) {
        cluster_fail(
            cluster, "%s: InitProducerId: %s", client->name, error_name(response->error_code));
    }
    mem_free(call);
}

static void ask_init(struct txn_producer *t)
{
    struct sim_cluster *cluster = t->client.cluster;
    struct init_producer_id_request request;
    codec_defaults(&init_producer_id_request_message, &request);
    request.transactional_id = id_of(t);
    request.transaction_timeout_ms = (int32_t)cluster_pick(cluster, 1000, 6000);
    t->bumps = t->producer_id >= 0 && cluster_chance(cluster, 1, 4);
    if (t->bumps) {
        request.producer_id = t->producer_id;
        request.producer_epoch = t->epoch;
    }
    ask(t, API_INIT_PRODUCER_ID, (int16_t)cluster_pick(cluster, t->bumps ? 3 : 0, 5), &request,
        init_told);
}

/* ---- add (version 1) ----------------------------------------------------------------------- */

static void parts_added(struct sim_client *client, struct sim_call *call, void *body)
{
    struct txn_producer *t = transactor_of(client);
    const struct add_partitions_to_txn_response *response = body;
    if (schedule_next(t, response) &&
        is_fine(t, call,
            response->results_by_topic_v3_and_below->results_by_partition->partition_error_code))
        t->added = t->parts;
    mem_free(call);
}

static void ask_add_parts(struct txn_producer *t)
{
    struct sim_cluster *cluster = t->client.cluster;
    struct add_partitions_to_txn_request request;
    codec_defaults(&add_partitions_to_txn_request_message, &request);
    request.v3_and_below_transactional_id = id_of(t);
    request.v3_and_below_producer_id = t->producer_id;
    request.v3_and_below_producer_epoch = t->epoch;
    request.v3_and_below_topics =
        scratch_array(cluster, &add_partitions_to_txn_request_topic_table, TXN_TOPICS);
    for (int topic = 0; topic < TXN_TOPICS; topic++) {
        uint32_t bits = t->parts >> (topic * TXN_PARTITIONS) & 3;
        if (!bits)
            continue;
        struct add_partitions_to_txn_request_topic *row =
            &request.v3_and_below_topics[request.v3_and_below_topics_count++];
        row->name = bytes_text(txn_topics[topic]);
        row->partitions = scratch_alloc(cluster, TXN_PARTITIONS * sizeof(*row->partitions));
        for (int32_t p = 0; p < TXN_PARTITIONS; p++)
            if (bits >> p & 1)
                row->partitions[row->partitions_count++] = p;
    }
    ask(t, API_ADD_PARTITIONS_TO_TXN, (int16_t)cluster_pick(cluster, 0, 3), &request, parts_added);
}

static void group_added(struct sim_client *client, struct sim_call *call, void *body)
{
    struct txn_producer *t = transactor_of(client);
    const struct add_offsets_to_txn_response *response = body;
    if (schedule_next(t, response) && is_fine(t, call, response->error_code))
        t->group_added = true;
    mem_free(call);
}

static void ask_add(struct txn_producer *t)
{
    struct add_offsets_to_txn_request request;
    if (!t->added) {
        ask_add_parts(t);
    } else if (txn_of(t)->offset_partition >= 0 && !t->group_added) {
        codec_defaults(&add_offsets_to_txn_request_message, &request);
        request.transactional_id = id_of(t);
        request.producer_id = t->producer_id;
        request.producer_epoch = t->epoch;
        request.group_id = group_of(t);
        ask(t, API_ADD_OFFSETS_TO_TXN, (int16_t)cluster_pick(t->client.cluster, 0, 4), &request,
            group_added);
    } else {
        t->stage = AT_SEND;
    }
}

/* ---- batches ------------------------------------------------------------------------------- */

/* Build the next batch. A record contains its transaction and the index of the batch in the
 * partition. */
static void build(struct txn_producer *t, int part)
{
    struct sim_cluster *cluster = t->client.cluster;
    struct batch_builder builder = { 0 };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    uint8_t value[200] = { 0 };
    le_put32(value, t->txn);
    le_put32(value + 4, txn_of(t)->sent[part]++);
    options.producer_id = t->producer_id;
    options.producer_epoch = t->epoch;
    options.base_sequence = t->sequence[part];
    options.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
    t->count[part] = (int32_t)cluster_pick(cluster, 1, RECORDS_MAX);
    batch_builder_begin(&builder, &options);
    for (int32_t i = 0; i < t->count[part]; i++) {
        struct record_view record = { .timestamp =
                                          clock_wall_ms(cluster->server.sim.platform.clock),
            .value = bytes_of(value, (size_t)cluster_pick(cluster, 8, sizeof(value))) };
        CHECK(batch_builder_append(&builder, &record) == 0);
    }
    t->data[part].len = 0;
    CHECK(batch_builder_finish(&builder, NULL, &t->data[part]) == 0);
    batch_builder_done(&builder);
}

static void batches_told(struct sim_client *client, struct sim_call *call, void *body)
{
    struct txn_producer *t = transactor_of(client);
    const struct produce_response *response = body;
    if (schedule_next(t, response)) {
        counts_of(t)->duplicates += t->tried_before;
        for (int32_t i = 0; i < response->responses_count && t->txn; i++) {
            int topic = 0;
            while (!bytes_equal_text(response->responses[i].name, txn_topics[topic]))
                topic++;
            for (int32_t p = 0; p < response->responses[i].partition_responses_count && t->txn;
                 p++) {
                const struct produce_response_partition_produce_response *row =
                    &response->responses[i].partition_responses[p];
                int part = topic * TXN_PARTITIONS + row->index;
                if (!is_fine(t, call, row->error_code))
                    continue;
                t->todo &= ~(1U << part);
                t->sequence[part] += t->count[part];
            }
        }
        t->tried_before = false;
    }
    mem_free(call);
}

static void ask_send(struct txn_producer *t)
{
    struct sim_cluster *cluster = t->client.cluster;
    if (!t->todo && t->rounds == 0) {
        t->stage = AT_OFFSET;
        return;
    }
    if (!t->todo) {
        t->rounds--;
        t->todo = t->parts;
        for (int part = 0; part < TXN_PARTS; part++)
            if (t->todo >> part & 1)
                build(t, part);
    }
    struct produce_request request;
    codec_defaults(&produce_request_message, &request);
    request.transactional_id = id_of(t);
    request.acks = -1;
    request.timeout_ms = 1000;
    request.topic_data =
        scratch_array(cluster, &produce_request_topic_produce_data_table, TXN_TOPICS);
    for (int topic = 0; topic < TXN_TOPICS; topic++) {
        uint32_t bits = t->todo >> (topic * TXN_PARTITIONS) & 3;
        if (!bits)
            continue;
        struct produce_request_topic_produce_data *row =
            &request.topic_data[request.topic_data_count++];
        row->name = bytes_text(txn_topics[topic]);
        row->partition_data =
            scratch_array(cluster, &produce_request_partition_produce_data_table, TXN_PARTITIONS);
        for (int32_t p = 0; p < TXN_PARTITIONS; p++) {
            if (!(bits >> p & 1))
                continue;
            const struct out *data = &t->data[topic * TXN_PARTITIONS + p];
            row->partition_data[row->partition_data_count++] =
                (struct produce_request_partition_produce_data){ .index = p,
                    .records = { .data = data->data, .len = data->len } };
        }
    }
    int16_t version =
        t->v2 ? IDS_LAST_VERSION : (int16_t)cluster_pick(cluster, 3, IDS_LAST_VERSION - 1);
    ask(t, API_PRODUCE, version, &request, batches_told);
}

/* ---- offset and end ------------------------------------------------------------------------ */

static void offset_told(struct sim_client *client, struct sim_call *call, void *body)
{
    struct txn_producer *t = transactor_of(client);
    const struct txn_offset_commit_response *response = body;
    if (schedule_next(t, response) && is_fine(t, call, response->topics->partitions->error_code)) {
        counts_of(t)->offsets++;
        t->stage = AT_END;
    }
    mem_free(call);
}

static void ask_offset(struct txn_producer *t)
{
    struct sim_cluster *cluster = t->client.cluster;
    struct txn_offset_commit_request request;
    if (txn_of(t)->offset_partition < 0) {
        t->stage = AT_END;
        return;
    }
    codec_defaults(&txn_offset_commit_request_message, &request);
    request.transactional_id = id_of(t);
    request.group_id = group_of(t);
    request.producer_id = t->producer_id;
    request.producer_epoch = t->epoch;
    request.topics = scratch_array(cluster, &txn_offset_commit_request_topic_table, 1);
    request.topics_count = 1;
    request.topics->name = bytes_text(txn_topics[0]);
    request.topics->partitions =
        scratch_array(cluster, &txn_offset_commit_request_partition_table, 1);
    request.topics->partitions_count = 1;
    request.topics->partitions->partition_index = txn_of(t)->offset_partition;
    request.topics->partitions->committed_offset = t->txn;
    request.topics->partitions->committed_metadata = bytes_text("");
    ask(t, API_TXN_OFFSET_COMMIT, t->v2 ? 5 : (int16_t)cluster_pick(cluster, 0, 4), &request,
        offset_told);
}

static void end_told(struct sim_client *client, struct sim_call *call, void *body)
{
    struct txn_producer *t = transactor_of(client);
    const struct end_txn_response *response = body;
    struct txn *txn = txn_of(t);
    if (schedule_next(t, response)) {
        /* The transaction was aborted before it could be committed. Only a timeout or another
         * producer can have done this. */
        if (response->error_code == KAFKA_ERROR_INVALID_TXN_STATE && t->v2)
            txn->outcome = TXN_ABORTED;
        if (is_fine(t, call, response->error_code)) {
            txn->outcome = t->commits ? TXN_COMMITTED : TXN_ABORTED;
            counts_of(t)->committed += t->commits;
            counts_of(t)->aborted += !t->commits;
            if (t->v2) {
                t->producer_id = response->producer_id;
                t->epoch = response->producer_epoch;
                memset(t->sequence, 0, sizeof(t->sequence));
            }
            t->txn = 0;
            if (client->cluster->calm)
                t->stage = AT_INIT;
            else
                plan(t);
        }
    }
    mem_free(call);
}

static void ask_end(struct txn_producer *t)
{
    struct sim_cluster *cluster = t->client.cluster;
    struct end_txn_request request;
    codec_defaults(&end_txn_request_message, &request);
    request.transactional_id = id_of(t);
    request.producer_id = t->producer_id;
    request.producer_epoch = t->epoch;
    request.committed = t->commits;
    if (t->commits)
        txn_of(t)->outcome = TXN_COMMIT_SENT;
    ask(t, API_END_TXN, t->v2 ? 5 : (int16_t)cluster_pick(cluster, 0, 4), &request, end_told);
}

/* ---- the role ------------------------------------------------------------------------------ */

/* Do something unusual. Returns true if this step must not send anything else. */
static bool misbehave(struct txn_producer *t)
{
    struct sim_cluster *cluster = t->client.cluster;
    if (cluster->calm || !t->txn || !cluster_chance(cluster, 1, 40))
        return false;
    if (cluster_chance(cluster, 1, 2)) {
        counts_of(t)->late++;
        event_set(cluster, &t->client.act, cluster_pick(cluster, 3000, 15000) * CLOCK_NS_PER_MS);
        return true;
    }
    /* The producer disappears. A new producer takes over its transactional id, but not its
     * state. */
    counts_of(t)->left++;
    give_up(t);
    t->producer_id = -1;
    return true;
}

/* Return whether the producer has ended forever. After the faults some producers end, and their
 * open transactions time out. */
static bool is_dead(struct txn_producer *t)
{
    struct sim_cluster *cluster = t->client.cluster;
    if (!cluster->calm || t->decided)
        return t->dead;
    t->decided = true;
    t->dead = cluster_chance(cluster, 1, 3) && (!t->txn || txn_of(t)->outcome == TXN_OPEN);
    if (t->dead) {
        counts_of(t)->left += t->txn != 0;
        give_up(t);
        client_reset(&t->client);
    }
    return t->dead;
}

static void step(struct sim_client *client)
{
    struct txn_producer *t = transactor_of(client);
    struct sim_cluster *cluster = client->cluster;
    client_again(client, cluster->calm ? 20 : 60);
    /* after the faults the producer may send nothing for a long time, so the broker may close the
     * idle connection */
    client->may_be_closed = cluster->calm;
    if (is_dead(t) || t->waiting || cluster->quiet || !client_connect(client))
        return;
    if (misbehave(t))
        return;
    switch (t->stage) {
    case AT_TOPICS: ask_topics(t); break;
    case AT_INIT:
        if (!cluster->calm)
            ask_init(t);
        break;
    case AT_ADD: ask_add(t); break;
    case AT_SEND: ask_send(t); break;
    case AT_OFFSET: ask_offset(t); break;
    case AT_END: ask_end(t); break;
    }
}

static void lost(struct sim_client *client)
{
    (void)client;
}

static void destroy(struct sim_client *client)
{
    struct txn_producer *t = transactor_of(client);
    for (int i = 0; i < TXN_PARTS; i++)
        out_done(&t->data[i]);
    client_done(client);
    mem_free(t);
}

bool sim_txn_producer_busy(const struct sim_client *client)
{
    const struct txn_producer *t = container_of_const(client, struct txn_producer, client);
    return t->txn || t->waiting;
}

struct sim_client *sim_txn_producer_create(struct sim_cluster *cluster, int index)
{
    struct txn_producer *t = mem_zalloc(1, sizeof(*t));
    client_init(&t->client, cluster, "txn-sender", index);
    t->id = index % TXN_IDS;
    t->producer_id = -1;
    t->epoch = -1;
    t->client.step = step;
    t->client.lost = lost;
    t->client.destroy = destroy;
    return &t->client;
}
