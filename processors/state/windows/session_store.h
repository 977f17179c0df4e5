/* session_store.h - the inside of the store for session windows (sessions.h). */
#ifndef PROCESSORS_STATE_WINDOWS_SESSION_STORE_H
#define PROCESSORS_STATE_WINDOWS_SESSION_STORE_H

#include "processors/state/tables/key_queue.h"
#include "processors/state/tables/kv_table.h"
#include "processors/state/tables/row_queue.h"
#include "processors/state/windows/report_clock.h"
#include "processors/state/windows/session_list.h"
#include "protocol/base/mem.h"

struct key_spill;

struct sessions {
    struct window_store base; /* must be the first member */
    struct kv_table rows;
    struct key_queue queue;
    int64_t newest; /* the greatest partition time that `add` has seen */

    struct row_queue unreported; /* the time of an item is a hash of the row's key */
    struct report_clock clock;

    struct out list; /* the next value of a row */
    struct out acc;  /* the accumulator of the session that a record joins */

    /* Keys on disk: see spill/session_spill.c. */
    struct key_spill *spill; /* NULL: the store has no map */
    size_t logged_taken;     /* how many keys were taken before this write batch */
    int64_t stored_from;     /* the first changelog offset that they need, or INT64_MAX */
    bool rewriting;          /* they are being written to the changelog again */
    int64_t rewritten_from;  /* what `stored_from` will then be */
};

static inline struct sessions *sessions_of(struct window_store *store)
{
    return container_of(store, struct sessions, base);
}

/* ---- sessions.c ------------------------------------------------------------------------------ */

/* Update the byte counts that the task reads from the store. An undo changes only those of `rows`,
 * so they are inexact until the next call. */
void sessions_count_bytes(struct sessions *sessions);
/* Add a key that has come into the table, with its list, to the queues. */
void sessions_queue_key(struct sessions *sessions, struct bytes key, struct bytes list);
/* Free all keys in memory. */
void sessions_drop_keys(struct sessions *sessions);
/* Pass the open sessions of a key to read->each. `context` is the store. */
void sessions_read_row(struct store_read *read, const struct store_row *row, void *context);

/* ---- spill/session_spill.c ------------------------------------------------------------------- */

/* See struct store_ops. */
int sessions_attach(struct state_store *store, struct disk_map *map) MUST_CHECK;
void sessions_flush(struct state_store *store);
void sessions_evict(struct state_store *store, size_t keep);
/* Write the changelog records that the table does not know of, and take old keys into the table.
 * Called before the table writes its changes. */
void sessions_log_spilled(struct sessions *sessions, store_row_fn *each, void *context);

#endif
