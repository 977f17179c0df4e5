/*
 * task.h - one running instance of a processor. Each step turns input records into at most one
 * write batch. A task uses no storage and no clock, and has no thread of its own.
 *
 * The loop's thread adds chunks of records and fills in the task's `struct task_request`. task_run
 * then runs a job on a worker thread and uses nothing outside the task. Afterwards the loop's
 * thread reads the `struct task_result`. The two threads never use a task at the same time, except
 * where a comment below allows it. processors/loop/task_loop.h does the loop's part.
 *
 *     loop's thread                            worker thread
 *     add chunks, fill in the request      ─▶  TASK_STEP: callbacks, effects, sealed write batch
 *     log_commit the sealed write batch    ◀─
 *     add chunks, ...                      ─▶  TASK_STEP: finishes the previous write batch first
 *
 * Once log_commit has returned 0, the write batch becomes durable or the process ends. So the next
 * step may build on it at once. If log_commit fails permanently, the task is destroyed without
 * undoing anything.
 *
 * ORDER OF THE RECORDS
 *   Records are processed in the order of (t, n, partition). t is the time of the partition (see
 *   partition_clock.h) once it includes the record. n is the number of records of the partition
 *   that come directly before and have the same t. Partitions are in the order of declaration. The
 *   order is made of the timestamps in the log, even if the plugin sets other times.
 *   Only a partition with stored records can delay the others: if its next record has not been read
 *   yet and may come first, the task waits for it. The loop knows where each log ends. So a record
 *   that arrives while everything else is processed is processed at once.
 *   The records of tables come first among those with the same t. With MR_IN_FIRST, the records
 *   that a table had at the first start come before all other records.
 * TIME
 *   The time of a partition is the greatest timestamp processed in it, except that a timestamp in
 *   the far future must be confirmed first (partition_clock.h). The watermark is the lowest time of
 *   all active partitions; tables count only if their changes are passed to the plugin. It never
 *   goes back. A window closes, and an event timer fires, between two records: right before the
 *   record that raises the watermark to its time plus its grace (of a timer: timer.grace.ms). With
 *   a module that does not need version 0.2, it is right after this record.
 *   While a record is continued in later write batches (pending.c), the watermark stands still.
 *   The time of an internal topic does not follow its records, but the times of the tasks that
 *   write it (processors/loop/writers.h). It advances between two steps, so a window or a timer can
 *   come after records with a later time.
 * SILENT PARTITIONS
 *   A partition is active unless all its records are processed and the others have waited long
 *   enough: it may hold the watermark back for at most idle.ms. If no partition has had a new
 *   record for idle.ms, none is active (a silence). The first record after a silence makes all
 *   partitions active again, because the others may have records of the same burst. A partition
 *   with an open transaction, or whose end is not known, is always active.
 *   If open windows take too much memory (state.bytes.max) and can't move to disk, only partitions
 *   with new records count.
 *   If no result waits for a time (plugin/idle_settings.h), a silence does not advance the time,
 *   and a partition of a stream holds the watermark back even when it is not active, also through
 *   internal topics. So that state is freed in the end, the watermark follows the newest time at a
 *   distance of at most idle.hold.max, and the hold is released before the state reaches a limit.
 *   Records whose windows have closed then are counted as late. If the size of the state makes a
 *   task pass a partition, the result says why (enum task_release), and the loop sets a warning.
 * LOOKUPS
 *   If a processor has a stream and a table, and one of them is an internal topic, then a record
 *   also waits for older records that the writers of this topic have yet to write. The records of
 *   an internal topic are then ordered by their clocks (record_clock.h). A change of a table waits
 *   until the writers of the streams have reached its time, or a record of a stream has. A record
 *   of a stream waits until the writers of the tables have passed its time. Nothing waits for a
 *   writer in a silence. lookups.c has the rest.
 * LATE RECORDS
 *   A window has ended for a partition when the partition's own time has reached the window's
 *   end + grace. A record counts in the windows that contain its time and that have not ended for
 *   its partition. If there is none, the record is late. For a record from an internal topic, the
 *   time of the partition that it came from counts (record_clock.h).
 *   A record that counts, but misses a window, is partly late: see window_store.partly_late.
 *
 * So the contents of each window, and which records are late, depend only on the contents of the
 * input partitions. They do not depend on the order in which partitions are read, or on batch
 * boundaries, write batches or restarts. The only exception are windows that closed without a
 * silent partition: its later records are too late for them.
 *
 * If all input records are stored before they are processed, the order of the records in each
 * output partition depends only on the input, too.
 */
#ifndef PROCESSORS_TASK_H
#define PROCESSORS_TASK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/plugin/settings.h"
#include "processors/task/checkpoint.h"
#include "processors/task/input_reader.h"
#include "processors/task/outputs.h"
#include "processors/task/query.h"

enum {
    TASK_ARRAY_MAX = 256,                   /* records or rows in one call of the plugin */
    TASK_RECORDS_MAX = 65536,               /* input records in one write batch */
    TASK_WRITE_BATCH_BYTES = 1 << 20,       /* a write batch is sealed when it reaches this size */
    TASK_WRITE_BATCH_BYTES_MAX = 256 << 20, /* limit for the effects of one record */
    TASK_BATCH_MAX = 512 << 10,             /* largest output record batch */
    TASK_LINES_MAX = 64,                    /* log lines of one step */
    TASK_METRICS_MAX = 32,
    TASK_REASON_SIZE = 512,
};

/* The index of a task that only reads the global tables (MR_IN_GLOBAL) of a processor. It never
 * calls the plugin, and its write batches are not committed: after a restart it reads the tables
 * again. */
enum { TASK_GLOBAL = -1 };

/* A topic that the task writes. */
struct task_target {
    int32_t partitions; /* number of partitions */
    size_t size_max;    /* max.message.bytes of the topic */
};

enum task_status {
    TASK_IDLE,   /* there is nothing to commit */
    TASK_SEALED, /* the write batch must be committed */
    TASK_RETRY,  /* the write batch was undone; try again later */
    TASK_FAILED, /* the write batch was undone; `reason` says why */
    /* The worker process that held the state of the task has ended, or its files have failed;
     * `reason` says why. Destroy the task, and create it again from its last checkpoint. */
    TASK_LOST,
};

/* The jobs of a task. They run on a worker thread, one at a time. */
enum task_job {
    TASK_CREATE,  /* call the plugin's `create`, unless the instance exists */
    TASK_RESTORE, /* apply the changelog records from task_add_changelog_chunk */
    TASK_STEP,    /* turn input records into at most one write batch */
    TASK_END,     /* call the plugin's `destroy`, if the instance exists */
    TASK_QUERY,   /* read rows of a store: see task_request.query */
};

/* What the plugin was working on: a record of the inputs, an item (a timer or a row of a window),
 * or only a callback. */
struct task_place {
    int64_t offset; /* -1: no record */
    int32_t partition;
    uint16_t input;   /* index in mr_processor.inputs */
    uint8_t callback; /* an enum task_callback; may be CALL_NONE for a record */
    uint64_t item;    /* the name of the item (skips.c); 0: none */
    uint64_t window;  /* without an item: the name of the window that was closing; 0: none */
};
static inline bool task_place_can_skip(const struct task_place *place)
{
    return place->offset >= 0 || place->item;
}

/* A record or an item that the task does not pass to the plugin. It counts as processed. */
struct task_skip {
    struct task_place place;
    bool dead;          /* copy the record to the dead-letter topic, with the reason */
    const char *reason; /* borrowed; valid as long as the task */
};

/* A line that the plugin logged. */
struct task_line {
    int level;
    char *text;
};

struct task_metric {
    char *name;
    int64_t value;
};

enum task_callback {
    CALL_NONE,
    CALL_CREATE,
    CALL_DESTROY,
    CALL_BATCH,
    CALL_WINDOW,
    CALL_TIMER,
    CALL_END,
    CALL_MIGRATE,
    CALL_MERGE, /* only in a task_place: see task_stage.merging */
    CALL_COUNT, /* number of values */
};
/* Return the name of a callback as plugins declare it; "" for CALL_NONE. */
const char *task_callback_name(int callback);

/* What another thread or process can see of a running callback. If the task runs in a worker
 * process, the broker shares this struct. When the process has died, the broker reads here which
 * record or item the plugin was processing. */
struct task_stage {
    /* Raised when a callback starts or ends, and by host calls that belong to a record. */
    atomic_uint_fast64_t progress;
    atomic_int running; /* the running callback: an enum task_callback */
    uint32_t first;     /* batch.recs is &recs[first] */
    mr_batch batch;
    mr_rec recs[TASK_ARRAY_MAX];
    mr_rows rows;                   /* of `window` or `migrate` */
    uint64_t items[TASK_ARRAY_MAX]; /* the names of the rows in `window`, or of the timer */
    uint64_t window;                /* the name of the window that closes; 0: an early result */
    uint8_t merging;                /* the host reads a window, for which it calls `merge` */
};

/* The input of a job, filled in by the loop. Values persist from one job to the next. The task owns
 * the arrays. */
struct task_request {
    struct task_request_input {
        uint16_t input;  /* index in mr_processor.inputs; constant */
        bool internal;   /* it is an internal topic; constant */
        bool active;     /* see SILENT PARTITIONS; true while the task has chunks of it */
        bool stored;     /* the log has records that the task has not received yet */
        int64_t skip_to; /* skip the records before this offset, because they were deleted */
        int64_t time;    /* for an internal topic: the lowest time of the tasks that write it */
        /* For an internal topic: the same for the writers that LOOKUPS wait for; INT64_MAX: none */
        int64_t awaited;
    } * inputs; /* in the order of task_add_input */
    size_t input_count;
    struct task_target *targets; /* the outputs, then the changelogs, then the dead-letter topic */
    size_t target_count;
    int64_t *log_next; /* for each store: the end offset of its changelog */
    size_t store_count;

    int64_t now_ms;           /* wall-clock time */
    int64_t advance_to;       /* the new watermark if all inputs are inactive; or TASK_NO_TIME */
    int64_t held_to;          /* silent partitions hold the watermark here; INT64_MAX: they don't */
    size_t write_batch_bytes; /* TASK_WRITE_BATCH_BYTES, or less if storage accepts less */
    size_t write_batch_bytes_max; /* TASK_WRITE_BATCH_BYTES_MAX */
    /* No more input will come. The task then closes all windows, calls all event timers and `end`,
     * and sets `finished` in the result. */
    bool finish;
    const struct task_skip *skips; /* records and items that the plugin must not get */
    size_t skip_count;
    struct task_query *query; /* for TASK_QUERY, which stores its rows there */
};

/* The size of a task's state in bytes. */
struct task_state_size {
    uint64_t memory;
    uint64_t memory_only; /* the part of `memory` that can't move to disk: see state.bytes.max */
    uint64_t disk;        /* see state.disk.max */
};

/* Why a step has not waited for partitions without new records: see SILENT PARTITIONS. */
enum task_release {
    TASK_RELEASE_NONE,
    TASK_RELEASE_MEMORY,   /* state that can't move to disk takes much of state.bytes.max */
    TASK_RELEASE_DISK,     /* the files take more than half of state.disk.max */
    TASK_RELEASE_SESSIONS, /* a key has very many open sessions */
    TASK_RELEASE_COUNT,    /* number of values */
};

/* What the last job has done, and how far the task has come. */
struct task_result {
    enum task_status status;
    char reason[TASK_REASON_SIZE];
    /* The record or item that the plugin had taken when a step failed, if there is one. */
    struct task_place failed_at;
    bool not_started;   /* TASK_LOST: no worker process could be started */
    bool items_skipped; /* TASK_SEALED: the items in task_request.skips have been passed */
    bool more;          /* the step stopped at a limit: run another step */
    bool finished;      /* `end` was called: see task_request.finish */
    struct out sealed;  /* the encoded record batches; `batches` has their positions */
    struct sealed_batch *batches;
    size_t batch_count, batch_capacity;
    struct out checkpoint; /* TASK_SEALED: the encoded checkpoint of the write batch */
    struct task_line lines[TASK_LINES_MAX];
    size_t line_count;
    uint64_t lines_lost; /* lines that were dropped because of TASK_LINES_MAX */
    struct task_metric metrics[TASK_METRICS_MAX];
    size_t metric_count;

    /* The positions, times and counters, with inputs and stores in the order of the request. It is
     * valid before the first job, too. A job changes only `position`, `time` and `pending` of an
     * input, so the other fields of an input can be read while a job runs. */
    struct task_checkpoint progress;
    /* the watermark at which the next window closes or event timer fires; INT64_MAX: none */
    int64_t next_due;
    int64_t next_wall_ms;      /* wall-clock time of the next timer; INT64_MAX: none */
    enum task_release release; /* of the last step */
    struct task_state_size state;
    bool files_failed; /* TASK_LOST: its files have failed, and no plugin is at fault */
    /* For each store: the changelog records before this offset need not be restored; 0 at first. If
     * the checkpoint has files, run TASK_RESTORE once without chunks to find out what they hold. */
    int64_t *restored_to;
};

/* Where a task keeps the state that does not fit into memory (spill.h). */
struct task_disk {
    const char *path;    /* a directory for this task alone; NULL: a temporary one */
    uint32_t tasks;      /* how many tasks share the default memory of a worker */
    uint64_t memory_max; /* the limit of that worker's process in bytes; 0: none */
    uint64_t seed;       /* differs each time the task is created */
    enum task_disk_access {
        TASK_DISK_FREE,
        /* For a worker process, which at first can't write files. When the task needs them, its job
         * ends with TASK_LOST and an empty reason. The next process is granted or denied them. */
        TASK_DISK_ASK,
        TASK_DISK_GRANTED,
        TASK_DISK_DENIED,
    } access;
};

struct task;

/* ---- before the first job -------------------------------------------------------------------- */

/* Create a task. `settings` must outlive it. `index` is its number in the processor, which is also
 * the partition of its changelogs; or TASK_GLOBAL. */
struct task *task_create(const struct task_settings *settings, int32_t index);
/* Add an input partition, in the order of declaration and partition. `saved` comes from the
 * checkpoint or from task_checkpoint_input_new. */
void task_add_input(struct task *task, uint16_t input, int32_t partition, struct uuid topic,
    const struct task_checkpoint_input *saved);
/* Let an input begin at another position. It must have no chunks. */
void task_seek(struct task *task, size_t input, int64_t position);
/* Continue from the checkpoint: set the watermark and the counters of a new task, and the
 * changelog offsets from which its stores are restored. (task_add_input sets the positions of the
 * inputs.) Returns -EINVAL if a saved store is no longer declared, or is declared differently; the
 * result's `reason` says which. */
int task_apply_checkpoint(struct task *task, const struct task_checkpoint *checkpoint) MUST_CHECK;
/* Set the id of a store's changelog, and the offset from which the store is restored. */
void task_set_changelog(struct task *task, size_t store, struct uuid id, int64_t start);
/* Let the task use a zeroed stage in shared memory, which must outlive the task. Tasks that never
 * run at the same time can share a stage. */
void task_use_stage(struct task *task, struct task_stage *stage);
/* Let the task look up global tables in `global`: the task TASK_GLOBAL that runs on the same
 * thread, or NULL. */
void task_use_global(struct task *task, struct task *global);
/* Let the task use files. Without this call its state stays in memory. The path is copied. */
void task_use_disk(struct task *task, const struct task_disk *disk);

/* ---- jobs ------------------------------------------------------------------------------------ */

/* Return the task's request, or its result. Both pointers are valid as long as the task. */
struct task_request *task_request(struct task *task);
const struct task_result *task_result(const struct task *task);

/* Record batches of one partition. */
struct task_chunk {
    struct buffer *buffer;
    int64_t end_offset; /* the offset after the last record */
    struct aborted_batches aborted;
};
/* Add the next chunk of an input, or of the changelog of a store. The task takes ownership of the
 * buffer's reference and of aborted.offsets. */
void task_add_chunk(struct task *task, size_t input, struct task_chunk chunk);
void task_add_changelog_chunk(struct task *task, size_t store, struct task_chunk chunk);
/* Run one job, and fill in the result. Call it on the worker thread. */
void task_run(struct task *task, enum task_job job);
/* Release the chunks that the task has finished reading. Call it after each job. */
void task_release_chunks(struct task *task);
/* Free everything. Run TASK_END first. Accepts NULL. */
void task_destroy(struct task *task);

/* ---- between jobs ---------------------------------------------------------------------------- */

/* Return the time of an input as the next step will see it. */
struct partition_clock task_input_clock(const struct task *task, size_t input);
/* Iterate over the records of a sealed write batch, in the order in which they were written. Set
 * *cursor to 0 first. *ret_batch is the index in the result of the batch that has the next record.
 * Returns false at the end. Valid only after task_run has ended with TASK_SEALED. */
bool task_next_written(const struct task *task, size_t *cursor, size_t *ret_batch);
/* Return whether rows of a store remain to be converted to a newer version. */
bool task_is_converting(const struct task *task);

/* ---- at any time, also while a job runs ------------------------------------------------------ */

const struct task_settings *task_settings(const struct task *task);
int32_t task_index(const struct task *task);
/* Return what task_use_disk has set; otherwise zeros. */
const struct task_disk *task_disk(const struct task *task);
const struct task_stage *task_stage(const struct task *task);
/* Return the number and the size of the chunks that an input holds. */
size_t task_chunks_held(const struct task *task, size_t input);
uint64_t task_bytes_held(const struct task *task, size_t input);
/* Return the index of the input partition that `place` belongs to, or SIZE_MAX. */
size_t task_find_input(const struct task *task, const struct task_place *place);
/* Return the index in task_request.targets of a store's changelog, or of the dead-letter topic. */
uint32_t task_target_changelog(const struct task *task, size_t store);
uint32_t task_target_dead_letters(const struct task *task);
/* Return the plugin's key of a row, given the key of its changelog record. */
struct bytes task_row_key(const struct task *task, size_t store, struct bytes changelog_key);

#endif
