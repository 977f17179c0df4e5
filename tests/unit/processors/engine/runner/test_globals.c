/* Tests global tables: all tasks of a processor look up the same rows, also after a crash. */
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

enum { PARTITIONS = 3, ORDERS = 0, CUSTOMERS = 1 };

static int look_up(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        if (r->value.n && r->value.p[0] == '!')
            return t->h->fail(t, MR_FATAL, "a bang");
        mr_buf customer = mr_get(t, 0, r->value);
        mr_emit(t, 0, r->key, customer.p ? customer : mr_bytes("unknown", 7));
    }
    return MR_OK;
}

#define mr_module_v0 lookup_module
const mr_module *lookup_module(void);
MR_MODULE("lookup", "1", "")
{
    mr_processor *p = mr_new(m, "lookup", "", look_up);
    mr_input(p, ORDERS, MR_IN_STREAM, "orders");
    mr_input(p, CUSTOMERS, MR_IN_GLOBAL, "customers");
    mr_output(p, 0, 0, "found");
    mr_store(p, 0, MR_STORE_KV, "customers");
}

static const mr_module *builtins[] = { NULL, NULL };

static void produce_one(
    struct engine *engine, const char *topic, int32_t partition, const char *key, const char *value)
{
    struct engine_record record = { 1000, key, value };
    engine_produce(engine, topic, partition, &record, 1);
}

/* Expects the output to have these records, in any order. */
static void expect_found(struct engine *engine, const char *const *expected)
{
    char *text = engine_text(engine, "found");
    size_t count = 0;
    for (size_t i = 0; expected[i]; i++) {
        cr_assert(strstr(text, expected[i]), "'%s' is not in:\n%s", expected[i], text);
        count++;
    }
    for (const char *at = text; (at = strchr(at, '\n')); at++)
        count--;
    cr_assert_eq(count, 0, "%s", text);
    mem_free(text);
}

static void fill_topics(struct engine *engine)
{
    builtins[0] = lookup_module();
    engine_begin(engine, 1, builtins);
    engine_open(engine);
    engine_make_topic(engine, "orders", PARTITIONS);
    engine_make_topic(engine, "customers", 2);
    produce_one(engine, "customers", 0, "c1", "Ann");
    produce_one(engine, "customers", 1, "c2", "Bob");
    for (int32_t p = 0; p < PARTITIONS; p++) {
        static const char *const keys[] = { "o0", "o1", "o2" };
        produce_one(engine, "orders", p, keys[p], p == 1 ? "c2" : "c1");
    }
}

static void begin(struct engine *engine)
{
    fill_topics(engine);
    cr_assert_eq(engine_load(engine, "builtin:lookup", NULL, NULL, NULL), 0);
    engine_settle(engine, "lookup");
}

TEST(globals, are_read_before_the_first_record_of_a_stream)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    begin(engine);
    cr_assert_eq(engine_info(engine, "lookup").tasks, PARTITIONS);
    expect_found(engine, (const char *const[]){ "o0=Ann", "o1=Bob", "o2=Ann", NULL });
    engine_end(engine);
    mem_free(engine);
}

TEST(globals, follow_their_topic_and_survive_crashes)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    begin(engine);
    produce_one(engine, "customers", 0, "c1", "Anna");
    produce_one(engine, "customers", 1, "c2", NULL);
    engine_pass(engine, 100);
    produce_one(engine, "orders", 2, "o3", "c1");
    produce_one(engine, "orders", 2, "o4", "c2");
    engine_settle(engine, "lookup");
    engine_crash(engine, true);
    produce_one(engine, "orders", 0, "o5", "c1");
    engine_settle(engine, "lookup");
    expect_found(engine, (const char *const[]){ "o0=Ann", "o1=Bob", "o2=Ann", "o3=Anna",
                             "o4=unknown", "o5=Anna", NULL });
    engine_end(engine);
    mem_free(engine);
}

TEST(globals, stop_the_processor_if_their_topic_is_deleted)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    begin(engine);
    engine_delete_topic(engine, "customers");
    engine_pass(engine, 100);
    cr_assert_str_eq(engine_info(engine, "lookup").state, "FAILED");
    cr_assert(strstr(engine_info(engine, "lookup").error, "topic 'customers' was deleted"));
    cr_assert_eq(engine_unload(engine, "lookup", true, NULL), 0);
    engine_end(engine);
    mem_free(engine);
}

static void run_done(struct processors_load *load, int status)
{
}

TEST(globals, serve_a_bounded_run_also_after_a_task_has_started_again)
{
    char error[PROCESSORS_ERROR_SIZE];
    struct engine *engine = mem_alloc(sizeof(*engine));
    fill_topics(engine);
    produce_one(engine, "orders", 0, "o3", "!");
    produce_one(engine, "orders", 0, "o4", "c2");
    engine_pass(engine, 100);
    struct processors_load run = { .file = "builtin:lookup", .until_end = true, .done = run_done };
    processors_load(engine->processors, &run);
    engine_pass(engine, 1000);
    cr_assert_str_eq(engine_info(engine, "lookup").state, "FAILED");
    cr_assert_eq(processors_skip(engine->processors, "lookup", error, sizeof(error)), 1);
    engine_pass(engine, 1000);
    cr_assert_str_eq(engine_info(engine, "lookup").state, "FINISHED");
    expect_found(engine, (const char *const[]){ "o0=Ann", "o1=Bob", "o2=Ann", "o4=Bob", NULL });
    engine_end(engine);
    mem_free(engine);
}
