/*
 * Starts and stops the workers of a processor. The first worker starts while the processor is
 * opened, and makes the first call of `create`. Further workers start when the number of tasks is
 * known, and each starts its worker process only with its first job. So nothing here blocks the
 * loop.
 */
#include <sched.h>
#include <string.h>

#include "processors/engine/runner/runner.h"
#include "processors/plugin/module.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum { QUERY_WORKERS_MAX = 8 };

int processor_start_worker(struct processor *processor, struct processor_worker *worker)
{
    struct workers *workers = processor->owner->workers;
    return workers->start(workers, processor->name, &worker->thread);
}

/* ---- ending a worker ------------------------------------------------------------------------- */

struct process_end {
    struct work_job job;
    struct worker_process *process;
};

static void process_end_run(struct work_job *job)
{
    worker_process_destroy(container_of(job, struct process_end, job)->process);
}

static void process_end_done(struct work_job *job)
{
    mem_free(container_of(job, struct process_end, job));
}

/* End a worker process. The kernel takes long to free the memory of a large process, so this is
 * done in the work pool. While the broker is stopping it is done at once, because no client can be
 * delayed. */
static void end_process(struct processors *owner, struct worker_process *process)
{
    if (!process)
        return;
    if (owner->stopping) {
        worker_process_destroy(process);
        return;
    }
    struct process_end *end = mem_alloc(sizeof(*end));
    *end = (struct process_end){ { .run = process_end_run, .done = process_end_done }, process };
    work_submit(owner->platform->work, &end->job);
}

static void end_last_worker(struct processor *processor)
{
    struct processor_worker *worker = &processor->workers[--processor->worker_count];
    if (worker->thread)
        processor->owner->workers->stop(processor->owner->workers, worker->thread);
    end_process(processor->owner, worker->process);
}

void processor_free_workers(struct processor *processor)
{
    while (processor->worker_count)
        end_last_worker(processor);
    mem_free(processor->workers);
    processor->workers = NULL;
}

/* ---- the number of workers ------------------------------------------------------------------- */

static int add_worker(struct processor *processor)
{
    struct processor_worker *worker = &processor->workers[processor->worker_count];
    const struct worker_process *first = processor->workers[0].process;
    *worker = (struct processor_worker){ 0 };
    int r = first ? worker_process_copy(first, &worker->process) : 0;
    if (r == 0)
        r = processor_start_worker(processor, worker);
    if (r)
        end_process(processor->owner, worker->process);
    else
        processor->worker_count++;
    return r;
}

/* Return the setting `workers`. By default, a bounded run uses all cores. So does a query, up to
 * QUERY_WORKERS_MAX, because each worker takes memory even while it is idle. */
static size_t wanted_workers(const struct processor *processor, size_t tasks)
{
    size_t wanted = (size_t)processor->settings.workers;
    cpu_set_t cores;
    if (wanted == 0 && (processor->bounded || module_planned_tasks(processor->declaration)) &&
        sched_getaffinity(0, sizeof(cores), &cores) == 0) {
        wanted = (size_t)CPU_COUNT(&cores);
        wanted = processor->bounded || wanted < QUERY_WORKERS_MAX ? wanted : QUERY_WORKERS_MAX;
    }
    if (wanted > SETTINGS_WORKERS_MAX)
        wanted = SETTINGS_WORKERS_MAX;
    if (wanted > tasks)
        wanted = tasks;
    return wanted ? wanted : 1;
}

void processor_set_workers(struct processor *processor, size_t tasks)
{
    size_t wanted = wanted_workers(processor, tasks);
    while (processor->worker_count > wanted)
        end_last_worker(processor);
    processor->workers = mem_realloc(processor->workers, wanted * sizeof(*processor->workers));
    int r = 0;
    while (r == 0 && processor->worker_count < wanted)
        r = add_worker(processor);
    for (size_t i = 0; i < processor->worker_count; i++) { /* the array is at its final address */
        list_init(&processor->workers[i].restoring_first);
        list_init(&processor->workers[i].restoring);
    }
    if (r)
        platform_log(processor->owner->platform, LOG_WARNING,
            "processor '%s' runs with %zu of %zu workers: can't start another one: %s",
            processor->name, processor->worker_count, wanted, c_strerror(-r));
}

/* ---- jobs ------------------------------------------------------------------------------------ */

struct processor_worker *processor_worker(
    const struct processor *processor, const struct task *task)
{
    size_t i = 0;
    if (task_index(task) != TASK_GLOBAL)
        return &processor->workers[(size_t)task_index(task) % processor->worker_count];
    while (i + 1 < processor->worker_count &&
           !(processor->workers[i].globals && processor->workers[i].globals->loop.task == task))
        i++;
    return &processor->workers[i];
}

void processor_run_task(struct processor *processor, struct task *task, enum task_job job)
{
    struct worker_process *process = processor_worker(processor, task)->process;
    if (process)
        worker_process_run(process, task, job);
    else
        processor->owner->config.run_task(task, job);
}

struct buffer_pool *processor_buffers(const struct processor *processor, const struct task *task)
{
    struct worker_process *process = processor_worker(processor, task)->process;
    return process ? worker_process_buffers(process) : NULL;
}

void processor_trim_buffers(const struct processor *processor, const struct task *task)
{
    struct worker_process *process = processor_worker(processor, task)->process;
    if (process)
        worker_process_trim(process);
}

uint64_t processor_progress(
    const struct processor *processor, const struct task *task, int *ret_callback)
{
    const struct worker_process *process = processor_worker(processor, task)->process;
    if (process) {
        enum task_callback running;
        uint64_t progress = worker_process_progress(process, &running);
        *ret_callback = (int)running;
        return progress;
    }
    *ret_callback = atomic_load_explicit(&task_stage(task)->running, memory_order_relaxed);
    return atomic_load_explicit(&task_stage(task)->progress, memory_order_relaxed);
}
