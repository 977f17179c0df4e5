/* Tests how a task reports sessions and sliding windows to a processor. */
#include "tests/unit/processors/task/due_first.h"

enum { SEEDS = 20, REPORTS_MAX = 20000 };

static const mr_win_decl gap = {
    .size = sizeof(gap), .kind = MR_WIN_SESSION, .size_ms = 6, .grace_ms = 5, .name = "gap"
};
static const mr_win_decl recent = {
    .size = sizeof(recent), .kind = MR_WIN_SLIDE, .size_ms = 30, .grace_ms = 5, .name = "recent"
};
static const mr_win_decl early_gap = { .size = sizeof(gap),
    .kind = MR_WIN_SESSION,
    .emit = MR_EMIT_CHANGES,
    .size_ms = 6,
    .grace_ms = 5,
    .name = "gap" };
static const mr_win_decl early_recent = { .size = sizeof(recent),
    .kind = MR_WIN_SLIDE,
    .emit = MR_EMIT_CHANGES,
    .size_ms = 30,
    .grace_ms = 5,
    .name = "recent" };
LIST(mr_win_decl, final_windows, &gap, &recent);
LIST(mr_win_decl, early_windows, &early_gap, &early_recent);
static const mr_win_decl periodic_gap = { .size = sizeof(gap),
    .kind = MR_WIN_SESSION,
    .emit = MR_EMIT_EVERY,
    .size_ms = 6,
    .grace_ms = 5,
    .every_ms = 7,
    .name = "gap" };
static const mr_win_decl periodic_recent = { .size = sizeof(recent),
    .kind = MR_WIN_SLIDE,
    .emit = MR_EMIT_EVERY,
    .size_ms = 30,
    .grace_ms = 5,
    .every_ms = 7,
    .name = "recent" };
LIST(mr_win_decl, periodic_windows, &periodic_gap, &periodic_recent);
static const mr_store_decl sessions = {
    .size = sizeof(sessions), .kind = MR_STORE_WINDOW_COUNT, .window = 0, .name = "sessions"
};
static const mr_store_decl sliding = {
    .size = sizeof(sliding), .kind = MR_STORE_WINDOW_COUNT, .window = 1, .name = "sliding"
};
LIST(mr_store_decl, both_stores, &sessions, &sliding);

static int add_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        mr_win_add(t, 0, r->key, 1);
        mr_win_add(t, 1, r->key, 1);
    }
    return MR_OK;
}

/* An accumulator that counts. Its size is no multiple of 8. */
struct total {
    int64_t count;
    char unit[4];
};

/* Return the number of a row, in a store of counts or of accumulators. */
static int64_t number_of(const mr_row *row)
{
    struct total total = { row->num, "" };
    cr_assert_eq((uintptr_t)row->value.p % 8, 0);
    cr_assert(!row->value.p || row->value.n == sizeof(total));
    (void)mr_load(row->value, &total, sizeof(total));
    return total.count;
}

/* Write the window and its number. The value begins with F for a final result, E for an early one,
 * and G for one that is gone. */
static int write_window(mr_task *t, const mr_window *w, mr_rows *rows)
{
    char value[64];
    char kind = w->flags & MR_WIN_GONE ? 'G' : w->flags & MR_WIN_FINAL ? 'F' : 'E';
    for (const mr_row *r; (r = mr_next_row(rows));) {
        int n = snprintf(value, sizeof(value), "%c%u %lld-%lld %lld", kind, w->store,
            (long long)w->start, (long long)w->end, (long long)number_of(r));
        mr_emit(t, 0, r->key, mr_bytes(value, (size_t)n));
    }
    return MR_OK;
}

static mr_processor key_windows(const mr_win_decl *const *windows)
{
    const mr_processor processor = { .size = sizeof(processor),
        .flags = MR_P_ONE_TASK,
        .name = "windows",
        .inputs = ins,
        .outputs = outs,
        .stores = both_stores,
        .windows = windows,
        .batch = add_batch,
        .window = write_window };
    return due_first(&processor);
}

static char *run(const mr_win_decl *const *windows, uint64_t seed, bool crashes)
{
    mr_processor processor = key_windows(windows);
    struct world *world = mem_alloc(sizeof(*world));
    world_begin(world, &processor, NULL, 0, seed);
    world->target_partitions = 1;
    world->crashes = crashes;
    produce_random(world, 1, 12);
    world_run(world);
    cr_assert_neq(world->task->result.status, TASK_FAILED, "%s", world->task->result.reason);
    char *text = world_text(world, 0);
    end_world(world);
    return text;
}

TEST(task_sessions, are_the_same_after_crashes)
{
    char *expected = run(final_windows, 1, false);
    cr_assert(strstr(expected, "=F0 ") && strstr(expected, "=F1 "));
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        char *found = run(final_windows, seed, true);
        cr_assert_str_eq(found, expected, "seed %llu", (unsigned long long)seed);
        mem_free(found);
    }
    mem_free(expected);
}

/* ---- early results --------------------------------------------------------------------------- */

/* An early result that is not void: the beginning of its line, without its kind and number. */
struct known {
    char window[64];
    long long number;
};

static struct known *find_known(struct known *known, size_t count, const char *window)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(known[i].window, window) == 0)
            return &known[i];
    }
    return NULL;
}

/* Follow the early results as a reader would do it. Returns only the final ones. */
static char *take_early_results(char *text, size_t *gone)
{
    static struct known known[REPORTS_MAX];
    struct out final = { 0 };
    size_t count = 0;
    for (char *line = strtok(text, "\n"); line; line = strtok(NULL, "\n")) {
        char key[8], kind, limits[32], window[64];
        int store;
        long long time, number;
        cr_assert_eq(sscanf(line, "%*d %*d %lld %7[^=]=%c%d %31s %lld", &time, key, &kind, &store,
                         limits, &number),
            6);
        (void)snprintf(window, sizeof(window), "%lld %s %d %s", time, key, store, limits);
        struct known *found = find_known(known, count, window);
        cr_assert(kind != 'G' || (found && found->number == number), "%s", line);
        if (kind == 'E' && !found) {
            cr_assert(count < REPORTS_MAX);
            found = &known[count++];
            memcpy(found->window, window, sizeof(window));
        }
        if (kind == 'E')
            found->number = number;
        else if (found)
            *found = known[--count];
        if (kind == 'F')
            out_printf(&final, "%s %lld\n", window, number);
        *gone += kind == 'G';
    }
    out_bytes(&final, "", 1);
    return (char *) final.data;
}

TEST(task_sessions, early_results_lead_to_the_final_ones)
{
    size_t gone = 0;
    char *text = run(final_windows, 1, false), *expected = take_early_results(text, &gone);
    mem_free(text);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        text = run(early_windows, seed, seed % 2);
        char *found = take_early_results(text, &gone);
        cr_assert_str_eq(found, expected, "seed %llu", (unsigned long long)seed);
        mem_free(found);
        mem_free(text);
    }
    cr_assert(gone > SEEDS);
    mem_free(expected);
}

/* ---- new versions ---------------------------------------------------------------------------- */

enum { VERSIONS = 24 };

static int merge_totals(mr_acc *acc, mr_buf other)
{
    ((struct total *)(void *)acc->p)->count += ((const struct total *)(const void *)other.p)->count;
    return MR_OK;
}

static void add_total(mr_task *t, uint16_t store, mr_buf key, int64_t count)
{
    const struct total total = { count, "pcs" };
    mr_win_merge(t, store, key, mr_bytes(&total, sizeof(total)));
}

static int merge_batch(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        add_total(t, 0, r->key, 1);
        add_total(t, 1, r->key, 1);
    }
    return MR_OK;
}

/* Write counts or accumulators, whichever the new version has. */
static int migrate_windows(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows)
{
    for (const mr_row *r; (r = mr_next_row(rows));) {
        if (t->self)
            add_total(t, store, r->key, number_of(r));
        else
            mr_win_add(t, store, r->key, number_of(r));
    }
    return MR_OK;
}

/* A version of the processor. Those with an odd number have accumulators. */
struct version {
    mr_store_decl stores[2];
    const mr_store_decl *list[3];
    mr_processor processor;
};

static void make_version(struct version *version, int number, const mr_win_decl *const *windows)
{
    version->processor = key_windows(windows);
    version->processor.stores = version->list;
    version->processor.migrate = migrate_windows;
    if (number % 2)
        version->processor.batch = merge_batch, version->processor.data = version;
    for (int i = 0; i < 2; i++) {
        version->stores[i] = *both_stores[i];
        version->stores[i].version = (uint16_t)number;
        if (number % 2)
            version->stores[i].kind = MR_STORE_WINDOW, version->stores[i].merge = merge_totals;
        version->list[i] = &version->stores[i];
    }
}

/* Process the records like `run`, with a new version after each of some steps. */
static char *run_versions(const mr_win_decl *const *windows, uint64_t seed, size_t write_batch)
{
    static struct version versions[VERSIONS];
    struct world *world = mem_alloc(sizeof(*world));
    int version = 0;
    for (int i = 0; i < VERSIONS; i++)
        make_version(&versions[i], i, windows);
    world_begin(world, &versions[0].processor, NULL, 0, seed);
    world->target_partitions = 1;
    produce_random(world, 1, 12);
    world_start(world);
    for (bool ended = false; !ended;) {
        if (write_batch)
            world->task->request.write_batch_bytes = write_batch;
        enum task_status status = world_step(world, 1 + random_below(&world->random, 2));
        cr_assert_neq(status, TASK_FAILED, "%s", world->task->result.reason);
        bool lost = random_chance(&world->random, 1, 8);
        if (status == TASK_SEALED && !lost)
            world_commit(world);
        ended = status == TASK_IDLE && !world->task->result.more && world_all_fed(world);
        bool replaced = version + 1 < VERSIONS && random_chance(&world->random, 1, 3);
        if (!lost && !replaced)
            continue;
        world_kill(world);
        if (replaced) {
            char error[512];
            settings_done(&world->settings);
            cr_assert_eq(settings_init(&world->settings, &versions[++version].processor, NULL, 0,
                             error, sizeof(error)),
                0);
        }
        world_start(world);
        ended = false;
    }
    cr_assert(version > 4);
    char *text = world_text(world, 0);
    end_world(world);
    return text;
}

TEST(task_sessions, are_the_same_with_new_versions)
{
    char *expected = run(final_windows, 1, false);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        char *found = run_versions(final_windows, seed, seed % 2 ? 0 : 2048);
        cr_assert_str_eq(found, expected, "seed %llu", (unsigned long long)seed);
        mem_free(found);
    }
    mem_free(expected);
}

TEST(task_sessions, new_versions_keep_early_results)
{
    size_t gone = 0;
    char *text = run(final_windows, 1, false), *expected = take_early_results(text, &gone);
    mem_free(text);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        text = run_versions(seed % 3 ? periodic_windows : early_windows, seed, seed % 2 ? 0 : 2048);
        char *found = take_early_results(text, &gone);
        cr_assert_str_eq(found, expected, "seed %llu", (unsigned long long)seed);
        mem_free(found);
        mem_free(text);
    }
    cr_assert(gone > SEEDS);
    mem_free(expected);
}
