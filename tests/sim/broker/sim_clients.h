/*
 * sim_clients.h - the roles of simulated clients: producers, consumers, group members, admins.
 *
 * A role is created once, and continues after each restart of the broker. cluster_done destroys it.
 */
#ifndef TESTS_SIM_BROKER_SIM_CLIENTS_H
#define TESTS_SIM_BROKER_SIM_CLIENTS_H

#include "tests/sim/broker/client.h"

/* Create an admin client. First it creates the stable topics. Then it creates, grows, deletes and
 * describes topics. Each index must be used only once. */
struct sim_client *sim_admin_create(struct sim_cluster *cluster, int index);

/* Create a client that sends batches. If it is idempotent, it repeats batches after a lost
 * response, and sometimes even after a response. */
struct sim_client *sim_producer_create(struct sim_cluster *cluster, int index);
/* Return how many batches of the producer are not acknowledged yet. At the end there must be
 * none. */
size_t sim_producer_pending(const struct sim_client *client);

/* Create a consumer without a group. It fetches from random offsets with long polls, and lists
 * offsets and epochs. */
struct sim_client *sim_consumer_create(struct sim_cluster *cluster, int index);

/* How a group member behaves. */
struct member_style {
    int group;
    int seat; /* index of this member, or of another member with the same instance id */
    int pace_ms, session_ms;
    bool fixed; /* has an instance id (static membership) */
    /* another member has the same instance id, so the broker may fence or remove this member at any
     * time */
    bool doubled;
    bool cooperative;   /* keeps its partitions during a rebalance */
    bool unsteady;      /* sends late and repeated requests, and changes its subscription */
    bool transactional; /* commits in transactions too */
    bool mortal;        /* may end forever after the faults */
    bool mixed;         /* some members of its group use the consumer protocol */
    bool follows;       /* uses the consumer protocol (KIP-848) */
    /* leaves the group for some seconds at a time, and may end forever after the faults */
    bool guest;
};
struct sim_client *sim_member_create(
    struct sim_cluster *cluster, int index, const struct member_style *style);
/* End some of the members forever, if `mortal` is set in their member_style. Call it after the
 * faults. */
void sim_members_thin(struct sim_cluster *cluster);
/* Return the reason why the groups are not stable yet, or NULL if they are. Call it after the
 * faults. */
const char *sim_members_unsettled(struct sim_cluster *cluster);
/* Return whether a member is certainly in this group in a later generation than `generation`. If
 * there is no such member, the group may have been empty, and may have changed its protocol. As in
 * Kafka, it is then a new group. */
bool sim_group_has_elder(const struct sim_cluster *cluster, int group, int32_t generation);
/* Check a new assignment: fail if a classic member of the group still owns one of the assigned
 * partitions. */
void sim_group_given(
    struct sim_cluster *cluster, int group, int seat, uint32_t keys, const char *name);
/* Return whether a member has been in the group since before `sent` and is subscribed to the topic
 * of partition `key`. */
bool sim_group_wants(const struct sim_cluster *cluster, int group, int key, uint64_t sent);
/* Return the wall time since when a member that is certainly in the group has been subscribed to
 * the topic of partition `key`. INT64_MAX: there is no such member. */
int64_t sim_members_read_since(const struct sim_cluster *cluster, int group, int key);
int64_t sim_kip848_members_read_since(const struct sim_cluster *cluster, int group, int key);
/* Return the reason why a group with members of both protocols is not stable yet, or NULL. */
const char *sim_mixed_unsettled(struct sim_cluster *cluster, int group);

/* Create a member of a group that the broker assigns (KIP-848). */
struct sim_client *sim_kip848_member_create(
    struct sim_cluster *cluster, int index, const struct member_style *style);
/* Return the reason why the group is not stable yet, or NULL. Adds the partitions that its members
 * own to *keys, and their subscriptions to *topics. Fails the run if two members own the same
 * partition. Call it after the faults. */
const char *sim_kip848_members_unsettled(
    struct sim_cluster *cluster, int group, uint32_t *keys, uint32_t *topics);

/* Create a client that deletes some groups and offsets, and lets others expire. */
struct sim_client *sim_group_deleter_create(struct sim_cluster *cluster);
/* Fetch all offsets and list all groups. gone: fail the run if a group still exists. Call it after
 * the faults. */
void sim_group_deleter_look(struct sim_client *client, bool gone);
bool sim_group_deleter_has_looked(const struct sim_client *client);

/* Create a client that reads all logs completely and compares them with the ledger. */
struct sim_client *sim_scanner_create(struct sim_cluster *cluster, int index);
/* Start a scan of all logs. sim_scanner_done returns true when it is complete. */
void sim_scanner_begin(struct sim_client *client);
bool sim_scanner_done(const struct sim_client *client);

#endif
