/* Tests which timestamps move the time of a partition. */
#include "processors/state/partition_clock.h"

#include "tests/test.h"

#define NONE TASK_NO_TIME
enum { JUMP = 100 };

TEST(partition_clock, moves_only_to_confirmed_times)
{
    static const struct {
        struct partition_clock before;
        int64_t ts;
        struct partition_clock after;
        bool ahead; /* an earlier timestamp never counts */
    } cases[] = {
        /* the first records */
        { { NONE, NONE }, 5000, { NONE, 5000 }, false },
        { { NONE, 5000 }, 5010, { 5010, NONE }, false },
        { { NONE, 5000 }, 4990, { 5000, NONE }, false },
        { { NONE, 9000 }, 5000, { 5000, NONE }, true },
        { { NONE, 5000 }, 9000, { 5000, 9000 }, false },
        /* within the bound */
        { { 5000, NONE }, 4000, { 5000, NONE }, false },
        { { 5000, NONE }, 5100, { 5100, NONE }, false },
        { { 5000, 9000 }, 5050, { 5050, NONE }, true },
        { { 5000, 9000 }, 4000, { 5000, NONE }, true },
        /* beyond the bound */
        { { 5000, NONE }, 5101, { 5000, 5101 }, false },
        { { 5000, 9000 }, 9000, { 9000, NONE }, false },
        { { 5000, 9000 }, 9100, { 9100, NONE }, false },
        { { 5000, 9000 }, 7000, { 7000, NONE }, true },
        { { 5000, 7000 }, 9000, { 7000, 9000 }, false },
        /* not a time */
        { { 5000, 7000 }, -1, { 5000, 7000 }, false },
        { { 5000, 7000 }, INT64_MAX, { 5000, 7000 }, false },
        { { TASK_TIME_MAX, NONE }, TASK_TIME_MAX, { TASK_TIME_MAX, NONE }, false },
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct partition_clock clock = cases[i].before;
        cr_assert_eq(partition_clock_add(&clock, cases[i].ts, JUMP), cases[i].ahead, "%zu", i);
        cr_assert_eq(clock.time, cases[i].after.time, "%zu: %lld", i, (long long)clock.time);
        cr_assert_eq(clock.unconfirmed, cases[i].after.unconfirmed, "%zu: %lld", i,
            (long long)clock.unconfirmed);
    }
}
