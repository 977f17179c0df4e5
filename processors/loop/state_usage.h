/*
 * state_usage.h - the size of the state of one or more tasks, and how near it is to its limit.
 *
 * The limit of a task is state.disk.max. For state that can't move to disk, it is state.bytes.max.
 * The engine adds memory.max, which the tasks of a worker process share.
 */
#ifndef PROCESSORS_LOOP_STATE_USAGE_H
#define PROCESSORS_LOOP_STATE_USAGE_H

#include "processors/task/task.h"

/* All sizes are in bytes. A zeroed struct stands for no task. */
struct state_usage {
    int64_t memory, disk; /* of all tasks */
    /* Of the task that is nearest to its limit: */
    const char *limit; /* the name of the setting, a string literal; NULL: there is no task */
    int64_t max;       /* its value */
    int64_t used;      /* the part of the state that counts against it */
    bool must_stay;    /* that part can't move to disk */
};

/* Return the usage of one task. */
struct state_usage state_usage_of(
    const struct task_settings *settings, const struct task_state_size *size);
/* Add the tasks of `more` to `sum`. */
void state_usage_add(struct state_usage *sum, const struct state_usage *more);
/* Return `used` in percent of the limit, rounded down. */
int64_t state_usage_percent(const struct state_usage *usage);

#endif
