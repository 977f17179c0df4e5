/*
 * group.h - the interface that all kinds of groups implement (classic, consumer and share groups),
 * and the state that they share: an id, deadlines and rows in the store. See README.md for an
 * overview.
 *
 * Each kind (classic_group.h, consumer_group.h, broker/shares/share_group.h) embeds struct group as
 * its first field and implements struct group_operations as a pure state machine: it opens no
 * socket, reads no clock and writes no file. A group uses the callbacks of struct group_owner to
 * persist its state and to announce deadlines. In the broker, the group coordinator is the owner;
 * tests implement their own owner.
 *
 * To add a kind, add a number to enum group_kind (the numbers are stored on disk, so never reuse
 * one), a table of operations, and a row to the table `kinds` in group_coordinator.c.
 *
 * Error codes are Kafka's. Times are nanoseconds of the monotonic clock, unless the name ends in
 * _ms. One thread makes all calls.
 */
#ifndef BROKER_GROUPS_GROUP_H
#define BROKER_GROUPS_GROUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/heap.h"
#include "protocol/base/list.h"
#include "protocol/base/tree.h"
#include "protocol/kafka/uuid.h"

struct group;
struct classic_join;
struct classic_sync;

/* The first byte of the group's row in the store. */
enum group_kind {
    GROUP_CLASSIC = 1,  /* also a group that has committed offsets and never had members */
    GROUP_CONSUMER = 2, /* KIP-848 */
    GROUP_SHARE = 3,    /* KIP-932 */
};

/* Callbacks that receive the rows of a group when it is saved: one row for the group and, if its
 * kind stores members separately, one row for each member. So a change to one member writes only
 * that member's row. */
struct group_rows {
    void *context;
    /* A null value deletes the row. */
    void (*put_group)(void *context, struct bytes value);
    void (*put_member)(void *context, const char *member_id, struct bytes value);
};

/* The owner of groups: its callbacks, and the memory that all its groups use. The owner must
 * outlive its groups. */
struct group_owner {
    void *context;
    /* Persist the changed state of the group: call operations->save, commit the rows and set
     * group->lsn. The group calls this function before it sends a response that depends on the new
     * state. Returns a Kafka error if the rows could not be committed. */
    int16_t (*persist)(void *context, struct group *group);
    /* Called when the group's earliest deadline may have changed (group_next_deadline). */
    void (*schedule)(void *context, struct group *group);
    /* Write a new, unique member id to `to`: `prefix`, '-' and a UUID, NUL-terminated. */
    void (*member_id)(void *context, struct bytes prefix, char *to, size_t size);
    size_t bytes;     /* memory that all groups use; each kind updates it */
    size_t bytes_max; /* the groups' share of memory.limit */
};

/* Buffer size for a member id that the owner makes. */
enum { GROUP_MEMBER_ID_SIZE = 320 };

/* The sender of an OffsetCommit, TxnOffsetCommit or OffsetFetch request. */
struct group_offset_client {
    struct bytes member_id, instance_id; /* instance_id null: not sent */
    int32_t epoch;                       /* generation, or member epoch; -1: none */
    int16_t version;                     /* API version of the request */
    bool transactional;                  /* TxnOffsetCommit */
    /* set by check_commit if the owner must call check_commit_partition for each partition */
    bool by_partition;
};

/* When the retention period of an offset (offsets.retention.minutes) starts. Offsets of topics that
 * a member is subscribed to never expire. */
enum group_retention {
    GROUP_KEEPS_OFFSETS,     /* no offset of the group expires in its present state */
    GROUP_OFFSETS_BY_COMMIT, /* the period starts when the offset was committed */
    /* The period starts when the offset was committed or when the state of the group last changed
     * (state_since_ms), whichever is later. */
    GROUP_OFFSETS_BY_STATE,
};

/* The functions of one kind of groups. A function may be NULL only if its comment says so. */
struct group_operations {
    enum group_kind kind;
    const char *type_name; /* the group type in ListGroups responses, such as "classic" */

    void (*destroy)(struct group *group);
    const char *(*state_name)(const struct group *group);
    const char *(*protocol_type)(const struct group *group); /* "" if it has none */
    /* Return whether the group has no members. Then it may be deleted, or replaced by a group of
     * another kind. */
    bool (*is_empty)(const struct group *group);
    /* Call `each` for every topic that a member is subscribed to; a topic may be repeated. Offsets
     * of these topics do not expire, and OffsetDelete does not delete them. Returns false if the
     * subscriptions are unknown; the caller must then treat every topic as subscribed. Only called
     * for groups that are empty or whose protocol type is "consumer". NULL if groups of this kind
     * have no committed offsets. */
    bool (*each_subscribed_topic)(
        const struct group *group, void (*each)(void *context, struct bytes topic), void *context);
    /* Return when the retention period of the group's offsets starts, given the group's present
     * state. If this function is NULL, neither the offsets nor the group ever expire. */
    enum group_retention (*retention)(const struct group *group);

    /* Handle a deadline that has passed. `node` has been removed from group->deadlines. */
    void (*expire)(struct group *group, struct heap_node *node, int64_t now);

    /* If the members require another kind of group, replace this group by one of that kind, and
     * destroy this group. The owner calls this after each event, and must not use the group
     * afterwards. NULL: this kind of group is never replaced because of its members. */
    void (*maybe_downgrade)(struct group *group, int64_t now);

    /* Pass the rows that have changed since the last call of `saved` to `rows`. With `all`, pass
     * every row. */
    void (*save)(struct group *group, const struct group_rows *rows, bool all);
    /* Called when the rows of the last `save` are committed. May be NULL. */
    void (*saved)(struct group *group);
    /* Fill a new group from its rows. The owner first calls `load` with the group's row. Then it
     * calls `load_member` with each member's row, in the order of the member ids. Last it calls
     * `loaded`, which may be NULL. Every member gets a full session timeout from `now`. The
     * functions return -EBADMSG if a row is damaged; the owner then logs an error and destroys the
     * group. */
    int (*load)(struct group *group, struct bytes row, int64_t now);
    int (*load_member)(struct group *group, struct bytes id, struct bytes row, int64_t now);
    int (*loaded)(struct group *group, int64_t now);

    /* Check whether the client may commit offsets. This may restart the member's session
     * timeout. */
    int16_t (*check_commit)(struct group *group, struct group_offset_client *client, int64_t now);
    /* Check whether the client may commit an offset for this partition. Called only if check_commit
     * has set client->by_partition. NULL: groups of this kind never set by_partition. */
    int16_t (*check_commit_partition)(struct group *group, const struct group_offset_client *client,
        const struct uuid *topic, int32_t partition);
    /* Check whether the client may fetch offsets. If this function is NULL, every client may. */
    int16_t (*check_fetch)(struct group *group, const struct group_offset_client *client);

    /* The operations of the classic protocol (classic_group.h). They are all NULL if the kind does
     * not support that protocol. `token` identifies the request: the group passes it to struct
     * classic_callbacks with the response. */
    void (*join)(struct group *group, const struct classic_join *join, void *token, int64_t now);
    void (*sync)(struct group *group, const struct classic_sync *sync, void *token, int64_t now);
    int16_t (*heartbeat)(struct group *group, struct bytes member_id, struct bytes instance_id,
        int32_t generation, int64_t now);
    /* Remove a member. After all members of a LeaveGroup request have left, the owner calls
     * `after_leave` once, so that the request causes only one rebalance. `after_leave` may be
     * NULL. */
    int16_t (*leave)(
        struct group *group, struct bytes member_id, struct bytes instance_id, int64_t now);
    void (*after_leave)(struct group *group, int64_t now);
    /* Called when the request with this token is cancelled: the group must not answer it any
     * more. */
    void (*forget_token)(struct group *group, const void *token);

    /* CHECK the invariants of the group. For tests and simulations, not for production. May be
     * NULL. */
    void (*check)(const struct group *group);
};

struct group {
    const struct group_operations *operations;
    struct group_owner *owner;
    char *id;
    struct heap deadlines;  /* set by group_deadline_set, for the group and its members */
    int64_t state_since_ms; /* wall time of the last persisted change; set by the owner */
    /* LSN of the group's newest row. A response that shows the group's state waits until this LSN
     * is durable. */
    uint64_t lsn;
    /* Only the owner of the group (struct group_owner) uses the following fields. */
    struct list link, bucket;
    struct list unused;    /* in the coordinator's list of groups that may be unloaded */
    bool unsaved;          /* the newest state could not be committed */
    struct heap_node wake; /* in the coordinator's heap, ordered by group_next_deadline */
};

/* Initialize and free the fields of struct group. Each kind calls these functions. */
void group_init(struct group *group, const struct group_operations *operations, struct bytes id,
    struct group_owner *owner);
void group_done(struct group *group);

/* Persist the group's changed state by calling owner->persist. Returns a Kafka error code. */
int16_t group_persist(struct group *group);
/* Set or replace the deadline `node`. When the deadline has passed, group_tick calls
 * operations->expire with this node. */
void group_deadline_set(struct group *group, struct heap_node *node, int64_t at);
void group_deadline_clear(struct group *group, struct heap_node *node);
/* Return whether `more` bytes would exceed the memory limit of all groups
 * (group_owner.bytes_max). */
bool group_owner_exceeds_memory(const struct group_owner *owner, size_t more);
bool group_exceeds_memory(const struct group *group, size_t more);
/* Return whether a member is, or may be, subscribed to the topic. */
bool group_is_subscribed(const struct group *group, struct bytes topic);

/* Return the earliest deadline, or INT64_MAX if there is none. */
int64_t group_next_deadline(const struct group *group);
/* Call operations->expire for each deadline up to `now`, in order. */
void group_tick(struct group *group, int64_t now);

struct cursor;
/* Append a text or blob in the form that it has in rows: a u32 length and the bytes. The length
 * 0xffffffff stands for null. */
void group_put_blob(struct out *out, struct bytes blob);
/* Read a blob. The result points into the row; it is null if a null was stored. */
struct bytes group_read_blob(struct cursor *cursor);
/* Read a text. Returns a copy that the caller must free, or NULL if a null was stored. */
char *group_read_text(struct cursor *cursor);

/* Return a copy that the caller must free, or NULL if `text` is null. */
char *group_text_copy(struct bytes text);
/* Free `*to`, and set it to a copy of `text`, or to NULL if `text` is null. */
void group_text_set(char **to, struct bytes text);
/* Return a copy, which the caller must free with group_blob_free. The copy of a null blob is empty,
 * not null. */
struct bytes group_blob_copy(struct bytes blob);
void group_blob_free(struct bytes blob);

#endif
