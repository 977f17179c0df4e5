/* Tests how a task handles bad records, and mistakes of its plugin. */
#include <string.h>

#include "tests/unit/processors/task/task_plugins.h"

/* ---- mistakes of a plugin ------------------------------------------------------------------- */

static int verdict_at_once(mr_task *t, mr_batch *b)
{
    (void)t;
    (void)b;
    return MR_DROP;
}
static int ok_too_early(mr_task *t, mr_batch *b)
{
    (void)t;
    (void)mr_next(b);
    return MR_OK;
}
static int past_the_end(mr_task *t, mr_batch *b)
{
    (void)t;
    b->next = b->n + 1;
    return MR_OK;
}
static int nonsense(mr_task *t, mr_batch *b)
{
    (void)t;
    (void)mr_next(b);
    return 77;
}
static int gives_up(mr_task *t, mr_batch *b)
{
    (void)mr_next(b);
    mr_emit(t, 0, text("k"), text("v"));
    return t->h->fail(t, MR_FATAL, "no more");
}
static int no_such_output(mr_task *t, mr_batch *b)
{
    while (mr_next(b))
        mr_emit(t, 3, text("k"), text("v"));
    return MR_OK;
}
static int no_such_store(mr_task *t, mr_batch *b)
{
    while (mr_next(b))
        mr_put(t, 9, text("k"), text("v"));
    return MR_OK;
}
static int wrong_kind(mr_task *t, mr_batch *b)
{
    while (mr_next(b))
        mr_win_add(t, 0, text("k"), 1);
    return MR_OK;
}
static int wrong_partition(mr_task *t, mr_batch *b)
{
    mr_out o = { .size = sizeof(o), .flags = MR_OUT_PARTITION, .partition = 7 };
    while (mr_next(b))
        t->h->emit(t, &o);
    return MR_OK;
}
static int effect_first(mr_task *t, mr_batch *b)
{
    mr_emit(t, 0, text("k"), text("v"));
    while (mr_next(b))
        ;
    return MR_OK;
}
static int null_key(mr_task *t, mr_batch *b)
{
    while (mr_next(b))
        mr_put(t, 1, mr_bytes(NULL, 0), text("v"));
    return MR_OK;
}
static int overflows(mr_task *t, mr_batch *b)
{
    while (mr_next(b)) {
        mr_add(t, 0, text("k"), INT64_MAX);
        mr_add(t, 0, text("k"), 1);
    }
    return MR_OK;
}
static int tells_time(mr_task *t, mr_batch *b)
{
    while (mr_next(b))
        t->h->event_time(t, 5);
    return MR_OK;
}
static int newer_out(mr_task *t, mr_batch *b)
{
    struct {
        mr_out o;
        uint64_t newer;
    } big = { .o = { .size = sizeof(big) }, .newer = 1 };
    while (mr_next(b))
        t->h->emit(t, &big.o);
    return MR_OK;
}
static int large_record(mr_task *t, mr_batch *b)
{
    char *big = mem_zalloc(1, 2 << 20);
    while (mr_next(b))
        mr_emit(t, 0, text("k"), mr_bytes(big, 2 << 20));
    mem_free(big);
    return MR_OK;
}
static int large_unit(mr_task *t, mr_batch *b)
{
    char *big = mem_zalloc(1, 1 << 19);
    while (mr_next(b)) {
        for (int i = 0; i < 20; i++)
            mr_emit(t, 0, text("k"), mr_bytes(big, 1 << 19));
    }
    mem_free(big);
    return MR_OK;
}

TEST(task_errors, mistakes_of_a_plugin_fail_it_with_a_reason)
{
    static const struct {
        int (*batch)(mr_task *, mr_batch *);
        const char *reason;
    } wrongs[] = {
        { verdict_at_once, "before it took a record" },
        { ok_too_early, "MR_OK before the end" },
        { past_the_end, "past the end" },
        { nonsense, "returned 77" },
        { gives_up, "`batch` gave up: no more" },
        { no_such_output, "output 3 is not declared (record in-0 at offset 0)" },
        { no_such_store, "put: store 9" },
        { wrong_kind, "win_add: store 0" },
        { wrong_partition, "partition 7 of output 'out', which has 1" },
        { effect_first, "no record was taken" },
        { null_key, "key is null" },
        { overflows, "overflows" },
        { tells_time, "MR_IN_EVENT_TIME" },
        { newer_out, "members newer than" },
        { large_record, "larger than the topic accepts" },
        { large_unit, "larger than one write batch can be" },
    };
    static const struct world_record records[] = { { 1, "k1", "a" }, { 2, "k2", "b" } };
    for (size_t i = 0; i < ARRAY_COUNT(wrongs); i++) {
        mr_processor processor = with_batch(wrongs[i].batch);
        struct world *world = begin_with(&processor);
        world_produce(world, 0, records, ARRAY_COUNT(records));
        world_run(world);
        cr_assert_eq(world->task->result.status, TASK_FAILED, "%s", wrongs[i].reason);
        cr_assert(strstr(world->task->result.reason, wrongs[i].reason),
            "case %zu: '%s' is not in '%s'", i, wrongs[i].reason, world->task->result.reason);
        cr_assert_eq(world->write_batches, 0);
        cr_assert_eq(world->task->inputs[0].reader.position, 0);
        end_world(world);
    }
}

static int merge_fails(mr_acc *acc, mr_buf other)
{
    (void)acc;
    (void)other;
    return MR_FATAL;
}
static int merge_batch(mr_task *t, mr_batch *b)
{
    while (mr_next(b))
        mr_win_merge(t, 0, text("k"), text("12345678"));
    return MR_OK;
}

/* The two records are in different slices, so their accumulators meet when the window closes. */
TEST(task_errors, a_merge_that_fails_when_a_window_closes_fails_the_processor)
{
    static const mr_win_decl twenty = { sizeof(twenty), MR_WIN_HOP, 0, 20, 10, 0, 0, 0, "twenty" };
    static const mr_store_decl accs = {
        .size = sizeof(accs), .kind = MR_STORE_WINDOW, .name = "accs", .merge = merge_fails
    };
    LIST(mr_win_decl, windows, &twenty);
    LIST(mr_store_decl, stores, &accs);
    static const struct world_record records[] = { { 5, "k", "" }, { 15, "k", "" },
        { 100, "k", "" } };
    mr_processor processor = counter;
    processor.batch = merge_batch;
    processor.window = only_window;
    processor.windows = windows;
    processor.stores = stores;
    struct world *world = begin_with(&processor);
    world_start(world);
    for (int i = 1; i < WORLD_PARTITIONS; i++)
        world->task->request.inputs[i].active = false;
    world_produce(world, 0, records, ARRAY_COUNT(records));
    world_run(world);
    cr_assert_eq(world->task->result.status, TASK_FAILED);
    cr_assert(strstr(world->task->result.reason, "`merge` of store 'accs' has failed"), "%s",
        world->task->result.reason);
    end_world(world);
}

/* ---- bad records ----------------------------------------------------------------------------- */

/* A value "!x" marks a bad record; x is the kind of its fault. */
struct fault {
    char kind;
    const char *reason;
};
static const struct fault faults[] = {
    { 'n', "put: the key is null" },
    { 'k', "add: the key is null or longer than" },
    { 'w', "win_add: the key is null" },
    { 't', "emit: timestamp -2 is negative" },
    { 'p', "emit: partition 7 of output 'out', which has 1" },
    { 'h', "emit: the key of header 0 is missing" },
    { 'l', "a record for out is larger than the topic accepts" },
    { 'c', "the effects of one record are larger than one write batch can be" },
    { 'o', "add: the count of a key of store 'sums' overflows" },
    { 'e', "event_time: -5 is not a valid timestamp" },
};

static void cause_fault(mr_task *t, char kind)
{
    static char big[2 << 20];
    mr_kv header = { .value = text("v") };
    mr_out o = { .size = sizeof(o), .ts = -2, .partition = 7, .headers = &header };
    switch (kind) {
    case 'n': mr_put(t, LAST, mr_bytes(NULL, 0), text("v")); break;
    case 'k': mr_add(t, SUMS, mr_bytes(big, 65537), 1); break;
    case 'w': mr_win_add(t, WORDS, mr_bytes(NULL, 0), 1); break;
    case 't': o.flags = MR_OUT_TS; break;
    case 'p': o.flags = MR_OUT_PARTITION; break;
    case 'h': o.nheaders = 1; break;
    case 'l': mr_emit(t, 0, text("k"), mr_bytes(big, sizeof(big))); break;
    case 'o': mr_add(t, SUMS, text("k"), mr_add(t, SUMS, text("k"), INT64_MAX)); break;
    }
    if (strchr("tph", kind))
        t->h->emit(t, &o);
    for (int i = 0; kind == 'c' && i < 10; i++)
        mr_emit(t, 0, text("k"), mr_bytes(big, sizeof(big) / 4));
}

struct cache {
    bool loaded;
    int64_t sum;
};

static int make_cache(mr_task *t)
{
    t->self = mem_zalloc(1, sizeof(struct cache));
    return MR_OK;
}

static void end_cache(mr_task *t)
{
    mem_free(t->self);
}

/* Keeps the sum of all value lengths in a store and in memory. So the memory is wrong if it still
 * includes a record that was undone. */
static int summing_batch(mr_task *t, mr_batch *b)
{
    struct cache *cache = t->self;
    for (const mr_rec *r; (r = mr_next(b));) {
        bool bad = r->value.p[0] == '!';
        t->h->event_time(t, bad && r->value.p[1] == 'e' ? -5 : r->ts);
        mr_buf stored = mr_get(t, LAST, text("sum"));
        if (!cache->loaded && stored.p)
            memcpy(&cache->sum, stored.p, sizeof(cache->sum));
        cache->loaded = true;
        cache->sum += (int64_t)r->value.n;
        mr_put(t, LAST, text("sum"), mr_bytes(&cache->sum, sizeof(cache->sum)));
        mr_win_add(t, WORDS, r->value, 1);
        emit_number(t, r->key, "sum", cache->sum);
        if (bad)
            cause_fault(t, r->value.p[1]);
    }
    return MR_OK;
}

static const mr_processor summing = { sizeof(summing), MR_P_ONE_TASK, "summing", "1", "", ins_event,
    outs, everything, wins, NULL, make_cache, end_cache, summing_batch, busy_window };

static struct world *begin_on_error(const mr_processor *processor, const char *value, uint64_t seed)
{
    struct setting setting = { "on.error", value };
    struct world *world = mem_alloc(sizeof(*world));
    world_begin(world, processor, &setting, 1, seed);
    world->target_partitions = 1;
    return world;
}

TEST(task_errors, on_error_decides_about_each_kind_of_bad_record)
{
    for (size_t i = 0; i < ARRAY_COUNT(faults); i++) {
        char bad[3] = { '!', faults[i].kind };
        const struct world_record records[] = { { 1, "k1", "a" }, { 1, "k2", bad },
            { 2, "k3", "bb" } };
        static const char *const modes[] = { "fail", "dead", "drop" };
        for (size_t mode = 0; mode < ARRAY_COUNT(modes); mode++) {
            struct world *world = begin_on_error(&summing, modes[mode], 1);
            world_produce(world, 0, records, ARRAY_COUNT(records));
            world_run(world);
            const struct task *task = world->task;
            char *dead = world_text(world, task_target_dead_letters(task));
            if (mode == 0) {
                cr_assert_eq(task->result.status, TASK_FAILED, "%s", bad);
                cr_assert(strstr(task->result.reason, faults[i].reason), "%s", task->result.reason);
                cr_assert(strstr(task->result.reason, "(record in-0 at offset 1); with on.error="));
                cr_assert_eq(task->result.failed_at.offset, 1);
                /* a record that is too large is tried again in a write batch of its own */
                cr_assert_eq(world->write_batches, faults[i].kind == 'c');
            } else {
                cr_assert_neq(task->result.status, TASK_FAILED, "%s", task->result.reason);
                world_expect(world, 0, "0 0 1 k1=sum 1\n0 1 2 k3=sum 3\n");
                cr_assert_eq(task->counters.records, 3);
                cr_assert_eq(task->counters.emitted, 2);
                cr_assert_eq(task->counters.dead, mode == 1);
                cr_assert_eq(task->counters.dropped, mode == 2);
            }
            cr_assert_eq(strstr(dead, faults[i].reason) != NULL, mode == 1, "%s", dead);
            mem_free(dead);
            world_end(world);
            mem_free(world);
        }
    }
}

/* Produces the same good records for each value of `bad`. If `bad` is true, bad records with the
 * time of the record before them are added. */
static void produce_sums(struct world *world, bool bad)
{
    static const char *const values[] = { "a", "bb", "ccc", "dd" };
    struct random random = random_seeded(77);
    for (int i = 0; i < 300; i++) {
        char wrong[3] = { '!', faults[random_below(&random, ARRAY_COUNT(faults))].kind };
        int ts = i % 10 || i < 200 ? i : i - 200; /* some records are late */
        struct world_record records[] = { { ts, "k", values[i % 4] }, { ts, "k", wrong } };
        world_produce(world, 0, records, 1 + (bad && random_chance(&random, 1, 4)));
        if (!bad)
            (void)random_chance(&random, 1, 4);
    }
}

TEST(task_errors, output_equals_that_of_the_input_without_its_bad_records)
{
    struct world *good = begin_on_error(&summing, "fail", 1);
    produce_sums(good, false);
    world_run(good);
    char *expected = world_text(good, 0), *dead = NULL;
    cr_assert(strlen(expected) > 5000);
    cr_assert_eq(good->task->counters.late, 10);
    size_t crashed = 0;
    for (uint64_t seed = 1; seed <= 16; seed++) {
        struct world *world = begin_on_error(&summing, seed % 2 ? "dead" : "drop", seed);
        world->crashes = seed > 2;
        produce_sums(world, true);
        world_run(world);
        world_expect(world, 0, expected);
        char *letters = world_text(world, task_target_dead_letters(world->task));
        if (!dead)
            dead = mem_strdup(letters);
        cr_assert_str_eq(letters, seed % 2 ? dead : "");
        cr_assert(world->task->counters.dead + world->task->counters.dropped > 40);
        cr_assert_eq(world->task->counters.late, good->task->counters.late);
        crashed += world->crashed;
        mem_free(letters);
        end_world(world);
    }
    cr_assert(crashed > 100);
    cr_assert(strlen(dead) > 5000);
    mem_free(expected);
    mem_free(dead);
    end_world(good);
}

static int gives_up_after_a_fault(mr_task *t, mr_batch *b)
{
    while (mr_next(b)) {
        if (mr_put(t, 1, mr_bytes(NULL, 0), text("v")) < 0)
            return MR_FATAL;
    }
    return MR_OK;
}

TEST(task_errors, on_error_does_not_apply_to_mistakes_of_the_plugin)
{
    static int (*const mistakes[])(mr_task *, mr_batch *) = { verdict_at_once, ok_too_early,
        nonsense, gives_up, no_such_output, no_such_store, wrong_kind, effect_first, tells_time,
        newer_out, gives_up_after_a_fault };
    static const struct world_record records[] = { { 1, "k1", "a" }, { 2, "k2", "b" } };
    for (size_t i = 0; i < ARRAY_COUNT(mistakes); i++) {
        mr_processor processor = with_batch(mistakes[i]);
        struct world *world = begin_on_error(&processor, i % 2 ? "dead" : "drop", 1);
        world_produce(world, 0, records, ARRAY_COUNT(records));
        world_run(world);
        cr_assert_eq(world->task->result.status, TASK_FAILED, "case %zu", i);
        cr_assert_eq(world->write_batches, 0);
        end_world(world);
    }
}

static int faulty_window(mr_task *t, const mr_window *w, mr_rows *rows)
{
    while (mr_next_row(rows))
        cause_fault(t, 'p');
    return MR_OK;
}

TEST(task_errors, a_fault_in_a_window_fails_the_task)
{
    mr_processor processor = counter;
    processor.window = faulty_window;
    struct world *world = begin_on_error(&processor, "dead", 1);
    for (int p = 0; p < WORLD_PARTITIONS; p++) {
        produce_one(world, p, 5, "w");
        produce_one(world, p, 50, "w");
    }
    world_run(world);
    cr_assert_eq(world->task->result.status, TASK_FAILED);
    cr_assert(
        strstr(world->task->result.reason, "in `window`, where on.error has no record to skip"),
        "%s", world->task->result.reason);
    cr_assert_eq(world->task->result.failed_at.offset, -1);
    end_world(world);
}

static int silent_failure(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        if (r->value.p[0] == 'x')
            return MR_FATAL;
    }
    return MR_OK;
}

TEST(task_errors, names_the_record_that_the_plugin_had_taken)
{
    static const struct world_record records[] = { { 1, "k1", "a" }, { 2, "k2", "b" },
        { 3, "k3", "x" }, { 4, "k4", "c" } };
    mr_processor processor = with_batch(silent_failure);
    struct world *world = begin_with(&processor);
    world_produce(world, 2, records, ARRAY_COUNT(records));
    world_run(world);
    cr_assert_str_eq(world->task->result.reason, "`batch` gave up (record in-2 at offset 2)");
    cr_assert_eq(world->task->result.failed_at.offset, 2);
    cr_assert_eq(world->task->result.failed_at.partition, 2);
    end_world(world);
}

/* ---- records that the plugin does not get ---------------------------------------------------- */

TEST(task_errors, skips_records_that_the_loop_names)
{
    static const struct task_skip skips[] = { { { 4, 0, 0 }, true, "it crashed the processor" },
        { { 0, 0, 0 }, false, "" }, { { 5, 0, 0 }, false, "" }, { { 3, 1, 0 }, true, "" } };
    static const struct world_record records[] = { { 1, "k0", "a" }, { 2, "k1", "b" },
        { 3, "k2", "c" }, { 4, "k3", "d" }, { 5, "k4", "e" }, { 60, "k5", "f" },
        { 61, "k6", "g" } };
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct world *world = begin_on_error(&summing, "fail", seed);
        world->crashes = seed > 1;
        world->skips = skips;
        world->skip_count = ARRAY_COUNT(skips);
        world_produce(world, 0, records, ARRAY_COUNT(records));
        world_run(world);
        world_expect(world, 0,
            "0 0 2 k1=sum 1\n0 1 3 k2=sum 2\n0 2 4 k3=sum 3\n"
            "0 3 61 k6=sum 4\n");
        world_expect(world, task_target_dead_letters(world->task),
            "0 0 5 k4=e {h:1} {millrace.topic:in} {millrace.partition:0} {millrace.offset:4} "
            "{millrace.reason:it crashed the processor}\n");
        cr_assert_eq(world->task->counters.records, 7);
        cr_assert_eq(world->task->counters.dropped, 2);
        cr_assert_eq(world->task->counters.dead, 1);
        end_world(world);
    }
}

static void produce_with_headers(struct world *world, int count)
{
    struct batch_builder builder = { 0 };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    struct out batch = { 0 }, headers = { 0 };
    for (int i = 0; i < count; i++)
        record_header_add(&headers, bytes_text(""), (struct bytes){ NULL, 0 });
    struct record_view record = { .timestamp = 3,
        .key = bytes_text("k"),
        .headers = bytes_of(headers.data, headers.len),
        .header_count = count };
    batch_builder_begin(&builder, &options);
    cr_assert_eq(batch_builder_append(&builder, &record), 0);
    cr_assert_eq(batch_builder_finish(&builder, NULL, &batch), 0);
    world_log_add(&world->inputs[0], batch.data, batch.len);
    out_done(&batch);
    out_done(&headers);
    batch_builder_done(&builder);
}

TEST(task_errors, a_record_with_too_many_headers_is_bad)
{
    mr_processor processor = with_batch(judge_batch);
    for (int dead = 0; dead < 2; dead++) {
        struct world *world = begin_on_error(&processor, dead ? "dead" : "fail", 1);
        produce_one(world, 0, 1, "a");
        produce_with_headers(world, TASK_EXTRAS_MAX / (int)sizeof(mr_kv) + 1);
        produce_one(world, 0, 4, "b");
        world_run(world);
        cr_assert_eq(
            world->task->result.status == TASK_FAILED, !dead, "%s", world->task->result.reason);
        cr_assert_eq(world->task->result.failed_at.offset, dead ? -1 : 1);
        if (dead) {
            cr_assert_eq(world->targets[0][0].end_offset, 4);
            world_expect(world, task_target_dead_letters(world->task),
                "0 0 3 = {millrace.topic:in} {millrace.partition:0} {millrace.offset:1} "
                "{millrace.reason:the headers of a record take more than 64 MiB} "
                "{millrace.omitted:value, key, headers}\n");
        } else {
            cr_assert(strstr(
                world->task->result.reason, "the headers of a record take more than 64 MiB"));
        }
        end_world(world);
    }
}

/* ---- sizes ----------------------------------------------------------------------------------- */

TEST(task_errors, a_dead_letter_omits_what_its_topic_does_not_accept)
{
    static const struct {
        size_t size_max;
        const char *start, *end;
    } cases[] = {
        { 2000, " {h:1} ", "{millrace.reason:marked}\n" },
        { 700, "= {h:1} ", "{millrace.reason:marked} {millrace.omitted:value}\n" },
        { 350, "0 0 1 = {millrace.topic:in} ", "{millrace.omitted:value, key, headers}\n" },
        { 100, "", "" },
    };
    char value[1000] = "x", key[300] = "";
    memset(value + 1, 'y', sizeof(value) - 2);
    memset(key, 'k', sizeof(key) - 1);
    struct world_record record = { 1, key, value };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        mr_processor processor = with_batch(judge_batch);
        struct world *world = begin_with(&processor);
        world_produce(world, 0, &record, 1);
        world_start(world);
        uint32_t target = task_target_dead_letters(world->task);
        world->task->request.targets[target].size_max = cases[i].size_max;
        cr_assert_eq(world_step(world, 1), TASK_SEALED, "%s", world->task->result.reason);
        world_commit(world);
        char *letter = world_text(world, target);
        cr_assert(strstr(letter, cases[i].start), "%s", letter);
        cr_assert(strstr(letter, cases[i].end), "%s", letter);
        cr_assert_eq(letter[0] == '\0', i == 3);
        cr_assert_eq(world->task->counters.dead, i < 3);
        cr_assert_eq(world->task->counters.dropped, i == 3);
        cr_assert_eq(world->task->result.line_count, i == 3);
        mem_free(letter);
        end_world(world);
    }
}

/* Emits 100 kB for each letter after 'a' in the value, and sends the records with 'd' to the
 * dead-letter topic. */
static int sized_batch(mr_task *t, mr_batch *b)
{
    static char big[100000];
    for (const mr_rec *r; (r = mr_next(b));) {
        for (char c = 'a'; c < r->value.p[0]; c++)
            mr_emit(t, 0, r->key, mr_bytes(big, sizeof(big)));
        if (r->value.p[0] == 'd')
            return MR_DEAD;
    }
    return MR_OK;
}

TEST(task_errors, a_record_that_does_not_fit_begins_the_next_write_batch)
{
    /* 900 kB, and then 2.5 MB: together more than the limit of 3 MB */
    static const struct world_record records[] = { { 1, "k", "j" }, { 2, "k", "z" } };
    mr_processor processor = with_batch(sized_batch);
    struct world *world = begin_with(&processor);
    world_produce(world, 0, records, ARRAY_COUNT(records));
    world_start(world);
    world->task->request.write_batch_bytes_max = 3000000;
    world_run(world);
    cr_assert_neq(world->task->result.status, TASK_FAILED, "%s", world->task->result.reason);
    cr_assert_eq(world->write_batches, 2);
    cr_assert_eq(world->targets[0][0].end_offset, 9 + 25);
    cr_assert_eq(world->task->counters.emitted, 9 + 25);
    cr_assert_eq(world->task->counters.records, 2);
    end_world(world);
}

TEST(task_errors, a_dead_letter_that_does_not_fit_begins_the_next_write_batch)
{
    char *value = mem_zalloc(1, 600001);
    memset(value, 'd', 600000);
    struct world_record records[] = { { 1, "k", "f" }, { 2, "k", value } };
    mr_processor processor = with_batch(sized_batch);
    struct world *world = begin_with(&processor);
    world_produce(world, 0, records, ARRAY_COUNT(records));
    world_start(world);
    /* Only the limit can end the first write batch. */
    world->task->request.write_batch_bytes = 2000000;
    world->task->request.write_batch_bytes_max = 1000000;
    world_run(world);
    cr_assert_neq(world->task->result.status, TASK_FAILED, "%s", world->task->result.reason);
    cr_assert_eq(world->write_batches, 2);
    cr_assert_eq(world->targets[task_target_dead_letters(world->task)][0].end_offset, 1);
    cr_assert(world->targets[task_target_dead_letters(world->task)][0].bytes.len > 600000);
    cr_assert_eq(world->targets[0][0].end_offset, 5);
    cr_assert_eq(world->task->counters.dead, 1);
    end_world(world);
    mem_free(value);
}
