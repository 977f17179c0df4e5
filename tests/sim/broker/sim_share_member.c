/*
 * A member of a share group (KIP-932). It sends heartbeats, and uses a share session, in which it
 * sends one ShareFetch or ShareAcknowledge request at a time.
 *
 * It accepts most records, with its next fetch or in a separate request. It rejects or releases
 * others, or renews their locks. Some records it keeps until their lock has expired, and perhaps
 * acknowledges them after that. Sometimes it disappears, and returns as the same or as a new
 * member.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/shares/share_partition.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/record.h"
#include "tests/sim/broker/share_model.h"

enum { PACE_MS = 60, HEARTBEAT_MS = 700, HELD_MAX = 128, NEWEST = 2, LATE_MS = 6000 };

struct held {
    int part;
    int64_t offset;
    int64_t since_ns;
};

struct sim_share_member {
    struct sim_client client; /* must be the first member */
    int seat;
    char id[64];
    int32_t epoch; /* the member epoch; 0: the member must join the group */
    bool beating, busy;
    int64_t heartbeat_ns;
    int32_t session; /* session epoch of the next request */
    uint32_t parts;  /* bits of the assigned partitions */
    uint32_t named;  /* bits of the partitions in the session */
    /* the records that the member holds, ordered by partition and offset */
    struct held held[HELD_MAX];
    int held_count;
};

/* An acknowledgement in a request. */
struct said {
    int part;
    int64_t offset;
    int8_t response;
    /* the member certainly holds the lock until this time; 0: it may not have held the lock when
     * the request was sent */
    int64_t sure_ns;
};

struct share_call {
    struct sim_call call; /* must be the first member */
    uint64_t life;
    /* bits of the partitions whose records the response may contain; 0: the request is no fetch */
    uint32_t parts;
    int32_t session;
    int said_count;
    struct said said[HELD_MAX];
};

static struct sim_share_member *share_member_of(struct sim_client *client)
{
    return container_of(client, struct sim_share_member, client);
}

static struct share_model_counts *counts_of(const struct sim_share_member *member)
{
    return share_model_of(member->client.cluster)->counts;
}

static struct share_call *call_make(
    void (*answered)(struct sim_client *client, struct sim_call *call, void *response))
{
    struct share_call *call = mem_zalloc(1, sizeof(*call));
    call->call.answered = answered;
    return call;
}

/* ---- held records ---- */

static int compare(const struct held *held, int part, int64_t offset)
{
    if (held->part != part)
        return held->part < part ? -1 : 1;
    return held->offset < offset ? -1 : held->offset > offset;
}

static void hold(struct sim_share_member *member, int part, int64_t offset)
{
    int at = 0;
    while (at < member->held_count && compare(&member->held[at], part, offset) < 0)
        at++;
    bool there = at < member->held_count && compare(&member->held[at], part, offset) == 0;
    /* there is no space for the record: it is never acknowledged, and its lock expires */
    if (!there && member->held_count == HELD_MAX)
        return;
    if (!there) {
        memmove(&member->held[at + 1], &member->held[at],
            (size_t)(member->held_count - at) * sizeof(*member->held));
        member->held_count++;
    }
    member->held[at] = (struct held){ part, offset, member->client.cluster->server.sim.now_ns };
}

static void drop(struct sim_share_member *member, int part, int64_t offset)
{
    int kept = 0;
    for (int i = 0; i < member->held_count; i++)
        if (compare(&member->held[i], part, offset) != 0)
            member->held[kept++] = member->held[i];
    member->held_count = kept;
}

/* End the session: its records may go to other members. */
static void session_over(struct sim_share_member *member)
{
    share_model_of(member->client.cluster)->sessions[member->seat]++;
    counts_of(member)->sessions_lost += member->session > 0;
    member->held_count = 0;
    member->session = 0;
    member->named = 0;
}

/* ---- heartbeats ---- */

static void beaten(struct sim_client *client, struct sim_call *call, void *body)
{
    struct sim_share_member *member = share_member_of(client);
    const struct share_group_heartbeat_response *response = body;
    struct sim_cluster *cluster = client->cluster;
    int16_t error = response ? response->error_code : KAFKA_ERROR_NONE;
    member->beating = false;
    switch (error) {
    case KAFKA_ERROR_NONE: break;
    case KAFKA_ERROR_UNKNOWN_MEMBER_ID:
    case KAFKA_ERROR_FENCED_MEMBER_EPOCH:
        counts_of(member)->expired++;
        member->epoch = 0;
        break;
    case KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE: break;
    default: cluster_fail(cluster, "%s: ShareGroupHeartbeat: %s", client->name, error_name(error));
    }
    if (response && !error) {
        counts_of(member)->joins += member->epoch == 0;
        member->epoch = response->member_epoch;
    }
    if (response && !error && response->assignment) {
        member->parts = 0;
        for (int32_t i = 0; i < response->assignment->topic_partitions_count; i++) {
            const struct share_group_heartbeat_response_topic_partitions *row =
                &response->assignment->topic_partitions[i];
            for (int32_t p = 0; p < row->partitions_count; p++) {
                int part = share_model_part_of(
                    share_model_of(cluster), &row->topic_id, row->partitions[p]);
                if (part < 0)
                    cluster_fail(cluster, "%s: was assigned an unknown partition", client->name);
                member->parts |= 1u << part;
            }
        }
    }
    mem_free(container_of(call, struct share_call, call));
}

static void beat(struct sim_share_member *member)
{
    struct sim_cluster *cluster = member->client.cluster;
    struct share_group_heartbeat_request request;
    codec_defaults(&share_group_heartbeat_request_message, &request);
    if (!member->id[0])
        (void)snprintf(member->id, sizeof(member->id), "%s-%016" PRIx64, member->client.name,
            random_below(&cluster->random, UINT64_MAX));
    request.group_id = bytes_text(share_model_group);
    request.member_id = bytes_text(member->id);
    request.member_epoch = member->epoch;
    if (member->epoch == 0) {
        request.subscribed_topic_names =
            scratch_alloc(cluster, SHARE_MODEL_TOPICS * sizeof(*request.subscribed_topic_names));
        request.subscribed_topic_names_count = SHARE_MODEL_TOPICS;
        for (int t = 0; t < SHARE_MODEL_TOPICS; t++)
            request.subscribed_topic_names[t] = bytes_text(share_model_topics[t]);
    }
    member->beating = true;
    member->heartbeat_ns = cluster->server.sim.now_ns + HEARTBEAT_MS * CLOCK_NS_PER_MS;
    client_send(
        &member->client, &call_make(beaten)->call, API_SHARE_GROUP_HEARTBEAT, 1, &request, false);
}

/* ---- acknowledgements ---- */

static bool is_final(int8_t response)
{
    return response == SHARE_ACK_ACCEPT || response == SHARE_ACK_REJECT;
}

/* Choose how to acknowledge the next record. renews: the request only renews locks. */
static int8_t choose(struct sim_cluster *cluster, bool renews)
{
    if (renews)
        return SHARE_ACK_RENEW;
    uint64_t chance = cluster->calm ? 0 : random_below(&cluster->random, 100);
    return chance < 75 ? SHARE_ACK_ACCEPT : chance < 90 ? SHARE_ACK_RELEASE : SHARE_ACK_REJECT;
}

static void say_some(struct sim_share_member *member, struct share_call *call, bool renews)
{
    struct sim_cluster *cluster = member->client.cluster;
    for (int i = 0; i < member->held_count; i++) {
        const struct held *held = &member->held[i];
        bool late =
            cluster->server.sim.now_ns - held->since_ns > SHARE_MODEL_LOCK_MS * CLOCK_NS_PER_MS;
        if (!cluster->calm && cluster_chance(cluster, late ? 5 : 1, late ? 6 : 3))
            continue;
        const struct shared_record *item =
            share_model_item(share_model_of(cluster), held->part, held->offset);
        bool sure = share_model_holds(cluster, held->part, held->offset, member->seat);
        call->said[call->said_count++] = (struct said){ held->part, held->offset,
            choose(cluster, renews), sure ? item->sure_ns : 0 };
    }
    for (int i = 0; i < call->said_count; i++) {
        struct shared_record *item =
            share_model_item(share_model_of(cluster), call->said[i].part, call->said[i].offset);
        item->saying += is_final(call->said[i].response);
        if (call->said[i].response == SHARE_ACK_RELEASE && item->seat == member->seat)
            item->seat = -1; /* from now on any member may get the record */
    }
}

/* Forget records whose lock has expired long ago. */
static void forget_old(struct sim_share_member *member)
{
    int kept = 0;
    int64_t now = member->client.cluster->server.sim.now_ns;
    for (int i = 0; i < member->held_count; i++)
        if (now - member->held[i].since_ns < LATE_MS * CLOCK_NS_PER_MS)
            member->held[kept++] = member->held[i];
    member->held_count = kept;
}

/* Handle the result of one acknowledgement; error 0: accepted. */
static void said_told(struct sim_share_member *member, const struct share_call *call,
    const struct said *said, int16_t error)
{
    struct sim_cluster *cluster = member->client.cluster;
    struct share_model_counts *counts = counts_of(member);
    struct shared_record *item =
        share_model_item(share_model_of(cluster), said->part, said->offset);
    item->saying -= is_final(said->response);
    if (error == KAFKA_ERROR_NONE) {
        counts->accepted += said->response == SHARE_ACK_ACCEPT;
        counts->rejected += said->response == SHARE_ACK_REJECT;
        counts->released += said->response == SHARE_ACK_RELEASE;
        counts->renewed += said->response == SHARE_ACK_RENEW;
        if (said->response == SHARE_ACK_RENEW) {
            /* Renewing a record that is already acknowledged has no effect. So the lock is only
             * extended for certain if the member has held the record all the time. */
            int64_t until = call->call.sent_ns + SHARE_MODEL_LOCK_MS * CLOCK_NS_PER_MS;
            if (said->sure_ns > cluster->server.sim.now_ns && item->seat == member->seat &&
                until > item->sure_ns)
                item->sure_ns = until;
            return;
        }
        if (is_final(said->response)) {
            item->outcome = SHARED_RECORD_DONE;
            item->done = item->done ? item->done : cluster->moment;
            item->seat = -1;
        }
        drop(member, said->part, said->offset);
    } else if (error == KAFKA_ERROR_INVALID_RECORD_STATE) {
        counts->refused_late++;
        drop(member, said->part, said->offset);
    } else if (error == KAFKA_ERROR_KAFKA_STORAGE_ERROR) {
        item->outcome =
            is_final(said->response) && !item->done ? SHARED_RECORD_UNSURE : item->outcome;
        item->seat = -1;
        drop(member, said->part, said->offset);
    } else {
        cluster_fail(cluster, "%s: an acknowledgement: %s", member->client.name, error_name(error));
    }
}

/* Check the result of a partition: the broker accepts or refuses all acknowledgements for it
 * together. It must accept them if the member has held all these records until now. */
static void part_said(
    struct sim_share_member *member, struct share_call *call, int part, int16_t error)
{
    struct sim_cluster *cluster = member->client.cluster;
    bool sure = call->life == cluster->life, any = false;
    for (int i = 0; i < call->said_count; i++) {
        any |= call->said[i].part == part;
        sure &= call->said[i].part != part || call->said[i].sure_ns > cluster->server.sim.now_ns;
    }
    if (any && sure && error == KAFKA_ERROR_INVALID_RECORD_STATE)
        cluster_fail(cluster, "%s: acknowledgements of held records of part %d were refused",
            member->client.name, part);
    for (int i = 0; i < call->said_count; i++)
        if (call->said[i].part == part)
            said_told(member, call, &call->said[i], error);
    for (int i = 0; i < call->said_count; i++)
        if (call->said[i].part == part)
            call->said[i].part = -1; /* -1: this acknowledgement has a result */
}

/* Mark the acknowledgements without a result as unsure. */
static void rest_unsure(struct sim_share_member *member, struct share_call *call)
{
    struct sim_cluster *cluster = member->client.cluster;
    for (int i = 0; i < call->said_count; i++) {
        if (call->said[i].part < 0)
            continue;
        struct shared_record *item =
            share_model_item(share_model_of(cluster), call->said[i].part, call->said[i].offset);
        item->saying -= is_final(call->said[i].response);
        if (is_final(call->said[i].response) && item->outcome == SHARED_RECORD_OPEN) {
            counts_of(member)->unsure++;
            item->outcome = SHARED_RECORD_UNSURE;
        }
    }
}

/* Handle the error code of a response. Returns whether the rest of the response is valid. */
static bool check_error_code(
    struct sim_share_member *member, struct share_call *call, const void *response, int16_t error)
{
    struct sim_cluster *cluster = member->client.cluster;
    member->busy = false;
    if (!response) {
        rest_unsure(member, call);
        return false;
    }
    if (error == KAFKA_ERROR_NONE) {
        counts_of(member)->sessions += call->session == 0;
        member->session = call->session + 1;
        return true;
    }
    if (error != KAFKA_ERROR_SHARE_SESSION_NOT_FOUND &&
        error != KAFKA_ERROR_INVALID_SHARE_SESSION_EPOCH &&
        error != KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE)
        cluster_fail(
            cluster, "%s: %s: %s", member->client.name, call->call.schema->name, error_name(error));
    rest_unsure(member, call);
    session_over(member);
    return false;
}

/* ---- ShareAcknowledge ---- */

static void acknowledged(struct sim_client *client, struct sim_call *base, void *body)
{
    struct sim_share_member *member = share_member_of(client);
    struct share_call *call = container_of(base, struct share_call, call);
    const struct share_acknowledge_response *response = body;
    bool fine = check_error_code(member, call, response, response ? response->error_code : 0);
    for (int32_t t = 0; fine && t < response->responses_count; t++)
        for (int32_t p = 0; p < response->responses[t].partitions_count; p++) {
            const struct share_acknowledge_response_partition_data *row =
                &response->responses[t].partitions[p];
            part_said(member, call,
                share_model_part_of(share_model_of(client->cluster),
                    &response->responses[t].topic_id, row->partition_index),
                row->error_code);
        }
    for (int i = 0; fine && i < call->said_count; i++)
        if (call->said[i].part >= 0)
            cluster_fail(client->cluster, "%s: ShareAcknowledge leaves out part %d", client->name,
                call->said[i].part);
    mem_free(call);
}

/* Consecutive offsets of a partition, with an acknowledgement type for each. */
struct run {
    int64_t first, last;
    int8_t *responses;
    int32_t count;
};

/* Divide the acknowledgements for a partition into runs, in cluster->scratch. Returns the number of
 * runs. */
static int32_t runs_of(
    struct sim_cluster *cluster, const struct share_call *call, int part, struct run **ret_runs)
{
    struct run *runs = scratch_alloc(cluster, (size_t)call->said_count * sizeof(*runs));
    int32_t count = 0;
    for (int i = 0; i < call->said_count; i++) {
        const struct said *said = &call->said[i];
        if (said->part != part)
            continue;
        if (count == 0 || runs[count - 1].last + 1 != said->offset) {
            runs[count].first = said->offset;
            runs[count++].responses = scratch_alloc(cluster, (size_t)call->said_count);
        }
        struct run *run = &runs[count - 1];
        run->last = said->offset;
        run->responses[run->count++] = said->response;
    }
    *ret_runs = runs;
    return count;
}

static void acknowledge_row(struct sim_cluster *cluster, const struct share_call *call, int part,
    struct share_acknowledge_request_acknowledge_partition *row)
{
    struct run *runs;
    int32_t count = runs_of(cluster, call, part, &runs);
    row->partition_index = part % SHARE_MODEL_PARTITIONS;
    row->acknowledgement_batches =
        scratch_array(cluster, &share_acknowledge_request_acknowledgement_batch_table, count);
    row->acknowledgement_batches_count = count;
    for (int32_t i = 0; i < count; i++)
        row->acknowledgement_batches[i] =
            (struct share_acknowledge_request_acknowledgement_batch){ runs[i].first, runs[i].last,
                runs[i].responses, runs[i].count };
}

static void fetch_row(struct sim_cluster *cluster, const struct share_call *call, int part,
    struct share_fetch_request_fetch_partition *row)
{
    struct run *runs;
    int32_t count = runs_of(cluster, call, part, &runs);
    row->partition_index = part % SHARE_MODEL_PARTITIONS;
    row->acknowledgement_batches =
        scratch_array(cluster, &share_fetch_request_acknowledgement_batch_table, count);
    row->acknowledgement_batches_count = count;
    for (int32_t i = 0; i < count; i++)
        row->acknowledgement_batches[i] =
            (struct share_fetch_request_acknowledgement_batch){ runs[i].first, runs[i].last,
                runs[i].responses, runs[i].count };
}

static void acknowledge(struct sim_share_member *member)
{
    struct sim_cluster *cluster = member->client.cluster;
    struct share_acknowledge_request request;
    struct share_call *call = call_make(acknowledged);
    codec_defaults(&share_acknowledge_request_message, &request);
    request.is_renew_ack = !cluster->calm && cluster_chance(cluster, 1, 8);
    say_some(member, call, request.is_renew_ack);
    if (call->said_count == 0) {
        mem_free(call);
        return;
    }
    request.group_id = bytes_text(share_model_group);
    request.member_id = bytes_text(member->id);
    request.share_session_epoch = call->session = member->session;
    request.topics = scratch_array(
        cluster, &share_acknowledge_request_acknowledge_topic_table, SHARE_MODEL_PARTS);
    for (int t = 0; t < SHARE_MODEL_TOPICS; t++) {
        struct share_acknowledge_request_acknowledge_topic *topic =
            &request.topics[request.topics_count];
        topic->topic_id = share_model_of(cluster)->ids[t];
        topic->partitions = scratch_array(cluster,
            &share_acknowledge_request_acknowledge_partition_table, SHARE_MODEL_PARTITIONS);
        for (int32_t p = 0; p < SHARE_MODEL_PARTITIONS; p++) {
            struct share_acknowledge_request_acknowledge_partition *row =
                &topic->partitions[topic->partitions_count];
            acknowledge_row(cluster, call, t * SHARE_MODEL_PARTITIONS + p, row);
            topic->partitions_count += row->acknowledgement_batches_count > 0;
        }
        request.topics_count += topic->partitions_count > 0;
    }
    call->life = cluster->life;
    member->busy = true;
    client_send(&member->client, &call->call, API_SHARE_ACKNOWLEDGE,
        request.is_renew_ack ? NEWEST : client_version(&member->client, API_SHARE_ACKNOWLEDGE, 1),
        &request, false);
}

/* ---- ShareFetch ---- */

static int delivery_of(const struct share_fetch_response_partition_data *row, int64_t offset)
{
    for (int32_t i = 0; i < row->acquired_records_count; i++)
        if (row->acquired_records[i].first_offset <= offset &&
            offset <= row->acquired_records[i].last_offset)
            return row->acquired_records[i].delivery_count;
    return 0;
}

static int64_t acquired_count(const struct share_fetch_response_partition_data *row)
{
    int64_t count = 0;
    for (int32_t i = 0; i < row->acquired_records_count; i++)
        count += row->acquired_records[i].last_offset - row->acquired_records[i].first_offset + 1;
    return count;
}

static void take_row(struct sim_share_member *member, const struct share_call *call, int part,
    const struct share_fetch_response_partition_data *row)
{
    struct sim_cluster *cluster = member->client.cluster;
    struct bytes run = records_bytes(row->records);
    struct batch_view batch;
    int64_t left = acquired_count(row);
    while (run.len) {
        struct record_reader records;
        struct record_view record;
        if (batch_next(&run, &batch) != BATCH_OK)
            cluster_fail(cluster, "%s: part %d: %zu bytes that are no batch", member->client.name,
                part, run.len);
        record_reader_init(&records, &batch, batch.records);
        while (record_next(&records, &record)) {
            int count = delivery_of(row, record.offset);
            if (count == 0)
                continue;
            struct delivery delivery = { part, member->seat, count, record.offset,
                record.value.len >= 4 ? le_get32(record.value.data) : 0, call->call.sent,
                call->call.sent_ns };
            share_model_given(cluster, &delivery);
            hold(member, part, record.offset);
            left--;
        }
    }
    if (left)
        cluster_fail(cluster, "%s: part %d: %" PRId64 " records were given and are not there",
            member->client.name, part, left);
}

static void row_told(struct sim_share_member *member, struct share_call *call,
    const struct uuid *topic, const struct share_fetch_response_partition_data *row)
{
    struct sim_cluster *cluster = member->client.cluster;
    int part = share_model_part_of(share_model_of(cluster), topic, row->partition_index);
    int16_t error = row->error_code;
    if (part < 0)
        cluster_fail(cluster, "%s: ShareFetch returned an unknown partition", member->client.name);
    if (error && error != KAFKA_ERROR_KAFKA_STORAGE_ERROR &&
        error != KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE &&
        error != KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER)
        cluster_fail(cluster, "%s: part %d: %s", member->client.name, part, error_name(error));
    part_said(member, call, part, row->acknowledge_error_code);
    take_row(member, call, part, row);
}

static void fetched(struct sim_client *client, struct sim_call *base, void *body)
{
    struct sim_share_member *member = share_member_of(client);
    struct share_call *call = container_of(base, struct share_call, call);
    struct share_model *model = share_model_of(client->cluster);
    const struct share_fetch_response *response = body;
    bool fine = check_error_code(member, call, response, response ? response->error_code : 0);
    for (int part = 0; part < SHARE_MODEL_PARTS; part++) {
        model->parts[part].flying -= call->parts >> part & 1;
        model->parts[part].lost += !response && call->parts >> part & 1;
    }
    model->counts->lost_fetches += response == NULL;
    for (int32_t t = 0; fine && t < response->responses_count; t++)
        for (int32_t p = 0; p < response->responses[t].partitions_count; p++)
            row_told(member, call, &response->responses[t].topic_id,
                &response->responses[t].partitions[p]);
    for (int i = 0; fine && i < call->said_count; i++)
        if (call->said[i].part >= 0)
            cluster_fail(client->cluster,
                "%s: ShareFetch has no result for the acknowledgements of part %d", client->name,
                call->said[i].part);
    mem_free(call);
}

static void name_parts(
    struct sim_share_member *member, struct share_call *call, struct share_fetch_request *request)
{
    struct sim_cluster *cluster = member->client.cluster;
    request->topics =
        scratch_array(cluster, &share_fetch_request_fetch_topic_table, SHARE_MODEL_PARTS);
    request->forgotten_topics_data =
        scratch_array(cluster, &share_fetch_request_forgotten_topic_table, SHARE_MODEL_PARTS);
    for (int part = 0; part < SHARE_MODEL_PARTS; part++) {
        const struct uuid *id = &share_model_of(cluster)->ids[part / SHARE_MODEL_PARTITIONS];
        struct share_fetch_request_fetch_topic *topic = &request->topics[request->topics_count];
        bool said = false;
        for (int i = 0; i < call->said_count; i++)
            said |= call->said[i].part == part;
        if (said || (member->parts & ~member->named) >> part & 1) {
            topic->topic_id = *id;
            topic->partitions =
                scratch_array(cluster, &share_fetch_request_fetch_partition_table, 1);
            topic->partitions_count = 1;
            fetch_row(cluster, call, part, topic->partitions);
            request->topics_count++;
        } else if ((member->named & ~member->parts) >> part & 1) {
            struct share_fetch_request_forgotten_topic *gone =
                &request->forgotten_topics_data[request->forgotten_topics_data_count++];
            gone->topic_id = *id;
            gone->partitions = scratch_alloc(cluster, sizeof(*gone->partitions));
            *gone->partitions = part % SHARE_MODEL_PARTITIONS;
            gone->partitions_count = 1;
            member->named &= ~(1u << part);
        }
        /* a request that names the partition adds it to the session again */
        if (said)
            member->named |= 1u << part;
    }
    member->named |= member->parts;
    call->parts = member->named;
}

static void fetch(struct sim_share_member *member)
{
    struct sim_cluster *cluster = member->client.cluster;
    struct share_fetch_request request;
    struct share_call *call = call_make(fetched);
    codec_defaults(&share_fetch_request_message, &request);
    if (member->session > 0)
        say_some(member, call, false);
    request.group_id = bytes_text(share_model_group);
    request.member_id = bytes_text(member->id);
    request.share_session_epoch = call->session = member->session;
    request.max_wait_ms = (int32_t)cluster_pick(cluster, 0, 300);
    request.min_bytes = 1;
    request.max_bytes = (int32_t)cluster_pick(cluster, 1, 20000);
    request.max_records = (int32_t)cluster_pick(cluster, 1, 20);
    request.batch_size = (int32_t)cluster_pick(cluster, 1, 20);
    request.share_acquire_mode = (int8_t)random_below(&cluster->random, 2);
    name_parts(member, call, &request);
    for (int part = 0; part < SHARE_MODEL_PARTS; part++)
        share_model_of(cluster)->parts[part].flying += call->parts >> part & 1;
    call->life = cluster->life;
    member->busy = true;
    client_send(&member->client, &call->call, API_SHARE_FETCH,
        request.share_acquire_mode ? NEWEST : client_version(&member->client, API_SHARE_FETCH, 1),
        &request, false);
}

/* ---- steps ---- */

static void die(struct sim_share_member *member)
{
    struct sim_cluster *cluster = member->client.cluster;
    cluster_log(cluster, "%s: dies", member->client.name);
    client_reset(&member->client);
    if (cluster_chance(cluster, 1, 2)) {
        member->id[0] = '\0';
        member->epoch = 0;
        member->parts = 0;
    }
    event_set(cluster, &member->client.act, cluster_pick(cluster, 10, 5000) * CLOCK_NS_PER_MS);
}

static void step(struct sim_client *client)
{
    struct sim_share_member *member = share_member_of(client);
    struct sim_cluster *cluster = client->cluster;
    client_again(client, PACE_MS);
    if (cluster->quiet || !share_model_of(cluster)->ready || !client_connect(client))
        return;
    if (!cluster->calm && cluster_chance(cluster, 1, 300)) {
        die(member);
        return;
    }
    if (!member->beating &&
        (member->epoch == 0 || cluster->server.sim.now_ns >= member->heartbeat_ns))
        beat(member);
    if (member->busy || member->epoch == 0)
        return;
    /* simulate a member that processes its records for some time */
    if (!cluster->calm && cluster_chance(cluster, 1, 60)) {
        event_set(cluster, &client->act, cluster_pick(cluster, 100, 4000) * CLOCK_NS_PER_MS);
        return;
    }
    forget_old(member);
    if (member->session > 0 && member->held_count > 0 && cluster_chance(cluster, 1, 2))
        acknowledge(member);
    else if (member->parts | member->named)
        fetch(member);
}

static void lost(struct sim_client *client)
{
    struct sim_share_member *member = share_member_of(client);
    member->busy = member->beating = false;
    session_over(member);
}

static void destroy(struct sim_client *client)
{
    client_done(client);
    mem_free(share_member_of(client));
}

struct sim_client *sim_share_member_create(struct sim_cluster *cluster, int seat)
{
    struct sim_share_member *member = mem_zalloc(1, sizeof(*member));
    client_init(&member->client, cluster, "member", seat);
    member->seat = seat;
    share_model_of(cluster)->seats[seat] = &member->client;
    member->client.step = step;
    member->client.lost = lost;
    member->client.destroy = destroy;
    return &member->client;
}
