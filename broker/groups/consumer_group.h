/*
 * consumer_group.h - one group of the consumer protocol (KIP-848), as a pure state machine: it
 * opens no socket, writes no file and reads no clock. The broker assigns the partitions, and each
 * member adopts its assignment step by step with its heartbeats.
 *
 *   group epoch       rises when members join, leave or change their subscription, or when the
 *                     topics change
 *   assignment epoch  the group epoch for which the newest target assignment was computed
 *   member epoch      the assignment epoch that the member has reached
 *
 * The states of a member (enum consumer_member_state):
 *
 *               it must revoke partitions            it has revoked them
 *   STABLE ────────────────────────────▶ UNREVOKED ─────────────┐
 *     ▲  │ other members still own some of its partitions       │ next epoch
 *     │  └──────────────────────────────▶ UNRELEASED ◀──────────┤
 *     └──────────── they were released ───────┘                 │
 *     └─────────────────────────────────────────────────────────┘
 *
 * Consumers that speak the classic protocol (JoinGroup, SyncGroup) can be members, too
 * (consumer_group_classic.c). So a running application can change its protocol one member after the
 * other. When all members speak the classic protocol, a classic group replaces the consumer group
 * (operations->maybe_downgrade).
 *
 * Rules: KIP-848, and GroupMetadataManager of Kafka 4.3 for cases that the KIP does not describe.
 * Times are nanoseconds of the monotonic clock. One thread makes all calls.
 */
#ifndef BROKER_GROUPS_CONSUMER_GROUP_H
#define BROKER_GROUPS_CONSUMER_GROUP_H

#include "broker/groups/assignor.h"
#include "broker/groups/classic_group.h"
#include "broker/groups/group.h"
#include "broker/groups/partition_set.h"
#include "broker/groups/subscription.h"
#include "broker/groups/topic_view.h"

enum consumer_member_state {
    CONSUMER_STABLE,
    CONSUMER_UNREVOKED,  /* the member must still revoke the partitions in `revoking` */
    CONSUMER_UNRELEASED, /* other members still own partitions of its target assignment */
};

/* Special member epochs in a heartbeat. */
enum {
    CONSUMER_EPOCH_JOIN = 0,
    CONSUMER_EPOCH_LEAVE = -1,
    CONSUMER_EPOCH_LEAVE_STATIC = -2, /* a static member restarts: keep it until its session ends */
};

/* Longest accepted member id, in bytes. The length is limited because member ids are part of row
 * keys. */
enum { CONSUMER_MEMBER_ID_LEN_MAX = 1024 };

/* The settings of one group. A key in the configuration of the group itself, such as
 * consumer.session.timeout.ms, overrides the broker's group.consumer.* key. */
struct consumer_settings {
    int32_t session_timeout_ms, heartbeat_interval_ms, assignment_interval_ms;
    int32_t classic_session_min_ms, classic_session_max_ms;
    size_t members_max;
    const char *const *assignors; /* names; the first is the default */
    size_t assignor_count;
    bool downgrade;       /* a group that has members may become a classic group */
    bool classic_refused; /* members of the classic protocol may not join */
};

struct consumer_callbacks {
    void *context;
    void (*settings)(void *context, const struct group *group, struct consumer_settings *ret);
    /* Replace the group by a classic group (consumer_group_to_classic), and destroy the old
     * group. */
    void (*downgrade)(void *context, struct group *group, int64_t now);
    const struct topic_view *topics;
    const struct classic_callbacks *classic;
};

struct consumer_group;

/* The last JoinGroup request of a member that speaks the classic protocol. */
struct consumer_classic {
    int32_t session_timeout_ms;
    struct classic_protocol *protocols;
    size_t protocol_count;
};

struct consumer_member {
    struct list link; /* in group->members, in the order of joining */
    struct tree_node by_id;
    struct consumer_group *group;
    char *id;
    char *instance_id;             /* NULL: dynamic member */
    char *rack_id;                 /* NULL: not sent */
    char *client_id, *client_host; /* from the client's last request */
    int32_t rebalance_timeout_ms;
    struct name_list names;           /* subscribed topic names */
    char *regex;                      /* subscribed topic regex; NULL: none */
    char *assignor;                   /* preferred assignor; NULL: none */
    struct consumer_classic *classic; /* NULL: the member speaks the consumer protocol */
    enum consumer_member_state state;
    int32_t epoch, previous_epoch;
    struct partition_set assigned; /* partitions that the member may read */
    struct partition_set revoking; /* partitions that the member must revoke and still owns */
    struct partition_set target;   /* the member's part of the newest target assignment */
    struct heap_node session;
    struct heap_node rebalance;       /* timeout for revoking partitions */
    struct heap_node classic_timeout; /* timeout for the next JoinGroup or SyncGroup request */
    size_t bytes;                     /* memory of the member; included in group_owner.bytes */
    bool changed;                     /* whether the member's row must be saved again */
    bool unreported; /* `epoch` or `assigned` changed, but the response was an error */
};

/* A regular expression that members are subscribed to, and the names of the topics that match
 * it. */
struct consumer_regex {
    struct list link;
    char *regex;
    struct name_list names;
    size_t bytes; /* memory, with its texts; included in group_owner.bytes */
};

struct consumer_group {
    struct group base;
    int32_t epoch, assignment_epoch;
    struct list members;
    struct tree by_id; /* members by id */
    size_t member_count;
    struct list removed_members; /* struct consumer_removed_member */
    struct list regexes;         /* struct consumer_regex */
    uint64_t topics_version;     /* sum of the topic_view's versions at the last refresh */
    uint64_t topics_hash;        /* topic_list_hash of all subscribed topics */
    int64_t assigned_at;         /* time of the newest target assignment */
    /* whether a target assignment was computed since the group was created or loaded */
    bool assigned_once;
    bool changed; /* whether the group's own row must be saved again */
    /* Set if the last member that spoke the consumer protocol was replaced by a static member that
     * speaks the classic protocol, and the group is stable. The group can then become a classic
     * group without a rebalance. */
    bool last_consumer_replaced;
    const struct consumer_callbacks *callbacks;
};

/* Create a group without members. Owner and callbacks must outlive the group. */
struct consumer_group *consumer_group_create(
    struct bytes id, struct group_owner *owner, const struct consumer_callbacks *callbacks);
/* Return the consumer group, or NULL if the group is of another kind. */
struct consumer_group *consumer_group_of(struct group *group);
/* Return Kafka's name of the group's state. */
const char *consumer_group_state_name(const struct consumer_group *group);
/* Return the name of the assignor in use. */
const char *consumer_group_assignor(const struct consumer_group *group);
/* Return the member, or NULL if there is none with this id. */
struct consumer_member *consumer_group_find_member(
    const struct consumer_group *group, struct bytes member_id);
/* CHECK the invariants listed in consumer_group.c; for tests and simulations. */
void consumer_group_check(const struct group *base);

/* A ConsumerGroupHeartbeat request. Null and NULL fields mean "unchanged". */
struct consumer_heartbeat {
    struct bytes member_id; /* empty in version 0: the broker makes an id */
    int32_t epoch;
    struct bytes instance_id, rack_id, client_id;
    const char *client_host;
    int32_t rebalance_timeout_ms; /* -1: unchanged */
    const struct bytes *names;
    size_t name_count;
    struct bytes regex, assignor;
    const struct partition_set *owned; /* NULL: not sent */
};

/* The response to the heartbeat. Valid until the next call for this group. */
struct consumer_response {
    int16_t error;
    char message[320]; /* error message; empty without an error */
    const char *member_id;
    int32_t epoch;
    int32_t heartbeat_interval_ms;
    const struct partition_set *assigned; /* NULL: unchanged */
};
void consumer_group_heartbeat(struct consumer_group *group, const struct consumer_heartbeat *beat,
    int64_t now, struct consumer_response *ret_response);

/* ---- conversion from and to a classic group (consumer_group_classic.c) ---- */

/* Return whether a classic group with members can become a consumer group. For that, the group must
 * have at most `members_max` members, and all of them must be consumers with a valid
 * subscription. */
bool consumer_group_can_upgrade(const struct classic_group *classic, size_t members_max);
/* Copy the generation of a classic group, and its members with their assignments, into the new
 * group `group`. Answers all waiting requests of the classic group with REBALANCE_IN_PROGRESS. */
void consumer_group_from_classic(
    struct consumer_group *group, struct classic_group *classic, int64_t now);
/* Copy the members into the new group `classic`. All of them must speak the classic protocol. The
 * classic group begins a rebalance unless group->last_consumer_replaced is set. */
void consumer_group_to_classic(
    struct consumer_group *group, struct classic_group *classic, int64_t now);

/* ---- rows in the store, read without a group (for internal_topics/group_records.c) ---- */

struct consumer_group_row {
    int32_t epoch, assignment_epoch;
    uint64_t topics_hash;
    int64_t state_since_ms;
};
/* Parse a group's row. Returns -EBADMSG if it is not the row of a consumer group. */
int consumer_group_row_parse(struct bytes row, struct consumer_group_row *ret_row);
/* Fill a zeroed member from its row. The fields `group` and `id` stay NULL. Returns -EBADMSG if
 * `row` is not the row of a member. Call consumer_member_done afterwards, also after an error. */
int consumer_member_row_parse(struct bytes row, struct consumer_member *ret_member);
/* Free the contents of the member. */
void consumer_member_done(struct consumer_member *member);

/* ---- shared by the consumer_group*.c files ---- */

/* Convert `group` to the consumer group that contains it. Unlike consumer_group_of, this function
 * does not check the kind, so the caller must know that the group is a consumer group. */
static inline struct consumer_group *consumer_group_from(const struct group *group)
{
    return container_of((struct group *)(uintptr_t)group, struct consumer_group, base);
}
struct consumer_member *consumer_group_add_member(
    struct consumer_group *group, struct bytes member_id);
/* Destroy the member. Its row is deleted when the group is saved the next time. */
void consumer_group_remove_member(struct consumer_member *member);
/* Return the member with this instance id, or NULL. */
struct consumer_member *consumer_group_find_instance(
    const struct consumer_group *group, struct bytes instance_id);
/* Replace `old` by a new member with the id `id`, which gets the subscription and the partitions of
 * `old`. Destroys `old`. */
struct consumer_member *consumer_group_replace_member(struct consumer_member *old, struct bytes id);
void consumer_member_free_classic(struct consumer_member *member);
/* Update member->bytes and group_owner.bytes after the member has changed. */
void consumer_member_count_bytes(struct consumer_member *member);
/* Restart the member's session timeout. */
void consumer_member_reset_session(struct consumer_member *member, int64_t now);
/* Update the group after an event. Raises the group epoch if `bump` is set or the subscribed topics
 * have changed. If `member` is not NULL, also computes a new target assignment if one is due, and
 * moves the member one step towards its target. Then persists all changes, and returns a Kafka
 * error if this fails. Set `subscription_changed` if the member's subscription has changed. `owned`
 * has the partitions that the member reported as owned, or is NULL if the member reported none. */
int16_t consumer_group_reconcile(struct consumer_group *group, struct consumer_member *member,
    bool bump, bool subscription_changed, const struct partition_set *owned, int64_t now);
/* Update topics_hash and the topics that match the regular expressions. Does not raise the group
 * epoch. */
void consumer_group_refresh_topics(struct consumer_group *group);
/* Remove a member that left or timed out, raise the group epoch and persist the group. Returns a
 * Kafka error if the group could not be persisted. There is one exception: if all remaining members
 * speak the classic protocol and a downgrade is allowed, this function only removes the member.
 * operations->maybe_downgrade then replaces and saves the group. */
int16_t consumer_group_fence_member(struct consumer_member *member, int64_t now);
/* Return whether the member must wait for other members. This is the case if the member lacks
 * partitions of its target assignment, and other members still own every missing partition. */
bool consumer_member_awaits_release(const struct consumer_member *member);

/* The id of a removed member whose row is not deleted yet. */
struct consumer_removed_member {
    struct list link;
    char *id;
};
void consumer_removed_member_free(struct consumer_removed_member *removed);

/* Implement the group_operations of the same names, in consumer_group_rows.c. */
void consumer_group_save(struct group *base, const struct group_rows *rows, bool all);
void consumer_group_saved(struct group *base);
int consumer_group_load(struct group *base, struct bytes row, int64_t now);
int consumer_group_load_member(struct group *base, struct bytes id, struct bytes row, int64_t now);

/* Implement the group_operations for members that speak the classic protocol, in
 * consumer_group_classic.c. */
void consumer_group_join(
    struct group *base, const struct classic_join *join, void *token, int64_t now);
void consumer_group_sync(
    struct group *base, const struct classic_sync *sync, void *token, int64_t now);
int16_t consumer_group_classic_heartbeat(struct group *base, struct bytes member_id,
    struct bytes instance_id, int32_t generation, int64_t now);
int16_t consumer_group_classic_leave(
    struct group *base, struct bytes member_id, struct bytes instance_id, int64_t now);
void consumer_group_forget_token(struct group *base, const void *token);

#endif
