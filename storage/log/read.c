/*
 * See log_read in storage.h.
 *
 *  - If the batch at the offset is not in its segment file yet, log_read copies it from the ring
 *    buffer of the write-ahead log.
 *  - Otherwise it reads the segment's file. It starts at the segment's hint (the end of the last
 *    read, where a consumer continues) or at a position from the index. If the file is open and its
 *    bytes were verified since the start, log_read first tries to read on the event loop, without
 *    waiting for the disk. A large result can stay in the file (file_range.h).
 *  - A read job in the worker pool does all work that may take long: read data that is not in the
 *    page cache, open a file, load a footer, build an index, or verify bytes.
 *  - With log_read.prefetch, the job of a large read from an open file only brings verified bytes
 *    into the page cache. The event loop then repeats the read, which needs no new memory. If the
 *    bytes have left the cache by then, a second job copies them.
 *
 * Only verified bytes are returned (verify.h). Damage makes only its own batches unreadable: reads
 * end before it, fail with -EBADMSG inside it, and work again after it. If the write-ahead log was
 * damaged at the start (log_body.damaged), no records at or above damaged_offset are returned.
 */
#include "storage/log/read.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/segment/file_range.h"
#include "storage/storage_internal.h"

/* ---- where to start in a file ---------------------------------------------------------------- */

/* If there is damage between `location` and `offset`, move `location` to the end of the damage. */
static void location_skip_damage(
    const struct segment *segment, int64_t offset, struct batch_location *location)
{
    for (size_t i = 0; i < segment->verified.damage_count; i++) {
        const struct damage *damage = &segment->verified.damages[i];
        if (damage->end_offset <= offset && damage->end_position > location->position)
            *location = (struct batch_location){ damage->end_position, damage->end_offset };
    }
}

bool read_job_find_offset(const struct segment *segment, int64_t offset, struct batch_location *ret)
{
    const struct segment_metadata *meta = &segment->meta;
    if (segment->hint_offset == offset) {
        *ret = (struct batch_location){ segment->hint_position, offset };
        return true;
    }
    const struct index_entry *entry = NULL;
    if (offset >= meta->base_offset)
        entry = index_floor(&segment->index, (uint32_t)(offset - meta->base_offset));
    if (!entry && segment->index.from > 0 && offset > meta->base_offset)
        return false;
    ret->position = entry ? entry->position : 0;
    ret->offset = entry ? meta->base_offset + entry->offset : meta->base_offset;
    location_skip_damage(segment, offset, ret);
    return true;
}

bool read_job_find_time(const struct segment *segment, int64_t time, struct batch_location *ret)
{
    const struct index_entry *entry = index_floor_time(&segment->index, time);
    if (!entry && segment->index.from > 0)
        return false;
    if (entry && !segment_time_is_verified(segment, entry))
        entry = NULL;
    ret->position = entry ? entry->position : 0;
    ret->offset = segment->meta.base_offset + (entry ? entry->offset : 0);
    return true;
}

/* Return the end offset of the last batch that is in the file. */
static int64_t segment_file_end_offset(const struct segment *segment)
{
    const struct log *log = segment->log;
    const struct log_body *body = log->body;
    if (segment->written == segment->meta.size)
        return segment->meta.end_offset;
    for (uint32_t i = body->written; i < body->count; i++) {
        if (log_entry(log, i)->base_offset >= segment->meta.base_offset)
            return log_entry(log, i)->base_offset;
    }
    return segment->meta.end_offset;
}

struct segment_reader segment_reader_of(const struct segment *segment, bool nowait)
{
    return (struct segment_reader){
        .disk = segment->log->body->storage->disk,
        .file = segment->file,
        .nowait = nowait,
        .dense = !(segment->meta.flags & SEGMENT_SPARSE),
        .size = segment->written,
        .base_offset = segment->meta.base_offset,
        .end_offset = segment_file_end_offset(segment),
    };
}

struct epoch_start *segment_epochs(const struct segment *segment, size_t *ret_count)
{
    const struct epochs *epochs = &segment->log->body->epochs;
    size_t first = 0, end;
    while (
        first + 1 < epochs->count && epochs->starts[first + 1].offset <= segment->meta.base_offset)
        first++;
    for (end = first; end < epochs->count && epochs->starts[end].offset < segment->meta.end_offset;
         end++)
        continue;
    *ret_count = end - first;
    if (end == first)
        return NULL;
    struct epoch_start *copy = mem_zalloc(end - first, sizeof(*copy));
    memcpy(copy, epochs->starts + first, (end - first) * sizeof(*copy));
    return copy;
}

/* ---- read jobs, in the worker pool ----------------------------------------------------------- */

/* Build the footer from the segment file, because the footer file is missing or damaged. If the new
 * footer has another digest than the segment's metadata, the segment is damaged, too. Then the
 * footer is not used, and the batches are verified one by one. */
static int read_job_rebuild_footer(struct read_job *job)
{
    job->footer_missing = true;
    footer_init(&job->footer, job->reader.base_offset, job->step);
    int status = verify_all(&job->verifier, &job->footer);
    job->footer_loaded = status == 0 && job->footer.digest == job->digest;
    if (job->footer_loaded)
        return 0;
    footer_done(&job->footer);
    if (status < 0 && status != -EBADMSG)
        return status;
    if (job->verifier.verified.damage_count == 0) {
        /* All batches have valid checksums, but the digest differs. So a byte has changed that only
         * the hashes in the lost footer covered, and no batch can be trusted. */
        struct damage all = { 0, job->reader.size, job->reader.base_offset,
            job->reader.end_offset };
        (void)verified_ranges_add_damage(&job->verifier.verified, &all);
        status = -EBADMSG;
    } else {
        status = 0;
    }
    job->digest_mismatch = true;
    return status;
}

/* Load the footer for the verifier, if the segment has a footer that is not in memory. */
static int read_job_load_footer(struct read_job *job)
{
    if (!job->footer_path || job->footer_loaded || job->digest_mismatch)
        return 0;
    int status = footer_read(job->disk, job->footer_path, job->reader.base_offset, job->reader.size,
        job->digest, &job->footer);
    job->footer_loaded = status == 0;
    if (status == -EMFILE || status == -ENFILE)
        return status;
    if (status < 0)
        status = read_job_rebuild_footer(job);
    if (job->footer_loaded) {
        job->verifier.extents = job->footer.extents;
        job->verifier.index = &job->footer.index;
    }
    return status;
}

static int read_job_build_index(struct read_job *job)
{
    int status = read_job_load_footer(job);
    if (status == 0 && !job->footer_loaded) {
        status = verify_index(&job->verifier, job->step, &job->index);
        job->built = status == 0;
    }
    if (status < 0)
        return status;
    const struct index *index = job->footer_loaded ? &job->footer.index : &job->index;
    const struct index_entry *entry = NULL;
    if (!job->by_time)
        entry = index_floor(index, (uint32_t)(job->offset - job->reader.base_offset));
    else if (job->footer_loaded) /* only the index of a footer has verified timestamps */
        entry = index_floor_time(index, job->time);
    job->location.position = entry ? entry->position : 0;
    job->location.offset = job->reader.base_offset + (entry ? entry->offset : 0);
    return 0;
}

/* Verify at least `want` more bytes after reader.limit, so that the read can continue towards
 * `offset`. Damage before `offset` is skipped. -EBADMSG: `offset` itself is damaged. */
static int read_job_verify_more(struct read_job *job, int64_t offset, size_t want)
{
    struct segment_reader *reader = &job->reader;
    if (job->damage.end_position > 0) {
        if (offset < job->damage.end_offset)
            return -EBADMSG;
        job->location = (struct batch_location){ job->damage.end_position, job->damage.end_offset };
        reader->limit = job->location.position;
        job->damage = (struct damage){ 0 };
    }
    int status = read_job_load_footer(job);
    if (status < 0)
        return status;
    uint64_t from = reader->limit > job->location.position ? reader->limit : job->location.position;
    uint64_t until = from + (want > FOOTER_EXTENT ? want : FOOTER_EXTENT);
    const struct damage *known = verified_ranges_damage_after(&job->known, from);
    if (known && known->position <= from) {
        reader->limit = from;
        job->damage = *known;
        return 0;
    }
    if (known && until > known->position)
        until = known->position;
    status = verify_more(&job->verifier, &job->location, until, &reader->limit, &job->damage);
    if (reader->limit >= job->fresh_from)
        reader->limit = reader->size;
    return status < 0 && reader->limit > from ? 0 : status;
}

int read_job_locate(struct read_job *job, int64_t offset)
{
    int status;
    while ((status = segment_reader_locate(&job->reader, &job->location, offset)) == -EAGAIN) {
        status = read_job_verify_more(job, offset, 0);
        if (status < 0)
            break;
    }
    return status;
}

int read_job_walk(struct read_job *job,
    bool (*each)(
        void *context, const struct batch_location *location, const struct batch_view *view),
    void *context)
{
    int status;
    while ((status = segment_reader_walk(&job->reader, &job->location, each, context)) == -EAGAIN) {
        status = read_job_verify_more(job, job->location.offset, VERIFY_WINDOW);
        if (status < 0)
            break;
    }
    return status;
}

int read_job_take(struct read_job *job, struct read_limits *limits, struct buffer **ret)
{
    int status;
    size_t want = limits->max_bytes;
    /* Pass NULL instead of the buffer pool, which belongs to the event loop's thread. */
    while ((status = segment_reader_read(&job->reader, &job->location, limits, NULL, ret)) ==
           -EAGAIN) {
        status = read_job_verify_more(job, job->location.offset, want);
        if (status < 0)
            break;
        /* the batch is larger than `want`, so verify more */
        want = want < SIZE_MAX / 4 ? want * 2 : want;
    }
    return status;
}

static void read_job_run(struct work_job *work)
{
    struct read_job *job = container_of(work, struct read_job, work);
    job->status = 0;
    if (job->path) {
        job->status = job->disk->table->open(job->disk, job->path, DISK_WRITE, &job->reader.file);
        job->opened = job->status == 0;
        if (job->status == -ENOENT) /* The segment has records, so a missing file is damage. */
            job->status = -EBADMSG;
    }
    if (job->status == 0 && job->build)
        job->status = read_job_build_index(job);
    if (job->status == 0)
        job->status = job->run(job);
}

/* ---- read jobs, on the event loop ------------------------------------------------------------ */

void segment_add_verified(struct segment *segment, const struct verified_ranges *verified)
{
    const struct log *log = segment->log;
    for (size_t i = 0; i < verified->span_count; i++)
        verified_ranges_add(&segment->verified, verified->spans[i].low, verified->spans[i].high);
    for (size_t i = 0; i < verified->damage_count; i++) {
        const struct damage *damage = &verified->damages[i];
        if (verified_ranges_add_damage(&segment->verified, damage) && !segment->dropped &&
            damage->end_offset > log->start_offset)
            platform_log(log->body->storage->platform, LOG_ERROR,
                "%s-%" PRId32 ": offsets %" PRId64 " to %" PRId64 " are damaged (bytes %" PRIu64
                " to %" PRIu64 " of %020" PRId64 ".log): consumers can't read them",
                log->topic->name, log->partition, damage->offset, damage->end_offset - 1,
                damage->position, damage->end_position - 1, segment->meta.base_offset);
    }
}

static void segment_set_hint(struct segment *segment, const struct batch_location *location)
{
    segment->hint_offset = location->offset;
    segment->hint_position = location->position;
}

static void read_job_update_segment(struct read_job *job, struct segment *segment)
{
    struct file_cache *cache = &job->storage->file_cache;
    if (job->footer_loaded)
        file_cache_add_footer(cache, segment, &job->footer);
    if (job->built && !segment->dropped && segment->index.from > 0)
        file_cache_add_index(cache, segment, &job->index);
    segment->digest_mismatch |= job->digest_mismatch;
    segment_add_verified(segment, &job->verifier.verified);
    if (job->footer_missing)
        finalizer_add(job->storage, segment);
}

static void read_job_release_segment(struct read_job *job)
{
    struct segment *segment = job->segment;
    read_job_update_segment(job, segment);
    if (job->opened)
        file_cache_offer_file(&job->storage->file_cache, segment, job->reader.file);
    if (job->hint && job->status == 0)
        segment_set_hint(segment, &job->location);
    segment->users--;
    log_release_segment(segment);
}

/* Store the job's results in the segment. Free everything in the job, but not the job itself. */
static void read_job_free_parts(struct read_job *job)
{
    list_remove(&job->link);
    if (job->segment)
        read_job_release_segment(job);
    index_done(&job->index);
    footer_done(&job->footer);
    mem_free(job->epochs);
    verified_ranges_done(&job->known);
    verify_done(&job->verifier);
    mem_free(job->path);
    mem_free(job->footer_path);
    log_release(job->log);
}

static void segment_log_error(struct segment *segment, int status)
{
    const struct log *log = segment->log;
    if (segment->error_logged || (status != -EBADMSG && status != -EIO))
        return;
    /* segment_add_verified has already logged the damage, with offsets. */
    if (status == -EBADMSG && segment->verified.damage_count > 0)
        return;
    segment->error_logged = true;
    platform_log(log->body->storage->platform, LOG_ERROR,
        "%s-%d: can't read the segment that starts at offset %lld: %s", log->topic->name,
        log->partition, (long long)segment->meta.base_offset,
        status == -EBADMSG ? "damaged" : c_strerror(-status));
}

static void read_job_done(struct work_job *work)
{
    struct read_job *job = container_of(work, struct read_job, work);
    struct storage *storage = job->storage;
    struct segment *segment = job->segment;
    if (segment)
        segment->users++; /* keep the segment until its error is logged */
    read_job_free_parts(job);
    if (segment) {
        segment_log_error(segment, job->status);
        segment->users--;
        log_release_segment(segment);
    }
    file_cache_evict(&storage->file_cache);
    job->done(job);
    removals_step(storage);
    storage_close_step(storage);
}

/* Set up the reader and the verifier of the job with the data of the segment. */
static void read_job_prepare(struct read_job *job, const struct segment *segment)
{
    job->reader = segment_reader_of(segment, false);
    job->reader.limit = job->build ? 0 : segment_verified_end(segment, job->location.position);
    job->fresh_from = segment->fresh_from;
    job->digest = segment->meta.digest;
    job->step = log_index_step(job->log);
    job->verifier = (struct verifier){ .reader = &job->reader };
    for (size_t i = 0; i < segment->verified.damage_count; i++)
        (void)verified_ranges_add_damage(&job->known, &segment->verified.damages[i]);
    job->epochs = segment_epochs(segment, &job->verifier.epoch_count);
    job->verifier.epochs = job->epochs;
    if (segment->sealed && segment->index.from == 0 && segment->index.count)
        job->verifier.index = &segment->index;
    if (segment_has_digest(segment) && segment->extents)
        job->verifier.extents = segment->extents;
    else if (segment_has_digest(segment))
        job->footer_path = log_segment_footer_path(segment);
}

void read_job_submit(struct read_job *job)
{
    struct segment *segment = job->segment;
    struct storage *storage = job->log->body->storage;
    job->storage = storage;
    job->disk = storage->platform->disk;
    job->path = job->footer_path = NULL;
    job->epochs = NULL;
    job->known = (struct verified_ranges){ 0 };
    job->opened = job->built = false;
    job->footer_loaded = job->footer_missing = job->digest_mismatch = false;
    job->damage = (struct damage){ 0 };
    job->verifier = (struct verifier){ 0 };
    job->work.run = read_job_run;
    job->work.done = read_job_done;
    if (segment) {
        read_job_prepare(job, segment);
        job->path = segment->file ? NULL : log_segment_path(segment);
        segment->users++;
    }
    log_hold(job->log);
    list_append(&storage->read_jobs, &job->link);
    work_submit(storage->platform->work, &job->work);
}

void reads_init(struct storage *storage)
{
    list_init(&storage->read_jobs);
}

bool read_idle(const struct storage *storage)
{
    return list_empty(&storage->read_jobs);
}

void read_done(struct storage *storage)
{
    for (struct list *node; (node = list_first(&storage->read_jobs));) {
        struct read_job *job = list_entry(node, struct read_job, link);
        read_job_free_parts(job);
        job->forget(job);
    }
}

/* ---- reads from the ring --------------------------------------------------------------------- */

static struct buffer_pool *log_read_buffers(
    const struct storage *storage, const struct log_read *read)
{
    return read->buffers ? read->buffers : storage->platform->buffers;
}

static bool log_read_fits(const struct log_read *read, const struct ring_entry *entry, size_t len)
{
    bool room = len + entry->len <= read->max_bytes || (len == 0 && read->at_least_one);
    return room && entry->base_offset + entry->last_offset_delta < read->end_offset;
}

static int log_read_from_ring(struct storage *storage, struct log_read *read, uint32_t first)
{
    size_t len = 0;
    uint32_t end = first;
    while (end < read->log->body->count && log_read_fits(read, log_entry(read->log, end), len))
        len += log_entry(read->log, end++)->len;
    if (len == 0)
        return 0;
    struct buffer *buffer = buffer_create(log_read_buffers(storage, read), len);
    if (!buffer)
        return -ENOMEM;
    for (uint32_t i = first; i < end; i++) {
        const struct ring_entry *entry = log_entry(read->log, i);
        memcpy(buffer->data + buffer->len, wal_payload(storage->wal, entry->lsn), entry->len);
        buffer->len += entry->len;
    }
    read->buffer = buffer;
    storage->stats.reads_ring++;
    return 0;
}

/* ---- reads from a segment -------------------------------------------------------------------- */

enum { PREFETCH_MIN = 64 * 1024 }; /* fewer bytes are cheaper to copy in the job */

struct log_read_state {
    struct read_job job;
    struct log_read *read; /* NULL: the read was cancelled */
    bool prefetch;         /* only fill the page cache; the job may clear this flag */
    struct read_limits limits;
    int64_t end_offset; /* value of read->end_offset at the start of the read */
    struct buffer *buffer;
};

/* Return `status`, or -EBADMSG if the read found no batch because it had to stop at damage. */
static int log_read_status(
    const struct read_limits *limits, int64_t end_offset, const struct buffer *buffer, int status)
{
    bool cut = limits->below < end_offset && limits->at_least_one;
    return status == 0 && !buffer && cut ? -EBADMSG : status;
}

static int log_read_start(struct storage *storage, struct log_read *read, bool may_prefetch);

/* Return the bytes to prefetch for a read at a position; 0: the read is too small. */
static size_t prefetch_len(const struct segment_reader *reader, uint64_t from, size_t max_bytes)
{
    uint64_t left = reader->size - from;
    size_t len = left < max_bytes ? (size_t)left : max_bytes;
    return len < PREFETCH_MIN ? 0 : len;
}

/* Bring the next bytes into the page cache, and verify them. Returns whether the event loop can
 * read them now. Errors are left for the following read to report. */
static bool read_job_prefetch(struct read_job *job, size_t max_bytes)
{
    const struct segment_reader *reader = &job->reader;
    uint64_t from = job->location.position;
    size_t len = prefetch_len(reader, from, max_bytes);
    if (len == 0 || job->damage.end_position > 0 ||
        reader->disk->prefetch(reader->file, from, len) < 0 ||
        !segment_reader_is_cached(reader, from)) /* e.g. the file system lacks RWF_NOWAIT */
        return false;
    uint64_t verified = reader->limit > from ? reader->limit - from : 0;
    return verified >= len || read_job_verify_more(job, job->offset, len - (size_t)verified) == 0;
}

static int log_read_run(struct read_job *job)
{
    struct log_read_state *state = container_of(job, struct log_read_state, job);
    int status = read_job_locate(job, job->offset);
    state->prefetch =
        state->prefetch && status == 0 && read_job_prefetch(job, state->limits.max_bytes);
    if (state->prefetch)
        return 0;
    if (status == 0)
        status = read_job_take(job, &state->limits, &state->buffer);
    return log_read_status(&state->limits, state->end_offset, state->buffer, status);
}

static void log_read_done(struct read_job *job)
{
    struct log_read_state *state = container_of(job, struct log_read_state, job);
    struct log_read *read = state->read;
    int status = job->status;
    if (!read) {
        buffer_unref(state->buffer);
        mem_free(state);
        return;
    }
    if (status == 0 && state->prefetch) {
        struct storage *storage = job->storage;
        mem_free(state);
        status = log_read_start(storage, read, false);
        if (status != -EINPROGRESS)
            read->done(read, status);
        return;
    }
    if (status == 0 && read->log->topic->deleted)
        status = -ENOENT;
    read->one_size = state->limits.one_size;
    read->state = NULL;
    read->buffer = status == 0 ? state->buffer : NULL;
    if (status < 0)
        buffer_unref(state->buffer);
    mem_free(state);
    read->done(read, status);
}

static void log_read_forget(struct read_job *job)
{
    struct log_read_state *state = container_of(job, struct log_read_state, job);
    if (state->read)
        state->read->state = NULL;
    buffer_unref(state->buffer);
    mem_free(state);
}

/* Return the limits of the read. The read must end before the next known damage. */
static struct read_limits log_read_limits(
    const struct log_read *read, const struct segment *segment)
{
    const struct damage *damage = verified_ranges_damage_from(&segment->verified, read->offset);
    return (struct read_limits){
        .max_bytes = read->max_bytes,
        .at_least_one = read->at_least_one,
        .one_max = read->one_max,
        .below = damage && damage->offset < read->end_offset ? damage->offset : read->end_offset,
    };
}

static int log_read_in_pool(
    struct storage *storage, struct log_read *read, struct segment *segment, bool may_prefetch)
{
    struct log_read_state *state = mem_zalloc(1, sizeof(*state));
    state->read = read;
    state->prefetch = may_prefetch && segment->file && storage->platform->disk->table->prefetch;
    state->limits = log_read_limits(read, segment);
    state->end_offset = read->end_offset;
    state->job.log = read->log;
    state->job.segment = segment;
    state->job.hint = true;
    state->job.offset = read->offset;
    state->job.build = !read_job_find_offset(segment, read->offset, &state->job.location);
    state->job.run = log_read_run;
    state->job.done = log_read_done;
    state->job.forget = log_read_forget;
    read->state = state;
    storage->stats.reads_cold++;
    read_job_submit(&state->job);
    return -EINPROGRESS;
}

static int log_read_from_segment(
    struct storage *storage, struct log_read *read, struct segment *segment, bool may_prefetch)
{
    struct batch_location location;
    const struct damage *damage = verified_ranges_damage_from(&segment->verified, read->offset);
    if (damage && damage->offset <= read->offset)
        return -EBADMSG;
    if (!segment->file || !read_job_find_offset(segment, read->offset, &location))
        return log_read_in_pool(storage, read, segment, may_prefetch);
    struct segment_reader reader = segment_reader_of(segment, true);
    struct read_limits limits = log_read_limits(read, segment);
    reader.limit = segment_verified_end(segment, location.position);
    int status = segment_reader_locate(&reader, &location, read->offset);
    if (status == 0 && read->file_ranges)
        read->buffer =
            file_range_create(read->file_ranges, &reader, &segment->index, &location, &limits);
    /* Check the last page first: a copy that stops at an uncached page would be wasted. */
    size_t ahead = may_prefetch ? prefetch_len(&reader, location.position, limits.max_bytes) : 0;
    if (status == 0 && !read->buffer && ahead > 0 &&
        !segment_reader_is_cached(&reader, location.position + ahead - 1))
        status = -EAGAIN;
    if (status == 0 && !read->buffer)
        status = segment_reader_read(
            &reader, &location, &limits, log_read_buffers(storage, read), &read->buffer);
    if (status == -EAGAIN)
        return log_read_in_pool(storage, read, segment, may_prefetch);
    read->one_size = limits.one_size;
    status = log_read_status(&limits, read->end_offset, read->buffer, status);
    file_cache_touch(&storage->file_cache, segment);
    if (status == 0) {
        storage->stats.reads_warm++;
        segment_set_hint(segment, &location);
    }
    segment_log_error(segment, status);
    return status;
}

/* ---- log_read -------------------------------------------------------------------------------- */

static int log_read_start(struct storage *storage, struct log_read *read, bool may_prefetch)
{
    struct log *log = read->log;
    const struct log_body *body = log->body;
    read->buffer = NULL;
    read->state = NULL;
    if (log->topic->deleted)
        return -ENOENT;
    if (read->offset < log->start_offset || read->offset > log->end_offset)
        return -ERANGE;
    if (read->end_offset > log->end_offset)
        read->end_offset = log->end_offset;
    if (log->virtual_ops)
        return log->virtual_ops->read(log->virtual_ops->context, read);
    if (body->damaged && read->end_offset > body->damaged_offset) {
        if (read->offset >= body->damaged_offset)
            return -EBADMSG;
        read->end_offset = body->damaged_offset;
    }
    if (read->offset >= read->end_offset)
        return 0;
    /* If compaction has removed the offset, the read continues with the next segment. The batches
     * of that segment may still be in the ring buffer of the write-ahead log. */
    struct segment *segment = log_segment(log, read->offset);
    if (!segment)
        return 0;
    int64_t base_offset = segment->meta.base_offset;
    uint32_t entry = log_entry_find(log, read->offset > base_offset ? read->offset : base_offset);
    if (entry < body->count)
        return log_read_from_ring(storage, read, entry);
    return log_read_from_segment(storage, read, segment, may_prefetch);
}

int log_read(struct storage *storage, struct log_read *read)
{
    return log_read_start(storage, read, read->prefetch);
}

void log_read_cancel(struct log_read *read)
{
    if (read->state)
        read->state->read = NULL;
    read->state = NULL;
}
