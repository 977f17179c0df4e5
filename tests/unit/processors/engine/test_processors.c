/* Processors with a real storage on the simulated machine: loading, running, stopping and
 * restarting. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

#define LIST(type, name, ...) static const type *const name[] = { __VA_ARGS__, NULL }

/* ---- a second module: totals by key, one task per partition ---------------------------------- */

static const mr_in_decl words_in = { sizeof(words_in), MR_IN_STREAM, 0, 0, 0, "words" };
LIST(mr_in_decl, totals_ins, &words_in);
static const mr_out_decl totals_out = { sizeof(totals_out), 0, "totals", 2, 0 };
LIST(mr_out_decl, totals_outs, &totals_out);
static const mr_store_decl totals_store = { sizeof(totals_store), MR_STORE_COUNT, 1, 0, 0, 0, 0,
    "sums" };
LIST(mr_store_decl, totals_stores, &totals_store);

static int totals_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char value[32];
        if (r->value.n && r->value.p[0] == 'x')
            return t->h->fail(t, MR_DEAD, "an x");
        if (r->value.n && r->value.p[0] == '!')
            return t->h->fail(t, MR_FATAL, "a bang");
        int n = snprintf(value, sizeof(value), "%lld", (long long)mr_add(t, 0, r->key, 1));
        mr_emit(t, 0, r->key, mr_bytes(value, (size_t)n));
        t->h->count(t, "words", 1);
    }
    return MR_OK;
}

static const mr_processor totals = { sizeof(totals), 0, "totals", "1", "", totals_ins, totals_outs,
    totals_stores, NULL, NULL, NULL, NULL, totals_batch, NULL };
static const mr_store_decl totals_store_2 = { sizeof(totals_store), MR_STORE_COUNT, 2, 0, 0, 0, 0,
    "sums" };
LIST(mr_store_decl, totals_stores_2, &totals_store_2);
static const mr_processor totals_2 = { sizeof(totals), 0, "newer", "2", "", totals_ins, totals_outs,
    totals_stores_2, NULL, NULL, NULL, NULL, totals_batch, NULL };
LIST(mr_processor, totals_list, &totals, &totals_2);
static const mr_module totals_module = { MR_MAGIC, sizeof(mr_module), MR_ABI_MAJOR, MR_ABI_MINOR, 0,
    0, "totals", "1", "", totals_list, NULL };

static const mr_module *builtins[] = { NULL, &totals_module, NULL };

static struct engine *begin(void)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    builtins[0] = hashtags_module();
    engine_begin(engine, 1, builtins);
    engine_open(engine);
    return engine;
}

static void end(struct engine *engine)
{
    engine_end(engine);
    mem_free(engine);
}

static void expect(struct engine *engine, const char *topic, const char *expected)
{
    char *text = engine_text(engine, topic);
    cr_assert_str_eq(text, expected, "got:\n%s\nexpected:\n%s", text, expected);
    mem_free(text);
}

static void produce_one(struct engine *engine, const char *topic, int32_t partition,
    const char *key, int64_t ts, const char *value)
{
    struct engine_record record = { ts, key, value };
    engine_produce(engine, topic, partition, &record, 1);
}

/* ---- from input to output -------------------------------------------------------------------- */

TEST(processors, hashtags_end_to_end)
{
    struct engine *engine = begin();
    cr_assert_eq(engine_load(engine, "builtin:hashtags", NULL, NULL, NULL), 0);
    /* the topic was created with four partitions */
    cr_assert_eq(engine_end_offset(engine, "posts", 3), 0);
    cr_assert_eq(engine_end_offset(engine, "trending", 0), 0);
    for (int p = 0; p < 4; p++) {
        produce_one(engine, "posts", p, NULL, 100000, "Good #Morning #world");
        produce_one(engine, "posts", p, NULL, 104000, "{\"text\":\"#morning again\"}");
        produce_one(engine, "posts", p, NULL, 112000, "nothing");
    }
    engine_settle(engine, "hashtags");
    expect(engine, "trending",
        "0 0 109999 110000/1={\"window_start\":50000,\"window_end\":110000,\"rank\":1,\"tag\":"
        "\"#morning\",\"count\":8}\n"
        "0 1 109999 110000/2={\"window_start\":50000,\"window_end\":110000,\"rank\":2,\"tag\":"
        "\"#world\",\"count\":4}\n");
    struct engine_info info = engine_info(engine, "hashtags");
    cr_assert_eq(info.records, 12);
    cr_assert_eq(info.emitted, 2);
    cr_assert_eq(info.late, 0);
    cr_assert_eq(info.watermark, 112000);
    cr_assert_eq(info.tasks, 1);
    end(engine);
}

TEST(processors, continues_after_a_restart)
{
    struct engine *engine = begin();
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    for (int i = 0; i < 3; i++) {
        for (int p = 0; p < 4; p++)
            produce_one(engine, "words", p, p % 2 ? "odd" : "even", 10 * i, "w");
        engine_settle(engine, "totals");
        if (i == 0)
            cr_assert_eq(engine_stop(engine), 0);
        else
            engine_crash(engine, i == 2);
        if (i == 0)
            engine_open(engine);
    }
    engine_settle(engine, "totals");
    /* Each partition has its own sum. The order of records from different partitions is not
     * defined. */
    char *text = engine_text(engine, "totals");
    size_t threes = 0, lines = 0;
    for (char *line = text; *line; line = strchr(line, '\n') + 1, lines++)
        threes += strncmp(strchr(line, '='), "=3\n", 3) == 0;
    cr_assert_eq(lines, 12);
    cr_assert_eq(threes, 4);
    mem_free(text);
    cr_assert_eq(engine_info(engine, "totals").tasks, 4);
    cr_assert_eq(engine_info(engine, "totals").records, 12);
    end(engine);
}

/* Return how many syncs the storage requests for 20 write batches of a processor. */
static uint64_t syncs_of_processing(enum durability durability)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    builtins[0] = hashtags_module();
    engine_begin(engine, 1, builtins);
    engine->storage_config.defaults.durability = (int32_t)durability;
    engine_open(engine);
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    produce_one(engine, "words", 0, "a", 0, "w");
    engine_settle(engine, "totals");
    struct storage_stats before = storage_stats(engine->storage);
    for (int i = 1; i <= 20; i++) {
        produce_one(engine, "words", 0, "a", i, "w");
        engine_settle(engine, "totals");
    }
    struct storage_stats after = storage_stats(engine->storage);
    /* The power cut takes the end of the input, of the outputs and of the state together. */
    engine_crash(engine, true);
    engine_settle(engine, "totals");
    produce_one(engine, "words", 0, "a", 21, "w");
    engine_settle(engine, "totals");
    char *text = engine_text(engine, "totals"), last[32];
    (void)snprintf(last, sizeof(last), "=%lld\n", (long long)engine_end_offset(engine, "words", 0));
    cr_assert_str_eq(strrchr(text, '='), last);
    mem_free(text);
    end(engine);
    return after.wal_durable_writes + after.wal_syncs - before.wal_durable_writes -
           before.wal_syncs;
}

TEST(processors, commit_as_durably_as_their_topics_require)
{
    cr_assert_geq(syncs_of_processing(DURABILITY_ACKS), 20);
    cr_assert_leq(syncs_of_processing(DURABILITY_OS), 2); /* those of checkpoints */
}

TEST(processors, dead_letters_are_part_of_the_commit)
{
    struct engine *engine = begin();
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    produce_one(engine, "words", 2, "k", 5, "x-ray");
    produce_one(engine, "words", 2, "k", 6, "w");
    engine_settle(engine, "totals");
    expect(engine, "totals.dead", "2 0 5 k=x-ray\n");
    cr_assert_eq(engine_info(engine, "totals").dead, 1);
    end(engine);
}

/* ---- idle inputs ----------------------------------------------------------------------------- */

TEST(processors, the_last_window_closes_without_new_records)
{
    struct engine *engine = begin();
    cr_assert_eq(engine_load(engine, "builtin:hashtags", NULL, NULL, NULL), 0);
    produce_one(engine, "posts", 1, NULL, 100000, "#a");
    /* the post does not wait for the other partitions, which are empty */
    engine_pass(engine, 50);
    cr_assert_eq(engine_info(engine, "hashtags").lag, 0);
    /* The window ends at 110,000 ms and has a grace period of 2,000 ms, so it closes 12 s after the
     * post. Event time now advances with the clock, starting when the post was processed. */
    engine_pass(engine, 11900);
    cr_assert_eq(engine_end_offset(engine, "trending", 0), 0);
    engine_pass(engine, 100);
    cr_assert_eq(engine_end_offset(engine, "trending", 0), 1);
    engine_pass(engine, 60000);
    /* one result for each window that contains the post */
    cr_assert_eq(engine_end_offset(engine, "trending", 0), 6);
    uint64_t write_batches = engine_info(engine, "hashtags").write_batches;
    engine_pass(engine, 600000);
    /* no more write batches follow */
    cr_assert_eq(engine_info(engine, "hashtags").write_batches, write_batches);
    end(engine);
}

TEST(processors, idle_advance_moves_the_watermark)
{
    static const char *const none[] = { "idle.advance=none", "idle.ms=1s", NULL };
    static const char *const wall[] = { "idle.advance=wallclock", "idle.ms=1s",
        "output.trending=t2", NULL };
    struct engine *engine = begin();
    cr_assert_eq(engine_load(engine, "builtin:hashtags", NULL, none, NULL), 0);
    cr_assert_eq(engine_load(engine, "builtin:hashtags", "second", wall, NULL), 0);
    produce_one(engine, "posts", 1, NULL, 100000, "#a");
    engine_pass(engine, 500000);
    cr_assert_eq(engine_end_offset(engine, "trending", 0), 0);
    cr_assert_eq(engine_end_offset(engine, "t2", 0), 6);
    end(engine);
}

/* ---- loading --------------------------------------------------------------------------------- */

TEST(processors, a_refused_load_reports_why_and_changes_nothing)
{
    static const char *const typo[] = { "idle.mss=5", NULL };
    static const char *const loop[] = { "output.trending=posts", NULL };
    static const char *const bad[] = { "window.hop.size.ms=0", NULL };
    static const struct {
        const char *file, *name;
        const char *const *settings;
        int status;
        const char *error;
    } wrongs[] = {
        { "builtin:nothing", NULL, NULL, -ENOENT, "no built-in module 'nothing'" },
        { "builtin:hashtags", "a/b", NULL, -EINVAL, "not a valid name" },
        { "builtin:hashtags", "..", NULL, -EINVAL, "not a valid name" },
        { "builtin:hashtags", NULL, typo, -EINVAL, "did you mean 'idle.ms'" },
        { "builtin:hashtags", NULL, loop, -EINVAL, "used as input and as output" },
        { "builtin:hashtags", NULL, bad, -EINVAL, "size of 0 ms" },
        { "/nowhere/x.so", NULL, NULL, -ENOENT, "/nowhere/x.so: No such file" },
    };
    char error[PROCESSORS_ERROR_SIZE];
    struct engine *engine = begin();
    for (size_t i = 0; i < ARRAY_COUNT(wrongs); i++) {
        int status = engine_load(engine, wrongs[i].file, wrongs[i].name, wrongs[i].settings, error);
        cr_assert_eq(status, wrongs[i].status, "%zu: %d %s", i, status, error);
        cr_assert(strstr(error, wrongs[i].error), "%zu: '%s'", i, error);
    }
    cr_assert_eq(storage_topic_count(engine->storage), 0);
    cr_assert_eq(engine_load(engine, "builtin:hashtags", NULL, NULL, NULL), 0);
    cr_assert_eq(engine_load(engine, "builtin:hashtags", NULL, NULL, error), -EEXIST);
    cr_assert_eq(engine_load(engine, "builtin:hashtags", "hashtags", NULL, error), -EEXIST);
    cr_assert_eq(engine_unload(engine, "nobody", false, error), -ENOENT);
    end(engine);
}

TEST(processors, unload_keeps_or_deletes_the_state)
{
    struct engine *engine = begin();
    char error[PROCESSORS_ERROR_SIZE];
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    produce_one(engine, "words", 0, "k", 1, "w");
    engine_settle(engine, "totals");
    cr_assert_eq(engine_unload(engine, "totals", false, error), 0, "%s", error);
    cr_assert_str_eq(engine_info(engine, "totals").state, "");
    produce_one(engine, "words", 0, "k", 2, "w");
    engine_pass(engine, 100);
    engine_crash(engine, true); /* a restart does not load the processor again */
    engine_pass(engine, 100);
    cr_assert_str_eq(engine_info(engine, "totals").state, "");
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    produce_one(engine, "words", 0, "k", 3, "w");
    engine_settle(engine, "totals");
    cr_assert_eq(engine_info(engine, "totals").records, 3);
    cr_assert_eq(engine_unload(engine, "totals", true, error), 0, "%s", error);
    cr_assert_eq(engine_end_offset(engine, "totals-sums-changelog", 0), -1);
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    engine_settle(engine, "totals");
    /* all records were read again from the start */
    cr_assert_eq(engine_info(engine, "totals").records, 3);
    char *text = engine_text(engine, "totals");
    cr_assert(strstr(text, " 5 3 k=3\n") && strstr(text, " 3 1 k=1\n"), "%s", text);
    mem_free(text);
    end(engine);
}

TEST(processors, refuses_state_that_differs_from_the_declaration)
{
    struct engine *engine = begin();
    char error[PROCESSORS_ERROR_SIZE];
    cr_assert_eq(engine_load(engine, "builtin:totals", "newer", NULL, NULL), 0);
    produce_one(engine, "words", 0, "k", 1, "w");
    engine_settle(engine, "newer");
    cr_assert_eq(engine_unload(engine, "newer", false, NULL), 0);
    /* Load a processor with the same name, but with another version of its store. */
    LIST(mr_processor, older, &totals);
    static mr_processor renamed;
    static const mr_processor *const list[] = { &renamed, NULL };
    static mr_module old;
    static const mr_module *const others[] = { &old, NULL };
    renamed = *older[0];
    renamed.name = "newer";
    old = totals_module;
    old.processors = list;
    engine->config.builtins = others;
    engine_crash(engine, false);
    cr_assert_eq(engine_load(engine, "builtin:totals", "newer", NULL, error), -EINVAL);
    cr_assert(strstr(error, "was written as kind 2, version 2"), "%s", error);
    cr_assert_str_eq(engine_info(engine, "newer").state, "");
    end(engine);
}

TEST(processors, start_latest_begins_at_the_end)
{
    static const char *const latest[] = { "start=latest", NULL };
    struct engine *engine = begin();
    engine_make_topic(engine, "words", 2);
    produce_one(engine, "words", 0, "k", 1, "w");
    while (engine->in_flight)
        (void)engine_turn(engine);
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", latest, NULL), 0);
    produce_one(engine, "words", 0, "k", 2, "w");
    engine_settle(engine, "totals");
    cr_assert_eq(engine_info(engine, "totals").records, 1);
    end(engine);
}

/* Appends a transactional batch with one record. It is the only batch of this producer. */
static void produce_in(struct engine *engine, int64_t producer, const char *key)
{
    struct engine_record record = { 5, key, "w" };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.producer_id = producer;
    options.producer_epoch = 0;
    options.base_sequence = 0;
    options.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
    engine_produce_as(engine, "words", 0, &record, 1, &options);
}

TEST(processors, only_committed_records_are_processed)
{
    struct engine *engine = begin();
    engine_make_topic(engine, "words", 1);
    produce_one(engine, "words", 0, "plain", 1, "w");
    produce_in(engine, 1, "aborted");
    produce_in(engine, 2, "committed");
    engine_mark(engine, "words", 0, 1, false);
    engine_mark(engine, "words", 0, 2, true);
    produce_in(engine, 3, "open");
    produce_one(engine, "words", 0, "behind", 1, "w");
    while (engine->in_flight)
        (void)engine_turn(engine);
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    engine_settle(engine, "totals");
    cr_assert_eq(engine_info(engine, "totals").records, 2, "plain and committed");
    engine_mark(engine, "words", 0, 3, false);
    engine_settle(engine, "totals");
    cr_assert_eq(engine_info(engine, "totals").records, 3, "and what came behind the open one");
    end(engine);
}

/* ---- failing --------------------------------------------------------------------------------- */

TEST(processors, a_fatal_verdict_fails_only_its_processor)
{
    struct engine *engine = begin();
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    cr_assert_eq(engine_load(engine, "builtin:hashtags", NULL, NULL, NULL), 0);
    produce_one(engine, "words", 0, "k", 1, "w");
    engine_settle(engine, "totals");
    produce_one(engine, "words", 0, "k", 2, "!");
    engine_settle(engine, "totals");
    engine_pass(engine, 100);
    struct engine_info info = engine_info(engine, "totals");
    cr_assert_str_eq(info.state, "FAILED");
    cr_assert(strstr(info.error, "gave up: a bang"), "%s", info.error);
    cr_assert_str_eq(engine_info(engine, "hashtags").state, "RUNNING");
    expect(engine, "totals", "0 0 1 k=1\n");
    /* after the restart the record still exists, and the processor fails again for the same
     * reason */
    engine_crash(engine, false);
    engine_pass(engine, 100);
    cr_assert_str_eq(engine_info(engine, "totals").state, "FAILED");
    cr_assert_eq(engine_unload(engine, "totals", false, NULL), 0);
    end(engine);
}

TEST(processors, reports_deleted_topics)
{
    static const char *const gone[] = { "words", "totals", "totals-sums-changelog" };
    for (size_t i = 0; i < ARRAY_COUNT(gone); i++) {
        struct engine *engine = begin();
        cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
        produce_one(engine, "words", 0, "k", 1, "w");
        engine_settle(engine, "totals");
        engine_delete_topic(engine, gone[i]);
        if (i > 0)
            produce_one(engine, "words", 0, "k", 2, "w");
        engine_pass(engine, 1000);
        struct engine_info info = engine_info(engine, "totals");
        cr_assert_str_eq(info.state, "FAILED");
        cr_assert(strstr(info.error, gone[i]) && strstr(info.error, "deleted"), "%s", info.error);
        cr_assert_eq(engine_unload(engine, "totals", true, NULL), 0);
        end(engine);
    }
}

TEST(processors, lists_processors_that_fail_to_load_at_a_start)
{
    static const mr_module *const nothing[] = { NULL };
    struct engine *engine = begin();
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    engine->config.builtins = nothing;
    engine_crash(engine, false);
    engine_pass(engine, 100);
    struct engine_info info = engine_info(engine, "totals");
    cr_assert_str_eq(info.state, "FAILED");
    cr_assert(strstr(info.error, "no built-in module"), "%s", info.error);
    engine->config.builtins = builtins;
    engine_crash(engine, false);
    engine_pass(engine, 100);
    cr_assert_str_eq(engine_info(engine, "totals").state, "RUNNING");
    end(engine);
}

/* ---- growth ---------------------------------------------------------------------------------- */

TEST(processors, reads_new_partitions)
{
    struct engine *engine = begin();
    engine_make_topic(engine, "words", 1);
    engine_make_topic(engine, "posts", 1);
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    cr_assert_eq(engine_load(engine, "builtin:hashtags", NULL, NULL, NULL), 0);
    produce_one(engine, "words", 0, "k", 1, "w");
    engine_settle(engine, "totals");
    engine_add_partitions(engine, "words", 3);
    engine_add_partitions(engine, "posts", 3);
    for (int p = 0; p < 3; p++) {
        produce_one(engine, "words", p, "k", 2, "w");
        produce_one(engine, "posts", p, NULL, 100000, "#a");
    }
    engine_settle(engine, "totals");
    engine_settle(engine, "hashtags");
    cr_assert_eq(engine_info(engine, "totals").tasks, 1);
    cr_assert_eq(engine_info(engine, "totals").records, 4);
    cr_assert_eq(engine_info(engine, "hashtags").tasks, 1);
    cr_assert_eq(engine_info(engine, "hashtags").position_count, 3);
    end(engine);
}

TEST(processors, trims_changelogs_of_closed_windows)
{
    static const char *const settings[] = { "window.hop.size.ms=10s", "idle.advance=none", NULL };
    struct engine *engine = begin();
    engine_make_topic(engine, "posts", 1);
    cr_assert_eq(engine_load(engine, "builtin:hashtags", NULL, settings, NULL), 0);
    char text[64];
    for (int i = 0; i < 30000; i += 1000) {
        struct engine_record records[1000];
        char values[1000][24];
        for (int j = 0; j < 1000; j++) {
            (void)snprintf(values[j], sizeof(values[j]), "#t%d", i + j);
            records[j] = (struct engine_record){ 1000000 + 10 * (i + j), NULL, values[j] };
        }
        engine_produce(engine, "posts", 0, records, 1000);
        engine_settle(engine, "hashtags");
    }
    struct topic *topic = storage_topic(engine->storage, bytes_text("hashtags-counts-changelog"));
    cr_assert(
        topic->logs[0]->start_offset > 15000, "%lld", (long long)topic->logs[0]->start_offset);
    cr_assert(topic->logs[0]->end_offset >= 30000);
    /* The processor does not need the deleted records. */
    engine_crash(engine, false);
    engine_pass(engine, 1000);
    (void)snprintf(text, sizeof(text), "#t29999");
    produce_one(engine, "posts", 0, NULL, 1310000, text);
    engine_settle(engine, "hashtags");
    char *told = engine_text(engine, "trending");
    cr_assert(strstr(told, "\"window_end\":1300000,\"rank\":10"));
    mem_free(told);
    end(engine);
}

TEST(processors, reports_log_lines_and_counters_of_a_plugin)
{
    struct engine *engine = begin();
    cr_assert_eq(engine_load(engine, "builtin:totals", "totals", NULL, NULL), 0);
    cr_assert(engine_has_logged(engine, "I processor 'totals' (builtin:totals) runs with 4 tasks"));
    produce_one(engine, "words", 0, "k", 2, "!");
    engine_settle(engine, "totals");
    cr_assert(engine_has_logged(engine, "E processor 'totals' failed: `batch` gave up: a bang"));
    end(engine);
}
