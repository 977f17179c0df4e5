/*
 * transactions.h - the transactions of one log. Open transactions determine the last stable offset.
 * Consumers get a list of the aborted transactions, to skip the records of these transactions. Only
 * for files in storage/; storage.h has the functions for other folders.
 *
 *   first transactional batch of a producer   starts the transaction; the last stable offset can't
 *                                             rise above this batch
 *   commit or abort marker (a control batch)  ends it, but consumers can't see the marker yet
 *   high watermark passes the marker          the last stable offset may rise again
 *
 * This state is computed from the appended batches, also in a replay, and checkpoints store it. An
 * aborted transaction is kept until the log start offset passes its marker.
 * storage_config.transactions_max limits the number of open and aborted transactions in all logs.
 */
#ifndef STORAGE_LOG_TRANSACTIONS_H
#define STORAGE_LOG_TRANSACTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/cursor.h"
#include "protocol/base/list.h"
#include "storage/storage.h"

struct producer;
struct producers;

/* The number of transactions in all logs. */
struct transaction_table {
    size_t count, max; /* number and limit of open and aborted transactions */
};

struct open_transaction {
    struct list link;       /* in transactions.unstable */
    struct list ended_link; /* in transactions.ended */
    int64_t producer_id;
    int64_t first_offset;
    int64_t marker_offset; /* offset of the commit or abort marker; -1: the transaction is open */
};

struct transactions {
    struct transaction_table *table;
    struct list unstable, ended;         /* lists of struct open_transaction; see transactions.c */
    struct aborted_transaction *aborted; /* ordered by last_offset */
    size_t aborted_count, aborted_capacity;
};

struct transactions *transactions_create(struct transaction_table *table);
/* Free all transactions. Accepts NULL. The log's producers keep dangling pointers to their open
 * transactions, so they must not be used afterwards. */
void transactions_destroy(struct transactions *transactions);

static inline bool transaction_table_is_full(const struct transaction_table *table)
{
    return table->count >= table->max;
}

/* Start a transaction; the producer's first transactional batch is at `offset`. */
struct open_transaction *transactions_begin(
    struct transactions *transactions, int64_t producer_id, int64_t offset);
/* End a transaction. Its commit or abort marker is at `offset`. */
void transactions_end(struct transactions *transactions, struct open_transaction *open,
    int64_t offset, bool committed);
/* Remove ended transactions whose marker is below `offset`, the high watermark. The last stable
 * offset may then rise above their first offsets. */
void transactions_show(struct transactions *transactions, int64_t offset);
/* Return the first offset of the oldest transaction whose commit or abort marker is not visible to
 * consumers yet, or INT64_MAX if there is none. This offset is the upper limit of the last stable
 * offset. Accepts NULL. */
int64_t transactions_unstable(const struct transactions *transactions);
/* Remove aborted transactions whose marker is below `offset`, the log start offset. Accepts
 * NULL. */
void transactions_trim(struct transactions *transactions, int64_t offset);

/* Return the index of the first aborted transaction whose marker is at or after `from`. */
size_t transactions_aborted_at(const struct transactions *transactions, int64_t from);

void transactions_save(const struct transactions *transactions, struct out *out);
/* Load the output of transactions_save, and connect the open transactions with their producers.
 * Sets cursor->bad on errors. */
void transactions_load(
    struct transactions *transactions, struct producers *producers, struct cursor *cursor);

#endif
