/*
 * slide_keys.h - the keys of the store for sliding windows, in a hash table.
 */
#ifndef PROCESSORS_STATE_WINDOWS_SLIDE_KEYS_H
#define PROCESSORS_STATE_WINDOWS_SLIDE_KEYS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/tables/kv_table.h"
#include "processors/state/windows/slide_series.h"

struct slides;

struct slide_key {
    struct slide_series series;
    struct slides *owner;
    struct slide_key *chain; /* the next key of the hash bucket */
    uint64_t hash, home;
    struct kv_handle handle;
    size_t bytes;        /* its share of store.bytes */
    uint32_t batch;      /* number of the last write batch that changed this key */
    bool changed;        /* in slides.changed */
    bool closing;        /* this write batch has closed one of the key's results */
    int64_t closed;      /* its results up to this time are closed */
    int64_t first_dirty; /* there are no dirty points before this time */
    int64_t unreported;  /* there are no results to report before this time */
    uint32_t key_len;
    uint8_t key[];
};

struct slide_place {
    struct slide_key *key; /* NULL: unused */
    uint32_t generation;   /* raised when the key is removed */
    uint32_t next_free;    /* if unused: 1 + index of the next unused entry, or 0 */
};

/* A zeroed struct is valid and empty. */
struct slide_keys {
    struct slide_key **slots;
    size_t slot_count, count;
    struct slide_place *places; /* kv_handle.index is an index in this array */
    size_t place_count, place_capacity;
    uint32_t free_place; /* 1 + index of the first unused entry of `places`, or 0 */
};

void slide_keys_done(struct slide_keys *keys);
size_t slide_keys_bytes(const struct slide_keys *keys);
/* Return a key, or NULL if it does not exist. */
struct slide_key *slide_keys_find(const struct slide_keys *keys, struct bytes key, uint64_t hash);
/* Add a key that does not exist, without points. */
struct slide_key *slide_keys_add(struct slide_keys *keys, struct bytes key, uint64_t hash);
/* Free a key and its points. */
void slide_keys_remove(struct slide_keys *keys, struct slide_key *key);

/* Return the key of a handle, or NULL if it was removed. */
static inline struct slide_key *slide_keys_get(
    const struct slide_keys *keys, struct kv_handle handle)
{
    const struct slide_place *place = &keys->places[handle.index];
    return place->generation == handle.generation ? place->key : NULL;
}
static inline struct bytes slide_key_bytes(const struct slide_key *key)
{
    return bytes_of(key->key, key->key_len);
}

#endif
