/* read_file.h - reads a small file that is not data of the storage, such as a configuration. */
#ifndef STORAGE_DISK_READ_FILE_H
#define STORAGE_DISK_READ_FILE_H

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

/* Read a file, a pipe or a device to its end, into the empty `text`. Returns 0; -EFBIG if there are
 * more than `size_max` bytes; or another -errno, which may leave partial data in `text`. */
int read_file(const char *path, size_t size_max, struct out *text) MUST_CHECK;

#endif
