/*
 * disk_state.h - the files in which a task keeps the state that does not fit into memory: a
 * directory with one map (disk_map.h) for each store. They are a cache; see README.md.
 *
 * A flush:    ops->flush of each store;  disk_state_commit;  ops->evict of each store
 */
#ifndef PROCESSORS_STATE_DISK_DISK_STATE_H
#define PROCESSORS_STATE_DISK_DISK_STATE_H

#include "processors/state/disk/disk_map.h"
#include "protocol/base/check.h"

struct disk_state;

/* What most reads by key do. If they find it, the oldest and largest files need no Bloom filter,
 * which would fill the cache. */
enum disk_reads { DISK_READS_MISS, DISK_READS_FIND };

/* Open the files in the directory `path`, or create the directory and empty files. `memory` is the
 * size of the cache in bytes. If that fails, the result has an error, and can only be closed. */
struct disk_state *disk_state_open(
    const char *path, size_t memory, enum disk_reads reads) MUST_CHECK;
/* Close the files, and drop the writes since the last commit. Accepts NULL. */
void disk_state_close(struct disk_state *state);

/* Return the map with this number, which is less than UINT16_MAX - 1. It is valid until the files
 * are closed. */
struct disk_map *disk_state_map(struct disk_state *state, uint16_t number);
/* Apply the writes to all maps since the last commit, and store `label` with them. After a crash or
 * a power cut the files have all of a commit or nothing of it. Returns disk_state_error. */
int disk_state_commit(struct disk_state *state, struct bytes label) MUST_CHECK;
/* Let disk_state_commit, which can take long, call `progress` whenever it advances. */
void disk_state_watch(struct disk_state *state, void (*progress)(void *context), void *context);
/* Return the label of the last commit; its data is NULL if there was none. It is valid until the
 * next commit. */
struct bytes disk_state_label(const struct disk_state *state);

/* Return the first failure, or 0: -EBADMSG for damage, -ENOSPC for a full disk, -ENOPKG if the
 * library is missing, or another -errno. Files that fail are deleted, unless the disk is full. */
int disk_state_error(const struct disk_state *state);
/* Describe that failure. */
const char *disk_state_error_text(const struct disk_state *state);
/* Return the size of the files in bytes. It also changes between commits, because compaction runs
 * in the background. */
uint64_t disk_state_size(const struct disk_state *state);

#endif
