/*
 * mixture.h - keeps the broker from starting on a backup that lacks files or is mixed with other
 * data. Only for recovery.c.
 *
 * Each function logs what it finds, and returns 0 or -errno. A mixture or a missing file gives
 * -EUCLEAN, but is tolerated if config.accept_loss is set.
 */
#ifndef STORAGE_BACKUP_MIXTURE_H
#define STORAGE_BACKUP_MIXTURE_H

#include "protocol/base/check.h"

struct storage;
struct wal_recovery_result;

/* Compare the directory with its manifest (manifest.h). Then remove the manifest, because the start
 * changes the files. */
int mixture_check_manifest(struct storage *storage) MUST_CHECK;

/* Detect a backup from an older version, without a manifest, that was copied over the directory it
 * came from. If the backup has only one checkpoint file, the directory keeps a second, newer
 * checkpoint that does not match the other files. Call mixture_check_checkpoints after the
 * checkpoint is loaded, and mixture_check_wal after the replay. */
int mixture_check_checkpoints(struct storage *storage) MUST_CHECK;
int mixture_check_wal(struct storage *storage, const struct wal_recovery_result *wal) MUST_CHECK;

#endif
