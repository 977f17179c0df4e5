/*
 * Drives runners through all their states by random events: queries, failures, deaths of the worker
 * process, a full ring, a full disk and reloads. The runner checks its moves and invariants; the
 * test checks that each record has one output and each query one answer.
 */
#include <errno.h>

#include "processors/engine/runner/queries.h"
#include "processors/engine/runner/runner.h"
#include "processors/task/proxy.h"
#include "protocol/base/mem.h"
#include "storage/storage_internal.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

enum { PARTITIONS = 3, SEEDS = 20, EVENTS = 150, OUTPUT_SIZE = 6000, RING_BYTES = 256 << 10 };

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    static const char padding[OUTPUT_SIZE];
    for (const mr_rec *r; (r = mr_next(b));) {
        if (r->value.n)
            return t->h->fail(t, MR_FATAL, "a bad record");
        mr_add(t, 1, r->key, 1);
        mr_emit(t, 0, r->key, mr_bytes(padding, sizeof(padding)));
    }
    return MR_OK;
}

MR_MODULE("copy", "1", "MIT")
{
    mr_processor *p = mr_new(m, "copy", "counts and copies", batch);
    mr_input(p, 0, MR_IN_STREAM, "in");
    mr_input(p, 1, MR_IN_GLOBAL, "table");
    mr_output(p, 0, 0, "out")->partitions = 1;
    mr_store(p, 0, MR_STORE_KV, "table");
    mr_store(p, 1, MR_STORE_COUNT, "counts");
}

static struct world {
    struct engine engine;
    struct random random;
    bool dying, loading;
    struct processors_load load;
    int64_t good_records, open_queries;
    unsigned states_seen, commits_seen; /* a bit for each state */
} world;

static void run_dying(struct task *task, enum task_job job)
{
    task_run(task, job);
    if (!world.dying || job == TASK_CREATE || job == TASK_END || task_index(task) == TASK_GLOBAL ||
        !random_chance(&world.random, 1, 10))
        return;
    struct task_result *result = task_edit_result(task);
    result->status = TASK_LOST;
    (void)snprintf(result->reason, sizeof(result->reason), "its worker process was killed");
    result->failed_at.offset = -1;
}

/* Run some turns of the loop, and note the states of the runners. */
static void turns(uint64_t count)
{
    while (count-- && engine_turn(&world.engine)) {
        list_foreach (node, &world.engine.processors->processors) {
            const struct processor *processor = list_entry(node, struct processor, link);
            for (size_t i = 0; i < processor->runner_count; i++) {
                world.states_seen |= 1U << processor->runners[i]->state;
                world.commits_seen |= 1U << processor->runners[i]->commit;
            }
        }
    }
}

static void loaded(struct processors_load *load, int status)
{
    world.loading = false;
}

static void started(struct processors_load *load)
{
}

/* Load the processor, or replace it. */
static void load(bool bounded)
{
    if (world.loading)
        return;
    world.loading = true;
    world.load = (struct processors_load){ .file = "builtin:copy",
        .replace = true,
        .until_end = bounded,
        .started = started,
        .done = loaded };
    processors_load(world.engine.processors, &world.load);
}

static void answered(struct processors_query *query, int status)
{
    world.open_queries--;
    out_done(&query->rows);
    mem_free(query);
}

static void ask(void)
{
    struct processors_query *query = mem_alloc(sizeof(*query));
    *query = (struct processors_query){ .name = "copy", .store = "counts", .done = answered };
    world.open_queries++;
    processors_query(world.engine.processors, query);
}

static void produce(const char *value, uint64_t count)
{
    const struct engine_record record = { 1000, "key", value };
    int32_t partition = (int32_t)random_below(&world.random, PARTITIONS);
    world.engine.storage->writeback.full = false;
    for (uint64_t i = 0; i < count; i++) {
        engine_produce(&world.engine, "in", partition, &record, 1);
        world.good_records += !*value;
    }
}

static void skip(void)
{
    char error[PROCESSORS_ERROR_SIZE];
    int r = processors_skip(world.engine.processors, "copy", error, sizeof(error));
    cr_assert(r > 0 || r == -EBUSY, "%s", error);
}

static void random_event(void)
{
    uint64_t choice = random_below(&world.random, 20);
    if (choice < 6)
        produce("", 1 + random_below(&world.random, 20));
    else if (choice < 7)
        produce("bad", 1);
    else if (choice < 13)
        ask();
    else if (choice < 16)
        skip();
    else if (choice < 18)
        world.engine.storage->writeback.full = true;
    else
        load(choice == 18);
    turns(random_below(&world.random, 12));
}

/* End the faults, and run until all records are processed. */
static void recover(uint64_t seed)
{
    struct engine *engine = &world.engine;
    world.dying = engine->storage->writeback.full = false;
    for (int round = 0, loads = 0; round < EVENTS; round++) {
        if (!world.loading && !loads++)
            load(false);
        skip();
        engine_pass(engine, 5000);
        struct engine_info info = engine_info(engine, "copy");
        if (loads && !world.loading && strcmp(info.state, "RUNNING") == 0 && info.lag == 0)
            return;
    }
    cr_assert_fail("seed %d: it stays %s", (int)seed, engine_info(engine, "copy").state);
}

TEST(runner_events, lose_no_record_and_no_query)
{
    const mr_module *builtins[] = { mr_module_v0(), NULL };
    struct engine *engine = &world.engine;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        engine_begin(engine, seed, builtins);
        engine->storage_config.wal_file_bytes = RING_BYTES;
        engine->config.run_task = run_dying;
        engine_open(engine);
        engine_make_topic(engine, "in", PARTITIONS);
        char error[PROCESSORS_ERROR_SIZE];
        cr_assert_eq(engine_load(engine, "builtin:copy", NULL, NULL, error), 0, "%s", error);
        world.random = random_seeded(seed);
        world.dying = true;
        world.good_records = 0;
        for (int i = 0; i < EVENTS; i++)
            random_event();
        recover(seed);
        cr_assert_eq(engine_end_offset(engine, "out", 0), world.good_records, "seed %d", (int)seed);
        cr_assert_eq(world.open_queries, 0, "seed %d", (int)seed);
        cr_assert_eq(engine_stop(engine), 0, "seed %d", (int)seed);
        engine_end(engine);
    }
    cr_assert_eq(world.states_seen, (1U << RUNNER_STATE_COUNT) - 1, "%x", world.states_seen);
    cr_assert_eq(world.commits_seen | 1U << COMMIT_SEALED, (1U << COMMIT_STATE_COUNT) - 1, "%x",
        world.commits_seen);
}
