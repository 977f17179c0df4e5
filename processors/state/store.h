/*
 * store.h - the common interface of all stores of a task.
 *
 * A store keeps state in memory. Its changes are written as records of a changelog topic, from
 * which a later task restores it. A store belongs to one task and is used on the thread that runs
 * the task. Every change adds an entry to the task's undo log.
 *
 * Each kind of store begins with a `struct state_store`, so that the task treats all kinds alike:
 *
 *     store                                kinds                                     file
 *     kv_table                             MR_STORE_KV, MR_STORE_COUNT, tables       kv_table.h
 *     timed_table                          MR_STORE_TIMED                            timed_table.h
 *     windows, sessions, slides            MR_STORE_WINDOW* by the kind of window    window_store.h
 *     timers                               the timers of the task                    timers.h
 *
 * STATE ON DISK
 *   When the state of a task outgrows its memory, the task gives each store a map on disk
 *   (`attach`), and from then on calls `flush` and `evict` from time to time. Memory is then a
 *   cache and a write buffer over the map. These three are called only between two write batches,
 *   when the undo log is empty and no scan is open; this includes between two calls of `restore`,
 *   and while the rows of a window are passed to the plugin over several write batches. The undo
 *   log never touches the map.
 *   After a restart, a new store is attached to the map of some earlier flush, and `restore` gets
 *   only the changelog records that came after that flush. The task keeps these in the changelog.
 *   The map can be lost, so `each_change` and `changelog_start` cover the rows on disk, too.
 */
#ifndef PROCESSORS_STATE_STORE_H
#define PROCESSORS_STATE_STORE_H

#include <stddef.h>
#include <stdint.h>

#include "processors/state/undo_log.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum { STORE_KEY_MAX = 65536 };

/*
 * `home` holds the hashes of the record key to which a row belongs: if the input topic gets more
 * partitions, the row moves to the task that gets the records with this key. Most rows have the
 * record key as their own key. Their hashes are not stored, but computed when needed.
 */
#define HOME_ROW_KEY UINT64_C(0) /* the record key is the key of the row */
#define HOME_NONE    UINT64_C(1) /* there was no record key: the row stays with its task */
/* Any other value packs bit 63, the 31 bits of murmur2 that Kafka's Java client uses, and
 * CRC-32. */

/* A row, as a record of the changelog holds it. */
struct store_row {
    struct bytes key, value; /* value.data NULL: the row is deleted */
    int64_t time;            /* the processor's time at the change: see millrace/processor.h */
    uint64_t home;
};

typedef void store_row_fn(void *context, const struct store_row *row);

struct disk_map;
struct store_ops;
struct store_read;

struct state_store {
    const struct store_ops *ops;
    struct undo_log *undo_log;
    size_t bytes;        /* memory in use */
    size_t dirty_bytes;  /* approximate size of this write batch's changelog records */
    int64_t log_next;    /* set by the task: end of the changelog when the write batch began */
    size_t filter_bytes; /* set by the task: memory besides `bytes` for a filter of keys on disk */
};

struct store_ops {
    /* Free everything. The undo log must have no entries for the store. */
    void (*destroy)(struct state_store *store);
    /* Call `each` with the row of every change of this write batch, in the order of first change.
     * It may also pass unchanged old rows, which are then written again, so that the start of the
     * changelog is no longer needed. */
    void (*each_change)(struct state_store *store, store_row_fn *each, void *context);
    /* Forget which rows have changed, at the end of a write batch. Called before undo_log_discard,
     * or after undo_log_rollback(undo_log, 0). */
    void (*clear_changes)(struct state_store *store);
    /* Apply the changelog record at `offset`. Called for every record, oldest first, before the
     * first change. Returns -EBADMSG if this store can't have written the record. */
    int (*restore)(struct state_store *store, const struct store_row *row, int64_t offset);
    /* Return the first changelog offset that is needed to restore the store; INT64_MAX if it has no
     * rows. */
    int64_t (*changelog_start)(const struct state_store *store);
    /* Drop the rows whose time to live has ended at `time`. Called between two write batches, when
     * the undo log is empty. NULL: the store has no time to live. */
    void (*expire)(struct state_store *store, int64_t time);
    /* Read rows for a query: see store_read.h. */
    void (*read)(struct state_store *store, struct store_read *read);
    /* Prefetch the rows of these keys into the CPU cache, because they will probably be used soon.
     * A key may be null, or missing from the store. This member is NULL if the store can't
     * prefetch. */
    void (*prefetch)(const struct state_store *store, const struct bytes *keys, size_t count);
    /* Return the part of a changelog key that is the row's own key (see HOME_ROW_KEY). Its data is
     * NULL if the row has no key. If this member is NULL, the whole changelog key is the row's
     * key. */
    struct bytes (*own_key)(struct bytes changelog_key);

    /* The next three are NULL if this kind of store stays in memory. See STATE ON DISK. */

    /* Start to use `map`, which outlives the store. Called at most once. If the map is new
     * (disk_map_meta), all rows of the store count as changed. Otherwise the store is new, and
     * continues from the flush that wrote the map. Returns -EBADMSG if it can't. */
    int (*attach)(struct state_store *store, struct disk_map *map);
    /* Write what has changed since the last flush into the map, and call disk_map_set_meta. */
    void (*flush)(struct state_store *store);
    /* Free rows until `bytes` is at most `keep`, or as low as it can be. It is fine to free them
     * all. Called only right after a flush has been committed, so no row has changed. */
    void (*evict)(struct state_store *store, size_t keep);
};

#endif
