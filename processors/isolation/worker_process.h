/*
 * worker_process.h - runs the code of one plugin in a process of its own, so that a plugin that
 * crashes, loops, exits or uses up memory does not harm the broker.
 *
 * The state of the tasks is in the worker process. The broker has a proxy of each task
 * (task/proxy.h). worker_process_run sends its new chunks and its request, waits for the result,
 * and stores the result in the proxy. So the caller sees no difference to task_run, except for the
 * status TASK_LOST.
 *
 *     loop's thread          processor's thread                    worker process
 *     add chunks, ...   ─▶   worker_process_run   ── messages ─▶   task_run, plugin
 *                       ◀─                        ◀─ result ───
 *     worker_process_progress, worker_process_kill
 *
 * When the process has died, all tasks that were opened in it are lost. A new task starts a new
 * process. Unless their comments say otherwise, the functions block, and only one thread at a
 * time may call them.
 */
#ifndef PROCESSORS_ISOLATION_WORKER_PROCESS_H
#define PROCESSORS_ISOLATION_WORKER_PROCESS_H

#include <stddef.h>
#include <stdint.h>

#include "processors/include/millrace/processor.h"
#include "processors/isolation/secret_paths.h"
#include "processors/isolation/stall.h"
#include "processors/plugin/settings.h"
#include "processors/task/task.h"
#include "protocol/base/check.h"

/* These limits apply to the time that is the fault of the process: see stall.h. */
enum {
    WORKER_PROCESS_LOAD_MS = 5000,
    WORKER_PROCESS_PLAN_MS = 30000, /* the same for SQL */
    WORKER_PROCESS_SILENT_MS = 60000,
};
#define WORKER_PROCESS_SILENT_TEXT "its worker process hangs outside of a callback"

struct worker_process_config {
    /* The program millrace; NULL: this program. (It is started as /proc/self/exe. This is the same
     * version, even if the file has been replaced.) */
    const char *program;
    const char *path;  /* the plugin's private copy */
    const char *file;  /* the name of the plugin for messages */
    size_t memory_max; /* limit for the memory of the process in bytes; 0: none */
    int load_ms;       /* time limit for loading the plugin; 0: WORKER_PROCESS_LOAD_MS */
    /* Kill the process if it makes no progress for this long outside a callback, which means that
     * the plugin has damaged it. 0: WORKER_PROCESS_SILENT_MS. Time limits for callbacks are up to
     * the caller. */
    int silent_ms;
    const struct secret_paths *secrets; /* must outlive the process; NULL: none */
    /* The module is SQL. Then a thread stands in for a program that is missing: see child.h. */
    bool sql;
    const char *text; /* of the built-in module `file`, whose `path` is ""; otherwise NULL */
};

struct worker_process;

/* Start a process, and load the plugin in it. Returns 0, or -errno with a message in `error`. */
int worker_process_create(const struct worker_process_config *config, struct worker_process **ret,
    char *error, size_t error_size) MUST_CHECK;
/* Create another process for the same plugin, processor and configuration. It starts with its first
 * job, so this does not block. Neither process may be running a job. Returns 0 or -errno. */
int worker_process_copy(
    const struct worker_process *process, struct worker_process **ret) MUST_CHECK;
/* End the process and free everything. Accepts NULL. */
void worker_process_destroy(struct worker_process *process);

/* Return what the plugin declares, checked by module_check and valid until worker_process_destroy.
 * Its callbacks are stubs that always fail. */
const mr_module *worker_process_module(const struct worker_process *process);
/* Return worker_process_config.memory_max. */
size_t worker_process_memory_max(const struct worker_process *process);
/* Return which limits of sandbox.h the process lacks, as "without ...", or NULL. */
const char *worker_process_warning(const struct worker_process *process);
/* Choose the processor of the module and its configuration. settings_init must already have
 * accepted these settings for the module that worker_process_module returns. The names of internal
 * topics begin with `instance`. Call it before the first job. Does not block. */
void worker_process_choose(struct worker_process *process, const char *declared_name,
    const char *instance, const struct setting *settings, size_t count);

/* Return the pool of shared buffers, for use on the loop's thread. Record batches in these buffers
 * reach the worker process without a copy. */
struct buffer_pool *worker_process_buffers(struct worker_process *process);
/* Free the memory of the pool of shared buffers, unless a buffer is in use. */
void worker_process_trim(struct worker_process *process);

/*
 * Run a job of a task, like task_run. The first job of a task opens the task in the process.
 * TASK_END closes it: afterwards the task can only be destroyed.
 *
 * The status is TASK_LOST if the process died during this job. `reason` is then, for example, "its
 * worker process was killed by SIGSEGV in `batch`", and `failed_at` is what the plugin was
 * working on. If the process died earlier, the status is TASK_LOST with an empty reason.
 */
void worker_process_run(struct worker_process *process, struct task *task, enum task_job job);

/* Kill the process. A running job then returns TASK_LOST with the reason `why`. Any thread may call
 * this. */
void worker_process_kill(struct worker_process *process, const char *why);
/* Sample the thread that runs the jobs. Any thread may call this. */
struct thread_sample worker_process_sample(struct worker_process *process);
/* Return whether SQL waits for a schema registry. Any thread may call this. */
bool worker_process_waits(const struct worker_process *process);
/* Return a number that rises with each record and callback, and set *ret_running to the running
 * callback. Any thread may call this. */
uint64_t worker_process_progress(
    const struct worker_process *process, enum task_callback *ret_running);

#endif
