/*
 * own_producer.h - a transactional producer on the thread of a task, over its own connections.
 * librdkafka's producer costs more CPU for each record than most processors.
 *
 * Records wait in an outbox for each partition. They are sent when the task commits, or when they
 * are many. Each function blocks until the brokers have answered, and repeats requests after errors
 * that can pass. Any other error ends the attempt, so the producer never has to recover a sequence
 * or an epoch: the next attempt gets new ones. The functions return the codes of worker.h.
 */
#ifndef TOOLS_CLUSTER_CLIENT_OWN_PRODUCER_H
#define TOOLS_CLUSTER_CLIENT_OWN_PRODUCER_H

#include "tools/cluster/client/connection.h"
#include "tools/cluster/client/outbox.h"
#include "tools/cluster/worker.h"

/* A partition of a target. */
struct own_partition {
    const char *topic; /* the same pointer for all partitions of a topic */
    int32_t index;
    struct outbox outbox;
    struct attempt_changelog *changelog; /* gets the offsets; may be NULL */
    struct own_connection *leader;       /* NULL: not known */
    bool enrolled;                       /* the coordinator counts it to the open transaction */
    bool asked;                          /* its first batch is in the leader's request */
};

struct own_producer {
    struct attempt *attempt;
    struct connections brokers;
    struct own_connection *coordinator, *group_coordinator; /* NULL: not known */
    unsigned searches;                                      /* for a coordinator */
    char *transactional_id;
    int32_t transaction_timeout_ms;
    struct outbox_format format;
    struct own_partition *partitions; /* ordered by target and index */
    size_t partition_count;
    size_t *first_partitions; /* of each target */
    size_t waiting_bytes;
};

/* ---- retry.c --------------------------------------------------------------------------------- */

/* The tries of one operation. */
struct retry {
    int64_t end_ns, pause_ms, warn_ns;
};
/* Begin an operation. In a transaction, it has as much time as a transaction. */
struct retry retry_begin(const struct own_producer *producer);
/* Return 0 if the operation can continue after `error`. Otherwise set the reason, which begins with
 * `what`. */
int retry_judge(struct own_producer *producer, struct retry *retry, const char *what,
    rd_kafka_resp_err_t error) MUST_CHECK;
/* Return the end of the pause before the next try. Each pause is longer than the last one. */
int64_t retry_pause(struct retry *retry);

/* ---- coordinator.c --------------------------------------------------------------------------- */

/* Take over the transactional id, and set the producer id and the epoch. */
int coordinator_take_over(struct own_producer *producer) MUST_CHECK;
/* Add the partitions that have a batch to the transaction. */
int coordinator_enroll(struct own_producer *producer) MUST_CHECK;
/* Add offsets of the processor's group to the transaction. Sorts the list. */
int coordinator_add_offsets(
    struct own_producer *producer, rd_kafka_topic_partition_list_t *offsets) MUST_CHECK;
int coordinator_commit(struct own_producer *producer) MUST_CHECK;
/* Try once to abort the transaction. If this fails, the next owner or a time limit aborts it. */
void coordinator_abort(struct own_producer *producer);

/* ---- produce.c ------------------------------------------------------------------------------- */

/* Send the sealed batches of all partitions, which must be enrolled, until all are acknowledged. */
int produce_all(struct own_producer *producer) MUST_CHECK;

#endif
