/*
 * kv_table.h - the key-value table for the stores MR_STORE_KV and MR_STORE_COUNT, and for tables,
 * timers and sessions. It is a hash table in memory that can also be scanned in the order of the
 * keys' bytes.
 *
 * Every change adds an entry to the task's undo log. A table belongs to one task and is used on the
 * thread that runs the task.
 *
 *     kv_table.c       put, get and undo
 *     kv_index.c       finds the row of a key
 *     kv_changelog.c   writes the changelog and keeps it short
 *     kv_restore.c     restores the rows from the changelog
 *     kv_expire.c      drops rows whose time to live has ended
 *     kv_scan.c        keeps the rows in the order of their keys
 *     kv_query.c       reads the rows for other programs
 *     kv_spill.c       moves rows between memory and disk
 *     kv_merge.c       scans memory and disk together
 */
#ifndef PROCESSORS_STATE_TABLES_KV_TABLE_H
#define PROCESSORS_STATE_TABLES_KV_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/blocks.h"
#include "processors/state/store.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum {
    KV_TABLE_KEY_MAX = STORE_KEY_MAX,
    KV_TABLE_VALUE_MAX = (1 << 24) - 1,
    KV_LOG_PARTS = 16,
    KV_RESTORING = 16,
    KV_PREFETCH_MAX = 256,
    KV_GROUP_SUFFIX = 20, /* see kv_table.grouped */
    KV_GROUP_BOUND = 8,
};

/* A reference to a row that survives changes of the table. It becomes invalid when the row is
 * deleted, unless the deletion is undone. Indexes stay small, because those of deleted rows are
 * reused. No handle may be used after the rows were evicted. */
struct kv_handle {
    uint32_t index, generation;
};

/* The index of the hash table: see kv_index.c. */
struct kv_slot {
    uint32_t hash;
    block_ref row; /* 0: empty */
};
struct kv_index {
    struct kv_slot *slots;
    size_t size, spare;  /* slots that hashes map to; overflow slots after them */
    size_t count, limit; /* rows, and how many there can be before the index grows */
};

/* A range of the changelog. Each row belongs to the part that contains its latest record. */
struct kv_log_part {
    int64_t begin; /* the records of the part are at this offset or later */
    size_t rows;   /* number of rows that belong to the part */
    size_t bytes;  /* size of all its records */
};

/* The part of the changelog that a restart reads. kv_changelog.c explains how it is kept short. */
struct kv_log {
    struct kv_log_part parts[KV_LOG_PARTS]; /* a ring; parts[0] is unused */
    uint8_t first, last;                    /* the oldest and the newest part */
    size_t bytes;                           /* size of all parts */
    size_t short_bytes;                     /* no rewriting while the changelog is this small */
    block_ref *again;                       /* old rows that this write batch writes again */
    size_t again_count, again_capacity;
    size_t saved;      /* rewrite budget carried over for a large old row */
    size_t saved_next; /* the next value of `saved`, unless the write batch is undone */
};

/* A changelog record whose row is not in the index yet: see kv_restore.c. */
struct kv_restoring {
    int64_t offset;
    uint32_t hash;
    block_ref row;
};

/* A range of keys without rows: see kv_merge.c. */
struct kv_gap {
    bool exists, endless;
    struct out low, high;
};

struct disk_cursor;
struct kv_leaf;
struct kv_age;
struct store_spill;

struct kv_table {
    struct state_store store; /* must be the first member */
    int64_t ttl_ms;           /* 0: rows live for ever */
    int64_t now;              /* the greatest time for which rows were dropped */
    size_t count;             /* rows in memory, including deleted ones that are still needed */
    struct blocks rows;       /* the memory of the rows: see kv_row.h */
    struct kv_index index;
    size_t row_bytes;    /* size of the changelog, if it had one record for each row */
    uint64_t generation; /* incremented by every change: open scans then seek again */

    struct kv_place *places; /* maps handles to rows; NULL until there is a handle */
    size_t place_count, place_capacity;
    uint32_t free_place; /* 1 + index of the first unused entry of `places`, or 0 */

    block_ref *dirty; /* rows changed in this write batch, in the order of first change */
    size_t dirty_count, dirty_capacity;
    struct out before; /* old contents of rows that were overwritten, for undo */
    struct kv_log log;
    struct kv_restoring restoring[KV_RESTORING]; /* a ring */
    size_t restoring_first, restoring_count;

    struct kv_leaf *leaves; /* the rows in the order of their keys; NULL until there is a scan */
    size_t leaf_count, leaf_capacity;

    struct kv_age *ages; /* the times of the rows in each chunk of `rows` */
    size_t age_count, age_capacity;

    struct store_spill *spill; /* the rows on disk; NULL: all rows are in memory */
    size_t unsaved;            /* about how many rows have changed since the last flush */
    struct kv_gap gap;
    /* Set by the owner: each key is the name of a group (spill.h) and KV_GROUP_SUFFIX bytes, and
     * each bound of a scan is such a name and KV_GROUP_BOUND bytes. Most scans skip the disk. */
    bool grouped;
};

struct kv_table *kv_table_create(int64_t ttl_ms, struct undo_log *undo_log);
void kv_table_init(struct kv_table *table, struct undo_log *undo_log);
/* Free the table. The undo log must have no entries for this table. Accepts a zeroed table. */
void kv_table_done(struct kv_table *table);

/* Return the value of `key`, aligned to 8 bytes; data is NULL if the key does not exist or if its
 * time to live has ended at `now`. The result is valid until the key changes or the write batch
 * ends. */
struct bytes kv_table_get(struct kv_table *table, struct bytes key, int64_t now);
/* Load the rows of up to KV_PREFETCH_MAX keys into the cache, because they will probably be used
 * soon. Keys can be null, or missing in the table. */
void kv_table_prefetch(const struct kv_table *table, const struct bytes *keys, size_t count);
/* Look up a key in a table without a time to live. Returns its value; data is NULL if the key does
 * not exist. *ret is for kv_table_change, and is valid until the table changes. */
struct bytes kv_table_find(struct kv_table *table, struct bytes key, struct kv_slot **ret);
/* Set the row that kv_table_find has found. row->value must be valid and not null. */
void kv_table_change(struct kv_table *table, struct kv_slot *slot, const struct store_row *row);
/* Set a row, or delete it if row->value.data is NULL. Key and value may point into this table.
 * Returns -EINVAL if the key is null or too long, or if the value is too long. */
int kv_table_put(struct kv_table *table, const struct store_row *row) MUST_CHECK;
/* Add `delta` to the count of at->key, and store the sum in *ret. A row that is missing or has
 * expired at `now` counts as 0. at->value is not used. Counts are 8 bytes, big-endian. Returns
 * -ERANGE if the count overflows, or -EINVAL as kv_table_put does. */
int kv_table_add(struct kv_table *table, const struct store_row *at, int64_t delta, int64_t now,
    int64_t *ret) MUST_CHECK;

/* Return a handle of the row with this key, which must exist. */
struct kv_handle kv_table_handle(struct kv_table *table, struct bytes key);
/* Find the row of a handle. Returns false if the row has been deleted. */
bool kv_table_row(const struct kv_table *table, struct kv_handle handle, struct store_row *ret);

/* Prefetch what kv_table_row reads for a handle. Call it twice: without `row` for the entry in
 * `places`, then with `row` for the row itself. */
void kv_table_prefetch_handle(const struct kv_table *table, struct kv_handle handle, bool row);

/* A scan in progress. It continues after changes of the table, but must not be used after an undo,
 * or after the end of a write batch that has changed the table. */
struct kv_scan {
    struct kv_table *table;
    struct bytes from; /* the lower bound; if `begun`, the key of the last row that was returned */
    struct bytes end;  /* the scan ends before this key; data NULL: there is no upper bound */
    bool begun;
    size_t leaf, at; /* the next row, as of `generation`: a leaf, and an index in the leaf */
    uint64_t generation;
    int64_t now; /* rows whose time to live has ended at this time are left out */
    /* with rows on disk: */
    struct disk_cursor *cursor; /* NULL before the first row, and after the last one in the map */
    struct store_row stored;    /* the row at the cursor */
    bool stored_taken, ended;
};
/* Start to scan the keys from `low` (data NULL: from the first key) up to, but not including,
 * `high`. The bytes of both must stay valid. */
void kv_scan_begin(
    struct kv_scan *scan, struct kv_table *table, struct bytes low, struct bytes high, int64_t now);
/* Return the first row after the last one that was returned. Returns false at the end. The row is
 * valid until the next call. */
bool kv_scan_next(struct kv_scan *scan, struct store_row *ret);
/* End a scan, which is needed if the table has rows on disk. Accepts a zeroed or ended scan. */
void kv_scan_end(struct kv_scan *scan);

/* Make a row that a scan has returned as valid as the result of kv_table_get, by loading it. */
void kv_table_pin(struct kv_table *table, struct store_row *row);

/* Drop rows whose time to live has ended at `time`. Some may be left for later calls. The undo log
 * must have no entries for this table. */
void kv_table_expire(struct kv_table *table, int64_t time);

/* Read rows for a query (store_read.h), and pass each of them to `each`, with `context`. */
typedef void kv_query_fn(struct store_read *read, const struct store_row *row, void *context);
void kv_table_query(
    struct kv_table *table, struct store_read *read, kv_query_fn *each, void *context);

/* ---- changelog: a record holds the key and the value; a null value deletes the key ----------- */

/* See struct store_ops. */
void kv_table_each_change(struct kv_table *table, store_row_fn *each, void *context);
void kv_table_clear_changes(struct kv_table *table);
int64_t kv_table_changelog_start(const struct kv_table *table);
/* Apply a changelog record whose offset is not known. */
int kv_table_restore(struct kv_table *table, const struct store_row *row) MUST_CHECK;

#endif
