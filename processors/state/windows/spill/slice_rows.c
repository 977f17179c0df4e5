/*
 * The format of slices in a map on disk. See slice_spill.h. A key is
 *
 *     tumbling   u8 tag | span | key
 *     hopping    u8 tag | span | escaped key | 0 0 | start of the slice | for a change: u16 from
 *
 * A zero byte of an escaped key is followed by 1, so that keys keep their order. A row is
 *
 *     { u8 flags | [u16 from] | [u64 home] | i64 number, or u32 length and accumulator }*
 */
#include <string.h>

#include "processors/state/windows/spill/ordered.h"
#include "processors/state/windows/spill/slice_spill.h"
#include "protocol/base/cursor.h"

enum { HAS_FROM = 1, HAS_HOME = 2 };
enum { PREFIX_SIZE = 1 + ORDERED_SIZE, END_SIZE = 2, FROM_SIZE = 2 };

static bool hops(const struct windows *windows)
{
    return windows->width_ms != windows->base.spec.size_ms;
}

/* ---- keys ------------------------------------------------------------------------------------ */

static void put_key(const struct windows *windows, struct bytes key, struct out *to)
{
    if (!hops(windows)) {
        out_bytes(to, key.data, key.len);
        return;
    }
    for (const uint8_t *zero; key.len && (zero = memchr(key.data, 0, key.len));) {
        size_t len = (size_t)(zero - key.data) + 1;
        out_bytes(to, key.data, len);
        out_u8(to, 1);
        key = bytes_of(key.data + len, key.len - len);
    }
    out_bytes(to, key.data, key.len);
    out_u16(to, 0);
}

struct bytes slice_row_key(
    const struct slice *slice, enum slice_tag tag, struct bytes key, uint16_t from)
{
    const struct windows *windows = slice->owner;
    struct out *to = &windows->spill->key;
    ordered_begin(
        to, (uint8_t)tag, hops(windows) ? slice_span(windows, slice->start) : slice->start);
    put_key(windows, key, to);
    if (hops(windows))
        ordered_put(to, slice->start);
    if (hops(windows) && tag == SLICE_CHANGES)
        be_put16(out_add(to, FROM_SIZE), from);
    return ordered_bytes(to);
}

/* Set the current entry of a cursor from its key in the map. Returns false if that is too short. */
static bool read_key(const struct windows *windows, struct slice_cursor *cursor, struct bytes key)
{
    size_t from_size = cursor->tag == SLICE_CHANGES ? FROM_SIZE : 0;
    size_t suffix = hops(windows) ? END_SIZE + ORDERED_SIZE + from_size : 0;
    if (key.len < PREFIX_SIZE + suffix)
        return false;
    cursor->key = key = bytes_of(key.data + PREFIX_SIZE, key.len - PREFIX_SIZE - suffix);
    cursor->start = suffix ? ordered_get(bytes_end(key) + END_SIZE) : cursor->span;
    cursor->from = suffix && from_size ? be_get16(bytes_end(key) + END_SIZE + ORDERED_SIZE) : 0;
    if (!suffix || !memchr(key.data, 0, key.len))
        return true;
    cursor->unescaped.len = 0;
    for (size_t i = 0; i < key.len; i += key.data[i] ? 1 : 2)
        out_u8(&cursor->unescaped, key.data[i]);
    cursor->key = ordered_bytes(&cursor->unescaped);
    return true;
}

void slice_rows_delete(struct disk_map *map, enum slice_tag tag, int64_t first, int64_t after)
{
    struct out low = { 0 }, high = { 0 };
    ordered_begin(&low, (uint8_t)tag, first);
    ordered_begin(&high, (uint8_t)tag, after);
    disk_map_delete_range(map, (struct disk_range){ ordered_bytes(&low), ordered_bytes(&high) });
    out_done(&low);
    out_done(&high);
}

/* ---- rows ------------------------------------------------------------------------------------ */

struct bytes slice_row_write(const struct slice *slice, int64_t slot)
{
    struct out *to = &slice->owner->spill->value;
    for (to->len = 0; slot >= 0; slot = slice_next_of_key(slice, slot)) {
        struct window_value value = slice_value(slice, (uint32_t)slot);
        uint16_t from = slice->entries[slot].from;
        out_u8(to, (uint8_t)((from ? HAS_FROM : 0) | (value.home != HOME_ROW_KEY ? HAS_HOME : 0)));
        if (from)
            out_u16(to, from);
        if (value.home != HOME_ROW_KEY)
            out_u64(to, value.home);
        if (slice->accs)
            out_u32(to, (uint32_t)value.acc.len);
        else
            out_u64(to, (uint64_t)value.number);
        out_bytes(to, value.acc.data, value.acc.len);
    }
    return ordered_bytes(to);
}

bool slice_row_next(
    struct windows *windows, struct bytes *row, uint16_t *ret_from, struct window_value *ret)
{
    if (!row->len)
        return false;
    struct cursor from = cursor_of(*row);
    uint8_t flags = cursor_u8(&from);
    *ret_from = flags & HAS_FROM ? cursor_u16(&from) : 0;
    *ret = (struct window_value){ .home = flags & HAS_HOME ? cursor_u64(&from) : HOME_ROW_KEY };
    if (windows->accs) {
        ordered_copy(&windows->spill->acc, cursor_bytes(&from, cursor_u32(&from)));
        ret->acc = ordered_bytes(&windows->spill->acc);
    } else {
        ret->number = cursor_i64(&from);
    }
    if (from.bad)
        disk_map_fail(windows->spill->map);
    *row = bytes_of(from.at, from.left);
    return !from.bad;
}

/* ---- cursors --------------------------------------------------------------------------------- */

void slice_cursor_open(
    const struct windows *windows, struct slice_cursor *cursor, struct bytes low, bool only)
{
    struct out *first = &windows->spill->key, *after = &windows->spill->value;
    ordered_begin(first, (uint8_t)cursor->tag, cursor->span);
    put_key(windows, low, first);
    if (only) {
        ordered_copy(after, ordered_bytes(first));
        out_u8(after, hops(windows) ? UINT8_MAX : 0);
    } else {
        ordered_begin(after, (uint8_t)cursor->tag, cursor->span + 1);
    }
    const struct disk_range range = { ordered_bytes(first), ordered_bytes(after) };
    cursor->cursor = disk_cursor_open(windows->spill->map, range, false);
    slice_cursor_next(windows, cursor);
}

void slice_cursor_next(const struct windows *windows, struct slice_cursor *cursor)
{
    struct bytes key;
    if (!disk_cursor_next(cursor->cursor, &key, &cursor->value)) {
        slice_cursor_close(cursor);
    } else if (!read_key(windows, cursor, key) ||
               (cursor->tag == SLICE_CHANGES && cursor->value.len != sizeof(uint64_t))) {
        disk_map_fail(windows->spill->map);
        slice_cursor_close(cursor);
    }
}

void slice_cursor_close(struct slice_cursor *cursor)
{
    disk_cursor_close(cursor->cursor);
    cursor->cursor = NULL;
    out_done(&cursor->unescaped);
}
