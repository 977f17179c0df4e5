/*
 * timed_spill.h - a timed table with rows on disk. See STATE ON DISK in store.h, and spill.h.
 *
 * Rows never change, so memory has the rows that were added since the last flush, and the map has
 * the others. After a restore both can have the same row. The key of a row in the map is
 *     the name of its group | i64 time | u32 number
 * with big-endian integers. The name is the row's key with 255 after each zero byte, and two zero
 * bytes at its end. So the names have the order of the keys, and none begins with another one.
 */
#ifndef PROCESSORS_STATE_TABLES_TIMED_SPILL_H
#define PROCESSORS_STATE_TABLES_TIMED_SPILL_H

#include "processors/state/spill/spill.h"
#include "processors/state/tables/timed_table.h"

/* A row of memory or of the map. */
struct timed_version {
    struct store_row row;
    uint32_t number;
};

/* Return whether `a` comes before `b` among the rows of a key. */
static inline bool timed_is_before(const struct timed_version *a, const struct timed_version *b)
{
    return a->row.time != b->row.time ? a->row.time < b->row.time : a->number < b->number;
}

static inline struct timed_version timed_version_at(const struct timed_table *table, row_ref ref)
{
    const struct row *row = row_at(&table->log, ref);
    return (struct timed_version){ row_read(row), row_number(row) };
}

/* ---- timed_spill.c --------------------------------------------------------------------------- */

/* Set `to` to the name of the group of a key, and return it. */
struct bytes timed_group_name(struct out *to, struct bytes key);
/* Append a time and a number to the name of a group, and return the result. A time that is not
 * valid is replaced by the nearest bound of all valid ones. */
struct bytes timed_add_suffix(struct out *to, int64_t time, uint32_t number);
/* Return the group of a row of the map. */
struct bytes timed_group_of(const struct store_row *stored);
/* Set `to` to the key that a group has as its name, and return it. */
struct bytes timed_group_key(struct out *to, struct bytes group);
/* Convert a row of the map that has this key. */
struct timed_version timed_stored_version(const struct store_row *stored, struct bytes key);

/* Find the last row of a key, in memory or on disk, whose time is not after `time`. Its value is
 * valid until the write batch ends. */
bool timed_spill_floor(
    struct timed_table *table, struct bytes key, int64_t time, struct timed_version *ret);
/* Return whether the time to live of a row has ended at `now`. */
bool timed_spill_is_gone(struct timed_table *table, const struct timed_version *row, int64_t now);
/* Write rows of the map again, if the changelog is too long. */
void timed_spill_rewrite(struct timed_table *table, store_row_fn *each, void *context);
void timed_spill_done(struct timed_table *table);
/* See struct store_ops. */
int timed_spill_attach(struct state_store *store, struct disk_map *map);
void timed_spill_flush(struct state_store *store);
void timed_spill_evict(struct state_store *store, size_t keep);

/* ---- timed_merge.c --------------------------------------------------------------------------- */

bool timed_merge_next(struct timed_scan *scan, struct store_row *ret);
void timed_merge_query(struct timed_table *table, struct store_read *read);

#endif
