/*
 * processors.h - the stream processors of one broker: load, unload, list and stop them.
 *
 * Call all functions of this header on the thread of the event loop ("the loop's thread"). Plugins
 * are loaded in the work pool, and their code runs on worker threads (workers.h). Results arrive
 * through callbacks on the loop's thread. Each callback is called exactly once, and never during
 * the call that started the request.
 *
 * After a restart of the broker, the processors continue where they stopped. For this, storage has
 * the file name and the settings of each processor (STORE_PROCESSOR) and the progress of each task
 * (STORE_TASK), and the directory `plugins` in the data directory has a copy of each plugin.
 *
 * A plugin runs in a worker process (isolation/worker_process.h), so it can't harm the broker.
 * So does SQL. Linked modules, and plugins that are loaded as trusted, run on a thread of the
 * broker.
 */
#ifndef PROCESSORS_ENGINE_PROCESSORS_H
#define PROCESSORS_ENGINE_PROCESSORS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/engine/workers.h"
#include "processors/include/millrace/processor.h"
#include "processors/loop/state_usage.h"
#include "processors/plugin/settings.h"
#include "processors/task/task.h"
#include "protocol/base/check.h"
#include "storage/storage.h"

enum {
    PROCESSORS_MAX = 64,         /* processors loaded at the same time */
    PROCESSORS_TASKS_MAX = 1024, /* tasks of one processor */
    PROCESSORS_STOP_MS = 5000,   /* how long processors_stop waits for running callbacks */
    PROCESSORS_ERROR_SIZE = 1024,
};

struct processors;
struct processors_rewind;

struct processors_config {
    /* The data directory, which gets copies of the plugin files. NULL for data in memory: then the
     * copies are in a temporary folder until processors_destroy. */
    const char *dir;
    int32_t default_partitions; /* num.partitions, for topics that the processors create */
    /* Modules that are linked into the program, as an array that ends with NULL; or NULL if there
     * are none. The file name "builtin:NAME" loads the module NAME; "builtin:sql" runs the queries
     * in the setting `sql`. */
    const mr_module *const *builtins;
    /* Runs the jobs of tasks on their worker threads; NULL: task_run. A simulation can replace it,
     * to let worker processes die. */
    void (*run_task)(struct task *task, enum task_job job);
    /* How many bytes a partition of an internal topic can have before its writers pause; 0: the
     * default of runner_pause.c. For tests. */
    uint64_t unread_bytes_max;
    /* The program that runs the worker processes: a path of `millrace`; NULL: this program; "": it
     * is missing, so that plugin files can't be loaded. */
    const char *worker_program;
    bool isolates_sql; /* SQL runs in worker processes, too; false in simulations */
};

/* Create the list of processors. `platform`, `storage`, `workers` and what `config` points to
 * must outlive it. */
struct processors *processors_create(const struct processors_config *config,
    struct platform *platform, struct storage *storage, struct workers *workers);
/* Forbid the plugins to read a file or directory. This applies to worker processes that start after
 * the call. The data directory is always forbidden. `processors` is a `struct processors`. */
void processors_hide_path(void *processors, const char *path);
/* Load, in the background, the processors that were loaded when the broker stopped. A processor
 * that can't be loaded is listed as FAILED. Call this once, before all functions below. */
void processors_start(struct processors *processors);

/* ---- load, unload ---------------------------------------------------------------------------- */

/* A request to load a processor. It must stay valid until `done` is called. */
struct processors_load {
    /* Set by the caller. processors_load copies the texts. */
    const char *file;
    /* If the module has one processor: the name for it; NULL: the declared one. If it has several:
     *   NULL                     load all of them, under their declared names
     *   the name of one of them  load only this one
     *   any other name X         load all of them, under the names X-<declared name>
     */
    const char *name;
    const struct setting *settings;
    size_t setting_count;
    /* If a processor or module is already loaded under this name, stop it and replace it. Its
     * state, its positions and the settings that `settings` does not override are kept. Without
     * `replace`, such a request fails. */
    bool replace;
    /* Run the plugin in the broker's process instead of a worker process: faster, but if the plugin
     * crashes, the broker crashes. */
    bool trusted;
    /* Process only what the inputs have now (read_committed), close all windows, and call the
     * plugin's `end`. `done` is called when all of this is committed, or after a failure. The
     * processors are then FINISHED or FAILED, but remain loaded. A restart of the broker continues
     * the run, but not the request. */
    bool until_end;
    /* Refuse the request if storage already has state under the processors' names. Set this if the
     * caller will delete the state afterwards. */
    bool no_state;
    /* With until_end: called when the processors have started. loaded_name is valid from then on.
     * May be NULL. */
    void (*started)(struct processors_load *load);
    void (*done)(struct processors_load *load, int status);
    /* Result. The status that `done` gets is 0 if the processor is running and its registration is
     * durable. loaded_name is then the name to unload it, and is valid during `done`. Otherwise
     * `error` has a message, and the status is
     *   -EINVAL            wrong declaration or configuration
     *   -ENOENT, -ENOEXEC  missing or unusable file; plugin_open can return further errors
     *   -EEXIST            the name is in use, or has state (no_state)
     *   -EMFILE            PROCESSORS_MAX processors are loaded
     *   -ESHUTDOWN         the broker is stopping
     *   -EIO, -ECANCELED   with until_end: it has failed, or was unloaded
     * or an error of storage. */
    char error[PROCESSORS_ERROR_SIZE];
    const char *loaded_name;
    /* private */
    struct list link;
    int status;
    char *run_name;
    const struct processors_rewind *rewind;
};
void processors_load(struct processors *processors, struct processors_load *load);

/* A request to unload a processor. It must stay valid until `done` is called. */
struct processors_unload {
    /* The name of a module that was loaded, or of one processor. May be freed after
     * processors_unload has returned. */
    const char *name;
    /* Delete the state as well: positions, changelogs and the dead-letter topic. Without `forget`,
     * a processor that is later loaded under the same name continues from this state. */
    bool forget;
    /* With `forget`: keep dead-letter topics that have records. */
    bool keep_dead_letters;
    void (*done)(struct processors_unload *unload, int status);
    /* Result. The status that `done` gets is 0 if the processor has stopped and the deletion of its
     * registration is durable. Otherwise `error` has a message, and the status is -ENOENT (there is
     * no such processor), -EBUSY (it is being loaded or unloaded), -ESHUTDOWN (the broker is
     * stopping), or an error of storage. */
    char error[PROCESSORS_ERROR_SIZE];
    struct list link; /* private */
    int status;       /* private */
};
void processors_unload(struct processors *processors, struct processors_unload *unload);

/* ---- rewind ---------------------------------------------------------------------------------- */

enum rewind_to {
    REWIND_EARLIEST, /* the first record that the inputs still have */
    REWIND_LATEST,   /* the end of the inputs */
    REWIND_OFFSET,   /* `number` is the offset in each partition */
    REWIND_TAIL,     /* `number` is how many offsets before the end of each partition */
    REWIND_TIME,     /* the first record from a time on: `number`, in ms since 1970 */
};

/* A request to start a processor, or all processors of a module, again at another position and
 * without state: stores, changelogs and timers. Outputs and dead letters stay. After a crash,
 * either the old or the new state continues. The struct must stay valid until `done` is called. */
struct processors_rewind {
    const char *name; /* the name under which it was loaded; stays valid until `done` is called */
    enum rewind_to to;
    int64_t number;
    /* Settings to change. They must also stay valid until `done` is called. */
    const struct setting *settings;
    size_t setting_count;
    void (*done)(struct processors_rewind *rewind, int status);
    /* Result: a message if the status is not 0. The status is 0 or an error of processors_load. */
    const char *error;
    /* private */
    struct processors *owner;
    struct list link;
    struct processors_load load;
    struct rewind_lookup *lookups;
    size_t lookup_count, lookups_left;
    int status;
};
void processors_rewind(struct processors *processors, struct processors_rewind *rewind);

/* ---- skip ------------------------------------------------------------------------------------ */

/* Let each FAILED task of a processor skip the record, timer or row at which its plugin has failed,
 * copy it to the dead-letter topic, and process the next records. Returns the number of skipped
 * records. Otherwise `error` has a message, and the result is -ENOENT (there is no such processor)
 * or -EBUSY (it has not failed at a record). */
int processors_skip(
    struct processors *processors, const char *name, char *error, size_t error_size) MUST_CHECK;

/* ---- events ---------------------------------------------------------------------------------- */

/* Retry the commits that storage refused with -EAGAIN. Call this function when storage has space
 * again (storage_hooks.space). */
void processors_space_available(struct processors *processors);
/* Restart each processor whose input topics have got more partitions, so that it reads all of them.
 * (New partitions do not belong to a bounded run.) Call it when a topic has got more partitions. */
void processors_topics_changed(struct processors *processors);

/* Wait for running callbacks, commit their results, and then call `done` once. Call this before
 * storage_close. The status is 0, or -ETIMEDOUT if a callback did not return within
 * PROCESSORS_STOP_MS. In that case the log names the processor, processors_destroy frees nothing,
 * and the process must end. */
void processors_stop(
    struct processors *processors, void (*done)(void *context, int status), void *context);
/* Free everything. Call it after processors_stop has called `done`. (A simulated crash calls it
 * without processors_stop, while no job is running.) Accepts NULL. */
void processors_destroy(struct processors *processors);

/* ---- list ------------------------------------------------------------------------------------ */

struct processors_position {
    const char *topic;
    int32_t partition;
    int64_t position; /* committed position: the next offset to be processed */
    int64_t end;      /* last stable offset, or a bounded run's end; `position` if deleted */
};

struct processors_metric {
    const char *name;
    int64_t value;
};

/* The warnings of one kind: see loop/warnings.h. If several tasks have one, this is the oldest. */
struct processors_warning {
    const char *kind, *text;
    int64_t since_ms; /* wall-clock time */
    int32_t task;     /* the task that has it; -1: the whole processor */
    int32_t count;    /* how many warnings of this kind there are */
};

struct processors_info {
    const char *name;
    const char *instance; /* the name under which its module was loaded; often the same as `name` */
    const char *file;     /* as given to processors_load */
    /* LOADING, RESTORING, RUNNING, RESTARTING, WAITING, MOVING, FINISHED, FAILED or STOPPING */
    const char *state;
    /* why the processor is FAILED, or why its worker process has died since the last commit;
     * otherwise NULL */
    const char *error;
    const char *const *inputs, *const *outputs; /* names of the topics */
    size_t input_count, output_count;
    const struct processors_position *positions;
    size_t position_count;
    int64_t lag; /* sum of `end - position` over all inputs; -1: unknown */
    int32_t tasks;
    int64_t watermark; /* lowest watermark of its tasks, in ms since 1970; INT64_MIN: none */
    /* Counted since the processor was first loaded or was rewound. `ahead`: records whose timestamp
     * is so far after the others that it does not count as time. */
    uint64_t records, emitted, late, partly_late, ahead, dropped, dead;
    uint64_t write_batches; /* commits since its tasks were started */
    int64_t last_commit_ms; /* wall-clock time in ms; -1: no commit yet */
    /* the plugin's counters, summed over all tasks */
    const struct processors_metric *metrics;
    size_t metric_count;
    const struct setting *config; /* the settings that it was loaded with */
    size_t config_count;
    bool trusted;    /* its plugin runs in the broker's process */
    uint32_t deaths; /* how often its worker process has died since it was loaded */
    /* While there is an error: the record at which the plugin has failed; topic NULL: none. */
    const char *failed_topic;
    int32_t failed_partition;
    int64_t failed_offset;
    uint64_t retries; /* how many steps have ended with MR_RETRY since it was loaded */
    const struct processors_warning *warnings;
    size_t warning_count;
    const char *warning;      /* the texts of `warnings`, separated by "; "; NULL: there is none */
    struct state_usage usage; /* of all its tasks, and of their global tables */
};
/* Call `each` for every processor, in the order of loading, until it returns false. `info` is valid
 * during the call. */
void processors_each(struct processors *processors,
    bool (*each)(void *context, const struct processors_info *info), void *context);

#endif
