/* read_file.h - reads a small file that is not data of the storage, such as a configuration. */
#ifndef STORAGE_DISK_READ_FILE_H
#define STORAGE_DISK_READ_FILE_H

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

/* Read a file, a pipe or a device to its end, into `text`, which must be empty. Returns 0 or
 * -errno; -EFBIG means more than `size_max` bytes. After an error, `text` may hold partial data. */
int read_file(const char *path, size_t size_max, struct out *text) MUST_CHECK;

#endif
