/*
 * A producer.
 *
 * It has several lanes. A lane belongs to a partition, and contains the batches that are not
 * acknowledged yet ("parcels"), in the order of their sequence numbers:
 *
 *     lane    | in flight ... | waiting ... |
 *
 * A request takes the first waiting parcel of one or more lanes. Idempotent producers keep a parcel
 * until it is acknowledged. After a lost response or a temporary error, the lane waits for the
 * other responses, and then sends all its parcels again in order. Sometimes the producer sends an
 * acknowledged batch again; the response must have the same offset. Sometimes it sends a batch with
 * a gap in the sequence numbers, which must be refused.
 *
 * After a power cut that may have lost acknowledged batches, the broker may refuse the next
 * sequence. Then the producer gets a new producer id and starts its sequences at 0.
 */
#include <inttypes.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "tests/sim/broker/sim_clients.h"

enum {
    LANES_MAX = 3,
    /* maximum number of batches in flight per partition: the broker remembers this many batches of
     * a producer */
    FLYING_MAX = 5,
    WAITING_MAX = 12, /* maximum number of waiting batches per partition */
    CALLS_MAX = 6,
    VERSION_WITH_IDS = 13,
    VERSION_WITH_ZSTD = 7,
    GAP = 3,
};

struct parcel {
    struct list link;
    uint32_t number;
    struct out data;
    int32_t sequence, count;
    uint32_t tries;
    bool flying, failed, zstd;
};

struct lane {
    int slot;
    int32_t partition;
    /* topic id, if the topic is deleted and created again and again; otherwise zero */
    struct uuid topic;
    struct list parcels;
    uint32_t waiting, flying;
    int32_t next_sequence;
    bool acked;          /* the broker knows the producer id, so several batches may be in flight */
    bool drain;          /* after an error: send nothing until no batch is in flight */
    bool gone;           /* the topic was deleted */
    bool ready;          /* a topic was chosen */
    struct parcel *last; /* the last acknowledged batch, which may be sent again */
};

struct sim_producer {
    struct sim_client client; /* must be the first member */
    int16_t acks;
    bool idempotent, asking, renew;
    int64_t id;
    int16_t epoch;
    uint64_t powers; /* number of power cuts before the producer got its id */
    struct lane lanes[LANES_MAX];
    int lane_count;
};

enum purpose { NORMAL, AGAIN, WITH_GAP };

struct produce_call {
    struct sim_call call; /* must be the first member */
    enum purpose purpose;
    int count;
    struct produce_part {
        struct lane *lane;
        struct parcel *parcel;
        uint32_t number;
        struct uuid topic;
    } parts[LANES_MAX];
};

static struct sim_producer *producer_of(struct sim_client *client)
{
    return container_of(client, struct sim_producer, client);
}

/* ---- parcels ---- */

static void parcel_free(struct parcel *parcel)
{
    if (!parcel)
        return;
    out_done(&parcel->data);
    mem_free(parcel);
}

static void parcel_drop(struct lane *lane, struct parcel *parcel)
{
    list_remove(&parcel->link);
    if (parcel->flying)
        lane->flying--;
    else
        lane->waiting--;
    parcel_free(parcel);
}

static void parcel_land(struct lane *lane, struct parcel *parcel)
{
    parcel->flying = false;
    lane->flying--;
    lane->waiting++;
}

static void lane_clear(struct lane *lane)
{
    list_foreach_safe (node, following, &lane->parcels)
        parcel_drop(lane, list_entry(node, struct parcel, link));
    parcel_free(lane->last);
    lane->last = NULL;
    lane->acked = lane->drain = lane->gone = false;
}

static struct parcel *parcel_build(struct sim_producer *producer, struct lane *lane, int32_t gap)
{
    struct sim_cluster *cluster = producer->client.cluster;
    struct parcel *parcel = mem_zalloc(1, sizeof(*parcel));
    bool large = lane->slot == SLOT_STAMPED && cluster->server.config.wal_file_bytes > (1 << 20) &&
                 cluster_chance(cluster, 1, 10);
    struct batch_wish wish = { .slot = lane->slot,
        .partition = lane->partition,
        .topic = lane->topic,
        .acks = producer->acks,
        .codec = cluster_chance(cluster, 1, 2) ? CODEC_NONE
                                               : (enum codec)random_below(&cluster->random, 5),
        .producer_id = producer->idempotent ? producer->id : -1,
        .producer_epoch = producer->idempotent ? producer->epoch : -1,
        .sequence = lane->next_sequence + gap,
        .count = (int32_t)cluster_pick(cluster, 1, large ? 60 : 6),
        .value_max = large ? 20000 : 1200 };
    parcel->number = ledger_build(cluster, &wish, &parcel->data);
    parcel->sequence = wish.sequence;
    parcel->count = wish.count;
    parcel->zstd = wish.codec == CODEC_ZSTD;
    list_init(&parcel->link);
    cluster->totals->large_batches += parcel->data.len > (64 << 10);
    return parcel;
}

/* Return the next batch to send to the partition of the lane, or NULL. */
static struct parcel *lane_next(struct sim_producer *producer, struct lane *lane)
{
    uint32_t most = !producer->idempotent ? FLYING_MAX * 2 : lane->acked ? FLYING_MAX : 1;
    if (lane->drain && lane->flying == 0)
        lane->drain = false;
    if (!lane->ready || lane->drain || lane->flying >= most)
        return NULL;
    list_foreach (node, &lane->parcels) {
        struct parcel *parcel = list_entry(node, struct parcel, link);
        if (!parcel->flying)
            return parcel;
    }
    return NULL;
}

/* ---- answers ---- */

static bool passes(struct sim_cluster *cluster, int16_t error)
{
    const struct sim_counts *counts = &cluster->server.sim.counts;
    bool disk = counts->no_space || counts->write_errors || counts->sync_errors;
    return (error == KAFKA_ERROR_KAFKA_STORAGE_ERROR && disk) ||
           (error == KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER && cluster->stopping);
}

static void part_acked(
    struct sim_producer *producer, struct produce_call *call, int i, int64_t base_offset)
{
    struct sim_cluster *cluster = producer->client.cluster;
    struct produce_part *part = &call->parts[i];
    struct lane *lane = part->lane;
    const struct uuid none = { { 0 } };
    struct ledger_topic *topic = uuid_equal(part->topic, none)
                                     ? cluster->ledger.newest[lane->slot]
                                     : ledger_topic(cluster, &part->topic);
    if (call->purpose == WITH_GAP)
        cluster_fail(cluster,
            "%s: a gap of sequences was accepted (batch %" PRIu32 " at %" PRId64 ")",
            producer->client.name, part->number, base_offset);
    ledger_acked(cluster, part->number, topic, base_offset);
    if (call->purpose == AGAIN) {
        cluster->totals->duplicates++;
        return;
    }
    list_foreach (node, &lane->parcels) {
        struct parcel *parcel = list_entry(node, struct parcel, link);
        if (parcel == part->parcel)
            break;
        if (producer->idempotent && !parcel->flying &&
            !ledger_may_lose(cluster, lane->slot, producer->acks))
            cluster_fail(cluster,
                "%s: sequence %" PRId32 " was accepted, %" PRId32 " before it was not",
                producer->client.name, part->parcel->sequence, parcel->sequence);
    }
    lane->acked = true;
    parcel_free(lane->last);
    lane->last = part->parcel;
    list_remove(&part->parcel->link);
    lane->flying--;
    part->parcel->flying = false;
}

static void part_refused(
    struct sim_producer *producer, struct produce_call *call, int i, int16_t error)
{
    struct sim_cluster *cluster = producer->client.cluster;
    struct produce_part *part = &call->parts[i];
    struct lane *lane = part->lane;
    bool gone =
        error == KAFKA_ERROR_UNKNOWN_TOPIC_ID || error == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    bool out_of_order = error == KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER;
    if (gone && uuid_zero(part->topic))
        ledger_miss(cluster, cluster->ledger.newest[lane->slot], call->call.sent);
    else if (gone)
        ledger_miss(cluster, ledger_topic(cluster, &part->topic), call->call.sent);
    if (call->purpose == WITH_GAP && out_of_order) {
        cluster->totals->gaps_refused++;
        ledger_refused(cluster, part->number);
    }
    bool lost = out_of_order && ledger_may_lose(cluster, lane->slot, producer->acks) &&
                cluster->ledger.powers > producer->powers;
    bool follows = out_of_order && (lane->drain || call->purpose == WITH_GAP);
    if (!gone && !passes(cluster, error) && !lost && !follows)
        cluster_fail(cluster,
            "%s: %s-%" PRId32 " refuses batch %" PRIu32 " (sequence %" PRId32 "): %s",
            producer->client.name, slots[lane->slot].name, lane->partition, part->number,
            part->parcel ? part->parcel->sequence : -1, error_name(error));
    if (call->purpose != NORMAL)
        return;
    if (part->parcel->tries == 1 && !producer->idempotent)
        ledger_refused(cluster, part->number);
    if (!producer->idempotent) {
        parcel_drop(lane, part->parcel);
    } else {
        parcel_land(lane, part->parcel);
        lane->drain = true;
        producer->renew |= lost && !follows;
    }
    lane->gone |= gone;
}

static void part_lost(struct sim_producer *producer, struct produce_part *part)
{
    if (!part->parcel)
        return;
    if (producer->idempotent)
        parcel_land(part->lane, part->parcel);
    else
        parcel_drop(part->lane, part->parcel);
}

static void call_free(struct sim_call *call)
{
    mem_free(container_of(call, struct produce_call, call));
}

static void check_rows(struct sim_producer *producer, const struct produce_call *call,
    const struct produce_response *response)
{
    struct sim_cluster *cluster = producer->client.cluster;
    bool good = response->responses_count == call->count;
    for (int i = 0; good && i < call->count; i++) {
        const struct produce_response_topic_produce_response *topic = &response->responses[i];
        const struct lane *lane = call->parts[i].lane;
        good = topic->partition_responses_count == 1 &&
               topic->partition_responses[0].index == lane->partition &&
               (call->call.version >= VERSION_WITH_IDS ||
                   bytes_equal_text(topic->name, slots[lane->slot].name));
    }
    if (!good)
        cluster_fail(cluster, "%s: the answer to Produce has other rows than the request",
            producer->client.name);
}

static void produced(struct sim_client *client, struct sim_call *base, void *body)
{
    struct sim_producer *producer = producer_of(client);
    struct produce_call *call = container_of(base, struct produce_call, call);
    const struct produce_response *response = body;
    if (response)
        check_rows(producer, call, response);
    for (int i = 0; i < call->count; i++) {
        if (!response) {
            part_lost(producer, &call->parts[i]);
            continue;
        }
        const struct produce_response_partition_produce_response *row =
            &response->responses[i].partition_responses[0];
        if (row->error_code)
            part_refused(producer, call, i, row->error_code);
        else
            part_acked(producer, call, i, row->base_offset);
    }
    call_free(base);
}

/* ---- requests ---- */

/* Build and send the request. Each partition in `call` gets the batch in `parcels` with the same
 * index. */
static void produce_send(
    struct sim_producer *producer, struct produce_call *call, struct parcel *const *parcels)
{
    struct sim_cluster *cluster = producer->client.cluster;
    int16_t min = 0;
    for (int i = 0; i < call->count; i++) {
        if (!uuid_zero(call->parts[i].topic) && min < VERSION_WITH_IDS)
            min = VERSION_WITH_IDS;
        if (parcels[i]->zstd && min < VERSION_WITH_ZSTD)
            min = VERSION_WITH_ZSTD;
    }
    int16_t version = client_version(&producer->client, API_PRODUCE, min);
    struct produce_request request;
    codec_defaults(&produce_request_message, &request);
    request.acks = producer->acks;
    request.timeout_ms = 30000;
    request.topic_data_count = call->count;
    request.topic_data =
        scratch_array(cluster, &produce_request_topic_produce_data_table, call->count);
    for (int i = 0; i < call->count; i++) {
        struct produce_part *part = &call->parts[i];
        struct produce_request_topic_produce_data *topic = &request.topic_data[i];
        if (version >= VERSION_WITH_IDS && uuid_zero(part->topic))
            part->topic = cluster->ledger.newest[part->lane->slot]->id;
        topic->name = bytes_text(slots[part->lane->slot].name);
        topic->topic_id = part->topic;
        topic->partition_data_count = 1;
        topic->partition_data =
            scratch_array(cluster, &produce_request_partition_produce_data_table, 1);
        topic->partition_data->index = part->lane->partition;
        topic->partition_data->records =
            (struct records){ .data = parcels[i]->data.data, .len = parcels[i]->data.len };
    }
    call->call.answered = produced;
    for (int i = 0; i < call->count; i++)
        cluster_log(cluster, "    batch %" PRIu32 " sequence %" PRId32 " to %s-%" PRId32,
            call->parts[i].number, parcels[i]->sequence, slots[call->parts[i].lane->slot].name,
            call->parts[i].lane->partition);
    for (int i = 0; i < call->count; i++)
        ledger_sent(cluster, call->parts[i].number);
    client_send(
        &producer->client, &call->call, API_PRODUCE, version, &request, producer->acks == 0);
}

static void send_next(struct sim_producer *producer)
{
    struct sim_cluster *cluster = producer->client.cluster;
    struct produce_call *call = mem_zalloc(1, sizeof(*call));
    struct parcel *parcels[LANES_MAX];
    int first = (int)random_below(&cluster->random, (uint64_t)producer->lane_count);
    for (int i = 0; i < producer->lane_count; i++) {
        struct lane *lane = &producer->lanes[(first + i) % producer->lane_count];
        struct parcel *parcel = lane_next(producer, lane);
        if (!parcel || (call->count && cluster_chance(cluster, 1, 2)))
            continue;
        parcels[call->count] = parcel;
        call->parts[call->count++] = (struct produce_part){
            .lane = lane, .parcel = parcel, .number = parcel->number, .topic = lane->topic
        };
        cluster->totals->retries += parcel->tries > 0;
        parcel->tries++;
        parcel->flying = true;
        lane->waiting--;
        lane->flying++;
    }
    if (call->count == 0) {
        mem_free(call);
        return;
    }
    /* With acks=0 there is no response, and client_send frees the call. So copy its parts
     * before. */
    int count = call->count;
    struct produce_part parts[LANES_MAX];
    memcpy(parts, call->parts, sizeof(parts));
    produce_send(producer, call, parcels);
    for (int i = 0; producer->acks == 0 && i < count; i++)
        parcel_drop(parts[i].lane, parts[i].parcel);
}

/* Repeat an acknowledged batch, or send a batch with a gap in the sequence numbers. No other batch
 * for the partition may be in flight. */
static void send_probe(struct sim_producer *producer)
{
    struct sim_cluster *cluster = producer->client.cluster;
    struct lane *lane =
        &producer->lanes[random_below(&cluster->random, (uint64_t)producer->lane_count)];
    bool again = cluster_chance(cluster, 1, 2);
    if (!lane->last || lane->flying || lane->waiting || lane->slot >= SLOT_STABLE_COUNT ||
        ledger_may_lose(cluster, lane->slot, producer->acks))
        return;
    struct parcel *parcel = again ? lane->last : parcel_build(producer, lane, GAP);
    struct produce_call *call = mem_zalloc(1, sizeof(*call));
    call->purpose = again ? AGAIN : WITH_GAP;
    call->count = 1;
    call->parts[0] = (struct produce_part){ .lane = lane, .number = parcel->number };
    produce_send(producer, call, &parcel);
    if (!again)
        parcel_free(parcel);
}

static void id_given(struct sim_client *client, struct sim_call *call, void *body)
{
    struct sim_producer *producer = producer_of(client);
    struct sim_cluster *cluster = client->cluster;
    const struct init_producer_id_response *response = body;
    producer->asking = false;
    if (response && !response->error_code) {
        ledger_producer_id(cluster, response->producer_id);
        producer->id = response->producer_id;
        producer->epoch = response->producer_epoch;
        producer->powers = cluster->ledger.powers;
    } else if (response && !passes(cluster, response->error_code)) {
        cluster_fail(
            cluster, "%s: no producer id: %s", client->name, error_name(response->error_code));
    }
    mem_free(call);
}

static void ask_id(struct sim_producer *producer)
{
    struct init_producer_id_request request;
    struct sim_call *call = mem_zalloc(1, sizeof(*call));
    codec_defaults(&init_producer_id_request_message, &request);
    request.transactional_id = (struct bytes){ 0 };
    request.transaction_timeout_ms = 60000;
    call->answered = id_given;
    producer->asking = true;
    int16_t version = (int16_t)cluster_pick(producer->client.cluster, 0, 5);
    client_send(&producer->client, call, API_INIT_PRODUCER_ID, version, &request, false);
}

/* ---- steps ---- */

/* If the topic to which the lane sends was deleted, choose the new topic with the same name. */
static void lane_choose(struct sim_cluster *cluster, struct lane *lane)
{
    struct ledger_topic *topic = cluster->ledger.newest[lane->slot];
    bool there = topic && topic->known;
    if (lane->slot < SLOT_STABLE_COUNT) {
        lane->ready = there;
        return;
    }
    if (lane->gone && lane->flying == 0) {
        lane_clear(lane);
        lane->topic = (struct uuid){ { 0 } };
    }
    if (there && uuid_zero(lane->topic) && !topic->gone && !topic->delete_sent)
        lane->topic = topic->id;
    lane->ready = !uuid_zero(lane->topic) && !lane->gone;
}

/* Called if the broker has lost the sequence numbers. Requests a new producer id as soon as no
 * batch is in flight. */
static void reset_producer(struct sim_producer *producer)
{
    for (int i = 0; i < producer->lane_count; i++) {
        if (producer->lanes[i].flying)
            return;
    }
    for (int i = 0; i < producer->lane_count; i++) {
        lane_clear(&producer->lanes[i]);
        producer->lanes[i].next_sequence = 0;
    }
    producer->id = -1;
    producer->renew = false;
}

static void build_some(struct sim_producer *producer)
{
    struct sim_cluster *cluster = producer->client.cluster;
    for (int i = 0; i < producer->lane_count; i++) {
        struct lane *lane = &producer->lanes[i];
        if (!lane->ready || lane->waiting >= WAITING_MAX || cluster_chance(cluster, 1, 2))
            continue;
        struct parcel *parcel = parcel_build(producer, lane, 0);
        list_append(&lane->parcels, &parcel->link);
        lane->waiting++;
        lane->next_sequence += parcel->count;
    }
}

static bool is_busy(const struct sim_producer *producer)
{
    return producer->client.call_count >= CALLS_MAX ||
           producer->client.socket.unsent.len > (256 << 10);
}

static void step(struct sim_client *client)
{
    struct sim_producer *producer = producer_of(client);
    struct sim_cluster *cluster = client->cluster;
    client_again(client, cluster->calm ? 20 : 60);
    /* With acks=0 the broker reports an error by closing the connection. If a producer has nothing
     * to send, the broker may close the idle connection. */
    client->may_be_closed = producer->acks == 0 || (cluster->calm && client->call_count == 0);
    if (cluster->quiet || is_busy(producer) || !client_connect(client))
        return;
    if (producer->renew) {
        reset_producer(producer);
        return;
    }
    if (producer->idempotent && producer->id < 0) {
        if (!producer->asking)
            ask_id(producer);
        return;
    }
    for (int i = 0; i < producer->lane_count; i++)
        lane_choose(cluster, &producer->lanes[i]);
    if (!cluster->calm)
        build_some(producer);
    for (int i = (int)cluster_pick(cluster, 1, 3); i > 0 && !is_busy(producer); i--)
        send_next(producer);
    if (producer->idempotent && !cluster->calm && cluster_chance(cluster, 1, 6))
        send_probe(producer);
}

static void lost(struct sim_client *client)
{
    producer_of(client)->asking = false;
}

static void destroy(struct sim_client *client)
{
    struct sim_producer *producer = producer_of(client);
    for (int i = 0; i < producer->lane_count; i++)
        lane_clear(&producer->lanes[i]);
    client_done(client);
    mem_free(producer);
}

size_t sim_producer_pending(const struct sim_client *client)
{
    const struct sim_producer *producer = container_of_const(client, struct sim_producer, client);
    size_t pending = 0;
    for (int i = 0; i < producer->lane_count; i++)
        pending += producer->lanes[i].waiting + producer->lanes[i].flying;
    return pending;
}

/* Choose a random partition to which no other lane of the producer sends. */
static void lane_init(struct sim_producer *producer, struct lane *lane)
{
    struct sim_cluster *cluster = producer->client.cluster;
    bool taken;
    list_init(&lane->parcels);
    do {
        lane->slot = (int)random_below(&cluster->random, SLOT_CHURN_B + 1);
        lane->partition =
            (int32_t)random_below(&cluster->random, (uint64_t)slots[lane->slot].partitions);
        taken = false;
        for (const struct lane *other = producer->lanes; other < lane; other++)
            taken |= other->slot == lane->slot && other->partition == lane->partition;
    } while (taken);
}

struct sim_client *sim_producer_create(struct sim_cluster *cluster, int index)
{
    struct sim_producer *producer = mem_zalloc(1, sizeof(*producer));
    client_init(&producer->client, cluster, "producer", index);
    producer->idempotent = index % 2 == 0;
    producer->acks = -1;
    if (!producer->idempotent)
        producer->acks = (int16_t)cluster_pick(cluster, -1, 1);
    producer->id = -1;
    producer->lane_count = (int)cluster_pick(cluster, 1, LANES_MAX);
    for (int i = 0; i < producer->lane_count; i++)
        lane_init(producer, &producer->lanes[i]);
    producer->client.step = step;
    producer->client.lost = lost;
    producer->client.destroy = destroy;
    return &producer->client;
}
