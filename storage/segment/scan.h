/*
 * scan.h - reads record batches from a segment file, on the event loop (without waiting for the
 * disk) or in a worker thread.
 *
 * Data from a file may be damaged. The functions return -EBADMSG if a header is invalid, if its
 * batch does not fit into the segment, or if its offsets do not follow the batch before it. They do
 * not verify checksums: verify.h does that first, and a reader never reads beyond the verified
 * bytes (`limit`).
 */
#ifndef STORAGE_SEGMENT_SCAN_H
#define STORAGE_SEGMENT_SCAN_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/buffer.h"
#include "protocol/kafka/batch.h"
#include "storage/platform/disk.h"

/*
 * Describes a segment file to read. The event loop creates this struct, and either uses it directly
 * or hands it to one worker job.
 */
struct segment_reader {
    const struct disk_table *disk;
    struct disk_file *file;
    bool nowait;   /* return -EAGAIN instead of waiting for the disk */
    bool dense;    /* there are no gaps between the offsets of batches */
    uint64_t size; /* size of the file */
    /* End of the verified bytes. An attempt to read later ones returns -EAGAIN. */
    uint64_t limit;
    /* First offset of the segment, and the offset after its last offset. */
    int64_t base_offset, end_offset;
};

/* The location of a batch: it starts at `position`, and its base offset is at least `offset`. */
struct batch_location {
    uint64_t position;
    int64_t offset;
};

/* Return true if a batch with this header can be at `location`: it fits into the segment, and its
 * offsets follow the batch before it. */
bool segment_reader_accepts(const struct segment_reader *reader,
    const struct batch_location *location, const struct batch_view *view);
/* Call `each` with the header of every batch from `location` on, until `each` returns false or the
 * file ends. *location is then the batch for which `each` returned false, or the end of the file.
 * -EAGAIN: the next header is not verified, or can't be read without waiting. */
int segment_reader_walk(const struct segment_reader *reader, struct batch_location *location,
    bool (*each)(
        void *context, const struct batch_location *location, const struct batch_view *view),
    void *context) MUST_CHECK;
/* Move *location forward to the first batch whose last offset is at least `offset`. Without such a
 * batch, move it to the end of the file. -EAGAIN: as for segment_reader_walk. */
int segment_reader_locate(const struct segment_reader *reader, struct batch_location *location,
    int64_t offset) MUST_CHECK;

/* Limits for segment_reader_read. */
struct read_limits {
    size_t max_bytes;
    /* Return the first batch even if it is larger than max_bytes, but not if it is larger than
     * one_max (0: no limit). */
    bool at_least_one;
    size_t one_max;
    int64_t below;   /* return only batches whose last offset is below this offset */
    size_t one_size; /* result: size of the first batch, set with -EMSGSIZE */
};
/* Read whole batches into a new buffer and move *location after them. *ret is NULL if no batch fits
 * into the limits.
 *  -ENOMEM: no memory for the buffer
 *  -EMSGSIZE: the first batch is larger than one_max
 *  -EAGAIN: the first batch is not verified, or is too large to read without waiting */
int segment_reader_read(const struct segment_reader *reader, struct batch_location *location,
    struct read_limits *limits, struct buffer_pool *pool, struct buffer **ret) MUST_CHECK;

/* Return whether the byte at a position can be read without waiting for the disk. */
bool segment_reader_is_cached(const struct segment_reader *reader, uint64_t position);

#endif
