/* Bounded runs and rewinds of a module whose processors pass records through an internal topic. */
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

enum { KEYS = 5, RECORDS = 200, PARTITIONS = 3 };

/* ---- a module: `spread` passes records on by key, `count` counts them in windows -------- */

static int spread_batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_emit(t, 0, r->value, r->value);
    return MR_OK;
}

static int count_batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_win_add(t, 0, r->key, 1);
    return MR_OK;
}

static int count_window(mr_task *t, const mr_window *w, mr_rows *rows) MR_CB
{
    for (const mr_row *r; (r = mr_next_row(rows));) {
        char text[64];
        int n = snprintf(text, sizeof(text), "%lld:%lld", (long long)w->start, (long long)r->num);
        mr_emit(t, 0, r->key, mr_bytes(text, (size_t)n));
    }
    return MR_OK;
}

MR_MODULE("pair", "1", "MIT")
{
    mr_processor *spread = mr_new(m, "spread", "passes records on by key", spread_batch);
    mr_input(spread, 0, MR_IN_STREAM, "in");
    mr_output(spread, 0, MR_TOPIC_INTERNAL, "by-key");
    mr_processor *count = mr_new(m, "count", "counts by key", count_batch);
    mr_input(count, 0, MR_IN_STREAM, "by-key");
    mr_output(count, 0, 0, "out")->partitions = 1;
    mr_win(count, 0, MR_WIN_TUMBLE, "second")->size_ms = 1000;
    mr_store(count, 0, MR_STORE_WINDOW_COUNT, "counts")->window = 0;
    count->window = count_window;
}

/* ---- helpers --------------------------------------------------------------------------------- */

struct world {
    struct engine engine;
    const mr_module *builtins[2];
    size_t expected[RECORDS / 10][KEYS]; /* by second and key */
    size_t windows;                      /* how many of them are not 0 */
};

static struct world *begin(uint64_t seed)
{
    struct world *world = mem_zalloc(1, sizeof(*world));
    struct random random = random_seeded(seed);
    world->builtins[0] = mr_module_v0();
    engine_begin(&world->engine, seed, world->builtins);
    engine_open(&world->engine);
    engine_make_topic(&world->engine, "in", PARTITIONS);
    for (int i = 0; i < RECORDS; i++) {
        uint64_t key = random_below(&random, KEYS);
        char text[] = { (char)('a' + key), 0 };
        struct engine_record record = { 100 * i, "", text };
        engine_produce(&world->engine, "in", i % PARTITIONS, &record, 1);
        world->windows += world->expected[i / 10][key]++ == 0;
    }
    while (world->engine.in_flight)
        cr_assert(engine_turn(&world->engine));
    return world;
}

static void end(struct world *world)
{
    engine_end(&world->engine);
    mem_free(world);
}

/* Check that the output has each window `times` times, with the right count. */
static void expect_windows(struct world *world, size_t times)
{
    char *text = engine_text(&world->engine, "out");
    size_t lines = 0;
    for (char *at = text; *at; at = strchr(at, '\n') + 1, lines++) {
        char key;
        long long start;
        size_t count;
        cr_assert_eq(sscanf(strchr(at, '=') - 1, "%c=%lld:%zu", &key, &start, &count), 3);
        cr_assert_eq(count, world->expected[start / 1000][key - 'a'], "%s", text);
    }
    cr_assert_eq(lines, times * world->windows, "%zu of %zu lines:\n%s", lines,
        times * world->windows, text);
    mem_free(text);
}

static void ignore_load(struct processors_load *load, int status)
{
}

static void ignore_rewind(struct processors_rewind *rewind, int status)
{
}

static void wait_until_finished(struct world *world)
{
    struct engine *engine = &world->engine;
    for (int i = 0; strcmp(engine_info(engine, "count").state, "FINISHED") != 0; i++)
        cr_assert(i < 200000 && engine_turn(engine), "%s %s", engine_info(engine, "count").state,
            engine_info(engine, "spread").state);
    cr_assert_str_eq(engine_info(engine, "spread").state, "FINISHED");
}

/* ---- tests ----------------------------------------------------------------------------------- */

TEST(module_runs, readers_of_internal_topics_finish_after_their_writers)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world *world = begin(seed);
        struct random random = random_seeded(seed);
        struct processors_load load = {
            .file = "builtin:pair", .until_end = true, .done = ignore_load
        };
        processors_load(world->engine.processors, &load);
        while (!*engine_info(&world->engine, "count").state ||
               strcmp(engine_info(&world->engine, "count").state, "LOADING") == 0)
            cr_assert(engine_turn(&world->engine));
        for (uint64_t crashes = seed % 4; crashes; crashes--) {
            for (uint64_t turns = random_below(&random, 100); turns; turns--)
                (void)engine_turn(&world->engine);
            engine_crash(&world->engine, crashes % 2);
        }
        wait_until_finished(world);
        expect_windows(world, 1);
        end(world);
    }
}

TEST(module_runs, a_rewind_lets_all_processors_start_again)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct world *world = begin(seed);
        struct processors_load load = {
            .file = "builtin:pair", .until_end = true, .done = ignore_load
        };
        struct processors_rewind rewind = {
            .name = "pair", .to = seed % 2 ? REWIND_EARLIEST : REWIND_TIME, .done = ignore_rewind
        };
        processors_load(world->engine.processors, &load);
        wait_until_finished(world);
        processors_rewind(world->engine.processors, &rewind);
        for (int i = 0; strcmp(engine_info(&world->engine, "count").state, "FINISHED") == 0; i++)
            cr_assert(i < 1000 && engine_turn(&world->engine));
        wait_until_finished(world);
        expect_windows(world, 2);
        end(world);
    }
}
