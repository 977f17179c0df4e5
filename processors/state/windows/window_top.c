/*
 * Remembers the lists of early results with `top`. See windows.h.
 *
 * A window with millions of keys may report its top ten after each write batch. All other keys come
 * after the last row of the previous list, as long as they don't change. So the next list can be
 * made from the previous one and the keys that have changed since. All keys must be read only if
 * numbers have decreased so that the new list's last row sorts after the previous list's last row.
 */
#include "processors/state/windows/windows.h"
#include "protocol/base/mem.h"

/* Longer lists are not kept. */
enum { TOP_KEPT_MAX = 1000 };

static size_t top_bytes(uint32_t count)
{
    return sizeof(struct window_top) + count * sizeof(struct slice_place);
}

void windows_drop_top(struct windows *windows, struct window_report *report)
{
    if (!report->top)
        return;
    windows->base.store.bytes -= top_bytes(report->top->count);
    mem_free(report->top);
    report->top = NULL;
}

/* Drop the list, because it may depend on changes that are being undone. */
static void undo_keep(struct undo_entry *undo)
{
    struct window_report *report = windows_find_report(undo->object, undo->a.number);
    if (report)
        windows_drop_top(undo->object, report);
}

static const struct undo_kind keep_kind = { undo_keep, NULL };

/* Find an entry of the window that has the key of a row. */
static struct slice_place find_place(
    const struct windows *windows, int64_t end, const struct window_row *row)
{
    struct bytes key = bytes_of(row->key, row->key_len);
    size_t i = windows_find_slice(windows, end - windows->base.spec.size_ms);
    for (;; i++) {
        struct slice *slice = windows->live[i];
        int64_t slot = slice_find(slice, key, row->hash, 0);
        if (slot < 0)
            slot = slice_next_partial(slice, key, row->hash, 0);
        if (slot >= 0)
            return (struct slice_place){ slice, (uint32_t)slot };
    }
}

void windows_keep_top(
    struct windows *windows, int64_t end, const struct window_rows *rows, bool complete)
{
    struct window_report *report = windows_get_report(windows, end);
    windows_drop_top(windows, report);
    if (rows->count > TOP_KEPT_MAX)
        return;
    uint32_t count = (uint32_t)rows->count;
    struct window_top *top = mem_alloc(top_bytes(count));
    *top = (struct window_top){
        .epoch = windows->read_epoch,
        .last_number = count ? rows->rows[count - 1].num : 0,
        .complete = complete,
        .count = count,
    };
    for (uint32_t i = 0; i < count; i++)
        top->rows[i] = find_place(windows, end, &rows->rows[i]);
    windows->base.store.bytes += top_bytes(count);
    report->top = top;
    undo_log_add(windows->base.store.undo_log, &keep_kind, windows,
        (union undo_value){ .number = end }, (union undo_value){ 0 });
}
