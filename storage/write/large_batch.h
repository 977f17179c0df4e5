/*
 * large_batch.h - record batches that are too large for a write batch (storage_write_batch_max).
 *
 * A worker job writes such a batch to a segment of its own and syncs the file. Then log_commit
 * appends a small record that refers to the segment, instead of copying the batch into the ring
 * buffer of the write-ahead log. If the process crashes before that record is durable, no log
 * refers to the file, and the next start removes it.
 *
 *     NONE ─large_batch_write─▶ QUEUED ──▶ WRITING ──▶ WRITTEN ─log_commit─▶ NONE
 *
 * One large batch is written at a time. The base offset of the batch is already in the file and
 * must not be assigned to another batch. So log_commit refuses other batches of this log with
 * -EAGAIN until the large batch is committed or cancelled. Then storage calls hooks.space. All
 * functions run on the event loop.
 */
#ifndef STORAGE_WRITE_LARGE_BATCH_H
#define STORAGE_WRITE_LARGE_BATCH_H

#include "protocol/base/check.h"
#include "protocol/kafka/batch.h"
#include "storage/platform/work.h"
#include "storage/storage.h"

enum large_batch_state {
    LARGE_BATCH_NONE,
    LARGE_BATCH_QUEUED,
    LARGE_BATCH_WRITING,
    LARGE_BATCH_WRITTEN
};

/* The caller owns this struct, and must set it to zero before the first use. */
struct large_batch {
    /* Set by the caller. The bytes of `batch` must not change until `done` has run. */
    struct log *log;
    struct bytes batch; /* a record batch, as in write_batch_append */
    /* Runs once, after large_batch_write has returned.
     * Status 0: the file is written, and the caller must commit or cancel the batch. To commit it,
     * call log_commit with a write batch that appends the same bytes to the same log. That write
     * batch may contain other appends and puts.
     * Any other status: nothing was appended. The status is -ECANCELED after large_batch_cancel or
     * storage_destroy. Otherwise it is an error of log_commit or of a system call. */
    void (*done)(struct large_batch *large, int status);

    /* private to storage */
    enum large_batch_state state;
    bool cancelled; /* large_batch_cancel was called while the file was being written */
    struct list link;
    struct storage *storage;
    struct work_job work;
    char *data_directory, *directory, *path;
    uint32_t generation;
    uint8_t header[BATCH_HEADER_SIZE]; /* the batch's header with base offset and leader epoch */
    bool directory_made;
    int sync_status; /* result of syncing the directories */
    int status;
};

/* Queue a large batch. Returns 0 if `done` will run, or an error of log_commit. */
int large_batch_write(struct storage *storage, struct large_batch *large) MUST_CHECK;
/* Cancel the batch and remove its file. Returns false if a worker job is writing the file: then
 * `done` runs later, with -ECANCELED. */
bool large_batch_cancel(struct large_batch *large);

#endif
