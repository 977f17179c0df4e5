/* The tasks of one processor run on several workers. */
#include <errno.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

#define LIST(type, name, ...) static const type *const name[] = { __VA_ARGS__, NULL }

static const mr_in_decl in = { sizeof(in), MR_IN_STREAM, 0, 0, 0, "in" };
LIST(mr_in_decl, ins, &in);
static const mr_out_decl out = { sizeof(out), 0, "out", 1, 0 };
LIST(mr_out_decl, outs, &out);

static int batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_emit(t, 0, r->key, r->value);
    return MR_OK;
}

static const mr_processor copy = { sizeof(copy), 0, "copy", "1", "", ins, outs, NULL, NULL, NULL,
    NULL, NULL, batch, NULL };
LIST(mr_processor, processors, &copy);
static const mr_module module = { MR_MAGIC, sizeof(module), MR_ABI_MAJOR, MR_ABI_MINOR, 0, 0,
    "copy", "1", "", processors, NULL };
static const mr_module *const builtins[] = { &module, NULL };

/* ---- workers that count their jobs ----------------------------------------------------------- */

enum { WORKERS_MAX = 8 };

struct world {
    struct engine engine;
    struct counted {
        struct work work;
        struct world *world;
        size_t jobs;
        bool runs;
    } workers[WORKERS_MAX];
    size_t started, running;
    size_t limit; /* how many workers can be started */
};

static void submit(struct work *work, struct work_job *job)
{
    struct counted *worker = container_of(work, struct counted, work);
    cr_assert(worker->runs);
    worker->jobs++;
    work_submit(&worker->world->engine.sim.work, job);
}

static int start(struct workers *workers, const char *name, struct work **ret_worker)
{
    struct world *world = container_of(workers, struct world, engine.workers.workers);
    if (world->started == world->limit)
        return -EAGAIN;
    struct counted *worker = &world->workers[world->started++];
    *worker = (struct counted){ .work.submit = submit, .world = world, .runs = true };
    world->running++;
    *ret_worker = &worker->work;
    return 0;
}

static void stop(struct workers *workers, struct work *work)
{
    struct counted *worker = container_of(work, struct counted, work);
    cr_assert(worker->runs);
    worker->runs = false;
    worker->world->running--;
}

static struct world *begin(size_t limit, int32_t partitions)
{
    struct world *world = mem_zalloc(1, sizeof(*world));
    engine_begin(&world->engine, 1, builtins);
    world->engine.workers.workers = (struct workers){ start, stop };
    world->limit = limit;
    engine_open(&world->engine);
    engine_make_topic(&world->engine, "in", partitions);
    return world;
}

static void end(struct world *world)
{
    cr_assert_eq(engine_unload(&world->engine, "copy", false, NULL), 0);
    cr_assert_eq(world->running, 0, "%zu workers still run", world->running);
    engine_end(&world->engine);
    mem_free(world);
}

static void produce(struct world *world, int32_t partitions)
{
    for (int32_t p = 0; p < partitions; p++) {
        struct engine_record record = { 5, "k", "v" };
        engine_produce(&world->engine, "in", p, &record, 1);
    }
    engine_settle(&world->engine, "copy");
}

/* ---- tests ----------------------------------------------------------------------------------- */

TEST(processor_workers, one_worker_runs_all_tasks_by_default)
{
    struct world *world = begin(WORKERS_MAX, 4);
    cr_assert_eq(engine_load(&world->engine, "builtin:copy", NULL, NULL, NULL), 0);
    produce(world, 4);
    cr_assert_eq(world->started, 1);
    end(world);
}

TEST(processor_workers, tasks_are_spread_over_the_workers)
{
    static const char *const three[] = { "workers=3", NULL };
    struct world *world = begin(WORKERS_MAX, 4);
    cr_assert_eq(engine_load(&world->engine, "builtin:copy", NULL, three, NULL), 0);
    engine_settle(&world->engine, "copy");
    cr_assert_eq(world->running, 3);
    for (size_t i = 0; i < 3; i++)
        world->workers[i].jobs = 0;
    /* tasks 0 and 3 share the first worker */
    struct engine_record record = { 5, "k", "v" };
    engine_produce(&world->engine, "in", 3, &record, 1);
    engine_settle(&world->engine, "copy");
    cr_assert(world->workers[0].jobs > 0 && !world->workers[1].jobs && !world->workers[2].jobs);
    engine_produce(&world->engine, "in", 2, &record, 1);
    engine_settle(&world->engine, "copy");
    cr_assert(world->workers[2].jobs > 0 && !world->workers[1].jobs);
    cr_assert_eq(engine_end_offset(&world->engine, "out", 0), 2);
    end(world);
}

TEST(processor_workers, grow_with_the_partitions_but_are_not_more_than_tasks)
{
    static const char *const six[] = { "workers=6", NULL };
    struct world *world = begin(WORKERS_MAX, 2);
    cr_assert_eq(engine_load(&world->engine, "builtin:copy", NULL, six, NULL), 0);
    produce(world, 2);
    cr_assert_eq(world->running, 2);
    engine_add_partitions(&world->engine, "in", 5);
    produce(world, 5);
    cr_assert_eq(world->running, 5);
    cr_assert_eq(engine_info(&world->engine, "copy").records, 7);
    end(world);
}

TEST(processor_workers, the_others_do_the_work_of_a_worker_that_can_not_start)
{
    static const char *const four[] = { "workers=4", NULL };
    struct world *world = begin(2, 4);
    cr_assert_eq(engine_load(&world->engine, "builtin:copy", NULL, four, NULL), 0);
    produce(world, 4);
    cr_assert_eq(world->running, 2);
    cr_assert_eq(engine_info(&world->engine, "copy").records, 4);
    cr_assert(engine_has_logged(&world->engine, "runs with 2 of 4 workers"));
    end(world);
}
