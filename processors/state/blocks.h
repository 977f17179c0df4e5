/*
 * blocks.h - memory in blocks of any size, which 32-bit numbers refer to.
 *
 * The blocks are in chunks. A chunk is larger if there are more of them, up to 2 MiB, and large
 * chunks have huge pages. Free blocks that are neighbours are joined, and a chunk without blocks is
 * freed. A block takes 4 bytes more than its own size, together rounded up to 8.
 */
#ifndef PROCESSORS_STATE_BLOCKS_H
#define PROCESSORS_STATE_BLOCKS_H

#include <stddef.h>
#include <stdint.h>

/* The number of a block. It is valid until the block is freed. 0: none. */
typedef uint32_t block_ref;

enum {
    BLOCK_UNIT = 8,       /* blocks are aligned to this many bytes */
    BLOCK_UNIT_BITS = 18, /* lower bits of a block_ref: its position in the chunk, in units */
    BLOCK_LISTS = 64,
};

/* A zeroed struct is valid and empty. */
struct blocks {
    size_t count;     /* number of blocks in use */
    uint8_t **chunks; /* by the upper bits of a block_ref; NULL: unused */
    uint32_t *sizes;  /* of the chunks, in units */
    size_t chunk_count, chunk_capacity, size_capacity;
    uint64_t list_bits;           /* bit i is set if lists[i] is not empty */
    block_ref lists[BLOCK_LISTS]; /* free blocks by size */
    block_ref front;              /* free memory from which most blocks are cut */
    uint32_t front_units;
    size_t bytes; /* memory in use, with the free blocks */
    /* Set by the owner to a block. If it is freed and joined with others, `cursor` changes to the
     * free block that contains it. */
    block_ref cursor;
};

/* Free all blocks. */
void blocks_done(struct blocks *blocks);
/* Return a new block of `size` bytes, not zeroed. */
block_ref blocks_alloc(struct blocks *blocks, size_t size);
void blocks_free(struct blocks *blocks, block_ref block);

/* Return the memory of a block, which is aligned to 8 bytes and never moves. */
static inline void *blocks_at(const struct blocks *blocks, block_ref block)
{
    return blocks->chunks[block >> BLOCK_UNIT_BITS] +
           (size_t)(block & ((1u << BLOCK_UNIT_BITS) - 1)) * BLOCK_UNIT;
}

/* A word before each block has its size in units, with this word, and two flags. */
enum { BLOCK_SIZE_MASK = (1 << 30) - 1 };
/* Return how many bytes a block has: up to 15 more than requested, if these are at least 5. */
static inline size_t block_size(const void *memory)
{
    uint32_t units = ((const uint32_t *)memory)[-1] & BLOCK_SIZE_MASK;
    return (size_t)units * BLOCK_UNIT - sizeof(uint32_t);
}

/* Return the block that follows in the order of memory, after `block` or blocks->cursor. With the
 * number of a chunk << BLOCK_UNIT_BITS, return its first block, or that of a later chunk. Returns 0
 * at the end. */
block_ref blocks_next(const struct blocks *blocks, block_ref block);

#endif
