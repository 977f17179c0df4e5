/* Tests clock_steps.h against a clock whose true time is known. */
#include "storage/platform/clock_steps.h"

#include <inttypes.h>

#include "protocol/base/random.h"
#include "tests/sim/machine/sim.h"
#include "tests/test.h"

enum { SEEDS = 2000, STAMPS = 40 };
static const int64_t day_ms = 86400000;

static int64_t draw_ms(struct random *random)
{
    const int64_t scales[] = { 30000, 3600000, 40 * day_ms, 25000 * day_ms };
    return random_between(random, 0, scales[random_below(random, ARRAY_COUNT(scales))]);
}

static void disturb(struct sim *sim, struct random *random)
{
    switch (random_below(random, 5)) {
    case 0: sim_jump(sim, draw_ms(random)); break;
    case 1: sim_jump(sim, -draw_ms(random)); break;
    case 2: sim_jump(sim, -sim->clock_error_ms); break;
    default: sim_suspend(sim, draw_ms(random) % (40 * day_ms)); break;
    }
}

TEST(clock_steps, no_age_is_too_large_and_each_grows_in_the_end)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct random random = random_seeded(seed);
        struct clock_steps steps;
        struct sim sim;
        int64_t shown[STAMPS], truth[STAMPS];
        sim_init(&sim, seed);
        clock_steps_init(&steps, &sim.clock);
        for (int i = 0; i < STAMPS; i++) {
            shown[i] = clock_wall_ms(&sim.clock);
            truth[i] = sim_true_ms(&sim);
            disturb(&sim, &random);
            (void)clock_steps_update(&steps, &sim.clock);
            for (int j = 0; j <= i; j++) {
                int64_t excess =
                    clock_steps_age_ms(&steps, shown[j]) - (sim_true_ms(&sim) - truth[j]);
                if (excess >= 2 * CLOCK_STEP_MIN_MS) /* unnoticed then, and now */
                    cr_assert_fail("seed %" PRIu64 ": %" PRId64 " ms too old", seed, excess);
            }
        }
        sim_suspend(&sim, 1000000 * day_ms);
        (void)clock_steps_update(&steps, &sim.clock);
        for (int j = 0; j < STAMPS; j++)
            if (clock_steps_age_ms(&steps, shown[j]) < day_ms)
                cr_assert_fail("seed %" PRIu64 ": a time never gets old", seed);
        sim_done(&sim);
    }
}

TEST(clock_steps, ages_are_exact_with_a_right_clock_and_after_an_undone_step)
{
    struct clock_steps steps;
    struct sim sim;
    sim_init(&sim, 1);
    clock_steps_init(&steps, &sim.clock);
    int64_t stored_ms = steps.now_ms - 3 * day_ms;
    cr_assert_eq(clock_steps_age_ms(&steps, stored_ms), 3 * day_ms);
    sim_jump(&sim, 100 * day_ms);
    cr_assert_eq(clock_steps_update(&steps, &sim.clock), 100 * day_ms);
    cr_assert_eq(clock_steps_age_ms(&steps, stored_ms), 3 * day_ms);
    sim_suspend(&sim, day_ms);
    sim_jump(&sim, -100 * day_ms);
    cr_assert_eq(clock_steps_update(&steps, &sim.clock), -100 * day_ms);
    cr_assert_eq(clock_steps_age_ms(&steps, stored_ms), 4 * day_ms);
    cr_assert_eq(clock_steps_age_ms(&steps, INT64_MAX), 0);
    cr_assert_eq(clock_steps_age_ms(&steps, INT64_MIN), 0);
    sim_done(&sim);
}

TEST(clock_steps, small_steps_add_up)
{
    struct clock_steps steps;
    struct sim sim;
    sim_init(&sim, 1);
    clock_steps_init(&steps, &sim.clock);
    sim_jump(&sim, CLOCK_STEP_MIN_MS - 1);
    cr_assert_eq(clock_steps_update(&steps, &sim.clock), 0);
    sim_jump(&sim, 1);
    cr_assert_eq(clock_steps_update(&steps, &sim.clock), CLOCK_STEP_MIN_MS);
    sim_done(&sim);
}
