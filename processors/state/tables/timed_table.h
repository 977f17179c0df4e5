/*
 * timed_table.h - the store MR_STORE_TIMED: for each key a list of values, each with a time.
 *
 * Values of one key are ordered by time; those with equal times stay in the order of insertion. A
 * null value means that the key has no value from its time on.
 *
 * Time to live: a value is gone ttl_ms after its time. If the store is a table, a value is gone
 * ttl_ms after the time of the next value of its key, so the newest value stays, unless it is null.
 *
 * A changelog record has the key's bytes, the time (i64) and a number that makes the row unique
 * (u32) as its key. Its value is u8 1 and the value's bytes, or u8 0 for a null value. Integers are
 * big-endian. HOME_ROW_KEY (store.h) means the row's key, without the time and the number.
 */
#ifndef PROCESSORS_STATE_TABLES_TIMED_TABLE_H
#define PROCESSORS_STATE_TABLES_TIMED_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "processors/state/store.h"
#include "processors/state/tables/row_log.h"
#include "protocol/base/tree.h"

/* A key, in a hash table with linear probing. */
struct timed_slot {
    uint32_t hash;
    row_ref root; /* the rows of the key (row_tree.h); ROW_NONE: the slot is empty */
};

struct store_spill;
struct timed_merge;

struct timed_table {
    struct state_store store; /* must be the first member */
    int64_t ttl_ms;
    bool table;
    struct row_log log;
    struct timed_slot *slots;
    size_t slot_count, key_count;
    uint64_t generation; /* incremented by every change: open scans then seek again */
    int64_t next_check;  /* no value expires before this time */
    row_ref dirty;       /* the first row of this write batch; ROW_NONE: there is none */
    /* old rows that this write batch rewrites, and the budget in bytes for rewriting */
    row_ref *again;
    size_t again_count, again_capacity, again_bytes;
    size_t short_bytes;                  /* no rewriting while the changelog is this small */
    struct out record_key, record_value; /* memory for a changelog record, or for keys of the map */
    /* The keys in the order of their bytes. The first scan of keys fills it and sets `ordered`. */
    struct tree keys;
    bool ordered;
    size_t keys_bytes;
    struct store_spill *spill; /* the rows on disk (timed_spill.h); NULL: all rows are in memory */
    struct tree copies;        /* rows that lookups have read from disk */
    size_t copy_bytes;
};

/* Create an empty table. ttl_ms must not be 0. */
struct timed_table *timed_table_create(int64_t ttl_ms, bool table, struct undo_log *undo_log);
struct state_store *timed_table_store(struct timed_table *table);

/* Add a value at row->time. Key and value may point into this table. Returns -EINVAL if the key is
 * null or too long, the value is too long, or the time is not valid; -ENOSPC if the table is full
 * (32 GiB). */
int timed_table_put(struct timed_table *table, const struct store_row *row) MUST_CHECK;
/* Return the newest value of `key` whose time is not after `time` and that has not expired at
 * `now`; data is NULL if there is none. Valid until the table changes. */
struct bytes timed_table_get(
    struct timed_table *table, struct bytes key, int64_t time, int64_t now);

/* A scan in progress. It continues after changes of the table, but must not be used after an undo
 * or the end of the write batch. The bytes of the keys that begin it must stay valid. */
struct timed_scan {
    struct timed_table *table;
    bool of_keys;
    struct bytes low, end;   /* the bounds of the keys; a scan of values has only `low` */
    int64_t from, time, now; /* the lower and the upper bound of times, and the current time */
    row_ref last;            /* the last row that was returned; ROW_NONE: none yet */
    uint64_t generation;     /* the state of the table for which the next three are valid */
    row_ref root, next;      /* value scans: the root of the key's rows, and the next row */
    struct tree_node *key;   /* key scans: the next key */
    /* with rows on disk, in place of the last five: */
    struct timed_merge *merge; /* NULL before the first row, and at the end */
    bool ended;
};
/* Scan the non-null values of one key, oldest first. Only times t with from <= t < to count. */
void timed_scan_values(struct timed_scan *scan, struct timed_table *table, struct bytes key,
    int64_t from, int64_t to, int64_t now);
/* Scan the keys from `low` up to, but not including, `high` (data NULL: no bound), in the order of
 * their bytes, each with the value that timed_table_get returns for `time`. */
void timed_scan_keys(struct timed_scan *scan, struct timed_table *table, struct bytes low,
    struct bytes high, int64_t time, int64_t now);
/* Return the first row after the last one that was returned. Returns false at the end. The row is
 * valid until the next call. */
bool timed_scan_next(struct timed_scan *scan, struct store_row *ret);
/* End a scan before its last row, which is needed if the table has rows on disk. Accepts a zeroed
 * or ended scan. */
void timed_scan_end(struct timed_scan *scan);

/* ---- shared by the files timed_*.c ----------------------------------------------------------- */

static inline struct timed_table *timed_table_of(struct state_store *store)
{
    return container_of(store, struct timed_table, store);
}
/* Count a change, and update store.bytes. */
void timed_changed(struct timed_table *table);

/* Return the slot of a key, or the empty slot where it belongs. */
struct timed_slot *timed_find(const struct timed_table *table, struct bytes key);
/* Return the slot of a key, or an empty slot for timed_add_row. */
struct timed_slot *timed_find_or_add(struct timed_table *table, struct bytes key);
/* Add a row to the log and to the rows of its key. Returns ROW_NONE if the log is full. */
row_ref timed_add_row(struct timed_table *table, struct timed_slot *slot,
    const struct store_row *row, uint32_t number, int64_t offset);
/* Remove all rows from memory. */
void timed_remove_all(struct timed_table *table);
/* Return the row whose value timed_table_get returns, or ROW_NONE. */
row_ref timed_find_row(
    const struct timed_table *table, struct bytes key, int64_t time, int64_t now);
/* Return whether the time to live of a row has ended. `next` is the next row of its key. */
bool timed_is_gone(const struct timed_table *table, row_ref row, row_ref next, int64_t now);

/* Maintain table->keys: add one key, remove one key, or free all keys. */
void timed_keys_add(struct timed_table *table, struct bytes key);
void timed_keys_remove(struct timed_table *table, struct bytes key);
void timed_keys_done(struct timed_table *table);
/* Return the first key in memory from `key` on, or after it; its data is NULL if there is none. */
struct bytes timed_key_from(struct timed_table *table, struct bytes key, bool after);

/* Pass a row to `each` as a changelog record. */
void timed_write_record(struct timed_table *table, const struct store_row *row, uint32_t number,
    store_row_fn *each, void *context);

/* The cursor of a query: see timed_query.c. */
enum { TIMED_CURSOR_PLACE, TIMED_CURSOR_TIME, TIMED_CURSOR_NUMBER };
/* Return the rank of a key in a query of the rows in memory. */
uint64_t timed_place_of(struct bytes key);
/* Pass a row to a query. */
void timed_return_row(struct store_read *read, const struct store_row *row);

/* See struct store_ops. */
void timed_each_change(struct state_store *store, store_row_fn *each, void *context);
void timed_clear_changes(struct state_store *store);
int timed_restore(struct state_store *store, const struct store_row *record, int64_t offset);
int64_t timed_changelog_start(const struct state_store *store);
void timed_query(struct state_store *store, struct store_read *read);

#endif
