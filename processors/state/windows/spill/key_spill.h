/*
 * key_spill.h - keeps keys in a map on disk for the stores whose windows belong to one key each:
 * sessions.h and slides.h. See STATE ON DISK in store.h.
 *
 * A key is in memory with all its windows, or only on disk. It is "taken" from disk when it gets a
 * record, or when its turn comes in one of the queues below. So the store finds the next window in
 * memory as it always does, after it has taken the keys whose windows may come before that one. An
 * eviction drops all keys from memory.
 *
 * The map has these orders. Each key of the map is u8 tag | i64 time | key.
 *
 *     tag               time                                  has
 *     KEYS_ROWS         a hash of the key                     all keys, with their content
 *     KEYS_CLOSING      when the first window closes, start   the keys with open windows
 *     KEYS_EXPIRING     when the key is no longer needed      all other keys
 *     KEYS_UNREPORTED   the hash                              the keys with unreported changes
 */
#ifndef PROCESSORS_STATE_WINDOWS_SPILL_KEY_SPILL_H
#define PROCESSORS_STATE_WINDOWS_SPILL_KEY_SPILL_H

#include <xxhash.h>

#include "processors/state/disk/disk_map.h"
#include "processors/state/tables/key_queue.h"
#include "processors/state/windows/slice.h"
#include "processors/state/windows/spill/bookmarks.h"
#include "processors/state/windows/window_store.h"

enum { KEYS_ROWS = 1, KEYS_CLOSING, KEYS_EXPIRING, KEYS_UNREPORTED };

/* The entries that a key has in the orders besides KEYS_ROWS. */
struct key_times {
    int64_t time, start;
    bool open; /* `time` is the closing time of the first window; otherwise the key expires then */
    bool unreported;
};

struct spilled_key {
    struct bytes key;
    struct bytes content; /* defined by the store; aligned to 8 bytes when it is read */
    uint64_t home;
    struct key_times times;
    /* Set when it is read: which of its results have yet to be reported early. */
    enum { REPORT_AS_STORED, REPORT_NONE, REPORT_ALL } report;
};

typedef void spilled_key_fn(void *context, const struct spilled_key *key);

struct key_spill_ops {
    /* Put a key into memory. Returns false if the store can't have written it. */
    bool (*load)(struct window_store *store, const struct spilled_key *key);
    /* Call `each` for all keys in memory that are still needed. */
    void (*each)(struct window_store *store, spilled_key_fn *each, void *context);
    /* Pass the windows of a key to a query. `stored` is NULL unless the key is on disk. Returns
     * false if the effort is used up before the last window. */
    bool (*query)(struct window_store *store, struct bytes key, const struct spilled_key *stored,
        struct store_read *read);
    /* `load` is a change: it is undone, and the changelog gets it. The changelog also says which
     * results were reported. */
    bool logs_loads;
};

/* A position in one order of the map. */
struct spill_queue {
    uint8_t tag;
    struct out from; /* all entries before this key of the map are dealt with */
    bool known;      /* `from` is the next entry, and `first` its time */
    int64_t first;   /* INT64_MAX: there is none */
};

struct key_spill {
    struct window_store *store;
    const struct key_spill_ops *ops;
    struct disk_map *map;
    uint64_t rows;         /* keys in the map */
    uint64_t last_written; /* keys that the last flush wrote */
    /* Each row has the number of the flush that wrote it. These are the numbers of the last flush,
     * of the last one before a restart, and of the last one before key_spill_mark_unreported. */
    uint64_t flushes, restarted, marked;

    /* The set of keys for which memory counts instead of the map, with their homes. */
    struct slice *taken;
    struct taken_row { /* for each of them, what the map has */
        struct key_times times;
        uint64_t hash; /* of the row, to notice changes; 0: it must be written again */
        bool exists;
        bool visited; /* by the current flush */
    } * taken_rows;
    size_t taken_capacity;

    struct spill_queue closing, expiring, unreported;
    struct spill_queue marking;   /* the rows that are unreported because all keys were marked */
    struct spill_queue rewriting; /* the rows that must be written to the changelog again */
    struct out key, value;        /* memory for encoding */

    /* key_query.c: the keys in memory as keys of KEYS_ROWS, sorted; `sorted` is NULL if not
     * known */
    struct out listed;
    struct bytes *sorted;
    size_t sorted_count;
    struct bookmarks bookmarks;
};

/* Return the place of a key in the order of early results. */
static inline int64_t key_spill_order(struct bytes key)
{
    return (int64_t)(XXH3_64bits(key.data, key.len) >> 1);
}

/* Begin to use a map. *ret_meta is what the store gave to the map's last flush; its data is NULL if
 * the map is new. Returns NULL if the map's meta data is not valid. */
struct key_spill *key_spill_create(struct window_store *store, const struct key_spill_ops *ops,
    struct disk_map *map, struct bytes *ret_meta);
void key_spill_destroy(struct key_spill *spill); /* accepts NULL */
/* Return the memory in use; 0 for NULL. */
size_t key_spill_bytes(const struct key_spill *spill);
/* Write the keys in memory that have changed to the map, with `meta`. Returns true if the store
 * must drop its keys at once, which is so for a new map: tracking all of them would take much
 * memory. */
bool key_spill_flush(struct key_spill *spill, struct bytes meta);
/* Note that the store drops all its keys, after a flush. Returns whether the map has other keys. */
bool key_spill_evict(struct key_spill *spill);

/* Take a key that is not in memory. Returns false if it is not on disk either. While `restoring`, a
 * store that logs its loads is about to replace the key, which is therefore not loaded. */
bool key_spill_take(struct key_spill *spill, struct bytes key, bool restoring);

/* The next four accept NULL for a store without a map. */

/* Like key_queue_due for the store's queue, after taking the keys whose windows may come first. */
bool key_spill_find_due(
    struct key_spill *spill, struct key_queue *memory, int64_t watermark, struct key_window *ret);
/* Like key_queue_next, but with the windows on disk, for which it gives a lower bound. */
int64_t key_spill_next_due(struct key_spill *spill, struct key_queue *memory, int64_t until);
/* Take some keys with unreported changes, if one of them may come before the first key of the
 * store's queue, which is ordered by key_spill_order. Returns false if there is none. */
bool key_spill_take_unreported(struct key_spill *spill, struct row_queue *memory);
/* Return whether keys on disk may have unreported changes. */
bool key_spill_has_unreported(struct key_spill *spill);

/* Mark all results on disk as unreported. */
void key_spill_mark_unreported(struct key_spill *spill);

/* Begin a pass over all keys on disk, to write them to the changelog again. */
void key_spill_begin_rewrite(struct key_spill *spill);
/* Take the next keys of the pass, of about `bytes` in all, and pass each to `each`, which may be
 * NULL. Returns true when the pass has ended. */
bool key_spill_rewrite(struct key_spill *spill, size_t bytes, spilled_key_fn *each, void *context);

/* Read rows for a query. ops->query may use read->cursor.at[1], which is 0 for each new key. */
void key_spill_query(struct key_spill *spill, struct store_read *read);

/* ---- for key_query.c ------------------------------------------------------------------------- */

/* Return the key of a key's row in the map. It is in spill->key. */
struct bytes key_spill_row_key(struct key_spill *spill, struct bytes key);
/* Decode a row. Returns false if its data is NULL, or if it is not valid. */
bool key_spill_read_row(
    struct key_spill *spill, struct bytes key, struct bytes row, struct spilled_key *ret);
bool key_spill_is_taken(const struct key_spill *spill, struct bytes key);

#endif
