/*
 * array_map.h - the interface of disk_map.h over a sorted array, in place of the files. A model
 * test can afford thousands of flushes with it. It also checks the rules of that interface, and
 * destroys the bytes that it has returned as soon as they are no longer valid.
 */
#ifndef TESTS_UNIT_PROCESSORS_STATE_SPILL_ARRAY_MAP_H
#define TESTS_UNIT_PROCESSORS_STATE_SPILL_ARRAY_MAP_H

#include "processors/state/disk/disk_map.h"
#include "protocol/base/mem.h"
#include "tests/test.h"

/* Like cr_assert, which is too slow for inner loops even if it passes. */
#define REQUIRE(condition)                                                                         \
    do {                                                                                           \
        if (!(condition))                                                                          \
            cr_assert_fail("%s", #condition);                                                      \
    } while (0)

/* A copy of some bytes; data NULL: null. */
struct held {
    uint8_t *data;
    size_t len;
};

static inline struct bytes held_bytes(struct held held)
{
    return bytes_of(held.data, held.len);
}

static inline struct bytes hold(struct held *held, struct bytes from)
{
    struct held copy = { from.data ? memcpy(mem_alloc(from.len + 1), from.data, from.len) : NULL,
        from.len };
    if (held->data)
        explicit_bzero(held->data, held->len);
    mem_free(held->data);
    *held = copy;
    return held_bytes(copy);
}

static inline void let_go(struct held *held)
{
    (void)hold(held, bytes_of(NULL, 0));
}

struct map_entry {
    struct held key, value;
};

struct disk_map {
    struct map_entry *entries, *writes;
    size_t count, capacity, write_count, write_capacity;
    struct held meta, got;
    bool flushing;
    bool lost; /* the map looks empty, as after a failure */
    size_t cursors;
    size_t gets;
    size_t reads; /* cursors that were opened, and their steps */
};

struct disk_cursor {
    struct disk_map *map;
    size_t first, end;
    bool backward;
    struct map_entry current;
};

static size_t map_position(const struct disk_map *map, struct bytes key)
{
    size_t low = 0, high = map->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (bytes_compare(held_bytes(map->entries[middle].key), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool map_has(const struct disk_map *map, size_t at, struct bytes key)
{
    return at < map->count && bytes_equal(held_bytes(map->entries[at].key), key);
}

struct bytes disk_map_get(struct disk_map *map, struct bytes key)
{
    size_t at = map_position(map, key);
    map->gets++;
    bool found = !map->lost && map_has(map, at, key);
    return hold(&map->got, found ? held_bytes(map->entries[at].value) : bytes_of(NULL, 0));
}

struct bytes disk_map_meta(struct disk_map *map)
{
    return held_bytes(map->meta);
}

struct disk_cursor *disk_cursor_open(struct disk_map *map, struct disk_range range, bool backward)
{
    struct disk_cursor *cursor = mem_alloc(sizeof(*cursor));
    *cursor = (struct disk_cursor){ .map = map,
        .first = map_position(map, range.low),
        .end = range.high.data ? map_position(map, range.high) : map->count,
        .backward = backward };
    map->cursors++;
    map->reads++;
    return cursor;
}

bool disk_cursor_next(struct disk_cursor *cursor, struct bytes *ret_key, struct bytes *ret_value)
{
    if (cursor->map->lost || cursor->first >= cursor->end) {
        let_go(&cursor->current.key);
        let_go(&cursor->current.value);
        return false;
    }
    const struct map_entry *entry =
        &cursor->map->entries[cursor->backward ? --cursor->end : cursor->first++];
    *ret_key = hold(&cursor->current.key, held_bytes(entry->key));
    *ret_value = hold(&cursor->current.value, held_bytes(entry->value));
    cursor->map->reads++;
    return true;
}

void disk_cursor_close(struct disk_cursor *cursor)
{
    if (!cursor)
        return;
    cursor->map->cursors--;
    let_go(&cursor->current.key);
    let_go(&cursor->current.value);
    mem_free(cursor);
}

static void map_write(struct disk_map *map, struct bytes key, struct bytes value)
{
    REQUIRE(map->flushing && key.len <= DISK_KEY_MAX);
    mem_grow(map->writes, &map->write_capacity, map->write_count + 1);
    struct map_entry *write = &map->writes[map->write_count++];
    *write = (struct map_entry){ 0 };
    (void)hold(&write->key, key);
    (void)hold(&write->value, value);
}

void disk_map_put(struct disk_map *map, struct bytes key, struct bytes value)
{
    map_write(map, key, bytes_or_empty(value));
}

void disk_map_delete(struct disk_map *map, struct bytes key)
{
    map_write(map, key, bytes_of(NULL, 0));
}

void disk_map_set_meta(struct disk_map *map, struct bytes meta)
{
    (void)hold(&map->meta, meta);
}

void disk_map_fail(struct disk_map *map)
{
    REQUIRE(map->lost);
}

static inline void map_commit(struct disk_map *map)
{
    REQUIRE(map->cursors == 0);
    for (struct map_entry *write = map->writes; map->write_count; write++, map->write_count--) {
        size_t at = map_position(map, held_bytes(write->key));
        mem_grow(map->entries, &map->capacity, map->count + 1);
        struct map_entry *entry = &map->entries[at];
        if (map_has(map, at, held_bytes(write->key))) {
            let_go(&entry->key);
            let_go(&entry->value);
            memmove(entry, entry + 1, (--map->count - at) * sizeof(*entry));
        }
        if (write->value.data) {
            memmove(entry + 1, entry, (map->count++ - at) * sizeof(*entry));
            *entry = *write;
        } else {
            let_go(&write->key);
        }
    }
}

static inline void map_done(struct disk_map *map)
{
    REQUIRE(map->cursors == 0);
    for (size_t i = 0; i < map->count; i++) {
        let_go(&map->entries[i].key);
        let_go(&map->entries[i].value);
    }
    let_go(&map->meta);
    let_go(&map->got);
    mem_free(map->entries);
    mem_free(map->writes);
    *map = (struct disk_map){ 0 };
}

#endif
