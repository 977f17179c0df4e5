/*
 * memory_file.h - the content of a file in memory. For disk_memory.c only.
 *
 * A file has the bytes that a process sees and, in `synced`, those that a power cut leaves. Both
 * consist of pages, and 64 pages are a block. Blocks and pages have reference counts, and each is
 * copied before a write to it if it is shared. So a sync or a copy of the file takes a reference
 * for each MiB. Files that share blocks may be used by different threads at the same time.
 */
#ifndef STORAGE_DISK_MEMORY_FILE_H
#define STORAGE_DISK_MEMORY_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/check.h"

struct memory_block;

struct memory_pages {
    struct memory_block **blocks; /* NULL: zeros */
    size_t count;                 /* pages; all after them are zeros */
    uint64_t size;                /* of the file, which can end after the last page */
};

/* Empty if zeroed. */
struct memory_file {
    struct memory_pages now, synced;
    size_t capacity; /* the blocks that `now` and `synced` have room for */
};

/* Return the size of all pages before the position `end`, or of the pages that the file has. A page
 * of zeros counts, too. */
uint64_t memory_file_bytes_for(uint64_t end);
uint64_t memory_file_bytes(const struct memory_file *file);

/* Read bytes before the end of the file. */
void memory_file_read(const struct memory_file *file, uint64_t position, void *to, size_t len);
/* Write bytes. -ENOMEM: a part may have been written. */
int memory_file_write(
    struct memory_file *file, uint64_t position, const void *data, size_t len) MUST_CHECK;
/* Change the size. -ENOMEM: nothing has changed. */
int memory_file_truncate(struct memory_file *file, uint64_t size) MUST_CHECK;
/* Let a power cut leave the whole file as it is now. */
void memory_file_sync(struct memory_file *file);
/* Let a power cut leave at least these bytes. -ENOMEM: it may leave a part of them. */
int memory_file_sync_range(struct memory_file *file, uint64_t position, size_t len) MUST_CHECK;
/* Let the empty file `to` begin with what `file` has now or, with `power_cut`, after a power cut.
 * -ENOMEM: `to` is empty. */
int memory_file_copy(
    const struct memory_file *file, bool power_cut, struct memory_file *to) MUST_CHECK;
void memory_file_done(struct memory_file *file);

#endif
