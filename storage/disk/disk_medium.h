/*
 * disk_medium.h - finds out whether a file system supports faster ways to make data durable than an
 * fdatasync of each file: RWF_DSYNC and syncfs.
 *
 * The file system type from statfs is not enough. A 9p share reports the type of its host's file
 * system, but its syncfs never reaches the host's disk, and it accepts and ignores RWF_DSYNC. So
 * the local kernel must confirm the type, for example with a block device number. Otherwise only
 * fdatasync is trusted.
 */
#ifndef STORAGE_DISK_DISK_MEDIUM_H
#define STORAGE_DISK_DISK_MEDIUM_H

#include <stdbool.h>
#include <stdint.h>

struct disk_medium {
    /* The file is on ext4, xfs or btrfs on a block device of this machine. There a write with
     * RWF_DSYNC is durable, and a read with O_DIRECT bypasses all page caches. */
    bool local;
    uint64_t sync_all_id; /* see disk_table.sync_all_id */
};

/* Examines the file system of an open file. After an error, returns zeros: trust only fdatasync. */
struct disk_medium disk_medium_of(int fd);

#endif
