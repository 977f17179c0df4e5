/* Buffers. See buffer.h. Blocks have size classes: 4 KiB, 8 KiB, and so on up to 32 MiB. A larger
 * block has exactly the capacity that was asked for, and is not kept in the pool. */
#include "protocol/base/buffer.h"

#include <stdbool.h>

#include "protocol/base/mem.h"

enum { CLASS_SMALLEST = 4096, CLASS_NONE = BUFFER_CLASS_COUNT };

void buffer_pool_init(struct buffer_pool *pool, size_t kept_max)
{
    *pool = (struct buffer_pool){ .kept_max = kept_max };
}

void buffer_pool_init_region(struct buffer_pool *pool, uint8_t *region, size_t size)
{
    *pool = (struct buffer_pool){ .region = region, .region_size = size };
}

static struct buffer *buffer_pool_take(struct buffer_pool *pool, uint32_t size_class)
{
    struct buffer *buffer = pool->free[size_class];
    if (!buffer)
        return NULL;
    pool->free[size_class] = buffer->next;
    pool->kept -= buffer->capacity;
    return buffer;
}

void buffer_pool_done(struct buffer_pool *pool)
{
    CHECK(pool->out == 0);
    for (uint32_t i = 0; i < BUFFER_CLASS_COUNT; i++) {
        for (struct buffer *buffer; (buffer = buffer_pool_take(pool, i));)
            mem_free(buffer);
    }
}

static uint32_t buffer_class(size_t capacity)
{
    uint32_t size_class = 0;
    while (size_class < CLASS_NONE && ((size_t)CLASS_SMALLEST << size_class) < capacity)
        size_class++;
    return size_class;
}

/* Return the capacity in bytes of the blocks of a size class. Blocks of CLASS_NONE are too large
 * for the pool; each has the capacity `asked` that the caller requested. */
static size_t buffer_class_capacity(uint32_t size_class, size_t asked)
{
    return size_class == CLASS_NONE ? asked : (size_t)CLASS_SMALLEST << size_class;
}

size_t buffer_capacity_for(size_t capacity)
{
    return buffer_class_capacity(buffer_class(capacity), capacity);
}

/* Return whether the data directly follows the struct buffer, in the same heap allocation. */
static bool buffer_is_heap_block(const struct buffer *buffer)
{
    return buffer->data == (const uint8_t *)(buffer + 1);
}

static struct buffer *buffer_allocate(
    struct buffer_pool *pool, uint32_t size_class, size_t capacity)
{
    bool in_region = pool && size_class != CLASS_NONE && pool->region &&
                     capacity <= pool->region_size - pool->region_used;
    struct buffer *buffer = mem_try_alloc(sizeof(*buffer) + (in_region ? 0 : capacity));
    if (!buffer)
        return NULL;
    buffer->data = (uint8_t *)(buffer + 1);
    if (in_region) {
        buffer->data = pool->region + pool->region_used;
        pool->region_used += capacity;
    }
    buffer->capacity = capacity;
    buffer->size_class = size_class;
    buffer->pool = pool;
    buffer->destroy = NULL;
    return buffer;
}

struct buffer *buffer_create(struct buffer_pool *pool, size_t capacity)
{
    uint32_t size_class = buffer_class(capacity);
    struct buffer *buffer = NULL;
    capacity = buffer_class_capacity(size_class, capacity);
    if (pool && size_class != CLASS_NONE)
        buffer = buffer_pool_take(pool, size_class);
    if (!buffer)
        buffer = buffer_allocate(pool, size_class, capacity);
    if (!buffer)
        return NULL;
    buffer->references = 1;
    buffer->len = 0;
    if (pool)
        pool->out += capacity;
    return buffer;
}

struct buffer *buffer_borrow(uint8_t *data, size_t len)
{
    struct buffer *buffer = mem_try_alloc(sizeof(*buffer));
    if (buffer)
        *buffer = (struct buffer){
            .references = 1, .size_class = CLASS_NONE, .capacity = len, .len = len, .data = data
        };
    return buffer;
}

struct buffer *buffer_resize(struct buffer *buffer, size_t capacity)
{
    CHECK(buffer->references == 1 && buffer_is_heap_block(buffer));
    uint32_t size_class = buffer_class(capacity);
    capacity = buffer_class_capacity(size_class, capacity);
    struct buffer *moved = mem_try_realloc(buffer, sizeof(*buffer) + capacity);
    if (!moved)
        return NULL;
    if (moved->pool)
        moved->pool->out += capacity - moved->capacity;
    moved->data = (uint8_t *)(moved + 1);
    moved->capacity = capacity;
    moved->size_class = size_class;
    if (moved->len > capacity)
        moved->len = capacity;
    return moved;
}

void buffer_leave_pool(struct buffer *buffer)
{
    CHECK(buffer->references == 1 && buffer_is_heap_block(buffer));
    if (buffer->pool)
        buffer->pool->out -= buffer->capacity;
    buffer->pool = NULL;
}

struct buffer *buffer_ref(struct buffer *buffer)
{
    CHECK(buffer->references > 0);
    buffer->references++;
    return buffer;
}

/* Return whether a released buffer goes to its pool's free list instead of being freed. */
static bool buffer_is_kept(const struct buffer *buffer)
{
    const struct buffer_pool *pool = buffer->pool;
    if (!pool || buffer->size_class == CLASS_NONE)
        return false;
    return pool->region ? !buffer_is_heap_block(buffer)
                        : pool->kept + buffer->capacity <= pool->kept_max;
}

void buffer_unref(struct buffer *buffer)
{
    if (!buffer)
        return;
    CHECK(buffer->references > 0);
    if (--buffer->references > 0)
        return;
    if (buffer->destroy) {
        buffer->destroy(buffer);
        return;
    }
    struct buffer_pool *pool = buffer->pool;
    if (pool)
        pool->out -= buffer->capacity;
    if (!buffer_is_kept(buffer)) {
        mem_free(buffer);
        return;
    }
    buffer->next = pool->free[buffer->size_class];
    pool->free[buffer->size_class] = buffer;
    pool->kept += buffer->capacity;
}
