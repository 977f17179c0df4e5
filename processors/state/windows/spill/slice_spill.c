/*
 * Loads, flushes and evicts the rows of slices. See slice_spill.h. The map's meta data is
 *
 *     i64 first span | { i64 start | i64 log_offset | u64 rows }* for the slices with rows
 */
#include "processors/state/windows/spill/slice_spill.h"

#include <errno.h>

#include "processors/state/windows/spill/ordered.h"
#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"

/* ---- attaching ------------------------------------------------------------------------------- */

/* Create the slices that a flush has saved, unless their windows have closed since. */
static int read_meta(struct windows *windows, struct bytes meta)
{
    struct cursor from = cursor_of(meta);
    windows->spill->first_span = cursor_i64(&from);
    windows->spill->changes_outdated = windows->early;
    while (from.left && !from.bad) {
        int64_t start = cursor_i64(&from), log_offset = cursor_i64(&from);
        uint64_t rows = cursor_u64(&from);
        if (from.bad || !windows_is_slice_start(windows, start))
            return -EBADMSG;
        if (windows_last_end(windows, start) > windows->base.closed_end)
            windows_get_slice(windows, start, log_offset)->stored.rows = rows;
    }
    return from.bad ? -EBADMSG : 0;
}

int slice_spill_attach(struct state_store *store, struct disk_map *map)
{
    struct windows *windows = container_of(store, struct windows, base.store);
    struct slice_spill *spill = windows->spill = mem_zalloc(1, sizeof(*spill));
    spill->map = map;
    spill->first_span = INT64_MAX;
    for (size_t i = 0; i < ARRAY_COUNT(spill->copies); i++)
        arena_init(&spill->copies[i], SIZE_MAX);
    struct bytes meta = disk_map_meta(map);
    return meta.data ? read_meta(windows, meta) : 0;
}

void slice_spill_destroy(struct slice_spill *spill)
{
    if (!spill)
        return;
    for (size_t i = 0; i < 2; i++) {
        out_done(&spill->marks[i].key);
        arena_done(&spill->copies[i]);
        out_done(&spill->rewrite_key[i]);
    }
    slice_order_done(&spill->read_order);
    slice_order_done(&spill->query_order);
    bookmarks_done(&spill->bookmarks);
    out_done(&spill->key);
    out_done(&spill->value);
    out_done(&spill->acc);
    mem_free(spill);
}

/* ---- loading --------------------------------------------------------------------------------- */

static void undo_load(struct undo_entry *undo)
{
    struct slice *slice = undo->object;
    while (slice->count > (size_t)undo->a.number)
        slice_remove_last(slice);
    windows_count_bytes(slice->owner, slice);
}

static const struct undo_kind load_kind = { undo_load, NULL };

void slice_spill_load(struct slice *slice, struct bytes key, uint64_t hash)
{
    struct windows *windows = slice->owner;
    struct window_value value;
    uint16_t from;
    if (slice_first_of_key(slice, key, hash) >= 0)
        return;
    struct bytes row = disk_map_get(windows->spill->map, slice_row_key(slice, SLICE_ROWS, key, 0));
    if (!row.data)
        return;
    undo_log_add(windows->base.store.undo_log, &load_kind, slice,
        (union undo_value){ .number = (int64_t)slice->count }, (union undo_value){ 0 });
    while (slice_row_next(windows, &row, &from, &value)) {
        uint32_t slot = slice_put(slice, key, hash, from, &value);
        slice->entries[slot].stored = ENTRY_STORED;
    }
    windows_count_bytes(windows, slice);
}

/* ---- flushing -------------------------------------------------------------------------------- */

static void flush_rows(struct slice *slice)
{
    struct slice_spill *spill = slice->owner->spill;
    for (size_t i = 0; i < slice->count; i++) {
        const struct slice_entry *entry = &slice->entries[i];
        if (entry->stored == ENTRY_STORED)
            continue;
        struct bytes key = slice_key(slice, entry);
        int64_t slot =
            slice->has_partial ? slice_first_of_key(slice, key, entry->hash) : (int64_t)i;
        disk_map_put(
            spill->map, slice_row_key(slice, SLICE_ROWS, key, 0), slice_row_write(slice, slot));
        bool is_new = true;
        for (; slot >= 0; slot = slice_next_of_key(slice, slot)) {
            is_new &= slice->entries[slot].stored == ENTRY_NEW;
            slice->entries[slot].stored = ENTRY_STORED;
        }
        slice->stored.rows += is_new;
    }
}

/* List the changes of a slice that one of its windows has yet to report. Returns whether the list
 * has such changes from an earlier flush. */
static bool flush_changes(struct slice *slice)
{
    const struct windows *windows = slice->owner;
    if (!slice->newest && !slice->stored.listed)
        return false;
    /* Changes up to all_epoch need no list: a window that lacks them reports all its keys. */
    uint64_t reported = windows_reported_epoch(windows, slice);
    reported = reported > windows->all_epoch ? reported : windows->all_epoch;
    bool needed = slice->stored.listed > reported;
    uint64_t known = needed ? slice->stored.listed : reported;
    for (uint32_t at = slice->newest; at && slice->changes[at - 1].epoch > known;
         at = slice->changes[at - 1].older) {
        const struct slice_entry *entry = &slice->entries[at - 1];
        uint64_t epoch = slice->changes[at - 1].epoch;
        uint8_t value[sizeof(epoch)];
        le_put64(value, epoch);
        disk_map_put(windows->spill->map,
            slice_row_key(slice, SLICE_CHANGES, slice_key(slice, entry), entry->from),
            bytes_of(value, sizeof(value)));
        slice->stored.listed = epoch > slice->stored.listed ? epoch : slice->stored.listed;
    }
    if (slice->stored.listed <= reported)
        slice->stored.listed = 0;
    return needed;
}

/* Flush the slices of the span that has live[at]. Returns the index of the next slice. */
static size_t flush_span(struct windows *windows, size_t at)
{
    struct slice_spill *spill = windows->spill;
    int64_t span = slice_span(windows, windows->live[at]->start);
    bool listed = false, needed = false;
    for (; at < windows->count && windows->live[at]->start < span + windows->base.spec.size_ms;
         at++) {
        struct slice *slice = windows->live[at];
        flush_rows(slice);
        listed |= slice->stored.listed > 0;
        needed |= flush_changes(slice);
        if (slice->stored.rows && span < spill->first_span)
            spill->first_span = span;
    }
    if (listed && !needed)
        slice_rows_delete(spill->map, SLICE_CHANGES, span, span + 1);
    return at;
}

/* Delete the spans that no open window overlaps. */
static void delete_closed(struct windows *windows)
{
    struct slice_spill *spill = windows->spill;
    if (windows->base.closed_end == WINDOWS_NONE_CLOSED)
        return;
    int64_t end = windows_first_end(windows, windows->base.closed_end);
    int64_t open = slice_span(windows, end - windows->base.spec.size_ms);
    if (spill->first_span >= open)
        return;
    slice_rows_delete(spill->map, SLICE_ROWS, spill->first_span, open);
    if (windows->early)
        slice_rows_delete(spill->map, SLICE_CHANGES, spill->first_span, open);
    spill->first_span = open;
}

static void write_meta(const struct windows *windows)
{
    struct out *meta = &windows->spill->value;
    meta->len = 0;
    out_u64(meta, (uint64_t)windows->spill->first_span);
    for (size_t i = 0; i < windows->count; i++) {
        const struct slice *slice = windows->live[i];
        if (!slice->stored.rows)
            continue;
        out_u64(meta, (uint64_t)slice->start);
        out_u64(meta, (uint64_t)slice->log_offset);
        out_u64(meta, slice->stored.rows);
    }
    disk_map_set_meta(windows->spill->map, ordered_bytes(meta));
}

void slice_spill_flush(struct state_store *store)
{
    struct windows *windows = container_of(store, struct windows, base.store);
    delete_closed(windows);
    if (windows->spill->changes_outdated)
        slice_rows_delete(windows->spill->map, SLICE_CHANGES, INT64_MIN, INT64_MAX);
    windows->spill->changes_outdated = false;
    for (size_t i = 0; i < windows->count;)
        i = flush_span(windows, i);
    write_meta(windows);
    windows->epoch++; /* so that later changes can be told from the listed ones */
}

void slice_spill_evict(struct state_store *store, size_t keep)
{
    struct windows *windows = container_of(store, struct windows, base.store);
    if (store->bytes <= keep)
        return;
    windows_drop_blocks(windows, INT64_MIN, INT64_MAX);
    slice_order_done(&windows->spill->read_order);
    slice_order_done(&windows->spill->query_order);
    windows->base.evictions++;
    /* The oldest slices are the least likely to get more records. */
    for (size_t i = 0; i < windows->count && store->bytes > keep; i++) {
        struct slice *slice = windows->live[i];
        slice->stored.epoch = slice_newest_epoch(slice);
        slice_clear(slice);
        windows_count_bytes(windows, slice);
    }
}
