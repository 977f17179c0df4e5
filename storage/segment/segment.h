/*
 * segment.h - a segment: one file of a partition's log.
 *
 * A log is a sequence of segments, as in Kafka. Record batches are appended to the last segment,
 * which is called the active segment. When it is full or old enough, it is sealed and a new segment
 * begins. Retention deletes whole segments from the beginning of the log. Compaction replaces
 * sealed segments by smaller ones. The files are
 *
 *     DIR/<topic>-<partition>/<20 digits of the base offset>.log
 *     DIR/<topic>-<partition>/<20 digits of the base offset>.<generation>.log
 *     ... .idx instead of .log: the footer of a sealed segment (footer.h)
 *
 * Files with a generation are written as a whole, by compaction or for a large batch.
 *
 * In memory a segment has metadata (offsets, size, timestamps), which checkpoints store. New
 * batches are in the write-ahead log first, so only the first `written` of the `size` bytes are in
 * the file. Write-back copies the rest, and creates the file if necessary. After a crash the
 * metadata decides how long the file must be: a longer file is truncated, and a shorter one is
 * damaged.
 *
 * The other files of this folder work on one segment, too:
 *   index.h            finds the position of an offset or a timestamp
 *   scan.h             reads batches from the file
 *   file_range.h       leaves batches in the file, for sendfile
 *   footer.h           stores index and checksums of a sealed segment beside its file
 *   early_footer.h     builds the footer while the segment is written
 *   verify.h           checks that the file contains what was written
 *   verified_ranges.h  remembers which bytes were checked, and which are damaged
 *   epochs.h           stores which leader epoch starts at which offset of the log
 *   file_cache.h       limits the open files and the memory of indexes
 */
#ifndef STORAGE_SEGMENT_SEGMENT_H
#define STORAGE_SEGMENT_SEGMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/cursor.h"
#include "protocol/base/list.h"
#include "storage/platform/disk.h"
#include "storage/segment/index.h"
#include "storage/segment/verified_ranges.h"

struct early_footer;
struct log;
struct batch_view;

enum segment_flag {
    SEGMENT_HAS_DIGEST = 1,  /* `digest` is valid, and the footer was written and synced */
    SEGMENT_SPARSE = 2,      /* there may be gaps between the offsets of batches */
    SEGMENT_LARGE_BATCH = 4, /* contains only one batch, a large one (large_batch.h) */
};

/* The part of a segment that checkpoints store. */
struct segment_metadata {
    int64_t base_offset;
    int64_t end_offset; /* the offset after the last batch */
    /* Size of all batches, including those that are not in the file yet. */
    uint64_t size;
    int64_t first_timestamp;      /* timestamp of the first batch with a timestamp; -1: none */
    int64_t max_timestamp;        /* largest timestamp of a batch; -1: no batch has one */
    int64_t max_timestamp_offset; /* base offset of the first batch with max_timestamp */
    int64_t append_ms;            /* wall time of the last append; see aging_append_ms */
    uint64_t digest;              /* see footer.h; valid with SEGMENT_HAS_DIGEST */
    uint32_t flags;               /* enum segment_flag */
    uint32_t generation;          /* part of the file name, if not 0 */
};

/* Update the metadata for a batch that is added at the end. Does not change append_ms. */
void segment_metadata_add_batch(struct segment_metadata *meta, const struct batch_view *batch);
/* Save and load the metadata without the generation. `has_digest`: the data contains digest and
 * flags, as in checkpoints since format 3. Errors set cursor->bad. */
void segment_metadata_save(const struct segment_metadata *meta, struct out *out);
struct segment_metadata segment_metadata_load(struct cursor *cursor, bool has_digest);
/* Return the path of the segment's file, or of its footer. `directory`: the directory of the log.
 * The caller frees the path. */
char *segment_metadata_path(const char *directory, const struct segment_metadata *meta);
char *segment_metadata_footer_path(const char *directory, const struct segment_metadata *meta);

/* The log owns its segments. A dropped segment is freed by the last job that uses it. */
struct segment {
    struct log *log;
    struct segment_metadata meta;
    bool sealed;         /* no more batches are appended */
    uint64_t sealed_lsn; /* checkpoints at or after this LSN list the segment as sealed */
    bool dropped;        /* no longer part of the log */
    bool removing;  /* a queued removal (removal.h) will delete the files and free the segment */
    uint32_t users; /* number of jobs and removals that use the segment */

    /* State of the segment's file. */
    bool created;           /* the file exists */
    struct disk_file *file; /* NULL: not open */
    uint64_t written;       /* the first `written` bytes of the segment are in the file */
    uint64_t allocated;     /* disk blocks are reserved up to this position */
    uint32_t allocate_step; /* size of the last reservation */
    /* This process has not written to the file yet, so the file may be longer than `written`.
     * Write-back checks the size before its first write to the file. */
    bool unchecked;
    int64_t loaded_end_offset; /* end offset of the records that the file must have when loaded */
    bool too_short; /* write-back found that the file lacks records below loaded_end_offset */
    /* Size that the file had before a replay wrote to it. If this is more than `written`, recovery
     * truncates the file after the replay. */
    uint64_t found;
    struct list dirty; /* in storage->dirty if the file has unsynced data */
    bool name_dirty;   /* the file's directory entry is not synced */

    /* Used by readers. */
    struct list open_link, index_link; /* in file_cache.open and file_cache.indexed */
    struct index index;
    uint64_t *extents; /* hashes from the footer, or NULL if it is not loaded */
    /* ranges that were verified or found damaged since the start */
    struct verified_ranges verified;
    /* This process has written the bytes from this position on, so they need no verification. */
    uint64_t fresh_from;
    /* The last read ended before this offset, at hint_position in the file. So a read that
     * continues there needs no search. -1: there is no hint. */
    int64_t hint_offset;
    uint64_t hint_position;
    /* The footer was lost and rebuilt from the file, and the new digest differs from meta.digest.
     * So the file is damaged. Readers then ignore meta.digest and verify each batch by its
     * checksum. If that finds no bad batch, the damage can't be located, and the whole segment
     * counts as damaged. */
    bool digest_mismatch;
    bool error_logged; /* a read error of this segment was logged */

    /* Used by the finalizer (finalizer.h). */
    struct early_footer *early_footer; /* may be NULL */
    struct list finalizer_link;        /* in finalizer.todo */
    bool finalize_failed; /* finalizing failed; do not try again before the next start */
};

/* Create a segment. `index_step`: minimum distance between index entries, in bytes. */
struct segment *segment_create(
    struct log *log, uint32_t index_step, const struct segment_metadata *meta);
/* Free a segment. It must have no users and no open file, and must be in no list. */
void segment_destroy(struct segment *segment);
/* Return the end of the verified bytes that start at `position`, or `position` if the byte there is
 * not verified. */
uint64_t segment_verified_end(const struct segment *segment, uint64_t position);
/* Return true if the timestamp in an index entry is reliable, because all batches before the entry
 * were verified. */
bool segment_time_is_verified(const struct segment *segment, const struct index_entry *entry);
static inline bool segment_has_digest(const struct segment *segment)
{
    return (segment->meta.flags & SEGMENT_HAS_DIGEST) && !segment->digest_mismatch;
}

#endif
