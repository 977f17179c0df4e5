/* Internal topics when processors fail, are replaced or unloaded, and when the input is silent. */
#include "processors/plugin/internal_topics.h"
#include "processors/task/proxy.h"
#include "protocol/base/murmur2.h"
#include "tests/unit/processors/engine/internal_modules.h"

/* ---- silence, failures and changes ----------------------------------------------------------- */

TEST(internal_changes, windows_close_when_the_input_is_silent)
{
    struct engine *engine = begin(1);
    load(engine, "builtin:two", NULL);
    engine_pass(engine, 20000);
    produce(engine, 2, 1000, "a b");
    produce(engine, 2, 2000, "a");
    /* The window closes at 12 s of event time, which is 10 s after the last record. */
    engine_pass(engine, 9900);
    expect(engine, "counts", "");
    engine_pass(engine, 5000);
    expect(engine, "counts", "a=0000000: 2\nb=0000000: 1\n");
    uint64_t write_batches = engine_info(engine, "split").write_batches;
    int64_t end_offset = engine_end_offset(engine, "two-words-repartition", 0);
    engine_pass(engine, 600000);
    cr_assert_eq(engine_info(engine, "split").write_batches, write_batches);
    cr_assert_eq(engine_end_offset(engine, "two-words-repartition", 0), end_offset);
    cr_assert_eq(engine_info(engine, "count").lag, 0);
    end(engine);
}

/* `silence_ms`: how long the input is silent before a writer fails. */
static void fail_writer(int64_t silence_ms)
{
    struct engine *engine = begin(1);
    char error[PROCESSORS_ERROR_SIZE];
    load(engine, "builtin:two", NULL);
    for (int p = 0; p < PARTITIONS; p++)
        produce(engine, p, 1000, "a");
    engine_pass(engine, silence_ms);
    produce(engine, 1, 2000, "!");
    produce(engine, 1, 3000, "a b");
    for (int64_t ts = 13000; ts < 15000; ts += 1000) {
        for (int p = 0; p < PARTITIONS; p++)
            produce(engine, p, ts, "end");
    }
    engine_pass(engine, 60000);
    cr_assert_str_eq(engine_info(engine, "split").state, "FAILED");
    cr_assert_str_eq(engine_info(engine, "count").state, "RUNNING");
    expect(engine, "counts", "");
    engine_crash(engine, false); /* it fails again, and the other processor is informed */
    engine_pass(engine, 60000);
    expect(engine, "counts", "");
    cr_assert_eq(processors_skip(engine->processors, "two", error, sizeof(error)), -ENOENT);
    cr_assert(strstr(error, "name the one that has failed"), "%s", error);
    cr_assert_eq(processors_skip(engine->processors, "split", error, sizeof(error)), 1);
    engine_pass(engine, 60000);
    expect(engine, "counts", "a=0000000: 5\nb=0000000: 1\nend=0010000: 8\n");
    end(engine);
}

TEST(internal_changes, windows_wait_for_a_writer_that_has_failed)
{
    fail_writer(100);
    fail_writer(9000);
}

static void stored(struct write_batch *writes)
{
    write_batch_done(writes);
    mem_free(writes);
}

TEST(internal_changes, windows_wait_for_a_writer_that_cannot_start)
{
    struct engine *engine = begin(1);
    struct write_batch *writes = mem_zalloc(1, sizeof(*writes));
    load(engine, "builtin:two", NULL);
    for (int p = 0; p < PARTITIONS; p++)
        produce(engine, p, 1000, "a");
    engine_pass(engine, 9000); /* all writers are idle */
    write_batch_init(writes, stored);
    write_batch_put(writes, STORE_TASK, bytes_text("split/1"), bytes_text("damaged"));
    cr_assert_eq(log_commit(engine->storage, writes), 0);
    engine_pass(engine, 100);
    engine_crash(engine, true);
    engine_pass(engine, 100);
    cr_assert_str_eq(engine_info(engine, "split").state, "FAILED");
    for (int64_t ts = 13000; ts < 15000; ts += 1000) {
        produce(engine, 0, ts, "end");
        produce(engine, 2, ts, "end");
    }
    engine_pass(engine, 60000);
    expect(engine, "counts", "");
    end(engine);
}

TEST(internal_changes, the_module_is_replaced_and_unloaded_as_a_whole)
{
    static const char *const renamed[] = { "output.words=other", NULL };
    struct engine *engine = begin(1);
    char error[PROCESSORS_ERROR_SIZE];
    cr_assert_eq(engine_load(engine, "builtin:two", NULL, renamed, error), -EINVAL);
    cr_assert(strstr(error, "internal to the module"), "%s", error);
    cr_assert_eq(engine_load(engine, "builtin:two", "split", NULL, error), -EINVAL);
    cr_assert(strstr(error, "all of them must be loaded"), "%s", error);
    load(engine, "builtin:two", NULL);
    for (int p = 0; p < PARTITIONS; p++)
        produce(engine, p, 1000 + p, "a");
    cr_assert_eq(engine_replace(engine, "builtin:two", NULL, NULL, error), 0, "%s", error);
    cr_assert_eq(engine_unload(engine, "count", false, error), -EBUSY);
    cr_assert(strstr(error, "'two'"), "%s", error);
    cr_assert_eq(engine_unload(engine, "two", false, error), 0, "%s", error);
    for (int p = 0; p < PARTITIONS; p++)
        produce(engine, p, 2000, "b");
    load(engine, "builtin:two", NULL);
    engine_pass(engine, 30000);
    expect(engine, "counts", "a=0000000: 4\nb=0000000: 4\n");
    cr_assert_eq(engine_unload(engine, "two", true, error), 0, "%s", error);
    cr_assert_null(storage_topic(engine->storage, bytes_text("two-words-repartition")));
    cr_assert_not_null(storage_topic(engine->storage, bytes_text("lines")));
    end(engine);
}

TEST(internal_changes, processed_records_are_deleted)
{
    struct engine *engine = begin(1);
    enum { LINE_WORDS = 100, LINES = 1000 };
    char line[2 * LINE_WORDS + 1];
    for (int i = 0; i < LINE_WORDS; i++)
        memcpy(line + 2 * i, "w ", 3);
    load(engine, "builtin:two", NULL);
    for (int i = 0; i < LINES; i++) {
        produce(engine, i % PARTITIONS, i, line);
        if (i % 50 == 0)
            engine_pass(engine, 20);
    }
    engine_pass(engine, 100);
    int64_t start = 0, end_offset = 0;
    const struct topic *topic = storage_topic(engine->storage, bytes_text("two-words-repartition"));
    for (int p = 0; p < PARTITIONS; p++) {
        start += topic->logs[p]->start_offset;
        end_offset += topic->logs[p]->end_offset;
    }
    cr_assert(end_offset >= LINES * LINE_WORDS);
    cr_assert(start > end_offset / 2, "%lld of %lld", (long long)start, (long long)end_offset);
    engine_crash(engine, true);
    engine_pass(engine, 60000);
    expect(engine, "counts", "w=0000000: 100000\n");
    end(engine);
}

TEST(internal_changes, records_stay_until_all_readers_have_processed_them)
{
    struct engine *engine = begin(1);
    char line[4001], error[PROCESSORS_ERROR_SIZE];
    for (int i = 0; i < 2000; i++)
        memcpy(line + 2 * i, "u ", 3);
    load(engine, "builtin:fork", NULL);
    const struct topic *topic =
        storage_topic(engine->storage, bytes_text("fork-words-repartition"));
    int32_t partition = murmur2_partition(bytes_text("u"), PARTITIONS);
    cr_assert_eq(murmur2_partition(bytes_text("fail"), PARTITIONS), partition);
    produce(engine, 0, 100, "fail");
    for (int i = 0; i < 20; i++) {
        produce(engine, 0, 1000, line);
        engine_pass(engine, 50);
    }
    cr_assert_str_eq(engine_info(engine, "others").state, "FAILED");
    cr_assert_eq(engine_info(engine, "count").lag, 0);
    cr_assert_eq(topic->logs[partition]->start_offset, 0);
    cr_assert_eq(processors_skip(engine->processors, "others", error, sizeof(error)), 1);
    engine_pass(engine, 100);
    produce(engine, 0, 1000, line);
    engine_pass(engine, 60000);
    cr_assert(topic->logs[partition]->start_offset > 20000);
    expect(engine, "counts", "fail=0000000: 1\nu=0000000: 42000\n");
    expect(engine, "others", "u=0000000: 42000\n");
    end(engine);
}

TEST(internal_changes, a_topic_can_get_partitions_while_the_module_runs)
{
    struct engine *engine = begin(1);
    load(engine, "builtin:two", NULL);
    for (int p = 0; p < PARTITIONS; p++)
        produce(engine, p, 1000, "a");
    engine_pass(engine, 100);
    engine_add_partitions(engine, "lines", PARTITIONS + 1);
    produce(engine, PARTITIONS, 1500, "a");
    produce(engine, PARTITIONS, 2000, "a");
    for (int p = 0; p < PARTITIONS; p++) {
        produce(engine, p, 13000, "b");
        produce(engine, p, 13000, "b");
    }
    engine_pass(engine, 2000);
    cr_assert_eq(engine_info(engine, "split").tasks, PARTITIONS + 1);
    expect(engine, "counts", ""); /* the window waits for the new partition */
    engine_pass(engine, 60000);
    expect(engine, "counts", "a=0000000: 6\nb=0010000: 8\n");
    end(engine);
}

/* ---- modules that are refused ---------------------------------------------------------------- */

static mr_processor *add(mr_build *m, const char *name, const char *input, const char *output)
{
    mr_processor *p = mr_new(m, name, "", count);
    mr_input(p, 0, MR_IN_STREAM, input);
    mr_output(p, 0, MR_TOPIC_INTERNAL, output);
    return p;
}

/* Check a module, and free it. Returns the message. */
static const char *refusal(mr_build *m)
{
    static char error[512];
    m->module.processors = m->list;
    (void)snprintf(error, sizeof(error), "accepted");
    cr_assert_eq(internal_topics_check(&m->module, error, sizeof(error)) == 0,
        strcmp(error, "accepted") == 0);
    mem_free(m);
    return error;
}

TEST(internal_changes, refuses_topics_that_do_not_connect_two_processors)
{
    mr_build *m = mem_zalloc(1, sizeof(*m));
    (void)add(m, "a", "in", "x");
    cr_assert(strstr(refusal(m), "no other processor of the module has an input of this name"));
    m = mem_zalloc(1, sizeof(*m));
    (void)add(m, "a", "x", "x");
    cr_assert(strstr(refusal(m), "reads its own output"));
    m = mem_zalloc(1, sizeof(*m));
    (void)add(m, "a", "in", "x");
    (void)add(m, "b", "in", "x");
    (void)add(m, "c", "x", "y");
    cr_assert(strstr(refusal(m), "processor 'b' writes it, too"));
    m = mem_zalloc(1, sizeof(*m));
    (void)add(m, "a", "z", "x");
    (void)add(m, "b", "x", "y");
    (void)add(m, "c", "y", "z");
    cr_assert(strstr(refusal(m), "depend on its own output"));
    m = mem_zalloc(1, sizeof(*m));
    (void)add(m, "a", "in", "x");
    mr_processor *p = mr_new(m, "b", "", count);
    mr_input(p, 0, MR_IN_STREAM, "x")->flags = MR_IN_EVENT_TIME;
    cr_assert(strstr(refusal(m), "with event_time"));
    m = mem_zalloc(1, sizeof(*m));
    (void)add(m, "a", "in", "x");
    p = mr_new(m, "b", "", count);
    mr_input(p, 0, MR_IN_STREAM, "x");
    cr_assert_str_eq(refusal(m), "accepted");
}

/* ---- slow readers ---------------------------------------------------------------------------- */

enum { LINE_WORDS = 100, LINES = 3000 };

/* Run every other step of the processor `count` 100 ms later. */
static void run_slowly(struct task *task, enum task_job job)
{
    static unsigned steps;
    if (job == TASK_STEP && strcmp(task_settings(task)->processor->name, "count") == 0 &&
        steps++ % 2)
        task_edit_result(task)->status = TASK_RETRY;
    else
        task_run(task, job);
}

/* Begin with stored lines of the same word, small write batches, and at most `unread` bytes in a
 * partition of an internal topic. */
static struct engine *begin_full(uint64_t unread)
{
    struct engine *engine = begin_with(1, 512 << 10);
    char line[2 * LINE_WORDS + 1];
    for (int i = 0; i < LINE_WORDS; i++)
        memcpy(line + 2 * i, "w ", 3);
    for (int i = 0; i < LINES; i++) {
        produce(engine, i % PARTITIONS, i, line);
        if (i % 100 == 0)
            engine_pass(engine, 10);
    }
    engine_pass(engine, 100);
    engine->config.run_task = run_slowly;
    engine->config.unread_bytes_max = unread;
    engine_crash(engine, false);
    return engine;
}

/* Let `split` and `count` process the lines. Returns the greatest number of words between them. */
static int64_t count_slowly(uint64_t unread)
{
    struct engine *engine = begin_full(unread);
    int64_t most = 0, left = 1;
    load(engine, "builtin:two", NULL);
    for (int i = 0; left; i++) {
        engine_pass(engine, 10);
        int64_t lag = engine_info(engine, "count").lag;
        left = engine_info(engine, "split").lag + lag;
        most = lag > most ? lag : most;
        cr_assert(i < 100000);
    }
    engine_pass(engine, 60000);
    expect(engine, "counts", "w=0000000: 300000\n");
    end(engine);
    return most;
}

TEST(internal_changes, the_writer_waits_for_a_slow_reader)
{
    int64_t without = count_slowly(UINT64_MAX), with = count_slowly(64 << 10);
    cr_assert(without > LINES * LINE_WORDS / 2, "%lld", (long long)without);
    cr_assert(with < LINES * LINE_WORDS / 5, "%lld", (long long)with);
}

TEST(internal_changes, the_writer_waits_for_a_reader_that_has_failed)
{
    struct engine *engine = begin(2);
    char line[2 * LINE_WORDS + 1], error[PROCESSORS_ERROR_SIZE];
    for (int i = 0; i < LINE_WORDS; i++)
        memcpy(line + 2 * i, "u ", 3);
    load(engine, "builtin:fork", NULL);
    produce(engine, 0, 100, "fail");
    for (int i = 0; i < 100; i++) {
        produce(engine, 0, 1000, line);
        engine_pass(engine, 50);
    }
    cr_assert_str_eq(engine_info(engine, "others").state, "FAILED");
    cr_assert(engine_info(engine, "split").lag > 50);
    cr_assert(engine_has_logged(engine, "processor 'split': it pauses until"));
    cr_assert_eq(engine_stop(engine), 0);
    engine_open(engine);
    engine_pass(engine, 60000);
    cr_assert_eq(processors_skip(engine->processors, "others", error, sizeof(error)), 1);
    engine_pass(engine, 60000);
    cr_assert_eq(engine_info(engine, "split").lag, 0);
    expect(engine, "counts", "fail=0000000: 1\nu=0000000: 10000\n");
    expect(engine, "others", "u=0000000: 10000\n");
    end(engine);
}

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

/* The writer has not finished when the reader fails, because it pauses. */
TEST(internal_changes, a_bounded_run_ends_when_a_reader_fails)
{
    struct engine *engine = begin(2);
    struct run run = { .load = { .file = "builtin:fork", .until_end = true, .done = run_done } };
    produce(engine, 0, 100, "fail");
    for (int i = 0; i < 2000; i++)
        produce(engine, 0, 1000, "some words to count, and some others");
    engine_pass(engine, 100);
    processors_load(engine->processors, &run.load);
    engine_pass(engine, 10000);
    cr_assert(run.done);
    cr_assert_eq(run.status, -EIO);
    cr_assert(strstr(run.load.error, "as requested"), "%s", run.load.error);
    end(engine);
}
