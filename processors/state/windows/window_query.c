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
#include "processors/state/windows/spill/slice_spill.h"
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
    return windows_number(windows, window->end, slice->start);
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

void windows_return_sum(
    struct windows *windows, int64_t end, struct bytes key, struct store_read *read)
{
    const struct window_sum *sum = &windows->sum;
    const struct state_row row = { .has = STATE_WINDOW | (windows->accs ? 0 : STATE_NUMBER),
        .key = key,
        .value = sum->failed ? bytes_of(NULL, 0) : sum->value.acc,
        .number = sum->value.number,
        .start = end - windows->base.spec.size_ms,
        .end = end };
    if (row.number || windows->base.decl->kind != MR_STORE_WINDOW_COUNT)
        read->each(read, &row);
}

/* Read the row of a key in a window. */
static void read_key(struct windows *windows, const struct open_window *window, struct bytes key,
    uint64_t hash, struct store_read *read)
{
    window_sum_begin(&windows->sum);
    for (size_t i = window->first; i < window->after; i++) {
        const struct slice *slice = windows->live[i];
        windows_sum_key(windows, slice, key, hash, number_of(windows, window, slice));
    }
    read->effort -= (int64_t)(window->after - window->first);
    if (window_sum_end(&windows->sum))
        windows_return_sum(windows, window->end, key, read);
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
        int64_t found = slice_first_of_key(slice, key, entry->hash);
        if (found >= 0 && slice->entries[found].from <= number_of(windows, window, slice))
            return i == at && found == slot;
    }
    return false;
}

/* Read the rows of a window from the cursor on. Returns false if the effort is used up; the cursor
 * is then at the next entry. */
static bool read_window(
    struct windows *windows, const struct open_window *window, struct store_read *read)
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
    struct windows *windows = windows_of(container_of(store, struct window_store, store));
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
        if (windows->spill) {
            if (!slice_spill_query(windows, window.end, &at[CURSOR_SLOT], read))
                return;
        } else if (read->key.data) {
            read_key(windows, &window, read->key, hash, read);
        } else if (!read_window(windows, &window, read)) {
            return;
        }
        read->cursor = (struct state_cursor){ { (uint64_t)(window.end + spec->step_ms) } };
    }
    read->done = true;
}
