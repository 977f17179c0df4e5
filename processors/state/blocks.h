/*
 * blocks.h - an allocator whose blocks, of any size, are addressed by 32-bit references.
 *
 * Blocks are cut from chunks. New chunks get larger as more memory is in use, up to 2 MiB, and
 * large chunks use huge pages. Adjacent free blocks are merged, and an empty chunk is freed. Each
 * block has a header of 4 bytes; the total is rounded up to a multiple of 8.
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
    uint8_t **chunks; /* indexed by the upper bits of a block_ref; NULL: unused */
    uint32_t *sizes;  /* size of each chunk, in units */
    size_t chunk_count, chunk_capacity, size_capacity;
    uint64_t list_bits;           /* bit i is set if lists[i] is not empty */
    block_ref lists[BLOCK_LISTS]; /* free blocks by size */
    block_ref front;              /* free memory from which most blocks are cut */
    uint32_t front_units;
    size_t bytes; /* memory in use, including free blocks */
    /* The block at which the allocator's user continues its walk with blocks_next. If that block is
     * freed and merged with others, `cursor` moves to the merged block. */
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

/* The header word of a block holds its size in units, header included, and two flags. */
enum { BLOCK_SIZE_MASK = (1 << 30) - 1 };
/* Return the usable size of a block. If at least 5 bytes were requested, it is at most 15 more. */
static inline size_t block_size(const void *memory)
{
    uint32_t units = ((const uint32_t *)memory)[-1] & BLOCK_SIZE_MASK;
    return (size_t)units * BLOCK_UNIT - sizeof(uint32_t);
}

/* Return the next block in address order after `block`, which may be blocks->cursor; 0 at the end.
 * Pass a chunk number << BLOCK_UNIT_BITS to get the first block of that chunk or of a later one. */
block_ref blocks_next(const struct blocks *blocks, block_ref block);

#endif
