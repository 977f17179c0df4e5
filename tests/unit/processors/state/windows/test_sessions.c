/* Compares the store for session windows with a model that keeps every record. */
#include <errno.h>

#include "processors/state/windows/session_list.h"
#include "tests/unit/processors/state/windows/window_model.h"

/* ---- the model ------------------------------------------------------------------------------- */

/* Compute the sessions from the numbers that the records have. */
static size_t session_windows(const struct model *model, struct model_window *ret)
{
    size_t count = 0;
    for (size_t i = 0; i < model->state.record_count; i++) {
        const struct model_record *record = &model->state.records[i];
        size_t at = 0;
        while (at < count && ret[at].session != record->session)
            at++;
        struct model_window *window = &ret[at];
        if (at == count)
            ret[count++] = (struct model_window){ .key = record->key,
                .start = record->time,
                .end = record->time + 1,
                .session = record->session };
        model_add_value(model, window, record->number, window->set == 0);
        window->start = record->time < window->start ? record->time : window->start;
        window->end = record->time >= window->end ? record->time + 1 : window->end;
        window->closes = window->end + model->spec.size_ms + model->spec.grace_ms;
    }
    return count;
}

/* Give a record the number of a session, and also the records of all sessions that it joins. */
static bool session_add(struct model *model, struct model_record *record)
{
    struct model_window open[MODEL_RECORDS];
    int64_t gap = model->spec.size_ms, end = record->time + 1;
    size_t count = model_open(model, open);
    bool joins = false;
    record->session = ++model->sessions;
    for (size_t i = 0; i < count; i++) {
        if (open[i].key != record->key || record->time < open[i].start - gap ||
            record->time >= open[i].end + gap || record->partition_time >= open[i].closes)
            continue;
        joins = true;
        for (size_t j = 0; j < model->state.record_count; j++) {
            struct model_record *other = &model->state.records[j];
            if (other->session == open[i].session)
                other->session = record->session;
        }
    }
    return joins ||
           (record->partition_time < end + gap + model->spec.grace_ms && end > record->closed_end);
}

static const struct model_kind sessions_kind = { MR_WIN_SESSION, session_add, session_windows };

TEST(sessions, agree_with_a_model_that_keeps_every_record)
{
    model_run_all(&sessions_kind, 300, false);
}

TEST(sessions, agree_with_the_model_when_they_are_on_disk)
{
    model_run_all(&sessions_kind, spill_test_seeds(12), true);
}

/* ---- single cases ---------------------------------------------------------------------------- */

static struct undo_log undo_log;
static mr_store_decl decl = { .kind = MR_STORE_WINDOW_COUNT };

static struct window_store *begin(int64_t gap, uint16_t emit)
{
    struct window_spec spec = { .size_ms = gap, .kind = MR_WIN_SESSION, .emit = emit };
    return window_store_create(&spec, &decl, &undo_log);
}

static void end(struct window_store *store)
{
    undo_log_rollback(&undo_log, 0);
    store->store.ops->clear_changes(&store->store);
    store->store.ops->destroy(&store->store);
    undo_log_done(&undo_log);
}

static int add(struct window_store *store, const char *key, int64_t time, int64_t number)
{
    struct window_add record = { .key = bytes_text_or_null(key),
        .time = time,
        .partition_time = TASK_NO_TIME,
        .number = number };
    int r = store->ops->add(store, &record);
    return r == WINDOWS_DUE ? 0 : r;
}

/* Check the next window and its number, and close it or mark it as reported. */
static void expect(struct window_store *store, bool early, const char *text)
{
    struct window_rows rows = { 0 };
    struct window_id id;
    char said[100] = "";
    cr_assert(early ? store->ops->changed(store, 0, &id) : store->ops->due(store, 1000, &id));
    store->ops->read(store, &id, early, &rows);
    SAY(said, "%.*s [%lld, %lld) %lld%s", (int)id.key.len, (const char *)id.key.data,
        (long long)id.start, (long long)id.end, (long long)rows.rows[0].num,
        id.gone ? " gone" : "");
    cr_assert_str_eq(said, text);
    (early ? store->ops->reported : store->ops->close)(store, &id);
    window_rows_done(&rows);
}

TEST(sessions, a_record_connects_sessions_that_are_at_most_one_gap_away)
{
    struct window_store *store = begin(10, MR_EMIT_FINAL);
    cr_assert_eq(add(store, "k", 100, 1), 0);
    cr_assert_eq(add(store, "k", 120, 2), 0);
    cr_assert_eq(add(store, "k", 131, 4), 0);
    cr_assert_eq(store->ops->next_due(store), 111);
    cr_assert_eq(add(store, "k", 110, 8), 0);
    cr_assert_eq(store->ops->next_due(store), 131);
    expect(store, false, "k [100, 121) 11");
    expect(store, false, "k [131, 132) 4");
    end(store);
}

TEST(sessions, close_at_the_same_time_in_the_order_of_start_and_key)
{
    struct window_store *store = begin(10, MR_EMIT_FINAL);
    cr_assert_eq(add(store, "b", 20, 1), 0);
    cr_assert_eq(add(store, "c", 20, 1), 0);
    cr_assert_eq(add(store, "a", 20, 1), 0);
    cr_assert_eq(add(store, "c", 15, 1), 0);
    expect(store, false, "c [15, 21) 2");
    expect(store, false, "a [20, 21) 1");
    expect(store, false, "b [20, 21) 1");
    end(store);
}

TEST(sessions, a_reported_session_that_grows_is_gone)
{
    struct window_store *store = begin(10, MR_EMIT_CHANGES);
    cr_assert_eq(add(store, "k", 20, 1), 0);
    cr_assert_eq(add(store, "k", 25, 1), 0);
    expect(store, true, "k [20, 26) 2");
    cr_assert_eq(add(store, "k", 22, 1), 0);
    expect(store, true, "k [20, 26) 3");
    cr_assert_eq(add(store, "k", 21, 1), 0);
    cr_assert_eq(add(store, "k", 30, 1), 0);
    expect(store, true, "k [20, 26) 3 gone");
    expect(store, true, "k [20, 31) 5");
    cr_assert_eq(add(store, "k", 31, 1), 0);
    expect(store, false, "k [20, 31) 5 gone");
    expect(store, false, "k [20, 32) 6");
    end(store);
}

TEST(sessions, refuse_invalid_records_without_a_change)
{
    struct window_store *store = begin(10, MR_EMIT_FINAL);
    struct bytes long_key = { mem_zalloc(1, WINDOWS_KEY_MAX + 1), WINDOWS_KEY_MAX + 1 };
    struct window_add record = { .key = long_key, .partition_time = TASK_NO_TIME };
    cr_assert_eq(store->ops->add(store, &record), -EINVAL);
    cr_assert_eq(add(store, NULL, 1, 1), -EINVAL);
    cr_assert_eq(add(store, "k", -1, 1), WINDOWS_LATE);
    cr_assert_eq(add(store, "k", TASK_TIME_MAX + 1, 1), WINDOWS_LATE);
    cr_assert_eq(store->ops->next_due(store), INT64_MAX);
    cr_assert_eq(add(store, "k", 1, INT64_MAX), 0);
    cr_assert_eq(add(store, "k", 2, 1), -ERANGE);
    cr_assert_eq(store->ops->next_due(store), 12);
    mem_free((void *)(uintptr_t)long_key.data);
    end(store);
}

static int fail_to_merge(mr_acc *acc, mr_buf other)
{
    return MR_FATAL;
}

TEST(sessions, a_failed_merge_changes_nothing)
{
    decl = (mr_store_decl){ .kind = MR_STORE_WINDOW, .merge = fail_to_merge };
    struct window_store *store = begin(10, MR_EMIT_FINAL);
    cr_assert_eq(add(store, "k", 1, 1), 0);
    cr_assert_eq(add(store, "k", 2, 1), -ECANCELED);
    cr_assert_eq(store->ops->next_due(store), 12);
    end(store);
}

TEST(sessions, refuse_foreign_changelog_records)
{
    struct window_store *store = begin(10, MR_EMIT_FINAL);
    const struct store_ops *ops = store->store.ops;
    struct window_session session = { .start = 5, .last = 5 };
    struct window_session reversed = { .start = 6, .last = 5 }, unknown = { .state = 3 };
    struct window_session outdated = { .state = SESSION_OUTDATED }, longer = { .acc_len = 8 };
    uint8_t twice[2 * sizeof(session)];
    struct store_row row = { .key = bytes_text("k"), .value = bytes_of(&session, sizeof(session)) };
    cr_assert_eq(ops->restore(&store->store, &row, 0), 0);
    memcpy(twice, &session, sizeof(session));
    memcpy(twice + sizeof(session), &session, sizeof(session));
    const struct bytes bad[] = { bytes_of("", 0), bytes_of(&session, sizeof(session) - 1),
        bytes_of(&reversed, sizeof(session)), bytes_of(&unknown, sizeof(session)),
        bytes_of(&outdated, sizeof(session)), bytes_of(&longer, sizeof(session)),
        bytes_of(twice, sizeof(twice)) };
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        row.value = bad[i];
        cr_assert_eq(ops->restore(&store->store, &row, 0), -EBADMSG, "value %zu", i);
    }
    end(store);
}

TEST(sessions, undone_records_leave_nothing_behind)
{
    struct window_store *store = begin(10, MR_EMIT_CHANGES);
    struct window_id id;
    size_t bytes = 0;
    for (int round = 0; round < 100; round++) {
        for (int i = 0; i < 100; i++) {
            char key[32];
            (void)snprintf(key, sizeof(key), "%d/%d", round, i);
            cr_assert_eq(add(store, key, 5, 1), 0);
        }
        undo_log_rollback(&undo_log, 0);
        store->store.ops->clear_changes(&store->store);
        cr_assert_eq(store->store.dirty_bytes, 0);
        if (round < 20)
            bytes = store->store.bytes > bytes ? store->store.bytes : bytes;
        cr_assert_leq(store->store.bytes, bytes); /* later rounds use the same memory */
        cr_assert_not(store->ops->due(store, 1000, &id));
        cr_assert_not(store->ops->changed(store, 1000, &id));
    }
    end(store);
}
