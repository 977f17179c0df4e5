/*
 * member_offsets.h - commits and fetches offsets for members of any kind of group, and for clients
 * that are not members. group_model.h checks the results.
 */
#ifndef TESTS_SIM_BROKER_MEMBER_OFFSETS_H
#define TESTS_SIM_BROKER_MEMBER_OFFSETS_H

#include "tests/sim/broker/client.h"

/* The identity and the partitions of a client that commits. */
struct committer {
    struct group_model_claim claim; /* generation -1: the client is not a member */
    /* instance id, in a string that exists as long as the client; "": none */
    const char *instance;
    uint32_t keys; /* a bit for each partition whose offset the client may commit */
    /* the client uses the consumer protocol (KIP-848), so claim.generation is the member epoch */
    bool follows;
    /* Called for each partition of a commit that the broker refused. */
    void (*refused)(struct sim_client *client, const struct sim_call *call,
        const struct group_model_claim *claim, int16_t error);
};

/* Commit offsets for some of the partitions in committer->keys, chosen at random; perhaps for
 * none. */
void offsets_commit(struct sim_client *client, const struct committer *committer);
void offsets_fetch(struct sim_client *client, int group);

/* Return the metadata that is committed with an offset, in cluster->scratch. OffsetFetch must
 * return the same text. */
struct bytes offset_note(struct sim_cluster *cluster, int64_t offset);

/* ---- in a transaction (KIP-98, KIP-447) ---- */

enum spending { SPENDING_NOTHING, SPENDING_INIT, SPENDING_ADD, SPENDING_OFFSETS, SPENDING_END };

/* A transactional producer that commits offsets of a group. All members except `producer` are
 * initially zero. */
struct spender {
    int producer; /* producers with the same number share a transactional id */
    enum spending stage;
    bool named, v2, waiting, commits;
    int64_t id;
    int16_t epoch;
    struct committer committer; /* the identity that the open transaction commits with */
    int64_t offsets[GROUP_MODEL_KEYS];
};

/* Begin a transaction that commits offsets of this member. */
void spender_begin(
    struct sim_client *client, struct spender *spender, const struct committer *committer);
/* Send the next request of the transaction, if there is one. */
void spender_step(struct sim_client *client, struct spender *spender);
/* Return whether a transaction is open. */
bool spender_is_busy(const struct spender *spender);

#endif
