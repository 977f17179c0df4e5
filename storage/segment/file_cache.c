/* See file_cache.h. */
#include "storage/segment/file_cache.h"

#include "protocol/base/mem.h"
#include "storage/segment/footer.h"
#include "storage/segment/segment.h"

void file_cache_init(struct file_cache *cache, const struct disk_table *disk, uint32_t files_max,
    size_t index_bytes_max)
{
    *cache = (struct file_cache){
        .disk = disk,
        .files_max = files_max,
        .index_bytes_max = index_bytes_max,
    };
    list_init(&cache->open);
    list_init(&cache->indexed);
}

void file_cache_touch(struct file_cache *cache, struct segment *segment)
{
    list_remove(&segment->open_link);
    list_remove(&segment->index_link);
    if (segment->file)
        list_append(&cache->open, &segment->open_link);
    if (segment->index.entries || segment->extents)
        list_append(&cache->indexed, &segment->index_link);
}

void file_cache_add_file(struct file_cache *cache, struct segment *segment, struct disk_file *file)
{
    if (segment->file || segment->dropped) {
        cache->disk->close(file);
        return;
    }
    segment->file = file;
    cache->files++;
    file_cache_touch(cache, segment);
}

void file_cache_offer_file(
    struct file_cache *cache, struct segment *segment, struct disk_file *file)
{
    bool is_new = !segment->file && !segment->dropped;
    file_cache_add_file(cache, segment, file);
    if (!is_new || cache->files <= cache->files_max || ++cache->misses % FILE_CACHE_ADMITS == 0)
        return;
    list_remove(&segment->open_link);
    list_prepend(&cache->open, &segment->open_link);
}

static void cache_close_file(struct file_cache *cache, struct segment *segment)
{
    if (!segment->file)
        return;
    cache->disk->close(segment->file);
    segment->file = NULL;
    cache->files--;
    list_remove(&segment->open_link);
}

static size_t cache_segment_bytes(const struct segment *segment)
{
    size_t extents = segment->extents ? footer_extent_count(segment->meta.size) : 0;
    return index_bytes(&segment->index) + extents * sizeof(*segment->extents);
}

static void cache_drop_index(struct file_cache *cache, struct segment *segment)
{
    cache->index_bytes -= cache_segment_bytes(segment);
    mem_free(segment->extents);
    segment->extents = NULL;
    index_drop(&segment->index, (uint32_t)segment->meta.size);
    list_remove(&segment->index_link);
}

void file_cache_remove(struct file_cache *cache, struct segment *segment)
{
    cache_close_file(cache, segment);
    cache_drop_index(cache, segment);
}

/* Close files that are synced and not in use, until at most `count` are open. */
static void cache_close_files(struct file_cache *cache, uint32_t count)
{
    list_foreach_safe (node, following, &cache->open) {
        struct segment *segment = list_entry(node, struct segment, open_link);
        if (cache->files <= count)
            break;
        if (segment->users == 0 && list_empty(&segment->dirty))
            cache_close_file(cache, segment);
    }
}

bool file_cache_make_room(struct file_cache *cache)
{
    if (cache->opening >= cache->files_max)
        return false;
    uint32_t others = cache->files_max - cache->opening - 1;
    if (cache->files > others) {
        const struct segment *oldest =
            list_entry(list_first(&cache->open), struct segment, open_link);
        if (oldest->sealed || ++cache->misses % FILE_CACHE_ADMITS == 0)
            cache_close_files(cache, others);
    }
    return cache->files <= others;
}

void file_cache_evict(struct file_cache *cache)
{
    cache_close_files(cache, cache->files_max);
    list_foreach_safe (node, following, &cache->indexed) {
        struct segment *segment = list_entry(node, struct segment, index_link);
        if (cache->index_bytes <= cache->index_bytes_max)
            break;
        if (segment->users == 0)
            cache_drop_index(cache, segment);
    }
}

void file_cache_index_batch(
    struct file_cache *cache, struct segment *segment, const struct index_entry *batch)
{
    size_t before = index_bytes(&segment->index);
    index_add(&segment->index, batch);
    if (index_bytes(&segment->index) == before)
        return;
    cache->index_bytes += index_bytes(&segment->index) - before;
    if (before == 0)
        file_cache_touch(cache, segment);
}

void file_cache_add_index(struct file_cache *cache, struct segment *segment, struct index *built)
{
    cache->index_bytes -= index_bytes(&segment->index);
    index_prepend(&segment->index, built);
    cache->index_bytes += index_bytes(&segment->index);
    file_cache_touch(cache, segment);
}

void file_cache_add_footer(struct file_cache *cache, struct segment *segment, struct footer *footer)
{
    if (segment->extents || segment->dropped)
        return;
    cache->index_bytes -= cache_segment_bytes(segment);
    if (segment->index.from > 0 || !segment->index.entries) {
        index_done(&segment->index);
        segment->index = footer->index;
        footer->index = (struct index){ 0 };
    }
    segment->extents = footer->extents;
    footer->extents = NULL;
    cache->index_bytes += cache_segment_bytes(segment);
    file_cache_touch(cache, segment);
}
