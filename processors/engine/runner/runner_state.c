/* The allowed state transitions of a runner, and its invariants. See runner_state.h. */
#include "processors/engine/runner/runner.h"

#define BIT(number) (1U << (number))

enum {
    ANY_COMMIT = BIT(COMMIT_STATE_COUNT) - 1,
    NOT_SEALED = BIT(COMMIT_IDLE) | BIT(COMMIT_IN_FLIGHT),
    /* A job that was running when the runner failed. */
    LAST_JOB = BIT(TASK_RESTORE) | BIT(TASK_STEP) | BIT(TASK_QUERY),
};

/* clang-format off */
static const struct state_rules {
    unsigned next;    /* the states that may follow */
    unsigned jobs;    /* the jobs that may be running */
    unsigned commits; /* the states that its commit may have */
} states[RUNNER_STATE_COUNT] = {
    [RUNNER_STARTING] = {
        .next = BIT(RUNNER_RESTORING) | BIT(RUNNER_FAILED) | BIT(RUNNER_ENDING),
        .commits = ANY_COMMIT },
    [RUNNER_RESTORING] = {
        .next = BIT(RUNNER_RUNNING) | BIT(RUNNER_FAILED) | BIT(RUNNER_RESTARTING) |
                BIT(RUNNER_ENDING),
        .jobs = BIT(TASK_RESTORE),
        .commits = BIT(COMMIT_IDLE) },
    [RUNNER_RUNNING] = {
        .next = BIT(RUNNER_FINISHING) | BIT(RUNNER_FAILED) | BIT(RUNNER_RESTARTING) |
                BIT(RUNNER_ENDING),
        .jobs = BIT(TASK_STEP) | BIT(TASK_QUERY),
        .commits = ANY_COMMIT },
    [RUNNER_FINISHING] = {
        .next = BIT(RUNNER_FINISHED) | BIT(RUNNER_RUNNING) | BIT(RUNNER_FAILED) |
                BIT(RUNNER_RESTARTING) | BIT(RUNNER_ENDING),
        .jobs = BIT(TASK_QUERY),
        .commits = ANY_COMMIT },
    [RUNNER_FINISHED] = {
        .next = BIT(RUNNER_RESTARTING) | BIT(RUNNER_ENDING),
        .jobs = BIT(TASK_QUERY),
        .commits = BIT(COMMIT_IDLE) },
    [RUNNER_FAILED] = {
        .next = BIT(RUNNER_RESTARTING) | BIT(RUNNER_ENDING),
        .jobs = LAST_JOB,
        .commits = NOT_SEALED },
    [RUNNER_RESTARTING] = {
        .next = BIT(RUNNER_BACKOFF) | BIT(RUNNER_RESTARTING) | BIT(RUNNER_ENDING),
        .jobs = LAST_JOB | BIT(TASK_END),
        .commits = NOT_SEALED },
    [RUNNER_BACKOFF] = {
        .next = BIT(RUNNER_STARTING) | BIT(RUNNER_ENDING),
        .commits = BIT(COMMIT_IDLE) },
    [RUNNER_ENDING] = {
        .next = BIT(RUNNER_STOPPED),
        .jobs = BIT(TASK_END),
        .commits = BIT(COMMIT_IDLE) },
    [RUNNER_STOPPED] = {
        .commits = BIT(COMMIT_IDLE) },
};
/* clang-format on */

/* The states that may follow a call of log_commit with the task's write batch. */
enum {
    AFTER_LOG_COMMIT =
        BIT(COMMIT_IN_FLIGHT) | BIT(COMMIT_RING_FULL) | BIT(COMMIT_DISK_FULL) | BIT(COMMIT_IDLE),
};

static const unsigned next_commits[COMMIT_STATE_COUNT] = {
    [COMMIT_IDLE] = BIT(COMMIT_SEALED) | BIT(COMMIT_IN_FLIGHT),
    [COMMIT_SEALED] = AFTER_LOG_COMMIT,
    [COMMIT_IN_FLIGHT] = BIT(COMMIT_IDLE) | BIT(COMMIT_QUEUED),
    [COMMIT_QUEUED] = BIT(COMMIT_SEALED) | BIT(COMMIT_IN_FLIGHT),
    [COMMIT_RING_FULL] = AFTER_LOG_COMMIT,
    [COMMIT_DISK_FULL] = AFTER_LOG_COMMIT,
};

bool runner_can_move(enum runner_state from, enum runner_state to)
{
    return states[from].next & BIT(to);
}

bool commit_can_move(enum commit_state from, enum commit_state to)
{
    return next_commits[from] & BIT(to);
}

void runner_move(struct runner *runner, enum runner_state to)
{
    CHECK(runner_can_move(runner->state, to));
    runner->state = to;
}

void runner_move_commit(struct runner *runner, enum commit_state to)
{
    CHECK(commit_can_move(runner->commit, to));
    runner->commit = to;
}

const char *runner_violation(const struct runner *runner)
{
    const struct state_rules *rules = &states[runner->state];
    if (!(rules->commits & BIT(runner->commit)))
        return "the state of a runner does not allow its commit";
    if (runner->job_running && !(rules->jobs & BIT(runner->job_kind)))
        return "the state of a runner does not allow its job";
    if (runner->job_running && commit_has_sealed(runner->commit))
        return "a job uses a task that holds a sealed write batch";
    if (runner->job_running && runner->job_kind == TASK_END && runner->commit != COMMIT_IDLE)
        return "a task ends before its last write batch is durable";
    if ((runner->state == RUNNER_ENDING || runner->state == RUNNER_STOPPED) && !runner->stopping)
        return "a runner ends without runner_stop";
    if (runner->state != RUNNER_RESTORING && !list_empty(&runner->restore_link))
        return "a runner waits for its turn to restore, but is not RESTORING";
    return NULL;
}

void runner_check(const struct runner *runner)
{
    const char *violation = runner_violation(runner);
    if (violation)
        check_failed(__FILE__, __LINE__, violation);
}
