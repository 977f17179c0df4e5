/* See rolling.h. */
#include "storage/log/rolling.h"

#include "protocol/base/numbers.h"
#include "protocol/kafka/batch.h"
#include "storage/storage_internal.h"

/* Return a pseudo-random number in [0, below). It depends only on the log's id and the segment's
 * base offset, so a replay gets the same number. */
static int64_t segment_jitter(const struct log *log, const struct segment *segment, int64_t below)
{
    uint64_t x = ((uint64_t)log->body->id << 40) ^ (uint64_t)segment->meta.base_offset;
    x = (x ^ (x >> 31)) * UINT64_C(0x9e3779b97f4a7c15);
    x ^= x >> 29;
    return (int64_t)(x % (uint64_t)below);
}

static int64_t segment_age_max(const struct log *log, const struct segment *segment)
{
    const struct topic_config *config = &log->topic->config;
    int64_t max = config->segment_ms;
    if ((config->cleanup_policy & CLEANUP_COMPACT) && config->max_compaction_lag_ms < max)
        max = config->max_compaction_lag_ms;
    int64_t spread = config->segment_jitter_ms < max ? config->segment_jitter_ms : max;
    return spread > 0 ? max - segment_jitter(log, segment, spread) : max;
}

static uint64_t segment_size_max(const struct log *log)
{
    const struct topic_config *config = &log->topic->config;
    int64_t wanted = config->segment_bytes;
    if ((config->cleanup_policy & CLEANUP_DELETE) && config->retention_bytes >= 0 &&
        config->retention_bytes < wanted)
        wanted = int64_min(
            wanted, int64_max(config->retention_bytes / ROLLING_PARTS, ROLLING_BYTES_MIN));
    uint64_t limit = log->body->storage->config.file_size_max;
    return limit && limit < (uint64_t)wanted ? limit : (uint64_t)wanted;
}

/* Return whether two timestamps are too far apart for one segment. Retention would then keep the
 * older record much longer than retention.ms. */
static bool are_far_apart(const struct topic_config *config, int64_t older, int64_t newer)
{
    return (config->cleanup_policy & CLEANUP_DELETE) && config->retention_ms >= 0 && older >= 0 &&
           newer > older &&
           newer - older > int64_max(config->retention_ms / ROLLING_PARTS, ROLLING_MS_MIN);
}

static bool retention_needs_roll(const struct log *log, int64_t first, int64_t next)
{
    static const int64_t year_ms = INT64_C(365) * 24 * 3600 * 1000;
    const struct topic_config *config = &log->topic->config;
    if (log->body->segment_count >= ROLLING_SEGMENTS_MAX)
        return false;
    /* Roll if the first timestamp is far ahead: a wrong clock would keep the segment for ever. */
    if (next >= 0 && first > next && first - next > year_ms)
        return are_far_apart(config, next, first);
    return config->retention_ms < config->segment_ms && are_far_apart(config, first, next);
}

bool rolling_is_due(
    const struct log *log, const struct segment *segment, const struct batch_view *batch)
{
    const struct topic_config *config = &log->topic->config;
    const struct segment_metadata *meta = &segment->meta;
    if (segment->sealed || (meta->flags & SEGMENT_LARGE_BATCH))
        return true;
    if (meta->size + batch->size > segment_size_max(log))
        return true;
    if (batch_last_offset(batch) - meta->base_offset > INT32_MAX)
        return true;
    /* Like Kafka, start a new segment when the offset index is full (segment.index.bytes). Kafka's
     * index has 8 bytes for each entry. */
    if (config->index_interval_bytes > 0 && meta->size / (uint64_t)config->index_interval_bytes >=
                                                (uint64_t)config->segment_index_bytes / 8 + 1)
        return true;
    if (retention_needs_roll(log, meta->first_timestamp, batch->max_timestamp))
        return true;
    return meta->first_timestamp >= 0 && batch->max_timestamp > meta->first_timestamp &&
           batch->max_timestamp - meta->first_timestamp > segment_age_max(log, segment);
}

bool rolling_may_merge(const struct log *log, const struct segment_metadata *first,
    const struct segment_metadata *last, uint64_t size)
{
    return size <= segment_size_max(log) &&
           last->end_offset - 1 - first->base_offset <= INT32_MAX &&
           !are_far_apart(&log->topic->config, first->first_timestamp, last->max_timestamp);
}
