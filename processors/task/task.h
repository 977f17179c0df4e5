/*
 * task.h - one running instance of a processor. Each step turns input records into at most one
 * write batch. A task uses no storage and no clock, and has no thread of its own.
 *
 * The loop's thread fills in what a step may use: chunks of the input readers and the fields marked
 * "set by the loop". task_run then runs a job on a worker thread and uses nothing outside the task;
 * afterwards the loop's thread reads the result. The two threads never use a task at the same time.
 *
 *     loop's thread                            worker thread
 *     add chunks, set active, now_ms, ...  ─▶  TASK_STEP: callbacks, effects, sealed write batch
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
 *   record that raises the watermark to its time. (With a module that does not need version 0.2:
 *   right after this record.)
 *   A partition is active unless all its records are processed and the others have waited long
 *   enough: if it holds the watermark back, this ends idle.ms after it began. If no partition has
 *   had a new record for idle.ms, none is active (a silence). The first record after a silence
 *   makes all partitions active again, because the others may have records of the same burst.
 *   If open windows take too much memory (state.bytes.max), only partitions with new records count.
 *   The time of an internal topic does not follow its records, but the times of the tasks that
 *   write it (processors/loop/writers.h). It advances between two steps, so a window or a timer can
 * come
 *   after records with a later time.
 * LATE RECORDS
 *   A window has ended for a partition when the partition's own time has reached the window's
 *   end + grace. A record counts in the windows that contain its time and that have not ended for
 *   its partition. If there is none, the record is late. For a record from an internal topic, the
 *   time of the partition that it came from counts (record_clock.h).
 *
 * So the contents of each window, and which records are late, depend only on the contents of the
 * input partitions. They do not depend on the order in which partitions are read, or on batch
 * boundaries, write batches or restarts. The only exception are windows that closed while a
 * partition was not active: its later records are too late for them.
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
#include "processors/state/tables/kv_table.h"
#include "processors/state/tables/timed_table.h"
#include "processors/state/tables/timers.h"
#include "processors/state/undo_log.h"
#include "processors/state/windows/window_store.h"
#include "processors/task/checkpoint.h"
#include "processors/task/input_reader.h"
#include "processors/task/migrate.h"
#include "processors/task/outputs.h"
#include "processors/task/query.h"
#include "protocol/base/arena.h"
#include "protocol/kafka/compress.h"

enum {
    TASK_ARRAY_MAX = 256,                 /* records or rows in one call of the plugin */
    TASK_RECORDS_MAX = 65536,             /* input records in one write batch */
    TASK_WRITE_BATCH_BYTES = 1 << 20,     /* a write batch is sealed when it reaches this size */
    TASK_WRITE_BATCH_BYTES_MAX = 4 << 20, /* limit for the effects of one record */
    TASK_EFFECTS_MAX = 1 << 19,           /* a write batch is sealed after this many effects */
    TASK_BATCH_MAX = 512 << 10,           /* largest output record batch */
    TASK_EXTRAS_MAX = 64 << 20,           /* decoded headers of one record */
    TASK_LINES_MAX = 64,                  /* log lines of one step */
    TASK_METRICS_MAX = 32,
    TASK_SCANS_MAX = 16,     /* scans open at the same time */
    TASK_CHANGES_MAX = 4096, /* changes of tables in one array */
    TASK_REASON_SIZE = 512,
};

/* The index of a task that only reads the global tables (MR_IN_GLOBAL) of a processor. It never
 * calls the plugin, and its write batches are not committed: after a restart it reads the tables
 * again. */
enum { TASK_GLOBAL = -1 };

/* One input partition. */
struct task_input {
    struct input_reader reader;
    uint16_t input; /* index in mr_processor.inputs */
    int32_t partition;
    struct uuid topic;
    /* It is an internal topic. Its time does not follow the records: the loop sets time.clock, to
     * the lowest time that the tasks which write it have reached. */
    bool internal;
    bool table;                 /* its records change a store */
    bool passed;                /* its records are passed to `batch` */
    int64_t first_end, stop_at; /* see struct task_checkpoint_input */
    bool active; /* set by the loop: see TIME; always true while the reader has chunks */
    bool stored; /* set by the loop: the log has records that the reader has not received yet */
    /* set by the loop: skip the records before this offset, because they were deleted */
    int64_t skip_to;
    bool in_array;                        /* the array (task.recs) contains records of this input */
    struct task_input_time time;          /* after the last processed record */
    struct task_input_time array_time;    /* after the last record in the array, processed or not */
    struct task_input_time rollback_time; /* at the start of the write batch */
};

/* The next record of an input, in task.queue. */
struct task_next {
    struct task_order order; /* its sort key, or the lowest that it can have if it is not known */
    uint32_t slot;           /* index in task.inputs */
    bool table;
    /* INPUT_READER_RECORD, or the reason why the record is not known yet */
    enum input_reader_outcome outcome;
};

/* A change of a table that the plugin does not get. */
struct task_change {
    struct bytes key, value;
    int64_t ts, offset;
    struct task_order order;
    uint32_t slot;   /* index in task.inputs */
    uint32_t before; /* applied before task.recs[before] is processed */
};

struct task_store {
    const struct store_spec *spec;
    struct state_store *rows;
    struct window_store *windows; /* the same as `rows`, if the store has windows; otherwise NULL */
    struct uuid changelog;        /* id of the changelog topic */
    int64_t log_next;             /* set by the loop: end offset of the changelog */
    int64_t log_begin; /* the changelog has no records of this store before this offset */
    int64_t log_start; /* the changelog offset from which the last checkpoint restores the store */
    struct migration *migration; /* its rows are of an older version; NULL: they are not */
    /* early results were pending at the last checkpoint: after the restore, all keys are reported
     */
    bool unreported;
    int64_t rollback_closed_end; /* windows->closed_end at the start of the write batch */
    /* the last array used rows of this store that have the keys of its records */
    bool uses_record_keys;
    /* reads the records to restore; the loop adds the chunks */
    struct input_reader changelog_reader;
};

/* A topic that the task writes. task.targets has the outputs first, then the changelogs, then the
 * dead-letter topic. */
struct task_target {
    int32_t partitions; /* set by the loop: number of partitions */
    size_t size_max;    /* set by the loop: max.message.bytes of the topic */
};

enum task_status {
    TASK_IDLE,   /* there is nothing to commit */
    TASK_SEALED, /* the write batch must be committed */
    TASK_RETRY,  /* the write batch was undone; try again later */
    TASK_FAILED, /* the write batch was undone; `reason` says why */
    /* The worker process that held the state of the task has ended; `reason` says why. Destroy the
     * task, and create it again from its last checkpoint. */
    TASK_LOST,
};

/* The jobs of a task. They run on a worker thread, one at a time. */
enum task_job {
    TASK_CREATE,  /* call the plugin's `create`, unless the instance exists */
    TASK_RESTORE, /* apply the changelog records in stores[].changelog_reader */
    TASK_STEP,    /* turn input records into at most one write batch */
    TASK_END,     /* call the plugin's `destroy`, if the instance exists */
    TASK_QUERY,   /* read rows of a store: see task.query */
};

/* A record of the inputs. An offset of -1 means no record. */
struct task_place {
    int64_t offset;
    int32_t partition;
    uint16_t input; /* index in mr_processor.inputs */
};

/* A record that the task does not pass to the plugin. Its position and time count as processed. */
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

struct task_counters {
    uint64_t records, emitted, late, dropped, dead;
    uint64_t ahead; /* records whose timestamp never counted: see partition_clock.h */
};

/* Data about the record task.recs[i] that the plugin does not get. It is in task.metas[i]. */
struct task_meta {
    struct bytes headers; /* encoded headers of the record */
    struct task_order order;
    int32_t header_count;
    uint32_t slot;    /* index in task.inputs */
    int64_t event_ts; /* timestamp, or the time set by event_time, or TASK_NO_TIME */
    int64_t clock;    /* of a record from an internal topic: see record_clock.h */
};

struct mr_iter {
    uint16_t kind;   /* of the store; 0: the scan is closed */
    uint32_t record; /* task.current when the scan began */
    struct kv_scan keys;
    struct timed_scan values; /* if the kind is MR_STORE_TIMED */
    struct out high;          /* a copy of the upper bound */
};

/* The causes of a failed effect. The setting `on.error` applies to the first two. */
enum task_fault {
    /* the data of the current record: a null or too long key, an invalid time or partition, a
     * counter that would overflow, or an output record that its topic does not accept */
    FAULT_RECORD,
    /* The effects of the current record do not fit the write batch. If the write batch has other
     * effects, the record is processed again in the next write batch; otherwise this is like
     * FAULT_RECORD. */
    FAULT_SIZE,
    /* a mistake of the plugin, or a limit that does not depend on the current record */
    FAULT_PROGRAM,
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
    CALL_COUNT, /* number of values */
};
/* Return the name of a callback as plugins declare it; "" for CALL_NONE. */
const char *task_callback_name(int callback);

/* What another thread or process can see of a running callback. If the task runs in a worker
 * process, the broker shares this struct. When the process has died, the broker reads here which
 * record the plugin was processing. */
struct task_stage {
    /* Raised when a callback starts or ends, and by host calls that belong to a record. */
    atomic_uint_fast64_t progress;
    atomic_int running; /* the running callback: an enum task_callback */
    uint32_t first;     /* batch.recs is &recs[first] */
    mr_batch batch;
    mr_rec recs[TASK_ARRAY_MAX];
};

struct task {
    mr_task handle; /* passed to the plugin; must be the first member */
    const struct task_settings *settings;
    const mr_processor *processor;
    /* its number in the processor, which is also the partition of its changelogs; or TASK_GLOBAL */
    int32_t index;
    /* Set by the owner if the processor has global tables: the task TASK_GLOBAL, which runs on the
     * same thread and has these tables. */
    const struct task *global;
    struct task_input *inputs;
    size_t input_count, input_capacity;
    struct task_store *stores; /* array of settings->store_count stores */
    struct task_target *targets;
    size_t target_count;

    int64_t now_ms; /* set by the loop: wall-clock time */
    /* set by the loop: new watermark if all inputs are inactive; or TASK_NO_TIME */
    int64_t advance_to;
    /* set by the loop: TASK_WRITE_BATCH_BYTES, or less if storage accepts less */
    size_t write_batch_bytes;
    /* set by the loop: TASK_WRITE_BATCH_BYTES_MAX, or less if storage accepts less */
    size_t write_batch_bytes_max;
    /* set by the loop: no more input will come. The task then closes all windows, calls all event
     * timers and `end`, and sets `finished`. */
    bool finish;
    const struct task_skip *skips; /* set by the loop: records that the plugin must not get */
    size_t skip_count;
    struct task_query *query; /* set by the loop for TASK_QUERY, which stores the result there */

    /* ---- result of a step ---- */
    enum task_status status;
    char reason[TASK_REASON_SIZE];
    /* The record that the plugin had taken (mr_next returned it last) when a step failed. Its
     * offset is -1 if there is none, for example in `create` and `window`. */
    struct task_place failed_at;
    bool more;         /* the step stopped at a limit: run another step */
    struct out sealed; /* the encoded record batches; `batches` has their positions */
    struct sealed_batch *batches;
    size_t batch_count, batch_capacity;
    struct out checkpoint; /* the encoded checkpoint, to be put into STORE_TASK */
    struct task_line lines[TASK_LINES_MAX];
    size_t line_count;
    uint64_t lines_lost; /* lines that were dropped because of TASK_LINES_MAX */
    struct task_metric metrics[TASK_METRICS_MAX];
    size_t metric_count;
    struct task_counters counters, rollback_counters;
    /* the watermark at which the next window closes or the next event timer fires; INT64_MAX: none
     */
    int64_t next_due;
    int64_t next_wall_ms; /* wall-clock time of the next timer; INT64_MAX: none */
    bool finished;        /* `end` was called: see `finish` */

    /* ---- used by task.c and host.c only ---- */
    struct undo_log undo_log;
    struct outputs outputs;
    struct compressor compressor;
    bool created;            /* the plugin's `create` was called */
    bool write_batch_sealed; /* the next step must first finish the sealed write batch */
    uint64_t seq;            /* number of write batches sealed since the first load */
    int64_t watermark, rollback_watermark; /* task_update_watermark raises the watermark */
    /* the watermark at which a window or a timer may be due next; INT64_MAX: none */
    int64_t boundary;
    int64_t array_high; /* the greatest time that an input reaches within the array */
    /* The open windows take much memory, so they don't stay open for inputs without new records. */
    bool crowded;
    /* How many inputs that count have a time below `boundary`: now, and after the whole array. */
    size_t behind, array_behind;
    struct task_next *queue; /* a heap: the next record of each input, the first one at index 0 */
    size_t queue_count, queue_capacity;
    struct task_timers *timers;  /* NULL: the plugin has no timers */
    struct task_change *changes; /* those from change_first on are not applied yet */
    size_t change_first, change_count, change_capacity;
    size_t migrating;                      /* the store whose rows `migrate` converts */
    int64_t finish_at, rollback_finish_at; /* see finish.c */
    bool end_called, rollback_end_called;
    struct task_emission { /* the window whose rows are being passed to the plugin */
        bool active;
        bool early;  /* the result is not final */
        bool loaded; /* `rows` has been filled */
        uint16_t store;
        struct window_id id;
        uint64_t rows_done;
    } emission, rollback_emission;
    struct window_rows rows;

    enum task_callback callback;
    int64_t call_time; /* the current time in `window`, `timer` and `end` */
    /* the key and the home (see store.h) of the current row or timer */
    struct bytes call_key;
    uint64_t call_home;
    uint64_t record_home; /* home_hash of the current key; 0: not computed */
    bool reporting;       /* early results are reported: see task_report_changes */
    mr_rows call_rows;
    uint32_t call_max;  /* records or rows that the plugin must process in this call (`n`) */
    uint32_t call_from; /* the records before this index of the call are finished */
    uint32_t current;   /* 1 + index of the current record (or row) in the call; 0: none */
    /* How many records of the call are already included in time, position and counters. */
    uint32_t accounted;
    size_t current_undo_mark; /* length of the undo log before the current record's effects */
    uint64_t current_late;    /* counters.late before the current record's effects */
    int sticky;               /* first error of an effect in this callback, or 0 */
    enum task_fault fault;    /* the cause of `sticky` */
    /* The instance has processed a record whose effects were undone, so it must be destroyed and
     * created again. */
    bool instance_outdated;
    /* message for `sticky`, or the reason given to the host call `fail` */
    char callback_reason[TASK_REASON_SIZE];
    struct task_stage *stage; /* `own_stage`, or memory that a worker process shares */
    struct task_stage *own_stage;
    mr_rec *recs; /* the array, stage->recs; records from rec_first on are not processed yet */
    struct task_meta metas[TASK_ARRAY_MAX];
    uint32_t rec_first, rec_count;
    /* the headers of a record in the array exceed TASK_EXTRAS_MAX, so its `extra` is NULL */
    bool headers_missing;
    mr_row row_array[TASK_ARRAY_MAX];
    struct arena extras; /* decoded headers of the records in the array */
    struct out scratch;  /* encoded headers of the record being written */
    mr_iter scans[TASK_SCANS_MAX];

    /* used by worker_process.c only: the number of the task in its worker process; 0: none */
    uint64_t remote;
};

/* Create a task. `settings` must outlive it. Then call task_add_input for each input partition, in
 * the order of declaration and partition. */
struct task *task_create(const struct task_settings *settings, int32_t index);
/* Let the task use a zeroed stage in shared memory, which must outlive the task. Tasks that never
 * run at the same time can share a stage. */
void task_use_stage(struct task *task, struct task_stage *stage);
/* Add an input partition. `saved` comes from the checkpoint or from task_checkpoint_input_new. The
 * result is valid until the next task_add_input. */
struct task_input *task_add_input(struct task *task, uint16_t input, int32_t partition,
    struct uuid topic, const struct task_checkpoint_input *saved);
/* Continue from the checkpoint: set the watermark and the counters of a new task, and the
 * changelog offsets from which its stores are restored. (task_add_input sets the positions of the
 * inputs.) Returns -EINVAL if a saved store is no longer declared, or is declared differently;
 * `reason` says which. */
int task_apply_checkpoint(struct task *task, const struct task_checkpoint *checkpoint) MUST_CHECK;

/* Encode a checkpoint of the current progress, and append it to `to`. */
void task_encode_checkpoint(const struct task *task, struct out *to);

/* On the worker thread: run one job. Sets the status and the rest of the result. */
void task_run(struct task *task, enum task_job job);
/* On the loop's thread: free everything. Run TASK_END first. Accepts NULL. */
void task_destroy(struct task *task);

/* On the loop's thread, after a step: release the buffers that the task has finished reading. */
void task_release_chunks(struct task *task);
/* Return the greatest time of all inputs, or TASK_NO_TIME. An unconfirmed time counts unless it is
 * more than time.jump.max after the wall-clock time. */
int64_t task_newest_time(const struct task *task);
/* Return the index of a store's changelog, and of the dead-letter topic, in task.targets. */
uint32_t task_target_changelog(const struct task *task, size_t store);
uint32_t task_target_dead_letters(const struct task *task);

/* ---- shared by task.c and host.c ------------------------------------------------------------- */

extern const mr_host task_host;
/* Find the current record, which is the last one that mr_next returned, and count all records
 * before it as processed. Every host call that belongs to a record calls this. Returns false, with
 * a sticky MR_EINVAL, if there is no current record. */
bool task_update_current(struct task *task);
/* Begin an effect of the current record, row or timer. Returns false if the callback must not cause
 * effects. In `batch`, the error is then already stored. */
bool task_begin_effect(struct task *task);
/* Show the watchdog that the plugin makes progress. Only one thread writes the number. */
static inline void task_progress(struct task *task)
{
    uint64_t progress = atomic_load_explicit(&task->stage->progress, memory_order_relaxed);
    atomic_store_explicit(&task->stage->progress, progress + 1, memory_order_relaxed);
}
/* Return the index of the current record in task.recs and task.metas. */
static inline uint32_t task_current_index(const struct task *task)
{
    return task->rec_first + task->current - 1;
}
/* Store the error of an effect, unless an earlier error in this callback is stored already, and end
 * the plugin's call early. Returns `code`. */
int task_fail_effect(struct task *task, enum task_fault fault, int code, const char *format, ...)
    PRINTF_LIKE(4, 5);
/* Check the sizes of the write batch and of the state after an effect. If the write batch is full,
 * ends the plugin's call early. Returns 0, or a sticky MR_ELIMIT if the write batch or the state is
 * larger than allowed. */
int task_check_limits(struct task *task);
/* Lower the call's `n` so that the plugin returns after the current record or row. */
void task_end_call_early(struct task *task);
/* Raise the watermark to the lowest time of the inputs that count, and return it. */
int64_t task_update_watermark(struct task *task);
/* Return whether a window may close when `input` has processed a record with time `ts`. */
bool task_crosses_boundary(const struct task *task, const struct task_input *input, int64_t ts);
/* Return the current time of the callback: see millrace/processor.h. */
int64_t task_current_time(const struct task *task);
/* Return the time that the partition of the current record had reached before the record. */
int64_t task_partition_time(const struct task *task);
/* Return the clock of a record that the plugin writes to an internal topic (record_clock.h). */
int64_t task_output_clock(const struct task *task);
/* Return the time at which the time to live of rows is judged: the current time, for a late record
 * the watermark. */
int64_t task_lookup_time(struct task *task);
/* End the call after the current record if a window or timer of this time is due before the next
 * one. Call it after a host call has created a window or a timer. */
void task_note_due(struct task *task, int64_t at);
/* Append a record to an output. Returns 0 or a sticky MR_ELIMIT. */
int task_emit(struct task *task, uint16_t output, int32_t partition, const struct record_view *);

#endif
