/*
 * kv_row.h - the rows of a key-value table in memory, and functions that the files kv_*.c share.
 *
 * A row is one block of memory. If a change needs another size, the row gets another block. Until
 * the write batch ends, the old block stays, because an undo may need it, and refers to the new
 * one.
 */
#ifndef PROCESSORS_STATE_TABLES_KV_ROW_H
#define PROCESSORS_STATE_TABLES_KV_ROW_H

#include <string.h>

#include "processors/state/spill/spill.h"
#include "processors/state/tables/kv_table.h"

struct kv_row {
    int64_t time;
    uint32_t value_len : 24;
    uint32_t unused : 4; /* padding bytes at the end of the block */
    uint32_t has_home : 1;
    uint32_t deleted : 1;  /* deleted in this write batch, or a tombstone; the value is there */
    uint32_t dirty : 1;    /* changed in this write batch */
    uint32_t replaced : 1; /* the row has moved to the block `successor` */
    union {
        struct {
            uint32_t part : 4;   /* index in kv_log.parts; 0: the changelog has no such row */
            uint32_t place : 28; /* index in kv_table.places, if the table has handles */
        };
        block_ref successor;
    };
    uint8_t data[]; /* record key hashes, if has_home; value, aligned to 8 bytes; key */
};

/* The values of kv_row.part in a table with rows on disk, as of the start of the write batch. */
enum {
    KV_UNLOGGED, /* the row was added in this write batch; the map may have its key */
    KV_SAVED,    /* the map agrees with the row */
    KV_CHANGED,  /* it has changed since the last flush; the map may have its key */
    KV_REPLACED, /* the same, and the map has its key */
};

static inline struct kv_row *kv_row_at(const struct kv_table *table, block_ref row)
{
    return blocks_at(&table->rows, row);
}

static inline size_t kv_row_home_size(const struct kv_row *row)
{
    return row->has_home ? sizeof(uint64_t) : 0;
}

static inline struct bytes kv_row_key(const struct kv_row *row)
{
    size_t before = kv_row_home_size(row) + row->value_len;
    return bytes_of(
        row->data + before, block_size(row) - sizeof(struct kv_row) - before - row->unused);
}

static inline struct bytes kv_row_value(const struct kv_row *row)
{
    return row->deleted ? (struct bytes){ NULL, 0 }
                        : bytes_of(row->data + kv_row_home_size(row), row->value_len);
}

static inline struct store_row kv_row_read(const struct kv_row *row)
{
    struct store_row read = { kv_row_key(row), kv_row_value(row), row->time, HOME_ROW_KEY };
    if (row->has_home)
        memcpy(&read.home, row->data, sizeof(read.home));
    return read;
}

/* Return whether the time to live of a row with this time has ended. */
static inline bool kv_time_is_gone(const struct kv_table *table, int64_t time, int64_t now)
{
    return table->ttl_ms && now >= time + table->ttl_ms;
}
static inline bool kv_row_is_gone(
    const struct kv_table *table, const struct kv_row *row, int64_t now)
{
    return kv_time_is_gone(table, row->time, now);
}

/* Return whether the table accepts a row. */
static inline bool kv_row_is_valid(const struct store_row *row)
{
    return row->key.data && row->key.len <= KV_TABLE_KEY_MAX &&
           row->value.len <= KV_TABLE_VALUE_MAX;
}

/* Return the approximate size of the row's record in the changelog. */
enum { KV_RECORD_OVERHEAD = 8 };
static inline size_t kv_record_size(const struct kv_row *row)
{
    return KV_RECORD_OVERHEAD + block_size(row) - row->unused - (row->deleted ? row->value_len : 0);
}

/* ---- kv_table.c ------------------------------------------------------------------------------ */

/* Write a row into a new block, without adding it to the table. */
block_ref kv_write_row(struct kv_table *table, const struct store_row *row);
void kv_free_row(struct kv_table *table, block_ref row);
/* Add the row in a block. `at` comes from kv_index_find, which has not found its key. */
void kv_add_row(struct kv_table *table, struct kv_slot *at, uint32_t hash, block_ref row);
/* Replace the row of a slot by that of a new block. The caller must free the old block. */
void kv_replace_row(struct kv_table *table, struct kv_slot *slot, block_ref by);
/* Remove a row permanently. */
void kv_remove_row(struct kv_table *table, block_ref row);
/* Return whether kv_overwrite can change a row to `with`, whose value is not null. */
static inline bool kv_has_size(const struct kv_row *row, const struct store_row *with)
{
    return row->value_len == with->value.len && row->has_home == (with->home != HOME_ROW_KEY);
}
/* Overwrite the time, the record key hashes and the value of a row. */
void kv_overwrite(struct kv_table *table, block_ref ref, const struct store_row *with);

/* ---- kv_index.c ------------------------------------------------------------------------------ */

uint32_t kv_hash(struct bytes key);
/* Find the slot of the row with this key. If there is none, returns false and sets *ret to the slot
 * to pass to kv_index_add. */
bool kv_index_find(
    const struct kv_table *table, struct bytes key, uint32_t hash, struct kv_slot **ret);
/* Return the slot that refers to a row. */
struct kv_slot *kv_index_slot(const struct kv_table *table, block_ref row);
/* Return the first slot that can have this hash or a greater one. */
const struct kv_slot *kv_index_from(const struct kv_table *table, uint32_t hash);
/* kv_index_prefetch prefetches the slots for a hash. Call kv_index_prefetch_row later, to prefetch
 * the row that the matching slot refers to. */
void kv_index_prefetch(const struct kv_table *table, uint32_t hash);
void kv_index_prefetch_row(const struct kv_table *table, uint32_t hash);
void kv_index_add(struct kv_table *table, struct kv_slot *slot, uint32_t hash, block_ref row);
void kv_index_remove(struct kv_table *table, struct kv_slot *slot);
void kv_index_done(struct kv_table *table);

/* ---- kv_changelog.c -------------------------------------------------------------------------- */

#define KV_LOG_NEW ((struct kv_log){ .first = 1, .last = 1, .short_bytes = 256 << 10 })
/* Note that the latest changelog record of a row is at `offset` or later. */
void kv_log_add(struct kv_table *table, block_ref ref, int64_t offset);
/* Remove the oldest parts that have no rows. */
void kv_log_drop_parts(struct kv_log *log);

/* ---- kv_restore.c ---------------------------------------------------------------------------- */

int kv_restore(struct kv_table *table, const struct store_row *row, int64_t offset) MUST_CHECK;
void kv_apply_restoring(struct kv_table *table);
/* Return the newest row with this key that is not in the index yet, or 0. */
block_ref kv_find_restoring(const struct kv_table *table, struct bytes key, uint32_t hash);
/* Put all restored rows into the index. Call it before anything else uses the rows. */
static inline void kv_finish_restore(struct kv_table *table)
{
    if (table->restoring_count)
        kv_apply_restoring(table);
}

/* ---- kv_scan.c ------------------------------------------------------------------------------- */

/* Update the sorted order of the rows, which exists only after the first scan. Call
 * kv_order_replace when a row moves to another block. */
void kv_order_add(struct kv_table *table, block_ref row);
void kv_order_replace(struct kv_table *table, block_ref row, block_ref by);
void kv_order_remove(struct kv_table *table, block_ref row);
void kv_order_done(struct kv_table *table);
/* Find the next row in memory of a scan, in the table as it is now. */
void kv_scan_seek(struct kv_scan *scan);
/* Return that row, which may be deleted or beyond the scan's end; NULL at the end of the table. To
 * pass it, increment scan->at. */
const struct kv_row *kv_scan_peek(struct kv_scan *scan);

/* ---- kv_merge.c ------------------------------------------------------------------------------ */

bool kv_merge_next(struct kv_scan *scan, struct store_row *ret);
/* Keep a row that was added or has changed out of table->gap. */
void kv_gap_note_row(struct kv_table *table, const struct kv_row *row);

/* ---- kv_spill.c ------------------------------------------------------------------------------ */

/* Load the row of a key that is not in memory. Works like kv_index_find, but leaves *ret as it is
 * if there is no such row. */
bool kv_spill_load(struct kv_table *table, struct bytes key, uint32_t hash, struct kv_slot **ret);
/* Add a copy of a row of the map, unless its key is in memory. Returns the row in memory. */
block_ref kv_spill_cache(struct kv_table *table, const struct store_row *row);
/* Return whether the map has the key of a row. */
bool kv_spill_has_key(struct kv_table *table, const struct kv_row *row);
/* Note that a row has a new changelog record at `offset` or later. */
void kv_spill_log(struct kv_table *table, struct kv_row *row, int64_t offset);
/* Write rows of the map again, if the changelog is too long. */
void kv_spill_rewrite(struct kv_table *table, store_row_fn *each, void *context);
/* Flush the table, and pass each changed or deleted row to `each`, which may be NULL. */
void kv_spill_flush_with(struct kv_table *table, store_row_fn *each, void *context);
/* See struct store_ops. */
int kv_spill_attach(struct state_store *store, struct disk_map *map);
void kv_spill_flush(struct state_store *store);
void kv_spill_evict(struct state_store *store, size_t keep);

/* ---- kv_query.c ------------------------------------------------------------------------------ */

/* See struct store_ops. */
void kv_read_rows(struct state_store *store, struct store_read *read);

/* ---- kv_expire.c ----------------------------------------------------------------------------- */

/* Include a row's time in the time range of its chunk. */
void kv_note_time(struct kv_table *table, block_ref row, int64_t time);

#endif
