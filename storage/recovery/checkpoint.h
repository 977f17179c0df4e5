/*
 * checkpoint.h - checkpoints: the state of the storage at one position of the write-ahead log,
 * saved on disk. After a checkpoint, the write-ahead log before this position can be reused. Only
 * for files in storage/.
 *
 *   IDLE ─▶ WRITEBACK ─▶ SYNC ─▶ SAVE ─▶ IDLE
 *
 * A checkpoint first encodes the state in memory, as of the current end of the write-ahead log.
 * This state includes the full sizes of segments, although their last records may still be only in
 * the ring buffer of the write-ahead log. So all records before this position are then written to
 * the segments, and the segments are synced. Finally the encoded state replaces the older of the
 * two checkpoint files, and the write-ahead log before the position is released.
 */
#ifndef STORAGE_RECOVERY_CHECKPOINT_H
#define STORAGE_RECOVERY_CHECKPOINT_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/cursor.h"
#include "protocol/base/list.h"
#include "storage/platform/timers.h"

struct storage;

enum checkpoint_state { CHECKPOINT_IDLE, CHECKPOINT_WRITEBACK, CHECKPOINT_SYNC, CHECKPOINT_SAVE };
enum { CHECKPOINT_JOBS_MAX = 2, CHECKPOINT_JOB_SEGMENTS = 16 };

struct checkpoint {
    enum checkpoint_state state;
    uint64_t generation; /* generation of the newest checkpoint file */
    uint64_t lsn;        /* LSN of the newest checkpoint */
    uint64_t next_lsn;   /* LSN of the checkpoint in progress */
    struct out image;    /* contents of the next checkpoint file */
    uint64_t image_size; /* size of the last checkpoint file that was encoded */
    bool clean;          /* the newest checkpoint was started by checkpoint_close */
    bool changed;        /* the state has changed since the newest checkpoint started */
    bool requested;      /* start a checkpoint now, without waiting for the timer */
    struct list todo;    /* struct segment that must still be synced */
    /* LSN of the newest change that dropped segments. The records of dropped segments are neither
     * written back nor synced any more. So a checkpoint that still lists these segments must wait
     * until this LSN is durable. */
    uint64_t dropped_lsn;
    struct list jobs;
    uint32_t job_count;
    struct save_job *save_job;
    struct syncfs_job *syncfs_job; /* the running syncfs, or NULL */
    bool syncfs_failed;            /* a syncfs has failed, so files are synced one by one */
    struct timer timer;
};

void checkpoint_init(struct storage *storage);
void checkpoint_done(struct storage *storage);
/* Start the timer for the next checkpoint. */
void checkpoint_start_timer(struct storage *storage);
/* Start a checkpoint as soon as possible. */
void checkpoint_request(struct storage *storage);
/* Continue the checkpoint as far as possible, or start one if it is due. */
void checkpoint_step(struct storage *storage);
/* Start the last checkpoint, for storage_close. No other checkpoint may be in progress. */
void checkpoint_close(struct storage *storage);
/* Return whether no job is running. */
bool checkpoint_idle(const struct storage *storage);
/* Return whether the checkpoint of checkpoint_close is complete. */
bool checkpoint_is_clean(const struct storage *storage);

/* checkpoint_save encodes the state as the body of a checkpoint file. checkpoint_load loads a body
 * of the given format. -EUCLEAN: the body is malformed. */
void checkpoint_save(const struct storage *storage, struct out *out);
int checkpoint_load(struct storage *storage, struct bytes body, uint32_t format) MUST_CHECK;

#endif
