/*
 * Visits the keys of a window in order, merging the entries in memory with the rows on disk. See
 * slice_spill.h.
 *
 * For all keys, the cursors read the rows, and the values come with the keys. For changed keys they
 * read the list of changes, and the values of each key are looked up.
 */
#include <stdlib.h>
#include <xxhash.h>

#include "processors/state/windows/spill/ordered.h"
#include "processors/state/windows/spill/slice_spill.h"
#include "protocol/base/mem.h"

static int64_t window_start(const struct slice_scan *scan)
{
    return scan->end - scan->windows->base.spec.size_ms;
}

static bool has_slice(const struct slice_scan *scan, int64_t start)
{
    return start >= window_start(scan) && start < scan->end;
}

/* ---- the entries in memory ------------------------------------------------------------------- */

static struct bytes key_at(const struct slice_place *place)
{
    return slice_key(place->slice, &place->slice->entries[place->slot]);
}

static int compare_places(const void *left, const void *right)
{
    const struct slice_place *a = left, *b = right;
    int order = bytes_compare(key_at(a), key_at(b));
    return order ? order
                 : (a->slice->start > b->slice->start) - (a->slice->start < b->slice->start);
}

void slice_order_done(struct slice_order *order)
{
    mem_free(order->places);
    *order = (struct slice_order){ 0 };
}

static void add_place(struct slice_order *order, struct slice *slice, uint32_t slot)
{
    mem_grow(order->places, &order->capacity, order->count + 1);
    order->places[order->count++] = (struct slice_place){ slice, slot };
}

static void add_changes(const struct slice_scan *scan, struct slice *slice)
{
    uint16_t number = windows_number(scan->windows, scan->end, slice->start);
    for (uint32_t at = slice->newest; at && slice->changes[at - 1].epoch > scan->epoch;
         at = slice->changes[at - 1].older) {
        if (slice->entries[at - 1].from <= number)
            add_place(scan->order, slice, at - 1);
    }
}

static void build_order(const struct slice_scan *scan)
{
    struct slice_order *order = scan->order;
    order->valid = true;
    order->end = scan->end;
    order->count = 0;
    for (size_t i = scan->first; i < scan->after; i++) {
        struct slice *slice = scan->windows->live[i];
        if (scan->changes)
            add_changes(scan, slice);
        for (uint32_t slot = 0; !scan->changes && slot < slice->count; slot++)
            add_place(order, slice, slot);
    }
    if (order->count)
        qsort(order->places, order->count, sizeof(*order->places), compare_places);
}

/* Return the index of the first entry whose key is not before `key`. */
static size_t find_place(const struct slice_order *order, struct bytes key)
{
    size_t low = 0, high = order->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(key_at(&order->places[middle]), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void hold(struct slice_scan *scan, const struct slice *slice)
{
    if (scan->held_count && scan->held[scan->held_count - 1] == slice)
        return;
    mem_grow(scan->held, &scan->held_capacity, scan->held_count + 1);
    scan->held[scan->held_count++] = slice;
}

/* Set `held` by looking into each slice. */
static void find_held(struct slice_scan *scan, struct bytes key)
{
    uint64_t hash = XXH3_64bits(key.data, key.len);
    scan->held_count = 0;
    for (size_t i = scan->first; i < scan->after; i++) {
        if (slice_first_of_key(scan->windows->live[i], key, hash) >= 0)
            hold(scan, scan->windows->live[i]);
    }
}

/* ---- the value of a key ---------------------------------------------------------------------- */

/* Open the cursors on the spans of the window that have something in the order `tag`. */
static void open_spans(const struct slice_scan *scan, struct slice_cursor cursors[2],
    enum slice_tag tag, struct bytes low, bool only)
{
    const struct windows *windows = scan->windows;
    int64_t span = slice_span(windows, window_start(scan));
    size_t at = scan->first;
    for (size_t i = 0; i < 2; i++, span += windows->base.spec.size_ms) {
        bool found = false;
        for (; at < scan->after && windows->live[at]->start - span < windows->base.spec.size_ms;
             at++) {
            const struct slice_stored *stored = &windows->live[at]->stored;
            found |= tag == SLICE_ROWS ? stored->rows > 0 : stored->listed > scan->epoch;
        }
        cursors[i] = (struct slice_cursor){ .tag = tag, .span = span };
        if (found)
            slice_cursor_open(windows, &cursors[i], low, only);
    }
}

static void sum_row(const struct slice_scan *scan, int64_t start, struct bytes row)
{
    struct window_value value;
    uint16_t from;
    while (slice_row_next(scan->windows, &row, &from, &value) &&
           (!from || from <= windows_number(scan->windows, scan->end, start)))
        window_sum_add(&scan->windows->sum, start, &value);
}

/* Add the values of the slices from held[*at] on that begin before `until`. */
static void sum_held(const struct slice_scan *scan, struct bytes key, size_t *at, int64_t until)
{
    for (; *at < scan->held_count && scan->held[*at]->start < until; ++*at) {
        const struct slice *slice = scan->held[*at];
        windows_sum_key(scan->windows, slice, key, XXH3_64bits(key.data, key.len),
            windows_number(scan->windows, scan->end, slice->start));
    }
}

/* Combine the values of a key in `held` and at the cursors, and move the cursors past the key. */
static void sum_all(const struct slice_scan *scan, struct slice_cursor cursors[2], struct bytes key)
{
    size_t at = 0;
    window_sum_begin(&scan->windows->sum);
    for (struct slice_cursor *cursor = cursors; cursor < cursors + 2; cursor++) {
        for (; cursor->cursor && bytes_equal(cursor->key, key);
             slice_cursor_next(scan->windows, cursor)) {
            sum_held(scan, key, &at, cursor->start);
            bool replaced = at < scan->held_count && scan->held[at]->start == cursor->start;
            if (!replaced && has_slice(scan, cursor->start))
                sum_row(scan, cursor->start, cursor->value);
        }
    }
    sum_held(scan, key, &at, INT64_MAX);
    (void)window_sum_end(&scan->windows->sum);
}

void slice_scan_sum(struct slice_scan *scan, struct bytes key)
{
    struct windows *windows = scan->windows;
    struct slice_cursor cursors[2] = { 0 };
    find_held(scan, key);
    if (scan->after == scan->first + 1 && !scan->held_count) { /* no cursor is needed */
        const struct slice *slice = windows->live[scan->first];
        window_sum_begin(&windows->sum);
        sum_row(scan, slice->start,
            disk_map_get(windows->spill->map, slice_row_key(slice, SLICE_ROWS, key, 0)));
        (void)window_sum_end(&windows->sum);
        return;
    }
    if (scan->held_count < scan->after - scan->first)
        open_spans(scan, cursors, SLICE_ROWS, key, true);
    sum_all(scan, cursors, key);
    slice_cursor_close(&cursors[0]);
    slice_cursor_close(&cursors[1]);
}

/* ---- the scan -------------------------------------------------------------------------------- */

void slice_scan_begin(struct slice_scan *scan, struct bytes low)
{
    scan->first = windows_find_slice(scan->windows, window_start(scan));
    scan->after = windows_find_slice(scan->windows, scan->end);
    if (!low.data)
        return;
    if (!scan->order->valid || scan->order->end != scan->end)
        build_order(scan);
    scan->place = find_place(scan->order, low);
    open_spans(scan, scan->disk, scan->changes ? SLICE_CHANGES : SLICE_ROWS, low, false);
}

/* Move the cursors past the changes of a key. Returns whether one of them must be reported. */
static bool pass_changes(struct slice_scan *scan, struct bytes key)
{
    bool changed = false;
    for (struct slice_cursor *cursor = scan->disk; cursor < scan->disk + 2; cursor++) {
        for (; cursor->cursor && bytes_equal(cursor->key, key);
             slice_cursor_next(scan->windows, cursor))
            changed |= has_slice(scan, cursor->start) &&
                       le_get64(cursor->value.data) > scan->epoch &&
                       cursor->from <= windows_number(scan->windows, scan->end, cursor->start);
    }
    return changed;
}

bool slice_scan_next(struct slice_scan *scan)
{
    const struct slice_order *order = scan->order;
    struct bytes key = { NULL, 0 };
    if (scan->place < order->count)
        key = key_at(&order->places[scan->place]);
    for (const struct slice_cursor *cursor = scan->disk; cursor < scan->disk + 2; cursor++) {
        if (cursor->cursor && (!key.data || bytes_compare(cursor->key, key) < 0))
            key = cursor->key;
    }
    if (!key.data)
        return false;
    ordered_copy(&scan->key, key);
    key = ordered_bytes(&scan->key);
    scan->held_count = 0;
    while (scan->place < order->count && bytes_equal(key_at(&order->places[scan->place]), key))
        hold(scan, order->places[scan->place++].slice);
    if (scan->order_is_old)
        find_held(scan, key);
    if (!scan->changes)
        sum_all(scan, scan->disk, key);
    else if (pass_changes(scan, key) || scan->held_count)
        slice_scan_sum(scan, key);
    else
        window_sum_begin(&scan->windows->sum);
    return true;
}

void slice_scan_end(struct slice_scan *scan)
{
    slice_cursor_close(&scan->disk[0]);
    slice_cursor_close(&scan->disk[1]);
    mem_free(scan->held);
    out_done(&scan->key);
}
