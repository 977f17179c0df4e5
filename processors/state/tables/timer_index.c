/* The timers on disk in the order of their times. See timer_index.h. */
#include "processors/state/tables/timer_index.h"

#include <xxhash.h>

#include "processors/state/tables/kv_row.h"

enum { HEAD_SIZE = 1 + 8 + 8, LOAD_TIMERS = 256 };
#define TIME_BIAS (UINT64_C(1) << 63) /* negative times come first */

uint64_t timer_order(struct bytes name)
{
    return XXH3_64bits(name.data, name.len);
}

static void write_head(uint8_t head[HEAD_SIZE], uint16_t clock, int64_t at, uint64_t order)
{
    head[0] = (uint8_t)(SPILL_ROWS + 1 + clock);
    be_put64(head + 1, (uint64_t)at ^ TIME_BIAS);
    be_put64(head + 9, order);
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Return the row of a timer if it is in memory, otherwise NULL. */
static const struct kv_row *row_in_memory(const struct kv_table *rows, struct bytes name)
{
    struct kv_slot *slot;
    return kv_index_find(rows, name, kv_hash(name), &slot) ? kv_row_at(rows, slot->row) : NULL;
}

static void add_entry_key(struct out *to, const struct store_row *row)
{
    write_head(out_add(to, HEAD_SIZE), be_get16(row->key.data), (int64_t)be_get64(row->value.data),
        timer_order(row->key));
    out_bytes(to, row->key.data, row->key.len);
}

void timer_index_note_change(struct kv_table *rows, struct bytes name, struct out *outdated)
{
    const struct kv_row *row = row_in_memory(rows, name);
    size_t before = outdated->capacity;
    if (!row || row->part != KV_SAVED || row->dirty || row->deleted)
        return;
    const struct store_row saved = kv_row_read(row);
    le_put32(out_add(outdated, 4), (uint32_t)name.len);
    add_entry_key(outdated, &saved);
    rows->store.bytes += outdated->capacity - before;
}

struct flushing {
    const struct kv_table *rows;
    struct out key;
};

static struct bytes entry_key(struct out *to, const struct store_row *row)
{
    to->len = 0;
    add_entry_key(to, row);
    return bytes_of(to->data, to->len);
}

static void update_entry(void *context, const struct store_row *row)
{
    struct flushing *flushing = context;
    struct store_spill *spill = flushing->rows->spill;
    struct store_row old;
    if (row_in_memory(flushing->rows, row->key)->part == KV_CHANGED &&
        spill_get(spill, row->key, &old) && old.value.len == sizeof(int64_t))
        disk_map_delete(spill_map(spill), entry_key(&flushing->key, &old));
    if (row->value.data)
        disk_map_put(spill_map(spill), entry_key(&flushing->key, row),
            bytes_of(&row->home, sizeof(row->home)));
}

void timer_index_flush(struct kv_table *rows, struct out *outdated)
{
    struct flushing flushing = { .rows = rows };
    kv_finish_restore(rows);
    for (size_t at = 0; at < outdated->len;) {
        struct bytes key =
            bytes_of(outdated->data + at + 4, HEAD_SIZE + le_get32(outdated->data + at));
        const struct kv_row *row =
            row_in_memory(rows, bytes_of(key.data + HEAD_SIZE, key.len - HEAD_SIZE));
        if (!row || row->part != KV_SAVED) /* otherwise the change was undone */
            disk_map_delete(spill_map(rows->spill), key);
        at += 4 + key.len;
    }
    kv_spill_flush_with(rows, update_entry, &flushing);
    out_done(&flushing.key);
    rows->store.bytes -= outdated->capacity;
    out_done(outdated);
}

/* ---- reading --------------------------------------------------------------------------------- */

struct entry {
    struct due_item item;
    struct bytes name;
    uint64_t home;
    bool in_memory; /* then the row in memory counts */
};

static struct disk_cursor *open_entries(
    const struct kv_table *rows, uint16_t clock, const struct due_item *from, bool backward)
{
    uint8_t low[HEAD_SIZE];
    write_head(low, clock, from->at, from->order);
    const uint8_t high = low[0] + 1;
    const struct disk_range range = { bytes_of(low, sizeof(low)), bytes_of(&high, 1) };
    return disk_cursor_open(spill_map(rows->spill), range, backward);
}

static bool next_entry(const struct kv_table *rows, struct disk_cursor *cursor, struct entry *ret)
{
    struct bytes key, value;
    if (!disk_cursor_next(cursor, &key, &value))
        return false;
    if (key.len < HEAD_SIZE + sizeof(uint16_t) || value.len != sizeof(ret->home)) {
        disk_map_fail(spill_map(rows->spill));
        return false;
    }
    ret->item = (struct due_item){ .at = (int64_t)(be_get64(key.data + 1) ^ TIME_BIAS),
        .order = be_get64(key.data + 9) };
    ret->name = bytes_of(key.data + HEAD_SIZE, key.len - HEAD_SIZE);
    ret->home = le_get64(value.data);
    ret->in_memory = row_in_memory(rows, ret->name) != NULL;
    return true;
}

void timer_index_load(
    struct kv_table *rows, uint16_t clock, struct due_item *next, store_row_fn *each, void *context)
{
    struct disk_cursor *cursor = open_entries(rows, clock, next, false);
    struct entry entry;
    bool more;
    kv_finish_restore(rows);
    for (size_t count = 0; (more = next_entry(rows, cursor, &entry)); count++) {
        bool tie = entry.item.at == next->at && entry.item.order == next->order;
        *next = entry.item;
        if (count >= LOAD_TIMERS && !tie)
            break;
        uint8_t at[sizeof(int64_t)];
        be_put64(at, (uint64_t)entry.item.at);
        const struct store_row row = { entry.name, bytes_of(at, sizeof(at)), 0, entry.home };
        if (!entry.in_memory) {
            kv_spill_cache(rows, &row);
            each(context, &row);
        }
    }
    if (!more)
        next->at = INT64_MAX;
    disk_cursor_close(cursor);
}

int64_t timer_index_last(struct kv_table *rows, uint16_t clock)
{
    struct disk_cursor *cursor =
        open_entries(rows, clock, &(struct due_item){ .at = INT64_MIN }, true);
    struct entry entry = { 0 };
    bool more = true;
    kv_finish_restore(rows);
    for (entry.in_memory = true; more && entry.in_memory;)
        more = next_entry(rows, cursor, &entry);
    disk_cursor_close(cursor);
    return more ? entry.item.at : INT64_MIN;
}
