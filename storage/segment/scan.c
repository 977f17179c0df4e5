/* See scan.h. segment_reader_walk reads the file in chunks of 4 KiB: one read covers the headers of
 * many small batches, and most of a large batch is skipped. */
#include "storage/segment/scan.h"

#include <errno.h>

enum {
    CHUNK_SIZE = 4096,
    /* maximum batch size for the event loop: reading more would block it for too long */
    NOWAIT_MAX = 4 << 20,
};

bool segment_reader_accepts(const struct segment_reader *reader,
    const struct batch_location *location, const struct batch_view *view)
{
    return location->position < reader->size && view->size <= reader->size - location->position &&
           (reader->dense ? view->base_offset == location->offset
                          : view->base_offset >= location->offset) &&
           view->last_offset_delta >= 0 && view->base_offset < reader->end_offset &&
           view->last_offset_delta < reader->end_offset - view->base_offset;
}

static int reader_read_bytes(
    const struct segment_reader *reader, uint64_t position, void *to, size_t len, size_t *ret_len)
{
    return reader->nowait ? reader->disk->read_nowait(reader->file, position, to, len, ret_len)
                          : reader->disk->read(reader->file, position, to, len, ret_len);
}

bool segment_reader_is_cached(const struct segment_reader *reader, uint64_t position)
{
    uint8_t byte;
    size_t len;
    return reader->disk->read_nowait(reader->file, position, &byte, 1, &len) == 0 && len == 1;
}

int segment_reader_walk(const struct segment_reader *reader, struct batch_location *location,
    bool (*each)(
        void *context, const struct batch_location *location, const struct batch_view *view),
    void *context)
{
    uint8_t chunk[CHUNK_SIZE];
    uint64_t chunk_at = 0;
    size_t chunk_len = 0;
    while (location->position < reader->size) {
        if (location->position < chunk_at ||
            location->position + BATCH_HEADER_SIZE > chunk_at + chunk_len) {
            if (location->position + BATCH_HEADER_SIZE > reader->limit &&
                reader->limit < reader->size)
                return -EAGAIN;
            uint64_t left = reader->limit - location->position;
            size_t want = left < sizeof(chunk) ? (size_t)left : sizeof(chunk);
            chunk_at = location->position;
            int status = reader_read_bytes(reader, chunk_at, chunk, want, &chunk_len);
            if (status < 0)
                return status;
            if (chunk_len < BATCH_HEADER_SIZE)
                return -EBADMSG;
        }
        size_t at = (size_t)(location->position - chunk_at);
        struct batch_view view;
        if (batch_parse_header(bytes_of(chunk + at, chunk_len - at), &view) != BATCH_OK ||
            !segment_reader_accepts(reader, location, &view))
            return -EBADMSG;
        if (!each(context, location, &view))
            return 0;
        location->position += view.size;
        location->offset = batch_last_offset(&view) + 1;
    }
    return 0;
}

static bool batch_is_before(
    void *context, const struct batch_location *location, const struct batch_view *view)
{
    return batch_last_offset(view) < *(const int64_t *)context;
}

int segment_reader_locate(
    const struct segment_reader *reader, struct batch_location *location, int64_t offset)
{
    return segment_reader_walk(reader, location, batch_is_before, &offset);
}

/* Return the total size of the whole batches at the start of `bytes` that are within the limits.
 * Move *location after these batches. */
static size_t reader_accept_batches(const struct segment_reader *reader,
    struct batch_location *location, const struct read_limits *limits, struct bytes bytes,
    int *ret_status)
{
    size_t len = 0;
    struct batch_view view;
    *ret_status = 0;
    while (bytes.len - len >= BATCH_HEADER_SIZE) {
        struct bytes rest = bytes_of(bytes.data + len, bytes.len - len);
        if (batch_parse_header(rest, &view) != BATCH_OK ||
            !segment_reader_accepts(reader, location, &view)) {
            *ret_status = -EBADMSG;
            break;
        }
        if (view.size > rest.len || batch_last_offset(&view) >= limits->below)
            break;
        len += view.size;
        location->position += view.size;
        location->offset = batch_last_offset(&view) + 1;
    }
    return len;
}

/* Read `want` bytes into a new buffer. -EBADMSG: the file is too short. */
static int reader_read_buffer(const struct segment_reader *reader, uint64_t position, size_t want,
    struct buffer_pool *pool, struct buffer **ret)
{
    struct buffer *buffer = buffer_create(pool, want);
    if (!buffer)
        return -ENOMEM;
    int status = reader_read_bytes(reader, position, buffer->data, want, &buffer->len);
    if (status == 0 && buffer->len < want)
        status = -EBADMSG;
    if (status < 0)
        buffer_unref(buffer);
    else
        *ret = buffer;
    return status;
}

/* Read one batch of `size` bytes into a new buffer, after it did not fit into the first read. */
static int reader_read_one(const struct segment_reader *reader, struct batch_location *location,
    const struct read_limits *limits, size_t size, struct buffer_pool *pool, struct buffer **ret)
{
    struct buffer *buffer;
    int status = reader_read_buffer(reader, location->position, size, pool, &buffer);
    if (status < 0)
        return status;
    buffer->len =
        reader_accept_batches(reader, location, limits, bytes_of(buffer->data, size), &status);
    if (status == 0 && buffer->len) {
        *ret = buffer;
        return 0;
    }
    buffer_unref(buffer);
    return status;
}

/* Decide whether to read the first batch alone, because `bytes` hold no whole batch within the
 * limits. Sets *ret_size to the batch's size if so, else to 0. Fails like segment_reader_read. */
static int reader_first_size(const struct segment_reader *reader,
    const struct batch_location *location, struct read_limits *limits, struct bytes bytes,
    size_t *ret_size)
{
    struct batch_view view;
    *ret_size = 0;
    if (batch_parse_header(bytes, &view) != BATCH_OK || view.size <= bytes.len ||
        batch_last_offset(&view) >= limits->below ||
        (view.size > limits->max_bytes && !limits->at_least_one))
        return 0;
    limits->one_size = view.size;
    if (view.size > limits->max_bytes && limits->one_max > 0 && view.size > limits->one_max)
        return -EMSGSIZE;
    if (location->position + view.size > reader->limit ||
        (reader->nowait && view.size > NOWAIT_MAX))
        return -EAGAIN;
    *ret_size = view.size;
    return 0;
}

int segment_reader_read(const struct segment_reader *reader, struct batch_location *location,
    struct read_limits *limits, struct buffer_pool *pool, struct buffer **ret)
{
    *ret = NULL;
    uint64_t left = reader->size - location->position;
    size_t want = left < limits->max_bytes ? (size_t)left : limits->max_bytes;
    if (want < BATCH_HEADER_SIZE && limits->at_least_one)
        want = left < BATCH_HEADER_SIZE ? (size_t)left : BATCH_HEADER_SIZE;
    if (want < BATCH_HEADER_SIZE)
        return left < BATCH_HEADER_SIZE && left > 0 ? -EBADMSG : 0;
    if (location->position + BATCH_HEADER_SIZE > reader->limit)
        return -EAGAIN;
    if (want > reader->limit - location->position)
        want = (size_t)(reader->limit - location->position);
    struct buffer *buffer;
    int status = reader_read_buffer(reader, location->position, want, pool, &buffer);
    if (status < 0)
        return status;
    struct bytes bytes = bytes_of(buffer->data, want);
    buffer->len = reader_accept_batches(reader, location, limits, bytes, &status);
    if (buffer->len) { /* if an error follows these batches, the next read returns it */
        *ret = buffer;
        return 0;
    }
    size_t size = 0;
    if (status == 0)
        status = reader_first_size(reader, location, limits, bytes, &size);
    buffer_unref(buffer);
    return size > 0 ? reader_read_one(reader, location, limits, size, pool, ret) : status;
}
