/* disk_parents.h - creates and syncs the ancestors of a directory, and resolves paths. */
#ifndef STORAGE_DISK_DISK_PARENTS_H
#define STORAGE_DISK_DISK_PARENTS_H

#include "protocol/base/check.h"
#include "storage/platform/disk.h"

/* Creates the missing directories above `dir`, with mode 0755, on the real file system. Returns 0
 * or -errno. */
int disk_make_parents(const char *dir) MUST_CHECK;
/* Syncs all ancestors of `dir`, because any of them may have just been created. If an ancestor
 * can't be opened or synced, syncs the whole file system instead, through `inside`, an open file in
 * `dir`. Blocking. Returns 0 or -errno. */
int disk_sync_parents(struct disk *disk, const char *dir, struct disk_file *inside) MUST_CHECK;
/* Returns the absolute path of `dir` without links, "." and "..". On an error, returns NULL and
 * sets errno. `dir` need not exist, but its parent must. Free the result with mem_free. */
char *disk_real_path(const char *dir) MUST_CHECK;
/* Returns whether `path` is `dir` or below it. Compares the strings and does not follow links. */
bool disk_path_is_in(const char *path, const char *dir);

#endif
