/*
 * A member of a classic consumer group.
 *
 *     OUT ──join──▶ JOINING ──▶ JOINED ──sync──▶ SYNCING ──▶ IN: heartbeats, commits, fetches
 *      ▲                                                      │
 *      └────────── has to rebalance, or is not known ─────────┘
 *
 * Members disappear and return with the same or a new id, leave, stop reading, sleep until their
 * session has timed out, send SyncGroup late, repeat requests and change their subscription. Some
 * are static, and two of them may use the same instance id. Eager members revoke all partitions
 * before they join. Cooperative members keep them, revoke those that the new assignment does not
 * contain, and join again (KIP-429). The leader assigns each partition to one member. A number in
 * the assignment identifies the leader that made it. Some members commit offsets in transactions,
 * and some clients commit without being members.
 *
 * In a group with members of both protocols (style.mixed), the broker assigns the partitions as
 * long as a member speaks the consumer protocol. Then no member is the leader, and generations are
 * epochs.
 *
 * If a SyncGroup or Heartbeat request of a member was accepted less than a session timeout ago, the
 * broker must still know the member. An accepted JoinGroup request does not prove this: as in
 * Kafka, it does not renew the session if it causes no rebalance.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "tests/sim/broker/assignor.h"
#include "tests/sim/broker/member_offsets.h"
#include "tests/sim/broker/sim_clients.h"

enum {
    MEMBERS_MAX = 16,
    REBALANCE_MS = 4000,
    HEARTBEAT_MS = 700,
    CALM_MS = 600,
    CALLS_MAX = 3,
    /* The longest time until a JoinGroup response: the rebalance, and the delay of the response. */
    JOIN_MS_MAX = REBALANCE_MS + 6000,
};

enum stage { OUT, JOINING, JOINED, SYNCING, IN };

struct sim_member {
    struct sim_client client; /* must be the first member */
    struct member_style style;
    enum stage stage;
    char instance[32]; /* instance id; "": dynamic member */
    char id[GROUP_MODEL_ID_SIZE];
    char protocol[32]; /* the protocol that the group has chosen */
    int32_t generation;
    /* skips: the JoinGroup response of the leader had skip_assignment */
    bool leader, skips;
    struct share members[MEMBERS_MAX]; /* all members of the group, which only the leader gets */
    int member_count;
    uint32_t topics; /* bits of the subscribed topics */
    uint32_t keys;   /* a bit for each partition that the member owns */
    /* only for the leader: a bit for each partition that existed when it made its assignment */
    uint32_t assigned_of;
    uint32_t nonce;       /* the number that identifies the leader's assignment */
    int32_t held_since;   /* the generation in which the member got its partitions */
    int64_t heard_ns;     /* time at which the last accepted request was sent; 0: none */
    int64_t heartbeat_ns; /* time of the next heartbeat */
    bool busy;            /* a JoinGroup, SyncGroup, Heartbeat or LeaveGroup has no response yet */
    bool commits_first;   /* the member commits offsets before it joins again */
    /* until this time the member processes records and only sends heartbeats, even during a
     * rebalance (KIP-62) */
    int64_t busy_ns;
    /* decided: it was decided after the faults whether the member ends forever; dead: the member
     * has ended forever */
    bool decided, dead;
    uint64_t in_moment; /* moment at which the member got its assignment */
    int64_t in_ms;      /* wall time at which the member got its assignment */
    bool led;           /* the broker made the assignments when the member last joined */
    int32_t generation_most;
    uint32_t deletes; /* number of deletions of the group when the member joined */
    struct spender spender;
};

struct member_call {
    struct sim_call call; /* must be the first member */
    struct group_model_claim claim;
    uint32_t keys; /* a bit for each partition that the member owned when it sent the request */
};

static struct sim_member *member_of(struct sim_client *client)
{
    return container_of(client, struct sim_member, client);
}

static bool is_simple(const struct sim_member *member)
{
    return member->style.group == GROUP_MODEL_SIMPLE;
}

/* Return whether the member uses the instance id of another member. After the faults such members
 * do not join. */
static bool is_twin(const struct sim_member *member)
{
    return member->style.seat != member->client.index;
}

static struct group_model_claim claim_of(const struct sim_member *member)
{
    struct group_model_claim claim = {
        .group = member->style.group, .seat = member->style.seat, .generation = member->generation
    };
    memcpy(claim.id, member->id, sizeof(claim.id));
    return claim;
}

static struct member_call *call_make(const struct sim_member *member,
    void (*answered)(struct sim_client *client, struct sim_call *call, void *response))
{
    struct member_call *call = mem_zalloc(1, sizeof(*call));
    call->call.answered = answered;
    call->claim = claim_of(member);
    call->keys = member->keys;
    return call;
}

static struct member_call *call_of(struct sim_call *base)
{
    struct member_call *call = container_of(base, struct member_call, call);
    call->claim.sent = base->sent;
    return call;
}

static struct bytes instance_of(const struct sim_member *member)
{
    return member->instance[0] ? bytes_text(member->instance) : (struct bytes){ 0 };
}

static struct bytes group_of(const struct sim_member *member)
{
    return bytes_text(group_model_group_name(member->style.group));
}

static void let_go(struct sim_member *member)
{
    member->keys = 0;
    group_model_lets_go(member->client.cluster, member->style.group, member->style.seat);
}

static void forget_id(struct sim_member *member)
{
    member->id[0] = 0;
    member->heard_ns = 0;
}

/* Return whether the broker must still know the member: its session has not timed out, and it has
 * not asked to leave. */
static bool is_surely_in(const struct sim_member *member)
{
    int64_t session_ns = member->style.session_ms * CLOCK_NS_PER_MS;
    return member->heard_ns &&
           member->heard_ns + session_ns > member->client.cluster->server.sim.now_ns;
}

/* Note that a request was accepted: the session lasts at least for a session timeout after the
 * request was sent. */
static void renew_session(struct sim_member *member, const struct sim_call *call)
{
    if (call->sent_ns > member->heard_ns)
        member->heard_ns = call->sent_ns;
    if (member->stage == IN && !member->style.doubled && is_surely_in(member))
        group_model_seen(member->client.cluster, member->style.group);
}

/* Leave the group without a request, and forget all partitions, because another member may own them
 * now. */
static void lose_all(struct sim_member *member)
{
    member->busy_ns = 0;
    let_go(member);
    member->stage = OUT;
}

/* Handle an error code. Fails the run if the broker had no reason for it. */
static void refused(
    struct sim_member *member, const struct sim_call *call, const char *id, int16_t error)
{
    struct sim_cluster *cluster = member->client.cluster;
    cluster_log(cluster, "    %s: %s", member->client.name, error_name(error));
    switch (error) {
    case KAFKA_ERROR_GROUP_ID_NOT_FOUND: /* a commit after the group was deleted */
    case KAFKA_ERROR_UNKNOWN_MEMBER_ID:
        if (error == KAFKA_ERROR_GROUP_ID_NOT_FOUND &&
            !cluster->group_model.groups[member->style.group].deletes &&
            !group_model_may_vanish(cluster, member->style.group))
            cluster_fail(cluster, "%s: its group does not exist", member->client.name);
        if (!member->style.doubled && is_surely_in(member))
            cluster_fail(cluster,
                "%s: unknown to %s although its last request was %.3f ms ago (%s)",
                member->client.name, group_model_group_name(member->style.group),
                (double)(cluster->server.sim.now_ns - member->heard_ns) / 1e6, call->schema->name);
        group_model_gone(cluster, member->style.group, id);
        cluster->totals->expired++;
        forget_id(member);
        lose_all(member);
        break;
    case KAFKA_ERROR_FENCED_INSTANCE_ID:
        if (!member->instance[0])
            cluster_fail(cluster, "%s: fenced, and has no instance id", member->client.name);
        group_model_gone(cluster, member->style.group, id);
        cluster->totals->instances_fenced++;
        forget_id(member);
        lose_all(member);
        /* the other member uses the instance id now, so wait before the next join */
        if (is_twin(member))
            event_set(
                cluster, &member->client.act, cluster_pick(cluster, 1000, 15000) * CLOCK_NS_PER_MS);
        break;
    case KAFKA_ERROR_ILLEGAL_GENERATION:
        cluster->totals->generations_fenced++;
        lose_all(member);
        break;
    case KAFKA_ERROR_REBALANCE_IN_PROGRESS:
        if (member->busy_ns > cluster->server.sim.now_ns)
            break;
        if (member->style.unsteady && !cluster->calm && member->stage == IN &&
            cluster_chance(cluster, 1, 25)) {
            member->busy_ns =
                cluster->server.sim.now_ns + cluster_pick(cluster, 4000, 20000) * CLOCK_NS_PER_MS;
            /* the broker may remove the member, because it misses a rebalance */
            member->heard_ns = 0;
            cluster->totals->busy++;
            break;
        }
        member->commits_first = member->stage == IN && cluster_chance(cluster, 1, 2);
        member->stage = OUT;
        break;
    /* no memory, or the broker stops: try again */
    case KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE: break;
    default:
        cluster_fail(
            cluster, "%s: %s: %s", member->client.name, call->schema->name, error_name(error));
    }
}

/* Handle the response to a repeated request. The result does not matter. */
static void heard_twice(struct sim_client *client, struct sim_call *base, void *body)
{
    (void)client;
    (void)body;
    mem_free(call_of(base));
}

static void send(struct sim_member *member, struct member_call *call, int16_t api, int16_t version,
    const void *request)
{
    struct sim_cluster *cluster = member->client.cluster;
    bool twice = member->style.unsteady && !cluster->calm && cluster_chance(cluster, 1, 20);
    struct member_call *again = call_make(member, heard_twice);
    client_send(&member->client, &call->call, api, version, request, false);
    if (twice)
        client_send_again(&member->client, &again->call, &call->call);
    else
        mem_free(again);
    cluster->totals->repeated += twice;
}

/* ---- JoinGroup ---- */

static void copy_id(struct sim_member *member, char *to, struct bytes from)
{
    if (from.len >= GROUP_MODEL_ID_SIZE)
        cluster_fail(
            member->client.cluster, "%s: a member id of %zu bytes", member->client.name, from.len);
    memcpy(to, from.data, from.len);
    to[from.len] = 0;
}

static void keep_members(struct sim_member *member, const struct join_group_response *response)
{
    struct sim_cluster *cluster = member->client.cluster;
    bool myself = false;
    if (response->members_count > MEMBERS_MAX)
        cluster_fail(
            cluster, "%s: %" PRId32 " members", member->client.name, response->members_count);
    member->member_count = response->members_count;
    for (int i = 0; i < response->members_count; i++) {
        const struct join_group_response_member *one = &response->members[i];
        copy_id(member, member->members[i].id, one->member_id);
        myself |= strcmp(member->members[i].id, member->id) == 0;
        subscription_decode(cluster, one->metadata, &member->members[i]);
    }
    if (member->leader && !myself)
        cluster_fail(cluster, "%s: the leader is not among the members", member->client.name);
    if (!member->leader && response->members_count)
        cluster_fail(cluster, "%s: got the members, but is not the leader", member->client.name);
    arena_reset(&cluster->scratch);
}

static void destroy(struct sim_client *client);

bool sim_group_has_elder(const struct sim_cluster *cluster, int group, int32_t generation)
{
    list_foreach (node, &cluster->clients) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        const struct sim_member *member = member_of(client);
        if (client->destroy == destroy && member->style.group == group && member->stage == IN &&
            is_surely_in(member) && member->generation > generation)
            return true;
    }
    return false;
}

bool sim_group_wants(const struct sim_cluster *cluster, int group, int key, uint64_t sent)
{
    list_foreach (node, &cluster->clients) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        const struct sim_member *member = member_of(client);
        if (client->destroy == destroy && member->style.group == group && member->stage == IN &&
            !member->style.doubled && member->in_moment < sent && is_surely_in(member) &&
            member->topics & 1u << key / GROUP_MODEL_PARTITIONS)
            return true;
    }
    return false;
}

int64_t sim_members_read_since(const struct sim_cluster *cluster, int group, int key)
{
    int64_t since_ms = INT64_MAX;
    list_foreach (node, &cluster->clients) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        const struct sim_member *member = member_of(client);
        if (client->destroy == destroy && member->style.group == group && member->stage == IN &&
            !member->style.doubled && member->topics & 1u << key / GROUP_MODEL_PARTITIONS &&
            member->in_ms < since_ms && is_surely_in(member))
            since_ms = member->in_ms;
    }
    return since_ms;
}

void sim_group_given(
    struct sim_cluster *cluster, int group, int seat, uint32_t keys, const char *name)
{
    list_foreach (node, &cluster->clients) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        const struct sim_member *member = member_of(client);
        if (client->destroy == destroy && member->style.group == group &&
            member->style.seat != seat && member->keys & keys && is_surely_in(member))
            cluster_fail(cluster, "%s: is given keys %x, and %s still holds %x", name, keys,
                client->name, member->keys);
    }
}

/* Handle a JoinGroup response of a group with members of both protocols. */
static void joined_mixed(struct sim_member *member, const char *leader)
{
    struct sim_cluster *cluster = member->client.cluster;
    const struct group_model_group *group = &cluster->group_model.groups[member->style.group];
    bool led = leader[0] == '\0';
    /* if the group was deleted or empty, its generations may have started again */
    if (group->deletes != member->deletes ||
        !sim_group_has_elder(cluster, member->style.group, member->generation))
        member->generation_most = 0;
    if (member->generation < member->generation_most)
        cluster_fail(cluster, "%s: generation %" PRId32 ", it was %" PRId32, member->client.name,
            member->generation, member->generation_most);
    member->generation_most = member->generation;
    member->deletes = group->deletes;
    cluster->totals->upgrades += led && !member->led;
    cluster->totals->downgrades += !led && member->led;
    cluster->totals->led_by_broker += led;
    member->led = led;
    group_model_epoch(cluster, member->style.group, member->generation);
}

static void keep_join(struct sim_member *member, const struct sim_call *base,
    const struct join_group_response *response)
{
    struct sim_cluster *cluster = member->client.cluster;
    char leader[GROUP_MODEL_ID_SIZE];
    copy_id(member, member->id, response->member_id);
    copy_id(member, leader, response->leader);
    if (response->protocol_name.len >= sizeof(member->protocol))
        cluster_fail(cluster, "%s: no member has that protocol", member->client.name);
    memset(member->protocol, 0, sizeof(member->protocol));
    memcpy(member->protocol, response->protocol_name.data, response->protocol_name.len);
    cluster->totals->joins++;
    cluster_log(cluster, "    %s is %s in generation %" PRId32 " of %s", member->client.name,
        member->id, response->generation_id, leader);
    member->generation = response->generation_id;
    struct group_model_claim claim = claim_of(member);
    claim.sent = base->sent;
    if (member->style.mixed)
        joined_mixed(member, leader);
    else
        group_model_joined(cluster, &claim, leader, member->style.cooperative);
    member->leader = strcmp(leader, member->id) == 0;
    member->skips = response->skip_assignment;
    keep_members(member, response);
    member->stage = JOINED;
    if (member->style.unsteady && !cluster->calm && cluster_chance(cluster, 1, 12)) {
        cluster->totals->late++; /* the member delays its SyncGroup request */
        event_set(cluster, &member->client.act, cluster_pick(cluster, 500, 6000) * CLOCK_NS_PER_MS);
    }
}

static void joined(struct sim_client *client, struct sim_call *base, void *body)
{
    struct sim_member *member = member_of(client);
    struct member_call *call = call_of(base);
    const struct join_group_response *response = body;
    member->busy = false;
    member->stage = OUT;
    if (response &&
        client->cluster->server.sim.now_ns - base->sent_ns > JOIN_MS_MAX * CLOCK_NS_PER_MS &&
        client->stalled_ns < base->sent_ns)
        cluster_fail(client->cluster, "%s: a rebalance that is never over: its join took %.3f ms",
            client->name, (double)(client->cluster->server.sim.now_ns - base->sent_ns) / 1e6);
    if (response && response->error_code == KAFKA_ERROR_MEMBER_ID_REQUIRED)
        copy_id(member, member->id, response->member_id);
    else if (response && response->error_code)
        refused(member, base, call->claim.id, response->error_code);
    else if (response)
        keep_join(member, base, response);
    mem_free(call);
}

static void offer_protocols(struct sim_member *member, struct join_group_request *request)
{
    struct sim_cluster *cluster = member->client.cluster;
    static const char *const eager[] = { "range", "roundrobin" };
    struct share share = { .topics = member->topics, .generation = member->held_since };
    if (member->style.cooperative)
        share.owned = member->keys;
    struct bytes words = subscription_encode(cluster, &share, member->style.cooperative);
    request->protocol_type = bytes_text("consumer");
    request->protocols_count = member->style.cooperative ? 1 : 2;
    request->protocols = scratch_array(cluster, &join_group_request_protocol_table, 2);
    for (int i = 0; i < 2; i++) {
        request->protocols[i].name = member->style.cooperative
                                         ? bytes_text("cooperative-sticky")
                                         : bytes_text(eager[(i + member->client.index) % 2]);
        request->protocols[i].metadata = words;
    }
}

static void join(struct sim_member *member)
{
    struct join_group_request request;
    /* If a static leader joins again, it learns only from version 9 on that it is the leader
     * (KIP-814). With older versions no member would notice that a topic has got more
     * partitions. */
    int16_t oldest = (int16_t)(!member->instance[0] ? 1 : member->id[0] ? 5 : 9);
    int16_t version = client_version(&member->client, API_JOIN_GROUP, oldest);
    if (!member->style.cooperative)
        let_go(member);
    codec_defaults(&join_group_request_message, &request);
    request.group_id = group_of(member);
    request.session_timeout_ms = member->style.session_ms;
    if (member->style.session_ms > REBALANCE_MS)
        /* the broker may remove the member if it does not send SyncGroup in time */
        member->heard_ns = 0;
    request.rebalance_timeout_ms = REBALANCE_MS;
    request.member_id = bytes_text(member->id);
    request.group_instance_id = instance_of(member);
    offer_protocols(member, &request);
    member->stage = JOINING;
    member->busy = true;
    send(member, call_make(member, joined), API_JOIN_GROUP, version, &request);
}

/* ---- SyncGroup ---- */

static void keep_assignment(
    struct sim_member *member, const struct member_call *call, struct bytes assignment)
{
    struct sim_cluster *cluster = member->client.cluster;
    uint32_t nonce = 0, keys = 0;
    if (assignment.len)
        assignment_decode(cluster, assignment, &nonce, &keys);
    if (assignment.len && !nonce && !member->style.mixed)
        cluster_fail(cluster, "%s: an unknown assignment", member->client.name);
    /* Only a static member may get no assignment: it can join a generation after the leader has
     * made the assignments. */
    if (!assignment.len && !member->instance[0])
        cluster_fail(cluster, "%s: no assignment", member->client.name);
    arena_reset(&cluster->scratch);
    uint32_t revoked = member->style.cooperative ? member->keys & ~keys : 0;
    /* the response took so long that the group may have changed since the broker sent it */
    bool late = cluster->server.sim.now_ns - call->call.sent_ns >
                member->style.session_ms * CLOCK_NS_PER_MS / 2;
    if (member->style.mixed && !late)
        sim_group_given(cluster, call->claim.group, call->claim.seat, keys, member->client.name);
    if (member->style.mixed)
        group_model_granted(cluster, call->claim.group,
            &(struct group_model_grant){ call->claim.seat, keys, 0, !late });
    else
        group_model_synced(cluster, &call->claim, nonce, keys);
    if (nonce != member->nonce)
        /* The response contains an older assignment. If this member is the leader, it must make a
         * new one. */
        member->assigned_of = 0;
    member->keys = keys;
    member->held_since = call->claim.generation;
    member->in_moment = cluster->moment;
    member->in_ms = sim_true_ms(&cluster->server.sim);
    /* After the member has revoked partitions it joins again, so that other members get them. */
    member->stage = revoked ? OUT : IN;
    cluster->totals->revoked += revoked != 0;
    member->heartbeat_ns = cluster->server.sim.now_ns;
}

static void synced(struct sim_client *client, struct sim_call *base, void *body)
{
    struct sim_member *member = member_of(client);
    struct member_call *call = call_of(base);
    const struct sync_group_response *response = body;
    member->busy = false;
    if (!response) {
        if (member->stage == SYNCING)
            member->stage = JOINED;
    } else if (response->error_code) {
        member->stage = JOINED;
        refused(member, base, call->claim.id, response->error_code);
    } else {
        keep_assignment(member, call, response->assignment);
        renew_session(member, base);
    }
    mem_free(call);
}

static void assign(struct sim_member *member, struct sync_group_request *request)
{
    struct sim_cluster *cluster = member->client.cluster;
    uint32_t nonce = 1 + (uint32_t)random_below(&cluster->random, UINT32_MAX);
    member->assigned_of = group_model_keys(cluster, ~0u);
    member->nonce = nonce;
    assign_partitions(cluster, member->members, member->member_count, member->style.cooperative);
    uint32_t given = 0, wanted = 0;
    for (int i = 0; i < member->member_count; i++) {
        given |= member->members[i].keys;
        wanted |= group_model_keys(cluster, member->members[i].topics);
    }
    /* Some partitions have no new owner until another member has revoked them. If that member
     * leaves instead, only another rebalance assigns them. So let the leader join again. */
    if (given != wanted)
        member->assigned_of = 0;
    request->assignments_count = member->member_count;
    request->assignments =
        scratch_array(cluster, &sync_group_request_assignment_table, member->member_count);
    for (int i = 0; i < member->member_count; i++) {
        request->assignments[i].member_id = bytes_text(member->members[i].id);
        request->assignments[i].assignment =
            assignment_encode(cluster, nonce, member->members[i].keys);
    }
}

static void sync(struct sim_member *member)
{
    struct sync_group_request request;
    codec_defaults(&sync_group_request_message, &request);
    request.group_id = group_of(member);
    request.generation_id = member->generation;
    request.member_id = bytes_text(member->id);
    request.group_instance_id = instance_of(member);
    request.protocol_type = bytes_text("consumer");
    request.protocol_name = bytes_text(member->protocol);
    request.assignments_count = 0;
    if (member->leader && !member->skips)
        assign(member, &request);
    member->stage = SYNCING;
    member->busy = true;
    int16_t version = client_version(&member->client, API_SYNC_GROUP, member->instance[0] ? 3 : 0);
    send(member, call_make(member, synced), API_SYNC_GROUP, version, &request);
}

/* ---- Heartbeat, LeaveGroup ---- */

static void beaten(struct sim_client *client, struct sim_call *base, void *body)
{
    struct sim_member *member = member_of(client);
    struct member_call *call = call_of(base);
    const struct heartbeat_response *response = body;
    member->busy = false;
    if (response && response->error_code) {
        refused(member, base, call->claim.id, response->error_code);
    } else if (response) {
        if (member->style.mixed)
            group_model_holds(client->cluster, &call->claim, call->keys, "a heartbeat");
        else
            group_model_accepted(client->cluster, &call->claim, "a heartbeat");
        renew_session(member, base);
    }
    mem_free(call);
}

/* Handle the response to a heartbeat of an old generation, which must be refused. */
static void late_heartbeat_done(struct sim_client *client, struct sim_call *base, void *body)
{
    struct member_call *call = call_of(base);
    const struct heartbeat_response *response = body;
    if (response && !response->error_code)
        cluster_fail(client->cluster,
            "%s: a heartbeat of an older generation than %" PRId32 " was accepted", client->name,
            call->claim.generation);
    client->cluster->totals->late_beats += response != NULL;
    mem_free(call);
}

static void beat(struct sim_member *member, bool late)
{
    struct sim_cluster *cluster = member->client.cluster;
    struct heartbeat_request request;
    codec_defaults(&heartbeat_request_message, &request);
    request.group_id = group_of(member);
    request.generation_id = member->generation - late;
    request.member_id = bytes_text(member->id);
    request.group_instance_id = instance_of(member);
    int16_t version = client_version(&member->client, API_HEARTBEAT, member->instance[0] ? 3 : 0);
    if (late) {
        struct member_call *call = call_make(member, late_heartbeat_done);
        client_send(&member->client, &call->call, API_HEARTBEAT, version, &request, false);
        return;
    }
    member->busy = true;
    member->heartbeat_ns = cluster->server.sim.now_ns + HEARTBEAT_MS * CLOCK_NS_PER_MS;
    send(member, call_make(member, beaten), API_HEARTBEAT, version, &request);
}

static void gone(struct sim_client *client, struct sim_call *base, void *body)
{
    struct sim_member *member = member_of(client);
    struct member_call *call = call_of(base);
    const struct leave_group_response *response = body;
    member->busy = false;
    if (response) {
        int16_t error = response->error_code;
        if (!error && response->members_count == 1)
            error = response->members[0].error_code;
        if (error)
            refused(member, base, call->claim.id, error);
        else
            group_model_gone(client->cluster, member->style.group, call->claim.id);
        client->cluster->totals->left += error == 0;
    }
    forget_id(member);
    member->stage = OUT;
    mem_free(call);
}

static void leave(struct sim_member *member)
{
    struct sim_cluster *cluster = member->client.cluster;
    struct leave_group_request request;
    codec_defaults(&leave_group_request_message, &request);
    request.group_id = group_of(member);
    request.member_id = bytes_text(member->id);
    request.members_count = 1;
    request.members = scratch_array(cluster, &leave_group_request_member_identity_table, 1);
    request.members->member_id = bytes_text(member->id);
    request.members->group_instance_id = instance_of(member);
    member->busy = true;
    member->heard_ns = 0; /* the broker may remove the member as soon as it gets the request */
    let_go(member);
    int16_t version = client_version(&member->client, API_LEAVE_GROUP, member->instance[0] ? 3 : 0);
    send(member, call_make(member, gone), API_LEAVE_GROUP, version, &request);
}

/* ---- offsets ---- */

static void commit_refused(struct sim_client *client, const struct sim_call *call,
    const struct group_model_claim *claim, int16_t error)
{
    struct sim_member *member = member_of(client);
    /* A late response does not describe the current state of the member, so ignore its error. */
    if (is_simple(member) || (member->stage == IN && member->generation == claim->generation &&
                                 strcmp(member->id, claim->id) == 0))
        refused(member, call, claim->id, error);
}

static struct committer party_of(const struct sim_member *member)
{
    struct committer committer = { .claim = claim_of(member),
        .instance = member->instance,
        .keys = is_simple(member) ? group_model_keys(member->client.cluster, ~0u) : member->keys,
        .refused = commit_refused };
    if (is_simple(member))
        committer.claim.generation = -1;
    return committer;
}

static void commit(struct sim_member *member)
{
    struct committer committer = party_of(member);
    if (!committer.keys)
        return;
    /* Sometimes commit offsets with the previous generation. The broker must refuse them. */
    bool late = !is_simple(member) && member->style.unsteady && !member->client.cluster->calm &&
                member->generation > 1 && cluster_chance(member->client.cluster, 1, 12);
    if (late) {
        committer.claim.generation--;
        member->client.cluster->totals->late_commits++;
        offsets_commit(&member->client, &committer);
        return;
    }
    if (member->style.transactional && !member->client.cluster->calm &&
        !spender_is_busy(&member->spender) && cluster_chance(member->client.cluster, 1, 2))
        spender_begin(&member->client, &member->spender, &committer);
    else
        offsets_commit(&member->client, &committer);
}

/* ---- steps ---- */

/* Simulate the end of the client program. It starts again later, perhaps as a new member. */
static void die(struct sim_member *member)
{
    struct sim_cluster *cluster = member->client.cluster;
    cluster_log(cluster, "%s: dies", member->client.name);
    client_reset(&member->client);
    if (cluster_chance(cluster, 1, 2))
        forget_id(member);
    lose_all(member);
    event_set(cluster, &member->client.act, cluster_pick(cluster, 10, 8000) * CLOCK_NS_PER_MS);
}

/* Return whether the member must join again, because its subscription has changed, or because it is
 * the leader and a topic has changed. */
static bool wants_to_join_again(struct sim_member *member)
{
    struct sim_cluster *cluster = member->client.cluster;
    /* Do not change the subscription of a static member: if it joins again, there is no rebalance,
     * and the group may keep the old subscription. */
    if (member->style.unsteady && !member->style.fixed && !cluster->calm &&
        cluster_chance(cluster, 1, 120)) {
        uint32_t all = (1u << GROUP_MODEL_TOPICS) - 1;
        member->topics = 1 + (uint32_t)random_below(&cluster->random, all);
        cluster->group_model.groups[member->style.group].choosy = true;
        cluster->totals->resubscribed++;
        return true;
    }
    return member->leader && member->assigned_of != group_model_keys(cluster, ~0u);
}

static void act_inside(struct sim_member *member)
{
    struct sim_cluster *cluster = member->client.cluster;
    if (cluster->server.sim.now_ns >= member->heartbeat_ns)
        beat(member, false);
    else if (member->busy_ns > cluster->server.sim.now_ns)
        return;
    else if (member->busy_ns) {
        member->busy_ns = 0;
        member->stage = OUT;
    } else if (member->style.unsteady && !cluster->calm && cluster_chance(cluster, 1, 60))
        beat(member, true);
    else if (wants_to_join_again(member))
        member->stage = OUT;
    else if (group_model_is_closed(cluster, member->style.group) ||
             (!cluster->calm && cluster_chance(cluster, 1, 150)))
        leave(member);
    else if (cluster_chance(cluster, 1, 3))
        commit(member);
    else if (cluster_chance(cluster, 1, 3))
        offsets_fetch(&member->client, member->style.group);
}

static void act_simple(struct sim_member *member)
{
    if (member->client.call_count >= CALLS_MAX)
        return;
    if (cluster_chance(member->client.cluster, 1, 2) &&
        !group_model_is_closed(member->client.cluster, member->style.group))
        commit(member);
    else
        offsets_fetch(&member->client, member->style.group);
}

static void act_out(struct sim_member *member)
{
    struct committer committer = party_of(member);
    if (member->commits_first)
        offsets_commit(&member->client, &committer);
    else
        join(member);
    member->commits_first = false;
}

/* Do something unusual. Returns true if this step must not send anything else. */
static bool misbehave(struct sim_member *member)
{
    struct sim_cluster *cluster = member->client.cluster;
    if (cluster->calm || spender_is_busy(&member->spender))
        return false;
    if (cluster_chance(cluster, 1, 250)) {
        die(member);
        return true;
    }
    if (!member->style.unsteady || member->stage != IN || !cluster_chance(cluster, 1, 100))
        return false;
    cluster->totals->late++; /* the member delays its heartbeats */
    event_set(cluster, &member->client.act, cluster_pick(cluster, 1000, 8000) * CLOCK_NS_PER_MS);
    return true;
}

static void die_for_good(struct sim_member *member)
{
    struct sim_cluster *cluster = member->client.cluster;
    if (!member->style.mortal || member->dead || !cluster_chance(cluster, 1, 3))
        return;
    cluster_log(cluster, "%s: dies for good", member->client.name);
    cluster->totals->retired++;
    member->dead = true;
    client_reset(&member->client);
    let_go(member);
}

/* Return whether the member has ended forever. After the faults some members end, and the others
 * must take over their partitions. */
static bool is_dead(struct sim_member *member)
{
    if (member->client.cluster->calm && !member->decided && !spender_is_busy(&member->spender)) {
        member->decided = true;
        die_for_good(member);
    }
    return member->dead;
}

static void step(struct sim_client *client)
{
    struct sim_member *member = member_of(client);
    struct sim_cluster *cluster = client->cluster;
    client_again(client, member->style.unsteady && cluster->calm ? CALM_MS : member->style.pace_ms);
    bool closed = group_model_is_closed(cluster, member->style.group);
    client->may_be_closed =
        /* the member may send nothing for a long time, so the broker may close the idle
         * connection */
        (cluster->calm && is_twin(member)) || closed;
    if (cluster->quiet || is_dead(member) || !group_model_ready(cluster) || !client_connect(client))
        return;
    if (client->call_count <= CALLS_MAX)
        spender_step(client, &member->spender);
    if (is_simple(member)) {
        act_simple(member);
        return;
    }
    if ((cluster->calm && is_twin(member)) || misbehave(member) || member->busy ||
        client->call_count > CALLS_MAX)
        return;
    if (member->stage == OUT && closed)
        return;
    if (member->stage == OUT)
        act_out(member);
    else if (member->stage == JOINED)
        sync(member);
    else if (member->stage == IN)
        act_inside(member);
}

static void lost(struct sim_client *client)
{
    member_of(client)->busy = false;
}

static void destroy(struct sim_client *client)
{
    client_done(client);
    mem_free(member_of(client));
}

/* ---- coming to rest ---- */

void sim_members_thin(struct sim_cluster *cluster)
{
    list_foreach (node, &cluster->clients) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        if (client->destroy == destroy)
            die_for_good(member_of(client));
    }
}

static const char *group_unsettled(
    struct sim_cluster *cluster, int group, uint32_t *ret_keys, uint32_t *ret_topics)
{
    uint32_t keys = *ret_keys, topics = *ret_topics;
    int32_t generation = -1;
    list_foreach (node, &cluster->clients) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        if (client->destroy != destroy || member_of(client)->style.group != group)
            continue;
        const struct sim_member *member = member_of(client);
        if (spender_is_busy(&member->spender))
            return "a transaction is open";
        if (is_simple(member) || is_twin(member) || member->dead)
            continue;
        if (!member->decided)
            return "a member sleeps";
        if (member->stage != IN || member->busy_ns)
            return "a member is not in";
        /* the member may still wait for a delayed response, and send no heartbeat meanwhile */
        if (!is_surely_in(member)) /* this is also false while the member leaves */
            return "a member has no heartbeat";
        if (generation >= 0 && member->generation != generation)
            return "members are of different generations";
        if (keys & member->keys)
            return "a partition has two owners";
        if (member->keys & ~group_model_keys(cluster, member->topics))
            return "a member owns an unsubscribed partition";
        generation = member->generation;
        keys |= member->keys;
        topics |= member->topics;
    }
    *ret_keys = keys;
    *ret_topics = topics;
    return NULL;
}

static const char *all_are_owned(
    struct sim_cluster *cluster, int group, uint32_t keys, uint32_t topics)
{
    if (keys == group_model_keys(cluster, topics))
        return NULL;
    cluster_log(cluster, "%s: keys %x are held, of %x", group_model_group_name(group), keys,
        group_model_keys(cluster, topics));
    return "a partition has no owner";
}

static bool is_mixed(const struct sim_cluster *cluster, int group)
{
    list_foreach (node, &cluster->clients) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        if (client->destroy == destroy && member_of(client)->style.group == group)
            return member_of(client)->style.mixed;
    }
    return false;
}

const char *sim_members_unsettled(struct sim_cluster *cluster)
{
    for (int g = 0; g < GROUP_MODEL_GROUPS; g++) {
        uint32_t keys = 0, topics = 0;
        const char *why = group_unsettled(cluster, g, &keys, &topics);
        if (!why && !is_mixed(cluster, g))
            why = all_are_owned(cluster, g, keys, topics);
        if (why)
            return why;
    }
    return NULL;
}

const char *sim_mixed_unsettled(struct sim_cluster *cluster, int group)
{
    uint32_t keys = 0, topics = 0;
    const char *why = group_unsettled(cluster, group, &keys, &topics);
    if (!why)
        why = sim_kip848_members_unsettled(cluster, group, &keys, &topics);
    return why ? why : all_are_owned(cluster, group, keys, topics);
}

struct sim_client *sim_member_create(
    struct sim_cluster *cluster, int index, const struct member_style *style)
{
    struct sim_member *member = mem_zalloc(1, sizeof(*member));
    client_init(&member->client, cluster, "member", index);
    member->style = *style;
    member->topics = (1u << GROUP_MODEL_TOPICS) - 1;
    member->spender.producer = index / 2;
    if (style->fixed)
        (void)snprintf(member->instance, sizeof(member->instance), "static-%d", style->seat);
    member->client.step = step;
    member->client.lost = lost;
    member->client.destroy = destroy;
    return &member->client;
}
