/*
 * Records with more effects than one commit can have, through crashes and power cuts: committed by
 * the runner's journal, or in parts that the plugin makes with MR_AGAIN.
 */
#include "processors/engine/runner/journal.h"
#include "tests/level.h"
#include "tests/unit/processors/engine/internal_modules.h"

enum { ITEMS = 400, ITEM_SIZE = 1500, WAL_BYTES = 1 << 20 };

/* Count the record for one item, and write the count. Both have much padding. */
static void count_item(mr_task *t, const mr_rec *r, uint32_t item)
{
    static const char padding[ITEM_SIZE];
    const mr_kv header = { mr_bytes("padding", 7), mr_bytes(padding, sizeof(padding)) };
    char row[ITEM_SIZE] = { 0 }, text[32];
    mr_buf key = mr_bytes(&item, sizeof(item));
    (void)mr_load(mr_get(t, 0, key), row, sizeof(row));
    row[0]++;
    mr_put(t, 0, key, mr_bytes(row, sizeof(row)));
    int len = snprintf(text, sizeof(text), "%u:%d", item, row[0]);
    const mr_out out = { sizeof(out), 0, 0, r->value, mr_bytes(text, (size_t)len), 0, &header, 1 };
    t->h->emit(t, &out);
}

static int fan_out(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        for (uint32_t item = 0; item < ITEMS; item++)
            count_item(t, r, item);
    }
    return MR_OK;
}

static int fan_out_in_parts(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        uint32_t item = 0;
        for ((void)mr_load(t->h->cursor(t), &item, sizeof(item)); item < ITEMS; item++) {
            if (t->h->is_full(t))
                return t->h->again(t, mr_bytes(&item, sizeof(item)));
            count_item(t, r, item);
        }
    }
    return MR_OK;
}

static const mr_store_decl items = { .size = sizeof(items), .kind = MR_STORE_KV, .name = "items" };
LIST(mr_store_decl, items_only, &items);
static const mr_processor at_once = { sizeof(at_once), MR_P_ONE_TASK, "fan", "1", "", lines_in,
    counts_outs, items_only, .batch = fan_out };
static const mr_processor in_parts = { sizeof(in_parts), MR_P_ONE_TASK, "fan", "1", "", lines_in,
    counts_outs, items_only, .batch = fan_out_in_parts };
LIST(mr_processor, at_once_list, &at_once);
LIST(mr_processor, in_parts_list, &in_parts);
MODULE(plain, "plain", at_once_list);
MODULE(parted, "parted", in_parts_list);
LIST(mr_module, fan_modules, &plain, &parted);

static struct engine *begin_fan(uint64_t seed)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    engine_begin(engine, seed, fan_modules);
    engine->storage_config.wal_file_bytes = WAL_BYTES;
    engine_open(engine);
    engine_make_topic(engine, "lines", 2);
    produce(engine, 0, 1000, "a");
    produce(engine, 0, 2000, "b");
    engine_pass(engine, 100);
    return engine;
}

/* Expect all results of the records, one after the other. Each letter is the value of one. */
static void expect_records(struct engine *engine, const char *letters)
{
    engine_settle(engine, "fan");
    engine_pass(engine, 1000);
    char *text = engine_text(engine, "counts"), *line = strtok(text, "\n"), expected[32];
    for (int record = 0; letters[record]; record++) {
        for (int item = 0; item < ITEMS; item++, line = strtok(NULL, "\n")) {
            (void)snprintf(
                expected, sizeof(expected), " %c=%d:%d", letters[record], item, record + 1);
            cr_assert(line, "%s is missing: %s", expected, engine_info(engine, "fan").error);
            cr_assert_str_eq(strrchr(line, ' '), expected);
        }
    }
    cr_assert_null(line);
    cr_assert_eq(engine_info(engine, "fan").records, strlen(letters));
    cr_assert_eq(engine_info(engine, "fan").emitted, strlen(letters) * ITEMS);
    cr_assert_not(journal_exists(engine->storage, "fan", 0));
    mem_free(text);
}

static int64_t written(struct engine *engine)
{
    return engine_end_offset(engine, "counts", 0);
}

struct crashes {
    int saving, writing; /* with a journal but no result of its record; with some results */
};

static void crash_often(const char *module, uint64_t seed, struct crashes *crashes)
{
    struct random random = random_seeded(seed);
    struct engine *engine = begin_fan(seed);
    load(engine, module, NULL);
    for (int i = 0; i < 12 && written(engine) < 2 * ITEMS; i++) {
        for (uint64_t turns = random_below(&random, 10 + 15 * (uint64_t)i); turns > 0; turns--)
            (void)engine_turn(engine);
        crashes->writing += written(engine) % ITEMS > 0;
        crashes->saving +=
            written(engine) % ITEMS == 0 && journal_exists(engine->storage, "fan", 0);
        if (random_chance(&random, 1, 8)) {
            cr_assert_eq(engine_stop(engine), 0);
            engine_open(engine);
        } else {
            engine_crash(engine, random_chance(&random, 1, 2));
        }
    }
    expect_records(engine, "ab");
    end(engine);
}

TEST(journal, writes_each_result_once)
{
    struct crashes crashes = { 0 };
    for (uint64_t seed = 1; seed <= (level_is_long() ? 100 : 4); seed++)
        crash_often("builtin:plain", seed, &crashes);
    cr_assert(crashes.saving > 0 && crashes.writing > 0, "%d %d", crashes.saving, crashes.writing);
}

TEST(journal, is_not_needed_for_a_record_in_parts)
{
    struct crashes crashes = { 0 };
    for (uint64_t seed = 1; seed <= (level_is_long() ? 100 : 3); seed++)
        crash_often("builtin:parted", seed, &crashes);
    cr_assert(crashes.saving == 0 && crashes.writing > 0, "%d %d", crashes.saving, crashes.writing);
}

TEST(journal, a_record_in_parts_ends_first_even_if_it_is_deleted)
{
    struct engine *engine = begin_fan(1);
    load(engine, "builtin:parted", NULL);
    while (written(engine) < ITEMS / 4)
        cr_assert(engine_turn(engine));
    produce(engine, 1, 5, "c"); /* older than the others */
    cr_assert_eq(engine_unload(engine, "fan", false, NULL), 0);
    cr_assert_lt(written(engine), ITEMS);
    engine_delete_records(engine, "lines", 0, 1);
    load(engine, "builtin:parted", NULL);
    expect_records(engine, "acb");
    end(engine);
}
