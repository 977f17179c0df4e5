/*
 * arena.h - allocates memory that is freed all at once, up to a limit.
 *
 * Each request has an arena, which is reset after its response has been sent. The limit turns an
 * excessive length in a request into a decoding error instead of an allocation.
 */
#ifndef BASE_ARENA_H
#define BASE_ARENA_H

#include <stddef.h>

#include "protocol/base/check.h"

struct arena_chunk;
struct buffer_pool;

struct arena {
    struct arena_chunk *chunks; /* newest first */
    size_t used;                /* bytes allocated since the last reset */
    size_t held;                /* bytes of all chunks */
    /* Limit in bytes for both `used` and `held`. If the owner lowers the limit after a reset, the
     * chunk that arena_reset has kept may exceed the new limit. The arena then adds no chunk. */
    size_t limit;
    /* If not NULL, large allocations take their memory from this pool, which saves page faults. The
     * arena may then be used only on the pool's thread. arena_reset sets this member to NULL. */
    struct buffer_pool *pool;
};

/* Initialize an arena. Allocates no memory yet. */
void arena_init(struct arena *arena, size_t limit);
/* Return zeroed memory, aligned to 16 bytes and valid until arena_reset or arena_done. Returns NULL
 * if the limit is reached or memory runs out. */
void *arena_alloc(struct arena *arena, size_t size) MUST_CHECK;
/* Return a copy of `size` bytes; NULL if the limit is reached or memory runs out. */
void *arena_copy(struct arena *arena, const void *from, size_t size) MUST_CHECK;
/* Free everything that was allocated. Keeps the memory of one chunk for the next request. */
void arena_reset(struct arena *arena);
/* Free all memory. Accepts a zeroed arena. */
void arena_done(struct arena *arena);

#endif
