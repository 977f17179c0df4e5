/*
 * group_table.c - see group_table.h.
 *
 * The number of a group consists of the index of its block and its offset in the block, in units of
 * UNIT bytes. The first unit of the first block is not used, so no group has the number 0.
 */
#include "processors/sql/adhoc/group_table.h"

#include <xxhash.h>

#include "protocol/base/mem.h"

enum {
    CACHE_LINE = 64,
    UNIT = 32,
    BLOCK_BITS = 17, /* bits of a group's number for its offset in the block */
    BLOCK_MIN = 64 << 10,
    BLOCK_MAX = UNIT << BLOCK_BITS, /* a block with one group can be larger */
    BLOCKS_MAX = 1 << (32 - BLOCK_BITS),
    SLOTS_MIN = 256,
};

static size_t round_up(size_t size, size_t unit)
{
    return (size + unit - 1) & ~(unit - 1);
}

static size_t group_size(const struct group_table *table, size_t key_len)
{
    size_t value = round_up(offsetof(struct sql_group, key) + key_len, table->value_align);
    return round_up(value + table->value_size, table->unit);
}

static struct sql_group *group_at(const struct group_table *table, uint32_t number)
{
    const struct group_block *block = &table->blocks[number >> BLOCK_BITS];
    return (void *)(block->data + (size_t)(number & ((1U << BLOCK_BITS) - 1)) * UNIT);
}

void group_table_init(
    struct group_table *table, struct sql_run *run, size_t value_size, size_t value_align)
{
    *table = (struct group_table){
        .run = run, .value_size = value_size, .value_align = value_align, .unit = CACHE_LINE
    };
    /* Two groups share a cache line if their keys are short. */
    if (value_size <= sizeof(uint64_t))
        table->unit = UNIT;
}

void group_table_done(struct group_table *table)
{
    for (size_t i = 0; i < table->block_count; i++)
        mem_free_huge(table->blocks[i].memory, table->blocks[i].size + CACHE_LINE);
    mem_free(table->blocks);
    mem_free_huge(table->slots, table->capacity * sizeof(*table->slots));
}

/* ---- memory ---------------------------------------------------------------------------------- */

/* Add a block with room for a group of `size` bytes. */
static struct group_block *add_block(struct group_table *table, size_t size)
{
    CHECK(table->blocks || !table->block_count);
    size_t before = table->block_count ? table->blocks[table->block_count - 1].size : 0;
    size_t want = before ? 2 * (before + CACHE_LINE) : BLOCK_MIN;
    want = (want < BLOCK_MAX ? want : BLOCK_MAX) - CACHE_LINE;
    want = want < size + UNIT ? size + UNIT : want;
    if (table->block_count == BLOCKS_MAX || !sql_run_takes_memory(table->run, want))
        return NULL;
    mem_grow(table->blocks, &table->block_capacity, table->block_count + 1);
    struct group_block *block = &table->blocks[table->block_count];
    *block = (struct group_block){ .size = want, .memory = mem_zalloc_huge(want + CACHE_LINE) };
    block->data = (uint8_t *)block->memory + -(uintptr_t)block->memory % CACHE_LINE;
    block->used = table->block_count++ ? 0 : table->unit;
    return block;
}

/* Add a group. Returns its number, or 0 if memory is used up. */
static uint32_t add_group(struct group_table *table, struct bytes key)
{
    size_t size = group_size(table, key.len);
    struct group_block *block = table->block_count ? &table->blocks[table->block_count - 1] : NULL;
    bool full = !block || block->size - block->used < size || block->used >= BLOCK_MAX;
    if (full && !(block = add_block(table, size)))
        return 0;
    uint32_t number =
        (uint32_t)(table->block_count - 1) << BLOCK_BITS | (uint32_t)(block->used / UNIT);
    struct sql_group *group = group_at(table, number);
    group->key_len = (uint32_t)key.len;
    memcpy(group->key, key.data, key.len);
    block->used += size;
    return number;
}

struct sql_group *group_table_next(const struct group_table *table, struct group_cursor *cursor)
{
    if (!cursor->block && !cursor->at)
        cursor->at = table->unit;
    while (cursor->block < table->block_count && cursor->at == table->blocks[cursor->block].used) {
        cursor->block++;
        cursor->at = 0;
    }
    if (cursor->block == table->block_count)
        return NULL;
    struct sql_group *group = (void *)(table->blocks[cursor->block].data + cursor->at);
    cursor->at += group_size(table, group->key_len);
    return group;
}

/* ---- slots ----------------------------------------------------------------------------------- */

static bool grow(struct group_table *table)
{
    size_t capacity = table->capacity ? 2 * table->capacity : SLOTS_MIN;
    if (!sql_run_takes_memory(table->run, (capacity - table->capacity) * sizeof(*table->slots)))
        return false;
    struct group_slot *slots = mem_zalloc_huge(capacity * sizeof(*slots));
    for (size_t i = 0; i < table->capacity; i++) {
        if (!table->slots[i].group)
            continue;
        size_t at = table->slots[i].hash & (capacity - 1);
        while (slots[at].group)
            at = (at + 1) & (capacity - 1);
        slots[at] = table->slots[i];
    }
    mem_free_huge(table->slots, table->capacity * sizeof(*slots));
    table->slots = slots;
    table->capacity = capacity;
    return true;
}

uint32_t group_table_hash(struct bytes key)
{
    return (uint32_t)XXH3_64bits(key.data, key.len);
}

/* Return whether a group has this key. Keys of 8 to 16 bytes are compared as two 64-bit words. */
static bool has_key(const struct sql_group *group, struct bytes key)
{
    if (group->key_len != key.len)
        return false;
    if (key.len < 8 || key.len > 16)
        return memcmp(group->key, key.data, key.len) == 0;
    return le_get64(group->key) == le_get64(key.data) &&
           le_get64(group->key + key.len - 8) == le_get64(key.data + key.len - 8);
}

struct sql_group *group_table_find(struct group_table *table, struct bytes key, uint32_t hash)
{
    if (table->count * 3 >= table->capacity * 2 && !grow(table))
        return NULL;
    size_t mask = table->capacity - 1, at = hash & mask;
    for (uint32_t number; (number = table->slots[at].group); at = (at + 1) & mask) {
        struct sql_group *group = group_at(table, number);
        if (table->slots[at].hash == hash && has_key(group, key))
            return group;
    }
    uint32_t number = add_group(table, key);
    if (!number)
        return NULL;
    table->slots[at] = (struct group_slot){ hash, number };
    table->count++;
    return group_at(table, number);
}

void group_table_load_slot(const struct group_table *table, uint32_t hash)
{
    if (table->capacity)
        __builtin_prefetch(&table->slots[hash & (table->capacity - 1)]);
}

void group_table_load_group(const struct group_table *table, uint32_t hash)
{
    uint32_t number = table->capacity ? table->slots[hash & (table->capacity - 1)].group : 0;
    if (number)
        __builtin_prefetch(group_at(table, number));
}
