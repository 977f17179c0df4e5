/* The content of a file in memory. See memory_file.h. */
#include "storage/disk/memory_file.h"

#include <errno.h>
#include <stdatomic.h>
#include <string.h>

#include "protocol/base/mem.h"

enum { PAGE = 16384, BLOCK_PAGES = 64 };

struct page {
    atomic_uint references; /* number of blocks that share the page */
    uint8_t data[PAGE];
};

struct memory_block {
    atomic_uint references;          /* number of block lists that share the block */
    struct page *pages[BLOCK_PAGES]; /* NULL: a page of zeros */
};

/* ---- references ------------------------------------------------------------------------------ */

static struct page *page_ref(struct page *page)
{
    if (page)
        atomic_fetch_add_explicit(&page->references, 1, memory_order_relaxed);
    return page;
}

static void page_unref(struct page *page)
{
    if (page && atomic_fetch_sub_explicit(&page->references, 1, memory_order_acq_rel) == 1)
        mem_free(page);
}

static struct memory_block *block_ref(struct memory_block *block)
{
    if (block)
        atomic_fetch_add_explicit(&block->references, 1, memory_order_relaxed);
    return block;
}

static void block_unref(struct memory_block *block)
{
    if (!block || atomic_fetch_sub_explicit(&block->references, 1, memory_order_acq_rel) != 1)
        return;
    for (size_t i = 0; i < BLOCK_PAGES; i++)
        page_unref(block->pages[i]);
    mem_free(block);
}

/* Return whether the block is not shared, so that it may be changed in place. */
static bool block_is_own(const struct memory_block *block)
{
    return atomic_load_explicit(&block->references, memory_order_acquire) == 1;
}

/* Return whether a page of an unshared block is itself not shared. */
static bool page_is_own(const struct page *page)
{
    return atomic_load_explicit(&page->references, memory_order_acquire) == 1;
}

/* ---- blocks and pages ------------------------------------------------------------------------ */

static size_t pages_for(uint64_t end)
{
    return (size_t)((end + PAGE - 1) / PAGE);
}

static size_t blocks_for(size_t pages)
{
    return (pages + BLOCK_PAGES - 1) / BLOCK_PAGES;
}

/* Return a page, or NULL if it consists of zeros. */
static struct page *page_at(const struct memory_pages *pages, size_t index)
{
    const struct memory_block *block =
        index < pages->count ? pages->blocks[index / BLOCK_PAGES] : NULL;
    return block ? block->pages[index % BLOCK_PAGES] : NULL;
}

/*
 * Return the address of the pointer to page `index`, for changing it. First creates the page's
 * block, or copies the block if it is shared. Returns NULL if memory runs out.
 */
static struct page **page_place(struct memory_pages *pages, size_t index)
{
    struct memory_block *block = pages->blocks[index / BLOCK_PAGES];
    if (!block || !block_is_own(block)) {
        struct memory_block *new = mem_try_alloc(sizeof(*new));
        if (!new)
            return NULL;
        atomic_init(&new->references, 1);
        for (size_t i = 0; i < BLOCK_PAGES; i++)
            new->pages[i] = block ? page_ref(block->pages[i]) : NULL;
        block_unref(block);
        pages->blocks[index / BLOCK_PAGES] = block = new;
    }
    return &block->pages[index % BLOCK_PAGES];
}

/*
 * Return page `index` for a write to its bytes [at, at + len). First creates the page, or copies it
 * if it is shared. Returns NULL if memory runs out.
 */
static struct page *page_to_write(struct memory_pages *pages, size_t index, size_t at, size_t len)
{
    struct page **place = page_place(pages, index);
    if (!place || (*place && page_is_own(*place)))
        return place ? *place : NULL;
    struct page *old = *place, *new = mem_try_alloc(sizeof(*new));
    if (!new)
        return NULL;
    atomic_init(&new->references, 1);
    if (old) {
        memcpy(new->data, old->data, at);
        memcpy(new->data + at + len, old->data + at + len, PAGE - at - len);
    } else {
        memset(new->data, 0, at);
        memset(new->data + at + len, 0, PAGE - at - len);
    }
    page_unref(old);
    return *place = new;
}

/* Make room for `pages` pages in both `now` and `synced`, so that a sync needs no memory. */
static int reserve(struct memory_file *file, size_t pages)
{
    size_t need = blocks_for(pages), capacity = file->capacity;
    if (need <= capacity)
        return 0;
    if (need < 2 * capacity)
        need = 2 * capacity;
    struct memory_pages *const lists[] = { &file->now, &file->synced };
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++) {
        struct memory_block **blocks =
            mem_try_realloc(lists[i]->blocks, need * sizeof(struct memory_block *));
        if (!blocks)
            return -ENOMEM;
        memset(blocks + capacity, 0, (need - capacity) * sizeof(struct memory_block *));
        lists[i]->blocks = blocks;
    }
    file->capacity = need;
    return 0;
}

/* Make `to` share all pages of `from`. `to` must have room for them. */
static void share(const struct memory_pages *from, struct memory_pages *to)
{
    size_t end = blocks_for(from->count > to->count ? from->count : to->count);
    for (size_t i = 0; i < end; i++) {
        struct memory_block *block = i < blocks_for(from->count) ? from->blocks[i] : NULL;
        if (to->blocks[i] == block)
            continue;
        block_unref(to->blocks[i]);
        to->blocks[i] = block_ref(block);
    }
    to->count = from->count;
    to->size = from->size;
}

/* ---- files ----------------------------------------------------------------------------------- */

uint64_t memory_file_bytes_for(uint64_t end)
{
    return pages_for(end) * (uint64_t)PAGE;
}

uint64_t memory_file_bytes(const struct memory_file *file)
{
    return file->now.count * (uint64_t)PAGE;
}

void memory_file_read(const struct memory_file *file, uint64_t position, void *to, size_t len)
{
    uint8_t *next = to;
    while (len) {
        size_t at = (size_t)(position % PAGE), part = len < PAGE - at ? len : PAGE - at;
        const struct page *page = page_at(&file->now, (size_t)(position / PAGE));
        if (page)
            memcpy(next, page->data + at, part);
        else
            memset(next, 0, part);
        next += part;
        position += part;
        len -= part;
    }
}

static bool is_zero(const uint8_t *data, size_t len)
{
    return len == 0 || (data[0] == 0 && memcmp(data, data + 1, len - 1) == 0);
}

/* Return whether the write can be skipped. That is so if it writes zeros to a missing page, or
 * unchanged bytes to a shared page. Both are common: new files of the write-ahead log are all
 * zeros, and recovery rewrites many existing bytes. */
static bool is_needless(
    const struct memory_pages *pages, size_t index, size_t at, const uint8_t *data, size_t len)
{
    const struct page *page = page_at(pages, index);
    if (!page)
        return is_zero(data, len);
    bool own = block_is_own(pages->blocks[index / BLOCK_PAGES]) && page_is_own(page);
    return !own && memcmp(page->data + at, data, len) == 0;
}

int memory_file_write(struct memory_file *file, uint64_t position, const void *data, size_t len)
{
    struct memory_pages *pages = &file->now;
    const uint8_t *next = data;
    size_t count = len ? pages_for(position + len) : 0;
    int status = reserve(file, count);
    if (status)
        return status;
    if (count > pages->count)
        pages->count = count;
    while (len) {
        size_t at = (size_t)(position % PAGE), part = len < PAGE - at ? len : PAGE - at;
        size_t index = (size_t)(position / PAGE);
        if (!is_needless(pages, index, at, next, part)) {
            struct page *page = page_to_write(pages, index, at, part);
            if (!page)
                return -ENOMEM;
            memcpy(page->data + at, next, part);
        }
        next += part;
        position += part;
        len -= part;
        if (position > pages->size)
            pages->size = position;
    }
    return 0;
}

/* Zero the bytes from position `size` to the end of the block that contains this position. */
static int clear_rest(struct memory_pages *pages, uint64_t size)
{
    size_t at = (size_t)(size % PAGE), count = pages_for(size);
    if (at && page_at(pages, count - 1)) {
        struct page *page = page_to_write(pages, count - 1, at, PAGE - at);
        if (!page)
            return -ENOMEM;
        memset(page->data + at, 0, PAGE - at);
    }
    for (size_t i = count; i < blocks_for(count) * BLOCK_PAGES; i++) {
        if (!page_at(pages, i))
            continue;
        struct page **place = page_place(pages, i);
        if (!place)
            return -ENOMEM;
        page_unref(*place);
        *place = NULL;
    }
    return 0;
}

int memory_file_truncate(struct memory_file *file, uint64_t size)
{
    struct memory_pages *pages = &file->now;
    size_t count = pages_for(size);
    if (count < pages->count || size < pages->size) {
        int status = clear_rest(pages, size);
        if (status)
            return status;
    }
    for (size_t i = blocks_for(count); i < blocks_for(pages->count); i++) {
        block_unref(pages->blocks[i]);
        pages->blocks[i] = NULL;
    }
    if (count < pages->count)
        pages->count = count;
    pages->size = size;
    return 0;
}

void memory_file_sync(struct memory_file *file)
{
    share(&file->now, &file->synced);
}

int memory_file_sync_range(struct memory_file *file, uint64_t position, size_t len)
{
    const struct memory_pages *now = &file->now;
    struct memory_pages *synced = &file->synced;
    if (synced->count > now->count || synced->size > now->size) { /* the file was truncated */
        share(now, synced);
        return 0;
    }
    synced->count = now->count;
    synced->size = now->size;
    for (size_t i = (size_t)(position / PAGE); len && i < pages_for(position + len); i++) {
        struct page *page = page_at(now, i);
        if (page_at(synced, i) == page)
            continue;
        struct page **place = page_place(synced, i);
        if (!place)
            return -ENOMEM;
        page_unref(*place);
        *place = page_ref(page);
    }
    return 0;
}

int memory_file_copy(const struct memory_file *file, bool power_cut, struct memory_file *to)
{
    const struct memory_pages *from = power_cut ? &file->synced : &file->now;
    if (reserve(to, from->count)) {
        memory_file_done(to);
        return -ENOMEM;
    }
    share(from, &to->now);
    share(from, &to->synced);
    return 0;
}

void memory_file_done(struct memory_file *file)
{
    static const struct memory_pages empty;
    share(&empty, &file->now);
    share(&empty, &file->synced);
    mem_free(file->now.blocks);
    mem_free(file->synced.blocks);
    *file = (struct memory_file){ 0 };
}
