/*
 * See group_coordinator.h.
 *
 * A request handler finds or creates the group and calls one of its operations. The group then
 * calls functions of the coordinator: `persist` commits its changed rows in a write batch, `join`
 * and `sync` answer waiting requests. A response is sent when the rows that it depends on are
 * durable (request_depends on group->lsn).
 *
 * A heap orders the groups by their earliest deadline. One timer runs until the first of these
 * deadlines.
 *
 * A group without members and deadlines is removed from memory after UNLOAD_AFTER_MS; the next
 * request for it loads it from the store. So an idle group uses only the memory of its rows.
 *
 * Failures
 *  - The write-ahead log is full: `persist` returns COORDINATOR_NOT_AVAILABLE, and the clients
 *    try again.
 *  - A group's row is damaged: the error is logged and the group is ignored. The other groups work
 *    as usual.
 */
#include "broker/groups/group_coordinator.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "broker/config/config.h"
#include "broker/config/config_table.h"
#include "broker/config/dynamic_config.h"
#include "broker/groups/handle_groups.h"
#include "broker/groups/lost_records.h"
#include "broker/persistence/commit.h"
#include "broker/persistence/mutation.h"
#include "broker/persistence/state_limit.h"
#include "broker/persistence/unload_list.h"
#include "broker/request/access.h"
#include "broker/request/broker.h"
#include "broker/request/internal_rows.h"
#include "broker/request/request.h"
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "storage/storage.h"

enum { BUCKET_COUNT = 1024 };

/* An iteration over all groups that have rows: first the groups with a row in STORE_GROUP, then the
 * groups that only have committed offsets. */
struct group_walk {
    uint16_t kind; /* STORE_GROUP or STORE_OFFSET */
    bool found;    /* false: the iteration is over */
    struct out id; /* id of the current group */
};

struct group_coordinator {
    struct broker *broker;
    struct group_owner owner;
    struct classic_limits limits;
    struct classic_callbacks callbacks;
    struct topic_view topics;
    struct text_list assignors;
    struct consumer_callbacks consumer_callbacks;
    const struct share_group_operations *shares;
    struct list buckets[BUCKET_COUNT];
    struct list groups; /* struct group: all groups in memory */
    struct unload_list unused;
    bool starting;
    struct state_limit limit;
    struct group_walk walk;
    struct heap wakes; /* groups, ordered by their earliest deadline */
    struct timer timer;
};

/* ---- callbacks of the groups ---- */

static void coordinator_answer_join(
    void *context, struct group *group, void *token, const struct classic_join_response *response)
{
    handle_join_group_response(token, group, response);
}

static void coordinator_answer_sync(
    void *context, struct group *group, void *token, const struct classic_sync_response *response)
{
    handle_sync_group_response(token, group, response);
}

/* The context of struct group_rows. */
struct rows {
    struct broker *broker;
    struct write_batch *writes;
    struct bytes group;
};

/* Add the row to the write batch. A null value deletes the row; if __consumer_offsets has a record
 * for the row, that record is replaced by a tombstone. */
static void group_row_put(
    const struct rows *rows, uint16_t kind, struct bytes key, struct bytes value)
{
    if (value.data)
        write_batch_put(rows->writes, kind, key, value);
    else
        internal_row_delete(rows->broker, rows->writes, kind, key);
}

static void group_rows_put_group(void *context, struct bytes value)
{
    struct rows *rows = context;
    group_row_put(rows, STORE_GROUP, rows->group, value);
}

static void group_member_key(struct out *out, struct bytes group, struct bytes member_id)
{
    be_put16(out_add(out, 2), (uint16_t)group.len);
    out_bytes(out, group.data, group.len);
    out_bytes(out, member_id.data, member_id.len);
}

bool group_coordinator_parse_member_key(
    struct bytes key, struct bytes *ret_group, struct bytes *ret_member_id)
{
    size_t group_len = key.len >= 2 ? be_get16(key.data) : 0;
    if (key.len < 2 || key.len - 2 <= group_len)
        return false;
    *ret_group = bytes_of(key.data + 2, group_len);
    *ret_member_id = bytes_of(key.data + 2 + group_len, key.len - 2 - group_len);
    return true;
}

static void group_rows_put_member(void *context, const char *member_id, struct bytes value)
{
    struct rows *rows = context;
    struct out key = { 0 };
    group_member_key(&key, rows->group, bytes_text(member_id));
    group_row_put(rows, STORE_GROUP_MEMBER, bytes_of(key.data, key.len), value);
    out_done(&key);
}

static bool group_member_row_delete(
    void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    group_row_put(context, STORE_GROUP_MEMBER, key, (struct bytes){ 0 });
    return true;
}

static void group_members_delete(
    struct group_coordinator *coordinator, struct write_batch *writes, const struct group *group)
{
    struct rows rows = { coordinator->broker, writes, bytes_text(group->id) };
    struct out prefix = { 0 };
    group_member_key(&prefix, rows.group, bytes_of("", 0));
    store_each(coordinator->broker->storage, STORE_GROUP_MEMBER, bytes_of(prefix.data, prefix.len),
        group_member_row_delete, &rows);
    out_done(&prefix);
}

/* Commit the changed rows of the group, and set group->lsn. Set `all` if the group replaces a group
 * of another kind: then all its rows are committed, and the rows of the old group are deleted. */
static int16_t group_commit_rows(
    struct group_coordinator *coordinator, struct group *group, bool all)
{
    struct commit *commit = commit_create_background(coordinator->broker);
    struct rows rows = { coordinator->broker, &commit->writes, bytes_text(group->id) };
    struct group_rows group_rows = { &rows, group_rows_put_group, group_rows_put_member };
    group->state_since_ms = clock_wall_ms(coordinator->broker->platform->clock);
    if (all) {
        group_members_delete(coordinator, &commit->writes, group);
        group_row_put(&rows, STORE_GROUP, rows.group, (struct bytes){ 0 });
    }
    group->operations->save(group, &group_rows, all);
    if (commit->writes.put_count == 0) {
        commit_drop(commit);
        return KAFKA_ERROR_NONE;
    }
    int status = commit_run(commit);
    group->unsaved = status < 0;
    if (status == 0) {
        group->lsn = commit->writes.end_lsn;
        if (group->operations->saved)
            group->operations->saved(group);
    }
    return status == 0 ? KAFKA_ERROR_NONE : KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
}

static int16_t owner_persist(void *context, struct group *group)
{
    return group_commit_rows(context, group, false);
}

static void coordinator_arm_timer(struct group_coordinator *coordinator)
{
    struct heap_node *first = heap_first(&coordinator->wakes);
    struct timers *timers = coordinator->broker->platform->timers;
    if (first)
        timer_set(timers, &coordinator->timer, first->key);
    else
        timer_cancel(timers, &coordinator->timer);
}

static void owner_schedule(void *context, struct group *group)
{
    struct group_coordinator *coordinator = context;
    int64_t deadline = group_next_deadline(group);
    if (deadline == INT64_MAX)
        unload_list_add(&coordinator->unused, &group->unused);
    if (heap_node_in(&group->wake) && group->wake.key == deadline)
        return;
    heap_remove(&coordinator->wakes, &group->wake);
    if (deadline != INT64_MAX)
        heap_insert(&coordinator->wakes, &group->wake, deadline);
    coordinator_arm_timer(coordinator);
}

static void coordinator_timer_fire(struct timer *timer)
{
    struct group_coordinator *coordinator = container_of(timer, struct group_coordinator, timer);
    int64_t now = clock_monotonic_ns(coordinator->broker->platform->clock);
    struct heap_node *first;
    while ((first = heap_first(&coordinator->wakes)) && first->key <= now) {
        struct group *group = container_of(first, struct group, wake);
        group_tick(group, now);
        group_coordinator_maybe_downgrade(coordinator, group);
    }
    coordinator_arm_timer(coordinator);
}

static void owner_member_id(void *context, struct bytes prefix, char *to, size_t size)
{
    struct group_coordinator *coordinator = context;
    uint8_t id[16];
    random_bytes(coordinator->broker->platform->random, id, sizeof(id));
    /* The client chose the prefix, so it can be too long. Truncate it so that the UUID fits. */
    size_t prefix_len = prefix.len < size - 40 ? prefix.len : size - 40;
    int len =
        snprintf(to, size, "%.*s-", (int)prefix_len, prefix.len ? (const char *)prefix.data : "");
    for (size_t i = 0; i < sizeof(id); i++) {
        bool dash = i == 4 || i == 6 || i == 8 || i == 10;
        len += snprintf(to + len, size - (size_t)len, dash ? "-%02x" : "%02x", id[i]);
    }
}

/* ---- groups ---- */

static struct list *coordinator_bucket(struct group_coordinator *coordinator, struct bytes id)
{
    return &coordinator->buckets[XXH3_64bits(id.data, id.len) % BUCKET_COUNT];
}

struct group *group_coordinator_find_loaded(struct group_coordinator *coordinator, struct bytes id)
{
    list_foreach (node, coordinator_bucket(coordinator, id)) {
        struct group *group = list_entry(node, struct group, bucket);
        if (bytes_equal_text(id, group->id))
            return group;
    }
    return NULL;
}

static struct group *make_classic(struct group_coordinator *coordinator, struct bytes id)
{
    return &classic_group_create(
        id, &coordinator->owner, &coordinator->limits, &coordinator->callbacks)
                ->base;
}

static struct group *make_consumer(struct group_coordinator *coordinator, struct bytes id)
{
    return &consumer_group_create(id, &coordinator->owner, &coordinator->consumer_callbacks)->base;
}

static struct group *make_share(struct group_coordinator *coordinator, struct bytes id)
{
    return coordinator->shares->make(coordinator->broker, id, &coordinator->owner);
}

static const struct kind {
    enum group_kind kind;
    struct group *(*make)(struct group_coordinator *coordinator, struct bytes id);
} kinds[] = {
    { GROUP_CLASSIC, make_classic },
    { GROUP_CONSUMER, make_consumer },
    { GROUP_SHARE, make_share },
};

static const struct kind *kind_find(unsigned number)
{
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++)
        if ((unsigned)kinds[i].kind == number)
            return &kinds[i];
    return NULL;
}

static struct group *group_add(
    struct group_coordinator *coordinator, struct bytes id, const struct kind *kind)
{
    struct group *group = kind->make(coordinator, id);
    list_append(&coordinator->groups, &group->link);
    list_append(coordinator_bucket(coordinator, id), &group->bucket);
    unload_list_add(&coordinator->unused, &group->unused);
    return group;
}

static void group_remove(struct group_coordinator *coordinator, struct group *group)
{
    heap_remove(&coordinator->wakes, &group->wake);
    list_remove(&group->link);
    list_remove(&group->bucket);
    list_remove(&group->unused);
    group->operations->destroy(group);
}

static bool set_found(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    *(bool *)context = true;
    return false;
}

bool group_coordinator_has_offsets(const struct group_coordinator *coordinator, struct bytes id)
{
    struct out prefix = { 0 };
    bool there = false;
    group_partition_key(&prefix, id, NULL, 0);
    store_each(coordinator->broker->storage, STORE_OFFSET, bytes_of(prefix.data, prefix.len),
        set_found, &there);
    out_done(&prefix);
    return there;
}

static int group_load_rows(
    struct group_coordinator *coordinator, struct group *group, struct bytes row);

/* Load the group from its rows. Returns NULL if the group has no rows, or if a row is damaged. A
 * damaged row is logged only at the start of the broker, not for each later request. */
static struct group *group_load(struct group_coordinator *coordinator, struct bytes id)
{
    struct bytes row;
    uint64_t lsn;
    if (!store_get(coordinator->broker->storage, STORE_GROUP, id, &row, &lsn))
        return NULL;
    const struct kind *kind = row.len ? kind_find(row.data[0]) : NULL;
    struct group *group = kind ? group_add(coordinator, id, kind) : NULL;
    if (group)
        group->lsn = lsn;
    if (group && group_load_rows(coordinator, group, row) == 0)
        return group;
    if (group)
        group_remove(coordinator, group);
    if (coordinator->starting)
        platform_log(coordinator->broker->platform, LOG_ERROR,
            "group %.*s: the stored state is damaged and ignored; its members must join again",
            (int)id.len, (const char *)id.data);
    return NULL;
}

struct group *group_coordinator_find(struct group_coordinator *coordinator, struct bytes id)
{
    struct group *group = group_coordinator_find_loaded(coordinator, id);
    if (!group)
        group = group_load(coordinator, id);
    /* A simple consumer only commits offsets, so its group has no STORE_GROUP row. Treat such a
     * group as a classic group without members. */
    if (!group && group_coordinator_has_offsets(coordinator, id))
        group = group_add(coordinator, id, kind_find(GROUP_CLASSIC));
    return group;
}

static size_t group_state_bytes(const struct group_coordinator *coordinator)
{
    const struct storage *storage = coordinator->broker->storage;
    return state_bytes(storage, STORE_GROUP) + state_bytes(storage, STORE_GROUP_MEMBER) +
           state_bytes(storage, STORE_OFFSET);
}

struct group *group_coordinator_find_or_create(
    struct group_coordinator *coordinator, struct bytes id, enum group_kind kind)
{
    struct group *group = group_coordinator_find(coordinator, id);
    if (group || !state_limit_has_room(&coordinator->limit, group_state_bytes(coordinator)) ||
        group_owner_exceeds_memory(&coordinator->owner, 0))
        return group;
    return group_add(coordinator, id, kind_find(kind));
}

/* ---- remove unused groups from memory ---- */

/* Return whether the group has no rows yet, but an open transaction has offsets for it. Such a
 * group must stay in memory, because it could not be loaded again. */
static bool group_has_pending_offsets(
    struct group_coordinator *coordinator, const struct group *group)
{
    struct bytes id = bytes_text(group->id);
    return !group->lsn && !group_coordinator_has_offsets(coordinator, id) &&
           transaction_coordinator_has_pending_offsets(coordinator->broker->transactions, id);
}

/* Remove the group from memory if it is unused and its state is in the store. */
static void group_unload_if_unused(struct group_coordinator *coordinator, struct group *group)
{
    list_remove(&group->unused);
    if (!group->unsaved && group->operations->is_empty(group) &&
        group_next_deadline(group) == INT64_MAX && !group_has_pending_offsets(coordinator, group))
        group_remove(coordinator, group);
}

static void coordinator_unload_fire(struct timer *timer)
{
    struct group_coordinator *coordinator =
        container_of(timer, struct group_coordinator, unused.timer);
    for (struct list *node; (node = list_first(&coordinator->unused.objects));)
        group_unload_if_unused(coordinator, list_entry(node, struct group, unused));
}

struct group *group_coordinator_new_group(
    struct group_coordinator *coordinator, const struct group *like, enum group_kind kind)
{
    return kind_find(kind)->make(coordinator, bytes_text(like->id));
}

int16_t group_coordinator_replace(
    struct group_coordinator *coordinator, struct group *old, struct group *group)
{
    int16_t error = group_commit_rows(coordinator, group, true);
    if (error)
        return error;
    list_insert_before(&old->link, &group->link);
    list_insert_before(&old->bucket, &group->bucket);
    group_remove(coordinator, old);
    owner_schedule(coordinator, group);
    return KAFKA_ERROR_NONE;
}

void group_coordinator_discard(struct group_coordinator *coordinator, struct group *group)
{
    heap_remove(&coordinator->wakes, &group->wake);
    list_remove(&group->unused);
    group->operations->destroy(group);
}

void group_coordinator_maybe_downgrade(struct group_coordinator *coordinator, struct group *group)
{
    if (group->operations->maybe_downgrade)
        group->operations->maybe_downgrade(
            group, clock_monotonic_ns(coordinator->broker->platform->clock));
}

void group_coordinator_check(const struct group_coordinator *coordinator)
{
    list_foreach (node, &coordinator->groups) {
        const struct group *group = list_entry(node, struct group, link);
        if (group->operations->check)
            group->operations->check(group);
    }
}

/* ---- all groups ---- */

/* Make the group of this row the current group of the walk, and end the search. */
static bool group_walk_take(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct group_walk *walk = context;
    struct group_partition place = { .group = key };
    if (walk->kind == STORE_OFFSET && !group_partition_parse(key, &place))
        return true;
    out_bytes(&walk->id, place.group.data, place.group.len);
    walk->found = true;
    return false;
}

static void group_walk_find(
    const struct group_coordinator *coordinator, struct group_walk *walk, const struct out *from)
{
    struct storage *storage = coordinator->broker->storage;
    walk->id.len = 0;
    walk->found = false;
    store_each_from(storage, walk->kind, bytes_of("", 0), bytes_of(from->data, from->len),
        group_walk_take, walk);
    if (walk->found || walk->kind == STORE_OFFSET)
        return;
    walk->kind = STORE_OFFSET;
    store_each(storage, STORE_OFFSET, bytes_of("", 0), group_walk_take, walk);
}

static void group_walk_begin(const struct group_coordinator *coordinator, struct group_walk *walk)
{
    struct out from = { 0 };
    walk->kind = STORE_GROUP;
    group_walk_find(coordinator, walk, &from);
}

static void group_walk_next(const struct group_coordinator *coordinator, struct group_walk *walk)
{
    struct out from = { 0 };
    if (walk->kind == STORE_OFFSET) {
        static const struct uuid last_topic = { { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
            0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff } };
        group_partition_key(&from, bytes_of(walk->id.data, walk->id.len), &last_topic, -1);
    } else {
        out_bytes(&from, walk->id.data, walk->id.len);
    }
    out_u8(&from, 0); /* makes `from` the first key after the current group */
    group_walk_find(coordinator, walk, &from);
    out_done(&from);
}

/* Return the current group of the walk. Returns NULL if the walk has already returned this group,
 * or if the group's rows are damaged. */
static struct group *group_walk_group(
    struct group_coordinator *coordinator, const struct group_walk *walk)
{
    struct bytes id = bytes_of(walk->id.data, walk->id.len), row;
    if (walk->kind == STORE_OFFSET &&
        store_get(coordinator->broker->storage, STORE_GROUP, id, &row, NULL))
        return NULL;
    return group_coordinator_find(coordinator, id);
}

void group_coordinator_each(struct group_coordinator *coordinator,
    bool (*each)(void *context, struct group *group), void *context)
{
    struct group_walk walk = { 0 };
    bool proceed = true;
    list_foreach (node, &coordinator->groups) {
        struct group *group = list_entry(node, struct group, link);
        if (proceed && !group->lsn &&
            !group_coordinator_has_offsets(coordinator, bytes_text(group->id)))
            proceed = each(context, group);
    }
    for (group_walk_begin(coordinator, &walk); proceed && walk.found;
         group_walk_next(coordinator, &walk)) {
        bool loaded =
            group_coordinator_find_loaded(coordinator, bytes_of(walk.id.data, walk.id.len));
        struct group *group = group_walk_group(coordinator, &walk);
        if (group)
            proceed = each(context, group);
        if (group && !loaded)
            group_unload_if_unused(coordinator, group);
    }
    out_done(&walk.id);
}

void group_coordinator_walk_begin(struct group_coordinator *coordinator)
{
    list_foreach (node, &coordinator->groups)
        unload_list_add(&coordinator->unused, &list_entry(node, struct group, link)->unused);
    group_walk_begin(coordinator, &coordinator->walk);
}

bool group_coordinator_walk_is_over(const struct group_coordinator *coordinator)
{
    return !coordinator->walk.found;
}

struct group *group_coordinator_walk_group(struct group_coordinator *coordinator)
{
    return group_walk_group(coordinator, &coordinator->walk);
}

void group_coordinator_walk_next(struct group_coordinator *coordinator)
{
    group_walk_next(coordinator, &coordinator->walk);
}

/* ---- conversion between classic and consumer groups ---- */

/* Return the value of the key in the group's own configuration, or `otherwise` if the key is not
 * set there. */
static int32_t consumer_setting(
    struct group_coordinator *coordinator, struct bytes group, const char *key, int32_t otherwise)
{
    struct bytes text =
        dynamic_config_find(coordinator->broker->dynamic_config, RESOURCE_GROUP, group, key);
    char digits[16];
    int64_t number;
    if (!text.data || text.len >= sizeof(digits))
        return otherwise;
    memcpy(digits, text.data, text.len);
    digits[text.len] = '\0';
    return config_number(digits, 0, INT32_MAX, &number) == 0 ? (int32_t)number : otherwise;
}

void group_coordinator_consumer_settings(
    struct group_coordinator *coordinator, struct bytes id, struct consumer_settings *ret_settings)
{
    const struct broker_config *config = coordinator->broker->config;
    *ret_settings = (struct consumer_settings){
        .session_timeout_ms = consumer_setting(coordinator, id, "consumer.session.timeout.ms",
            config->group_consumer_session_timeout_ms),
        .heartbeat_interval_ms = consumer_setting(coordinator, id, "consumer.heartbeat.interval.ms",
            config->group_consumer_heartbeat_interval_ms),
        .assignment_interval_ms = consumer_setting(coordinator, id,
            "consumer.assignment.interval.ms", config->group_consumer_assignment_interval_ms),
        .classic_session_min_ms = coordinator->limits.session_min_ms,
        .classic_session_max_ms = coordinator->limits.session_max_ms,
        .members_max = (size_t)config->group_consumer_max_size,
        .assignors = (const char *const *)coordinator->assignors.items,
        .assignor_count = coordinator->assignors.count,
        .downgrade = config->group_consumer_downgrade,
        .classic_refused = !config->group_consumer_upgrade && !config->group_consumer_downgrade,
    };
}

static void coordinator_settings(
    void *context, const struct group *group, struct consumer_settings *ret_settings)
{
    group_coordinator_consumer_settings(context, bytes_text(group->id), ret_settings);
}

static void coordinator_downgrade(void *context, struct group *group, int64_t now)
{
    struct group_coordinator *coordinator = context;
    struct group *classic = group_coordinator_new_group(coordinator, group, GROUP_CLASSIC);
    consumer_group_to_classic(consumer_group_of(group), classic_group_of(classic), now);
    /* If the new group cannot be persisted, the group stays a consumer group, and its next event
     * tries the downgrade again. */
    if (group_coordinator_replace(coordinator, group, classic))
        group_coordinator_discard(coordinator, classic);
}

/* Replace a classic group by a consumer group, and return the new group. If the conversion is not
 * allowed, returns NULL without setting `*ret_error`. If the new group cannot be persisted, sets
 * `*ret_error` and returns NULL. */
static struct group *coordinator_upgrade_group(
    struct group_coordinator *coordinator, struct group *group, int64_t now, int16_t *ret_error)
{
    const struct broker_config *config = coordinator->broker->config;
    struct classic_group *classic = classic_group_of(group);
    bool empty = group->operations->is_empty(group);
    if (!classic || (!empty && (!config->group_consumer_upgrade ||
                                   !consumer_group_can_upgrade(
                                       classic, (size_t)config->group_consumer_max_size))))
        return NULL;
    struct group *to = group_coordinator_new_group(coordinator, group, GROUP_CONSUMER);
    if (!empty)
        consumer_group_from_classic(consumer_group_of(to), classic, now);
    *ret_error = group_coordinator_replace(coordinator, group, to);
    if (!*ret_error)
        return to;
    group_coordinator_discard(coordinator, to);
    return NULL;
}

struct group *group_coordinator_convert_to_classic(
    struct group_coordinator *coordinator, struct group *group, int16_t *ret_error)
{
    struct group *classic = group_coordinator_new_group(coordinator, group, GROUP_CLASSIC);
    *ret_error = group_coordinator_replace(coordinator, group, classic);
    if (!*ret_error)
        return classic;
    group_coordinator_discard(coordinator, classic);
    return NULL;
}

struct consumer_group *group_coordinator_find_consumer_group(struct group_coordinator *coordinator,
    struct bytes id, bool joins, int64_t now, int16_t *ret_error)
{
    struct group *group = joins ? group_coordinator_find_or_create(coordinator, id, GROUP_CONSUMER)
                                : group_coordinator_find(coordinator, id);
    *ret_error =
        joins && !group ? KAFKA_ERROR_GROUP_MAX_SIZE_REACHED : KAFKA_ERROR_GROUP_ID_NOT_FOUND;
    if (!group)
        return NULL;
    if (joins && !consumer_group_of(group))
        group = coordinator_upgrade_group(coordinator, group, now, ret_error);
    return group ? consumer_group_of(group) : NULL;
}

/* ---- offsets ---- */

void group_coordinator_delete_offset(struct group_coordinator *coordinator,
    struct write_batch *writes, struct bytes group, const struct uuid *topic, int32_t partition)
{
    struct out key = { 0 };
    group_partition_key(&key, group, topic, partition);
    internal_row_delete(coordinator->broker, writes, STORE_OFFSET, bytes_of(key.data, key.len));
    out_done(&key);
}

bool group_coordinator_get_offset(struct group_coordinator *coordinator, struct bytes group,
    const struct uuid *topic, int32_t partition, struct committed_offset *ret_offset,
    uint64_t *ret_lsn)
{
    struct out key = { 0 };
    struct bytes value;
    group_partition_key(&key, group, topic, partition);
    bool there = store_get(coordinator->broker->storage, STORE_OFFSET, bytes_of(key.data, key.len),
                     &value, ret_lsn) &&
                 committed_offset_decode(value, ret_offset);
    out_done(&key);
    return there;
}

struct each_offset {
    size_t prefix_len;
    void (*each)(void *context, const struct uuid *topic, int32_t partition,
        const struct committed_offset *offset, uint64_t lsn);
    void *context;
};

static bool each_offset_visit(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct each_offset *visit = context;
    struct committed_offset offset;
    struct uuid topic;
    if (key.len != visit->prefix_len + sizeof(topic.b) + 4 ||
        !committed_offset_decode(value, &offset))
        return true;
    memcpy(topic.b, key.data + visit->prefix_len, sizeof(topic.b));
    int32_t partition = (int32_t)be_get32(key.data + visit->prefix_len + sizeof(topic.b));
    visit->each(visit->context, &topic, partition, &offset, lsn);
    return true;
}

void group_coordinator_each_offset(struct group_coordinator *coordinator, struct bytes group,
    void (*each)(void *context, const struct uuid *topic, int32_t partition,
        const struct committed_offset *offset, uint64_t lsn),
    void *context)
{
    struct out key = { 0 };
    group_partition_key(&key, group, NULL, 0);
    struct each_offset visit = { .prefix_len = key.len, .each = each, .context = context };
    store_each(coordinator->broker->storage, STORE_OFFSET, bytes_of(key.data, key.len),
        each_offset_visit, &visit);
    out_done(&key);
}

struct offsets_deletion {
    struct group_coordinator *coordinator;
    struct write_batch *writes;
    struct bytes group;
};

static void offset_delete(void *context, const struct uuid *topic, int32_t partition,
    const struct committed_offset *offset, uint64_t lsn)
{
    struct offsets_deletion *deletion = context;
    group_coordinator_delete_offset(
        deletion->coordinator, deletion->writes, deletion->group, topic, partition);
}

void group_coordinator_delete(
    struct group_coordinator *coordinator, struct write_batch *writes, const struct group *group)
{
    struct offsets_deletion deletion = { coordinator, writes, bytes_text(group->id) };
    if (!MUTANT(DELETION_KEEPS_OFFSETS))
        group_coordinator_each_offset(coordinator, deletion.group, offset_delete, &deletion);
    internal_row_delete(coordinator->broker, writes, STORE_GROUP, deletion.group);
    group_members_delete(coordinator, writes, group);
    coordinator->shares->delete_rows(coordinator->broker, writes, deletion.group);
    if (!MUTANT(DELETION_KEEPS_PENDING_OFFSETS))
        transaction_coordinator_delete_pending_offsets(
            coordinator->broker->transactions, writes, deletion.group);
}

void group_coordinator_drop(struct group_coordinator *coordinator, struct bytes id)
{
    struct group *group = group_coordinator_find_loaded(coordinator, id);
    coordinator->shares->deleted(coordinator->broker, id);
    if (group)
        group_remove(coordinator, group);
}

/* ---- start and end ---- */

struct load_members {
    struct group *group;
    int64_t now;
    size_t prefix_len;
    int status;
};

static bool group_load_member_row(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct load_members *load = context;
    struct bytes id = bytes_of(key.data + load->prefix_len, key.len - load->prefix_len);
    if (lsn > load->group->lsn)
        load->group->lsn = lsn;
    load->status = load->group->operations->load_member(load->group, id, value, load->now);
    return load->status == 0;
}

static int group_load_rows(
    struct group_coordinator *coordinator, struct group *group, struct bytes row)
{
    struct load_members load = { .group = group,
        .now = clock_monotonic_ns(coordinator->broker->platform->clock) };
    load.status = group->operations->load(group, row, load.now);
    if (load.status < 0)
        return load.status;
    struct out prefix = { 0 };
    group_member_key(&prefix, bytes_text(group->id), bytes_of("", 0));
    load.prefix_len = prefix.len;
    store_each(coordinator->broker->storage, STORE_GROUP_MEMBER, bytes_of(prefix.data, prefix.len),
        group_load_member_row, &load);
    out_done(&prefix);
    if (load.status == 0 && group->operations->loaded)
        load.status = group->operations->loaded(group, load.now);
    return load.status;
}

static bool client_may_describe(const struct request *client, const char *name)
{
    return request_may_quietly(client, OPERATION_DESCRIBE, ACCESS_TOPIC, bytes_text(name));
}

void group_coordinator_access_changed(struct group_coordinator *coordinator)
{
    coordinator->topics.access_version++;
}

void group_coordinator_set_client(
    struct group_coordinator *coordinator, const struct request *request)
{
    coordinator->topics.client = request;
}

/* Load the group, and keep it in memory if it has members or deadlines. */
static bool group_load_if_active(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct group_coordinator *coordinator = context;
    struct group *group = group_load(coordinator, key);
    if (group)
        group_unload_if_unused(coordinator, group);
    return true;
}

int group_coordinator_create(struct group_coordinator **ret_coordinator, struct broker *broker,
    const struct share_group_operations *shares)
{
    struct group_coordinator *coordinator = mem_zalloc(1, sizeof(*coordinator));
    const struct broker_config *config = broker->config;
    coordinator->broker = broker;
    coordinator->owner = (struct group_owner){
        .context = coordinator,
        .persist = owner_persist,
        .schedule = owner_schedule,
        .member_id = owner_member_id,
        .bytes_max = SIZE_MAX, /* no limit until all stored groups are loaded */
    };
    coordinator->limits = (struct classic_limits){
        .initial_delay_ns = config->group_initial_rebalance_delay_ms * CLOCK_NS_PER_MS,
        .session_min_ms = config->group_min_session_timeout_ms,
        .session_max_ms = config->group_max_session_timeout_ms,
        .members_max = (size_t)config->group_max_size,
    };
    coordinator->callbacks = (struct classic_callbacks){
        .context = coordinator, .join = coordinator_answer_join, .sync = coordinator_answer_sync
    };
    text_list_split(&coordinator->assignors, config->group_consumer_assignors);
    coordinator->topics = topic_view_of(broker->storage);
    coordinator->topics.may_describe = client_may_describe;
    coordinator->consumer_callbacks = (struct consumer_callbacks){
        .context = coordinator,
        .settings = coordinator_settings,
        .downgrade = coordinator_downgrade,
        .topics = &coordinator->topics,
        .classic = &coordinator->callbacks,
    };
    coordinator->shares = shares;
    coordinator->timer.fire = coordinator_timer_fire;
    unload_list_init(&coordinator->unused, broker->platform, coordinator_unload_fire);
    coordinator->limit = state_limit_of(broker->platform, config->memory_limit,
        "groups and committed offsets", "offsets.retention.minutes");
    list_init(&coordinator->groups);
    for (size_t i = 0; i < BUCKET_COUNT; i++)
        list_init(&coordinator->buckets[i]);
    coordinator->starting = true;
    store_each(broker->storage, STORE_GROUP, bytes_of("", 0), group_load_if_active, coordinator);
    coordinator->starting = false;
    if (config->accept_loss && storage_was_unclean(broker->storage))
        lost_records_lower_offsets(broker);
    coordinator->owner.bytes_max = (size_t)config->groups_bytes_max;
    *ret_coordinator = coordinator;
    return 0;
}

void group_coordinator_destroy(struct group_coordinator *coordinator)
{
    if (!coordinator)
        return;
    timer_cancel(coordinator->broker->platform->timers, &coordinator->timer);
    unload_list_done(&coordinator->unused);
    out_done(&coordinator->walk.id);
    for (struct list *node; (node = list_first(&coordinator->groups));)
        group_remove(coordinator, list_entry(node, struct group, link));
    heap_done(&coordinator->wakes);
    text_list_done(&coordinator->assignors);
    mem_free(coordinator);
}
