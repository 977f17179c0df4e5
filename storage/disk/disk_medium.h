/*
 * disk_medium.h - finds out which shortcuts to durability the file system of a file allows.
 *
 * The type that statfs reports is no proof. A 9p share reports the type of its host's file system,
 * but its syncfs never reaches the host's disk, and it accepts and ignores RWF_DSYNC. So each type
 * needs a second fact that comes from this kernel. Without it, only fdatasync is trusted.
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

/* Examines an open file. After an error, the result allows no shortcut. */
struct disk_medium disk_medium_of(int fd);

#endif
