/*
 * offset_map.h - a hash map from record keys to the offset of their newest record, for log
 * compaction. It has a fixed size and stores a hash of 128 bits instead of each key.
 *
 * If two keys had the same hash, compaction would delete a record that is still needed. This does
 * not happen by chance. A client must not be able to find two such keys. So the hash (XXH3-128)
 * depends on a random secret, which is new for each compaction.
 */
#ifndef STORAGE_CLEANUP_OFFSET_MAP_H
#define STORAGE_CLEANUP_OFFSET_MAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum {
    OFFSET_MAP_SECRET = 192, /* length of the secret in bytes */
    OFFSET_MAP_SLOT = 24,    /* bytes per slot; a tenth of the slots stays free */
    OFFSET_MAP_KEYS_MIN = 64,
};

struct offset_map {
    struct offset_map_slot *slots;
    size_t slot_count, keys, keys_max;
    uint8_t secret[OFFSET_MAP_SECRET];
};

/* Allocates a map for `keys` keys. If that needs more than `bytes_max` bytes, the map has space for
 * fewer keys, but for at least OFFSET_MAP_KEYS_MIN. `secret`: random bytes. -ENOMEM: there is no
 * memory for the map. */
int offset_map_init(struct offset_map *map, uint64_t keys, uint64_t bytes_max,
    const uint8_t secret[OFFSET_MAP_SECRET]) MUST_CHECK;
/* Frees the map. Accepts a zeroed struct. */
void offset_map_done(struct offset_map *map);
/* Removes all keys and sets another secret. */
void offset_map_clear(struct offset_map *map, const uint8_t secret[OFFSET_MAP_SECRET]);
/* Stores `offset` (0 or more) for `key`. Returns false if the key is new and the map is full. */
bool offset_map_put(struct offset_map *map, struct bytes key, int64_t offset) MUST_CHECK;
/* Returns the offset of `key`, or -1 if the key is not in the map. */
int64_t offset_map_get(const struct offset_map *map, struct bytes key);

#endif
