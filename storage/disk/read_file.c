/* See read_file.h. */
#include "storage/disk/read_file.h"

#include <errno.h>
#include <unistd.h>

#include "storage/disk/disk_posix.h"

enum { READ_SIZE = 16 * 1024 };

int read_file(const char *path, size_t size_max, struct out *text)
{
    struct disk_file *file;
    ssize_t len = 0;
    int status = disk_posix_open(NULL, path, DISK_READ, &file);
    if (status)
        return status;
    do {
        uint8_t *to = out_add(text, READ_SIZE);
        /* disk_posix_read cannot read pipes, because it reads at a position. */
        len = read(file->fd, to, READ_SIZE);
        if (len < 0 && errno != EINTR)
            status = -errno;
        text->len -= READ_SIZE - (size_t)(len > 0 ? len : 0);
        if (text->len > size_max)
            status = -EFBIG;
    } while (len != 0 && !status);
    disk_posix_close(file);
    return status;
}
