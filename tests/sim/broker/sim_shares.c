/*
 * sim_shares - simulates a broker with a share group (KIP-932).
 *
 *     sim_shares [FIRST-SEED [COUNT [STEPS]]] and the options of seeds.h
 *
 * Members accept, reject, release, renew and keep records, send late requests, and disappear.
 * Meanwhile a producer adds records, and requests the offsets of the group. Connections stall and
 * break, the disk fails, and the broker is killed, loses power, stops and starts. share_model.h
 * checks the responses. Then the faults end. Within SETTLE_MS every record must be accepted or
 * rejected, or reach the delivery limit. A clean stop and a power cut must not change this.
 *
 * If a run fails, the program prints its seed and the end of its trace, and exits with 1. With
 * FOR_COUNTS seeds or more, a count of zero is also an error.
 */
#include "broker/config/resource_config.h"
#include "broker/groups/group_coordinator.h"
#include "broker/shares/share_coordinator.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/record.h"
#include "tests/sim/broker/share_model.h"
#include "tests/sim/machine/seeds.h"

enum {
    SETTLE_MS = 120000,
    SETTLE_STEP_MS = 50,
    STAY_MS = 5000,
    FOR_COUNTS = 40,
    RECORDS_MAX = 12,
    PARTS_TOLD_VERSION = 1,
    NAMES_LAST_VERSION = 12, /* the last versions of Produce and Metadata with topic names */

};

struct stage {
    struct sim_cluster cluster; /* must be the first member */
    struct share_model model;
    struct sim_client *producer;
};

struct share_model *share_model_of(struct sim_cluster *cluster)
{
    return &container_of(cluster, struct stage, cluster)->model;
}

/* ---- the producer ---- */

struct share_producer {
    struct sim_client client; /* must be the first member */
    bool busy, producing;
    struct out batch;
};

struct stock_call {
    struct sim_call call; /* must be the first member */
    int part;
    uint32_t number;
    int32_t count;
};

static struct share_producer *share_producer_of(struct sim_client *client)
{
    return container_of(client, struct share_producer, client);
}

static struct stock_call *ask(struct share_producer *producer,
    void (*answered)(struct sim_client *client, struct sim_call *call, void *response))
{
    struct stock_call *call = mem_zalloc(1, sizeof(*call));
    call->call.answered = answered;
    producer->busy = true;
    return call;
}

static struct stock_call *finish_call(struct sim_client *client, struct sim_call *call)
{
    share_producer_of(client)->busy = false;
    return container_of(call, struct stock_call, call);
}

static void topics_told(struct sim_client *client, struct sim_call *call, void *body)
{
    const struct metadata_response *response = body;
    struct share_model *model = share_model_of(client->cluster);
    for (int32_t i = 0; response && i < response->topics_count; i++)
        for (int t = 0; t < SHARE_MODEL_TOPICS; t++)
            if (!response->topics[i].error_code &&
                bytes_equal_text(response->topics[i].name, share_model_topics[t]))
                model->ids[t] = response->topics[i].topic_id;
    mem_free(finish_call(client, call));
}

static void make_topics(struct share_producer *producer)
{
    struct sim_cluster *cluster = producer->client.cluster;
    struct metadata_request request;
    codec_defaults(&metadata_request_message, &request);
    request.topics = scratch_array(cluster, &metadata_request_topic_table, SHARE_MODEL_TOPICS);
    request.topics_count = SHARE_MODEL_TOPICS;
    for (int t = 0; t < SHARE_MODEL_TOPICS; t++)
        request.topics[t].name = bytes_text(share_model_topics[t]);
    request.allow_auto_topic_creation = true;
    client_send(&producer->client, &ask(producer, topics_told)->call, API_METADATA,
        NAMES_LAST_VERSION, &request, false);
}

static void group_set(struct sim_client *client, struct sim_call *call, void *body)
{
    const struct incremental_alter_configs_response *response = body;
    int16_t error = response ? response->responses[0].error_code : KAFKA_ERROR_NONE;
    if (error && error != KAFKA_ERROR_KAFKA_STORAGE_ERROR)
        cluster_fail(client->cluster, "the group's configuration: %s: %.*s", error_name(error),
            (int)response->responses[0].error_message.len,
            (const char *)response->responses[0].error_message.data);
    share_model_of(client->cluster)->ready = response && !error;
    mem_free(finish_call(client, call));
}

/* Configure the group so that it starts with the first record. */
static void set_group(struct share_producer *producer)
{
    struct sim_cluster *cluster = producer->client.cluster;
    struct incremental_alter_configs_request request;
    codec_defaults(&incremental_alter_configs_request_message, &request);
    request.resources_count = 1;
    request.resources =
        scratch_array(cluster, &incremental_alter_configs_request_alter_configs_resource_table, 1);
    request.resources->resource_type = RESOURCE_GROUP;
    request.resources->resource_name = bytes_text(share_model_group);
    request.resources->configs_count = 1;
    request.resources->configs =
        scratch_array(cluster, &incremental_alter_configs_request_alterable_config_table, 1);
    request.resources->configs->name = bytes_text("share.auto.offset.reset");
    request.resources->configs->value = bytes_text("earliest");
    client_send(&producer->client, &ask(producer, group_set)->call, API_INCREMENTAL_ALTER_CONFIGS,
        client_version(&producer->client, API_INCREMENTAL_ALTER_CONFIGS, 0), &request, false);
}

static void produced(struct sim_client *client, struct sim_call *base, void *body)
{
    struct stock_call *call = finish_call(client, base);
    share_producer_of(client)->producing = false;
    const struct produce_response *response = body;
    if (response) {
        const struct produce_response_partition_produce_response *row =
            response->responses->partition_responses;
        if (!row->error_code)
            share_model_stocked(
                client->cluster, call->part, row->base_offset, call->number, call->count);
        else if (row->error_code != KAFKA_ERROR_KAFKA_STORAGE_ERROR &&
                 row->error_code != KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER)
            cluster_fail(
                client->cluster, "part %d: Produce: %s", call->part, error_name(row->error_code));
    }
    mem_free(call);
}

static void build(struct share_producer *producer, const struct stock_call *call)
{
    struct sim_cluster *cluster = producer->client.cluster;
    struct batch_builder builder = { 0 };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    batch_builder_begin(&builder, &options);
    for (int32_t i = 0; i < call->count; i++) {
        uint8_t value[64] = { 0 };
        le_put32(value, call->number + (uint32_t)i);
        struct record_view record = { .timestamp =
                                          clock_wall_ms(cluster->server.sim.platform.clock),
            .value = bytes_of(value, (size_t)cluster_pick(cluster, 4, sizeof(value))) };
        CHECK(batch_builder_append(&builder, &record) == 0);
    }
    producer->batch.len = 0;
    CHECK(batch_builder_finish(&builder, NULL, &producer->batch) == 0);
    batch_builder_done(&builder);
}

static void produce(struct share_producer *producer)
{
    struct sim_cluster *cluster = producer->client.cluster;
    struct produce_request request;
    struct stock_call *call = ask(producer, produced);
    producer->producing = true;
    call->part = (int)random_below(&cluster->random, SHARE_MODEL_PARTS);
    call->count = (int32_t)cluster_pick(cluster, 1, RECORDS_MAX);
    call->number = share_model_of(cluster)->produced + 1;
    share_model_of(cluster)->produced += (uint32_t)call->count;
    build(producer, call);
    codec_defaults(&produce_request_message, &request);
    request.acks = -1;
    request.timeout_ms = 1000;
    request.topic_data_count = 1;
    request.topic_data = scratch_array(cluster, &produce_request_topic_produce_data_table, 1);
    request.topic_data->name = bytes_text(share_model_topics[call->part / SHARE_MODEL_PARTITIONS]);
    request.topic_data->partition_data_count = 1;
    request.topic_data->partition_data =
        scratch_array(cluster, &produce_request_partition_produce_data_table, 1);
    *request.topic_data->partition_data =
        (struct produce_request_partition_produce_data){ .index =
                                                             call->part % SHARE_MODEL_PARTITIONS,
            .records = { .data = producer->batch.data, .len = producer->batch.len } };
    client_send(&producer->client, &call->call, API_PRODUCE,
        (int16_t)cluster_pick(cluster, 3, NAMES_LAST_VERSION), &request, false);
}

static void described(struct sim_client *client, struct sim_call *base, void *body)
{
    const struct describe_share_group_offsets_response *response = body;
    struct sim_cluster *cluster = client->cluster;
    const struct describe_share_group_offsets_response_group *group =
        response ? response->groups : NULL;
    int32_t topics = group && !group->error_code ? group->topics_count : 0;
    for (int32_t t = 0; t < topics; t++)
        for (int32_t p = 0; p < group->topics[t].partitions_count; p++) {
            const struct describe_share_group_offsets_response_partition *row =
                &group->topics[t].partitions[p];
            int part = share_model_part_of(
                share_model_of(cluster), &group->topics[t].topic_id, row->partition_index);
            if (part >= 0 && !row->error_code && row->start_offset >= 0)
                share_model_started(cluster, part, row->start_offset, row->lag, base->sent);
        }
    mem_free(finish_call(client, base));
}

static void describe(struct share_producer *producer)
{
    struct sim_cluster *cluster = producer->client.cluster;
    struct describe_share_group_offsets_request request;
    codec_defaults(&describe_share_group_offsets_request_message, &request);
    request.groups_count = 1;
    request.groups = scratch_array(cluster, &describe_share_group_offsets_request_group_table, 1);
    request.groups->group_id = bytes_text(share_model_group);
    request.groups->topics_count = -1;
    client_send(&producer->client, &ask(producer, described)->call,
        API_DESCRIBE_SHARE_GROUP_OFFSETS, PARTS_TOLD_VERSION, &request, false);
}

static void share_producer_step(struct sim_client *client)
{
    struct share_producer *producer = share_producer_of(client);
    struct sim_cluster *cluster = client->cluster;
    const struct share_model *model = share_model_of(cluster);
    client_again(client, 50);
    if (producer->busy || cluster->quiet || !client_connect(client))
        return;
    if (uuid_zero(model->ids[0]) || uuid_zero(model->ids[1]))
        make_topics(producer);
    else if (!model->ready)
        set_group(producer);
    else if (!cluster->calm && cluster_chance(cluster, 1, 2))
        produce(producer);
    else
        describe(producer);
}

static void share_producer_lost(struct sim_client *client)
{
    share_producer_of(client)->busy = false;
}

static void share_producer_destroy(struct sim_client *client)
{
    out_done(&share_producer_of(client)->batch);
    client_done(client);
    mem_free(share_producer_of(client));
}

static struct sim_client *share_producer_create(struct sim_cluster *cluster)
{
    struct share_producer *producer = mem_zalloc(1, sizeof(*producer));
    client_init(&producer->client, cluster, "creator", 0);
    producer->client.step = share_producer_step;
    producer->client.lost = share_producer_lost;
    producer->client.destroy = share_producer_destroy;
    return &producer->client;
}

/* ---- the run ---- */

struct simulation {
    struct totals totals;
    struct share_model_counts counts;
};

static void trouble(struct sim_cluster *cluster)
{
    switch (random_below(&cluster->random, 12000)) {
    case 0:
    case 1: cluster->server.sim.crash_after = (int64_t)random_below(&cluster->random, 40); break;
    case 2:
    case 3: cluster_crash(cluster, false); break;
    case 4:
    case 5: cluster_crash(cluster, true); break;
    case 6: cluster_restart(cluster, cluster_chance(cluster, 1, 2)); break;
    case 7:
    case 8: cluster_draw_faults(cluster); break;
    default: break;
    }
}

static void settle(struct sim_cluster *cluster)
{
    const struct stage *stage = container_of(cluster, struct stage, cluster);
    for (int64_t ms = 0; ms < SETTLE_MS; ms += SETTLE_STEP_MS) {
        /* Some responses may not have arrived yet, so check several times. */
        if (stage->model.ready && !share_producer_of(stage->producer)->producing &&
            share_model_is_empty(cluster))
            return;
        cluster_run(cluster, SETTLE_STEP_MS);
    }
    cluster_fail(cluster, "faults have ended %d ms ago, and yet records are left", SETTLE_MS);
}

/* Check that no record is delivered again or lost. */
static void stay(struct sim_cluster *cluster)
{
    uint64_t given = share_model_of(cluster)->counts->given;
    cluster_run(cluster, STAY_MS);
    settle(cluster);
    if (share_model_of(cluster)->counts->given != given)
        cluster_fail(cluster, "all records were dealt with, and some are given again");
}

static void finish(struct sim_cluster *cluster)
{
    cluster_log(cluster, "cluster: faults have ended");
    cluster_end_faults(cluster);
    settle(cluster);
    cluster_restart(cluster, cluster_chance(cluster, 1, 2));
    stay(cluster);
    cluster_crash(cluster, true);
    stay(cluster);
    cluster_end(cluster, cluster_chance(cluster, 1, 2));
}

/* Checks the invariants of the share group and of its partitions and sessions. */
static void check_invariants(const struct sim_cluster *cluster)
{
    const struct broker *broker = cluster->server.broker;
    if (!broker)
        return;
    const struct share_group *group = share_group_of(
        group_coordinator_find_loaded(broker->groups, bytes_text(share_model_group)));
    if (group)
        share_group_check(group);
    share_coordinator_check(broker->shares);
}

static uint64_t run(void *context, uint64_t seed, uint64_t steps, bool verbose)
{
    struct simulation *simulation = context;
    struct stage *stage = mem_zalloc(1, sizeof(*stage));
    struct sim_cluster *cluster = &stage->cluster;
    stage->model.counts = &simulation->counts;
    cluster_init(cluster, seed, verbose, &simulation->totals, (const char *[]){ NULL });
    stage->producer = share_producer_create(cluster);
    for (int seat = 0; seat < SHARE_MODEL_SEATS; seat++)
        (void)sim_share_member_create(cluster, seat);
    for (uint64_t i = 0; i < steps; i++) {
        cluster_step(cluster);
        check_invariants(cluster);
        trouble(cluster);
    }
    finish(cluster);
    uint64_t trace = sim_trace_hash(&cluster->server.sim);
    cluster_done(cluster);
    share_model_done(&stage->model);
    mem_free(stage);
    return trace;
}

static int tables(const void *context, bool must)
{
    const struct simulation *simulation = context;
    const struct totals *t = &simulation->totals;
    const struct share_model_counts *c = &simulation->counts;
    const struct seeds_row rows[] = {
        { "joins", c->joins },
        { "members unknown by now", c->expired },
        { "sessions", c->sessions },
        { "sessions lost", c->sessions_lost },
        { "records produced", c->produced },
        { "records given", c->given },
        { "... once more", c->again },
        { "... after the broker died", c->redelivered_after_crash },
        { "... as often as may be", c->at_limit },
        { "locks that timed out", c->timed_out },
        { "accepted", c->accepted },
        { "rejected", c->rejected },
        { "released", c->released },
        { "renewed", c->renewed },
        { "acknowledged too late", c->refused_late },
        { "acknowledged, response lost", c->unsure },
        { "fetches, response lost", c->lost_fetches },
        { "starts described", c->starts },
        { "connections cut", t->resets },
        { "kills", t->kills },
        { "power cuts", t->powers },
        { "clean stops", t->stops },
        { "crashes in recovery", t->recovery_crashes },
        { "checkpoints", t->storage.checkpoints },
        { "records replayed", t->storage.replayed_records },
    };
    return seeds_rows(rows, ARRAY_COUNT(rows), must);
}

static uint64_t happened(const void *context)
{
    const struct simulation *simulation = context;
    return simulation->totals.steps;
}

int main(int argc, char **argv)
{
    struct simulation simulation = { 0 };
    struct seeds seeds = { 1, 40, 12000, "steps", FOR_COUNTS, run, happened, tables, NULL,
        &simulation };
    return seeds_run(&seeds, argc, argv);
}
