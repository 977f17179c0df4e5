/*
 * transaction_coordinator.h - keeps the state of all transactional ids (transaction.h): it loads
 * and stores that state, ends transactions that time out, and deletes ids that are no longer used.
 *
 * A transaction ends with one write batch. That write batch appends markers to all partitions of
 * the transaction, commits or deletes the pending offsets, and stores the new state. So a
 * transaction ends completely or not at all, even in a crash.
 *
 * Rows of kind STORE_TRANSACTION hold the states (transaction_encode); the key is the transactional
 * id. Offsets that an open transaction will commit are called pending. They are rows of kind
 * STORE_TRANSACTION_OFFSET: the key is the producer id (u64, big-endian) and then the key of
 * group_partition.h, and the value is that of a committed offset.
 *
 * All functions run on the event loop's thread.
 */
#ifndef BROKER_TRANSACTIONS_TRANSACTION_COORDINATOR_H
#define BROKER_TRANSACTIONS_TRANSACTION_COORDINATOR_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/transactions/transaction.h"
#include "protocol/base/bytes.h"

struct broker;
struct committed_offset;
struct request;
struct transaction_coordinator;
struct write_batch;

/* The most partitions that all open transactions together may have. The number of transactional ids
 * is limited by the memory that they take (state_limit.h). */
enum { TRANSACTION_PARTITIONS_MAX = 1000000 };
/* The coordinator epoch in markers. It never changes, because the coordinator never moves. */
enum { TRANSACTION_COORDINATOR_EPOCH = 0 };

/* Creates the coordinator and loads the open transactions. The broker, its storage and its producer
 * id allocator must outlive the coordinator. Always returns 0. */
int transaction_coordinator_create(
    struct transaction_coordinator **ret_coordinator, struct broker *broker) MUST_CHECK;
/* Frees the coordinator. Does nothing for NULL. */
void transaction_coordinator_destroy(struct transaction_coordinator *coordinator);

/* Returns the transaction with this transactional id, or NULL if there is none. The pointer is
 * valid until the next turn of the event loop. */
struct transaction *transaction_coordinator_find(
    struct transaction_coordinator *coordinator, struct bytes id);
/* Calls `each` for every transactional id, in byte order. `each` must not call log_commit. */
void transaction_coordinator_each(const struct transaction_coordinator *coordinator,
    void (*each)(void *context, const struct transaction *transaction), void *context);

/* Applies the event, and commits all its changes in one write batch. TRANSACTION_INIT creates the
 * transactional id if it does not exist. The function sets event->new_producer_id itself.
 *
 * Returns 0 if ret_effects has the response, which may be a Kafka error. Send the response when
 * *ret_lsn is durable. After any other status, nothing has changed. -EAGAIN means that the
 * write-ahead log is full; wait with request_park. -E2BIG means that TRANSACTION_PARTITIONS_MAX or
 * the memory limit is reached, or that one write batch could no longer end the transaction. Other
 * errors come from log_commit. */
int transaction_coordinator_step(struct transaction_coordinator *coordinator, struct bytes id,
    struct transaction_event *event, struct transaction_effects *ret_effects,
    uint64_t *ret_lsn) MUST_CHECK;

/* Do the work of transaction_coordinator_step in two calls, for callers that have their own write
 * batch. The event must be TRANSACTION_ADD or TRANSACTION_VERIFY. transaction_coordinator_fill adds
 * the new state to `writes` and sets the response. If effects->changed is set, call
 * transaction_coordinator_apply after the write batch is committed, and apply no other event in
 * between. `more` is the sum of the results of transaction_put_offset for this write batch. Returns
 * -E2BIG in the same cases as transaction_coordinator_step. */
int transaction_coordinator_fill(struct transaction_coordinator *coordinator, struct bytes id,
    const struct transaction_event *event, size_t more, struct write_batch *writes,
    struct transaction_effects *ret_effects) MUST_CHECK;
void transaction_coordinator_apply(struct transaction_coordinator *coordinator, struct bytes id,
    const struct transaction_event *event, const struct transaction_effects *effects);

/* ---- offsets of open transactions ---- */

/* Returns the partition of __consumer_offsets that represents the offsets of a group in a
 * transaction. */
struct topic_partition transaction_offsets_partition(struct bytes group);
/* Adds a pending offset to the write batch. The offset becomes the group's committed offset when
 * the producer's open transaction is committed. Returns how many bytes the offset will need in the
 * write batch that ends the transaction. Add this number to the argument `more` of
 * transaction_coordinator_fill. */
size_t transaction_put_offset(struct write_batch *writes, int64_t producer_id, struct bytes group,
    const struct uuid *topic, int32_t partition, const struct committed_offset *offset);
/* Returns whether an open transaction has an offset of the group for the partition. */
bool transaction_coordinator_offset_is_pending(struct transaction_coordinator *coordinator,
    struct bytes group, const struct uuid *topic, int32_t partition);
/* Calls `each` for every pending offset of the group, with the key of group_partition.h. `each`
 * must not call log_commit. Returns the number of open transactions, so that the caller can
 * estimate the cost of the call. */
size_t transaction_coordinator_each_pending_offset(struct transaction_coordinator *coordinator,
    struct bytes group, void (*each)(void *context, struct bytes key), void *context);
/* Returns whether an open transaction has offsets for the group. */
bool transaction_coordinator_has_pending_offsets(
    struct transaction_coordinator *coordinator, struct bytes group);
/* Adds the deletion of the partition's pending offsets to the write batch. */
void transaction_coordinator_delete_pending_offset(struct transaction_coordinator *coordinator,
    struct write_batch *writes, struct bytes group, const struct uuid *topic, int32_t partition);
/* Adds the deletion of all pending offsets of the group to the write batch. */
void transaction_coordinator_delete_pending_offsets(
    struct transaction_coordinator *coordinator, struct write_batch *writes, struct bytes group);

/* Checks all invariants of the transactions in memory, and aborts if one does not hold.
 * For tests. */
void transaction_coordinator_check(const struct transaction_coordinator *coordinator);

#endif
