/*
 * writers.h - the times of the tasks that write an internal topic, as a reader of one partition
 * knows them.
 *
 * Each writing task sends its watermark to all partitions. This watermark message, or "statement",
 * is a control batch, which Kafka clients skip. It holds for all records of this task that follow
 * in the partition: none of them belongs to a time before it (see record_clock.h). So the time of
 * the partition is the lowest time of all its writers, and neither the speed of the writers nor the
 * order in which their records arrive matters.
 *
 * A writer is idle when its own inputs had no new records for idle.ms, and no result of it waits
 * for a time. Then it does not hold the time of the readers back for longer than a silent partition
 * would. For readers with idle.hold.max, a statement also has the time of the writer's slowest
 * input, active or not.
 *
 * Only the time of a query's first step (MODULE_READER) can go back, when one of its partitions
 * ends its silence.
 */
#ifndef PROCESSORS_LOOP_WRITERS_H
#define PROCESSORS_LOOP_WRITERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/partition_clock.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

struct writer_statement {
    int32_t task, task_count; /* number of the writing task, and how many there are */
    int64_t time;             /* TASK_NO_TIME: not known yet */
    bool idle;
    bool silent;     /* it would be idle, but has open windows or timers */
    int64_t slowest; /* TASK_NO_TIME: not known */
};
/* Append the control batch of a statement. `now_ms` is its timestamp. */
void writer_statement_write(
    const struct writer_statement *statement, int64_t now_ms, struct out *out);

struct writer {
    int64_t time;
    bool idle, silent;
    /* since when this idle writer has held the reader's time back; -1: it does not */
    int64_t behind_since_ns;
    int64_t slowest; /* is not saved: TASK_NO_TIME until the next statement */
};

/* A zeroed struct is valid: no writer has made a statement yet. */
struct writers {
    struct writer *all; /* by number of the task */
    size_t count;
    /* Statements at offsets that the task has not reached yet, oldest first. */
    struct writers_ahead {
        int64_t offset;
        struct writer_statement statement;
    } * ahead;
    size_t ahead_first, ahead_count, ahead_capacity;
};
void writers_done(struct writers *writers);

/* Take the statements from record batches that were read. Returns whether the batches have other
 * records. */
bool writers_read(struct writers *writers, struct bytes batches);
/* Apply the statements before `position`, the offset up to which the task has processed the
 * input. */
void writers_pass(struct writers *writers, int64_t position);

/* Return whether all writers are known and idle. */
bool writers_are_idle(const struct writers *writers);
/* Return the greatest time of a writer, or TASK_NO_TIME. */
int64_t writers_newest_time(const struct writers *writers);
/* Return the lowest time of the writers that are not silent, or that have ended their silence in
 * the records that were read. Returns INT64_MAX if there is none. */
int64_t writers_awaited_time(const struct writers *writers);
/* Return the lowest time of an input of a writer, active or not; TASK_NO_TIME if one is unknown. */
int64_t writers_slowest_time(const struct writers *writers);

/* The arguments of writers_update. */
struct writers_moment {
    int64_t now_ns, idle_ns;
    int64_t newest; /* the greatest time of all inputs of the reader */
    bool caught_up; /* the reader has processed all records of the partition */
    bool silence;   /* no input of the reader has had a new record for idle_ns */
};
/* Compute the time of the partition. A writer is ignored once it has been idle for idle_ns while
 * the time of others was ahead. *ret_time is the lowest time of the remaining writers. If none
 * remains, *ret_time is the greatest time of all writers, and *ret_active is false. Returns when
 * the next writer will be ignored, or INT64_MAX. */
int64_t writers_update(struct writers *writers, const struct writers_moment *moment,
    int64_t *ret_time, bool *ret_active);
/* Let each idle writer hold the time back again, at the end of a silence. */
void writers_wait_again(struct writers *writers);

/* Encode the writers, and append them to `out`. */
void writers_save(const struct writers *writers, struct out *out);
/* Decode writers, and remove them from the start of `from`. Returns false if they are damaged. */
bool writers_restore(struct writers *writers, struct bytes *from) MUST_CHECK;

#endif
