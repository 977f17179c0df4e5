/*
 * Copies the data of a running storage. See backup.h. The states of a backup:
 *
 *   WAIT   wait until no checkpoint and no removal runs, then stop the write-ahead log between two
 *          writes
 *   STATE  a worker job copies the checkpoint and the write-ahead log, which belong together.
 *          Meanwhile commits wait
 *   LOGS   a worker job copies the directories of the logs. They change, but only in ways that a
 *          recovery from the copied state expects, as long as no file is removed
 *
 * millrace.format is copied last: without it, a start refuses the directory.
 */
#include "storage/backup.h"

#include <errno.h>
#include <stdatomic.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "storage/listing.h"
#include "storage/platform/disk_parents.h"
#include "storage/storage_internal.h"

enum { CHUNK_SIZE = 1 << 20 };

enum backup_state { BACKUP_WAIT, BACKUP_STATE, BACKUP_LOGS };

struct backup {
    struct work_job work;
    struct storage *storage;
    struct disk *from, *to;
    char *dir;
    enum backup_state state;
    bool running;     /* the job is in the worker pool */
    atomic_bool stop; /* the storage closes, so the job shall end */
    int status;
    void (*done)(void *context, int status);
    void *context;
};

/* ---- in the worker pool ---------------------------------------------------------------------- */

static bool is_zero(const uint8_t *data, size_t len)
{
    return len == 0 || (data[0] == 0 && memcmp(data, data + 1, len - 1) == 0);
}

/* Copy `size` bytes. Chunks of zeros, such as the unused end of a file, become holes. */
static int copy_content(
    struct backup *backup, struct disk_file *from, struct disk_file *to, uint64_t size)
{
    uint8_t *chunk = mem_alloc(CHUNK_SIZE);
    int status = 0;
    for (uint64_t position = 0; status == 0 && position < size; position += CHUNK_SIZE) {
        uint64_t left = size - position;
        size_t len = left < CHUNK_SIZE ? (size_t)left : CHUNK_SIZE;
        status = atomic_load(&backup->stop)
                     ? -ECANCELED
                     : backup->from->table->read(from, position, chunk, len, &len);
        struct iovec iov = { chunk, len };
        if (status == 0 && !is_zero(chunk, len))
            status = backup->to->table->writev(to, position, &iov, 1);
    }
    mem_free(chunk);
    return status ? status : backup->to->table->truncate(to, size);
}

static int copy_file(struct backup *backup, const char *from_path, const char *to_path)
{
    struct disk_file *from, *to;
    uint64_t size;
    int status = backup->from->table->open(backup->from, from_path, DISK_READ, &from);
    if (status == -ENOENT)
        return 0; /* a temporary file, which was removed after the directory was listed */
    if (status)
        return status;
    status = backup->to->table->open(
        backup->to, to_path, DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE, &to);
    if (status == 0) {
        status = backup->from->table->size(from, &size);
        if (status == 0)
            status = copy_content(backup, from, to, size);
        if (status == 0)
            status = backup->to->table->sync(to);
        backup->to->table->close(to);
    }
    backup->from->table->close(from);
    return status;
}

/* Copy a file of the data directory. */
static int copy_named(struct backup *backup, const char *name)
{
    char *from = mem_printf("%s/%s", backup->storage->dir, name);
    char *to = mem_printf("%s/%s", backup->dir, name);
    int status = copy_file(backup, from, to);
    mem_free(from);
    mem_free(to);
    return status;
}

/* Copy a directory of the data directory with its files. */
static int copy_directory(struct backup *backup, const char *name)
{
    struct listing files = { 0 };
    char *from = mem_printf("%s/%s", backup->storage->dir, name);
    char *to = mem_printf("%s/%s", backup->dir, name);
    int status = listing_read(&files, backup->from, from);
    bool exists = status != -ENOENT;
    if (status == 0)
        status = backup->to->table->mkdir(backup->to, to);
    for (size_t i = 0; status == 0 && i < files.count; i++) {
        char *path = mem_printf("%s/%s", name, files.names[i]);
        status = copy_named(backup, path);
        mem_free(path);
    }
    if (status == 0)
        status = backup->to->table->sync_dir(backup->to, to);
    listing_done(&files);
    mem_free(from);
    mem_free(to);
    return exists ? status : 0;
}

static int copy_logs(struct backup *backup)
{
    struct listing files = { 0 };
    int status = listing_read(&files, backup->from, backup->storage->dir);
    for (size_t i = 0; status == 0 && i < files.count; i++) {
        struct bytes topic;
        int32_t partition;
        if (log_directory_parse(files.names[i], &topic, &partition) ||
            strcmp(files.names[i], "plugins") == 0)
            status = copy_directory(backup, files.names[i]);
    }
    listing_done(&files);
    return status;
}

/* Delete a directory with its files, and those of its directories. */
static void remove_directory(struct backup *backup, const char *dir)
{
    struct listing files = { 0 };
    (void)listing_read(&files, backup->to, dir);
    for (size_t i = 0; i < files.count; i++) {
        char *path = mem_printf("%s/%s", dir, files.names[i]);
        if (backup->to->table->remove(backup->to, path))
            remove_directory(backup, path);
        mem_free(path);
    }
    listing_done(&files);
    (void)backup->to->table->remove(backup->to, dir);
}

static int copy_state(struct backup *backup)
{
    int status = copy_named(backup, "meta.a");
    if (status == 0)
        status = copy_named(backup, "meta.b");
    return status ? status : copy_directory(backup, "wal");
}

/* Sync the directory of the backup, and the one that contains it. */
static int sync_directories(const struct backup *backup)
{
    char *parent = mem_printf("%s/..", backup->dir);
    int status = backup->to->table->sync_dir(backup->to, backup->dir);
    if (status == 0)
        status = backup->to->table->sync_dir(backup->to, parent);
    mem_free(parent);
    return status;
}

static void backup_run(struct work_job *work)
{
    struct backup *backup = container_of(work, struct backup, work);
    if (backup->state == BACKUP_STATE) {
        backup->status = backup->to->table->mkdir(backup->to, backup->dir);
        if (backup->status)
            return;
        backup->status = copy_state(backup);
    } else {
        backup->status = copy_logs(backup);
        if (backup->status == 0)
            backup->status = copy_named(backup, "millrace.format");
        if (backup->status == 0)
            backup->status = sync_directories(backup);
    }
    if (backup->status)
        remove_directory(backup, backup->dir);
}

/* ---- on the event loop ----------------------------------------------------------------------- */

static void free_backup(struct backup *backup)
{
    backup->storage->backup = NULL;
    backup->to->table->destroy(backup->to);
    mem_free(backup->dir);
    mem_free(backup);
}

static void end_backup(struct backup *backup, int status)
{
    void (*done)(void *context, int status) = backup->done;
    void *context = backup->context;
    struct storage *storage = backup->storage;
    wal_hold(storage->wal, false);
    free_backup(backup);
    done(context, status);
    removals_step(storage);
    storage_close_step(storage);
}

static void start_job(struct backup *backup, enum backup_state state);

static void job_done(struct work_job *work)
{
    struct backup *backup = container_of(work, struct backup, work);
    backup->running = false;
    if (backup->status || backup->state == BACKUP_LOGS) {
        end_backup(backup, backup->status);
        return;
    }
    wal_hold(backup->storage->wal, false);
    start_job(backup, BACKUP_LOGS);
}

static void start_job(struct backup *backup, enum backup_state state)
{
    backup->state = state;
    backup->running = true;
    backup->work.run = backup_run;
    backup->work.done = job_done;
    work_submit(backup->storage->platform->work, &backup->work);
}

void backup_step(struct storage *storage)
{
    struct backup *backup = storage->backup;
    if (!backup)
        return;
    if (storage->failed || storage_is_closing(storage)) {
        atomic_store(&backup->stop, true);
        if (!backup->running)
            end_backup(backup, -ESHUTDOWN);
        return;
    }
    if (backup->running || storage->checkpoint.state != CHECKPOINT_IDLE ||
        !checkpoint_idle(storage) || !removals_idle(storage))
        return;
    wal_hold(storage->wal, true);
    if (wal_is_idle(storage->wal))
        start_job(backup, BACKUP_STATE);
}

bool backup_holds_checkpoints(const struct storage *storage)
{
    return storage->backup && storage->backup->state != BACKUP_LOGS;
}

bool backup_holds_files(const struct storage *storage)
{
    return storage->backup;
}

int storage_backup(struct storage *storage, struct disk *to, const char *dir,
    void (*done)(void *context, int status), void *context)
{
    bool inside = disk_path_is_in(dir, storage->dir);
    int status = storage->failed || storage_is_closing(storage) ? -ESHUTDOWN
                 : storage->backup                              ? -EBUSY
                 : inside                                       ? -EINVAL
                                                                : 0;
    if (status) {
        to->table->destroy(to);
        return status;
    }
    struct backup *backup = mem_zalloc(1, sizeof(*backup));
    *backup = (struct backup){ .storage = storage,
        .from = storage->platform->disk,
        .to = to,
        .dir = mem_strdup(dir),
        .done = done,
        .context = context };
    storage->backup = backup;
    return 0;
}

void backup_done(struct storage *storage)
{
    if (storage->backup)
        free_backup(storage->backup);
}
