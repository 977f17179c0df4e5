/*
 * Compares the store of tumbling and hopping windows with a simple model. The store is used as a
 * task uses it: with write batches that are committed or undone, with early results, and with
 * restarts from the changelog.
 */
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/unit/processors/state/windows/spill_test.h"
#include "tests/unit/processors/state/windows/windows_model.h"

/* ---- the runs -------------------------------------------------------------------------------- */

enum { MANY_STEPS_MS = 396 }; /* the size of the windows that are read in blocks */

struct world {
    struct windows_model model;
    mr_store_decl decl;
    struct window_store *store;
    struct undo_log undo_log;
    struct window_rows rows;
    struct random random;
    uint64_t seed;
    /* the changelog; each entry has offset and home (u64), and key and value after their lengths */
    struct out log;
    int64_t log_start; /* of the last checkpoint */
    bool unreported;
    struct spill_test spill;
    size_t closed, lates, partial, undone, undone_batches, restarts, early, shortened;
};

#define EXPECT(world, condition)                                                                   \
    cr_assert(condition, "seed %llu: %s", (unsigned long long)(world)->seed, #condition)

static unsigned key_of_row(const struct window_row *row)
{
    unsigned key = 0;
    while (!bytes_equal(bytes_of(row->key, row->key_len), key_of(key)))
        cr_assert(++key < KEYS);
    return key;
}

static void check_row(struct world *world, int64_t end, const struct window_row *row)
{
    const struct value value = value_of(&world->model, end, key_of_row(row));
    if (world->model.kind == MR_STORE_WINDOW) {
        EXPECT(world, (uintptr_t)row->acc.data % 8 == 0);
        EXPECT(world, bytes_equal(row->acc, bytes_of(value.acc, value.acc_len)));
    } else {
        EXPECT(world, row->num == value.number && !row->acc.data);
    }
    EXPECT(world, value.held && row->home == value.home);
}

/* Check the rows of a final result, or those of an early result with the whole list. */
static void check_all_rows(struct world *world, int64_t end)
{
    const struct windows_model *model = &world->model;
    struct value values[KEYS];
    size_t expected = 0;
    bool zeros = model->kind != MR_STORE_WINDOW_COUNT ||
                 (model->spec.emit != MR_EMIT_FINAL && !model->spec.top);
    for (unsigned i = 0; i < KEYS; i++) {
        values[i] = value_of(model, end, i);
        expected += values[i].held && (zeros || values[i].number);
    }
    if (model->spec.top && expected > model->spec.top)
        expected = model->spec.top;
    bool listed[KEYS] = { false };
    for (size_t i = 0; i < world->rows.count; i++) {
        const struct window_row *row = &world->rows.rows[i];
        unsigned key = key_of_row(row);
        check_row(world, end, row);
        EXPECT(world, zeros || row->num);
        listed[key] = true;
        if (i > 0) {
            unsigned before = key_of_row(row - 1);
            EXPECT(world, comes_before(model, &values[before], before, &values[key], key));
        }
    }
    EXPECT(world, world->rows.count == expected);
    /* No key that is left out comes before the last row of the list. */
    for (unsigned i = 0; model->spec.top && world->rows.count && i < KEYS; i++) {
        unsigned last = key_of_row(&world->rows.rows[world->rows.count - 1]);
        if (!listed[i] && values[i].held && (zeros || values[i].number))
            EXPECT(world, comes_before(model, &values[last], last, &values[i], i));
    }
}

static struct add random_add(struct world *world, unsigned key)
{
    const struct progress *now = &world->model.now;
    struct random *random = &world->random;
    static const char letters[] = "abcdefgh";
    int64_t base = now->watermark == TASK_NO_TIME ? 500 : now->watermark;
    struct add add = {
        .time = random_between(random, base > 300 ? base - 300 : 0, base + 100),
        .number = random_between(random, -1, 3),
        .acc = bytes_of(letters + random_below(random, 4), random_below(random, 5)),
        .closed_end = now->closed_end,
        .partition_time =
            random_chance(random, 1, 8) ? TASK_NO_TIME : base + random_between(random, -50, 150),
    };
    add.group = group_of(&world->model.spec, &add);
    /* Records of one key and one slice have the same home. */
    add.home = (key + view_of(&world->model, last_end(&world->model.spec, add.time))) % 5
                   ? HOME_ROW_KEY
                   : key;
    return add;
}

static void add_record(struct world *world)
{
    struct windows_model *model = &world->model;
    unsigned key = (unsigned)random_below(&world->random, KEYS);
    const struct add add = random_add(world, key);
    int64_t last = last_end(&model->spec, add.time);
    bool late = !counts_in(model, &add, last);
    char acc[8] __attribute__((aligned(8)));
    memcpy(acc, add.acc.data, add.acc.len);
    size_t mark = world->undo_log.count;
    int r = world->store->ops->add(world->store, &(struct window_add){ .key = key_of(key),
                                                     .time = add.time,
                                                     .partition_time = add.partition_time,
                                                     .number = add.number,
                                                     .acc = bytes_of(acc, add.acc.len),
                                                     .home = add.home });
    EXPECT(world, r == (late ? WINDOWS_LATE : 0));
    world->lates += late;
    for (int64_t end = last; !late && contains(&model->spec, end, add.time);
         end -= model->spec.step_ms) {
        model->touched[view_of(model, end)][key] = true;
        world->partial += !counts_in(model, &add, end) && end > add.closed_end;
    }
    if (random_chance(&world->random, 1, 8)) {
        undo_log_rollback(&world->undo_log, mark);
        world->undone++;
    } else if (!late) {
        model->adds[key][model->now.counts[key]++] = add;
    }
}

/* ---- early results --------------------------------------------------------------------------- */

/* Check an early result and keep its values. */
static void check_early_rows(struct world *world, int64_t end)
{
    struct windows_model *model = &world->model;
    size_t view = view_of(model, end);
    bool touched = false;
    for (unsigned i = 0; i < KEYS; i++)
        touched |= model->touched[view][i];
    EXPECT(world, touched);
    if (model->spec.top)
        check_all_rows(world, end);
    for (size_t i = 0; i < world->rows.count; i++) {
        const struct window_row *row = &world->rows.rows[i];
        check_row(world, end, row);
        EXPECT(world, model->spec.top || model->touched[view][key_of_row(row)]);
        EXPECT(world, model->spec.top || i == 0 || key_of_row(row) != key_of_row(row - 1));
    }
    for (size_t i = 0; i < world->rows.count && !model->spec.top; i++) {
        unsigned key = key_of_row(&world->rows.rows[i]);
        const struct value value = value_of(model, end, key);
        model->now.views[view][key] = shown(model, &value);
    }
    memset(model->touched[view], 0, sizeof(model->touched[view]));
    world->early++;
}

/* Check that the early results have shown the value of each key in each open window. */
static void check_views(struct world *world)
{
    struct windows_model *model = &world->model;
    for (unsigned key = 0; key < KEYS && !model->spec.top; key++) {
        for (size_t i = 0; i < model->now.counts[key]; i++) {
            int64_t time = model->adds[key][i].time;
            for (int64_t end = last_end(&model->spec, time); contains(&model->spec, end, time);
                 end -= model->spec.step_ms) {
                const struct value value = value_of(model, end, key);
                EXPECT(
                    world, end <= model->now.closed_end ||
                               model->now.views[view_of(model, end)][key] == shown(model, &value));
            }
        }
    }
}

/* Report changes. Returns false if the write batch gets full before the end. */
static bool report(struct world *world, uint16_t emit)
{
    struct windows_model *model = &world->model;
    struct window_id id;
    const struct window_ops *ops = world->store->ops;
    int64_t watermark = model->now.watermark, last = INT64_MIN;
    if (model->spec.emit != emit)
        return true;
    bool due = emit != MR_EMIT_EVERY ||
               (model->now.next_report != TASK_NO_TIME && watermark >= model->now.next_report);
    while (ops->changed(world->store, watermark, &id)) {
        EXPECT(world, due && id.end > last && id.end > model->now.closed_end);
        last = id.end;
        ops->read(world->store, &id, true, &world->rows);
        check_early_rows(world, id.end);
        ops->reported(world->store, &id);
        if (random_chance(&world->random, 1, 8))
            return false;
    }
    if (due) {
        check_views(world);
        EXPECT(world, !ops->has_unreported(world->store));
    }
    if (emit == MR_EMIT_EVERY && watermark != TASK_NO_TIME && watermark >= model->now.next_report)
        model->now.next_report = (watermark / model->spec.every_ms + 1) * model->spec.every_ms;
    return true;
}

/* ---- closing --------------------------------------------------------------------------------- */

static void close_window(struct world *world, const struct window_id *id)
{
    struct windows_model *model = &world->model;
    world->store->ops->close(world->store, id);
    EXPECT(world, id->end > model->now.closed_end && world->store->closed_end == id->end);
}

/* Close all windows that are due. */
static void close_windows(struct world *world)
{
    struct windows_model *model = &world->model;
    const struct window_ops *ops = world->store->ops;
    const struct window_spec *spec = &model->spec;
    struct window_id id;
    for (int64_t end; model_due(model, &end); model->now.closed_end = end, world->closed++) {
        while (ops->due(world->store, model->now.watermark, &id) && id.end < end) {
            /* All records of this window were undone. */
            ops->read(world->store, &id, false, &world->rows);
            check_all_rows(world, id.end);
            close_window(world, &id);
        }
        EXPECT(world, ops->due(world->store, model->now.watermark, &id) && id.end == end);
        EXPECT(world, id.start == end - spec->size_ms && id.closes == end + spec->grace_ms);
        ops->read(world->store, &id, false, &world->rows);
        check_all_rows(world, end);
        close_window(world, &id);
    }
    while (ops->due(world->store, model->now.watermark, &id))
        close_window(world, &id);
    ops->advance(world->store, model->now.watermark);
    int64_t closed = world->store->closed_end;
    EXPECT(world, closed + spec->grace_ms <= model->now.watermark);
    EXPECT(world, closed + spec->step_ms + spec->grace_ms > model->now.watermark);
    for (int64_t i = 0, end = closed; i < VIEWS && end > model->now.closed_end && end > 0; i++) {
        memset(model->now.views[view_of(model, end)], 0, sizeof(model->now.views[0]));
        end -= spec->step_ms;
    }
    model->now.closed_end = closed;
}

/* ---- write batches and restarts -------------------------------------------------------------- */

struct log_writer {
    struct out *log;
    int64_t offset;
};

static void log_row(void *context, const struct store_row *row)
{
    struct log_writer *writer = context;
    le_put64(out_add(writer->log, 8), (uint64_t)writer->offset++);
    le_put64(out_add(writer->log, 8), row->home);
    le_put32(out_add(writer->log, 4), (uint32_t)row->key.len);
    out_bytes(writer->log, row->key.data, row->key.len);
    le_put32(out_add(writer->log, 4), (uint32_t)row->value.len);
    out_bytes(writer->log, row->value.data, row->value.len);
}

/* Write the changes to the changelog, and then keep or undo the write batch. */
static void finish_batch(struct world *world, bool keep)
{
    struct state_store *store = &world->store->store;
    struct log_writer writer = { &world->log, store->log_next };
    size_t log_len = world->log.len;
    store->ops->each_change(store, log_row, &writer);
    int64_t log_start = store->ops->changelog_start(store);
    if (keep) {
        world->shortened += log_start != INT64_MAX && log_start > world->log_start;
        world->log_start = log_start;
        world->unreported = world->store->ops->has_unreported(world->store);
        if (world->model.spec.emit != MR_EMIT_FINAL && !world->unreported)
            check_views(world);
        world->model.committed = world->model.now;
        /* The changelog can have gaps. They show when old rows are written again. */
        store->log_next = writer.offset + random_between(&world->random, 0, 40000);
    } else {
        world->log.len = log_len;
        undo_log_rollback(&world->undo_log, 0);
        world->undone_batches++;
    }
    store->ops->clear_changes(store);
    undo_log_discard(&world->undo_log);
    if (keep)
        spill_test_maybe_flush(&world->spill, store, store->log_next, 3);
    if (keep)
        return;
    world->model.now = world->model.committed;
    world->store->closed_end = world->model.now.closed_end;
    memset(world->model.touched, true, sizeof(world->model.touched));
}

static void restart(struct world *world)
{
    int64_t log_next = world->store->store.log_next;
    struct windows_model *model = &world->model;
    world->store->store.ops->destroy(&world->store->store);
    world->store = window_store_create(&model->spec, &world->decl, &world->undo_log);
    world->store->closed_end = model->now.closed_end;
    struct state_store *store = &world->store->store;
    int64_t log_start = spill_test_restart(&world->spill, store, world->log_start);
    const uint8_t *at = world->log.data, *end = at ? at + world->log.len : NULL;
    while (at < end) {
        int64_t offset = (int64_t)le_get64(at);
        struct store_row row = { .home = le_get64(at + 8), .key = { at + 20, le_get32(at + 16) } };
        at = bytes_end(row.key);
        row.value = bytes_of(at + 4, le_get32(at));
        at = bytes_end(row.value);
        if (offset < log_start)
            continue;
        spill_test_maybe_flush(&world->spill, store, offset, 100);
        EXPECT(world, store->ops->restore(store, &row, offset) == 0);
    }
    if (world->unreported) {
        world->store->ops->mark_unreported(world->store);
        memset(model->touched, true, sizeof(model->touched));
    }
    world->store->store.log_next = log_next;
    model->now.next_report = model->committed.next_report = TASK_NO_TIME;
    world->restarts++;
}

struct query {
    struct store_read read; /* must be the first member */
    struct world *world;
    int64_t end; /* the window that is checked */
    bool seen[KEYS];
};

static void take_row(struct store_read *read, const struct state_row *row)
{
    struct query *query = (struct query *)read;
    struct window_row found = { row->key.data, (uint32_t)row->key.len, .num = row->number,
        .acc = row->value };
    unsigned key = key_of_row(&found);
    found.home = value_of(&query->world->model, row->end, key).home;
    check_row(query->world, row->end, &found);
    if (row->end != query->end)
        return;
    EXPECT(query->world, !query->seen[key]);
    query->seen[key] = true;
}

/* Check that queries of all keys, or of each key, return the rows of an open window once. */
static void query_window(struct world *world)
{
    const struct windows_model *model = &world->model;
    struct state_store *store = &world->store->store;
    int64_t time = model->now.watermark == TASK_NO_TIME ? 500 : model->now.watermark;
    struct query query = { .world = world, .end = last_end(&model->spec, time) };
    bool all = random_chance(&world->spill.random, 1, 2);
    for (unsigned i = 0; i < (all ? 1 : KEYS); i++) {
        query.read = (struct store_read){
            .key = all ? bytes_of(NULL, 0) : key_of(i), .time = time, .each = take_row
        };
        spill_test_query(&world->spill, store, &query.read);
    }
    for (unsigned i = 0; i < KEYS; i++) {
        const struct value value = value_of(model, query.end, i);
        EXPECT(world, query.seen[i] == (shown(model, &value) != 0));
    }
}

static void commit(struct world *world)
{
    (void)report(world, MR_EMIT_CHANGES);
    finish_batch(world, !random_chance(&world->random, 1, 5));
    if (random_chance(&world->random, 1, 3))
        restart(world);
    if (world->spill.attached && world->model.spec.size_ms != MANY_STEPS_MS)
        query_window(world);
}

static void advance(struct world *world)
{
    struct windows_model *model = &world->model;
    int64_t *watermark = &model->now.watermark;
    *watermark = *watermark == TASK_NO_TIME ? random_between(&world->random, 0, 600)
                                            : *watermark + random_between(&world->random, 0, 60);
    close_windows(world);
    while (!report(world, MR_EMIT_EVERY))
        finish_batch(world, true);
    int64_t closes = model->now.closed_end + model->spec.step_ms + model->spec.grace_ms;
    int64_t next = model->spec.emit == MR_EMIT_EVERY ? model->now.next_report : INT64_MAX;
    EXPECT(world, world->store->ops->boundary(world->store) == (closes < next ? closes : next));
}

static struct window_spec random_spec(struct random *random, bool top, bool many_steps)
{
    static const int64_t sizes[][2] = { { 60, 10 }, { 10, 10 }, { 50, 20 }, { 7, 3 }, { 1, 1 },
        { WINDOW_ALL_MS, WINDOW_ALL_MS } };
    size_t shape = random_below(random, ARRAY_COUNT(sizes));
    struct window_spec spec = {
        .size_ms = sizes[shape][0],
        .step_ms = sizes[shape][1],
        .grace_ms = random_between(random, 0, 40),
        .top = top ? (uint32_t)random_below(random, 5) : 0,
        .kind = sizes[shape][0] == WINDOW_ALL_MS ? MR_WIN_ALL : MR_WIN_HOP,
        .emit = (uint16_t)random_below(random, 3),
    };
    if (many_steps) {
        spec.kind = MR_WIN_HOP;
        spec.step_ms = MANY_STEPS_MS / 66;
        spec.size_ms = MANY_STEPS_MS;
    }
    if (spec.kind == MR_WIN_HOP && random_chance(random, 1, 2))
        spec.offset_ms = random_between(random, 0, spec.step_ms - 1);
    if (spec.emit == MR_EMIT_EVERY)
        spec.every_ms = random_between(random, 1, 100);
    return spec;
}

/* Close the window of all time, as the end of a bounded run does. */
static void close_last_window(struct world *world)
{
    struct window_id id;
    if (world->model.spec.emit != MR_EMIT_EVERY)
        EXPECT(world, world->store->ops->next_due(world->store) == INT64_MAX);
    if (!world->store->ops->due(world->store, INT64_MAX, &id))
        return;
    EXPECT(world, id.start == 0 && id.end == WINDOW_ALL_MS);
    world->store->ops->read(world->store, &id, false, &world->rows);
    check_all_rows(world, id.end);
    close_window(world, &id);
    world->model.now.closed_end = id.end;
    EXPECT(world, !world->store->ops->due(world->store, INT64_MAX, &id));
    world->closed++;
}

static void run(struct world *world, uint64_t seed, uint16_t kind)
{
    struct windows_model *model = &world->model;
    world->seed = seed;
    world->random = random_seeded(seed);
    memset(model, 0, sizeof(*model));
    model->kind = kind;
    model->spec = random_spec(&world->random, kind != MR_STORE_WINDOW, seed % 25 == 0);
    model->now.watermark = model->now.closed_end = model->now.next_report = TASK_NO_TIME;
    model->committed = model->now;
    world->decl = (mr_store_decl){ .size = sizeof(mr_store_decl), .kind = kind, .merge = merge };
    world->store = window_store_create(&model->spec, &world->decl, &world->undo_log);
    world->log_start = 0;
    for (int step = 0; step < STEPS; step++) {
        add_record(world);
        if (random_chance(&world->random, 1, 6))
            advance(world);
        if (random_chance(&world->random, 1, 20))
            commit(world);
    }
    if (model->spec.kind == MR_WIN_ALL)
        close_last_window(world);
    finish_batch(world, true);
    world->store->store.ops->destroy(&world->store->store);
    undo_log_done(&world->undo_log);
    window_rows_done(&world->rows);
    out_done(&world->log);
}

static void run_all(uint16_t kind)
{
    struct world *world = mem_zalloc(1, sizeof(*world));
    for (uint64_t seed = 1; seed <= 100; seed++)
        run(world, seed, kind);
    /* The test is only meaningful if all of these events have happened often. */
    cr_assert(world->closed > 500 && world->lates > 500 && world->undone > 500);
    cr_assert(world->restarts > 200 && world->partial > 500 && world->undone_batches > 100);
    cr_assert(world->early > 500 && world->shortened > 100);
    mem_free(world);
}

TEST(windows_model, counts)
{
    run_all(MR_STORE_WINDOW_COUNT);
}

TEST(windows_model, minima)
{
    run_all(MR_STORE_WINDOW_MIN);
}

TEST(windows_model, maxima)
{
    run_all(MR_STORE_WINDOW_MAX);
}

TEST(windows_model, accumulators)
{
    run_all(MR_STORE_WINDOW);
}

TEST(windows_model, on_disk)
{
    static const uint16_t kinds[] = { MR_STORE_WINDOW_COUNT, MR_STORE_WINDOW, MR_STORE_WINDOW_MAX };
    struct world *world = mem_zalloc(1, sizeof(*world));
    for (uint64_t seed = 1; seed <= spill_test_seeds(25); seed++) {
        spill_test_begin(&world->spill, seed);
        run(world, seed, kinds[seed % ARRAY_COUNT(kinds)]);
    }
    cr_assert(world->spill.flushes > 100 && world->spill.reopened > 20 && world->spill.lost > 5);
    spill_test_end(&world->spill);
    mem_free(world);
}
