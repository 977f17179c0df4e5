/* disk_parents.h - the directories above a directory: creates, syncs and resolves them. */
#ifndef STORAGE_DISK_DISK_PARENTS_H
#define STORAGE_DISK_DISK_PARENTS_H

#include "protocol/base/check.h"
#include "storage/platform/disk.h"

/* Creates the missing directories above `dir`, with mode 0755, on the real file system. Returns 0
 * or -errno. */
int disk_make_parents(const char *dir) MUST_CHECK;
/* Syncs all directories above `dir`, because each may be new. If one can't be opened or synced,
 * syncs the file system of `inside`, an open file in `dir`. Blocking. Returns 0 or -errno. */
int disk_sync_parents(struct disk *disk, const char *dir, struct disk_file *inside) MUST_CHECK;
/* Returns the absolute path of `dir` without links, "." and "..", or NULL with errno. Only the
 * directory above `dir` must exist. Free the result with mem_free. */
char *disk_real_path(const char *dir) MUST_CHECK;
/* Returns whether `path` is `dir` or below it. Compares only the texts. */
bool disk_path_is_in(const char *path, const char *dir);

#endif
