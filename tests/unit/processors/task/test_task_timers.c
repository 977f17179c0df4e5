/* Tests when a task calls timers, and in which order with records and windows. */
#include "tests/unit/processors/task/due_first.h"

/* ---- a machine is silent for 30 ms ----------------------------------------------------------- */

static int heartbeat_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_timer_at(t, r->key, 0, r->ts + 30);
    return MR_OK;
}

static int silent(mr_task *t, const mr_timer *due)
{
    char text[32];
    int n = snprintf(text, sizeof(text), "%lld", (long long)t->h->current_time(t));
    mr_emit(t, 0, due->key, mr_bytes(text, (size_t)n));
    return MR_OK;
}

static const mr_processor heartbeats = { .size = sizeof(heartbeats),
    .flags = MR_P_ONE_TASK,
    .name = "heartbeats",
    .inputs = ins,
    .outputs = outs,
    .batch = heartbeat_batch,
    .timer = silent };

/* The timeout of `a` at 130 must not be lost because the next heartbeat of `a` moves the timer. */
TEST(task_timers, come_before_the_record_that_makes_them_due)
{
    mr_processor processor = due_first(&heartbeats);
    struct world *world = begin_with_one_partition(&processor);
    produce(world, 0, 100, "a", "");
    produce(world, 0, 110, "b", "");
    produce(world, 0, 120, "b", "");
    produce(world, 0, 200, "a", "");
    produce(world, 0, 201, "c", "");
    world_run(world);
    expect_output(world, "130 a=130\n150 b=150\n");
    end_world(world);
}

/* The heartbeat of `a` at 125 is in time, but comes after that of `b` at 135. */
TEST(task_timers, wait_for_records_that_are_out_of_order_within_their_grace)
{
    mr_processor processor = due_first(&heartbeats);
    processor.timer_grace_ms = 10;
    struct world *world = begin_with_one_partition(&processor);
    produce(world, 0, 100, "a", "");
    produce(world, 0, 135, "b", "");
    produce(world, 0, 125, "a", "");
    produce(world, 0, 164, "b", "");
    world_run(world);
    expect_output(world, "");
    cr_assert_eq(world->task->result.next_due, 165);
    produce(world, 0, 165, "a", "");
    world_run(world);
    expect_output(world, "155 a=155\n");
    world->task->request.finish = true;
    step_all(world);
    cr_assert(world->task->result.finished && strstr(output(world), "194 b=194\n") &&
              strstr(output(world), "195 a=195\n"));
    end_world(world);
}

static int remember_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_put(t, 0, r->key, r->value);
        if (r->value.n)
            mr_timer_at(t, r->key, 0, r->ts + 30);
    }
    return MR_OK;
}

static int recall(mr_task *t, const mr_timer *due)
{
    return mr_emit(t, 0, due->key, mr_get(t, 0, due->key));
}

TEST(task_timers, find_the_rows_that_were_alive_at_their_time)
{
    static const mr_store_decl seen = { sizeof(seen), MR_STORE_KV, .ttl_ms = 31, .name = "seen" };
    static const mr_store_decl *const stores[] = { &seen, NULL };
    mr_processor processor = due_first(&heartbeats);
    processor.stores = stores;
    processor.batch = remember_batch;
    processor.timer = recall;
    processor.timer_grace_ms = 10;
    struct world *world = begin_with_one_partition(&processor);
    produce(world, 0, 100, "a", "kept");
    produce(world, 0, 139, "b", "");
    world_run(world);
    produce(world, 0, 140, "b", "");
    world_run(world);
    expect_output(world, "130 a=kept\n");
    end_world(world);
}

/* A record with the value "?" sets a timer, one with "!" writes a row, and "?!" does both. */
static int ask_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        if (memchr(r->value.p, '?', r->value.n))
            mr_timer_at(t, r->key, 0, r->ts + 5);
        if (memchr(r->value.p, '!', r->value.n))
            mr_put(t, 0, r->key, r->value);
    }
    return MR_OK;
}

static int say_if_found(mr_task *t, const mr_timer *due)
{
    return mr_emit(t, 0, due->key, mr_bytes(mr_get(t, 0, due->key).p ? "y" : "n", 1));
}

/* Expired rows are dropped only between write batches. */
TEST(task_timers, of_the_past_find_the_rows_that_are_alive_when_they_are_set)
{
    static const mr_store_decl seen = { sizeof(seen), MR_STORE_KV, .ttl_ms = 50, .name = "seen" };
    static const mr_store_decl *const stores[] = { &seen, NULL };
    static const struct world_record records[] = { { 100, "a", "!" }, { 120, "b", "!" },
        { 160, "c", "!" }, { 102, "e", "!" }, { 101, "a", "?" }, { 161, "c", "?" },
        { 121, "b", "?" }, { 103, "own", "?!" }, { 104, "a", "?" }, { 300, "d", "!" } };
    mr_processor processor = due_first(&heartbeats);
    processor.stores = stores;
    processor.batch = ask_batch;
    processor.timer = say_if_found;
    for (size_t step = 1; step <= ARRAY_COUNT(records); step += ARRAY_COUNT(records) - 1) {
        struct world *world = begin_with_one_partition(&processor);
        for (size_t i = 0; i < ARRAY_COUNT(records); i += step) {
            world_produce(world, 0, &records[i], step);
            world_run(world);
        }
        expect_output(world, "106 a=n\n126 b=y\n108 own=y\n109 a=n\n166 c=y\n");
        end_world(world);
    }
}

static int impatient_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_timer_at(t, r->key, r->offset % 3, r->ts + 3);
    return MR_OK;
}

TEST(task_timers, survive_crashes)
{
    char *expected = NULL;
    for (uint64_t seed = 1; seed <= 30; seed++) {
        mr_processor processor = due_first(&heartbeats);
        processor.batch = impatient_batch;
        struct world *world = begin_with(&processor);
        world->random = random_seeded(seed);
        world->crashes = seed > 1;
        produce_random(world, 7, 5);
        world_run(world);
        if (expected)
            cr_assert_str_eq(output(world), expected, "seed %llu", (unsigned long long)seed);
        else
            expected = mem_strdup(output(world));
        cr_assert(seed == 1 || world->crashed > 0);
        end_world(world);
    }
    cr_assert(strlen(expected) > 100);
    mem_free(expected);
}

/* ---- order with windows ---------------------------------------------------------------------- */

static int count_and_set(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_win_add(t, 0, r->value, 1);
        mr_timer_at(t, r->key, 1, r->ts / 10 * 10 + 10);
        emit_number(t, r->key, "record", r->ts);
    }
    return MR_OK;
}

static int emit_window(mr_task *t, const mr_window *w, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));)
        emit_number(t, r->key, "window", w->end);
    return MR_OK;
}

static int emit_timer(mr_task *t, const mr_timer *due)
{
    emit_number(t, due->key, "timer", due->at);
    return MR_OK;
}

static const mr_processor mixed = { .size = sizeof(mixed),
    .flags = MR_P_ONE_TASK,
    .name = "mixed",
    .inputs = ins,
    .outputs = outs,
    .stores = one_store,
    .windows = one_window,
    .batch = count_and_set,
    .window = emit_window,
    .timer = emit_timer };

TEST(task_timers, come_after_windows_of_the_same_time)
{
    mr_processor processor = due_first(&mixed);
    struct world *world = begin_with_one_partition(&processor);
    produce(world, 0, 5, "k", "v");
    produce(world, 0, 10, "k", "w");
    produce(world, 0, 31, "k", "x");
    world_run(world);
    expect_output(world, "5 k=record 5\n9 v=window 10\n10 k=timer 10\n10 k=record 10\n"
                         "19 w=window 20\n20 k=timer 20\n31 k=record 31\n");
    end_world(world);
}

/* ---- the end of the input -------------------------------------------------------------------- */

static int again(mr_task *t, const mr_timer *due)
{
    emit_number(t, due->key, "timer", due->at);
    return mr_timer_at(t, due->key, due->tag, due->at + 7);
}

static int last_words(mr_task *t)
{
    emit_number(t, text("end"), "end", t->h->watermark(t));
    return MR_OK;
}

TEST(task_timers, are_called_up_to_the_last_window_when_the_input_ends)
{
    mr_processor processor = due_first(&mixed);
    processor.timer = again; /* never ends by itself */
    processor.end = last_words;
    struct world *world = begin_with_one_partition(&processor);
    produce(world, 0, 5, "k", "v");
    produce(world, 0, 25, "k", "w");
    world_run(world);
    world->task->request.finish = true;
    step_all(world);
    cr_assert(world->task->result.finished);
    expect_output(world, "5 k=record 5\n9 v=window 10\n10 k=timer 10\n17 k=timer 17\n"
                         "24 k=timer 24\n25 k=record 25\n29 w=window 30\n30 k=timer 30\n"
                         "30 end=end 30\n");
    end_world(world);
}

/* ---- verdicts -------------------------------------------------------------------------------- */

static int refuse_timer(mr_task *t, const mr_timer *due)
{
    mr_emit(t, 0, due->key, mr_bytes("undone", 6));
    return t->h->fail(t, MR_DEAD, "not now");
}

TEST(task_timers, can_become_dead_letters)
{
    mr_processor processor = due_first(&heartbeats);
    processor.timer = refuse_timer;
    struct world *world = begin_with_one_partition(&processor);
    produce(world, 0, 100, "a", "");
    produce(world, 0, 200, "b", "");
    world_run(world);
    expect_output(world, "");
    world_expect(world, task_target_dead_letters(world->task),
        "0 0 130 a= {millrace.timer:0} {millrace.reason:not now}\n");
    cr_assert_eq(world->task->counters.dead, 1);
    end_world(world);
}

/* A timer that is due by the wall clock (1000 in this test) needs no record. */
static int set_wall_timer(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_timer timer = {
            .size = sizeof(timer), .clock = MR_CLOCK_WALL, .at = r->ts, .key = r->key
        };
        t->h->timer_set(t, &timer);
    }
    return MR_OK;
}

TEST(task_timers, follow_the_wall_clock_on_request)
{
    mr_processor processor = due_first(&heartbeats);
    processor.batch = set_wall_timer;
    struct world *world = begin_with_one_partition(&processor);
    produce(world, 0, 999, "past", "");
    produce(world, 0, 1001, "future", "");
    world_run(world);
    expect_output(world, "999 past=999\n");
    cr_assert_eq(world->task->result.next_wall_ms, 1001);
    end_world(world);
}
