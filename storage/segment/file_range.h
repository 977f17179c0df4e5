/*
 * file_range.h - record batches that stay in their segment file until a socket sends them with
 * sendfile, so that the broker does not copy them.
 *
 * A range is a struct buffer without data. It has a file descriptor of its own, so a slow client
 * does not delay retention, compaction or the deletion of a topic. The bytes of a range never
 * change, because a segment only grows.
 *
 * sendfile waits for pages that are not in the page cache. So a range is only made if one byte in
 * each FILE_RANGE_PROBE bytes can be read without waiting. If a page between two of them is
 * missing, or is evicted before it is sent, the event loop waits for that read.
 */
#ifndef STORAGE_SEGMENT_FILE_RANGE_H
#define STORAGE_SEGMENT_FILE_RANGE_H

#include "protocol/base/buffer.h"
#include "storage/segment/index.h"
#include "storage/segment/scan.h"

enum {
    FILE_RANGE_MIN = 64 * 1024, /* fewer bytes are cheaper to copy */
    FILE_RANGE_PROBE = 256 * 1024,
};

/* Limits the file descriptors of ranges. It must outlive them. */
struct file_ranges {
    uint32_t count, count_max;
};

struct file_range {
    /* `data` is NULL. `capacity` is the size that a copy would have allocated, so that the limits
     * of memory treat both alike, and close a client that does not read. */
    struct buffer buffer;
    struct file_ranges *owner;
    int fd;
    uint64_t position;
    int64_t end_offset; /* above all offsets of the range, and not above the next batch */
};

/* Return the batches that segment_reader_read would return as a range, and move *location after
 * them. Returns NULL if they must be copied: they are too few or not in the page cache, the index
 * does not cover them, or there is no file descriptor. Release the range with buffer_unref. */
struct buffer *file_range_create(struct file_ranges *owner, const struct segment_reader *reader,
    const struct index *index, struct batch_location *location,
    const struct read_limits *limits) MUST_CHECK;

/* Return the range of a buffer, or NULL if the buffer has its bytes in memory. */
static inline struct file_range *file_range_of(struct buffer *buffer)
{
    return buffer->data ? NULL : container_of(buffer, struct file_range, buffer);
}

#endif
