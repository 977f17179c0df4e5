/*
 * sim_groups - simulates a broker with consumer groups of all kinds.
 *
 *     sim_groups [FIRST-SEED [COUNT [STEPS]]] and the options of seeds.h
 *
 * There are classic groups with eager and cooperative, static and dynamic members; a group of the
 * consumer protocol (KIP-848); a group with members of both protocols; and a group whose clients
 * commit offsets without being members. While they run, groups and offsets are deleted, topics
 * grow, members change their subscriptions, send late and repeated requests, disappear and return,
 * and commit offsets with and without transactions. Connections stall and break, the disk fails,
 * and the broker is killed, loses power, stops and starts. group_model.h checks the responses. Then
 * the faults end, and the following must be true:
 *
 *   1. Within SETTLE_MS every group is stable: all members have joined, each partition has one
 *      owner, which is subscribed to its topic, and no transaction is open.
 *   2. A clean stop and a power cut change nothing: the generation is the same, no member must join
 *      again, and no offset is lost.
 *   3. When all members have left and the retention time is over, all offsets and groups are
 *      deleted.
 *
 * If a run fails, the program prints its seed and the end of its trace, and exits with 1. It is
 * also an error if a seed has less than EVENTS_MIN events (requests, responses, connections, ends
 * of the broker), or if a count is zero after FOR_COUNTS seeds or more.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "tests/sim/broker/sim_clients.h"
#include "tests/sim/machine/seeds.h"

enum {
    SETTLE_MS = 60000,
    SETTLE_STEP_MS = 50,
    SESSION_MS = 3000,
    /* longer than a rebalance, so that a member that misses one stays in the group */
    LONG_SESSION_MS = 7000,
    STAY_MS = 8000, /* longer than all sessions */
    EVENTS_MIN = 1000,
    FOR_COUNTS = 150,
    /* a session timeout and a rebalance: after this time every group without clients is empty */
    EMPTY_MS = 12000,
    RETENTION_MS = 60000,
    LOOK_MS = 1500, /* long enough for one search for expired offsets */
    TOPICS_ASKED_VERSION = 12,
};

struct simulation {
    struct totals totals;
    uint64_t events, events_least;
};

/* ---- the topics ---- */

struct topics {
    struct sim_client client; /* must be the first member */
    bool busy;
    int32_t asked[GROUP_MODEL_TOPICS]; /* the requested partition count */
};

static struct topics *topics_of(struct sim_client *client)
{
    return container_of(client, struct topics, client);
}

static void topics_told(struct sim_client *client, struct sim_call *call, void *body)
{
    struct sim_cluster *cluster = client->cluster;
    const struct metadata_response *response = body;
    topics_of(client)->busy = false;
    for (int32_t i = 0; response && i < response->topics_count; i++) {
        const struct metadata_response_topic *row = &response->topics[i];
        for (int t = 0; t < GROUP_MODEL_TOPICS; t++) {
            struct group_model_topic *topic = &cluster->group_model.topics[t];
            if (row->error_code || !bytes_equal_text(row->name, topic->name))
                continue;
            topic->id = row->topic_id;
            topic->partitions = row->partitions_count;
        }
    }
    mem_free(call);
}

static struct sim_call *ask(struct topics *topics,
    void (*answered)(struct sim_client *client, struct sim_call *call, void *response))
{
    struct sim_call *call = mem_zalloc(1, sizeof(*call));
    call->answered = answered;
    topics->busy = true;
    return call;
}

static void topics_make(struct topics *topics)
{
    struct sim_cluster *cluster = topics->client.cluster;
    struct metadata_request request;
    codec_defaults(&metadata_request_message, &request);
    request.topics = scratch_array(cluster, &metadata_request_topic_table, GROUP_MODEL_TOPICS);
    request.topics_count = GROUP_MODEL_TOPICS;
    for (int t = 0; t < GROUP_MODEL_TOPICS; t++)
        request.topics[t].name = bytes_text(cluster->group_model.topics[t].name);
    request.allow_auto_topic_creation = true;
    client_send(&topics->client, ask(topics, topics_told), API_METADATA, TOPICS_ASKED_VERSION,
        &request, false);
}

/* Handle the response to CreatePartitions. Without a response the request is sent again. After a
 * response the topic has the requested number of partitions. */
static void grown(struct sim_client *client, struct sim_call *call, void *body)
{
    struct topics *topics = topics_of(client);
    struct sim_cluster *cluster = client->cluster;
    const struct create_partitions_response *response = body;
    topics->busy = false;
    for (int t = 0; response && t < GROUP_MODEL_TOPICS; t++) {
        struct group_model_topic *topic = &cluster->group_model.topics[t];
        int16_t error = response->results[0].error_code;
        if (!bytes_equal_text(response->results[0].name, topic->name) ||
            (error && error != KAFKA_ERROR_INVALID_PARTITIONS))
            continue;
        cluster->totals->grown += topic->partitions != topics->asked[t];
        topic->partitions = topics->asked[t];
    }
    mem_free(call);
}

static void topic_grow(struct topics *topics, int t)
{
    struct sim_cluster *cluster = topics->client.cluster;
    struct create_partitions_request request;
    codec_defaults(&create_partitions_request_message, &request);
    topics->asked[t] = cluster->group_model.topics[t].partitions + 1;
    request.topics_count = 1;
    request.topics = scratch_array(cluster, &create_partitions_request_topic_table, 1);
    request.topics->name = bytes_text(cluster->group_model.topics[t].name);
    request.topics->count = topics->asked[t];
    request.topics->assignments_count = -1;
    request.timeout_ms = 30000;
    client_send(&topics->client, ask(topics, grown), API_CREATE_PARTITIONS,
        client_version(&topics->client, API_CREATE_PARTITIONS, 0), &request, false);
}

static void topics_step(struct sim_client *client)
{
    struct topics *topics = topics_of(client);
    struct sim_cluster *cluster = client->cluster;
    int t = (int)random_below(&cluster->random, GROUP_MODEL_TOPICS);
    client_again(client, group_model_ready(cluster) ? 1000 : 20);
    for (int i = 0; i < GROUP_MODEL_TOPICS; i++) {
        if (topics->asked[i] > cluster->group_model.topics[i].partitions)
            t = i;
    }
    bool due = topics->asked[t] > cluster->group_model.topics[t].partitions;
    bool grows = due || (!cluster->calm &&
                            cluster->group_model.topics[t].partitions < GROUP_MODEL_PARTITIONS &&
                            cluster_chance(cluster, 1, 12));
    if (topics->busy || (group_model_ready(cluster) && !grows) || !client_connect(client))
        return;
    /* this client rarely sends requests, so the broker may close the idle connection */
    client->may_be_closed = true;
    if (group_model_ready(cluster))
        topic_grow(topics, t);
    else
        topics_make(topics);
}

static void topics_lost(struct sim_client *client)
{
    topics_of(client)->busy = false;
}

static void topics_destroy(struct sim_client *client)
{
    client_done(client);
    mem_free(topics_of(client));
}

static struct sim_client *topics_create(struct sim_cluster *cluster)
{
    static const char *const names[GROUP_MODEL_TOPICS] = { "ga", "gb", "gc" };
    struct topics *topics = mem_zalloc(1, sizeof(*topics));
    for (int t = 0; t < GROUP_MODEL_TOPICS; t++)
        cluster->group_model.topics[t] = (struct group_model_topic){ names[t], .slot = -1 };
    client_init(&topics->client, cluster, "topics", 0);
    topics->client.step = topics_step;
    topics->client.lost = topics_lost;
    topics->client.destroy = topics_destroy;
    return &topics->client;
}

static bool topics_are_settled(const struct sim_client *client)
{
    const struct topics *topics = container_of_const(client, struct topics, client);
    for (int t = 0; t < GROUP_MODEL_TOPICS; t++) {
        if (topics->asked[t] > client->cluster->group_model.topics[t].partitions)
            return false;
    }
    return true;
}

/* ---- members ---- */

/* Indexes of the groups in group_model.h. Index 2 is GROUP_MODEL_SIMPLE, which has no members. */
enum {
    EAGER = 0,
    COOPERATIVE = 1,
    STATIC = 3,
    FOLLOWERS = 4,
    MIXED = 5,
};

static void members_create(struct sim_cluster *cluster)
{
    static const struct member_style styles[] = {
        { EAGER, .seat = 0, .fixed = true, .doubled = true, .transactional = true },
        { EAGER, .seat = 1, .fixed = true },
        { EAGER, .seat = 2, .transactional = true },
        { EAGER, .seat = 3, .transactional = true, .mortal = true },
        /* this member has the same instance id as the first one */
        { EAGER, .seat = 0, .fixed = true, .doubled = true },
        { COOPERATIVE, .seat = 5, .fixed = true, .cooperative = true, .transactional = true },
        { COOPERATIVE, .seat = 6, .cooperative = true },
        { COOPERATIVE, .seat = 7, .cooperative = true, .transactional = true },
        { COOPERATIVE, .seat = 8, .cooperative = true, .mortal = true },
        { GROUP_MODEL_SIMPLE, .seat = 9, .transactional = true },
        { STATIC, .seat = 10, .fixed = true, .cooperative = true },
        { STATIC, .seat = 11, .fixed = true, .cooperative = true, .transactional = true,
            .mortal = true },
        { FOLLOWERS, .seat = 12 },
        { FOLLOWERS, .seat = 13, .fixed = true, .transactional = true },
        { FOLLOWERS, .seat = 14, .transactional = true, .mortal = true },
        { FOLLOWERS, .seat = 15, .mortal = true },
        { MIXED, .seat = 16, .cooperative = true, .mixed = true },
        { MIXED, .seat = 17, .cooperative = true, .mixed = true, .transactional = true },
        { MIXED, .seat = 18, .cooperative = true, .mixed = true, .fixed = true },
        { MIXED, .seat = 19, .mixed = true, .guest = true, .follows = true },
        { MIXED, .seat = 20, .mixed = true, .guest = true, .follows = true, .transactional = true },
    };
    cluster->group_model.groups[FOLLOWERS].choosy = cluster->group_model.groups[MIXED].choosy =
        true;
    for (size_t i = 0; i < ARRAY_COUNT(styles); i++) {
        struct member_style style = styles[i];
        style.pace_ms = 100;
        style.session_ms = style.group == STATIC ? LONG_SESSION_MS : SESSION_MS;
        style.unsteady = true;
        if (style.group == FOLLOWERS || style.follows)
            (void)sim_kip848_member_create(cluster, (int)i, &style);
        else
            (void)sim_member_create(cluster, (int)i, &style);
    }
}

/* ---- the busy part ---- */

static bool has_wrong_clocks(const struct sim_cluster *cluster)
{
    return cluster->seed % 8 == 0;
}

static void trouble(struct sim_cluster *cluster, uint64_t rebalances)
{
    /* A client has just learned a new generation, which must therefore be durable: crash now to
     * test this. */
    if (cluster->totals->rebalances != rebalances && cluster_chance(cluster, 1, 30)) {
        cluster_crash(cluster, true);
        return;
    }
    switch (random_below(&cluster->random, 16000)) {
    case 0:
    case 1: cluster->server.sim.crash_after = (int64_t)random_below(&cluster->random, 40); break;
    case 2:
    case 3: cluster_crash(cluster, false); break;
    case 4:
    case 5: cluster_crash(cluster, true); break;
    case 6: cluster_restart(cluster, cluster_chance(cluster, 1, 2)); break;
    case 7:
    case 8: cluster_draw_faults(cluster); break;
    case 9: group_model_suspend(cluster, cluster_pick(cluster, 1000, RETENTION_MS)); break;
    case 10:
    case 11:
    case 12:
    case 13:
        if (has_wrong_clocks(cluster))
            sim_disturb_clock(&cluster->server.sim);
        break;
    default: break;
    }
}

/* ---- coming to rest ---- */

static const char *unsettled(struct sim_cluster *cluster, const struct sim_client *topics)
{
    uint32_t keys = 0, wanted = 0;
    const char *why = sim_kip848_members_unsettled(cluster, FOLLOWERS, &keys, &wanted);
    if (!topics_are_settled(topics))
        return "a topic is still growing";
    if (!why && keys != group_model_keys(cluster, wanted))
        why = "a partition has no owner";
    if (!why)
        why = sim_mixed_unsettled(cluster, MIXED);
    return why ? why : sim_members_unsettled(cluster);
}

static size_t generations(const struct sim_cluster *cluster)
{
    size_t count = 0;
    for (int g = 0; g < GROUP_MODEL_GROUPS; g++)
        count +=
            cluster->group_model.groups[g].count + (size_t)cluster->group_model.groups[g].epoch;
    return count;
}

/* Wait until the groups stay stable. Members whose client has got a new member id must time out
 * first. */
static void settle(struct sim_cluster *cluster, const struct sim_client *topics)
{
    const char *why = "groups rebalance on and on";
    size_t before = 0;
    for (int64_t ms = 0, since = 0; ms < SETTLE_MS; ms += SETTLE_STEP_MS) {
        const char *now = unsettled(cluster, topics);
        if (now || generations(cluster) != before) {
            since = ms;
            before = generations(cluster);
            why = now ? now : why;
        } else if (ms - since >= STAY_MS) {
            return;
        }
        cluster_run(cluster, SETTLE_STEP_MS);
    }
    cluster_fail(cluster, "faults have ended %d ms ago, and yet: %s", SETTLE_MS, why);
}

/* Run for longer than a session timeout, while members send heartbeats and commit and fetch
 * offsets. Nothing must change. */
static void stay(struct sim_cluster *cluster, const struct sim_client *topics, const char *when)
{
    size_t before = generations(cluster);
    cluster_run(cluster, STAY_MS);
    const char *why = unsettled(cluster, topics);
    if (why)
        cluster_fail(cluster, "%s, and a group does not stay as it is: %s", when, why);
    if (generations(cluster) != before)
        cluster_fail(cluster, "%s, and a group rebalances", when);
}

static void look(struct sim_cluster *cluster, struct sim_client *deleter, bool gone)
{
    sim_group_deleter_look(deleter, gone);
    for (int64_t ms = 0; !sim_group_deleter_has_looked(deleter); ms += SETTLE_STEP_MS) {
        if (ms > SETTLE_MS)
            cluster_fail(cluster, "the group deleter gets no response");
        cluster_run(cluster, SETTLE_STEP_MS);
    }
}

/* End all clients and let the offsets expire. At first only offsets can expire that were committed
 * longer than the retention time ago, or whose OffsetCommit request has set a retention time. Later
 * all others must expire, too. */
static void vanish(struct sim_cluster *cluster, struct sim_client *deleter)
{
    if (cluster_chance(cluster, 1, 2))
        group_model_suspend(cluster, RETENTION_MS);
    cluster->quiet = true;
    cluster_run(cluster, EMPTY_MS);
    cluster->group_model.emptied_ms = sim_true_ms(&cluster->server.sim);
    cluster_run(cluster, 2 * LOOK_MS);
    cluster_crash(cluster, cluster_chance(cluster, 1, 2));
    if (has_wrong_clocks(cluster)) /* what such a clock has stored counts from the last start */
        cluster->group_model.emptied_ms = sim_true_ms(&cluster->server.sim);
    cluster_run(cluster, LOOK_MS);
    look(cluster, deleter, false);
    int64_t passed_ms = sim_true_ms(&cluster->server.sim) - cluster->group_model.emptied_ms;
    group_model_suspend(cluster, RETENTION_MS - passed_ms);
    cluster_run(cluster, LOOK_MS);
    look(cluster, deleter, true);
}

static void finish(
    struct sim_cluster *cluster, const struct sim_client *topics, struct sim_client *deleter)
{
    cluster_log(cluster, "cluster: faults have ended");
    cluster_end_faults(cluster);
    sim_calm_clock(&cluster->server.sim);
    settle(cluster, topics);
    cluster_restart(cluster, cluster_chance(cluster, 1, 2));
    stay(cluster, topics, "the broker was stopped and started");
    cluster_crash(cluster, true);
    stay(cluster, topics, "a power cut");
    /* Some members end together with this broker. The next broker must remove them. */
    sim_members_thin(cluster);
    cluster_crash(cluster, cluster_chance(cluster, 1, 2));
    settle(cluster, topics);
    vanish(cluster, deleter);
    cluster_end(cluster, cluster_chance(cluster, 1, 2));
}

static uint64_t events_of(const struct totals *t)
{
    return t->requests + t->responses + t->connects + t->kills + t->powers + t->stops +
           t->recovery_crashes;
}

static const char *const options[] = { "offsets.retention.minutes=1",
    "offsets.retention.check.interval.ms=500", NULL };

static uint64_t run(void *context, uint64_t seed, uint64_t steps, bool verbose)
{
    struct simulation *simulation = context;
    struct sim_cluster *cluster = mem_zalloc(1, sizeof(*cluster));
    uint64_t before = events_of(&simulation->totals);
    cluster_init(cluster, seed, verbose, &simulation->totals, options);
    cluster->group_model.retention_ms = RETENTION_MS;
    struct sim_client *topics = topics_create(cluster);
    members_create(cluster);
    struct sim_client *deleter = sim_group_deleter_create(cluster);
    for (uint64_t i = 0; i < steps; i++) {
        uint64_t rebalances = cluster->totals->rebalances;
        cluster_step(cluster);
        trouble(cluster, rebalances);
    }
    finish(cluster, topics, deleter);
    uint64_t trace = sim_trace_hash(&cluster->server.sim),
             events = events_of(&simulation->totals) - before;
    if (events < EVENTS_MIN)
        cluster_fail(cluster, "only %" PRIu64 " events", events);
    simulation->events += events;
    if (!simulation->events_least || events < simulation->events_least)
        simulation->events_least = events;
    cluster_done(cluster);
    mem_free(cluster);
    return trace;
}

/* ---- counts ---- */

static int tables(const void *context, bool must)
{
    const struct simulation *simulation = context;
    const struct totals *t = &simulation->totals;
    const struct seeds_row rows[] = {
        { "events, of the least seed", simulation->events_least },
        { "joins", t->joins },
        { "rebalances", t->rebalances },
        { "members unknown by now", t->expired },
        { "members left", t->left },
        { "instances fenced", t->instances_fenced },
        { "generations, epochs fenced", t->generations_fenced + t->epochs_fenced },
        { "instances not released", t->unreleased },
        { "revocations", t->revoked },
        { "subscriptions changed", t->resubscribed },
        { "topics grown", t->grown },
        { "groups deleted", t->groups_deleted },
        { "... not: they had members", t->deletions_refused },
        { "offsets deleted", t->offsets_deleted },
        { "... not: they are wanted", t->offsets_spared },
        { "offsets expired", t->offsets_expired },
        { "... not: they are read", t->offsets_read },
        { "... not: transactions wait", t->offsets_waited },
        { "groups vanished", t->groups_vanished },
        { "... in the end", t->groups_ended },
        { "joins that the broker leads", t->led_by_broker },
        { "... of groups that were classic", t->upgrades },
        { "joins of groups that were not", t->downgrades },
        { "late for sync or heartbeat", t->late },
        { "too busy to join again", t->busy },
        { "dead for good", t->retired },
        { "requests sent twice", t->repeated },
        { "commits of an older epoch", t->late_commits },
        { "heartbeats of an older one", t->late_beats },
        { "offsets committed", t->commits },
        { "commits refused", t->commits_refused },
        { "offsets fetched", t->offset_fetches },
        { "offsets not stable", t->offsets_unstable },
        { "transactions committed", t->txns_committed },
        { "transactions aborted", t->txns_aborted },
        { "transactions fenced", t->txns_fenced },
        { "... commit asked for", t->txns_unsure },
        { "zombie producers refused", t->zombies },
        { "zombie members refused", t->members_refused },
        { "connections", t->connects },
        { "connections cut", t->resets },
        { "answers not read for long", t->stalls },
        { "kills", t->kills },
        { "power cuts", t->powers },
        { "clean stops", t->stops },
        { "crashes in recovery", t->recovery_crashes },
        { "fail-stops", t->fail_stops },
        { "checkpoints", t->storage.checkpoints },
        { "records replayed", t->storage.replayed_records },
        { "no space", t->sim.no_space },
    };
    return seeds_rows(rows, ARRAY_COUNT(rows), must);
}

static uint64_t happened(const void *context)
{
    const struct simulation *simulation = context;
    return simulation->events;
}

int main(int argc, char **argv)
{
    struct simulation simulation = { 0 };
    struct seeds seeds = { .first = 1,
        .count = 100,
        .length = 15000,
        .lengths = "events",
        .for_counts = FOR_COUNTS,
        .run = run,
        .happened = happened,
        .tables = tables,
        .context = &simulation };
    return seeds_run(&seeds, argc, argv);
}
