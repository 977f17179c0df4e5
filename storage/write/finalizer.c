/*
 * See finalizer.h. finalizer_step starts a job for the first queued segment whose bytes are all in
 * its file. It adds the aborted transactions to the footer before the job starts, because only the
 * event loop may read them. finalizer_job_done stores the digest in the segment's metadata.
 *
 * The job opens the segment file itself, so it does not affect readers. If a footer file already
 * exists, the job replaces it, because a footer can only be trusted if the metadata has its digest.
 *
 * A failed sync stops all writes. After a temporary error, such as a full disk, the job is tried
 * again. A segment that is damaged or can't be read gets no footer before the next start.
 */
#include "storage/write/finalizer.h"

#include <errno.h>
#include <inttypes.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/log/read.h"
#include "storage/segment/footer.h"
#include "storage/segment/verify.h"
#include "storage/storage_internal.h"

struct finalizer_job {
    struct work_job work;
    struct storage *storage;
    struct disk *disk;
    struct segment *segment;
    struct segment_reader reader;
    struct verifier verifier;
    struct epoch_start *epochs;
    struct footer footer;
    char *path, *footer_path, *directory;
    /* the segment already has a digest; the new footer must have the same digest */
    bool has_digest;
    uint64_t digest; /* the existing digest */
    bool early;      /* `footer` was built during write-back and already covers all batches */
    bool written;    /* the job has started to write the footer */
    int status;
};

/* ---- in the worker pool ---------------------------------------------------------------------- */

static int finalizer_job_build_footer(struct finalizer_job *job)
{
    if (job->early) {
        footer_finish(&job->footer, job->reader.end_offset);
        return 0;
    }
    int status = job->disk->table->open(job->disk, job->path, DISK_READ, &job->reader.file);
    if (status < 0)
        return status;
    status = verify_all(&job->verifier, &job->footer);
    job->disk->table->close(job->reader.file);
    return status;
}

static void finalizer_job_run(struct work_job *work)
{
    struct finalizer_job *job = container_of(work, struct finalizer_job, work);
    job->status = finalizer_job_build_footer(job);
    if (job->status == 0 && job->has_digest && job->footer.digest != job->digest)
        job->status = -EBADMSG;
    if (job->status == 0) {
        job->written = true;
        job->status = footer_write(job->disk, job->footer_path, job->directory, &job->footer);
    }
}

/* ---- on the event loop ----------------------------------------------------------------------- */

static void finalizer_job_free(struct finalizer_job *job)
{
    struct storage *storage = job->storage;
    struct segment *segment = job->segment;
    struct log *log = segment->log;
    storage->finalizer.running = NULL;
    segment->users--;
    log_release_segment(segment);
    log_release(log);
    verify_done(&job->verifier);
    footer_done(&job->footer);
    mem_free(job->epochs);
    mem_free(job->path);
    mem_free(job->footer_path);
    mem_free(job->directory);
    mem_free(job);
}

static void finalizer_job_apply(struct finalizer_job *job)
{
    struct segment *segment = job->segment;
    segment->meta.digest = job->footer.digest;
    segment->meta.flags |= SEGMENT_HAS_DIGEST;
    job->storage->checkpoint.changed = true;
    job->storage->stats.segments_finalized++;
    if (segment->index.from > 0)
        file_cache_add_footer(&job->storage->file_cache, segment, &job->footer);
}

static void finalizer_job_fail(struct finalizer_job *job)
{
    const struct segment *segment = job->segment;
    const struct log *log = segment->log;
    job->segment->finalize_failed = true;
    if (job->status == -EBADMSG && job->verifier.verified.damage_count > 0)
        return; /* segment_add_verified has logged the damage, with offsets */
    platform_log(job->storage->platform, LOG_ERROR,
        "%s-%" PRId32 ": can't write a footer for the segment that starts at offset %" PRId64
        ": %s",
        log->topic->name, log->partition, segment->meta.base_offset,
        job->status == -EBADMSG ? "it is damaged" : c_strerror(-job->status));
}

static void finalizer_timer_fired(struct timer *timer)
{
    struct storage *storage = container_of(timer, struct storage, finalizer.timer);
    storage->finalizer.paused = false;
    finalizer_step(storage);
}

static void finalizer_pause(struct storage *storage)
{
    storage->finalizer.paused = true;
    timer_set(storage->platform->timers, &storage->finalizer.timer,
        clock_monotonic_ns(storage->platform->clock) + FINALIZER_RETRY_MS * CLOCK_NS_PER_MS);
}

static void finalizer_job_done(struct work_job *work)
{
    struct finalizer_job *job = container_of(work, struct finalizer_job, work);
    struct storage *storage = job->storage;
    struct segment *segment = job->segment;
    int status = job->status;
    bool failed = status == -EIO && job->written;
    segment_add_verified(segment, &job->verifier.verified);
    if (status == 0 && !segment->dropped) {
        finalizer_job_apply(job);
    } else if (writeback_is_temporary_error(status)) {
        finalizer_pause(storage);
        finalizer_add(storage, segment);
    } else if (status < 0 && !failed && !segment->dropped) {
        finalizer_job_fail(job);
    }
    finalizer_job_free(job);
    if (failed) {
        storage_fail(storage, status, "writing a segment's footer");
        return;
    }
    finalizer_step(storage);
    checkpoint_step(storage);
    removals_step(storage);
    storage_close_step(storage);
}

static bool finalizer_job_add_aborted(void *context, const struct aborted_transaction *aborted)
{
    struct finalizer_job *job = context;
    const struct segment_metadata *meta = &job->segment->meta;
    if (aborted->last_offset < meta->base_offset || aborted->last_offset >= meta->end_offset)
        return true;
    return footer_abort(&job->footer, aborted) == 0;
}

static void finalizer_job_start(struct storage *storage, struct segment *segment)
{
    struct finalizer_job *job = mem_zalloc(1, sizeof(*job));
    struct log *log = segment->log;
    const struct segment_metadata *meta = &segment->meta;
    job->storage = storage;
    job->disk = storage->platform->disk;
    job->segment = segment;
    job->reader = segment_reader_of(segment, false);
    job->reader.limit = job->reader.size;
    job->epochs = segment_epochs(segment, &job->verifier.epoch_count);
    job->verifier.epochs = job->epochs;
    job->verifier.reader = &job->reader;
    job->path = log_segment_path(segment);
    job->footer_path = log_segment_footer_path(segment);
    job->directory = log_directory(log);
    job->has_digest = meta->flags & SEGMENT_HAS_DIGEST;
    job->digest = meta->digest;
    job->early = early_footer_take(&storage->finalizer.early_footers, segment, &job->footer);
    if (!job->early)
        footer_init(&job->footer, meta->base_offset, log_index_step(log));
    log_each_aborted(log, meta->base_offset, INT64_MAX, finalizer_job_add_aborted, job);
    segment->users++;
    log_hold(log);
    storage->finalizer.running = job;
    job->work.run = finalizer_job_run;
    job->work.done = finalizer_job_done;
    work_submit(storage->platform->work, &job->work);
}

void finalizer_add(struct storage *storage, struct segment *segment)
{
    if (!segment->dropped && !segment->finalize_failed && list_empty(&segment->finalizer_link))
        list_append(&storage->finalizer.todo, &segment->finalizer_link);
}

void finalizer_step(struct storage *storage)
{
    struct finalizer *finalizer = &storage->finalizer;
    if (storage->failed || storage->recovering || storage_is_closing(storage) ||
        finalizer->running || finalizer->paused || storage->writeback.full)
        return;
    list_foreach_safe (node, following, &finalizer->todo) {
        struct segment *segment = list_entry(node, struct segment, finalizer_link);
        if (segment->written < segment->meta.size || !segment->created)
            continue;
        list_remove(node);
        if (segment->log->topic->deleted)
            continue;
        finalizer_job_start(storage, segment);
        return;
    }
}

bool finalizer_idle(const struct storage *storage)
{
    return !storage->finalizer.running;
}

void finalizer_init(struct storage *storage)
{
    list_init(&storage->finalizer.todo);
    early_footers_init(&storage->finalizer.early_footers);
    storage->finalizer.timer.fire = finalizer_timer_fired;
}

void finalizer_done(struct storage *storage)
{
    timer_cancel(storage->platform->timers, &storage->finalizer.timer);
    if (storage->finalizer.running)
        finalizer_job_free(storage->finalizer.running);
    while (list_pop(&storage->finalizer.todo))
        continue;
}
