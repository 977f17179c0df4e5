/*
 * producers.h - the state of idempotent producers in one log, to detect batches that a producer
 * sends twice (KIP-98; semantics of Kafka's ProducerStateManager).
 *
 * The log remembers the epoch and the last five batches of each producer id. This state comes from
 * the headers of appended batches, also in a replay, and checkpoints store it. A producer is
 * removed when it has not appended for some time. If there are too many producers in all logs, the
 * least recently used one is removed. Afterwards the log accepts any sequence number from a removed
 * producer, as in Kafka. A producer with an open transaction is never removed.
 */
#ifndef STORAGE_LOG_PRODUCERS_H
#define STORAGE_LOG_PRODUCERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/cursor.h"
#include "protocol/base/list.h"
#include "protocol/base/tree.h"
#include "protocol/kafka/batch.h"
#include "storage/storage.h"

struct clock_steps;
struct open_transaction;

/* Number of batches that a log remembers of each producer. As in Kafka, five are enough, because an
 * idempotent client has at most five requests in flight. */
enum { PRODUCER_BATCHES = 5 };

/* The producers of all logs. */
struct producer_table {
    struct list used; /* struct producer without an open transaction, least recently used first */
    size_t count, max;
    int64_t expire_ms;
    uint64_t evicted; /* number of producers removed because `max` was reached */
};

struct producer_batch {
    int64_t last_offset;
    int64_t append_ms; /* append time; -1 if the topic uses CreateTime */
    /*
     * position in the write-ahead log after this batch; 0 for a recovered batch, which is durable
     */
    uint64_t lsn;
    int32_t last_sequence, offset_delta;
};

struct producer {
    struct tree_node node;
    struct list used_link;
    struct producers *owner;
    int64_t id;
    int64_t used_ms;               /* wall time of its last append */
    int64_t last_ms;               /* timestamp of its newest batch; -1: none */
    struct open_transaction *open; /* its open transaction, or NULL */
    int32_t coordinator_epoch; /* coordinator epoch of its newest transaction marker; -1: none */
    int16_t epoch;
    uint8_t count;                                   /* number of `batches` */
    struct producer_batch batches[PRODUCER_BATCHES]; /* oldest first */
};

/* The producers of one log. */
struct producers {
    struct tree tree; /* struct producer, ordered by id */
    struct producer_table *table;
};

void producer_table_init(struct producer_table *table, size_t max, int64_t expire_ms);
/* Remove producers that were not used for more than expire_ms. */
void producer_table_expire(struct producer_table *table, const struct clock_steps *steps);

struct producers *producers_create(struct producer_table *table);
/* Free the producers of a log. Accepts NULL. */
void producers_destroy(struct producers *producers);

/* Check a batch before it is appended. Returns the same results as log_check_producer (storage.h).
 * For PRODUCER_DUPLICATE, *ret is the original batch. `producers` may be NULL. */
enum producer_verdict producers_check(const struct producers *producers,
    const struct batch_view *batch, const struct producer_batch **ret);
/* Update the producer's state after an append. The batch must have a producer id and its final base
 * offset. */
struct producer *producers_update(
    struct producers *producers, const struct batch_view *batch, uint64_t lsn, int64_t now_ms);
/* Return the producer or NULL. `producers` may be NULL. */
struct producer *producers_find(const struct producers *producers, int64_t id);
/* Set the producer's open transaction, or NULL when the transaction has ended. */
void producer_set_open(struct producer *producer, struct open_transaction *open);
struct producer_state producer_state(const struct producer *producer);

/* Call `each` for all producers in the order of their ids. `each` gets the last offset of the
 * producer's newest batch with records, or -1 if there is no such batch. */
void producers_each(const struct producers *producers,
    void (*each)(void *context, int64_t id, int16_t epoch, int64_t last_offset), void *context);

void producers_save(const struct producers *producers, struct out *out);
/* Load the output of producers_save. Sets cursor->bad on errors. `format`: the format of the
 * checkpoint that is read. */
void producers_load(struct producers *producers, struct cursor *cursor, uint32_t format);

#endif
