/*
 * Memory allocation. See mem.h.
 *
 * In a program that contains libmillrace, each block begins with a header, which links it into the
 * list of a scope (scope.h).
 */
#include "protocol/base/mem.h"

#include <sched.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "protocol/base/scope.h"

enum { HUGE_PAGE = 2 << 20, TEXT_SIZE = 256 };

const char mem_exhausted[] = "out of memory";

struct block {
    struct list link;
    struct scope_heap *heap; /* NULL: the block belongs to no scope */
    size_t size;             /* of the caller's memory */
};

static void *mem_check(void *pointer)
{
    if (!pointer)
        check_failed(__FILE__, __LINE__, mem_exhausted);
    return pointer;
}

/* Return the result of an allocation. NULL lets a scope with a memory limit fail. */
static void *mem_tried(void *pointer)
{
    if (!pointer && scope_thread.heap && scope_thread.heap->limited)
        scope_fail(scope_thread.heap->limited, mem_exhausted);
    return pointer;
}

/* ---- headers --------------------------------------------------------------------------------- */

static void lock(struct scope_heap *heap)
{
    while (atomic_flag_test_and_set_explicit(&heap->busy, memory_order_acquire))
        (void)sched_yield();
}

static void unlock(struct scope_heap *heap)
{
    atomic_flag_clear_explicit(&heap->busy, memory_order_release);
}

/* Return whether a block of this size may be added to `heap`, which can be NULL. */
static bool has_room(const struct scope_heap *heap, size_t size)
{
    const struct scope *scope = heap ? heap->limited : NULL;
    return size <= SIZE_MAX / 2 && (!scope || atomic_load(&scope->used) + size <= scope->limit);
}

/* Track a new block in `heap`, unless that is NULL. Returns the memory after the header. */
static void *add_block(struct block *block, size_t size, struct scope_heap *heap)
{
    if (!block)
        return NULL;
    block->heap = heap;
    block->size = size;
    if (heap) {
        if (heap->limited)
            atomic_fetch_add(&heap->limited->used, size);
        lock(heap);
        list_append(&heap->blocks, &block->link);
        unlock(heap);
    }
    return block + 1;
}

static struct block *remove_block(void *pointer)
{
    struct block *block = (struct block *)pointer - 1;
    struct scope_heap *heap = block->heap;
    if (heap) {
        if (heap->limited)
            atomic_fetch_sub(&heap->limited->used, block->size);
        lock(heap);
        block->link.prev->next = block->link.next;
        block->link.next->prev = block->link.prev;
        unlock(heap);
    }
    return block;
}

static void *allocate(size_t size)
{
    if (!mem_has_headers)
        return malloc(size ? size : 1);
    if (!has_room(scope_thread.heap, size))
        return NULL;
    return add_block(malloc(sizeof(struct block) + size), size, scope_thread.heap);
}

static void *allocate_zeroed(size_t count, size_t size)
{
    size_t bytes;
    if (!mem_has_headers)
        return calloc(count ? count : 1, size ? size : 1);
    if (__builtin_mul_overflow(count, size, &bytes) || !has_room(scope_thread.heap, bytes))
        return NULL;
    return add_block(calloc(1, sizeof(struct block) + bytes), bytes, scope_thread.heap);
}

static void *reallocate(void *pointer, size_t size)
{
    if (!mem_has_headers)
        return realloc(pointer, size ? size : 1);
    if (!pointer)
        return allocate(size);
    struct block *block = remove_block(pointer);
    struct scope_heap *heap = block->heap;
    struct block *moved = has_room(heap, size) ? realloc(block, sizeof(*block) + size) : NULL;
    if (!moved)
        (void)add_block(block, block->size, heap);
    return add_block(moved, size, heap);
}

void mem_keep(void *pointer)
{
    if (pointer && mem_has_headers)
        remove_block(pointer)->heap = NULL;
}

void mem_free_heap(struct scope_heap *heap)
{
    list_foreach_safe (node, following, &heap->blocks)
        free(list_entry(node, struct block, link));
    list_init(&heap->blocks);
}

/* ---- allocation ------------------------------------------------------------------------------ */

void *mem_alloc(size_t size)
{
    scope_check();
    return mem_check(allocate(size));
}

void *mem_zalloc(size_t count, size_t size)
{
    scope_check();
    return mem_check(allocate_zeroed(count, size));
}

void *mem_realloc(void *pointer, size_t size)
{
    scope_check();
    return mem_check(reallocate(pointer, size));
}

void *mem_try_alloc(size_t size)
{
    return mem_tried(allocate(size));
}

void *mem_try_zalloc(size_t size)
{
    return mem_tried(allocate_zeroed(size, 1));
}

void *mem_try_realloc(void *pointer, size_t size)
{
    return mem_tried(reallocate(pointer, size));
}

void mem_free(void *pointer)
{
    free(pointer && mem_has_headers ? remove_block(pointer) : pointer);
}

static size_t whole_huge_pages(size_t size)
{
    CHECK(size <= SIZE_MAX / 2);
    return (size + HUGE_PAGE - 1) / HUGE_PAGE * HUGE_PAGE;
}

void *mem_zalloc_huge(size_t size)
{
    if (size < HUGE_PAGE)
        return mem_zalloc(size, 1);
    size = whole_huge_pages(size);
    /* mmap aligns only to small pages. So map one more huge page, and unmap the unaligned ends. */
    uint8_t *mapped =
        mmap(NULL, size + HUGE_PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    mapped = mem_check(mapped == MAP_FAILED ? NULL : mapped);
    size_t before = -(uintptr_t)mapped % HUGE_PAGE;
    CHECK(!before || munmap(mapped, before) == 0);
    CHECK(munmap(mapped + before + size, HUGE_PAGE - before) == 0);
    mapped += before;
    (void)madvise(mapped, size, MADV_HUGEPAGE); /* fails on systems without huge pages */
    if (scope_mapped(mapped, size)) {
        (void)munmap(mapped, size);
        mapped = mem_check(NULL);
    }
    return mapped;
}

void mem_free_huge(void *pointer, size_t size)
{
    if (size < HUGE_PAGE) {
        mem_free(pointer);
    } else if (pointer) {
        scope_unmapping(pointer);
        CHECK(munmap(pointer, whole_huge_pages(size)) == 0);
    }
}

char *mem_try_strdup(const char *text)
{
    return mem_try_strndup(text, strlen(text));
}

char *mem_try_strndup(const char *text, size_t len)
{
    char *copy = mem_try_alloc(len + 1);
    if (copy) {
        if (len) /* `text` may be NULL if `len` is 0 */
            memcpy(copy, text, len);
        copy[len] = '\0';
    }
    return copy;
}

char *mem_strdup(const char *text)
{
    return mem_strndup(text, strlen(text));
}

char *mem_strndup(const char *text, size_t len)
{
    scope_check();
    return mem_check(mem_try_strndup(text, len));
}

char *mem_printf(const char *format, ...)
{
    char text[TEXT_SIZE], *copy;
    va_list args;
    va_start(args, format);
    int len = vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    CHECK(len >= 0);
    if ((size_t)len < sizeof(text))
        return mem_strndup(text, (size_t)len);
    copy = mem_alloc((size_t)len + 1);
    va_start(args, format);
    (void)vsnprintf(copy, (size_t)len + 1, format, args);
    va_end(args);
    return copy;
}

void *mem_grow_bytes(void *array, size_t *capacity, size_t need, size_t element_size)
{
    size_t next = *capacity ? *capacity : 8;
    while (next < need)
        next *= 2;
    CHECK(next <= SIZE_MAX / element_size);
    *capacity = next;
    return mem_realloc(array, next * element_size);
}
