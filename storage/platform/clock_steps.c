/* See clock_steps.h. */
#include "storage/platform/clock_steps.h"

#include <string.h>

#include "protocol/base/numbers.h"

void clock_steps_init(struct clock_steps *steps, struct clock *clock)
{
    *steps =
        (struct clock_steps){ .now_ms = clock_wall_ms(clock), .boot_ms = clock_boot_ms(clock) };
    steps->since_ms = steps->highest_ms = steps->now_ms;
}

static void add_forward(struct clock_steps *steps, int64_t by_ms)
{
    struct clock_step *all = steps->forward;
    if (steps->count == CLOCK_STEPS_MAX) {
        all[1].to_ms = int64_max(all[0].to_ms, all[1].to_ms);
        all[1].by_ms += all[0].by_ms;
        memmove(all, all + 1, (size_t)--steps->count * sizeof(*all));
    }
    all[steps->count++] = (struct clock_step){ steps->highest_ms, steps->now_ms, by_ms };
}

static void undo_forward(struct clock_steps *steps, int64_t by_ms)
{
    while (steps->count > 0 && by_ms > 0) {
        struct clock_step *last = &steps->forward[steps->count - 1];
        int64_t undone = int64_min(by_ms, last->by_ms);
        by_ms -= undone;
        last->by_ms -= undone;
        last->to_ms -= undone;
        steps->count -= last->by_ms == 0;
    }
}

int64_t clock_steps_update(struct clock_steps *steps, struct clock *clock)
{
    /*
     * Read the wall clock before the boot time, so a jump in between isn't taken as elapsed time.
     */
    steps->now_ms = clock_wall_ms(clock);
    int64_t by_ms = clock_boot_ms(clock) - steps->boot_ms;
    if (by_ms > -CLOCK_STEP_MIN_MS && by_ms < CLOCK_STEP_MIN_MS) {
        steps->highest_ms = int64_max(steps->highest_ms, steps->now_ms);
        return 0;
    }
    steps->boot_ms += by_ms;
    steps->now_ms = steps->since_ms = clock_wall_ms(clock);
    steps->highest_ms = int64_max(steps->highest_ms, steps->now_ms - by_ms);
    if (by_ms > 0)
        add_forward(steps, by_ms);
    else
        undo_forward(steps, -by_ms);
    return by_ms;
}

bool clock_steps_is_unknown(const struct clock_steps *steps, int64_t time_ms)
{
    return time_ms > steps->now_ms + CLOCK_FUTURE_MAX_MS ||
           (!clock_is_set(time_ms) && clock_is_set(steps->since_ms));
}

int64_t clock_steps_age_ms(const struct clock_steps *steps, int64_t time_ms)
{
    int64_t age_ms;
    if (clock_steps_is_unknown(steps, time_ms))
        return int64_max(steps->now_ms - steps->since_ms, 0);
    for (int i = 0; i < steps->count; i++) {
        const struct clock_step *step = &steps->forward[i];
        /*
         * Also shift times up to what the clock would show now without this jump: other machines
         * may still produce such timestamps.
         */
        int64_t from_ms = int64_max(step->from_ms, steps->now_ms - step->by_ms);
        if (time_ms <= from_ms && time_ms < step->to_ms)
            time_ms = int64_min(time_ms + step->by_ms, step->to_ms);
    }
    if (__builtin_sub_overflow(steps->now_ms, time_ms, &age_ms))
        return INT64_MAX;
    return int64_max(age_ms, 0);
}
