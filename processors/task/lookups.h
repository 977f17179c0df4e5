/* lookups.h - for a task with `aligns`: see LOOKUPS in task.h. */
#ifndef PROCESSORS_TASK_LOOKUPS_H
#define PROCESSORS_TASK_LOOKUPS_H

#include "processors/task/task_internal.h"

/* The description of a key-value table that the task keeps in a timed store. */
struct task_versions {
    struct store_spec spec;
    mr_store_decl decl;
};

/* Replace the empty key-value tables of a new task by timed stores, except for those that the
 * checkpoint has as key-value stores. */
void task_keep_versions(struct task *task, const struct task_checkpoint *checkpoint);
/* Return the time from which a change of a table with versions is visible. */
int64_t task_version_time(
    const struct task *task, const struct task_input *input, const struct task_change *change);
/* Return the time at which the running callback sees a table with versions. */
int64_t task_table_time(const struct task *task, const struct task_store *store);

/* Return the time by which the next record of an internal input is ordered; a lower bound if the
 * record is not known. */
int64_t task_internal_order(
    const struct task *task, const struct task_input *input, enum input_reader_outcome outcome);
/* Return whether the first entry of the queue, a change of a table, waits for older records. */
bool task_holds_change(const struct task *task, int64_t ts);
/* Keep the watermark below the changes that are left in the queue, so that timers and windows see
 * them. Returns whether this limit has risen. */
bool task_limit_watermark(struct task *task);

#endif
