/*
 * disk_map.h - an ordered map from bytes to bytes on disk, which holds the rows of one store.
 *
 * Keys are ordered like memcmp; a key comes before the longer keys that begin with it. A store that
 * needs several orders (rows by key, rows by time) gives the keys of each a first byte of its own.
 *
 * A store may read its map at any time. It writes only in store_ops.flush (store.h), and all writes
 * of a flush take effect at once. A read during a flush does not see the writes of that flush.
 *
 * ERRORS
 *   No function returns an error. After the first failure (damage, I/O, a full disk) all maps of
 *   the task look empty and ignore writes. The task notices this before anything is committed or
 *   shown, and starts again without the files. So a store never sees wrong bytes, but it must
 *   survive that rows are suddenly missing: it calls disk_map_fail instead of CHECK, and its loops
 *   must end.
 */
#ifndef PROCESSORS_STATE_DISK_DISK_MAP_H
#define PROCESSORS_STATE_DISK_DISK_MAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"

enum {
    DISK_KEY_MAX = 2 * 65536 + 256, /* two keys of a store, and prefixes; the empty key is valid */
    DISK_VALUE_MAX = 256 << 20,     /* the empty value is valid */
};

struct disk_map;
struct disk_cursor;

/* The keys from `low` up to, but without, `high`. data NULL: there is no such bound. */
struct disk_range {
    struct bytes low, high;
};

/* ---- reading --------------------------------------------------------------------------------- */

/* Return the value of a key; its data is NULL if there is none. It is valid until the next
 * disk_map_get of this map, or the end of the next flush. A missing key costs much less than one
 * that exists, and either costs less than a cursor. */
struct bytes disk_map_get(struct disk_map *map, struct bytes key);
/* Return what disk_map_set_meta stored; its data is NULL if the map is new. It is valid until the
 * next disk_map_set_meta. */
struct bytes disk_map_meta(struct disk_map *map);

/* Open a cursor before the first entry of a range, or after the last one if `backward`. The bounds
 * are copied. Any number of cursors can be open. All must be closed before the flush that opened
 * them returns, and before the next flush or the store's end. Give both bounds where you can: a
 * cursor has to step over entries that were deleted lately. */
struct disk_cursor *disk_cursor_open(struct disk_map *map, struct disk_range range, bool backward);
/* Move to the next entry in the cursor's direction. Returns false at the end. The bytes are valid
 * until the cursor moves or is closed. */
bool disk_cursor_next(struct disk_cursor *cursor, struct bytes *ret_key, struct bytes *ret_value);
/* Accepts NULL. */
void disk_cursor_close(struct disk_cursor *cursor);

/* ---- writing, in a flush --------------------------------------------------------------------- */

/* Writes may come in any order: the map copies and sorts them. Of two writes of a key, the later
 * one counts. No write reads the disk, and deleting a missing key is no error. */
void disk_map_put(struct disk_map *map, struct bytes key, struct bytes value);
void disk_map_delete(struct disk_map *map, struct bytes key);
/* Delete what earlier flushes wrote in a range. The puts of this flush stay, whether they come
 * before or after this call. The cost does not depend on the number of entries, but each range
 * slows reads down a little for some time: use it for few, large ranges. */
void disk_map_delete_range(struct disk_map *map, struct disk_range range);
/* Store what the store needs to continue from this map after a restart: counts, the changelog
 * offsets that it tracks, and so on. It is written with every flush, so keep it small. */
void disk_map_set_meta(struct disk_map *map, struct bytes meta);

/* ---- errors ---------------------------------------------------------------------------------- */

/* Report that the map holds something that the store can't have written, or lacks something. */
void disk_map_fail(struct disk_map *map);
bool disk_map_has_failed(const struct disk_map *map);

#endif
