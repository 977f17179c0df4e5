/*
 * Blocking file access with system calls. The functions continue after a short transfer and repeat
 * a call after EINTR. They return all other errors to the caller, and never repeat a failed sync.
 *
 * If a file system does not support O_DIRECT, the file uses the page cache instead. Some file
 * systems refuse the flag at open (-EINVAL: some tmpfs, overlay and network file systems). Others
 * accept the flag, but refuse the first read or write. A durable write does not depend on
 * O_DIRECT: it uses RWF_DSYNC where that is known to work (disk_medium.h), and else fdatasync.
 */
#include "storage/disk/disk_posix.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/process.h"
#include "protocol/base/scope.h"

/* The kernel keeps the lock of a killed process until its io_uring writes have ended. So
 * disk_posix_lock tries for a second before it returns -EBUSY. */
enum { LOCK_TRIES = 100, LOCK_WAIT_NS = 10 * 1000 * 1000 };
enum { IOV_BATCH = 64 };

/* Makes btrfs write an empty file in place, so that writes to allocated blocks succeed on a full
 * disk. btrfs then stores no checksums for the file and does not compress it. Other file systems
 * write in place anyway or ignore the flag. Errors are ignored; for example, btrfs refuses the flag
 * for a file that is marked for compression. */
static void disable_copy_on_write(int fd)
{
    struct stat info;
    int flags;
    if (fstat(fd, &info) == 0 && info.st_size == 0 && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 &&
        !(flags & FS_NOCOW_FL)) {
        flags |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
    }
}

int disk_posix_open(struct disk *disk, const char *path, int flags, struct disk_file **ret_file)
{
    int how = O_CLOEXEC | (flags & DISK_WRITE ? O_RDWR : O_RDONLY);
    how |= flags & DISK_CREATE ? O_CREAT : 0;
    how |= flags & DISK_EXCLUSIVE ? O_EXCL : 0;
    how |= flags & DISK_TRUNCATE ? O_TRUNC : 0;
    bool direct = flags & DISK_DIRECT;
    int fd;
    process_reserve_standard_files();
    do {
        fd = open(path, direct ? how | O_DIRECT : how, 0600);
        if (fd < 0 && errno == EINVAL && direct) {
            /* Try again without O_DIRECT: setting errno to EINTR repeats the loop. Drop O_EXCL too,
             * because the failed open may have created the file. */
            direct = false;
            how &= ~O_EXCL;
            errno = EINTR;
        }
    } while (fd < 0 && errno == EINTR);
    if (fd < 0)
        return -errno;
    scope_file_opened(fd);
    if (flags & DISK_CREATE)
        disable_copy_on_write(fd);
    struct disk_file *file = mem_zalloc(1, sizeof(*file));
    file->disk = disk;
    file->fd = fd;
    if (flags & (DISK_WRITE | DISK_DIRECT))
        file->medium = disk_medium_of(fd);
    atomic_init(&file->direct, direct);
    *ret_file = file;
    return 0;
}

void disk_posix_close(struct disk_file *file)
{
    if (!file)
        return;
    if (file->locked)
        (void)flock(file->fd, LOCK_UN); /* a child process may share the descriptor and its lock */
    scope_file_closing(file->fd);
    (void)close(file->fd); /* ignore errors: the caller has synced what must be durable */
    mem_free(file);
}

int disk_posix_mkdir(struct disk *disk, const char *path)
{
    return mkdir(path, 0700) < 0 ? -errno : 0;
}

struct entry_call {
    void (*each)(void *context, const char *name);
    void *context;
    const char *name;
};

static void call_each(void *context)
{
    const struct entry_call *call = context;
    call->each(call->context, call->name);
}

int disk_posix_list(struct disk *disk, const char *path,
    void (*each)(void *context, const char *name), void *context)
{
    DIR *directory = opendir(path);
    if (!directory)
        return -errno;
    struct entry_call call = { each, context, NULL };
    int status = 0;
    bool failed = false;
    while (!failed) {
        errno = 0;
        struct dirent *entry = readdir(directory);
        if (!entry) {
            status = -errno;
            break;
        }
        call.name = entry->d_name;
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            failed = !scope_call(call_each, &call);
    }
    (void)closedir(directory);
    if (failed)
        scope_check();
    return status;
}

bool disk_posix_disable_direct(struct disk_file *file, int status)
{
    if (status != -EINVAL || !atomic_load_explicit(&file->direct, memory_order_relaxed))
        return false;
    int flags = fcntl(file->fd, F_GETFL);
    if (flags < 0 || fcntl(file->fd, F_SETFL, flags & ~O_DIRECT) < 0)
        return false;
    atomic_store_explicit(&file->direct, false, memory_order_relaxed);
    return true;
}

static int disk_read_all(
    struct disk_file *file, uint64_t position, void *to, size_t len, int flags, size_t *ret_len)
{
    size_t got = 0;
    while (got < len) {
        struct iovec iov = { (uint8_t *)to + got, len - got };
        ssize_t part = preadv2(file->fd, &iov, 1, (off_t)(position + got), flags);
        if (part == 0)
            break;
        if (part > 0)
            got += (size_t)part;
        else if (errno != EINTR && !disk_posix_disable_direct(file, -errno))
            return -errno;
    }
    *ret_len = got;
    return 0;
}

int disk_posix_read(
    struct disk_file *file, uint64_t position, void *to, size_t len, size_t *ret_len)
{
    return disk_read_all(file, position, to, len, 0, ret_len);
}

int disk_posix_read_nowait(
    struct disk_file *file, uint64_t position, void *to, size_t len, size_t *ret_len)
{
    uint64_t size;
    int status = disk_read_all(file, position, to, len, RWF_NOWAIT, ret_len);
    /* With RWF_NOWAIT, Linux 5.9 and 5.10 may return 0 before the end of the file (preadv2(2),
     * BUGS). So compare with the size of the file, and return -EAGAIN if the file has more
     * bytes. */
    if (status == 0 && *ret_len < len)
        status = disk_posix_size(file, &size) < 0 || position + *ret_len < size ? -EAGAIN : 0;
    /* If RWF_NOWAIT is not supported, return -EAGAIN, because a normal read might wait. */
    return status == -EOPNOTSUPP || status == -ENOSYS || status == -EINVAL ? -EAGAIN : status;
}

/* Loads the bytes into the page cache by sending them to /dev/null. POSIX_FADV_WILLNEED would not
 * wait for the read, and needs three times as much CPU because it does not use large folios. */
int disk_posix_prefetch(struct disk_file *file, uint64_t position, size_t len)
{
    struct stat info;
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (null < 0)
        return -errno;
    int status = fstat(null, &info) == 0 && S_ISCHR(info.st_mode) ? 0 : -ENODEV;
    for (off_t at = (off_t)position, end = at + (off_t)len; status == 0 && at < end;) {
        ssize_t sent = sendfile(null, file->fd, &at, (size_t)(end - at));
        if (sent == 0)
            break; /* the end of the file */
        if (sent < 0 && errno != EINTR)
            status = -errno;
    }
    (void)close(null);
    return status;
}

/* Writes all `count` buffers. Modifies `iov`. */
static int disk_write_all(
    struct disk_file *file, uint64_t position, struct iovec *iov, int count, int flags)
{
    while (count > 0) {
        if (iov->iov_len == 0) {
            iov++;
            count--;
            continue;
        }
        ssize_t part = pwritev2(file->fd, iov, count, (off_t)position, flags);
        if (part < 0 && errno != EINTR && !disk_posix_disable_direct(file, -errno))
            return -errno;
        if (part == 0)
            return -EIO; /* no byte was written; without this error, the loop would never end */
        position += part > 0 ? (uint64_t)part : 0;
        for (size_t left = part > 0 ? (size_t)part : 0; left > 0;) {
            size_t step = left < iov->iov_len ? left : iov->iov_len;
            iov->iov_base = (uint8_t *)iov->iov_base + step;
            iov->iov_len -= step;
            left -= step;
            if (iov->iov_len == 0) {
                iov++;
                count--;
            }
        }
    }
    return 0;
}

int disk_posix_writev(
    struct disk_file *file, uint64_t position, const struct iovec *iov, int iov_count)
{
    while (iov_count > 0) {
        struct iovec batch[IOV_BATCH];
        int count = iov_count < IOV_BATCH ? iov_count : IOV_BATCH;
        memcpy(batch, iov, (size_t)count * sizeof(*iov));
        int status = disk_write_all(file, position, batch, count, 0);
        if (status < 0)
            return status;
        for (int i = 0; i < count; i++)
            position += iov[i].iov_len;
        iov += count;
        iov_count -= count;
    }
    return 0;
}

int disk_posix_fallocate(struct disk_file *file, uint64_t position, uint64_t len)
{
    int result;
    do
        result = fallocate(file->fd, FALLOC_FL_KEEP_SIZE, (off_t)position, (off_t)len);
    while (result < 0 && errno == EINTR);
    if (result == 0)
        return 0;
    return errno == ENOSYS ? -EOPNOTSUPP : -errno;
}

int disk_posix_truncate(struct disk_file *file, uint64_t size)
{
    int result;
    do
        result = ftruncate(file->fd, (off_t)size);
    while (result < 0 && errno == EINTR);
    return result < 0 ? -errno : 0;
}

int disk_posix_size(struct disk_file *file, uint64_t *ret_size)
{
    struct stat info;
    if (fstat(file->fd, &info) < 0)
        return -errno;
    *ret_size = (uint64_t)info.st_size;
    return 0;
}

int disk_posix_sync(struct disk_file *file)
{
    return fdatasync(file->fd) < 0 ? -errno : 0;
}

int disk_posix_sync_dir(struct disk *disk, const char *path)
{
    int fd;
    do
        fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    while (fd < 0 && errno == EINTR);
    if (fd < 0)
        return -errno;
    int status = fsync(fd) < 0 ? -errno : 0;
    (void)close(fd);
    return status;
}

int disk_posix_sync_all(struct disk_file *file)
{
    return syncfs(file->fd) < 0 ? -errno : 0;
}

uint64_t disk_posix_sync_all_id(struct disk_file *file)
{
    return file->medium.sync_all_id;
}

int disk_posix_rename(struct disk *disk, const char *from, const char *to)
{
    return rename(from, to) < 0 ? -errno : 0;
}

int disk_posix_remove(struct disk *disk, const char *path)
{
    if (unlink(path) == 0)
        return 0;
    if (errno != EISDIR)
        return -errno;
    return rmdir(path) < 0 ? -errno : 0;
}

int disk_posix_space(struct disk *disk, const char *path, struct disk_space *ret_space)
{
    struct statvfs info;
    if (statvfs(path, &info) < 0)
        return -errno;
    ret_space->total = (uint64_t)info.f_blocks * info.f_frsize;
    ret_space->available = (uint64_t)info.f_bavail * info.f_frsize;
    return 0;
}

int disk_posix_lock(struct disk_file *file)
{
    for (int tries = 0; flock(file->fd, LOCK_EX | LOCK_NB) < 0; tries++) {
        if (errno != EINTR && errno != EWOULDBLOCK)
            return -errno;
        if (tries == LOCK_TRIES)
            return -EBUSY;
        struct timespec wait = { .tv_nsec = LOCK_WAIT_NS };
        (void)nanosleep(&wait, NULL); /* a signal may end the wait early, which does no harm */
    }
    file->locked = true;
    return 0;
}

bool disk_posix_is_buffered(struct disk_file *file)
{
    /* On a network share, O_DIRECT bypasses only the local page cache, not the server's. */
    return !file->medium.local || !atomic_load_explicit(&file->direct, memory_order_relaxed);
}

int disk_posix_descriptor(struct disk_file *file)
{
    return file->fd;
}

static int disk_write_durable(struct disk_file *file, uint64_t position, struct iovec iov)
{
    if (file->medium.local) {
        struct iovec copy = iov;
        int status = disk_write_all(file, position, &copy, 1, RWF_DSYNC);
        if (status != -EOPNOTSUPP && status != -ENOSYS)
            return status;
    }
    int status = disk_write_all(file, position, &iov, 1, 0);
    return status < 0 ? status : disk_posix_sync(file);
}

int disk_posix_run(const struct disk_op *op)
{
    /* Cast `const` away: struct iovec has no const pointer, although a write only reads the
     * data. */
    struct iovec iov = { (void *)(uintptr_t)op->data, op->len };
    switch (op->kind) {
    case DISK_OP_WRITE: return disk_write_all(op->file, op->position, &iov, 1, 0);
    case DISK_OP_WRITE_DURABLE: return disk_write_durable(op->file, op->position, iov);
    case DISK_OP_SYNC: return disk_posix_sync(op->file);
    }
    return -EINVAL;
}
