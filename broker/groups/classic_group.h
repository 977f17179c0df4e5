/*
 * classic_group.h - one group of the classic protocol (JoinGroup, SyncGroup, Heartbeat,
 * LeaveGroup), as a pure state machine: it opens no socket, writes no file and reads no clock.
 *
 *            first join                    all joined, or timeout
 *   EMPTY ───────────────▶ PREPARING ─────────────────────────────▶ COMPLETING
 *     ▲                     ▲    │ no member left                       │ SyncGroup of the leader
 *     └─────────────────────┼────┘                                      ▼
 *                           └──── join, leave, session timeout ────── STABLE
 *
 * Each event is a call of an operation of group.h, with the time in `now`. Responses are sent
 * through struct classic_callbacks during the call. If a JoinGroup or SyncGroup request has to
 * wait, the group keeps its token, which identifies the request. A later call answers the request
 * exactly once, unless operations->forget_token is called first.
 *
 * Rules: KIP-62 (rebalance timeout), KIP-134 (initial delay), KIP-345 (static members), KIP-394
 * (member id required), KIP-559 (protocol in SyncGroup), KIP-800 (reason for leaving), KIP-814
 * (skip assignment), and GroupMetadataManager of Kafka 4.3. The whole state is persisted, except
 * for tokens and deadlines (classic_group_rows.c).
 */
#ifndef BROKER_GROUPS_CLASSIC_GROUP_H
#define BROKER_GROUPS_CLASSIC_GROUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/groups/group.h"
#include "protocol/base/bytes.h"
#include "protocol/base/cursor.h"
#include "protocol/base/heap.h"
#include "protocol/base/list.h"

enum classic_state {
    CLASSIC_EMPTY,
    CLASSIC_PREPARING,  /* Kafka's PreparingRebalance: members join */
    CLASSIC_COMPLETING, /* Kafka's CompletingRebalance: the leader assigns partitions */
    CLASSIC_STABLE,
    CLASSIC_DEAD, /* only in DescribeGroups responses, for groups that do not exist */
};
/* Return Kafka's name of the state. */
const char *classic_state_name(enum classic_state state);

struct classic_group;

/* An assignment protocol that a member offers, such as "range", with its subscription. */
struct classic_protocol {
    char *name;
    struct bytes metadata; /* owned by the member */
};

struct classic_member {
    struct list link; /* in group->members, in the order of joining */
    struct tree_node by_id;
    struct classic_group *group;
    char *id;
    char *instance_id; /* group.instance.id; NULL: dynamic member */
    char *client_id, *client_host;
    int64_t session_timeout_ns, rebalance_timeout_ns;
    struct classic_protocol *protocols; /* in the member's order of preference */
    size_t protocol_count;
    struct bytes assignment;       /* owned by the member; null: none yet */
    void *join_token, *sync_token; /* waiting requests; NULL: none */
    size_t bytes;                  /* memory of the member; included in group_owner.bytes */
    bool joined;                   /* the member has sent JoinGroup in the present rebalance */
    bool synced;                   /* the member has sent SyncGroup in the present generation */
    bool is_new;                   /* the member's first JoinGroup is not answered yet */
    struct heap_node deadline;     /* when its session times out */
};

/* A member id that was sent with MEMBER_ID_REQUIRED and has not been used yet (KIP-394). */
struct classic_pending_member {
    struct list link;
    char *id;
    struct heap_node deadline;
};

struct classic_limits {
    int64_t initial_delay_ns; /* group.initial.rebalance.delay.ms */
    int32_t session_min_ms, session_max_ms;
    size_t members_max; /* group.max.size */
};

/* A JoinGroup response. Valid during the callback. */
struct classic_join_response {
    int16_t error;
    int32_t generation;                        /* -1 on an error */
    const char *protocol_type, *protocol_name; /* NULL: none */
    const char *leader; /* "" on an error, or if the broker assigns partitions */
    const char *member_id;
    bool skip_assignment;
    const struct classic_group *members; /* for the leader: the group with its members; else NULL */
};

/* A SyncGroup response. Valid during the callback. */
struct classic_sync_response {
    int16_t error;
    const char *protocol_type, *protocol_name; /* NULL: none, or an error */
    struct bytes assignment;                   /* null on an error */
};

/* Callbacks that send responses to members that speak the classic protocol. These members may
 * belong to a classic group or to a consumer group. */
struct classic_callbacks {
    void *context;
    void (*join)(void *context, struct group *group, void *token,
        const struct classic_join_response *response);
    void (*sync)(void *context, struct group *group, void *token,
        const struct classic_sync_response *response);
};

enum {
    /* assignment protocols that one member may offer; real clients offer one to three */
    CLASSIC_PROTOCOLS_MAX = 64,
};

struct classic_group {
    struct group base;
    enum classic_state state;
    int32_t generation;
    char *protocol_type, *protocol_name; /* NULL: none */
    struct classic_member *leader;       /* NULL: none */
    struct list members, pending;        /* struct classic_member; struct classic_pending_member */
    struct tree by_id;                   /* members by id */
    size_t member_count;
    /* In PREPARING, the end of the initial delay or the rebalance timeout. In later states, the
     * timeout for members that have not sent SyncGroup. */
    struct heap_node timer;
    int64_t initial_remaining_ns; /* the initial delay can still be extended by this time */
    bool initial;                 /* PREPARING: the initial delay has not ended yet */
    bool member_added; /* a member has joined since the initial delay was last extended */
    bool members_left; /* the present LeaveGroup request has removed members */
    const struct classic_limits *limits;
    const struct classic_callbacks *callbacks;
};

/* Create a group without members. `owner`, `limits` and `callbacks` must outlive the group.
 * Destroying the group (operations->destroy) does not answer waiting requests. */
struct classic_group *classic_group_create(struct bytes id, struct group_owner *owner,
    const struct classic_limits *limits, const struct classic_callbacks *callbacks);
/* Return the classic group, or NULL if the group is of another kind. */
struct classic_group *classic_group_of(struct group *group);
/* Return the member, or NULL if there is none with this id. */
struct classic_member *classic_group_find_member(
    const struct classic_group *group, struct bytes member_id);
/* Return the member's metadata for the group's chosen protocol; empty if the group has chosen no
 * protocol. */
struct bytes classic_member_metadata(const struct classic_member *member);
/* CHECK the invariants listed in classic_group.c; for tests and simulations. */
void classic_group_check(const struct group *base);

/* A JoinGroup request. */
struct classic_join {
    struct bytes member_id, instance_id; /* instance_id null: dynamic member */
    struct bytes client_id;
    const char *client_host;
    struct bytes protocol_type;
    const struct classic_join_protocol {
        struct bytes name, metadata;
    } * protocols;
    size_t protocol_count;
    int32_t session_timeout_ms, rebalance_timeout_ms;
    bool require_member_id;   /* JoinGroup 4 and up: the client knows MEMBER_ID_REQUIRED */
    bool can_skip_assignment; /* JoinGroup 9 and up: the client knows skip_assignment */
};

/* A SyncGroup request. */
struct classic_sync {
    struct bytes member_id, instance_id;
    int32_t generation;
    struct bytes protocol_type, protocol_name; /* null: not checked (before version 5) */
    const struct classic_assignment {
        struct bytes member_id, assignment;
    } * assignments;
    size_t assignment_count;
};

/* ---- conversion from and to a consumer group (consumer_group_classic.c) ---- */

/* Answer all waiting requests with REBALANCE_IN_PROGRESS. */
void classic_group_refuse_waiting(struct classic_group *group);
/* Add a member to a new classic group that will replace a consumer group. `join` is the member's
 * last JoinGroup request. After the last member, call classic_group_import_done. */
void classic_group_import_member(struct classic_group *group, const struct classic_join *join,
    struct bytes assignment, int64_t now);
/* Set the generation and make the group STABLE. If `rebalance` is set, begin a rebalance at
 * once. */
void classic_group_import_done(
    struct classic_group *group, int32_t generation, bool rebalance, int64_t now);

/* ---- the group's row in the store (classic_group_rows.c) ---- */

/* The contents of a group's row, for code that reads the row without creating a group. All bytes
 * point into the row. */
struct classic_row {
    enum classic_state state;
    int32_t generation;
    int64_t state_since_ms;
    struct bytes protocol_type, protocol_name, leader; /* null: none; leader: a member id */
    uint32_t member_count;                             /* number of members not read yet */
    struct cursor members;                             /* where classic_row_next continues */
};
struct classic_row_member {
    struct bytes id, instance_id, client_id, client_host;
    int64_t session_timeout_ns, rebalance_timeout_ns;
    struct bytes metadata; /* subscription for the row's protocol_name; null: none */
    struct bytes assignment;
    uint32_t protocol_count;
    struct cursor protocols; /* for each protocol: text name, blob metadata */
};
/* Parse a group's row. Returns -EBADMSG if `data` is not the row of a classic group. */
int classic_row_parse(struct bytes data, struct classic_row *ret_row) MUST_CHECK;
/* Read the next member. Returns false after the last one. Also returns false if the row is damaged,
 * and then sets row->members.bad. */
bool classic_row_next(struct classic_row *row, struct classic_row_member *ret_member);

/* Implement group_operations.save and load. */
void classic_group_save(struct group *base, const struct group_rows *rows, bool all);
int classic_group_load(struct group *base, struct bytes data, int64_t now);

/* ---- shared by classic_group.c and classic_group_rows.c ---- */

/* Convert `group` to the classic group that contains it. Unlike classic_group_of, this function
 * does not check the kind, so the caller must know that the group is a classic one. */
static inline struct classic_group *classic_group_from(const struct group *group)
{
    return container_of((struct group *)(uintptr_t)group, struct classic_group, base);
}
/* Add a member to the group's lists. member->id must be set, and no other member of the group may
 * have that id. */
void classic_group_link_member(struct classic_group *group, struct classic_member *member);
/* Update member->bytes and group_owner.bytes after the member has changed. */
void classic_member_count_bytes(struct classic_member *member);
/* Restart the member's session timeout. */
void classic_member_reset_session(struct classic_member *member, int64_t now);
/* Return the longest rebalance timeout of all members. */
int64_t classic_group_rebalance_timeout(const struct classic_group *group);

#endif
