/* disk_files.h - the directories that hold state on disk. The functions return 0 or -errno. */
#ifndef PROCESSORS_STATE_DISK_DISK_FILES_H
#define PROCESSORS_STATE_DISK_DISK_FILES_H

#include <stdbool.h>

#include "protocol/base/check.h"

/* Create a directory and its missing parents, for this user only. It may exist. */
int disk_files_create(const char *path) MUST_CHECK;
/* Create a new directory in $TMPDIR or /tmp. The caller frees *ret. */
int disk_files_create_temporary(char **ret) MUST_CHECK;
int disk_files_move(const char *from, const char *to) MUST_CHECK;
/* Delete a directory with all that is in it, without following links. It need not exist. */
int disk_files_remove(const char *path) MUST_CHECK;
bool disk_files_exist(const char *path);
/* Lock a directory, and return a descriptor that holds the lock until it is closed. Waits a few
 * seconds for a process that is about to end. */
int disk_files_lock(const char *path) MUST_CHECK;
/* Check the parts of RocksDB's files in a directory that have no checksum. Returns -EBADMSG if one
 * is damaged. */
int disk_files_check(const char *path) MUST_CHECK;
/* Let the kernel read a file into its cache. */
void disk_files_prefetch(const char *path);
/* Wait 10 ms for another thread or process that gives no signal. */
void disk_files_pause(void);

#endif
