/* Tests window stores with many keys on disk: their memory, and the length of the changelog. */
#include "processors/state/windows/window_store.h"
#include "tests/unit/processors/state/windows/spill_test.h"

enum { KEYS = 10000, KEY_SIZE = 4, MEMORY_LEFT = 2000 };

struct run {
    mr_store_decl decl;
    struct undo_log undo_log;
    struct spill_test spill;
    struct window_store *store;
    struct window_rows rows;
    int64_t logged_at[KEYS]; /* the offset of each key's last changelog record */
    int64_t log_next;
};

static struct run *begin(struct window_spec spec)
{
    struct run *run = mem_zalloc(1, sizeof(*run));
    run->decl.kind = MR_STORE_WINDOW_COUNT;
    run->store = window_store_create(&spec, &run->decl, &run->undo_log);
    spill_test_begin(&run->spill, 1);
    return run;
}

static void log_row(void *context, const struct store_row *row)
{
    struct run *run = context;
    run->logged_at[be_get32(row->key.data)] = run->log_next++;
}

static void commit(struct run *run)
{
    struct state_store *store = &run->store->store;
    store->ops->each_change(store, log_row, run);
    store->ops->clear_changes(store);
    undo_log_discard(&run->undo_log);
    store->log_next = run->log_next;
}

static void end(struct run *run)
{
    commit(run);
    run->store->store.ops->destroy(&run->store->store);
    undo_log_done(&run->undo_log);
    window_rows_done(&run->rows);
    spill_test_end(&run->spill);
    mem_free(run);
}

static void add(struct run *run, uint32_t key, int64_t time, int64_t number)
{
    uint8_t bytes[KEY_SIZE];
    be_put32(bytes, key);
    const struct window_add record = { .key = bytes_of(bytes, sizeof(bytes)),
        .time = time,
        .partition_time = TASK_NO_TIME,
        .number = number };
    int r = run->store->ops->add(run->store, &record);
    cr_assert(r == 0 || r == WINDOWS_DUE);
}

static void flush(struct run *run)
{
    commit(run);
    spill_test_flush(&run->spill, &run->store->store, run->log_next, 0);
    cr_assert_lt(run->store->store.bytes, MEMORY_LEFT);
}

/* Give each key its number plus 1, in two records. Some of the second ones stay in memory. */
static void fill(struct run *run)
{
    for (uint32_t key = 0; key < KEYS; key++)
        add(run, key, 100, key);
    flush(run);
    for (uint32_t key = 0; key < KEYS; key++) {
        add(run, key, 115, 1);
        if (key == KEYS - 1000)
            flush(run);
    }
    commit(run);
}

/* Check the part of a result that begins with row `first`. Returns the index of the next row. */
static uint64_t check_part(struct run *run, struct window_id id, bool early, uint64_t first)
{
    id.rows_done = first;
    run->store->ops->read(run->store, &id, early, &run->rows);
    cr_assert(run->rows.first == first && run->rows.count > 0 && run->rows.count < KEYS / 2);
    cr_assert_eq(run->rows.more, first + run->rows.count < KEYS);
    size_t wrong = 0;
    for (size_t i = 0; i < run->rows.count; i++) {
        const struct window_row *row = &run->rows.rows[i];
        wrong += be_get32(row->key) != first + i || row->num != (int64_t)(first + i + 1);
    }
    cr_assert_eq(wrong, 0);
    return first + run->rows.count;
}

TEST(window_spill, results_come_in_parts_from_any_row_on)
{
    struct run *run = begin((struct window_spec){
        .kind = MR_WIN_HOP, .size_ms = 30, .step_ms = 10, .emit = MR_EMIT_CHANGES });
    const struct window_id id = { .start = 100, .end = 130, .closes = 130 };
    fill(run);
    uint64_t next = check_part(run, id, true, 0);
    flush(run);
    next = check_part(run, id, true, next - 7); /* as after an eviction */
    (void)check_part(run, id, true, next);
    for (next = 0; next < KEYS;)
        next = check_part(run, id, false, next);
    (void)check_part(run, id, false, 5); /* as after an undo or a restart */
    end(run);
}

TEST(window_spill, the_top_keys_are_found_among_those_on_disk)
{
    struct run *run = begin(
        (struct window_spec){ .kind = MR_WIN_TUMBLE, .size_ms = 100, .step_ms = 100, .top = 3 });
    struct window_id id;
    fill(run);
    add(run, 17, 100, KEYS);
    cr_assert(run->store->ops->due(run->store, 200, &id));
    run->store->ops->read(run->store, &id, false, &run->rows);
    cr_assert_eq(run->rows.count, 3);
    const uint32_t expected[] = { 17, KEYS - 1, KEYS - 2 };
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++)
        cr_assert_eq(be_get32(run->rows.rows[i].key), expected[i]);
    cr_assert_eq(run->rows.rows[0].num, KEYS + 18);
    end(run);
}

/* Keys that never change again must not keep the start of the changelog. */
static void check_changelog(uint16_t kind, int64_t size_ms)
{
    struct run *run =
        begin((struct window_spec){ .kind = kind, .size_ms = size_ms, .step_ms = size_ms });
    struct state_store *store = &run->store->store;
    for (uint32_t key = 0; key < KEYS; key++)
        add(run, key, 100, 1);
    flush(run);
    store->log_next = run->log_next = 200000;
    for (int batch = 0; store->ops->changelog_start(store) < KEYS; batch++) {
        cr_assert_lt(batch, 40, "the changelog still begins at its first record");
        for (uint32_t key = 0; key < 1000; key++)
            add(run, key, 100, 1);
        if (batch % 4 == 3)
            flush(run);
        else
            commit(run);
        run->store->ops->advance(run->store, 0);
    }
    int64_t oldest = INT64_MAX;
    for (size_t key = 0; key < KEYS; key++)
        oldest = run->logged_at[key] < oldest ? run->logged_at[key] : oldest;
    cr_assert_leq(store->ops->changelog_start(store), oldest);
    end(run);
}

TEST(window_spill, rows_on_disk_are_written_to_the_changelog_again)
{
    check_changelog(MR_WIN_ALL, WINDOW_ALL_MS);
    check_changelog(MR_WIN_SESSION, 1000);
    check_changelog(MR_WIN_SLIDE, 1000);
}

/* More keys close at once than are taken from disk at a time. */
TEST(window_spill, sessions_on_disk_close_in_order_with_little_memory)
{
    struct run *run =
        begin((struct window_spec){ .kind = MR_WIN_SESSION, .size_ms = 20, .step_ms = 20 });
    struct window_id id;
    uint32_t count = 0, wrong = 0;
    for (uint32_t key = 0; key < KEYS; key++)
        add(run, key, 100, key);
    flush(run);
    for (uint32_t key = 0; key < KEYS; key += 100)
        add(run, key, 100, 0);
    for (; run->store->ops->due(run->store, 1000, &id); count++) {
        run->store->ops->read(run->store, &id, false, &run->rows);
        wrong += be_get32(id.key.data) != count || run->rows.rows[0].num != count;
        wrong += run->store->store.bytes > 600000;
        run->store->ops->close(run->store, &id);
        if (count % 1500 == 1499)
            flush(run);
    }
    cr_assert(count == KEYS && wrong == 0, "%u sessions, %u wrong", count, wrong);
    end(run);
}
