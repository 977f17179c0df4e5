/*
 * See writeback.h.
 *
 *  - writeback_step takes the log with the oldest unwritten records from the heap `ready`. The
 *    log's unwritten records for one segment form a run. A job writes one or more runs.
 *  - writeback_job_run, in the worker pool, creates the directory and the file if needed, reserves
 *    disk blocks for later writes, writes the records, and adds them to the segment's footer.
 *  - writeback_job_done updates the segments, and releases the ring up to the oldest record that is
 *    not written yet.
 *
 * Before the first write to a file, the file is truncated to the size in the segment's metadata. (A
 * new file is opened with O_TRUNC.) A replay truncates files only after its last write, and only
 * those that are too long. After a kill -9, the kernel may still be writing the pages of these
 * files, and each truncate would have to wait for the disk.
 */
#include "storage/write/writeback.h"

#include <errno.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/storage_internal.h"
#include "storage/wal/durability_rules.h"
#include "storage/write/error_text.h"
#include "storage/write/reserve.h"

enum { ALLOCATE_STEP_MIN = 64 * 1024, ALLOCATE_STEP_MAX = 32 * 1024 * 1024 };

/* A run: the part of a write-back job that writes to one segment. `log` and `segment` belong to the
 * event loop, so the worker thread is not allowed to access them. */
struct run {
    struct log *log;
    struct segment *segment;
    struct disk_file *file; /* the segment's file; NULL: the job opens it */
    char *directory;        /* the log's directory, set only if it or the file is new */
    bool make_directory;    /* create the directory first */
    char *path;             /* path of the file if the job must open it, else NULL */
    struct iovec *iov;
    int iov_count;
    struct footer *footer; /* receives the written batches; may be NULL */
    uint32_t entries;      /* number of ring entries to write */
    uint64_t position, len;
    uint64_t allocate; /* disk blocks to reserve, in bytes from `position` on */
    bool fresh;        /* create the file, or truncate an old file of this name */
    bool unchecked;    /* truncate the file to `position` first, because it may be longer */
    bool cut_later;    /* don't truncate the file, only store its size in `found` */
    uint64_t found;
    bool transient; /* too many files are open, so sync and close this file at the end */
    bool opened, file_too_short, allocated, no_fallocate;
    int status;
};

struct writeback_job {
    struct work_job work;
    struct list link;
    struct storage *storage;
    struct disk *disk;
    struct run runs[WRITEBACK_RUNS_MAX];
    uint32_t run_count;
    uint64_t len;
    uint64_t takes;  /* maximum disk space that the job needs, in bytes */
    char *space_dir; /* the data directory if the job checks its free space, or NULL */
    struct disk_space space;
    int space_status;
    /* create the reserve if at least this much disk space is free; 0: don't create it */
    uint64_t reserve_at;
    uint64_t reserve; /* size of the reserve */
    bool reserve_created, reserve_free;
};

/* ---- in the worker pool ---------------------------------------------------------------------- */

static int writeback_run_open(struct disk *disk, struct run *run)
{
    if (run->make_directory) {
        int status = disk->table->mkdir(disk, run->directory);
        if (status < 0 && status != -EEXIST)
            return status;
    }
    int flags = DISK_WRITE | DISK_CREATE | (run->fresh && !run->cut_later ? DISK_TRUNCATE : 0);
    int status = disk->table->open(disk, run->path, flags, &run->file);
    run->opened = status == 0;
    return status;
}

static int writeback_run_check_size(struct disk *disk, struct run *run)
{
    uint64_t size;
    int status = disk->table->size(run->file, &size);
    if (status < 0)
        return status;
    run->file_too_short = size < run->position;
    run->found = size;
    return size > run->position && !run->cut_later ? disk->table->truncate(run->file, run->position)
                                                   : 0;
}

/*
 * Return the write status for a failed sync of a file or directory. A failed sync can't be retried,
 * so the result is -EIO, which stops all writes. Only a lack of file descriptors keeps its error.
 */
static int sync_error(int status)
{
    return status == -EMFILE || status == -ENFILE ? status : -EIO;
}

static int writeback_run_fill(struct disk *disk, struct run *run)
{
    int status = run->file ? 0 : writeback_run_open(disk, run);
    if (status == 0 && run->unchecked)
        status = writeback_run_check_size(disk, run);
    if (status < 0)
        return status;
    if (run->allocate) {
        status = disk->table->fallocate(run->file, run->position, run->allocate);
        run->allocated = status == 0;
        run->no_fallocate = status == -EOPNOTSUPP;
    }
    status = disk->table->writev(run->file, run->position, run->iov, run->iov_count);
    if (status < 0 || !run->transient)
        return status;
    if (DURABILITY_RULE(TRANSIENT_SYNC))
        status = disk->table->sync(run->file);
    if (status == 0 && run->directory && DURABILITY_RULE(TRANSIENT_DIR_SYNC))
        status = disk->table->sync_dir(disk, run->directory);
    return status < 0 ? sync_error(status) : 0;
}

/*
 * Write the run's batches to the segment file. If the file cache is full (run->transient), close
 * the file at once, so that a job has at most one extra file open.
 */
static int writeback_run_write(struct disk *disk, struct run *run)
{
    int status = writeback_run_fill(disk, run);
    if (run->transient && run->opened) {
        disk->table->close(run->file);
        run->file = NULL;
    }
    if (status == 0 && run->footer)
        early_footer_add(run->footer, run->iov, run->iov_count);
    return status;
}

static void writeback_job_run(struct work_job *work)
{
    struct writeback_job *job = container_of(work, struct writeback_job, work);
    for (uint32_t i = 0; i < job->run_count; i++)
        job->runs[i].status = writeback_run_write(job->disk, &job->runs[i]);
    if (!job->space_dir)
        return;
    if (job->reserve_free)
        reserve_free(job->disk, job->space_dir);
    job->space_status = job->disk->table->space(job->disk, job->space_dir, &job->space);
    if (job->reserve_at && job->space_status == 0 && job->space.available >= job->reserve_at)
        job->reserve_created = reserve_create(job->disk, job->space_dir, job->reserve) == 0;
}

/* ---- results --------------------------------------------------------------------------------- */

bool writeback_is_temporary_error(int status)
{
    return status == -ENOSPC || status == -EDQUOT || status == -EFBIG || status == -EMFILE ||
           status == -ENFILE || status == -ENOMEM;
}

static void writeback_retry_fired(struct timer *timer)
{
    struct storage *storage = container_of(timer, struct storage, writeback.retry_timer);
    storage->writeback.paused = false;
    storage->writeback.space_at_ns = INT64_MIN;
    writeback_step(storage);
    checkpoint_step(storage);
}

void writeback_disk_full(struct storage *storage, int status)
{
    bool was_full = storage->writeback.full;
    storage->writeback.call_space_hook |= !was_full;
    storage->writeback.full = true;
    storage->writeback.full_status = status;
    if (!was_full)
        platform_log(storage->platform, LOG_ERROR,
            "%s: %s; appends are refused until it has free space", storage->dir,
            storage_error_text(storage, -ENOSPC));
    storage->writeback.paused |= status != 0;
    timer_set(storage->platform->timers, &storage->writeback.retry_timer,
        clock_monotonic_ns(storage->platform->clock) + WRITEBACK_RETRY_MS * CLOCK_NS_PER_MS);
}

static void writeback_disk_available(struct storage *storage)
{
    if (storage->writeback.full)
        platform_log(storage->platform, LOG_INFO,
            "the disk of %s has free space again: appends are accepted", storage->dir);
    storage->writeback.full = false;
}

void writeback_log_short_file(const struct segment *segment)
{
    const struct log *log = segment->log;
    if (segment->too_short && segment->loaded_end_offset > log->start_offset)
        platform_log(log->body->storage->platform, LOG_ERROR,
            "%s-%d: the segment file that starts at offset %lld is too short: its missing records "
            "can't be read",
            log->topic->name, log->partition, (long long)segment->meta.base_offset);
}

static void writeback_run_apply(struct storage *storage, struct run *run)
{
    struct segment *segment = run->segment;
    struct log_body *body = run->log->body;
    segment->created = true;
    segment->unchecked = false;
    if (run->cut_later)
        segment->found = run->found;
    segment->written += run->len;
    body->directory_made = true;
    body->written += run->entries;
    if (run->allocated) {
        segment->allocated = run->position + run->allocate;
        segment->allocate_step = (uint32_t)run->allocate;
    }
    storage->writeback.no_fallocate |= run->no_fallocate;
    if (!run->transient && !segment->dropped && list_empty(&segment->dirty))
        list_append(&storage->dirty, &segment->dirty);
    segment->too_short |= run->file_too_short;
    if (run->file_too_short && !storage->recovering)
        writeback_log_short_file(segment);
    storage->stats.writebacks++;
    storage->stats.writeback_bytes += run->len;
}

static void writeback_run_free(struct storage *storage, struct run *run)
{
    struct segment *segment = run->segment;
    struct log *log = run->log;
    if (run->status == 0)
        writeback_run_apply(storage, run);
    /* The file exists even if the write failed, so its directory entry must be synced. */
    if (run->opened) {
        segment->name_dirty |= run->directory && !run->transient;
        storage->directory_dirty |= run->make_directory;
    }
    segment->users--;
    storage->file_cache.opening -= run->path && !run->transient;
    if (run->opened && !run->transient)
        file_cache_add_file(&storage->file_cache, segment, run->file);
    log_set_busy(log, false);
    log_release_segment(segment);
    mem_free(run->directory);
    mem_free(run->path);
    mem_free(run->iov);
}

static void writeback_job_free(struct writeback_job *job)
{
    list_remove(&job->link);
    job->storage->writeback.job_count--;
    mem_free(job->space_dir);
    mem_free(job);
}

void writeback_set_space(struct storage *storage, uint64_t available, uint64_t min)
{
    storage->writeback.disk_free_min = min;
    storage->writeback.space_left = available > min ? (available - min) / 2 : 0;
}

static void writeback_check_space(struct storage *storage, const struct writeback_job *job)
{
    storage->writeback.space_at_ns = clock_monotonic_ns(storage->platform->clock);
    storage->reserve_exists |= job->reserve_created;
    if (job->space_status < 0)
        return; /* The free space is unknown. If the disk is full, the next write fails. */
    uint64_t min = storage->writeback.disk_free_min, available = job->space.available;
    uint64_t kept =
        storage->writeback.reserve_used ? reserve_space_kept(storage, job->reserve_created) : 0;
    storage->writeback.reserve_used &= !job->reserve_created;
    writeback_set_space(storage, available > kept ? available - kept : 0, min);
    if (available < min + kept)
        writeback_disk_full(storage, 0);
    else
        writeback_disk_available(storage);
}

void writeback_release(struct storage *storage)
{
    uint64_t position = writeback_position(storage);
    if (position > wal_released(storage->wal))
        wal_release(storage->wal, position);
}

static void writeback_job_done(struct work_job *work)
{
    struct writeback_job *job = container_of(work, struct writeback_job, work);
    struct storage *storage = job->storage;
    int passing = 0, failed = 0;
    for (uint32_t i = 0; i < job->run_count; i++) {
        int status = job->runs[i].status;
        writeback_run_free(storage, &job->runs[i]);
        if (status < 0 && writeback_is_temporary_error(status))
            passing = status;
        else if (status < 0)
            failed = status;
    }
    if (passing)
        writeback_disk_full(storage, passing);
    else if (job->space_dir)
        writeback_check_space(storage, job);
    writeback_job_free(job);
    if (failed) {
        storage_fail(storage, failed, "writing a segment");
        return;
    }
    writeback_release(storage);
    file_cache_evict(&storage->file_cache);
    writeback_step(storage);
    checkpoint_step(storage);
    removals_step(storage);
    storage_close_step(storage);
}

/* ---- starting jobs --------------------------------------------------------------------------- */

/* Return how many bytes of disk space to allocate for the segment before the run is written; 0:
 * none. Each allocation is twice as large as the last one (64 KiB to 32 MiB), and none goes beyond
 * segment.bytes. */
static uint64_t writeback_run_allocation(const struct storage *storage, const struct run *run)
{
    const struct segment *segment = run->segment;
    uint64_t end = run->position + run->len;
    uint64_t max = (uint64_t)run->log->topic->config.segment_bytes;
    if (end <= segment->allocated || storage->writeback.no_fallocate || storage->writeback.full ||
        segment->sealed || end >= max)
        return 0;
    uint64_t step = (uint64_t)segment->allocate_step * 2;
    if (step < ALLOCATE_STEP_MIN)
        step = ALLOCATE_STEP_MIN;
    if (step > ALLOCATE_STEP_MAX)
        step = ALLOCATE_STEP_MAX;
    if (step < run->len)
        step = run->len;
    if (step > storage->writeback.space_left) /* reserve nothing: records need the free space */
        return 0;
    return run->position + step > max ? max - run->position : step;
}

/* Fill run->iov with the log's unwritten entries of this segment, up to the limits of a run. */
static void writeback_run_gather(struct storage *storage, struct run *run)
{
    struct log_body *body = run->log->body;
    uint64_t written = wal_written(storage->wal);
    uint32_t count = 0;
    while (body->written + count < body->count && count < WRITEBACK_RUN_BATCHES) {
        const struct ring_entry *entry = log_entry(run->log, body->written + count);
        if (entry->end_lsn > written || entry->base_offset >= run->segment->meta.end_offset ||
            (count && run->len + entry->len > WRITEBACK_JOB_BYTES))
            break;
        run->len += entry->len;
        count++;
    }
    run->iov = mem_zalloc(count, sizeof(*run->iov));
    run->iov_count = (int)count;
    run->entries = count;
    for (uint32_t i = 0; i < count; i++) {
        const struct ring_entry *entry = log_entry(run->log, body->written + i);
        /* The cast removes const, because struct iovec has no const pointer. writev does not change
         * the bytes. */
        run->iov[i].iov_base = (void *)(uintptr_t)wal_payload(storage->wal, entry->lsn);
        run->iov[i].iov_len = entry->len;
    }
}

/* Set all members of the run except the bytes to write, and mark the log as busy. */
static void writeback_run_prepare(struct storage *storage, struct run *run)
{
    struct log *log = run->log;
    struct segment *segment = run->segment;
    CHECK(run->iov_count > 0 && run->position + run->len <= segment->meta.size);
    run->fresh = !segment->created;
    run->unchecked = segment->created && segment->unchecked;
    run->allocate = writeback_run_allocation(storage, run);
    if (!run->file) {
        run->path = log_segment_path(segment);
        run->transient = !file_cache_make_room(&storage->file_cache);
        storage->file_cache.opening += !run->transient;
        run->make_directory = !log->body->directory_made;
        if (run->fresh || run->make_directory)
            run->directory = log_directory(log);
    }
    segment->users++;
    log_set_busy(log, true);
}

static void writeback_run_start(struct storage *storage, struct writeback_job *job, struct log *log)
{
    struct run *run = &job->runs[job->run_count++];
    struct segment *segment = log_unwritten_segment(log);
    *run = (struct run){ .log = log, .segment = segment, .file = segment->file };
    run->position = segment->written;
    run->footer = early_footer_continue(
        &storage->finalizer.early_footers, segment, clock_monotonic_ns(storage->platform->clock));
    writeback_run_gather(storage, run);
    writeback_run_prepare(storage, run);
    job->len += run->len;
    job->takes += run->len > run->allocate ? run->len : run->allocate;
}

int writeback_write_now(struct segment *segment, struct bytes bytes)
{
    struct storage *storage = segment->log->body->storage;
    struct run run = { .log = segment->log, .segment = segment, .file = segment->file };
    run.position = segment->written;
    run.len = bytes.len;
    run.iov = mem_zalloc(1, sizeof(*run.iov));
    run.iov[0] = (struct iovec){ (void *)(uintptr_t)bytes.data, bytes.len };
    run.iov_count = 1;
    writeback_run_prepare(storage, &run);
    /* Let writeback_truncate_files truncate the file later. That function needs an open file, and a
     * transient file is closed after the write. So a transient file is truncated now. */
    run.cut_later = (run.unchecked || run.fresh) && !run.transient;
    run.unchecked |= run.cut_later;
    int status = run.status = writeback_run_write(storage->platform->disk, &run);
    writeback_run_free(storage, &run);
    return status;
}

int writeback_truncate_files(struct storage *storage)
{
    list_foreach (node, &storage->dirty) {
        struct segment *segment = list_entry(node, struct segment, dirty);
        if (segment->found <= segment->written)
            continue;
        int status = storage->platform->disk->table->truncate(segment->file, segment->written);
        if (status < 0) {
            platform_log(storage->platform, LOG_ERROR,
                "%s-%d: can't truncate the segment file that starts at offset %lld: %s",
                segment->log->topic->name, segment->log->partition,
                (long long)segment->meta.base_offset, c_strerror(-status));
            return status;
        }
        segment->found = 0;
    }
    return 0;
}

/* Return the position in the write-ahead log up to which records must be written back now. */
static uint64_t writeback_target(struct storage *storage)
{
    const struct writeback *writeback = &storage->writeback;
    uint64_t appended = wal_appended(storage->wal);
    uint64_t held = appended - wal_released(storage->wal);
    uint64_t half = storage->config.wal_file_bytes / 2;
    uint64_t lsn = writeback->aged_lsn > writeback->requested_lsn ? writeback->aged_lsn
                                                                  : writeback->requested_lsn;
    if (writeback->all_requested)
        return appended;
    if (held > half && appended - half / 2 > lsn)
        lsn = appended - half / 2;
    return lsn;
}

/* Return the log with the oldest record that is not in its segment yet. Return NULL if that
 * record's lsn is at least `below`, or if the write-ahead log has not written the record yet. */
static struct log *writeback_next_log(struct storage *storage, uint64_t below)
{
    for (struct heap_node *node; (node = heap_first(&storage->writeback.ready));) {
        struct log *log = container_of(node, struct log_body, writeback_node)->log;
        const struct ring_entry *entry = log_entry(log, log->body->written);
        if (entry->lsn >= below || entry->end_lsn > wal_written(storage->wal))
            return NULL;
        /* If an old directory of this name must be removed first, removals_block marks the log as
         * busy, which moves it out of `ready`. Then try the next log. */
        if (log->body->directory_made || !removals_block(storage, log))
            return log;
    }
    return NULL;
}

static void writeback_age_fired(struct timer *timer)
{
    writeback_step(container_of(timer, struct storage, writeback.age_timer));
}

static void writeback_update_age(struct storage *storage)
{
    struct writeback *writeback = &storage->writeback;
    int64_t age_ns = storage->config.writeback_age_ms * CLOCK_NS_PER_MS;
    int64_t now_ns = clock_monotonic_ns(storage->platform->clock);
    uint32_t old = 0;
    while (old < writeback->mark_count && writeback->marks[old].at_ns + age_ns <= now_ns)
        old++;
    if (old) {
        writeback->aged_lsn =
            old < writeback->mark_count ? writeback->marks[old].lsn : wal_appended(storage->wal);
        writeback->mark_count -= old;
        memmove(writeback->marks, writeback->marks + old,
            writeback->mark_count * sizeof(*writeback->marks));
    }
    if (writeback->mark_count && !timer_is_set(&writeback->age_timer))
        timer_set(
            storage->platform->timers, &writeback->age_timer, writeback->marks[0].at_ns + age_ns);
}

void writeback_record_append(struct storage *storage, uint64_t lsn)
{
    struct writeback *writeback = &storage->writeback;
    int64_t now_ns = clock_monotonic_ns(storage->platform->clock);
    int64_t step_ns = storage->config.writeback_age_ms * CLOCK_NS_PER_MS / WRITEBACK_MARKS;
    uint32_t count = writeback->mark_count;
    if (count == WRITEBACK_MARKS || (count && now_ns < writeback->marks[count - 1].at_ns + step_ns))
        return;
    writeback->marks[writeback->mark_count++] = (struct writeback_mark){ lsn, now_ns };
    writeback_update_age(storage);
}

static struct writeback_job *writeback_job_create(struct storage *storage)
{
    struct writeback_job *job = mem_zalloc(1, sizeof(*job));
    job->storage = storage;
    job->disk = storage->platform->disk;
    job->work.run = writeback_job_run;
    job->work.done = writeback_job_done;
    job->reserve = reserve_size(storage);
    list_append(&storage->writeback.jobs, &job->link);
    storage->writeback.job_count++;
    return job;
}

static void writeback_job_start(struct storage *storage, uint64_t below)
{
    struct writeback *writeback = &storage->writeback;
    struct writeback_job *job = writeback_job_create(storage);
    struct log *log;
    while (job->run_count < WRITEBACK_RUNS_MAX && job->len < WRITEBACK_JOB_BYTES &&
           (log = writeback_next_log(storage, below)))
        writeback_run_start(storage, job, log);
    int64_t now_ns = clock_monotonic_ns(storage->platform->clock);
    bool much = job->takes > writeback->space_left;
    writeback->space_left -= much ? writeback->space_left : job->takes;
    if (much || writeback->space_at_ns == INT64_MIN ||
        now_ns - writeback->space_at_ns >= WRITEBACK_RETRY_MS * CLOCK_NS_PER_MS) {
        writeback->space_at_ns = now_ns;
        job->space_dir = mem_strdup(storage->dir);
        if (!storage->reserve_exists && !writeback->no_fallocate)
            job->reserve_at = writeback->disk_free_min + job->reserve;
    }
    work_submit(storage->platform->work, &job->work);
}

/* Free the reserve (reserve.h) after the write-ahead log has found the disk full. Otherwise every
 * commit would wait, even the deletion of a topic. Appends and write-back wait for free space. */
static void writeback_free_space(struct storage *storage)
{
    struct writeback *writeback = &storage->writeback;
    writeback_disk_full(storage, -ENOSPC);
    if (storage->reserve_exists) {
        struct writeback_job *job = writeback_job_create(storage);
        job->space_dir = mem_strdup(storage->dir);
        job->reserve_free = true;
        storage->reserve_exists = false;
        writeback->reserve_used = true;
        work_submit(storage->platform->work, &job->work);
    } else if (storage_is_closing(storage) && writeback->job_count == 0) {
        storage_fail(storage, -ENOSPC, "write to the write-ahead log");
    }
}

void writeback_step(struct storage *storage)
{
    struct writeback *writeback = &storage->writeback;
    if (storage->failed || storage->recovering)
        return;
    if (wal_is_stalled(storage->wal) && (storage->reserve_exists || !writeback->paused))
        writeback_free_space(storage);
    if (writeback->paused)
        return;
    writeback_update_age(storage);
    uint64_t below = writeback_target(storage);
    while (writeback->job_count < WRITEBACK_JOBS_MAX && writeback_next_log(storage, below))
        writeback_job_start(storage, below);
    /* If the disk was full, start a job without records, which only checks the free space again. */
    if (writeback->full && writeback->job_count == 0 && writeback->space_at_ns == INT64_MIN)
        writeback_job_start(storage, 0);
    if (writeback->job_count == 0)
        writeback_release(storage);
}

bool writeback_idle(const struct storage *storage)
{
    return storage->writeback.job_count == 0;
}

bool writeback_is_stuck(const struct storage *storage)
{
    return storage->writeback.full && storage->writeback.paused && writeback_idle(storage);
}

void writeback_request_all(struct storage *storage)
{
    storage->writeback.all_requested = true;
}

void writeback_request(struct storage *storage, uint64_t lsn)
{
    if (lsn > storage->writeback.requested_lsn)
        storage->writeback.requested_lsn = lsn;
}

uint64_t writeback_position(const struct storage *storage)
{
    const struct heap *heaps[] = { &storage->writeback.ready, &storage->writeback.busy };
    uint64_t position = wal_written(storage->wal);
    for (size_t i = 0; i < ARRAY_COUNT(heaps); i++) {
        const struct heap_node *node = heap_first(heaps[i]);
        if (node && (uint64_t)node->key < position)
            position = (uint64_t)node->key;
    }
    return position;
}

void writeback_remove_log(struct log *log)
{
    struct log_body *body = log->body;
    if (body->writeback_heap)
        heap_remove(body->writeback_heap, &body->writeback_node);
    body->writeback_heap = NULL;
}

void writeback_requeue(struct log *log)
{
    struct log_body *body = log->body;
    struct writeback *writeback = &body->storage->writeback;
    writeback_remove_log(log);
    if (body->written == body->count)
        return;
    body->writeback_heap = body->busy ? &writeback->busy : &writeback->ready;
    heap_insert(
        body->writeback_heap, &body->writeback_node, (int64_t)log_entry(log, body->written)->lsn);
}

void writeback_init(struct storage *storage)
{
    struct writeback *writeback = &storage->writeback;
    list_init(&writeback->jobs);
    writeback->space_at_ns = INT64_MIN;
    writeback->age_timer.fire = writeback_age_fired;
    writeback->retry_timer.fire = writeback_retry_fired;
}

/* Free jobs that were submitted but not completed. Requires that none of them is running. */
void writeback_done(struct storage *storage)
{
    struct writeback *writeback = &storage->writeback;
    timer_cancel(storage->platform->timers, &writeback->age_timer);
    timer_cancel(storage->platform->timers, &writeback->retry_timer);
    for (struct list *node; (node = list_first(&writeback->jobs));) {
        struct writeback_job *job = list_entry(node, struct writeback_job, link);
        for (uint32_t i = 0; i < job->run_count; i++) {
            job->runs[i].status = -ECANCELED;
            writeback_run_free(storage, &job->runs[i]);
        }
        writeback_job_free(job);
    }
}
