/*
 * footer.h - the footer of a sealed segment: its index, checksums and aborted transactions, in a
 * file "<20 digits>.idx" beside the segment.
 *
 *     0 magic "MILLRIDX"        40 records u64               80 digest u64
 *     8 format u32              48 batches u64               88 index step u32
 *    12 size of an extent u32   56 min timestamp i64         92 count of index entries u32
 *    16 base offset i64         64 max timestamp i64         96 count of extents u32
 *    24 end offset i64          72 offset of batch with     100 count of aborted transactions u32
 *    32 size u64                   max timestamp i64
 *   104 index entries: offset u32, position u32, max timestamp of all earlier batches i64
 *       extents: the XXH3-64 of each 64 KiB of the segment file (the last one may be shorter)
 *       aborted: producer id i64, first offset i64, last offset i64, last stable offset i64
 *       the XXH3-64 of all bytes of the footer before it
 *
 * A missing or damaged footer is built again from the segment. The digest is a hash of the offsets,
 * the size and the extents. It is also in the segment's metadata, which checkpoints store. A footer
 * with another digest is damaged or does not belong to the segment. If the digest is right, but a
 * hash does not match the bytes of the segment file, the file is damaged. The extents cover all
 * bytes of the segment, including the headers of batches.
 *
 * To build a footer, add all batches in order. (Write-back and compaction have them in memory; the
 * finalizer reads them from the file.)
 *
 *     footer_init(&footer, base_offset, index_step);
 *     footer_batch(&footer, &view);           for each batch, then its bytes in any pieces:
 *     footer_bytes(&footer, data, len);
 *     footer_abort(&footer, &aborted);        in the order of last_offset
 *     footer_finish(&footer, end_offset);     computes the digest
 *     footer_write(...)
 *     footer_done(&footer);
 *
 * To change the format, raise FOOTER_FORMAT. Footers of another format are built again.
 */
#ifndef STORAGE_SEGMENT_FOOTER_H
#define STORAGE_SEGMENT_FOOTER_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/kafka/batch.h"
#include "storage/platform/disk.h"
#include "storage/segment/aborted_transaction.h"
#include "storage/segment/index.h"

enum {
    FOOTER_FORMAT = 1,
    FOOTER_EXTENT = 64 * 1024,
    FOOTER_HEAD_SIZE = 104,
    FOOTER_ENTRY_SIZE = 16,
    FOOTER_ABORTED_SIZE = 32,
    FOOTER_ABORTED_MAX = 65536, /* limit per segment; footer_abort returns -E2BIG for more */
};

struct footer {
    int64_t base_offset, end_offset;
    uint64_t size; /* size of the segment file */
    uint64_t records, batches;
    /* Smallest and largest timestamp of the batches; -1: no batch has a timestamp. */
    int64_t min_timestamp, max_timestamp;
    int64_t max_timestamp_offset; /* base offset of the first batch with max_timestamp */
    uint64_t digest;
    struct index index; /* covers the whole segment (from == 0) */
    uint64_t *extents;
    size_t extent_count, extent_capacity;
    struct aborted_transaction *aborted;
    size_t aborted_count, aborted_capacity;
    /* Used while the footer is built. */
    void *pending; /* memory for the hash of the extent that is not complete yet */
    size_t pending_len;
};

void footer_init(struct footer *footer, int64_t base_offset, uint32_t index_step);
/* Free the contents. Accepts a zeroed footer. */
void footer_done(struct footer *footer);
/* Add a batch. Then add its bytes with footer_bytes. */
void footer_batch(struct footer *footer, const struct batch_view *batch);
void footer_bytes(struct footer *footer, const void *data, size_t len);
/* Add an aborted transaction. -E2BIG: the footer already has FOOTER_ABORTED_MAX of them. */
int footer_abort(struct footer *footer, const struct aborted_transaction *aborted) MUST_CHECK;
/* Complete the footer. Call this after the last footer_bytes. */
void footer_finish(struct footer *footer, int64_t end_offset);

/* Encode and decode a footer. footer_decode returns -EBADMSG if the footer is damaged or has
 * another format. */
void footer_encode(const struct footer *footer, struct out *out);
int footer_decode(struct bytes bytes, struct footer *ret) MUST_CHECK;

/* Return the hash of one extent. May be called on any thread. */
uint64_t footer_extent(const void *data, size_t len);
static inline size_t footer_extent_count(uint64_t size)
{
    return (size_t)((size + FOOTER_EXTENT - 1) / FOOTER_EXTENT);
}

/* Write the footer's file and sync it. Also sync `directory`, unless it is NULL. Blocks. Returns
 * -EIO if a sync fails, whatever its error is, so that the caller can recognize a failed sync. */
int footer_write(struct disk *disk, const char *path, const char *directory,
    const struct footer *footer) MUST_CHECK;
/* Read the footer of the segment with this base offset, size and digest. Blocks. -ENOENT: the file
 * does not exist. -EBADMSG: the footer is damaged or belongs to another segment. */
int footer_read(struct disk *disk, const char *path, int64_t base_offset, uint64_t size,
    uint64_t digest, struct footer *ret) MUST_CHECK;

#endif
