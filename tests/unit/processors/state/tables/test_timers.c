/* Compares the timers of a task with an array. Changes, undo, write batches and restarts come in
 * random order. */
#include <errno.h>

#include "processors/include/millrace/processor.h"
#include "processors/state/tables/timers.h"
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"

enum { KEYS = 12, TAGS = 4, TIMERS = TIMER_CLOCKS * KEYS * TAGS, TIMES = 60 };

/* The time of each timer, or MR_NEVER. */
struct times {
    int64_t at[TIMERS];
};

struct world {
    struct task_timers *timers;
    struct undo_log undo_log;
    struct times now, writes; /* now, and at the start of the write batch */
    struct times logged;      /* according to the changelog */
};

static void create(struct world *world)
{
    *world = (struct world){ 0 };
    world->timers = task_timers_create(&world->undo_log);
    for (int i = 0; i < TIMERS; i++)
        world->now.at[i] = MR_NEVER;
    world->writes = world->logged = world->now;
}

/* Return the timer with a number. Key 0 is null, key 1 is empty. */
static struct timer_entry timer_of(int number, int64_t at)
{
    static const char letters[] = "abcdefghijkl";
    int key = number / TAGS % KEYS;
    return (struct timer_entry){ .clock = (uint16_t)(number / TAGS / KEYS),
        .at = at,
        .tag = number % TAGS - 1,
        .key = bytes_of(key ? letters : NULL, key ? (size_t)key - 1 : 0),
        .home = (uint64_t)number + 2 };
}

static int number_of(const struct timer_entry *timer)
{
    int key = timer->key.data ? (int)timer->key.len + 1 : 0;
    int number = (timer->clock * KEYS + key) * TAGS + (int)timer->tag + 1;
    cr_assert_eq(timer->home, (uint64_t)number + 2);
    return number;
}

static void set(struct world *world, int number, int64_t at)
{
    struct timer_entry timer = timer_of(number, at);
    cr_assert_eq(task_timers_set(world->timers, &timer), 0);
    world->now.at[number] = at;
}

static int64_t last_time(const struct times *times, int clock)
{
    int64_t last = INT64_MIN;
    for (int i = clock * KEYS * TAGS; i < (clock + 1) * KEYS * TAGS; i++)
        last = times->at[i] != MR_NEVER && times->at[i] > last ? times->at[i] : last;
    return last;
}

static int64_t next_time(const struct times *times, int clock)
{
    int64_t next = MR_NEVER;
    for (int i = clock * KEYS * TAGS; i < (clock + 1) * KEYS * TAGS; i++)
        next = times->at[i] < next ? times->at[i] : next;
    return next;
}

/* Take a timer, check it, and return its number; -1 if there is none. */
static int take(struct world *world, uint16_t clock, int64_t until)
{
    struct timer_entry timer;
    int64_t next = next_time(&world->now, clock);
    cr_assert_eq(task_timers_next(world->timers, clock), next);
    cr_assert_eq(task_timers_last(world->timers, clock), last_time(&world->now, clock));
    bool found = task_timers_take(world->timers, clock, until, &timer);
    cr_assert_eq(found, next <= until && next != MR_NEVER);
    if (!found)
        return -1;
    int number = number_of(&timer);
    cr_assert_eq(timer.clock, clock);
    cr_assert_eq(timer.at, next);
    cr_assert_eq(world->now.at[number], next);
    world->now.at[number] = MR_NEVER;
    return number;
}

/* ---- write batches --------------------------------------------------------------------------- */

static void log_change(void *context, const struct store_row *row)
{
    struct times *logged = context;
    struct timer_entry timer = { .clock = be_get16(row->key.data),
        .tag = (int64_t)be_get64(row->key.data + 2) };
    if (row->key.data[10])
        timer.key = bytes_of(row->key.data + 11, row->key.len - 11);
    timer.home = ((uint64_t)timer.clock * KEYS + (timer.key.data ? timer.key.len + 1 : 0)) * TAGS +
                 (uint64_t)timer.tag + 3;
    logged->at[number_of(&timer)] = row->value.data ? (int64_t)be_get64(row->value.data) : MR_NEVER;
}

static void finish(struct world *world, bool commit)
{
    struct state_store *store = task_timers_store(world->timers);
    if (commit) {
        store->ops->each_change(store, log_change, &world->logged);
        undo_log_discard(&world->undo_log);
    } else {
        undo_log_rollback(&world->undo_log, 0);
        world->now = world->writes;
    }
    store->ops->clear_changes(store);
    world->writes = world->now;
    cr_assert_arr_eq(world->logged.at, world->now.at, sizeof(world->now));
}

/* Write the changelog record of a timer. */
static void restore(struct task_timers *timers, int number, int64_t at)
{
    uint8_t name[64] = { 0 }, value[8];
    struct timer_entry timer = timer_of(number, at);
    struct state_store *store = task_timers_store(timers);
    be_put16(name, timer.clock);
    be_put64(name + 2, (uint64_t)timer.tag);
    name[10] = timer.key.data != NULL;
    if (timer.key.len)
        memcpy(name + 11, timer.key.data, timer.key.len);
    be_put64(value, (uint64_t)at);
    struct store_row row = { .key = bytes_of(name, 11 + timer.key.len),
        .value = bytes_of(at == MR_NEVER ? NULL : value, sizeof(value)),
        .home = timer.home };
    cr_assert_eq(store->ops->restore(store, &row, 0), 0);
}

static struct task_timers *restored(struct world *world)
{
    struct task_timers *timers = task_timers_create(&world->undo_log);
    for (int i = 0; i < TIMERS; i++) {
        restore(timers, TIMERS - 1 - i, 7);
        restore(timers, TIMERS - 1 - i, world->logged.at[TIMERS - 1 - i]);
    }
    return timers;
}

static void destroy(struct task_timers *timers)
{
    task_timers_store(timers)->ops->destroy(task_timers_store(timers));
}

/* Take all timers from the store and from a restored one: both must have the same order. */
static void compare_with_restart(struct world *world)
{
    int order[TIMERS], count = 0, number;
    struct task_timers *before = world->timers;
    for (uint16_t clock = 0; clock < (uint16_t)TIMER_CLOCKS; clock++) {
        while ((number = take(world, clock, INT64_MAX)) >= 0)
            order[count++] = number;
    }
    finish(world, false);
    world->timers = restored(world);
    for (int i = 0; i < count; i++)
        cr_assert_eq(take(world, (uint16_t)(order[i] / TAGS / KEYS), INT64_MAX), order[i]);
    finish(world, false);
    destroy(before);
}

static void run_step(struct world *world, struct random *random)
{
    size_t mark = world->undo_log.count;
    struct times before = world->now;
    for (uint64_t i = random_below(random, 5); i-- > 0;) {
        int number = (int)random_below(random, TIMERS);
        set(world, number,
            random_chance(random, 1, 4) ? MR_NEVER : (int64_t)random_below(random, TIMES));
    }
    for (uint64_t i = random_below(random, 4); i-- > 0;)
        (void)take(world, (uint16_t)random_below(random, TIMER_CLOCKS),
            (int64_t)random_below(random, TIMES / 4));
    if (random_chance(random, 1, 4)) {
        undo_log_rollback(&world->undo_log, mark);
        world->now = before;
    }
    if (random_chance(random, 1, 10))
        finish(world, random_chance(random, 2, 3));
}

TEST(timers, agree_with_an_array)
{
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct random random = random_seeded(seed);
        struct world world;
        create(&world);
        for (int step = 0; step < 400; step++) {
            run_step(&world, &random);
            if (random_chance(&random, 1, 50)) {
                finish(&world, true);
                compare_with_restart(&world);
            }
        }
        finish(&world, true);
        compare_with_restart(&world);
        destroy(world.timers);
        undo_log_done(&world.undo_log);
    }
}

/* Timeouts that move again and again, and timers that are cancelled long before their time. */
TEST(timers, take_no_more_memory_when_they_move)
{
    struct world world;
    create(&world);
    size_t most = 0;
    for (int64_t time = 0; time < 20000; time++) {
        set(&world, (int)(time % 5), time + 1000000);        /* moves forward */
        set(&world, 5, 1000000 - time);                      /* moves back */
        set(&world, 6, time % 2 ? MR_NEVER : 900000 - time); /* is cancelled */
        finish(&world, true);
        size_t bytes = task_timers_store(world.timers)->bytes;
        cr_assert(time < 1000 || bytes <= most);
        most = bytes > most ? bytes : most;
    }
    cr_assert_eq(take(&world, MR_CLOCK_EVENT, INT64_MAX), 5);
    cr_assert_eq(take(&world, MR_CLOCK_EVENT, INT64_MAX), 0);
    finish(&world, true);
    destroy(world.timers);
    undo_log_done(&world.undo_log);
}

TEST(timers, refuse_names_and_records_that_are_not_valid)
{
    struct undo_log undo_log = { 0 };
    struct task_timers *timers = task_timers_create(&undo_log);
    struct state_store *store = task_timers_store(timers);
    uint8_t *key = mem_zalloc(1, TIMER_KEY_MAX + 1), name[12] = { 0 }, at[8] = { 0 };
    struct timer_entry timer = { .at = 5, .key = bytes_of(key, TIMER_KEY_MAX + 1) };
    cr_assert_eq(task_timers_set(timers, &timer), -EINVAL);
    timer.key.len--;
    cr_assert_eq(task_timers_set(timers, &timer), 0);
    timer.clock = TIMER_CLOCKS;
    cr_assert_eq(task_timers_set(timers, &timer), -EINVAL);
    undo_log_discard(&undo_log);
    store->ops->clear_changes(store);

    struct store_row row = { .key = bytes_of(name, 10), .value = bytes_of(at, 8) };
    cr_assert_eq(store->ops->restore(store, &row, 0), -EBADMSG);
    row.key.len = 12; /* a null key has no bytes */
    cr_assert_eq(store->ops->restore(store, &row, 0), -EBADMSG);
    row.key.len = 11;
    cr_assert_eq(store->ops->restore(store, &row, 0), 0);
    row.value.len = 7;
    cr_assert_eq(store->ops->restore(store, &row, 0), -EBADMSG);
    destroy(timers);
    undo_log_done(&undo_log);
    mem_free(key);
}
