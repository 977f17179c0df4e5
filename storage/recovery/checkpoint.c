/*
 * See checkpoint.h. The states of a checkpoint at position C:
 *
 *   WRITEBACK  wait until the write-ahead log is durable up to C and its records are in the
 *              segments
 *   SYNC       sync every segment that was written since the last checkpoint, and directories with
 *              new files, in worker jobs. If there are many segments, a syncfs runs first, or
 *              instead. Disk blocks that were reserved after the end of a sealed segment are
 *              released
 *   SAVE       sync the data directory if it has new entries, then write the checkpoint file, in a
 *              worker job
 *
 * A failed sync of a file stops all writes. A failed syncfs does not, because it also reports the
 * errors of other programs: then each segment is synced, which reports only its own errors. If the
 * disk is full, the checkpoint is abandoned and another one starts a second later. Until then the
 * write-ahead log keeps its records.
 *
 * The body of a checkpoint file:
 *   next log id u32
 *   key-value store (store.h)
 *   count u32 of the logs that have records or damage, and for each:
 *     id u32, start offset u64, end offset u64, damaged u8, damaged offset u64
 *     leader epochs (epochs.c)
 *     count u32 of segments: seven u64 each and, since format 3, digest u64 and flags u32
 *     producers (producers.c)
 *     transactions (transactions.c), since format 2
 *   only if compaction ever ran: count u32 of the logs that it cleaned, and for each:
 *     id u32, first dirty offset u64
 *     count u32 of the segments that it wrote: base offset u64, generation u32
 */
#include "storage/recovery/checkpoint.h"

#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/recovery/checkpoint_file.h"
#include "storage/storage_internal.h"
#include "storage/wal/durability_rules.h"

/* config.checkpoint_bytes triggers a checkpoint only if the write-ahead log has also grown by
 * GROWN_TIMES times the size of the last checkpoint file, or by GROWN_ENOUGH bytes. */
enum { GROWN_TIMES = 4, GROWN_ENOUGH = 64 << 20 };

/* ---- encoding the state ---------------------------------------------------------------------- */

static bool log_is_empty(const struct log *log)
{
    return log->end_offset == 0 && !log->body->damaged;
}

static void checkpoint_save_log(const struct log *log, struct out *out)
{
    const struct log_body *body = log->body;
    out_u32(out, body->id);
    out_u64(out, (uint64_t)log->start_offset);
    out_u64(out, (uint64_t)log->end_offset);
    out_u8(out, body->damaged);
    out_u64(out, (uint64_t)body->damaged_offset);
    epochs_save(&body->epochs, out);
    out_u32(out, (uint32_t)body->segment_count);
    for (size_t i = 0; i < body->segment_count; i++)
        segment_metadata_save(&body->segments[i]->meta, out);
    producers_save(log->producers, out);
    transactions_save(body->transactions, out);
}

static const struct log_body *checkpoint_next_log(const struct storage *storage, uint32_t after)
{
    struct tree_node *node = tree_after(&storage->logs, &after);
    return node ? container_of(node, struct log_body, by_id) : NULL;
}

void checkpoint_save(const struct storage *storage, struct out *out)
{
    out_u32(out, storage->next_log);
    store_save(&storage->store, out);
    size_t count_at = out->len;
    uint32_t count = 0;
    out_u32(out, 0);
    for (const struct log_body *body = checkpoint_next_log(storage, 0); body;
         body = checkpoint_next_log(storage, body->id)) {
        if (log_is_empty(body->log))
            continue;
        checkpoint_save_log(body->log, out);
        count++;
    }
    le_put32(out->data + count_at, count);
    compaction_save(storage, out);
}

static void checkpoint_load_producers(struct log *log, struct cursor *cursor, uint32_t format)
{
    struct storage *storage = log->body->storage;
    struct producers *producers = producers_create(&storage->producers);
    struct transactions *transactions = transactions_create(&storage->transactions);
    producers_load(producers, cursor, format);
    if (format >= 2)
        transactions_load(transactions, producers, cursor);
    log->producers = producers;
    log->body->transactions = transactions;
    if (!transactions->aborted_count && list_empty(&transactions->unstable)) {
        transactions_destroy(transactions);
        log->body->transactions = NULL;
    }
    if (!producers->tree.count) {
        producers_destroy(producers);
        log->producers = NULL;
    }
}

static int checkpoint_load_log(struct storage *storage, struct cursor *cursor, uint32_t format)
{
    struct log *log = topics_log_by_id(storage, cursor_u32(cursor));
    /* Refuse a log that was already loaded. Its offsets can't reveal that, because the key-value
     * store is loaded first and may have raised start_offset and end_offset. */
    if (!log || log->body->segment_count || log->body->epochs.count)
        return -EUCLEAN;
    struct log_body *body = log->body;
    log->start_offset = cursor_i64(cursor);
    log->end_offset = cursor_i64(cursor);
    body->damaged = cursor_u8(cursor);
    body->damaged_offset = cursor_i64(cursor);
    epochs_load(&body->epochs, cursor);
    for (uint32_t count = cursor_count(cursor, 56); count && !cursor->bad; count--) {
        struct segment_metadata meta = segment_metadata_load(cursor, format >= 3);
        /* older versions removed damaged batches, so there may be gaps between offsets */
        if (format < 3 && body->damaged)
            meta.flags |= SEGMENT_SPARSE;
        int status = log_add_segment(log, &meta);
        if (status < 0)
            return status;
    }
    checkpoint_load_producers(log, cursor, format);
    const struct segment *last = log_active_segment(log);
    if (cursor->bad || log->start_offset < 0 || log->start_offset > log->end_offset ||
        (last && last->meta.end_offset > log->end_offset))
        return -EUCLEAN;
    return 0;
}

static int checkpoint_load_entry(
    void *context, uint16_t kind, struct bytes key, struct bytes value, uint64_t lsn)
{
    return storage_apply(context, kind, key, value, lsn);
}

int checkpoint_load(struct storage *storage, struct bytes body, uint32_t format)
{
    struct cursor cursor = cursor_of(body);
    storage->next_log = cursor_u32(&cursor);
    int status = store_load(&storage->store, &cursor, storage->checkpoint.lsn, format < 4,
        checkpoint_load_entry, storage);
    if (status < 0)
        return status;
    for (uint32_t count = cursor_count(&cursor, 33); count && !cursor.bad; count--) {
        status = checkpoint_load_log(storage, &cursor, format);
        if (status < 0)
            return status;
    }
    status = cursor.bad ? -EUCLEAN : compaction_load(storage, &cursor);
    return status < 0 || cursor.left ? -EUCLEAN : 0;
}

/* ---- sync ------------------------------------------------------------------------------------ */

struct sync_item {
    struct segment *segment;
    struct disk_file *file;
    char *path;      /* path of the file if the job must open it, else NULL */
    char *directory; /* directory to sync after the file, or NULL */
    uint64_t size;
    bool cut; /* release disk blocks after `size` */
    int status;
};

struct sync_job {
    struct work_job work;
    struct list link;
    struct storage *storage;
    struct disk *disk;
    struct sync_item items[CHECKPOINT_JOB_SEGMENTS];
    uint32_t count;
};

static int sync_item_run(const struct sync_job *job, struct sync_item *item)
{
    if (item->path) {
        int status = job->disk->table->open(job->disk, item->path, DISK_WRITE, &item->file);
        if (status < 0)
            return status;
    }
    int status = item->cut ? job->disk->table->truncate(item->file, item->size) : 0;
    if (status == 0)
        status = DURABILITY_RULE(SEGMENT_SYNC) ? job->disk->table->sync(item->file) : 0;
    if (item->path)
        job->disk->table->close(item->file);
    if (status == 0 && item->directory && DURABILITY_RULE(SEGMENT_DIR_SYNC))
        status = job->disk->table->sync_dir(job->disk, item->directory);
    return status;
}

static void sync_job_run(struct work_job *work)
{
    struct sync_job *job = container_of(work, struct sync_job, work);
    for (uint32_t i = 0; i < job->count; i++)
        job->items[i].status = sync_item_run(job, &job->items[i]);
}

static void sync_item_done(struct sync_item *item)
{
    struct segment *segment = item->segment;
    struct log *log = segment->log;
    if (item->status == 0) {
        segment->name_dirty = false;
        if (item->cut)
            segment->allocated = item->size;
    }
    segment->users--;
    log_set_busy(log, false);
    log_release_segment(segment);
    mem_free(item->path);
    mem_free(item->directory);
}

static void sync_job_free(struct sync_job *job)
{
    list_remove(&job->link);
    job->storage->checkpoint.job_count--;
    mem_free(job);
}

static void sync_job_done(struct work_job *work)
{
    struct sync_job *job = container_of(work, struct sync_job, work);
    struct storage *storage = job->storage;
    int failed = 0;
    for (uint32_t i = 0; i < job->count; i++) {
        if (job->items[i].status < 0)
            failed = job->items[i].status;
        sync_item_done(&job->items[i]);
    }
    sync_job_free(job);
    if (failed && DURABILITY_RULE(SEGMENT_SYNC_FAILS)) {
        storage_fail(storage, failed, "syncing a segment");
        return;
    }
    file_cache_evict(&storage->file_cache);
    writeback_step(storage);
    checkpoint_step(storage);
    removals_step(storage);
}

static bool segment_has_spare_blocks(const struct segment *segment)
{
    return segment->sealed && segment->written == segment->meta.size &&
           segment->allocated > segment->meta.size;
}

static void sync_item_start(struct sync_job *job, struct segment *segment)
{
    struct sync_item *item = &job->items[job->count++];
    item->segment = segment;
    item->file = segment->file;
    item->path = segment->file ? NULL : log_segment_path(segment);
    item->directory = segment->name_dirty ? log_directory(segment->log) : NULL;
    item->size = segment->meta.size;
    item->cut = segment_has_spare_blocks(segment);
    list_remove(&segment->dirty);
    segment->users++;
    log_set_busy(segment->log, true);
}

/* Start a job for segments that can be synced now. Return false if there are none. */
static bool sync_job_start(struct storage *storage)
{
    struct checkpoint *checkpoint = &storage->checkpoint;
    struct sync_job *job = NULL;
    list_foreach_safe (node, following, &checkpoint->todo) {
        struct segment *segment = list_entry(node, struct segment, dirty);
        if (segment->log->body->busy)
            continue;
        if (!segment->created) { /* there is no file to sync yet */
            list_remove(node);
            continue;
        }
        if (!job)
            job = mem_zalloc(1, sizeof(*job));
        sync_item_start(job, segment);
        if (job->count == CHECKPOINT_JOB_SEGMENTS)
            break;
    }
    if (!job)
        return false;
    job->storage = storage;
    job->disk = storage->platform->disk;
    job->work.run = sync_job_run;
    job->work.done = sync_job_done;
    list_append(&checkpoint->jobs, &job->link);
    checkpoint->job_count++;
    work_submit(storage->platform->work, &job->work);
    return true;
}

/* A segment that is synced by syncfs instead of individually. Its file stays open until the syncfs
 * ends, so that a later sync of this file can still report a write error. */
struct taken_segment {
    struct segment *segment;
    bool name_dirty;
};

/* A job that syncs the whole file system, which writes all files at once. If syncfs is not reliable
 * on this file system (disk_table.sync_all_id), each file is also synced afterwards. */
struct syncfs_job {
    struct work_job work;
    struct storage *storage;
    struct disk *disk;
    struct disk_file *file;
    struct taken_segment *taken;
    size_t taken_count, taken_capacity;
    int status, flush_status;
};

static void syncfs_run(struct work_job *work)
{
    struct syncfs_job *job = container_of(work, struct syncfs_job, work);
    job->status = DURABILITY_RULE(SYNC_ALL) ? job->disk->table->sync_all(job->file) : 0;
    /* Flush the device again: ext4 without a journal writes metadata after the flush of syncfs. */
    if (job->status == 0 && job->taken_count)
        job->flush_status = job->disk->table->sync(job->file);
}

static void syncfs_job_free(struct checkpoint *checkpoint)
{
    struct syncfs_job *job = checkpoint->syncfs_job;
    if (!job)
        return;
    for (size_t i = 0; i < job->taken_count; i++) {
        struct segment *segment = job->taken[i].segment;
        segment->users--;
        log_release(segment->log);
        log_release_segment(segment);
    }
    mem_free(job->taken);
    mem_free(job);
    checkpoint->syncfs_job = NULL;
}

/* Fall back to syncing each segment after a failed syncfs. Later checkpoints do so too: syncfs
 * reports an error only once, and the error may concern a segment that was written meanwhile. */
static void syncfs_failed(const struct syncfs_job *job)
{
    struct storage *storage = job->storage;
    if (!storage->checkpoint.syncfs_failed)
        platform_log(storage->platform, LOG_WARNING,
            "a write to the file system of %s has failed (%s), possibly that of another program: "
            "checkpoints now sync each file",
            storage->dir, c_strerror(-job->status));
    storage->checkpoint.syncfs_failed = true;
    for (size_t i = 0; i < job->taken_count; i++) {
        struct segment *segment = job->taken[i].segment;
        if (segment->dropped)
            continue;
        segment->name_dirty |= job->taken[i].name_dirty;
        list_remove(&segment->dirty);
        list_append(&storage->checkpoint.todo, &segment->dirty);
    }
}

static void syncfs_done(struct work_job *work)
{
    struct syncfs_job *job = container_of(work, struct syncfs_job, work);
    struct storage *storage = job->storage;
    int flush_status = job->flush_status;
    if (job->status < 0)
        syncfs_failed(job);
    syncfs_job_free(&storage->checkpoint);
    if (flush_status < 0) {
        storage_fail(storage, flush_status, "syncing the file system");
        return;
    }
    file_cache_evict(&storage->file_cache);
    checkpoint_step(storage);
    removals_step(storage);
    storage_close_step(storage);
}

/* Mark the segments on file system `id` as clean, because the syncfs will cover them. Do this
 * before the syncfs starts, so that a write during it marks the segment as dirty again. Other
 * segments are skipped: the directory of a log can be a link to another file system. */
static void syncfs_take_segments(struct syncfs_job *job, uint64_t id)
{
    struct storage *storage = job->storage;
    list_foreach_safe (node, following, &storage->checkpoint.todo) {
        struct segment *segment = list_entry(node, struct segment, dirty);
        if (!segment->file || segment_has_spare_blocks(segment) ||
            storage->disk->sync_all_id(segment->file) != id)
            continue;
        mem_grow(job->taken, &job->taken_capacity, job->taken_count + 1);
        job->taken[job->taken_count++] = (struct taken_segment){ segment, segment->name_dirty };
        list_remove(node);
        segment->name_dirty = false;
        segment->users++;
        log_hold(segment->log);
    }
}

static void syncfs_start(struct storage *storage)
{
    struct syncfs_job *job = mem_zalloc(1, sizeof(*job));
    job->storage = storage;
    job->disk = storage->platform->disk;
    /* Use the lock file, which is open since the start: syncfs reports the errors that have
     * happened since the file was opened. */
    job->file = storage->lock;
    job->work.run = syncfs_run;
    job->work.done = syncfs_done;
    storage->checkpoint.syncfs_job = job;
    uint64_t id = storage->disk->sync_all_id ? storage->disk->sync_all_id(job->file) : 0;
    if (id && !storage->checkpoint.syncfs_failed)
        syncfs_take_segments(job, id);
    work_submit(storage->platform->work, &job->work);
}

static bool checkpoint_needs_syncfs(const struct storage *storage)
{
    uint32_t count = 0;
    list_foreach (node, &storage->checkpoint.todo) {
        if (++count > storage->config.sync_files_max)
            return true;
    }
    return false;
}

/* ---- writing the checkpoint file ------------------------------------------------------------- */

struct save_job {
    struct work_job work;
    struct storage *storage;
    struct disk *disk;
    const char *dir;
    bool sync_root;
    uint64_t generation;
    struct bytes bytes;
    int status;
};

static void save_job_run(struct work_job *work)
{
    struct save_job *job = container_of(work, struct save_job, work);
    if (job->sync_root && DURABILITY_RULE(ROOT_SYNC) &&
        job->disk->table->sync_dir(job->disk, job->dir) < 0)
        job->status = -EIO;
    if (job->status == 0)
        job->status = checkpoint_file_write(job->disk, job->dir, job->generation, job->bytes);
}

static void save_job_free(struct checkpoint *checkpoint)
{
    mem_free(checkpoint->save_job);
    checkpoint->save_job = NULL;
    out_done(&checkpoint->image);
    checkpoint->state = CHECKPOINT_IDLE;
}

static void save_job_done(struct work_job *work)
{
    struct save_job *job = container_of(work, struct save_job, work);
    struct storage *storage = job->storage;
    struct checkpoint *checkpoint = &storage->checkpoint;
    int status = DURABILITY_RULE(SLOT_FAILS) ? job->status : 0;
    save_job_free(checkpoint);
    if (status < 0 && !writeback_is_temporary_error(status)) {
        storage_fail(storage, status, "writing a checkpoint");
        return;
    }
    if (status < 0) {
        checkpoint->requested = true;
        checkpoint->clean = false;
        storage->directory_dirty = true;
        writeback_disk_full(storage, status);
    } else {
        checkpoint->generation++;
        checkpoint->lsn = checkpoint->next_lsn;
        storage->stats.checkpoints++;
        wal_recycle(storage->wal, checkpoint->lsn);
    }
    checkpoint_step(storage);
    storage_close_step(storage);
}

static void save_job_start(struct storage *storage)
{
    struct checkpoint *checkpoint = &storage->checkpoint;
    struct save_job *job = mem_zalloc(1, sizeof(*job));
    job->storage = storage;
    job->disk = storage->platform->disk;
    job->dir = storage->dir;
    job->sync_root = storage->directory_dirty;
    job->generation = checkpoint->generation + 1;
    job->bytes = bytes_of(checkpoint->image.data, checkpoint->image.len);
    job->work.run = save_job_run;
    job->work.done = save_job_done;
    if (!DURABILITY_RULE(RECYCLE_AFTER_SLOT))
        wal_recycle(storage->wal, checkpoint->next_lsn);
    storage->directory_dirty = false;
    checkpoint->save_job = job;
    checkpoint->state = CHECKPOINT_SAVE;
    work_submit(storage->platform->work, &job->work);
}

/* ---- steps ----------------------------------------------------------------------------------- */

static void checkpoint_start(struct storage *storage, bool clean)
{
    struct checkpoint *checkpoint = &storage->checkpoint;
    checkpoint->next_lsn = wal_appended(storage->wal);
    checkpoint->changed = checkpoint->requested = false;
    checkpoint->clean = clean;
    checkpoint_file_begin(&checkpoint->image);
    checkpoint_save(storage, &checkpoint->image);
    struct checkpoint_header head = {
        .generation = checkpoint->generation + 1,
        .lsn = checkpoint->next_lsn,
        .flags = clean ? CHECKPOINT_CLEAN : 0,
    };
    checkpoint_file_finish(&checkpoint->image, &head);
    checkpoint->image_size = checkpoint->image.len;
    checkpoint->state = CHECKPOINT_WRITEBACK;
    writeback_request(storage, checkpoint->next_lsn);
    if (!storage_is_durable(storage, checkpoint->next_lsn))
        wal_want_durable(storage->wal, checkpoint->next_lsn);
}

/* Return whether the write-ahead log has grown enough for a checkpoint. A large state requires more
 * growth, so that a small config.checkpoint_bytes does not encode it too often. */
static bool checkpoint_has_grown(const struct storage *storage)
{
    uint64_t grown = wal_appended(storage->wal) - storage->checkpoint.lsn;
    return grown >= storage->config.checkpoint_bytes &&
           (grown >= GROWN_ENOUGH || grown / GROWN_TIMES >= storage->checkpoint.image_size);
}

static bool checkpoint_is_due(const struct storage *storage)
{
    const struct checkpoint *checkpoint = &storage->checkpoint;
    if (storage_is_closing(storage) || storage->writeback.paused ||
        backup_holds_checkpoints(storage))
        return false;
    return checkpoint->requested || (checkpoint->changed && checkpoint_has_grown(storage));
}

static bool checkpoint_is_written_back(const struct storage *storage)
{
    uint64_t lsn = storage->checkpoint.next_lsn;
    return (!DURABILITY_RULE(CHECKPOINT_DURABLE) || storage_is_durable(storage, lsn)) &&
           (!DURABILITY_RULE(CHECKPOINT_WRITTEN_BACK) || writeback_position(storage) >= lsn);
}

void checkpoint_step(struct storage *storage)
{
    struct checkpoint *checkpoint = &storage->checkpoint;
    if (storage->failed || storage->recovering)
        return;
    if (checkpoint->state == CHECKPOINT_IDLE && checkpoint_is_due(storage)) {
        checkpoint_start(storage, false);
        writeback_step(storage);
    }
    if (checkpoint->state == CHECKPOINT_WRITEBACK && checkpoint_is_written_back(storage)) {
        writeback_release(storage);
        checkpoint->state = CHECKPOINT_SYNC;
        list_splice(&checkpoint->todo, &storage->dirty);
        if (checkpoint_needs_syncfs(storage))
            syncfs_start(storage);
    }
    if (checkpoint->state != CHECKPOINT_SYNC || checkpoint->syncfs_job)
        return;
    while (checkpoint->job_count < CHECKPOINT_JOBS_MAX && sync_job_start(storage))
        continue;
    if (checkpoint->job_count > 0 || !list_empty(&checkpoint->todo))
        return;
    if (storage_is_durable(storage, checkpoint->dropped_lsn))
        save_job_start(storage);
    else
        wal_want_durable(storage->wal, checkpoint->dropped_lsn);
}

void checkpoint_close(struct storage *storage)
{
    CHECK(storage->checkpoint.state == CHECKPOINT_IDLE);
    checkpoint_start(storage, true);
    writeback_step(storage);
    checkpoint_step(storage);
}

bool checkpoint_idle(const struct storage *storage)
{
    const struct checkpoint *checkpoint = &storage->checkpoint;
    return checkpoint->job_count == 0 && !checkpoint->save_job && !checkpoint->syncfs_job;
}

bool checkpoint_is_clean(const struct storage *storage)
{
    return storage->checkpoint.clean && storage->checkpoint.state == CHECKPOINT_IDLE;
}

void checkpoint_request(struct storage *storage)
{
    storage->checkpoint.requested = true;
}

static void checkpoint_timer_fired(struct timer *timer)
{
    struct storage *storage = container_of(timer, struct storage, checkpoint.timer);
    storage->checkpoint.requested |= storage->checkpoint.changed;
    checkpoint_start_timer(storage);
    checkpoint_step(storage);
}

void checkpoint_start_timer(struct storage *storage)
{
    timer_set(storage->platform->timers, &storage->checkpoint.timer,
        clock_monotonic_ns(storage->platform->clock) +
            storage->config.checkpoint_ms * CLOCK_NS_PER_MS);
}

void checkpoint_init(struct storage *storage)
{
    list_init(&storage->checkpoint.todo);
    list_init(&storage->checkpoint.jobs);
    storage->checkpoint.timer.fire = checkpoint_timer_fired;
}

void checkpoint_done(struct storage *storage)
{
    struct checkpoint *checkpoint = &storage->checkpoint;
    timer_cancel(storage->platform->timers, &checkpoint->timer);
    for (struct list *node; (node = list_first(&checkpoint->jobs));) {
        struct sync_job *job = list_entry(node, struct sync_job, link);
        for (uint32_t i = 0; i < job->count; i++) {
            job->items[i].status = -ECANCELED;
            sync_item_done(&job->items[i]);
        }
        sync_job_free(job);
    }
    while (list_pop(&checkpoint->todo))
        continue;
    syncfs_job_free(checkpoint);
    save_job_free(checkpoint);
}
