/*
 * Keeps the changelog short if slices have rows on disk. See window_changelog.c.
 *
 * When the changelog is too long, all rows are written to it again, over many write batches: first
 * the entries that only memory has, then the rows on disk. An entry that is evicted before its turn
 * is therefore found on disk. At the end, no slice needs the records from before the beginning.
 */
#include <xxhash.h>

#include "processors/state/windows/spill/ordered.h"
#include "processors/state/windows/spill/slice_spill.h"

enum { VISIT_COST = 4 }; /* what a row that needs no writing takes from the credit */

static void undo_progress(struct undo_entry *undo)
{
    struct slice_spill *spill = undo->object;
    spill->rewrite[0] = spill->rewrite[1];
    ordered_copy(&spill->rewrite_key[0], ordered_bytes(&spill->rewrite_key[1]));
}

static const struct undo_kind progress_kind = { undo_progress, NULL };

/* Write entries of the next slice, last one first: those added meanwhile have new records. */
static void rewrite_memory(struct windows *windows, struct window_writer *writer)
{
    struct slice_rewrite *rewrite = windows->spill->rewrite;
    size_t at = windows_find_slice(windows, rewrite->start);
    if (at == windows->count) {
        *rewrite = (struct slice_rewrite){ REWRITE_DISK, rewrite->from, INT64_MIN, 0 };
        windows->spill->rewrite_key[0].len = 0;
        return;
    }
    struct slice *slice = windows->live[at];
    if (slice->start != rewrite->start || rewrite->left > slice->count)
        rewrite->left = slice->count;
    rewrite->start = slice->start;
    while (rewrite->left && windows->rewrite_credit > 0) {
        const struct slice_entry *entry = &slice->entries[--rewrite->left];
        windows->rewrite_credit -=
            entry->stored == ENTRY_STORED || entry->dirty
                ? VISIT_COST
                : (int64_t)windows_write_row(writer, slice, (uint32_t)rewrite->left);
    }
    if (!rewrite->left)
        *rewrite =
            (struct slice_rewrite){ REWRITE_MEMORY, rewrite->from, slice->start + 1, SIZE_MAX };
}

/* Write the row at a cursor, or the entries that replace it. `scratch` is an empty slice. Returns
 * the cost. */
static size_t rewrite_row(struct windows *windows, const struct slice_cursor *cursor,
    struct slice *scratch, struct window_writer *writer)
{
    size_t at = windows_find_slice(windows, cursor->start);
    if (at == windows->count || windows->live[at]->start != cursor->start)
        return VISIT_COST;
    struct slice *slice = windows->live[at];
    slice->stored.rows_seen++;
    if (slice->log_offset >= windows->spill->rewrite->from)
        return VISIT_COST;
    uint64_t hash = XXH3_64bits(cursor->key.data, cursor->key.len);
    int64_t slot = slice_first_of_key(slice, cursor->key, hash);
    if (slot >= 0)
        return windows_write_row(writer, slice, (uint32_t)slot);
    struct bytes row = cursor->value;
    struct window_value value;
    uint16_t from;
    scratch->start = slice->start;
    while (slice_row_next(windows, &row, &from, &value))
        (void)slice_put(scratch, cursor->key, hash, from, &value);
    size_t cost = scratch->count ? windows_write_row(writer, scratch, 0) : VISIT_COST;
    while (scratch->count)
        slice_remove_last(scratch);
    scratch->has_partial = false;
    return cost;
}

static void undo_finish(struct undo_entry *undo)
{
    ((struct slice *)undo->object)->log_offset = undo->a.number;
}

static const struct undo_kind finish_kind = { undo_finish, NULL };

static void finish(struct windows *windows)
{
    struct slice_rewrite *rewrite = windows->spill->rewrite;
    for (size_t i = 0; i < windows->count; i++) {
        struct slice *slice = windows->live[i];
        undo_log_add(windows->base.store.undo_log, &finish_kind, slice,
            (union undo_value){ .number = slice->log_offset }, (union undo_value){ 0 });
        if (slice->log_offset < rewrite->from)
            slice->log_offset = rewrite->from;
        if (slice->stored.rows < slice->stored.rows_seen)
            slice->stored.rows = slice->stored.rows_seen;
    }
    rewrite->phase = REWRITE_NONE;
}

/* Write rows of the next span. A write batch has all slices of a key, or none. */
static void rewrite_disk(struct windows *windows, struct window_writer *writer)
{
    struct slice_rewrite *rewrite = windows->spill->rewrite;
    struct out *key = windows->spill->rewrite_key;
    size_t at = windows_find_slice(windows, rewrite->start);
    if (at == windows->count) {
        finish(windows);
        return;
    }
    struct slice_cursor cursor = { .tag = SLICE_ROWS,
        .span = slice_span(windows, windows->live[at]->start) };
    struct slice *scratch = slice_create(0, windows->accs, false);
    scratch->owner = windows;
    if (cursor.span != rewrite->start)
        key->len = 0;
    rewrite->start = cursor.span;
    for (slice_cursor_open(windows, &cursor, ordered_bytes(key), false); cursor.cursor;
         slice_cursor_next(windows, &cursor)) {
        bool same = bytes_equal(cursor.key, ordered_bytes(key));
        ordered_copy(key, cursor.key);
        if (!same && windows->rewrite_credit <= 0)
            break;
        windows->rewrite_credit -= (int64_t)rewrite_row(windows, &cursor, scratch, writer);
    }
    if (!cursor.cursor) {
        rewrite->start += windows->base.spec.size_ms;
        key->len = 0;
    }
    slice_cursor_close(&cursor);
    slice_destroy(scratch);
}

void slice_spill_rewrite(struct windows *windows, bool begin, struct window_writer *writer)
{
    struct slice_spill *spill = windows->spill;
    struct slice_rewrite *rewrite = spill->rewrite;
    if (rewrite->phase == REWRITE_NONE && !begin)
        return;
    spill->rewrite[1] = *rewrite;
    ordered_copy(&spill->rewrite_key[1], ordered_bytes(&spill->rewrite_key[0]));
    undo_log_add(windows->base.store.undo_log, &progress_kind, spill, (union undo_value){ 0 },
        (union undo_value){ 0 });
    if (rewrite->phase == REWRITE_NONE) {
        *rewrite = (struct slice_rewrite){ REWRITE_MEMORY, windows->base.store.log_next, INT64_MIN,
            SIZE_MAX };
        for (size_t i = 0; i < windows->count; i++)
            windows->live[i]->stored.rows_seen = 0;
    }
    while (rewrite->phase != REWRITE_NONE && windows->rewrite_credit > 0) {
        if (rewrite->phase == REWRITE_MEMORY)
            rewrite_memory(windows, writer);
        else
            rewrite_disk(windows, writer);
    }
}
