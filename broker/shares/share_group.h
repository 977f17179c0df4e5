/*
 * share_group.h - the members of a share group and the partitions assigned to them (KIP-932). A
 * pure state machine over struct group: no sockets, no disk, no clock.
 *
 * A member joins with epoch 0 and the topics that it subscribes to. Each later heartbeat carries
 * the member epoch of the last response. When members, their topics, or the partitions of these
 * topics change, the first heartbeat after share.assignment.interval.ms raises the group epoch and
 * computes a new assignment. Every member receives its partitions in the response to its next
 * heartbeat.
 *
 * A topic that is new to the group is assigned one interval later, so that members which subscribe
 * at about the same time share the topic from its first record on. Kafka behaves the same way,
 * because its coordinator first has to store the initial state of the topic.
 *
 * A member need not revoke a partition before another member gets it: several members may read one
 * partition, and share_partition.h hands out its records one by one.
 *
 * The assignor ("simple") assigns each topic separately, unlike Kafka's assignor. With fewer
 * members than partitions, each partition goes to one member. Otherwise each member gets one
 * partition. The numbers of partitions per member, or of members per partition, differ by at most
 * one. As far as this rule allows, members keep the partitions that they have.
 *
 * Sources: KIP-932; Kafka 4.3's GroupMetadataManager (shareGroupHeartbeat).
 */
#ifndef BROKER_SHARES_SHARE_GROUP_H
#define BROKER_SHARES_SHARE_GROUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/groups/group.h"
#include "protocol/kafka/topic_partition.h"

struct share_group;

struct share_member {
    struct list link; /* in group->members, ordered by id */
    char *id, *client_id, *client_host;
    char *rack;    /* NULL: none */
    char **topics; /* names of the subscribed topics, sorted, without duplicates */
    size_t topic_count;
    int32_t epoch, previous_epoch;
    struct topic_partition *assigned; /* ordered by topic name, then partition */
    size_t assigned_count, assigned_capacity;
    bool assignment_sent; /* a response with `assigned` was sent */
    bool changed;         /* the member has unsaved changes */
    /* bytes of memory that the member takes; included in group.owner->bytes */
    size_t bytes;
    struct heap_node deadline;    /* the time at which the member's session expires */
    struct topic_partition *next; /* the new assignment while it is computed; else NULL */
    size_t next_count, next_capacity;
};

/* A subscribed topic as it was at the last assignment. */
struct share_topic {
    char *name;
    struct uuid id;
    int32_t partitions;    /* 0: the topic does not exist */
    int64_t first_seen_ns; /* when an assignment first found the topic */
};

/* Functions of the broker that a group calls. */
struct share_group_callbacks {
    void *context;
    /* Sets the topic's id and its number of partitions. Returns false if the topic does not
     * exist. */
    bool (*topic)(void *context, struct bytes name, struct uuid *ret_id, int32_t *ret_partitions);
    int64_t (*session_ns)(void *context, const struct group *group);
    /* Returns the least time between two assignments. */
    int64_t (*interval_ns)(void *context, const struct group *group);
    size_t (*members_max)(void *context);
};

struct share_group {
    struct group base;
    int32_t epoch;       /* the group epoch; the assignment always has the same epoch */
    struct list members; /* struct share_member, ordered by id */
    size_t member_count;
    struct share_topic *topics; /* ordered by name */
    size_t topic_count, topic_capacity;
    char **removed; /* ids of members whose rows have to be deleted */
    size_t removed_count, removed_capacity;
    bool changed; /* the group's own row has unsaved changes */
    /* A new assignment is needed. Set when the members, their subscriptions or a topic's partitions
     * change. Also set when the last assignment left out a topic because the topic was too new. */
    bool assignment_due;
    int64_t next_assignment_at; /* the earliest time of the next assignment */
    const struct share_group_callbacks *callbacks;
};

/* Returns a group without members. `owner` and `callbacks` must outlive the group. */
struct share_group *share_group_create(
    struct bytes id, struct group_owner *owner, const struct share_group_callbacks *callbacks);
/* Returns `group` as a share group, or NULL if it is NULL or of another kind. */
struct share_group *share_group_of(struct group *group);

enum { SHARE_EPOCH_JOIN = 0, SHARE_EPOCH_LEAVE = -1 };

struct share_heartbeat {
    struct bytes member_id, client_id;
    struct bytes rack; /* null: the member has no rack or has not changed it */
    const char *client_host;
    int32_t epoch;
    const struct bytes *topics;
    int32_t topic_count; /* -1: the subscription has not changed */
};
struct share_heartbeat_response {
    int16_t error;
    const struct share_member *member; /* NULL after an error, or if the member has left */
    bool send_assignment;              /* the response must carry member->assigned */
    int64_t wait_ns; /* time until the group's pending assignment; 0: none is pending */
};
/* Applies a heartbeat to the group and fills `ret`. The caller must first check that the epoch is
 * at least -1, that the ids are not empty, and that a joining member names topics. */
void share_group_heartbeat(struct share_group *group, const struct share_heartbeat *heartbeat,
    int64_t now, struct share_heartbeat_response *ret);

/* The fields of a group's stored row. */
struct share_group_row {
    int32_t epoch;
    int64_t state_since_ms;
};
/* Parses the stored row of a group, for group_records.c. Returns -EBADMSG if the row is damaged or
 * of a newer version. */
int share_group_row_parse(struct bytes row, struct share_group_row *ret_row);
/* Parses the stored row of a member into `ret_member`, which must be zeroed. Returns -EBADMSG if
 * the row is damaged or of a newer version. The caller frees the fields with share_member_done,
 * also after an error. */
int share_member_row_parse(struct bytes row, struct share_member *ret_member);
/* Frees the fields, but not the member itself. */
void share_member_done(struct share_member *member);

/* Returns the member with this id, or NULL. */
struct share_member *share_group_member(const struct share_group *group, struct bytes id);

/* Checks all invariants between the fields, and aborts if one does not hold. For tests. */
void share_group_check(const struct share_group *group);

#endif
