/*
 * proxy.h - for a task whose jobs run in another process (processors/isolation).
 *
 * The loop then has a proxy: a task, made by task_create as usual, that never runs. It holds the
 * request, the result, and the chunks until the other process has processed them.
 */
#ifndef PROCESSORS_TASK_PROXY_H
#define PROCESSORS_TASK_PROXY_H

#include "processors/task/task.h"

/* Return the number that names the task in the other process. It is 0 at first. */
uint64_t task_remote(const struct task *task);
void task_set_remote(struct task *task, uint64_t number);
/* Return the reader with the chunks of an input or, with `changelog`, of a store. */
struct input_reader *task_reader(struct task *task, bool changelog, size_t index);
/* Return the result, to be filled in by the caller instead of task_run. */
struct task_result *task_edit_result(struct task *task);
/* Store a copy of an input's `pending` (checkpoint.h) in the task and in its progress. */
void task_set_pending(struct task *task, size_t input, struct bytes saved);
/* Reset the fields of a result that belong to one job. */
void task_result_clear(struct task_result *result);

#endif
