/*
 * engine.h - structs and functions shared by the files of processors/ whose code runs on the thread
 * of the event loop ("the loop's thread").
 *
 *     processors ─┬─ processor ─┬─ runner: reads the inputs of one task, submits its steps,
 *                 │  (plugin,   │          commits its write batches
 *                 │  settings,  ├─ runner
 *                 │  worker)    └─ ...
 *                 └─ processor ...
 */
#ifndef PROCESSORS_ENGINE_ENGINE_H
#define PROCESSORS_ENGINE_ENGINE_H

#include "processors/engine/processors.h"
#include "processors/engine/runs.h"
#include "processors/isolation/worker_process.h"
#include "processors/loaders/plugin.h"
#include "processors/loop/activity.h"
#include "processors/loop/restarts.h"
#include "processors/loop/writers.h"
#include "processors/task/task.h"

struct processors {
    struct processors_config config;
    struct platform *platform;
    struct storage *storage;
    struct workers *workers;
    char *plugin_dir;
    struct secret_paths *secrets; /* what plugins must not read */
    struct list processors;       /* struct processor, in the order of loading */
    struct list changes;          /* struct change */
    struct processor *opening;    /* the processor whose file the work pool is opening, or NULL */
    struct timer watchdog, stop_limit, refused_timer;
    struct runs runs;
    struct list rewinds;         /* struct processors_rewind */
    struct list rescale_commits; /* struct rescale_commit */
    /* requests refused at once; refused_timer calls their `done` */
    struct list refused_loads, refused_unloads;
    bool stopping, timed_out;
    void (*stop_done)(void *context, int status);
    void *stop_context;
};

/* ---- watchdog.c ------------------------------------------------------------------------------ */

/* Progress of a running job, as the watchdog has seen it. */
struct watch {
    uint64_t seen;    /* the progress when the watchdog last saw it change */
    int64_t since_ns; /* when the watchdog saw this change */
    bool warned;      /* the watchdog has logged that this job makes no progress */
};
/* Start to watch a job. */
void watch_begin(struct processors *processors, struct watch *watch);
void watchdog_fired(struct timer *timer);

/* ---- processors ------------------------------------------------------------------------------ */

/* A thread and its worker process, which run jobs one after the other. Task i of a processor runs
 * in worker i modulo the number of workers. */
struct worker {
    struct work *thread;
    struct worker_process *process; /* runs the plugin; NULL: the thread runs it */
    struct runner *globals;         /* reads the global tables: see globals.h; or NULL */
    /* Runners that restore their state, those with unprocessed input in `restoring_first`. Only one
     * of them uses the thread at a time: `restorer`, or NULL. See runner_restore.c. */
    struct list restoring_first, restoring;
    struct runner *restorer;
};

enum processor_state {
    PROCESSOR_QUEUED,   /* waits for the work pool to open its file */
    PROCESSOR_OPENING,  /* the work pool opens its file */
    PROCESSOR_TRYING,   /* the worker thread calls the plugin's `create` for the first time */
    PROCESSOR_READY,    /* has no runners; waits until its change is committed */
    PROCESSOR_RUNNING,  /* has runners; each has a state of its own */
    PROCESSOR_FAILED,   /* has no runners; `reason` says why */
    PROCESSOR_STOPPING, /* its runners are stopping */
    PROCESSOR_MOVING,   /* has no runners; its state moves to more tasks (repartition.h) */
};

/* A change of one or more processors: they are loaded, started again or unloaded. It is committed
 * in one write batch, so it succeeds or fails as a whole. See change.c. */
struct change {
    struct list link; /* in processors.changes */
    struct processors *owner;
    struct processors_load *load;     /* the request to load the processors, or NULL */
    struct processors_unload *unload; /* the request to unload them, or NULL */
    bool forget;                      /* also delete the state of the processors that leave */
    bool keep_dead_letters;           /* but not dead-letter topics that have records */
    char *instance; /* the instance that `unload` names; NULL: it names one processor of several */
    int status;     /* not 0: the change has failed, and `reason` says why */
    char reason[PROCESSORS_ERROR_SIZE];
    bool advancing; /* change_advance is running */
    /* storage has refused `writes` with -EAGAIN; change_space_available retries the commit */
    bool waits_for_space;
    bool committing; /* log_commit has accepted `writes` */
    struct write_batch writes;
};

struct processor {
    struct list link;
    struct processors *owner;
    enum processor_state state;
    char *name; /* given to processors_load or declared in the file; NULL until it is known */
    /* The name under which its module was loaded. If the module has only this processor: `name`.
     * NULL until it is known. */
    char *instance;
    char *file;             /* as given to processors_load */
    char *copy;             /* name of the plugin's private copy in plugin_dir; NULL: open `file` */
    char *declared_name;    /* the processor's name in the module; NULL until the file is open */
    struct setting *config; /* as given to processors_load */
    size_t config_count;
    bool registered; /* storage has a registration of this name, so a restart loads it again */
    bool unsaved;    /* storage does not have the registration of this version */
    bool trusted;    /* its plugin runs in the broker's process */
    bool bounded;    /* it processes only what its inputs had when it was loaded */
    char reason[PROCESSORS_ERROR_SIZE];

    struct work_job open_job;
    int open_status;
    struct plugin plugin;
    const mr_module *module;
    const mr_processor *declaration; /* the chosen processor of the module */
    struct task_settings settings;
    bool has_settings;
    char **targets; /* names of the topics it writes, in the order of task.targets */
    size_t target_count;
    struct worker *workers; /* at least one */
    size_t worker_count;
    struct task *trial; /* used for the first call of `create` only, while TRYING */
    struct work_job trial_job;
    struct watch trial_watch;
    enum task_status trial_status;
    uint32_t deaths; /* how often its worker process has died since it was loaded */
    struct runner **runners;
    size_t runner_count, runners_left; /* runners_left: how many have not stopped yet */
    int32_t task_count;                /* how many runners were started */
    struct rescale *rescale;           /* see rescale.h; or NULL */
    struct change *change;             /* the change that it is part of, or NULL */
    bool leaving;                      /* it is freed when the change is committed */
};

/* ---- processor.c: running and stopping one processor ----------------------------------------- */

struct processor *processor_create(struct processors *owner, const char *name, const char *file,
    const struct setting *config, size_t config_count);
/* Free a processor. All its runners must have stopped, except after a simulated crash. */
void processor_free(struct processor *processor);
/* Open the file of the next queued processor, unless the work pool is still opening another
 * file. */
void processor_open_next(struct processors *owner);
/* Stop the runners. Then continue the processor's change or, if it has none, leave it FAILED. */
void processor_stop(struct processor *processor);
/* Called when a runner is FINISHED. */
void processor_runner_finished(struct processor *processor);
/* Count one more runner as stopped. See processor_stop. */
void processor_runner_stopped(struct processor *processor);
/* Return the number of processors, including those that are being loaded. */
size_t processors_count(const struct processors *processors);
/* Refuse a request to load processors: call its `done` soon, with this status and message. */
void processors_refuse_load(struct processors *processors, struct processors_load *load, int status,
    const char *format, ...) PRINTF_LIKE(4, 5);
/* Finish processors_stop if every processor has stopped. */
void processors_check_stopped(struct processors *processors);

/* ---- change.c -------------------------------------------------------------------------------- */

struct change *change_create(struct processors *owner);
/* Make a processor part of a change. `leaving`: the change unloads it. */
void change_add(struct change *change, struct processor *processor, bool leaving);
/* Continue a change after the state of one of its processors has changed. */
void change_advance(struct change *change);
/* Let the change fail. The first call sets the reason. */
void change_fail(struct change *change, int status, const char *format, ...) PRINTF_LIKE(3, 4);
/* Unload the processors that the change is loading. Returns false if it is too late. */
bool change_cancel(struct change *change, struct processors_unload *unload);
/* Retry the commit if storage has refused it with -EAGAIN. */
void change_space_available(struct change *change);
/* Free a change after a simulated crash. All its processors must have been freed. */
void change_free(struct change *change);

/* ---- processor_workers.c: the threads and processes that run its tasks ----------------------- */

/* Start the thread of a worker. Returns 0 or -errno. */
int processor_start_worker(struct processor *processor, struct worker *worker) MUST_CHECK;
/* Start or end workers until there are as many as the setting `workers` says, but not more than
 * tasks. No job may be running. If one can't start, logs a warning; the others do its work. */
void processor_set_workers(struct processor *processor, size_t tasks);
void processor_free_workers(struct processor *processor);
/* Return the worker that runs the jobs of a task. */
struct worker *processor_worker(const struct processor *processor, const struct task *task);
/* On the thread of the task's worker: run a job. */
void processor_run_task(struct processor *processor, struct task *task, enum task_job job);
/* Return the memory for record batches that the task will read, or NULL if any memory will do. */
struct buffer_pool *processor_buffers(const struct processor *processor, const struct task *task);
/* Free this memory, unless tasks use it. */
void processor_trim_buffers(const struct processor *processor, const struct task *task);
/* Return a number that changes while the plugin makes progress in the running job of the task.
 * *ret_callback is the running callback (enum task_callback). */
uint64_t processor_progress(
    const struct processor *processor, const struct task *task, int *ret_callback);

/* ---- registration.c: a processor's file name and settings, as stored for a restart ----------- */

void registration_write(const struct processor *processor, struct out *out);
/* Create a processor from its registration. Returns -EBADMSG if the registration is damaged, and
 * -EPROTO if a newer version has written it. */
int registration_read(struct processors *owner, struct bytes name, struct bytes value,
    struct processor **ret) MUST_CHECK;

/* ---- runner.c: one task on the loop's thread ------------------------------------------------- */

enum {
    RUNNER_READ_BYTES = 256 << 10,   /* size of one read of an input */
    RUNNER_READ_BYTES_MAX = 1 << 20, /* largest size of a read, used if there are few tasks */
    /* Each write batch has fixed costs, so a few tasks read much at once. All tasks of a processor
     * together read this many bytes at once, or RUNNER_READ_BYTES each. */
    RUNNER_READ_BYTES_ALL = 4 << 20,
    RUNNER_READ_BYTES_MIN = 16 << 10, /* smallest size of a read, used if a task has many inputs */
    /* about how many bytes are read ahead for all inputs of a task */
    RUNNER_INPUT_BYTES = 4 << 20,
    RUNNER_CHUNKS = 2,     /* how many chunks are read ahead for one input */
    RUNNER_RETRY_MS = 100, /* delay after the first MR_RETRY; each further MR_RETRY doubles it */
    RUNNER_RETRY_MAX_MS = 30000,
    RUNNER_FULL_MS = 1000, /* delay before the next commit when the disk is full */
    /* Delete the start of a changelog when it has this many records that are no longer needed. */
    RUNNER_TRIM_RECORDS = 10000,
};

enum runner_state {
    RUNNER_RESTORING,
    RUNNER_RUNNING,
    RUNNER_FAILED,
    RUNNER_RESTARTING, /* starts again from its last checkpoint; `reason` says why */
    RUNNER_FINISHED,   /* a bounded run: everything is processed and committed */
    RUNNER_ENDING,     /* the worker destroys the plugin's instance */
    RUNNER_STOPPED,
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
    struct runner_chunk {
        struct buffer *buffer;
        int64_t end_offset;
        struct aborted_batches aborted;
    } chunks[RUNNER_CHUNKS]; /* read, but not yet passed to the task */
    size_t chunk_count;
    struct writers *writers; /* of an internal topic; otherwise NULL */
    int64_t submitted;       /* position in the last write batch that log_commit accepted */
    int64_t committed;       /* position in the last durable write batch */
};

struct runner {
    struct processor *processor;
    struct processors *owner;
    int32_t index;
    enum runner_state state;
    char reason[PROCESSORS_ERROR_SIZE];
    struct task *task;
    struct runner_input *inputs; /* in the order of task->inputs */
    size_t input_count;

    struct work_job job;
    enum task_job job_kind;
    bool job_running;
    struct watch watch;

    /* something has changed since the last step began, so a new step may have work */
    bool step_needed;
    bool sealed;    /* the task holds a write batch that log_commit has not yet accepted */
    bool in_flight; /* log_commit has accepted `writes`, which is not yet durable */
    bool waits_for_space, disk_full_logged;
    bool waits_for_globals; /* see globals.h */
    bool converts;          /* see conversions.h */
    bool converted;         /* the checkpoint in `writes` does not need the old rows any more */
    bool stopping;
    bool finished; /* the task has finished, but its last write batch may not be durable yet */
    bool ended;    /* while RESTARTING: the plugin's instance is destroyed */
    struct restarts restarts;
    struct task_place failed_at; /* the record at which the plugin failed last; offset -1: none */
    struct task_skip *skips;     /* the task's skips; the runner owns their reasons */
    size_t skip_count;
    struct write_batch writes;
    /* The last watermark message in the internal topics that the task writes (runner_announce.c),
     * and the one in `writes`. */
    struct runner_announced {
        bool made, idle;
        int64_t time, at_ns;
    } announced, announcing;
    struct out watermark_message; /* the control batch in `writes` */
    struct out saved_writers;     /* see runner_writers.c */
    struct list queries;          /* struct processors_query */
    struct task_query query;      /* the one that the task runs */
    int64_t timer_at_ns;
    struct timer timer;    /* for retries, commits and idle inputs */
    int64_t not_before_ns; /* earliest start of the next step (retry, commit interval, pause) */
    int64_t retry_ms;
    int64_t pause_ms; /* see runner_pause.c */
    struct activity activity;

    size_t restoring; /* index of the store that is being restored */
    struct log *restore_log;
    struct log_read restore_read;
    bool restore_reading;
    struct buffer *restore_chunk; /* read, but not yet passed to the task; or NULL */
    int64_t restore_next, restore_end;
    struct list restore_link; /* in a list of the worker */
    bool restore_hurries;     /* the list is worker.restoring_first */

    uint64_t write_batches;
    int64_t last_commit_ms;
    /* Counters and watermark after the last write batch that log_commit accepted (submitted_...),
     * and after the last durable write batch (committed_...). */
    struct task_counters submitted_counters, committed_counters;
    int64_t submitted_watermark, committed_watermark;
    struct processors_metric metrics[TASK_METRICS_MAX]; /* the task owns the names */
    size_t metric_count;
};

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
/* Skip the record at which the plugin failed, copy it to the dead-letter topic, and start again. If
 * the runner has not failed at a record, nothing changes and the result is false. */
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

#endif
