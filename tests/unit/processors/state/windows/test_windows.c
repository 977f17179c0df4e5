/* Single cases of the store of tumbling and hopping windows. test_windows_model.c compares random
 * runs with a model. */
#include <errno.h>
#include <stdio.h>

#include "processors/state/windows/window_store.h"
#include "tests/test.h"

static struct undo_log undo_log;
static struct window_store *store;
static struct window_rows rows;
static mr_store_decl decl;

static int append(mr_acc *acc, mr_buf other)
{
    if (other.n == 3)
        return MR_FATAL;
    memcpy(acc->p + acc->n, other.p, other.n);
    acc->n += other.n;
    return MR_OK;
}

static void begin(uint16_t kind, struct window_spec spec)
{
    decl = (mr_store_decl){ .size = sizeof(decl), .kind = kind, .merge = append };
    if (!spec.kind)
        spec.kind = spec.step_ms == spec.size_ms ? MR_WIN_TUMBLE : MR_WIN_HOP;
    store = window_store_create(&spec, &decl, &undo_log);
}

static void commit(void)
{
    store->store.ops->clear_changes(&store->store);
    undo_log_discard(&undo_log);
}

static void end(void)
{
    commit();
    store->store.ops->destroy(&store->store);
    undo_log_done(&undo_log);
    window_rows_done(&rows);
}

static int add_at(const char *key, int64_t time, int64_t partition_time, int64_t number)
{
    const struct window_add add = {
        .key = bytes_text(key), .time = time, .partition_time = partition_time, .number = number
    };
    return store->ops->add(store, &add);
}

static int add(const char *key, int64_t time, int64_t number)
{
    return add_at(key, time, TASK_NO_TIME, number);
}

static int merge(const char *key, int64_t time, const char *text)
{
    char acc[16] __attribute__((aligned(8)));
    memcpy(acc, text, strlen(text));
    return store->ops->add(store, &(struct window_add){ .key = bytes_text(key),
                                      .time = time,
                                      .partition_time = TASK_NO_TIME,
                                      .acc = { (uint8_t *)acc, strlen(text) } });
}

static struct window_id window(int64_t window_end)
{
    return (struct window_id){ .start = window_end - store->spec.size_ms,
        .end = window_end,
        .closes = window_end + store->spec.grace_ms };
}

static void read_window(int64_t window_end, bool early)
{
    const struct window_id id = window(window_end);
    store->ops->read(store, &id, early, &rows);
}

static void close_window(int64_t window_end)
{
    const struct window_id id = window(window_end);
    store->ops->close(store, &id);
}

static void expect_row(size_t index, const char *key, int64_t number)
{
    cr_assert(index < rows.count);
    const struct window_row *row = &rows.rows[index];
    cr_assert(bytes_equal_text(bytes_of(row->key, row->key_len), key), "row %zu: %.*s", index,
        (int)row->key_len, (const char *)row->key);
    cr_assert_eq(row->num, number);
}

/* ---- numbers --------------------------------------------------------------------------------- */

TEST(windows, sort_equal_counts_by_key)
{
    static const char *const keys[] = { "#b", "#a", "#ab", "#\xc3\xa4", "#A" };
    begin(MR_STORE_WINDOW_COUNT, (struct window_spec){ 10, 10, .top = 3 });
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++)
        cr_assert_eq(add(keys[i], 5, 7), 0);
    read_window(10, false);
    cr_assert_eq(rows.count, 3);
    expect_row(0, "#A", 7);
    expect_row(1, "#a", 7);
    expect_row(2, "#ab", 7);
    end();
}

TEST(windows, a_partly_late_record_counts_in_open_windows)
{
    struct window_id due;
    begin(MR_STORE_WINDOW_COUNT, (struct window_spec){ 30, 10 });
    cr_assert_eq(add("k", 5, 1), 0);
    cr_assert(store->ops->due(store, 10, &due));
    cr_assert(due.start == -20 && due.end == 10 && due.closes == 10);
    close_window(10);
    cr_assert_eq(add("k", 5, 1), 0);
    cr_assert(store->ops->due(store, 25, &due));
    cr_assert_eq(due.end, 20);
    read_window(20, false);
    expect_row(0, "k", 2);
    close_window(20);
    close_window(30);
    cr_assert_eq(add("k", 5, 1), WINDOWS_LATE);
    end();
}

TEST(windows, a_record_counts_only_in_windows_that_have_not_ended_for_its_partition)
{
    begin(MR_STORE_WINDOW_COUNT, (struct window_spec){ 30, 10 });
    cr_assert_eq(add("k", 25, 1), 0);
    /* contained in the windows that end at 30, 40 and 50; the first two have ended */
    cr_assert_eq(add_at("k", 25, 49, 10), 0);
    cr_assert_eq(add_at("k", 25, 50, 100), WINDOWS_LATE);
    static const int64_t expected[][2] = { { 30, 1 }, { 40, 1 }, { 50, 11 } };
    for (size_t i = 0; i < ARRAY_COUNT(expected); i++) {
        read_window(expected[i][0], false);
        cr_assert_eq(rows.count, 1);
        expect_row(0, "k", expected[i][1]);
    }
    end();
}

TEST(windows, leave_out_counts_of_0_but_not_minima_of_0)
{
    begin(MR_STORE_WINDOW_COUNT, (struct window_spec){ 10, 10 });
    cr_assert(add("k", 5, 3) == 0 && add("k", 5, -3) == 0);
    read_window(10, false);
    cr_assert_eq(rows.count, 0);
    end();
    begin(MR_STORE_WINDOW_MIN, (struct window_spec){ 10, 5 });
    cr_assert(add("k", 2, 3) == 0 && add("k", 7, 0) == 0);
    read_window(10, false);
    cr_assert_eq(rows.count, 1);
    expect_row(0, "k", 0);
    end();
}

TEST(windows, undone_records_leave_nothing_behind)
{
    size_t bytes = 0;
    begin(MR_STORE_WINDOW_COUNT, (struct window_spec){ 10, 10 });
    cr_assert_eq(add("k", 5, 1), 0);
    size_t mark = undo_log.count, dirty_bytes = store->store.dirty_bytes;
    for (int round = 0; round < 10; round++) {
        for (int i = 0; i < 1000; i++) {
            char key[32];
            (void)snprintf(key, sizeof(key), "%d/%d", round, i);
            cr_assert_eq(add(key, 5, 1), 0);
        }
        cr_assert_eq(add("k", 5, 1), 0);
        undo_log_rollback(&undo_log, mark);
        cr_assert_eq(store->store.dirty_bytes, dirty_bytes);
        bytes = round ? bytes : store->store.bytes;
        cr_assert_eq(store->store.bytes, bytes); /* the next round uses the same memory */
    }
    read_window(10, false);
    cr_assert_eq(rows.count, 1);
    expect_row(0, "k", 1);
    end();
}

TEST(windows, refuse_invalid_times_and_overflows)
{
    begin(MR_STORE_WINDOW_COUNT, (struct window_spec){ 10, 5 });
    cr_assert_eq(add("k", -1, 1), WINDOWS_LATE);
    cr_assert_eq(add("k", INT64_MAX, 1), WINDOWS_LATE);
    cr_assert_eq(store->ops->add(store, &(struct window_add){ .time = 1 }), -EINVAL);
    cr_assert_eq(add("k", 1, INT64_MAX), 0);
    cr_assert_eq(add("k", 1, 1), -ERANGE);
    cr_assert_eq(add("k", 6, 5), 0);
    read_window(10, false);
    expect_row(0, "k", INT64_MAX); /* the sum of two slices stays in range */
    cr_assert_eq(add("k", TASK_TIME_MAX, 1), 0);
    end();
}

TEST(windows, the_window_of_all_time_closes_at_the_end)
{
    struct window_id due;
    begin(MR_STORE_WINDOW_MAX,
        (struct window_spec){ WINDOW_ALL_MS, WINDOW_ALL_MS, .kind = MR_WIN_ALL });
    cr_assert(add("k", 0, -5) == 0 && add("k", TASK_TIME_MAX, -7) == 0);
    cr_assert_eq(store->ops->next_due(store), INT64_MAX);
    store->ops->advance(store, TASK_TIME_MAX);
    cr_assert(!store->ops->due(store, TASK_TIME_MAX, &due));
    cr_assert(store->ops->boundary(store) > TASK_TIME_MAX);
    cr_assert(store->ops->due(store, INT64_MAX, &due));
    read_window(due.end, false);
    expect_row(0, "k", -5);
    close_window(due.end);
    cr_assert(!store->ops->due(store, INT64_MAX, &due));
    end();
}

/* ---- accumulators ---------------------------------------------------------------------------- */

TEST(windows, merge_accumulators_in_the_order_of_slices)
{
    begin(MR_STORE_WINDOW, (struct window_spec){ 30, 10 });
    cr_assert(merge("k", 25, "e") == 0 && merge("k", 5, "a") == 0 && merge("k", 15, "") == 0);
    size_t mark = undo_log.count, bytes = store->store.dirty_bytes;
    cr_assert(merge("k", 5, "xxxxxxxx") == 0 && merge("k", 15, "y") == 0 && merge("l", 5, "") == 0);
    undo_log_rollback(&undo_log, mark);
    cr_assert_eq(store->store.dirty_bytes, bytes);
    cr_assert(merge("k", 5, "b") == 0 && merge("k", 15, "cd") == 0);
    read_window(30, false);
    cr_assert_eq(rows.count, 1);
    cr_assert(bytes_equal_text(rows.rows[0].acc, "abcde"));
    cr_assert(!rows.failed);
    end();
}

TEST(windows, report_that_merge_has_failed)
{
    begin(MR_STORE_WINDOW, (struct window_spec){ 30, 10 });
    cr_assert_eq(merge("k", 5, "a"), 0);
    cr_assert_eq(merge("k", 5, "bcd"), -ECANCELED);
    read_window(10, false);
    cr_assert(!rows.failed && bytes_equal_text(rows.rows[0].acc, "a"));
    cr_assert_eq(merge("k", 15, "bcd"), 0); /* the first one of its slice is not merged */
    read_window(20, false);
    cr_assert(rows.failed);
    end();
}

/* ---- early results --------------------------------------------------------------------------- */

TEST(windows, early_results_have_the_keys_that_changed)
{
    struct window_id id;
    begin(MR_STORE_WINDOW_COUNT, (struct window_spec){ 10, 10, .emit = MR_EMIT_CHANGES });
    cr_assert(add("a", 5, 1) == 0 && add("b", 5, 1) == 0 && add("c", 5, 1) == 0);
    cr_assert(store->ops->changed(store, 5, &id) && id.end == 10);
    read_window(10, true);
    cr_assert_eq(rows.count, 3);
    store->ops->reported(store, &id);
    cr_assert(!store->ops->changed(store, 5, &id) && !store->ops->has_unreported(store));
    commit();
    cr_assert(add("b", 5, -1) == 0 && add("c", 15, 1) == 0);
    cr_assert(store->ops->changed(store, 5, &id) && id.end == 10);
    read_window(10, true);
    cr_assert_eq(rows.count, 1);
    expect_row(0, "b", 0); /* was reported as 1 */
    store->ops->reported(store, &id);
    cr_assert(store->ops->changed(store, 5, &id) && id.end == 20);
    read_window(20, true);
    commit();
    store->ops->reported(store, &id);
    cr_assert(!store->ops->changed(store, 5, &id));
    undo_log_rollback(&undo_log, 0);
    cr_assert(store->ops->changed(store, 5, &id) && id.end == 20);
    end();
}

TEST(windows, early_results_come_when_the_watermark_passes_a_multiple)
{
    struct window_id id;
    begin(MR_STORE_WINDOW_COUNT,
        (struct window_spec){ 100, 100, .emit = MR_EMIT_EVERY, .every_ms = 20 });
    cr_assert_eq(add("a", 5, 1), 0);
    cr_assert(!store->ops->changed(store, 25, &id)); /* the first watermark */
    store->ops->advance(store, 25);
    cr_assert(store->ops->boundary(store) == 40 && store->ops->next_due(store) == 40);
    cr_assert(!store->ops->changed(store, 39, &id) && store->ops->has_unreported(store));
    cr_assert(store->ops->changed(store, 41, &id));
    read_window(100, true);
    store->ops->reported(store, &id);
    cr_assert(!store->ops->changed(store, 41, &id));
    cr_assert(store->ops->boundary(store) == 60 && store->ops->next_due(store) == 100);
    undo_log_rollback(&undo_log, 0);
    cr_assert(!store->ops->changed(store, 25, &id));
    end();
}

/* ---- changelog ------------------------------------------------------------------------------- */

static int restore(const char *key, int64_t start, struct bytes value)
{
    uint8_t record_key[32];
    size_t len = strlen(key);
    memcpy(record_key, key, len);
    be_put64(record_key + len, (uint64_t)start);
    return store->store.ops->restore(
        &store->store, &(struct store_row){ .key = { record_key, len + 8 }, .value = value }, 0);
}

TEST(windows, refuse_foreign_changelog_records)
{
    uint8_t value[32] = { 0 };
    begin(MR_STORE_WINDOW_COUNT, (struct window_spec){ 10, 10 });
    cr_assert_eq(restore("k", 20, bytes_of(value, 8)), 0);
    cr_assert_eq(restore("k", 21, bytes_of(value, 8)), -EBADMSG); /* no slice begins here */
    cr_assert_eq(restore("k", 20, bytes_of(value, 7)), -EBADMSG);
    cr_assert_eq(restore("k", 20, bytes_of(value, 16)), -EBADMSG);
    cr_assert_eq(restore("k", 20, (struct bytes){ NULL, 0 }), -EBADMSG);
    const struct store_row short_key = { .key = { value, 7 }, .value = { value, 8 } };
    cr_assert_eq(store->store.ops->restore(&store->store, &short_key, 0), -EBADMSG);
    end();
    begin(MR_STORE_WINDOW_MIN, (struct window_spec){ 10, 10 });
    cr_assert_eq(restore("k", 20, bytes_of(value, 10)), 0);
    cr_assert_eq(restore("k", 20, bytes_of(value, 8)), -EBADMSG);
    value[1] = 1; /* each slice has only the window 0 */
    cr_assert_eq(restore("k", 20, bytes_of(value, 10)), -EBADMSG);
    end();
    begin(MR_STORE_WINDOW, (struct window_spec){ 10, 5 });
    value[5] = 4; /* window 1, 4 bytes */
    cr_assert_eq(restore("k", 20, bytes_of(value, 10)), 0);
    cr_assert_eq(restore("k", 20, bytes_of(value, 9)), -EBADMSG);
    end();
}

TEST(windows, the_changelog_starts_at_the_oldest_open_window)
{
    begin(MR_STORE_WINDOW_COUNT, (struct window_spec){ 10, 10 });
    const struct store_ops *ops = store->store.ops;
    cr_assert_eq(ops->changelog_start(&store->store), INT64_MAX);
    store->store.log_next = 100;
    cr_assert_eq(add("k", 1, 1), 0);
    store->store.log_next = 200;
    cr_assert(add("k", 11, 1) == 0 && add("k", 2, 1) == 0);
    cr_assert_eq(ops->changelog_start(&store->store), 100);
    close_window(10);
    cr_assert_eq(ops->changelog_start(&store->store), 200);
    end();
}

static void count_row(void *context, const struct store_row *row)
{
    ++*(int64_t *)context;
    cr_assert_eq(row->value.len, 8);
}

TEST(windows, old_rows_are_written_again_in_pieces)
{
    enum { OLD = 10000, CHANGED = 100, LOG_MAX = 15 * OLD };
    char key[16];
    begin(MR_STORE_WINDOW_COUNT,
        (struct window_spec){ WINDOW_ALL_MS, WINDOW_ALL_MS, .kind = MR_WIN_ALL });
    const struct store_ops *ops = store->store.ops;
    int64_t longest = 0, most = 0;
    for (int i = 0; i < OLD; i++) {
        (void)snprintf(key, sizeof(key), "%05d", i);
        cr_assert_eq(add(key, i, 1), 0);
    }
    for (int batch = 0; batch < 50 * OLD / CHANGED; batch++) {
        int64_t written = 0;
        ops->each_change(&store->store, count_row, &written);
        most = batch > 0 && written > most ? written : most;
        if (batch % 7 == 6) {
            undo_log_rollback(&undo_log, 0);
            ops->clear_changes(&store->store);
        } else {
            commit();
            store->store.log_next += written;
        }
        int64_t length = store->store.log_next - ops->changelog_start(&store->store);
        longest = length > longest ? length : longest;
        for (int i = 0; i < CHANGED; i++) {
            (void)snprintf(key, sizeof(key), "%05d", i);
            cr_assert_eq(add(key, i, 1), 0);
        }
    }
    cr_assert(most <= 2 * CHANGED + 1, "%lld rows in a write batch", (long long)most);
    cr_assert(longest <= LOG_MAX, "%lld records", (long long)longest);
    end();
}

TEST(windows, keep_the_home_of_a_row)
{
    struct window_add row = { .key = bytes_text("k"), .partition_time = TASK_NO_TIME, .home = 7 };
    begin(MR_STORE_WINDOW_COUNT, (struct window_spec){ 10, 10 });
    cr_assert(add("a", 5, 1) == 0 && store->ops->add(store, &row) == 0);
    size_t mark = undo_log.count;
    row.number = 1;
    row.home = HOME_NONE;
    cr_assert_eq(store->ops->add(store, &row), 0);
    read_window(10, false);
    cr_assert(rows.rows[0].home == HOME_ROW_KEY && rows.rows[1].home == HOME_NONE);
    undo_log_rollback(&undo_log, mark);
    row.number = 0; /* only the home changes */
    row.home = 8;
    cr_assert_eq(store->ops->add(store, &row), 0);
    undo_log_rollback(&undo_log, mark);
    cr_assert_eq(add("k", 5, 1), 0);
    undo_log_rollback(&undo_log, mark);
    row.number = 2;
    row.home = 7;
    cr_assert_eq(store->ops->add(store, &row), 0);
    cr_assert_eq(undo_log.count, mark + 1); /* the home is still 7 */
    end();
}
