/*
 * committed_offset.h - encodes and decodes the rows of STORE_OFFSET: one for each group and
 * partition with a committed offset.
 */
#ifndef BROKER_PERSISTENCE_COMMITTED_OFFSET_H
#define BROKER_PERSISTENCE_COMMITTED_OFFSET_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/persistence/group_partition.h"
#include "protocol/base/bytes.h"
#include "protocol/kafka/uuid.h"

struct write_batch;

struct committed_offset {
    int64_t offset;
    int32_t leader_epoch; /* -1: the client sent none */
    int64_t commit_ms;    /* wall-clock time, like expire_ms */
    /* When the offset expires, if its OffsetCommit had a retention_time_ms (versions 2 to 4). 0:
     * offsets.retention.minutes applies. */
    int64_t expire_ms;
    /* A reader of the embedded library had the offset in use when the row was written, so the
     * retention period has not begun (broker/groups/offset_expiry.h). If set, expire_ms is 0. */
    bool held;
    /* The LSN of the TxnOffsetCommit, if a transaction committed the offset; else 0. */
    uint64_t pending_lsn;
    /* text that the client sent with the offset; valid until the next log_commit */
    struct bytes metadata;
};

/* Add the row of a committed offset to the write batch. */
void committed_offset_put(struct write_batch *writes, struct bytes group, const struct uuid *topic,
    int32_t partition, const struct committed_offset *offset);
/* Encode a committed offset as the value of its row, and append it to `value`. The key of the row
 * comes from group_partition_key. */
void committed_offset_value(struct out *value, const struct committed_offset *offset);
/* Decode the value of a row. Returns false if it is damaged. */
bool committed_offset_decode(struct bytes value, struct committed_offset *ret_offset);
/* Return the LSN of the OffsetCommit or TxnOffsetCommit that committed the offset; a commit with a
 * higher LSN is newer. `value` is the value of the row, and `lsn` is the LSN at which the row was
 * written. */
uint64_t committed_offset_commit_lsn(struct bytes value, uint64_t lsn);

#endif
