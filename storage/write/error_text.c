/* See error_text.h. */
#include "storage/write/error_text.h"

#include <errno.h>

#include "protocol/text/c_locale.h"
#include "storage/disk/disk_memory.h"
#include "storage/storage_internal.h"

const char *storage_error_text(const struct storage *storage, int status)
{
    if (status != -ENOSPC)
        return c_strerror(-status);
    if (disk_memory_is_limited(storage->platform->disk))
        return "the data in memory has reached memory.data.limit.bytes";
    switch (storage->writeback.full ? storage->writeback.full_status : -ENOSPC) {
    case 0: return "the disk is full: its free space is below disk.free.min.bytes";
    case -EDQUOT: return "the disk quota is used up";
    case -EFBIG: return "a file has reached the limit of its size (ulimit -f)";
    case -EMFILE:
    case -ENFILE: return "too many files are open";
    case -ENOMEM: return "there is no memory to write a file";
    default: return "the disk is full: No space left on device";
    }
}
