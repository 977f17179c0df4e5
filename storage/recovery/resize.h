/*
 * resize.h - changes the size of the write-ahead log's files at a start. Only for files in
 * storage/.
 *
 * All files of the write-ahead log have the same size, which limits the size of a write batch. If
 * wal_file_bytes has changed, a start replays the old files and writes a checkpoint. Then it
 * continues in a new file, which replaces the old ones (wal_resize). After a crash, either the old
 * files or the new one are valid.
 */
#ifndef STORAGE_RECOVERY_RESIZE_H
#define STORAGE_RECOVERY_RESIZE_H

#include <stdint.h>

#include "protocol/base/check.h"

struct storage;

/* Return the file size for a new write-ahead log: config.wal_file_bytes, or the default if that
 * setting is 0. (For an existing log, 0 means that the size stays as it is.) */
uint32_t resize_wanted(const struct storage *storage);
/* Change the file size if config.wal_file_bytes differs from it. Call this after the replay and
 * before the first commit. Blocks. If the disk has no space, logs a warning and keeps the old size.
 * Sets config.wal_file_bytes to the size in use. */
int resize_run(struct storage *storage) MUST_CHECK;

#endif
