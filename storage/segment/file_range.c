/* See file_range.h. The index gives the approximate end of a range, and batch headers refine it. */
#include "storage/segment/file_range.h"

#include <fcntl.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/scope.h"

struct bounds {
    uint64_t position; /* the range must end at or before this file position */
    int64_t below;     /* the range may contain only offsets below this one */
};

static bool batch_is_within(
    void *context, const struct batch_location *location, const struct batch_view *view)
{
    const struct bounds *bounds = context;
    return location->position + view->size <= bounds->position &&
           batch_last_offset(view) < bounds->below;
}

/* Move *end after the last batch within the bounds. Returns false if a header is damaged or not in
 * the page cache. */
static bool find_end(const struct segment_reader *reader, const struct index *index,
    struct bounds *bounds, struct batch_location *end)
{
    size_t count = index_count_until(index, bounds->position);
    const struct index_entry *entry = count ? &index->entries[count - 1] : NULL;
    if (entry && reader->base_offset + entry->offset > bounds->below)
        entry = index_floor(index, (uint32_t)(bounds->below - reader->base_offset));
    if (entry && entry->position > end->position)
        *end = (struct batch_location){ entry->position, reader->base_offset + entry->offset };
    return segment_reader_walk(reader, end, batch_is_within, bounds) == 0;
}

static bool range_is_cached(const struct segment_reader *reader, uint64_t from, uint64_t to)
{
    for (uint64_t position = from + FILE_RANGE_PROBE; position < to; position += FILE_RANGE_PROBE) {
        if (!segment_reader_is_cached(reader, position))
            return false;
    }
    return segment_reader_is_cached(reader, to - 1);
}

static void file_range_destroy(struct buffer *buffer)
{
    struct file_range *range = file_range_of(buffer);
    range->owner->count--;
    scope_file_closing(range->fd);
    (void)close(range->fd); /* ignore errors: nothing was written */
    mem_free(range);
}

struct buffer *file_range_create(struct file_ranges *owner, const struct segment_reader *reader,
    const struct index *index, struct batch_location *location, const struct read_limits *limits)
{
    uint64_t from = location->position;
    uint64_t readable = reader->limit < reader->size ? reader->limit : reader->size;
    int fd = reader->disk->descriptor(reader->file);
    if (fd < 0 || owner->count == owner->count_max || index->from > from ||
        limits->below <= location->offset || limits->max_bytes < FILE_RANGE_MIN ||
        readable < from + FILE_RANGE_MIN)
        return NULL;
    struct bounds bounds = {
        .position = readable - from > limits->max_bytes ? from + limits->max_bytes : readable,
        .below = limits->below,
    };
    struct batch_location end = *location;
    if (!find_end(reader, index, &bounds, &end) || end.position < from + FILE_RANGE_MIN ||
        !range_is_cached(reader, from, end.position))
        return NULL;
    fd = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (fd < 0)
        return NULL;
    scope_file_opened(fd);
    struct file_range *range = mem_zalloc(1, sizeof(*range));
    *range = (struct file_range){
        .buffer = { .references = 1,
            .capacity = buffer_capacity_for((size_t)(bounds.position - from)),
            .len = (size_t)(end.position - from),
            .destroy = file_range_destroy },
        .owner = owner,
        .fd = fd,
        .position = from,
        .end_offset = end.offset,
    };
    owner->count++;
    *location = end;
    return &range->buffer;
}
