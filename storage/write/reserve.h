/*
 * reserve.h - DIR/reserve, a file that keeps disk space free for emergencies. Only for files in
 * storage/.
 *
 * When the disk fills up, some records exist only in the write-ahead log. The next start has to
 * write them to their segments and may need a new write-ahead file, so it frees the reserve first.
 * A running broker frees the reserve when the write-ahead log finds no space on the disk. This can
 * happen even when existing files are overwritten, because a copy-on-write file system needs new
 * blocks for each write.
 *
 * An empty reserve file means that the reserve was freed. Appends are then refused until the
 * reserve exists again, or until twice its size is free on the disk. The reserve file is missing if
 * the file system does not support fallocate or never had enough space. The broker works without
 * it.
 */
#ifndef STORAGE_WRITE_RESERVE_H
#define STORAGE_WRITE_RESERVE_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/check.h"
#include "storage/platform/disk.h"

struct storage;

/* Return the size of the reserve. It is enough to write all records in the ring buffer of the
 * write-ahead log to their segments, and to create a write-ahead file. */
uint64_t reserve_size(const struct storage *storage);
/* Free the reserve if the disk is nearly full. A start calls this before the replay. `named`: the
 * file DIR/reserve exists. Blocks. Returns an error only if the directory can't be synced. */
int reserve_prepare(struct storage *storage, bool named) MUST_CHECK;
/* Create the reserve if it is missing and `available`, the free disk space in bytes, is enough. A
 * start calls this after the replay. Blocks. */
void reserve_restore(struct storage *storage, uint64_t available);
/* Return how much free disk space must be kept from appends after the reserve was freed. `created`:
 * a new reserve exists, but was created after the free space was measured. */
uint64_t reserve_space_kept(const struct storage *storage, bool created);
/* Free the reserve's disk space. Blocks; any thread may call it. Errors are ignored, because the
 * caller's next write then fails again. */
void reserve_free(struct disk *disk, const char *dir);
/* Create the reserve, or return an error and leave no file. Blocks; any thread may call it. */
int reserve_create(struct disk *disk, const char *dir, uint64_t size) MUST_CHECK;

#endif
