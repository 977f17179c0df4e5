/*
 * mixture.h - refuses a start on a directory in which files of a backup are mixed with others, or
 * missing. Only for recovery.c.
 *
 * Each function logs what it finds. It returns 0, -EUCLEAN unless config.accept_loss is set, or
 * another -errno.
 */
#ifndef STORAGE_BACKUP_MIXTURE_H
#define STORAGE_BACKUP_MIXTURE_H

#include "protocol/base/check.h"

struct storage;
struct wal_recovery_result;

/* Compare the directory with its manifest (manifest.h). Then remove the manifest, because the start
 * changes the files. */
int mixture_check_manifest(struct storage *storage) MUST_CHECK;

/* Detect a backup without a manifest (from an older version) that was copied over its own data
 * directory. If it was taken before the second checkpoint file existed, a newer checkpoint survives
 * the copy; these functions find it. Call the first after the checkpoint is loaded, the second
 * after the replay. */
int mixture_check_checkpoints(struct storage *storage) MUST_CHECK;
int mixture_check_wal(struct storage *storage, const struct wal_recovery_result *wal) MUST_CHECK;

#endif
