/* Tests in which order a task processes records, and when its windows close. */
#include <stdio.h>
#include <string.h>

#include "tests/unit/processors/task/task_plugins.h"

/* ---- time ------------------------------------------------------------------------------------ */

static void set_inactive(struct world *world, int partition)
{
    world->task->request.inputs[partition].active = false;
}

TEST(task_time, only_active_partitions_hold_back_the_watermark)
{
    mr_processor processor = counter;
    processor.window = only_window;
    struct world *world = begin_with(&processor);
    world_start(world);
    for (int p = 0; p < 3; p++) {
        produce_one(world, p, 5, "w");
        produce_one(world, p, 15 + p, "w");
    }
    produce_one(world, 3, 1, "w");
    produce_one(world, 3, 2, "w");
    step_all(world);
    cr_assert_eq(world->task->counters.records, 8);
    cr_assert_eq(world->task->watermark, 2);
    world_expect(world, 0, "");
    set_inactive(world, 3);
    step_all(world);
    cr_assert_eq(world->task->watermark, 15);
    world_expect(world, 0, "0 0 9 w=first 5\n");
    /* Partition 3 continues: its own time is still in a window that has closed. */
    produce_one(world, 3, 6, "w");
    step_all(world);
    cr_assert_eq(world->task->counters.late, 1);
    end_world(world);
}

TEST(task_time, advances_the_watermark_when_all_partitions_are_idle)
{
    mr_processor processor = counter;
    processor.window = only_window;
    struct world *world = begin_with(&processor);
    world_start(world);
    produce_one(world, 0, 5, "w");
    produce_one(world, 1, 12, "w");
    step_all(world);
    world_expect(world, 0, "");
    for (int p = 0; p < WORLD_PARTITIONS; p++)
        set_inactive(world, p);
    step_all(world);
    /* the largest timestamp is 12, so the window up to 10 is closed */
    world_expect(world, 0, "0 0 9 w=first 1\n");
    cr_assert_eq(world->task->result.next_due, 20);
    world->task->request.advance_to = 19;
    step_all(world);
    cr_assert_eq(world->task->watermark, 19);
    world->task->request.advance_to = 20;
    step_all(world);
    world_expect(world, 0, "0 0 9 w=first 1\n0 1 19 w=second 1\n");
    cr_assert_eq(world->task->result.next_due, INT64_MAX);
    end_world(world);
}

static int window_ends(mr_task *t, const mr_window *w, mr_rows *rows)
{
    char value[64];
    for (const mr_row *r; (r = mr_next_row(rows));) {
        int n = snprintf(value, sizeof(value), "%lld: %lld", (long long)w->end, (long long)r->num);
        mr_emit(t, 0, r->key, mr_bytes(value, (size_t)n));
    }
    return MR_OK;
}

LIST(mr_win_decl, hopping, &hop);

/* However the records of different partitions arrive, each window contains the same records. */
TEST(task_time, windows_do_not_depend_on_the_order_of_arrival)
{
    mr_processor processor = counter;
    processor.windows = hopping;
    processor.window = window_ends;
    for (uint64_t data = 1; data <= 3; data++) {
        char *first = NULL;
        uint64_t late = 0;
        for (uint64_t seed = 1; seed <= 12; seed++) {
            struct world *world = mem_alloc(sizeof(*world));
            world_begin(world, &processor, NULL, 0, seed);
            world->live = seed > 1;
            world->crashes = seed > 2;
            produce_random(world, data, 100);
            world_run(world);
            char *again = world_text(world, 0);
            if (!first) {
                first = mem_strdup(again);
                late = world->task->counters.late;
                cr_assert(late > 10 && strlen(first) > 3000);
            }
            cr_assert_str_eq(again, first, "data %llu, seed %llu", (unsigned long long)data,
                (unsigned long long)seed);
            cr_assert_eq(world->task->counters.late, late);
            mem_free(again);
            end_world(world);
        }
        mem_free(first);
    }
}

/* ---- order ----------------------------------------------------------------------------------- */

TEST(task_time, only_stored_records_delay_other_partitions)
{
    static const struct world_record first[] = { { 10, "k", "a" }, { 30, "k", "e" } },
                                     second[] = { { 18, "k", "b" }, { 20, "k", "c" } };
    mr_processor processor = with_batch(copy_batch);
    struct world *world = begin_with(&processor);
    world_start(world);
    world_produce(world, 0, first, 2);
    world_produce(world, 1, second, 2);
    produce_one(world, 1, 25, "d");
    cr_assert_eq(world_step(world, 1), TASK_SEALED);
    world_commit(world);
    /* The record with timestamp 25 is stored but not read yet, so the one with 30 must wait. */
    cr_assert_str_eq(letters(world), "abc");
    step_all(world);
    cr_assert_str_eq(letters(world), "abcde");
    /* Now nothing is stored, so a record waits for no other partition. */
    produce_one(world, 2, 1000, "f");
    step_all(world);
    produce_one(world, 3, 40, "g");
    step_all(world);
    cr_assert_str_eq(letters(world), "abcdefg");
    end_world(world);
}

#define FAR INT64_C(253402300799000) /* in the year 9999 */

/* A timestamp that the next record does not confirm is out of order, but does not move the records
 * around it. */
TEST(task_time, a_wrong_timestamp_does_not_change_the_order)
{
    static const struct world_record first[] = { { FAR, "k", "a" }, { 10, "k", "b" },
        { 11, "k", "c" }, { FAR, "k", "e" }, { 14, "k", "f" } },
                                     second[] = { { 12, "k", "d" }, { 15, "k", "g" } };
    mr_processor processor = with_batch(copy_batch);
    for (int split = 0; split < 2; split++) {
        struct world *world = begin_with(&processor);
        world_start(world);
        world_produce(world, 1, second, 2);
        for (size_t i = 0; split && i < ARRAY_COUNT(first); i++)
            world_produce(world, 0, &first[i], 1);
        if (!split)
            world_produce(world, 0, first, ARRAY_COUNT(first));
        while (world_step(world, 1) == TASK_SEALED || !world_all_fed(world)) {
            if (world->task->result.status == TASK_SEALED)
                world_commit(world);
        }
        cr_assert_str_eq(letters(world), "abcdefg", "'%s'", letters(world));
        end_world(world);
    }
}

/* ---- wrong timestamps ------------------------------------------------------------------------ */

TEST(task_time, a_wrong_timestamp_makes_no_other_record_late)
{
    static const struct world_record records[] = { { FAR, "k", "w" }, { 1, "k", "w" },
        { FAR, "k", "w" }, { 2, "k", "w" }, { INT64_MAX / 2, "k", "w" }, { 3, "k", "w" },
        { 12, "k", "w" } };
    mr_processor processor = counter;
    processor.window = only_window;
    struct world *world = begin_with(&processor);
    world_start(world);
    for (int p = 0; p < WORLD_PARTITIONS; p++)
        world_produce(world, p, records, ARRAY_COUNT(records));
    cr_assert_eq(world_step(world, 9), TASK_SEALED);
    /* INT64_MAX / 2 is not a valid time, so these records are late */
    cr_assert_eq(world->task->counters.late, WORLD_PARTITIONS);
    cr_assert_eq(world->task->counters.ahead, 2 * WORLD_PARTITIONS);
    cr_assert_eq(world->task->result.line_count, 1);
    cr_assert_str_eq(world->task->result.lines[0].text,
        "in-0 at offset 0 has the time 253402300799000, more than time.jump.max after the records "
        "around it, and does not advance the time");
    world_commit(world);
    world_expect(world, 0, "0 0 9 w=first 12\n");
    cr_assert_eq(world->task->watermark, 12);
    end_world(world);
}

TEST(task_time, a_silence_counts_an_unconfirmed_time_unless_it_is_in_the_future)
{
    for (int far = 0; far < 2; far++) {
        mr_processor processor = counter;
        processor.window = only_window;
        struct world *world = begin_with(&processor);
        world_start(world);
        produce_one(world, 0, 5, "w");
        produce_one(world, 0, 6, "w");
        /* world_step sets the wall clock to 1000 */
        produce_one(world, 0, 1000 + 3600000 + far, "w");
        step_all(world);
        for (int p = 0; p < WORLD_PARTITIONS; p++)
            set_inactive(world, p);
        step_all(world);
        cr_assert_eq(world->task->watermark, far ? 6 : 3601000);
        world_expect(world, 0, far ? "" : "0 0 9 w=first 2\n");
        end_world(world);
    }
}

TEST(task_time, an_unconfirmed_time_survives_a_restart)
{
    mr_processor processor = counter;
    processor.window = only_window;
    struct world *world = begin_with(&processor);
    world_start(world);
    produce_one(world, 0, 5, "w");
    produce_one(world, 0, 6, "w");
    produce_one(world, 0, FAR, "w");
    step_all(world);
    world_kill(world);
    world_start(world);
    produce_one(world, 0, FAR + 1, "w"); /* confirms the time before the restart */
    step_all(world);
    cr_assert_eq(world->task->inputs[0].time.clock.time, FAR + 1);
    cr_assert_eq(world->task->counters.ahead, 0);
    end_world(world);
}

/* ---- memory ---------------------------------------------------------------------------------- */

/* Many windows must not stay open for a partition without records. */
TEST(task_time, closes_windows_before_they_take_too_much_memory)
{
    enum { KEYS = 20000 };
    mr_processor processor = counter;
    processor.window = only_window;
    struct setting small = { "state.bytes.max", "1m" };
    struct world *world = mem_alloc(sizeof(*world));
    world_begin(world, &processor, &small, 1, 1);
    for (int i = 0; i < KEYS; i += 100) {
        struct world_record records[100];
        char values[100][16];
        for (int j = 0; j < 100; j++) {
            (void)snprintf(values[j], sizeof(values[j]), "%d", i + j);
            records[j] = (struct world_record){ 1000 + (i + j) / 10, "k", values[j] };
        }
        world_produce(world, i / 100 % 3, records, 100);
    }
    world_run(world);
    cr_assert_eq(world->task->result.status, TASK_IDLE, "%s", world->task->result.reason);
    cr_assert_eq(world->task->counters.records, KEYS);
    cr_assert_eq(world->task->counters.late, 0);
    int64_t rows = world->targets[0][0].end_offset + world->targets[0][1].end_offset;
    cr_assert(rows > KEYS / 2, "%lld rows", (long long)rows);
    end_world(world);
}

/* Partition 3 has no records. It either is active, or holds the watermark although it is not. */
TEST(task_time, says_when_it_passes_a_partition_to_free_memory)
{
    mr_processor processor = counter;
    processor.window = only_window;
    struct setting small = { "state.bytes.max", "256k" };
    for (int holds = 0; holds < 2; holds++) {
        struct world *world = mem_alloc(sizeof(*world));
        enum task_release release = TASK_RELEASE_NONE;
        world_begin(world, &processor, &small, 1, 1);
        world_start(world);
        world->task->request.held_to = holds ? 0 : INT64_MAX;
        world->task->request.inputs[3].active = !holds;
        for (int i = 0; world->task->watermark <= 0; i++) {
            char value[16];
            cr_assert_lt(world->task->result.state.memory, holds ? 80 << 10 : 160 << 10);
            (void)snprintf(value, sizeof(value), "%d", i);
            produce_one(world, i % 3, 1000 + i, value);
            cr_assert_eq(world_step(world, 100), TASK_SEALED);
            release = world->task->result.release;
            world_commit(world);
        }
        cr_assert_eq(release, TASK_RELEASE_MEMORY);
        cr_assert_eq(world->task->counters.late, 0);
        end_world(world);
    }
}

/* ---- times that the plugin sets -------------------------------------------------------------- */

static int emit_twice(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_out o = { .size = sizeof(o), .flags = MR_OUT_TS, .value = r->value, .ts = r->ts };
        t->h->emit(t, &o);
        mr_emit(t, 0, r->key, r->value);
    }
    return MR_OK;
}

TEST(task_time, outputs_keep_the_timestamp_0_and_records_without_a_timestamp)
{
    mr_processor processor = with_batch(emit_twice);
    struct world *world = begin_with(&processor);
    produce_one(world, 0, 0, "zero");
    produce_one(world, 0, -1, "none");
    world_run(world);
    world_expect(world, 0, "0 0 0 =zero\n0 1 0 k=zero\n0 2 -1 =none\n0 3 -1 k=none\n");
    end_world(world);
}

static int event_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        t->h->event_time(t, (int64_t)strtol(r->key.p, NULL, 10));
        mr_win_add(t, 0, r->value, 1);
        emit_number(t, r->value, "wm", t->h->watermark(t) < 0 ? -1 : t->h->watermark(t));
    }
    return MR_OK;
}

TEST(task_time, event_time_closes_windows_independently_of_batches)
{
    char *first = NULL;
    mr_processor processor = counter;
    processor.inputs = ins_event;
    processor.batch = event_batch;
    processor.window = only_window;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world *world = mem_alloc(sizeof(*world));
        world_begin(world, &processor, NULL, 0, seed);
        world->target_partitions = 1;
        world->crashes = seed > 1;
        struct random data = random_seeded(3);
        for (int p = 0; p < WORLD_PARTITIONS; p++) {
            for (int i = 0; i < 50; i++) {
                char key[32];
                struct world_record record = { i, key, i % 3 ? "w" : "v" };
                (void)snprintf(key, sizeof(key), "%lld ",
                    (long long)(1000 + i * 3 - random_between(&data, 0, 30)));
                world_produce(world, p, &record, 1);
            }
        }
        world_run(world);
        char *again = world_text(world, 0);
        cr_assert(world->task->counters.late > 5);
        if (first)
            cr_assert_str_eq(again, first, "seed %llu", (unsigned long long)seed);
        else
            first = mem_strdup(again);
        cr_assert(strstr(again, "later"));
        mem_free(again);
        end_world(world);
    }
    mem_free(first);
}
