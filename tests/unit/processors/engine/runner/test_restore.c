/* Tests in which order the tasks of a processor restore their states. */
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

enum { PARTITIONS = 3, ROWS = 30, VALUE_SIZE = 100000 };

static int keep(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_put(t, 0, r->key, r->value);
        mr_emit(t, 0, r->key, mr_bytes("kept", 4));
    }
    return MR_OK;
}

#define mr_module_v0 keep_module
const mr_module *keep_module(void);
MR_MODULE("keep", "1", "")
{
    mr_processor *p = mr_new(m, "keep", "", keep);
    mr_input(p, 0, MR_IN_STREAM, "in");
    mr_output(p, 0, 0, "out");
    mr_store(p, 0, MR_STORE_KV, "rows");
}

static const mr_module *builtins[] = { NULL, NULL };

/* Give each task a state of several chunks, and start again. */
static void begin(struct engine *engine)
{
    builtins[0] = keep_module();
    engine_begin(engine, 1, builtins);
    engine_open(engine);
    engine_make_topic(engine, "in", PARTITIONS);
    engine_make_topic(engine, "out", PARTITIONS);
    char *value = mem_zalloc(1, VALUE_SIZE + 1);
    memset(value, 'x', VALUE_SIZE);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        for (int i = 0; i < ROWS; i++) {
            char key[] = { (char)('a' + i), '\0' };
            struct engine_record record = { 1000 + i, key, value };
            engine_produce(engine, "in", p, &record, 1);
        }
    }
    mem_free(value);
    cr_assert_eq(engine_load(engine, "builtin:keep", NULL, NULL, NULL), 0);
    engine_settle(engine, "keep");
    engine_crash(engine, false);
}

TEST(restore, begins_with_the_tasks_that_have_records_to_process)
{
    for (int32_t p = 0; p < PARTITIONS; p++) {
        struct engine *engine = mem_alloc(sizeof(*engine));
        begin(engine);
        int64_t ends[PARTITIONS];
        for (int32_t i = 0; i < PARTITIONS; i++)
            ends[i] = engine_end_offset(engine, "out", i);
        struct engine_record record = { 2000, "new", "row" };
        engine_produce(engine, "in", p, &record, 1);
        int64_t all = 0;
        while (all == 0) {
            cr_assert(engine_turn(engine));
            for (int32_t i = 0; i < PARTITIONS; i++)
                all += engine_end_offset(engine, "out", i) - ends[i];
        }
        cr_assert_str_eq(engine_info(engine, "keep").state, "RESTORING", "partition %d", (int)p);
        engine_settle(engine, "keep");
        cr_assert_str_eq(engine_info(engine, "keep").state, "RUNNING");
        engine_end(engine);
        mem_free(engine);
    }
}
