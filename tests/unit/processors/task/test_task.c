/* Tests the guarantees of task.h with small plugins. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "tests/unit/processors/task/task_plugins.h"

/* ---- exactly once ---------------------------------------------------------------------------- */

struct texts {
    char *out, *dead;
    uint64_t late;
    size_t crashed, write_batches;
};

static struct texts run_busy(
    uint64_t data_seed, uint64_t seed, int64_t disorder, bool crashes, uint32_t codecs)
{
    struct world *world = mem_alloc(sizeof(*world));
    world_begin(world, &busy, NULL, 0, seed);
    world->crashes = crashes;
    world->codecs = codecs;
    produce_random(world, data_seed, disorder);
    world_run(world);
    cr_assert_neq(world->task->result.status, TASK_FAILED, "%s", world->task->result.reason);
    struct texts texts = {
        .out = world_text(world, 0),
        .dead = world_text(world, task_target_dead_letters(world->task)),
        .late = world->task->counters.late,
        .crashed = world->crashed,
        .write_batches = world->write_batches,
    };
    world_end(world);
    mem_free(world);
    return texts;
}

/* Reads, write batches, codecs and crashes differ in each run, but the output must be the same.
 * Only the input may determine which records are late. */
static void same_whatever_happens(int64_t disorder, bool expect_late)
{
    size_t crashed = 0;
    for (uint64_t data = 1; data <= 3; data++) {
        struct texts first = run_busy(data, 1000, disorder, false, 0);
        cr_assert_eq(first.late > 0, expect_late);
        cr_assert(strlen(first.out) > 10000 && strlen(first.dead) > 1000);
        for (uint64_t seed = 1; seed <= 12; seed++) {
            struct texts again = run_busy(data, seed, disorder, true, seed % 2);
            cr_assert_str_eq(again.out, first.out, "data %llu, seed %llu", (unsigned long long)data,
                (unsigned long long)seed);
            cr_assert_str_eq(again.dead, first.dead);
            cr_assert_eq(again.late, first.late);
            crashed += again.crashed;
            mem_free(again.out);
            mem_free(again.dead);
        }
        mem_free(first.out);
        mem_free(first.dead);
    }
    cr_assert(crashed > 200);
}

TEST(task, outputs_do_not_depend_on_crashes)
{
    same_whatever_happens(5, false);
}

TEST(task, outputs_do_not_depend_on_crashes_with_late_records)
{
    same_whatever_happens(60, true);
}

TEST(task, restores_state_from_the_changelog)
{
    struct world *world = mem_alloc(sizeof(*world));
    world_begin(world, &busy, NULL, 0, 5);
    produce_random(world, 9, 0);
    world_run(world);
    char *before = world_text(world, 0);
    world_kill(world);
    world_start(world);
    cr_assert_eq(world_step(world, 1), TASK_IDLE);
    struct world_record record = { 5000, "a", "q" };
    for (int p = 0; p < WORLD_PARTITIONS; p++)
        world_produce(world, p, &record, 1);
    world_run(world);
    char *after = world_text(world, 0);
    /* windows that were open before the restart have closed */
    cr_assert(strlen(after) > strlen(before) + 50);
    mem_free(before);
    mem_free(after);
    world_end(world);
    mem_free(world);
}

/* ---- verdicts -------------------------------------------------------------------------------- */

TEST(task, a_verdict_undoes_only_the_effects_of_its_record)
{
    static const struct world_record records[] = { { 1, "k1", "a" }, { 2, "k2", "drop" },
        { 3, "k3", "x" }, { 4, "k4", "b" } };
    mr_processor processor = with_batch(judge_batch);
    struct world *world = begin_with(&processor);
    world_produce(world, 0, records, ARRAY_COUNT(records));
    world_run(world);
    world_expect(world, 0, "0 0 1 k1=a\n0 1 1 k1=n 1\n0 2 4 k4=b\n0 3 4 k4=n 2\n");
    world_expect(world, task_target_dead_letters(world->task),
        "0 0 3 k3=x {h:1} {millrace.topic:in} {millrace.partition:0} {millrace.offset:2} "
        "{millrace.reason:marked}\n");
    cr_assert_eq(world->task->counters.dropped, 1);
    cr_assert_eq(world->task->counters.dead, 1);
    cr_assert_eq(world->task->counters.records, 4);
    cr_assert_eq(world->task->counters.emitted, 4);
    end_world(world);
}

/* ---- undone write batches and the instance --------------------------------------------------- */

struct instance {
    int number, seen;
};

/* number of instances that were created, and of those that still exist */
static int instances, alive;

static int make_instance(mr_task *t)
{
    struct instance *made = mem_zalloc(1, sizeof(*made));
    made->number = ++instances;
    alive++;
    t->self = made;
    return MR_OK;
}

static void end_instance(mr_task *t)
{
    mem_free(t->self);
    t->self = NULL;
    alive--;
}

static int retry_twice(mr_task *t, mr_batch *b)
{
    struct instance *self = t->self;
    while (mr_next(b)) {
        self->seen++;
        emit_number(t, text("k"), "seen", self->seen);
        emit_number(t, text("k"), "count", mr_add(t, 0, text("n"), 1));
        if (self->number < 3 && self->seen == 2)
            return t->h->fail(t, MR_RETRY, "not yet");
    }
    return MR_OK;
}

TEST(task, a_failed_write_batch_is_undone_and_the_instance_recreated)
{
    static const struct world_record records[] = { { 1, "k1", "a" }, { 2, "k2", "b" } };
    mr_processor processor = with_batch(retry_twice);
    processor.create = make_instance;
    processor.destroy = end_instance;
    struct world *world = begin_with(&processor);
    world->codecs = 1;
    world_produce(world, 0, records, ARRAY_COUNT(records));
    world_run(world);
    cr_assert_eq(world->retries, 2);
    cr_assert_eq(instances, 3);
    cr_assert_eq(alive, 1);
    world_expect(world, 0, "0 0 1 k=seen 1\n0 1 1 k=count 1\n0 2 2 k=seen 2\n0 3 2 k=count 2\n");
    end_world(world);
    cr_assert_eq(alive, 0);
}

static int no_instance(mr_task *t)
{
    mr_emit(t, 0, text("k"), text("v"));
    return MR_OK;
}

TEST(task, create_has_no_effects)
{
    static const struct world_record record = { 1, "k1", "a" };
    mr_processor processor = with_batch(judge_batch);
    processor.create = no_instance;
    struct world *world = begin_with(&processor);
    world_produce(world, 0, &record, 1);
    world_run(world);
    cr_assert_eq(world->task->result.status, TASK_FAILED);
    end_world(world);
}

/* ---- limits ---------------------------------------------------------------------------------- */

static int fat_batch(mr_task *t, mr_batch *b)
{
    char *big = mem_zalloc(1, 100000);
    for (const mr_rec *r; (r = mr_next(b));)
        mr_emit(t, 0, r->key, mr_bytes(big, 100000));
    mem_free(big);
    return MR_OK;
}

TEST(task, a_full_write_batch_ends_after_the_current_record)
{
    struct world_record records[100];
    for (int i = 0; i < 100; i++)
        records[i] = (struct world_record){ i, "k", "v" };
    mr_processor processor = with_batch(fat_batch);
    struct world *world = begin_with(&processor);
    world_produce(world, 0, records, 100);
    world_run(world);
    cr_assert_eq(world->targets[0][0].end_offset, 100);
    cr_assert(world->write_batches >= 10 && world->write_batches <= 11, "%zu units",
        world->write_batches);
    end_world(world);
}

static int grow_state(mr_task *t, mr_batch *b)
{
    char key[32];
    for (const mr_rec *r; (r = mr_next(b));) {
        for (int i = 0; i < 2000; i++) {
            int n = snprintf(key, sizeof(key), "%lld/%d", (long long)r->offset, i);
            mr_put(t, 1, mr_bytes(key, (size_t)n), r->value);
        }
    }
    return MR_OK;
}

TEST(task, limits_the_memory_of_stores)
{
    struct world_record records[10];
    for (int i = 0; i < 10; i++)
        records[i] = (struct world_record){ i, "k", "v" };
    mr_processor processor = with_batch(grow_state);
    struct setting small = { "state.bytes.max", "512k" };
    struct world *world = mem_alloc(sizeof(*world));
    world_begin(world, &processor, &small, 1, 1);
    world_produce(world, 0, records, 10);
    world_run(world);
    cr_assert_eq(world->task->result.status, TASK_FAILED);
    cr_assert(
        strstr(world->task->result.reason, "state.bytes.max"), "%s", world->task->result.reason);
    end_world(world);
}

/* ---- windows in pieces ----------------------------------------------------------------------- */

static int many_batch(mr_task *t, mr_batch *b)
{
    char key[32];
    for (const mr_rec *r; (r = mr_next(b));) {
        for (int i = 0; i < 50; i++) {
            int n = snprintf(key, sizeof(key), "%c%02d", r->value.p[0], i);
            mr_win_add(t, 0, mr_bytes(key, (size_t)n), i);
        }
    }
    return MR_OK;
}

static int pieces_window(mr_task *t, const mr_window *w, mr_rows *rows)
{
    static char filler[60000];
    char key[64];
    uint64_t rank = rows->first;
    (void)w;
    for (const mr_row *r; (r = mr_next_row(rows));) {
        rank++;
        int n = snprintf(key, sizeof(key), "%llu %.*s %lld%s", (unsigned long long)rank,
            (int)r->key.n, r->key.p, (long long)r->num,
            rank == 1 && rows->flags & MR_ROWS_FIRST ? " first" : "");
        mr_emit(t, 0, mr_bytes(key, (size_t)n), mr_bytes(filler, sizeof(filler)));
    }
    return MR_OK;
}

TEST(task, a_large_window_spans_several_write_batches)
{
    mr_processor processor = counter;
    processor.batch = many_batch;
    processor.window = pieces_window;
    for (int crashes = 0; crashes < 2; crashes++) {
        struct world *world = begin_with(&processor);
        world->crashes = crashes;
        char value[2] = "A";
        for (; value[0] <= 'T'; value[0]++) {
            for (int p = 0; p < WORLD_PARTITIONS; p++)
                produce_one(world, p, 3, value);
        }
        for (int p = 0; p < WORLD_PARTITIONS; p++)
            produce_one(world, p, 30, "z");
        world_run(world);
        cr_assert(world->write_batches > 50, "%zu units", world->write_batches);
        /* key 00 has the count 0, so it has no row */
        cr_assert_eq(world->targets[0][0].end_offset, 20 * 49);
        char *told = world_text(world, 0), *line = told;
        for (int i = 0; i < 20 * 49; i++) {
            char expected[64];
            (void)snprintf(expected, sizeof(expected), "0 %d 9 %d %c%02d %d%s=", i, i + 1,
                'A' + i / 49, i % 49 + 1, (i % 49 + 1) * 4, i == 0 ? " first" : "");
            cr_assert_eq(strncmp(line, expected, strlen(expected)), 0, "'%.40s' is not '%s'", line,
                expected);
            line = strchr(line, '\n') + 1;
        }
        mem_free(told);
        end_world(world);
    }
}

/* ---- other functions of the host ------------------------------------------------------------- */

static const mr_conf_decl conf_n = { sizeof(conf_n), MR_DURATION, 0, "n", "5s", "a number" };
static const mr_conf_decl conf_s = { sizeof(conf_s), MR_STR, 0, "s", "hello", "a text" };
LIST(mr_conf_decl, confs, &conf_n, &conf_s);

static int all_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_kv header = { text("more"), text("2") };
        mr_out o = { .size = sizeof(o),
            .flags = MR_OUT_TS | MR_OUT_COPY_HEADERS,
            .key = t->h->conf_str(t, "s"),
            .value = r->extra->headers[0].value,
            .ts = t->h->conf_int(t, "n"),
            .headers = &header,
            .nheaders = 1 };
        t->h->emit(t, &o);
        mr_put(t, 1, r->key, r->value);
        mr_range range = { .size = sizeof(range), .store = 1, .lo = text("b") };
        mr_iter *iter = t->h->scan(t, &range);
        for (mr_row row; t->h->next(t, iter, &row);)
            mr_emit(t, 0, row.key, row.value);
        t->h->log(t, MR_LOG_INFO, "one more");
        t->h->count(t, "seen", 2);
    }
    return MR_OK;
}

TEST(task, headers_configuration_scans_log_and_counters)
{
    static const struct world_record records[] = { { 1, "c", "3" }, { 2, "a", "1" },
        { 3, "b", "2" } };
    mr_processor processor = with_batch(all_batch);
    processor.conf = confs;
    struct world *world = begin_with(&processor);
    world_produce(world, 0, records, ARRAY_COUNT(records));
    world_start(world);
    cr_assert_eq(world_step(world, 9), TASK_SEALED, "%s", world->task->result.reason);
    world_commit(world);
    world_expect(world, 0,
        "0 0 5000 hello=1 {h:1} {more:2}\n0 1 1 c=3\n0 2 5000 hello=1 {h:1} {more:2}\n0 3 2 c=3\n"
        "0 4 5000 hello=1 {h:1} {more:2}\n0 5 3 b=2\n0 6 3 c=3\n");
    cr_assert_eq(world->task->result.line_count, 3);
    cr_assert_eq(world->task->result.metrics[0].value, 6);
    world_expect(world, task_target_changelog(world->task, 1),
        "0 0 1000 c=3\n0 1 1000 a=1\n0 2 "
        "1000 b=2\n");
    end_world(world);
}

TEST(task, damaged_input_fails_with_its_offset)
{
    static const struct world_record records[] = { { 1, "c", "3" }, { 2, "a", "1" } };
    mr_processor processor = with_batch(judge_batch);
    struct world *world = begin_with(&processor);
    world_produce(world, 2, records, 2);
    world_produce(world, 2, records, 2);
    world->inputs[2].bytes.data[world->inputs[2].at[1] + BATCH_HEADER_SIZE] = 0xff;
    world_run(world);
    cr_assert_eq(world->task->result.status, TASK_FAILED);
    cr_assert_str_eq(
        world->task->result.reason, "input in-2: the record batch at offset 2 is damaged");
    end_world(world);
}

TEST(task, refuses_state_that_differs_from_the_declaration)
{
    struct task_checkpoint_store was = {
        .name = bytes_text("sums"), .kind = MR_STORE_COUNT, .version = 2, .closed_end = INT64_MIN
    };
    struct task_checkpoint checkpoint = { .stores = &was, .store_count = 1 };
    mr_processor processor = with_batch(judge_batch);
    struct world *world = begin_with(&processor);
    world_start(world);
    cr_assert_eq(task_apply_checkpoint(world->task, &checkpoint), -EINVAL);
    cr_assert(strstr(world->task->result.reason, "version 2"), "%s", world->task->result.reason);
    was.name = bytes_text("gone");
    cr_assert_eq(task_apply_checkpoint(world->task, &checkpoint), -EINVAL);
    cr_assert(strstr(world->task->result.reason, "'gone', which is no longer declared"));
    was.name = bytes_text("sums");
    was.version = 1;
    cr_assert_eq(task_apply_checkpoint(world->task, &checkpoint), 0);
    end_world(world);
}
