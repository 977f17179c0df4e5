/*
 * disk_memory.h - a disk whose files exist only in memory. They are freed with the disk.
 *
 * The files consist of pages with reference counts. So disk_memory_copy takes little time, whatever
 * the size of the data: both disks share the pages until one of them changes a page. The blocking
 * calls may run on any thread.
 */
#ifndef STORAGE_DISK_DISK_MEMORY_H
#define STORAGE_DISK_DISK_MEMORY_H

#include "protocol/base/check.h"
#include "storage/platform/disk.h"

/* Create an empty disk. Writes fail with -ENOSPC if the files would take more than `limit` bytes.
 * Returns 0 or -errno. */
int disk_memory_create(struct disk **ret_disk, uint64_t limit) MUST_CHECK;
/* Create a snapshot of `disk`, which must be a memory disk. With `power_cut`, unsynced writes are
 * left out. Any thread may call this while the disk is in use. Returns 0 or -errno. */
int disk_memory_copy(struct disk *disk, bool power_cut, struct disk **ret_disk) MUST_CHECK;
/* Inject a fault, for tests: -ENOSPC (files can't grow), -EIO (all writes fail), or 0 (none). */
void disk_memory_set_fault(struct disk *disk, int status);
/*
 * Return whether `disk` is a memory disk with no injected fault. On such a disk, -ENOSPC means that
 * the size limit was reached.
 */
bool disk_memory_is_limited(struct disk *disk);

#endif
