/* Compares timers on disk with an array. */
#include "processors/include/millrace/processor.h"
#include "processors/state/tables/timer_index.h"
#include "processors/state/tables/timers.h"
#include "tests/unit/processors/state/spill/spill_world.h"

enum { OF_CLOCK = 400, TIMERS = TIMER_CLOCKS * OF_CLOCK, TIMES = 100 };

struct times {
    int64_t at[TIMERS];
};

struct model {
    struct spill_world world; /* must be the first member */
    struct task_timers *timers;
    struct times times, committed;
    uint64_t orders[TIMERS];
};

static struct state_store *create(struct spill_world *world)
{
    struct model *model = (struct model *)world;
    model->timers = task_timers_create(&world->undo_log);
    struct state_store *store = task_timers_store(model->timers);
    container_of(store, struct kv_table, store)->log.short_bytes = 500;
    return store;
}

/* Set the timer that has its number as its tag, and no key. */
static void set(struct model *model, int number, int64_t at)
{
    const struct timer_entry timer = { .clock = (uint16_t)(number / OF_CLOCK),
        .at = at,
        .tag = number,
        .home = (uint64_t)number % 3 };
    REQUIRE(task_timers_set(model->timers, &timer) == 0);
    model->times.at[number] = at;
}

static void begin(struct model *model, uint64_t seed)
{
    model->world.create = create;
    world_begin(&model->world, seed);
    for (int i = 0; i < TIMERS; i++) {
        uint8_t name[TIMER_NAME_HEAD] = { 0 };
        be_put16(name, (uint16_t)(i / OF_CLOCK));
        be_put64(name + 2, (uint64_t)i);
        model->orders[i] = timer_order(bytes_of(name, sizeof(name)));
        set(model, i, world_below(&model->world, TIMES) - TIMES / 2);
    }
    world_finish(&model->world, true);
    model->committed = model->times;
}

/* Take the first timer of a clock, and check it. Returns false if there is none. */
static bool take(struct model *model, uint16_t clock)
{
    const int64_t *at = model->times.at;
    int first = clock * OF_CLOCK;
    int64_t last = INT64_MIN;
    struct timer_entry timer;
    for (int i = first; i < (clock + 1) * OF_CLOCK; i++) {
        if (at[i] < at[first] || (at[i] == at[first] && model->orders[i] < model->orders[first]))
            first = i;
        last = at[i] != MR_NEVER && at[i] > last ? at[i] : last;
    }
    if (world_chance(&model->world, 20))
        REQUIRE(task_timers_last(model->timers, clock) == last);
    REQUIRE(task_timers_next(model->timers, clock) == at[first]);
    REQUIRE(task_timers_take(model->timers, clock, INT64_MAX, &timer) == (at[first] != MR_NEVER));
    if (at[first] == MR_NEVER)
        return false;
    REQUIRE(timer.tag == first && timer.at == at[first] && timer.home == (uint64_t)first % 3);
    model->times.at[first] = MR_NEVER;
    return true;
}

static void run_record(struct model *model, int64_t now)
{
    struct spill_world *world = &model->world;
    size_t mark = world->undo_log.count;
    struct times before = model->times;
    for (int i = world_below(world, 12); i > 0; i--) {
        int number = world_below(world, world_chance(world, 3) ? 10 : TIMERS);
        set(model, number, world_chance(world, 6) ? MR_NEVER : now + world_below(world, TIMES));
    }
    for (int i = world_chance(world, 100) ? OF_CLOCK : world_below(world, 3); i > 0; i--)
        (void)take(model, (uint16_t)world_below(world, i > 2 ? 1 : TIMER_CLOCKS));
    if (world_chance(world, 5)) {
        undo_log_rollback(&world->undo_log, mark);
        model->times = before;
    }
}

static void run(uint64_t seed)
{
    struct model model = { 0 };
    struct spill_world *world = &model.world;
    begin(&model, seed);
    for (int batch = 0; batch < 150; batch++) {
        for (int i = world_below(world, 8); i > 0; i--)
            run_record(&model, batch / 2 - TIMES / 2);
        bool commit = !world_chance(world, 6);
        world_finish(world, commit);
        model.times = model.committed = commit ? model.times : model.committed;
        world_disturb(world);
    }
    world_flush(world, true);
    for (uint16_t clock = 0; clock < (uint16_t)TIMER_CLOCKS; clock++) {
        while (take(&model, clock))
            continue;
    }
    world_finish(world, true);
    world_flush(world, true);
    cr_assert_eq(world->map.count, 0, "the index has no outdated entries");
    world_end(world);
}

TEST(spill_timers, agree_with_an_array)
{
    for (uint64_t seed = 1; seed <= world_seeds(4); seed++)
        run(seed);
}

TEST(spill_timers, survive_that_the_map_fails)
{
    struct model model = { 0 };
    struct timer_entry timer;
    int taken = 0;
    begin(&model, 1);
    world_flush(&model.world, true);
    cr_assert(take(&model, 0));
    model.world.map.lost = true;
    set(&model, OF_CLOCK, 1);
    while (task_timers_take(model.timers, 0, INT64_MAX, &timer))
        taken++;
    cr_assert(taken > 0 && taken < OF_CLOCK - 1);
    world_finish(&model.world, false);
    world_flush(&model.world, true);
    world_end(&model.world);
}
