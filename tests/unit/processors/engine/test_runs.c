/* Bounded runs: processors that process the stored records of their inputs, close their windows,
 * and end. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

/* ---- a module that counts by key and window, and reports its total at the end ---------------- */

enum { TALLY, TOTAL };
enum { SECOND };

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        if (r->value.n && r->value.p[0] == '!')
            return t->h->fail(t, MR_FATAL, "a bang");
        mr_win_add(t, TALLY, r->key, 1);
        mr_add(t, TOTAL, mr_bytes("n", 1), 1);
    }
    return MR_OK;
}

static void emit(mr_task *t, mr_buf key, int64_t number)
{
    char value[32];
    int n = snprintf(value, sizeof(value), "%lld", (long long)number);
    mr_emit(t, 0, key, mr_bytes(value, (size_t)n));
}

static int window(mr_task *t, const mr_window *w, mr_rows *rows) MR_CB
{
    for (const mr_row *r; (r = mr_next_row(rows));)
        emit(t, r->key, r->num);
    return MR_OK;
}

static int end_of_run(mr_task *t) MR_CB
{
    emit(t, mr_bytes("total", 5), mr_add(t, TOTAL, mr_bytes("n", 1), 0));
    return MR_OK;
}

MR_MODULE("tally", "1", "MIT")
{
    mr_processor *p = mr_new(m, "tally", "counts", batch);
    mr_input(p, 0, MR_IN_STREAM, "in");
    mr_output(p, 0, 0, "out")->partitions = 1;
    mr_win(p, SECOND, MR_WIN_TUMBLE, "second")->size_ms = 1000;
    mr_store(p, TALLY, MR_STORE_WINDOW_COUNT, "tally")->window = SECOND;
    mr_store(p, TOTAL, MR_STORE_COUNT, "total");
    p->window = window;
    p->end = end_of_run;
}

/* ---- runs ------------------------------------------------------------------------------------ */

struct run {
    struct processors_load load;
    bool started, done;
    int status;
    char name[32];
};

static void run_started(struct processors_load *load)
{
    struct run *run = container_of(load, struct run, load);
    cr_assert_not(run->done);
    run->started = true;
    (void)snprintf(run->name, sizeof(run->name), "%s", load->loaded_name);
}

static void run_done(struct processors_load *load, int status)
{
    struct run *run = container_of(load, struct run, load);
    cr_assert_not(run->done);
    run->done = true;
    run->status = status;
}

static struct run *begin_run(struct engine *engine)
{
    struct run *run = mem_zalloc(1, sizeof(*run));
    run->load = (struct processors_load){
        .file = "builtin:tally", .until_end = true, .started = run_started, .done = run_done
    };
    processors_load(engine->processors, &run->load);
    return run;
}

static void wait_until_started(struct engine *engine, const struct run *run)
{
    while (!run->started)
        cr_assert(!run->done && engine_turn(engine), "%s", run->load.error);
}

static void end_run(struct engine *engine, struct run *run, int status)
{
    while (!run->done)
        cr_assert(engine_turn(engine));
    cr_assert_eq(run->status, status, "%d %s", run->status, run->load.error);
    mem_free(run);
}

static struct engine *begin(uint64_t seed)
{
    static const mr_module *builtins[2];
    struct engine *engine = mem_alloc(sizeof(*engine));
    builtins[0] = mr_module_v0();
    engine_begin(engine, seed, builtins);
    engine_open(engine);
    engine_make_topic(engine, "in", 2);
    return engine;
}

static void end(struct engine *engine)
{
    engine_end(engine);
    mem_free(engine);
}

static void produce(
    struct engine *engine, int32_t partition, int64_t ts, const char *key, const char *value)
{
    struct engine_record record = { ts, key, value };
    engine_produce(engine, "in", partition, &record, 1);
    while (engine->in_flight)
        (void)engine_turn(engine);
}

static void expect(struct engine *engine, const char *topic, const char *expected)
{
    char *text = engine_text(engine, topic);
    cr_assert_str_eq(text, expected, "got:\n%s\nexpected:\n%s", text, expected);
    mem_free(text);
}

/* Return how often `part` is in the output. */
static size_t count_in_output(struct engine *engine, const char *part)
{
    char *text = engine_text(engine, "out");
    size_t count = 0;
    for (const char *at = text; (at = strstr(at, part)); at++)
        count++;
    mem_free(text);
    return count;
}

/* ---- tests ----------------------------------------------------------------------------------- */

TEST(runs, a_run_closes_all_windows_and_ends_where_the_inputs_ended)
{
    struct engine *engine = begin(1);
    produce(engine, 0, 100, "a", "");
    produce(engine, 0, 1500, "a", "");
    produce(engine, 0, 1600, "b", "");
    struct run *run = begin_run(engine);
    wait_until_started(engine, run);
    cr_assert_str_eq(run->name, "tally");
    produce(engine, 0, 5000, "late for the run", "");
    engine_add_partitions(engine, "in", 3);
    produce(engine, 2, 5000, "new partition", "");
    end_run(engine, run, 0);
    /* the task of the empty partition ends as well, at the time 0 */
    char *text = engine_text(engine, "out");
    cr_assert(strstr(text, " 999 a=1\n") && strstr(text, " 1999 a=1\n"), "%s", text);
    cr_assert(strstr(text, " 1999 b=1\n") && strstr(text, "total=3\n"), "%s", text);
    cr_assert(strstr(text, "total=0\n"), "%s", text);
    mem_free(text);
    struct engine_info info = engine_info(engine, "tally");
    cr_assert_str_eq(info.state, "FINISHED");
    cr_assert_eq(info.lag, 0);
    cr_assert_eq(info.records, 3);
    cr_assert_eq(info.tasks, 2);
    engine_pass(engine, 100000);
    cr_assert_eq(engine_info(engine, "tally").write_batches, info.write_batches);
    cr_assert_eq(engine_unload(engine, "tally", true, NULL), 0);
    end(engine);
}

TEST(runs, a_run_continues_after_crashes_and_ends_once)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct engine *engine = begin(seed);
        struct random random = random_seeded(seed);
        for (int i = 0; i < 50; i++)
            produce(engine, i % 2, 100 * i, i % 3 ? "a" : "b", "");
        struct run *run = begin_run(engine);
        wait_until_started(engine, run);
        for (int crash = 0; crash < 3; crash++) {
            for (uint64_t turns = random_below(&random, 60); turns && engine_turn(engine); turns--)
                ;
            engine_crash(engine, crash % 2);
            if (crash == 0) /* not part of the run */
                produce(engine, 0, 100000, "new", "");
        }
        mem_free(run);
        for (int i = 0; strcmp(engine_info(engine, "tally").state, "FINISHED") != 0; i++)
            cr_assert(i < 100000 && engine_turn(engine), "seed %d", (int)seed);
        cr_assert_eq(engine_info(engine, "tally").records, 50);
        cr_assert_eq(count_in_output(engine, "total=25\n"), 2, "seed %d", (int)seed);
        cr_assert_eq(count_in_output(engine, "new="), 0);
        engine_crash(engine, true); /* a finished run does not end again */
        engine_pass(engine, 1000);
        cr_assert_str_eq(engine_info(engine, "tally").state, "FINISHED");
        cr_assert_eq(count_in_output(engine, "total="), 2, "seed %d", (int)seed);
        end(engine);
    }
}

TEST(runs, a_run_reports_its_failure_and_can_skip_the_record)
{
    char error[PROCESSORS_ERROR_SIZE];
    struct engine *engine = begin(1);
    produce(engine, 0, 100, "a", "!");
    produce(engine, 0, 200, "a", "");
    struct run *run = begin_run(engine);
    while (!run->done)
        cr_assert(engine_turn(engine));
    cr_assert(strstr(run->load.error, "a bang"), "%s", run->load.error);
    end_run(engine, run, -EIO);
    cr_assert_eq(processors_skip(engine->processors, "tally", error, sizeof(error)), 1);
    engine_pass(engine, 1000);
    cr_assert_str_eq(engine_info(engine, "tally").state, "FINISHED");
    cr_assert_eq(count_in_output(engine, "a=1\n"), 1);
    end(engine);
}

TEST(runs, a_run_that_is_unloaded_or_stopped_is_reported)
{
    struct engine *engine = begin(1);
    for (int stop = 0; stop < 2; stop++) {
        for (int i = 0; i < 10; i++)
            produce(engine, 0, 100 * i, "a", "");
        struct run *run = begin_run(engine);
        wait_until_started(engine, run);
        if (stop)
            cr_assert_eq(engine_stop(engine), 0);
        else
            cr_assert_eq(engine_unload(engine, "tally", true, NULL), 0);
        end_run(engine, run, stop ? -ESHUTDOWN : -ECANCELED);
    }
    engine_open(engine);
    engine_pass(engine, 1000);
    cr_assert_str_eq(engine_info(engine, "tally").state, "FINISHED");
    cr_assert_eq(engine_info(engine, "tally").records, 20);
    end(engine);
}

TEST(runs, a_run_ends_before_open_transactions_and_deleted_records)
{
    struct engine *engine = begin(1);
    struct engine_record record = { 100, "open", "" };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.producer_id = 7;
    options.producer_epoch = 0;
    options.base_sequence = 0;
    options.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
    for (int i = 0; i < 4; i++)
        produce(engine, 1, 100, "gone", "");
    engine_delete_records(engine, "in", 1, 4);
    produce(engine, 0, 100, "a", "");
    engine_produce_as(engine, "in", 0, &record, 1, &options);
    produce(engine, 0, 100, "a", "");
    end_run(engine, begin_run(engine), 0);
    cr_assert_eq(engine_info(engine, "tally").records, 1);
    cr_assert_eq(engine_info(engine, "tally").lag, 0);
    end(engine);
}

TEST(runs, state_that_a_run_leaves_can_be_continued)
{
    struct engine *engine = begin(1);
    produce(engine, 0, 100, "a", "");
    end_run(engine, begin_run(engine), 0);
    cr_assert_eq(engine_unload(engine, "tally", false, NULL), 0);
    produce(engine, 0, 5000, "b", "");
    end_run(engine, begin_run(engine), 0);
    cr_assert_eq(count_in_output(engine, "total=2\n"), 1);
    cr_assert_eq(engine_unload(engine, "tally", false, NULL), 0);
    /* a processor that is loaded without an end does not stop where the run did */
    cr_assert_eq(engine_load(engine, "builtin:tally", NULL, NULL, NULL), 0);
    produce(engine, 0, 9000, "c", "");
    engine_settle(engine, "tally");
    cr_assert_eq(engine_info(engine, "tally").records, 3);
    cr_assert_str_eq(engine_info(engine, "tally").state, "RUNNING");
    end(engine);
}

TEST(runs, a_run_without_records_ends_at_once)
{
    struct engine *engine = begin(1);
    end_run(engine, begin_run(engine), 0);
    expect(engine, "out", "0 0 0 total=0\n0 1 0 total=0\n");
    end(engine);
}
