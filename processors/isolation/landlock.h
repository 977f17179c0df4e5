/* landlock.h - keeps this process from reading the broker's secrets: see landlock(7). */
#ifndef PROCESSORS_ISOLATION_LANDLOCK_H
#define PROCESSORS_ISOLATION_LANDLOCK_H

#include "protocol/base/bytes.h"

/* Let opening these files fail with EACCES, in this thread and in those that it starts:
 *  - `secrets`, paths that each end with a NUL, and all files below them, except for `plugin` and
 *    the directory `own`, which may be NULL
 *  - the files of other processes in /proc, block devices, and the memory of the machine
 * A few descriptors from `first_fd` on stay open. PR_SET_NO_NEW_PRIVS must be set.
 * Returns 0 or -errno: -ENOSYS or -EOPNOTSUPP if the kernel has no Landlock. */
int landlock_hide(
    struct bytes secrets, const char *plugin, const char *own, int first_fd) MUST_CHECK;
/* Let writing, creating, renaming and deleting files fail, except below a directory. */
int landlock_limit_changes(const char *directory) MUST_CHECK;

#endif
