/*
 * restarts.h - decides what happens after the death of a worker process: whether and when its task
 * starts again, and which record, timer or row the task must skip because it kills the process each
 * time.
 */
#ifndef PROCESSORS_LOOP_RESTARTS_H
#define PROCESSORS_LOOP_RESTARTS_H

#include <stdbool.h>
#include <stdint.h>

#include "processors/task/task.h"

enum {
    RESTARTS_KILLS_MAX = 3,   /* deaths in a row at one place that lead to a skip or a failure */
    RESTARTS_DEATHS_MAX = 12, /* deaths at any places, without a commit or a skip, before failure */
    RESTARTS_SKIPS_MAX = 64,  /* skips without a commit */
    RESTARTS_AT_ONCE = 3,     /* this many restarts after a commit have no delay */
    RESTARTS_DELAY_MS = 10,   /* delay of the next restart; doubles with each further one */
    RESTARTS_DELAY_MAX_MS = 30000,
};

/* A zeroed struct is valid: the process has not died yet. */
struct restarts {
    struct task_place place; /* where the process died last */
    uint32_t kills;          /* how often it died there in a row */
    uint32_t deaths;         /* deaths since the last commit or skip; at least 1 after a skip */
    uint32_t skips;          /* skips since the last commit */
};

enum restart_action {
    RESTART_AGAIN,
    RESTART_SKIP, /* start again, and skip the record, timer or row */
    RESTART_FAIL, /* starting again does not help */
};

/* Count a death at `place`, and return what follows. */
enum restart_action restarts_count(struct restarts *restarts, const struct task_place *place);
/* Return the delay of the restart in ms. */
int64_t restarts_delay_ms(const struct restarts *restarts);
/* Note that the task has committed a write batch, so the next restarts have no delay. */
void restarts_progress(struct restarts *restarts);

#endif
