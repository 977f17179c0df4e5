/* Time is the same for a query in one task and in several, also with pauses, silent partitions and
 * open transactions. test_live_fuzz.c compares them for random queries. */
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

#define COUNTS                                                                                     \
    "SELECT COUNT(*) AS c FROM TUMBLE(TABLE e, DESCRIPTOR(_ts), INTERVAL '2' SECOND) GROUP BY k, " \
    "window_start"

enum { START_MS = 1000000, PARTITIONS = 4, IDLE_MS = 5000 };

/* With 2, each task has two partitions. */
static const int task_counts[] = { 1, 2, PARTITIONS };

static void load(struct engine *engine, int tasks, const char *query, const char *setting)
{
    char error[PROCESSORS_ERROR_SIZE] = "";
    char *script = mem_printf(
        "sql=CREATE STREAM e (k VARCHAR); CREATE TABLE o WITH (partitions = 1, tasks = %d) AS %s",
        tasks, query);
    const char *const settings[] = { script, setting, NULL };
    cr_assert_eq(engine_replace(engine, "builtin:sql", NULL, settings, error), 0, "%s", error);
    mem_free(script);
}

static struct engine *begin(int tasks, const char *query, const char *setting)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    engine_begin(engine, 1, NULL);
    engine_open(engine);
    engine_make_topic(engine, "e", PARTITIONS);
    load(engine, tasks, query, setting);
    return engine;
}

static void produce(struct engine *engine, int32_t partition, int64_t ms)
{
    const struct engine_record record = { START_MS + ms, NULL, "{\"k\":\"x\"}" };
    engine_produce(engine, "e", partition, &record, 1);
}

static bool has_count(struct engine *engine, int count)
{
    char *text = engine_text(engine, "o"), *value = mem_printf("={\"c\":%d}", count);
    bool found = strstr(text, value);
    mem_free(value);
    mem_free(text);
    return found;
}

/* Check that the query has written a count and has nothing left to do, and free the engine. */
static void end(struct engine *engine, int count, uint64_t late)
{
    struct engine_info info = engine_info(engine, "o");
    cr_expect_str_eq(info.error, "", "%s", info.error);
    cr_expect(has_count(engine, count), "%d tasks: no count of %d", info.tasks, count);
    cr_expect_eq(info.late, late, "%d tasks: %d late", info.tasks, (int)info.late);
    cr_expect_eq(info.lag, 0, "%d tasks: a lag of %d", info.tasks, (int)info.lag);
    engine_end(engine);
    mem_free(engine);
}

TEST(live_tasks, partitions_that_take_turns_do_not_advance_the_time)
{
    for (size_t i = 0; i < ARRAY_COUNT(task_counts); i++) {
        struct engine *engine = begin(task_counts[i], COUNTS " EMIT FINAL", NULL);
        for (int n = 0; n < 12; n++) {
            produce(engine, n % PARTITIONS, n * INT64_C(100));
            engine_pass(engine, IDLE_MS - 1000);
        }
        engine_pass(engine, 30000);
        end(engine, 12, 0);
    }
}

/* With 2 tasks, the first one has the partitions 0 and 2. */
TEST(live_tasks, a_partition_that_ends_its_silence_holds_the_time_again)
{
    for (size_t i = 0; i < ARRAY_COUNT(task_counts); i++) {
        struct engine *engine = begin(task_counts[i], COUNTS " EMIT FINAL", NULL);
        for (int n = 0; n < 20; n++) {
            if (n < 2 || n >= 12)
                produce(engine, 0, n);
            produce(engine, 1, n < 14 ? n : 60000);
            produce(engine, 2, 60000);
            engine_pass(engine, 1000);
        }
        engine_pass(engine, 30000);
        end(engine, 10 + 14, 0);
    }
}

TEST(live_tasks, an_added_partition_holds_the_time)
{
    for (size_t i = 0; i < ARRAY_COUNT(task_counts); i++) {
        struct engine *engine = begin(task_counts[i], COUNTS " EMIT FINAL", NULL);
        for (int32_t n = 0; n < 2 * PARTITIONS; n++)
            produce(engine, n % PARTITIONS, n % PARTITIONS == 1 ? 0 : 60000);
        engine_pass(engine, 1000);
        engine_add_partitions(engine, "e", PARTITIONS + 1);
        for (int n = 0; n < 5; n++) {
            engine_pass(engine, 1000);
            produce(engine, 1, 60000);
            produce(engine, PARTITIONS, n);
        }
        engine_pass(engine, 30000);
        end(engine, 2 + 5, 0);
    }
}

TEST(live_tasks, a_silence_closes_a_window_at_the_same_time)
{
    for (size_t i = 0; i < ARRAY_COUNT(task_counts); i++) {
        struct engine *engine = begin(task_counts[i], COUNTS " EMIT FINAL", NULL);
        produce(engine, 1, 0);
        engine_pass(engine, IDLE_MS - 500);
        cr_expect(!has_count(engine, 1));
        engine_pass(engine, 1000);
        cr_expect(has_count(engine, 1), "%d tasks", task_counts[i]);
        produce(engine, 2, 100);
        engine_pass(engine, 1000);
        end(engine, 1, 1);
    }
}

TEST(live_tasks, an_open_transaction_wakes_an_idle_task)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    options.attributes = BATCH_ATTRIBUTE_TRANSACTIONAL;
    options.producer_id = options.producer_epoch = options.base_sequence = 0;
    for (size_t i = 0; i < ARRAY_COUNT(task_counts); i++) {
        struct engine *engine = begin(task_counts[i], COUNTS " EMIT FINAL", NULL);
        const struct engine_record record = { START_MS, NULL, "{\"k\":\"x\"}" };
        engine_pass(engine, 30000);
        engine_produce_as(engine, "e", 1, &record, 1, &options);
        produce(engine, 0, 0);
        produce(engine, 0, 50000);
        engine_pass(engine, 30000);
        engine_crash(engine, false);
        engine_pass(engine, 30000);
        engine_mark(engine, "e", 1, 0, true);
        engine_pass(engine, 30000);
        end(engine, 2, 0);
    }
}

TEST(live_tasks, changes_wait_for_a_partition_that_is_cut_off)
{
    for (size_t i = 0; i < ARRAY_COUNT(task_counts); i++) {
        struct engine *engine = begin(task_counts[i], COUNTS, NULL);
        produce(engine, 3, 0);
        for (int64_t ms = 10000; ms < 60000; ms += 2000) {
            for (int32_t partition = 0; partition < 3; partition++)
                produce(engine, partition, ms);
            engine_pass(engine, 2000);
        }
        cr_expect_eq(engine_info(engine, "o").lag, 0, "%d tasks", task_counts[i]);
        engine_crash(engine, true);
        engine_pass(engine, 30000);
        produce(engine, 3, 100);
        engine_pass(engine, 30000);
        end(engine, 2, 0);
    }
}

/* Let partitions with random speeds and pauses feed a query. Returns the number of late records. */
static uint64_t count_late(int tasks, const char *query, uint64_t seed)
{
    /* No multiple of the pause is near IDLE_MS or twice that, where chance would decide. */
    enum { PAUSE_MS = 1500, RECORDS = 40 };
    struct engine *engine = begin(tasks, query, NULL);
    struct random random = random_seeded(seed);
    int64_t times[PARTITIONS] = { 0 };
    for (int n = 0; n < RECORDS; n++) {
        uint64_t partition = random_below(&random, 1 + random_below(&random, PARTITIONS));
        times[partition] += 200 * (int64_t)random_below(&random, 5 * (partition + 1));
        produce(engine, (int32_t)partition, times[partition] + 100);
        engine_pass(engine, random_chance(&random, 1, 15) ? 4 * PAUSE_MS : PAUSE_MS);
    }
    engine_pass(engine, 30000);
    struct engine_info info = engine_info(engine, "o");
    cr_expect(info.records == RECORDS && info.lag == 0, "seed %d, %d tasks", (int)seed, tasks);
    engine_end(engine);
    mem_free(engine);
    return info.late;
}

TEST(live_tasks, no_window_closes_earlier_than_with_one_task)
{
    uint64_t all = 0;
    for (uint64_t seed = 1; seed <= 12; seed++) {
        uint64_t one = count_late(1, COUNTS " EMIT FINAL", seed);
        for (size_t i = 1; i < ARRAY_COUNT(task_counts); i++) {
            uint64_t many = count_late(task_counts[i], COUNTS " EMIT FINAL", seed);
            cr_expect_leq(many, one, "seed %d, %d tasks: %d late, not %d", (int)seed,
                task_counts[i], (int)many, (int)one);
            cr_expect_eq(count_late(task_counts[i], COUNTS, seed), 0, "seed %d", (int)seed);
        }
        all += one;
    }
    cr_expect_gt(all, 0);
}

/* The query is paused after each turn of the record's way to its group. */
TEST(live_tasks, start_latest_skips_no_rows_between_the_tasks)
{
    static const char query[] = "SELECT COUNT(*) AS c FROM e GROUP BY k";
    bool arrived = false;
    for (int turns = 0; !arrived; turns++) {
        struct engine *engine = begin(PARTITIONS, query, "start=latest");
        engine_pass(engine, 1000);
        produce(engine, 0, 0);
        for (int i = 0; i < turns; i++)
            cr_assert(engine_turn(engine));
        arrived = has_count(engine, 1);
        cr_assert_eq(engine_unload(engine, "o", false, NULL), 0);
        load(engine, PARTITIONS, query, "start=latest");
        engine_pass(engine, 1000);
        end(engine, 1, 0);
    }
}
