/*
 * restarts.h - decides what happens after the death of a worker process: when its task starts
 * again, and which record the task must skip because the record kills the process each time.
 */
#ifndef PROCESSORS_LOOP_RESTARTS_H
#define PROCESSORS_LOOP_RESTARTS_H

#include <stdbool.h>
#include <stdint.h>

#include "processors/task/task.h"

enum {
    RESTARTS_KILLS_MAX = 3, /* a record that has killed this many processes in a row is skipped */
    RESTARTS_AT_ONCE = 3,   /* this many restarts after a commit have no delay */
    RESTARTS_DELAY_MS = 10, /* delay of the next restart; doubles with each further one */
    RESTARTS_DELAY_MAX_MS = 30000,
};

/* A zeroed struct is valid: the process has not died yet. */
struct restarts {
    struct task_place place; /* the record at which the process died last */
    uint32_t kills;          /* how often it died there in a row */
    uint32_t deaths;         /* deaths since the last commit of the task */
};

/* Count a death. `place` is the record that the plugin was processing. Returns the delay of the
 * restart in ms. *ret_skip is true if the task must skip the record from then on. */
int64_t restarts_count(struct restarts *restarts, const struct task_place *place, bool *ret_skip);
/* Note that the task has committed a write batch, so the next restarts have no delay. */
void restarts_progress(struct restarts *restarts);

#endif
