/*
 * restore.h - puts a backup into a data directory, for `millrace storage restore`.
 *
 *  1. Copy the backup to DIR/restore.new and verify the copy.
 *  2. Move the data of DIR to DIR/restore.old, and rename that to DIR/replaced.N.
 *  3. Move the copy into DIR, and remove DIR/restore.new.
 *
 * A start refuses a directory with restore.new, so no broker sees a partial restore. After an
 * interruption at any point, repeating the steps gives the same result. Only restore.new is ever
 * deleted. Everything happens inside DIR, which may be a mount point.
 */
#ifndef STORAGE_BACKUP_RESTORE_H
#define STORAGE_BACKUP_RESTORE_H

#include "storage/platform/platform.h"

#define RESTORE_NEW "restore.new"

struct restore_config {
    const char *backup, *dir; /* without links, "." and ".."; `dir` need not exist */
    bool replace;             /* data in `dir` may be moved aside */
    bool accept_loss;         /* restore a damaged backup, too */
    /* Receives a message for each error. A LOG_INFO message says where the old data was moved. */
    void (*say)(void *context, enum log_level level, const char *line);
    void *context;
};

/* Restore config->backup, which may also be the data directory of a stopped broker. Blocks. Returns
 * 0, the error of a system call, or:
 * - -EEXIST: `dir` has data and `replace` is off.
 * - -EBUSY: a broker uses one of the two directories.
 * - -EUCLEAN: the backup is damaged, incomplete or mixed with other data.
 * - -EINVAL: one of the two directories is of the wrong kind. */
int storage_restore(struct disk *disk, const struct restore_config *config) MUST_CHECK;

#endif
