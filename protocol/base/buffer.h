/*
 * buffer.h - reference-counted memory blocks for record data and frames.
 *
 * The counts are not atomic: a buffer belongs to one thread at a time. Passing it to another thread
 * (through a work pool) passes the reference.
 *
 * Large blocks are kept in a pool for reuse, because the first use of new pages is slow. The owner
 * limits the size of the pool. Without a pool (NULL), blocks are allocated from and freed to the
 * heap. A pool can also take its blocks from a region of memory that the owner provides, for
 * example to share it with another process. When the region is full, blocks come from the heap.
 */
#ifndef BASE_BUFFER_H
#define BASE_BUFFER_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

struct buffer_pool;

struct buffer {
    uint32_t references;
    uint32_t size_class;
    struct buffer_pool *pool;
    size_t capacity;
    union {
        size_t len;          /* bytes in use; the owner sets it */
        struct buffer *next; /* next buffer in the pool's free list, while unused */
    };
    uint8_t *data;
    /* Destructor for a buffer that is embedded in a larger struct; NULL for ordinary buffers. */
    void (*destroy)(struct buffer *buffer);
};

enum { BUFFER_CLASS_COUNT = 14 }; /* capacities 4 KiB << class, up to 32 MiB */

struct buffer_pool {
    struct buffer *free[BUFFER_CLASS_COUNT]; /* a list of free buffers for each class */
    size_t kept;                             /* bytes in the free lists */
    size_t kept_max;                         /* limit for `kept`, set by the owner */
    size_t out;                              /* bytes in buffers that are in use */
    uint8_t *region;                         /* NULL: the blocks come from the heap */
    size_t region_size, region_used;
};

void buffer_pool_init(struct buffer_pool *pool, size_t kept_max);
/* Initialize a pool that takes its blocks from `region`. It keeps every such block for reuse. */
void buffer_pool_init_region(struct buffer_pool *pool, uint8_t *region, size_t size);
/* Free the memory of the pool. None of its buffers may be in use. Accepts a zeroed pool. */
void buffer_pool_done(struct buffer_pool *pool);

/* Return a buffer with one reference, len 0 and at least `capacity` bytes, not zeroed. NULL when
 * memory runs out. */
struct buffer *buffer_create(struct buffer_pool *pool, size_t capacity) MUST_CHECK;
/* Return the capacity of the buffer that buffer_create would return. */
size_t buffer_capacity_for(size_t capacity);
/* Wrap the caller's bytes in a buffer without copying them. The caller must keep the bytes valid
 * until the last reference is released. Returns NULL if memory runs out. */
struct buffer *buffer_borrow(uint8_t *data, size_t len) MUST_CHECK;
/* Change the capacity and keep the content. Requires that the caller has the only reference, and
 * that the block is not in a pool's region. Returns the buffer to use instead of `buffer`. Returns
 * NULL if memory runs out; `buffer` is unchanged then. A large block is usually not copied, because
 * realloc can move its pages. */
struct buffer *buffer_resize(struct buffer *buffer, size_t capacity) MUST_CHECK;
/* Detach a heap-allocated buffer from its pool, so that another thread can use and release the
 * buffer. The caller must have the only reference. */
void buffer_leave_pool(struct buffer *buffer);
struct buffer *buffer_ref(struct buffer *buffer);
/* Release a reference. When the last reference is released, the block returns to the pool. Accepts
 * NULL. */
void buffer_unref(struct buffer *buffer);

static inline struct bytes buffer_bytes(const struct buffer *buffer)
{
    return bytes_of(buffer->data, buffer->len);
}

#endif
