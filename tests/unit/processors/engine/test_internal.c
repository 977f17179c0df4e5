/*
 * Internal topics: the modules `two` and `one` (internal_modules.h) must have the same windows and
 * the same late records, whatever the order in which records arrive.
 */
#include "processors/task/proxy.h"
#include "tests/unit/processors/engine/internal_modules.h"

/* ---- tests ----------------------------------------------------------------------------------- */

TEST(internal, words_reach_the_counter_through_a_topic_of_their_own)
{
    struct engine *engine = begin(1);
    load(engine, "builtin:two", NULL);
    produce(engine, 0, 1000, "a b a");
    produce(engine, 1, 2000, "b c");
    for (int p = 0; p < PARTITIONS; p++) {
        produce(engine, p, 12999, "d");
        produce(engine, p, 13000, "d");
    }
    engine_pass(engine, 1000);
    expect(engine, "counts", "a=0000000: 2\nb=0000000: 2\nc=0000000: 1\n");
    cr_assert_eq(
        storage_topic(engine->storage, bytes_text("two-words-repartition"))->log_count, PARTITIONS);
    cr_assert_eq(engine_info(engine, "count").tasks, PARTITIONS);
    cr_assert_eq(engine_info(engine, "count").lag, 0);
    end(engine);
}

/* Produce the records of all partitions in a random order, in small batches, while the processors
 * run. Partition 0 gets them much faster than the last one. `crashes`: sometimes kill the broker or
 * cut the power. */
static void produce_all(
    struct engine *engine, const struct stream *stream, struct random *random, bool crashes)
{
    for (size_t left = PARTITIONS; left > 0;) {
        left = 0;
        for (int p = 0; p < PARTITIONS; p++) {
            int64_t at = engine_end_offset(engine, "lines", p),
                    size = random_between(random, 0, 40);
            size = size < RECORDS - at ? size : RECORDS - at;
            left += at < RECORDS;
            if (size && random_chance(random, 1, 2 + 3 * (uint32_t)p))
                engine_produce(engine, "lines", p, stream->records[p] + at, (size_t)size);
        }
        engine_pass(engine, random_between(random, 0, 50));
        if (crashes && random_chance(random, 1, 15))
            engine_crash(engine, random_chance(random, 1, 2));
    }
}

/* Produce each record at its time, with the silences of the stream. */
static void produce_live(
    struct engine *engine, const struct stream *stream, struct random *random, bool crashes)
{
    int64_t begin_ns = engine->sim.now_ns;
    for (size_t left = PARTITIONS; left > 0;) {
        int64_t now_ms = (engine->sim.now_ns - begin_ns) / CLOCK_NS_PER_MS;
        left = 0;
        for (int p = 0; p < PARTITIONS; p++) {
            int64_t at = engine_end_offset(engine, "lines", p), count = 0;
            while (at + count < RECORDS && stream->at_ms[p][at + count] <= now_ms)
                count++;
            if (count)
                engine_produce(engine, "lines", p, stream->records[p] + at, (size_t)count);
            left += at + count < RECORDS;
        }
        engine_pass(engine, random_between(random, 10, 100));
        if (crashes && random_chance(random, 1, 300))
            engine_crash(engine, random_chance(random, 1, 2));
    }
}

static struct random deaths; /* decides which jobs the worker process does not survive */

/* Run a job as a worker process would that sometimes dies. */
static void run_dying(struct task *task, enum task_job job)
{
    task_run(task, job);
    if ((job != TASK_STEP && job != TASK_RESTORE) || !random_chance(&deaths, 1, 40))
        return;
    task_edit_result(task)->status = TASK_LOST;
    (void)snprintf(task_edit_result(task)->reason, sizeof(task_edit_result(task)->reason),
        "its worker process was killed");
}

typedef void produce_stream(
    struct engine *engine, const struct stream *stream, struct random *random, bool crashes);

/* Compare the modules `two` and `one` with the same input. */
static void compare(uint64_t seed, produce_stream *feed, bool crashes, bool dying)
{
    static const char *const settings[] = { "output.counts=expected", NULL };
    struct stream *stream = mem_alloc(sizeof(*stream));
    struct random random = random_seeded(seed);
    struct engine *engine = begin(seed);
    stream_make(stream, seed, true);
    if (dying) {
        deaths = random_seeded(seed);
        engine->config.run_task = run_dying;
        engine_crash(engine, false);
    }
    load(engine, "builtin:two", NULL);
    load(engine, "builtin:one", settings);
    feed(engine, stream, &random, crashes);
    engine_settle(engine, "single");
    engine_settle(engine, "split");
    engine_settle(engine, "count");
    engine_pass(engine, 60000); /* all windows close */
    char *expected = results(engine, "expected");
    cr_assert(strlen(expected) > 1000);
    expect(engine, "counts", expected);
    cr_assert(engine_info(engine, "single").late > 0);
    cr_assert_eq(engine_info(engine, "count").deaths > 0, dying);
    cr_assert_eq(engine_info(engine, "count").late, engine_info(engine, "single").late);
    mem_free(expected);
    mem_free(stream);
    end(engine);
}

TEST(internal, windows_do_not_depend_on_the_order_in_which_records_arrive)
{
    for (uint64_t seed = 1; seed <= 2; seed++)
        compare(seed, produce_all, false, false);
}

TEST(internal, windows_do_not_depend_on_crashes)
{
    for (uint64_t seed = 1; seed <= 2; seed++)
        compare(seed, produce_all, true, false);
}

TEST(internal, windows_do_not_depend_on_dying_workers)
{
    for (uint64_t seed = 1; seed <= 2; seed++)
        compare(seed, produce_all, false, true);
}

TEST(internal, windows_do_not_depend_on_silences)
{
    compare(1, produce_live, false, false);
    compare(2, produce_live, true, false);
}

/* Return the results of 10 s summed over each minute. Frees `text`. */
static char *sum_minutes(char *text)
{
    struct out sums = { 0 };
    char key[64] = "";
    long long minute_of = -1, total = 0;
    for (char *line = strtok(text, "\n");; line = strtok(NULL, "\n")) {
        char own[64] = "";
        long long start = 0, number = 0;
        if (line)
            cr_assert_eq(sscanf(line, "%63[^=]=%lld: %lld", own, &start, &number), 3);
        if (total && (strcmp(own, key) != 0 || start / 60000 != minute_of)) {
            out_printf(&sums, "%s=%07lld: %lld\n", key, minute_of * 60000, total);
            total = 0;
        }
        if (!line)
            break;
        (void)snprintf(key, sizeof(key), "%s", own);
        minute_of = start / 60000;
        total += number;
    }
    out_bytes(&sums, "", 1);
    mem_free(text);
    return (char *)sums.data;
}

TEST(internal, results_of_windows_are_never_late_in_the_next_processor)
{
    static const char *const settings[] = { "output.counts=expected", NULL };
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct stream *stream = mem_alloc(sizeof(*stream));
        struct random random = random_seeded(seed);
        struct engine *engine = begin(seed);
        stream_make(stream, seed, true);
        load(engine, "builtin:chain", NULL);
        load(engine, "builtin:one", settings);
        produce_all(engine, stream, &random, seed % 2);
        engine_pass(engine, 300000);
        char *expected = sum_minutes(results(engine, "expected"));
        expect(engine, "sums", expected);
        cr_assert_eq(engine_info(engine, "sums").late, 0);
        mem_free(expected);
        mem_free(stream);
        end(engine);
    }
}

/* The results of one window do not fit one write batch, so the task commits while it reports. */
TEST(internal, time_does_not_advance_while_results_are_pending)
{
    enum { LINE_WORDS = 200, LINES = 200, WORD_SIZE = 7 };
    char *line = mem_alloc(LINE_WORDS * WORD_SIZE + 1);
    struct engine *engine = begin_with(1, 512 << 10);
    load(engine, "builtin:chain", NULL);
    for (int i = 0; i < LINES; i++) {
        for (int j = 0; j < LINE_WORDS; j++)
            (void)snprintf(line + j * WORD_SIZE, WORD_SIZE + 1, "%06d ", i * LINE_WORDS + j);
        produce(engine, i % PARTITIONS, 50000 + i, line);
        engine_pass(engine, 5);
    }
    uint64_t before = engine_info(engine, "parts").write_batches;
    for (int p = 0; p < PARTITIONS; p++) {
        produce(engine, p, 100000, "end");
        produce(engine, p, 200000, "end");
    }
    engine_pass(engine, 2000);
    cr_assert(engine_info(engine, "parts").write_batches > before + 2 * PARTITIONS);
    engine_pass(engine, 200000);
    cr_assert_eq(engine_info(engine, "sums").late, 0);
    cr_assert_eq(engine_end_offset(engine, "sums", 0), LINES * LINE_WORDS + 2);
    mem_free(line);
    end(engine);
}

/* ---- bounded runs ---------------------------------------------------------------------------- */

struct run {
    struct processors_load load;
    bool done;
    int status;
};

static void run_done(struct processors_load *load, int status)
{
    struct run *run = container_of(load, struct run, load);
    run->done = true;
    run->status = status;
}

/* Process the stored records with a module. `crashes`: kill the broker while it does so. */
static void run_to_end(
    struct engine *engine, const char *module, const struct setting *setting, bool crashes)
{
    struct run run = { .load = { .file = module,
                           .settings = setting,
                           .setting_count = setting != NULL,
                           .until_end = true,
                           .done = run_done } };
    processors_load(engine->processors, &run.load);
    while (!run.done && !crashes)
        cr_assert(engine_turn(engine));
    cr_assert_eq(run.status, 0, "%s", run.load.error);
    for (int i = 0; i < 40 && crashes; i++) {
        engine_pass(engine, 3);
        if (i % 10 == 9 && strcmp(engine_info(engine, "count").state, "") != 0)
            engine_crash(engine, i % 20 == 9);
    }
    if (crashes)
        engine_pass(engine, 10000);
}

TEST(internal, a_bounded_run_ends_after_the_processors_that_write_internal_topics)
{
    static const struct setting output = { "output.counts", "expected" };
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct engine *engine = begin(seed);
        struct stream *stream = mem_alloc(sizeof(*stream));
        stream_make(stream, seed, true);
        for (int p = 1; p < PARTITIONS; p++) /* one writer has no input */
            engine_produce(engine, "lines", p, stream->records[p], RECORDS);
        while (engine->in_flight)
            (void)engine_turn(engine);
        run_to_end(engine, "builtin:one", &output, false);
        run_to_end(engine, "builtin:two", NULL, seed % 2);
        char *expected = results(engine, "expected");
        expect(engine, "counts", expected);
        cr_assert_str_eq(engine_info(engine, "count").state, "FINISHED");
        cr_assert_eq(engine_info(engine, "count").late, engine_info(engine, "single").late);
        mem_free(expected);
        mem_free(stream);
        end(engine);
    }
}
