/*
 * file_cache.h - the cache of open files: keeps the files and indexes of recently used segments in
 * memory.
 *
 * The cache has two limits: the number of open files, and the memory of indexes and footer hashes.
 * If a limit is exceeded, file_cache_evict closes files or frees indexes, least recently used
 * first. It skips segments that a job uses. A file with unsynced data stays open, because only then
 * a later sync reports that the kernel failed to write some of this data.
 *
 * A consumer of many partitions reads their files in a cycle. If the cache can't hold them all,
 * closing the least recently used file would always close the next one to be read. So a full cache
 * admits only one of every FILE_CACHE_ADMITS files that readers open. Files of writers are limited
 * in the same way, but are admitted if they can replace the least recently used file and its
 * segment is sealed.
 */
#ifndef STORAGE_SEGMENT_FILE_CACHE_H
#define STORAGE_SEGMENT_FILE_CACHE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/list.h"
#include "storage/platform/disk.h"

struct footer;
struct index;
struct index_entry;
struct segment;

enum { FILE_CACHE_ADMITS = 16 };

struct file_cache {
    /* Two LRU lists, oldest first: segments with an open file, and segments with an index. */
    struct list open, indexed;
    const struct disk_table *disk;
    uint32_t files, files_max;
    uint32_t opening; /* number of files that running jobs are opening for the cache */
    uint32_t misses;  /* number of files that were opened while the cache was full */
    size_t index_bytes, index_bytes_max;
};

void file_cache_init(struct file_cache *cache, const struct disk_table *disk, uint32_t files_max,
    size_t index_bytes_max);
/* Mark the segment as the most recently used. */
void file_cache_touch(struct file_cache *cache, struct segment *segment);
/* Give an open file to the segment. Close `file` instead if the segment already has an open file or
 * was dropped. */
void file_cache_add_file(struct file_cache *cache, struct segment *segment, struct disk_file *file);
/*
 * Like file_cache_add_file, for a file that a reader has opened. If the cache is full, this file is
 * usually the next one to be closed.
 */
void file_cache_offer_file(
    struct file_cache *cache, struct segment *segment, struct disk_file *file);
/* Close the segment's file and free its index. */
void file_cache_remove(struct file_cache *cache, struct segment *segment);
/* Close files and free indexes until the cache is within its limits, or until nothing more can be
 * freed. */
void file_cache_evict(struct file_cache *cache);
/* Try to make room for a file that a writer will open, by closing another file if necessary.
 * Returns whether there is room. */
bool file_cache_make_room(struct file_cache *cache);
/* Add a batch to the segment's index. */
void file_cache_index_batch(
    struct file_cache *cache, struct segment *segment, const struct index_entry *batch);
/* Add an index that was built from the file, for batches that are missing in the segment's index.
 * Takes ownership of the memory of `built`. */
void file_cache_add_index(struct file_cache *cache, struct segment *segment, struct index *built);
/* Move the extent hashes and the index from `footer` to the segment. Does nothing if the segment
 * already has hashes. If the segment already has a complete index, only the hashes are moved. */
void file_cache_add_footer(
    struct file_cache *cache, struct segment *segment, struct footer *footer);

#endif
