/*
 * Members of a consumer group that speak the classic protocol (KIP-848, online migration). Their
 * JoinGroup request has the effect of a ConsumerGroupHeartbeat, and SyncGroup returns the
 * assignment that the broker has computed. Heartbeat returns REBALANCE_IN_PROGRESS when the member
 * must join again to get a new assignment.
 *
 * A migration
 *  1. A member that speaks the consumer protocol joins a classic group: consumer_group_from_classic
 *     converts the group.
 *  2. Each classic member gets REBALANCE_IN_PROGRESS, reports the partitions that it owns with
 *     JoinGroup, sends SyncGroup, and continues to read.
 *  3. If the last member that speaks the consumer protocol leaves, consumer_group_to_classic
 *     converts the group back.
 *
 * A member that does not send the expected JoinGroup or SyncGroup within its rebalance timeout is
 * removed (classic_timeout).
 */
#include "broker/groups/consumer_group.h"

#include <string.h>

#include "broker/groups/consumer_protocol.h"
#include "broker/persistence/mutation.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

#define NS_PER_MS INT64_C(1000000)

/* Start the timeout for the member's next JoinGroup or SyncGroup request. */
static void consumer_set_classic_timeout(struct consumer_member *member, int64_t now)
{
    group_deadline_set(&member->group->base, &member->classic_timeout,
        now + member->rebalance_timeout_ms * NS_PER_MS);
}

/* ---- protocols ---- */

static bool consumer_classic_supports(const struct consumer_classic *classic, struct bytes name)
{
    for (size_t i = 0; i < classic->protocol_count; i++)
        if (bytes_equal_text(name, classic->protocols[i].name))
            return true;
    return false;
}

static bool consumer_classic_members_support(const struct consumer_group *group, struct bytes name)
{
    list_foreach (node, &group->members) {
        const struct consumer_member *member = list_entry(node, struct consumer_member, link);
        if (member->classic && !consumer_classic_supports(member->classic, name))
            return false;
    }
    return true;
}

static bool consumer_join_fits_protocols(
    const struct consumer_group *group, const struct classic_join *join)
{
    if (!join->protocol_type.data || !bytes_equal_text(join->protocol_type, "consumer") ||
        join->protocol_count > CLASSIC_PROTOCOLS_MAX)
        return false;
    for (size_t i = 0; i < join->protocol_count; i++)
        if (consumer_classic_members_support(group, join->protocols[i].name))
            return true;
    return false;
}

static void consumer_member_set_classic(
    struct consumer_member *member, const struct classic_join *join)
{
    consumer_member_free_classic(member);
    struct consumer_classic *classic = mem_zalloc(1, sizeof(*classic));
    classic->session_timeout_ms = join->session_timeout_ms;
    classic->protocols = mem_zalloc(join->protocol_count, sizeof(*classic->protocols));
    classic->protocol_count = join->protocol_count;
    for (size_t i = 0; i < join->protocol_count; i++) {
        classic->protocols[i].name = group_text_copy(join->protocols[i].name);
        classic->protocols[i].metadata = group_blob_copy(join->protocols[i].metadata);
    }
    member->classic = classic;
}

/* ---- JoinGroup ---- */

static void consumer_refuse_join(
    struct consumer_group *group, void *token, int16_t error, struct bytes member_id)
{
    const struct classic_callbacks *callbacks = group->callbacks->classic;
    char *id = mem_strndup(member_id.len ? (const char *)member_id.data : "", member_id.len);
    struct classic_join_response response = {
        .error = error, .generation = -1, .leader = "", .member_id = id
    };
    callbacks->join(callbacks->context, &group->base, token, &response);
    mem_free(id);
}

static int16_t consumer_check_join(
    const struct consumer_group *group, const struct classic_join *join)
{
    struct consumer_settings settings;
    group->callbacks->settings(group->callbacks->context, &group->base, &settings);
    size_t size = sizeof(struct consumer_member) + 2 * GROUP_MEMBER_ID_SIZE;
    for (size_t i = 0; i < join->protocol_count; i++)
        size += sizeof(struct classic_protocol) + join->protocols[i].name.len +
                2 * join->protocols[i].metadata.len;
    bool known = join->member_id.len && consumer_group_find_member(group, join->member_id);
    if (settings.classic_refused)
        return KAFKA_ERROR_INCONSISTENT_GROUP_PROTOCOL;
    if (join->session_timeout_ms < settings.classic_session_min_ms ||
        join->session_timeout_ms > settings.classic_session_max_ms)
        return KAFKA_ERROR_INVALID_SESSION_TIMEOUT;
    if ((group->member_count >= settings.members_max && !known) ||
        group_exceeds_memory(&group->base, size))
        return KAFKA_ERROR_GROUP_MAX_SIZE_REACHED;
    /* Member ids are stored as C strings and are part of row keys, so they must not contain a NUL
     * or be too long. */
    if (join->member_id.len > CONSUMER_MEMBER_ID_LEN_MAX ||
        (join->member_id.len && memchr(join->member_id.data, 0, join->member_id.len)))
        return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    return consumer_join_fits_protocols(group, join) ? KAFKA_ERROR_NONE
                                                     : KAFKA_ERROR_INCONSISTENT_GROUP_PROTOCOL;
}

/* Return the member for a JoinGroup request. Adds a new member if needed; a restarted static member
 * replaces its predecessor. On failure, sets `*ret_error` and returns NULL. */
static struct consumer_member *consumer_join_member(struct consumer_group *group,
    const struct classic_join *join, struct bytes id, int16_t *ret_error)
{
    struct consumer_member *instance = consumer_group_find_instance(group, join->instance_id);
    struct consumer_member *member = consumer_group_find_member(group, id);
    *ret_error = KAFKA_ERROR_NONE;
    if (!join->instance_id.data)
        return member ? member : consumer_group_add_member(group, id);
    if (join->member_id.len == 0) {
        member = instance ? consumer_group_replace_member(instance, id)
                          : consumer_group_add_member(group, id);
        group_text_set(&member->instance_id, join->instance_id);
        return member;
    }
    if (!instance)
        *ret_error = KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    else if (instance != member)
        *ret_error = KAFKA_ERROR_FENCED_INSTANCE_ID;
    return *ret_error ? NULL : member;
}

/* Store the fields of the JoinGroup request. Returns whether the subscription has changed. */
static bool consumer_member_store_join(struct consumer_member *member,
    const struct classic_join *join, const struct consumer_subscription *subscription)
{
    bool subscribed = member->regex && member->regex[0];
    group_text_set(&member->client_id, bytes_or_empty(join->client_id));
    group_text_set(&member->client_host, bytes_text(join->client_host));
    group_text_set(&member->rack_id, subscription->body.rack_id);
    group_text_set(&member->regex, (struct bytes){ 0 });
    group_text_set(&member->assignor, (struct bytes){ 0 });
    if (member->epoch == CONSUMER_EPOCH_LEAVE_STATIC)
        member->epoch = 0;
    member->rebalance_timeout_ms = join->rebalance_timeout_ms;
    size_t count = (size_t)subscription->body.topics_count;
    if (!name_list_matches(&member->names, subscription->body.topics, count)) {
        name_list_set(&member->names, subscription->body.topics, count);
        subscribed = true;
    }
    consumer_member_set_classic(member, join);
    member->changed = true;
    consumer_member_count_bytes(member);
    return subscribed;
}

static void consumer_answer_join(struct consumer_member *member, void *token)
{
    const struct classic_callbacks *callbacks = member->group->callbacks->classic;
    struct classic_join_response response = {
        .generation = member->epoch,
        .protocol_type = "consumer",
        .protocol_name = member->classic->protocols[0].name,
        .leader = "",
        .member_id = member->id,
    };
    callbacks->join(callbacks->context, &member->group->base, token, &response);
}

static void consumer_join_checked(struct consumer_group *group, const struct classic_join *join,
    const struct consumer_subscription *subscription, void *token, int64_t now)
{
    char fresh[GROUP_MEMBER_ID_SIZE];
    struct partition_set owned = { 0 };
    struct bytes id = join->member_id, prefix = join->instance_id;
    int16_t error;
    if (id.len == 0) {
        if (!prefix.data)
            prefix = bytes_or_empty(join->client_id);
        group->base.owner->member_id(group->base.owner->context, prefix, fresh, sizeof(fresh));
        id = bytes_text(fresh);
        if (join->require_member_id && !join->instance_id.data) {
            consumer_refuse_join(group, token, KAFKA_ERROR_MEMBER_ID_REQUIRED, id);
            return;
        }
    }
    size_t members_before = group->member_count;
    const struct consumer_member *instance = consumer_group_find_instance(group, join->instance_id);
    bool replaces = instance && !instance->classic;
    struct consumer_member *member = consumer_join_member(group, join, id, &error);
    if (!member) {
        consumer_refuse_join(group, token, error, join->member_id);
        return;
    }
    bool bump = consumer_member_store_join(member, join, subscription);
    if (!MUTANT(CLASSIC_MEMBER_REVOKES_NOTHING))
        consumer_subscription_owned(subscription, group->callbacks->topics, &owned);
    error = consumer_group_reconcile(
        group, member, bump || group->member_count != members_before, bump, &owned, now);
    partition_set_done(&owned);
    consumer_member_reset_session(member, now);
    consumer_set_classic_timeout(member, now);
    group->last_consumer_replaced =
        replaces && strcmp(consumer_group_state_name(group), "Stable") == 0;
    if (error)
        consumer_refuse_join(group, token, error, bytes_text(member->id));
    else
        consumer_answer_join(member, token);
}

void consumer_group_join(
    struct group *base, const struct classic_join *join, void *token, int64_t now)
{
    struct consumer_group *group = consumer_group_from(base);
    struct consumer_subscription subscription;
    int16_t error = consumer_check_join(group, join);
    if (!error && consumer_subscription_read(&subscription, join->protocols[0].metadata) < 0)
        error = KAFKA_ERROR_INCONSISTENT_GROUP_PROTOCOL;
    if (error) {
        consumer_refuse_join(group, token, error, join->member_id);
        return;
    }
    consumer_join_checked(group, join, &subscription, token, now);
    consumer_subscription_done(&subscription);
}

/* ---- SyncGroup, Heartbeat, LeaveGroup ---- */

/* Set `*ret_member` to the member that a request names. Returns a Kafka error if the group has no
 * such member, if the member speaks the consumer protocol, or if the instance id belongs to another
 * member. */
static int16_t consumer_find_classic(struct consumer_group *group, struct bytes member_id,
    struct bytes instance_id, struct consumer_member **ret_member)
{
    struct consumer_member *member = consumer_group_find_member(group, member_id);
    if (instance_id.data) {
        struct consumer_member *instance = consumer_group_find_instance(group, instance_id);
        if (!instance)
            return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
        if (instance != member)
            return KAFKA_ERROR_FENCED_INSTANCE_ID;
    }
    if (!member || !member->classic)
        return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    *ret_member = member;
    return KAFKA_ERROR_NONE;
}

/* Return REBALANCE_IN_PROGRESS, which makes the member join again. Also start the timeout for that
 * JoinGroup request, unless the timeout is already running. */
static int16_t consumer_request_rejoin(struct consumer_member *member, int64_t now)
{
    if (!heap_node_in(&member->classic_timeout))
        consumer_set_classic_timeout(member, now);
    return KAFKA_ERROR_REBALANCE_IN_PROGRESS;
}

static int16_t consumer_check_sync(
    struct consumer_member *member, const struct classic_sync *sync, int64_t now)
{
    if (sync->generation != member->epoch)
        return KAFKA_ERROR_ILLEGAL_GENERATION;
    if ((sync->protocol_type.data && !bytes_equal_text(sync->protocol_type, "consumer")) ||
        (sync->protocol_name.data &&
            !bytes_equal_text(sync->protocol_name, member->classic->protocols[0].name)))
        return KAFKA_ERROR_INCONSISTENT_GROUP_PROTOCOL;
    if (member->group->epoch > member->epoch && member->state != CONSUMER_UNREVOKED)
        return consumer_request_rejoin(member, now);
    return KAFKA_ERROR_NONE;
}

void consumer_group_sync(
    struct group *base, const struct classic_sync *sync, void *token, int64_t now)
{
    struct consumer_group *group = consumer_group_from(base);
    const struct classic_callbacks *callbacks = group->callbacks->classic;
    struct consumer_member *member = NULL;
    struct classic_sync_response response = { 0 };
    struct consumer_subscription subscription;
    struct out assignment = { 0 };
    response.error = consumer_find_classic(group, sync->member_id, sync->instance_id, &member);
    if (!response.error)
        response.error = consumer_check_sync(member, sync, now);
    if (!response.error) {
        int16_t version = 0;
        if (consumer_subscription_read(&subscription, member->classic->protocols[0].metadata) ==
            0) {
            version = subscription.version;
            consumer_subscription_done(&subscription);
        }
        consumer_assignment_write(
            &assignment, version, &member->assigned, group->callbacks->topics);
        response.protocol_type = "consumer";
        response.protocol_name = member->classic->protocols[0].name;
        response.assignment = bytes_of(assignment.data, assignment.len);
        group_deadline_clear(base, &member->classic_timeout);
        consumer_member_reset_session(member, now);
    }
    callbacks->sync(callbacks->context, base, token, &response);
    out_done(&assignment);
}

int16_t consumer_group_classic_heartbeat(struct group *base, struct bytes member_id,
    struct bytes instance_id, int32_t generation, int64_t now)
{
    struct consumer_group *group = consumer_group_from(base);
    struct consumer_member *member;
    int16_t error = consumer_find_classic(group, member_id, instance_id, &member);
    if (error)
        return error;
    if (generation != member->epoch && !MUTANT(CLASSIC_MEMBER_OF_ANY_EPOCH))
        return KAFKA_ERROR_ILLEGAL_GENERATION;
    consumer_member_reset_session(member, now);
    if ((member->epoch < group->epoch && !MUTANT(CLASSIC_MEMBER_NOT_CALLED)) ||
        member->state == CONSUMER_UNREVOKED ||
        (member->state == CONSUMER_UNRELEASED && !consumer_member_awaits_release(member)))
        return consumer_request_rejoin(member, now);
    return KAFKA_ERROR_NONE;
}

int16_t consumer_group_classic_leave(
    struct group *base, struct bytes member_id, struct bytes instance_id, int64_t now)
{
    struct consumer_group *group = consumer_group_from(base);
    struct consumer_member *member = consumer_group_find_member(group, member_id);
    if (instance_id.data) {
        struct consumer_member *instance = consumer_group_find_instance(group, instance_id);
        if (member_id.len && instance && instance != member)
            return KAFKA_ERROR_FENCED_INSTANCE_ID;
        member = instance; /* an admin client may remove members of either protocol */
    } else if (member && !member->classic) {
        member = NULL;
    }
    if (!member)
        return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    return consumer_group_fence_member(member, now);
}

void consumer_group_forget_token(struct group *base, const void *token)
{
    /* Nothing to do: the group keeps no tokens, because it answers JoinGroup and SyncGroup requests
     * at once. */
}

/* ---- conversion from and to a classic group ---- */

bool consumer_group_can_upgrade(const struct classic_group *classic, size_t members_max)
{
    struct consumer_subscription subscription;
    if (!classic->protocol_type || strcmp(classic->protocol_type, "consumer") != 0 ||
        classic->member_count > members_max)
        return false;
    list_foreach (node, &classic->members) {
        const struct classic_member *member = list_entry(node, struct classic_member, link);
        if (member->protocol_count == 0 ||
            consumer_subscription_read(&subscription, member->protocols[0].metadata) < 0)
            return false;
        consumer_subscription_done(&subscription);
    }
    return true;
}

/* Copy a member of the classic group and its assignment into the consumer group. */
static void consumer_import_member(
    struct consumer_group *group, const struct classic_member *from, int32_t generation)
{
    struct consumer_subscription subscription;
    struct consumer_member *member = consumer_group_add_member(group, bytes_text(from->id));
    struct classic_join_protocol *protocols = mem_zalloc(from->protocol_count, sizeof(*protocols));
    for (size_t i = 0; i < from->protocol_count; i++)
        protocols[i] = (struct classic_join_protocol){ bytes_text(from->protocols[i].name),
            from->protocols[i].metadata };
    struct classic_join join = {
        .client_id = bytes_text(from->client_id),
        .client_host = from->client_host,
        .protocols = protocols,
        .protocol_count = from->protocol_count,
        .session_timeout_ms = (int32_t)(from->session_timeout_ns / NS_PER_MS),
        .rebalance_timeout_ms = (int32_t)(from->rebalance_timeout_ns / NS_PER_MS),
    };
    if (from->instance_id)
        group_text_set(&member->instance_id, bytes_text(from->instance_id));
    CHECK(consumer_subscription_read(&subscription, from->protocols[0].metadata) == 0);
    (void)consumer_member_store_join(member, &join, &subscription);
    mem_free(protocols);
    consumer_subscription_done(&subscription);
    /* If the assignment cannot be read, it stays empty, and the member gets new partitions. */
    if (!MUTANT(UPGRADE_LOSES_ASSIGNMENT))
        (void)consumer_assignment_read(
            from->assignment, group->callbacks->topics, &member->assigned);
    member->epoch = member->previous_epoch = generation;
}

/* Remove from `more` the partitions that are already in `claimed`. Then add the remaining
 * partitions to `to` and to `claimed`. */
static void consumer_claim_partitions(
    struct partition_set *to, struct partition_set *more, struct partition_set *claimed)
{
    partition_set_subtract(more, claimed);
    partition_set_union(claimed, more);
    partition_set_union(to, more);
}

/* Make sure that each partition has one owner. If the leader assigned a partition to two members,
 * the first member keeps it. A member that has sent JoinGroup but not SyncGroup may still be
 * reading the partitions that its subscription lists as owned. The member keeps these partitions
 * unless they are assigned to another member. */
static void consumer_resolve_owners(
    struct consumer_group *group, const struct classic_group *classic)
{
    struct partition_set claimed = { 0 }, more = { 0 };
    list_foreach (node, &group->members) {
        struct consumer_member *member = list_entry(node, struct consumer_member, link);
        partition_set_move(&more, &member->assigned);
        consumer_claim_partitions(&member->assigned, &more, &claimed);
        partition_set_copy(&member->target, &member->assigned);
    }
    list_foreach (node, &classic->members) {
        const struct classic_member *from = list_entry(node, struct classic_member, link);
        struct consumer_member *member = consumer_group_find_member(group, bytes_text(from->id));
        struct consumer_subscription subscription;
        CHECK(consumer_subscription_read(&subscription, from->protocols[0].metadata) == 0);
        partition_set_clear(&more);
        consumer_subscription_owned(&subscription, group->callbacks->topics, &more);
        consumer_claim_partitions(&member->assigned, &more, &claimed);
        consumer_subscription_done(&subscription);
        consumer_member_count_bytes(member);
    }
    partition_set_done(&claimed);
    partition_set_done(&more);
}

void consumer_group_from_classic(
    struct consumer_group *group, struct classic_group *classic, int64_t now)
{
    group->epoch = group->assignment_epoch =
        MUTANT(UPGRADE_LOSES_GENERATION) ? group->epoch : classic->generation;
    list_foreach (node, &classic->members) {
        const struct classic_member *from = list_entry(node, struct classic_member, link);
        consumer_import_member(group, from, classic->generation);
    }
    consumer_resolve_owners(group, classic);
    consumer_group_refresh_topics(group);
    list_foreach (node, &group->members)
        consumer_member_reset_session(list_entry(node, struct consumer_member, link), now);
    classic_group_refuse_waiting(classic);
}

/* Add the member to the classic group, with its assignment. */
static void consumer_export_member(
    struct classic_group *classic, const struct consumer_member *from, int64_t now)
{
    struct classic_join_protocol *protocols =
        mem_zalloc(from->classic->protocol_count, sizeof(*protocols));
    struct consumer_subscription subscription;
    struct partition_set owned = { 0 };
    struct out assignment = { 0 };
    int16_t version = 0;
    for (size_t i = 0; i < from->classic->protocol_count; i++)
        protocols[i] = (struct classic_join_protocol){ bytes_text(from->classic->protocols[i].name),
            from->classic->protocols[i].metadata };
    struct classic_join join = {
        .member_id = bytes_text(from->id),
        .instance_id = bytes_text_or_null(from->instance_id),
        .client_id = bytes_text(from->client_id),
        .client_host = from->client_host,
        .protocol_type = bytes_text("consumer"),
        .protocols = protocols,
        .protocol_count = from->classic->protocol_count,
        .session_timeout_ms = from->classic->session_timeout_ms,
        .rebalance_timeout_ms = from->rebalance_timeout_ms,
    };
    if (consumer_subscription_read(&subscription, protocols[0].metadata) == 0) {
        version = subscription.version;
        consumer_subscription_done(&subscription);
    }
    /* Include the partitions that the member has not revoked yet. If the group becomes a consumer
     * group again before the member has joined, other members must still wait for these
     * partitions. */
    partition_set_copy(&owned, &from->assigned);
    partition_set_union(&owned, &from->revoking);
    consumer_assignment_write(&assignment, version, &owned, from->group->callbacks->topics);
    partition_set_done(&owned);
    classic_group_import_member(classic, &join, bytes_of(assignment.data, assignment.len), now);
    out_done(&assignment);
    mem_free(protocols);
}

void consumer_group_to_classic(
    struct consumer_group *group, struct classic_group *classic, int64_t now)
{
    list_foreach (node, &group->members)
        consumer_export_member(classic, list_entry(node, struct consumer_member, link), now);
    classic_group_import_done(classic, MUTANT(DOWNGRADE_LOSES_EPOCH) ? 1 : group->epoch,
        !group->last_consumer_replaced, now);
}
