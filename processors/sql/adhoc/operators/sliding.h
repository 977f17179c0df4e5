/*
 * sliding.h - an aggregate over a frame that moves through the rows of a partition.
 *
 * It merges accumulators (aggregate.h) and never subtracts, so it is exact for each aggregate.
 * While both ends of the frame move forward, a row is merged at most three times. Only aggregates
 * that keep all their values, except COUNT(DISTINCT), take time in proportion to the frame.
 */
#ifndef SQL_SLIDING_H
#define SQL_SLIDING_H

#include "processors/sql/adhoc/operators/store.h"

struct sliding;

/* `call` is an aggregate with OVER. */
struct sliding *sliding_new(struct executor *executor, const struct sql_expr *call);
/* Begin a partition. */
void sliding_reset(struct sliding *sliding);
/* Compute the arguments for the frame's row. That can fail. */
void sliding_prepare(struct sliding *sliding, struct sql_frame *frame);
/* Append the prepared row to the partition. */
void sliding_add(struct sliding *sliding);
/* Compute the aggregate of the rows from `start` to before `end`. */
struct sql_value sliding_value(
    struct sliding *sliding, uint64_t start, uint64_t end, struct sql_frame *frame);

#endif
