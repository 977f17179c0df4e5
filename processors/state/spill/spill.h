/*
 * spill.h - the rows of a store in its map on disk (see STATE ON DISK in store.h), for all stores
 * whose rows have a key, a value, a time and a home. It drops the rows that have expired, and keeps
 * the changelog in proportion to the state. It needs no memory for each row, and a write needs no
 * read.
 *
 * The store itself keeps what has changed since the last flush. Its rows in memory hide those with
 * the same keys here.
 *
 *     spill.c          reads and flushes rows
 *     spill_expire.c   deletes expired rows from the map
 *     spill_log.c      keeps the changelog short
 *     spill_filter.c   knows which groups of keys have no rows
 *     spill_query.c    remembers where queries continue
 */
#ifndef PROCESSORS_STATE_SPILL_SPILL_H
#define PROCESSORS_STATE_SPILL_SPILL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/disk/disk_map.h"
#include "processors/state/store.h"
#include "processors/state/store_read.h"

/* The keys of the rows in the map begin with this byte. Other first bytes are the store's. */
enum { SPILL_ROWS = 0 };

struct store_spill;

struct spill_spec {
    int64_t ttl_ms; /* a row expires this long after its time; 0: never */
    /* Keys that differ only in this many last bytes form a group, which is named by the other
     * bytes. No such name may begin with another one. 0: there are no groups. */
    size_t group_suffix;
    /* The rows of a group are versions of a value, oldest first. A row expires ttl_ms after the
     * time of the next one; the last one only if its value is null. */
    bool versions;
    size_t short_bytes; /* no rows are written again while the changelog is this small */
};

/* Start to use a map, which is new or was written with the same spec. Returns -EBADMSG if its meta
 * data is not valid. */
int spill_open(struct state_store *store, struct disk_map *map, const struct spill_spec *spec,
    struct store_spill **ret) MUST_CHECK;
void spill_close(struct store_spill *spill); /* accepts NULL */
struct disk_map *spill_map(const struct store_spill *spill);

/* ---- reading: expired rows can still be there ------------------------------------------------ */

/* Find a row. Its value is valid until the next read of the map by key. */
bool spill_get(struct store_spill *spill, struct bytes key, struct store_row *ret);
/* Open a cursor for spill_next_row. Close it with disk_cursor_close. */
struct disk_cursor *spill_open_cursor(
    struct store_spill *spill, struct disk_range range, bool backward);
/* Read the next row, which is valid until the cursor moves. Returns false at the end, and for a
 * NULL cursor. */
bool spill_next_row(struct store_spill *spill, struct disk_cursor *cursor, struct store_row *ret);
/* Return false if a group certainly has no rows. This is much faster than a cursor. It uses a
 * filter of at most store->filter_bytes. */
bool spill_may_have_group(struct store_spill *spill, struct bytes group);
/* Return a time that no row is newer than. */
int64_t spill_newest(const struct store_spill *spill);

/* ---- flushing and expiry --------------------------------------------------------------------- */

/* Begin a flush of about `rows` rows, and delete expired rows in proportion to that. */
void spill_begin_flush(struct store_spill *spill, size_t rows);
/* Write a row, or delete its key if it has expired. A null value is stored as such. */
void spill_put(struct store_spill *spill, const struct store_row *row);
void spill_delete(struct store_spill *spill, struct bytes key);
void spill_end_flush(struct store_spill *spill);

/* Note that the rows whose time to live has ended at `time` are no longer needed. */
void spill_expire(struct store_spill *spill, int64_t time);
/* Return the time of the last spill_expire; INT64_MIN if there was none. */
int64_t spill_now(const struct store_spill *spill);

/* ---- the changelog --------------------------------------------------------------------------- */

/* Return the approximate size of a row's record in the changelog. */
static inline size_t spill_record_size(const struct store_row *row)
{
    enum { OVERHEAD = 24 };
    return OVERHEAD + row->key.len + row->value.len;
}

/* Note changelog records of `bytes` bytes at `offset` or later, whose rows are not newer than
 * `time`. The store notes every record that it restores or commits, except those of spill_rewrite,
 * and those that it needed before it got a new map. */
void spill_note_records(struct store_spill *spill, int64_t offset, size_t bytes, int64_t time);
/* Write a row to the changelog, unless its key has changed since the last flush. Returns whether it
 * did. */
typedef bool spill_rewrite_fn(void *context, const struct store_row *row);
/* If the changelog is too long, pass the next rows in the order of their keys to `write`. Call it
 * in each_change. */
void spill_rewrite(struct store_spill *spill, spill_rewrite_fn *write, void *context);
/* See struct store_ops. */
void spill_clear_changes(struct store_spill *spill);
int64_t spill_changelog_start(const struct store_spill *spill);

/* ---- queries --------------------------------------------------------------------------------- */

/* Where a query of all rows continues, in the order of the keys. */
struct spill_position {
    /* The cursor at which the query left the order of memory. The rows before it were returned. */
    struct state_cursor origin;
    struct bytes key;           /* the last key that was read; data NULL: none yet */
    struct state_cursor within; /* for the store: how far the rows of this key were read */
};

/* Return the position of a query. Its key is valid until spill_query_pause. */
struct spill_position spill_query_resume(
    const struct store_spill *spill, const struct store_read *read);
/* Set read->cursor so that the query continues at a position. */
void spill_query_pause(
    struct store_spill *spill, struct store_read *read, const struct spill_position *position);

#endif
