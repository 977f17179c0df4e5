/*
 * See classic_group.h.
 *
 * A rebalance
 *  1. A member joins or leaves, or its session times out: the group becomes PREPARING
 *     (classic_rebalance_begin). The other members learn this from the responses to their
 *     heartbeats, and join again.
 *  2. When all members have joined, or at the rebalance timeout, classic_rebalance_complete raises
 *     the generation, chooses the protocol and answers all JoinGroup requests. Only the leader's
 *     response lists the members. The group becomes COMPLETING.
 *  3. The leader's SyncGroup request contains the assignments. They are persisted, then all waiting
 *     SyncGroup requests are answered. The group becomes STABLE.
 *
 * Failures
 *  - A member sends nothing for its session timeout: it is removed, and the other members
 *    rebalance.
 *  - A member joins but never sends SyncGroup: it is removed at the rebalance timeout.
 *  - The state cannot be persisted: the waiting requests get the error, and the members join again.
 *
 * Invariants (classic_group_check)
 *  - A JoinGroup request waits only in PREPARING, a SyncGroup request only in COMPLETING. Each
 *    request is answered at most once.
 *  - All members support a common protocol.
 *  - The leader is a member. At most one member has a given static instance id.
 *  - In STABLE every member has an assignment, which may be empty.
 *  - Every member has a session deadline; PREPARING and COMPLETING have a timer.
 * The generation never decreases; the simulations check that.
 */
#include "broker/groups/classic_group.h"

#include <errno.h>
#include <string.h>

#include "broker/groups/consumer_protocol.h"
#include "broker/persistence/mutation.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

#define NS_PER_MS INT64_C(1000000)

/* A new member sends no heartbeats while its first JoinGroup waits. As in Kafka, it is removed if
 * the rebalance takes longer than five minutes. */
#define NEW_MEMBER_TIMEOUT_NS (INT64_C(300) * 1000 * NS_PER_MS)

/* If no member has joined by the end of the rebalance timeout, the timeout starts again, with at
 * least this value. Members may request a timeout of 0, which would otherwise cause a busy loop. */
#define REJOIN_MIN_NS (100 * NS_PER_MS)

static void classic_rebalance_try_complete(struct classic_group *group, int64_t now);

const char *classic_state_name(enum classic_state state)
{
    static const char *const names[] = { "Empty", "PreparingRebalance", "CompletingRebalance",
        "Stable", "Dead" };
    return names[state];
}

void classic_member_reset_session(struct classic_member *member, int64_t now)
{
    group_deadline_set(&member->group->base, &member->deadline,
        now + member->session_timeout_ns / (MUTANT(SESSION_TOO_SHORT) ? 4 : 1));
}

/* ---- memory ---- */

static size_t classic_member_size(const struct classic_member *member)
{
    size_t size = sizeof(*member) + mem_text_size(member->id) + mem_text_size(member->instance_id) +
                  mem_text_size(member->client_id) + mem_text_size(member->client_host) +
                  member->assignment.len;
    for (size_t i = 0; i < member->protocol_count; i++)
        size += sizeof(*member->protocols) + mem_text_size(member->protocols[i].name) +
                member->protocols[i].metadata.len;
    return size;
}

void classic_member_count_bytes(struct classic_member *member)
{
    size_t size = classic_member_size(member);
    member->group->base.owner->bytes += size - member->bytes;
    member->bytes = size;
}

static size_t classic_pending_size(const struct classic_pending_member *pending)
{
    return sizeof(*pending) + mem_text_size(pending->id);
}

/* Return whether all groups together would exceed their memory limit if the member joined. */
static bool classic_join_exceeds_memory(
    const struct classic_group *group, const struct classic_join *join)
{
    const struct classic_member *member = classic_group_find_member(group, join->member_id);
    size_t size = sizeof(*member) + 2 * GROUP_MEMBER_ID_SIZE;
    for (size_t i = 0; i < join->protocol_count; i++)
        size += sizeof(*member->protocols) + join->protocols[i].name.len +
                join->protocols[i].metadata.len;
    size_t present = member ? member->bytes : 0;
    return size > present && group_exceeds_memory(&group->base, size - present);
}

/* ---- members ---- */

static void classic_member_free_protocols(struct classic_member *member)
{
    for (size_t i = 0; i < member->protocol_count; i++) {
        mem_free(member->protocols[i].name);
        group_blob_free(member->protocols[i].metadata);
    }
    mem_free(member->protocols);
    member->protocols = NULL;
    member->protocol_count = 0;
}

static void classic_member_set_protocols(
    struct classic_member *member, const struct classic_join *join)
{
    classic_member_free_protocols(member);
    member->protocols = mem_zalloc(join->protocol_count, sizeof(*member->protocols));
    member->protocol_count = join->protocol_count;
    for (size_t i = 0; i < join->protocol_count; i++) {
        member->protocols[i].name = group_text_copy(join->protocols[i].name);
        member->protocols[i].metadata = group_blob_copy(join->protocols[i].metadata);
    }
    classic_member_count_bytes(member);
}

static void classic_member_set_timeouts(
    struct classic_member *member, const struct classic_join *join)
{
    member->session_timeout_ns = join->session_timeout_ms * NS_PER_MS;
    member->rebalance_timeout_ns = join->rebalance_timeout_ms * NS_PER_MS;
}

static int classic_compare_ids(const void *key, const struct tree_node *node)
{
    const struct bytes *id = key;
    return bytes_compare(
        *id, bytes_text(container_of_const(node, struct classic_member, by_id)->id));
}

struct classic_member *classic_group_find_member(
    const struct classic_group *group, struct bytes member_id)
{
    struct tree_node *node = tree_find(&group->by_id, &member_id);
    return node ? container_of(node, struct classic_member, by_id) : NULL;
}

static struct classic_member *classic_group_find_instance(
    const struct classic_group *group, struct bytes instance_id)
{
    if (!instance_id.data)
        return NULL;
    list_foreach (node, &group->members) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        if (member->instance_id && bytes_equal_text(instance_id, member->instance_id))
            return member;
    }
    return NULL;
}

void classic_group_link_member(struct classic_group *group, struct classic_member *member)
{
    struct bytes id = bytes_text(member->id);
    list_append(&group->members, &member->link);
    tree_insert(&group->by_id, &id, &member->by_id);
    group->member_count++;
}

static void classic_group_unlink_member(struct classic_group *group, struct classic_member *member)
{
    struct bytes id = bytes_text(member->id);
    heap_remove(&group->base.deadlines, &member->deadline);
    list_remove(&member->link);
    (void)tree_remove(&group->by_id, &id);
    group->member_count--;
}

static void classic_member_destroy(struct classic_member *member)
{
    member->group->base.owner->bytes -= member->bytes;
    classic_member_free_protocols(member);
    group_blob_free(member->assignment);
    mem_free(member->id);
    mem_free(member->instance_id);
    mem_free(member->client_id);
    mem_free(member->client_host);
    mem_free(member);
}

static struct classic_pending_member *classic_pending_find(
    const struct classic_group *group, struct bytes member_id)
{
    list_foreach (node, &group->pending) {
        struct classic_pending_member *pending =
            list_entry(node, struct classic_pending_member, link);
        if (bytes_equal_text(member_id, pending->id))
            return pending;
    }
    return NULL;
}

static void classic_pending_add(struct classic_group *group, const char *id, int64_t deadline)
{
    struct classic_pending_member *pending = mem_zalloc(1, sizeof(*pending));
    pending->id = mem_strdup(id);
    group->base.owner->bytes += classic_pending_size(pending);
    list_append(&group->pending, &pending->link);
    group_deadline_set(&group->base, &pending->deadline, deadline);
}

static void classic_pending_remove(
    struct classic_group *group, struct classic_pending_member *pending)
{
    group_deadline_clear(&group->base, &pending->deadline);
    list_remove(&pending->link);
    group->base.owner->bytes -= classic_pending_size(pending);
    mem_free(pending->id);
    mem_free(pending);
}

/* ---- protocols ---- */

struct bytes classic_member_metadata(const struct classic_member *member)
{
    const char *chosen = member->group->protocol_name;
    for (size_t i = 0; chosen && i < member->protocol_count; i++) {
        if (strcmp(member->protocols[i].name, chosen) == 0)
            return member->protocols[i].metadata;
    }
    return bytes_of("", 0);
}

static bool classic_member_supports(const struct classic_member *member, const char *name)
{
    for (size_t i = 0; i < member->protocol_count; i++) {
        if (strcmp(member->protocols[i].name, name) == 0)
            return true;
    }
    return false;
}

static bool classic_group_supports(const struct classic_group *group, const char *name)
{
    list_foreach (node, &group->members) {
        if (!classic_member_supports(list_entry(node, struct classic_member, link), name))
            return false;
    }
    return true;
}

/* Return whether the request fits the group: it must have the group's protocol type, and offer a
 * protocol that all members support. */
static bool classic_join_fits_protocols(
    const struct classic_group *group, const struct classic_join *join)
{
    if (!join->protocol_type.data || join->protocol_type.len == 0 || join->protocol_count == 0)
        return false;
    if (group->member_count == 0)
        return true;
    if (!group->protocol_type || !bytes_equal_text(join->protocol_type, group->protocol_type))
        return false;
    for (size_t i = 0; i < join->protocol_count; i++) {
        char *name = group_text_copy(join->protocols[i].name);
        bool fits = classic_group_supports(group, name);
        mem_free(name);
        if (fits)
            return true;
    }
    return false;
}

/* Return the member's vote: the index in first->protocols of the candidate that `member` prefers.
 * candidates[i] is true if all members support first->protocols[i]. Returns SIZE_MAX if there is no
 * candidate. */
static size_t classic_member_vote(
    const struct classic_member *member, const struct classic_member *first, const bool *candidates)
{
    for (size_t i = 0; i < member->protocol_count; i++) {
        for (size_t k = 0; k < first->protocol_count; k++) {
            if (candidates[k] && strcmp(first->protocols[k].name, member->protocols[i].name) == 0)
                return k;
        }
    }
    return SIZE_MAX;
}

/* Return the protocol with the most votes among those that all members support, or NULL if there is
 * none. Each member votes for the protocol that it prefers. If several protocols have the most
 * votes, the first member's order decides. */
static const char *classic_group_choose_protocol(const struct classic_group *group)
{
    /* Only the first member's protocols can be chosen: the group needs a protocol that all members
     * support. */
    const struct classic_member *first =
        list_entry(list_first(&group->members), struct classic_member, link);
    bool *candidates = mem_zalloc(first->protocol_count, sizeof(*candidates));
    size_t *votes = mem_zalloc(first->protocol_count, sizeof(*votes));
    for (size_t i = 0; i < first->protocol_count; i++)
        candidates[i] = classic_group_supports(group, first->protocols[i].name);
    list_foreach (node, &group->members) {
        size_t vote =
            classic_member_vote(list_entry(node, struct classic_member, link), first, candidates);
        if (vote != SIZE_MAX)
            votes[vote]++;
    }
    const char *best = NULL;
    size_t best_votes = 0;
    for (size_t i = 0; i < first->protocol_count; i++) {
        if (votes[i] > best_votes) {
            best = first->protocols[i].name;
            best_votes = votes[i];
        }
    }
    mem_free(votes);
    mem_free(candidates);
    return best;
}

static void classic_group_set_protocol(struct classic_group *group, const char *name)
{
    group_text_set(&group->protocol_name, bytes_text_or_null(name));
}

static bool classic_protocols_equal(
    const struct classic_member *member, const struct classic_join *join)
{
    if (member->protocol_count != join->protocol_count)
        return false;
    for (size_t i = 0; i < join->protocol_count; i++) {
        if (!bytes_equal_text(join->protocols[i].name, member->protocols[i].name) ||
            !bytes_equal(join->protocols[i].metadata, member->protocols[i].metadata))
            return false;
    }
    return true;
}

/* ---- responses ---- */

static void classic_refuse_join(
    struct classic_group *group, void *token, int16_t error, struct bytes member_id)
{
    char *id = group_text_copy(bytes_or_empty(member_id));
    struct classic_join_response response = {
        .error = error, .generation = -1, .leader = "", .member_id = id
    };
    group->callbacks->join(group->callbacks->context, &group->base, token, &response);
    mem_free(id);
}

static const char *classic_leader_id(const struct classic_group *group)
{
    return group->leader ? group->leader->id : "";
}

/* Answer the member's waiting JoinGroup request, if any. */
static void classic_member_answer_join(struct classic_member *member)
{
    struct classic_group *group = member->group;
    void *token = member->join_token;
    if (!token)
        return;
    member->join_token = NULL;
    struct classic_join_response response = {
        .generation = group->generation,
        .protocol_type = group->protocol_type,
        .protocol_name = group->protocol_name,
        .leader = classic_leader_id(group),
        .member_id = member->id,
        .members = group->leader == member ? group : NULL,
    };
    group->callbacks->join(group->callbacks->context, &group->base, token, &response);
}

/* Answer the member's waiting SyncGroup request, if any, with the error or the assignment. */
static void classic_member_answer_sync(struct classic_member *member, int16_t error)
{
    struct classic_group *group = member->group;
    void *token = member->sync_token;
    if (!token)
        return;
    member->sync_token = NULL;
    struct classic_sync_response response = { .error = error };
    if (!error)
        response = (struct classic_sync_response){ KAFKA_ERROR_NONE, group->protocol_type,
            group->protocol_name, member->assignment };
    group->callbacks->sync(group->callbacks->context, &group->base, token, &response);
}

/* Answer all waiting requests of the member with the error. */
static void classic_member_refuse(struct classic_member *member, int16_t error)
{
    if (member->join_token) {
        void *token = member->join_token;
        member->join_token = NULL;
        /* The member is removed, so its id is not valid any more: do not send it back. */
        struct bytes id =
            error == KAFKA_ERROR_UNKNOWN_MEMBER_ID ? (struct bytes){ 0 } : bytes_text(member->id);
        classic_refuse_join(member->group, token, error, id);
    }
    classic_member_answer_sync(member, error);
}

/* ---- create and destroy ---- */

static const struct group_operations operations;

struct classic_group *classic_group_of(struct group *group)
{
    return group->operations == &operations ? container_of(group, struct classic_group, base)
                                            : NULL;
}

struct classic_group *classic_group_create(struct bytes id, struct group_owner *owner,
    const struct classic_limits *limits, const struct classic_callbacks *callbacks)
{
    struct classic_group *group = mem_zalloc(1, sizeof(*group));
    group_init(&group->base, &operations, id, owner);
    owner->bytes += sizeof(*group) - sizeof(group->base);
    group->limits = limits;
    group->callbacks = callbacks;
    list_init(&group->members);
    list_init(&group->pending);
    group->by_id.compare = classic_compare_ids;
    return group;
}

static void classic_destroy(struct group *base)
{
    struct classic_group *group = classic_group_from(base);
    for (struct list *node; (node = list_first(&group->members));) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        classic_group_unlink_member(group, member);
        classic_member_destroy(member);
    }
    for (struct list *node; (node = list_pop(&group->pending));) {
        struct classic_pending_member *pending =
            list_entry(node, struct classic_pending_member, link);
        group->base.owner->bytes -= classic_pending_size(pending);
        mem_free(pending->id);
        mem_free(pending);
    }
    base->owner->bytes -= sizeof(*group) - sizeof(*base);
    group_done(base);
    mem_free(group->protocol_type);
    mem_free(group->protocol_name);
    mem_free(group);
}

/* ---- rebalance ---- */

int64_t classic_group_rebalance_timeout(const struct classic_group *group)
{
    int64_t longest = 0;
    list_foreach (node, &group->members) {
        const struct classic_member *member = list_entry(node, struct classic_member, link);
        if (member->rebalance_timeout_ns > longest)
            longest = member->rebalance_timeout_ns;
    }
    return longest;
}

static void classic_timer_set(struct classic_group *group, int64_t deadline)
{
    group_deadline_set(&group->base, &group->timer, deadline);
}

static bool classic_all_joined(const struct classic_group *group)
{
    list_foreach (node, &group->members) {
        if (!list_entry(node, struct classic_member, link)->joined)
            return false;
    }
    return list_empty(&group->pending);
}

/* Remove all assignments, and answer all waiting SyncGroup requests with REBALANCE_IN_PROGRESS.
 * Called if a new rebalance begins while the group is COMPLETING. */
static void classic_cancel_syncs(struct classic_group *group, int64_t now)
{
    list_foreach (node, &group->members) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        group_blob_free(member->assignment);
        member->assignment = (struct bytes){ 0 };
        classic_member_count_bytes(member);
        /* The member sent no heartbeats while its SyncGroup request waited: restart its session
         * timeout. */
        if (member->sync_token)
            classic_member_reset_session(member, now);
        classic_member_answer_sync(member, KAFKA_ERROR_REBALANCE_IN_PROGRESS);
    }
}

static void classic_rebalance_begin(struct classic_group *group, int64_t now)
{
    if (group->state == CLASSIC_COMPLETING)
        classic_cancel_syncs(group, now);
    group->initial = group->state == CLASSIC_EMPTY;
    group->state = CLASSIC_PREPARING;
    int64_t timeout = classic_group_rebalance_timeout(group);
    if (!group->initial) {
        classic_timer_set(group, now + timeout);
        classic_rebalance_try_complete(group, now);
        return;
    }
    int64_t delay = group->limits->initial_delay_ns;
    group->member_added = false;
    group->initial_remaining_ns = timeout > delay ? timeout - delay : 0;
    classic_timer_set(group, now + (delay < timeout ? delay : timeout));
}

/* Remove the member and answer its waiting requests with the error. */
static void classic_member_remove(struct classic_member *member, int16_t error)
{
    struct classic_group *group = member->group;
    classic_member_refuse(member, error);
    classic_group_unlink_member(group, member);
    if (group->leader == member) {
        struct list *first = list_first(&group->members);
        group->leader = first ? list_entry(first, struct classic_member, link) : NULL;
    }
    classic_member_destroy(member);
}

/* Remove the dynamic members that did not join; static members stay until their session times
 * out. */
static void classic_remove_absent(struct classic_group *group)
{
    list_foreach_safe (node, following, &group->members) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        if (!member->joined && !member->instance_id)
            classic_member_remove(member, KAFKA_ERROR_UNKNOWN_MEMBER_ID);
    }
}

/* If the leader has not joined in this rebalance, choose a new leader among the members that have
 * joined. Returns false if no member has joined. */
static bool classic_elect_leader(struct classic_group *group)
{
    if (group->leader && group->leader->joined)
        return true;
    list_foreach (node, &group->members) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        if (member->joined) {
            group->leader = member;
            return true;
        }
    }
    return false;
}

static void classic_become_empty(struct classic_group *group)
{
    group->generation++;
    group->state = CLASSIC_EMPTY;
    classic_group_set_protocol(group, NULL);
    group->leader = NULL;
    (void)group_persist(&group->base); /* an error is harmless: no response depends on this row */
}

/* Start the rebalance timeout again, so that the members can join. */
static void classic_retry_join(struct classic_group *group, int64_t now)
{
    int64_t wait = classic_group_rebalance_timeout(group);
    classic_timer_set(group, now + (wait > REJOIN_MIN_NS ? wait : REJOIN_MIN_NS));
}

/* Answer all waiting requests with the error, so that the members join again. Called if the new
 * generation could not be persisted. */
static void classic_refuse_joins(struct classic_group *group, int16_t error, int64_t now)
{
    group->state = CLASSIC_PREPARING;
    list_foreach (node, &group->members) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        member->joined = false;
        classic_member_refuse(member, error);
    }
    classic_retry_join(group, now);
}

static void classic_rebalance_complete(struct classic_group *group, int64_t now)
{
    group_deadline_clear(&group->base, &group->timer);
    classic_remove_absent(group);
    if (group->member_count == 0) {
        classic_become_empty(group);
        return;
    }
    if (!classic_elect_leader(group)) {
        classic_retry_join(group, now); /* only static members are left, and none has joined */
        return;
    }
    group->generation += !MUTANT(GENERATION_STAYS);
    group->state = CLASSIC_COMPLETING;
    classic_group_set_protocol(group, classic_group_choose_protocol(group));
    /* Persist the generation before any member learns it, so that it is not used again after a
     * crash. */
    int16_t error = MUTANT(GENERATION_NOT_SAVED) ? KAFKA_ERROR_NONE : group_persist(&group->base);
    if (error) {
        classic_refuse_joins(group, error, now);
        return;
    }
    list_foreach (node, &group->members) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        /* Also restart the session of members whose connection closed while their JoinGroup request
         * waited, so that they have time to connect again. */
        if (member->joined)
            classic_member_reset_session(member, now);
        member->synced = member->is_new = member->joined = false;
        classic_member_answer_join(member);
    }
    classic_timer_set(group, now + classic_group_rebalance_timeout(group));
}

static void classic_rebalance_try_complete(struct classic_group *group, int64_t now)
{
    if (group->state == CLASSIC_PREPARING && !group->initial && classic_all_joined(group))
        classic_rebalance_complete(group, now);
}

/* Handle the end of the initial delay. If members have joined during the delay, extend it, up to
 * the rebalance timeout. Otherwise complete the rebalance. */
static void classic_initial_delay_expire(struct classic_group *group, int64_t now)
{
    if (!group->member_added || group->initial_remaining_ns == 0) {
        group->initial = false;
        classic_rebalance_complete(group, now);
        return;
    }
    int64_t delay = group->limits->initial_delay_ns;
    if (delay > group->initial_remaining_ns)
        delay = group->initial_remaining_ns;
    group->initial_remaining_ns -= delay;
    group->member_added = false;
    classic_timer_set(group, now + delay);
}

/* Remove the members that joined but did not send SyncGroup within the rebalance timeout. If there
 * were any, begin a new rebalance. */
static void classic_remove_unsynced(struct classic_group *group, int64_t now)
{
    bool removed = false;
    list_foreach_safe (node, following, &group->members) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        if (!member->synced && !member->sync_token) {
            classic_member_remove(member, KAFKA_ERROR_UNKNOWN_MEMBER_ID);
            removed = true;
        }
    }
    if (removed)
        classic_rebalance_begin(group, now);
}

static void classic_rebalance_after_removal(struct classic_group *group, int64_t now)
{
    if (group->state == CLASSIC_STABLE || group->state == CLASSIC_COMPLETING)
        classic_rebalance_begin(group, now);
    else
        classic_rebalance_try_complete(group, now);
}

static void classic_rebalance_after_join(struct classic_group *group, int64_t now)
{
    if (group->state == CLASSIC_PREPARING)
        classic_rebalance_try_complete(group, now);
    else
        classic_rebalance_begin(group, now);
}

/* ---- JoinGroup ---- */

static struct classic_member *classic_member_create(struct classic_group *group,
    const struct classic_join *join, struct bytes id, void *token, int64_t now)
{
    struct classic_member *member = mem_zalloc(1, sizeof(*member));
    member->group = group;
    member->id = group_text_copy(id);
    member->instance_id = group_text_copy(join->instance_id);
    member->client_id = group_text_copy(bytes_or_empty(join->client_id));
    member->client_host = mem_strdup(join->client_host);
    classic_member_set_timeouts(member, join);
    classic_member_set_protocols(member, join);
    if (group->member_count == 0) {
        group_text_set(&group->protocol_type, join->protocol_type);
        group->leader = member;
    }
    classic_group_link_member(group, member);
    member->is_new = member->joined = true;
    member->join_token = token;
    if (group->state == CLASSIC_PREPARING)
        group->member_added = true;
    group_deadline_set(&group->base, &member->deadline, now + NEW_MEMBER_TIMEOUT_NS);
    return member;
}

static void classic_member_rejoin(
    struct classic_member *member, const struct classic_join *join, void *token, int64_t now)
{
    struct classic_group *group = member->group;
    /* The client has sent JoinGroup again, for example on a new connection: answer the old
     * request. */
    if (member->join_token)
        classic_member_refuse(member, KAFKA_ERROR_REBALANCE_IN_PROGRESS);
    if (!MUTANT(SUBSCRIPTION_OF_FIRST_JOIN))
        classic_member_set_protocols(member, join);
    classic_member_set_timeouts(member, join);
    classic_member_reset_session(member, now);
    member->join_token = token;
    member->joined = true;
    classic_rebalance_after_join(group, now);
}

/* Give the static member a new member id, so that the group refuses requests of the client that has
 * the old id. Answers this client's waiting requests with FENCED_INSTANCE_ID. Returns the old id,
 * which the caller must free. */
static char *classic_member_replace_id(struct classic_member *member)
{
    struct classic_group *group = member->group;
    char new_id[GROUP_MEMBER_ID_SIZE];
    group->base.owner->member_id(
        group->base.owner->context, bytes_text(member->instance_id), new_id, sizeof(new_id));
    classic_member_refuse(member, KAFKA_ERROR_FENCED_INSTANCE_ID);
    char *old_id = member->id;
    struct bytes old_key = bytes_text(old_id), new_key = bytes_text(new_id);
    (void)tree_remove(&group->by_id, &old_key);
    member->id = mem_strdup(new_id);
    tree_insert(&group->by_id, &new_key, &member->by_id);
    return old_id;
}

/* Handle the JoinGroup request of a static member that has restarted, and thus has no member id
 * yet. If the group is STABLE and its protocol stays the same, the member takes over its old
 * assignment without a rebalance. */
static void classic_static_member_rejoin(
    struct classic_member *member, const struct classic_join *join, void *token, int64_t now)
{
    struct classic_group *group = member->group;
    char *old_id = classic_member_replace_id(member);
    classic_member_set_protocols(member, join);
    const char *chosen = classic_group_choose_protocol(group);
    bool same = chosen && group->protocol_name && strcmp(chosen, group->protocol_name) == 0;
    if (group->state != CLASSIC_STABLE || !same) {
        mem_free(old_id);
        classic_member_rejoin(member, join, token, now);
        return;
    }
    classic_member_set_timeouts(member, join);
    classic_member_reset_session(member, now);
    int16_t error = group_persist(&group->base);
    if (error) {
        classic_refuse_join(group, token, error, bytes_text(member->id));
        mem_free(old_id);
        return;
    }
    bool leads = group->leader == member;
    struct classic_join_response response = {
        .generation = group->generation,
        .protocol_type = group->protocol_type,
        .protocol_name = group->protocol_name,
        .leader = classic_leader_id(group),
        .member_id = member->id,
    };
    if (leads && join->can_skip_assignment) {
        response.skip_assignment = true;
        response.members = group;
    } else if (leads) {
        /* A client that does not know skip_assignment would assign all partitions again if it
         * learned that it is the leader. So the response names the member's old id as the
         * leader. */
        response.leader = old_id;
    }
    group->callbacks->join(group->callbacks->context, &group->base, token, &response);
    mem_free(old_id);
}

/* Process a JoinGroup request without a member id. It comes from a new member, or from a static
 * member that has restarted. */
static void classic_join_without_id(
    struct classic_group *group, const struct classic_join *join, void *token, int64_t now)
{
    struct classic_member *member = classic_group_find_instance(group, join->instance_id);
    if (member) {
        classic_static_member_rejoin(member, join, token, now);
        return;
    }
    char id[GROUP_MEMBER_ID_SIZE];
    struct bytes prefix =
        join->instance_id.data ? join->instance_id : bytes_or_empty(join->client_id);
    group->base.owner->member_id(group->base.owner->context, prefix, id, sizeof(id));
    if (join->require_member_id && !join->instance_id.data) {
        classic_pending_add(group, id, now + join->session_timeout_ms * NS_PER_MS);
        classic_refuse_join(group, token, KAFKA_ERROR_MEMBER_ID_REQUIRED, bytes_text(id));
        return;
    }
    (void)classic_member_create(group, join, bytes_text(id), token, now);
    classic_rebalance_after_join(group, now);
}

/* Set `*ret_member` to the member that a request names. Returns a Kafka error if the group has no
 * such member, or if the instance id belongs to another member. */
static int16_t classic_check_member(struct classic_group *group, struct bytes member_id,
    struct bytes instance_id, struct classic_member **ret_member)
{
    struct classic_member *member = classic_group_find_member(group, member_id);
    if (instance_id.data) {
        struct classic_member *owner = classic_group_find_instance(group, instance_id);
        if (!owner)
            return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
        if (MUTANT(STATIC_MEMBER_NOT_FENCED))
            member = owner;
        if (owner != member)
            return KAFKA_ERROR_FENCED_INSTANCE_ID;
    }
    if (!member)
        return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    *ret_member = member;
    return KAFKA_ERROR_NONE;
}

/* Process a JoinGroup request with a member id: add the pending member, let an existing member
 * rejoin, or repeat the member's last response. */
static void classic_join_with_id(
    struct classic_group *group, const struct classic_join *join, void *token, int64_t now)
{
    struct classic_pending_member *pending = classic_pending_find(group, join->member_id);
    if (pending) {
        classic_pending_remove(group, pending);
        (void)classic_member_create(group, join, join->member_id, token, now);
        classic_rebalance_after_join(group, now);
        return;
    }
    struct classic_member *member;
    int16_t error = classic_check_member(group, join->member_id, join->instance_id, &member);
    if (error) {
        classic_refuse_join(group, token, error, join->member_id);
        return;
    }
    /* If the leader of a STABLE group joins again, it wants a rebalance. Any other member may just
     * have missed its last JoinGroup response, and then needs only that response again. */
    bool may_repeat = group->state == CLASSIC_COMPLETING ||
                      (group->state == CLASSIC_STABLE && group->leader != member);
    if (!may_repeat || !classic_protocols_equal(member, join)) {
        classic_member_rejoin(member, join, token, now);
        return;
    }
    /* The member has repeated its last request: repeat the response. */
    classic_member_reset_session(member, now);
    member->join_token = token;
    classic_member_answer_join(member);
}

/* Return whether group.max.size allows the member to join. During a rebalance, only the members
 * that have already joined count. If the group is full and the joining member belongs to the last
 * generation, this function also removes that member from the group. */
static bool classic_has_room(
    struct classic_group *group, const struct classic_join *join, int64_t now)
{
    struct classic_member *member = join->member_id.len
                                        ? classic_group_find_member(group, join->member_id)
                                        : classic_group_find_instance(group, join->instance_id);
    if (group->state != CLASSIC_PREPARING)
        return member || group->member_count < group->limits->members_max;
    size_t joined = 0;
    list_foreach (node, &group->members)
        joined += list_entry(node, struct classic_member, link)->joined;
    if ((member && member->joined) || joined < group->limits->members_max)
        return true;
    if (member) {
        classic_member_remove(member, KAFKA_ERROR_UNKNOWN_MEMBER_ID);
        classic_rebalance_after_removal(group, now);
    }
    return false;
}

static void classic_join(
    struct group *base, const struct classic_join *join, void *token, int64_t now)
{
    struct classic_group *group = classic_group_from(base);
    if (join->session_timeout_ms < group->limits->session_min_ms ||
        join->session_timeout_ms > group->limits->session_max_ms) {
        classic_refuse_join(group, token, KAFKA_ERROR_INVALID_SESSION_TIMEOUT, join->member_id);
        return;
    }
    if (join->protocol_count > CLASSIC_PROTOCOLS_MAX || !classic_join_fits_protocols(group, join)) {
        classic_refuse_join(group, token, KAFKA_ERROR_INCONSISTENT_GROUP_PROTOCOL, join->member_id);
        return;
    }
    if (!classic_has_room(group, join, now) || classic_join_exceeds_memory(group, join)) {
        classic_refuse_join(group, token, KAFKA_ERROR_GROUP_MAX_SIZE_REACHED, (struct bytes){ 0 });
        return;
    }
    if (join->member_id.len == 0)
        classic_join_without_id(group, join, token, now);
    else
        classic_join_with_id(group, join, token, now);
}

/* ---- SyncGroup ---- */

/* Store the leader's assignments. Members that the leader has left out get an empty assignment. */
static void classic_set_assignments(struct classic_group *group, const struct classic_sync *sync)
{
    list_foreach (node, &group->members) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        struct bytes assignment = bytes_of("", 0);
        for (size_t i = 0; i < sync->assignment_count; i++) {
            if (bytes_equal_text(sync->assignments[i].member_id, member->id))
                assignment = sync->assignments[i].assignment;
        }
        group_blob_free(member->assignment);
        member->assignment = group_blob_copy(assignment);
        classic_member_count_bytes(member);
    }
}

/* Return whether a SyncGroup request is too large. Its assignments must fit into the memory limit.
 * Their number must not be far above the number of members, because the list is searched once for
 * each member. */
static bool classic_sync_is_too_large(
    const struct classic_group *group, const struct classic_sync *sync)
{
    size_t size = 0;
    for (size_t i = 0; i < sync->assignment_count; i++)
        size += sync->assignments[i].assignment.len;
    return sync->assignment_count > 2 * group->member_count + 16 ||
           group_exceeds_memory(&group->base, size);
}

/* Persist the assignments and answer the waiting SyncGroup requests. If the assignments cannot be
 * persisted, the requests get the error and a new rebalance begins. */
static void classic_become_stable(struct classic_group *group, int64_t now)
{
    group->state = CLASSIC_STABLE;
    int16_t error = MUTANT(ASSIGNMENT_NOT_SAVED) ? KAFKA_ERROR_NONE : group_persist(&group->base);
    if (error) {
        group->state = CLASSIC_COMPLETING;
        list_foreach (node, &group->members)
            classic_member_answer_sync(list_entry(node, struct classic_member, link), error);
        classic_rebalance_begin(group, now);
        return;
    }
    group_deadline_clear(&group->base, &group->timer);
    bool all_synced = true;
    list_foreach (node, &group->members) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        all_synced &= member->synced;
        if (member->sync_token)
            classic_member_reset_session(member, now);
        classic_member_answer_sync(member, KAFKA_ERROR_NONE);
    }
    /* Members that have not sent SyncGroup yet must do so within the rebalance timeout. */
    if (!all_synced)
        classic_timer_set(group, now + classic_group_rebalance_timeout(group));
}

static int16_t classic_check_sync(struct classic_group *group, const struct classic_sync *sync,
    struct classic_member **ret_member)
{
    int16_t error = classic_check_member(group, sync->member_id, sync->instance_id, ret_member);
    if (error)
        return error;
    if (sync->generation != group->generation && !MUTANT(SYNC_OF_ANY_GENERATION))
        return KAFKA_ERROR_ILLEGAL_GENERATION;
    if ((sync->protocol_type.data &&
            (!group->protocol_type ||
                !bytes_equal_text(sync->protocol_type, group->protocol_type))) ||
        (sync->protocol_name.data && group->protocol_name &&
            !bytes_equal_text(sync->protocol_name, group->protocol_name)))
        return KAFKA_ERROR_INCONSISTENT_GROUP_PROTOCOL;
    if (group->state == CLASSIC_PREPARING)
        return KAFKA_ERROR_REBALANCE_IN_PROGRESS;
    if (classic_sync_is_too_large(group, sync))
        return KAFKA_ERROR_GROUP_MAX_SIZE_REACHED;
    return group->state == CLASSIC_EMPTY ? KAFKA_ERROR_UNKNOWN_MEMBER_ID : KAFKA_ERROR_NONE;
}

static void classic_sync(
    struct group *base, const struct classic_sync *sync, void *token, int64_t now)
{
    struct classic_group *group = classic_group_from(base);
    struct classic_member *member = NULL;
    int16_t error = classic_check_sync(group, sync, &member);
    if (error) {
        struct classic_sync_response response = { .error = error };
        group->callbacks->sync(group->callbacks->context, &group->base, token, &response);
        return;
    }
    /* If an older SyncGroup request of the member still waits, answer it now. */
    classic_member_answer_sync(member, KAFKA_ERROR_REBALANCE_IN_PROGRESS);
    member->sync_token = token;
    member->synced = true;
    classic_member_reset_session(member, now);
    if (group->state == CLASSIC_STABLE) {
        classic_member_answer_sync(member, KAFKA_ERROR_NONE);
    } else if (group->leader == member) {
        classic_set_assignments(group, sync);
        classic_become_stable(group, now);
    }
}

/* ---- Heartbeat, LeaveGroup, offsets ---- */

static int16_t classic_heartbeat(struct group *base, struct bytes member_id,
    struct bytes instance_id, int32_t generation, int64_t now)
{
    struct classic_group *group = classic_group_from(base);
    struct classic_member *member;
    int16_t error = classic_check_member(group, member_id, instance_id, &member);
    if (error)
        return error;
    if (group->state == CLASSIC_EMPTY)
        return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    if (generation != group->generation && !MUTANT(HEARTBEAT_OF_ANY_GENERATION))
        return KAFKA_ERROR_ILLEGAL_GENERATION;
    classic_member_reset_session(member, now);
    return group->state == CLASSIC_PREPARING ? KAFKA_ERROR_REBALANCE_IN_PROGRESS : KAFKA_ERROR_NONE;
}

static int16_t classic_leave(
    struct group *base, struct bytes member_id, struct bytes instance_id, int64_t now)
{
    struct classic_group *group = classic_group_from(base);
    struct classic_pending_member *pending = classic_pending_find(group, member_id);
    if (pending && !instance_id.data) {
        classic_pending_remove(group, pending);
        /* A pending member has got a member id, but has not joined yet. As in Kafka, the group
         * rebalances even if only such a member leaves. */
        group->members_left = true;
        return KAFKA_ERROR_NONE;
    }
    struct classic_member *member;
    if (instance_id.data && member_id.len == 0) {
        /* An admin client removes a static member by its instance id. */
        member = classic_group_find_instance(group, instance_id);
        if (!member)
            return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    } else {
        int16_t error = classic_check_member(group, member_id, instance_id, &member);
        if (error)
            return error;
    }
    classic_member_remove(member, KAFKA_ERROR_UNKNOWN_MEMBER_ID);
    group->members_left = true;
    return KAFKA_ERROR_NONE;
}

static void classic_after_leave(struct group *base, int64_t now)
{
    struct classic_group *group = classic_group_from(base);
    if (group->members_left)
        classic_rebalance_after_removal(group, now);
    group->members_left = false;
}

/* Check whether the client may commit offsets. A simple consumer (generation -1, no member id) may
 * commit offsets while the group has no members. The producer of a transaction need not be a
 * member, and may commit offsets during a rebalance (KIP-447). */
static int16_t classic_check_commit(
    struct group *base, struct group_offset_client *client, int64_t now)
{
    struct classic_group *group = classic_group_from(base);
    bool unnamed = client->member_id.len == 0 && !client->instance_id.data;
    if (client->epoch < 0 && group->state == CLASSIC_EMPTY)
        return KAFKA_ERROR_NONE; /* even if a simple consumer sends a member id */
    if (client->epoch < 0 && unnamed)
        return client->transactional ? KAFKA_ERROR_NONE : KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    struct classic_member *member;
    int16_t error = classic_check_member(group, client->member_id, client->instance_id, &member);
    if (error)
        return error;
    if (client->epoch != group->generation && !MUTANT(COMMIT_OF_ANY_GENERATION))
        return KAFKA_ERROR_ILLEGAL_GENERATION;
    classic_member_reset_session(member, now);
    return group->state == CLASSIC_COMPLETING && !client->transactional
               ? KAFKA_ERROR_REBALANCE_IN_PROGRESS
               : KAFKA_ERROR_NONE;
}

static void classic_forget_token(struct group *base, const void *token)
{
    struct classic_group *group = classic_group_from(base);
    list_foreach (node, &group->members) {
        struct classic_member *member = list_entry(node, struct classic_member, link);
        if (member->join_token == token)
            member->join_token = NULL;
        if (member->sync_token == token)
            member->sync_token = NULL;
    }
}

/* ---- timeouts ---- */

static void classic_timer_expire(struct classic_group *group, int64_t now)
{
    if (group->state == CLASSIC_PREPARING && group->initial) {
        classic_initial_delay_expire(group, now);
    } else if (group->state == CLASSIC_PREPARING && MUTANT(REBALANCE_NEVER_ENDS)) {
        classic_timer_set(group, now + classic_group_rebalance_timeout(group));
    } else if (group->state == CLASSIC_PREPARING) {
        classic_rebalance_complete(group, now);
    } else if (group->state == CLASSIC_COMPLETING || group->state == CLASSIC_STABLE) {
        classic_remove_unsynced(group, now);
    }
}

static void classic_session_expire(struct classic_member *member, int64_t now)
{
    struct classic_group *group = member->group;
    /* A member sends no heartbeats while one of its requests waits, so its session is extended. New
     * members are an exception, as in Kafka: a member is removed if its first JoinGroup request has
     * waited for NEW_MEMBER_TIMEOUT_NS. */
    bool waits = !member->is_new && (member->join_token || member->sync_token);
    if (waits || MUTANT(SESSION_NEVER_ENDS)) {
        classic_member_reset_session(member, now);
        return;
    }
    classic_member_remove(member, KAFKA_ERROR_UNKNOWN_MEMBER_ID);
    classic_rebalance_after_removal(group, now);
}

static void classic_expire(struct group *base, struct heap_node *node, int64_t now)
{
    struct classic_group *group = classic_group_from(base);
    if (node == &group->timer) {
        classic_timer_expire(group, now);
        return;
    }
    list_foreach (at, &group->members) {
        struct classic_member *member = list_entry(at, struct classic_member, link);
        if (&member->deadline == node) {
            classic_session_expire(member, now);
            return;
        }
    }
    list_foreach (at, &group->pending) {
        struct classic_pending_member *pending =
            list_entry(at, struct classic_pending_member, link);
        if (&pending->deadline == node) {
            classic_pending_remove(group, pending);
            classic_rebalance_try_complete(group, now);
            return;
        }
    }
}

/* ---- conversion from and to a consumer group ---- */

void classic_group_refuse_waiting(struct classic_group *group)
{
    list_foreach (node, &group->members)
        classic_member_refuse(
            list_entry(node, struct classic_member, link), KAFKA_ERROR_REBALANCE_IN_PROGRESS);
}

void classic_group_import_member(struct classic_group *group, const struct classic_join *join,
    struct bytes assignment, int64_t now)
{
    struct classic_member *member = classic_member_create(group, join, join->member_id, NULL, now);
    member->is_new = member->joined = false;
    member->synced = true;
    member->assignment = group_blob_copy(assignment);
    classic_member_count_bytes(member);
    classic_member_reset_session(member, now);
}

void classic_group_import_done(
    struct classic_group *group, int32_t generation, bool rebalance, int64_t now)
{
    group->generation = generation;
    classic_group_set_protocol(
        group, group->member_count ? classic_group_choose_protocol(group) : NULL);
    group->state = CLASSIC_STABLE;
    if (rebalance)
        classic_rebalance_begin(group, now);
}

/* ---- invariants ---- */

static void classic_member_check(const struct classic_member *member)
{
    const struct classic_group *group = member->group;
    CHECK(classic_group_find_member(group, bytes_text(member->id)) == member);
    CHECK(!classic_pending_find(group, bytes_text(member->id)));
    if (member->instance_id)
        CHECK(classic_group_find_instance(group, bytes_text(member->instance_id)) == member);
    CHECK(heap_node_in(&member->deadline));
    CHECK(member->bytes == classic_member_size(member));
    CHECK(!member->joined || group->state == CLASSIC_PREPARING);
    CHECK(!member->join_token || member->joined);
    CHECK(!member->sync_token || (member->synced && group->state == CLASSIC_COMPLETING));
    CHECK(member->assignment.data || group->state != CLASSIC_STABLE);
}

void classic_group_check(const struct group *base)
{
    const struct classic_group *group = classic_group_from(base);
    size_t count = 0;
    list_foreach (node, &group->members) {
        const struct classic_member *member = list_entry(node, struct classic_member, link);
        CHECK(member->group == group);
        classic_member_check(member);
        count++;
    }
    CHECK(count == group->member_count && count == group->by_id.count);
    list_foreach (node, &group->pending)
        CHECK(heap_node_in(&list_entry(node, struct classic_pending_member, link)->deadline));
    if (group->leader)
        CHECK(classic_group_find_member(group, bytes_text(group->leader->id)) == group->leader);
    if (count)
        CHECK(classic_group_choose_protocol(group));
    switch (group->state) {
    case CLASSIC_EMPTY: CHECK(count == 0 && !group->leader && !group->protocol_name); break;
    case CLASSIC_PREPARING: CHECK(heap_node_in(&group->timer)); break;
    case CLASSIC_COMPLETING:
        CHECK(heap_node_in(&group->timer));
        CHECK(count > 0 && group->leader && group->protocol_name);
        break;
    case CLASSIC_STABLE: CHECK(count > 0 && group->protocol_name); break;
    case CLASSIC_DEAD: CHECK(false);
    }
}

/* ---- table of operations ---- */

static const char *classic_state_of(const struct group *base)
{
    return classic_state_name(classic_group_from(base)->state);
}

static const char *classic_protocol_type(const struct group *base)
{
    const char *type = classic_group_from(base)->protocol_type;
    return type ? type : "";
}

static bool classic_each_subscribed_topic(
    const struct group *base, void (*each)(void *context, struct bytes topic), void *context)
{
    const struct classic_group *group = classic_group_from(base);
    if (group->state != CLASSIC_EMPTY && !group->protocol_name)
        return false;
    list_foreach (node, &group->members) {
        const struct classic_member *member = list_entry(node, struct classic_member, link);
        struct consumer_subscription subscription;
        if (consumer_subscription_read(&subscription, classic_member_metadata(member)) < 0)
            return false;
        for (int32_t i = 0; i < subscription.body.topics_count; i++)
            each(context, subscription.body.topics[i]);
        consumer_subscription_done(&subscription);
    }
    return true;
}

/* Return when the retention period of the group's offsets starts. The rules are those of Kafka 4.3,
 * except for the difference that offset_expiry.h describes. A group without a protocol type never
 * had members. No offset expires while the subscriptions are unknown, which is the case during a
 * rebalance and for members that are not consumers. */
static enum group_retention classic_retention(const struct group *base)
{
    const struct classic_group *group = classic_group_from(base);
    if (!group->protocol_type)
        return GROUP_OFFSETS_BY_COMMIT;
    if (group->state == CLASSIC_EMPTY)
        return GROUP_OFFSETS_BY_STATE;
    return group->state == CLASSIC_STABLE && strcmp(group->protocol_type, "consumer") == 0
               ? GROUP_OFFSETS_BY_COMMIT
               : GROUP_KEEPS_OFFSETS;
}

static bool classic_is_empty(const struct group *base)
{
    return classic_group_from(base)->state == CLASSIC_EMPTY;
}

static int classic_load_member(struct group *base, struct bytes id, struct bytes row, int64_t now)
{
    return -EBADMSG; /* a classic group has no rows for members: they are in the group's row */
}

static const struct group_operations operations = {
    .kind = GROUP_CLASSIC,
    .type_name = "classic",
    .destroy = classic_destroy,
    .state_name = classic_state_of,
    .protocol_type = classic_protocol_type,
    .is_empty = classic_is_empty,
    .each_subscribed_topic = classic_each_subscribed_topic,
    .retention = classic_retention,
    .expire = classic_expire,
    .save = classic_group_save,
    .load = classic_group_load,
    .load_member = classic_load_member,
    .check_commit = classic_check_commit,
    .join = classic_join,
    .sync = classic_sync,
    .heartbeat = classic_heartbeat,
    .leave = classic_leave,
    .after_leave = classic_after_leave,
    .forget_token = classic_forget_token,
    .check = classic_group_check,
};
