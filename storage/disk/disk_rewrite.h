/*
 * disk_rewrite.h - writes a file's content again and syncs it, so that everything that was read
 * from the file is durable.
 *
 * When a sync fails, the kernel marks the pages as clean (Rebello et al., "Can applications recover
 * from fsync failures?", 2020). While the machine runs, readers get the new data and later syncs
 * succeed, but the disk still has the old data. The broker stops after such an error. Without a
 * rewrite, the next start would read the new data from the page cache, rely on it, and lose it in a
 * power cut. A program can't find out which pages are affected. So a start rewrites the files that
 * it relies on and syncs them. Only buffered files need this (disk_table.is_buffered): direct
 * reads of a local file system get the data from the device.
 *
 * The same bytes are written to the same position, so a crash during the rewrite does no harm.
 */
#ifndef STORAGE_DISK_DISK_REWRITE_H
#define STORAGE_DISK_DISK_REWRITE_H

#include <stdint.h>

#include "protocol/base/check.h"
#include "storage/platform/disk.h"

/* Rewrites the first `len` bytes of a buffered file, or the whole file if it is shorter, and syncs
 * it. Blocking. Returns 0 or -errno. */
int disk_rewrite(struct disk *disk, struct disk_file *file, uint64_t len) MUST_CHECK;

#endif
