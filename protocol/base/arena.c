/* Arenas. See arena.h. The memory is a list of chunks. Each new chunk is twice as large as the last
 * one, from 1 KiB to 256 KiB, as far as the limit allows. A larger allocation gets a chunk of its
 * own size. */
#include "protocol/base/arena.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "protocol/base/buffer.h"
#include "protocol/base/mem.h"

enum { CHUNK_MIN = 1024, CHUNK_MAX = 256 * 1024, ALIGNMENT = 16 };

struct arena_chunk {
    struct arena_chunk *next;
    struct buffer *block; /* pool buffer that holds the chunk; NULL: it is from the heap */
    size_t size, used;    /* size of `data` in bytes, and how many of them are allocated */
    _Alignas(ALIGNMENT) unsigned char data[];
};

void arena_init(struct arena *arena, size_t limit)
{
    *arena = (struct arena){ .limit = limit };
}

static struct arena_chunk *chunk_create(struct buffer_pool *pool, size_t size)
{
    size_t bytes = sizeof(struct arena_chunk) + size;
    bool aligned = sizeof(struct buffer) % ALIGNMENT == 0; /* a buffer's data follows its struct */
    struct buffer *block = pool && aligned && size > CHUNK_MAX ? buffer_create(pool, bytes) : NULL;
    struct arena_chunk *chunk = block ? (void *)block->data : mem_try_alloc(bytes);
    if (chunk)
        *chunk = (struct arena_chunk){ .block = block, .size = size };
    return chunk;
}

static void chunk_free(struct arena_chunk *chunk)
{
    if (chunk->block)
        buffer_unref(chunk->block);
    else
        mem_free(chunk);
}

static struct arena_chunk *chunk_add(struct arena *arena, size_t need)
{
    size_t left = arena->limit > arena->held ? arena->limit - arena->held : 0;
    if (left < sizeof(struct arena_chunk) || need > left - sizeof(struct arena_chunk))
        return NULL;
    left -= sizeof(struct arena_chunk);
    size_t size = arena->chunks ? arena->chunks->size * 2 : CHUNK_MIN;
    if (size > CHUNK_MAX)
        size = CHUNK_MAX;
    if (size > left)
        size = left;
    if (size < need)
        size = need;
    struct arena_chunk *chunk = chunk_create(arena->pool, size);
    if (!chunk)
        return NULL;
    chunk->next = arena->chunks;
    arena->chunks = chunk;
    arena->held += sizeof(*chunk) + size;
    return chunk;
}

void *arena_alloc(struct arena *arena, size_t size)
{
    if (size > arena->limit - arena->used)
        return NULL;
    size_t need = (size + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    struct arena_chunk *chunk = arena->chunks;
    if (!chunk || chunk->size - chunk->used < need)
        chunk = chunk_add(arena, need);
    if (!chunk)
        return NULL;
    void *piece = chunk->data + chunk->used;
    chunk->used += need;
    arena->used += size;
    memset(piece, 0, size);
    return piece;
}

void *arena_copy(struct arena *arena, const void *from, size_t size)
{
    void *piece = arena_alloc(arena, size);
    if (piece && size)
        memcpy(piece, from, size);
    return piece;
}

void arena_reset(struct arena *arena)
{
    struct arena_chunk *kept = NULL;
    while (arena->chunks) {
        struct arena_chunk *chunk = arena->chunks;
        arena->chunks = chunk->next;
        if (!kept && chunk->size <= CHUNK_MAX)
            kept = chunk;
        else
            chunk_free(chunk);
    }
    if (kept) {
        kept->next = NULL;
        kept->used = 0;
    }
    arena->chunks = kept;
    arena->used = 0;
    arena->pool = NULL;
    arena->held = kept ? sizeof(*kept) + kept->size : 0;
}

void arena_done(struct arena *arena)
{
    while (arena->chunks) {
        struct arena_chunk *chunk = arena->chunks;
        arena->chunks = chunk->next;
        chunk_free(chunk);
    }
    arena->used = arena->held = 0;
}
