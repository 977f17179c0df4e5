/*
 * group_coordinator.h - owns the groups of all kinds (group.h): finds and creates them, runs their
 * deadlines, and writes their state to the store. It also reads and deletes committed offsets.
 *
 * Rows
 *   STORE_GROUP         key: group id; the first byte of the value is the kind
 *   STORE_GROUP_MEMBER  key: u16 length of the group id (big-endian), group id, member id; only for
 *                       kinds with a row per member. The keys of all members of a group begin with
 *                       the same bytes, so their rows are adjacent.
 *   STORE_OFFSET        key: group_partition.h; value: committed_offset.h
 *
 * Committed offsets are kept only in the store. A group without members is soon removed from
 * memory, and is then kept only in the store, too.
 *
 * All functions must run on the event loop's thread.
 */
#ifndef BROKER_GROUPS_GROUP_COORDINATOR_H
#define BROKER_GROUPS_GROUP_COORDINATOR_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/groups/classic_group.h"
#include "broker/groups/consumer_group.h"
#include "broker/persistence/committed_offset.h"
#include "protocol/base/bytes.h"
#include "protocol/kafka/uuid.h"

struct broker;
struct group_coordinator;
struct request;
struct write_batch;

/* Functions that create and delete share groups. broker/shares/ depends on broker/groups/. To avoid
 * a dependency cycle, the group coordinator calls the share code only through this table. */
struct share_group_operations {
    struct group *(*make)(struct broker *broker, struct bytes id, struct group_owner *owner);
    /* Add the deletion of the group's share partitions (STORE_SHARE) to the write batch that
     * deletes the group. */
    void (*delete_rows)(struct broker *broker, struct write_batch *writes, struct bytes group);
    /* Called after the group was deleted. Frees the group's share state in memory. */
    void (*deleted)(struct broker *broker, struct bytes group);
};

/* Create the coordinator and load the stored groups. Broker and operations must outlive the
 * coordinator. */
int group_coordinator_create(struct group_coordinator **ret_coordinator, struct broker *broker,
    const struct share_group_operations *shares) MUST_CHECK;
/* Free the coordinator and its groups. This does not answer waiting requests. So close all
 * connections first, to cancel those requests. */
void group_coordinator_destroy(struct group_coordinator *coordinator);
/* Make each group evaluate its members' regular expressions again at the next heartbeat. Call this
 * when access rules have changed. */
void group_coordinator_access_changed(struct group_coordinator *coordinator);
/* Set the request that is being handled; pass NULL when it is done. While a request is set,
 * members' regular expressions match only topics that the request's client may describe. */
void group_coordinator_set_client(
    struct group_coordinator *coordinator, const struct request *request);

/* Return the group, or NULL if it does not exist. A group without members is soon removed from
 * memory again, so the pointer is only valid until the next turn of the event loop. */
struct group *group_coordinator_find(struct group_coordinator *coordinator, struct bytes id);
/* Return the group if it is in memory, else NULL. */
struct group *group_coordinator_find_loaded(struct group_coordinator *coordinator, struct bytes id);
/* Return the group with this id, whatever its kind. If no such group exists, create one of kind
 * `kind`. Returns NULL if the group cannot be created because groups and committed offsets have
 * reached their memory limit (state_limit.h). */
struct group *group_coordinator_find_or_create(
    struct group_coordinator *coordinator, struct bytes id, enum group_kind kind);
/* Create an empty group of kind `kind` with the same id as `like`. The new group is not in the
 * coordinator's lists yet. Pass it to group_coordinator_replace, or free it with
 * group_coordinator_discard. */
struct group *group_coordinator_new_group(
    struct group_coordinator *coordinator, const struct group *like, enum group_kind kind);
/* Replace `old` by `group` in the store and in memory, and destroy `old`. `old` must have no
 * waiting requests. Returns a Kafka error code; after an error nothing has changed, and the caller
 * still owns `group`. */
int16_t group_coordinator_replace(
    struct group_coordinator *coordinator, struct group *old, struct group *group);
void group_coordinator_discard(struct group_coordinator *coordinator, struct group *group);
/* Return the consumer group for a heartbeat. If `joins` is set, a missing group is created, and a
 * classic group is converted if group.consumer.migration.policy allows that. On failure, sets
 * `*ret_error` and returns NULL. */
struct consumer_group *group_coordinator_find_consumer_group(struct group_coordinator *coordinator,
    struct bytes id, bool joins, int64_t now, int16_t *ret_error);
/* Replace `group`, which must have no members, by a classic group. On failure, sets `*ret_error`,
 * returns NULL and leaves the group unchanged. */
struct group *group_coordinator_convert_to_classic(
    struct group_coordinator *coordinator, struct group *group, int16_t *ret_error);
/* Return the settings that apply to the consumer group with this id. */
void group_coordinator_consumer_settings(
    struct group_coordinator *coordinator, struct bytes id, struct consumer_settings *ret_settings);
/* Replace a consumer group by a classic one if all its members speak the classic protocol and
 * group.consumer.migration.policy allows it. Call this after each event of a group, and do not use
 * the group afterwards. */
void group_coordinator_maybe_downgrade(struct group_coordinator *coordinator, struct group *group);
/* Call `each` for every group, until a call returns false. `each` must not call log_commit, and
 * must not keep the pointer to the group. */
void group_coordinator_each(struct group_coordinator *coordinator,
    bool (*each)(void *context, struct group *group), void *context);

/* CHECK the invariants of all groups in memory; for simulations. */
void group_coordinator_check(const struct group_coordinator *coordinator);

/* Iterate over all stored groups, spread over several turns of the event loop. Groups may be
 * created and deleted between the turns. Only one such iteration can run at a time.
 *
 * If group_coordinator_walk_group returns NULL, this is not the end: the current group was deleted,
 * its rows are damaged, or the iteration has returned it before. Continue with the next group until
 * group_coordinator_walk_is_over returns true. */
void group_coordinator_walk_begin(struct group_coordinator *coordinator);
bool group_coordinator_walk_is_over(const struct group_coordinator *coordinator);
struct group *group_coordinator_walk_group(struct group_coordinator *coordinator);
void group_coordinator_walk_next(struct group_coordinator *coordinator);

/* Add the deletion of the group and of all its offsets to the write batch. The group must have no
 * members. After the write batch is committed, call group_coordinator_drop, which removes the group
 * from memory. */
void group_coordinator_delete(
    struct group_coordinator *coordinator, struct write_batch *writes, const struct group *group);
void group_coordinator_drop(struct group_coordinator *coordinator, struct bytes id);

/* ---- offsets ---- */

void group_coordinator_delete_offset(struct group_coordinator *coordinator,
    struct write_batch *writes, struct bytes group, const struct uuid *topic, int32_t partition);
/* Parse a key of STORE_GROUP_MEMBER. The results point into the key. Returns false if the key is
 * damaged. */
bool group_coordinator_parse_member_key(
    struct bytes key, struct bytes *ret_group, struct bytes *ret_member_id);
/* Get the committed offset. Returns false if there is none. Whatever the result, the caller must
 * delay its response until `*ret_lsn` is durable (request_depends). */
bool group_coordinator_get_offset(struct group_coordinator *coordinator, struct bytes group,
    const struct uuid *topic, int32_t partition, struct committed_offset *ret_offset,
    uint64_t *ret_lsn);
bool group_coordinator_has_offsets(const struct group_coordinator *coordinator, struct bytes group);
/* Call `each` for all offsets of the group, ordered by topic id and partition. `each` must not call
 * log_commit. */
void group_coordinator_each_offset(struct group_coordinator *coordinator, struct bytes group,
    void (*each)(void *context, const struct uuid *topic, int32_t partition,
        const struct committed_offset *offset, uint64_t lsn),
    void *context);

#endif
