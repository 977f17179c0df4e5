/*
 * internal_rows.h - the rows of the store that clients see as records of __consumer_offsets and
 * __transaction_state: groups, committed offsets, transactions.
 *
 * Delete such a row only with internal_row_delete, which leaves a tombstone in place of its record.
 *
 * The folder internal_topics/ generates the records. That folder includes headers of the
 * coordinators. To avoid a dependency cycle, the coordinators call it through the function table
 * broker->internal_rows.
 */
#ifndef BROKER_REQUEST_INTERNAL_ROWS_H
#define BROKER_REQUEST_INTERNAL_ROWS_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"

struct broker;
struct internal_topics;
struct write_batch;

enum {
    /* Partitions of an internal topic: Kafka's default for offsets.topic.num.partitions and
     * transaction.state.log.num.partitions. */
    INTERNAL_TOPIC_PARTITIONS = 50,
    /* Deleting a row adds at most this many bytes to a write batch, plus twice the key's size. */
    INTERNAL_ROW_DELETION_COST = 416,
    /* Bytes of memory that an internal topic needs for each of its rows. */
    INTERNAL_ROW_MEMORY = 64,
};

/* The functions of internal_topics/ that coordinators call. internal_topics_create sets them. */
struct internal_rows {
    void (*delete_row)(struct internal_topics *topics, struct write_batch *writes, uint16_t kind,
        struct bytes key);
    bool (*show)(struct internal_topics *topics, struct bytes name);
};

/* Delete a row of the store with the write batch, and add a tombstone if an internal topic shows
 * the row. `kind` is an enum store_kind. */
void internal_row_delete(
    struct broker *broker, struct write_batch *writes, uint16_t kind, struct bytes key);
/* Let clients see the internal topic of this name from now on. Returns false if there is no
 * internal topic of this name, or if another topic already has the name. */
bool internal_topic_show(struct broker *broker, struct bytes name);

/* Return the partition of an internal topic that Kafka chooses for a group id or transactional id:
 * the absolute value of the id's hashCode() in Java, modulo `partitions`. */
int32_t internal_topic_partition(struct bytes id, int32_t partitions);

#endif
