/*
 * See large_batch.h.
 *
 *  - large_batches_step takes the first batch of the queue and reserves its log, which then accepts
 *    no other batches. It waits until all other batches of this log are in their segment files,
 *    because write-back can't handle a written segment after an unwritten one
 *    (log_unwritten_segment).
 *  - large_write_run writes and syncs the file, then syncs its directory and the data directory.
 *  - log_commit appends a WAL_LARGE record (large_batch_append) and adds the batch to the log
 *    (large_batch_apply). The next batch of the log starts another segment.
 *
 * The file name contains a generation, like the names of files that compaction writes. A replay
 * writes only to files without a generation. So it never overwrites a large batch, whose bytes are
 * not in the write-ahead log.
 *
 * If the disk is full, the batch fails. A failed sync of a directory stops all writes. A failed
 * sync of the new file fails only the batch, because the file is then removed.
 */
#include "storage/write/large_batch_internal.h"

#include <errno.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/storage_internal.h"
#include "storage/wal/durability_rules.h"

/* Payload of a WAL_LARGE record: the batch's header, then the generation of its segment u32. */
enum { LARGE_RECORD_SIZE = BATCH_HEADER_SIZE + 4 };

/* ---- in the worker pool ---------------------------------------------------------------------- */

static int large_write_file(struct large_batch *large, struct disk *disk)
{
    struct disk_file *file;
    int status =
        disk->table->open(disk, large->path, DISK_WRITE | DISK_CREATE | DISK_TRUNCATE, &file);
    if (status < 0)
        return status;
    struct iovec iov[] = {
        { large->header, BATCH_HEADER_SIZE },
        /* The cast removes const, because struct iovec has no const pointer. writev does not change
         * the bytes. */
        { (void *)(uintptr_t)(large->batch.data + BATCH_HEADER_SIZE),
            large->batch.len - BATCH_HEADER_SIZE },
    };
    status = disk->table->writev(file, 0, iov, 2);
    if (status == 0 && DURABILITY_RULE(LARGE_SYNC))
        status = disk->table->sync(file);
    disk->table->close(file);
    return status;
}

static void large_write_run(struct work_job *work)
{
    struct large_batch *large = container_of(work, struct large_batch, work);
    struct disk *disk = large->storage->platform->disk;
    large->status = disk->table->mkdir(disk, large->directory);
    if (large->status < 0 && large->status != -EEXIST)
        return;
    large->directory_made = true;
    large->status = large_write_file(large, disk);
    if (large->status < 0) {
        (void)disk->table->remove(disk, large->path);
        return;
    }
    if (DURABILITY_RULE(LARGE_DIR_SYNC))
        large->sync_status = disk->table->sync_dir(disk, large->directory);
    if (large->sync_status == 0 && DURABILITY_RULE(LARGE_ROOT_SYNC))
        large->sync_status = disk->table->sync_dir(disk, large->data_directory);
}

/* ---- end of a batch -------------------------------------------------------------------------- */

/* Free the resources of the batch. Its log accepts other batches again. */
static void large_release(struct large_batch *large)
{
    struct log *log = large->log;
    if (large->storage->large_batches.current == large) {
        large->storage->large_batches.current = NULL;
        /* Call hooks.space, because log_commit accepts other batches of this log again. */
        large->storage->writeback.call_space_hook = true;
    }
    list_remove(&large->link);
    large->state = LARGE_BATCH_NONE;
    mem_free(large->data_directory);
    mem_free(large->directory);
    mem_free(large->path);
    large->data_directory = large->directory = large->path = NULL;
    log_release(log);
}

/* Remove the file of a batch that was not committed. */
static void large_remove_file(struct large_batch *large)
{
    struct log *log = large->log;
    if (log->topic->deleted) /* the removal of the log's directory also removes this file */
        return;
    struct segment_metadata meta = {
        .base_offset = (int64_t)be_get64(large->header + BATCH_AT_BASE_OFFSET),
        .generation = large->generation,
    };
    struct segment *segment = log_create_segment(log, &meta);
    segment->created = segment->dropped = true;
    removals_add_segment(large->storage, segment, 0);
}

bool large_batch_cancel(struct large_batch *large)
{
    if (large->state == LARGE_BATCH_WRITING) {
        large->cancelled = true;
        return false;
    }
    if (large->state == LARGE_BATCH_WRITTEN)
        large_remove_file(large);
    if (large->state != LARGE_BATCH_NONE)
        large_release(large);
    return true;
}

static void large_write_done(struct work_job *work)
{
    struct large_batch *large = container_of(work, struct large_batch, work);
    struct storage *storage = large->storage;
    int status = large->status;
    large->state = LARGE_BATCH_WRITTEN;
    /* The job may have failed before it synced the data directory. So if the log's directory is
     * new, the next checkpoint syncs the data directory. */
    storage->directory_dirty |= large->directory_made && !large->log->body->directory_made;
    large->log->body->directory_made |= large->directory_made;
    if (large->sync_status < 0)
        storage_fail(storage, large->sync_status, "syncing the directory of a large batch");
    if (storage->failed)
        status = -EIO;
    else if (writeback_is_temporary_error(status))
        writeback_disk_full(storage, status);
    else if (status < 0)
        platform_log(storage->platform, LOG_ERROR,
            "%s: can't write a record batch of %zu bytes: %s", large->path, large->batch.len,
            c_strerror(-status));
    if (status == 0 && large->cancelled)
        large_remove_file(large);
    if (large->cancelled)
        status = -ECANCELED;
    if (status < 0)
        large_release(large);
    large->done(large, status);
    removals_step(storage);
    storage_close_step(storage);
}

/* ---- start of a batch ------------------------------------------------------------------------ */

/* Return the error with which log_commit would refuse the batch now, or 0. */
static int large_check(const struct storage *storage, const struct log *log)
{
    if (storage->failed)
        return -EIO;
    if (storage_is_closing(storage))
        return -ESHUTDOWN;
    if (log->topic->deleted)
        return -ENOENT;
    if (!log_accepts_appends(log))
        return -EBADMSG;
    return storage->writeback.full ? -ENOSPC : 0;
}

int large_batch_write(struct storage *storage, struct large_batch *large)
{
    CHECK(large->state == LARGE_BATCH_NONE && large->batch.len >= BATCH_HEADER_SIZE);
    int status = large_check(storage, large->log);
    if (status < 0)
        return status;
    large->storage = storage;
    large->cancelled = large->directory_made = false;
    large->status = large->sync_status = 0;
    large->state = LARGE_BATCH_QUEUED;
    list_append(&storage->large_batches.queue, &large->link);
    log_hold(large->log);
    return 0;
}

/* Return whether the file of the current batch can be written now. If other batches of its log must
 * be written back first, request that. */
static bool large_is_ready(struct large_batch *large)
{
    struct storage *storage = large->storage;
    const struct log_body *body = large->log->body;
    if (body->written < body->count) {
        writeback_request(storage, log_entry(large->log, body->count - 1)->end_lsn);
        return false;
    }
    return !body->busy && (body->directory_made || !removals_block(storage, large->log));
}

static void large_write_start(struct large_batch *large)
{
    struct storage *storage = large->storage;
    struct log *log = large->log;
    struct segment_metadata meta = {
        .base_offset = log->end_offset,
        .generation = ++log->body->generation,
    };
    large->generation = meta.generation;
    large->data_directory = mem_strdup(storage->dir);
    large->directory = log_directory(log);
    large->path = segment_metadata_path(large->directory, &meta);
    memcpy(large->header, large->batch.data, BATCH_HEADER_SIZE);
    batch_set_base_offset(large->header, log->end_offset);
    batch_set_leader_epoch(large->header, log->leader_epoch);
    list_remove(&large->link);
    large->state = LARGE_BATCH_WRITING;
    large->work.run = large_write_run;
    large->work.done = large_write_done;
    work_submit(storage->platform->work, &large->work);
}

void large_batches_step(struct storage *storage)
{
    struct large_batches *batches = &storage->large_batches;
    struct list *node;
    while ((node = list_first(&batches->queue))) {
        struct large_batch *large = list_entry(node, struct large_batch, link);
        if (batches->current && batches->current != large)
            return;
        batches->current = large;
        int status = large_check(storage, large->log);
        if (status < 0) {
            large_release(large);
            large->done(large, status);
        } else if (large_is_ready(large)) {
            large_write_start(large);
        } else {
            return;
        }
    }
}

bool large_batches_idle(const struct storage *storage)
{
    return !storage->large_batches.current && list_empty(&storage->large_batches.queue);
}

void large_batches_init(struct storage *storage)
{
    list_init(&storage->large_batches.queue);
}

void large_batches_done(struct storage *storage)
{
    struct large_batches *batches = &storage->large_batches;
    if (batches->current && batches->current->state == LARGE_BATCH_WRITING)
        list_prepend(&batches->queue, &batches->current->link);
    for (struct list *node; (node = list_first(&batches->queue));) {
        struct large_batch *large = list_entry(node, struct large_batch, link);
        large_release(large);
        large->done(large, -ECANCELED);
    }
}

/* ---- commit and replay ----------------------------------------------------------------------- */

bool large_batch_reserves(const struct log *log)
{
    const struct large_batch *current = log->body->storage->large_batches.current;
    return current && current->log == log;
}

/* Return the large batch that the append commits, or NULL. */
static struct large_batch *large_of(const struct write_batch_append *append)
{
    struct large_batch *current = append->log->body->storage->large_batches.current;
    bool same = large_batch_reserves(append->log) && current->state == LARGE_BATCH_WRITTEN &&
                current->batch.data == append->batch.data;
    return same ? current : NULL;
}

bool large_batch_blocks(const struct write_batch_append *append)
{
    return large_batch_reserves(append->log) && !large_of(append);
}

size_t large_batch_record_size(const struct write_batch_append *append)
{
    return wal_record_size(large_of(append) ? LARGE_RECORD_SIZE : append->batch.len);
}

bool large_batch_append(struct storage *storage, struct write_batch_append *append)
{
    const struct large_batch *large = large_of(append);
    if (!large)
        return false;
    struct wal_header header = {
        .type = WAL_LARGE,
        .log = append->log->body->id,
        .base_offset = append->log->end_offset,
        .len = LARGE_RECORD_SIZE,
        .checked_len = LARGE_RECORD_SIZE,
    };
    CHECK((int64_t)be_get64(large->header + BATCH_AT_BASE_OFFSET) == header.base_offset);
    uint8_t *room = wal_group_add(storage->wal, &header, &append->lsn);
    memcpy(room, large->header, BATCH_HEADER_SIZE);
    le_put32(room + BATCH_HEADER_SIZE, large->generation);
    return true;
}

bool large_batch_apply(struct storage *storage, const struct write_batch_append *append,
    const struct write_batch *writes)
{
    struct large_batch *large = large_of(append);
    struct batch_view view;
    if (!large)
        return false;
    CHECK(batch_parse_header(bytes_of(large->header, BATCH_HEADER_SIZE), &view) == BATCH_OK);
    (void)log_add_large_batch(append->log, &view, large->generation, writes->end_lsn);
    struct ring_entry entry = ring_entry_of(writes, append, &view);
    log_add_written_entry(append->log, &entry);
    storage->stats.large_batches++;
    large_release(large);
    return true;
}

int large_batch_replay(struct log *log, const struct wal_header *header, struct bytes payload)
{
    struct batch_view view;
    if (payload.len != LARGE_RECORD_SIZE || batch_parse_header(payload, &view) != BATCH_OK ||
        view.base_offset != header->base_offset || view.last_offset_delta < 0)
        return -EUCLEAN;
    uint32_t generation = le_get32(payload.data + BATCH_HEADER_SIZE);
    struct segment *segment = log_add_large_batch(log, &view, generation, 0);
    /* An earlier process wrote the file, so readers must verify all its bytes. */
    segment->fresh_from = UINT64_MAX;
    segment->unchecked = true;
    return 0;
}
