/*
 * Memory in blocks. See blocks.h.
 *
 * The word before each block has its size and two flags. A free block contains the links of its
 * list and, in its last word, its size, so that the next block can find its start.
 *
 *     | size, flags | payload ... | size, flags | next, previous ... size | size, flags | ...
 *
 * A list has the free blocks of one size, or of a range of sizes if they are larger. An allocation
 * takes a free block of exactly its size. If there is none, it cuts the block from `front`, so that
 * blocks that are allocated one after the other are neighbours. If `front` is too small, another
 * free block takes its place. A block that is too large for this gets a chunk of its own.
 *
 * A chunk without blocks is freed, unless `front` fills it. So a block that is allocated and freed
 * again and again does not need a new chunk each time. When there is no block left, all memory is
 * freed.
 */
#include "processors/state/blocks.h"

#include <stdbool.h>
#include <string.h>

#include "protocol/base/mem.h"

enum {
    CHUNK_UNITS_MIN = 1024 / BLOCK_UNIT,
    CHUNK_UNITS_MAX = 1 << BLOCK_UNIT_BITS,
    CHUNK_SHARE = 4, /* a new chunk is at most 1/4 of the memory in use */
    CHUNKS_MAX = 1 << (32 - BLOCK_UNIT_BITS),
    ALONE_UNITS = CHUNK_UNITS_MAX / 8, /* a larger block gets a chunk of its own */
    BLOCK_UNITS_MIN = 2,
    EXACT_LISTS = 32,    /* below this, lists[i] has blocks of exactly i units */
    CHUNK_OVERHEAD = 32, /* bytes in malloc, `chunks` and `sizes` */
};
#define FLAG_FREE        (UINT32_C(1) << 30)
#define FLAG_BEFORE_FREE (UINT32_C(1) << 31) /* the block before this one is free */

struct free_block {
    block_ref next, previous;
};

/* ---- words ----------------------------------------------------------------------------------- */

static uint32_t *word_before(const struct blocks *blocks, block_ref block)
{
    return (uint32_t *)blocks_at(blocks, block) - 1;
}

/* Return the word after a block of `units`. This can be the last word of the chunk, for which there
 * is no block_ref. */
static uint32_t *word_after(const struct blocks *blocks, block_ref block, uint32_t units)
{
    return word_before(blocks, block) + (size_t)units * (BLOCK_UNIT / sizeof(uint32_t));
}

static uint32_t units_of(const struct blocks *blocks, block_ref block)
{
    return *word_before(blocks, block) & BLOCK_SIZE_MASK;
}

static struct free_block *free_at(const struct blocks *blocks, block_ref block)
{
    return blocks_at(blocks, block);
}

/* ---- lists of free blocks -------------------------------------------------------------------- */

/* Return the list for free blocks of this size. */
static unsigned list_of(uint32_t units)
{
    if (units < EXACT_LISTS)
        return units;
    unsigned log = 31 - (unsigned)__builtin_clz(units);
    return EXACT_LISTS + (log - 5) * 2 + (units >> (log - 1) & 1);
}

/* Return the first list whose blocks all have at least this size. */
static unsigned list_for(uint32_t units)
{
    if (units < EXACT_LISTS)
        return units;
    unsigned log = 31 - (unsigned)__builtin_clz(units);
    return list_of(units + (1u << (log - 1)) - 1);
}

static void list_add(struct blocks *blocks, block_ref block, uint32_t units)
{
    unsigned list = list_of(units);
    block_ref next = blocks->list_bits >> list & 1 ? blocks->lists[list] : 0;
    *free_at(blocks, block) = (struct free_block){ next, 0 };
    if (next)
        free_at(blocks, next)->previous = block;
    blocks->lists[list] = block;
    blocks->list_bits |= UINT64_C(1) << list;
}

static void list_remove(struct blocks *blocks, block_ref block, uint32_t units)
{
    unsigned list = list_of(units);
    struct free_block links = *free_at(blocks, block);
    if (links.next)
        free_at(blocks, links.next)->previous = links.previous;
    if (links.previous)
        free_at(blocks, links.previous)->next = links.next;
    else if (links.next)
        blocks->lists[list] = links.next;
    else
        blocks->list_bits &= ~(UINT64_C(1) << list);
}

/* Mark `units` at `block` as a free block. The preceding block must be in use. */
static void add_free(struct blocks *blocks, block_ref block, uint32_t units)
{
    uint32_t *after = word_after(blocks, block, units);
    *word_before(blocks, block) = units | FLAG_FREE;
    after[-1] = units;
    *after |= FLAG_BEFORE_FREE;
    list_add(blocks, block, units);
}

/* ---- chunks ---------------------------------------------------------------------------------- */

static void *chunk_alloc(uint32_t units)
{
    return units == CHUNK_UNITS_MAX ? mem_zalloc_huge((size_t)units * BLOCK_UNIT)
                                    : mem_alloc((size_t)units * BLOCK_UNIT);
}

static void chunk_free(struct blocks *blocks, size_t chunk)
{
    uint32_t units = blocks->sizes[chunk];
    if (units == CHUNK_UNITS_MAX)
        mem_free_huge(blocks->chunks[chunk], (size_t)units * BLOCK_UNIT);
    else
        mem_free(blocks->chunks[chunk]);
    blocks->chunks[chunk] = NULL;
    blocks->bytes -= (size_t)units * BLOCK_UNIT + CHUNK_OVERHEAD;
}

void blocks_done(struct blocks *blocks)
{
    for (size_t i = 0; i < blocks->chunk_count; i++) {
        if (blocks->chunks[i])
            chunk_free(blocks, i);
    }
    mem_free(blocks->chunks);
    mem_free(blocks->sizes);
    *blocks = (struct blocks){ 0 };
}

/* Add a chunk and return its only block: free, at least `units` large, and in no list yet. */
static block_ref add_chunk(struct blocks *blocks, uint32_t units)
{
    size_t chunk = 0, wanted = blocks->bytes / BLOCK_UNIT / CHUNK_SHARE;
    while (chunk < blocks->chunk_count && blocks->chunks[chunk])
        chunk++;
    if (chunk == blocks->chunk_count) {
        CHECK(chunk < CHUNKS_MAX);
        mem_grow(blocks->chunks, &blocks->chunk_capacity, chunk + 1);
        mem_grow(blocks->sizes, &blocks->size_capacity, chunk + 1);
        blocks->chunk_count++;
    }
    if (units > ALONE_UNITS || wanted <= units)
        wanted = units + 1;
    if (wanted < CHUNK_UNITS_MIN)
        wanted = CHUNK_UNITS_MIN;
    if (wanted > CHUNK_UNITS_MAX && units <= ALONE_UNITS)
        wanted = CHUNK_UNITS_MAX;
    blocks->sizes[chunk] = (uint32_t)wanted;
    blocks->chunks[chunk] = chunk_alloc((uint32_t)wanted);
    blocks->bytes += wanted * BLOCK_UNIT + CHUNK_OVERHEAD;
    block_ref block = (block_ref)(chunk << BLOCK_UNIT_BITS) + 1;
    *word_before(blocks, block) = (uint32_t)wanted - 1;
    /* The chunk ends with the header of a block of size 0. */
    *word_after(blocks, block, (uint32_t)wanted - 1) = 0;
    return block;
}

/* If a free block fills its chunk, free the chunk and return true. */
static bool free_chunk(struct blocks *blocks, block_ref block, uint32_t units)
{
    size_t chunk = block >> BLOCK_UNIT_BITS;
    if (units + 1 != blocks->sizes[chunk])
        return false;
    if (blocks->cursor >> BLOCK_UNIT_BITS == chunk)
        blocks->cursor = 0;
    chunk_free(blocks, chunk);
    return true;
}

/* ---- blocks ---------------------------------------------------------------------------------- */

static void set_front(struct blocks *blocks, block_ref block, uint32_t units)
{
    blocks->front = block;
    blocks->front_units = units;
    if (units)
        *word_before(blocks, block) = units;
}

/* Merge a block with its free neighbours, and make it available for reuse. */
static void return_block(struct blocks *blocks, block_ref block)
{
    uint32_t *word = word_before(blocks, block), units = *word & BLOCK_SIZE_MASK;
    uint32_t after = *word_after(blocks, block, units);
    bool front = blocks->front_units && block + units == blocks->front;
    if (front || after & FLAG_FREE) {
        if (!front)
            list_remove(blocks, block + units, after & BLOCK_SIZE_MASK);
        units += after & BLOCK_SIZE_MASK;
    }
    if (*word & FLAG_BEFORE_FREE) {
        uint32_t before = word[-1];
        block -= before;
        units += before;
        list_remove(blocks, block, before);
    }
    if (blocks->cursor > block && blocks->cursor < block + units)
        blocks->cursor = block;
    if (front)
        set_front(blocks, block, units);
    else if (!free_chunk(blocks, block, units))
        add_free(blocks, block, units);
}

/* Replace `front` by free memory of at least `units`. */
static void change_front(struct blocks *blocks, uint32_t units)
{
    block_ref old = blocks->front;
    uint32_t old_units = blocks->front_units;
    set_front(blocks, 0, 0);
    if (old_units)
        return_block(blocks, old);
    uint64_t lists = blocks->list_bits & UINT64_MAX << list_for(units);
    if (!lists) {
        block_ref added = add_chunk(blocks, units);
        set_front(blocks, added, units_of(blocks, added));
        return;
    }
    block_ref block = blocks->lists[__builtin_ctzll(lists)];
    units = units_of(blocks, block);
    list_remove(blocks, block, units);
    *word_after(blocks, block, units) &= ~FLAG_BEFORE_FREE;
    set_front(blocks, block, units);
}

block_ref blocks_alloc(struct blocks *blocks, size_t size)
{
    blocks->count++;
    uint32_t units = (uint32_t)((size + sizeof(uint32_t) + BLOCK_UNIT - 1) / BLOCK_UNIT);
    if (units < BLOCK_UNITS_MIN)
        units = BLOCK_UNITS_MIN;
    if (units > ALONE_UNITS)
        return add_chunk(blocks, units);
    if (units < EXACT_LISTS && blocks->list_bits >> units & 1) {
        block_ref block = blocks->lists[units];
        list_remove(blocks, block, units);
        *word_before(blocks, block) = units;
        *word_after(blocks, block, units) &= ~FLAG_BEFORE_FREE;
        return block;
    }
    if (blocks->front_units < units)
        change_front(blocks, units);
    block_ref block = blocks->front;
    if (blocks->front_units - units < BLOCK_UNITS_MIN)
        units = blocks->front_units;
    set_front(blocks, block + units, blocks->front_units - units);
    *word_before(blocks, block) = units;
    return block;
}

void blocks_free(struct blocks *blocks, block_ref block)
{
    if (--blocks->count)
        return_block(blocks, block);
    else
        blocks_done(blocks);
}

block_ref blocks_next(const struct blocks *blocks, block_ref block)
{
    size_t chunk = block >> BLOCK_UNIT_BITS;
    uint32_t unit = block & (CHUNK_UNITS_MAX - 1);
    if (unit)
        unit += units_of(blocks, block);
    for (; chunk < blocks->chunk_count; chunk++, unit = 0) {
        if (!blocks->chunks[chunk])
            continue;
        const uint32_t *words = (const uint32_t *)(const void *)blocks->chunks[chunk];
        unit = unit ? unit : 1;
        block_ref start = (block_ref)(chunk << BLOCK_UNIT_BITS);
        while (words[unit * 2 - 1] & FLAG_FREE ||
               (start + unit == blocks->front && blocks->front_units))
            unit += words[unit * 2 - 1] & BLOCK_SIZE_MASK;
        if (words[unit * 2 - 1] & BLOCK_SIZE_MASK)
            return start + unit;
    }
    return 0;
}
