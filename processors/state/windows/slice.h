/*
 * slice.h - the values of all keys in one slice of time: a hash table. windows.h says how slices
 * make up windows.
 *
 * A value is a number or an accumulator. A slice has a few memory blocks however many keys it has,
 * so it is freed quickly; only each accumulator has a block of its own.
 */
#ifndef PROCESSORS_STATE_WINDOWS_SLICE_H
#define PROCESSORS_STATE_WINDOWS_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/store.h"
#include "processors/state/windows/window_value.h"
#include "protocol/base/bytes.h"

struct slice_acc {
    uint32_t len, capacity;
    uint8_t data[]; /* aligned to 8 bytes */
};

struct slice_entry {
    uint64_t hash;
    union {
        int64_t number;
        struct slice_acc *acc;
    };
    uint64_t key_at;
    uint32_t key_len;
    /* The first window in which the value counts, as a window number: see windows.h. If `from` is
     * not 0, the entry is called a partial value. */
    uint16_t from;
    bool dirty;     /* in the `dirty` list of this write batch */
    uint8_t stored; /* ENTRY_*; kept up to date only in a store that has a map on disk */
};

/* How an entry relates to its row on disk. */
enum { ENTRY_NEW, ENTRY_STORED, ENTRY_CHANGED };

/* The last change of an entry, for early results. It is also an element of a list that has the
 * entries of the slice in the order of their last change. */
struct slice_change {
    uint64_t epoch;        /* see window_report.c; 0: not in the list */
    uint32_t newer, older; /* 1 + index of the entry, or 0 */
};

struct windows;

struct slice {
    int64_t start;
    struct windows *owner;
    bool accs;        /* the values are accumulators */
    bool has_partial; /* some entries are partial values */
    bool dropped;     /* no open window contains the slice */
    bool in_block;    /* a struct window_block describes the slice */
    struct slice_entry *entries;
    size_t count, capacity;
    uint8_t *keys;
    size_t keys_len, keys_capacity;
    uint32_t *index; /* hash table: 1 + index of the entry, or 0 */
    size_t index_size;
    size_t acc_bytes;     /* memory of the accumulators */
    size_t counted_bytes; /* the part of the store's `bytes` that belongs to this slice */
    /* The record key hashes of each entry (see store.h). NULL: all are HOME_ROW_KEY. */
    uint64_t *homes;

    /* Early results, used by window_report.c. */
    struct slice_change *changes; /* one for each entry; NULL if there are no early results */
    uint32_t newest;              /* 1 + index of the entry that changed last, or 0 */
    bool pending;
    int64_t report_end;

    /* Changelog, used by window_changelog.c. */
    int64_t log_offset;   /* all changelog records of the slice are at this offset or later */
    int64_t rewrite_from; /* end of the changelog when the rewriting of the entries began */
    uint32_t rewrite_left;

    /* The rows on disk: see spill/slice_spill.h. */
    struct slice_stored {
        uint64_t rows;      /* a lower bound of their number; 0 only if there are none */
        uint64_t rows_seen; /* by the rewriting of the changelog */
        uint64_t epoch;     /* of the last change of an entry that is no longer in memory */
        uint64_t listed;    /* the greatest epoch in the list of changes on disk; 0: none */
    } stored;
};

/* Create an empty slice. With `accs`, its values are accumulators. With `changes`, it tracks the
 * last change of each entry. */
struct slice *slice_create(int64_t start, bool accs, bool changes);
void slice_destroy(struct slice *slice);
/* Free all entries. */
void slice_clear(struct slice *slice);
/* Return how much memory the slice takes. */
size_t slice_bytes(const struct slice *slice);

static inline struct bytes slice_key(const struct slice *slice, const struct slice_entry *entry)
{
    return bytes_of(slice->keys + entry->key_at, entry->key_len);
}
static inline struct bytes slice_acc(const struct slice_entry *entry)
{
    return bytes_of(entry->acc->data, entry->acc->len);
}

/* Return the index of the key's entry that counts from window `from` on, or -1. */
int64_t slice_find(const struct slice *slice, struct bytes key, uint64_t hash, uint16_t from);
/* Return the index of the key's partial value with the lowest `from` that is greater than `after`,
 * or -1. */
int64_t slice_next_partial(
    const struct slice *slice, struct bytes key, uint64_t hash, uint16_t after);
/* Return the index of the key's entry with the lowest `from`, or -1. */
static inline int64_t slice_first_of_key(const struct slice *slice, struct bytes key, uint64_t hash)
{
    int64_t slot = slice_find(slice, key, hash, 0);
    return slot >= 0 ? slot : slice_next_partial(slice, key, hash, 0);
}
/* Return the index of the entry with the same key and the next higher `from`, or -1. */
static inline int64_t slice_next_of_key(const struct slice *slice, int64_t slot)
{
    const struct slice_entry *entry = &slice->entries[slot];
    return slice_next_partial(slice, slice_key(slice, entry), entry->hash, entry->from);
}
/* Return the index of the key's entry that counts from window `from` on. If there is none, create
 * it with the number 0 or an empty accumulator. */
uint32_t slice_get_entry(
    struct slice *slice, struct bytes key, uint64_t hash, uint16_t from, bool *ret_created);
/* Remove the entry that was created last. */
void slice_remove_last(struct slice *slice);

/* Replace the accumulator of an entry. `acc` must not point into the slice. */
void slice_set_acc(struct slice *slice, struct slice_entry *entry, struct bytes acc);

static inline uint64_t slice_home(const struct slice *slice, uint32_t slot)
{
    return slice->homes ? slice->homes[slot] : HOME_ROW_KEY;
}
void slice_set_home(struct slice *slice, uint32_t slot, uint64_t home);

static inline struct window_value slice_value(const struct slice *slice, uint32_t slot)
{
    const struct slice_entry *entry = &slice->entries[slot];
    if (slice->accs)
        return (struct window_value){ .acc = slice_acc(entry), .home = slice_home(slice, slot) };
    return (struct window_value){ .number = entry->number, .home = slice_home(slice, slot) };
}
/* Set the value of the key's entry that counts from window `from` on. Returns its index. */
uint32_t slice_put(struct slice *slice, struct bytes key, uint64_t hash, uint16_t from,
    const struct window_value *value);

/* Record that an entry changed in `epoch`. Epochs must not decrease from call to call. */
void slice_note_change(struct slice *slice, uint32_t slot, uint64_t epoch);
/* Return the epoch of the last change in the slice; 0: none. */
static inline uint64_t slice_newest_epoch(const struct slice *slice)
{
    uint64_t newest = slice->newest ? slice->changes[slice->newest - 1].epoch : 0;
    return newest > slice->stored.epoch ? newest : slice->stored.epoch;
}

#endif
