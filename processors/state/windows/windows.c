/*
 * Tumbling and hopping windows, and the window of all time. See windows.h.
 *
 * `add` finds the slice that contains the time (usually the same slice as in the previous call),
 * finds the key in the slice's hash table, and changes its value. The old value goes to the undo
 * log. The first change of a value in a write batch adds it to the `dirty` list.
 *
 * Invariants
 *  - Each slice in `live` belongs to an open window. It can be empty.
 *  - A slice that is dropped stays in memory until the write batch ends, because an undo restores
 *    it.
 */
#include "processors/state/windows/windows.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "processors/state/windows/spill/slice_spill.h"
#include "processors/state/windows/window_value.h"
#include "protocol/base/mem.h"

/* ---- time ------------------------------------------------------------------------------------ */

int64_t windows_round_down(const struct windows *windows, int64_t time, int64_t step)
{
    int64_t rest = (time - windows->base.spec.offset_ms) % step;
    return time - rest - (rest < 0 ? step : 0);
}

static int64_t greatest_common_divisor(int64_t a, int64_t b)
{
    while (b) {
        int64_t rest = a % b;
        a = b;
        b = rest;
    }
    return a;
}

int64_t windows_first_end(const struct windows *windows, int64_t time)
{
    const struct window_spec *spec = &windows->base.spec;
    return windows_round_down(windows, time - spec->size_ms, spec->step_ms) + spec->step_ms +
           spec->size_ms;
}

int64_t windows_last_end(const struct windows *windows, int64_t time)
{
    const struct window_spec *spec = &windows->base.spec;
    return windows_round_down(windows, time, spec->step_ms) + spec->size_ms;
}

bool windows_is_slice_start(const struct windows *windows, int64_t start)
{
    return start > -windows->width_ms && start <= TASK_TIME_MAX &&
           start == windows_round_down(windows, start, windows->width_ms);
}

uint16_t windows_number(const struct windows *windows, int64_t end, int64_t slice_start)
{
    return (uint16_t)((end - windows_first_end(windows, slice_start)) / windows->base.spec.step_ms);
}

/* ---- slices of open windows ------------------------------------------------------------------ */

size_t windows_find_slice(const struct windows *windows, int64_t start)
{
    size_t low = 0, high = windows->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (windows->live[middle]->start < start)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void windows_count_bytes(struct windows *windows, struct slice *slice)
{
    size_t bytes = slice_bytes(slice);
    windows->base.store.bytes += bytes - slice->counted_bytes;
    slice->counted_bytes = bytes;
}

static void insert_slice(struct windows *windows, struct slice *slice)
{
    size_t at = windows_find_slice(windows, slice->start);
    windows_drop_blocks(windows, slice->start, slice->start);
    mem_grow(windows->live, &windows->capacity, windows->count + 1);
    memmove(&windows->live[at + 1], &windows->live[at], (windows->count - at) * sizeof(slice));
    windows->live[at] = slice;
    windows->count++;
    windows_count_bytes(windows, slice);
}

struct slice *windows_get_slice(struct windows *windows, int64_t time_ms, int64_t log_offset)
{
    struct slice *recent = windows->recent;
    if (recent && time_ms >= recent->start && time_ms - recent->start < windows->width_ms)
        return recent;
    int64_t start = windows_round_down(windows, time_ms, windows->width_ms);
    size_t at = windows_find_slice(windows, start);
    if (at < windows->count && windows->live[at]->start == start)
        return windows->recent = windows->live[at];
    struct slice *slice = slice_create(start, windows->accs, windows->early);
    slice->owner = windows;
    slice->log_offset = log_offset;
    insert_slice(windows, slice);
    return windows->recent = slice;
}

/* ---- adding ---------------------------------------------------------------------------------- */

/* Flags for what a change did. The undo log stores them in the low bits, below the entry's
 * index. */
enum { CHANGE_FIRST = 1, CHANGE_CREATED = 2, CHANGE_BITS = 2 };

/* 1/16 of the bytes kept for undo count towards the size of the write batch, so that the write
 * batch ends before they take much memory. */
enum { UNDO_BYTES_SHARE = 16 };

/* Undo the bookkeeping of a change, but not the value. Later changes are already undone. */
static void undo_change(struct slice *slice, int64_t change)
{
    struct windows *windows = slice->owner;
    uint32_t slot = (uint32_t)(change >> CHANGE_BITS);
    if (slice->in_block)
        windows_drop_blocks(windows, slice->start, slice->start);
    if (change & CHANGE_FIRST)
        windows_undo_dirty(windows);
    if (change & CHANGE_CREATED) {
        CHECK(slot == slice->count - 1);
        slice_remove_last(slice);
    }
}

/* Add the change of a value to the undo log and to `dirty`. */
static void keep_change(
    struct slice *slice, uint32_t slot, bool created, const struct undo_kind *kind, int64_t old)
{
    struct windows *windows = slice->owner;
    int64_t change = (int64_t)slot << CHANGE_BITS | (created ? CHANGE_CREATED : 0) |
                     (slice->entries[slot].dirty ? 0 : CHANGE_FIRST);
    undo_log_add(windows->base.store.undo_log, kind, slice, (union undo_value){ .number = change },
        (union undo_value){ .number = old });
    windows_note_dirty(windows, slice, slot);
    if (slice->in_block)
        windows_drop_blocks(windows, slice->start, slice->start);
    if (windows->early)
        windows_note_change(windows, slice, slot);
}

static void undo_number(struct undo_entry *undo)
{
    struct slice *slice = undo->object;
    slice->entries[undo->a.number >> CHANGE_BITS].number = undo->b.number;
    undo_change(slice, undo->a.number);
}

static const struct undo_kind number_kind = { undo_number, NULL };

static int add_number(
    struct slice *slice, uint32_t slot, bool created, const struct window_add *add)
{
    struct slice_entry *entry = &slice->entries[slot];
    int64_t old = entry->number, number = old;
    int r = window_number_add(slice->owner->base.decl->kind, &number, add->number, created);
    if (r || (!created && number == old && add->home == slice_home(slice, slot)))
        return r;
    entry->number = number;
    keep_change(slice, slot, created, &number_kind, old);
    return 0;
}

/* Return by how many bytes the change of an accumulator makes the write batch larger. */
static size_t acc_cost(bool first, size_t old_len, size_t len)
{
    size_t growth = first ? len : len > old_len ? len - old_len : 0;
    return growth + old_len / UNDO_BYTES_SHARE;
}

static void undo_acc(struct undo_entry *undo)
{
    struct slice *slice = undo->object;
    struct windows *windows = slice->owner;
    struct slice_entry *entry = &slice->entries[undo->a.number >> CHANGE_BITS];
    size_t old_len = (size_t)undo->b.number;
    windows->base.store.dirty_bytes -=
        acc_cost(undo->a.number & CHANGE_FIRST, old_len, entry->acc->len);
    windows->old_accs.len -= old_len;
    if (old_len)
        slice_set_acc(
            slice, entry, bytes_of(windows->old_accs.data + windows->old_accs.len, old_len));
    else
        slice_set_acc(slice, entry, bytes_of("", 0));
    undo_change(slice, undo->a.number);
    windows_count_bytes(windows, slice);
}

static const struct undo_kind acc_kind = { undo_acc, NULL };

static int add_acc(struct slice *slice, uint32_t slot, bool created, const struct window_add *add)
{
    struct windows *windows = slice->owner;
    struct slice_entry *entry = &slice->entries[slot];
    struct out *merged = &windows->merged;
    struct bytes old = slice_acc(entry);
    merged->len = 0;
    out_bytes(merged, old.data, old.len);
    int r = window_acc_merge(windows->base.decl, merged, created, add->acc);
    if (r)
        return r;
    if (merged->len > INT32_MAX)
        return -ERANGE;
    struct bytes acc = bytes_of(merged->data, merged->len);
    if (!created && bytes_equal(acc, old) && add->home == slice_home(slice, slot))
        return 0;
    out_bytes(&windows->old_accs, old.data, old.len);
    windows->base.store.dirty_bytes += acc_cost(!entry->dirty, old.len, acc.len);
    int64_t old_len = (int64_t)old.len;
    slice_set_acc(slice, entry, acc);
    keep_change(slice, slot, created, &acc_kind, old_len);
    windows_count_bytes(windows, slice);
    return 0;
}

static void undo_home(struct undo_entry *undo)
{
    slice_set_home(undo->object, (uint32_t)undo->a.number, (uint64_t)undo->b.number);
}

static const struct undo_kind home_kind = { undo_home, NULL };

static void set_home(struct slice *slice, uint32_t slot, uint64_t home)
{
    uint64_t old = slice_home(slice, slot);
    if (home == old)
        return;
    undo_log_add(slice->owner->base.store.undo_log, &home_kind, slice,
        (union undo_value){ .number = slot }, (union undo_value){ .number = (int64_t)old });
    slice_set_home(slice, slot, home);
    windows_count_bytes(slice->owner, slice);
}

/* Return the number of the first window in which a record counts, among the windows that contain
 * its time; or -1 if it counts in none of them. See windows.h. Sets partly_late. */
static int32_t first_counting_window(struct windows *windows, const struct window_add *add)
{
    const struct window_spec *spec = &windows->base.spec;
    int64_t closed_end = windows->base.closed_end;
    /* The windows that end here or earlier have ended for the partition. */
    int64_t ended = add->partition_time == TASK_NO_TIME ? WINDOWS_NONE_CLOSED
                                                        : add->partition_time - spec->grace_ms;
    if (!partition_time_valid(add->time))
        return -1;
    if (add->old)
        return windows_last_end(windows, add->time) > closed_end ? add->old->first_window : -1;
    /* Fast path: every window that contains the time ends after it, so none has ended or closed. */
    if (add->time >= ended && add->time >= closed_end)
        return 0;
    int64_t last = windows_last_end(windows, add->time);
    int64_t first = windows_first_end(windows, add->time);
    if (last <= ended || last <= closed_end)
        return -1;
    windows->base.partly_late = first <= ended || first <= closed_end;
    /* A number can go into the slice's whole value if only closed windows must exclude it, because
     * these are never read again. An accumulator can't: the order of merging must not depend on
     * when windows have closed. */
    if (ended < first || (ended <= closed_end && !windows->accs))
        return 0;
    return (int32_t)((ended - first) / spec->step_ms) + 1;
}

static int add_record(struct window_store *store, const struct window_add *add)
{
    struct windows *windows = windows_of(store);
    bool created;
    if (!add->key.data || add->key.len > WINDOWS_KEY_MAX)
        return -EINVAL;
    int32_t from = first_counting_window(windows, add);
    if (from < 0)
        return WINDOWS_LATE;
    struct slice *slice = windows_get_slice(windows, add->time, store->store.log_next);
    uint64_t hash = XXH3_64bits(add->key.data, add->key.len);
    if (slice->stored.rows)
        slice_spill_load(slice, add->key, hash);
    uint32_t slot = slice_get_entry(slice, add->key, hash, (uint16_t)from, &created);
    if (created)
        windows_count_bytes(windows, slice);
    int r =
        windows->accs ? add_acc(slice, slot, created, add) : add_number(slice, slot, created, add);
    if (r == 0)
        set_home(slice, slot, add->home);
    return r;
}

/* ---- closing --------------------------------------------------------------------------------- */

static int64_t boundary(struct window_store *store)
{
    const struct windows *windows = windows_of(store);
    int64_t report = windows_next_report(windows);
    if (store->closed_end == WINDOWS_NONE_CLOSED)
        return WINDOWS_NONE_CLOSED;
    int64_t closes = windows_first_end(windows, store->closed_end) + store->spec.grace_ms;
    return closes < report ? closes : report;
}

/* Return the end of the first open window that contains a live slice. */
static int64_t next_open_window_end(const struct windows *windows)
{
    int64_t end = windows_first_end(windows, windows->live[0]->start);
    int64_t closed_end = windows->base.closed_end;
    return end > closed_end ? end : windows_first_end(windows, closed_end);
}

static int64_t next_due(struct window_store *store)
{
    const struct windows *windows = windows_of(store);
    int64_t due = INT64_MAX;
    /* Only the end of a bounded run closes the window of all time. */
    if (windows->count && store->spec.kind != MR_WIN_ALL)
        due = next_open_window_end(windows) + store->spec.grace_ms;
    int64_t report = windows_has_unreported(store) ? windows_next_report(windows) : INT64_MAX;
    return report < due ? report : due;
}

static bool find_due(struct window_store *store, int64_t watermark, struct window_id *ret)
{
    const struct windows *windows = windows_of(store);
    if (!windows->count)
        return false;
    int64_t end = next_open_window_end(windows);
    *ret = (struct window_id){
        .start = end - store->spec.size_ms, .end = end, .closes = end + store->spec.grace_ms
    };
    return ret->closes <= watermark;
}

static void undo_drop(struct undo_entry *undo)
{
    struct slice *slice = undo->object;
    slice->dropped = false;
    slice->owner->pending_outdated = true;
    insert_slice(slice->owner, slice);
}

static void discard_drop(struct undo_entry *undo)
{
    slice_destroy(undo->object);
}

static const struct undo_kind drop_kind = { undo_drop, discard_drop };

/* Close the window that ends at `end`, and all earlier ones. Drop the slices that no open window
 * needs. */
static void close_until(struct windows *windows, int64_t end)
{
    size_t dropped = 0;
    int64_t before = windows->base.closed_end;
    windows->base.closed_end = end;
    if (windows->early)
        windows_close_reports(windows, before);
    while (
        dropped < windows->count && windows_last_end(windows, windows->live[dropped]->start) <= end)
        dropped++;
    if (!dropped)
        return;
    windows_drop_blocks(windows, INT64_MIN, windows->live[dropped - 1]->start);
    for (size_t i = 0; i < dropped; i++) {
        struct slice *slice = windows->live[i];
        slice->dropped = true;
        windows->base.store.bytes -= slice->counted_bytes;
        slice->counted_bytes = 0;
        undo_log_add(windows->base.store.undo_log, &drop_kind, slice, (union undo_value){ 0 },
            (union undo_value){ 0 });
    }
    windows->count -= dropped;
    memmove(windows->live, windows->live + dropped, windows->count * sizeof(*windows->live));
    windows->recent = NULL;
}

static void close_window(struct window_store *store, const struct window_id *id)
{
    close_until(windows_of(store), id->end);
}

static void advance(struct window_store *store, int64_t watermark)
{
    const struct window_spec *spec = &store->spec;
    int64_t latest = watermark - spec->grace_ms - spec->size_ms;
    int64_t end = windows_round_down(windows_of(store), latest, spec->step_ms) + spec->size_ms;
    if (end > store->closed_end)
        close_until(windows_of(store), end);
}

/* ---- create and destroy ---------------------------------------------------------------------- */

static void destroy(struct state_store *store)
{
    struct windows *windows = container_of(store, struct windows, base.store);
    windows_drop_blocks(windows, INT64_MIN, INT64_MAX);
    for (size_t i = 0; i < windows->count; i++)
        slice_destroy(windows->live[i]);
    for (size_t i = 0; i < windows->report_count; i++)
        windows_drop_top(windows, &windows->reports[i]);
    slice_spill_destroy(windows->spill);
    mem_free(windows->live);
    mem_free(windows->blocks);
    mem_free(windows->dirty);
    mem_free(windows->reports);
    mem_free(windows->pending);
    out_done(&windows->merged);
    window_sum_done(&windows->sum);
    out_done(&windows->old_accs);
    mem_free(windows);
}

static struct bytes ops_own_key(struct bytes changelog_key)
{
    size_t start = sizeof(int64_t); /* the suffix of the key: the slice's start */
    return bytes_of(changelog_key.data, changelog_key.len < start ? 0 : changelog_key.len - start);
}

static const struct store_ops store_ops = {
    .own_key = ops_own_key,
    .destroy = destroy,
    .each_change = windows_each_change,
    .clear_changes = windows_clear_changes,
    .restore = windows_restore,
    .changelog_start = windows_changelog_start,
    .read = windows_query,
    .attach = slice_spill_attach,
    .flush = slice_spill_flush,
    .evict = slice_spill_evict,
};

static const struct window_ops window_ops = {
    .add = add_record,
    .boundary = boundary,
    .next_due = next_due,
    .due = find_due,
    .read = windows_read,
    .close = close_window,
    .advance = advance,
    .changed = windows_changed,
    .reported = windows_reported,
    .has_unreported = windows_has_unreported,
    .mark_unreported = windows_mark_unreported,
};

struct window_store *windows_create(
    const struct window_spec *spec, const mr_store_decl *decl, struct undo_log *undo_log)
{
    struct windows *windows = mem_alloc(sizeof(*windows));
    *windows = (struct windows){
        .base = { .store = { .ops = &store_ops, .undo_log = undo_log },
            .ops = &window_ops,
            .spec = *spec,
            .decl = decl,
            .closed_end = WINDOWS_NONE_CLOSED },
        .width_ms = greatest_common_divisor(spec->size_ms, spec->step_ms),
        .accs = decl->kind == MR_STORE_WINDOW,
        .early = spec->emit != MR_EMIT_FINAL,
        .epoch = 1,
        .clock = REPORT_CLOCK_NEW,
        .pending_closed_end = WINDOWS_NONE_CLOSED,
    };
    window_sum_init(&windows->sum, decl, windows_block_ms(spec), spec->offset_ms);
    return &windows->base;
}
