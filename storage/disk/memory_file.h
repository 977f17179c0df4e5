/*
 * memory_file.h - the content of a file in memory. For disk_memory.c only.
 *
 * A file has two versions: `now` is what a process sees, and `synced` is what survives a power cut.
 * Both consist of blocks of 64 pages. Blocks and pages have reference counts and are copied on
 * write. So a sync or a copy of the file copies no data, and only takes one reference for each MiB.
 * Files that share blocks may be used by different threads at the same time.
 */
#ifndef STORAGE_DISK_MEMORY_FILE_H
#define STORAGE_DISK_MEMORY_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/check.h"

struct memory_block;

struct memory_pages {
    struct memory_block **blocks; /* a NULL block consists of zeros */
    size_t count;                 /* number of pages; the rest of the file is zeros */
    uint64_t size;                /* file size, which may extend beyond the last page */
};

/* A zeroed struct is an empty file. */
struct memory_file {
    struct memory_pages now, synced;
    size_t capacity; /* allocated length of both `blocks` arrays */
};

/* Return a size in bytes, counted in whole pages, including pages of zeros. memory_file_bytes_for
 * counts the pages up to position `end`. memory_file_bytes counts all pages of the file. */
uint64_t memory_file_bytes_for(uint64_t end);
uint64_t memory_file_bytes(const struct memory_file *file);

/* Read a range, which must lie within the file. */
void memory_file_read(const struct memory_file *file, uint64_t position, void *to, size_t len);
/* Write bytes. -ENOMEM: a part may have been written. */
int memory_file_write(
    struct memory_file *file, uint64_t position, const void *data, size_t len) MUST_CHECK;
/* Change the size. -ENOMEM: nothing has changed. */
int memory_file_truncate(struct memory_file *file, uint64_t size) MUST_CHECK;
/* Make the file's current content survive a power cut. */
void memory_file_sync(struct memory_file *file);
/* Make at least this range survive a power cut. -ENOMEM: only a part of it may survive. */
int memory_file_sync_range(struct memory_file *file, uint64_t position, size_t len) MUST_CHECK;
/* Copy `file` into the empty file `to`. With `power_cut`, copy only the synced content. After
 * -ENOMEM, `to` is still empty. */
int memory_file_copy(
    const struct memory_file *file, bool power_cut, struct memory_file *to) MUST_CHECK;
void memory_file_done(struct memory_file *file);

#endif
