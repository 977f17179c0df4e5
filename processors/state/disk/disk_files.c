/* See disk_files.h. */
#include "processors/state/disk/disk_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "protocol/base/bytes.h"
#include "protocol/base/mem.h"

enum {
    LOCK_PAUSES = 500,
    DEPTH_MAX = 16,
    /* The end of a table file with format_version 5: the kind of checksum (1 byte), offset and size
     * of two blocks (4 varints, padded to 40 bytes), the version (4) and a magic number (8). */
    FOOTER_SIZE = 53,
    FOOTER_VARINTS_END = 41,
    CHECKSUM_XXH3 = 4,
};

int disk_files_create(const char *path)
{
    if (mkdir(path, 0700) == 0 || errno == EEXIST)
        return 0;
    const char *slash = strrchr(path, '/');
    if (errno != ENOENT || !slash || slash == path)
        return -errno;
    char *parent = mem_strndup(path, (size_t)(slash - path));
    int r = disk_files_create(parent);
    mem_free(parent);
    return r || mkdir(path, 0700) == 0 || errno == EEXIST ? r : -errno;
}

int disk_files_create_temporary(char **ret)
{
    const char *parent = secure_getenv("TMPDIR");
    char *path = mem_printf("%s/millrace-state-XXXXXX", parent && *parent ? parent : P_tmpdir);
    int r = mkdtemp(path) ? 0 : -errno;
    if (r)
        mem_free(path);
    else
        *ret = path;
    return r;
}

int disk_files_move(const char *from, const char *to)
{
    return rename(from, to) < 0 ? -errno : 0;
}

static int remove_at(int parent, const char *name, int depth)
{
    if (unlinkat(parent, name, 0) == 0 || errno == ENOENT)
        return 0;
    if (errno != EISDIR || depth == DEPTH_MAX)
        return -errno;
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *files = fd < 0 ? NULL : fdopendir(fd);
    int r = files ? 0 : -errno;
    for (const struct dirent *file; files && r == 0 && (file = readdir(files));) {
        if (strcmp(file->d_name, ".") != 0 && strcmp(file->d_name, "..") != 0)
            r = remove_at(fd, file->d_name, depth + 1);
    }
    if (files)
        (void)closedir(files);
    else if (fd >= 0)
        (void)close(fd);
    return r || unlinkat(parent, name, AT_REMOVEDIR) == 0 ? r : -errno;
}

int disk_files_remove(const char *path)
{
    return disk_files_exist(path) ? remove_at(AT_FDCWD, path, 0) : 0;
}

bool disk_files_exist(const char *path)
{
    struct stat file;
    return lstat(path, &file) == 0;
}

void disk_files_pause(void)
{
    (void)nanosleep(&(struct timespec){ .tv_nsec = 10000000 }, NULL);
}

int disk_files_lock(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    /* Other errors mean that the file system has no such locks. */
    for (int i = 0; flock(fd, LOCK_EX | LOCK_NB) < 0 && errno == EWOULDBLOCK; i++) {
        if (i == LOCK_PAUSES) {
            (void)close(fd);
            return -EBUSY;
        }
        disk_files_pause();
    }
    return fd;
}

/* Return whether the footer of a table file is plausible. RocksDB allocates the sizes that it finds
 * there, and an allocation that fails ends the process. */
static bool footer_is_valid(int fd)
{
    struct stat file;
    uint8_t footer[FOOTER_SIZE];
    if (fstat(fd, &file) < 0 || file.st_size < FOOTER_SIZE ||
        pread(fd, footer, FOOTER_SIZE, file.st_size - FOOTER_SIZE) != FOOTER_SIZE ||
        le_get64(footer + FOOTER_SIZE - 8) != UINT64_C(0x88e241b785f4cff7))
        return true; /* it was not finished: RocksDB deletes it, or reports it if it needs it */
    size_t at = 1;
    for (int i = 0; i < 4; i++) {
        uint64_t number = 0;
        for (unsigned shift = 0; shift == 0 || footer[at - 1] & 0x80; shift += 7) {
            if (at == FOOTER_VARINTS_END || shift > 56)
                return false;
            number |= (uint64_t)(footer[at++] & 0x7f) << shift;
        }
        if (number > (uint64_t)file.st_size)
            return false;
    }
    return footer[0] == CHECKSUM_XXH3;
}

int disk_files_check(const char *path)
{
    DIR *files = opendir(path);
    if (!files)
        return -errno;
    int r = 0;
    for (const struct dirent *file; r == 0 && (file = readdir(files));) {
        const char *dot = strrchr(file->d_name, '.');
        if (!dot || strcmp(dot, ".sst") != 0)
            continue;
        int fd = openat(dirfd(files), file->d_name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        if (fd < 0 || !footer_is_valid(fd))
            r = -EBADMSG;
        if (fd >= 0)
            (void)close(fd);
    }
    (void)closedir(files);
    return r;
}

void disk_files_prefetch(const char *path)
{
    struct stat file;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    /* The kernel limits each request to the read-ahead size of the device. */
    for (off_t at = 0, size = fstat(fd, &file) ? 0 : file.st_size; at < size; at += 128 << 10)
        (void)posix_fadvise(fd, at, 128 << 10, POSIX_FADV_WILLNEED);
    (void)close(fd);
}
