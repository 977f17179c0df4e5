/*
 * Reads the old rows of a store that is converted. See migrate.h.
 *
 * For most stores, the changelog records are loaded into a key-value table, and each value yields
 * one or more rows for the plugin. Sliding windows are restored into a store of their own kind
 * instead, because only that store knows which records still count.
 */
#include <errno.h>

#include "processors/state/windows/session_list.h"
#include "processors/state/windows/slides.h"
#include "processors/task/migrate.h"
#include "protocol/base/mem.h"

/* Bytes that follow the row's own key in the key of a changelog record: see timed_table.h and
 * windows.h. */
enum { TIMED_SUFFIX = 12, SLICE_SUFFIX = 8 };

static mr_buf buf(struct bytes bytes)
{
    return (mr_buf){ (const char *)bytes.data, bytes.len };
}

/* ---- restoring ------------------------------------------------------------------------------- */

void migration_create_rows(struct migration *migration, int64_t closed_end)
{
    arena_init(&migration->accs, SIZE_MAX);
    const struct window_spec spec = {
        .size_ms = migration->size_ms, .kind = migration->window_kind, .emit = MR_EMIT_FINAL
    };
    if (migration->window_kind != MR_WIN_SLIDE) {
        migration->rows = kv_table_create(0, &migration->undo_log);
        return;
    }
    migration->slides = slides_create(&spec, &migration->old, &migration->undo_log);
    migration->slides->closed_end = closed_end;
}

void migration_free_rows(struct migration *migration)
{
    struct state_store *store =
        migration->slides ? &migration->slides->store : &migration->rows->store;
    kv_scan_end(&migration->scan);
    store->ops->destroy(store);
    arena_done(&migration->accs);
}

void migration_flush(struct migration *migration)
{
    struct state_store *store = &migration->rows->store;
    kv_scan_end(&migration->scan);
    store->ops->flush(store);
}

void migration_evict(struct migration *migration, size_t keep)
{
    struct state_store *store = &migration->rows->store;
    struct store_row *row = &migration->cursor.row;
    struct out copy = { 0 };
    uint8_t *bytes = out_add(&copy, row->key.len + row->value.len);
    if (row->key.data) {
        row->value.data = memcpy(bytes + row->key.len, row->value.data, row->value.len);
        row->key.data = memcpy(bytes, row->key.data, row->key.len);
    }
    store->ops->evict(store, keep);
    if (row->key.data)
        kv_table_pin(migration->rows, row);
    migration->rollback_cursor = migration->cursor;
    out_done(&copy);
}

int migration_restore(struct migration *migration, const struct store_row *row, int64_t offset)
{
    if (migration->old_end >= 0 && offset >= migration->old_end)
        return 0; /* a new row, left by an interrupted conversion */
    struct state_store *store =
        migration->slides ? &migration->slides->store : &migration->rows->store;
    int r = store->ops->restore(store, row, offset);
    if (r || migration->window_kind != MR_WIN_SESSION || !row->value.data)
        return r;
    return session_list_is_valid(kv_table_get(migration->rows, row->key, 0)) ? 0 : -EBADMSG;
}

/* ---- rows of one record ---------------------------------------------------------------------- */

/* Read one value of a slice: a number or an accumulator, after the number of the first window in
 * which it counts. The first value of a count has no window number. Returns how many bytes it has;
 * 0: the value is damaged. */
static size_t read_slice_value(struct migration *migration, size_t index, mr_row *ret)
{
    struct bytes value = migration->cursor.row.value;
    size_t at = migration->cursor.at, left = value.len - at;
    size_t head = at == 0 && migration->old.kind == MR_STORE_WINDOW_COUNT ? 0 : 2;
    const uint8_t *from = value.data + at;
    if (left < head + 4)
        return 0;
    migration->windows[index] = (struct window_old){ .first_window = head ? be_get16(from) : 0 };
    if (migration->old.kind != MR_STORE_WINDOW) {
        if (left < head + 8)
            return 0;
        ret->num = (int64_t)be_get64(from + head);
        return head + 8;
    }
    size_t len = be_get32(from + head);
    if (left - head - 4 < len)
        return 0;
    const uint8_t *aligned = arena_copy(&migration->accs, from + head + 4, len);
    CHECK(aligned);
    ret->value = buf(bytes_of(aligned, len));
    return head + 4 + len;
}

/* Read the session of the cursor's row at cursor->at. */
static void read_session(struct migration *migration, size_t index, mr_row *ret)
{
    struct migration_cursor *cursor = &migration->cursor;
    struct bytes list = cursor->row.value;
    const struct window_session *session = (const struct window_session *)(list.data + cursor->at);
    bool accs = migration->old.kind == MR_STORE_WINDOW;
    *ret = (mr_row){ .key = buf(cursor->row.key),
        .value = accs ? buf(session_acc(session)) : (mr_buf){ NULL, 0 },
        .num = session->number,
        .win_start = session->start };
    migration->times[index] = session->start;
    migration->windows[index] = (struct window_old){
        .last = session->last, .state = session->state, .list = list, .gap = migration->size_ms
    };
    cursor->at += session_size(session);
}

/* Read the next value of the cursor's row. Returns false if the row has no more. */
static bool read_value(struct migration *migration, size_t index, mr_row *ret)
{
    struct migration_cursor *cursor = &migration->cursor;
    struct bytes key = cursor->row.key, value = cursor->row.value;
    uint16_t kind = migration->old.kind;
    *ret = (mr_row){ .key = buf(key), .value = buf(value) };
    migration->times[index] = cursor->row.time;
    migration->homes[index] = cursor->row.home;
    if (cursor->at >= value.len && cursor->at > 0)
        return false;
    if (kind == MR_STORE_KV || kind == MR_STORE_COUNT) {
        if (kind == MR_STORE_COUNT && value.len == 8)
            ret->num = (int64_t)be_get64(value.data);
        cursor->at = value.len ? value.len : 1;
        return true;
    }
    if (migration->window_kind == MR_WIN_SESSION) {
        read_session(migration, index, ret);
        return true;
    }
    size_t suffix = kind == MR_STORE_TIMED ? TIMED_SUFFIX : SLICE_SUFFIX;
    if (key.len < suffix || !value.len)
        return false;
    ret->key.n -= suffix;
    ret->win_start = (int64_t)be_get64(key.data + ret->key.n);
    /* With an offset, the first slice begins before 1970. */
    migration->times[index] = ret->win_start > 0 ? ret->win_start : 0;
    if (kind == MR_STORE_TIMED) {
        ret->value =
            value.data[0] ? buf(bytes_of(value.data + 1, value.len - 1)) : (mr_buf){ NULL, 0 };
        cursor->at = value.len;
        return true;
    }
    ret->value = (mr_buf){ NULL, 0 };
    size_t taken = read_slice_value(migration, index, ret);
    /* A leading count of 0 before other values is a placeholder: see windows.h. */
    if (kind == MR_STORE_WINDOW_COUNT && !cursor->at && !ret->num && taken < value.len) {
        cursor->at = taken;
        taken = read_slice_value(migration, index, ret);
    }
    cursor->at += taken;
    return taken > 0;
}

/* ---- all rows -------------------------------------------------------------------------------- */

/* Read the next point (all records of one key and time) of a store for sliding windows. */
static bool next_point(struct migration *migration, size_t index, mr_row *ret)
{
    struct migration_cursor *cursor = &migration->cursor;
    const struct slide_keys *keys = &container_of(migration->slides, struct slides, base)->keys;
    bool accs = migration->old.kind == MR_STORE_WINDOW;
    for (; cursor->place < keys->place_count; cursor->place++, cursor->at = 0) {
        const struct slide_key *key = keys->places[cursor->place].key;
        if (!key || cursor->at == key->series.count)
            continue;
        const struct slide_point *point = &key->series.points[cursor->at++];
        *ret = (mr_row){ .key = buf(slide_key_bytes(key)),
            .value = accs ? buf(bytes_of(point->value.acc->data, point->value.acc->len))
                          : (mr_buf){ NULL, 0 },
            .num = accs ? 0 : point->value.number,
            .win_start = point->time };
        migration->times[index] = point->time;
        migration->homes[index] = key->home;
        migration->windows[index] =
            (struct window_old){ .from = point->from, .closed = key->closed };
        return true;
    }
    return false;
}

/* Move the cursor to the next row of migration->rows. Returns false at the end. */
static bool next_old_row(struct migration *migration)
{
    struct store_row *current = &migration->cursor.row, row;
    do {
        if (!kv_scan_next(&migration->scan, &row))
            return false;
    } while (current->key.data && bytes_equal(row.key, current->key));
    kv_table_pin(migration->rows, &row);
    *current = row;
    return true;
}

bool migration_next_row(struct migration *migration, size_t index, mr_row *ret)
{
    struct migration_cursor *cursor = &migration->cursor;
    if (index == 0)
        arena_reset(&migration->accs);
    cursor->begun = true;
    if (migration->slides) {
        cursor->done = !next_point(migration, index, ret);
        return !cursor->done;
    }
    if (index == 0) {
        kv_scan_end(&migration->scan);
        kv_scan_begin(&migration->scan, migration->rows, cursor->row.key, bytes_of(NULL, 0), 0);
    }
    if (cursor->at && read_value(migration, index, ret))
        return true;
    while (next_old_row(migration)) {
        cursor->at = 0;
        if (read_value(migration, index, ret))
            return true;
    }
    cursor->at = 0;
    cursor->done = true;
    return false;
}
