/*
 * window_query.c - reads the rows of open tumbling and hopping windows for a query (store_read.h).
 *
 * The query visits the windows in the order of their end, and in each window all slices. A key is
 * returned at its first entry in the window, with the sum of all its entries. Entries are only
 * added at the end of a slice. So the cursor has the end of the window, the start of the slice
 * within it, and the index of the next entry.
 */
#include <string.h>
#include <xxhash.h>

#include "processors/state/store_read.h"
#include "processors/state/windows/window_value.h"
#include "processors/state/windows/windows.h"

enum { CURSOR_END, CURSOR_SLICE, CURSOR_SLOT };

/* An open window. */
struct open_window {
    int64_t end;
    size_t first, after; /* its slices: indexes in windows.live */
};

/* Return the index of the window among the windows that contain the slice. */
static uint16_t number_of(
    const struct windows *windows, const struct open_window *window, const struct slice *slice)
{
    int64_t first = windows_first_end(windows, slice->start);
    return (uint16_t)((window->end - first) / windows->base.spec.step_ms);
}

/* Find the first open window that has slices and ends at `end` or later. Returns false if there is
 * none. */
static bool find_window(const struct windows *windows, int64_t end, struct open_window *ret)
{
    int64_t closed = windows->base.closed_end;
    if (closed != WINDOWS_NONE_CLOSED && end <= closed)
        end = windows_first_end(windows, closed);
    size_t first = windows_find_slice(windows, end - windows->base.spec.size_ms);
    if (first == windows->count)
        return false;
    int64_t nearest = windows_first_end(windows, windows->live[first]->start);
    *ret = (struct open_window){ end > nearest ? end : nearest, first, 0 };
    ret->after = windows_find_slice(windows, ret->end);
    return true;
}

/* ---- the values of a key --------------------------------------------------------------------- */

struct window_sum {
    const struct windows *windows;
    struct state_row row;
    bool found, failed; /* failed: the function `merge` of the plugin has failed */
};

static void add_value(struct window_sum *sum, const struct slice_entry *entry)
{
    const struct windows *windows = sum->windows;
    const mr_store_decl *decl = windows->base.decl;
    struct out *merged = (struct out *)(uintptr_t)&windows->merged;
    if (windows->accs) {
        sum->failed |= window_acc_merge(decl, merged, !sum->found, slice_acc(entry)) != 0;
        sum->row.value = bytes_or_empty(bytes_of(merged->data, merged->len));
    } else if (!sum->found) {
        sum->row.number = entry->number;
    } else if (window_number_add(decl->kind, &sum->row.number, entry->number, false)) {
        sum->row.number = entry->number < 0 ? INT64_MIN : INT64_MAX;
    }
    sum->found = true;
}

/* Read the row of a key in a window. */
static void read_key(const struct windows *windows, const struct open_window *window,
    struct bytes key, uint64_t hash, struct store_read *read)
{
    struct window_sum sum = { .windows = windows,
        .row = { .has = STATE_WINDOW | (windows->accs ? 0 : STATE_NUMBER),
            .key = key,
            .start = window->end - windows->base.spec.size_ms,
            .end = window->end } };
    for (size_t i = window->first; i < window->after; i++) {
        const struct slice *slice = windows->live[i];
        uint16_t number = number_of(windows, window, slice);
        int64_t slot = slice_find(slice, key, hash, 0);
        if (slot >= 0)
            add_value(&sum, &slice->entries[slot]);
        for (uint16_t from = 0; (slot = slice_next_partial(slice, key, hash, from)) >= 0;) {
            from = slice->entries[slot].from;
            if (from > number)
                break;
            add_value(&sum, &slice->entries[slot]);
        }
    }
    if (sum.failed)
        sum.row.value = bytes_of(NULL, 0);
    read->effort -= (int64_t)(window->after - window->first);
    if (sum.found && (sum.row.number || windows->base.decl->kind != MR_STORE_WINDOW_COUNT))
        read->each(read, &sum.row);
}

/* ---- all keys -------------------------------------------------------------------------------- */

/* Return whether this is the first entry of its key in the window. `at` is the index of its
 * slice. */
static bool is_first_entry(
    const struct windows *windows, const struct open_window *window, size_t at, uint32_t slot)
{
    const struct slice_entry *entry = &windows->live[at]->entries[slot];
    struct bytes key = slice_key(windows->live[at], entry);
    for (size_t i = window->first; i <= at; i++) {
        const struct slice *slice = windows->live[i];
        int64_t found = slice_find(slice, key, entry->hash, 0);
        if (found < 0)
            found = slice_next_partial(slice, key, entry->hash, 0);
        if (found >= 0 && slice->entries[found].from <= number_of(windows, window, slice))
            return i == at && found == slot;
    }
    return false;
}

/* Read the rows of a window from the cursor on. Returns false if the effort is used up; the cursor
 * is then at the next entry. */
static bool read_window(
    const struct windows *windows, const struct open_window *window, struct store_read *read)
{
    uint64_t *at = read->cursor.at;
    int64_t start = window->end - windows->base.spec.size_ms;
    size_t i = windows_find_slice(windows, start + (int64_t)at[CURSOR_SLICE]);
    for (; i < window->after; i++) {
        const struct slice *slice = windows->live[i];
        size_t slot = slice->start - start == (int64_t)at[CURSOR_SLICE] ? at[CURSOR_SLOT] : 0;
        for (; slot < slice->count; slot++) {
            if (read->effort <= 0) {
                *at = (uint64_t)window->end;
                at[CURSOR_SLICE] = (uint64_t)(slice->start - start);
                at[CURSOR_SLOT] = slot;
                return false;
            }
            const struct slice_entry *entry = &slice->entries[slot];
            read->effort -= (int64_t)(i - window->first) + 1;
            if (entry->from <= number_of(windows, window, slice) &&
                is_first_entry(windows, window, i, (uint32_t)slot))
                read_key(windows, window, slice_key(slice, entry), entry->hash, read);
        }
    }
    return true;
}

void windows_query(struct state_store *store, struct store_read *read)
{
    const struct windows *windows = windows_of(container_of(store, struct window_store, store));
    const struct window_spec *spec = &windows->base.spec;
    uint64_t hash = read->key.data ? XXH3_64bits(read->key.data, read->key.len) : 0;
    uint64_t *at = read->cursor.at;
    struct open_window window;
    if (read->time != READ_ALL_TIMES && (int64_t)at[CURSOR_END] <= read->time)
        at[CURSOR_END] = (uint64_t)windows_first_end(windows, read->time);
    while (find_window(windows, (int64_t)at[CURSOR_END], &window)) {
        if (read->time != READ_ALL_TIMES && window.end > windows_last_end(windows, read->time))
            break;
        if ((uint64_t)window.end != at[CURSOR_END]) /* the window of the cursor has closed */
            read->cursor = (struct state_cursor){ { (uint64_t)window.end } };
        if (read->effort <= 0)
            return;
        if (read->key.data)
            read_key(windows, &window, read->key, hash, read);
        else if (!read_window(windows, &window, read))
            return;
        read->cursor = (struct state_cursor){ { (uint64_t)(window.end + spec->step_ms) } };
    }
    read->done = true;
}
