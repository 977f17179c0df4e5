/*
 * window_store.h - what the stores with windows have in common: windows.h (tumbling and hopping
 * windows, and the window for all time), sessions.h and slides.h.
 *
 * Times are in ms and never negative. A window [start, end) closes when the watermark reaches its
 * closing time: end + grace, for a session end + size + grace. Before that, the window can "end"
 * for one input partition. This happens when that partition's time reaches the closing time. The
 * partition's later records then don't count in the window. So the result does not depend on how
 * the records of different partitions were interleaved.
 */
#ifndef PROCESSORS_STATE_WINDOWS_WINDOW_STORE_H
#define PROCESSORS_STATE_WINDOWS_WINDOW_STORE_H

#include <stdbool.h>
#include <stdint.h>

#include "processors/include/millrace/processor.h"
#include "processors/plugin/settings.h"
#include "processors/state/partition_clock.h"
#include "processors/state/store.h"
#include "processors/state/tables/kv_table.h"

#define WINDOWS_NONE_CLOSED INT64_MIN

enum { WINDOWS_LATE = 1, WINDOWS_DUE = 2, WINDOWS_KEY_MAX = STORE_KEY_MAX };

struct window_ops;

struct window_store {
    struct state_store store; /* must be the first member */
    const struct window_ops *ops;
    struct window_spec spec;
    const mr_store_decl *decl; /* says how values are combined: kind, `merge`, `data` */
    /* Windows that end here or earlier are closed; or WINDOWS_NONE_CLOSED. The checkpoint keeps it.
     */
    int64_t closed_end;
    uint64_t evictions; /* when this changes, the rows that `read` has returned are invalid */
    /* Set by `add` if the record is too late for one of its hopping windows, for its own sliding
     * window, or for a session that it might have joined. The caller clears it. */
    bool partly_late;
};

/* A piece of state from a previous version of the store: a session, a point of a sliding window, or
 * a value of a slice. `migrate` adds it to a new store with the same kind of windows. */
struct window_old {
    /* For a session: see session_list.h. Its start is window_add.time. */
    int64_t last;
    uint32_t state;
    struct bytes list; /* the sessions of its old key */
    int64_t gap;       /* size_ms of the old store */
    /* For a sliding window: see slide_series.h and slide_keys.h. */
    int64_t from, closed;
    uint16_t first_window; /* for a slice: see windows.h */
};

/* A record to add to a window store. */
struct window_add {
    struct bytes key;
    int64_t time;           /* event time of the record */
    int64_t partition_time; /* time of its partition before the record, or TASK_NO_TIME */
    int64_t number;         /* for stores of numbers */
    struct bytes acc;       /* for MR_STORE_WINDOW */
    uint64_t home;
    const struct window_old *old; /* set by `migrate`, otherwise NULL */
};

/* Identifies a window that is reported. `key` is null unless the window belongs to one key, and is
 * valid until the store changes. */
struct window_id {
    int64_t start, end;
    int64_t closes; /* its closing time */
    struct bytes key;
    struct kv_handle row; /* the key's row, if the window has a key */
    bool gone;            /* MR_WIN_GONE */
    uint64_t rows_done;   /* set by the caller of `read`: how many rows it does not need */
};

/* A key of a window and its number or accumulator. */
struct window_row {
    const uint8_t *key; /* valid until the store changes */
    uint32_t key_len;
    uint64_t hash;
    int64_t num;
    struct bytes acc; /* aligned to 8 bytes; valid until the store changes or is read again */
    uint64_t home;
};
/* The rows of one window, or a part of them. A zeroed struct is valid and empty. The next read
 * reuses the memory. */
struct window_rows {
    struct window_row *rows;
    size_t count, capacity;
    /* Only a store with rows on disk sets these two; the caller of `read` clears them. */
    uint64_t first;  /* how many rows come before these; at most window_id.rows_done */
    bool more;       /* further rows follow */
    uint32_t *index; /* a hash table of the rows */
    size_t index_size, index_capacity;
    struct out accs; /* memory for accumulators */
    bool failed;     /* `merge` has failed, so the accumulators are not valid */
};
void window_rows_done(struct window_rows *rows);

struct window_ops {
    /* Add a record to all windows that contain its time, are open, and have not ended for its
     * partition. Returns 0; WINDOWS_DUE if `boundary` may be earlier now;
     * WINDOWS_LATE if there is no such window, or if the time is not valid; -EINVAL if the key is
     * null or too long; -ERANGE if a number overflows; -ECANCELED if `merge` has failed. */
    int (*add)(struct window_store *store, const struct window_add *add);

    /* Return the watermark at which the task must next handle this store: close a window, report
     * early results (MR_EMIT_EVERY), or only call `advance`. INT64_MAX: never. */
    int64_t (*boundary)(struct window_store *store);
    /* Return the watermark at which the next window with content closes or is reported early;
     * INT64_MAX if there is none. */
    int64_t (*next_due)(struct window_store *store);
    /* Find the non-empty open window with the lowest closing time. Ties are broken by start, then
     * by key. Returns false if there is none, or if the watermark has not reached that time. */
    bool (*due)(struct window_store *store, int64_t watermark, struct window_id *ret);
    /* Read the rows of a window that `due` or `changed` has returned. After `changed` (`early`),
     * read only the keys with unreported changes, unless spec.top is set. Rows are ordered by key.
     * With spec.top, read the rows with the greatest numbers, in descending order, with ties
     * ordered by key. The window must not change until all its parts are read. */
    void (*read)(struct window_store *store, const struct window_id *id, bool early,
        struct window_rows *ret);
    /* Close the window that `due` has returned. */
    void (*close)(struct window_store *store, const struct window_id *id);
    /* Close all windows without content whose closing time the watermark has reached. Called when
     * `due` returns false. */
    void (*advance)(struct window_store *store, int64_t watermark);

    /* Early results. `changed` finds the first window whose unreported changes are due at this
     * watermark. With MR_EMIT_CHANGES they are always due. With MR_EMIT_EVERY they are due if the
     * watermark has passed a multiple of every_ms since the last report. `reported` marks the
     * window's changes as reported. */
    bool (*changed)(struct window_store *store, int64_t watermark, struct window_id *ret);
    void (*reported)(struct window_store *store, const struct window_id *id);
    /* Return whether there are unreported changes. The checkpoint stores the result: if it is true,
     * a restored store reports all its keys. */
    bool (*has_unreported)(const struct window_store *store);
    /* Mark all keys as changed. Called after the store was restored. */
    void (*mark_unreported)(struct window_store *store);
};

/* Create the store for the kind of window in `spec`. */
struct window_store *window_store_create(
    const struct window_spec *spec, const mr_store_decl *decl, struct undo_log *undo_log);

#endif
