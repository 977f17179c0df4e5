/*
 * task_loop.h - runs a task: adds chunks, decides when a step is needed, and takes its result.
 *
 * The loop has no I/O, clock or thread, so the broker, a Kafka cluster and `process test` follow
 * the same rules. The owner (the code that uses the loop) reads the inputs, runs the jobs and
 * commits:
 *
 *     task_loop_add_chunk, task_loop_update_input    what was read, and what is left to read
 *     activity_update, activity_wall_timer           how time advances (activity.h)
 *     task_loop_step_is_due, task_loop_begin_step
 *     task_run or worker_process_run                 on any thread
 *     task_loop_end_job, task_loop_end_step          then commit a sealed write batch
 *
 * No job of the task may be running during a call, except where a comment allows it.
 */
#ifndef PROCESSORS_LOOP_TASK_LOOP_H
#define PROCESSORS_LOOP_TASK_LOOP_H

#include "processors/loop/state_usage.h"
#include "processors/loop/warnings.h"
#include "processors/loop/writers.h"
#include "processors/task/task.h"
#include "storage/platform/platform.h"

enum {
    TASK_LOOP_RETRY_MS = 100, /* delay after the first MR_RETRY; each further one doubles it */
    TASK_LOOP_RETRY_MAX_MS = 30000,
    /* An input can always take this many chunks: the task may need the first record of the second
     * one to confirm a timestamp. */
    TASK_LOOP_CHUNKS = 2,
};

/* Where log lines go. `text` is meant to follow the name of the processor, without a space. */
struct task_logger {
    void (*write)(void *context, enum log_level level, const char *text); /* may be NULL */
    void *context;
    struct clock *clock; /* for the time of warnings; NULL: that of the last step is used */
};

struct task_loop_input {
    struct writers *writers; /* of an internal topic; otherwise NULL */
    bool consumed;           /* all records are processed */
    bool ended;              /* no further record will be read; set by the owner */
    bool pending;            /* see input_reading */
    bool advanced;           /* records were processed since behind_since_ns was updated */
    int64_t behind_since_ns; /* since when it has held the watermark back; -1: it does not */
};

struct task_loop {
    struct task *task;
    struct task_request *request;     /* the task's request */
    const struct task_result *result; /* the task's result */
    struct task_loop_input *inputs;   /* in the order of the request */
    struct task_logger logger;
    struct warnings warnings; /* set by task_loop_warn; they end with the task */
    struct state_usage usage; /* after the last job */
    /* Compaction shrinks the state on disk while the task is idle. So a step that only measures it
     * is due at measure_ns. measure_ms is the delay before that step; 0: none is due. */
    int64_t measure_ns, measure_ms;
    uint64_t retries;        /* how many steps in a row have ended with MR_RETRY */
    struct task_loop_parts { /* the record that is being continued (MR_AGAIN) */
        uint64_t steps;      /* 0: there is none */
        uint64_t records;    /* how many were processed before it */
        int64_t since_ns;
    } parts;
    /* Something has changed since the last step began. The owner can set this, too. */
    bool step_needed;
    int64_t not_before_ns; /* earliest start of the next step; the owner can raise it */
    int64_t retry_ms;      /* the last delay after MR_RETRY; 0: the last step had another result */
    int64_t
        quiet_since_ns; /* since when all records of all inputs are processed; -1: some are not */
};

/* Create the task, as task_create does. */
void task_loop_init(struct task_loop *loop, const struct task_settings *settings, int32_t index,
    struct task_logger logger);
/* Destroy the task. Run TASK_END first. Accepts a zeroed struct. */
void task_loop_done(struct task_loop *loop);
/* Add an input, as task_add_input does. Returns its `writers`; NULL unless the topic is
 * internal. */
struct writers *task_loop_add_input(struct task_loop *loop, uint16_t input, int32_t partition,
    struct uuid topic, const struct task_checkpoint_input *saved);

/* Return whether an input can take another chunk: it holds less than `bytes`, or fewer than
 * TASK_LOOP_CHUNKS chunks. This may be called while a job is running. */
bool task_loop_has_room(const struct task_loop *loop, size_t input, size_t bytes);
/* Add the next chunk of an input, as task_add_chunk does. */
void task_loop_add_chunk(struct task_loop *loop, size_t input, struct task_chunk chunk);

/* How far the loop's owner has read an input. */
struct input_reading {
    int64_t next_offset; /* the offset after the last read */
    bool queued;         /* some chunks are read but not yet added to the task */
    bool stored;         /* the partition has records from next_offset on */
    /* It has records that can't be read yet, as behind an open transaction. So it is not silent,
     * but the records of other partitions don't wait for it. */
    bool pending;
};
/* Update what the task knows about an input. If reads have passed offsets without yielding a chunk,
 * the next step skips these offsets. Returns whether there are such offsets. They alone do not set
 * step_needed. */
bool task_loop_update_input(struct task_loop *loop, size_t input, struct input_reading reading);
/* Update which writers of an internal input the task waits for: see LOOKUPS in task.h. Call it
 * after task_loop_update_input. */
void task_loop_await_writers(struct task_loop *loop, size_t input);
/* Return whether the task has processed the records that its tables had at the first start. */
bool task_loop_has_read_tables(const struct task_loop *loop);

static inline bool task_loop_step_is_due(const struct task_loop *loop, int64_t now_ns)
{
    return loop->step_needed && now_ns >= loop->not_before_ns;
}
/* Complete the request for TASK_STEP. */
void task_loop_begin_step(struct task_loop *loop, int64_t wall_ms);
/* Release the finished chunks, and log the plugin's lines. Call it after each job. */
void task_loop_end_job(struct task_loop *loop);
/* Return the input whose record the task is continuing (MR_AGAIN), or NULL. */
const struct task_checkpoint_input *task_loop_pending_input(const struct task_loop *loop);
/* Decide whether another step is needed, and when. Call it after task_loop_end_job for a TASK_STEP.
 * Returns the step's status. The owner must handle TASK_SEALED, TASK_FAILED and TASK_LOST. */
enum task_status task_loop_end_step(struct task_loop *loop, int64_t now_ns);

/* Set a warning of the task, and log it if it is new. warnings_clear(&loop->warnings, kind) ends
 * it. Both may be called while a job is running. */
void task_loop_warn(struct task_loop *loop, const char *kind, const char *format, ...)
    PRINTF_LIKE(3, 4);

#endif
