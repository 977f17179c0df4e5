/* When a task starts again after deaths of its worker process, and which records it skips. */
#include "processors/loop/restarts.h"

#include "tests/test.h"

static int64_t die(struct restarts *restarts, int64_t offset, bool *ret_skip)
{
    return restarts_count(restarts, &(struct task_place){ .offset = offset }, ret_skip);
}

TEST(restarts, a_record_that_kills_three_times_is_skipped)
{
    struct restarts restarts = { 0 };
    bool skip;
    for (int i = 1; i <= 3; i++) {
        cr_assert_eq(die(&restarts, 7, &skip), 0);
        cr_assert_eq(skip, i == 3);
    }
    /* a death at another record begins a new count */
    (void)die(&restarts, 8, &skip);
    (void)die(&restarts, 8, &skip);
    (void)die(&restarts, 7, &skip);
    (void)die(&restarts, 8, &skip);
    cr_assert_not(skip);
}

TEST(restarts, without_a_record_nothing_is_skipped)
{
    struct restarts restarts = { 0 };
    bool skip;
    for (int i = 0; i < 10; i++) {
        (void)die(&restarts, -1, &skip);
        cr_assert_not(skip);
    }
}

TEST(restarts, the_delay_doubles_until_a_commit)
{
    struct restarts restarts = { 0 };
    bool skip;
    for (int i = 0; i < RESTARTS_AT_ONCE; i++)
        cr_assert_eq(die(&restarts, i, &skip), 0);
    cr_assert_eq(die(&restarts, 10, &skip), 10);
    cr_assert_eq(die(&restarts, 11, &skip), 20);
    cr_assert_eq(die(&restarts, 12, &skip), 40);
    for (int i = 0; i < 100; i++)
        (void)die(&restarts, 100 + i, &skip);
    cr_assert_eq(die(&restarts, 13, &skip), RESTARTS_DELAY_MAX_MS);
    restarts_progress(&restarts);
    cr_assert_eq(die(&restarts, 14, &skip), 0);
}
