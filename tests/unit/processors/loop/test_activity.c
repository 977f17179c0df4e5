/* Which partitions hold windows open: those with open transactions, and silent ones if results come
 * as changes. See SILENT PARTITIONS in task.h. sim_time.c has random inputs. */
#include "processors/loop/activity.h"
#include "tests/unit/processors/engine/internal_modules.h"

enum { DAY_MS = 24 * 3600 * 1000 };

static const char *const changes[] = { "window.ten.emit=changes", NULL };
/* The same windows in one task and behind an internal topic, and the processors that have them. */
static const struct {
    const char *file, *name;
} both_ways[] = { { "builtin:one", "single" }, { "builtin:two", "count" } };

static struct engine *begin_loaded(size_t way, const char *const *settings)
{
    struct engine *engine = begin(1);
    load(engine, both_ways[way].file, settings);
    return engine;
}

static bool has_result(struct engine *engine, const char *result)
{
    char *text = engine_text(engine, "counts");
    bool found = strstr(text, result);
    mem_free(text);
    return found;
}

/* Let partition 0 reach a time, and wait until the other partitions are idle. */
static void advance(struct engine *engine, int64_t ts)
{
    produce(engine, 0, ts, "go");
    produce(engine, 0, ts, "go");
    engine_pass(engine, 30000);
}

TEST(activity, an_open_transaction_holds_windows_open)
{
    for (size_t way = 0; way < ARRAY_COUNT(both_ways); way++) {
        struct engine *engine = begin_loaded(way, NULL);
        struct batch_options options = batch_options_plain(CODEC_NONE);
        options.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
        options.producer_id = options.producer_epoch = options.base_sequence = 0;
        produce(engine, 0, 1000, "a");
        engine_produce_as(
            engine, "lines", 1, &(struct engine_record){ 2000, NULL, "a" }, 1, &options);
        advance(engine, 50000);
        expect(engine, "counts", "");
        engine_mark(engine, "lines", 1, 0, true);
        engine_pass(engine, 60000);
        expect(engine, "counts", "a=0000000: 2\ngo=0050000: 2\n");
        end(engine);
    }
}

TEST(activity, a_steady_flow_does_not_wait_for_empty_partitions_for_ever)
{
    for (size_t way = 0; way < ARRAY_COUNT(both_ways); way++) {
        struct engine *engine = begin_loaded(way, NULL);
        for (int64_t second = 0; second < 20; second++) {
            produce(engine, 0, 1000 * second, "a");
            engine_pass(engine, 1000);
        }
        expect(engine, "counts", "a=0000000: 10\n");
        end(engine);
    }
}

TEST(activity, with_changes_a_partition_can_be_cut_off_for_a_week)
{
    for (size_t way = 0; way < ARRAY_COUNT(both_ways); way++) {
        struct engine *engine = begin_loaded(way, changes);
        advance(engine, 1000);
        advance(engine, INT64_C(7) * DAY_MS - 30000);
        engine_crash(engine, true);
        engine_pass(engine, 30000);
        produce(engine, 1, 2000, "go");
        engine_pass(engine, 30000);
        cr_assert(has_result(engine, "go=0000000: 3"));
        cr_assert_eq(engine_info(engine, both_ways[way].name).late, 0);

        advance(engine, INT64_C(7) * DAY_MS + 20000);
        produce(engine, 2, 3000, "go");
        produce(engine, 2, 80000, "kept");
        engine_pass(engine, 30000);
        cr_assert(!has_result(engine, "go=0000000: 4") && has_result(engine, "kept=0080000: 1"));
        cr_assert_eq(engine_info(engine, both_ways[way].name).late, 1);
        end(engine);
    }
}

TEST(activity, settings_say_how_long_a_silent_partition_counts)
{
    static const struct {
        const char *settings[3];
        uint64_t late;
    } cases[] = {
        { { "window.ten.emit=changes", "idle.ms=5s" }, 1 },
        { { "window.ten.emit=changes", "idle.advance=elapsed" }, 1 },
        { { "window.ten.emit=changes", "idle.hold.max=1m" }, 1 },
        { { "window.ten.emit=changes", "idle.hold.max=2m" }, 0 },
        { { "idle.hold.max=2m" }, 0 },
        { { "idle.advance=none" }, 1 },
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct engine *engine = begin_loaded(0, cases[i].settings);
        advance(engine, 100000);
        produce(engine, 1, 2000, "a");
        engine_pass(engine, 1000);
        cr_assert_eq(engine_info(engine, "single").late, cases[i].late, "case %zu", i);
        end(engine);
    }
}

/* Fill windows of partition 0 with far more than 64 KiB of words, which hardly compress. Returns
 * the time after them. */
static int64_t fill_windows(struct engine *engine)
{
    enum { WINDOWS = 12, WORDS = 100, WORD_SIZE = 200 };
    struct random random = random_seeded(1);
    char line[WORDS * WORD_SIZE];
    advance(engine, 0);
    for (int64_t window = 1; window <= WINDOWS; window++) {
        for (size_t i = 0; i < sizeof(line); i++)
            line[i] = (char)(i % WORD_SIZE ? 'a' + random_below(&random, 26) : ' ');
        line[sizeof(line) - 1] = '\0';
        produce(engine, 0, 10000 * window, line);
        engine_pass(engine, 1000);
    }
    advance(engine, INT64_C(10000) * (WINDOWS + 1));
    return INT64_C(10000) * (WINDOWS + 1);
}

TEST(activity, state_on_disk_does_not_end_the_hold)
{
    static const char *const settings[] = { "window.ten.emit=changes", "state.bytes.max=64k",
        NULL };
    for (size_t way = 0; way < ARRAY_COUNT(both_ways); way++) {
        struct engine *engine = begin_loaded(way, settings);
        (void)fill_windows(engine);
        cr_assert(engine_has_files(engine, both_ways[way].name));
        produce(engine, 1, 2000, "go");
        engine_pass(engine, 1000);
        struct engine_info info = engine_info(engine, both_ways[way].name);
        cr_assert_str_empty(info.warning);
        cr_assert_eq(info.late, 0);
        cr_assert(has_result(engine, "go=0000000: 3"), "%s", info.error);
        end(engine);
    }
}

TEST(activity, the_hold_ends_with_a_warning_before_the_files_are_too_large)
{
    static const char *const settings[] = { "window.ten.emit=changes", "state.bytes.max=64k",
        "state.disk.max=400k", NULL };
    struct engine *engine = begin_loaded(0, settings);
    int64_t now = fill_windows(engine);
    produce(engine, 1, 2000, "go");
    engine_pass(engine, 1000);
    struct engine_info info = engine_info(engine, "single");
    cr_assert_str_eq(info.state, "RUNNING", "%s", info.error);
    cr_assert(strstr(info.warning, "late: its state takes more than half"), "%s", info.warning);
    cr_assert_eq(info.late, 1);

    for (int32_t partition = 1; partition < PARTITIONS; partition++) {
        produce(engine, partition, now, "go");
        produce(engine, partition, now, "go"); /* confirms the first time of a partition */
    }
    engine_pass(engine, 1000);
    cr_assert_null(strstr(engine_info(engine, "single").warning, "silent partitions"));
    end(engine);
}

TEST(activity, the_hold_ends_before_a_key_has_too_many_sessions)
{
    enum { BATCH = 200, BATCHES = 3 };
    static const char *const settings[] = {
        "sql=CREATE STREAM lines (line VARCHAR) WITH (format = "
        "'raw'); CREATE TABLE visits AS SELECT COUNT(*) AS n "
        "FROM TABLE(SESSION(TABLE lines, DESCRIPTOR(_ts), "
        "INTERVAL '1' SECOND)) GROUP BY window_start, window_end",
        NULL
    };
    struct engine *engine = begin(1);
    struct engine_record records[BATCH];
    load(engine, "builtin:sql", settings);
    for (int64_t i = 0; i < (int64_t)BATCH * BATCHES; i++) {
        records[i % BATCH] = (struct engine_record){ 2000 * i, NULL, "x" };
        if (i % BATCH < BATCH - 1)
            continue;
        engine_produce(engine, "lines", 0, records, BATCH);
        engine_pass(engine, 30000);
    }
    advance(engine, INT64_C(2000) * BATCH * BATCHES);
    cr_assert(strstr(engine_info(engine, "visits").warning, "too many open sessions"));
    end(engine);
}

/* The results of the first windows must close, because the next processor waits for them. */
TEST(activity, a_writer_of_changes_does_not_stall_a_reader_of_final_results)
{
    static const char *const settings[] = { "window.ten.emit=changes", NULL };
    struct engine *engine = begin(1);
    load(engine, "builtin:chain", settings);
    produce(engine, 0, 1000, "a");
    engine_pass(engine, 200000);
    expect(engine, "sums", "a=0000000: 2\n"); /* the early and the final result */
    cr_assert_eq(engine_info(engine, "sums").late, 0);
    end(engine);
}

TEST(activity, early_results_have_the_newest_time_in_their_window)
{
    struct engine *engine = begin_loaded(0, changes);
    produce(engine, 0, 1000, "a");
    engine_pass(engine, 100);
    produce(engine, 0, 11000, "b");
    engine_pass(engine, 100);
    produce(engine, 0, 2000, "a");
    engine_pass(engine, 100);
    char *text = engine_text(engine, "counts");
    cr_assert_str_eq(
        text, "0 0 1000 a=0000000: 1\n0 1 11000 b=0010000: 1\n0 2 9999 a=0000000: 2\n");
    mem_free(text);
    end(engine);
}

TEST(activity, an_idle_task_with_files_takes_steps_to_measure_them)
{
    const struct task_result result = { .status = TASK_IDLE, .next_wall_ms = INT64_MAX };
    struct task_loop loop = { .result = &result, .usage.disk = 1 };
    const int64_t second = 1000000000;
    (void)task_loop_end_step(&loop, 0);
    cr_assert_eq(activity_wall_timer(&loop, 0, 0), second);
    cr_assert(!loop.step_needed);
    (void)activity_wall_timer(&loop, second, 0);
    cr_assert(loop.step_needed);
    (void)task_loop_end_step(&loop, second);
    cr_assert_eq(activity_wall_timer(&loop, second, 0), 3 * second);
    loop.usage.disk = 0;
    (void)task_loop_end_step(&loop, 3 * second);
    cr_assert_eq(activity_wall_timer(&loop, 3 * second, 0), INT64_MAX);
}
