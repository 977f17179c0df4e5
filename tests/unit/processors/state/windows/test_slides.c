/* Compares the store for sliding windows with a model that keeps every record. */
#include <errno.h>

#include "processors/state/windows/slides.h"
#include "tests/unit/processors/state/windows/window_model.h"

/* ---- the model ------------------------------------------------------------------------------- */

/* Return whether a record counts in the result at `time`. */
static bool slide_counts(const struct model *model, const struct model_record *record, int64_t time)
{
    return record->time <= time && record->time > time - model->spec.size_ms &&
           time + 1 > record->closed_end &&
           time + 1 + model->spec.grace_ms > record->partition_time;
}

static size_t slide_windows(const struct model *model, struct model_window *ret)
{
    size_t count = 0;
    const struct model_state *state = &model->state;
    for (size_t i = 0; i < state->record_count; i++) {
        const struct model_record *record = &state->records[i];
        struct model_window window = { .key = record->key,
            .start = record->time - model->spec.size_ms + 1,
            .end = record->time + 1,
            .closes = record->time + 1 + model->spec.grace_ms };
        if (!slide_counts(model, record, record->time) || model_find(ret, count, &window))
            continue;
        for (size_t j = 0; j < state->record_count; j++) {
            const struct model_record *other = &state->records[j];
            if (other->key == record->key && slide_counts(model, other, record->time))
                model_add_value(model, &window, other->number, window.set == 0);
        }
        ret[count++] = window;
    }
    return count;
}

static bool slide_add(struct model *model, struct model_record *record)
{
    return slide_counts(model, record, record->time + model->spec.size_ms - 1);
}

static const struct model_kind slides_kind = { MR_WIN_SLIDE, slide_add, slide_windows };

TEST(slides, agree_with_a_model_that_keeps_every_record)
{
    model_run_all(&slides_kind, 300, false);
}

TEST(slides, agree_with_the_model_when_they_are_on_disk)
{
    model_run_all(&slides_kind, spill_test_seeds(12), true);
}

/* ---- single cases ---------------------------------------------------------------------------- */

static struct undo_log undo_log;
static mr_store_decl decl = { .kind = MR_STORE_WINDOW_COUNT };

static struct window_store *begin(int64_t size, int64_t grace)
{
    struct window_spec spec = { .size_ms = size, .grace_ms = grace, .kind = MR_WIN_SLIDE };
    return window_store_create(&spec, &decl, &undo_log);
}

static void keep(struct window_store *store)
{
    store->store.ops->clear_changes(&store->store);
    undo_log_discard(&undo_log);
}

static void end(struct window_store *store)
{
    keep(store);
    store->store.ops->destroy(&store->store);
    undo_log_done(&undo_log);
}

static int add(
    struct window_store *store, const char *key, int64_t time, int64_t partition_time, int64_t n)
{
    struct window_add record = {
        .key = bytes_text_or_null(key), .time = time, .partition_time = partition_time, .number = n
    };
    int r = store->ops->add(store, &record);
    return r == WINDOWS_DUE ? 0 : r;
}

/* Close all results up to a watermark, and return them as text. */
static const char *close_until(struct window_store *store, int64_t watermark)
{
    static char said[200];
    struct window_rows rows = { 0 };
    struct window_id id;
    said[0] = '\0';
    while (store->ops->due(store, watermark, &id)) {
        store->ops->read(store, &id, false, &rows);
        SAY(said, "%.*s%lld:%lld ", (int)id.key.len, (const char *)id.key.data,
            (long long)id.end - 1, (long long)rows.rows[0].num);
        store->ops->close(store, &id);
    }
    store->ops->advance(store, watermark);
    window_rows_done(&rows);
    return said;
}

TEST(slides, a_late_record_counts_in_the_results_that_have_not_ended_for_its_partition)
{
    struct window_store *store = begin(10, 5);
    cr_assert_eq(add(store, "k", 100, TASK_NO_TIME, 1), 0);
    cr_assert_eq(add(store, "k", 103, TASK_NO_TIME, 2), 0);
    cr_assert_eq(add(store, "k", 109, TASK_NO_TIME, 4), 0);
    cr_assert_eq(add(store, "k", 110, TASK_NO_TIME, 8), 0);
    /* The results at 100, 101 and 102 have ended for a partition with the time 108. */
    cr_assert(!store->partly_late);
    cr_assert_eq(add(store, "k", 100, 108, 16), 0);
    cr_assert(store->partly_late);
    cr_assert_eq(add(store, "k", 100, 114, 32), 0);
    cr_assert_eq(add(store, "k", 100, 115, 64), WINDOWS_LATE);
    cr_assert_str_eq(close_until(store, 1000), "k100:1 k103:19 k109:55 k110:14 ");
    end(store);
}

TEST(slides, results_of_the_same_time_come_in_the_order_of_their_keys)
{
    struct window_store *store = begin(10, 0);
    cr_assert_eq(add(store, "b", 100, TASK_NO_TIME, 1), 0);
    cr_assert_eq(add(store, "c", 99, TASK_NO_TIME, 1), 0);
    cr_assert_eq(add(store, "a", 100, TASK_NO_TIME, 1), 0);
    cr_assert_eq(add(store, "a", 100, TASK_NO_TIME, 1), 0);
    cr_assert_str_eq(close_until(store, 100), "c99:1 ");
    cr_assert_str_eq(close_until(store, 101), "a100:2 b100:1 ");
    end(store);
}

TEST(slides, refuse_invalid_records)
{
    struct window_store *store = begin(10, 0);
    struct bytes long_key = { mem_zalloc(1, WINDOWS_KEY_MAX + 1), WINDOWS_KEY_MAX + 1 };
    struct window_add record = { .key = long_key, .partition_time = TASK_NO_TIME };
    cr_assert_eq(store->ops->add(store, &record), -EINVAL);
    cr_assert_eq(add(store, NULL, 1, TASK_NO_TIME, 1), -EINVAL);
    cr_assert_eq(add(store, "k", -1, TASK_NO_TIME, 1), WINDOWS_LATE);
    cr_assert_eq(add(store, "k", INT64_MAX, TASK_NO_TIME, 1), WINDOWS_LATE);
    cr_assert_eq(add(store, "k", 1, TASK_NO_TIME, INT64_MAX), 0);
    cr_assert_eq(add(store, "k", 1, TASK_NO_TIME, 1), -ERANGE);
    cr_assert_eq(add(store, "k", 2, TASK_NO_TIME, INT64_MAX), 0);
    cr_assert_str_eq(close_until(store, 10), "k1:9223372036854775807 k2:9223372036854775807 ");
    mem_free((void *)(uintptr_t)long_key.data);
    end(store);
}

TEST(slides, free_the_memory_of_old_records_and_of_undone_ones)
{
    struct window_store *store = begin(10, 0);
    size_t bytes = 0;
    for (int round = 0; round < 100; round++) {
        for (int i = 0; i < 100; i++) {
            char key[32];
            (void)snprintf(key, sizeof(key), "%d/%d", round, i);
            cr_assert_eq(add(store, key, round * 20, TASK_NO_TIME, 1), 0);
        }
        if (round % 2)
            undo_log_rollback(&undo_log, 0);
        keep(store);
        cr_assert_eq(store->store.dirty_bytes, 0);
        (void)close_until(store, round * 20 + 19);
        if (round < 20)
            bytes = store->store.bytes > bytes ? store->store.bytes : bytes;
        cr_assert_leq(store->store.bytes, bytes);
    }
    end(store);
}

TEST(slides, refuse_foreign_changelog_records)
{
    struct window_store *store = begin(10, 0);
    const struct store_ops *ops = store->store.ops;
    uint8_t point[] = "k\0\0\0\0\0\0\0\5\0", late[] = "k\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0\6\1";
    uint8_t early[] = "k\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0\5\1", kind[] = "k\0\0\0\0\0\0\0\5\3";
    struct store_row row = { bytes_of(point, sizeof(point) - 1), bytes_of(early, 8) };
    cr_assert_eq(ops->restore(&store->store, &row, 0), 0);
    row.key = bytes_of(late, sizeof(late) - 1);
    cr_assert_eq(ops->restore(&store->store, &row, 0), 0);
    row.value.len = 7;
    cr_assert_eq(ops->restore(&store->store, &row, 0), -EBADMSG);
    row.value = (struct bytes){ NULL, 0 };
    cr_assert_eq(ops->restore(&store->store, &row, 0), -EBADMSG);
    row.value = bytes_of(early, 8);
    const struct bytes bad[] = { { NULL, 0 }, bytes_of("", 0), bytes_of("\0", 1),
        bytes_of(early, sizeof(early) - 1), bytes_of(kind, sizeof(kind) - 1),
        bytes_of("\xff\0\0\0\0\0\0\5\0", 9) };
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        row.key = bad[i];
        cr_assert_eq(ops->restore(&store->store, &row, 0), -EBADMSG, "key %zu", i);
    }
    end(store);
}

/* Restore the records of keys that begin with "f" into another store. */
static void restore_far(void *context, const struct store_row *row)
{
    struct state_store *copy = context;
    if (row->key.data[0] == 'f')
        cr_assert_eq(copy->ops->restore(copy, row, 0), 0);
}

static size_t count_results(struct window_store *store, int64_t watermark)
{
    struct window_id id;
    size_t count = 0;
    for (; store->ops->due(store, watermark, &id); count++)
        store->ops->close(store, &id);
    return count;
}

TEST(slides, old_records_are_written_to_the_changelog_again)
{
    enum { FAR_KEYS = 1000, LOG_STEP = 10000 };
    struct window_store *store = begin(10, 0), *copy = begin(10, 0);
    struct state_store *rows = &store->store;
    for (int i = 0; i < FAR_KEYS; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "f%d", i);
        cr_assert_eq(add(store, key, TASK_TIME_MAX - i, TASK_NO_TIME, 1), 0);
    }
    keep(store);
    cr_assert_eq(rows->ops->changelog_start(rows), 0);
    for (int64_t time = 20; rows->ops->changelog_start(rows) == 0; time += 20) {
        rows->log_next += LOG_STEP;
        (void)close_until(store, time);
        cr_assert_eq(add(store, "near", time, TASK_NO_TIME, 1), 0);
        rows->ops->each_change(rows, restore_far, &copy->store);
        keep(store);
        cr_assert_leq(rows->log_next, 50 * LOG_STEP, "the changelog still begins at 0");
    }
    cr_assert_eq(count_results(copy, TASK_TIME_MAX + 1), FAR_KEYS);
    keep(copy);
    copy->store.ops->destroy(&copy->store);
    end(store);
}
