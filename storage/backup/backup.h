/*
 * backup.h - copies the data of a running storage into another directory.
 *
 * The copy looks like the data directory after a kill -9, so storage_open recovers it as it does
 * after a crash. It contains everything that was acknowledged when the backup was requested.
 */
#ifndef STORAGE_BACKUP_BACKUP_H
#define STORAGE_BACKUP_BACKUP_H

#include "storage/storage.h"

struct backup;

/* Start to copy the data to `dir` on the disk `to`. Takes ownership of `to`, even after an error.
 * Returns 0 if the backup has started, or:
 * - -EBUSY: another backup is running.
 * - -EINVAL: `dir` is inside the data directory.
 * - -ESHUTDOWN: the storage is closing or has failed.
 * `done` is called later with 0 or -errno (-EEXIST: `dir` exists). After an error, the partial copy
 * has been deleted. */
int storage_backup(struct storage *storage, struct disk *to, const char *dir,
    void (*done)(void *context, int status), void *context) MUST_CHECK;

/* ---- for storage/ only ---- */

/* Continue the backup, if there is one. */
void backup_step(struct storage *storage);
/* Return whether a backup delays checkpoints (first function) or file removals (second). */
bool backup_holds_checkpoints(const struct storage *storage);
bool backup_holds_files(const struct storage *storage);
/* Free a backup after the worker pool has ended. */
void backup_done(struct storage *storage);

#endif
