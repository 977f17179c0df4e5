/*
 * See snapshot.h. The files are called <20 digits of the first offset>.log, and consist of frames:
 *
 *     u64 XXH3 of the rest of the frame | uuid id | i64 from | i64 to | u64 length | record batches
 *
 * Integers are little-endian. A frame has all committed records from the offset `from` to `to`, and
 * begins where the one before it ends. The seed of the hash is the version of this format, so the
 * files of another version count as damaged.
 */
#include "tools/cluster/snapshot.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>
#include <xxhash.h>

#include "protocol/base/mem.h"

enum { VERSION = 1, AT_ID = 8, AT_FROM = 24, AT_TO = 32, AT_LENGTH = 40, HEAD_SIZE = 48 };
enum { NAME_DIGITS = 20 };

static char *file_path(const struct snapshot *snapshot, int64_t first)
{
    return mem_printf("%s/%020" PRId64 ".log", snapshot->directory, first);
}

static uint64_t frame_hash(const uint8_t *head, struct bytes batches)
{
    uint64_t seed = XXH3_64bits_withSeed(head + AT_ID, HEAD_SIZE - AT_ID, VERSION);
    return XXH3_64bits_withSeed(batches.data, batches.len, seed);
}

static void close_file(struct snapshot *snapshot)
{
    if (snapshot->fd >= 0)
        (void)close(snapshot->fd); /* the next read detects a lost write by the hash */
    snapshot->fd = -1;
}

/* Delete `count` files from the index `first` on. */
static void delete_files(struct snapshot *snapshot, size_t first, size_t count)
{
    for (size_t i = first; i < first + count; i++) {
        char *path = file_path(snapshot, snapshot->files[i]);
        (void)unlink(path); /* a file that stays is checked again at the next start */
        mem_free(path);
    }
    snapshot->file_count -= count;
    for (size_t i = first; i < snapshot->file_count; i++)
        snapshot->files[i] = snapshot->files[i + count];
}

void snapshot_give_up(struct snapshot *snapshot, int error)
{
    if (!snapshot->directory || snapshot->error)
        return;
    snapshot->error = error;
    close_file(snapshot);
    delete_files(snapshot, 0, snapshot->file_count);
}

void snapshot_done(struct snapshot *snapshot)
{
    if (snapshot->directory)
        close_file(snapshot);
    mem_free(snapshot->directory);
    mem_free(snapshot->files);
    *snapshot = (struct snapshot){ 0 };
}

/* ---- writing --------------------------------------------------------------------------------- */

static void add_file(struct snapshot *snapshot, int64_t first)
{
    mem_grow(snapshot->files, &snapshot->file_capacity, snapshot->file_count + 1);
    snapshot->files[snapshot->file_count++] = first;
}

static int begin_file(struct snapshot *snapshot)
{
    char *path = file_path(snapshot, snapshot->end);
    close_file(snapshot);
    snapshot->fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    int r = snapshot->fd < 0 ? -errno : 0;
    mem_free(path);
    snapshot->file_bytes = 0;
    add_file(snapshot, snapshot->end);
    return r;
}

static int write_frame(struct snapshot *snapshot, struct bytes batches, int64_t end)
{
    uint8_t head[HEAD_SIZE];
    memcpy(head + AT_ID, snapshot->id.b, sizeof(snapshot->id.b));
    le_put64(head + AT_FROM, (uint64_t)snapshot->end);
    le_put64(head + AT_TO, (uint64_t)end);
    le_put64(head + AT_LENGTH, batches.len);
    le_put64(head, frame_hash(head, batches));
    const struct iovec parts[] = { { head, sizeof(head) },
        { (void *)(uintptr_t)batches.data, batches.len } };
    ssize_t written = writev(snapshot->fd, parts, ARRAY_COUNT(parts));
    if (written != (ssize_t)(sizeof(head) + batches.len))
        return written < 0 ? -errno : -ENOSPC;
    snapshot->file_bytes += (size_t)written;
    snapshot->end = end;
    return 0;
}

void snapshot_append(struct snapshot *snapshot, struct bytes batches, int64_t end)
{
    if (!snapshot->directory || snapshot->error || end <= snapshot->end)
        return;
    int r =
        snapshot->fd < 0 || snapshot->file_bytes >= SNAPSHOT_FILE_BYTES ? begin_file(snapshot) : 0;
    if (r == 0)
        r = write_frame(snapshot, batches, end);
    if (r)
        snapshot_give_up(snapshot, r);
}

void snapshot_trim(struct snapshot *snapshot, int64_t start)
{
    size_t count = 0;
    while (count + 1 < snapshot->file_count && snapshot->files[count + 1] <= start)
        count++;
    delete_files(snapshot, 0, count);
}

/* ---- reading --------------------------------------------------------------------------------- */

static int compare_offsets(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static int list_files(struct snapshot *snapshot)
{
    if (mkdir(snapshot->directory, 0700) && errno != EEXIST)
        return -errno;
    DIR *directory = opendir(snapshot->directory);
    if (!directory)
        return -errno;
    for (const struct dirent *entry; (entry = readdir(directory));) {
        const char *name = entry->d_name;
        if (strspn(name, "0123456789") == NAME_DIGITS && strcmp(name + NAME_DIGITS, ".log") == 0)
            add_file(snapshot, strtoll(name, NULL, 10));
    }
    (void)closedir(directory);
    if (snapshot->file_count)
        qsort(snapshot->files, snapshot->file_count, sizeof(int64_t), compare_offsets);
    return 0;
}

struct reading {
    const struct snapshot_range *range;
    void (*each)(void *context, struct bytes batches, int64_t end);
    void *context;
    struct out batches;
};

/* Read the frame at snapshot->file_bytes, and pass its batches to reading->each. Returns false if
 * the frame is damaged or does not continue the copy. `left` is the size of the rest of the
 * file. */
static bool read_frame(struct snapshot *snapshot, struct reading *reading, size_t left)
{
    uint8_t head[HEAD_SIZE];
    if (read(snapshot->fd, head, sizeof(head)) != HEAD_SIZE || left < HEAD_SIZE)
        return false;
    int64_t from = (int64_t)le_get64(head + AT_FROM), to = (int64_t)le_get64(head + AT_TO);
    uint64_t len = le_get64(head + AT_LENGTH);
    if (memcmp(head + AT_ID, snapshot->id.b, sizeof(snapshot->id.b)) != 0 ||
        len > left - HEAD_SIZE || from != snapshot->end || to <= from || to > reading->range->end)
        return false;
    reading->batches.len = 0;
    uint8_t *data = out_add(&reading->batches, len);
    if (read(snapshot->fd, data, len) != (ssize_t)len ||
        frame_hash(head, bytes_of(data, len)) != le_get64(head))
        return false;
    if (to > reading->range->start)
        reading->each(reading->context, bytes_of(data, len), to);
    snapshot->end = to;
    snapshot->file_bytes += HEAD_SIZE + len;
    return true;
}

/* Read a file, truncate it after its last valid frame, and leave it open for appending. Returns
 * whether the file has a valid frame. */
static bool read_file(struct snapshot *snapshot, struct reading *reading, int64_t first)
{
    struct stat status;
    char *path = file_path(snapshot, first);
    close_file(snapshot);
    snapshot->fd = open(path, O_RDWR | O_APPEND | O_CLOEXEC);
    snapshot->file_bytes = 0;
    mem_free(path);
    if (snapshot->fd < 0 || fstat(snapshot->fd, &status))
        return false;
    while (read_frame(snapshot, reading, (size_t)status.st_size - snapshot->file_bytes))
        continue;
    if (ftruncate(snapshot->fd, (off_t)snapshot->file_bytes))
        close_file(snapshot);
    return snapshot->file_bytes > 0;
}

int64_t snapshot_open(struct snapshot *snapshot, const char *directory,
    const struct snapshot_range *range,
    void (*each)(void *context, struct bytes batches, int64_t end), void *context)
{
    struct reading reading = { range, each, context, { 0 } };
    *snapshot = (struct snapshot){ .directory = mem_strdup(directory), .id = range->id, .fd = -1 };
    snapshot->error = list_files(snapshot);
    snapshot_trim(snapshot, range->start);
    size_t good = 0;
    snapshot->end =
        snapshot->file_count && snapshot->files[0] <= range->start ? snapshot->files[0] : -1;
    while (good < snapshot->file_count && snapshot->files[good] == snapshot->end &&
           read_file(snapshot, &reading, snapshot->end))
        good++;
    out_done(&reading.batches);
    if (!good || snapshot->end < range->start) {
        good = 0;
        snapshot->end = range->start;
    }
    if (good < snapshot->file_count)
        close_file(snapshot);
    delete_files(snapshot, good, snapshot->file_count - good);
    return snapshot->end;
}
