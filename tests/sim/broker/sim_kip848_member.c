/*
 * A member of a group of the consumer protocol (KIP-848), in which the broker assigns the
 * partitions.
 *
 *     OUT ──heartbeat of epoch 0──▶ IN: heartbeats with the epoch of the last response
 *      ▲                             │
 *      └── fenced, unknown, left ────┘
 *
 * The member starts to use new partitions at once, and revokes partitions immediately or later. The
 * next heartbeat reports both. The member disappears, leaves forever or for a while, sends late
 * requests, changes its subscription, repeats requests and commits offsets. Some commits use an old
 * epoch, which the broker accepts only for partitions that the member has owned since that epoch.
 *
 * This code also checks that the member epoch in the responses only increases, and that the member
 * gets only partitions of subscribed topics.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "tests/sim/broker/member_offsets.h"
#include "tests/sim/broker/sim_clients.h"

enum { REBALANCE_MS = 4000, HEARTBEAT_MS = 700, CALM_MS = 600, CALLS_MAX = 3, VERSION_NAMED = 1 };

enum { EPOCH_JOIN = 0, EPOCH_LEAVE = -1, EPOCH_LEAVE_STATIC = -2 };

struct kip848_member {
    struct sim_client client; /* must be the first member */
    struct member_style style;
    bool in, busy, leaves;
    bool full;  /* the next heartbeat contains all fields, because a response may have been lost */
    bool owned; /* the next heartbeat contains the owned partitions */
    bool wants; /* the next heartbeat contains the subscription */
    bool dead, decided;
    char instance[32]; /* instance id; "": dynamic member */
    char id[GROUP_MODEL_ID_SIZE];
    int32_t epoch, epoch_most;
    uint32_t deletes; /* number of deletions of the group when the member got epoch_most */
    uint32_t topics;  /* bits of the subscribed topics */
    /* all topics that the member has subscribed to since it joined, because a late response may
     * contain them */
    uint32_t asked;
    uint32_t keys;   /* a bit for each partition that the member owns */
    uint32_t target; /* a bit for each partition that is assigned to the member */
    int64_t give_up_ns, heartbeat_ns;
    int64_t heard_ns; /* time at which the last accepted heartbeat was sent */
    /* Time at which the member last sent an accepted heartbeat while it had no partitions to
     * revoke. So the broker cannot have removed the member for a late revocation. */
    int64_t sure_ns;
    /* wall time since when the member has certainly been subscribed to `topics`; INT64_MAX: not
     * certain */
    int64_t reads_ms;
    struct spender spender;
    /* The member's id and epoch at an earlier time; id "": none. commit_late commits offsets with
     * them after the epoch has risen. */
    struct group_model_claim past;
    uint32_t past_keys;
};

struct follower_call {
    struct sim_call call; /* must be the first member */
    struct group_model_claim claim;
    uint32_t keys;    /* a bit for each partition that the member owned when it sent the request */
    uint32_t topics;  /* subscription in the request; 0: none */
    int32_t most;     /* highest group epoch that was known when the request was sent */
    uint32_t deletes; /* number of deletions of the group when the request was sent */
    bool leaves;
};

static struct kip848_member *kip848_member_of(struct sim_client *client)
{
    return container_of(client, struct kip848_member, client);
}

static struct group_model_claim claim_of(const struct kip848_member *f)
{
    struct group_model_claim claim = {
        .group = f->style.group, .seat = f->style.seat, .generation = f->epoch
    };
    memcpy(claim.id, f->id, sizeof(claim.id));
    return claim;
}

static void out(struct kip848_member *f)
{
    f->in = f->leaves = false;
    f->keys = f->target = 0;
    f->reads_ms = INT64_MAX;
    f->sure_ns = 0;
    f->past.id[0] = '\0';
    f->epoch = EPOCH_JOIN;
}

/* Leave the group. Members with style.guest return after a while. */
static void go(struct kip848_member *f)
{
    struct sim_cluster *cluster = f->client.cluster;
    out(f);
    if (f->style.guest && !cluster->calm)
        event_set(cluster, &f->client.act, cluster_pick(cluster, 500, 6000) * CLOCK_NS_PER_MS);
}

static void refused(struct kip848_member *f, const struct sim_call *call, int16_t error)
{
    struct sim_cluster *cluster = f->client.cluster;
    cluster_log(cluster, "    %s: %s", f->client.name, error_name(error));
    switch (error) {
    case KAFKA_ERROR_GROUP_ID_NOT_FOUND: /* the group was deleted, or is now a classic group */
        if (!f->style.mixed && !cluster->group_model.groups[f->style.group].deletes &&
            !group_model_may_vanish(cluster, f->style.group))
            cluster_fail(cluster, "%s: its group does not exist", f->client.name);
        out(f);
        break;
    case KAFKA_ERROR_UNKNOWN_MEMBER_ID:
        cluster->totals->expired++;
        out(f);
        break;
    case KAFKA_ERROR_FENCED_MEMBER_EPOCH:
    case KAFKA_ERROR_FENCED_INSTANCE_ID:
        cluster->totals->epochs_fenced++;
        out(f);
        break;
    case KAFKA_ERROR_UNRELEASED_INSTANCE_ID: cluster->totals->unreleased++; break;
    case KAFKA_ERROR_STALE_MEMBER_EPOCH:
    case KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE: break; /* the next heartbeat tries again */
    default:
        cluster_fail(cluster, "%s: %s: %s", f->client.name, call->schema->name, error_name(error));
    }
}

/* ---- heartbeats ---- */

static uint32_t keys_of(const struct sim_cluster *cluster,
    const struct consumer_group_heartbeat_response_topic_partitions *rows, int32_t count)
{
    uint32_t keys = 0;
    for (int32_t i = 0; i < count; i++) {
        for (int t = 0; t < GROUP_MODEL_TOPICS; t++) {
            if (!uuid_equal(cluster->group_model.topics[t].id, rows[i].topic_id))
                continue;
            for (int32_t p = 0; p < rows[i].partitions_count; p++)
                keys |= 1u << (t * GROUP_MODEL_PARTITIONS + rows[i].partitions[p]);
        }
    }
    return keys;
}

static void give_up(struct kip848_member *f)
{
    f->client.cluster->totals->revoked++;
    f->keys &= f->target;
    f->give_up_ns = 0;
    f->owned = true;
    f->heartbeat_ns = f->client.cluster->server.sim.now_ns;
}

/* Use the assignment in a response. known: the member epoch before the response; 0: the member has
 * just joined. */
static void take_assignment(struct kip848_member *f, uint32_t target, int32_t known, bool late)
{
    struct sim_cluster *cluster = f->client.cluster;
    for (int key = 0; key < GROUP_MODEL_KEYS; key++) {
        if (target & 1u << key && !(f->asked & 1u << key / GROUP_MODEL_PARTITIONS))
            cluster_fail(
                cluster, "%s: is assigned key %d, which it did not ask for", f->client.name, key);
    }
    f->target = target;
    struct group_model_grant grant = { f->style.seat, target & ~f->keys, known, !late };
    if (f->style.mixed && !late)
        sim_group_given(cluster, f->style.group, f->style.seat, grant.keys, f->client.name);
    group_model_granted(cluster, f->style.group, &grant);
    f->keys |= target;
    f->owned = true;
    f->heartbeat_ns = cluster->server.sim.now_ns;
    if ((f->keys & ~target) == 0)
        f->give_up_ns = 0;
    else if (f->style.unsteady && !cluster->calm && cluster_chance(cluster, 1, 3))
        f->give_up_ns =
            cluster->server.sim.now_ns + cluster_pick(cluster, 1, 6000) * CLOCK_NS_PER_MS;
    else
        give_up(f);
}

static void accepted(struct kip848_member *f, const struct follower_call *call,
    const struct consumer_group_heartbeat_response *response)
{
    struct sim_cluster *cluster = f->client.cluster;
    if (call->leaves) {
        cluster->totals->left++;
        go(f);
        return;
    }
    if (!f->in && response->member_epoch < call->most &&
        group_model_may_vanish(cluster, f->style.group))
        group_model_vanished(cluster, f->style.group);
    if (f->deletes != cluster->group_model.groups[f->style.group].deletes)
        f->epoch_most = 0;
    f->deletes = call->deletes;
    if (response->member_epoch < f->epoch_most && f->style.mixed && !f->in &&
        !sim_group_has_elder(cluster, f->style.group, response->member_epoch))
        f->epoch_most = 0; /* the group was empty, so its epochs may have started again */
    if (response->member_epoch < f->epoch_most)
        cluster_fail(cluster, "%s: epoch %" PRId32 ", it was %" PRId32, f->client.name,
            response->member_epoch, f->epoch_most);
    if (!f->in)
        cluster->totals->joins++;
    group_model_epoch(cluster, f->style.group, response->member_epoch);
    group_model_holds(cluster, &call->claim, call->keys, "a heartbeat");
    int32_t known = f->in ? f->epoch : 0;
    f->epoch = f->epoch_most = response->member_epoch;
    f->heard_ns = call->call.sent_ns;
    f->in = true;
    /* the response took so long that the group may have changed since the broker sent it */
    bool late =
        cluster->server.sim.now_ns - call->call.sent_ns > f->style.session_ms * CLOCK_NS_PER_MS / 2;
    if (response->assignment)
        take_assignment(f,
            keys_of(cluster, response->assignment->topic_partitions,
                response->assignment->topic_partitions_count),
            known, late);
    if (!response->assignment && !(call->keys & ~f->target))
        f->sure_ns = call->call.sent_ns;
    if (call->topics == f->topics && f->reads_ms == INT64_MAX)
        f->reads_ms = sim_true_ms(&cluster->server.sim);
}

static void beaten(struct sim_client *client, struct sim_call *base, void *body)
{
    struct kip848_member *f = kip848_member_of(client);
    struct follower_call *call = container_of(base, struct follower_call, call);
    const struct consumer_group_heartbeat_response *response = body;
    call->claim.sent = base->sent;
    f->busy = false;
    /* If the member has restarted since the request, it ignores the response. */
    bool same = strcmp(call->claim.id, f->id) == 0 && call->claim.generation == f->epoch;
    if (!response)
        f->full = true;
    else if (same && response->error_code)
        refused(f, base, response->error_code);
    else if (same)
        accepted(f, call, response);
    mem_free(call);
}

static void heard_twice(struct sim_client *client, struct sim_call *base, void *body)
{
    /* The member ignores the response to a repeated heartbeat, but this response may have contained
     * an assignment. So send all fields in the next heartbeat. */
    kip848_member_of(client)->full |= body != NULL;
    mem_free(container_of(base, struct follower_call, call));
}

static void say_keys(
    struct sim_cluster *cluster, uint32_t keys, struct consumer_group_heartbeat_request *request)
{
    request->topic_partitions = scratch_array(
        cluster, &consumer_group_heartbeat_request_topic_partitions_table, GROUP_MODEL_TOPICS);
    request->topic_partitions_count = 0;
    for (int t = 0; t < GROUP_MODEL_TOPICS; t++) {
        struct consumer_group_heartbeat_request_topic_partitions *row =
            &request->topic_partitions[request->topic_partitions_count];
        row->topic_id = cluster->group_model.topics[t].id;
        row->partitions = scratch_alloc(cluster, GROUP_MODEL_PARTITIONS * sizeof(*row->partitions));
        for (int32_t p = 0; p < GROUP_MODEL_PARTITIONS; p++) {
            if (keys & 1u << (t * GROUP_MODEL_PARTITIONS + p))
                row->partitions[row->partitions_count++] = p;
        }
        request->topic_partitions_count += row->partitions_count > 0;
    }
}

static void say_topics(struct kip848_member *f, struct consumer_group_heartbeat_request *request)
{
    struct sim_cluster *cluster = f->client.cluster;
    request->subscribed_topic_names =
        scratch_alloc(cluster, GROUP_MODEL_TOPICS * sizeof(*request->subscribed_topic_names));
    request->subscribed_topic_names_count = 0;
    for (int t = 0; t < GROUP_MODEL_TOPICS; t++) {
        if (f->topics & 1u << t)
            request->subscribed_topic_names[request->subscribed_topic_names_count++] =
                bytes_text(cluster->group_model.topics[t].name);
    }
}

static void name_itself(struct kip848_member *f)
{
    (void)snprintf(f->id, sizeof(f->id), "%s-%016" PRIx64, f->client.name,
        random_below(&f->client.cluster->random, UINT64_MAX));
}

static void beat(struct kip848_member *f)
{
    struct sim_cluster *cluster = f->client.cluster;
    struct consumer_group_heartbeat_request request;
    codec_defaults(&consumer_group_heartbeat_request_message, &request);
    bool joins = !f->in, full = joins || f->full;
    if (!f->id[0])
        name_itself(f);
    request.group_id = bytes_text(group_model_group_name(f->style.group));
    request.member_id = bytes_text(f->id);
    request.member_epoch = f->epoch;
    if (f->instance[0])
        request.instance_id = bytes_text(f->instance);
    if (f->leaves)
        request.member_epoch = f->instance[0] ? EPOCH_LEAVE_STATIC : EPOCH_LEAVE;
    if (joins)
        f->asked = 0;
    if (full)
        request.rebalance_timeout_ms = REBALANCE_MS;
    if (full || f->wants) {
        f->asked |= f->topics;
        say_topics(f, &request);
    }
    if (full || f->owned)
        say_keys(cluster, f->keys, &request);
    /* Do not repeat a heartbeat that reports owned partitions. The first response might contain an
     * assignment that the second one lacks. The member would not know these partitions, and the
     * broker would treat them as revoked. Real clients also have only one heartbeat in flight. */
    bool repeatable = !full && !f->owned;
    uint32_t topics = full || f->wants ? f->topics : 0;
    f->full = f->owned = f->wants = false;
    f->busy = true;
    f->heartbeat_ns = cluster->server.sim.now_ns + HEARTBEAT_MS * CLOCK_NS_PER_MS;
    struct follower_call *call = mem_zalloc(1, sizeof(*call));
    call->call.answered = beaten;
    call->claim = claim_of(f);
    call->keys = f->keys;
    call->topics = topics;
    call->most = cluster->group_model.groups[f->style.group].epoch;
    call->deletes = cluster->group_model.groups[f->style.group].deletes;
    call->leaves = f->leaves;
    client_send(
        &f->client, &call->call, API_CONSUMER_GROUP_HEARTBEAT, VERSION_NAMED, &request, false);
    if (!repeatable || !f->style.unsteady || cluster->calm || !cluster_chance(cluster, 1, 20))
        return;
    struct follower_call *again = mem_zalloc(1, sizeof(*again));
    again->call.answered = heard_twice;
    cluster->totals->repeated++;
    client_send_again(&f->client, &again->call, &call->call);
}

/* ---- offsets ---- */

static void commit_refused(struct sim_client *client, const struct sim_call *call,
    const struct group_model_claim *claim, int16_t error)
{
    struct kip848_member *f = kip848_member_of(client);
    if (f->in && strcmp(f->id, claim->id) == 0 && f->epoch == claim->generation)
        refused(f, call, error);
}

/* Commit offsets with an old epoch of the same member. */
static bool commit_late(struct kip848_member *f)
{
    struct sim_cluster *cluster = f->client.cluster;
    struct committer committer = { .claim = f->past,
        .instance = f->instance,
        .keys = f->past_keys,
        .follows = true,
        .refused = commit_refused };
    if (!f->past.id[0] || cluster->calm) {
        f->past = claim_of(f);
        f->past_keys = f->keys;
        return false;
    }
    if (strcmp(f->past.id, f->id) != 0 || f->past.generation >= f->epoch)
        return false;
    cluster->totals->late_commits++;
    offsets_commit(&f->client, &committer);
    if (cluster_chance(cluster, 1, 3))
        f->past.id[0] = '\0';
    return true;
}

static void commit(struct kip848_member *f)
{
    struct sim_cluster *cluster = f->client.cluster;
    if (cluster_chance(cluster, 1, 3) && commit_late(f))
        return;
    struct committer committer = { .claim = claim_of(f),
        .instance = f->instance,
        .keys = f->keys,
        .follows = true,
        .refused = commit_refused };
    if (f->style.transactional && !cluster->calm && !spender_is_busy(&f->spender) &&
        cluster_chance(cluster, 1, 2))
        spender_begin(&f->client, &f->spender, &committer);
    else
        offsets_commit(&f->client, &committer);
}

/* ---- steps ---- */

static void die(struct kip848_member *f)
{
    struct sim_cluster *cluster = f->client.cluster;
    cluster_log(cluster, "%s: dies", f->client.name);
    client_reset(&f->client);
    if (cluster_chance(cluster, 1, 2))
        f->id[0] = 0;
    out(f);
    event_set(cluster, &f->client.act, cluster_pick(cluster, 10, 8000) * CLOCK_NS_PER_MS);
}

static bool is_dead(struct kip848_member *f)
{
    struct sim_cluster *cluster = f->client.cluster;
    if (!cluster->calm || f->decided || spender_is_busy(&f->spender))
        return f->dead;
    f->decided = true;
    f->dead = (f->style.mortal && cluster_chance(cluster, 1, 3)) ||
              (f->style.guest && (cluster->seed % 3 == 0 || cluster_chance(cluster, 1, 3)));
    if (f->dead) {
        cluster_log(cluster, "%s: dies for good", f->client.name);
        cluster->totals->retired++;
        client_reset(&f->client);
        out(f);
    }
    return f->dead;
}

/* Do something unusual. Returns true if this step must not send anything else. */
static bool misbehave(struct kip848_member *f)
{
    struct sim_cluster *cluster = f->client.cluster;
    if (cluster->calm || !f->style.unsteady || spender_is_busy(&f->spender))
        return false;
    if (cluster_chance(cluster, 1, 250)) {
        die(f);
        return true;
    }
    if (!f->in || !cluster_chance(cluster, 1, 100))
        return false;
    cluster->totals->late++;
    event_set(cluster, &f->client.act, cluster_pick(cluster, 1000, 8000) * CLOCK_NS_PER_MS);
    return true;
}

static void act(struct kip848_member *f)
{
    struct sim_cluster *cluster = f->client.cluster;
    bool closed = group_model_is_closed(cluster, f->style.group);
    if (f->give_up_ns && f->give_up_ns <= cluster->server.sim.now_ns)
        give_up(f);
    if (closed && f->in && !f->leaves) {
        f->leaves = true;
        f->heartbeat_ns = 0;
    }
    if (closed && !f->in)
        return;
    if (!f->in || cluster->server.sim.now_ns >= f->heartbeat_ns) {
        beat(f);
    } else if (!cluster->calm && cluster_chance(cluster, 1, 120)) {
        f->topics = 1 + (uint32_t)random_below(&cluster->random, (1u << GROUP_MODEL_TOPICS) - 1);
        f->wants = true;
        f->reads_ms = INT64_MAX;
        cluster->totals->resubscribed++;
    } else if (!cluster->calm && cluster_chance(cluster, 1, f->style.guest ? 30 : 150)) {
        f->leaves = true;
        f->heartbeat_ns = 0;
    } else if (cluster_chance(cluster, 1, 3) && f->keys) {
        commit(f);
    } else if (cluster_chance(cluster, 1, 3)) {
        offsets_fetch(&f->client, f->style.group);
    }
}

static void step(struct sim_client *client)
{
    struct kip848_member *f = kip848_member_of(client);
    struct sim_cluster *cluster = client->cluster;
    client_again(client, cluster->calm ? CALM_MS : f->style.pace_ms);
    client->may_be_closed =
        /* the member may send nothing for a long time, so the broker may close the idle
         * connection */
        group_model_is_closed(cluster, f->style.group);
    if (cluster->quiet || is_dead(f) || !group_model_ready(cluster) || !client_connect(client))
        return;
    if (client->call_count <= CALLS_MAX)
        spender_step(client, &f->spender);
    if (misbehave(f) || f->busy || client->call_count > CALLS_MAX)
        return;
    act(f);
}

static void lost(struct sim_client *client)
{
    kip848_member_of(client)->busy = false;
    kip848_member_of(client)->full = true;
}

static void destroy(struct sim_client *client)
{
    client_done(client);
    mem_free(kip848_member_of(client));
}

int64_t sim_kip848_members_read_since(const struct sim_cluster *cluster, int group, int key)
{
    int64_t since_ms = INT64_MAX;
    list_foreach (node, &cluster->clients) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        const struct kip848_member *f = kip848_member_of(client);
        if (client->destroy == destroy && f->style.group == group && f->in && !f->leaves &&
            f->topics & 1u << key / GROUP_MODEL_PARTITIONS && f->reads_ms < since_ms &&
            f->sure_ns &&
            f->sure_ns + f->style.session_ms * CLOCK_NS_PER_MS > cluster->server.sim.now_ns)
            since_ms = f->reads_ms;
    }
    return since_ms;
}

const char *sim_kip848_members_unsettled(
    struct sim_cluster *cluster, int group, uint32_t *keys, uint32_t *topics)
{
    list_foreach (node, &cluster->clients) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        if (client->destroy != destroy || kip848_member_of(client)->style.group != group)
            continue;
        const struct kip848_member *f = kip848_member_of(client);
        if (spender_is_busy(&f->spender))
            return "a transaction is open";
        if (f->dead)
            continue;
        if (!f->in || !f->decided)
            return "a member is not in";
        /* the member may still wait for a delayed response, and send no heartbeat meanwhile */
        if (cluster->server.sim.now_ns - f->heard_ns > f->style.session_ms * CLOCK_NS_PER_MS)
            return "a member has no heartbeat";
        if (f->keys != f->target || f->owned || f->full)
            return "a member has not taken its assignment";
        if (*keys & f->keys)
            return "a partition has two owners";
        if (f->keys & ~group_model_keys(cluster, f->topics))
            return "a member owns an unsubscribed partition";
        *keys |= f->keys;
        *topics |= f->topics;
    }
    return NULL;
}

struct sim_client *sim_kip848_member_create(
    struct sim_cluster *cluster, int index, const struct member_style *style)
{
    struct kip848_member *f = mem_zalloc(1, sizeof(*f));
    client_init(&f->client, cluster, "assigned", index);
    f->style = *style;
    f->topics = (1u << GROUP_MODEL_TOPICS) - 1;
    f->reads_ms = INT64_MAX;
    f->spender.producer = index / 2;
    if (style->fixed)
        (void)snprintf(f->instance, sizeof(f->instance), "static-%d", style->seat);
    f->client.step = step;
    f->client.lost = lost;
    f->client.destroy = destroy;
    return &f->client;
}
