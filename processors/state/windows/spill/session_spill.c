/*
 * Keeps the sessions of keys in a map on disk. See key_spill.h. The content of a key is its list.
 *
 * A key that is taken from disk is put into the table like any change, so the changelog gets it
 * again and the table tracks its record. Thus a pass that only takes all keys makes the old part of
 * the changelog unnecessary. The meta data is the first offset that any key needs (i64).
 */
#include <errno.h>

#include "processors/state/store_read.h"
#include "processors/state/windows/session_store.h"
#include "processors/state/windows/spill/key_spill.h"

enum {
    /* All keys are written again when the changelog has this many records, plus some for each. */
    REWRITE_AFTER = 100000,
    REWRITE_AFTER_ROWS = 4,
};

static bool load(struct window_store *store, const struct spilled_key *key)
{
    struct sessions *sessions = sessions_of(store);
    const struct store_row row = { .key = key->key, .value = key->content, .home = key->home };
    sessions->rows.store.log_next = store->store.log_next;
    if (!session_list_is_valid(key->content) || kv_table_put(&sessions->rows, &row))
        return false;
    sessions_queue_key(sessions, key->key, key->content);
    return true;
}

struct visit {
    const struct window_spec *spec;
    spilled_key_fn *each;
    void *context;
};

static void visit_row(struct store_read *read, const struct store_row *row, void *context)
{
    const struct visit *visit = context;
    const struct window_session *first = session_first(row->value);
    const struct spilled_key key = { .key = row->key,
        .content = row->value,
        .home = row->home,
        .times = { .time = session_closes(visit->spec, first->last),
            .start = first->start,
            .open = true,
            .unreported =
                visit->spec->emit != MR_EMIT_FINAL && session_list_has_changes(row->value) } };
    visit->each(visit->context, &key);
}

static void each_key(struct window_store *store, spilled_key_fn *each, void *context)
{
    struct visit visit = { &store->spec, each, context };
    struct store_read read = { .time = READ_ALL_TIMES, .effort = INT64_MAX };
    kv_table_query(&sessions_of(store)->rows, &read, visit_row, &visit);
}

static bool query(struct window_store *store, struct bytes key, const struct spilled_key *stored,
    struct store_read *read)
{
    struct sessions *sessions = sessions_of(store);
    const struct store_row row = { .key = key,
        .value = stored ? stored->content : kv_table_get(&sessions->rows, key, 0) };
    if (stored && !session_list_is_valid(row.value))
        disk_map_fail(sessions->spill->map);
    else
        sessions_read_row(read, &row, sessions);
    return true;
}

static const struct key_spill_ops spill_ops = { load, each_key, query, .logs_loads = true };

int sessions_attach(struct state_store *store, struct disk_map *map)
{
    struct sessions *sessions = container_of(store, struct sessions, base.store);
    struct bytes meta;
    sessions->spill = key_spill_create(&sessions->base, &spill_ops, map, &meta);
    if (!sessions->spill || (meta.data && meta.len != sizeof(int64_t)))
        return -EBADMSG;
    if (meta.data)
        sessions->stored_from = (int64_t)le_get64(meta.data);
    return 0;
}

void sessions_evict(struct state_store *store, size_t keep)
{
    struct sessions *sessions = container_of(store, struct sessions, base.store);
    int64_t start = kv_table_changelog_start(&sessions->rows);
    if (store->bytes <= keep)
        return;
    if (!key_spill_evict(sessions->spill) || start < sessions->stored_from)
        sessions->stored_from = start;
    if (sessions->rewriting && start < sessions->rewritten_from)
        sessions->rewritten_from = start;
    sessions->logged_taken = 0;
    sessions_drop_keys(sessions);
}

void sessions_flush(struct state_store *store)
{
    struct sessions *sessions = container_of(store, struct sessions, base.store);
    uint8_t meta[sizeof(int64_t)];
    le_put64(meta, (uint64_t)store->ops->changelog_start(store));
    bool drops = key_spill_flush(sessions->spill, bytes_of(meta, sizeof(meta)));
    sessions->logged_taken = sessions->spill->taken->count;
    sessions_count_bytes(sessions);
    if (drops)
        sessions_evict(store, 0);
}

static void undo_rewrite(struct undo_entry *undo)
{
    struct sessions *sessions = undo->object;
    sessions->rewriting = undo->a.number;
    sessions->stored_from = undo->b.number;
}

static const struct undo_kind rewrite_kind = { undo_rewrite, NULL };

static void rewrite_keys(struct sessions *sessions)
{
    struct state_store *store = &sessions->base.store;
    int64_t limit = REWRITE_AFTER + REWRITE_AFTER_ROWS * (int64_t)sessions->spill->rows;
    if (!sessions->rewriting && sessions->stored_from > store->log_next - limit)
        return;
    undo_log_add(store->undo_log, &rewrite_kind, sessions,
        (union undo_value){ .number = sessions->rewriting },
        (union undo_value){ .number = sessions->stored_from });
    if (!sessions->rewriting) {
        sessions->rewritten_from = INT64_MAX;
        key_spill_begin_rewrite(sessions->spill);
    }
    sessions->rewriting = !key_spill_rewrite(sessions->spill, store->dirty_bytes, NULL, NULL);
    if (!sessions->rewriting)
        sessions->stored_from = sessions->rewritten_from;
}

void sessions_log_spilled(struct sessions *sessions, store_row_fn *each, void *context)
{
    const struct slice *taken = sessions->spill->taken;
    /* The table writes no deletion of a row that it got in the same write batch. */
    for (size_t i = sessions->logged_taken; i < taken->count; i++) {
        const struct store_row row = { .key = slice_key(taken, &taken->entries[i]),
            .home = slice_home(taken, (uint32_t)i) };
        if (!kv_table_get(&sessions->rows, row.key, 0).data)
            each(context, &row);
    }
    rewrite_keys(sessions);
}
