/* One slice of time. See slice.h. */
#include "processors/state/windows/slice.h"

#include <string.h>

#include "processors/state/store.h"
#include "protocol/base/mem.h"

enum { INDEX_SMALLEST = 64 };

struct slice *slice_create(int64_t start, bool accs, bool changes)
{
    struct slice *slice = mem_zalloc(1, sizeof(*slice));
    slice->start = start;
    slice->accs = accs;
    if (changes)
        slice->changes = mem_zalloc(1, sizeof(*slice->changes));
    return slice;
}

void slice_clear(struct slice *slice)
{
    for (size_t i = 0; slice->accs && i < slice->count; i++)
        mem_free(slice->entries[i].acc);
    mem_free(slice->entries);
    mem_free(slice->keys);
    mem_free(slice->index);
    mem_free(slice->homes);
    slice->entries = NULL;
    slice->keys = NULL;
    slice->index = NULL;
    slice->homes = NULL;
    if (slice->changes)
        slice->changes = mem_realloc(slice->changes, sizeof(*slice->changes));
    slice->count = slice->capacity = slice->keys_len = slice->keys_capacity = 0;
    slice->index_size = slice->acc_bytes = slice->newest = 0;
    slice->has_partial = false;
}

void slice_destroy(struct slice *slice)
{
    slice_clear(slice);
    mem_free(slice->changes);
    mem_free(slice);
}

size_t slice_bytes(const struct slice *slice)
{
    size_t entry = sizeof(*slice->entries) + (slice->homes ? sizeof(*slice->homes) : 0) +
                   (slice->changes ? sizeof(*slice->changes) : 0);
    return sizeof(*slice) + slice->capacity * entry + slice->keys_capacity +
           slice->index_size * sizeof(*slice->index) + slice->acc_bytes;
}

/* ---- the hash table -------------------------------------------------------------------------- */

static void index_put(struct slice *slice, uint64_t hash, uint32_t slot)
{
    size_t at = hash & (slice->index_size - 1);
    while (slice->index[at])
        at = (at + 1) & (slice->index_size - 1);
    slice->index[at] = slot + 1;
}

static void grow_index(struct slice *slice)
{
    slice->index_size = slice->index_size ? slice->index_size * 2 : INDEX_SMALLEST;
    mem_free(slice->index);
    slice->index = mem_zalloc(slice->index_size, sizeof(*slice->index));
    for (size_t i = 0; i < slice->count; i++)
        index_put(slice, slice->entries[i].hash, (uint32_t)i);
}

static inline bool has_key(
    const struct slice *slice, const struct slice_entry *entry, struct bytes key, uint64_t hash)
{
    return entry->hash == hash && entry->key_len == key.len &&
           memcmp(slice->keys + entry->key_at, key.data, key.len) == 0;
}

int64_t slice_find(const struct slice *slice, struct bytes key, uint64_t hash, uint16_t from)
{
    size_t mask = slice->index_size - 1;
    for (size_t at = hash & mask; slice->index_size && slice->index[at]; at = (at + 1) & mask) {
        const struct slice_entry *entry = &slice->entries[slice->index[at] - 1];
        if (entry->from == from && has_key(slice, entry, key, hash))
            return slice->index[at] - 1;
    }
    return -1;
}

int64_t slice_next_partial(
    const struct slice *slice, struct bytes key, uint64_t hash, uint16_t after)
{
    int64_t next = -1;
    size_t mask = slice->index_size - 1;
    for (size_t at = hash & mask; slice->has_partial && slice->index[at]; at = (at + 1) & mask) {
        const struct slice_entry *entry = &slice->entries[slice->index[at] - 1];
        if (entry->from > after && (next < 0 || entry->from < slice->entries[next].from) &&
            has_key(slice, entry, key, hash))
            next = slice->index[at] - 1;
    }
    return next;
}

/* Make room for one more entry. */
static void grow_entries(struct slice *slice)
{
    size_t before = slice->capacity;
    mem_grow(slice->entries, &slice->capacity, slice->count + 1);
    if (slice->capacity == before)
        return;
    if (slice->homes)
        slice->homes = mem_realloc(slice->homes, slice->capacity * sizeof(*slice->homes));
    if (slice->changes)
        slice->changes = mem_realloc(slice->changes, slice->capacity * sizeof(*slice->changes));
}

uint32_t slice_get_entry(
    struct slice *slice, struct bytes key, uint64_t hash, uint16_t from, bool *ret_created)
{
    int64_t found = slice_find(slice, key, hash, from);
    *ret_created = found < 0;
    if (found >= 0)
        return (uint32_t)found;
    if ((slice->count + 1) * 2 > slice->index_size)
        grow_index(slice);
    grow_entries(slice);
    /* one more byte, so that `keys` is not NULL if the key is empty */
    mem_grow(slice->keys, &slice->keys_capacity, slice->keys_len + key.len + 1);
    if (key.len)
        memcpy(slice->keys + slice->keys_len, key.data, key.len);
    uint32_t slot = (uint32_t)slice->count++;
    struct slice_entry *entry = &slice->entries[slot];
    *entry = (struct slice_entry){
        .hash = hash, .key_at = slice->keys_len, .key_len = (uint32_t)key.len, .from = from
    };
    if (slice->accs)
        slice_set_acc(slice, entry, bytes_of("", 0));
    if (slice->homes)
        slice->homes[slot] = HOME_ROW_KEY;
    if (slice->changes)
        slice->changes[slot] = (struct slice_change){ 0 };
    slice->has_partial |= from > 0;
    slice->keys_len += key.len;
    index_put(slice, hash, slot);
    return slot;
}

/* ---- accumulators ---------------------------------------------------------------------------- */

void slice_set_acc(struct slice *slice, struct slice_entry *entry, struct bytes acc)
{
    uint32_t len = (uint32_t)acc.len;
    if (!entry->acc || entry->acc->capacity < len) {
        /* An accumulator that has grown once may grow again. */
        uint32_t capacity = entry->acc ? len + len / 4 : len;
        if (entry->acc)
            slice->acc_bytes -= sizeof(*entry->acc) + entry->acc->capacity;
        mem_free(entry->acc);
        entry->acc = mem_alloc(sizeof(*entry->acc) + capacity);
        entry->acc->capacity = capacity;
        slice->acc_bytes += sizeof(*entry->acc) + capacity;
    }
    entry->acc->len = len;
    if (len)
        memcpy(entry->acc->data, acc.data, len);
}

/* ---- record key hashes ----------------------------------------------------------------------- */

void slice_set_home(struct slice *slice, uint32_t slot, uint64_t home)
{
    if (!slice->homes && home == HOME_ROW_KEY)
        return;
    if (!slice->homes)
        slice->homes = mem_zalloc(slice->capacity, sizeof(*slice->homes));
    slice->homes[slot] = home;
}
_Static_assert(HOME_ROW_KEY == 0, "slice_set_home allocates zeroed homes");

uint32_t slice_put(struct slice *slice, struct bytes key, uint64_t hash, uint16_t from,
    const struct window_value *value)
{
    bool created;
    uint32_t slot = slice_get_entry(slice, key, hash, from, &created);
    if (slice->accs)
        slice_set_acc(slice, &slice->entries[slot], value->acc);
    else
        slice->entries[slot].number = value->number;
    slice_set_home(slice, slot, value->home);
    return slot;
}

/* ---- the order of changes -------------------------------------------------------------------- */

static void unlink_change(struct slice *slice, uint32_t slot)
{
    struct slice_change *change = &slice->changes[slot];
    if (!change->epoch)
        return;
    if (change->newer)
        slice->changes[change->newer - 1].older = change->older;
    else
        slice->newest = change->older;
    if (change->older)
        slice->changes[change->older - 1].newer = change->newer;
}

void slice_note_change(struct slice *slice, uint32_t slot, uint64_t epoch)
{
    if (slice->changes[slot].epoch == epoch)
        return;
    unlink_change(slice, slot);
    slice->changes[slot] = (struct slice_change){ .epoch = epoch, .older = slice->newest };
    if (slice->newest)
        slice->changes[slice->newest - 1].newer = slot + 1;
    slice->newest = slot + 1;
}

void slice_remove_last(struct slice *slice)
{
    const struct slice_entry *entry = &slice->entries[--slice->count];
    size_t at = entry->hash & (slice->index_size - 1);
    while (slice->index[at] != slice->count + 1)
        at = (at + 1) & (slice->index_size - 1);
    slice->index[at] = 0;
    slice->keys_len -= entry->key_len;
    if (slice->accs) {
        slice->acc_bytes -= sizeof(*entry->acc) + entry->acc->capacity;
        mem_free(entry->acc);
    }
    if (slice->changes)
        unlink_change(slice, (uint32_t)slice->count);
}
