/*
 * Remembers the lists of early results with `top`. See windows.h.
 *
 * A window with millions of keys may report its top ten after each write batch. All other keys come
 * after the last row of the previous list, as long as they don't change. So the next list can be
 * made from the previous one and the keys that have changed since. All keys must be read only if
 * numbers have decreased so that the new list's last row sorts after the previous list's last row.
 */
#include <string.h>

#include "processors/state/windows/windows.h"
#include "protocol/base/mem.h"

/* Longer lists are not kept. */
enum { TOP_KEPT_MAX = 1000 };

void windows_drop_top(struct windows *windows, struct window_report *report)
{
    if (!report->top)
        return;
    windows->base.store.bytes -= report->top->bytes;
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

bool windows_top_is_enough(const struct window_top *top, const struct window_rows *rows)
{
    if (top->complete)
        return true;
    struct bytes key = top->keys[top->count - 1];
    const struct window_row last = {
        .key = key.data, .key_len = (uint32_t)key.len, .num = top->last_number
    };
    return rows->count == top->count &&
           windows_compare_top(&rows->rows[rows->count - 1], &last) <= 0;
}

void windows_keep_top(
    struct windows *windows, int64_t end, const struct window_rows *rows, bool complete)
{
    struct window_report *report = windows_get_report(windows, end);
    windows_drop_top(windows, report);
    if (rows->count > TOP_KEPT_MAX)
        return;
    uint32_t count = (uint32_t)rows->count;
    size_t bytes = sizeof(struct window_top) + count * sizeof(struct bytes);
    for (uint32_t i = 0; i < count; i++)
        bytes += rows->rows[i].key_len;
    struct window_top *top = mem_alloc(bytes);
    *top = (struct window_top){
        .epoch = windows->read_epoch,
        .bytes = bytes,
        .last_number = count ? rows->rows[count - 1].num : 0,
        .complete = complete,
        .count = count,
    };
    uint8_t *to = (uint8_t *)&top->keys[count];
    for (uint32_t i = 0; i < count; i++) {
        const struct window_row *row = &rows->rows[i];
        top->keys[i] = bytes_of(memcpy(to, row->key, row->key_len), row->key_len);
        to += row->key_len;
    }
    windows->base.store.bytes += bytes;
    report->top = top;
    undo_log_add(windows->base.store.undo_log, &keep_kind, windows,
        (union undo_value){ .number = end }, (union undo_value){ 0 });
}
