/* See segment.h. */
#include "storage/segment/segment.h"

#include <inttypes.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/batch.h"

struct segment *segment_create(
    struct log *log, uint32_t index_step, const struct segment_metadata *meta)
{
    struct segment *segment = mem_zalloc(1, sizeof(*segment));
    segment->log = log;
    segment->meta = *meta;
    segment->hint_offset = -1;
    segment->fresh_from = meta->size;
    list_init(&segment->open_link);
    list_init(&segment->index_link);
    list_init(&segment->dirty);
    list_init(&segment->finalizer_link);
    index_init(&segment->index, index_step, (uint32_t)meta->size);
    return segment;
}

void segment_destroy(struct segment *segment)
{
    CHECK(!segment->file && segment->users == 0);
    CHECK(list_empty(&segment->open_link) && list_empty(&segment->index_link) &&
          list_empty(&segment->dirty));
    CHECK(list_empty(&segment->finalizer_link) && !segment->early_footer);
    index_done(&segment->index);
    verified_ranges_done(&segment->verified);
    mem_free(segment->extents);
    mem_free(segment);
}

uint64_t segment_verified_end(const struct segment *segment, uint64_t position)
{
    uint64_t reach = verified_ranges_end(&segment->verified, position);
    return reach >= segment->fresh_from ? segment->written : reach;
}

bool segment_time_is_verified(const struct segment *segment, const struct index_entry *entry)
{
    return segment_has_digest(segment) || entry->position == 0 ||
           entry->position >= segment->fresh_from ||
           segment_verified_end(segment, 0) >= entry->position;
}

void segment_metadata_add_batch(struct segment_metadata *meta, const struct batch_view *batch)
{
    /* A batch without records has no valid timestamp. (Compaction may keep only the header of a
     * batch.) */
    if (meta->first_timestamp < 0 && batch->count > 0)
        meta->first_timestamp = batch->max_timestamp;
    if (batch->max_timestamp > meta->max_timestamp && batch->count > 0) {
        meta->max_timestamp = batch->max_timestamp;
        meta->max_timestamp_offset = batch->base_offset;
    }
    if (batch->base_offset != meta->end_offset)
        meta->flags |= SEGMENT_SPARSE;
    meta->size += batch->size;
    meta->end_offset = batch_last_offset(batch) + 1;
}

void segment_metadata_save(const struct segment_metadata *meta, struct out *out)
{
    out_u64(out, (uint64_t)meta->base_offset);
    out_u64(out, (uint64_t)meta->end_offset);
    out_u64(out, meta->size);
    out_u64(out, (uint64_t)meta->first_timestamp);
    out_u64(out, (uint64_t)meta->max_timestamp);
    out_u64(out, (uint64_t)meta->max_timestamp_offset);
    out_u64(out, (uint64_t)meta->append_ms);
    out_u64(out, meta->digest);
    out_u32(out, meta->flags);
}

struct segment_metadata segment_metadata_load(struct cursor *cursor, bool has_digest)
{
    struct segment_metadata meta = { 0 };
    meta.base_offset = cursor_i64(cursor);
    meta.end_offset = cursor_i64(cursor);
    meta.size = cursor_u64(cursor);
    meta.first_timestamp = cursor_i64(cursor);
    meta.max_timestamp = cursor_i64(cursor);
    meta.max_timestamp_offset = cursor_i64(cursor);
    meta.append_ms = cursor_i64(cursor);
    if (has_digest) {
        meta.digest = cursor_u64(cursor);
        meta.flags = cursor_u32(cursor);
    }
    return meta;
}

char *segment_metadata_path(const char *directory, const struct segment_metadata *meta)
{
    if (meta->generation == 0)
        return mem_printf("%s/%020" PRId64 ".log", directory, meta->base_offset);
    return mem_printf(
        "%s/%020" PRId64 ".%" PRIu32 ".log", directory, meta->base_offset, meta->generation);
}

char *segment_metadata_footer_path(const char *directory, const struct segment_metadata *meta)
{
    char *path = segment_metadata_path(directory, meta);
    memcpy(path + strlen(path) - 4, ".idx", 4); /* replaces ".log" */
    return path;
}
