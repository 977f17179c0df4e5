/*
 * assignor.h - the consumer protocol of classic groups, for simulated members: encodes and decodes
 * subscriptions and assignments, and computes the assignment when a member is the leader. A key
 * identifies a topic partition, as in group_model.h.
 */
#ifndef TESTS_SIM_BROKER_ASSIGNOR_H
#define TESTS_SIM_BROKER_ASSIGNOR_H

#include "protocol/base/bytes.h"
#include "tests/sim/broker/group_model.h"

/* The data of a member that the leader needs for the assignment. */
struct share {
    char id[GROUP_MODEL_ID_SIZE];
    uint32_t topics;    /* bits of the subscribed topics */
    uint32_t owned;     /* a bit for each partition that the member owns */
    int32_t generation; /* the generation in which the member got these partitions */
    uint32_t keys;      /* a bit for each partition that the leader assigns to the member */
};

/* Encode a subscription into cluster->scratch, in a random version that has the fields it needs. */
struct bytes subscription_encode(
    struct sim_cluster *cluster, const struct share *share, bool cooperative);
/* Decode a subscription. Fails the run if it is not a subscription of a simulated member. */
void subscription_decode(struct sim_cluster *cluster, struct bytes from, struct share *share);
/* Encode an assignment. nonce: a number that identifies the assignment of the leader. */
struct bytes assignment_encode(struct sim_cluster *cluster, uint32_t nonce, uint32_t keys);
/* Decode an assignment. *ret_nonce 0: the broker computed the assignment. */
void assignment_decode(
    struct sim_cluster *cluster, struct bytes from, uint32_t *ret_nonce, uint32_t *ret_keys);

/* Distribute the partitions of all subscribed topics evenly over the subscribed members.
 * cooperative: partitions stay with their owner if possible. A partition that must move is assigned
 * to no member until its owner has revoked it (KIP-429). */
void assign_partitions(
    const struct sim_cluster *cluster, struct share *shares, int count, bool cooperative);

#endif
