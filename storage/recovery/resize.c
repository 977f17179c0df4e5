/* See resize.h. */
#include "storage/recovery/resize.h"

#include <errno.h>
#include <inttypes.h>

#include "storage/storage_internal.h"
#include "storage/write/reserve.h"

/* A stand-in for the worker pool. It collects the checkpoint's jobs, so that this thread can run
 * them before the event loop has started. */
struct job_queue {
    struct work work;
    struct list jobs;
};

static void resize_queue_job(struct work *work, struct work_job *job)
{
    list_append(&container_of(work, struct job_queue, work)->jobs, &job->link);
}

/* Ignore a failure. This stands in for hooks.failed, because storage_open returns the error. */
static void resize_ignore_failure(void *context, int status, const char *what)
{
}

/* Write a checkpoint now. It needs no write-back, because the replay has written all records to
 * their segments. */
static int resize_write_checkpoint(struct storage *storage)
{
    struct job_queue queue = { .work = { .submit = resize_queue_job } };
    struct work *pool = storage->platform->work;
    struct storage_hooks hooks = storage->hooks;
    uint64_t checkpoints = storage->stats.checkpoints;
    list_init(&queue.jobs);
    storage->platform->work = &queue.work;
    storage->hooks.failed = resize_ignore_failure;
    checkpoint_request(storage);
    checkpoint_step(storage);
    for (struct list *node; (node = list_pop(&queue.jobs));) {
        struct work_job *job = list_entry(node, struct work_job, link);
        job->run(job);
        job->done(job);
    }
    storage->platform->work = pool;
    storage->hooks = hooks;
    if (storage->failed)
        return -EIO;
    return storage->stats.checkpoints > checkpoints ? 0 : -ENOSPC;
}

/* Check that the disk has space for two new files and the reserve, besides the old files. */
static int resize_check_space(struct storage *storage)
{
    struct disk_space space;
    int status = storage->disk->space(storage->platform->disk, storage->dir, &space);
    if (status < 0)
        return status;
    uint64_t needed = (uint64_t)storage->config.wal_file_bytes * 2 + reserve_size(storage);
    return space.available < needed ? -ENOSPC : 0;
}

uint32_t resize_wanted(const struct storage *storage)
{
    uint32_t wanted = storage->config.wal_file_bytes;
    return wanted ? wanted : storage_config_default().wal_file_bytes;
}

int resize_run(struct storage *storage)
{
    uint32_t wanted = storage->config.wal_file_bytes, old = wal_file_bytes(storage->wal);
    if (wanted == 0 || wanted == old) {
        storage->config.wal_file_bytes = old;
        return 0;
    }
    int status = resize_check_space(storage);
    if (status == 0)
        status = resize_write_checkpoint(storage);
    if (status == 0)
        status = wal_resize(storage->wal);
    storage->config.wal_file_bytes = wal_file_bytes(storage->wal);
    if (status == 0)
        platform_log(storage->platform, LOG_INFO,
            "%s/wal: the write-ahead log has files of %" PRIu32 " bytes now, before %" PRIu32,
            storage->dir, wanted, old);
    if (status != -ENOSPC || storage->config.wal_file_bytes == wanted)
        return status;
    platform_log(storage->platform, LOG_WARNING,
        "%s/wal: no room on the disk for write-ahead files of %" PRIu32
        " bytes: keeping files of %" PRIu32 "; the next start tries again",
        storage->dir, wanted, old);
    return 0;
}
