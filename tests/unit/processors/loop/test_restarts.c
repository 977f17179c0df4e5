/* Whether and when a task starts again after deaths of its worker process, and what it skips. */
#include "processors/loop/restarts.h"

#include "tests/test.h"

static enum restart_action die(struct restarts *restarts, int64_t offset)
{
    return restarts_count(restarts, &(struct task_place){ .offset = offset });
}

TEST(restarts, a_record_that_kills_three_times_is_skipped)
{
    struct restarts restarts = { 0 };
    for (int i = 1; i <= 3; i++) {
        cr_assert_eq(die(&restarts, 7), i == 3 ? RESTART_SKIP : RESTART_AGAIN);
        cr_assert_eq(restarts_delay_ms(&restarts), 0);
    }
    /* a death at another record begins a new count */
    (void)die(&restarts, 8);
    (void)die(&restarts, 8);
    (void)die(&restarts, 7);
    cr_assert_eq(die(&restarts, 8), RESTART_AGAIN);
}

TEST(restarts, deaths_without_a_commit_end_in_a_failure)
{
    for (int records = 0; records < 2; records++) {
        struct restarts restarts = { 0 };
        for (int i = 1; i <= RESTARTS_DEATHS_MAX; i++)
            cr_assert_eq(die(&restarts, records ? i : -1),
                i == RESTARTS_DEATHS_MAX ? RESTART_FAIL : RESTART_AGAIN);
    }
}

TEST(restarts, a_commit_clears_a_callback_but_not_a_window)
{
    const struct task_place create = { .offset = -1, .callback = CALL_CREATE };
    const struct task_place merge = { .offset = -1, .callback = CALL_MERGE, .window = 5 };
    struct restarts restarts = { 0 };
    for (int i = 1; i <= 2 * RESTARTS_DEATHS_MAX; i++) {
        cr_assert_eq(restarts_count(&restarts, &create), RESTART_AGAIN);
        restarts_progress(&restarts);
    }
    for (int i = 1; i <= 3; i++)
        cr_assert_eq(restarts_count(&restarts, &create), i == 3 ? RESTART_FAIL : RESTART_AGAIN);
    for (int i = 1; i <= 3; i++) {
        restarts_progress(&restarts);
        cr_assert_eq(restarts_count(&restarts, &merge), i == 3 ? RESTART_FAIL : RESTART_AGAIN);
    }
}

TEST(restarts, the_delay_doubles_until_a_commit)
{
    static const int64_t delays_ms[] = { 0, 0, 0, 10, 20, 40 };
    struct restarts restarts = { 0 };
    for (size_t i = 0; i < ARRAY_COUNT(delays_ms); i++) {
        (void)die(&restarts, (int64_t)i);
        cr_assert_eq(restarts_delay_ms(&restarts), delays_ms[i]);
    }
    for (int i = 0; i < 100; i++)
        (void)die(&restarts, 100 + i);
    cr_assert_eq(restarts_delay_ms(&restarts), RESTARTS_DELAY_MAX_MS);
    restarts_progress(&restarts);
    (void)die(&restarts, 14);
    cr_assert_eq(restarts_delay_ms(&restarts), 0);
}
