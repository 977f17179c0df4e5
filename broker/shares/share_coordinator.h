/*
 * share_coordinator.h - keeps the state of all share partitions and share sessions (KIP-932): it
 * loads and stores that state, and releases records whose acquisition lock expires.
 *
 * A share partition is the state that one share group has for one partition. From the group's first
 * fetch on, this state (share_partition.h) is stored as a row of kind STORE_SHARE, with the key of
 * group_partition.h. While a request uses the partition or a member holds records of it, the state
 * is also in memory, as a struct share_entry. Acquisitions are not stored: after a crash the
 * records are available again, with the delivery counts that were stored last. When the broker
 * stops in an orderly way, it stores all delivery counts.
 *
 * A share session belongs to one member of one group on one connection. It lists the partitions
 * that the member fetches. When the session or its connection closes, the member's records are
 * released.
 *
 * All functions run on the event loop's thread.
 */
#ifndef BROKER_SHARES_SHARE_COORDINATOR_H
#define BROKER_SHARES_SHARE_COORDINATOR_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/shares/share_group.h"
#include "broker/shares/share_partition.h"
#include "protocol/kafka/topic_partition.h"
#include "storage/storage.h"

struct broker;
struct connection;
struct share_coordinator;

enum {
    SHARE_ENTRIES_MAX = 100000,            /* share partitions in memory, of all groups */
    SHARE_SESSION_PARTITIONS_MAX = 200000, /* partitions in all sessions together */
};

/* A share partition in memory. */
struct share_entry {
    struct tree_node node;
    struct list waiters;   /* struct share_waiter */
    struct list dirty;     /* in shares->dirty while `partition` has unsaved changes */
    struct heap_node wake; /* in shares->wakes, ordered by the time when the first lock expires */
    struct share_coordinator *shares;
    struct share_partition partition;
    bool ready;                /* the start offset is known */
    bool never_fetched;        /* no member has fetched since the entry was created */
    bool finding_start;        /* `find` is in progress */
    struct log_find_time find; /* the search for the start offset by time */
    /* log position of the stored row; 0: not stored yet, so responses must wait */
    uint64_t lsn;
    uint32_t users;     /* number of share_entry_open calls without share_entry_close */
    size_t range_count; /* number of the entry's ranges that shares->range_count includes */
    struct bytes group; /* points into `key` */
    struct topic_partition id;
    size_t key_len;
    uint8_t key[];
};

struct share_session_partition {
    struct list link; /* in session->partitions */
    struct topic_partition id;
};

struct share_session {
    struct tree_node node;
    struct list link;
    uint64_t owner; /* marks the member's acquired records; unchanged when the session restarts */
    int32_t epoch;  /* the next request must have this epoch */
    struct connection *connection;
    struct list partitions; /* struct share_session_partition, in the order of fetching */
    size_t partition_count;
    struct bytes group, member; /* point into `key` */
    size_t key_len;
    uint8_t key[];
};

/* Creates the coordinator. Always returns 0. The broker must outlive the coordinator. */
int share_coordinator_create(
    struct share_coordinator **ret_shares, struct broker *broker) MUST_CHECK;
/* Frees the coordinator. Does nothing for NULL. */
void share_coordinator_destroy(struct share_coordinator *shares);
/* Stores all delivery counts before an orderly stop. */
void share_coordinator_stop(struct share_coordinator *shares);

/* Returns the functions for share groups that group_coordinator_create needs. */
const struct share_group_operations *share_coordinator_operations(void);
/* Adds the deletion of a topic's share partitions to the write batch that deletes the topic. */
void share_coordinator_delete_topic(
    struct share_coordinator *shares, struct write_batch *writes, const struct uuid *topic);

/* ---- sessions ---- */

/* Returns the member's session, or NULL if it has none. */
struct share_session *share_session_find(
    const struct share_coordinator *shares, struct bytes group, struct bytes member);
/* Creates a session without partitions, at epoch 1. If the member already has a session, resets it
 * to this state. Returns NULL if group.share.max.share.sessions is reached. */
struct share_session *share_session_open(struct share_coordinator *shares, struct bytes group,
    struct bytes member, struct connection *connection);
/* Releases the records of the member and frees the session. */
void share_session_close(struct share_coordinator *shares, struct share_session *session);
/* Adds the partition if the session does not have it. Returns false if all sessions together
 * already have SHARE_SESSION_PARTITIONS_MAX partitions. */
bool share_session_add(struct share_coordinator *shares, struct share_session *session,
    struct uuid topic, int32_t index);
void share_session_forget(struct share_coordinator *shares, struct share_session *session,
    struct uuid topic, int32_t index);
/* Moves the partition to the end of the session, so that the next fetch reads the other partitions
 * first. */
void share_session_move_last(struct share_session *session, struct uuid topic, int32_t index);
/* Returns the epoch after `epoch`; after INT32_MAX comes 1. */
int32_t share_session_next_epoch(int32_t epoch);

/* ---- share partitions ---- */

/* Returns the share partition from memory or from the store, or creates it. Returns NULL if
 * SHARE_ENTRIES_MAX is reached. The caller must call share_entry_close. A new share partition
 * starts at the offset that share.auto.offset.reset chooses. `ready` is false until this offset is
 * known, and `lsn` is 0 until the offset is stored. Use share_entry_wait to wait for either
 * step. */
struct share_entry *share_entry_open(
    struct share_coordinator *shares, struct bytes group, struct log *log);
void share_entry_close(struct share_entry *entry);
/* Removes offsets that the log no longer has, and releases records with expired locks. */
void share_entry_refresh(struct share_entry *entry, const struct log *log);
/* Returns whether the limits allow a member to acquire records now. */
bool share_entry_has_room(const struct share_entry *entry);
/* Updates the lock timer and the number of ranges in memory after records were acquired. Call this
 * function after each share_partition_acquire. */
void share_entry_acquired(struct share_entry *entry);
/* Applies all acknowledgements in memory, or none if one of them is invalid. Call
 * share_coordinator_save to store them. Returns a Kafka error code. */
int16_t share_coordinator_acknowledge(struct share_coordinator *shares,
    const struct share_session *session, const struct log *log, const struct share_ack *acks,
    size_t ack_count);
/* Commits all unsaved changes. Returns 0 on success; a response that shows the changes must then
 * wait until storage_appended_lsn is durable. Returns -EAGAIN if the write-ahead log is full; the
 * caller should then use request_park and call this function again. After any error the changes
 * stay unsaved, and a timer retries the commit. */
int share_coordinator_save(struct share_coordinator *shares) MUST_CHECK;

/* A request that waits for records of a share partition; the struct belongs to the caller. `wake`
 * is called once, in a later turn of the event loop, when records may have become available. To
 * stop waiting, remove `link` from its list. */
struct share_waiter {
    struct list link;
    void (*wake)(struct share_waiter *waiter);
};
void share_entry_wait(struct share_entry *entry, struct share_waiter *waiter);

/* ---- describe and change offsets ---- */

struct share_position {
    int64_t start, lag;
    uint64_t lsn;
};
/* Sets `ret` to the stored start offset and the lag. Returns false if the group has not read the
 * partition, or if its stored state is damaged. */
bool share_coordinator_position(struct share_coordinator *shares, struct bytes group,
    const struct log *log, struct share_position *ret);
/* Calls `each` for all stored partitions of a group, in order of topic id and partition. `each`
 * must not commit a write batch. */
void share_coordinator_each(struct share_coordinator *shares, struct bytes group,
    void (*each)(void *context, const struct uuid *topic, int32_t index), void *context);
/* Adds a new start offset of a share partition to the write batch. If `start` is negative, adds the
 * deletion of the partition's state instead. After the write batch is committed, call
 * share_coordinator_start_changed with the same `start` to update the state in memory. */
void share_coordinator_put_start(struct write_batch *writes, struct bytes group,
    const struct uuid *topic, int32_t index, int64_t start);
void share_coordinator_start_changed(struct share_coordinator *shares, struct bytes group,
    const struct uuid *topic, int32_t index, int64_t start, uint64_t lsn);
/* Resets the group's share partitions of this topic in memory. Call this function after the write
 * batch that deletes their rows was committed; `lsn` is the log position at which this write batch
 * ends. */
void share_coordinator_topic_removed(
    struct share_coordinator *shares, struct bytes group, const struct uuid *topic, uint64_t lsn);

/* Checks all invariants of the share partitions and sessions in memory, and aborts if one does not
 * hold. For tests. */
void share_coordinator_check(const struct share_coordinator *shares);

#endif
