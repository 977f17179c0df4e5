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

/* Copy the data to `dir` on the disk `to`, which this call always destroys. `done` is called later
 * with 0, or with -errno after the partial copy was deleted: -EEXIST if `dir` exists.
 * Returns -EBUSY if a backup runs, -EINVAL if `dir` is in the data directory, -ESHUTDOWN if the
 * storage closes or has failed. */
int storage_backup(struct storage *storage, struct disk *to, const char *dir,
    void (*done)(void *context, int status), void *context) MUST_CHECK;

/* ---- for storage/ only ---- */

/* Continue the backup, if there is one. */
void backup_step(struct storage *storage);
/* Return whether checkpoints, or the removal of files, must wait for the backup. */
bool backup_holds_checkpoints(const struct storage *storage);
bool backup_holds_files(const struct storage *storage);
/* Free a backup after the worker pool has ended. */
void backup_done(struct storage *storage);

#endif
