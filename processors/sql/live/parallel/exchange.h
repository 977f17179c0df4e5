/*
 * exchange.h - passes rows from the reader of a query to the tasks with its groups. See tasks.h.
 *
 * The records are those of task/combiner.h. Their key is that of the window store. If rows are not
 * only counted, their accumulator is that of the window store. Aggregates with stored values
 * (values.c) add theirs after it, and such rows are not combined:
 *     accumulator | for each value: u32 length | u32 index of the aggregate | the value
 * The second u32 of the accumulator's head, which is 0 otherwise, then has its length.
 * An accumulator of groups says how many aggregates it has. So the records of a query are still
 * understood after CREATE OR REPLACE has added some.
 */
#ifndef SQL_PARALLEL_EXCHANGE_H
#define SQL_PARALLEL_EXCHANGE_H

#include "processors/sql/live/task.h"

/* Send the row of the frame to the task of its group, which is in task->key. `keys` has the values
 * of this key. The row is in task->accumulator, unless rows are only counted. */
void live_send_group(struct live_task *task, const struct sql_value *keys);
/* Send the list in task->accumulator to the task of its partition, which is in task->key. */
void live_send_list(struct live_task *task);
/* The callback `batch` of the tasks with the groups. */
int live_receive(mr_task *t, mr_batch *batch) MR_CB;

#endif
