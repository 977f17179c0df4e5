/* log_check (log.h) checks that offsets, segments and ring entries of a log match each other. */
#include "storage/log/log.h"

static const char *log_check_offsets(const struct log *log)
{
    const struct log_body *body = log->body;
    if (log->start_offset > log->last_stable_offset)
        return "start_offset is above last_stable_offset";
    if (log->last_stable_offset > log->high_watermark)
        return "last_stable_offset is above high_watermark";
    if (log->high_watermark > log->end_offset)
        return "high_watermark is above end_offset";
    if (body->visible == body->count && log->high_watermark < log->end_offset)
        return "high_watermark is below end_offset, but all ring entries are visible";
    return NULL;
}

static const char *log_check_segments(const struct log *log)
{
    const struct log_body *body = log->body;
    uint64_t size = 0;
    int64_t end_offset = 0;
    for (size_t i = 0; i < body->segment_count; i++) {
        const struct segment *segment = body->segments[i];
        if (segment->dropped)
            return "a dropped segment is part of the log";
        if (segment->meta.base_offset < end_offset)
            return "segments overlap or are not in order";
        if (segment->meta.end_offset <= segment->meta.base_offset)
            return "a segment has no offsets";
        if (!segment->sealed && i + 1 < body->segment_count)
            return "a segment before the last one is not sealed";
        if (segment->written > segment->meta.size)
            return "a segment's file has more bytes than the segment";
        end_offset = segment->meta.end_offset;
        size += segment->meta.size;
    }
    if (end_offset > log->end_offset)
        return "the last segment ends above end_offset";
    if (size != log->size_bytes)
        return "size_bytes is not the sum of the segments' sizes";
    return NULL;
}

static const char *log_check_entries(const struct log *log)
{
    const struct log_body *body = log->body;
    uint64_t in_ring = 0, unwritten = 0;
    int64_t next_offset = 0;
    if (body->written > body->count || body->visible > body->count)
        return "more ring entries are written or visible than exist";
    for (uint32_t i = 0; i < body->count; i++) {
        const struct ring_entry *entry = log_entry(log, i);
        if (entry->base_offset < next_offset)
            return "ring entries are not in order";
        next_offset = entry->base_offset + entry->last_offset_delta + 1;
        in_ring += i >= body->written ? entry->len : 0;
    }
    /* While the log is busy, it may have entries of dropped segments. Then the sizes differ. */
    if (body->busy)
        return NULL;
    for (size_t i = 0; i < body->segment_count; i++)
        unwritten += body->segments[i]->meta.size - body->segments[i]->written;
    if (in_ring != unwritten)
        return "the unwritten ring entries are not the missing bytes of the segments";
    return NULL;
}

const char *log_check(const struct log *log)
{
    if (log->virtual_ops || log->topic->deleted)
        return NULL;
    const char *violation = log_check_offsets(log);
    if (!violation)
        violation = log_check_segments(log);
    return violation ? violation : log_check_entries(log);
}

const char *storage_check_logs(const struct storage *storage)
{
    for (struct topic *topic = NULL; (topic = storage_topic_next(storage, topic));) {
        for (int32_t i = 0; i < topic->log_count; i++) {
            const char *violation = log_check(topic->logs[i]);
            if (violation)
                return violation;
        }
    }
    return NULL;
}
