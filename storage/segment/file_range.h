/*
 * file_range.h - record batches that stay in their segment file until a socket sends them with
 * sendfile, so that the broker does not copy them.
 *
 * A range is a struct buffer without data. It holds a duplicate of the segment's file descriptor,
 * so a slow client does not delay retention, compaction or the deletion of a topic. The bytes of a
 * range never change, because a segment only grows.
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

/* Counts and limits the file descriptors that ranges hold. Must outlive all its ranges. */
struct file_ranges {
    uint32_t count, count_max;
};

struct file_range {
    /* buffer.data is NULL. buffer.capacity is the memory that a copy of the bytes would need. So a
     * range counts against the same memory limits, which disconnect a client that does not read. */
    struct buffer buffer;
    struct file_ranges *owner;
    int fd;
    uint64_t position;
    int64_t end_offset; /* above the range's last offset, at most the next batch's base offset */
};

/* Create a range of the batches that segment_reader_read would copy, and move *location after them.
 * Release the range with buffer_unref. Returns NULL if the caller must copy the batches instead.
 * That happens if they are too small, not in the page cache or not covered by the index, and if no
 * file descriptor is available. */
struct buffer *file_range_create(struct file_ranges *owner, const struct segment_reader *reader,
    const struct index *index, struct batch_location *location,
    const struct read_limits *limits) MUST_CHECK;

/* Return the range of a buffer, or NULL if the buffer has its bytes in memory. */
static inline struct file_range *file_range_of(struct buffer *buffer)
{
    return buffer->data ? NULL : container_of(buffer, struct file_range, buffer);
}

#endif
