/* Rewinding: processors that start again without state, at other positions. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

/* ---- a module that counts by key ------------------------------------------------------------- */

static int batch(mr_task *t, mr_batch *b) MR_CB
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char value[32];
        if (r->value.n && r->value.p[0] == 'x')
            return t->h->fail(t, MR_DEAD, "an x");
        int n = snprintf(value, sizeof(value), "%lld", (long long)mr_add(t, 0, r->key, 1));
        mr_emit(t, 0, r->key, mr_bytes(value, (size_t)n));
    }
    return MR_OK;
}

MR_MODULE("sums", "1", "MIT")
{
    mr_processor *p = mr_new(m, "sums", "counts", batch);
    mr_input(p, 0, MR_IN_STREAM, "in");
    mr_output(p, 0, 0, "out")->partitions = 1;
    mr_store(p, 0, MR_STORE_COUNT, "sums");
}

/* ---- requests -------------------------------------------------------------------------------- */

struct request {
    struct processors_rewind rewind;
    bool done;
    int status;
    char error[PROCESSORS_ERROR_SIZE];
};

static void rewound(struct processors_rewind *rewind, int status)
{
    struct request *request = container_of(rewind, struct request, rewind);
    cr_assert_not(request->done);
    request->done = true;
    request->status = status;
    (void)snprintf(request->error, sizeof(request->error), "%s", rewind->error);
}

static struct request *begin_rewind(
    struct engine *engine, enum rewind_to to, int64_t number, const struct setting *setting)
{
    struct request *request = mem_zalloc(1, sizeof(*request));
    request->rewind = (struct processors_rewind){ .name = "sums",
        .to = to,
        .number = number,
        .settings = setting,
        .setting_count = setting != NULL,
        .done = rewound };
    processors_rewind(engine->processors, &request->rewind);
    cr_assert_not(request->done);
    return request;
}

static void rewind_to(
    struct engine *engine, enum rewind_to to, int64_t number, const struct setting *setting)
{
    struct request *request = begin_rewind(engine, to, number, setting);
    while (!request->done)
        cr_assert(engine_turn(engine));
    cr_assert_eq(request->status, 0, "%s", request->error);
    mem_free(request);
    engine_settle(engine, "sums");
}

static struct engine *begin(uint64_t seed)
{
    static const mr_module *builtins[2];
    struct engine *engine = mem_alloc(sizeof(*engine));
    builtins[0] = mr_module_v0();
    engine_begin(engine, seed, builtins);
    engine_open(engine);
    engine_make_topic(engine, "in", 1);
    return engine;
}

static void end(struct engine *engine)
{
    engine_end(engine);
    mem_free(engine);
}

static void produce(struct engine *engine, int64_t ts, const char *key, const char *value)
{
    struct engine_record record = { ts, key, value };
    engine_produce(engine, "in", 0, &record, 1);
    while (engine->in_flight)
        (void)engine_turn(engine);
}

static void expect(struct engine *engine, const char *topic, const char *expected)
{
    char *text = engine_text(engine, topic);
    cr_assert_str_eq(text, expected, "got:\n%s\nexpected:\n%s", text, expected);
    mem_free(text);
}

/* ---- tests ----------------------------------------------------------------------------------- */

TEST(rewind, starts_without_state_at_each_kind_of_position)
{
    static const struct {
        enum rewind_to to;
        int64_t number;
        const char *expected;
    } cases[] = {
        { REWIND_EARLIEST, 0, "0 0 100 a=1\n0 1 200 a=2\n0 2 300 a=3\n0 3 400 a=4\n" },
        { REWIND_OFFSET, 2, "0 0 300 a=1\n0 1 400 a=2\n" },
        { REWIND_OFFSET, 100, "" },
        { REWIND_TAIL, 1, "0 0 400 a=1\n" },
        { REWIND_TAIL, 100, "0 0 100 a=1\n0 1 200 a=2\n0 2 300 a=3\n0 3 400 a=4\n" },
        { REWIND_TIME, 150, "0 0 200 a=1\n0 1 300 a=2\n0 2 400 a=3\n" },
        { REWIND_TIME, 1000, "" },
        { REWIND_LATEST, 0, "" },
    };
    struct engine *engine = begin(1);
    cr_assert_eq(engine_load(engine, "builtin:sums", NULL, NULL, NULL), 0);
    for (int i = 1; i <= 4; i++)
        produce(engine, 100 * i, "a", "");
    engine_settle(engine, "sums");
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char *topic = mem_printf("out%zu", i);
        const struct setting output = { "output.out", topic };
        rewind_to(engine, cases[i].to, cases[i].number, &output);
        expect(engine, topic, cases[i].expected);
        mem_free(topic);
    }
    expect(engine, "out", "0 0 100 a=1\n0 1 200 a=2\n0 2 300 a=3\n0 3 400 a=4\n");
    end(engine);
}

TEST(rewind, a_crash_leaves_the_old_or_the_new_state)
{
    size_t old = 0, new = 0;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct engine *engine = begin(seed);
        struct random random = random_seeded(seed);
        cr_assert_eq(engine_load(engine, "builtin:sums", NULL, NULL, NULL), 0);
        for (int i = 1; i <= 3; i++)
            produce(engine, i, "a", "");
        engine_settle(engine, "sums");
        struct request *request = begin_rewind(engine, REWIND_EARLIEST, 0, NULL);
        for (uint64_t turns = random_below(&random, 30); turns && engine_turn(engine); turns--)
            ;
        bool done = request->done;
        engine_crash(engine, seed % 2);
        mem_free(request);
        produce(engine, 4, "a", "");
        engine_settle(engine, "sums");
        char *text = engine_text(engine, "out");
        bool rewound = strcmp(text, "0 0 1 a=1\n0 1 2 a=2\n0 2 3 a=3\n0 3 1 a=1\n0 4 2 a=2\n"
                                    "0 5 3 a=3\n0 6 4 a=4\n") == 0;
        bool kept = strcmp(text, "0 0 1 a=1\n0 1 2 a=2\n0 2 3 a=3\n0 3 4 a=4\n") == 0;
        cr_assert(rewound || (kept && !done), "seed %d: %s", (int)seed, text);
        old += kept;
        new += rewound;
        mem_free(text);
        end(engine);
    }
    cr_assert(old > 5 && new > 5, "%zu old, %zu new", old, new);
}

TEST(rewind, a_refused_request_changes_nothing)
{
    static const struct {
        const char *name;
        struct setting setting;
        int status;
        const char *error;
    } wrongs[] = {
        { "other", { "output.out", "x" }, -ENOENT, "no processor or module 'other'" },
        { "sums", { "output.none", "x" }, -EINVAL, "no setting 'output.none'" },
        { "sums", { "output.out", "in" }, -EINVAL, "used as input and as output" },
    };
    struct engine *engine = begin(1);
    cr_assert_eq(engine_load(engine, "builtin:sums", NULL, NULL, NULL), 0);
    produce(engine, 1, "a", "");
    for (size_t i = 0; i < 2 * ARRAY_COUNT(wrongs); i++) {
        struct request request = { 0 };
        request.rewind = (struct processors_rewind){ .name = wrongs[i / 2].name,
            .to = i % 2 ? REWIND_TIME : REWIND_EARLIEST,
            .settings = &wrongs[i / 2].setting,
            .setting_count = 1,
            .done = rewound };
        processors_rewind(engine->processors, &request.rewind);
        while (!request.done)
            cr_assert(engine_turn(engine));
        cr_assert_eq(request.status, wrongs[i / 2].status, "%zu: %s", i, request.error);
        cr_assert(strstr(request.error, wrongs[i / 2].error), "%zu: %s", i, request.error);
    }
    produce(engine, 2, "a", "");
    engine_settle(engine, "sums");
    expect(engine, "out", "0 0 1 a=1\n0 1 2 a=2\n");
    end(engine);
}

TEST(rewind, a_request_is_answered_when_the_broker_stops)
{
    struct engine *engine = begin(1);
    cr_assert_eq(engine_load(engine, "builtin:sums", NULL, NULL, NULL), 0);
    produce(engine, 1, "a", "");
    struct request *request = begin_rewind(engine, REWIND_TIME, 0, NULL);
    cr_assert_eq(engine_stop(engine), 0);
    cr_assert(request->done);
    mem_free(request);
    engine_open(engine);
    produce(engine, 2, "a", "");
    engine_settle(engine, "sums");
    cr_assert_eq(engine_info(engine, "sums").records, 2);
    end(engine);
}

/* ---- copies of one processor ----------------------------------------------------------------- */

TEST(rewind, copies_work_side_by_side)
{
    static const char *const there[] = { "output.out=there", NULL };
    struct engine *engine = begin(1);
    cr_assert_eq(engine_load(engine, "builtin:sums", NULL, NULL, NULL), 0);
    produce(engine, 1, "a", "");
    produce(engine, 2, "a", "x");
    cr_assert_eq(engine_load(engine, "builtin:sums", "copy", there, NULL), 0);
    produce(engine, 3, "a", "");
    engine_settle(engine, "sums");
    engine_settle(engine, "copy");
    rewind_to(engine, REWIND_OFFSET, 1, NULL); /* the copy does not notice it */
    produce(engine, 4, "a", "");
    engine_settle(engine, "sums");
    engine_settle(engine, "copy");
    engine_crash(engine, true);
    produce(engine, 5, "a", "");
    engine_settle(engine, "sums");
    engine_settle(engine, "copy");
    expect(engine, "out", "0 0 1 a=1\n0 1 3 a=2\n0 2 3 a=1\n0 3 4 a=2\n0 4 5 a=3\n");
    expect(engine, "there", "0 0 1 a=1\n0 1 3 a=2\n0 2 4 a=3\n0 3 5 a=4\n");
    /* dead letters */
    char *text = engine_text(engine, "copy.dead");
    cr_assert_str_eq(strchr(text, 'a'), "a=x\n");
    mem_free(text);
    text = engine_text(engine, "sums.dead");
    cr_assert(strstr(text, "a=x\n") && strstr(strstr(text, "a=x\n") + 1, "a=x\n"), "%s", text);
    mem_free(text);
    /* unloading one with its state leaves the other one alone */
    cr_assert_eq(engine_unload(engine, "sums", true, NULL), 0);
    cr_assert_eq(engine_end_offset(engine, "sums-sums-changelog", 0), -1);
    cr_assert(engine_end_offset(engine, "copy-sums-changelog", 0) > 0);
    produce(engine, 6, "a", "");
    engine_settle(engine, "copy");
    expect(engine, "there", "0 0 1 a=1\n0 1 3 a=2\n0 2 4 a=3\n0 3 5 a=4\n0 4 6 a=5\n");
    end(engine);
}
