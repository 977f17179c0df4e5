/* See state_files.h. */
#include "processors/engine/state_files.h"

#include "processors/engine/runner/globals.h"
#include "processors/engine/runner/runner.h"
#include "processors/isolation/worker_process.h"
#include "processors/state/disk/disk_files.h"
#include "protocol/base/mem.h"

static char *state_directory(const struct processors *owner)
{
    return mem_printf("%s/state", owner->config.dir ? owner->config.dir : owner->plugin_dir);
}

/* ---- deleting -------------------------------------------------------------------------------- */

struct removal {
    struct work_job job;
    char *path;
};

static void removal_run(struct work_job *job)
{
    /* The next removal tries again. */
    (void)!disk_files_remove(container_of(job, struct removal, job)->path);
}

static void removal_done(struct work_job *job)
{
    struct removal *removal = container_of(job, struct removal, job);
    mem_free(removal->path);
    mem_free(removal);
}

/* Move a directory out of the way, and delete it in the work pool, because that can take long. */
static void discard(const struct processors *owner, const char *path)
{
    if (!disk_files_exist(path))
        return;
    char *state = state_directory(owner);
    struct removal *removal = mem_alloc(sizeof(*removal));
    *removal = (struct removal){ { .run = removal_run, .done = removal_done },
        mem_printf("%s/deleted", state) };
    char *to = mem_printf(
        "%s/%016llx", removal->path, (unsigned long long)random_u64(owner->platform->random));
    if (disk_files_create(removal->path) || disk_files_move(path, to))
        (void)!disk_files_remove(path);
    work_submit(owner->platform->work, &removal->job);
    mem_free(to);
    mem_free(state);
}

static char *processor_directory(const struct processor *processor)
{
    char *state = state_directory(processor->owner);
    char *path = mem_printf("%s/%s.tasks", state, processor->name);
    mem_free(state);
    return path;
}

void state_files_delete(const struct processor *processor)
{
    char *path = processor_directory(processor);
    discard(processor->owner, path);
    mem_free(path);
}

/* ---- tasks ----------------------------------------------------------------------------------- */

void state_files_assign(const struct processor *processor, struct task *task)
{
    size_t workers = processor->worker_count;
    const struct worker_process *process = processor_worker(processor, task)->process;
    char *directory = processor_directory(processor);
    char *path = task_index(task) == TASK_GLOBAL
                     ? mem_printf("%s/global-%td", directory,
                           processor_worker(processor, task) - processor->workers)
                     : mem_printf("%s/%d", directory, task_index(task));
    if (!task_checkpoint_has_files(&task_result(task)->progress))
        discard(processor->owner, path);
    const struct task_disk disk = {
        .path = path,
        .tasks = (uint32_t)(((size_t)processor->task_count + workers - 1) / workers) +
                 globals_exist(processor),
        .memory_max = process ? worker_process_memory_max(process) : 0,
        .seed = (uint64_t)clock_monotonic_ns(processor->owner->platform->clock),
    };
    task_use_disk(task, &disk);
    mem_free(path);
    mem_free(directory);
}
