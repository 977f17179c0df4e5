/*
 * disk_internal.h - what disk_state.c and disk_map.c share.
 *
 * All maps are in one RocksDB database. Its keys begin with two bytes, big-endian:
 *     0                the label
 *     0, map + 1       the metadata of a map
 *     map + 1, key     an entry of a map
 */
#ifndef PROCESSORS_STATE_DISK_DISK_INTERNAL_H
#define PROCESSORS_STATE_DISK_DISK_INTERNAL_H

#include "processors/state/disk/disk_state.h"
#include "processors/state/disk/rocksdb_library.h"
#include "processors/state/disk/write_buffer.h"
#include "protocol/base/list.h"

enum { DISK_PREFIX_OWN = 0, DISK_ERROR_SIZE = 300 };

struct disk_state {
    struct rocksdb_library library;
    char *path;
    int lock; /* see disk_files_lock; negative: none */
    rocksdb_options_t *options;
    rocksdb_readoptions_t *read_options;
    rocksdb_t *db;
    struct disk_map **maps; /* by number; NULL: not used yet */
    size_t map_count;
    struct list cursors;
    struct write_buffer writes;
    struct out ranges;               /* to delete: pairs of sized keys */
    struct out key;                  /* the key that is being read */
    struct out label;                /* data NULL: none */
    void (*progress)(void *context); /* see disk_state_watch; or NULL */
    void *context;
    int error;
    char error_text[DISK_ERROR_SIZE];
};

/* Store the first failure, and delete the files unless the disk is only full. */
void disk_state_fail(struct disk_state *state, int error, const char *text);
/* Store and free an error message of RocksDB, which may be NULL. Returns whether the state is still
 * without an error. */
bool disk_state_check(struct disk_state *state, char *message);
/* Copy the value of a key into `value`. Returns false if there is none. */
bool disk_state_read(
    struct disk_state *state, uint16_t prefix, struct bytes key, struct out *value);
/* Close all cursors, and free all maps. */
void disk_state_free_maps(struct disk_state *state);

#endif
