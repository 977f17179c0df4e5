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
 * The manifest and millrace.format follow last (data_files.h).
 */
#include "storage/backup/backup.h"

#include <errno.h>

#include "protocol/base/mem.h"
#include "storage/backup/data_files.h"
#include "storage/disk/disk_parents.h"
#include "storage/storage_internal.h"

enum backup_state { BACKUP_WAIT, BACKUP_STATE, BACKUP_LOGS };

struct backup {
    struct work_job work;
    struct storage *storage;
    struct data_copy copy;
    char *dir;
    enum backup_state state;
    bool running; /* the job is in the worker pool */
    int status;
    void (*done)(void *context, int status);
    void *context;
};

/* ---- in the worker pool ---------------------------------------------------------------------- */

static void backup_run(struct work_job *work)
{
    struct backup *backup = container_of(work, struct backup, work);
    struct disk *to = backup->copy.to;
    if (backup->state == BACKUP_STATE) {
        backup->status = to->table->mkdir(to, backup->dir);
        if (backup->status)
            return;
        backup->status = data_copy_state(&backup->copy);
    } else {
        backup->status = data_copy_logs(&backup->copy);
        if (backup->status == 0)
            backup->status = data_copy_finish(&backup->copy);
    }
    if (backup->status == 0)
        return;
    data_files_clear(to, backup->dir);
    (void)to->table->remove(to, backup->dir);
}

/* ---- on the event loop ----------------------------------------------------------------------- */

static void free_backup(struct backup *backup)
{
    backup->storage->backup = NULL;
    backup->copy.to->table->destroy(backup->copy.to);
    data_files_done(&backup->copy.copied);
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
        atomic_store(&backup->copy.stop, true);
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
    *backup = (struct backup){
        .storage = storage, .dir = mem_strdup(dir), .done = done, .context = context
    };
    backup->copy = (struct data_copy){ storage->platform->disk, to, storage->dir, backup->dir };
    storage->backup = backup;
    return 0;
}

void backup_done(struct storage *storage)
{
    if (storage->backup)
        free_backup(storage->backup);
}
