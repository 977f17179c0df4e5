/*
 * runner_state.h - the two state machines of a runner: one for its task, one for its commits.
 *
 *   ┌─▶ STARTING ─▶ RESTORING ─▶ RUNNING ◀─▶ FINISHING ─▶ FINISHED
 *   │      └────────────┴─────┬─────┴────────────┘
 *   │                         ▼
 *   │                      FAILED
 *   │                         │ a record is skipped
 *   │                         ▼
 *   └─── BACKOFF ◀─────── RESTARTING ◀── any state with a job, if the worker process has died
 *
 *   any state, after runner_stop and the last job and commit ─▶ ENDING ─▶ STOPPED
 *
 * FINISHING returns to RUNNING if the last write batch is dropped.
 *
 *                ┌─────────────── QUEUED
 *                ▼                  ▲ the next step has ended
 *     IDLE ─▶ SEALED ─────────▶ IN_FLIGHT ─▶ IDLE
 *                │                  ▲
 *                └─▶ RING_FULL or ──┘
 *                    DISK_FULL
 *
 * A watermark message without a step goes from IDLE to IN_FLIGHT. If a sealed write batch is
 * dropped, QUEUED returns to IN_FLIGHT, and the other states to IDLE. While further commits of a
 * journal (journal.h) will follow, IN_FLIGHT moves on to QUEUED at once.
 */
#ifndef PROCESSORS_ENGINE_RUNNER_RUNNER_STATE_H
#define PROCESSORS_ENGINE_RUNNER_RUNNER_STATE_H

#include <stdbool.h>

enum runner_state {
    RUNNER_STARTING,   /* the task exists; it may wait for its journal or the global tables */
    RUNNER_RESTORING,  /* reads its changelogs */
    RUNNER_RUNNING,    /* runs steps */
    RUNNER_FINISHING,  /* a bounded run: the last step has ended, but is not durable yet */
    RUNNER_FINISHED,   /* a bounded run: everything is processed and committed */
    RUNNER_FAILED,     /* `reason` says why */
    RUNNER_RESTARTING, /* waits for its job and its commit, then destroys the plugin's instance */
    RUNNER_BACKOFF,    /* waits for the delay of the restart */
    RUNNER_ENDING,     /* the worker destroys the plugin's instance */
    RUNNER_STOPPED,
    RUNNER_STATE_COUNT,
};

enum commit_state {
    COMMIT_IDLE,
    COMMIT_SEALED,    /* the task holds a write batch, which goes to log_commit at once */
    COMMIT_IN_FLIGHT, /* log_commit has accepted runner.writes, which is not durable yet */
    COMMIT_QUEUED,    /* as IN_FLIGHT, and the task holds the next write batch */
    COMMIT_RING_FULL, /* the task's write batch waits for processors_space_available */
    COMMIT_DISK_FULL, /* the task's write batch waits for the timer */
    COMMIT_STATE_COUNT,
};

/* Return whether the task has its whole state, and has not failed. */
static inline bool runner_is_restored(enum runner_state state)
{
    return state == RUNNER_RUNNING || state == RUNNER_FINISHING || state == RUNNER_FINISHED;
}

static inline bool runner_is_restarting(enum runner_state state)
{
    return state == RUNNER_RESTARTING || state == RUNNER_BACKOFF;
}

/* Return whether the task holds a write batch that log_commit has not accepted. */
static inline bool commit_has_sealed(enum commit_state commit)
{
    return commit != COMMIT_IDLE && commit != COMMIT_IN_FLIGHT;
}

static inline bool commit_is_in_flight(enum commit_state commit)
{
    return commit == COMMIT_IN_FLIGHT || commit == COMMIT_QUEUED;
}

/* Return whether this state transition is allowed. */
bool runner_can_move(enum runner_state from, enum runner_state to);
bool commit_can_move(enum commit_state from, enum commit_state to);

struct runner;

/* Change the runner's state or its commit state, and CHECK that the transition is allowed. */
void runner_move(struct runner *runner, enum runner_state to);
void runner_move_commit(struct runner *runner, enum commit_state to);

/* Return a text about the first invariant that the runner violates, or NULL. */
const char *runner_violation(const struct runner *runner);
/* Fail like CHECK if the runner violates an invariant. */
void runner_check(const struct runner *runner);

#endif
