/*
 * group_model.h - the expected state of groups and committed offsets, and the checks of all
 * responses about them.
 *
 * A violation of these rules ends the run by cluster_fail:
 *   - Generations only increase. A generation has one leader. All members get the assignment that
 *     this leader has made, and each partition has one owner in it.
 *   - A cooperative member keeps its partitions during a rebalance (KIP-429): no other member of
 *     the same generation gets them before it has revoked them.
 *   - The broker refuses requests of an old generation once a client knows a newer one, and, until
 *     it restarts, requests of a removed member and of a static member whose instance id another
 *     member has taken over.
 *   - In a group of the consumer protocol (KIP-848), the broker accepts a commit for a partition
 *     only while the member owns the partition: not before the epoch in which it got the partition,
 *     and not after another member has got it.
 *   - If a commit was acknowledged, or OffsetFetch has returned it, then OffsetFetch returns it
 *     until a later commit or deletion takes effect. It never returns a commit that was refused,
 *     that belongs to a transaction that was not committed, or that was replaced. "Later" means
 *     that the request was sent after the response to the earlier one, because requests on several
 *     connections may overtake each other.
 *   - Offsets expire (group_model_expiry.c) only after their retention time, which begins with the
 *     commit or when the last member has left. They never expire while a member is subscribed to
 *     the topic, or while an open transaction has an offset for the partition. An expired offset
 *     does not come back. At the end all old offsets and all groups without offsets must expire.
 *   - If several producers have the same transactional id, the broker accepts requests only from
 *     the newest one.
 *
 * A seat is the place of a client in the model: it stays the same when the client gets a new member
 * id. A moment is a value of cluster->moment, which counts requests and responses.
 */
#ifndef TESTS_SIM_BROKER_GROUP_MODEL_H
#define TESTS_SIM_BROKER_GROUP_MODEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/kafka/uuid.h"

struct sim_cluster;

enum {
    GROUP_MODEL_GROUPS = 6,
    GROUP_MODEL_SIMPLE = 2, /* the group of simple consumers, which commit without being members */
    GROUP_MODEL_TOPICS = 3,
    GROUP_MODEL_PARTITIONS = 4, /* maximum per topic */
    GROUP_MODEL_KEYS = GROUP_MODEL_TOPICS * GROUP_MODEL_PARTITIONS,
    GROUP_MODEL_SEATS = 24,
    GROUP_MODEL_PRODUCERS = 12,
    GROUP_MODEL_GONE = 128,
    GROUP_MODEL_ID_SIZE = 100,
};

/* The topics of all groups. A key is a number for a partition: index of the topic *
 * GROUP_MODEL_PARTITIONS + partition. */
struct group_model_topic {
    const char *name;   /* NULL: unused */
    int slot;           /* index in the ledger, or -1 */
    int32_t partitions; /* number of partitions in the last response; 0: no response yet */
    struct uuid id;
};

struct generation {
    int32_t number;
    uint64_t known; /* moment of the first response with this generation */
    char leader[GROUP_MODEL_ID_SIZE];
    /* number that identifies the leader's assignment; 0: not known yet */
    uint32_t nonce;
    /* owner of each partition, as 1 + the index of the client (its seat); 0: not known */
    int owners[GROUP_MODEL_KEYS];
};

/* The outcome of an offset commit. HELD: the offset belongs to a transaction that no client has
 * asked to commit yet. UNKNOWN: the response was lost. */
enum commit_outcome { COMMIT_HELD, COMMIT_PENDING, COMMIT_DONE, COMMIT_REFUSED, COMMIT_UNKNOWN };

struct commit_note {
    enum commit_outcome outcome;
    bool erases; /* this is a deletion: afterwards OffsetFetch returns no offset */
    uint64_t sent;
    /* moment of the response that showed whether the commit has taken effect; 0: not known yet */
    uint64_t resolved;
    /* Moment at which the broker acknowledged that this offset belongs to an open transaction; 0:
     * never. Offsets that are sent later replace this one, even if the transaction ends after
     * them. */
    uint64_t placed;
    /* moment at which OffsetFetch returned another result after this commit; 0: never */
    uint64_t left;
    /* wall time */
    int64_t sent_ms, resolved_ms, placed_ms;
    int64_t keep_ms; /* the retention time that the request sets; -1: none */
    bool ending;     /* a client has sent EndTxn for the transaction of this offset */
    /* the committed offset of the partition expired while the transaction of this offset was
     * open */
    bool robbed;
};

/* All offset commits for one group and partition. They are numbered 1, 2, and so on. These numbers
 * are also the committed offsets. */
struct register_of {
    struct commit_note *commits; /* [0] is unused */
    size_t count, capacity;
    size_t told; /* number of the last commit that OffsetFetch returned; 0: none */
    uint64_t told_moment;
};

/* The expected state of a client in its group. Clients with the same instance id share this
 * struct. */
struct seat {
    uint32_t keys;      /* a bit for each partition that the client owns */
    int32_t generation; /* generation in the client's last JoinGroup response */
    char id[GROUP_MODEL_ID_SIZE];
    uint64_t id_moment;
};

struct group_model_group {
    struct generation *generations; /* ordered by number */
    size_t count, capacity;
    struct register_of registers[GROUP_MODEL_KEYS];
    struct seat seats[GROUP_MODEL_SEATS];
    int64_t closed_ns; /* the group is closed until this time: its members do not join */
    /* number of deletions of the group: requested ones, and expirations that a response showed */
    uint32_t deletes;
    bool deleting;     /* a deletion has no response yet, or its response was lost */
    int64_t joined_ns; /* the last time at which a client got a new generation or epoch */
    uint64_t anew;     /* moment at which a response showed that the previous group had expired */
    int64_t seen_ms;   /* last wall time at which a member was certainly in the group */
    /* Wall time at which a member was seen again after a gap of at least the retention time.
     * Offsets that were committed earlier may have expired in this gap. */
    int64_t lapsed_ms;
    /* The retention time of an offset may begin with the commit, not when the last member leaves: a
     * member may not be subscribed to all topics, or the group uses the consumer protocol. */
    bool choosy;
    /* groups of the consumer protocol (KIP-848) */
    int32_t epoch; /* the highest known group epoch */
    struct {
        int seat;
        /* moment of the response that gave the partition to the client `seat`; 0: the owner is not
         * certain */
        uint64_t moment;
        int32_t since; /* the member did not own the partition before this epoch */
    } holders[GROUP_MODEL_KEYS];
};

struct group_model {
    struct group_model_topic topics[GROUP_MODEL_TOPICS];
    struct group_model_group groups[GROUP_MODEL_GROUPS];
    struct {
        uint64_t hash, known, life;
    } gone[GROUP_MODEL_GONE];
    size_t gone_count;
    int64_t retention_ms; /* the retention time of offsets; 0: they do not expire */
    /* wall time since when all groups have certainly been empty; 0: they may have members */
    int64_t emptied_ms;
    struct {
        int64_t id;
        int16_t epoch;
        uint64_t moment;
    } producers[GROUP_MODEL_PRODUCERS];
};

void group_model_done(struct group_model *group_model);
const char *group_model_group_name(int group);

/* Return whether the clients know all topics. */
bool group_model_ready(struct sim_cluster *cluster);
/* Return a bit for each partition of the topics. `topics`: a bit for each topic. */
uint32_t group_model_keys(const struct sim_cluster *cluster, uint32_t topics);
const struct group_model_topic *group_model_topic(const struct sim_cluster *cluster, int key);
int32_t group_model_partition(int key);

/* The identity that a client uses in a request. */
struct group_model_claim {
    int group, seat;
    int32_t generation;
    uint64_t sent;
    char id[GROUP_MODEL_ID_SIZE];
};

/* Check a JoinGroup response. claim->generation and claim->id are those of the response. keeps: the
 * member still owns its partitions. */
void group_model_joined(struct sim_cluster *cluster, const struct group_model_claim *claim,
    const char *leader, bool keeps);
/* Check a SyncGroup response: the assignment `nonce` gives the partitions in `keys` (a bit for
 * each) to the member. */
void group_model_synced(struct sim_cluster *cluster, const struct group_model_claim *claim,
    uint32_t nonce, uint32_t keys);
/* Note that a member has revoked all its partitions. */
void group_model_lets_go(struct sim_cluster *cluster, int group, int seat);
/* Check that the broker was right to accept a request that was sent with this identity. */
void group_model_accepted(
    struct sim_cluster *cluster, const struct group_model_claim *claim, const char *what);
/* Return whether the group is closed: its members must not join now. */
bool group_model_is_closed(const struct sim_cluster *cluster, int group);
/* Note that a client asks to delete the group. Until the result is known, responses may belong to
 * the old group or to a new one, which begins with generation 1. */
void group_model_deletion(struct sim_cluster *cluster, int group);
/* Note that the deletion that was sent at `sent_ns` succeeded. Members that joined later may belong
 * to the new group. */
void group_model_deletion_told(struct sim_cluster *cluster, int group, int64_t sent_ns);
/* Note that the broker has removed the member with this id. */
void group_model_gone(struct sim_cluster *cluster, int group, const char *id);

/* ---- KIP-848 ---- */

void group_model_epoch(struct sim_cluster *cluster, int group, int32_t epoch);
/* The partitions that a heartbeat response gives to a member. */
struct group_model_grant {
    int seat;
    uint32_t keys;
    int32_t since; /* the member owned none of the partitions up to this epoch; 0: not known */
    bool sure;     /* the member certainly still owns the partitions */
};
void group_model_granted(
    struct sim_cluster *cluster, int group, const struct group_model_grant *grant);
/* Check that the broker was right to accept a request of a member that owns the partitions in
 * `keys` (a bit for each). */
void group_model_holds(struct sim_cluster *cluster, const struct group_model_claim *claim,
    uint32_t keys, const char *what);

/* ---- offsets ---- */

/* Create a commit and return its offset. Call group_model_commit_sent when the request is sent. */
int64_t group_model_commit(
    struct sim_cluster *cluster, int group, int key, enum commit_outcome outcome);
void group_model_commit_sent(struct sim_cluster *cluster, int group, int key, int64_t offset);
void group_model_committed(
    struct sim_cluster *cluster, int group, int key, int64_t offset, enum commit_outcome outcome);
/* Create the deletion of an offset and return its number. */
int64_t group_model_erase(struct sim_cluster *cluster, int group, int key);
/* Note that the broker has added the commit to an open transaction. Commits that are sent later
 * replace it, whenever the transaction ends. */
void group_model_commit_placed(struct sim_cluster *cluster, int group, int key, int64_t offset);
/* Check an OffsetFetch response. offset -1: the response had no offset. */
void group_model_fetched(
    struct sim_cluster *cluster, int group, int key, int64_t offset, uint64_t sent);

/* Return whether OffsetFetch may have no offset for partition `key`, because of deletions or
 * expiry. */
bool group_model_may_be_none(struct sim_cluster *cluster, int group, int key, uint64_t sent);
/* Return the number of a commit that had certainly taken effect and replaced commit `a` at the
 * moment `sent`; 0: there is none. With a = 0, any commit that had certainly taken effect
 * counts. */
size_t group_model_overwritten(const struct register_of *reg, size_t a, uint64_t sent);

/* ---- time ---- */

/* Set the retention time that the commit request contains (OffsetCommit versions 2 to 4). */
void group_model_commit_keeps(
    struct sim_cluster *cluster, int group, int key, int64_t offset, int64_t keep_ms);
/* group_model_commit_ending: note that a client asks to end the transaction of the offset.
 * group_model_commit_ended: note that this transaction was committed; fails the run if the
 * committed offset of the partition has expired while the transaction was open. */
void group_model_commit_ending(struct sim_cluster *cluster, int group, int key, int64_t offset);
void group_model_commit_ended(struct sim_cluster *cluster, int group, int key, int64_t offset);
/* Let time pass on the wall clock alone. */
void group_model_suspend(struct sim_cluster *cluster, int64_t by_ms);
/* Note that a member is certainly in the group. */
void group_model_seen(struct sim_cluster *cluster, int group);
bool group_model_is_occupied(const struct sim_cluster *cluster, int group);
/* Return whether the group may have expired, because it had no members and no offsets. */
bool group_model_may_vanish(struct sim_cluster *cluster, int group);
/* Note that the group has expired. */
void group_model_vanished(struct sim_cluster *cluster, int group);
/* Return whether the last commit may have expired. told: the caller asks because a response had no
 * offset. */
bool group_model_time_takes(
    struct sim_cluster *cluster, int group, int key, uint64_t sent, bool told);
/* Fail the run if a commit that OffsetFetch returned must have expired. */
void group_model_time_spares(
    struct sim_cluster *cluster, int group, int key, const struct commit_note *note);

/* Note the response to an InitProducerId. */
void group_model_producer(struct sim_cluster *cluster, int producer, int64_t id, int16_t epoch);
/* Return whether a newer producer with the same transactional id was known before the request was
 * sent. */
bool group_model_fenced(
    const struct sim_cluster *cluster, int producer, int64_t id, int16_t epoch, uint64_t sent);

#endif
