/* Tests the bounds of tumbling and hopping windows in a task: offsets, and many steps. */
#include <errno.h>

#include "tests/unit/processors/task/task_plugins.h"

enum { MINUTE = 60000, HOUR = 60 * MINUTE, DAY = 24 * HOUR };

static int show_start(mr_task *t, const mr_window *w, mr_rows *rows)
{
    char start[24];
    (void)snprintf(start, sizeof(start), "%lld", (long long)w->start);
    for (const mr_row *r; (r = mr_next_row(rows));)
        emit_number(t, r->key, start, r->num);
    return MR_OK;
}

static mr_processor with_windows(const mr_win_decl *const *windows)
{
    mr_processor processor = counter;
    processor.windows = windows;
    processor.window = show_start;
    return processor;
}

static void start_one_partition(struct world *world)
{
    world_start(world);
    for (int i = 1; i < WORLD_PARTITIONS; i++)
        world->task->request.inputs[i].active = false;
    world->settings.time_jump_max_ms = 10LL * DAY;
}

static const mr_win_decl china = { .size = sizeof(china),
    .kind = MR_WIN_TUMBLE,
    .size_ms = DAY,
    .name = "days",
    .offset_ms = -8LL * HOUR };
LIST(mr_win_decl, china_days, &china);

/* Midnight in UTC+8 is 16:00 in UTC. The first of these days begins before 1970. */
TEST(task_windows, an_offset_moves_the_bounds_also_after_a_restart)
{
    const mr_processor processor = with_windows(china_days);
    struct world *world = begin_with(&processor);
    start_one_partition(world);
    produce_one(world, 0, 0, "a");
    produce_one(world, 0, 16LL * HOUR - 1, "a");
    step_all(world);
    world_kill(world);
    start_one_partition(world);
    produce_one(world, 0, 16LL * HOUR, "a");
    produce_one(world, 0, 40LL * HOUR, "a");
    step_all(world);
    world_expect(world, 0, "0 0 57599999 a=-28800000 2\n0 1 143999999 a=57600000 1\n");
    end_world(world);
}

TEST(task_windows, state_of_another_offset_is_refused)
{
    const mr_processor processor = with_windows(china_days);
    struct world *world = begin_with(&processor);
    struct task_checkpoint saved;
    start_one_partition(world);
    produce_one(world, 0, 0, "a");
    step_all(world);
    world_kill(world);
    world->settings.windows[0].offset_ms = 0;
    world->task = task_create(&world->settings, 0);
    cr_assert_eq(
        task_checkpoint_read(bytes_of(world->checkpoint.data, world->checkpoint.len), &saved), 0);
    cr_assert_eq(task_apply_checkpoint(world->task, &saved), -EINVAL);
    cr_assert(strstr(world->task->result.reason, "an offset of 57600000 ms"), "%s",
        world->task->result.reason);
    task_checkpoint_done(&saved);
    end_world(world);
}

TEST(task_windows, a_day_hops_by_a_minute)
{
    static const mr_win_decl day = {
        .size = sizeof(day), .kind = MR_WIN_HOP, .size_ms = DAY, .step_ms = MINUTE, .name = "day"
    };
    LIST(mr_win_decl, days, &day);
    const mr_processor processor = with_windows(days);
    struct world *world = begin_with(&processor);
    struct out expected = { 0 };
    start_one_partition(world);
    for (int64_t minute = 0; minute < 100; minute++)
        produce_one(world, 0, DAY + minute * MINUTE, "a");
    produce_one(world, 0, 3LL * DAY, "a");
    while (!world_all_fed(world))
        step_all(world);
    for (long long i = 0; i < 1440 + 99; i++) {
        long long start = (i + 1) * MINUTE, count = i < 100 ? i + 1 : i < 1440 ? 100 : 1539 - i;
        out_printf(&expected, "0 %lld %lld a=%lld %lld\n", i, start + DAY - 1, start, count);
    }
    out_bytes(&expected, "", 1);
    world_expect(world, 0, (const char *)expected.data);
    out_done(&expected);
    end_world(world);
}
