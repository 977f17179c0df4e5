/*
 * Changes of a loaded processor: a new version in its place, records that it skips, and restarts
 * after the death of its worker process. The process is simulated: run_dying reports TASK_LOST
 * where a real plugin would have crashed.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "processors/task/proxy.h"
#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

#define LIST(type, name, ...) static const type *const name[] = { __VA_ARGS__, NULL }

/* ---- a module that counts by key, and fails at some records ---------------------------------- */

static const mr_in_decl in = { sizeof(in), MR_IN_STREAM, 0, 0, 0, "in" };
LIST(mr_in_decl, ins, &in);
static const mr_out_decl out = { sizeof(out), 0, "out", 1, 0 };
LIST(mr_out_decl, outs, &out);
static const mr_store_decl sums = { sizeof(sums), MR_STORE_COUNT, 1, 0, 0, 0, 0, "sums" };
LIST(mr_store_decl, stores, &sums);
static const mr_store_decl sums_2 = { sizeof(sums), MR_STORE_COUNT, 2, 0, 0, 0, 0, "sums" };
LIST(mr_store_decl, stores_2, &sums_2);
static const mr_conf_decl word = { sizeof(word), MR_STR, 0, "word", "sum", "precedes each sum" };
LIST(mr_conf_decl, conf, &word);

static int batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char value[64];
        if (r->value.n && r->value.p[0] == '!')
            return t->h->fail(t, MR_FATAL, "a bang");
        int n = snprintf(value, sizeof(value), "%s %lld", t->h->conf_str(t, "word").p,
            (long long)mr_add(t, 0, r->key, 1));
        mr_emit(t, 0, r->key, mr_bytes(value, (size_t)n));
    }
    return MR_OK;
}

static int create(mr_task *t)
{
    return strcmp(t->h->conf_str(t, "word").p, "bad") ? MR_OK : t->h->fail(t, MR_FATAL, "no");
}

static const mr_processor one = { sizeof(one), MR_P_ONE_TASK, "sums", "1", "", ins, outs, stores,
    NULL, conf, create, NULL, batch, NULL };
LIST(mr_processor, ones, &one);
static const mr_module first = { MR_MAGIC, sizeof(first), MR_ABI_MAJOR, MR_ABI_MINOR, 0, 0, "first",
    "1", "", ones, NULL };
static const mr_processor two = { sizeof(two), MR_P_ONE_TASK, "sums", "2", "", ins, outs, stores_2,
    NULL, conf, create, NULL, batch, NULL };
LIST(mr_processor, twos, &two);
static const mr_module second = { MR_MAGIC, sizeof(second), MR_ABI_MAJOR, MR_ABI_MINOR, 0, 0,
    "second", "2", "", twos, NULL };
static const mr_module *const builtins[] = { &first, &second, NULL };

/* Run a job as a worker process would that dies instead of returning MR_FATAL. */
static void run_dying(struct task *task, enum task_job job)
{
    task_run(task, job);
    if (task_edit_result(task)->status != TASK_FAILED)
        return;
    task_edit_result(task)->status = TASK_LOST;
    (void)snprintf(task_edit_result(task)->reason, sizeof(task_edit_result(task)->reason),
        "its worker process was killed");
}

static struct engine *begin(void (*run_task)(struct task *task, enum task_job job))
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    engine_begin(engine, 1, builtins);
    engine->config.run_task = run_task;
    engine_open(engine);
    engine_make_topic(engine, "in", 1);
    return engine;
}

static void end(struct engine *engine)
{
    engine_end(engine);
    mem_free(engine);
}

static void produce(struct engine *engine, const char *key, const char *value)
{
    struct engine_record record = { 5, key, value };
    engine_produce(engine, "in", 0, &record, 1);
}

static void expect(struct engine *engine, const char *topic, const char *expected)
{
    char *text = engine_text(engine, topic);
    cr_assert_str_eq(text, expected, "got:\n%s\nexpected:\n%s", text, expected);
    mem_free(text);
}

/* ---- loading --------------------------------------------------------------------------------- */

TEST(processor_changes, a_load_fails_if_create_fails)
{
    static const char *const bad[] = { "word=bad", NULL };
    char error[PROCESSORS_ERROR_SIZE];
    struct engine *engine = begin(NULL);
    cr_assert_eq(engine_load(engine, "builtin:first", NULL, bad, error), -EINVAL);
    cr_assert_str_eq(error, "`create` gave up: no");
    cr_assert_str_eq(engine_info(engine, "sums").state, "");
    cr_assert_eq(engine_end_offset(engine, "out", 0), -1, "a topic was created");
    end(engine);
}

TEST(processor_changes, start_latest_keeps_its_position_without_a_commit)
{
    static const char *const latest[] = { "start=latest", NULL };
    struct engine *engine = begin(NULL);
    produce(engine, "k", "old");
    cr_assert_eq(engine_load(engine, "builtin:first", NULL, latest, NULL), 0);
    produce(engine, "k", "!");
    engine_pass(engine, 100);
    for (int i = 0; i < 2; i++) {
        struct engine_info info = engine_info(engine, "sums");
        cr_assert_str_eq(info.state, "FAILED");
        cr_assert_eq(info.lag, 1, "the lag is %lld", (long long)info.lag);
        cr_assert_eq(info.records, 0);
        engine_crash(engine, true);
        engine_pass(engine, 100);
    }
    end(engine);
}

static void stored(struct write_batch *writes)
{
    write_batch_done(writes);
    mem_free(writes);
}

/* Append a text as a registration has it: its length (u32, little-endian) and its bytes. */
static void put_text(struct out *to, const char *text)
{
    le_put32(out_add(to, 4), (uint32_t)strlen(text));
    out_text(to, text);
}

TEST(processor_changes, a_registration_of_version_1_is_loaded)
{
    struct engine *engine = begin(NULL);
    struct write_batch *writes = mem_zalloc(1, sizeof(*writes));
    struct out value = { 0 };
    *out_add(&value, 1) = 1;
    put_text(&value, "builtin:first");
    put_text(&value, "");
    put_text(&value, "sums");
    le_put32(out_add(&value, 4), 1);
    put_text(&value, "word");
    put_text(&value, "old");
    write_batch_init(writes, stored);
    write_batch_put(writes, STORE_PROCESSOR, bytes_text("before"), bytes_of(value.data, value.len));
    cr_assert_eq(log_commit(engine->storage, writes), 0);
    out_done(&value);
    engine_pass(engine, 1000);
    engine_crash(engine, true);
    produce(engine, "k", "a");
    engine_settle(engine, "before");
    expect(engine, "out", "0 0 5 k=old 1\n");
    end(engine);
}

/* ---- a new version --------------------------------------------------------------------------- */

TEST(processor_changes, a_new_version_keeps_settings_state_and_position)
{
    static const char *const settings[] = { "word=total", "output.out=there", NULL };
    static const char *const changed[] = { "word=now", NULL };
    char error[PROCESSORS_ERROR_SIZE];
    struct engine *engine = begin(NULL);
    cr_assert_eq(engine_replace(engine, "builtin:first", NULL, settings, NULL), 0,
        "nothing to replace is no error");
    produce(engine, "k", "a");
    engine_settle(engine, "sums");
    cr_assert_eq(engine_load(engine, "builtin:first", NULL, NULL, error), -EEXIST);
    cr_assert(strstr(error, "--replace"), "%s", error);
    produce(engine, "k", "b");
    cr_assert_eq(engine_replace(engine, "builtin:first", NULL, changed, error), 0, "%s", error);
    produce(engine, "k", "c");
    engine_settle(engine, "sums");
    engine_crash(engine, true);
    produce(engine, "k", "d");
    engine_settle(engine, "sums");
    char *text = engine_text(engine, "there");
    cr_assert(strstr(text, "0 0 5 k=total 1\n") && strstr(text, " 2\n"), "%s", text);
    cr_assert(strstr(text, "0 2 5 k=now 3\n0 3 5 k=now 4\n"), "%s", text);
    mem_free(text);
    end(engine);
}

TEST(processor_changes, a_refused_version_leaves_the_loaded_one_running)
{
    static const char *const bad[] = { "word=bad", NULL };
    char error[PROCESSORS_ERROR_SIZE];
    struct engine *engine = begin(NULL);
    cr_assert_eq(engine_load(engine, "builtin:first", NULL, NULL, NULL), 0);
    produce(engine, "k", "a");
    engine_settle(engine, "sums");
    cr_assert_eq(engine_replace(engine, "builtin:second", NULL, NULL, error), -EINVAL);
    cr_assert(strstr(error, "--forget"), "%s", error);
    cr_assert_eq(engine_replace(engine, "builtin:first", NULL, bad, error), -EINVAL);
    produce(engine, "k", "b");
    engine_settle(engine, "sums");
    expect(engine, "out", "0 0 5 k=sum 1\n0 1 5 k=sum 2\n");
    /* the way out that the message names */
    cr_assert_eq(engine_unload(engine, "sums", false, NULL), 0);
    cr_assert_eq(engine_load(engine, "builtin:second", NULL, NULL, NULL), -EINVAL);
    cr_assert_eq(engine_unload(engine, "sums", true, error), 0, "%s", error);
    cr_assert_eq(engine_end_offset(engine, "sums-sums-changelog", 0), -1, "a changelog is left");
    cr_assert_eq(engine_load(engine, "builtin:second", NULL, NULL, error), 0, "%s", error);
    cr_assert_eq(engine_unload(engine, "nothing", true, error), -ENOENT);
    end(engine);
}

/* ---- bad records ----------------------------------------------------------------------------- */

TEST(processor_changes, a_failed_processor_can_skip_the_record)
{
    char error[PROCESSORS_ERROR_SIZE];
    struct engine *engine = begin(NULL);
    cr_assert_eq(engine_load(engine, "builtin:first", NULL, NULL, NULL), 0);
    cr_assert_eq(processors_skip(engine->processors, "sums", error, sizeof(error)), -EBUSY);
    produce(engine, "k", "a");
    produce(engine, "k", "!");
    produce(engine, "k", "b");
    engine_settle(engine, "sums");
    struct engine_info info = engine_info(engine, "sums");
    cr_assert_str_eq(info.state, "FAILED");
    cr_assert_eq(info.failed_offset, 1);
    cr_assert(info.lag >= 2, "the lag is %lld", (long long)info.lag);
    cr_assert_eq(processors_skip(engine->processors, "sums", error, sizeof(error)), 1);
    engine_settle(engine, "sums");
    expect(engine, "out", "0 0 5 k=sum 1\n0 1 5 k=sum 2\n");
    expect(engine, "sums.dead", "0 0 5 k=!\n");
    cr_assert_str_eq(engine_info(engine, "sums").state, "RUNNING");
    end(engine);
}

TEST(processor_changes, a_record_that_kills_three_processes_becomes_a_dead_letter)
{
    struct engine *engine = begin(run_dying);
    cr_assert_eq(engine_load(engine, "builtin:first", NULL, NULL, NULL), 0);
    produce(engine, "k", "a");
    engine_settle(engine, "sums");
    produce(engine, "k", "b");
    produce(engine, "k", "!");
    produce(engine, "k", "c");
    engine_settle(engine, "sums");
    expect(engine, "out", "0 0 5 k=sum 1\n0 1 5 k=sum 2\n0 2 5 k=sum 3\n");
    expect(engine, "sums.dead", "0 0 5 k=!\n");
    cr_assert_eq(engine_info(engine, "sums").deaths, 3);
    cr_assert_eq(engine_stop(engine), 0);
    end(engine);
}

TEST(processor_changes, many_records_in_a_row_that_kill_processes_do_not_add_up_to_long_delays)
{
    struct engine_record records[20];
    struct engine *engine = begin(run_dying);
    for (size_t i = 0; i < ARRAY_COUNT(records); i++)
        records[i] = (struct engine_record){ 5, "k", "!" };
    cr_assert_eq(engine_load(engine, "builtin:first", NULL, NULL, NULL), 0);
    engine_produce(engine, "in", 0, records, ARRAY_COUNT(records));
    int64_t began_ns = engine->sim.now_ns;
    engine_settle(engine, "sums");
    cr_assert_eq(engine_info(engine, "sums").deaths, 3 * ARRAY_COUNT(records));
    int64_t ms = (engine->sim.now_ns - began_ns) / CLOCK_NS_PER_MS;
    cr_assert(ms < 2000, "it took %lld ms", (long long)ms);
    end(engine);
}
