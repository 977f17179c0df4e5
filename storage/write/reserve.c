/* See reserve.h. The size of the file is set after its disk blocks are allocated. So if the file is
 * too short, its creation was interrupted, and it is not used as a reserve. */
#include "storage/write/reserve.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/storage_internal.h"

uint64_t reserve_size(const struct storage *storage)
{
    return (uint64_t)storage->config.wal_file_bytes * 9 / 4;
}

/* A freed reserve counts twice: once for the write-ahead log, which needs the freed space, and once
 * for a new reserve. If appends were accepted with less free space, they could use up the space
 * that the write-ahead log needs to write them. */
uint64_t reserve_space_kept(const struct storage *storage, bool created)
{
    return reserve_size(storage) * (created ? 1 : 2);
}

static char *reserve_path(const char *dir)
{
    return mem_printf("%s/reserve", dir);
}

static int reserve_file_size(struct disk *disk, const char *path, uint64_t *ret_size)
{
    struct disk_file *file;
    int status = disk->table->open(disk, path, DISK_READ, &file);
    if (status < 0)
        return status;
    status = disk->table->size(file, ret_size);
    disk->table->close(file);
    return status;
}

void reserve_free(struct disk *disk, const char *dir)
{
    struct disk_file *file;
    char *path = reserve_path(dir);
    int status = disk->table->open(disk, path, DISK_WRITE, &file);
    if (status == 0) {
        status = disk->table->truncate(file, 0);
        /* A journaling file system can use the blocks again only after a sync. */
        if (status == 0)
            status = disk->table->sync(file);
        disk->table->close(file);
    }
    if (status < 0) /* Try to remove the file instead, which needs less space. */
        (void)disk->table->remove(disk, path);
    mem_free(path);
}

int reserve_prepare(struct storage *storage, bool named)
{
    struct disk *disk = storage->platform->disk;
    struct disk_space space;
    uint64_t size = 0;
    if (!named)
        return 0;
    char *path = reserve_path(storage->dir);
    int status = reserve_file_size(disk, path, &size);
    if (status == 0)
        status = disk->table->space(disk, storage->dir, &space);
    if (status < 0)
        platform_log(storage->platform, LOG_WARNING, "can't use %s: %s", path, c_strerror(-status));
    mem_free(path);
    if (status < 0)
        return 0;
    storage->reserve_exists = size >= reserve_size(storage);
    bool wanted = size > 0 && space.available < reserve_size(storage);
    if (wanted) {
        reserve_free(disk, storage->dir);
        storage->reserve_exists = false;
    }
    if (!wanted && size > 0)
        return 0;
    storage->writeback.reserve_used = true;
    return disk->table->sync_dir(disk, storage->dir);
}

void reserve_restore(struct storage *storage, uint64_t available)
{
    struct writeback *writeback = &storage->writeback;
    bool has_room = available >= writeback->disk_free_min + reserve_size(storage);
    if (!storage->reserve_exists && has_room)
        storage->reserve_exists =
            reserve_create(storage->platform->disk, storage->dir, reserve_size(storage)) == 0;
    writeback->reserve_used &= !storage->reserve_exists;
    writeback->full |= writeback->reserve_used &&
                       available < writeback->disk_free_min + reserve_space_kept(storage, false);
    writeback->full_status = -ENOSPC;
    if (writeback->full)
        platform_log(storage->platform, LOG_WARNING,
            "the disk of %s is full: appends are refused until it has room for a reserve of "
            "%" PRIu64 " MiB",
            storage->dir, (reserve_size(storage) >> 20) + 1);
}

int reserve_create(struct disk *disk, const char *dir, uint64_t size)
{
    struct disk_file *file;
    char *path = reserve_path(dir);
    int status = disk->table->open(disk, path, DISK_WRITE | DISK_CREATE | DISK_TRUNCATE, &file);
    if (status == 0) {
        status = disk->table->fallocate(file, 0, size);
        if (status == 0)
            status = disk->table->truncate(file, size);
        disk->table->close(file);
        if (status < 0)
            (void)disk->table->remove(disk, path);
    }
    mem_free(path);
    return status;
}
