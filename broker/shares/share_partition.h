/*
 * share_partition.h - the state of one partition for one share group (KIP-932): which records are
 * available, acquired by a member, or done. A pure state machine: no sockets, no disk, no clock.
 *
 *                      acquire                  accept, reject, gap
 *     AVAILABLE ────────────────────▶ ACQUIRED ─────────────────────▶ DONE
 *         ▲                              │                              ▲
 *         │  release, lock timeout,      │   the same, at the           │
 *         └──session closed──────────────┴───delivery count limit───────┘
 *
 *     offset:   0 ────────── start_offset ──────────── end_offset ──────── end of the log
 *               DONE, not stored  │  ranges, one state each  │  never delivered
 *
 * DONE stands for Kafka's states Acknowledged and Archived. Offsets that can never be delivered
 * become DONE immediately: control batches, aborted transactions if the group reads committed
 * records, and gaps from compaction. start_offset is the first offset that is not DONE.
 *
 * The owner of an acquired record is a number that the caller chooses; 0 means none. Times are
 * monotonic nanoseconds. Every acquisition counts as a delivery, so even a record that crashes its
 * consumers reaches the delivery count limit.
 *
 * Sources: KIP-932, KIP-1206 (record limit), KIP-1222 (renew), KIP-1226 (lag) and Kafka 4.3's
 * SharePartition. Two differences from Kafka: DONE offsets after start_offset do not count towards
 * records_max, and records_max is never exceeded, not even to complete a batch.
 */
#ifndef BROKER_SHARES_SHARE_PARTITION_H
#define BROKER_SHARES_SHARE_PARTITION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/heap.h"
#include "protocol/base/tree.h"

enum share_state { SHARE_AVAILABLE, SHARE_ACQUIRED, SHARE_DONE, SHARE_STATE_COUNT };

/* AcknowledgeType of ShareFetch and ShareAcknowledge. */
enum share_ack_type {
    SHARE_ACK_GAP = 0, /* there is no record at this offset */
    SHARE_ACK_ACCEPT = 1,
    SHARE_ACK_RELEASE = 2,
    SHARE_ACK_REJECT = 3,
    SHARE_ACK_RENEW = 4, /* restarts the acquisition lock */
};

/* The group's configuration; it may change between calls. */
struct share_limits {
    /* limit on available plus acquired records: group.share.partition.max.record.locks */
    int64_t records_max;
    int32_t delivery_count_max; /* group.share.delivery.count.limit */
    int64_t lock_ns;            /* group.share.record.lock.duration.ms */
};

struct share_partition {
    int64_t start_offset, end_offset; /* start ≤ end; `ranges` covers [start, end) */
    /* struct share_range, ordered by first offset. Adjacent ranges are merged if all their other
     * fields are equal. */
    struct tree ranges;
    struct heap locks;                 /* locks of the acquired ranges, ordered by deadline */
    int64_t counts[SHARE_STATE_COUNT]; /* number of records in each state */
    bool changed; /* there are unsaved changes other than acquisitions; the caller clears it */
};

/* Initializes an empty partition that starts at the offset `start`. */
void share_partition_init(struct share_partition *partition, int64_t start);
/* Frees the ranges. Does nothing if the struct is zeroed. */
void share_partition_done(struct share_partition *partition);
/* Drops all state and starts again at the offset `start`. */
void share_partition_reset(struct share_partition *partition, int64_t start);

/* Returns the offset from which to read the log for the next acquisition: the first available
 * record, or else end_offset. */
int64_t share_partition_next_offset(const struct share_partition *partition);
/* Returns whether records may be acquired now. This is true if some records are available. It is
 * also true if fewer than records_max are acquired, because then more may be read from the log. */
bool share_partition_has_room(
    const struct share_partition *partition, const struct share_limits *limits);

/* The offsets of a batch that was read from the log. */
struct share_span {
    int64_t first, last;
    bool undeliverable; /* a control batch, or part of an aborted transaction */
};
struct share_acquire_request {
    uint64_t owner;
    /* The log was read from this offset on. There are no records between this offset and the first
     * span. */
    int64_t from;
    const struct share_span *spans; /* sorted by offset, not overlapping */
    size_t span_count;
    int64_t records_max;
    /* The acquired records are returned in rows (struct share_acquired). A row ends with the batch
     * (span) in which it reaches this many records. 0 or less: no limit. */
    int32_t batch_size;
    /* true: stop at exactly records_max records; false: stop at the end of the batch (span) that
     * reaches records_max */
    bool exact;
};
/* One element of AcquiredRecords in the response to ShareFetch. */
struct share_acquired {
    int64_t first, last;
    uint16_t delivery_count;
};
struct share_acquired_list {
    struct share_acquired *rows; /* the caller frees them with mem_free */
    size_t count, capacity;
    int64_t records;
};
/* Acquires available records of the spans and appends them to `list`, at most limits->records_max
 * rows. A zeroed list is empty. A record that was delivered at least twice and has one delivery
 * left is acquired alone, so that a bad record does not use up the deliveries of other records. */
void share_partition_acquire(struct share_partition *partition,
    const struct share_acquire_request *request, const struct share_limits *limits, int64_t now,
    struct share_acquired_list *list);

/* One AcknowledgementBatch of a ShareFetch or ShareAcknowledge request. */
struct share_ack {
    int64_t first, last;
    const int8_t *types; /* enum share_ack_type: one for all offsets, or one for each */
    int32_t type_count;
};
/* Applies all acknowledgements, or none after an error. Ignores offsets below start_offset. Returns
 * -EINVAL if an acknowledgement is malformed, out of order, or beyond end_offset. Returns -EPERM if
 * a record is named twice, or if `owner` does not hold a record (for example because the lock has
 * expired). */
int share_partition_acknowledge(struct share_partition *partition, uint64_t owner,
    const struct share_ack *acks, size_t ack_count, const struct share_limits *limits,
    int64_t now) MUST_CHECK;
/* Releases all records of the owner. Returns whether it held any. */
bool share_partition_release(
    struct share_partition *partition, uint64_t owner, const struct share_limits *limits);
/* Returns the time at which the first acquisition lock expires, or INT64_MAX if there is no
 * lock. */
int64_t share_partition_deadline(const struct share_partition *partition);
/* Releases the records whose lock has expired. Returns whether there were any. */
bool share_partition_expire_locks(
    struct share_partition *partition, const struct share_limits *limits, int64_t now);
/* Removes offsets outside [log_start, log_end). Returns whether anything changed. */
bool share_partition_trim(struct share_partition *partition, int64_t log_start, int64_t log_end);
/* Returns how many offsets below log_end are not DONE. */
int64_t share_partition_lag(const struct share_partition *partition, int64_t log_end);

/*
 * Encode and decode a partition for the store. Acquired records are stored as available, with their
 * delivery count.
 *
 *     u8 1 | varlong start | varlong count of ranges
 *     for each range: varlong length | u8 done | varlong delivery count
 *
 * The first byte is the version. share_partition_decode needs an initialised partition. It returns
 * -EBADMSG if the data does not have this form.
 */
void share_partition_encode(const struct share_partition *partition, struct out *out);
int share_partition_decode(struct share_partition *partition, struct bytes data) MUST_CHECK;

/* Checks all invariants between the fields, and aborts if one does not hold. For tests. */
void share_partition_check(const struct share_partition *partition);

/* Consecutive offsets in the same state. */
struct share_range {
    struct tree_node node;
    struct heap_node lock; /* in partition->locks while the range is acquired */
    int64_t first, last;
    uint64_t owner;          /* 0: the range is not acquired */
    uint16_t delivery_count; /* 0 if DONE */
    uint8_t state;           /* enum share_state */
};
/* Returns the range after `range`, or the first one if `range` is NULL. Returns NULL if there is
 * none. */
struct share_range *share_partition_next_range(
    const struct share_partition *partition, const struct share_range *range);

#endif
