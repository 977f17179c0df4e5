/*
 * combiner.h - merges the rows of a group before they go through an internal topic. Only SQL uses
 * it; it is no part of the ABI.
 *
 * The rows are kept until the write batch is sealed. Rows with equal keys that count in the same
 * windows then are one record of the task's first output. The reader of that topic computes the
 * same windows as from the single rows. The windows are the first ones that the processor declares;
 * it needs no store for them.
 *
 * A record has the key, the time and the clock (record_clock.h) of its newest row. Its value is
 *     u64 number of rows, little-endian | the merged accumulators
 */
#ifndef PROCESSORS_TASK_COMBINER_H
#define PROCESSORS_TASK_COMBINER_H

#include <stdbool.h>

#include "processors/include/millrace/processor.h"
#include "protocol/base/bytes.h"

enum { COMBINED_HEAD = 8 }; /* bytes of a value before the accumulator */

struct combined_row {
    struct bytes key;
    struct bytes route; /* its hash chooses the partition; equal keys must have equal routes */
    struct bytes acc;   /* aligned to 8 bytes; empty if the rows are only counted */
    /* As in mr_store_decl. Without `merge`, a row with an accumulator gets a record of its own. */
    int (*merge)(mr_acc *acc, mr_buf other);
    const void *data;
};

/* Add a row of the current record. This is an effect (millrace/processor.h), only for `batch`. */
void task_combine(mr_task *handle, const struct combined_row *row);

/* ---- for task.c ------------------------------------------------------------------------------ */

struct task;
struct combiner;

/* Move the rows to the task's outputs. Returns 0, or an error of outputs_append. */
int combiner_flush(struct task *task);
/* Accepts NULL. */
void combiner_destroy(struct combiner *combiner);

#endif
