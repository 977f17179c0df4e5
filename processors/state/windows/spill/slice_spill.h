/*
 * slice_spill.h - keeps the slices of tumbling and hopping windows (windows.h) in a map on disk.
 * See STATE ON DISK in store.h.
 *
 * A row has all values of one key in one slice. If the slice has entries for the key in memory, it
 * has all of them, and they replace the row. `add` loads the row first. Only the slices themselves
 * always stay in memory.
 *
 * The rows are ordered by span, key and slice. Spans are as long as a window and follow each other,
 * so a window is read in the order of its keys from at most two ranges, however many slices it has.
 * A span is deleted as a whole when its windows have closed.
 *
 * Changes that were not reported as early results before a flush are listed in a second order.
 *
 *     slice_rows.c      the format of the map
 *     slice_spill.c     loads, flushes and evicts rows
 *     slice_scan.c      merges memory and disk in the order of the keys
 *     slice_read.c      results and queries
 *     slice_rewrite.c   keeps the changelog short
 */
#ifndef PROCESSORS_STATE_WINDOWS_SPILL_SLICE_SPILL_H
#define PROCESSORS_STATE_WINDOWS_SPILL_SLICE_SPILL_H

#include "processors/state/disk/disk_map.h"
#include "processors/state/windows/spill/bookmarks.h"
#include "processors/state/windows/windows.h"
#include "protocol/base/arena.h"

/* The entries in memory of one window, sorted by key and slice. */
struct slice_order {
    bool valid;
    int64_t end; /* of the window */
    struct slice_place *places;
    size_t count, capacity;
};

/* The progress of writing all rows to the changelog again. */
struct slice_rewrite {
    enum { REWRITE_NONE, REWRITE_MEMORY, REWRITE_DISK } phase;
    int64_t from;  /* end of the changelog when it began */
    int64_t start; /* of the current slice in memory, or span on disk */
    size_t left;   /* in memory: entries of the slice that are left; SIZE_MAX: all */
};

struct slice_spill {
    struct disk_map *map;
    int64_t first_span;    /* the map has nothing before it; INT64_MAX: it is empty */
    bool changes_outdated; /* the list of changes is from before a restart */
    struct out key, value; /* memory for encoding */
    struct out acc;        /* an aligned copy of an accumulator */

    /* slice_read.c */
    struct slice_order read_order, query_order;
    struct slice_mark { /* the start and the end of the last part of a result */
        uint64_t row;   /* 0: none */
        struct out key; /* of this row */
    } marks[2];
    int64_t marks_end;      /* of their window */
    struct arena copies[2]; /* keys and accumulators of the rows of a result */
    struct bookmarks bookmarks;

    /* slice_rewrite.c; the second elements are for undo */
    struct slice_rewrite rewrite[2];
    struct out rewrite_key[2]; /* on disk: the next key */
};

/* ---- for the store --------------------------------------------------------------------------- */

/* See struct store_ops. */
int slice_spill_attach(struct state_store *store, struct disk_map *map) MUST_CHECK;
void slice_spill_flush(struct state_store *store);
void slice_spill_evict(struct state_store *store, size_t keep);
void slice_spill_destroy(struct slice_spill *spill); /* accepts NULL */

/* Load the row of a key, unless it is in memory. An undo removes it again. */
void slice_spill_load(struct slice *slice, struct bytes key, uint64_t hash);
/* Read rows of a window: see struct window_ops. Returns false if memory has all that is needed. */
bool slice_spill_read(
    struct windows *windows, const struct window_id *id, bool early, struct window_rows *ret);
/* Read a window for a query. *ticket is the part of the cursor that says where to continue.
 * Returns false if the effort is used up. */
bool slice_spill_query(
    struct windows *windows, int64_t end, uint64_t *ticket, struct store_read *read);
/* Write old rows to the changelog again, while windows->rewrite_credit lasts. With `begin`, start
 * to do so with all rows, unless that is in progress. */
void slice_spill_rewrite(struct windows *windows, bool begin, struct window_writer *writer);

/* ---- slice_rows.c ---------------------------------------------------------------------------- */

/* The two orders of the map. The value of a change is its epoch. */
enum slice_tag { SLICE_ROWS = 1, SLICE_CHANGES = 2 };

/* Return the start of the span that contains a time. */
static inline int64_t slice_span(const struct windows *windows, int64_t time)
{
    return windows_round_down(windows, time, windows->base.spec.size_ms);
}
/* Return the key of a row, or of the change of the entry with this `from`. It is in spill->key. */
struct bytes slice_row_key(
    const struct slice *slice, enum slice_tag tag, struct bytes key, uint16_t from);
/* Return the row of a key, given its first entry. It is in spill->value. */
struct bytes slice_row_write(const struct slice *slice, int64_t slot);
/* Read the next value of a row, and advance *row. Returns false at the end. */
bool slice_row_next(
    struct windows *windows, struct bytes *row, uint16_t *ret_from, struct window_value *ret);
/* Delete the spans from `first` up to, but without, `after`. */
void slice_rows_delete(struct disk_map *map, enum slice_tag tag, int64_t first, int64_t after);

/* Reads the entries of one order in one span. A zeroed cursor is at its end. */
struct slice_cursor {
    struct disk_cursor *cursor; /* NULL: at the end */
    enum slice_tag tag;
    int64_t span;
    /* The current entry. */
    struct bytes key, value;
    int64_t start; /* of its slice */
    uint16_t from;
    struct out unescaped;
};

/* Move a cursor whose `tag` and `span` are set to the first entry whose key is not before `low`.
 * With `only`, it reads no other key. */
void slice_cursor_open(
    const struct windows *windows, struct slice_cursor *cursor, struct bytes low, bool only);
void slice_cursor_next(const struct windows *windows, struct slice_cursor *cursor);
void slice_cursor_close(struct slice_cursor *cursor);

/* ---- slice_scan.c ---------------------------------------------------------------------------- */

/* Visits keys of a window in order, and puts the value of each into windows->sum. */
struct slice_scan {
    /* Set by the caller; the rest is zeroed. */
    struct windows *windows;
    int64_t end;
    bool changes; /* only the keys that have changed after `epoch` */
    uint64_t epoch;
    struct slice_order *order; /* it is built unless it is valid for this window */
    bool order_is_old;         /* entries may have been added since it was built */

    struct out key;      /* the current key */
    size_t first, after; /* the slices of the window: indexes in windows.live */
    size_t place;        /* the next element of `order` */
    struct slice_cursor disk[2];
    const struct slice **held; /* slices that have the current key in memory */
    size_t held_count, held_capacity;
};

/* Begin at the first key that is not before `low`. With data NULL, only slice_scan_sum is used. */
void slice_scan_begin(struct slice_scan *scan, struct bytes low);
/* Move to the next key. Returns false at the end. If windows->sum.found is then false, the key must
 * be skipped. */
bool slice_scan_next(struct slice_scan *scan);
/* Put the value of any key into windows->sum. */
void slice_scan_sum(struct slice_scan *scan, struct bytes key);
void slice_scan_end(struct slice_scan *scan);
/* Free an order and make it invalid. */
void slice_order_done(struct slice_order *order);

#endif
