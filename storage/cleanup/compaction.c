/*
 * See compaction.h. A round cleans one log. Its steps:
 *
 *   search     find the log with the highest dirty ratio, and keep its segments up to the cleanable
 *              end in memory
 *   map keys   read the dirty part and remember the newest offset of each key. If the map is full,
 *              another round follows at once for the remaining keys
 *   rewrite    copy the records to keep from one group of segments into a new segment, beginning
 *              with the oldest group
 *   finalize   write the footer of the new segment
 *   commit     commit a write batch that replaces the group by the new segment, and continue with
 *              the next group. The last commit raises first_dirty, the first offset that is not
 *              cleaned
 *
 * Reading and writing run in the worker pool, in slices. Between two slices the event loop may
 * change the log. The round stops if one of its segments is dropped (retention, DeleteRecords), if
 * the topic is deleted or its cleanup.policy changes, or if the storage closes. Groups that are
 * already committed stay replaced. The new file of an uncommitted group is removed.
 *
 * The order of the groups matters: a tombstone may be removed from its group only after the older
 * values of its key have been removed from the earlier groups.
 */
#include "storage/cleanup/compaction.h"

#include <errno.h>
#include <inttypes.h>

#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "protocol/text/c_locale.h"
#include "storage/cleanup/cleaner.h"
#include "storage/log/rolling.h"
#include "storage/storage_internal.h"
#include "storage/wal/durability_rules.h"

enum { PUT_FORMAT = 1, NS_PER_S = 1000000000 };

struct compaction_round {
    struct cleaner cleaner;
    struct storage *storage;
    struct log *log;
    bool running; /* a job of this round runs in the worker pool */
    bool paused;  /* the round waits for the timer, to limit the I/O rate */
    /* the current group is compacted, and the commit that replaces its segments is pending */
    bool committing;
    int64_t slice_at_ns;          /* time when the newest slice started */
    uint64_t bytes_in, bytes_out; /* bytes read and written for all groups of this round */
};

/* ---- choosing a log -------------------------------------------------------------------------- */

/* The part of a log that its next compaction would clean. */
struct range {
    int64_t from, to;      /* the dirty part has the offsets [from, to) */
    uint64_t clean, dirty; /* bytes in the cleaned part and in the dirty part */
    size_t segments;       /* number of segments up to `to` */
    bool overdue;          /* the log has dirty records older than max.compaction.lag.ms */
};

/* Return whether the segment may be replaced: its file is complete and finalized, and a checkpoint
 * lists it as sealed. */
static bool segment_is_replaceable(const struct storage *storage, const struct segment *segment)
{
    return segment->sealed && segment->created && segment->written == segment->meta.size &&
           (segment->meta.flags & SEGMENT_HAS_DIGEST) &&
           (segment->sealed_lsn <= storage->checkpoint.lsn || !DURABILITY_RULE(CLEAN_SEALED_ONLY));
}

static bool segment_is_within_lag(
    const struct log *log, const struct segment *segment, const struct clock_steps *steps)
{
    int64_t lag_ms = log->topic->config.min_compaction_lag_ms;
    return lag_ms > 0 && aging_segment_age(steps, &segment->meta).ms < lag_ms;
}

static struct range compaction_range_of(const struct log *log, const struct clock_steps *steps)
{
    const struct log_body *body = log->body;
    const struct storage *storage = body->storage;
    int64_t old_ms = int64_max(steps->now_ms, 0) - log->topic->config.max_compaction_lag_ms;
    int64_t from = body->first_dirty > log->start_offset ? body->first_dirty : log->start_offset;
    struct range range = { .from = from, .to = from };
    for (size_t i = 0; i + 1 < body->segment_count; i++) {
        const struct segment *segment = body->segments[i];
        bool dirty = segment->meta.end_offset > from;
        if ((DURABILITY_RULE(CLEAN_STABLE) && segment->meta.end_offset > log->last_stable_offset) ||
            !segment_is_replaceable(storage, segment) ||
            (dirty && segment_is_within_lag(log, segment, steps)))
            break;
        range.segments = i + 1;
        if (!dirty) {
            range.clean += segment->meta.size;
            continue;
        }
        range.dirty += segment->meta.size;
        range.to = segment->meta.end_offset;
        range.overdue |=
            segment->meta.first_timestamp > 0 && segment->meta.first_timestamp < old_ms;
    }
    return range;
}

static bool log_is_cleanable(const struct log *log)
{
    const struct log_body *body = log->body;
    return (log->topic->config.cleanup_policy & CLEANUP_COMPACT) && !log->topic->deleted &&
           !body->damaged && !body->uncleanable && !body->kept && list_empty(&body->scrub_link) &&
           !body->scrub_running;
}

void log_set_cleanable(struct log *log, bool cleanable)
{
    if (log->body)
        log->body->kept = !cleanable;
}

bool log_is_kept(const struct log *log)
{
    return log->body && log->body->kept;
}

static void log_set_uncleanable(struct log *log, const char *why)
{
    struct storage *storage = log->body->storage;
    log->body->uncleanable = true;
    storage->stats.logs_uncleanable++;
    platform_log(storage->platform, LOG_ERROR,
        "%s-%" PRId32 " can't be compacted (uncleanable until the next start): %s",
        log->topic->name, log->partition, why);
}

/* Return whether a reader or the finalizer has found damage in the log. */
static bool log_has_damage(const struct log *log)
{
    for (size_t i = 0; i < log->body->segment_count; i++) {
        const struct segment *segment = log->body->segments[i];
        if (segment->finalize_failed || segment->digest_mismatch ||
            segment->verified.damage_count > 0)
            return true;
    }
    return false;
}

static double dirty_ratio(const struct range *range)
{
    return range->dirty ? (double)range->dirty / (double)(range->clean + range->dirty) : 0;
}

static struct log *compaction_find_dirtiest(struct storage *storage, struct range *ret)
{
    struct log *found = NULL;
    const struct clock_steps *steps = aging_update(storage);
    uint32_t id = 0;
    for (struct tree_node *node; (node = tree_after(&storage->logs, &id));) {
        struct log_body *body = container_of(node, struct log_body, by_id);
        id = body->id;
        if (!log_is_cleanable(body->log))
            continue;
        if (log_has_damage(body->log)) {
            log_set_uncleanable(body->log, "it is damaged");
            continue;
        }
        struct range range = compaction_range_of(body->log, steps);
        double ratio = dirty_ratio(&range);
        if (range.dirty == 0 ||
            (!range.overdue && ratio <= body->log->topic->config.min_cleanable_dirty_ratio))
            continue;
        if (!found || ratio > dirty_ratio(ret)) {
            found = body->log;
            *ret = range;
        }
    }
    return found;
}

/* ---- start of a round ------------------------------------------------------------------------ */

static void round_release_segment(struct cleaner_source *source)
{
    struct segment *segment = source->segment;
    source->segment = NULL;
    if (!segment)
        return;
    segment->users--;
    log_release_segment(segment);
}

static void round_free(struct compaction_round *round)
{
    struct cleaner *cleaner = &round->cleaner;
    round->storage->compaction.round = NULL;
    for (size_t i = 0; i < cleaner->source_count; i++)
        round_release_segment(&cleaner->sources[i]);
    cleaner_done(cleaner);
    log_release(round->log);
    mem_free(round);
}

static void round_add_producer(void *context, int64_t id, int16_t epoch, int64_t last_offset)
{
    struct cleaner_filter *filter = context;
    filter->producers[filter->producer_count++] =
        (struct cleaner_filter_producer){ .id = id, .last_offset = last_offset, .epoch = epoch };
}

static void round_add_producers(struct cleaner_filter *filter, const struct log *log)
{
    if (!log->producers || log->producers->tree.count == 0)
        return;
    filter->producers = mem_zalloc(log->producers->tree.count, sizeof(*filter->producers));
    producers_each(log->producers, round_add_producer, filter);
}

static bool round_add_aborted(void *context, const struct aborted_transaction *aborted)
{
    struct cleaner_filter *filter = context;
    mem_grow(filter->aborted, &filter->aborted_capacity, filter->aborted_count + 1);
    filter->aborted[filter->aborted_count++] =
        (struct cleaner_filter_aborted){ aborted->producer_id, aborted->first_offset,
            aborted->last_offset };
    return true;
}

static void round_add_segments(struct cleaner *cleaner, const struct log *log, size_t count)
{
    cleaner->sources = mem_zalloc(count, sizeof(*cleaner->sources));
    for (size_t i = 0; i < count; i++) {
        struct segment *segment = log->body->segments[i];
        struct cleaner_source *source = &cleaner->sources[cleaner->source_count++];
        source->segment = segment;
        source->meta = segment->meta;
        source->path = log_segment_path(segment);
        segment->users++;
    }
}

/* Return the index of the first dirty segment. */
static size_t round_first_dirty(const struct cleaner *cleaner)
{
    size_t at = 0;
    while (cleaner->sources[at].meta.end_offset <= cleaner->filter.dirty_from)
        at++;
    return at;
}

static size_t round_batch_max(struct storage *storage, const struct log *log)
{
    size_t writes = storage_write_batch_max(storage);
    size_t message = (size_t)log->topic->config.max_message_bytes;
    /* The factor 2 allows for batches that grow when they are compressed again, and for batches
     * that were appended while the limits were higher. */
    return 2 * (writes > message ? writes : message);
}

static int round_start(struct storage *storage, struct log *log, const struct range *range)
{
    uint8_t secret[OFFSET_MAP_SECRET];
    struct compaction_round *round = mem_zalloc(1, sizeof(*round));
    struct cleaner *cleaner = &round->cleaner;
    struct cleaner_filter *filter = &cleaner->filter;
    round->storage = storage;
    round->log = log;
    log_hold(log);
    storage->compaction.round = round;
    cleaner->disk = storage->platform->disk;
    cleaner->batch_max = round_batch_max(storage, log);
    filter->clock = *aging_update(storage);
    filter->delete_retention_ms = log->topic->config.delete_retention_ms;
    filter->dirty_from = filter->mapped_end = range->from;
    filter->cleanable_end = range->to;
    compressor_init(&filter->compressor);
    round_add_segments(cleaner, log, range->segments);
    round_add_producers(filter, log);
    log_each_aborted(log, log->start_offset, range->to, round_add_aborted, filter);
    cleaner_filter_sort(filter);
    random_bytes(storage->platform->random, secret, sizeof(secret));
    int status = offset_map_init(&filter->map, (uint64_t)(range->to - range->from),
        storage->config.cleaner.dedupe_bytes, secret);
    if (status < 0) {
        round_free(round);
        return status;
    }
    cleaner_start_step(cleaner, CLEANER_MAP_KEYS, round_first_dirty(cleaner));
    return 0;
}

/* ---- end of a round -------------------------------------------------------------------------- */

/* Remove the new segment file, because the write batch that would replace the old segments by it
 * was not committed. Does nothing if there is no such file. */
static void round_remove_file(struct compaction_round *round)
{
    struct cleaner *cleaner = &round->cleaner;
    if (!cleaner->file_created)
        return;
    cleaner->file_created = false;
    if (round->log->topic->deleted) /* the removal of the log's directory also removes this file */
        return;
    struct segment *segment = log_create_segment(round->log, &cleaner->meta);
    segment->created = segment->dropped = true;
    removals_add_segment(round->storage, segment, 0);
}

static void compaction_search_later(struct storage *storage)
{
    if (storage_is_closing(storage) || storage->failed)
        return;
    timer_set(storage->platform->timers, &storage->compaction.timer,
        clock_after_ms(
            clock_monotonic_ns(storage->platform->clock), storage->config.cleaner.backoff_ms));
}

static void round_stop(struct compaction_round *round)
{
    struct storage *storage = round->storage;
    round_remove_file(round);
    timer_cancel(storage->platform->timers, &storage->compaction.timer);
    round_free(round);
    compaction_search_later(storage);
    removals_step(storage);
    storage_close_step(storage);
}

/* End the compaction of this log, and search for the next log to clean. */
static void round_complete(struct compaction_round *round)
{
    struct storage *storage = round->storage;
    storage->stats.compaction_rounds++;
    platform_log(storage->platform, LOG_DEBUG,
        "%s-%" PRId32 ": compacted up to offset %" PRId64 ": %" PRIu64 " bytes became %" PRIu64,
        round->log->topic->name, round->log->partition, round->cleaner.filter.mapped_end,
        round->bytes_in, round->bytes_out);
    round_free(round);
    storage->compaction.due = true;
}

static void round_fail(struct compaction_round *round, int status)
{
    struct storage *storage = round->storage;
    struct log *log = round->log;
    if (round->cleaner.sync_failed) {
        storage_fail(storage, status, "syncing a compacted segment");
        return;
    }
    if (writeback_is_temporary_error(status)) {
        platform_log(storage->platform, LOG_WARNING, "%s-%" PRId32 ": not compacted now: %s",
            log->topic->name, log->partition, c_strerror(-status));
    } else {
        log_set_uncleanable(log, status == -EBADMSG ? "a damaged batch" : c_strerror(-status));
    }
    round_stop(round);
}

static bool round_must_stop(const struct compaction_round *round)
{
    const struct log *log = round->log;
    if (storage_is_closing(round->storage) || log->topic->deleted ||
        !(log->topic->config.cleanup_policy & CLEANUP_COMPACT))
        return true;
    for (size_t i = 0; i < round->cleaner.source_count; i++) {
        const struct segment *segment = round->cleaner.sources[i].segment;
        if (segment && segment->dropped)
            return true;
    }
    return false;
}

/* ---- groups of segments ---------------------------------------------------------------------- */

/* Return the index of the first segment after the group that starts at segment `from`. A group has
 * as many segments as fit into one new segment. */
static size_t group_end(const struct compaction_round *round, size_t from)
{
    const struct cleaner *cleaner = &round->cleaner;
    const struct cleaner_source *first = &cleaner->sources[from];
    uint64_t size = first->meta.size;
    size_t end = from + 1;
    for (; end < cleaner->source_count; end++) {
        const struct segment_metadata *meta = &cleaner->sources[end].meta;
        if (!rolling_may_merge(round->log, &first->meta, meta, size + meta->size) ||
            meta->base_offset >= cleaner->filter.mapped_end)
            break;
        size += meta->size;
    }
    return end;
}

static bool is_last_group(const struct cleaner *cleaner)
{
    return cleaner->group_end == cleaner->source_count ||
           cleaner->sources[cleaner->group_end].meta.base_offset >= cleaner->filter.mapped_end;
}

static void group_start(struct compaction_round *round, size_t from)
{
    struct cleaner *cleaner = &round->cleaner;
    cleaner->group_from = from;
    cleaner->group_end = group_end(round, from);
    const struct cleaner_source *last = &cleaner->sources[cleaner->group_end - 1];
    cleaner->meta = (struct segment_metadata){
        .base_offset = cleaner->sources[from].meta.base_offset,
        .end_offset = cleaner->sources[from].meta.base_offset,
        .first_timestamp = -1,
        .max_timestamp = -1,
        .max_timestamp_offset = -1,
        .append_ms = last->meta.append_ms,
        .generation = DURABILITY_RULE(CLEAN_NAME_NEW) ? ++round->log->body->generation : 1,
    };
    cleaner->file_created = false;
    mem_free(cleaner->path);
    mem_free(cleaner->footer_path);
    mem_free(cleaner->directory);
    cleaner->directory = log_directory(round->log);
    cleaner->path = segment_metadata_path(cleaner->directory, &cleaner->meta);
    cleaner->footer_path = segment_metadata_footer_path(cleaner->directory, &cleaner->meta);
    footer_done(&cleaner->footer);
    footer_init(&cleaner->footer, cleaner->meta.base_offset, log_index_step(round->log));
    cleaner_start_step(cleaner, CLEANER_COPY, from);
}

/* Called after the commit that replaces a group of old segments by a new one. Adds the footer to
 * the new segment, releases the old segments, and updates the statistics. */
static void group_committed(struct compaction_round *round)
{
    struct cleaner *cleaner = &round->cleaner;
    struct storage *storage = round->storage;
    if (cleaner->file_created) {
        struct segment *segment = log_segment(round->log, cleaner->meta.base_offset);
        CHECK(segment && segment->meta.generation == cleaner->meta.generation);
        segment->fresh_from = 0;
        segment->unchecked = false;
        file_cache_add_footer(&storage->file_cache, segment, &cleaner->footer);
        cleaner->file_created = false;
    }
    for (size_t i = cleaner->group_from; i < cleaner->group_end; i++)
        round_release_segment(&cleaner->sources[i]);
    storage->stats.compactions++;
    storage->stats.compaction_bytes_in += cleaner->bytes_in;
    storage->stats.compaction_bytes_out += cleaner->bytes_out;
    storage->stats.compaction_records_dropped +=
        cleaner->filter.counts.records_in - cleaner->filter.counts.records_out;
    storage->stats.compaction_horizons += cleaner->filter.counts.horizons;
    cleaner->filter.counts = (struct cleaner_filter_counts){ 0 };
    round->bytes_in += cleaner->bytes_in;
    round->bytes_out += cleaner->bytes_out;
    cleaner->bytes_in = cleaner->bytes_out = 0;
}

/* Start to clean the same log again, for the keys that did not fit into the map. */
static void round_restart(struct compaction_round *round)
{
    struct storage *storage = round->storage;
    struct log *log = round->log;
    struct range range = compaction_range_of(log, aging_update(storage));
    storage->stats.compaction_full_maps++;
    round_complete(round);
    if (range.dirty && log_is_cleanable(log) && round_start(storage, log, &range) == 0)
        storage->compaction.due = false;
}

static void group_complete(struct compaction_round *round)
{
    struct cleaner *cleaner = &round->cleaner;
    round->committing = false;
    if (!is_last_group(cleaner))
        group_start(round, cleaner->group_end);
    else if (cleaner->filter.mapped_end < cleaner->filter.cleanable_end)
        round_restart(round);
    else
        round_complete(round);
}

/* ---- commit ---------------------------------------------------------------------------------- */

static void group_add_put(struct write_batch *writes, const struct compaction_round *round)
{
    const struct cleaner *cleaner = &round->cleaner;
    int64_t dirty = is_last_group(cleaner) ? cleaner->filter.mapped_end : -1;
    uint8_t key[4];
    struct out value = { 0 };
    be_put32(key, round->log->body->id);
    out_u8(&value, PUT_FORMAT);
    out_u64(&value, (uint64_t)cleaner->sources[cleaner->group_from].meta.base_offset);
    out_u64(&value, (uint64_t)cleaner->sources[cleaner->group_end - 1].meta.end_offset);
    out_u64(&value, (uint64_t)dirty);
    out_u8(&value, cleaner->file_created);
    if (cleaner->file_created) {
        segment_metadata_save(&cleaner->meta, &value);
        out_u32(&value, cleaner->meta.generation);
    }
    write_batch_put_any(
        writes, STORE_SEGMENTS, bytes_of(key, sizeof(key)), bytes_of(value.data, value.len))
        ->condition = PUT_LOG_EXISTS;
    out_done(&value);
}

static void group_write_done(struct write_batch *writes)
{
    struct storage *storage = container_of(writes, struct storage, compaction.writes);
    storage->compaction.committed = false;
    write_batch_done(writes);
    if (storage->compaction.round)
        group_complete(storage->compaction.round);
    compaction_step(storage);
    storage_close_step(storage);
}

/* Commit the write batch that replaces a group of segments by the new segment. If the disk or the
 * ring buffer of the write-ahead log is full, compaction_step tries again in the next loop
 * iteration. */
static void group_commit(struct compaction_round *round)
{
    struct storage *storage = round->storage;
    struct write_batch *writes = &storage->compaction.writes;
    write_batch_init(writes, group_write_done);
    group_add_put(writes, round);
    int status = log_commit(storage, writes);
    if (status == 0) {
        storage->compaction.committed = true;
        group_committed(round);
        return;
    }
    write_batch_done(writes);
    if (status != -EAGAIN && status != -ENOSPC)
        round_stop(round);
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* Add an aborted transaction to the footer if its marker is in the new segment. A full footer ends
 * the iteration; readers then use the log's list of aborted transactions. */
static bool footer_aborted_add(void *context, const struct aborted_transaction *aborted)
{
    struct cleaner *cleaner = context;
    if (aborted->last_offset < cleaner->meta.base_offset ||
        aborted->last_offset >= cleaner->meta.end_offset)
        return true;
    return footer_abort(&cleaner->footer, aborted) == 0;
}

static void round_step_complete(struct compaction_round *round)
{
    struct cleaner *cleaner = &round->cleaner;
    if (cleaner->step == CLEANER_MAP_KEYS) {
        cleaner_filter_rewind(&cleaner->filter);
        group_start(round, 0);
    } else if (cleaner->step == CLEANER_COPY && cleaner->file_created) {
        log_each_aborted(round->log, cleaner->meta.base_offset, cleaner->meta.end_offset,
            footer_aborted_add, cleaner);
        cleaner_start_step(cleaner, CLEANER_SEAL, cleaner->source_index);
    } else {
        round->committing = true;
    }
}

/* Pause the round if its last slice was faster than the allowed I/O rate. Return whether the round
 * is paused. */
static bool round_limit_rate(struct compaction_round *round)
{
    struct storage *storage = round->storage;
    double rate = storage->config.cleaner.bytes_per_second;
    double wait_ns = rate > 0 ? (double)round->cleaner.bytes_moved / rate * NS_PER_S : 0;
    if (wait_ns < (double)CLOCK_NS_PER_MS)
        return false;
    double day_ns = 86400.0 * NS_PER_S;
    int64_t until_ns = round->slice_at_ns + (int64_t)(wait_ns < day_ns ? wait_ns : day_ns);
    if (until_ns <= clock_monotonic_ns(storage->platform->clock))
        return false;
    round->paused = true;
    timer_set(storage->platform->timers, &storage->compaction.timer, until_ns);
    return true;
}

static void slice_done(struct work_job *work)
{
    struct cleaner *cleaner = container_of(work, struct cleaner, work);
    struct compaction_round *round = container_of(cleaner, struct compaction_round, cleaner);
    struct storage *storage = round->storage;
    round->running = false;
    if (cleaner->status < 0) {
        round_fail(round, cleaner->status);
    } else {
        if (cleaner->step_done)
            round_step_complete(round);
        (void)round_limit_rate(round);
    }
    compaction_step(storage);
}

static void slice_start(struct compaction_round *round)
{
    struct storage *storage = round->storage;
    round->running = true;
    round->slice_at_ns = clock_monotonic_ns(storage->platform->clock);
    round->cleaner.work.run = cleaner_run;
    round->cleaner.work.done = slice_done;
    work_submit(storage->platform->work, &round->cleaner.work);
}

static void compaction_search(struct storage *storage)
{
    struct range range = { 0 };
    storage->compaction.due = false;
    struct log *log = compaction_find_dirtiest(storage, &range);
    int status = log ? round_start(storage, log, &range) : 0;
    if (status < 0)
        platform_log(storage->platform, LOG_WARNING, "%s-%" PRId32 ": not compacted now: %s",
            log->topic->name, log->partition, c_strerror(-status));
    if (!log || status < 0)
        compaction_search_later(storage);
}

void compaction_step(struct storage *storage)
{
    struct compaction *compaction = &storage->compaction;
    if (storage->failed || storage->recovering || compaction->committed)
        return;
    if (compaction->due && !compaction->round && !storage_is_closing(storage))
        compaction_search(storage);
    struct compaction_round *round = compaction->round;
    if (!round || round->running)
        return;
    if (round_must_stop(round)) {
        round_stop(round);
        return;
    }
    if (round->committing)
        group_commit(round);
    else if (!round->paused)
        slice_start(round);
}

bool compaction_idle(const struct storage *storage)
{
    return !storage->compaction.round && !storage->compaction.committed;
}

static void compaction_timer_fired(struct timer *timer)
{
    struct storage *storage = container_of(timer, struct storage, compaction.timer);
    if (storage->compaction.round)
        storage->compaction.round->paused = false;
    else
        storage->compaction.due = true;
    compaction_step(storage);
}

void compaction_start_timer(struct storage *storage)
{
    if (storage->config.cleaner.enable)
        compaction_search_later(storage);
}

void storage_set_cleaner(struct storage *storage, const struct cleaner_config *cleaner)
{
    bool enable = storage->config.cleaner.enable;
    storage->config.cleaner = *cleaner;
    storage->config.cleaner.enable = enable;
    if (enable && !storage->compaction.round)
        compaction_search_later(storage);
}

void compaction_init(struct storage *storage)
{
    storage->compaction.timer.fire = compaction_timer_fired;
    list_init(&storage->compaction.writes.link);
}

void compaction_done(struct storage *storage)
{
    timer_cancel(storage->platform->timers, &storage->compaction.timer);
    if (storage->compaction.round)
        round_free(storage->compaction.round);
    write_batch_done(&storage->compaction.writes);
}

/* ---- applying a commit, and checkpoints ------------------------------------------------------ */

int compaction_apply(struct storage *storage, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct log *log = key.len == 4 ? topics_log_by_id(storage, be_get32(key.data)) : NULL;
    struct cursor cursor = cursor_of(value);
    struct segment_metadata meta = { 0 };
    uint8_t format = cursor_u8(&cursor);
    int64_t from = cursor_i64(&cursor);
    int64_t to = cursor_i64(&cursor);
    int64_t dirty = cursor_i64(&cursor);
    uint8_t there = cursor_u8(&cursor);
    if (there) {
        meta = segment_metadata_load(&cursor, true);
        meta.generation = cursor_u32(&cursor);
    }
    if (!log || format != PUT_FORMAT || cursor.bad || cursor.left || dirty > log->end_offset)
        return -EUCLEAN;
    int status = log_replace(log, from, to, there ? &meta : NULL, lsn);
    if (status < 0 || dirty < 0)
        return status;
    /* Trim the list of aborted transactions only up to the old first_dirty. Compaction has removed
     * their records up to `dirty`, but reads that started earlier may still return some of those
     * records, and need the list for them. The next compaction trims the rest. */
    transactions_trim(log->body->transactions, log->body->first_dirty);
    log->body->first_dirty = dirty;
    return 0;
}

static void compaction_save_log(const struct log_body *body, struct out *out)
{
    size_t count_at;
    uint32_t count = 0;
    out_u32(out, body->id);
    out_u64(out, (uint64_t)body->first_dirty);
    count_at = out->len;
    out_u32(out, 0);
    for (size_t i = 0; i < body->segment_count; i++) {
        const struct segment_metadata *meta = &body->segments[i]->meta;
        if (meta->generation == 0)
            continue;
        out_u64(out, (uint64_t)meta->base_offset);
        out_u32(out, meta->generation);
        count++;
    }
    le_put32(out->data + count_at, count);
}

void compaction_save(const struct storage *storage, struct out *out)
{
    size_t count_at = out->len;
    uint32_t count = 0, id = 0;
    out_u32(out, 0);
    for (struct tree_node *node; (node = tree_after(&storage->logs, &id));) {
        const struct log_body *body = container_of(node, struct log_body, by_id);
        id = body->id;
        if (body->generation == 0 && body->first_dirty == 0)
            continue;
        compaction_save_log(body, out);
        count++;
    }
    if (count)
        le_put32(out->data + count_at, count);
    else
        out->len = count_at;
}

static void compaction_load_log(struct storage *storage, struct cursor *cursor)
{
    struct log *log = topics_log_by_id(storage, cursor_u32(cursor));
    int64_t dirty = cursor_i64(cursor);
    cursor->bad |= !log || dirty < 0;
    for (uint32_t count = cursor_count(cursor, 12); count && !cursor->bad; count--) {
        int64_t base = cursor_i64(cursor);
        uint32_t generation = cursor_u32(cursor);
        struct segment *segment = cursor->bad ? NULL : log_segment(log, base);
        cursor->bad |= !segment || segment->meta.base_offset != base || generation == 0;
        if (cursor->bad)
            return;
        segment->meta.generation = generation;
        if (generation > log->body->generation)
            log->body->generation = generation;
    }
    if (!cursor->bad)
        log->body->first_dirty = dirty;
}

int compaction_load(struct storage *storage, struct cursor *cursor)
{
    if (cursor->left == 0) /* a checkpoint has no data of compaction if no log was ever cleaned */
        return 0;
    for (uint32_t count = cursor_count(cursor, 16); count && !cursor->bad; count--)
        compaction_load_log(storage, cursor);
    return cursor->bad ? -EUCLEAN : 0;
}
