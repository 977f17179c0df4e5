/*
 * partition.h - functions for all handlers that read partitions, such as Fetch and ListOffsets.
 */
#ifndef BROKER_RECORDS_PARTITION_H
#define BROKER_RECORDS_PARTITION_H

#include <errno.h>

#include "broker/request/request.h"
#include "protocol/kafka/error.h"
#include "storage/storage.h"

enum isolation { ISOLATION_READ_UNCOMMITTED = 0, ISOLATION_READ_COMMITTED = 1 };

/* Returns the offset after the last record that a consumer with this isolation level may read. */
static inline int64_t partition_visible_end(const struct log *log, int8_t isolation)
{
    return isolation == ISOLATION_READ_COMMITTED ? log->last_stable_offset : log->high_watermark;
}

/* Returns the Kafka error code for a read that failed in a fetch. Unlike request_error_of, maps
 * -ENOMEM to KAFKA_STORAGE_ERROR: Java's consumer retries after that error, but fails after
 * REQUEST_TIMED_OUT. */
static inline int16_t partition_read_error(int status)
{
    return status == -ENOMEM ? KAFKA_ERROR_KAFKA_STORAGE_ERROR : request_error_of(status);
}

/* Compares the leader epoch that the client sent with that of the log (KIP-320). A client that does
 * not know the epoch sends -1. Returns a Kafka error code. */
static inline int16_t partition_check_epoch(const struct log *log, int32_t current_leader_epoch)
{
    if (current_leader_epoch == -1 || current_leader_epoch == log->leader_epoch)
        return KAFKA_ERROR_NONE;
    return current_leader_epoch < log->leader_epoch ? KAFKA_ERROR_FENCED_LEADER_EPOCH
                                                    : KAFKA_ERROR_UNKNOWN_LEADER_EPOCH;
}

#endif
