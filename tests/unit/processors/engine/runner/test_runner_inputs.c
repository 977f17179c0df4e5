/* When records are processed and windows close: with empty and silent partitions, after a silence,
 * and after the deletion of records. */
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/sim/processors/feature_plugin.h"
#include "tests/test.h"

/* ---- a processor that shows what it gets ----------------------------------------------------- */

static const mr_win_decl ten_s = { sizeof(ten_s), MR_WIN_TUMBLE, 0, 10000, 0, 0, 0, 0, "ten" };
LIST(mr_win_decl, ten_windows, &ten_s);
static const mr_store_decl counts = { sizeof(counts), MR_STORE_WINDOW_COUNT, 1, 0, 0, 0, 0,
    "counts" };
LIST(mr_store_decl, ten_stores, &counts);
static const mr_out_decl one_partition = { sizeof(one_partition), 0, "out", 1, 0 };
LIST(mr_out_decl, probe_outs, &one_partition);

static int probe_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_win_add(t, 0, text("n"), 1);
        if (r->key.p)
            mr_emit(t, 0, r->key, r->value);
    }
    return MR_OK;
}

static int probe_window(mr_task *t, const mr_window *w, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));)
        emit_number(t, text("window"), w->end == 110000 ? "first" : "later", r->num);
    return MR_OK;
}

static const mr_processor probe = { sizeof(probe), MR_P_ONE_TASK, "probe", "1", "", ins, probe_outs,
    ten_stores, ten_windows, NULL, NULL, NULL, probe_batch, probe_window };
LIST(mr_processor, probe_list, &probe);
static const mr_module probe_module = { MR_MAGIC, sizeof(mr_module), MR_ABI_MAJOR, MR_ABI_MINOR, 0,
    0, "probe", "1", "", probe_list, NULL };
static const mr_module *const builtins[] = { &probe_module, NULL };

static struct engine *begin(const char *const *settings)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    engine_begin(engine, 1, builtins);
    engine_open(engine);
    engine_make_topic(engine, "in", 4);
    cr_assert_eq(engine_load(engine, "builtin:probe", NULL, settings, NULL), 0);
    return engine;
}

static void end(struct engine *engine)
{
    engine_end(engine);
    mem_free(engine);
}

static void produce_one(struct engine *engine, int32_t partition, int64_t ts, const char *key)
{
    struct engine_record record = { ts, key, "" };
    engine_produce(engine, "in", partition, &record, 1);
}

/* Expect the output to have `count` records. */
static void expect_rows(struct engine *engine, int64_t count)
{
    char *text = engine_text(engine, "out");
    cr_assert_eq(engine_end_offset(engine, "out", 0), count, "expected %lld rows, got:\n%s",
        (long long)count, text);
    mem_free(text);
}

/* Expect the text to be in the output. */
static void expect_text(struct engine *engine, const char *expected)
{
    char *text = engine_text(engine, "out");
    cr_assert(strstr(text, expected), "'%s' is not in:\n%s", expected, text);
    mem_free(text);
}

/* ---- waiting --------------------------------------------------------------------------------- */

TEST(runner_inputs, records_do_not_wait_for_empty_partitions)
{
    struct engine *engine = begin(NULL);
    produce_one(engine, 2, 100000, "a");
    engine_pass(engine, 20);
    expect_rows(engine, 1);
    end(engine);
}

TEST(runner_inputs, silent_partitions_are_waited_for_only_once)
{
    static const char *const settings[] = { "idle.advance=none", NULL };
    struct engine *engine = begin(settings);
    for (int p = 0; p < 4; p++) {
        produce_one(engine, p, 100000, NULL);
        produce_one(engine, p, 120000 + 20000 * p, NULL);
    }
    engine_pass(engine, 4900);
    expect_rows(engine, 1); /* all partitions have passed the end of the first window */
    engine_pass(engine, 200);
    /* The windows of partitions 0 to 2 are closed, although each of them held back the others. */
    expect_rows(engine, 4);
    end(engine);
}

TEST(runner_inputs, a_corrected_wall_clock_closes_windows_without_a_record)
{
    static const char *const settings[] = { "idle.advance=wallclock", NULL };
    struct engine *engine = begin(settings);
    int64_t now_ms = sim_true_ms(&engine->sim);
    sim_jump(&engine->sim, -now_ms);
    produce_one(engine, 0, now_ms, NULL);
    engine_pass(engine, 70000);
    expect_rows(engine, 0);
    sim_calm_clock(&engine->sim);
    engine_pass(engine, 61000);
    expect_rows(engine, 1);
    end(engine);
}

/* Produce 100 records within 100 s of event time in one partition. */
static void produce_burst(struct engine *engine, int32_t partition, int64_t from)
{
    struct engine_record records[100];
    for (int i = 0; i < 100; i++)
        records[i] = (struct engine_record){ from + 1000 * i, NULL, "" };
    engine_produce(engine, "in", partition, records, 100);
}

TEST(runner_inputs, no_record_of_a_burst_after_a_silence_is_late)
{
    struct engine *engine = begin(NULL);
    for (int burst = 1; burst <= 3; burst++) {
        engine_pass(engine, 20000);
        for (int p = 3; p >= 0; p--) {
            produce_burst(engine, p, 200000 * burst + p);
            engine_pass(engine, 1000);
        }
    }
    engine_pass(engine, 60000);
    cr_assert_eq(engine_info(engine, "probe").records, 1200);
    cr_assert_eq(engine_info(engine, "probe").late, 0);
    expect_rows(engine, 30);
    char *text = engine_text(engine, "out");
    for (char *line = text; *line; line = strchr(line, '\n') + 1)
        cr_assert(strncmp(strchr(line, '='), "=later 40\n", 10) == 0, "%s", line);
    mem_free(text);
    end(engine);
}

/* A partition that gets one record every two hours does not hold the others back each time. */
TEST(runner_inputs, a_single_record_after_a_long_pause_delays_no_window)
{
    enum { TWO_HOURS = 2 * 3600000 };
    struct engine *engine = begin(NULL);
    produce_one(engine, 1, 100000, NULL);
    produce_one(engine, 1, 100001, NULL);
    for (int i = 0; i < 10; i++) {
        produce_one(engine, 0, TWO_HOURS + i, NULL);
        engine_pass(engine, 1000);
    }
    expect_rows(engine, 1);
    produce_one(engine, 1, TWO_HOURS + 10, NULL);
    engine_pass(engine, 50);
    produce_one(engine, 0, TWO_HOURS + 20000, NULL);
    engine_pass(engine, 50);
    expect_rows(engine, 2);
    expect_text(engine, "window=later 11\n");
    end(engine);
}

TEST(runner_inputs, a_time_in_the_far_future_closes_no_window)
{
    struct engine *engine = begin(NULL);
    produce_one(engine, 0, 100000, NULL);
    produce_one(engine, 0, INT64_C(253402300799000), NULL);
    engine_pass(engine, 9900);
    expect_rows(engine, 0);
    engine_pass(engine, 200);
    expect_text(engine, "window=first 1\n");
    produce_one(engine, 0, 110100, NULL);
    engine_pass(engine, 60000);
    expect_rows(engine, 2);
    cr_assert_eq(engine_info(engine, "probe").late, 0);
    cr_assert(engine_has_logged(engine, "in-0 at offset 1 has the time 253402300799000"));
    end(engine);
}

/* ---- deleted records ------------------------------------------------------------------------- */

static void produce_letters(struct engine *engine)
{
    static const struct engine_record records[] = { { 1, "a", "" }, { 2, "b", "" }, { 3, "c", "" },
        { 4, "d", "" }, { 5, "e", "" } };
    engine_produce(engine, "in", 0, records, 5);
}

static bool note_warning(void *warns, const struct processors_info *info)
{
    *(bool *)warns = info->warning_count == 1 &&
                     strcmp(info->warnings[0].kind, "deleted_input") == 0 &&
                     strstr(info->warning, "lack 3 offsets");
    return true;
}

static void expect_only_last(struct engine *engine)
{
    bool warns = false;
    processors_each(engine->processors, note_warning, &warns);
    cr_assert(warns);
    char *text = engine_text(engine, "out");
    cr_assert_str_eq(text, "0 0 1 first=\n0 1 4 d=\n0 2 5 e=\n");
    mem_free(text);
    cr_assert(engine_has_logged(engine,
        "W processor 'probe': 3 records of in-0, from offset 1 on, were deleted before they were "
        "processed"));
    cr_assert_eq(engine_info(engine, "probe").lag, 0);
}

TEST(runner_inputs, records_that_were_deleted_while_it_was_unloaded_are_skipped)
{
    struct engine *engine = begin(NULL);
    produce_one(engine, 0, 1, "first");
    engine_settle(engine, "probe");
    cr_assert_eq(engine_unload(engine, "probe", false, NULL), 0);
    produce_letters(engine);
    engine_pass(engine, 10);
    engine_delete_records(engine, "in", 0, 4);
    cr_assert_eq(engine_load(engine, "builtin:probe", NULL, NULL, NULL), 0);
    engine_pass(engine, 100);
    expect_only_last(engine);
    end(engine);
}

TEST(runner_inputs, records_that_were_read_but_then_deleted_are_skipped)
{
    static const char *const settings[] = { "commit.interval.ms=1s", NULL };
    struct engine *engine = begin(settings);
    engine_pass(engine, 2000);
    produce_one(engine, 0, 1, "first");
    engine_pass(engine, 100);
    expect_rows(engine, 1);
    produce_letters(engine); /* read at once, but processed only after the interval */
    engine_pass(engine, 100);
    engine_delete_records(engine, "in", 0, 4);
    engine_pass(engine, 2000);
    expect_only_last(engine);
    end(engine);
}
