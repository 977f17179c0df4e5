/* See disk_map.h. */
#include "processors/state/disk/disk_internal.h"

#include <errno.h>

#include "protocol/base/cursor_sized.h"
#include "protocol/base/mem.h"

struct disk_map {
    struct disk_state *state;
    uint16_t prefix;
    struct out value; /* the last one that was read */
    struct out meta;  /* data NULL: none */
};

struct disk_cursor {
    struct disk_state *state;
    struct list link;
    struct out low, high;
    rocksdb_readoptions_t *options; /* points to the bounds, and the iterator points to it */
    rocksdb_iterator_t *iterator;   /* NULL: the cursor is at its end */
    bool backward, started;
};

static struct bytes content(const struct out *out)
{
    return bytes_of(out->data, out->len);
}

static void set_key(struct out *out, uint16_t prefix, struct bytes key)
{
    out->len = 0;
    be_put16(out_add(out, sizeof(prefix)), prefix);
    out_bytes(out, key.data, key.len);
}

/* Encode the bounds of a range. Returns false if it is empty. */
static bool set_bounds(
    const struct disk_map *map, struct disk_range range, struct out *low, struct out *high)
{
    set_key(low, map->prefix, bytes_or_empty(range.low));
    set_key(high, (uint16_t)(map->prefix + !range.high.data), bytes_or_empty(range.high));
    return bytes_compare(content(low), content(high)) < 0;
}

struct disk_map *disk_state_map(struct disk_state *state, uint16_t number)
{
    CHECK(number < UINT16_MAX - 1);
    while (state->map_count <= number) {
        state->maps = mem_realloc(state->maps, (state->map_count + 1) * sizeof(struct disk_map *));
        state->maps[state->map_count++] = NULL;
    }
    if (!state->maps[number]) {
        struct disk_map *map = state->maps[number] = mem_alloc(sizeof(*map));
        *map = (struct disk_map){ .state = state, .prefix = (uint16_t)(number + 1) };
        uint8_t key[2];
        be_put16(key, map->prefix);
        (void)disk_state_read(state, DISK_PREFIX_OWN, bytes_of(key, sizeof(key)), &map->meta);
    }
    return state->maps[number];
}

void disk_state_free_maps(struct disk_state *state)
{
    while (!list_empty(&state->cursors))
        disk_cursor_close(list_entry(state->cursors.next, struct disk_cursor, link));
    for (size_t i = 0; i < state->map_count; i++) {
        if (!state->maps[i])
            continue;
        out_done(&state->maps[i]->value);
        out_done(&state->maps[i]->meta);
        mem_free(state->maps[i]);
    }
    mem_free(state->maps);
}

/* ---- reading --------------------------------------------------------------------------------- */

bool disk_state_read(struct disk_state *state, uint16_t prefix, struct bytes key, struct out *value)
{
    if (state->error)
        return false;
    char *message = NULL;
    set_key(&state->key, prefix, key);
    rocksdb_pinnableslice_t *found = state->library.rocksdb_get_pinned(
        state->db, state->read_options, (const char *)state->key.data, state->key.len, &message);
    if (!disk_state_check(state, message) || !found)
        return false;
    size_t len;
    const char *data = state->library.rocksdb_pinnableslice_value(found, &len);
    value->len = 0;
    memcpy(out_add(value, len), len ? data : "", len);
    state->library.rocksdb_pinnableslice_destroy(found);
    return true;
}

struct bytes disk_map_get(struct disk_map *map, struct bytes key)
{
    return disk_state_read(map->state, map->prefix, key, &map->value) ? content(&map->value)
                                                                      : bytes_of(NULL, 0);
}

struct bytes disk_map_meta(struct disk_map *map)
{
    return content(&map->meta);
}

struct disk_cursor *disk_cursor_open(struct disk_map *map, struct disk_range range, bool backward)
{
    struct disk_state *state = map->state;
    const struct rocksdb_library *library = &state->library;
    struct disk_cursor *cursor = mem_alloc(sizeof(*cursor));
    *cursor = (struct disk_cursor){ .state = state, .backward = backward };
    list_append(&state->cursors, &cursor->link);
    if (state->error || !set_bounds(map, range, &cursor->low, &cursor->high))
        return cursor;
    cursor->options = library->rocksdb_readoptions_create();
    library->rocksdb_readoptions_set_iterate_lower_bound(
        cursor->options, (const char *)cursor->low.data, cursor->low.len);
    library->rocksdb_readoptions_set_iterate_upper_bound(
        cursor->options, (const char *)cursor->high.data, cursor->high.len);
    cursor->iterator = library->rocksdb_create_iterator(state->db, cursor->options);
    return cursor;
}

static void end_iterator(struct disk_cursor *cursor)
{
    if (cursor->iterator)
        cursor->state->library.rocksdb_iter_destroy(cursor->iterator);
    cursor->iterator = NULL;
}

bool disk_cursor_next(struct disk_cursor *cursor, struct bytes *ret_key, struct bytes *ret_value)
{
    const struct rocksdb_library *library = &cursor->state->library;
    rocksdb_iterator_t *iterator = cursor->iterator;
    if (!iterator || cursor->state->error)
        return false;
    if (cursor->started)
        (cursor->backward ? library->rocksdb_iter_prev : library->rocksdb_iter_next)(iterator);
    else if (cursor->backward)
        library->rocksdb_iter_seek_to_last(iterator);
    else
        library->rocksdb_iter_seek(iterator, (const char *)cursor->low.data, cursor->low.len);
    cursor->started = true;
    if (!library->rocksdb_iter_valid(iterator)) {
        char *message = NULL;
        library->rocksdb_iter_get_error(iterator, &message);
        (void)disk_state_check(cursor->state, message);
        end_iterator(cursor);
        return false;
    }
    size_t len;
    const char *data = library->rocksdb_iter_key(iterator, &len);
    *ret_key = bytes_of(data + sizeof(uint16_t), len - sizeof(uint16_t));
    data = library->rocksdb_iter_value(iterator, &len);
    *ret_value = bytes_or_empty(bytes_of(data, len));
    return true;
}

void disk_cursor_close(struct disk_cursor *cursor)
{
    if (!cursor)
        return;
    end_iterator(cursor);
    if (cursor->options)
        cursor->state->library.rocksdb_readoptions_destroy(cursor->options);
    list_remove(&cursor->link);
    out_done(&cursor->low);
    out_done(&cursor->high);
    mem_free(cursor);
}

/* ---- writing --------------------------------------------------------------------------------- */

void disk_map_put(struct disk_map *map, struct bytes key, struct bytes value)
{
    CHECK(key.len <= DISK_KEY_MAX && value.len <= DISK_VALUE_MAX);
    write_buffer_add(&map->state->writes, map->prefix, key, bytes_or_empty(value));
}

void disk_map_delete(struct disk_map *map, struct bytes key)
{
    CHECK(key.len <= DISK_KEY_MAX);
    write_buffer_add(&map->state->writes, map->prefix, key, bytes_of(NULL, 0));
}

void disk_map_delete_range(struct disk_map *map, struct disk_range range)
{
    struct out low = { 0 }, high = { 0 };
    if (set_bounds(map, range, &low, &high)) {
        out_sized(&map->state->ranges, content(&low));
        out_sized(&map->state->ranges, content(&high));
    }
    out_done(&low);
    out_done(&high);
}

void disk_map_set_meta(struct disk_map *map, struct bytes meta)
{
    uint8_t key[2];
    struct out copy = { 0 };
    meta = bytes_or_empty(meta);
    memcpy(out_add(&copy, meta.len), meta.data, meta.len);
    out_done(&map->meta);
    map->meta = copy;
    be_put16(key, map->prefix);
    write_buffer_add(
        &map->state->writes, DISK_PREFIX_OWN, bytes_of(key, sizeof(key)), content(&copy));
}

/* ---- errors ---------------------------------------------------------------------------------- */

void disk_map_fail(struct disk_map *map)
{
    disk_state_fail(map->state, -EBADMSG, "a row is missing or malformed");
}

bool disk_map_has_failed(const struct disk_map *map)
{
    return map->state->error != 0;
}
