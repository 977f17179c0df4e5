/*
 * distinct_count.h - counts the different values in a frame that moves through a partition.
 *
 * Each row is linked to the rows before and after it that have its value. A row that enters or
 * leaves the frame changes the count if these are outside of the frame.
 */
#ifndef SQL_DISTINCT_COUNT_H
#define SQL_DISTINCT_COUNT_H

#include "processors/sql/adhoc/operators/store.h"

struct distinct_count;

struct distinct_count *distinct_count_new(struct executor *executor);
/* Begin a partition. */
void distinct_count_reset(struct distinct_count *counter);
/* Append a row to the partition. An empty key stands for a row that does not count. */
void distinct_count_add(struct distinct_count *counter, struct bytes key);
/* Count the keys of the rows from `start` to before `end`. */
int64_t distinct_count_of(struct distinct_count *counter, uint64_t start, uint64_t end);

#endif
