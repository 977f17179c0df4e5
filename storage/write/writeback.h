/*
 * writeback.h - copies record batches from the write-ahead log's ring to their segment files, and
 * then releases that part of the ring. Only for files in storage/.
 *
 * Write-back starts when the ring is half full, when records are older than writeback_age_ms, or
 * when a checkpoint needs them in their segments. Jobs run in the worker pool, at most one per log.
 * The log with the oldest records comes first. The jobs write directly from the memory of the ring,
 * which does not change before wal_release.
 *
 * If the disk is full, the records stay in the write-ahead log, appends are refused with -ENOSPC,
 * and write-back tries again every second. If the write-ahead log itself finds no space, the
 * reserve is freed for it (reserve.h). Any other error stops all writes. No record is lost then,
 * because the next start replays the write-ahead log.
 */
#ifndef STORAGE_WRITE_WRITEBACK_H
#define STORAGE_WRITE_WRITEBACK_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/heap.h"
#include "protocol/base/list.h"
#include "storage/platform/timers.h"

struct log;
struct segment;
struct storage;

enum {
    WRITEBACK_JOBS_MAX = 2,                /* maximum number of jobs in the worker pool */
    WRITEBACK_RUNS_MAX = 32,               /* maximum number of segments in one job */
    WRITEBACK_JOB_BYTES = 2 * 1024 * 1024, /* a job of this size takes no further segment */
    /* maximum number of record batches of one segment in one job; at most IOV_MAX */
    WRITEBACK_RUN_BATCHES = 1024,
    /* append times are tracked in this many intervals, each of writeback_age_ms / 16 */
    WRITEBACK_MARKS = 16,
    WRITEBACK_RETRY_MS = 1000, /* pause after a write that found no disk space */
};

struct writeback_mark {
    uint64_t lsn; /* records from this position on were appended at `at_ns` or later */
    int64_t at_ns;
};

struct writeback {
    /* Heaps of struct log_body with unwritten entries. The key is the lsn of the first unwritten
     * entry. `busy` has the logs whose files a job is changing. */
    struct heap ready, busy;
    struct list jobs; /* struct writeback_job in the worker pool */
    uint32_t job_count;
    struct writeback_mark marks[WRITEBACK_MARKS];
    uint32_t mark_count;
    uint64_t aged_lsn; /* all records below this position are older than writeback_age_ms */
    /* a checkpoint needs all records below this position in their segments */
    uint64_t requested_lsn;
    bool all_requested; /* write everything back, because a commit found the ring full */
    bool full;          /* the disk is full: appends are refused */
    int full_status;    /* the error that has set `full`; 0: less than disk_free_min is free */
    /* call hooks.space soon, so that refused commits are tried again */
    bool call_space_hook;
    bool paused;            /* start no jobs until retry_timer fires */
    bool no_fallocate;      /* the file system does not support fallocate */
    bool reserve_used;      /* the reserve was used and must be created again (reserve.h) */
    int64_t space_at_ns;    /* time of the last check of free space */
    uint64_t space_left;    /* bytes that can be written before the next check */
    uint64_t disk_free_min; /* if less disk space is free, appends are refused */
    struct timer age_timer, retry_timer;
};

void writeback_init(struct storage *storage);
void writeback_done(struct storage *storage);
/* Remember the current time as the append time of the records from `lsn` on. */
void writeback_record_append(struct storage *storage, uint64_t lsn);
/* Request that all records are written back. log_commit calls this when the ring is full. */
void writeback_request_all(struct storage *storage);
/* Request that all records below `lsn` are written back. */
void writeback_request(struct storage *storage, uint64_t lsn);
/* Return the position below which all records are in their segment files. */
uint64_t writeback_position(const struct storage *storage);
/* Release the ring up to writeback_position. */
void writeback_release(struct storage *storage);
/* Start jobs for the records that must be written back now, with at most WRITEBACK_JOBS_MAX
 * running. */
void writeback_step(struct storage *storage);
/* Return whether no job is running. */
bool writeback_idle(const struct storage *storage);
/* Return whether write-back has stopped until the full disk has space again. */
bool writeback_is_stuck(const struct storage *storage);
/* Write the next bytes of a segment to its file, for recovery. Blocks. */
int writeback_write_now(struct segment *segment, struct bytes bytes) MUST_CHECK;
/* Truncate files that are longer than their segments. Recovery calls this after the last
 * writeback_write_now. */
int writeback_truncate_files(struct storage *storage) MUST_CHECK;
/* Log an error if write-back has found the segment's file too short and the missing records are not
 * deleted. Recovery calls this only after the replay, because a later record of the write-ahead log
 * may delete these records, which explains the missing data. */
void writeback_log_short_file(const struct segment *segment);
/* Move the log to the right heap (`ready` or `busy`) and update its key. Call this when the log's
 * first unwritten entry or body->busy has changed. */
void writeback_requeue(struct log *log);
/* Remove the log from `ready` and `busy`. */
void writeback_remove_log(struct log *log);
/* Set how much disk space is available, and how much of it must stay free. */
void writeback_set_space(struct storage *storage, uint64_t available, uint64_t min);
/*
 * Start to refuse appends because the disk is full, and check the free space again every second.
 * `status` is the error of the failed write, or 0 if the free space only fell below disk_free_min.
 */
void writeback_disk_full(struct storage *storage, int status);
/* Return whether the error may disappear without a restart. Such errors are a lack of disk space,
 * of memory, or of file descriptors. */
bool writeback_is_temporary_error(int status);

#endif
