/*
 * windows.h - the store for tumbling and hopping windows, and for the window of all time.
 *
 * A window of 60 s that starts every 10 s puts each record into six windows. Instead of six values
 * this store keeps one per slice of 10 s (the greatest common divisor of size and step) and
 * combines the six slices of a window when the window is read. Windows start at multiples of the
 * step since 1970, plus the offset. So the first slice can begin before 1970. The window of all
 * time has one slice.
 *
 *     slices:   [0,10) [10,20) [20,30) ...        width 10
 *     window:   start ------------------> end     size 60: six slices
 *
 * If some of the windows that contain a record have ended for its partition, the record can't be
 * added to the value of its slice. It is added to a partial value, which counts only from a given
 * window on. For this purpose the windows that contain a slice are numbered: the first one is 0.
 *
 *     slice.c               the values of all keys in one slice
 *     windows.c             adds records, closes windows
 *     window_read.c         combines the slices of a window
 *     window_blocks.c       summaries of several slices, for windows with many steps
 *     window_report.c       which windows and keys have changed since their last early result
 *     window_top.c          remembers the lists of early results with `top`
 *     window_changelog.c    writes and restores the changelog
 *     spill/slice_spill.h   keeps the rows on disk that do not fit into memory
 */
#ifndef PROCESSORS_STATE_WINDOWS_WINDOWS_H
#define PROCESSORS_STATE_WINDOWS_WINDOWS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/windows/report_clock.h"
#include "processors/state/windows/slice.h"
#include "processors/state/windows/window_store.h"

/* An entry of a slice. */
struct slice_place {
    struct slice *slice;
    uint32_t slot; /* index of the entry */
};

/* The rows of the last early result of a window with `top`. See window_top.c. */
struct window_top {
    uint64_t epoch;      /* the list includes all changes up to this epoch */
    size_t bytes;        /* size of this struct with the keys */
    int64_t last_number; /* the number in the last row */
    bool complete;       /* the window had no other rows */
    uint32_t count;
    struct bytes keys[]; /* of the rows; their bytes follow */
};

/* An open window for which an early result was read. */
struct window_report {
    int64_t end;
    uint64_t epoch;         /* all changes up to this epoch were reported */
    struct window_top *top; /* or NULL */
};

/* A block of slices, none of which has changed since this was made. See window_blocks.c. */
struct window_block {
    int64_t start;
    size_t slices;         /* how many it has */
    uint64_t epoch;        /* of their last change */
    int64_t cost;          /* of building the summary, less the lookups that it would have saved */
    struct slice *summary; /* the combined values of each key; NULL: not built */
    int64_t first_end;     /* the summary is valid for windows that end here or later */
};

struct slice_spill;

struct windows {
    struct window_store base; /* must be the first member */
    int64_t width_ms;         /* width of a slice */
    bool accs;                /* the values are accumulators */
    struct slice **live;      /* slices of open windows, ordered by start, without duplicates */
    size_t count, capacity;
    struct slice *recent; /* the slice that was used last, or NULL */
    size_t usual_rows;    /* number of keys in the last window that was read completely */
    struct out merged;    /* memory for merging two accumulators */
    struct window_sum sum;
    struct out old_accs; /* previous accumulators for the undo log, as a stack */

    struct slice_spill *spill;   /* NULL: the store has no map on disk */
    struct window_block *blocks; /* ordered by start */
    size_t block_count, block_capacity;

    /* Changelog. */
    struct slice_place *dirty; /* in the order of first change */
    size_t dirty_count, dirty_capacity;
    int64_t rewrite_credit; /* how many bytes of old rows may be written again */

    /* Early results: see window_report.c. */
    bool early;
    uint64_t epoch, read_epoch;
    uint64_t all_epoch;            /* all keys count as changed in this epoch; or 0 */
    struct window_report *reports; /* ordered by end */
    size_t report_count, report_capacity;
    struct slice **pending; /* slices with unreported changes, ordered by start */
    size_t pending_count, pending_capacity;
    int64_t pending_closed_end; /* closed_end when `pending` was last updated */
    bool pending_outdated;
    struct report_clock clock; /* for MR_EMIT_EVERY */
};

struct window_store *windows_create(
    const struct window_spec *spec, const mr_store_decl *decl, struct undo_log *undo_log);

/* ---- for the files of this store: windows.c -------------------------------------------------- */

static inline struct windows *windows_of(const struct window_store *store)
{
    return (struct windows *)(uintptr_t)store;
}
/* Return the latest time up to `time` that is the offset plus a multiple of `step`. */
int64_t windows_round_down(const struct windows *windows, int64_t time, int64_t step);
/* Return the end of the first window, or of the last window, that contains `time`. */
int64_t windows_first_end(const struct windows *windows, int64_t time);
int64_t windows_last_end(const struct windows *windows, int64_t time);
/* Return whether a slice can begin at this time. */
bool windows_is_slice_start(const struct windows *windows, int64_t start);
/* Return the number of the window that ends at `end`, among those that contain a slice. */
uint16_t windows_number(const struct windows *windows, int64_t end, int64_t slice_start);
/* Return the index of the first slice in `live` that starts at `start` or later. */
size_t windows_find_slice(const struct windows *windows, int64_t start);
/* Return the slice that contains the time. If it does not exist, create it; `log_offset` is then
 * the first changelog offset that can have its records. */
struct slice *windows_get_slice(struct windows *windows, int64_t time_ms, int64_t log_offset);
/* Update the memory accounting after a slice has changed its size. */
void windows_count_bytes(struct windows *windows, struct slice *slice);

/* ---- window_read.c --------------------------------------------------------------------------- */

/* See struct window_ops. */
void windows_read(
    struct window_store *store, const struct window_id *id, bool early, struct window_rows *ret);
/* Add to windows->sum the values that a slice has for a key, as far as they count in the window
 * with this number. */
void windows_sum_key(struct windows *windows, const struct slice *slice, struct bytes key,
    uint64_t hash, uint16_t number);
/* Return whether results have the rows whose number is 0. A count that was reported early must also
 * be reported when it has become 0. */
static inline bool windows_reports_zeros(const struct windows *windows)
{
    return windows->base.decl->kind != MR_STORE_WINDOW_COUNT ||
           (windows->early && !windows->base.spec.top);
}
/* Sort the rows, and remove those that are not to be reported. Returns whether there were more than
 * `top` rows. */
bool windows_sort_rows(const struct windows *windows, struct window_rows *rows);
/* Compare two rows in the order of a list with `top`. */
int windows_compare_top(const struct window_row *a, const struct window_row *b);

/* ---- window_blocks.c ------------------------------------------------------------------------- */

/* Return the length of a block; 0 if the windows have too few steps to need blocks. */
int64_t windows_block_ms(const struct window_spec *spec);
/* Return the block whose first slice is live[at], if the window that ends at `end` contains all of
 * the block; otherwise NULL. The pointer is valid until the next call. */
struct window_block *windows_block_at(struct windows *windows, size_t at, int64_t end);
/* Return the summary of the block whose first slice is live[at], or NULL if its slices must be
 * read. The caller wants the values of `keys` keys in the window that ends at `end`; SIZE_MAX: of
 * all. */
const struct slice *windows_block_summary(
    struct windows *windows, struct window_block *block, size_t at, int64_t end, size_t keys);
/* Forget the blocks that contain any time from `from` to `to`. */
void windows_drop_blocks(struct windows *windows, int64_t from, int64_t to);

/* ---- window_report.c ------------------------------------------------------------------------- */

/* Note that a value has changed. */
void windows_note_change(struct windows *windows, struct slice *slice, uint32_t slot);
/* Forget the reports of closed windows. Called after closed_end has changed, and before slices are
 * dropped. `before` is the previous closed_end. */
void windows_close_reports(struct windows *windows, int64_t before);
/* Return the report state of an open window. If there is none, windows_find_report returns NULL and
 * windows_get_report creates it. The pointer is valid until another report state is created. */
struct window_report *windows_find_report(const struct windows *windows, int64_t end);
struct window_report *windows_get_report(struct windows *windows, int64_t end);
/* Return the epoch up to which all open windows that contain a slice were reported. */
uint64_t windows_reported_epoch(const struct windows *windows, const struct slice *slice);
/* Return the watermark at which early results are due (MR_EMIT_EVERY); INT64_MAX: never. */
int64_t windows_next_report(const struct windows *windows);
/* See struct window_ops. */
bool windows_changed(struct window_store *store, int64_t watermark, struct window_id *ret);
void windows_reported(struct window_store *store, const struct window_id *id);
bool windows_has_unreported(const struct window_store *store);
void windows_mark_unreported(struct window_store *store);

/* ---- window_top.c ---------------------------------------------------------------------------- */

/* Remember the rows of an early result, which was read in the epoch read_epoch. `complete`: the
 * window has no other rows. */
void windows_keep_top(
    struct windows *windows, int64_t end, const struct window_rows *rows, bool complete);
/* Return whether sorted rows, made of a list's keys and those that have changed since, are certain
 * to be the new list. */
bool windows_top_is_enough(const struct window_top *top, const struct window_rows *rows);
void windows_drop_top(struct windows *windows, struct window_report *report);

/* ---- window_changelog.c ---------------------------------------------------------------------- */

/*
 * A changelog record holds all values that one key has in one slice. Its key is the key's bytes
 * followed by the start of the slice (i64). Integers are big-endian. Its value:
 *
 *     counts               i64 count, which is 0 if there are only partial counts
 *                        | { u16 number of the first window in which it counts | i64 count }*
 *     minima and maxima    { u16 number of the first window | i64 number }*
 *     accumulators         { u16 number of the first window | u32 length | bytes }*
 *
 * If a whole count of 0 exists besides partial counts, it comes again with the window number 0.
 */

struct window_writer;
/* Write the record of an entry. Returns its approximate size. */
size_t windows_write_row(struct window_writer *writer, const struct slice *slice, uint32_t slot);

/* Add a change to `dirty`, unless the entry is in this list already. */
void windows_note_dirty(struct windows *windows, struct slice *slice, uint32_t slot);
/* Remove the last change from `dirty`. */
void windows_undo_dirty(struct windows *windows);
/* See struct store_ops. */
void windows_each_change(struct state_store *store, store_row_fn *each, void *context);
void windows_clear_changes(struct state_store *store);
int windows_restore(
    struct state_store *store, const struct store_row *row, int64_t offset) MUST_CHECK;
int64_t windows_changelog_start(const struct state_store *store);

/* ---- window_query.c -------------------------------------------------------------------------- */

void windows_query(struct state_store *store, struct store_read *read);
/* Pass windows->sum to a query, as the row of a key in the window that ends at `end`. */
void windows_return_sum(
    struct windows *windows, int64_t end, struct bytes key, struct store_read *read);

#endif
