/*
 * Reads the global tables (MR_IN_GLOBAL) of a processor. See globals.h.
 *
 * The tasks of a worker share a thread, so they can share tables without locks. The task that reads
 * these tables has no state of its own: it begins at the start of the topics whenever its worker
 * process starts. The worker's other tasks wait until it has read all that the topics had then.
 *
 * A worker process can die while the reading task is idle. So before another task starts, the
 * reading task runs a step. This step fails if the process has died.
 */
#include "processors/engine/runner/globals.h"

#include "processors/engine/runner/runner.h"

bool globals_exist(const struct processor *processor)
{
    const mr_in_decl *const *inputs = processor->settings.processor->inputs;
    for (size_t i = 0; inputs[i]; i++) {
        if (inputs[i]->role == MR_IN_GLOBAL)
            return true;
    }
    return false;
}

void globals_start(struct processor *processor)
{
    for (size_t i = 0; i < processor->worker_count && globals_exist(processor); i++) {
        processor->workers[i].globals = runner_create(processor, TASK_GLOBAL);
        runner_start(processor->workers[i].globals);
    }
}

static struct processor_worker *worker_of(const struct runner *runner)
{
    return processor_worker(runner->processor, runner->loop.task);
}

bool globals_delay(struct runner *runner)
{
    struct runner *globals = worker_of(runner)->globals;
    if (!globals || globals == runner)
        return false;
    if (globals->state == RUNNER_FAILED)
        runner_fail(runner, "%s", globals->reason);
    globals->loop.step_needed = true;
    runner_continue(globals);
    return true;
}

/* Let the runners that wait for the tables restore their state. */
static void start_waiting(const struct runner *globals)
{
    struct processor *processor = globals->processor;
    for (size_t i = 0; i < processor->runner_count; i++) {
        struct runner *runner = processor->runners[i];
        if (runner->state != RUNNER_STARTING || runner->commit != COMMIT_IDLE ||
            worker_of(runner)->globals != globals)
            continue;
        task_use_global(runner->loop.task, globals->loop.task);
        runner_start_restore(runner);
    }
}

void globals_step_done(struct runner *globals)
{
    if (task_loop_has_read_tables(&globals->loop))
        start_waiting(globals);
    runner_continue(globals);
}

void globals_failed(const struct runner *globals)
{
    struct processor *processor = globals->processor;
    for (size_t i = 0; i < processor->runner_count; i++) {
        struct runner *runner = processor->runners[i];
        if (worker_of(runner)->globals == globals)
            runner_fail(runner, "%s", globals->reason);
    }
}

size_t globals_stop(struct processor *processor)
{
    size_t count = 0;
    for (size_t i = 0; i < processor->worker_count; i++)
        count += processor->workers[i].globals && !processor->workers[i].globals->stopping;
    processor->runners_left += count;
    for (size_t i = 0; count && i < processor->worker_count; i++)
        runner_stop(processor->workers[i].globals);
    return count;
}

void globals_free(struct processor *processor)
{
    for (size_t i = 0; i < processor->worker_count; i++) {
        runner_free(processor->workers[i].globals);
        processor->workers[i].globals = NULL;
    }
}
