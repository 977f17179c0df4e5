/*
 * Reads windows that have rows on disk, for results and queries. See slice_spill.h.
 *
 * A result is read in parts of bounded size. Its window does not change until all parts are read,
 * so a part can be found again by the index of its first row: at once if it begins or ends the last
 * part, and after a restart or an undo by counting rows.
 */
#include <stdlib.h>

#include "processors/state/store_read.h"
#include "processors/state/windows/spill/ordered.h"
#include "processors/state/windows/spill/slice_spill.h"
#include "protocol/base/mem.h"

enum { PART_ROWS = 4096, PART_BYTES = 1 << 20, TOP_SPARE_ROWS = 256 };

/* Return whether the window that ends at `end` has rows on disk. */
static bool is_stored(const struct windows *windows, int64_t end)
{
    size_t i = windows_find_slice(windows, end - windows->base.spec.size_ms);
    for (; i < windows->count && windows->live[i]->start < end; i++) {
        if (windows->live[i]->stored.rows)
            return true;
    }
    return false;
}

/* ---- rows ------------------------------------------------------------------------------------ */

/* Return whether windows->sum is a row of a result. */
static bool is_row(const struct windows *windows)
{
    return windows->sum.found && (windows->sum.value.number || windows_reports_zeros(windows));
}

static const uint8_t *copy_of(struct arena *arena, const void *data, size_t len)
{
    const uint8_t *copy = arena_copy(arena, data, len);
    CHECK(copy);
    return copy;
}

/* Return the row of a key whose value is in windows->sum. It points to both. */
static struct window_row row_of(const struct windows *windows, struct bytes key)
{
    const struct window_value *value = &windows->sum.value;
    return (struct window_row){ .key = key.data,
        .key_len = (uint32_t)key.len,
        .num = value->number,
        .acc = value->acc,
        .home = value->home };
}

static void add_row(struct windows *windows, struct window_row row, struct window_rows *to)
{
    struct arena *copies = &windows->spill->copies[0];
    row.key = copy_of(copies, row.key, row.key_len);
    if (windows->accs)
        row.acc.data = copy_of(copies, row.acc.data, row.acc.len);
    to->failed |= windows->sum.failed;
    mem_grow(to->rows, &to->capacity, to->count + 1);
    to->rows[to->count++] = row;
}

static void clear_rows(struct windows *windows, struct window_rows *rows)
{
    arena_reset(&windows->spill->copies[0]);
    rows->count = rows->first = 0;
    rows->failed = rows->more = false;
}

/* ---- results in parts ------------------------------------------------------------------------ */

static void set_mark(struct slice_mark *mark, uint64_t row, const struct slice_scan *scan)
{
    mark->row = row;
    ordered_copy(&mark->key, ordered_bytes(&scan->key));
}

/* Read the part of a result that begins with row `first`. */
static void read_part(struct slice_scan *scan, uint64_t first, struct window_rows *ret)
{
    struct windows *windows = scan->windows;
    struct slice_spill *spill = windows->spill;
    const struct slice_mark *mark =
        &spill->marks[spill->marks[1].row && spill->marks[1].row <= first];
    uint64_t row = mark->row <= first ? mark->row : 0;
    slice_scan_begin(scan, row ? ordered_bytes(&mark->key) : bytes_text(""));
    ret->first = first;
    while (!ret->more && slice_scan_next(scan)) {
        if (!is_row(windows) || row++ < first)
            continue;
        ret->more = ret->count == PART_ROWS || spill->copies[0].used >= PART_BYTES;
        if (ret->more || !ret->count)
            set_mark(&spill->marks[ret->more], row - 1, scan);
        if (!ret->more)
            add_row(windows, row_of(windows, ordered_bytes(&scan->key)), ret);
    }
    slice_scan_end(scan);
    if (row < first)
        disk_map_fail(spill->map);
    if (!ret->more)
        slice_order_done(scan->order);
}

/* ---- results with `top` ---------------------------------------------------------------------- */

struct top_list {
    struct window_rows *rows;
    bool more; /* rows were left out; then the first `top` rows are sorted */
};

/* Offer the key whose value is in windows->sum to a list. */
static void offer(struct windows *windows, struct top_list *list, struct bytes key)
{
    struct window_rows *rows = list->rows;
    struct arena *copies = windows->spill->copies;
    size_t top = windows->base.spec.top;
    const struct window_row row = row_of(windows, key);
    if (!is_row(windows) || (list->more && windows_compare_top(&row, &rows->rows[top - 1]) > 0))
        return;
    add_row(windows, row, rows);
    if (rows->count < 2 * top + TOP_SPARE_ROWS)
        return;
    list->more = windows_sort_rows(windows, rows);
    for (size_t i = 0; i < rows->count; i++)
        rows->rows[i].key = copy_of(&copies[1], rows->rows[i].key, rows->rows[i].key_len);
    struct arena old = copies[0];
    copies[0] = copies[1];
    copies[1] = old;
    arena_reset(&copies[1]);
}

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Make a list of all keys; or, given the last list, of its keys and those that have changed since.
 * Returns whether rows were left out. */
static bool read_list(
    struct windows *windows, int64_t end, const struct window_top *last, struct window_rows *ret)
{
    struct top_list list = { .rows = ret };
    struct slice_scan scan = { .windows = windows,
        .end = end,
        .changes = last != NULL,
        .epoch = last ? last->epoch : 0,
        .order = &windows->spill->read_order };
    size_t count = last ? last->count : 0;
    struct bytes *known = mem_zalloc(count + 1, sizeof(*known));
    clear_rows(windows, ret);
    slice_order_done(scan.order);
    slice_scan_begin(&scan, bytes_text(""));
    for (size_t i = 0; i < count; i++) {
        known[i] = last->keys[i];
        slice_scan_sum(&scan, known[i]);
        offer(windows, &list, known[i]);
    }
    qsort(known, count, sizeof(*known), compare_keys);
    while (slice_scan_next(&scan)) {
        struct bytes key = ordered_bytes(&scan.key);
        if (!bsearch(&key, known, count, sizeof(*known), compare_keys))
            offer(windows, &list, key);
    }
    slice_scan_end(&scan);
    slice_order_done(scan.order);
    mem_free(known);
    return windows_sort_rows(windows, ret) || list.more || (last && !last->complete);
}

/* Read a result with `top`. See window_top.c. */
static void read_top(struct windows *windows, int64_t end, bool early, struct window_rows *ret)
{
    const struct window_report *report = early ? windows_find_report(windows, end) : NULL;
    const struct window_top *last = report ? report->top : NULL;
    if (last && last->epoch < windows->all_epoch)
        last = NULL;
    bool more = read_list(windows, end, last, ret);
    if (last && !windows_top_is_enough(last, ret))
        more = read_list(windows, end, NULL, ret);
    if (early)
        windows_keep_top(windows, end, ret, !more);
}

/* ---- results --------------------------------------------------------------------------------- */

/* Return whether a window has one slice, whose changes after `epoch` are all in memory. */
static bool has_changes_in_memory(
    const struct windows *windows, const struct window_id *id, uint64_t epoch)
{
    size_t first = windows_find_slice(windows, id->start);
    return windows_find_slice(windows, id->end) == first + 1 &&
           windows->live[first]->stored.listed <= epoch;
}

bool slice_spill_read(
    struct windows *windows, const struct window_id *id, bool early, struct window_rows *ret)
{
    struct slice_spill *spill = windows->spill;
    const struct window_report *report = early ? windows_find_report(windows, id->end) : NULL;
    struct slice_scan scan = { .windows = windows,
        .end = id->end,
        .epoch = report ? report->epoch : 0,
        .order = &spill->read_order };
    scan.changes = early && scan.epoch >= windows->all_epoch;
    if (!id->rows_done || spill->marks_end != id->end) {
        spill->marks_end = id->end;
        spill->marks[0].row = spill->marks[1].row = 0;
        slice_order_done(scan.order);
    }
    if (!is_stored(windows, id->end))
        return false;
    if (windows->base.spec.top) {
        read_top(windows, id->end, early, ret);
        return true;
    }
    if (scan.changes && has_changes_in_memory(windows, id, scan.epoch))
        return false;
    clear_rows(windows, ret);
    read_part(&scan, id->rows_done, ret);
    return true;
}

/* ---- queries --------------------------------------------------------------------------------- */

bool slice_spill_query(
    struct windows *windows, int64_t end, uint64_t *ticket, struct store_read *read)
{
    struct slice_spill *spill = windows->spill;
    struct slice_scan scan = {
        .windows = windows, .end = end, .order = &spill->query_order, .order_is_old = true
    };
    if (read->key.data) {
        slice_scan_begin(&scan, bytes_of(NULL, 0));
        slice_scan_sum(&scan, read->key);
        read->effort -= (int64_t)(scan.after - scan.first);
        if (windows->sum.found)
            windows_return_sum(windows, end, read->key, read);
        slice_scan_end(&scan);
        return true;
    }
    struct bytes low = bookmarks_get(&spill->bookmarks, *ticket);
    if (!low.data) /* the order must have all entries that existed when the query began */
        slice_order_done(scan.order);
    slice_scan_begin(&scan, bytes_or_empty(low));
    bool more;
    while ((more = slice_scan_next(&scan)) && read->effort > 0) {
        read->effort -= (int64_t)(scan.after - scan.first);
        if (windows->sum.found)
            windows_return_sum(windows, end, ordered_bytes(&scan.key), read);
    }
    if (more)
        *ticket = bookmarks_put(&spill->bookmarks, *ticket, ordered_bytes(&scan.key));
    else
        slice_order_done(scan.order);
    slice_scan_end(&scan);
    return !more;
}
