/*
 * records.h - the input records of one processor, for driver.c.
 *
 * A list keeps records in the order in which they were added. records_order then computes when each
 * record arrives, as if it had been produced at the time of its timestamp, and sorts the records by
 * this time. A log is an input partition. Its records arrive in the order in which they were added.
 * So a late record arrives together with the record before it, and a single timestamp in the far
 * future delays no other record (see partition_clock.h).
 */
#ifndef PROCESSORS_DRIVER_RECORDS_H
#define PROCESSORS_DRIVER_RECORDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/partition_clock.h"
#include "protocol/base/bytes.h"
#include "protocol/kafka/record.h"

struct listed_record {
    int64_t time; /* when it arrives; TASK_NO_TIME: before all others */
    int64_t ts, offset;
    uint64_t tag;      /* chosen by the caller, to find the record again */
    size_t at;         /* position in `bytes` of a batch that contains only this record */
    uint32_t len;      /* length of this batch */
    uint32_t hash;     /* murmur2 of the key, without the sign bit; 0 for a null key */
    uint32_t log;      /* index of its log */
    int32_t partition; /* -1: not chosen yet */
    uint16_t input;    /* index in mr_processor.inputs */
    bool keyed;        /* its key is not null */
    bool first;        /* it arrives before all others, whatever its time */
    bool timed;        /* the caller has set `time`, as for all records of this log */
};

/* A zeroed struct is valid and empty. */
struct driver_records {
    struct listed_record *records;
    size_t count, capacity;
    struct out bytes;
    struct batch_builder builder;
};

/* Add a copy of `record`. The caller sets the other members of the result, which is valid until the
 * next call. Returns NULL if the record is larger than a batch can be. */
struct listed_record *records_add(struct driver_records *records, const struct record_view *record);

/* A log while its records are being ordered. */
struct record_log {
    struct partition_clock clock;
    int64_t time;       /* when its last record arrives */
    size_t unconfirmed; /* 1 + index of its last record if the timestamp is unconfirmed; or 0 */
};

/* Set `time` of all records, and sort them. jump_max is the setting time.jump.max. The last record
 * of a log has no successor that could confirm its timestamp (partition_clock.h). Such a timestamp
 * is accepted unless it is after `latest`. */
void records_order(
    struct driver_records *records, size_t log_count, int64_t jump_max, int64_t latest);
void records_done(struct driver_records *records);

#endif
