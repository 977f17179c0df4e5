/*
 * See log_find_time in storage.h.
 *
 * A search visits the batches from offset `at` up to offset `below`. It skips segments whose
 * largest timestamp is too small. In other segments it starts at a position from the index, and
 * skips batches by their headers. A batch that may contain the record is read, decompressed and
 * searched. Headers of batches that are still in the ring buffer of the write-ahead log are checked
 * on the event loop. Files are read, and batches decompressed, in the worker pool.
 *
 * A search for the largest timestamp needs two passes. The first pass finds the value of the
 * largest timestamp, from the metadata of segments and from the headers of batches. The second pass
 * searches for the record with this timestamp.
 *
 * Between two steps of a search, batches may move from the ring to a file. The search misses none
 * of them, because each step looks up the next offset again.
 */
#include <errno.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/record.h"
#include "storage/log/read.h"
#include "storage/storage_internal.h"

enum { DECOMPRESSED_MAX = 256 << 20 };

struct log_find_state {
    struct read_job job;
    struct log_find_time *find; /* NULL: the search was cancelled */
    struct storage *storage;
    struct log *log;
    int64_t at, below, target;
    int64_t from;         /* log start offset; the first batch may begin before it */
    bool measuring;       /* first pass: find the largest timestamp and store it in `target` */
    struct buffer *batch; /* copy of a batch from the ring buffer of the write-ahead log */
    bool found;
    int64_t offset, timestamp_ms;
    int32_t leader_epoch;
};

/* ---- one batch ------------------------------------------------------------------------------- */

/* Return whether the batch may contain the wanted record. Uses only the header of the batch. */
static bool lookup_may_match(const struct log_find_state *state, const struct batch_view *view)
{
    return view->max_timestamp >= state->target && view->base_offset < state->below &&
           view->count > 0;
}

static void lookup_measure(struct log_find_state *state, const struct batch_view *view)
{
    if (batch_last_offset(view) < state->below && view->max_timestamp > state->target &&
        view->count > 0) /* ignore batches that compaction has emptied */
        state->target = view->max_timestamp;
}

/* Search the records of one batch. Runs in the worker pool. */
static int lookup_search_batch(struct log_find_state *state, struct bytes bytes)
{
    struct batch_view view;
    struct bytes records;
    if (batch_parse(bytes, &view) != BATCH_OK || batch_check(&view) != BATCH_OK)
        return -EBADMSG;
    struct compressor compressor;
    compressor_init(&compressor);
    int status = batch_records(&view, &compressor, DECOMPRESSED_MAX, &records);
    if (status == 0) {
        struct record_reader reader;
        struct record_view record;
        record_reader_init(&reader, &view, records);
        while (!state->found && record_next(&reader, &record)) {
            if (record.timestamp < state->target || record.offset < state->from ||
                record.offset >= state->below)
                continue;
            state->found = true;
            state->offset = record.offset;
            state->timestamp_ms = record.timestamp;
            state->leader_epoch = view.leader_epoch;
        }
        status = state->found ? 0 : record_reader_end(&reader);
    }
    compressor_done(&compressor);
    return status;
}

/* ---- one file, in the worker pool ------------------------------------------------------------ */

static bool lookup_skip_batch(
    void *context, const struct batch_location *location, const struct batch_view *view)
{
    struct log_find_state *state = context;
    if (view->base_offset >= state->below)
        return false;
    if (state->measuring)
        lookup_measure(state, view);
    return state->measuring || !lookup_may_match(state, view);
}

static int lookup_file_run(struct read_job *job)
{
    struct log_find_state *state = container_of(job, struct log_find_state, job);
    int status = read_job_locate(job, job->offset);
    while (status == 0 && !state->found) {
        status = read_job_walk(job, lookup_skip_batch, state);
        if (status < 0 || job->location.position >= job->reader.size ||
            job->location.offset >= state->below || state->measuring)
            break;
        struct read_limits one = { .at_least_one = true, .below = INT64_MAX };
        struct buffer *buffer;
        status = read_job_take(job, &one, &buffer);
        if (status == 0 && !buffer) /* the file has no further batch */
            break;
        if (status == 0)
            status = lookup_search_batch(state, bytes_of(buffer->data, buffer->len));
        if (status == 0 || buffer)
            buffer_unref(buffer);
    }
    return status;
}

static int lookup_copy_run(struct read_job *job)
{
    struct log_find_state *state = container_of(job, struct log_find_state, job);
    return lookup_search_batch(state, bytes_of(state->batch->data, state->batch->len));
}

/* ---- steps on the event loop ----------------------------------------------------------------- */

static int lookup_step(struct log_find_state *state);

static void lookup_finish(struct log_find_state *state, int status)
{
    struct log_find_time *find = state->find;
    if (find) {
        find->state = NULL;
        find->offset = state->found ? state->offset : -1;
        find->timestamp_ms = state->found ? state->timestamp_ms : -1;
        find->leader_epoch = state->found ? state->leader_epoch : -1;
    }
    mem_free(state);
    if (find)
        find->done(find, status);
}

static void lookup_job_done(struct read_job *job)
{
    struct log_find_state *state = container_of(job, struct log_find_state, job);
    int status = job->status;
    buffer_unref(state->batch);
    state->batch = NULL;
    if (state->log->topic->deleted)
        status = -ENOENT;
    if (status == 0 && state->find && !state->found)
        status = lookup_step(state);
    if (status != -EINPROGRESS)
        lookup_finish(state, status);
}

static void lookup_job_forget(struct read_job *job)
{
    struct log_find_state *state = container_of(job, struct log_find_state, job);
    if (state->find)
        state->find->state = NULL;
    buffer_unref(state->batch);
    mem_free(state);
}

static int lookup_submit(struct log_find_state *state, struct segment *segment)
{
    struct read_job *job = &state->job;
    job->log = state->log;
    job->segment = segment;
    job->run = segment ? lookup_file_run : lookup_copy_run;
    job->done = lookup_job_done;
    job->forget = lookup_job_forget;
    read_job_submit(job);
    return -EINPROGRESS;
}

/* Search a copy of the batch, so that the write-ahead log can release the original in its ring
 * buffer. */
static int lookup_submit_entry(struct log_find_state *state, const struct ring_entry *entry)
{
    state->batch = buffer_create(NULL, entry->len);
    if (!state->batch)
        return -ENOMEM;
    memcpy(state->batch->data, wal_payload(state->storage->wal, entry->lsn), entry->len);
    state->batch->len = entry->len;
    state->at = entry->base_offset + entry->last_offset_delta + 1;
    return lookup_submit(state, NULL);
}

/* Search the batches that are still in the ring buffer of the write-ahead log, from ring entry
 * `index` to the end of the log. */
static int lookup_step_ring(struct log_find_state *state, uint32_t index)
{
    for (; index < state->log->body->count; index++) {
        const struct ring_entry *entry = log_entry(state->log, index);
        struct batch_view view;
        struct bytes bytes = bytes_of(wal_payload(state->storage->wal, entry->lsn), entry->len);
        if (entry->base_offset >= state->below || batch_parse_header(bytes, &view) != BATCH_OK)
            break;
        if (state->measuring)
            lookup_measure(state, &view);
        else if (lookup_may_match(state, &view))
            return lookup_submit_entry(state, entry);
    }
    state->at = state->below;
    return 0;
}

static int lookup_step_file(struct log_find_state *state, struct segment *segment)
{
    struct read_job *job = &state->job;
    const struct segment_metadata *meta = &segment->meta;
    job->offset = state->at > meta->base_offset ? state->at : meta->base_offset;
    job->by_time = !state->measuring && state->at <= meta->base_offset;
    job->time = state->target;
    if (state->measuring) {
        /* Start at the last index entry below the end of the search. This entry stores the largest
         * timestamp of all batches before it, so they need no search. */
        uint64_t end = (uint64_t)(state->below - meta->base_offset);
        const struct index_entry *entry =
            index_floor(&segment->index, end > UINT32_MAX ? UINT32_MAX : (uint32_t)end);
        if (entry && !segment_time_is_verified(segment, entry))
            entry = NULL;
        job->build = false;
        job->location = (struct batch_location){ 0, meta->base_offset };
        if (entry && entry->max_timestamp > state->target)
            state->target = entry->max_timestamp;
        if (entry && meta->base_offset + entry->offset > job->offset) {
            job->location =
                (struct batch_location){ entry->position, meta->base_offset + entry->offset };
            job->offset = job->location.offset;
        }
    } else if (job->by_time) {
        job->build = !read_job_find_time(segment, state->target, &job->location);
    } else {
        job->build = !read_job_find_offset(segment, job->offset, &job->location);
    }
    /* The next step of the search continues after the batches that are in the file now. */
    state->at = meta->end_offset;
    const struct log_body *body = state->log->body;
    if (body->written < body->count && log_unwritten_segment(state->log) == segment)
        state->at = log_entry(state->log, body->written)->base_offset;
    return lookup_submit(state, segment);
}

/* Search until a read job was started (-EINPROGRESS) or the search is complete (0). */
static int lookup_advance(struct log_find_state *state)
{
    struct segment *segment;
    while (state->at < state->below && (segment = log_segment(state->log, state->at))) {
        if (segment->meta.base_offset >= state->below)
            break;
        if (state->at < segment->meta.base_offset) /* compaction removed these offsets */
            state->at = segment->meta.base_offset;
        if (segment->meta.max_timestamp < state->target ||
            (state->measuring && segment->meta.max_timestamp == state->target)) {
            state->at = segment->meta.end_offset;
            continue;
        }
        if (state->measuring && segment->meta.max_timestamp_offset < state->below) {
            state->target = segment->meta.max_timestamp;
            state->at = segment->meta.end_offset;
            continue;
        }
        uint32_t entry = log_entry_find(state->log, state->at);
        int status = entry < state->log->body->count ? lookup_step_ring(state, entry)
                                                     : lookup_step_file(state, segment);
        if (status < 0)
            return status;
    }
    return 0;
}

static int lookup_step(struct log_find_state *state)
{
    if (state->measuring) {
        int status = lookup_advance(state);
        if (status < 0)
            return status;
        state->measuring = false;
        state->at = state->log->start_offset;
        if (state->target < 0) /* no record has a timestamp, so end the search */
            state->at = state->below;
    }
    return lookup_advance(state);
}

int log_find_time(struct storage *storage, struct log_find_time *find)
{
    struct log *log = find->log;
    find->state = NULL;
    find->offset = find->timestamp_ms = find->leader_epoch = -1;
    if (log->topic->deleted)
        return -ENOENT;
    if (log->virtual_ops)
        return log->virtual_ops->find_time(log->virtual_ops->context, find);
    struct log_find_state *state = mem_zalloc(1, sizeof(*state));
    state->find = find;
    state->storage = storage;
    state->log = log;
    state->at = state->from = log->start_offset;
    state->below = find->end_offset < log->end_offset ? find->end_offset : log->end_offset;
    if (log->body->damaged && log->body->damaged_offset < state->below)
        state->below = log->body->damaged_offset;
    state->measuring = find->max;
    state->target = find->max ? -1 : find->target_ms;
    find->state = state;
    int status = lookup_step(state);
    if (status == -EINPROGRESS)
        return status;
    find->state = NULL;
    mem_free(state);
    return status;
}

void log_find_cancel(struct log_find_time *find)
{
    if (!find->state && find->log->virtual_ops)
        find->log->virtual_ops->find_cancel(find->log->virtual_ops->context, find);
    if (find->state)
        find->state->find = NULL;
    find->state = NULL;
}
