/*
 * Scans of a key-value table with rows on disk: merges the rows in memory with those of the map.
 *
 * A table that is used as a queue is scanned again and again from its start, where its rows were
 * deleted. So that each scan need not step over all tombstones, in memory and in the map, the table
 * remembers one gap: a range of keys that has no rows.
 */
#include "processors/state/tables/kv_row.h"

enum { GAP_ROWS_MIN = 8 }; /* a scan that begins with this many deleted rows replaces the gap */

/* ---- the gap --------------------------------------------------------------------------------- */

static struct bytes bytes_in(const struct out *out)
{
    return bytes_or_empty(bytes_of(out->data, out->len));
}

/* Return whether a key is in the gap, or is its upper bound. */
static bool touches_gap(const struct kv_gap *gap, struct bytes key)
{
    return gap->exists && bytes_compare(key, bytes_in(&gap->low)) >= 0 &&
           (gap->endless || bytes_compare(key, bytes_in(&gap->high)) <= 0);
}

/* End the gap before a key; data NULL: nowhere. */
static void end_gap(struct kv_gap *gap, struct bytes key)
{
    gap->endless = !key.data;
    gap->high.len = 0;
    out_bytes(&gap->high, key.data, key.len);
}

void kv_gap_note_row(struct kv_table *table, const struct kv_row *row)
{
    if (!row->deleted && touches_gap(&table->gap, kv_row_key(row)))
        end_gap(&table->gap, kv_row_key(row));
}

/* ---- merging --------------------------------------------------------------------------------- */

/* Return whether the map can have rows in the range of a scan that has not begun. */
static bool may_have_rows(const struct kv_scan *scan)
{
    struct bytes low = scan->from;
    if (!scan->table->grouped || low.len < KV_GROUP_BOUND || low.len != scan->end.len)
        return true;
    struct bytes group = bytes_of(low.data, low.len - KV_GROUP_BOUND);
    return !bytes_begin_with(scan->end, group) || spill_may_have_group(scan->table->spill, group);
}

/* Find the next row that is neither deleted nor dropped, and count the others in *skipped. */
static bool next_row(struct kv_scan *scan, struct store_row *ret, size_t *skipped)
{
    struct kv_table *table = scan->table;
    for (;; ++*skipped) {
        if (scan->stored_taken && !spill_next_row(table->spill, scan->cursor, &scan->stored))
            kv_scan_end(scan);
        const struct kv_row *row = kv_scan_peek(scan);
        if (row && scan->end.data && bytes_compare(kv_row_key(row), scan->end) >= 0)
            row = NULL;
        if (!row && !scan->cursor)
            return false;
        int order = !row ? 1 : -1;
        if (row && scan->cursor)
            order = bytes_compare(kv_row_key(row), scan->stored.key);
        scan->stored_taken = order >= 0;
        scan->at += order <= 0;
        *ret = order <= 0 ? kv_row_read(row) : scan->stored;
        if (ret->value.data && !kv_time_is_gone(table, ret->time, table->now))
            return true;
    }
}

/* Open the cursor of a scan and find its first row. */
static bool first_row(struct kv_scan *scan, struct store_row *ret)
{
    struct kv_table *table = scan->table;
    struct kv_gap *gap = &table->gap;
    struct bytes low = scan->from;
    bool stored = may_have_rows(scan), in_gap = touches_gap(gap, low);
    size_t skipped = 0;
    if (in_gap) {
        scan->from = bytes_in(&gap->high);
        if (gap->endless || (scan->end.data && bytes_compare(scan->from, scan->end) >= 0))
            return false;
    }
    if (in_gap || scan->generation != table->generation)
        kv_scan_seek(scan);
    if (stored)
        scan->cursor =
            spill_open_cursor(table->spill, (struct disk_range){ scan->from, scan->end }, false);
    scan->stored_taken = true;
    bool found = next_row(scan, ret, &skipped);
    if (!in_gap && skipped < GAP_ROWS_MIN)
        return found;
    if (!in_gap) {
        gap->exists = true;
        gap->low.len = 0;
        out_bytes(&gap->low, low.data, low.len);
    }
    end_gap(gap, found ? ret->key : scan->end);
    return found;
}

bool kv_merge_next(struct kv_scan *scan, struct store_row *ret)
{
    size_t skipped = 0;
    if (scan->ended)
        return false;
    if (scan->begun && scan->generation != scan->table->generation)
        kv_scan_seek(scan);
    bool found = scan->begun ? next_row(scan, ret, &skipped) : first_row(scan, ret);
    while (found && kv_time_is_gone(scan->table, ret->time, scan->now))
        found = next_row(scan, ret, &skipped);
    scan->begun = true;
    scan->ended = !found;
    if (found)
        scan->from = ret->key; /* the cursor moves only after the next kv_scan_seek */
    return found;
}

void kv_scan_end(struct kv_scan *scan)
{
    disk_cursor_close(scan->cursor);
    scan->cursor = NULL;
}
