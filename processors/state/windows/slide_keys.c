/* The keys of the store for sliding windows. See slide_keys.h. */
#include "processors/state/windows/slide_keys.h"

#include "protocol/base/mem.h"

enum { SLOTS_SMALLEST = 64 };

static void free_key(struct slide_key *key)
{
    slide_series_done(&key->series);
    mem_free(key);
}

void slide_keys_done(struct slide_keys *keys)
{
    for (size_t i = 0; i < keys->place_count; i++) {
        if (keys->places[i].key)
            free_key(keys->places[i].key);
    }
    mem_free(keys->places);
    mem_free(keys->slots);
    *keys = (struct slide_keys){ 0 };
}

size_t slide_keys_bytes(const struct slide_keys *keys)
{
    return keys->slot_count * sizeof(*keys->slots) + keys->place_capacity * sizeof(*keys->places);
}

struct slide_key *slide_keys_find(const struct slide_keys *keys, struct bytes key, uint64_t hash)
{
    struct slide_key *found = keys->slot_count ? keys->slots[hash & (keys->slot_count - 1)] : NULL;
    while (found && !(found->hash == hash && bytes_equal(slide_key_bytes(found), key)))
        found = found->chain;
    return found;
}

static void link_key(struct slide_keys *keys, struct slide_key *key)
{
    struct slide_key **slot = &keys->slots[key->hash & (keys->slot_count - 1)];
    key->chain = *slot;
    *slot = key;
}

static void grow(struct slide_keys *keys)
{
    keys->slot_count = keys->slot_count ? keys->slot_count * 2 : SLOTS_SMALLEST;
    mem_free(keys->slots);
    keys->slots = mem_zalloc(keys->slot_count, sizeof(struct slide_key *));
    for (size_t i = 0; i < keys->place_count; i++) {
        if (keys->places[i].key)
            link_key(keys, keys->places[i].key);
    }
}

static void place_key(struct slide_keys *keys, struct slide_key *key)
{
    uint32_t index = keys->free_place;
    if (index) {
        keys->free_place = keys->places[--index].next_free;
    } else {
        index = (uint32_t)keys->place_count++;
        mem_grow(keys->places, &keys->place_capacity, keys->place_count);
        keys->places[index] = (struct slide_place){ 0 };
    }
    keys->places[index].key = key;
    key->handle = (struct kv_handle){ index, keys->places[index].generation };
}

struct slide_key *slide_keys_add(struct slide_keys *keys, struct bytes key, uint64_t hash)
{
    if (keys->count >= keys->slot_count)
        grow(keys);
    struct slide_key *added = mem_zalloc(1, sizeof(*added) + key.len);
    added->hash = hash;
    added->key_len = (uint32_t)key.len;
    if (key.len)
        memcpy(added->key, key.data, key.len);
    place_key(keys, added);
    link_key(keys, added);
    keys->count++;
    return added;
}

void slide_keys_remove(struct slide_keys *keys, struct slide_key *key)
{
    struct slide_key **link = &keys->slots[key->hash & (keys->slot_count - 1)];
    while (*link != key)
        link = &(*link)->chain;
    *link = key->chain;
    struct slide_place *place = &keys->places[key->handle.index];
    *place = (struct slide_place){ NULL, place->generation + 1, keys->free_place };
    keys->free_place = key->handle.index + 1;
    keys->count--;
    free_key(key);
}
