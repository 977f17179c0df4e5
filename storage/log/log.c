/*
 * See log.h. A record batch passes through these functions:
 *
 *  - log_add_batch assigns a segment and a position, and log_add_entry adds the ring entry.
 *  - completion.c advances `visible` and the high watermark. writeback.c writes the segment file
 *    and advances `written`.
 *  - log_trim_entries removes the entry when both counters have passed it.
 *
 * Whether a batch starts a new segment depends only on the batch and the last segment (sizes,
 * offsets, record timestamps), never on the clock. So a replay creates the same segments.
 *
 * log_check verifies the invariants.
 */
#include "storage/log/log.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/record.h"
#include "storage/log/rolling.h"
#include "storage/storage_internal.h"
#include "storage/write/completion.h"

/* ---- creation and destruction ---------------------------------------------------------------- */

struct log *log_create(struct storage *storage, struct topic *topic, int32_t partition, uint32_t id)
{
    struct log *log = mem_zalloc(1, sizeof(*log));
    struct log_body *body = mem_zalloc(1, sizeof(*body));
    log->topic = topic;
    log->partition = partition;
    log->leader_epoch = (int32_t)storage->epoch;
    list_init(&log->waiters);
    log->body = body;
    body->storage = storage;
    body->log = log;
    body->id = id;
    list_init(&body->wake_link);
    list_init(&body->changed_link);
    list_init(&body->scrub_link);
    list_init(&body->blocked_link);
    tree_insert(&storage->logs, &id, &body->by_id);
    return log;
}

static void segment_free(struct segment *segment)
{
    struct storage *storage = segment->log->body->storage;
    file_cache_remove(&storage->file_cache, segment);
    list_remove(&segment->dirty);
    list_remove(&segment->finalizer_link);
    early_footer_drop(&storage->finalizer.early_footers, segment);
    segment_destroy(segment);
}

void log_destroy(struct log *log)
{
    struct log_body *body = log->body;
    while (list_pop(&log->waiters))
        continue; /* unlink the waiters, so that a later log_wait_cancel does no harm */
    if (log->virtual_ops) {
        mem_free(log);
        return;
    }
    struct storage *storage = body->storage;
    (void)tree_remove(&storage->logs, &body->id);
    completion_remove_log(log);
    list_remove(&body->scrub_link);
    list_remove(&body->blocked_link);
    writeback_remove_log(log);
    for (size_t i = 0; i < body->segment_count; i++) {
        body->segments[i]->users = 0;
        segment_free(body->segments[i]);
    }
    mem_free(body->segments);
    mem_free(body->entries);
    epochs_done(&body->epochs);
    transactions_destroy(body->transactions);
    producers_destroy(log->producers);
    mem_free(body);
    mem_free(log);
}

uint32_t log_index_step(const struct log *log)
{
    int64_t step = log->topic->config.index_interval_bytes;
    return step < INDEX_STEP_MAX ? (uint32_t)step : INDEX_STEP_MAX;
}

char *log_directory(const struct log *log)
{
    return mem_printf("%s/%s-%" PRId32, log->body->storage->dir, log->topic->name, log->partition);
}

bool log_directory_parse(const char *name, struct bytes *ret_topic, int32_t *ret_partition)
{
    const char *dash = strrchr(name, '-');
    char *end;
    if (!dash || dash == name || dash[1] < '0' || dash[1] > '9')
        return false;
    errno = 0;
    long partition = strtol(dash + 1, &end, 10);
    if (*end || errno || partition > INT32_MAX || (dash[1] == '0' && dash[2]))
        return false;
    *ret_topic = bytes_of(name, (size_t)(dash - name));
    *ret_partition = (int32_t)partition;
    return true;
}

char *log_segment_path(const struct segment *segment)
{
    char *directory = log_directory(segment->log);
    char *path = segment_metadata_path(directory, &segment->meta);
    mem_free(directory);
    return path;
}

char *log_segment_footer_path(const struct segment *segment)
{
    char *directory = log_directory(segment->log);
    char *path = segment_metadata_footer_path(directory, &segment->meta);
    mem_free(directory);
    return path;
}

struct segment *log_create_segment(struct log *log, const struct segment_metadata *meta)
{
    return segment_create(log, log_index_step(log), meta);
}

void log_hold(struct log *log)
{
    log->body->users++;
    log->topic->holds++;
}

void log_release(struct log *log)
{
    CHECK(log->body->users > 0 && log->topic->holds > 0);
    log->body->users--;
    log->topic->holds--;
}

void log_set_busy(struct log *log, bool busy)
{
    CHECK(log->body->busy != busy);
    log->body->busy = busy;
    if (busy) {
        log_hold(log);
        writeback_requeue(log);
    } else {
        log_release(log);
        log_skip_dropped_entries(log);
    }
}

/* ---- segments -------------------------------------------------------------------------------- */

struct segment *log_active_segment(const struct log *log)
{
    const struct log_body *body = log->body;
    return body->segment_count ? body->segments[body->segment_count - 1] : NULL;
}

struct segment *log_segment(const struct log *log, int64_t offset)
{
    const struct log_body *body = log->body;
    /* invariant: the segments before index `low` end at or before `offset` */
    size_t low = 0, high = body->segment_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (body->segments[middle]->meta.end_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low < body->segment_count ? body->segments[low] : NULL;
}

uint64_t log_bytes_from(const struct log *log, int64_t offset)
{
    const struct log_body *body = log->body;
    uint64_t bytes = 0;
    for (size_t i = body->segment_count; i-- > 0;) {
        const struct segment_metadata *meta = &body->segments[i]->meta;
        uint64_t offsets = (uint64_t)(meta->end_offset - meta->base_offset);
        if (offset <= meta->base_offset) {
            bytes += meta->size;
            continue;
        }
        if (offset < meta->end_offset) /* no overflow: both factors are below 2^32 */
            bytes += meta->size * (uint64_t)(meta->end_offset - offset) / offsets;
        break;
    }
    return bytes;
}

struct segment *log_unwritten_segment(const struct log *log)
{
    const struct log_body *body = log->body;
    size_t i = body->segment_count;
    while (i > 0 && body->segments[i - 1]->written < body->segments[i - 1]->meta.size)
        i--;
    return i < body->segment_count ? body->segments[i] : NULL;
}

/* Mark a segment as completely written to its file, and add its size to log->size_bytes. */
static void segment_set_written(struct segment *segment)
{
    segment->written = segment->allocated = segment->meta.size;
    segment->created = segment->unchecked = true;
    segment->loaded_end_offset = segment->meta.end_offset;
    segment->log->size_bytes += segment->meta.size;
}

static struct segment *log_push_segment(struct log *log, const struct segment_metadata *meta)
{
    struct log_body *body = log->body;
    struct segment *segment = log_create_segment(log, meta);
    if (body->segment_count == body->segment_capacity) {
        /* Most logs have one segment, so reserve no memory for more. */
        body->segment_capacity = body->segment_capacity ? body->segment_capacity * 2 : 1;
        body->segments =
            mem_realloc(body->segments, body->segment_capacity * sizeof(*body->segments));
    }
    body->segments[body->segment_count++] = segment;
    return segment;
}

int log_add_segment(struct log *log, const struct segment_metadata *meta)
{
    struct segment *last = log_active_segment(log);
    if (meta->base_offset < 0 || meta->end_offset <= meta->base_offset ||
        meta->size < BATCH_HEADER_SIZE || meta->size > UINT32_MAX ||
        (last && meta->base_offset < last->meta.end_offset))
        return -EUCLEAN;
    if (last) {
        last->sealed = true;
        if (!segment_has_digest(last))
            finalizer_add(log->body->storage, last);
    }
    struct segment *segment = log_push_segment(log, meta);
    segment_set_written(segment);
    log->body->directory_made = true;
    return 0;
}

static struct segment *log_roll_segment(struct log *log, int64_t base_offset)
{
    struct storage *storage = log->body->storage;
    struct segment *last = log_active_segment(log);
    if (last) {
        last->sealed = true;
        last->sealed_lsn =
            storage->recovering ? storage->checkpoint.lsn + 1 : wal_appended(storage->wal);
        finalizer_add(storage, last);
        storage->stats.rolls++;
        /* Disk blocks may be reserved after the end of the segment. Add the segment to `dirty`, so
         * that the next checkpoint releases them. */
        if (last->allocated > last->meta.size && list_empty(&last->dirty))
            list_append(&storage->dirty, &last->dirty);
    }
    struct segment_metadata meta = {
        .base_offset = base_offset,
        .end_offset = base_offset,
        .first_timestamp = -1,
        .max_timestamp = -1,
        .max_timestamp_offset = -1,
    };
    return log_push_segment(log, &meta);
}

/* If the control batch is a commit or abort marker, store its coordinator epoch and end the
 * producer's open transaction. */
static void log_end_transaction(
    struct log *log, struct producer *producer, const struct batch_view *batch)
{
    struct control_marker marker;
    if (control_parse(batch, batch->records, &marker) < 0 ||
        (marker.type != CONTROL_COMMIT && marker.type != CONTROL_ABORT))
        return;
    producer->coordinator_epoch = marker.coordinator_epoch;
    if (!producer->open)
        return;
    transactions_end(log->body->transactions, producer->open, batch_last_offset(batch),
        marker.type == CONTROL_COMMIT);
    producer_set_open(producer, NULL);
}

static void log_update_producer(
    struct log *log, const struct batch_view *batch, uint64_t lsn, int64_t now_ms)
{
    struct log_body *body = log->body;
    if (!log->producers)
        log->producers = producers_create(&body->storage->producers);
    struct producer *producer = producers_update(log->producers, batch, lsn, now_ms);
    if (batch_is_control(batch)) {
        log_end_transaction(log, producer, batch);
    } else if (batch_is_transactional(batch) && !producer->open) {
        if (!body->transactions)
            body->transactions = transactions_create(&body->storage->transactions);
        producer_set_open(producer,
            transactions_begin(body->transactions, batch->producer_id, batch->base_offset));
    }
}

/* Add the batch at the end of `segment`, which is the last segment of its log. */
static void segment_add_batch(struct segment *segment, const struct batch_view *batch, uint64_t lsn)
{
    struct log *log = segment->log;
    struct storage *storage = log->body->storage;
    int64_t now_ms = clock_wall_ms(storage->platform->clock);
    struct index_entry entry = {
        .offset = (uint32_t)(batch->base_offset - segment->meta.base_offset),
        .position = (uint32_t)segment->meta.size,
        .max_timestamp = segment->meta.max_timestamp,
    };
    file_cache_index_batch(&storage->file_cache, segment, &entry);
    segment->meta.append_ms =
        aging_append_ms(&segment->meta, batch->max_timestamp, now_ms, storage->recovering);
    segment_metadata_add_batch(&segment->meta, batch);
    log->end_offset = segment->meta.end_offset;
    log->size_bytes += batch->size;
    epochs_add(&log->body->epochs, batch->leader_epoch, batch->base_offset);
    if (batch->producer_id >= 0)
        log_update_producer(log, batch, lsn, now_ms);
}

struct segment *log_add_batch(struct log *log, const struct batch_view *batch, uint64_t lsn)
{
    struct segment *segment = log_active_segment(log);
    if (!segment || rolling_is_due(log, segment, batch))
        segment = log_roll_segment(log, batch->base_offset);
    segment_add_batch(segment, batch, lsn);
    return segment;
}

struct segment *log_add_large_batch(
    struct log *log, const struct batch_view *batch, uint32_t generation, uint64_t lsn)
{
    struct log_body *body = log->body;
    struct segment *segment = log_roll_segment(log, batch->base_offset);
    segment->meta.generation = generation;
    segment->meta.flags |= SEGMENT_LARGE_BATCH;
    segment_add_batch(segment, batch, lsn);
    segment->written = segment->allocated = segment->meta.size;
    /*
     * A replay also sets `created`, without checking that the file exists. The file can be missing
     * only if a later record of the write-ahead log drops this segment, as a topic deletion does.
     */
    segment->created = true;
    if (generation > body->generation)
        body->generation = generation;
    return segment;
}

/* ---- ring entries ---------------------------------------------------------------------------- */

const struct ring_entry *log_entry(const struct log *log, uint32_t index)
{
    const struct log_body *body = log->body;
    CHECK(index < body->count);
    return &body->entries[(body->head + index) & (body->capacity - 1)];
}

static void log_grow_entries(struct log_body *body)
{
    uint32_t capacity = body->capacity ? body->capacity * 2 : 4;
    struct ring_entry *entries = mem_alloc(capacity * sizeof(*entries));
    for (uint32_t i = 0; i < body->count; i++)
        entries[i] = body->entries[(body->head + i) & (body->capacity - 1)];
    mem_free(body->entries);
    body->entries = entries;
    body->capacity = capacity;
    body->head = 0;
}

void log_add_entry(struct log *log, const struct ring_entry *entry)
{
    struct log_body *body = log->body;
    if (body->count == body->capacity)
        log_grow_entries(body);
    body->entries[(body->head + body->count) & (body->capacity - 1)] = *entry;
    body->count++;
    if (body->written == body->count - 1)
        writeback_requeue(log);
    if (body->visible == body->count - 1)
        completion_add_log(log);
}

void log_add_written_entry(struct log *log, const struct ring_entry *entry)
{
    struct log_body *body = log->body;
    CHECK(body->written == body->count);
    log_add_entry(log, entry);
    body->written = body->count;
    writeback_requeue(log);
}

void log_trim_entries(struct log *log)
{
    struct log_body *body = log->body;
    uint32_t done = body->written < body->visible ? body->written : body->visible;
    body->head = body->capacity ? (body->head + done) & (body->capacity - 1) : 0;
    body->count -= done;
    body->written -= done;
    body->visible -= done;
    if (body->count == 0 && body->capacity) {
        mem_free(body->entries);
        body->entries = NULL;
        body->capacity = body->head = 0;
    }
}

uint32_t log_entry_find(const struct log *log, int64_t offset)
{
    const struct log_body *body = log->body;
    /* invariant: the entries before index `low` have a base offset ≤ `offset` */
    uint32_t low = body->written, high = body->count;
    if (low == high || log_entry(log, low)->base_offset > offset)
        return body->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (log_entry(log, middle)->base_offset <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    const struct ring_entry *entry = log_entry(log, low - 1);
    return offset <= entry->base_offset + entry->last_offset_delta ? low - 1 : low;
}

/* ---- high watermark and last stable offset --------------------------------------------------- */

/* Set the last stable offset to the start of the oldest transaction whose marker is not visible
 * yet. The result is at most the high watermark. It is also at least the log start offset, because
 * DeleteRecords may remove the first part of an open transaction. */
static void log_update_last_stable(struct log *log)
{
    struct transactions *transactions = log->body->transactions;
    if (transactions)
        transactions_show(transactions, log->high_watermark);
    int64_t offset = transactions_unstable(transactions);
    if (offset < log->start_offset)
        offset = log->start_offset;
    log->last_stable_offset = offset < log->high_watermark ? offset : log->high_watermark;
}

void log_set_high_watermark(struct log *log, int64_t offset)
{
    if (offset <= log->high_watermark)
        return;
    log->high_watermark = offset;
    log_update_last_stable(log);
    completion_wake_log(log);
}

/* ---- dropping segments ----------------------------------------------------------------------- */

void log_release_segment(struct segment *segment)
{
    if (segment->dropped && !segment->removing && segment->users == 0)
        segment_free(segment);
}

/* Drop the segment from the log. If `file` is set, remove its file once `lsn` is durable. */
static void segment_drop(struct segment *segment, bool file, uint64_t lsn)
{
    struct log *log = segment->log;
    segment->dropped = true;
    log->size_bytes -= segment->meta.size;
    list_remove(&segment->dirty);
    list_remove(&segment->finalizer_link);
    if (file)
        removals_add_segment(log->body->storage, segment, lsn);
    else
        log_release_segment(segment);
}

/* Drop the first `count` segments. If `files` is set, remove their files once `lsn` is durable. */
static void log_drop_segments(struct log *log, size_t count, bool files, uint64_t lsn)
{
    struct log_body *body = log->body;
    if (count > 0 || !files)
        body->storage->checkpoint.dropped_lsn = lsn;
    for (size_t i = 0; i < count; i++)
        segment_drop(body->segments[i], files, lsn);
    for (size_t i = count; i < body->segment_count; i++)
        body->segments[i - count] = body->segments[i];
    body->segment_count -= count;
    if (!body->busy)
        log_skip_dropped_entries(log);
}

void log_skip_dropped_entries(struct log *log)
{
    struct log_body *body = log->body;
    int64_t first = body->segment_count ? body->segments[0]->meta.base_offset : INT64_MAX;
    while (body->written < body->count && log_entry(log, body->written)->base_offset < first)
        body->written++;
    writeback_requeue(log);
    log_trim_entries(log);
}

void log_raise_start(struct log *log, int64_t offset, uint64_t lsn)
{
    struct log_body *body = log->body;
    if (offset <= log->start_offset)
        return;
    log->start_offset = offset;
    if (log->end_offset < offset)
        log->end_offset = offset;
    epochs_trim(&body->epochs, offset);
    transactions_trim(body->transactions, offset);
    log_update_last_stable(log);
    size_t dropped = 0;
    while (dropped < body->segment_count && body->segments[dropped]->meta.end_offset <= offset)
        dropped++;
    body->storage->stats.segments_deleted += dropped;
    log_drop_segments(log, dropped, true, lsn);
    completion_wake_when_durable(log, lsn);
}

/* Find the consecutive segments that cover exactly the offsets [from, to). Their indexes are
 * [*ret_first, *ret_end). Return false if there are none, or if they include the active segment. */
static bool log_find_segments(
    const struct log_body *body, int64_t from, int64_t to, size_t *ret_first, size_t *ret_end)
{
    size_t first = 0, end;
    while (first < body->segment_count && body->segments[first]->meta.base_offset < from)
        first++;
    for (end = first; end < body->segment_count; end++) {
        if (body->segments[end]->meta.end_offset >= to)
            break;
    }
    *ret_first = first;
    *ret_end = end + 1;
    return end + 1 < body->segment_count && body->segments[first]->meta.base_offset == from &&
           body->segments[end]->meta.end_offset == to;
}

static bool metadata_fits_range(const struct segment_metadata *meta, int64_t from, int64_t to)
{
    return meta->base_offset == from && meta->end_offset > from && meta->end_offset <= to &&
           meta->size >= BATCH_HEADER_SIZE && meta->size <= UINT32_MAX && meta->generation > 0;
}

int log_replace(
    struct log *log, int64_t from, int64_t to, const struct segment_metadata *meta, uint64_t lsn)
{
    struct log_body *body = log->body;
    size_t first, end;
    if (!log_find_segments(body, from, to, &first, &end) ||
        (meta && !metadata_fits_range(meta, from, to)))
        return -EUCLEAN;
    body->storage->checkpoint.dropped_lsn = lsn;
    for (size_t i = first; i < end; i++)
        segment_drop(body->segments[i], true, lsn);
    if (meta) {
        struct segment *segment = log_create_segment(log, meta);
        segment_set_written(segment);
        segment->sealed = true;
        if (!segment_has_digest(segment))
            finalizer_add(body->storage, segment);
        body->segments[first++] = segment;
        if (meta->generation > body->generation)
            body->generation = meta->generation;
    }
    memmove(&body->segments[first], &body->segments[end],
        (body->segment_count - end) * sizeof(struct segment *));
    body->segment_count -= end - first;
    return 0;
}

void log_delete(struct log *log, uint64_t lsn)
{
    struct log_body *body = log->body;
    (void)tree_remove(&body->storage->logs, &body->id);
    completion_remove_log(log);
    list_remove(&body->scrub_link);
    body->visible = body->count;
    removals_add_directory(body->storage, log, lsn);
    log_drop_segments(log, body->segment_count, false, lsn);
    completion_wake_when_durable(log, lsn);
}
