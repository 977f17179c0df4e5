/* Topics that processors create with special properties, and modules with several processors. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

#define LIST(type, name, ...) static const type *const name[] = { __VA_ARGS__, NULL }

static struct engine *begin(const mr_module *const *builtins)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    engine_begin(engine, 1, builtins);
    engine_open(engine);
    return engine;
}

static void end(struct engine *engine)
{
    engine_end(engine);
    mem_free(engine);
}

static void produce(
    struct engine *engine, const char *topic, const char *key, int64_t ts, const char *value)
{
    struct engine_record record = { ts, key, value };
    engine_produce(engine, topic, 0, &record, 1);
}

/* ---- a compacted output ---------------------------------------------------------------------- */

static const mr_in_decl in = { sizeof(in), MR_IN_STREAM, 0, 0, 0, "in" };
LIST(mr_in_decl, ins, &in);
static const mr_out_decl newest = { sizeof(newest), MR_TOPIC_COMPACT, "newest", 2, 0 };
static const mr_out_decl all = { sizeof(all), 0, "all", 2, 0 };
LIST(mr_out_decl, outs, &newest, &all);

static int copy(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_emit(t, 1, r->key, r->value);
        mr_emit(t, 0, r->key, r->value);
    }
    return MR_OK;
}

static const mr_processor copier = { sizeof(copier), MR_P_ONE_TASK, "copier", "1", "", ins, outs,
    NULL, NULL, NULL, NULL, NULL, copy, NULL };
LIST(mr_processor, copiers, &copier);
static const mr_module copying = { MR_MAGIC, sizeof(copying), MR_ABI_MAJOR, MR_ABI_MINOR, 2, 0,
    "copying", "1", "", copiers, NULL };
LIST(mr_module, compacting, &copying);

static int32_t cleanup_policy(const struct engine *engine, const char *topic)
{
    return storage_topic(engine->storage, bytes_text(topic))->config.cleanup_policy;
}

TEST(instances, the_broker_creates_a_compacted_output)
{
    struct engine *engine = begin(compacting);
    cr_assert_eq(engine_load(engine, "builtin:copying", NULL, NULL, NULL), 0);
    cr_assert_eq(cleanup_policy(engine, "newest"), CLEANUP_COMPACT);
    cr_assert_eq(cleanup_policy(engine, "all"), CLEANUP_DELETE);
    produce(engine, "in", "k", 1, "v");
    engine_settle(engine, "copier");
    produce(engine, "in", NULL, 2, "compaction would remove this record");
    engine_settle(engine, "copier");
    struct engine_info info = engine_info(engine, "copier");
    cr_assert_eq(info.records, 1);
    cr_assert(strstr(info.error, "'newest' is compacted, so its records need a key"));
    end(engine);
}

/* ---- a module with several processors -------------------------------------------------------- */

static const mr_store_decl sums = { sizeof(sums), MR_STORE_COUNT, 1, 0, 0, 0, 0, "sums" };
LIST(mr_store_decl, stores, &sums);
static const mr_in_decl other = { sizeof(other), MR_IN_STREAM, 0, 0, 0, "other" };
LIST(mr_in_decl, others, &other);
static const mr_out_decl left_out = { sizeof(left_out), 0, "left", 1, 0 };
LIST(mr_out_decl, left_outs, &left_out);
static const mr_out_decl right_out = { sizeof(right_out), 0, "right", 1, 0 };
LIST(mr_out_decl, right_outs, &right_out);
static const mr_conf_decl word = { sizeof(word), MR_STR, 0, "word", "sum", "precedes each sum" };
LIST(mr_conf_decl, conf, &word);

static int count(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char text[64];
        mr_buf before = t->h->conf_str(t, "word");
        int n = snprintf(text, sizeof(text), "%s %lld", before.p ? before.p : "plain",
            (long long)mr_add(t, 0, r->key, 1));
        mr_emit(t, 0, r->key, mr_bytes(text, (size_t)n));
    }
    return MR_OK;
}

static int create(mr_task *t)
{
    return strcmp(t->h->conf_str(t, "word").p, "bad") ? MR_OK : t->h->fail(t, MR_FATAL, "no");
}

static const mr_processor left = { sizeof(left), MR_P_ONE_TASK, "left", "1", "", ins, left_outs,
    stores, NULL, NULL, NULL, NULL, count, NULL };
static const mr_processor right = { sizeof(right), MR_P_ONE_TASK, "right", "1", "", others,
    right_outs, stores, NULL, conf, create, NULL, count, NULL };
LIST(mr_processor, both, &left, &right);
static const mr_module pair = { MR_MAGIC, sizeof(pair), MR_ABI_MAJOR, MR_ABI_MINOR, 2, 0, "pair",
    "1", "", both, NULL };
LIST(mr_processor, only_right, &right, &copier);
static const mr_module newer = { MR_MAGIC, sizeof(pair), MR_ABI_MAJOR, MR_ABI_MINOR, 2, 0, "pair",
    "2", "", only_right, NULL };
LIST(mr_module, pairs, &pair, &copying);
LIST(mr_module, newer_pairs, &newer);

static void expect_state(struct engine *engine, const char *name, const char *state)
{
    struct engine_info info = engine_info(engine, name);
    cr_assert_str_eq(info.state, state, "%s is '%s': %s", name, info.state, info.error);
}

static void expect(struct engine *engine, const char *topic, const char *expected)
{
    char *text = engine_text(engine, topic);
    cr_assert_str_eq(text, expected, "got:\n%s\nexpected:\n%s", text, expected);
    mem_free(text);
}

TEST(instances, a_module_is_loaded_and_unloaded_as_a_whole)
{
    static const char *const settings[] = { "word=all", "output.left=there", "idle.ms=1s", NULL };
    struct engine *engine = begin(pairs);
    char error[PROCESSORS_ERROR_SIZE];
    cr_assert_eq(engine_load(engine, "builtin:pair", NULL, settings, error), 0, "%s", error);
    produce(engine, "in", "k", 1, "");
    produce(engine, "other", "k", 1, "");
    engine_settle(engine, "left");
    engine_settle(engine, "right");
    expect(engine, "there", "0 0 1 k=plain 1\n");
    expect(engine, "right", "0 0 1 k=all 1\n");
    cr_assert_eq(engine_load(engine, "builtin:pair", NULL, NULL, error), -EEXIST);
    cr_assert_eq(engine_load(engine, "builtin:pair", "right", NULL, error), -EEXIST);
    cr_assert_eq(engine_load(engine, "builtin:copying", "pair", NULL, error), -EEXIST);
    engine_crash(engine, true);
    produce(engine, "in", "k", 2, "");
    engine_settle(engine, "left");
    engine_settle(engine, "right");
    expect(engine, "there", "0 0 1 k=plain 1\n0 1 2 k=plain 2\n");
    cr_assert_eq(engine_unload(engine, "pair", false, error), 0, "%s", error);
    expect_state(engine, "left", "");
    expect_state(engine, "right", "");
    /* its state can be deleted later */
    engine_crash(engine, true);
    cr_assert(engine_end_offset(engine, "left-sums-changelog", 0) == 2);
    cr_assert_eq(engine_unload(engine, "pair", true, error), 0, "%s", error);
    cr_assert_eq(engine_end_offset(engine, "left-sums-changelog", 0), -1);
    cr_assert_eq(engine_end_offset(engine, "right-sums-changelog", 0), -1);
    cr_assert_eq(engine_unload(engine, "pair", true, error), -ENOENT, "%s", error);
    end(engine);
}

TEST(instances, two_copies_do_not_mix)
{
    static const char *const settings[] = { "output.left=l2", "output.right=r2", NULL };
    struct engine *engine = begin(pairs);
    char error[PROCESSORS_ERROR_SIZE];
    cr_assert_eq(engine_load(engine, "builtin:pair", NULL, NULL, error), 0, "%s", error);
    cr_assert_eq(engine_load(engine, "builtin:pair", "second", settings, error), 0, "%s", error);
    produce(engine, "in", "k", 1, "");
    engine_settle(engine, "second-left");
    expect(engine, "l2", "0 0 1 k=plain 1\n");
    cr_assert_eq(engine_unload(engine, "pair", false, error), 0, "%s", error);
    expect_state(engine, "second-left", "RUNNING");
    /* a single processor of the module */
    cr_assert_eq(engine_unload(engine, "second-left", false, error), 0, "%s", error);
    expect_state(engine, "second-left", "");
    expect_state(engine, "second-right", "RUNNING");
    cr_assert_eq(engine_load(engine, "builtin:pair", "left", NULL, error), 0, "%s", error);
    expect_state(engine, "right", "");
    end(engine);
}

TEST(instances, either_all_processors_are_loaded_or_none)
{
    static const char *const bad[] = { "word=bad", NULL };
    static const char *const unknown[] = { "wrod=x", NULL };
    struct engine *engine = begin(pairs);
    char error[PROCESSORS_ERROR_SIZE];
    cr_assert_eq(engine_load(engine, "builtin:pair", NULL, bad, error), -EINVAL);
    cr_assert(strstr(error, "right: `create` gave up: no"), "%s", error);
    cr_assert_eq(engine_load(engine, "builtin:pair", NULL, unknown, error), -EINVAL);
    cr_assert(strstr(error, "wrod"), "%s", error);
    expect_state(engine, "left", "");
    cr_assert_eq(storage_topic_count(engine->storage), 0);
    engine_crash(engine, true);
    expect_state(engine, "left", "");
    end(engine);
}

TEST(instances, a_new_version_replaces_the_whole_module)
{
    static const char *const settings[] = { "word=old", NULL };
    static const char *const bad[] = { "word=bad", NULL };
    struct engine *engine = begin(pairs);
    char error[PROCESSORS_ERROR_SIZE];
    cr_assert_eq(engine_load(engine, "builtin:pair", NULL, settings, error), 0, "%s", error);
    produce(engine, "other", "k", 1, "");
    engine_settle(engine, "right");
    engine->config.builtins = newer_pairs;
    engine_crash(engine, false);
    engine_pass(engine, 100);
    expect_state(engine, "left", "FAILED");
    cr_assert_eq(engine_replace(engine, "builtin:pair", NULL, bad, error), -EINVAL);
    expect_state(engine, "right", "RUNNING");
    cr_assert_eq(engine_replace(engine, "builtin:pair", NULL, NULL, error), 0, "%s", error);
    produce(engine, "other", "k", 2, "");
    engine_settle(engine, "right");
    expect(engine, "right", "0 0 1 k=old 1\n0 1 2 k=old 2\n");
    expect_state(engine, "left", "");
    expect_state(engine, "copier", "RUNNING");
    cr_assert_eq(engine_unload(engine, "pair", true, error), 0, "%s", error);
    cr_assert_eq(engine_end_offset(engine, "left-sums-changelog", 0), -1, "state is left");
    end(engine);
}
