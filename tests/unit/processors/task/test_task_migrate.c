/* Tests how a new version of a processor converts the rows of its stores. */
#include "tests/unit/processors/task/due_first.h"

static const mr_store_decl old_totals = {
    .size = sizeof(old_totals), .kind = MR_STORE_COUNT, .version = 1, .name = "totals"
};
static const mr_store_decl new_totals = {
    .size = sizeof(new_totals), .kind = MR_STORE_KV, .version = 2, .name = "totals"
};
static const mr_store_decl others = {
    .size = sizeof(others), .kind = MR_STORE_COUNT, .version = 1, .name = "others"
};
LIST(mr_store_decl, old_stores, &old_totals, &others);
LIST(mr_store_decl, new_stores, &new_totals, &others);

static int count_keys(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_add(t, 0, r->value, 1);
        mr_add(t, 1, r->value, 1);
    }
    return MR_OK;
}

/* Write both stores for each record. */
static int show_both(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char value[64];
        mr_buf total = mr_get(t, 0, r->value);
        int n = snprintf(value, sizeof(value), "%.*s/%lld", (int)total.n, total.p ? total.p : "",
            (long long)mr_add(t, 1, r->value, 0));
        mr_emit(t, 0, r->value, mr_bytes(value, (size_t)n));
    }
    return MR_OK;
}

/* A count becomes a text, and the keys of one digit are dropped. */
static int migrate(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows)
{
    cr_assert_eq(old->kind, MR_STORE_COUNT);
    cr_assert_eq(old->version, 1);
    for (const mr_row *r; (r = mr_next_row(rows));) {
        char text[32];
        int n = snprintf(text, sizeof(text), "<%lld>", (long long)r->num);
        mr_put(t, store, r->key, mr_bytes(text, (size_t)n));
        if (r->key.n == 1)
            return MR_DROP;
    }
    return MR_OK;
}

static const mr_processor first_version = { .size = sizeof(first_version),
    .flags = MR_P_ONE_TASK,
    .name = "p",
    .inputs = ins,
    .outputs = outs,
    .stores = old_stores,
    .batch = count_keys };

/* Let the world continue with another version of the processor. */
static void replace(struct world *world, const mr_processor *processor)
{
    char error[512];
    world_kill(world);
    settings_done(&world->settings);
    cr_assert_eq(settings_init(&world->settings, processor, NULL, 0, error, sizeof(error)), 0);
}

static mr_processor second_version(void)
{
    mr_processor processor = due_first(&first_version);
    processor.stores = new_stores;
    processor.batch = show_both;
    processor.migrate = migrate;
    return processor;
}

enum { KEYS = 5000 };

static void produce_keys(struct world *world, int keys, int times)
{
    for (int i = 0; i < keys * times; i++) {
        char value[16];
        (void)snprintf(value, sizeof(value), "%d", i % keys);
        produce(world, i % WORLD_PARTITIONS, 100 + i, "k", value);
    }
}

TEST(task_migrate, converts_all_rows_and_keeps_the_other_stores)
{
    mr_processor old = due_first(&first_version), new = second_version();
    struct world *world = begin_with(&old);
    produce_keys(world, 300, 2);
    world_run(world);
    replace(world, &new);
    for (int p = 0; p < WORLD_PARTITIONS; p++)
        produce(world, p, 5000, "k", p == 0 ? "7" : p == 1 ? "77" : "299");
    world_run(world);
    cr_assert_str_eq(output(world), "5000 7=/2\n5000 77=<2>/2\n5000 299=<2>/2\n5000 299=<2>/2\n");
    /* the next start restores the new version */
    world_kill(world);
    produce(world, 0, 6000, "k", "78");
    world_run(world);
    cr_assert(strstr(output(world), "6000 78=<2>/2\n"), "%s", output(world));
    end_world(world);
}

/* The conversion needs several write batches. A crash begins it again. */
TEST(task_migrate, survives_crashes)
{
    for (uint64_t seed = 1; seed <= 8; seed++) {
        mr_processor old = due_first(&first_version), new = second_version();
        struct world *world = begin_with(&old);
        world->random = random_seeded(seed);
        produce_keys(world, KEYS, 1);
        world_run(world);
        replace(world, &new);
        world_start(world);
        world->crashes = true;
        produce(world, 0, 100000, "k", "4999");
        size_t before = world->write_batches;
        world->task->request.write_batch_bytes = 4096;
        for (int i = 0; i < 3; i++) {
            (void)world_step(world, 1);
            world_commit(world);
        }
        cr_assert(world->task->stores[0].migration);
        world_run(world);
        cr_assert(world->write_batches > before + 2);
        cr_assert_str_eq(output(world), "100000 4999=<1>/1\n");
        end_world(world);
    }
}

static int give_up(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows)
{
    (void)mr_next_row(rows);
    return t->h->fail(t, MR_FATAL, "I can't read this");
}

TEST(task_migrate, a_failure_leaves_the_old_rows)
{
    mr_processor old = due_first(&first_version), new = second_version();
    struct world *world = begin_with(&old);
    produce_keys(world, 30, 1);
    world_run(world);
    new.migrate = give_up;
    replace(world, &new);
    world_run(world);
    cr_assert_eq(world->task->result.status, TASK_FAILED);
    cr_assert_str_eq(world->task->result.reason, "`migrate` gave up: I can't read this");
    new.migrate = migrate;
    replace(world, &new);
    produce(world, 0, 5000, "k", "29");
    world_run(world);
    cr_assert_str_eq(output(world), "5000 29=<1>/1\n");
    end_world(world);
}

/* ---- windows --------------------------------------------------------------------------------- */

static const mr_win_decl twenties = { sizeof(twenties), MR_WIN_TUMBLE, 0, 20, 0, 0, 0, 0, "w" };
LIST(mr_win_decl, new_window, &twenties);
static const mr_store_decl new_words = {
    .size = sizeof(new_words), .kind = MR_STORE_WINDOW_COUNT, .version = 2, .name = "words"
};
LIST(mr_store_decl, new_window_store, &new_words);

static int move_counts(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));)
        mr_win_add(t, store, r->key, r->num);
    return MR_OK;
}

static int show_window(mr_task *t, const mr_window *w, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));)
        emit_number(t, r->key, "n", r->num);
    return MR_OK;
}

/* Windows of 10 ms become windows of 20 ms. */
TEST(task_migrate, converts_open_windows)
{
    mr_processor old = due_first(&counter), new = due_first(&counter);
    new.stores = new_window_store;
    new.windows = new_window;
    new.window = show_window;
    new.migrate = move_counts;
    struct world *world = begin_with_one_partition(&old);
    produce(world, 0, 101, "k", "a");
    produce(world, 0, 102, "k", "a");
    step_all(world);
    replace(world, &new);
    world_start(world);
    for (int i = 1; i < WORLD_PARTITIONS; i++)
        world->task->request.inputs[i].active = false;
    produce(world, 0, 113, "k", "a");
    produce(world, 0, 130, "k", "b");
    step_all(world);
    cr_assert_str_eq(output(world), "119 a=n 3\n");
    end_world(world);
}

static int merge_numbers(mr_acc *acc, mr_buf other)
{
    *(int64_t *)(void *)acc->p += *(const int64_t *)(const void *)other.p;
    return MR_OK;
}

static int merge_values(mr_task *t, mr_batch *b)
{
    const int64_t one = 1;
    for (const mr_rec *r; (r = mr_next(b));)
        mr_win_merge(t, 0, r->value, mr_bytes(&one, sizeof(one)));
    return MR_OK;
}

static int read_numbers(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));) {
        cr_assert_eq((uintptr_t)r->value.p % 8, 0);
        mr_win_add(t, store, r->key, *(const int64_t *)(const void *)r->value.p);
    }
    return MR_OK;
}

TEST(task_migrate, aligns_accumulators)
{
    static const mr_store_decl accs = { .size = sizeof(accs),
        .kind = MR_STORE_WINDOW,
        .version = 1,
        .name = "words",
        .merge = merge_numbers };
    LIST(mr_store_decl, acc_store, &accs);
    mr_processor old = due_first(&counter), new = due_first(&counter);
    old.stores = acc_store;
    old.batch = merge_values;
    new.stores = new_window_store;
    new.windows = new_window;
    new.window = show_window;
    new.migrate = read_numbers;
    struct world *world = begin_with_one_partition(&old);
    for (int i = 0; i < 3; i++)
        produce(world, 0, 101 + i, "k", i == 1 ? "bb" : "a");
    step_all(world);
    replace(world, &new);
    world_start(world);
    for (int i = 1; i < WORLD_PARTITIONS; i++)
        world->task->request.inputs[i].active = false;
    produce(world, 0, 130, "k", "b");
    step_all(world);
    expect_output(world, "119 a=n 2\n119 bb=n 1\n");
    end_world(world);
}

/* ---- sessions and sliding windows: see also test_task_sessions.c ----------------------------- */

static const mr_win_decl gap = { sizeof(gap), MR_WIN_SESSION, 0, 10, 0, 0, 0, 0, "gap" };
static const mr_win_decl recent = { sizeof(recent), MR_WIN_SLIDE, 0, 10, 0, 0, 0, 0, "recent" };
LIST(mr_win_decl, key_windows, &gap, &recent);
static const mr_store_decl key_stores[] = {
    { .size = sizeof(*key_stores), .kind = MR_STORE_WINDOW_COUNT, .version = 1, .name = "gaps" },
    { .size = sizeof(*key_stores),
        .kind = MR_STORE_WINDOW_COUNT,
        .version = 1,
        .window = 1,
        .name = "slides" },
    { .size = sizeof(*key_stores), .kind = MR_STORE_WINDOW_COUNT, .version = 2, .name = "gaps" },
    { .size = sizeof(*key_stores),
        .kind = MR_STORE_WINDOW_COUNT,
        .version = 2,
        .window = 1,
        .name = "slides" },
};
LIST(mr_store_decl, old_key_stores, &key_stores[0], &key_stores[1]);
LIST(mr_store_decl, new_key_stores, &key_stores[2], &key_stores[3]);

static int count_values(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_win_add(t, 0, r->value, 1);
        mr_win_add(t, 1, r->value, 1);
    }
    return MR_OK;
}

/* Shorten the keys to their first byte, and drop those that begin with x. */
static int shorten_keys(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));) {
        mr_win_add(t, store, mr_bytes(r->key.p, 1), r->num);
        if (r->key.p[0] == 'x')
            return MR_DROP;
    }
    return MR_OK;
}

static int show_times(mr_task *t, const mr_window *w, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));)
        emit_number(t, r->key, w->store ? "slide" : "session", r->num);
    return MR_OK;
}

/* The windows of two keys that become one are merged like those of one key. */
TEST(task_migrate, merges_the_windows_of_keys)
{
    mr_processor old = due_first(&counter);
    old.stores = old_key_stores;
    old.windows = key_windows;
    old.batch = count_values;
    old.window = show_times;
    mr_processor new = old;
    new.stores = new_key_stores;
    new.migrate = shorten_keys;
    struct world *world = begin_with_one_partition(&old);
    produce(world, 0, 102, "k", "x");
    produce(world, 0, 103, "k", "a1");
    produce(world, 0, 108, "k", "a2");
    produce(world, 0, 109, "k", "b1");
    produce(world, 0, 112, "k", "a1");
    step_all(world);
    replace(world, &new);
    world_start(world);
    for (int i = 1; i < WORLD_PARTITIONS; i++)
        world->task->request.inputs[i].active = false;
    produce(world, 0, 120, "k", "b");
    produce(world, 0, 200, "k", "c");
    step_all(world);
    expect_output(world, "102 x=slide 1\n103 a1=slide 1\n108 a2=slide 1\n109 b1=slide 1\n"
                         "112 a=slide 3\n109 b=session 1\n120 b=slide 1\n112 a=session 3\n"
                         "120 b=session 1\n");
    end_world(world);
}
