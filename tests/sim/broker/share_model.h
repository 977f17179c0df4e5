/*
 * share_model.h - the expected state of a share group (KIP-932): which member has acquired which
 * record, and how the record was acknowledged. Checks all responses for sim_shares.c.
 *
 * A violation of these rules ends the run by cluster_fail:
 *   - Only one member at a time holds the acquisition lock of a record. Another member gets the
 *     record only after the first one has released it or has disconnected, the lock has expired, or
 *     the broker has restarted.
 *   - The broker accepts every acknowledgement of a record that the member certainly holds.
 *   - A record is not delivered again after an accept or reject was acknowledged.
 *   - The delivery count of a response is between 1 and the limit, and grows until the broker
 *     restarts.
 *   - The start offset of the group only increases, and skips only records that were accepted,
 *     rejected, or delivered as often as the limit allows. Deliveries whose response was lost count
 *     as well.
 *   - A delivered record is the one that was produced at this offset.
 *
 * A seat is the index of a member; it stays the same when the member gets a new id. A moment is a
 * value of cluster->moment, which counts requests and responses.
 */
#ifndef TESTS_SIM_BROKER_SHARE_MODEL_H
#define TESTS_SIM_BROKER_SHARE_MODEL_H

#include "tests/sim/broker/client.h"

enum {
    SHARE_MODEL_TOPICS = 2,
    SHARE_MODEL_PARTITIONS = 2,
    SHARE_MODEL_PARTS = SHARE_MODEL_TOPICS * SHARE_MODEL_PARTITIONS,
    SHARE_MODEL_SEATS = 6,
    SHARE_MODEL_LIMIT = 5,      /* maximum number of deliveries, as set in cluster.c */
    SHARE_MODEL_LOCK_MS = 2000, /* duration of an acquisition lock, as set in cluster.c */
};

extern const char *const share_model_topics[SHARE_MODEL_TOPICS];
extern const char share_model_group[];

/* OPEN: not accepted or rejected yet. UNSURE: accepted or rejected, but the response was lost. */
enum shared_record_state { SHARED_RECORD_OPEN, SHARED_RECORD_UNSURE, SHARED_RECORD_DONE };

struct shared_record {
    enum shared_record_state outcome;
    /* known: delivered to a member; acked: its Produce request was acknowledged */
    bool known, acked;
    uint32_t number; /* the number that the record contains */
    int saying;      /* number of accepts and rejects that have no response yet */
    /* moment of the first successful response to an accept or reject; 0: none */
    uint64_t done;
    /* index of the last member that got the record; -1: the member has released it */
    int seat;
    uint64_t told;   /* moment of the last delivery */
    int64_t sure_ns; /* the member certainly holds the lock until this time */
    uint64_t life;   /* number of broker starts before the last delivery */
    /* number of share sessions that the member had ended before the last delivery */
    uint64_t session;
    int deliveries;      /* delivery count of the last delivery */
    int deliveries_most; /* the greatest delivery count */
    uint64_t lost; /* number of fetch responses that were lost before the record was produced */
};

struct share_model_part {
    struct shared_record *items; /* the index is the offset */
    size_t count, capacity;
    int64_t start; /* start offset of the group in the last response */
    uint64_t start_told;
    int64_t lag;   /* lag of the group in the last response */
    uint64_t lost; /* number of lost fetch responses */
    /* number of fetches without a response yet, which may have delivered records */
    uint64_t flying;
};

struct share_model {
    struct share_model_part parts[SHARE_MODEL_PARTS];
    struct uuid ids[SHARE_MODEL_TOPICS]; /* zero: not created yet */
    struct sim_client *seats[SHARE_MODEL_SEATS];
    /* number of ended share sessions of each member; their records may go to any member */
    uint64_t sessions[SHARE_MODEL_SEATS];
    bool ready; /* the group's configuration is set */
    uint32_t produced;
    struct share_model_counts {
        uint64_t joins, expired, sessions, sessions_lost, given, again, redelivered_after_crash,
            accepted, rejected, released, renewed, refused_late, unsure, timed_out, at_limit,
            lost_fetches, starts, produced;
    } * counts;
};

/* Return the model of a cluster. sim_shares.c defines this function. */
struct share_model *share_model_of(struct sim_cluster *cluster);
void share_model_done(struct share_model *model);
/* Return the index of a partition in the model; -1: the partition does not belong to the model. */
int share_model_part_of(
    const struct share_model *model, const struct uuid *topic, int32_t partition);
struct shared_record *share_model_item(struct share_model *model, int part, int64_t offset);

/* Note that a Produce request with `count` records was acknowledged. */
void share_model_stocked(
    struct sim_cluster *cluster, int part, int64_t base, uint32_t number, int32_t count);
/* A record that a fetch response delivers to a member. */
struct delivery {
    int part, seat, delivery;
    int64_t offset;
    uint32_t number;
    uint64_t sent;
    int64_t sent_ns;
};
void share_model_given(struct sim_cluster *cluster, const struct delivery *delivery);
/* Return whether the member certainly holds the record now. */
bool share_model_holds(struct sim_cluster *cluster, int part, int64_t offset, int seat);
/* Check the start offset and lag of the group that were requested at `sent`. */
void share_model_started(
    struct sim_cluster *cluster, int part, int64_t start, int64_t lag, uint64_t sent);
/* Return whether all records have been accepted or rejected, or have reached the delivery limit.
 * Call it after the end of all faults. */
bool share_model_is_empty(struct sim_cluster *cluster);

struct sim_client *sim_share_member_create(struct sim_cluster *cluster, int seat);

#endif
