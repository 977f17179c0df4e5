/* Tests that compaction leaves a changelog alone while `migrate` converts the rows in it. */
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

#define LIST(type, name, ...) static const type *const name[] = { __VA_ARGS__, NULL }

enum { ROWS = 60, VALUE_SIZE = 100000 }; /* too much for one write batch */

static int keep(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_put(t, 0, r->key, r->value);
    return MR_OK;
}

static int migrate(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));)
        mr_put(t, store, r->key, r->value);
    return MR_OK;
}

static const mr_in_decl in = { sizeof(in), MR_IN_STREAM, 0, 0, 0, "in" };
LIST(mr_in_decl, ins, &in);
static const mr_out_decl *const no_outs[] = { NULL };
static const mr_store_decl old_rows = {
    .size = sizeof(old_rows), .kind = MR_STORE_KV, .version = 1, .name = "rows"
};
static const mr_store_decl new_rows = {
    .size = sizeof(new_rows), .kind = MR_STORE_KV, .version = 2, .name = "rows"
};
LIST(mr_store_decl, old_stores, &old_rows);
LIST(mr_store_decl, new_stores, &new_rows);

#define PROCESSOR(variable, store_list)                                                            \
    static const mr_processor variable = { .size = sizeof(variable),                               \
        .flags = MR_P_ONE_TASK,                                                                    \
        .name = "keep",                                                                            \
        .inputs = ins,                                                                             \
        .outputs = no_outs,                                                                        \
        .stores = store_list,                                                                      \
        .batch = keep,                                                                             \
        .migrate = migrate }
PROCESSOR(one, old_stores);
PROCESSOR(two, new_stores);
LIST(mr_processor, ones, &one);
LIST(mr_processor, twos, &two);
static const mr_module first = { MR_MAGIC, sizeof(first), MR_ABI_MAJOR, MR_ABI_MINOR, 2, 0, "first",
    "1", "", ones, NULL };
static const mr_module second = { MR_MAGIC, sizeof(second), MR_ABI_MAJOR, MR_ABI_MINOR, 2, 0,
    "second", "2", "", twos, NULL };
static const mr_module *const builtins[] = { &first, &second, NULL };

static const struct log *changelog(const struct engine *engine)
{
    const struct topic *topic = storage_topic(engine->storage, bytes_text("keep-rows-changelog"));
    cr_assert(topic);
    return topic->logs[0];
}

static void begin(struct engine *engine)
{
    engine_begin(engine, 1, builtins);
    engine_open(engine);
    engine_make_topic(engine, "in", 1);
    char *value = mem_zalloc(1, VALUE_SIZE + 1);
    memset(value, 'x', VALUE_SIZE);
    for (int i = 0; i < ROWS; i++) {
        char key[] = { (char)('0' + i), '\0' };
        struct engine_record record = { 1000 + i, key, value };
        engine_produce(engine, "in", 0, &record, 1);
    }
    mem_free(value);
    cr_assert_eq(engine_load(engine, "builtin:first", NULL, NULL, NULL), 0);
    engine_settle(engine, "keep");
}

TEST(conversions, compaction_keeps_the_old_rows_until_the_end)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    begin(engine);
    cr_assert(!log_is_kept(changelog(engine)));
    int64_t end = changelog(engine)->end_offset;
    cr_assert_eq(engine_replace(engine, "builtin:second", NULL, NULL, NULL), 0);
    while (changelog(engine)->high_watermark < end + ROWS / 3)
        cr_assert(engine_turn(engine));
    cr_assert(log_is_kept(changelog(engine)), "while rows are converted");
    engine_crash(engine, false);
    cr_assert(log_is_kept(changelog(engine)), "after a crash");
    engine_settle(engine, "keep");
    engine_pass(engine, 100);
    cr_assert(!log_is_kept(changelog(engine)), "after the conversion");
    cr_assert_str_eq(engine_info(engine, "keep").state, "RUNNING");
    engine_end(engine);
    mem_free(engine);
}
