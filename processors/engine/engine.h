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

#include "processors/engine/deleted_input.h"
#include "processors/engine/processors.h"
#include "processors/engine/runs.h"
#include "processors/isolation/worker_process.h"
#include "processors/loaders/plugin.h"
#include "processors/loop/warnings.h"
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
    int64_t watched_ns; /* when the watchdog's timer was set */
    struct runs runs;
    struct list rewinds;         /* struct processors_rewind */
    struct list rescale_commits; /* struct rescale_commit */
    /* Requests that were refused at once. refused_timer calls their `done` callbacks. */
    struct list refused_loads, refused_unloads;
    bool stopping, timed_out;
    void (*stop_done)(void *context, int status);
    void *stop_context;
};

/* ---- watchdog.c ------------------------------------------------------------------------------ */

/* The progress of a worker, as the watchdog sees it. */
struct watch {
    /* during a check: whether it has a job, and the results of processor_progress */
    bool busy;
    int callback;
    uint64_t progress;
    bool watched;  /* it had a job at the last check, and no job has ended since */
    uint64_t seen; /* the progress at the last check */
    struct stall stall;
};
/* Watch the workers until none has a job. Call it when a job is submitted. */
void watchdog_start(struct processors *processors);
void watchdog_fired(struct timer *timer);

/* ---- processors ------------------------------------------------------------------------------ */

/* A thread and its worker process, which run jobs one after the other. Task i of a processor runs
 * in worker i modulo the number of workers. */
struct processor_worker {
    struct work *thread;
    struct worker_process *process; /* runs the plugin; NULL: the thread runs it */
    struct runner *globals;         /* reads the global tables: see globals.h; or NULL */
    /* Queues of the runners that are restoring their state. Runners with unprocessed input are in
     * `restoring_first`. Only one runner, `restorer` (or NULL), uses the thread at a time. See
     * runner_restore.c. */
    struct list restoring_first, restoring;
    struct runner *restorer;
    struct watch watch;
};

enum processor_state {
    PROCESSOR_QUEUED,   /* waits for the work pool to open its file */
    PROCESSOR_OPENING,  /* the work pool opens its file */
    PROCESSOR_TRYING,   /* the worker thread calls the plugin's `create` for the first time */
    PROCESSOR_READY,    /* has no runners; waits until its change is committed */
    PROCESSOR_RUNNING,  /* has runners; see enum runner_state for their states */
    PROCESSOR_FAILED,   /* has no runners; `reason` says why */
    PROCESSOR_STOPPING, /* its runners are stopping */
    PROCESSOR_MOVING,   /* has no runners; its state moves to more tasks (repartition.h) */
};

/* What a change waits for. The phases follow each other in this order. */
enum change_phase {
    CHANGE_OPENING,    /* the new processors are opened and tried */
    CHANGE_STOPPING,   /* the processors that run are stopping */
    CHANGE_MOVING,     /* state moves to more tasks */
    CHANGE_PREPARED,   /* waits for nothing: the commit follows at once */
    CHANGE_RING_FULL,  /* storage has refused `writes` with -EAGAIN: see change_space_available */
    CHANGE_COMMITTING, /* log_commit has accepted `writes` */
};

/* A change of one or more processors: they are loaded, started again or unloaded. It is committed
 * in one write batch, so it succeeds or fails as a whole. See change.c. */
struct change {
    struct list link; /* in processors.changes */
    struct processors *owner;
    struct processors_load *load;     /* the request to load the processors, or NULL */
    struct processors_unload *unload; /* the request to unload them, or NULL */
    bool forget;                      /* also delete the state of the processors that leave */
    bool keep_dead_letters;           /* with `forget`: keep non-empty dead-letter topics */
    char *instance; /* the instance to unload; NULL if only one of its processors is unloaded */
    int status;     /* not 0: the change has failed, and `reason` says why */
    char reason[PROCESSORS_ERROR_SIZE];
    enum change_phase phase;
    bool advancing; /* change_advance is running */
    struct write_batch writes;
};

struct processor {
    struct list link;
    struct processors *owner;
    enum processor_state state;
    char *name; /* given to processors_load or declared in the file; NULL until it is known */
    /* The name under which the processor's module was loaded. It equals `name` if the module has
     * only this processor. NULL until it is known. */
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
    bool old_text;   /* its file is a script of format 7: see plugin_read_upgraded */
    char reason[PROCESSORS_ERROR_SIZE];
    struct warnings warnings; /* set by processor_warn; each task has its own, too */
    struct deleted_input deleted_input;

    struct work_job open_job;
    int open_status;
    struct plugin plugin;
    const mr_module *module;
    const mr_processor *declaration; /* the chosen processor of the module */
    struct task_settings settings;
    bool has_settings;
    char **targets; /* names of the topics it writes, in the order of task.targets */
    size_t target_count;
    struct processor_worker *workers; /* at least one */
    size_t worker_count;
    struct task *trial; /* used for the first call of `create` only, while TRYING */
    struct work_job trial_job;
    enum task_status trial_status;
    uint32_t deaths;  /* how often its worker process has died since it was loaded */
    uint64_t retries; /* how many steps have ended with MR_RETRY since it was loaded */
    struct runner **runners;
    size_t runner_count, runners_left; /* runners_left: how many have not stopped yet */
    int32_t task_count;                /* how many runners were started */
    struct rescale *rescale;           /* see rescale.h; or NULL */
    struct change *change;             /* the load, restart or unload in progress, or NULL */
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
/* Stop the runners. When all have stopped, call change_advance if the processor is part of a
 * change. Otherwise the processor becomes FAILED. */
void processor_stop(struct processor *processor);
/* Set a warning of the whole processor, and log it if it is new. It stays until
 * warnings_clear(&processor->warnings, kind), or until the processor is replaced or unloaded. */
void processor_warn(struct processor *processor, const char *kind, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Called when a runner is FINISHED. */
void processor_runner_finished(struct processor *processor);
/* Note that a runner has stopped. The last such call completes processor_stop. */
void processor_runner_stopped(struct processor *processor);
/* Return the number of processors, including those that are being loaded, but no readers. */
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
/* Mark the change as failed. Only the first call sets the status and the reason. */
void change_fail(struct change *change, int status, const char *format, ...) PRINTF_LIKE(3, 4);
/* Turn a change that is loading processors into an unload. Returns false if it is too late. */
bool change_cancel(struct change *change, struct processors_unload *unload);
/* Retry the commit if storage has refused it with -EAGAIN. */
void change_space_available(struct change *change);
/* Free a change after a simulated crash. All its processors must have been freed. */
void change_free(struct change *change);

/* ---- processor_workers.c: the threads and processes that run its tasks ----------------------- */

/* Start the thread of a worker. Returns 0 or -errno. */
int processor_start_worker(struct processor *processor, struct processor_worker *worker) MUST_CHECK;
/* Start or end workers until their number equals the setting `workers`, but at most `tasks`. Call
 * it only while no job is running. If a worker can't start, a warning is logged and the remaining
 * workers run all tasks. */
void processor_set_workers(struct processor *processor, size_t tasks);
void processor_free_workers(struct processor *processor);
/* Return the worker that runs the jobs of a task. */
struct processor_worker *processor_worker(
    const struct processor *processor, const struct task *task);
/* Run a job of the task. Call it on the thread of the task's worker. */
void processor_run_task(struct processor *processor, struct task *task, enum task_job job);
/* Return the memory for record batches that the task will read, or NULL if any memory will do. */
struct buffer_pool *processor_buffers(const struct processor *processor, const struct task *task);
/* Free the memory of processor_buffers, unless a task still uses it. */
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

#endif
