/*
 * See consumer_group.h.
 *
 * A heartbeat (consumer_group_heartbeat)
 *  1. The member is found or added, and its epoch is checked (consumer_find_dynamic,
 *     consumer_find_static).
 *  2. consumer_member_update stores the member's fields. A new subscription raises the group epoch,
 *     and so do changed topics (consumer_topics_refresh).
 *  3. If the target assignment is older than the group epoch and the assignment interval has
 *     passed, consumer_group_assign computes a new one for all members.
 *  4. consumer_member_reconcile moves the member one step towards its target: it must revoke
 *     partitions, or it gets those that no other member owns.
 *  5. The changes are persisted, then the response is sent.
 *
 * Failures
 *  - A member sends no heartbeat for its session timeout, or does not revoke partitions within its
 *    rebalance timeout: it is removed, and other members can get its partitions.
 *  - The state cannot be persisted: the response is an error, and the client repeats its heartbeat.
 *    The state in memory is then newer than the state in the store, and is written with the next
 *    change. `unreported` is set if the client did not learn its new epoch or assignment: then the
 *    previous epoch is still accepted.
 *
 * Invariants (consumer_group_check)
 *  - A partition is in `assigned` or `revoking` of at most one member.
 *  - A member has partitions in `revoking` exactly while it is UNREVOKED.
 *  - member epoch ≤ assignment epoch ≤ group epoch.
 *  - Every member has a session deadline. At most one member has a given static instance id.
 * Epochs never decrease; the simulations check that.
 */
#include "broker/groups/consumer_group.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/persistence/mutation.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"

#define NS_PER_MS INT64_C(1000000)

static const struct group_operations operations;

struct consumer_group *consumer_group_of(struct group *group)
{
    return group->operations == &operations ? container_of(group, struct consumer_group, base)
                                            : NULL;
}

static struct consumer_settings consumer_group_settings(const struct consumer_group *group)
{
    struct consumer_settings settings;
    group->callbacks->settings(group->callbacks->context, &group->base, &settings);
    return settings;
}

/* Replace `*to` by a copy of `text`. If `text` is null, `*to` does not change. Returns whether
 * `*to` has changed. */
static bool consumer_text_update(char **to, struct bytes text)
{
    if (!text.data || (*to && bytes_equal_text(text, *to)))
        return false;
    group_text_set(to, text);
    return true;
}

/* ---- members ---- */

static size_t consumer_member_size(const struct consumer_member *member)
{
    size_t size = sizeof(*member) + mem_text_size(member->id) + mem_text_size(member->instance_id) +
                  mem_text_size(member->rack_id) + mem_text_size(member->client_id) +
                  mem_text_size(member->client_host) + mem_text_size(member->regex) +
                  mem_text_size(member->assignor) + name_list_size(&member->names);
    size += (member->assigned.capacity + member->revoking.capacity + member->target.capacity) *
            sizeof(struct assigned_partition);
    for (size_t i = 0; member->classic && i < member->classic->protocol_count; i++)
        size += sizeof(struct classic_protocol) +
                mem_text_size(member->classic->protocols[i].name) +
                member->classic->protocols[i].metadata.len;
    return size;
}

void consumer_member_count_bytes(struct consumer_member *member)
{
    size_t size = consumer_member_size(member);
    member->group->base.owner->bytes += size - member->bytes;
    member->bytes = size;
}

struct consumer_member *consumer_group_find_member(
    const struct consumer_group *group, struct bytes member_id)
{
    struct tree_node *node = tree_find(&group->by_id, &member_id);
    return node ? container_of(node, struct consumer_member, by_id) : NULL;
}

static int consumer_compare_ids(const void *key, const struct tree_node *node)
{
    const struct bytes *id = key;
    return bytes_compare(
        *id, bytes_text(container_of_const(node, struct consumer_member, by_id)->id));
}

struct consumer_member *consumer_group_find_instance(
    const struct consumer_group *group, struct bytes instance_id)
{
    list_foreach (node, &group->members) {
        struct consumer_member *member = list_entry(node, struct consumer_member, link);
        if (instance_id.data && member->instance_id &&
            bytes_equal_text(instance_id, member->instance_id))
            return member;
    }
    return NULL;
}

struct consumer_member *consumer_group_add_member(
    struct consumer_group *group, struct bytes member_id)
{
    CHECK(!consumer_group_find_member(group, member_id));
    struct consumer_member *member = mem_zalloc(1, sizeof(*member));
    member->group = group;
    member->id = mem_strndup((const char *)member_id.data, member_id.len);
    member->client_id = mem_strdup("");
    member->client_host = mem_strdup("");
    member->rebalance_timeout_ms = -1;
    member->changed = true;
    list_append(&group->members, &member->link);
    tree_insert(&group->by_id, &member_id, &member->by_id);
    group->member_count++;
    consumer_member_count_bytes(member);
    /* If a member with the same id was removed and its row is not deleted yet, cancel the deletion.
     * The new member's row will overwrite the old row. */
    list_foreach_safe (node, following, &group->removed_members) {
        struct consumer_removed_member *removed =
            list_entry(node, struct consumer_removed_member, link);
        if (strcmp(removed->id, member->id) == 0)
            consumer_removed_member_free(removed);
    }
    return member;
}

void consumer_member_free_classic(struct consumer_member *member)
{
    struct consumer_classic *classic = member->classic;
    if (!classic)
        return;
    for (size_t i = 0; i < classic->protocol_count; i++) {
        mem_free(classic->protocols[i].name);
        group_blob_free(classic->protocols[i].metadata);
    }
    mem_free(classic->protocols);
    mem_free(classic);
    member->classic = NULL;
}

void consumer_member_done(struct consumer_member *member)
{
    consumer_member_free_classic(member);
    name_list_done(&member->names);
    partition_set_done(&member->assigned);
    partition_set_done(&member->revoking);
    partition_set_done(&member->target);
    mem_free(member->id);
    mem_free(member->instance_id);
    mem_free(member->rack_id);
    mem_free(member->client_id);
    mem_free(member->client_host);
    mem_free(member->regex);
    mem_free(member->assignor);
}

static void consumer_member_destroy(struct consumer_member *member)
{
    struct heap *deadlines = &member->group->base.deadlines;
    heap_remove(deadlines, &member->session);
    heap_remove(deadlines, &member->rebalance);
    heap_remove(deadlines, &member->classic_timeout);
    struct bytes id = bytes_text(member->id);
    list_remove(&member->link);
    (void)tree_remove(&member->group->by_id, &id);
    member->group->member_count--;
    member->group->base.owner->bytes -= member->bytes;
    consumer_member_done(member);
    mem_free(member);
}

void consumer_group_remove_member(struct consumer_member *member)
{
    struct consumer_removed_member *removed = mem_zalloc(1, sizeof(*removed));
    removed->id = mem_strdup(member->id);
    list_append(&member->group->removed_members, &removed->link);
    consumer_member_destroy(member);
}

void consumer_removed_member_free(struct consumer_removed_member *removed)
{
    list_remove(&removed->link);
    mem_free(removed->id);
    mem_free(removed);
}

struct consumer_member *consumer_group_replace_member(struct consumer_member *old, struct bytes id)
{
    struct consumer_member *member = consumer_group_add_member(old->group, id);
    member->instance_id = old->instance_id;
    member->rack_id = old->rack_id;
    member->regex = old->regex;
    member->assignor = old->assignor;
    old->instance_id = old->rack_id = old->regex = old->assignor = NULL;
    member->rebalance_timeout_ms = old->rebalance_timeout_ms;
    name_list_copy(&member->names, &old->names);
    member->state = old->state;
    member->epoch = old->classic ? old->epoch : 0;
    member->previous_epoch = 0;
    partition_set_move(&member->assigned, &old->assigned);
    partition_set_move(&member->revoking, &old->revoking);
    partition_set_move(&member->target, &old->target);
    consumer_group_remove_member(old);
    return member;
}

void consumer_member_reset_session(struct consumer_member *member, int64_t now)
{
    int64_t timeout_ms = member->classic
                             ? member->classic->session_timeout_ms
                             : consumer_group_settings(member->group).session_timeout_ms;
    group_deadline_set(&member->group->base, &member->session, now + timeout_ms * NS_PER_MS);
}

/* ---- subscriptions ---- */

static void consumer_regex_resolve(struct consumer_group *group, struct consumer_regex *regex)
{
    regex_resolve(bytes_text(regex->regex), group->callbacks->topics, &regex->names);
    size_t size = sizeof(*regex) + mem_text_size(regex->regex) + name_list_size(&regex->names);
    group->base.owner->bytes += size - regex->bytes;
    regex->bytes = size;
}

static struct consumer_regex *consumer_regex_get(struct consumer_group *group, const char *text)
{
    list_foreach (node, &group->regexes) {
        struct consumer_regex *regex = list_entry(node, struct consumer_regex, link);
        if (strcmp(regex->regex, text) == 0)
            return regex;
    }
    struct consumer_regex *regex = mem_zalloc(1, sizeof(*regex));
    regex->regex = mem_strdup(text);
    consumer_regex_resolve(group, regex);
    list_append(&group->regexes, &regex->link);
    return regex;
}

static void consumer_regex_free(struct consumer_group *group, struct consumer_regex *regex)
{
    group->base.owner->bytes -= regex->bytes;
    list_remove(&regex->link);
    name_list_done(&regex->names);
    mem_free(regex->regex);
    mem_free(regex);
}

static bool consumer_regex_is_used(const struct consumer_group *group, const char *text)
{
    list_foreach (node, &group->members) {
        const struct consumer_member *member = list_entry(node, struct consumer_member, link);
        if (member->regex && strcmp(member->regex, text) == 0)
            return true;
    }
    return false;
}

/* Free the regular expressions that no member uses. If the topics have changed, match the remaining
 * expressions with the topic names again. */
static void consumer_regexes_refresh(struct consumer_group *group, bool topics_changed)
{
    list_foreach_safe (node, following, &group->regexes) {
        struct consumer_regex *regex = list_entry(node, struct consumer_regex, link);
        if (!consumer_regex_is_used(group, regex->regex))
            consumer_regex_free(group, regex);
        else if (topics_changed)
            consumer_regex_resolve(group, regex);
    }
}

static void consumer_member_topics(const struct consumer_member *member, struct topic_list *topics)
{
    const struct topic_view *view = member->group->callbacks->topics;
    topic_list_add(topics, &member->names, view);
    if (member->regex && member->regex[0])
        topic_list_add(topics, &consumer_regex_get(member->group, member->regex)->names, view);
}

/* Recompute the subscribed topics. Returns whether the topics or their partition counts have
 * changed since the last refresh. Regular expressions are evaluated again only if `matches` is set.
 * Set it only during a member's request, because the matches depend on which topics the request's
 * client may describe. */
static bool consumer_topics_refresh(
    struct consumer_group *group, bool subscriptions_changed, bool matches)
{
    const struct topic_view *view = group->callbacks->topics;
    uint64_t version = view->version(view->context) + view->access_version;
    if (version == group->topics_version && !subscriptions_changed)
        return false;
    consumer_regexes_refresh(group, matches && version != group->topics_version);
    if (matches)
        group->topics_version = version;
    struct topic_list topics = { 0 };
    list_foreach (node, &group->members)
        consumer_member_topics(list_entry(node, struct consumer_member, link), &topics);
    topic_list_sort(&topics);
    uint64_t hash = topic_list_hash(&topics);
    topic_list_done(&topics);
    if (hash == group->topics_hash)
        return false;
    group->topics_hash = hash;
    group->changed = true;
    return true;
}

void consumer_group_refresh_topics(struct consumer_group *group)
{
    (void)consumer_topics_refresh(group, true, true);
}

static void consumer_group_bump_epoch(struct consumer_group *group)
{
    group->epoch += !MUTANT(CONSUMER_EPOCH_STAYS);
    group->changed = true;
}

/* ---- target assignment ---- */

/* Return the assignor that most members prefer. If no member prefers an assignor, return the first
 * assignor in the settings. */
static const struct assignor *consumer_choose_assignor(const struct consumer_group *group)
{
    struct consumer_settings settings = consumer_group_settings(group);
    const struct assignor *best = NULL;
    size_t best_votes = 0;
    for (size_t i = 0; i < settings.assignor_count; i++) {
        const struct assignor *assignor = assignor_find(bytes_text(settings.assignors[i]));
        size_t votes = 0;
        list_foreach (node, &group->members) {
            const struct consumer_member *member = list_entry(node, struct consumer_member, link);
            votes += member->assignor && strcmp(member->assignor, settings.assignors[i]) == 0;
        }
        if (assignor && (!best || votes > best_votes)) {
            best = assignor;
            best_votes = votes;
        }
    }
    return best ? best : assignor_find(bytes_text("uniform"));
}

const char *consumer_group_assignor(const struct consumer_group *group)
{
    return consumer_choose_assignor(group)->name;
}

/* Compute a new target assignment for all members. The partitions in consumer_member.target do not
 * use their `epoch` field. */
static void consumer_group_assign(struct consumer_group *group, int64_t now)
{
    struct assignor_member *members = mem_zalloc(group->member_count, sizeof(*members));
    size_t count = 0;
    list_foreach (node, &group->members) {
        struct consumer_member *member = list_entry(node, struct consumer_member, link);
        struct assignor_member *to = &members[count++];
        *to = (struct assignor_member){ member->id, member->instance_id, { 0 }, &member->target,
            { 0 } };
        consumer_member_topics(member, &to->topics);
        topic_list_sort(&to->topics);
    }
    consumer_choose_assignor(group)->assign(members, count);
    count = 0;
    list_foreach (node, &group->members) {
        struct consumer_member *member = list_entry(node, struct consumer_member, link);
        struct assignor_member *from = &members[count++];
        if (!partition_set_equal(&member->target, &from->result)) {
            partition_set_move(&member->target, &from->result);
            member->changed = true;
            consumer_member_count_bytes(member);
        }
        partition_set_done(&from->result);
        topic_list_done(&from->topics);
    }
    mem_free(members);
    group->assignment_epoch = group->epoch;
    group->assigned_at = now;
    group->assigned_once = true;
    group->changed = true;
}

/* Return whether a new target assignment is needed and group.consumer.assignment.interval.ms has
 * passed since the last one. The first assignment after the group was created or loaded is due at
 * once. */
static bool consumer_assignment_is_due(const struct consumer_group *group, int64_t now)
{
    if (group->epoch <= group->assignment_epoch)
        return false;
    return !group->assigned_once || group->assignment_epoch == 0 ||
           now - group->assigned_at >=
               consumer_group_settings(group).assignment_interval_ms * NS_PER_MS;
}

/* ---- reconciliation ---- */

/* Return whether no other member owns the partition. */
static bool consumer_partition_is_released(
    const struct consumer_member *member, const struct topic_partition *id)
{
    list_foreach (node, &member->group->members) {
        const struct consumer_member *other = list_entry(node, struct consumer_member, link);
        if (other != member && !MUTANT(ASSIGNED_PARTITION_FREE) &&
            (partition_set_find(&other->assigned, &id->topic_id, id->partition) ||
                (partition_set_find(&other->revoking, &id->topic_id, id->partition) &&
                    !MUTANT(REVOKING_PARTITION_FREE))))
            return false;
    }
    return true;
}

static void consumer_member_set_epoch(struct consumer_member *member, int32_t epoch)
{
    if (!member->unreported)
        member->previous_epoch = member->epoch;
    member->epoch = epoch;
}

/* Add to `ret_free` the partitions of `target` that the member lacks and no other member owns.
 * Returns whether the member also lacks partitions that other members still own. */
static bool consumer_member_find_released(const struct consumer_member *member,
    const struct partition_set *target, struct partition_set *ret_free)
{
    bool waits = false;
    for (size_t i = 0; i < target->count; i++) {
        const struct assigned_partition *item = &target->items[i];
        if (partition_set_find(&member->assigned, &item->id.topic_id, item->id.partition))
            continue;
        if (consumer_partition_is_released(member, &item->id))
            partition_set_add(
                ret_free, &item->id.topic_id, item->id.partition, member->group->assignment_epoch);
        else
            waits = true;
    }
    partition_set_sort(ret_free);
    return waits;
}

/* Return the member's target assignment, without topics that the member is no longer subscribed
 * to. */
static void consumer_member_wanted_target(
    const struct consumer_member *member, struct partition_set *ret_target)
{
    struct topic_list topics = { 0 };
    consumer_member_topics(member, &topics);
    topic_list_sort(&topics);
    for (size_t i = 0; i < member->target.count; i++) {
        const struct assigned_partition *item = &member->target.items[i];
        if (topic_list_find(&topics, &item->id.topic_id))
            partition_set_add(ret_target, &item->id.topic_id, item->id.partition, 0);
    }
    topic_list_done(&topics);
}

bool consumer_member_awaits_release(const struct consumer_member *member)
{
    struct partition_set target = { 0 }, free = { 0 };
    consumer_member_wanted_target(member, &target);
    bool waits = consumer_member_find_released(member, &target, &free) && free.count == 0;
    partition_set_done(&target);
    partition_set_done(&free);
    return waits;
}

/* Move the member one step towards its target assignment. If the member must first revoke
 * partitions, its epoch becomes `epoch`. Otherwise the member moves to the assignment epoch and
 * gets those target partitions that no other member owns. */
static void consumer_member_advance(
    struct consumer_member *member, int32_t epoch, const struct partition_set *owned)
{
    struct partition_set target = { 0 }, revoking = { 0 }, free = { 0 };
    consumer_member_wanted_target(member, &target);
    partition_set_copy(&revoking, &member->assigned);
    partition_set_subtract(&revoking, &target);
    partition_set_intersect(&member->assigned, &target);
    partition_set_union(&revoking, &member->revoking); /* the member still owns these */
    if (revoking.count && (!owned || partition_set_overlaps(owned, &revoking))) {
        member->state = CONSUMER_UNREVOKED;
        consumer_member_set_epoch(member, epoch);
        partition_set_move(&member->revoking, &revoking);
    } else {
        bool waits = consumer_member_find_released(member, &target, &free);
        partition_set_union(&member->assigned, &free);
        partition_set_clear(&member->revoking);
        member->state = waits ? CONSUMER_UNRELEASED : CONSUMER_STABLE;
        consumer_member_set_epoch(member, member->group->assignment_epoch);
    }
    partition_set_done(&target);
    partition_set_done(&revoking);
    partition_set_done(&free);
    member->changed = true;
    consumer_member_count_bytes(member);
}

static void consumer_member_reconcile(struct consumer_member *member, bool subscription_changed,
    const struct partition_set *owned, int64_t now)
{
    struct consumer_group *group = member->group;
    bool reached = member->state == CONSUMER_STABLE && member->epoch == group->assignment_epoch;
    if (reached && !subscription_changed)
        return;
    if (member->state == CONSUMER_UNREVOKED && !subscription_changed &&
        (!owned || partition_set_overlaps(owned, &member->revoking)))
        return;
    if (member->state == CONSUMER_UNREVOKED && !subscription_changed) {
        partition_set_clear(&member->revoking);
        consumer_member_advance(member, member->epoch + 1, owned);
    } else if (member->state != CONSUMER_UNRELEASED || subscription_changed ||
               member->epoch != group->assignment_epoch ||
               !consumer_member_awaits_release(member)) {
        consumer_member_advance(member, member->epoch, owned);
    }
    /* Run the rebalance timeout only while the member must revoke partitions. Each new revocation
     * gets the full timeout. */
    if (member->state != CONSUMER_UNREVOKED)
        group_deadline_clear(&group->base, &member->rebalance);
    else
        group_deadline_set(
            &group->base, &member->rebalance, now + member->rebalance_timeout_ms * NS_PER_MS);
}

int16_t consumer_group_reconcile(struct consumer_group *group, struct consumer_member *member,
    bool bump, bool subscription_changed, const struct partition_set *owned, int64_t now)
{
    /* Refresh the topics even if `bump` is set, because the next refresh compares the topics with
     * the result of this refresh. */
    bool topics_changed =
        consumer_topics_refresh(group, bump || subscription_changed, member != NULL);
    if (bump || topics_changed)
        consumer_group_bump_epoch(group);
    if (member && consumer_assignment_is_due(group, now))
        consumer_group_assign(group, now);
    if (member)
        consumer_member_reconcile(member, subscription_changed, owned, now);
    return MUTANT(CONSUMER_GROUP_NOT_SAVED) ? KAFKA_ERROR_NONE : group_persist(&group->base);
}

/* Return whether a classic group must replace this group: all members speak the classic protocol,
 * and the settings allow a downgrade. */
static bool consumer_downgrade_is_due(const struct consumer_group *group)
{
    list_foreach (node, &group->members)
        if (!list_entry(node, struct consumer_member, link)->classic)
            return false;
    return group->member_count && consumer_group_settings(group).downgrade;
}

int16_t consumer_group_fence_member(struct consumer_member *member, int64_t now)
{
    struct consumer_group *group = member->group;
    group->last_consumer_replaced = false;
    consumer_group_remove_member(member);
    /* If a downgrade is due, save nothing here: the owner calls maybe_downgrade next, which
     * replaces this group by a classic group and saves the classic group. */
    return consumer_downgrade_is_due(group)
               ? KAFKA_ERROR_NONE
               : consumer_group_reconcile(group, NULL, true, false, NULL, now);
}

/* ---- heartbeats ---- */

static void consumer_response_error(
    struct consumer_response *response, int16_t error, const char *format, ...) PRINTF_LIKE(3, 4);

static void consumer_response_error(
    struct consumer_response *response, int16_t error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(response->message, sizeof(response->message), format, arguments);
    va_end(arguments);
    response->error = error;
}

/* Arguments for %.*s: at most 80 bytes of a client's text. */
#define TEXT(text) (int)((text).len < 80 ? (text).len : 80), (const char *)(text).data

static bool consumer_check_epoch(const struct consumer_member *member,
    const struct consumer_heartbeat *beat, struct consumer_response *response)
{
    static const char format[] = "The consumer group member has a %s member epoch (%d) than the "
                                 "one known by the group coordinator (%d). The member must abandon "
                                 "all its partitions and rejoin.";
    if (beat->epoch == CONSUMER_EPOCH_JOIN || beat->epoch == member->epoch)
        return true;
    if (beat->epoch > member->epoch) {
        consumer_response_error(response, KAFKA_ERROR_FENCED_MEMBER_EPOCH, format, "greater",
            beat->epoch, member->epoch);
        return false;
    }
    /* Accept the previous epoch if the client may have missed the newer one. It has missed the
     * epoch if the last response was an error (`unreported`). The response may also have been lost;
     * assume that only if all partitions that the client owns are in `assigned`. */
    if (beat->epoch == member->previous_epoch &&
        (member->unreported ||
            (beat->owned && partition_set_contains(&member->assigned, beat->owned))))
        return true;
    consumer_response_error(
        response, KAFKA_ERROR_FENCED_MEMBER_EPOCH, format, "smaller", beat->epoch, member->epoch);
    return false;
}

/* Find the dynamic member, or add it if it joins. Returns NULL after setting an error in the
 * response. */
static struct consumer_member *consumer_find_dynamic(struct consumer_group *group,
    const struct consumer_heartbeat *beat, struct bytes id, struct consumer_response *response)
{
    struct consumer_member *member = consumer_group_find_member(group, id);
    if (member)
        return consumer_check_epoch(member, beat, response) ? member : NULL;
    if (beat->epoch == CONSUMER_EPOCH_JOIN)
        return consumer_group_add_member(group, id);
    consumer_response_error(response, KAFKA_ERROR_UNKNOWN_MEMBER_ID,
        "Member %.*s is not a member of group %s.", TEXT(id), group->base.id);
    return NULL;
}

/* Find the static member, or add it if it joins. A member that joins may replace the previous
 * member with the same instance id. Returns NULL after setting an error in the response. */
static struct consumer_member *consumer_find_static(struct consumer_group *group,
    const struct consumer_heartbeat *beat, struct bytes id, struct consumer_response *response)
{
    struct consumer_member *member = consumer_group_find_instance(group, beat->instance_id);
    bool same = member && bytes_equal_text(id, member->id);
    if (beat->epoch != CONSUMER_EPOCH_JOIN) {
        if (!member)
            consumer_response_error(response, KAFKA_ERROR_UNKNOWN_MEMBER_ID,
                "Instance id %.*s is unknown.", TEXT(beat->instance_id));
        else if (!same)
            consumer_response_error(response, KAFKA_ERROR_FENCED_INSTANCE_ID,
                "Static member %.*s with instance id %.*s was fenced by member %s.", TEXT(id),
                TEXT(beat->instance_id), member->id);
        return same && consumer_check_epoch(member, beat, response) ? member : NULL;
    }
    if (!member) {
        member = consumer_group_find_member(group, id);
        return member ? member : consumer_group_add_member(group, id);
    }
    if (same)
        return member;
    if (!member->classic && member->epoch != CONSUMER_EPOCH_LEAVE_STATIC) {
        consumer_response_error(response, KAFKA_ERROR_UNRELEASED_INSTANCE_ID,
            "Static member %.*s with instance id %.*s cannot join the group because the instance "
            "id is owned by %s member.",
            TEXT(id), TEXT(beat->instance_id), member->id);
        return NULL;
    }
    if (consumer_group_find_member(group, id)) {
        consumer_response_error(response, KAFKA_ERROR_FENCED_INSTANCE_ID,
            "Member %.*s has another instance id.", TEXT(id));
        return NULL;
    }
    return consumer_group_replace_member(member, id);
}

/* Store the fields of the heartbeat. If the member spoke the classic protocol until now, it changes
 * to the consumer protocol. Returns whether the subscription has changed. */
static bool consumer_member_update(
    struct consumer_member *member, const struct consumer_heartbeat *beat)
{
    bool changed = consumer_text_update(&member->instance_id, beat->instance_id);
    changed |= consumer_text_update(&member->rack_id, beat->rack_id);
    changed |= consumer_text_update(&member->assignor, beat->assignor);
    changed |= consumer_text_update(&member->client_id, bytes_or_empty(beat->client_id));
    changed |= consumer_text_update(&member->client_host, bytes_text(beat->client_host));
    if (beat->rebalance_timeout_ms != -1 &&
        beat->rebalance_timeout_ms != member->rebalance_timeout_ms) {
        member->rebalance_timeout_ms = beat->rebalance_timeout_ms;
        changed = true;
    }
    if (member->classic) {
        consumer_member_free_classic(member);
        heap_remove(&member->group->base.deadlines, &member->classic_timeout);
        changed = true;
    }
    bool subscribed = consumer_text_update(&member->regex, beat->regex);
    if (beat->names && !name_list_matches(&member->names, beat->names, beat->name_count)) {
        name_list_set(&member->names, beat->names, beat->name_count);
        subscribed = true;
    }
    member->changed |= changed || subscribed;
    return subscribed;
}

static void consumer_response_member(
    struct consumer_response *response, const struct consumer_member *member)
{
    response->member_id = member->id;
    response->epoch = member->epoch;
    response->heartbeat_interval_ms = consumer_group_settings(member->group).heartbeat_interval_ms;
}

/* Return whether the memory limit allows another member with the topic names of this heartbeat. The
 * estimate gives the member an equal share of each topic's partitions. Each partition counts three
 * times: for `assigned`, `revoking` and `target`. */
static bool consumer_has_room(
    const struct consumer_group *group, const struct consumer_heartbeat *beat)
{
    const struct topic_view *view = group->callbacks->topics;
    size_t size = sizeof(struct consumer_member) + GROUP_MEMBER_ID_SIZE;
    for (size_t i = 0; i < beat->name_count; i++) {
        struct topic_info info;
        size += sizeof(char *) + beat->names[i].len + 1;
        if (view->by_name(view->context, beat->names[i], &info))
            size += 3 * sizeof(struct assigned_partition) * (size_t)info.partition_count /
                    (group->member_count + 1);
    }
    return !group_exceeds_memory(&group->base, size);
}

static bool consumer_check_heartbeat(struct consumer_group *group,
    const struct consumer_heartbeat *beat, const struct consumer_settings *settings,
    struct consumer_response *response)
{
    char *why = NULL;
    bool known = beat->member_id.len && consumer_group_find_member(group, beat->member_id);
    if (group->member_count >= settings->members_max && !known) {
        consumer_response_error(response, KAFKA_ERROR_GROUP_MAX_SIZE_REACHED,
            "The consumer group has reached its maximum capacity of %zu members.",
            settings->members_max);
    } else if (!consumer_has_room(group, beat)) {
        consumer_response_error(response, KAFKA_ERROR_GROUP_MAX_SIZE_REACHED,
            "Group state has reached its memory limit.");
    } else if (beat->regex.len && regex_check(beat->regex, &why) < 0) {
        consumer_response_error(response, KAFKA_ERROR_INVALID_REGULAR_EXPRESSION,
            "SubscribedTopicRegex `%.*s` is not a valid regular expression: %s.", TEXT(beat->regex),
            why);
        mem_free(why);
    }
    return !response->error;
}

static void consumer_heartbeat_leave(struct consumer_group *group,
    const struct consumer_heartbeat *beat, int64_t now, struct consumer_response *response)
{
    struct consumer_member *member = beat->instance_id.data
                                         ? consumer_group_find_instance(group, beat->instance_id)
                                         : consumer_group_find_member(group, beat->member_id);
    if (!member && beat->instance_id.data)
        consumer_response_error(response, KAFKA_ERROR_UNKNOWN_MEMBER_ID,
            "Instance id %.*s is unknown.", TEXT(beat->instance_id));
    else if (!member)
        consumer_response_error(response, KAFKA_ERROR_UNKNOWN_MEMBER_ID,
            "Member %.*s is not a member of group %s.", TEXT(beat->member_id), group->base.id);
    else if (!bytes_equal_text(beat->member_id, member->id))
        consumer_response_error(response, KAFKA_ERROR_FENCED_INSTANCE_ID,
            "Static member %.*s with instance id %.*s was fenced by member %s.",
            TEXT(beat->member_id), TEXT(beat->instance_id), member->id);
    if (response->error)
        return;
    response->epoch = beat->epoch;
    if (beat->epoch == CONSUMER_EPOCH_LEAVE_STATIC) {
        response->member_id = member->id;
        member->epoch = CONSUMER_EPOCH_LEAVE_STATIC;
        partition_set_clear(&member->revoking); /* the client has stopped reading */
        member->state = CONSUMER_STABLE;
        group_deadline_clear(&group->base, &member->rebalance);
        member->changed = true;
        response->error = group_persist(&group->base);
        return;
    }
    response->error = consumer_group_fence_member(member, now);
}

/* Return the member id of the heartbeat. If that id is empty, generate a new one in `buffer`. The
 * generated id has no prefix, so its leading '-' is skipped. */
static struct bytes consumer_make_member_id(
    struct consumer_group *group, const struct consumer_heartbeat *beat, char *buffer, size_t size)
{
    if (beat->member_id.len)
        return beat->member_id;
    group->base.owner->member_id(group->base.owner->context, bytes_of("", 0), buffer, size);
    return bytes_text(buffer[0] == '-' ? buffer + 1 : buffer);
}

void consumer_group_heartbeat(struct consumer_group *group, const struct consumer_heartbeat *beat,
    int64_t now, struct consumer_response *ret_response)
{
    struct consumer_settings settings = consumer_group_settings(group);
    char fresh[GROUP_MEMBER_ID_SIZE];
    struct partition_set before = { 0 };
    *ret_response = (struct consumer_response){ 0 };
    if (beat->epoch < 0) {
        consumer_heartbeat_leave(group, beat, now, ret_response);
        return;
    }
    if (!consumer_check_heartbeat(group, beat, &settings, ret_response))
        return;
    struct bytes id = consumer_make_member_id(group, beat, fresh, sizeof(fresh));
    size_t members_before = group->member_count;
    struct consumer_member *member = beat->instance_id.data
                                         ? consumer_find_static(group, beat, id, ret_response)
                                         : consumer_find_dynamic(group, beat, id, ret_response);
    if (!member)
        return;
    const int32_t epoch_before = member->epoch;
    partition_set_copy(&before, &member->assigned);
    bool subscribed = consumer_member_update(member, beat);
    bool bump = subscribed || group->member_count != members_before;
    consumer_member_count_bytes(member);
    /* A static member has come back after its restart: it starts at epoch 0 again. */
    if (member->epoch == CONSUMER_EPOCH_LEAVE_STATIC)
        member->epoch = 0;
    int16_t error = consumer_group_reconcile(group, member, bump, subscribed, beat->owned, now);
    consumer_member_reset_session(member, now);
    /* A client that sends all fields may have missed the last response: send the whole
     * assignment. */
    bool full =
        beat->rebalance_timeout_ms != -1 && (beat->names || beat->regex.data) && beat->owned;
    bool changed = !partition_set_equal(&before, &member->assigned);
    bool send_assigned =
        beat->epoch == CONSUMER_EPOCH_JOIN || full || changed || member->unreported;
    partition_set_done(&before);
    member->unreported |= changed || member->epoch != epoch_before;
    if (error) {
        consumer_response_error(
            ret_response, error, "The group's state cannot be written at the moment.");
        return;
    }
    consumer_response_member(ret_response, member);
    member->unreported = false;
    ret_response->assigned = send_assigned ? &member->assigned : NULL;
}

/* ---- offsets ---- */

static int16_t consumer_stale_epoch_error(const struct consumer_member *member)
{
    return member->classic ? KAFKA_ERROR_ILLEGAL_GENERATION : KAFKA_ERROR_STALE_MEMBER_EPOCH;
}

static bool offset_client_is_unnamed(const struct group_offset_client *client)
{
    return client->epoch < 0 && client->member_id.len == 0 && !client->instance_id.data;
}

static int16_t consumer_check_commit(
    struct group *base, struct group_offset_client *client, int64_t now)
{
    struct consumer_group *group = consumer_group_from(base);
    if (client->epoch < 0 && group->member_count == 0)
        return KAFKA_ERROR_NONE;
    if (client->transactional && offset_client_is_unnamed(client))
        return KAFKA_ERROR_NONE;
    const struct consumer_member *member = consumer_group_find_member(group, client->member_id);
    if (!member)
        return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    if (!client->transactional && !member->classic && client->version < 9)
        return KAFKA_ERROR_UNSUPPORTED_VERSION;
    if (client->epoch == member->epoch)
        return KAFKA_ERROR_NONE;
    if (client->epoch > member->epoch || client->epoch < 0)
        return consumer_stale_epoch_error(member);
    /* The client's epoch is old. Accept only offsets of partitions that the member has owned since
     * that epoch. */
    client->by_partition = true;
    return KAFKA_ERROR_NONE;
}

static int16_t consumer_check_commit_partition(struct group *base,
    const struct group_offset_client *client, const struct uuid *topic, int32_t partition)
{
    const struct consumer_member *member =
        consumer_group_find_member(consumer_group_from(base), client->member_id);
    if (!member)
        return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    const struct assigned_partition *item = partition_set_find(&member->assigned, topic, partition);
    if (!item)
        item = partition_set_find(&member->revoking, topic, partition);
    return (item && client->epoch >= item->epoch) || MUTANT(CONSUMER_COMMIT_OF_ANY_EPOCH)
               ? KAFKA_ERROR_NONE
               : consumer_stale_epoch_error(member);
}

static int16_t consumer_check_fetch(struct group *base, const struct group_offset_client *client)
{
    if (client->epoch < 0 && !client->member_id.data)
        return KAFKA_ERROR_NONE;
    const struct consumer_member *member =
        consumer_group_find_member(consumer_group_from(base), client->member_id);
    if (!member)
        return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    if (client->epoch == member->epoch)
        return KAFKA_ERROR_NONE;
    return consumer_stale_epoch_error(member);
}

/* ---- timeouts ---- */

static void consumer_expire(struct group *base, struct heap_node *node, int64_t now)
{
    struct consumer_group *group = consumer_group_from(base);
    list_foreach (at, &group->members) {
        struct consumer_member *member = list_entry(at, struct consumer_member, link);
        if (&member->session != node && &member->rebalance != node &&
            &member->classic_timeout != node)
            continue;
        if (!MUTANT(CONSUMER_SESSION_NEVER_ENDS))
            /* If the removal cannot be persisted, this is harmless: no response depends on it. */
            (void)consumer_group_fence_member(member, now);
        return;
    }
}

static void consumer_maybe_downgrade(struct group *base, int64_t now)
{
    struct consumer_group *group = consumer_group_from(base);
    if (consumer_downgrade_is_due(group) && !MUTANT(DOWNGRADE_NEVER_COMES))
        group->callbacks->downgrade(group->callbacks->context, base, now);
}

/* ---- invariants ---- */

static void consumer_member_check(const struct consumer_member *member)
{
    const struct consumer_group *group = member->group;
    struct bytes id = bytes_text(member->id);
    CHECK(consumer_group_find_member(group, id) == member);
    if (member->instance_id)
        CHECK(consumer_group_find_instance(group, bytes_text(member->instance_id)) == member);
    list_foreach (node, &group->removed_members)
        CHECK(strcmp(list_entry(node, struct consumer_removed_member, link)->id, member->id) != 0);
    CHECK(member->bytes == consumer_member_size(member));
    CHECK(member->epoch <= group->assignment_epoch);
    CHECK((member->revoking.count > 0) == (member->state == CONSUMER_UNREVOKED));
    CHECK(heap_node_in(&member->session));
    CHECK(heap_node_in(&member->rebalance) == (member->state == CONSUMER_UNREVOKED));
    CHECK(member->classic || !heap_node_in(&member->classic_timeout));
}

void consumer_group_check(const struct group *base)
{
    const struct consumer_group *group = consumer_group_from(base);
    struct partition_set owned = { 0 };
    size_t member_count = 0, partition_count = 0;
    list_foreach (node, &group->members) {
        const struct consumer_member *member = list_entry(node, struct consumer_member, link);
        CHECK(member->group == group);
        consumer_member_check(member);
        partition_set_union(&owned, &member->assigned);
        partition_set_union(&owned, &member->revoking);
        partition_count += member->assigned.count + member->revoking.count;
        member_count++;
    }
    CHECK(member_count == group->member_count && member_count == group->by_id.count);
    CHECK(owned.count == partition_count); /* no partition has two owners */
    CHECK(group->assignment_epoch <= group->epoch);
    partition_set_done(&owned);
}

/* ---- table of operations ---- */

const char *consumer_group_state_name(const struct consumer_group *group)
{
    if (group->member_count == 0)
        return "Empty";
    if (group->epoch > group->assignment_epoch)
        return "Assigning";
    list_foreach (node, &group->members) {
        const struct consumer_member *member = list_entry(node, struct consumer_member, link);
        if (member->state != CONSUMER_STABLE || member->epoch != group->assignment_epoch)
            return "Reconciling";
    }
    return "Stable";
}

static const char *consumer_state_name(const struct group *base)
{
    return consumer_group_state_name(consumer_group_from(base));
}

static const char *consumer_protocol_type(const struct group *base)
{
    return "consumer";
}

static bool consumer_is_empty(const struct group *base)
{
    return consumer_group_from(base)->member_count == 0;
}

static void name_list_each(
    const struct name_list *names, void (*each)(void *context, struct bytes topic), void *context)
{
    for (size_t i = 0; i < names->count; i++)
        each(context, bytes_text(names->names[i]));
}

static bool consumer_each_subscribed(
    const struct group *base, void (*each)(void *context, struct bytes topic), void *context)
{
    struct consumer_group *group = consumer_group_from(base);
    list_foreach (node, &group->members) {
        const struct consumer_member *member = list_entry(node, struct consumer_member, link);
        name_list_each(&member->names, each, context);
        if (member->regex && member->regex[0])
            name_list_each(&consumer_regex_get(group, member->regex)->names, each, context);
    }
    return true;
}

static enum group_retention consumer_retention(const struct group *base)
{
    return GROUP_OFFSETS_BY_COMMIT;
}

struct consumer_group *consumer_group_create(
    struct bytes id, struct group_owner *owner, const struct consumer_callbacks *callbacks)
{
    struct consumer_group *group = mem_zalloc(1, sizeof(*group));
    group_init(&group->base, &operations, id, owner);
    owner->bytes += sizeof(*group) - sizeof(group->base);
    group->callbacks = callbacks;
    group->epoch = 1; /* as in Kafka: the first member raises it to 2 */
    group->changed = true;
    list_init(&group->members);
    group->by_id.compare = consumer_compare_ids;
    list_init(&group->removed_members);
    list_init(&group->regexes);
    return group;
}

static void consumer_destroy(struct group *base)
{
    struct consumer_group *group = consumer_group_from(base);
    for (struct list *node; (node = list_first(&group->members));)
        consumer_member_destroy(list_entry(node, struct consumer_member, link));
    for (struct list *node; (node = list_first(&group->regexes));)
        consumer_regex_free(group, list_entry(node, struct consumer_regex, link));
    for (struct list *node; (node = list_first(&group->removed_members));)
        consumer_removed_member_free(list_entry(node, struct consumer_removed_member, link));
    base->owner->bytes -= sizeof(*group) - sizeof(*base);
    group_done(base);
    mem_free(group);
}

static const struct group_operations operations = {
    .kind = GROUP_CONSUMER,
    .type_name = "consumer",
    .destroy = consumer_destroy,
    .state_name = consumer_state_name,
    .protocol_type = consumer_protocol_type,
    .is_empty = consumer_is_empty,
    .each_subscribed_topic = consumer_each_subscribed,
    .retention = consumer_retention,
    .expire = consumer_expire,
    .maybe_downgrade = consumer_maybe_downgrade,
    .save = consumer_group_save,
    .saved = consumer_group_saved,
    .load = consumer_group_load,
    .load_member = consumer_group_load_member,
    .check_commit = consumer_check_commit,
    .check_commit_partition = consumer_check_commit_partition,
    .check_fetch = consumer_check_fetch,
    .join = consumer_group_join,
    .sync = consumer_group_sync,
    .heartbeat = consumer_group_classic_heartbeat,
    .leave = consumer_group_classic_leave,
    .forget_token = consumer_group_forget_token,
    .check = consumer_group_check,
};
