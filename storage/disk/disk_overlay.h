/*
 * disk_overlay.h - a disk that reads from another disk and keeps all writes in memory. The other
 * disk is not changed. With this disk, a check of a data directory (check.h) runs the same recovery
 * as a start.
 *
 * Only one thread may use the overlay. Files of the other disk are opened read-only. A lock also
 * locks the file on the other disk. A write fails with -ENOSPC if the changed data would need more
 * than OVERLAY_BYTES_MAX of memory.
 */
#ifndef STORAGE_DISK_DISK_OVERLAY_H
#define STORAGE_DISK_DISK_OVERLAY_H

#include "protocol/base/check.h"
#include "storage/platform/disk.h"

#define OVERLAY_BYTES_MAX (UINT64_C(2) << 30)

/* `base` must outlive the overlay and is not destroyed with it. Free the overlay with
 * disk_table.destroy. */
struct disk *disk_overlay_create(struct disk *base);

#endif
