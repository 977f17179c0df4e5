/*
 * Early results of tumbling and hopping windows: which windows have changed since they were last
 * reported, and when they must be reported. See windows.h.
 *
 * Each early read of a window begins a new epoch. The store keeps the epoch of the last report of
 * each open window, and each slice keeps its entries in the order of their last change, with the
 * epoch of this change. So the keys to report are those at the head of this order.
 *
 * `pending` has the slices that have changed since the last report of one of their windows.
 * slice->report_end is the end of the first of these windows. An undone write batch can make
 * `pending` wrong; it is then computed again from the epochs.
 */
#include <string.h>

#include "processors/state/windows/windows.h"
#include "protocol/base/mem.h"

/* ---- reports --------------------------------------------------------------------------------- */

/* Return the index of the first report of a window that ends at `end` or later. */
static size_t find_report(const struct windows *windows, int64_t end)
{
    size_t low = 0, high = windows->report_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (windows->reports[middle].end < end)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct window_report *windows_find_report(const struct windows *windows, int64_t end)
{
    size_t at = find_report(windows, end);
    bool found = at < windows->report_count && windows->reports[at].end == end;
    return found ? &windows->reports[at] : NULL;
}

struct window_report *windows_get_report(struct windows *windows, int64_t end)
{
    size_t at = find_report(windows, end);
    if (at < windows->report_count && windows->reports[at].end == end)
        return &windows->reports[at];
    mem_grow(windows->reports, &windows->report_capacity, windows->report_count + 1);
    memmove(&windows->reports[at + 1], &windows->reports[at],
        (windows->report_count - at) * sizeof(*windows->reports));
    windows->reports[at] = (struct window_report){ .end = end };
    windows->report_count++;
    return &windows->reports[at];
}

uint64_t windows_reported_epoch(const struct windows *windows, const struct slice *slice)
{
    int64_t closed_end = windows->base.closed_end, last = windows_last_end(windows, slice->start);
    int64_t end = windows_first_end(windows, slice->start > closed_end ? slice->start : closed_end);
    uint64_t epoch = UINT64_MAX;
    for (size_t i = find_report(windows, end); end <= last;
         end += windows->base.spec.step_ms, i++) {
        if (i == windows->report_count || windows->reports[i].end != end)
            return 0;
        epoch = windows->reports[i].epoch < epoch ? windows->reports[i].epoch : epoch;
    }
    return epoch;
}

/* ---- pending slices -------------------------------------------------------------------------- */

/* Find the first open window that ends at `end` or later, contains the slice, and was not reported
 * since the last change in the slice. Returns its end, or INT64_MAX. */
static int64_t next_unreported(
    const struct windows *windows, const struct slice *slice, int64_t end)
{
    int64_t first = windows_first_end(windows, slice->start);
    int64_t last = windows_last_end(windows, slice->start);
    int64_t step = windows->base.spec.step_ms, closed_end = windows->base.closed_end;
    uint64_t newest = slice_newest_epoch(slice);
    end = end > first ? end : first;
    end = end > closed_end ? end : windows_first_end(windows, closed_end);
    for (size_t i = find_report(windows, end); end <= last; end += step) {
        bool reported = i < windows->report_count && windows->reports[i].end == end;
        if ((reported ? windows->reports[i].epoch : 0) < newest)
            return end;
        i += reported;
    }
    return INT64_MAX;
}

static void insert_pending(struct windows *windows, struct slice *slice)
{
    size_t at = windows->pending_count;
    mem_grow(windows->pending, &windows->pending_capacity, at + 1);
    for (; at > 0 && windows->pending[at - 1]->start > slice->start; at--)
        windows->pending[at] = windows->pending[at - 1];
    windows->pending[at] = slice;
    windows->pending_count++;
    slice->pending = true;
}

/* Recompute `pending` if an undone write batch has invalidated it. */
static void repair_pending(struct windows *windows)
{
    if (!windows->pending_outdated && windows->pending_closed_end == windows->base.closed_end)
        return;
    windows->pending_count = 0;
    for (size_t i = 0; i < windows->count; i++) {
        struct slice *slice = windows->live[i];
        slice->report_end = next_unreported(windows, slice, 0);
        slice->pending = false;
        if (slice->report_end != INT64_MAX)
            insert_pending(windows, slice);
    }
    windows->pending_outdated = false;
    windows->pending_closed_end = windows->base.closed_end;
}

/* Update `pending` after all windows up to `end` were reported or closed. */
static void advance_pending(struct windows *windows, int64_t end)
{
    size_t kept = 0, i = 0;
    for (; i < windows->pending_count; i++) {
        struct slice *slice = windows->pending[i];
        if (windows_first_end(windows, slice->start) > end)
            break;
        if (slice->report_end <= end)
            slice->report_end = next_unreported(windows, slice, slice->report_end);
        slice->pending = slice->report_end != INT64_MAX;
        if (slice->pending)
            windows->pending[kept++] = slice;
    }
    if (kept < i)
        memmove(&windows->pending[kept], &windows->pending[i],
            (windows->pending_count - i) * sizeof(*windows->pending));
    windows->pending_count -= i - kept;
}

/* Return the end of the first window with unreported changes, or INT64_MAX. */
static int64_t first_pending(const struct windows *windows)
{
    int64_t end = INT64_MAX;
    for (size_t i = 0; i < windows->pending_count; i++) {
        const struct slice *slice = windows->pending[i];
        if (windows_first_end(windows, slice->start) >= end)
            break;
        if (slice->report_end < end)
            end = slice->report_end;
    }
    return end;
}

void windows_note_change(struct windows *windows, struct slice *slice, uint32_t slot)
{
    bool known = slice_newest_epoch(slice) == windows->epoch;
    slice_note_change(slice, slot, windows->epoch);
    if (known || windows->pending_outdated)
        return;
    slice->report_end = next_unreported(windows, slice, 0);
    if (!slice->pending)
        insert_pending(windows, slice);
}

void windows_close_reports(struct windows *windows, int64_t before)
{
    int64_t closed_end = windows->base.closed_end;
    size_t closed = find_report(windows, closed_end + 1);
    for (size_t i = 0; i < closed; i++)
        windows_drop_top(windows, &windows->reports[i]);
    windows->report_count -= closed;
    if (closed)
        memmove(windows->reports, windows->reports + closed,
            windows->report_count * sizeof(*windows->reports));
    if (windows->pending_closed_end != before)
        windows->pending_outdated = true;
    if (!windows->pending_outdated)
        advance_pending(windows, closed_end);
    windows->pending_closed_end = closed_end;
}

/* ---- the interface for tasks ----------------------------------------------------------------- */

int64_t windows_next_report(const struct windows *windows)
{
    if (windows->base.spec.emit != MR_EMIT_EVERY)
        return INT64_MAX;
    /* The time of the next report is not known before the first watermark. */
    return windows->clock.at == TASK_NO_TIME ? 0 : windows->clock.at;
}

bool windows_changed(struct window_store *store, int64_t watermark, struct window_id *ret)
{
    struct windows *windows = windows_of(store);
    struct undo_log *undo_log = store->store.undo_log;
    int64_t every_ms = store->spec.emit == MR_EMIT_EVERY ? store->spec.every_ms : 0;
    if (every_ms)
        report_clock_update(&windows->clock, every_ms, TASK_NO_TIME, watermark, undo_log);
    if (!windows->early || (every_ms && !windows->clock.begun))
        return false;
    repair_pending(windows);
    int64_t end = first_pending(windows);
    if (end == INT64_MAX) {
        if (every_ms)
            report_clock_end_round(&windows->clock, every_ms, watermark, undo_log);
        return false;
    }
    *ret = (struct window_id){
        .start = end - store->spec.size_ms, .end = end, .closes = end + store->spec.grace_ms
    };
    return true;
}

static void undo_reported(struct undo_entry *undo)
{
    struct windows *windows = undo->object;
    windows_get_report(windows, undo->a.number)->epoch = (uint64_t)undo->b.number;
    windows->pending_outdated = true;
}

static const struct undo_kind reported_kind = { undo_reported, NULL };

void windows_reported(struct window_store *store, const struct window_id *id)
{
    struct windows *windows = windows_of(store);
    repair_pending(windows);
    struct window_report *report = windows_get_report(windows, id->end);
    undo_log_add(store->store.undo_log, &reported_kind, windows,
        (union undo_value){ .number = id->end },
        (union undo_value){ .number = (int64_t)report->epoch });
    report->epoch = windows->read_epoch;
    advance_pending(windows, id->end);
}

bool windows_has_unreported(const struct window_store *store)
{
    const struct windows *windows = windows_of(store);
    return windows->early && (windows->pending_count || windows->pending_outdated ||
                                 windows->pending_closed_end != store->closed_end);
}

void windows_mark_unreported(struct window_store *store)
{
    struct windows *windows = windows_of(store);
    windows_drop_blocks(windows, INT64_MIN, INT64_MAX);
    windows->all_epoch = windows->epoch;
    for (size_t i = 0; windows->early && i < windows->count; i++) {
        if (windows->live[i]->stored.rows) {
            windows->live[i]->stored.epoch = windows->epoch;
            windows->pending_outdated = true;
        }
        for (size_t j = 0; j < windows->live[i]->count; j++)
            windows_note_change(windows, windows->live[i], (uint32_t)j);
    }
}
