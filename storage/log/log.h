/*
 * log.h - the internals of one partition's log: its segments, and its record batches that are still
 * in the write-ahead log's ring.
 *
 * An append assigns a segment and a position in it at once. The batch itself stays in the ring
 * until write-back copies it to the segment's file. Consumers see the batch only after the
 * write-ahead log was written or synced. So the ring entries of a log form a queue with two
 * counters:
 *
 *     entries:   [ visible and written back: removed | ... oldest ............. newest ]
 *     `written`  number of entries in the queue that are in their segment's file
 *     `visible`  number of entries in the queue that are below the high watermark
 *
 * The two counters advance independently. log_trim_entries removes the entries that both counters
 * have passed. All functions run on the event loop.
 */
#ifndef STORAGE_LOG_LOG_H
#define STORAGE_LOG_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/cursor.h"
#include "protocol/base/heap.h"
#include "protocol/base/tree.h"
#include "protocol/kafka/batch.h"
#include "storage/log/transactions.h"
#include "storage/segment/epochs.h"
#include "storage/segment/segment.h"
#include "storage/storage.h"

/* A record batch that is in the ring buffer of the write-ahead log. */
struct ring_entry {
    uint64_t lsn;     /* position of the batch in the write-ahead log */
    uint64_t end_lsn; /* end of the write batch (one log_commit) that contained this record batch */
    int64_t base_offset;
    uint32_t len;
    uint32_t last_offset_delta : 31;
    /* 1: consumers see the batch when end_lsn is durable; 0: when end_lsn is written */
    uint32_t durable : 1;
};

/* Return the ring entry for an append that was just committed. `view` is the append's record batch
 * in the ring buffer of the write-ahead log. */
static inline struct ring_entry ring_entry_of(const struct write_batch *writes,
    const struct write_batch_append *append, const struct batch_view *view)
{
    return (struct ring_entry){
        .lsn = append->lsn,
        .end_lsn = writes->end_lsn,
        .base_offset = view->base_offset,
        .len = (uint32_t)view->size,
        .last_offset_delta = (uint32_t)view->last_offset_delta & INT32_MAX,
        .durable = writes->durable,
    };
}

struct log_body {
    struct storage *storage;
    struct log *log;
    struct tree_node by_id;    /* in storage->logs */
    uint32_t id;               /* unique; not used again after the log's deletion */
    struct segment **segments; /* oldest first; may be empty */
    size_t segment_count, segment_capacity;
    struct epochs epochs;
    struct transactions *transactions; /* NULL: the log had no transaction so far */
    struct ring_entry *entries;        /* a circular queue; capacity is a power of two or 0 */
    uint32_t capacity, head, count;
    uint32_t written, visible; /* counters of ring entries; see the top of this file */
    /* The write-back queue that the log is in: writeback.ready or writeback.busy. The log's key
     * there is the lsn of its first unwritten entry. NULL: all entries are written. */
    struct heap *writeback_heap;
    struct heap_node writeback_node;
    /*
     * The queue in which the log waits for its high watermark to rise: logs_until_written or
     * logs_until_durable. The key is the end_lsn of its first invisible entry. NULL: there is none.
     */
    struct heap *visible_heap;
    struct heap_node visible_node;
    struct list wake_link;    /* in storage->wakes */
    struct list changed_link; /* in storage->changed_logs */
    uint64_t changed_lsn;
    uint32_t users; /* number of jobs, write batches, reads and removals that use the log */
    bool busy; /* a job is changing the log's files, or an old directory must be removed first */
    bool directory_made;    /* the log's directory exists */
    struct list scrub_link; /* in removals.scrubs if the directory may have orphaned files */
    /* in removal.blocked while a deleted log's directory of the same name is being removed */
    struct list blocked_link;
    int64_t first_dirty;  /* first offset that compaction has not cleaned */
    int64_t flush_offset; /* end offset when the last sync was requested; for flush.messages */
    uint32_t generation;  /* highest generation number in its file names since the start */
    bool kept;            /* compaction must keep all records; see log_set_cleanable */
    bool scrub_running;   /* a job searches the directory for orphaned files */
    bool uncleanable;     /* compaction has failed; no compaction before the next start */
    bool damaged;         /* appends fail, and so do reads at or above damaged_offset */
    int64_t damaged_offset;
    struct replay_run *replay; /* during a replay: records that are not in the segment's file yet */
};

struct log *log_create(
    struct storage *storage, struct topic *topic, int32_t partition, uint32_t id);
/* Free the log. No job, read or write batch may use it. */
void log_destroy(struct log *log);
/* Return the distance in bytes between index entries. */
uint32_t log_index_step(const struct log *log);
/* Return the path DIR/<topic>-<partition>; the caller frees it. */
char *log_directory(const struct log *log);
/* Parse the name of such a directory, "<topic>-<partition>". Return false if the name has another
 * form. */
bool log_directory_parse(const char *name, struct bytes *ret_topic, int32_t *ret_partition);
/* Return the path of the segment's file or of its footer; the caller frees it. */
char *log_segment_path(const struct segment *segment);
char *log_segment_footer_path(const struct segment *segment);
/* Create a segment that is not part of the log yet. */
struct segment *log_create_segment(struct log *log, const struct segment_metadata *meta);
/* Check the log's invariants. Returns a description of the first violation, or NULL. Meant for
 * tests, because it visits all segments and ring entries. */
const char *log_check(const struct log *log);
/* Call log_check for all logs. Returns the first violation, or NULL. */
const char *storage_check_logs(const struct storage *storage);

/* Assign a segment and a position to a record batch whose base offset is set. Starts a new segment
 * if needed, and updates the segment's metadata and index, the leader epochs, producers and
 * transactions. `lsn`: end of the write batch; 0 in a replay. */
struct segment *log_add_batch(struct log *log, const struct batch_view *batch, uint64_t lsn);
/* Add an entry to the log's queue of ring entries, for the batch that log_add_batch has just
 * added. */
void log_add_entry(struct log *log, const struct ring_entry *entry);
/* Return entry `index` of the log's queue of ring entries; 0 is the oldest. */
const struct ring_entry *log_entry(const struct log *log, uint32_t index);
/* Return the index of the ring entry that contains `offset`. Only entries that are not written back
 * yet are searched. If `offset` is in a gap between two entries, return the later entry. If
 * `offset` is below all searched entries, return body->count. */
uint32_t log_entry_find(const struct log *log, int64_t offset);
/* Remove the ring entries of batches that consumers can see and that are also in their segment's
 * file. */
void log_trim_entries(struct log *log);

void log_set_high_watermark(struct log *log, int64_t offset);
/* Raise the log start offset and drop segments that end at or below it. Their files are removed
 * once `lsn` is durable. */
void log_raise_start(struct log *log, int64_t offset, uint64_t lsn);
/* Replace the sealed segments that cover exactly the offsets [from, to) by the segment that
 * compaction wrote. `meta` NULL: compaction kept no record, so there is no new segment. The old
 * files are removed once `lsn` is durable. -EUCLEAN: no segments cover exactly these offsets, or
 * `meta` is invalid. */
int log_replace(struct log *log, int64_t from, int64_t to, const struct segment_metadata *meta,
    uint64_t lsn) MUST_CHECK;
/* Drop all segments of a log whose topic was deleted. Its directory is removed once `lsn` is
 * durable. */
void log_delete(struct log *log, uint64_t lsn);
/* Mark the ring entries of dropped segments as written back, because their data is no longer
 * needed. Must not be called while a worker job writes the log's files. */
void log_skip_dropped_entries(struct log *log);
/* Return the segment that contains `offset`. If compaction has removed this offset, return the next
 * segment above it. NULL: there is none. */
struct segment *log_segment(const struct log *log, int64_t offset);
/* Return the oldest segment with records that are not in its file yet, or NULL. */
struct segment *log_unwritten_segment(const struct log *log);
/* Return the last segment, to which new batches are appended, or NULL if there is none. */
struct segment *log_active_segment(const struct log *log);
/* Add a segment from a checkpoint. -EUCLEAN: its metadata is invalid, or it does not follow the
 * log's last segment. */
int log_add_segment(struct log *log, const struct segment_metadata *meta) MUST_CHECK;
/* Free the segment if it was dropped and has no users. Call this after each decrement of
 * `users`. */
void log_release_segment(struct segment *segment);

/* Set or clear the mark that a worker job is changing the log's files. Only one such job may run
 * for a log. Clearing the mark also calls log_skip_dropped_entries. */
void log_set_busy(struct log *log, bool busy);
/* Keep the log and its topic in memory until log_release. */
void log_hold(struct log *log);
void log_release(struct log *log);

#endif
