/*
 * runner.h - runs one task on the loop's thread. runner.c explains the whole, and runner_state.h
 * has the states.
 */
#ifndef PROCESSORS_ENGINE_RUNNER_RUNNER_H
#define PROCESSORS_ENGINE_RUNNER_RUNNER_H

#include "processors/engine/engine.h"
#include "processors/engine/runner/runner_state.h"
#include "processors/loop/activity.h"
#include "processors/loop/restarts.h"
#include "processors/loop/writers.h"

enum {
    RUNNER_READ_BYTES = 256 << 10,   /* size of one read of an input */
    RUNNER_READ_BYTES_MAX = 1 << 20, /* largest size of a read, used if there are few tasks */
    /* Each write batch has fixed costs, so a few tasks read much at once. All tasks of a processor
     * together read this many bytes at once, or RUNNER_READ_BYTES each. */
    RUNNER_READ_BYTES_ALL = 4 << 20,
    RUNNER_READ_BYTES_MIN = 16 << 10, /* smallest size of a read, used if a task has many inputs */
    /* about how many bytes are read ahead for all inputs of a task */
    RUNNER_INPUT_BYTES = 4 << 20,
    RUNNER_CHUNKS = 2,         /* how many chunks are read ahead for one input */
    RUNNER_NO_MEMORY_MS = 100, /* delay before the next read when there was no memory for one */
    RUNNER_FULL_MS = 1000,     /* delay before the next commit when the disk is full */
    /* Delete the start of a changelog when it has this many records that are no longer needed. */
    RUNNER_TRIM_RECORDS = 10000,
    RUNNER_TRIM_BYTES = 16 << 20, /* or this many bytes */
};

struct runner_input {
    struct runner *runner;
    struct log *log;
    struct log_waiter waiter;
    struct log_read read;
    bool reading;
    int64_t next_offset; /* the offset at which the next read starts */
    /* A bounded run does not read from this offset on. INT64_MAX: the end is not known yet, or the
     * run is not bounded. */
    int64_t stop_at;
    struct task_chunk chunks[RUNNER_CHUNKS]; /* read, but not yet passed to the task */
    size_t chunk_count;
    struct writers *writers; /* of an internal topic, owned by the loop; otherwise NULL */
    int64_t submitted;       /* position in the last write batch that log_commit accepted */
    int64_t committed;       /* position in the last durable write batch */
};

struct runner {
    struct processor *processor;
    struct processors *owner;
    int32_t index;
    enum runner_state state;            /* changed only by runner_move */
    enum commit_state commit;           /* changed only by runner_move_commit */
    bool stopping;                      /* runner_stop was called */
    char reason[PROCESSORS_ERROR_SIZE]; /* why it has failed, or starts again */
    struct task_loop loop;              /* owns the task */
    struct runner_input *inputs;        /* in the order of the task's inputs */
    size_t input_count;

    struct work_job job;
    enum task_job job_kind; /* of the running job, or of the last one */
    bool job_running;

    bool converts;  /* see conversions.h */
    bool converted; /* the checkpoint in `writes` does not need the old rows any more */
    struct restarts restarts;
    struct runner_files { /* see runner_files.c */
        uint32_t failures;
        int64_t calm_at_ns; /* when they are forgotten; INT64_MAX: no step has succeeded since */
    } files;
    struct warnings warnings;    /* those that outlast a restart of the task */
    struct task_place failed_at; /* where the plugin failed last */
    struct task_skip *skips;     /* what to skip; the runner owns the `reason` texts */
    size_t skip_count;
    struct write_batch writes;
    struct runner_journal { /* how far the sealed write batch has come: see journal.h */
        size_t saved;       /* number of its batches in the journal */
        bool decided;
        struct out batches; /* those that `writes` appends */
    } journal;
    /* `announced` is the last watermark message sent to the task's internal output topics
     * (runner_announce.c). `announcing` is the message in `writes`. */
    struct runner_announced {
        bool made, idle, silent;
        int64_t time, at_ns;
    } announced, announcing;
    int64_t slowest_time;         /* see writer_statement.slowest */
    struct out watermark_message; /* the control batch in `writes` */
    struct out saved_writers;     /* see runner_writers.c */
    struct list queries;          /* struct processors_query */
    struct task_query query;      /* the one that the task runs */
    int64_t timer_at_ns;
    struct timer timer;       /* for retries, commits and idle inputs */
    int64_t pause_ms;         /* see runner_pause.c */
    int64_t gathers_until_ns; /* see runner_gather.c */

    size_t restoring; /* index of the store that is being restored */
    struct log *restore_log;
    struct log_read restore_read;
    bool restore_reading;
    struct buffer *restore_chunk; /* read, but not yet passed to the task; or NULL */
    int64_t restore_next, restore_end;
    struct list restore_link; /* in a list of the worker */
    bool restore_hurries;     /* it is in worker.restoring_first */

    uint64_t write_batches;
    int64_t last_commit_ms;
    /* Counters and watermark after the last write batch that log_commit accepted (submitted_...),
     * and after the last durable write batch (committed_...). */
    struct task_counters submitted_counters, committed_counters;
    int64_t submitted_watermark, committed_watermark;
    int64_t submitted_due, committed_due;               /* the same for task_result.next_due */
    struct processors_metric metrics[TASK_METRICS_MAX]; /* the task owns the names */
    size_t metric_count;
};

/* ---- for the processor that owns the runner -------------------------------------------------- */

/* Create a runner and its task, which continues from its checkpoint. If the task can't do so, the
 * runner is FAILED. */
struct runner *runner_create(struct processor *processor, int32_t index);
/* Restore the state, then start to process records. */
void runner_start(struct runner *runner);
/* Commit what the task has done, then stop. Calls processor_runner_stopped, during this
 * call or later. */
void runner_stop(struct runner *runner);
/* Retry the commit if storage has refused it with -EAGAIN. */
void runner_space_available(struct runner *runner);
/* Skip the record, timer or row at which the plugin failed, copy it to the dead-letter topic, and
 * start again. If the runner has not failed at one, nothing changes and the result is false. */
bool runner_skip_failed(struct runner *runner);
/* Free a runner. If it has not stopped, its uncommitted work is lost, as in a
 * crash. Accepts NULL. */
void runner_free(struct runner *runner);
/* Read a task's checkpoint. If the task has none, *ret is an empty checkpoint. Returns the errors
 * of task_checkpoint_read. */
int runner_read_checkpoint(
    const struct processor *processor, int32_t index, struct task_checkpoint *ret) MUST_CHECK;
/* Return "name/index", the key of the task's checkpoint. The caller frees it with mem_free. */
char *runner_key(const struct processor *processor, int32_t index);

/* ---- runner.c -------------------------------------------------------------------------------- */

/* If the runner is RUNNING: read more, and submit a step if one is needed and possible. */
void runner_continue(struct runner *runner);
/* Make the state transition that was waiting for a job, a commit or the timer, and check the
 * runner's invariants. Call this last after each of these events. */
void runner_advance(struct runner *runner);
/* Return the monotonic time. */
int64_t runner_now_ns(const struct runner *runner);
/* Set the timer, unless it is already set to an earlier time or `at_ns` is INT64_MAX. Whenever it
 * fires, the runner checks everything that may be due, and sets the timer again. */
void runner_set_timer(struct runner *runner, int64_t at_ns);
/* Cancel all reads, the waits for new records, and the timer. */
void runner_cancel_reads(struct runner *runner);
/* Stop processing records, and store the reason. Does nothing if the runner's state has no
 * transition to FAILED. */
void runner_fail(struct runner *runner, const char *format, ...) PRINTF_LIKE(2, 3);
/* Let the worker run a job of the task. */
void runner_submit(struct runner *runner, enum task_job kind);

/* ---- runner_inputs.c ------------------------------------------------------------------------- */

/* Return the offset up to which the input can be read now. */
int64_t runner_input_end(const struct runner_input *input);
/* Fail the runner because of a read error. */
void runner_read_failed(struct runner *runner, const struct log *log, int64_t offset, int status);
/* Read until enough chunks are waiting, or until a read has to wait for the disk. */
void runner_read_ahead(struct runner_input *input);
/* Called when an input has new records, or when its topic was deleted. */
void runner_log_advanced(struct log_waiter *waiter, struct log *log);
/* Called when a read of an input has ended. */
void runner_read_done(struct log_read *read, int status);
/* Update the task's request from the state of its inputs: which inputs have more stored records,
 * and which are active (see TIME in task.h). If no input is active, set how far the watermark
 * advances (advance_to). Set `finish` if a bounded run ends, and skip deleted records. If any of
 * this gives the task work, set step_needed. Set the timer for the next such change. */
void runner_update_idle(struct runner *runner, int64_t now);
/* Return the offset after the last batch, or -1 if the buffer does not consist of whole batches. */
int64_t runner_chunk_end(const struct buffer *buffer);

/* ---- runner_writers.c: reading internal topics ----------------------------------------------- */

/* Load the times of the upstream tasks from storage (restore), or add them to `writes` (save). */
void runner_restore_writers(struct runner *runner);
void runner_save_writers(struct runner *runner);
/* Read the watermark messages in a chunk of the input. Returns true if the chunk contains nothing
 * else, so that the task does not need it. */
bool runner_read_watermarks(struct runner_input *input, const struct buffer *buffer);
/* Clear the idle flag of each writer whose task is not running, so that the reader waits for that
 * writer. The task may have failed at records that arrived after it reported being idle. When the
 * task starts again, it sends a new watermark message. */
void runner_wake_stopped_writers(const struct runner_input *input);
/* Return whether all records of an input are processed. The task's position can be before the end,
 * if only watermark messages follow. */
bool runner_is_consumed(const struct runner_input *input);
/* Return whether the processor that writes an internal input has finished a bounded run. */
bool runner_writer_has_finished(const struct runner_input *input);
/* Return the lowest position that the module's other processors have committed in a partition.
 * Returns 0 if a processor that reads the partition is not running. */
int64_t runner_read_by_others(const struct runner *runner, const struct log *log);
/* Delete records of the internal inputs that all readers have processed. */
void runner_trim_inputs(struct runner *runner);

/* ---- runner_announce.c: writing internal topics ---------------------------------------------- */

/* Add a watermark message to `writes`, if it is due. */
void runner_add_watermark(struct runner *runner);
/* Commit a watermark message if it is due and no step will follow soon, or set the timer for it.
 * No job may be running. */
void runner_update_watermark(struct runner *runner, int64_t now);

/* ---- runner_pause.c -------------------------------------------------------------------------- */

/* If a step is due, but the readers of the internal topics are too far behind, delay it. */
void runner_pause(struct runner *runner, int64_t now);

/* ---- runner_gather.c ------------------------------------------------------------------------- */

/* If a step is due, but the reader of the query will soon bring more rows, delay it. */
void runner_gather(struct runner *runner, int64_t now);

/* ---- runner_files.c -------------------------------------------------------------------------- */

/* Count a failure of the task's files, whose cause is in `reason`. Returns the delay of the restart
 * in ms. */
int64_t runner_files_failed(struct runner *runner);
/* Note that a step has ended without such a failure. */
void runner_files_worked(struct runner *runner);
/* Forget the failures if the files have worked for long, or set the timer for that. */
void runner_update_files(struct runner *runner, int64_t now);

/* ---- runner_commit.c ------------------------------------------------------------------------- */

/* Commit the write batch that a step has sealed, or queue it behind the one in flight. */
void runner_commit_sealed(struct runner *runner);
/* Finish the journal that an earlier task has left, and call runner_start then. Returns false if
 * there is none. */
bool runner_finish_journal(struct runner *runner);
/* Try again to commit the sealed write batch, if storage has refused it. */
void runner_retry_commit(struct runner *runner);
/* Forget the sealed write batch, if there is one. After a restart, its records are processed
 * again. */
void runner_drop_sealed(struct runner *runner);
/* Note that the write batch in flight is durable, and commit the queued one, if there is any. */
void runner_committed(struct runner *runner);

/* ---- runner_restore.c ------------------------------------------------------------------------ */

/* Start to read the changelogs. */
void runner_start_restore(struct runner *runner);
/* Move the runner to the worker's priority queue for restoring, because it has records to
 * process. */
void runner_hurry_restore(struct runner *runner);
/* Called when a job TASK_RESTORE has ended, whatever its result is. */
void runner_restore_job_done(struct runner *runner);
/* Cancel the restore. */
void runner_cancel_restore(struct runner *runner);
/* Submit the next restore job of the runner's worker, unless one is already running. */
void runner_restore_others(const struct runner *runner);

/* ---- runner_open.c --------------------------------------------------------------------------- */

/* Create the task from its last checkpoint, with all its inputs. If the task can't continue from
 * there, the runner becomes FAILED. */
void runner_open_task(struct runner *runner);
/* Free the task and its inputs. */
void runner_close_task(struct runner *runner);

/* ---- runner_restart.c ------------------------------------------------------------------------ */

/* Restart the runner after its worker process has died or its files have failed (TASK_LOST). Skip
 * what has killed the process too often, or fail: see restarts.h. */
void runner_lost(struct runner *runner);
/* Continue a runner that is RESTARTING or in BACKOFF, unless it must still wait. */
void runner_continue_restart(struct runner *runner);
/* Forget the skips and deaths at the places that the sealed write batch has passed. */
void runner_forget_skips(struct runner *runner);
void runner_free_skips(struct runner *runner);

#endif
