/*
 * large_batch_internal.h - the functions of large_batch.c for other files in storage/.
 */
#ifndef STORAGE_WRITE_LARGE_BATCH_INTERNAL_H
#define STORAGE_WRITE_LARGE_BATCH_INTERNAL_H

#include "storage/wal/wal.h"
#include "storage/write/large_batch.h"

struct batch_view;
struct ring_entry;
struct segment;

struct large_batches {
    struct list queue;           /* the QUEUED batches; the first one may also be `current` */
    struct large_batch *current; /* the batch in progress, which blocks its log; or NULL */
};

void large_batches_init(struct storage *storage);
/* Free the queue and call `done` of each batch with -ECANCELED. No worker job may be running. */
void large_batches_done(struct storage *storage);
/* Start the next job if possible. */
void large_batches_step(struct storage *storage);
bool large_batches_idle(const struct storage *storage);

/*
 * Return whether the log is reserved for a large batch, and so refuses other appends. The
 * reservation lasts from when the batch is first in the queue until it is committed or cancelled.
 */
bool large_batch_reserves(const struct log *log);
/* Return whether log_commit must refuse the append because the log is reserved for a large
 * batch. */
bool large_batch_blocks(const struct write_batch_append *append);
/* Return the size of the record that the append needs in the write-ahead log. */
size_t large_batch_record_size(const struct write_batch_append *append);
/* If the append commits a large batch, add a small record to the write-ahead log, which refers to
 * the segment of the batch, and return true. Return false for a normal batch, which the caller
 * copies into the ring buffer of the write-ahead log. */
bool large_batch_append(struct storage *storage, struct write_batch_append *append);
/* If the append commits a large batch, add this batch to its log and return true. Return false for
 * a normal batch. */
bool large_batch_apply(struct storage *storage, const struct write_batch_append *append,
    const struct write_batch *writes);
/* Replay a WAL_LARGE record. -EUCLEAN: the record is malformed. */
int large_batch_replay(
    struct log *log, const struct wal_header *header, struct bytes payload) MUST_CHECK;

/* Add a large batch to the log, as log_add_batch does for normal batches. The batch is already in
 * its file, and this file is a segment of its own. Defined in log.c. */
struct segment *log_add_large_batch(
    struct log *log, const struct batch_view *batch, uint32_t generation, uint64_t lsn);
/* Add the ring entry of a large batch, as log_add_entry does for normal batches. All earlier
 * entries of the log must be written back. */
void log_add_written_entry(struct log *log, const struct ring_entry *entry);

#endif
