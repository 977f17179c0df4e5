/* test_driver.c - running the processors of a module without a broker. */
#include "processors/driver/driver.h"

#include <errno.h>

#include "processors/plugin/module.h"
#include "protocol/base/arena.h"
#include "protocol/base/mem.h"
#include "tests/test.h"

enum { WORDS, NOTES };

/* Write each word of a line to `words` and its length to `notes`. */
static int split_batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        for (size_t i = 0, n; i < r->value.n; i += n + 1) {
            char length[32];
            for (n = 0; i + n < r->value.n && r->value.p[i + n] != ' ';)
                n++;
            mr_buf word = mr_bytes(r->value.p + i, n);
            if (word.p[0] == '!')
                return t->h->fail(t, MR_FATAL, "a bad word");
            mr_emit(t, WORDS, word, word);
            int digits = snprintf(length, sizeof(length), "%zu", n);
            mr_emit(t, NOTES, word, mr_bytes(length, (size_t)digits));
        }
        t->h->count(t, "lines", 1);
    }
    return MR_OK;
}

static int count_batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_win_add(t, 0, r->key, t->h->conf_int(t, "weight"));
    return MR_OK;
}

static int count_window(mr_task *t, const mr_window *w, mr_rows *rows) MR_CB
{
    for (const mr_row *r; (r = mr_next_row(rows));) {
        char count[32];
        int n = snprintf(count, sizeof(count), "%lld", (long long)r->num);
        mr_emit(t, 0, r->key, mr_bytes(count, (size_t)n));
    }
    return MR_OK;
}

/* `count` counts, in windows of 10 ms, the words that `split` writes to a topic with these flags.
 */
static void describe(mr_build *m, uint32_t flags)
{
    mr_processor *p = mr_new(m, "count", "", count_batch);
    p->window = count_window;
    p->flags = MR_P_ONE_TASK;
    mr_input(p, 0, MR_IN_STREAM, "words");
    mr_output(p, 0, 0, "counts")->partitions = 1;
    mr_win(p, 0, MR_WIN_TUMBLE, "ten")->size_ms = 10;
    mr_store(p, 0, MR_STORE_WINDOW_COUNT, "counts");
    mr_conf(p, 0, MR_INT, "weight")->dflt = "1";

    p = mr_new(m, "split", "", split_batch);
    mr_input(p, 0, MR_IN_STREAM, "lines");
    mr_output(p, WORDS, flags, "words");
    mr_output(p, NOTES, 0, "notes");
}

MR_MODULE("test", "1", "MIT")
{
    describe(m, 0);
}

/* Emit "silent" 100 ms after the last record, by the clock in the value of this record; "end" at
 * the end. */
static int alarm_batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        uint16_t clock = r->value.p[0] == 'w' ? MR_CLOCK_WALL : MR_CLOCK_EVENT;
        mr_timer timer = { sizeof(timer), clock, 0, r->ts + 100, 0, r->key };
        t->h->timer_set(t, &timer);
        mr_emit(t, 0, r->key, r->value);
    }
    return MR_OK;
}

static int alarm_timer(mr_task *t, const mr_timer *timer) MR_CB
{
    mr_out out = { sizeof(out), 0, MR_OUT_TS, timer->key, mr_bytes("silent", 6), timer->at };
    return t->h->emit(t, &out);
}

static int alarm_end(mr_task *t) MR_CB
{
    return mr_emit(t, 0, mr_bytes("", 0), mr_bytes("end", 3));
}

/* Return a module as a plugin declares it, like one that was loaded from a file. */
static const mr_module *loaded(const mr_module *declared)
{
    static struct arena arena;
    const mr_module *module;
    char error[256] = "";
    arena_done(&arena);
    arena_init(&arena, 1 << 20);
    cr_assert_eq(module_copy(declared, &arena, &module, error, sizeof(error)), 0, "%s", error);
    return module;
}

static const mr_module *build_module(void (*add_processors)(mr_build *m))
{
    static mr_build build;
    build = (mr_build){ .module = *mr_module_v0() };
    build.module.processors = build.list;
    add_processors(&build);
    return loaded(&build.module);
}

/* A processor that has timers. */
static void describe_alarm(mr_build *m)
{
    mr_processor *p = mr_new(m, "alarm", "", alarm_batch);
    p->timer = alarm_timer;
    p->end = alarm_end;
    mr_input(p, 0, MR_IN_STREAM, "beats");
    mr_output(p, 0, 0, "alarms");
}

static void describe_internal(mr_build *m)
{
    describe(m, MR_TOPIC_INTERNAL);
}

struct play {
    struct driver *driver;
    struct driver_failure failure;
    char said[4096];
};

static void say_record(void *context, const struct driver_output *output)
{
    struct play *play = context;
    const struct record_view *record = output->record;
    SAY(play->said, "%s-%d/%lld@%lld %.*s ", output->topic, output->partition,
        (long long)output->offset, (long long)record->timestamp, (int)record->value.len,
        (const char *)record->value.data);
}

static void say_line(void *context, const char *processor, int level, const char *text)
{
    struct play *play = context;
    SAY(play->said, "%s %d: %s ", processor, level, text);
}

/* Create a driver with some settings of `config`. */
static struct play *begin(struct driver_config config)
{
    struct play *play = mem_zalloc(1, sizeof(*play));
    char error[256] = "";
    config.module = config.module ? config.module : loaded(mr_module_v0());
    config.record = say_record;
    config.line = say_line;
    config.context = play;
    config.now_ms = 1 << 20;
    play->driver = driver_create(&config, error, sizeof(error));
    cr_assert(play->driver, "%s", error);
    return play;
}

static void end(struct play *play)
{
    driver_destroy(play->driver);
    mem_free(play);
}

/* Add a record whose tag is its timestamp. */
static void add(
    struct play *play, const char *topic, int32_t partition, int64_t ts, const char *value)
{
    char error[256] = "";
    const struct driver_input input = { topic, partition, -1, (uint64_t)ts };
    const struct record_view record = {
        .timestamp = ts, .key = bytes_text(value), .value = bytes_text(value)
    };
    cr_assert_eq(driver_add(play->driver, &input, &record, error, sizeof(error)), 0, "%s", error);
}

static void expect(struct play *play, const char *said)
{
    cr_assert_eq(driver_run(play->driver, &play->failure), 0, "%s", play->failure.reason);
    cr_assert_str_eq(play->said, said, "got %s", play->said);
    end(play);
}

TEST(driver, writes_records_in_the_order_of_emission)
{
    struct play *play = begin((struct driver_config){ .name = "split" });
    add(play, NULL, -1, 5, "a bb");
    add(play, "lines", -1, 7, "ccc");
    expect(play, "words-0/0@5 a notes-0/0@5 1 words-0/1@5 bb notes-0/1@5 2 "
                 "words-0/2@7 ccc notes-0/2@7 3 ");
}

TEST(driver, processes_partitions_in_the_order_of_time)
{
    struct play *play = begin((struct driver_config){ .name = "split", .commit_records = 1 });
    add(play, NULL, 1, 30, "d");
    add(play, NULL, 1, 1 << 30, "far"); /* the next record shows that its time is wrong */
    add(play, NULL, 1, 40, "e");
    add(play, NULL, 0, 10, "a");
    add(play, NULL, 0, 35, "c");
    add(play, NULL, 0, 20, "late");
    add(play, NULL, 0, 50, "f");
    char *at = play->said;
    cr_assert_eq(driver_run(play->driver, &play->failure), 0);
    static const char *const order[] = { "@10 a", "@30 d", "@35 c", "@20 late", " far", "@40 e",
        "@50 f" };
    for (size_t i = 0; i < ARRAY_COUNT(order); i++) {
        char *found = strstr(play->said, order[i]);
        cr_assert(found && found >= at, "%s in %s", order[i], play->said);
        at = found;
    }
    end(play);
}

TEST(driver, passes_records_from_one_processor_to_the_next)
{
    static const char *const settings[] = { "weight=3", "output.words=w", "input.words=w" };
    struct play *play = begin((struct driver_config){ .settings = settings, .setting_count = 3 });
    add(play, NULL, -1, 5, "a b a");
    add(play, NULL, -1, 12, "a");
    expect(play, "w-0/0@5 a notes-0/0@5 1 w-0/1@5 b notes-0/1@5 1 w-0/2@5 a notes-0/2@5 1 "
                 "w-0/3@12 a notes-0/3@12 1 counts-0/0@9 6 counts-0/1@9 3 counts-0/2@19 3 ");
}

/* The first task of `split` writes all its words before the second one writes any, but none of them
 * is late for `count`. */
TEST(driver, does_not_mix_the_times_of_tasks_in_internal_topics)
{
    struct play *play = begin((struct driver_config){
        .module = build_module(describe_internal), .partitions = 2, .commit_records = 100 });
    for (int i = 0; i < 50; i++)
        add(play, NULL, i % 2, i, "same");
    cr_assert_eq(driver_run(play->driver, &play->failure), 0, "%s", play->failure.reason);
    const char *counts = strstr(play->said, "counts");
    cr_assert(counts);
    cr_assert_str_eq(counts, "counts-0/0@9 10 counts-0/1@19 10 counts-0/2@29 10 counts-0/3@39 10 "
                             "counts-0/4@49 10 ");
    cr_assert(!strstr(play->said, "words"), "%s", play->said);
    end(play);
}

TEST(driver, leaves_the_last_windows_open_if_it_is_live)
{
    struct play *play = begin((struct driver_config){ .name = "count", .live = true });
    add(play, NULL, 0, 5, "a");
    add(play, NULL, 0, 15, "a");
    add(play, NULL, 1, 3, "a"); /* this partition does not hold the time back at the end */
    expect(play, "counts-0/0@9 2 ");
}

TEST(driver, calls_timers_between_the_records)
{
    for (int live = 0; live <= 1; live++) {
        struct play *play = begin(
            (struct driver_config){ .module = build_module(describe_alarm), .live = live == 1 });
        add(play, NULL, 0, 1000, "wall");
        add(play, NULL, 0, 1050, "wall");
        add(play, NULL, 0, 2000, "event");
        add(play, NULL, 0, 2500, "wall");
        add(play, NULL, 0, 2501, "event");
        expect(play, live ? "alarms-0/0@1000 wall alarms-0/1@1050 wall alarms-0/2@1150 silent "
                            "alarms-0/3@2000 event alarms-0/4@2100 silent alarms-0/5@2500 wall "
                            "alarms-0/6@2501 event "
                          : "alarms-0/0@1000 wall alarms-0/1@1050 wall alarms-0/2@1150 silent "
                            "alarms-0/3@2000 event alarms-0/4@2100 silent alarms-0/5@2500 wall "
                            "alarms-0/6@2501 event alarms-0/7@2601 silent alarms-0/8@2601 end ");
    }
}

TEST(driver, names_the_record_at_which_a_processor_fails)
{
    struct play *play = begin((struct driver_config){ 0 });
    add(play, NULL, 0, 1, "a");
    add(play, NULL, 0, 2, "!");
    cr_assert_eq(driver_run(play->driver, &play->failure), -ECANCELED);
    cr_assert_str_eq(play->failure.processor, "split");
    cr_assert(strstr(play->failure.reason, "a bad word"), "%s", play->failure.reason);
    cr_assert_eq(play->failure.tag, 2);
    cr_assert_str_eq(play->said, "words-0/0@1 a notes-0/0@1 1 ");
    end(play);
}

TEST(driver, sums_the_counters_of_all_tasks)
{
    struct play *play = begin((struct driver_config){ .partitions = 3 });
    struct driver_summary sum;
    for (int i = 0; i < 9; i++)
        add(play, "lines", i % 3, i, "a b");
    cr_assert_eq(driver_run(play->driver, &play->failure), 0);
    cr_assert(driver_summary(play->driver, 1, &sum));
    cr_assert_str_eq(sum.processor, "split");
    cr_assert_eq(sum.records, 9);
    cr_assert_eq(sum.emitted, 36);
    cr_assert_eq(sum.metric_count, 1);
    cr_assert_str_eq(sum.metrics[0].name, "lines");
    cr_assert_eq(sum.metrics[0].value, 9);
    mem_free(sum.metrics);
    cr_assert(!driver_summary(play->driver, 2, &sum));
    end(play);
}

TEST(driver, refuses_wrong_names)
{
    char error[256];
    static const char *const wrong[] = { "wieght=1" };
    const struct driver_config config = {
        .module = mr_module_v0(), .settings = wrong, .setting_count = 1
    };
    cr_assert(!driver_create(&config, error, sizeof(error)));
    cr_assert(strstr(error, "did you mean 'weight'"), "%s", error);

    struct play *play = begin((struct driver_config){ 0 });
    const struct driver_input input = { .topic = "nothing", .partition = -1, .offset = -1 };
    const struct record_view record = { .timestamp = 1 };
    cr_assert_eq(driver_add(play->driver, &input, &record, error, sizeof(error)), -EINVAL);
    cr_assert(strstr(error, "expected 'lines'"), "%s", error);
    end(play);
}
