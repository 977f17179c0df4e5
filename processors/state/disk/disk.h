/*
 * disk.h - the files in which a task keeps the state that does not fit into memory: a directory
 * with one map (disk_map.h) for each store. They are a cache; see README.md.
 *
 * A flush:    ops->flush of each store;  disk_commit;  ops->evict of each store
 */
#ifndef PROCESSORS_STATE_DISK_DISK_H
#define PROCESSORS_STATE_DISK_DISK_H

#include "processors/state/disk/disk_map.h"
#include "protocol/base/check.h"

struct disk;

/* Open the files in the directory `path`, or create the directory and empty files. `memory` is the
 * size of the caches in bytes. Returns -EBADMSG if the files are damaged, or another -errno. */
int disk_open(const char *path, size_t memory, struct disk **ret) MUST_CHECK;
/* Close the files, and drop the writes since the last commit. Accepts NULL. */
void disk_close(struct disk *disk);
/* Delete the directory `path` and its files, which must not be open. It need not exist. */
int disk_remove(const char *path) MUST_CHECK;

/* Return the map with this number. It is valid until disk_close. */
struct disk_map *disk_map(struct disk *disk, uint16_t number);
/* Apply the writes to all maps since the last commit, and store `label` with them. After a crash or
 * a power cut the files have all of a commit or nothing of it. Returns disk_error. */
int disk_commit(struct disk *disk, struct bytes label) MUST_CHECK;
/* Return the label of the last commit; its data is NULL if there was none. It is valid until the
 * next commit. */
struct bytes disk_label(const struct disk *disk);

/* Return the first failure, or 0: -EBADMSG for damage, -ENOSPC for a full disk, or -EIO. */
int disk_error(const struct disk *disk);
/* Describe that failure. */
const char *disk_error_text(const struct disk *disk);
/* Return the size of the files in bytes, as of the last commit. */
uint64_t disk_size(const struct disk *disk);

#endif
