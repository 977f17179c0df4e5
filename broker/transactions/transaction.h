/*
 * transaction.h - the state of one transactional id: its producer id and epoch, and the transaction
 * that it has open. A pure state machine: no sockets, no disk, no clock.
 *
 *     state \ event    init            add      commit           abort            timeout
 *     EMPTY            EMPTY           ONGOING  -                COMPLETE_ABORT*  -
 *     ONGOING          COMPLETE_ABORT  ONGOING  COMPLETE_COMMIT  COMPLETE_ABORT   COMPLETE_ABORT
 *     COMPLETE_...     EMPTY           ONGOING  -                COMPLETE_ABORT*  -
 *
 * (* only version 2 of the protocol. Retries, which change nothing, are left out.)
 *
 * transaction_step takes an event and the current time, and computes the response, the new fields,
 * and the markers to write. It changes nothing. The caller commits the fields and markers in one
 * write batch, and then calls transaction_apply. If the write batch is refused, nothing has
 * changed. So a transaction ends in one step, and Kafka's states PrepareCommit, PrepareAbort,
 * PrepareEpochFence and Dead do not occur. They are defined here because clients may filter by
 * them.
 *
 * Rules: KIP-98; KIP-360 (a producer recovers from an error with InitProducerId; last_epoch
 * distinguishes a retry of this request from a request of a fenced producer); KIP-890 (version 2:
 * each end raises the epoch, so that late batches cannot join the next transaction; when epochs run
 * out, the producer id changes). Source: Kafka 4.3's TransactionCoordinator and
 * TransactionMetadata, except that fencing a producer raises the epoch only once (KAFKA-19367).
 * Error codes are those of the newest request versions; the handlers translate them for older ones.
 */
#ifndef BROKER_TRANSACTIONS_TRANSACTION_H
#define BROKER_TRANSACTIONS_TRANSACTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/kafka/topic_partition.h"

enum transaction_state { /* the values are those of Kafka */
    TRANSACTION_EMPTY,
    TRANSACTION_ONGOING,
    TRANSACTION_PREPARE_COMMIT,
    TRANSACTION_PREPARE_ABORT,
    TRANSACTION_COMPLETE_COMMIT,
    TRANSACTION_COMPLETE_ABORT,
    TRANSACTION_DEAD,
    TRANSACTION_PREPARE_EPOCH_FENCE,
    TRANSACTION_STATE_COUNT
};
/* Returns Kafka's name of the state, such as "CompleteCommit". */
const char *transaction_state_name(enum transaction_state state);

/* The highest epoch that a producer can get. INT16_MAX is reserved for the marker that fences a
 * producer with this epoch. */
enum { TRANSACTION_EPOCH_MAX = INT16_MAX - 1 };
/* The version of the protocol that an event uses: 1 before KIP-890, 2 since. */
enum transaction_protocol { TRANSACTION_V1 = 1, TRANSACTION_V2 = 2 };

/* The fields that transaction_apply replaces. */
struct transaction_fields {
    enum transaction_state state;
    int64_t producer_id;
    int64_t previous_producer_id; /* producer id before the newest change; -1: none */
    int16_t epoch;                /* -1: no producer has used the transactional id yet */
    /* `epoch` before it was last raised; -1 if a new producer raised it */
    int16_t last_epoch;
    int32_t timeout_ms;
    /* Wall times at which the transaction started (start_ms) and at which these fields last changed
     * (update_ms). start_ms is -1 if there was no transaction since the last InitProducerId. */
    int64_t start_ms, update_ms;
};

struct transaction {
    char *id;
    struct transaction_fields now;
    /* in ascending order; topic id 0 means __consumer_offsets */
    struct topic_partition *partitions;
    size_t partition_count, partition_capacity;
};

/* Initializes a transaction without a producer id. The first event must be TRANSACTION_INIT, which
 * sets the producer id. */
void transaction_init(struct transaction *transaction, struct bytes id);
void transaction_done(struct transaction *transaction);

enum transaction_event_kind {
    TRANSACTION_INIT,    /* InitProducerId */
    TRANSACTION_ADD,     /* adds partitions; those already in the transaction are no error */
    TRANSACTION_VERIFY,  /* fails unless all partitions are in the transaction */
    TRANSACTION_END,     /* EndTxn */
    TRANSACTION_TIMEOUT, /* the transaction has exceeded its timeout */
};

struct transaction_event {
    enum transaction_event_kind kind;
    enum transaction_protocol protocol; /* only for TRANSACTION_ADD and TRANSACTION_END */
    int64_t producer_id;                /* sent by the client; -1: TRANSACTION_INIT without an id */
    int16_t epoch;
    int32_t timeout_ms; /* only for TRANSACTION_INIT */
    bool committed;     /* only for TRANSACTION_END; false: abort */
    const struct topic_partition *partitions;
    size_t partition_count;
    int64_t new_producer_id; /* used if transaction_needs_producer_id returns true; else -1 */
};

/* Returns whether the next event may need a new producer id (transaction_event.new_producer_id). */
bool transaction_needs_producer_id(const struct transaction *transaction);

enum transaction_marker {
    TRANSACTION_NO_MARKER,
    TRANSACTION_COMMIT_MARKER,
    TRANSACTION_ABORT_MARKER
};

struct transaction_effects {
    int16_t error;       /* error code of the response */
    int64_t producer_id; /* producer id of the response; -1 with an error */
    int16_t epoch;       /* producer epoch of the response; -1 with an error */
    bool changed;        /* commit `next` and the markers, then call transaction_apply */
    struct transaction_fields next;
    /* The marker for every partition. Its producer id is transaction->now.producer_id. */
    enum transaction_marker marker;
    int16_t marker_epoch;
};

/* Computes the effects of the event. Does not change the transaction. */
void transaction_step(const struct transaction *transaction, const struct transaction_event *event,
    int64_t now_ms, struct transaction_effects *ret);
/* Changes the transaction to the state in `effects`. Call this function only if effects->changed is
 * set. If the new state is ONGOING, adds the partitions of the event; otherwise removes all
 * partitions. */
void transaction_apply(struct transaction *transaction, const struct transaction_event *event,
    const struct transaction_effects *effects);

bool transaction_has_partition(
    const struct transaction *transaction, const struct topic_partition *part);

/* Appends the stored form of the transaction to `out`. If `event` and `effects` are NULL, encodes
 * the current state. Otherwise encodes the state after the event. */
void transaction_encode(const struct transaction *transaction,
    const struct transaction_event *event, const struct transaction_effects *effects,
    struct out *out);
/* Reads the stored form into a transaction that was just initialized. Returns -EBADMSG if the data
 * is invalid; then the transaction may only be freed. */
int transaction_decode(struct transaction *transaction, struct bytes data) MUST_CHECK;

/* Checks all invariants between the fields, and aborts if one does not hold. For tests. */
void transaction_check(const struct transaction *transaction);

#endif
