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

/* Backups of older versions have no manifest. Copied over their directory, they replace both
 * checkpoints, unless they are from before the second one. These functions find the checkpoint that
 * is left then. Call the first after the checkpoint is loaded, the second after the replay. */
int mixture_check_checkpoints(struct storage *storage) MUST_CHECK;
int mixture_check_wal(struct storage *storage, const struct wal_recovery_result *wal) MUST_CHECK;

#endif
