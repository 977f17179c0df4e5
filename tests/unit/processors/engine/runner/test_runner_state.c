/* Tests the tables of a runner's states, and the checker of its invariants. */
#include <signal.h>

#include "processors/engine/runner/runner.h"
#include "tests/test.h"

/* Return whether moves lead from one state to the other without passing `avoided`. */
static bool leads_to(enum runner_state from, enum runner_state to, enum runner_state avoided)
{
    bool reached[RUNNER_STATE_COUNT] = { false };
    reached[from] = true;
    for (int round = 0; round < RUNNER_STATE_COUNT; round++) {
        for (enum runner_state a = 0; a < RUNNER_STATE_COUNT; a++) {
            for (enum runner_state b = 0; b < RUNNER_STATE_COUNT; b++)
                reached[b] |= reached[a] && b != avoided && runner_can_move(a, b);
        }
    }
    return reached[to];
}

TEST(runner_state, every_state_is_reached_and_can_stop)
{
    for (enum runner_state state = 0; state < RUNNER_STATE_COUNT; state++) {
        cr_assert(leads_to(RUNNER_STARTING, state, RUNNER_STATE_COUNT), "state %d", state);
        cr_assert_eq(runner_can_move(state, RUNNER_ENDING), state < RUNNER_ENDING);
        cr_assert_eq(runner_can_move(state, RUNNER_STOPPED), state == RUNNER_ENDING);
        cr_assert_not(runner_can_move(RUNNER_STOPPED, state));
    }
}

TEST(runner_state, no_step_follows_a_failure_without_a_new_task_and_a_restore)
{
    static const enum runner_state needed[] = { RUNNER_BACKOFF, RUNNER_STARTING, RUNNER_RESTORING };
    for (size_t i = 0; i < ARRAY_COUNT(needed); i++) {
        cr_assert_not(leads_to(RUNNER_FAILED, RUNNER_RUNNING, needed[i]));
        cr_assert_not(leads_to(RUNNER_RESTARTING, RUNNER_RUNNING, needed[i]));
    }
}

TEST(runner_state, at_most_one_write_batch_is_in_flight_and_one_is_sealed)
{
    for (enum commit_state state = 0; state < COMMIT_STATE_COUNT; state++)
        cr_assert_eq(commit_can_move(state, COMMIT_QUEUED), state == COMMIT_IN_FLIGHT);
    cr_assert_not(commit_can_move(COMMIT_IN_FLIGHT, COMMIT_IN_FLIGHT));
    cr_assert_not(commit_can_move(COMMIT_IN_FLIGHT, COMMIT_SEALED));
    cr_assert_not(commit_can_move(COMMIT_QUEUED, COMMIT_IDLE));
}

TEST(runner_state, the_checker_names_what_is_wrong)
{
    enum { NO_JOB = -1 };
    static const struct {
        enum runner_state state;
        enum commit_state commit;
        int job;
        const char *violation;
    } cases[] = {
        { RUNNER_RUNNING, COMMIT_IN_FLIGHT, TASK_STEP, NULL },
        { RUNNER_FINISHING, COMMIT_QUEUED, NO_JOB, NULL },
        { RUNNER_FAILED, COMMIT_IN_FLIGHT, TASK_QUERY, NULL },
        { RUNNER_RUNNING, COMMIT_QUEUED, TASK_STEP, "holds a sealed write batch" },
        { RUNNER_RUNNING, COMMIT_DISK_FULL, TASK_QUERY, "holds a sealed write batch" },
        { RUNNER_FAILED, COMMIT_RING_FULL, NO_JOB, "does not allow its commit" },
        { RUNNER_FINISHED, COMMIT_IN_FLIGHT, NO_JOB, "does not allow its commit" },
        { RUNNER_RESTORING, COMMIT_IDLE, TASK_QUERY, "does not allow its job" },
        { RUNNER_FINISHING, COMMIT_IDLE, TASK_STEP, "does not allow its job" },
        { RUNNER_RESTARTING, COMMIT_IN_FLIGHT, TASK_END, "before its last write batch" },
        { RUNNER_ENDING, COMMIT_IDLE, TASK_END, "without runner_stop" },
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct runner runner = { .state = cases[i].state,
            .commit = cases[i].commit,
            .job_running = cases[i].job != NO_JOB,
            .job_kind = cases[i].job == NO_JOB ? TASK_STEP : (enum task_job)cases[i].job };
        list_init(&runner.restore_link);
        const char *found = runner_violation(&runner), *wanted = cases[i].violation;
        cr_assert(wanted ? found && strstr(found, wanted) : !found, "case %zu", i);
    }
}

TEST(runner_state, a_move_outside_the_table_fails_a_check, .signal = SIGABRT)
{
    struct runner runner = { .state = RUNNER_FAILED };
    runner_move(&runner, RUNNER_RUNNING);
}
