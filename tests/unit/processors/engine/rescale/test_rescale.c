/* Input topics that get more partitions: no state may be split. */
#include <stdio.h>
#include <string.h>

#include "processors/state/home.h"
#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

#define LIST(type, name, ...) static const type *const name[] = { __VA_ARGS__, NULL }

enum { KEYS = 40 };

/* ---- a module that counts the records of each key -------------------------------------------- */

static const mr_in_decl words_in = { sizeof(words_in), MR_IN_STREAM, 0, MR_IN_COPARTITION, 0,
    "words" };
static const mr_in_decl more_in = { sizeof(more_in), MR_IN_STREAM, 0, MR_IN_COPARTITION, 0,
    "more" };
LIST(mr_in_decl, ins, &words_in, &more_in);
static const mr_out_decl totals_out = { sizeof(totals_out), 0, "totals", 1, 0 };
LIST(mr_out_decl, outs, &totals_out);
static const mr_store_decl sums = { sizeof(sums), MR_STORE_COUNT, 1, 0, 0, 0, 0, "sums" };
LIST(mr_store_decl, stores, &sums);

static int count_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char value[32];
        int n = snprintf(value, sizeof(value), "%lld", (long long)mr_add(t, 0, r->key, 1));
        mr_emit(t, 0, r->key, mr_bytes(value, (size_t)n));
    }
    return MR_OK;
}

static const mr_processor count = { sizeof(count), 0, "count", "1", "", ins, outs, stores, NULL,
    NULL, NULL, NULL, count_batch, NULL };
LIST(mr_processor, processors, &count);
static const mr_module module = { MR_MAGIC, sizeof(mr_module), MR_ABI_MAJOR, MR_ABI_MINOR, 0, 0,
    "count", "1", "", processors, NULL };

/* ---- a module with the other kinds of state -------------------------------------------------- */

static const mr_in_decl kinds_in = { sizeof(kinds_in), MR_IN_STREAM, 0, 0, 0, "words" };
LIST(mr_in_decl, kinds_ins, &kinds_in);
static const mr_win_decl tumble = { sizeof(tumble), MR_WIN_TUMBLE, 0, 100000, 0, 0, 0, 0,
    "tumble" };
static const mr_win_decl session = { sizeof(session), MR_WIN_SESSION, 0, 30000, 0, 0, 0, 0,
    "session" };
LIST(mr_win_decl, kinds_wins, &tumble, &session);
enum { TUMBLE, SESSION, TIMED };
static const mr_store_decl in_tumble = { .size = sizeof(in_tumble),
    .kind = MR_STORE_WINDOW_COUNT,
    .version = 1,
    .window = TUMBLE,
    .name = "tumble" };
static const mr_store_decl in_session = { .size = sizeof(in_session),
    .kind = MR_STORE_WINDOW_COUNT,
    .version = 1,
    .window = SESSION,
    .name = "session" };
static const mr_store_decl timed = {
    .size = sizeof(timed), .kind = MR_STORE_TIMED, .version = 1, .ttl_ms = 3600000, .name = "timed"
};
LIST(mr_store_decl, kinds_stores, &in_tumble, &in_session, &timed);

static void emit_number(mr_task *t, mr_buf key, const char *what, int64_t number)
{
    char value[32];
    int n = snprintf(value, sizeof(value), "%s %lld", what, (long long)number);
    mr_emit(t, 0, key, mr_bytes(value, (size_t)n));
}

/* Count the record in both windows. Keep its value, and emit how many values the key has. Let the
 * timer of the key fire 50 s after its last record. */
static int kinds_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_row row;
        int64_t values = 0;
        mr_win_add(t, TUMBLE, r->key, 1);
        mr_win_add(t, SESSION, r->key, 1);
        mr_put(t, TIMED, r->key, r->value);
        mr_iter *scan = mr_near(t, TIMED, r->key, r->ts, 1000000);
        while (t->h->next(t, scan, &row))
            values++;
        t->h->close(t, scan);
        emit_number(t, r->key, "values", values);
        mr_timer_at(t, r->key, 0, r->ts + 50000);
    }
    return MR_OK;
}

static int kinds_window(mr_task *t, const mr_window *w, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));)
        emit_number(t, r->key, w->store == TUMBLE ? "window" : "session", r->num);
    return MR_OK;
}

static int kinds_timer(mr_task *t, const mr_timer *timer)
{
    emit_number(t, timer->key, "timer", timer->at);
    return MR_OK;
}

static const mr_processor kinds = { .size = sizeof(kinds),
    .name = "kinds",
    .version = "1",
    .help = "",
    .inputs = kinds_ins,
    .outputs = outs,
    .stores = kinds_stores,
    .windows = kinds_wins,
    .batch = kinds_batch,
    .window = kinds_window,
    .timer = kinds_timer };
LIST(mr_processor, kinds_list, &kinds);
static const mr_module kinds_module = { MR_MAGIC, sizeof(mr_module), MR_ABI_MAJOR, MR_ABI_MINOR, 2,
    0, "kinds", "1", "", kinds_list, NULL };

static const mr_module *const builtins[] = { &module, &kinds_module, NULL };

/* ---- the world ------------------------------------------------------------------------------- */

struct world {
    struct engine engine;
    enum partitioner partitioner;
    int rounds; /* how many records each key has */
};

static struct world *begin_with(const char *name, enum partitioner partitioner, int32_t partitions)
{
    struct world *world = mem_zalloc(1, sizeof(*world));
    world->partitioner = partitioner;
    engine_begin(&world->engine, 1, builtins);
    engine_open(&world->engine);
    engine_make_topic(&world->engine, "words", partitions);
    engine_make_topic(&world->engine, "more", partitions);
    static const char *const settings[] = { "idle.advance=none", NULL };
    char file[32], error[PROCESSORS_ERROR_SIZE] = "";
    (void)snprintf(file, sizeof(file), "builtin:%s", name);
    cr_assert_eq(engine_load(&world->engine, file, NULL, settings, error), 0, "%s", error);
    return world;
}

static struct world *begin(enum partitioner partitioner, int32_t partitions)
{
    return begin_with("count", partitioner, partitions);
}

static void end(struct world *world)
{
    engine_end(&world->engine);
    mem_free(world);
}

/* Produce one record of each key, as a client with metadata of this many partitions does. */
static void produce(struct world *world, const char *topic, int32_t partitions)
{
    world->rounds++;
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "key%d", i);
        struct engine_record record = { 1000 * world->rounds, key, "w" };
        int32_t partition =
            home_partition(home_hash(bytes_text(key)), world->partitioner, partitions);
        engine_produce(&world->engine, topic, partition, &record, 1);
    }
}

/* Check that `totals` has a record with this value exactly once for each key. */
static void check_value(struct world *world, const char *value)
{
    char *text = engine_text(&world->engine, "totals");
    for (int i = 0; i < KEYS; i++) {
        char line[64];
        (void)snprintf(line, sizeof(line), " key%d=%s\n", i, value);
        const char *found = strstr(text, line);
        cr_assert(found && !strstr(found + 1, line), "%s in\n%s", line, text);
    }
    mem_free(text);
}

/* Check that the counts of each key were 1, 2, 3, ... */
static void check(struct world *world)
{
    engine_settle(&world->engine, "count");
    for (int round = 1; round <= world->rounds; round++) {
        char value[16];
        (void)snprintf(value, sizeof(value), "%d", round);
        check_value(world, value);
    }
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void grow_by_a_multiple(enum partitioner partitioner)
{
    struct world *world = begin(partitioner, 2);
    produce(world, "words", 2);
    produce(world, "more", 2);
    check(world);
    engine_add_partitions(&world->engine, "words", 6);
    produce(world, "words", 2); /* the metadata of this client lacks the new partitions */
    produce(world, "words", 6);
    produce(world, "more", 2);
    check(world);
    engine_crash(&world->engine, false);
    engine_add_partitions(&world->engine, "more", 4);
    produce(world, "more", 4);
    produce(world, "words", 6);
    check(world);
    cr_assert_eq(engine_info(&world->engine, "count").tasks, 2);
    cr_assert_eq(engine_info(&world->engine, "count").position_count, 10);
    end(world);
}

TEST(rescale, a_multiple_of_the_partitions_splits_no_count)
{
    grow_by_a_multiple(PARTITIONER_MURMUR2);
    grow_by_a_multiple(PARTITIONER_CRC32);
}

TEST(rescale, an_input_can_grow_while_the_processor_is_unloaded)
{
    struct world *world = begin(PARTITIONER_MURMUR2, 1);
    produce(world, "words", 1);
    check(world);
    cr_assert_eq(engine_unload(&world->engine, "count", false, NULL), 0);
    engine_add_partitions(&world->engine, "words", 3);
    produce(world, "words", 3);
    cr_assert_eq(engine_load(&world->engine, "builtin:count", NULL, NULL, NULL), 0);
    produce(world, "words", 3);
    check(world);
    end(world);
}

TEST(rescale, without_state_there_is_a_task_for_each_partition)
{
    struct world *world = begin(PARTITIONER_MURMUR2, 2);
    engine_add_partitions(&world->engine, "more", 4);
    engine_add_partitions(&world->engine, "words", 4);
    produce(world, "words", 4);
    check(world);
    cr_assert_eq(engine_info(&world->engine, "count").tasks, 4);
    end(world);
}

/* ---- the state moves ------------------------------------------------------------------------- */

static void grow_by_another_number(enum partitioner partitioner)
{
    struct world *world = begin(partitioner, 2);
    produce(world, "words", 2);
    produce(world, "more", 2);
    check(world);
    produce(world, "words", 2); /* not processed yet when the topic grows */
    engine_add_partitions(&world->engine, "words", 3);
    produce(world, "words", 3);
    engine_pass(&world->engine, 1000);
    struct engine_info info = engine_info(&world->engine, "count");
    cr_assert_eq(info.tasks, 2);
    cr_assert_str_eq(info.state, "WAITING");
    cr_assert(strstr(info.error, "more partitions"));
    engine_add_partitions(&world->engine, "more", 3);
    produce(world, "more", 3);
    check(world);
    cr_assert_eq(engine_info(&world->engine, "count").tasks, 3);
    cr_assert(engine_has_logged(&world->engine, "its state has moved from 2 to 3 tasks"));
    engine_crash(&world->engine, false);
    produce(world, "more", 3);
    check(world);
    end(world);
}

TEST(rescale, the_state_moves_with_the_keys)
{
    grow_by_another_number(PARTITIONER_MURMUR2);
    grow_by_another_number(PARTITIONER_CRC32);
}

static bool is_moving(struct engine *engine)
{
    return strcmp(engine_info(engine, "count").state, "MOVING") == 0;
}

/* Grow, and crash after some turns of the loop. `moving`: count them from the start of the move.
 * Then continue. Returns whether the state was moving. */
static bool crash_after(int turns, bool moving)
{
    struct world *world = begin(PARTITIONER_CRC32, 2);
    struct engine *engine = &world->engine;
    for (int i = 0; i < 3; i++)
        produce(world, "words", 2);
    check(world);
    produce(world, "words", 2);
    while (engine->in_flight)
        (void)engine_turn(engine);
    engine_add_partitions(engine, "more", 5);
    engine_add_partitions(engine, "words", 5);
    if (turns % 4 < 2)
        produce(world, "words", 5);
    while (engine->in_flight || (moving && !is_moving(engine)))
        cr_assert(engine_turn(engine));
    for (int i = 0; i < turns; i++)
        (void)engine_turn(engine);
    bool moved = is_moving(engine);
    engine_crash(engine, turns % 2);
    produce(world, "words", 5);
    check(world);
    cr_assert_eq(engine_info(engine, "count").tasks, 5);
    end(world);
    return moved;
}

TEST(rescale, a_crash_splits_no_count)
{
    for (int turns = 0; turns < 40; turns += 5)
        (void)crash_after(turns, false);
    int turns = 0;
    while (crash_after(turns, true))
        turns++;
    cr_assert_geq(turns, 3);
}

TEST(rescale, more_tasks_follow_when_all_producers_know_the_partitions)
{
    struct world *world = begin(PARTITIONER_CRC32, 1);
    produce(world, "words", 1);
    check(world);
    engine_add_partitions(&world->engine, "more", 4);
    engine_add_partitions(&world->engine, "words", 4);
    produce(world, "words", 4);
    check(world);
    cr_assert_eq(engine_info(&world->engine, "count").tasks, 1);
    engine_pass(&world->engine, 601000);
    produce(world, "words", 4);
    check(world);
    cr_assert_eq(engine_info(&world->engine, "count").tasks, 4);
    end(world);
}

static void check_kinds(int32_t from, int32_t to, int64_t pass_ms)
{
    struct world *world = begin_with("kinds", PARTITIONER_MURMUR2, from);
    for (int i = 0; i < 3; i++)
        produce(world, "words", from);
    engine_settle(&world->engine, "kinds");
    engine_add_partitions(&world->engine, "words", to);
    produce(world, "words", to);
    engine_pass(&world->engine, pass_ms);
    produce(world, "words", to);
    engine_settle(&world->engine, "kinds");
    cr_assert_eq(engine_info(&world->engine, "kinds").tasks, to);
    check_value(world, "values 5");
    world->rounds = 499; /* closes all windows */
    produce(world, "words", to);
    engine_settle(&world->engine, "kinds");
    check_value(world, "values 6");
    check_value(world, "window 5");
    check_value(world, "session 5");
    check_value(world, "timer 55000");
    end(world);
}

TEST(rescale, windows_sessions_timers_and_timed_values_move)
{
    check_kinds(2, 3, 1000);
    check_kinds(2, 4, 601000);
}
