/*
 * The index of a key-value table: finds the row of a key.
 *
 * The slots are sorted by key hash, with empty slots between them. The ideal position of a hash is
 * proportional to its value; if that position is taken, the slot lies further on. So a search ends
 * at the first greater hash, and the index is resized in one pass over the slots.
 */
#define XXH_INLINE_ALL /* the keys are short, so a call would take a large share of the time */
#include <xxhash.h>

#include "processors/state/tables/kv_row.h"
#include "protocol/base/mem.h"

enum {
    SIZE_MIN = 32,
    SLOTS_OF_LINE = 64 / sizeof(struct kv_slot), /* slots of a cache line */
    CACHED_BYTES = 512 << 10,                    /* a smaller table stays in the CPU cache anyway */
    SPARE_MIN = 8,
    SPARE_SHARE = 64, /* normally 1/64 of the slots are overflow slots */
};

uint32_t kv_hash(struct bytes key)
{
    return (uint32_t)(XXH3_64bits(key.data, key.len) >> 32);
}

static size_t position_of(const struct kv_index *index, uint32_t hash)
{
    return (size_t)((uint64_t)hash * index->size >> 32);
}

static size_t index_bytes(const struct kv_index *index)
{
    return (index->size + index->spare) * sizeof(struct kv_slot);
}

/* Copy all slots to a new index. Returns false if that has too few spare slots. */
static bool copy_slots(const struct kv_index *from, struct kv_index *to)
{
    size_t at = 0, end = to->size + to->spare - 1; /* the last slot stays empty */
    for (size_t i = 0; i < from->size + from->spare; i++) {
        if (!from->slots[i].row)
            continue;
        size_t wanted = position_of(to, from->slots[i].hash);
        if (at < wanted)
            at = wanted;
        if (at >= end)
            return false;
        to->slots[at++] = from->slots[i];
    }
    return true;
}

static void resize(struct kv_table *table, size_t size, size_t spare_min)
{
    struct kv_index old = table->index;
    size = size < SIZE_MIN ? SIZE_MIN : size;
    size_t spare = SPARE_MIN + size / SPARE_SHARE;
    spare = spare < spare_min ? spare_min : spare;
    for (bool done = false; !done; spare *= 2) {
        struct kv_index new = {
            .size = size, .spare = spare, .count = old.count, .limit = size / 5 * 4
        };
        new.slots = mem_zalloc_huge(index_bytes(&new));
        done = copy_slots(&old, &new);
        if (done)
            table->index = new;
        else
            mem_free_huge(new.slots, index_bytes(&new));
    }
    table->store.bytes += index_bytes(&table->index) - index_bytes(&old);
    mem_free_huge(old.slots, index_bytes(&old));
}

/* Return the first slot that does not have a lower hash. */
static struct kv_slot *seek(const struct kv_index *index, uint32_t hash)
{
    struct kv_slot *slot = index->slots + position_of(index, hash);
    while (slot->row && slot->hash < hash)
        slot++;
    return slot;
}

bool kv_index_find(
    const struct kv_table *table, struct bytes key, uint32_t hash, struct kv_slot **ret)
{
    *ret = NULL;
    if (!table->index.size)
        return false;
    struct kv_slot *slot = seek(&table->index, hash);
    for (; slot->row && slot->hash == hash; slot++) {
        if (bytes_equal(kv_row_key(kv_row_at(table, slot->row)), key))
            break;
    }
    *ret = slot;
    return slot->row && slot->hash == hash;
}

struct kv_slot *kv_index_slot(const struct kv_table *table, block_ref row)
{
    uint32_t hash = kv_hash(kv_row_key(kv_row_at(table, row)));
    struct kv_slot *slot = &table->index.slots[position_of(&table->index, hash)];
    while (slot->row != row)
        slot++;
    return slot;
}

const struct kv_slot *kv_index_from(const struct kv_table *table, uint32_t hash)
{
    return seek(&table->index, hash);
}

void kv_index_prefetch(const struct kv_table *table, uint32_t hash)
{
    if (!table->index.size)
        return;
    const struct kv_slot *slot = table->index.slots + position_of(&table->index, hash);
    __builtin_prefetch(slot, 1);
    __builtin_prefetch(slot + SLOTS_OF_LINE, 1);
}

void kv_index_prefetch_row(const struct kv_table *table, uint32_t hash)
{
    if (!table->index.size)
        return;
    const struct kv_slot *slot = seek(&table->index, hash);
    if (slot->row && slot->hash == hash)
        __builtin_prefetch(kv_row_at(table, slot->row), 1);
}

/* Return the first slot that is empty or has a greater hash. */
static struct kv_slot *slot_after(const struct kv_index *index, uint32_t hash)
{
    struct kv_slot *slot = &index->slots[position_of(index, hash)];
    while (slot->row && slot->hash <= hash)
        slot++;
    return slot;
}

void kv_index_add(struct kv_table *table, struct kv_slot *slot, uint32_t hash, block_ref row)
{
    struct kv_index *index = &table->index;
    if (index->count >= index->limit) {
        resize(table, index->size * 2, 0);
        slot = slot_after(index, hash);
    }
    for (;;) {
        struct kv_slot *free = slot, *last = &index->slots[index->size + index->spare - 1];
        while (free->row)
            free++;
        if (free < last) {
            if (free != slot)
                memmove(slot + 1, slot, (size_t)(free - slot) * sizeof(*slot));
            *slot = (struct kv_slot){ hash, row };
            index->count++;
            return;
        }
        resize(table, index->size, index->spare * 2);
        slot = slot_after(index, hash);
    }
}

void kv_index_remove(struct kv_table *table, struct kv_slot *slot)
{
    struct kv_index *index = &table->index;
    struct kv_slot *next = slot + 1;
    while (next->row && position_of(index, next->hash) < (size_t)(next - index->slots))
        next++;
    memmove(slot, slot + 1, (size_t)(next - slot - 1) * sizeof(*slot));
    next[-1] = (struct kv_slot){ 0 };
    index->count--;
    if (index->size > SIZE_MIN && index->count < index->size / 8)
        resize(table, index->size / 4, 0);
}

void kv_index_done(struct kv_table *table)
{
    mem_free_huge(table->index.slots, index_bytes(&table->index));
    table->index = (struct kv_index){ 0 };
}

void kv_table_prefetch(const struct kv_table *table, const struct bytes *keys, size_t count)
{
    uint32_t hashes[KV_PREFETCH_MAX];
    if (table->store.bytes < CACHED_BYTES)
        return;
    for (size_t i = 0; i < count; i++) {
        hashes[i] = keys[i].data ? kv_hash(keys[i]) : 0;
        kv_index_prefetch(table, hashes[i]);
    }
    for (size_t i = 0; i < count; i++)
        kv_index_prefetch_row(table, hashes[i]);
}
