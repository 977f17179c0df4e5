/* test_queries.c - reading the state of processors that run. */
#include "processors/engine/runner/queries.h"

#include <errno.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

enum { PARTITIONS = 3, KEYS = 20 };

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        if (r->value.n && r->value.p[0] == '!')
            return t->h->fail(t, MR_FATAL, "a bang");
        mr_win_add(t, 0, r->key, 1);
    }
    return MR_OK;
}

static int window(mr_task *t, const mr_window *w, mr_rows *rows) MR_CB
{
    while (mr_next_row(rows))
        ;
    return MR_OK;
}

MR_MODULE("tally", "1", "MIT")
{
    mr_processor *p = mr_new(m, "tally", "counts", batch);
    p->window = window;
    mr_input(p, 0, MR_IN_STREAM, "in");
    mr_win(p, 0, MR_WIN_TUMBLE, "second")->size_ms = 1000;
    mr_store(p, 0, MR_STORE_WINDOW_COUNT, "counts");
}

static struct engine *begin(void)
{
    static const mr_module *builtins[2];
    static const char *const settings[] = { "idle.advance=none", NULL };
    struct engine *engine = mem_alloc(sizeof(*engine));
    char error[PROCESSORS_ERROR_SIZE] = "";
    builtins[0] = mr_module_v0();
    engine_begin(engine, 1, builtins);
    engine_open(engine);
    engine_make_topic(engine, "in", PARTITIONS);
    cr_assert_eq(engine_load(engine, "builtin:tally", NULL, settings, error), 0, "%s", error);
    return engine;
}

static void end(struct engine *engine)
{
    engine_end(engine);
    mem_free(engine);
}

/* Produce a record for each key to each partition. */
static void produce_keys(struct engine *engine)
{
    for (int32_t p = 0; p < PARTITIONS; p++) {
        for (int i = 0; i < KEYS; i++) {
            char key[8];
            (void)snprintf(key, sizeof(key), "k%02d", i);
            engine_produce(engine, "in", p, &(struct engine_record){ 5000 + i, key, "" }, 1);
        }
    }
}

struct answer {
    struct processors_query query;
    int calls, status;
};

static void query_done(struct processors_query *query, int status)
{
    struct answer *answer = container_of(query, struct answer, query);
    answer->calls++;
    answer->status = status;
}

static void ask(struct engine *engine, struct answer *answer)
{
    answer->query.done = query_done;
    answer->query.time = READ_ALL_TIMES;
    processors_query(engine->processors, &answer->query);
    while (!answer->calls && engine_turn(engine))
        ;
    cr_assert_eq(answer->calls, 1);
}

/* Ask until there are no more rows. Returns the sum of all numbers. */
static int64_t read_all(struct engine *engine, struct answer wanted, size_t *ret_rows)
{
    int64_t sum = 0;
    *ret_rows = 0;
    for (bool finished = false; !finished;) {
        struct answer answer = wanted;
        ask(engine, &answer);
        cr_assert_eq(answer.status, 0, "%s", answer.query.error);
        struct bytes left = bytes_of(answer.query.rows.data, answer.query.rows.len);
        struct state_row row;
        for (; left.len; ++*ret_rows) {
            cr_assert_eq(state_row_read(&left, &row), 0);
            cr_assert(row.start == 5000 && row.end == 6000);
            sum += row.number;
        }
        wanted.query.position = answer.query.position;
        finished = answer.query.finished;
        out_done(&answer.query.rows);
    }
    return sum;
}

TEST(queries, read_all_tasks_while_they_work)
{
    struct engine *engine = begin();
    size_t rows;
    produce_keys(engine);
    engine_settle(engine, "tally");
    for (size_t rows_max = 0; rows_max < 5; rows_max += 2) {
        const struct answer all = {
            .query = { .name = "tally", .store = "counts", .rows_max = rows_max }
        };
        cr_assert_eq(read_all(engine, all, &rows), PARTITIONS * KEYS);
        cr_assert_eq(rows, PARTITIONS * KEYS);
    }
    const struct answer some = { .query = { .name = "tally",
                                     .store = "counts",
                                     .from = bytes_text("k05"),
                                     .to = bytes_text("k07") } };
    cr_assert_eq(read_all(engine, some, &rows), PARTITIONS * 2);
    const struct answer one = { .query = { .name = "tally",
                                    .store = "counts",
                                    .from = bytes_text("k05"),
                                    .to = { (const uint8_t *)"k05", 4 } } };
    produce_keys(engine);
    (void)read_all(engine, one, &rows);
    cr_assert_eq(rows, PARTITIONS);
    engine_settle(engine, "tally");
    cr_assert_eq(read_all(engine, one, &rows), PARTITIONS * 2);
    end(engine);
}

static void expect_refusal(
    struct engine *engine, const char *name, const char *store, int status, const char *text)
{
    struct answer answer = { .query = { .name = name, .store = store } };
    ask(engine, &answer);
    cr_assert_eq(answer.status, status);
    cr_assert(strstr(answer.query.error, text), "%s", answer.query.error);
}

TEST(queries, say_what_is_wrong)
{
    struct engine *engine = begin();
    expect_refusal(engine, "other", "counts", -ENOENT, "there is no processor 'other'");
    expect_refusal(engine, "tally", "other", -ENOENT, "no store 'other'; it has 'counts'");
    engine_produce(engine, "in", 0, &(struct engine_record){ 1, "k", "!" }, 1);
    engine_settle(engine, "tally");
    expect_refusal(engine, "tally", "counts", -EBUSY, "has failed");
    end(engine);
}

TEST(queries, end_when_the_processor_stops)
{
    struct engine *engine = begin();
    struct answer answers[4] = { 0 };
    produce_keys(engine);
    engine_settle(engine, "tally");
    for (size_t i = 0; i < ARRAY_COUNT(answers); i++) {
        answers[i].query = (struct processors_query){
            .name = "tally", .store = "counts", .time = READ_ALL_TIMES, .done = query_done
        };
        processors_query(engine->processors, &answers[i].query);
    }
    cr_assert_eq(engine_unload(engine, "tally", false, NULL), 0);
    for (size_t i = 0; i < ARRAY_COUNT(answers); i++) {
        cr_assert_eq(answers[i].calls, 1);
        cr_assert(answers[i].status == -ESHUTDOWN || (i == 0 && answers[i].status == 0));
        out_done(&answers[i].query.rows);
    }
    cr_assert_eq(answers[3].status, -ESHUTDOWN);
    end(engine);
}

static void run_done(struct processors_load *load, int status)
{
    cr_assert_eq(status, 0, "%s", load->error);
}

TEST(queries, that_arrive_together_after_a_bounded_run_are_all_answered)
{
    struct engine *engine = begin();
    struct answer answers[3] = { 0 };
    produce_keys(engine);
    cr_assert_eq(engine_unload(engine, "tally", true, NULL), 0);
    struct processors_load run = { .file = "builtin:tally", .until_end = true, .done = run_done };
    processors_load(engine->processors, &run);
    engine_pass(engine, 1000);
    cr_assert_str_eq(engine_info(engine, "tally").state, "FINISHED");
    for (size_t i = 0; i < ARRAY_COUNT(answers); i++) {
        answers[i].query = (struct processors_query){
            .name = "tally", .store = "counts", .time = READ_ALL_TIMES, .done = query_done
        };
        processors_query(engine->processors, &answers[i].query);
    }
    engine_pass(engine, 1000);
    for (size_t i = 0; i < ARRAY_COUNT(answers); i++) {
        cr_assert(answers[i].calls == 1 && answers[i].status == 0, "query %zu", i);
        out_done(&answers[i].query.rows);
    }
    end(engine);
}
