/*
 * mutation.h - a list of deliberate errors in the coordinators. The simulations must detect each of
 * them.
 *
 * MUTANT(NAME) returns whether to make the error NAME. It is the constant false, except in
 * the test build (MILLRACE_MUTANTS): there it is true for the one error that the test runner,
 * tests/sim/broker/coordinator_mutants.py, has chosen. Names that begin with SHARE_ concern share
 * groups only.
 */
#ifndef BROKER_PERSISTENCE_MUTATION_H
#define BROKER_PERSISTENCE_MUTATION_H

#include <stdbool.h>

#define MUTATIONS(X)                                                                               \
    /* classic groups */                                                                           \
    X(COMMIT_OF_ANY_GENERATION, "OffsetCommit accepts an old generation")                          \
    X(HEARTBEAT_OF_ANY_GENERATION, "Heartbeat accepts an old generation")                          \
    X(SYNC_OF_ANY_GENERATION, "SyncGroup accepts an old generation")                               \
    X(STATIC_MEMBER_NOT_FENCED, "a replaced static member is served as the new one")               \
    X(SESSION_NEVER_ENDS, "members without heartbeats stay")                                       \
    X(SESSION_TOO_SHORT, "members are removed after a quarter of their session timeout")           \
    X(REBALANCE_NEVER_ENDS, "a rebalance waits for missing members for ever")                      \
    X(GENERATION_STAYS, "a rebalance does not raise the generation")                               \
    X(GENERATION_NOT_SAVED, "a new generation is not stored")                                      \
    X(ASSIGNMENT_NOT_SAVED, "an assignment is not stored")                                         \
    X(SUBSCRIPTION_OF_FIRST_JOIN, "a member that joins again keeps its old subscription")          \
    X(RESTART_STOPS_SESSIONS, "members that a restart loads have no session timeout")              \
    X(EMPTY_TIME_LOST, "a restart loses since when a group is empty")                              \
    X(EMPTY_TIME_LATE, "... or moves it by 15 s")                                                  \
    /* consumer groups (KIP-848) */                                                                \
    X(CONSUMER_SESSION_NEVER_ENDS, "members without heartbeats stay")                              \
    X(REVOKING_PARTITION_FREE, "a partition is assigned before its owner has revoked it")          \
    X(ASSIGNED_PARTITION_FREE, "a partition is assigned while another member owns it")             \
    X(CONSUMER_COMMIT_OF_ANY_EPOCH, "a member may commit what it did not own at its epoch")        \
    X(CONSUMER_GROUP_NOT_SAVED, "heartbeats do not store the changed group")                       \
    X(CONSUMER_EPOCH_STAYS, "a change does not raise the group epoch")                             \
    /* groups with members of both protocols */                                                    \
    X(CLASSIC_MEMBER_NOT_CALLED, "classic members do not hear of a new epoch")                     \
    X(CLASSIC_MEMBER_OF_ANY_EPOCH, "their heartbeats may have an old generation")                  \
    X(CLASSIC_MEMBER_REVOKES_NOTHING, "their owned partitions are ignored")                        \
    X(UPGRADE_LOSES_ASSIGNMENT, "an upgrade forgets which member owns what")                       \
    X(UPGRADE_LOSES_GENERATION, "an upgraded group does not continue the generation")              \
    X(DOWNGRADE_LOSES_EPOCH, "a downgraded group begins at generation 1")                          \
    X(DOWNGRADE_NEVER_COMES, "a group stays upgraded without members of the new protocol")         \
    /* all groups */                                                                               \
    X(JOIN_BEFORE_DURABLE, "a JoinGroup response does not wait for the disk")                      \
    /* offsets */                                                                                  \
    X(COMMIT_BEFORE_DURABLE, "an OffsetCommit response does not wait for the disk")                \
    X(OFFSET_BEFORE_DURABLE, "an OffsetFetch response does not wait for the disk")                 \
    X(EXPIRED_OFFSET_HIDDEN, "some versions of OffsetFetch hide expired offsets")                  \
    /* deletion */                                                                                 \
    X(GROUP_WITH_MEMBERS_DELETED, "DeleteGroups deletes a group that has members")                 \
    X(DELETION_BEFORE_DURABLE, "a DeleteGroups response does not wait for the disk")               \
    X(DELETION_KEEPS_OFFSETS, "the offsets of a deleted group stay")                               \
    X(DELETION_KEEPS_PENDING_OFFSETS, "... those of its open transactions")                        \
    X(OFFSET_DELETION_KEEPS_PENDING, "OffsetDelete leaves the offset of an open transaction")      \
    X(SUBSCRIBED_OFFSET_DELETED, "OffsetDelete deletes offsets of a subscribed topic")             \
    /* offsets.retention.minutes */                                                                \
    X(EXPIRY_TAKES_SUBSCRIBED, "offsets of a subscribed topic expire")                             \
    X(EXPIRY_TAKES_PENDING, "offsets expire while a transaction is going to replace them")         \
    X(EXPIRY_TAKES_ACTIVE_GROUP, "groups with members expire")                                     \
    X(EXPIRY_TAKES_GROUP_WITH_OFFSETS, "groups expire before their offsets")                       \
    X(EXPIRY_TAKES_GROUP_ONLY, "an expired group leaves its offsets")                              \
    X(EXPIRY_KEEPS_EMPTY_GROUP, "groups never expire")                                             \
    X(EXPIRY_TAKES_NOTHING, "offsets never expire")                                                \
    X(EXPIRY_TOO_EARLY, "offsets expire after half of the time")                                   \
    X(EXPIRY_COUNTS_FROM_COMMIT, "the time counts from the commit, not from when members left")    \
    X(OWN_EXPIRY_TIME_IGNORED, "retention_time_ms of a commit has no effect")                      \
    X(OWN_EXPIRY_TIME_LOST, "... and is not stored")                                               \
    /* transactions */                                                                             \
    X(TRANSACTION_OFFSETS_OF_ANY_MEMBER, "TxnOffsetCommit accepts any member and generation")      \
    X(ABORTED_OFFSETS_COMMITTED, "an abort commits the offsets of the transaction")                \
    X(COMMITTED_OFFSETS_DROPPED, "a commit drops the offsets of the transaction")                  \
    X(TRANSACTION_OFFSETS_GO_BACK, "the offsets of a transaction replace later commits")           \
    X(MARKER_MISSING, "the first partition of a transaction gets no end marker")                   \
    X(ABORT_MARKED_AS_COMMIT, "the end markers of an abort say commit")                            \
    X(RESTART_STOPS_TIMEOUT, "a transaction that was open at a restart has no timeout")            \
    X(REQUEST_OF_ANY_EPOCH, "a fenced producer may add partitions to a transaction")               \
    X(INIT_KEEPS_EPOCH, "InitProducerId does not raise the epoch")                                 \
    X(INIT_KEEPS_TRANSACTION, "InitProducerId does not abort the open transaction")                \
    X(END_BY_FENCED_PRODUCER, "EndTxn of a fenced producer counts as a repetition")                \
    /* share groups */                                                                             \
    X(SHARE_ACK_BY_ANY_MEMBER, "a member may acknowledge records of another")                      \
    X(SHARE_ACK_OF_ANY_RECORD, "... and records that no member holds")                             \
    X(SHARE_LOCK_TOO_SHORT, "locks expire after a quarter of their time")                          \
    X(SHARE_RENEWAL_TOO_SHORT, "renewed locks expire after an eighth of their time")               \
    X(SHARE_LIMIT_TOO_LOW, "records are archived one delivery too early")                          \
    X(SHARE_LIMIT_IGNORED, "records are delivered without a limit")                                \
    X(SHARE_DELIVERIES_NOT_COUNTED, "the delivery count stays 1")                                  \
    X(SHARE_RELEASE_ARCHIVES, "released records are not delivered again")                          \
    X(SHARE_ACCEPT_RELEASES, "accepted records are delivered again")                               \
    X(SHARE_SESSION_END_ARCHIVES, "records of a closed session are not delivered again")           \
    X(SHARE_ACK_BEFORE_DURABLE, "a ShareAcknowledge response does not wait for the disk")          \
    X(SHARE_STATE_NOT_SAVED, "only the first change of a partition's state is stored")             \
    X(SHARE_START_BEFORE_SAVED, "the start offset is described before it is stored")

#ifdef MILLRACE_MUTANTS
#define MUTATION_NAME(name, text) MUTATION_##name,
enum mutation { MUTATIONS(MUTATION_NAME) MUTATION_COUNT };
#undef MUTATION_NAME
/* Defined by the test build. */
bool mutation_is_chosen(enum mutation mutation);
#define MUTANT(name) mutation_is_chosen(MUTATION_##name)
#else
#define MUTANT(name) false
#endif

#endif
