/*
 * Restores the state of a runner from its changelogs. See runner.c.
 *
 * A large state takes long to restore, and several runners share one worker. So the runners
 * restore their states one after the other, and each starts to process records as soon as its own
 * state is complete. Runners whose inputs have records come first. Each runner reads one chunk
 * ahead, so the worker does not wait for the disk.
 */
#include <errno.h>

#include "processors/engine/runner/globals.h"
#include "processors/engine/runner/runner.h"
#include "protocol/base/numbers.h"

static struct processor_worker *worker_of(const struct runner *runner)
{
    return processor_worker(runner->processor, runner->loop.task);
}

/* ---- reading --------------------------------------------------------------------------------- */

static void keep_chunk(struct runner *runner, struct buffer *buffer)
{
    int64_t end = runner_chunk_end(buffer);
    if (end <= runner->restore_next) {
        buffer_unref(buffer);
        runner_read_failed(runner, runner->restore_log, runner->restore_next, -EBADMSG);
        return;
    }
    runner->restore_chunk = buffer;
    runner->restore_next = end;
}

static void chunk_read(struct runner *runner, int status)
{
    if (status || !runner->restore_read.buffer)
        runner_read_failed(
            runner, runner->restore_log, runner->restore_next, status ? status : -EBADMSG);
    else
        keep_chunk(runner, runner->restore_read.buffer);
}

static void chunk_read_later(struct log_read *read, int status)
{
    struct runner *runner = container_of(read, struct runner, restore_read);
    runner->restore_reading = false;
    chunk_read(runner, status);
    runner_restore_others(runner);
}

/* Read the next chunk of the changelog, unless one waits already. */
static void read_chunk(struct runner *runner)
{
    if (runner->restore_chunk || runner->restore_reading ||
        runner->restore_next >= runner->restore_end)
        return;
    runner->restore_read = (struct log_read){
        .log = runner->restore_log,
        .offset = runner->restore_next,
        .end_offset = runner->restore_end,
        .max_bytes = RUNNER_READ_BYTES,
        .at_least_one = true,
        .buffers = processor_buffers(runner->processor, runner->loop.task),
        .done = chunk_read_later,
    };
    int status = log_read(runner->owner->storage, &runner->restore_read);
    if (status == -EINPROGRESS)
        runner->restore_reading = true;
    else
        chunk_read(runner, status);
}

/* ---- turns ----------------------------------------------------------------------------------- */

/* Submit a restore job for the first runner that has a chunk ready. Returns false if none has. */
static bool submit_first(struct processor_worker *worker, const struct list *runners)
{
    list_foreach (node, runners) {
        struct runner *runner = list_entry(node, struct runner, restore_link);
        struct buffer *chunk = runner->restore_chunk;
        if (!chunk || runner->job_running)
            continue;
        runner->restore_chunk = NULL;
        struct aborted_batches aborted; /* `millrace mirror` writes changelogs in transactions */
        aborted.count =
            log_aborted_batches(runner->restore_log, buffer_bytes(chunk), &aborted.offsets);
        task_add_changelog_chunk(runner->loop.task, runner->restoring,
            (struct task_chunk){ chunk, runner->restore_next, aborted });
        worker->restorer = runner;
        runner_submit(runner, TASK_RESTORE);
        read_chunk(runner);
        return true;
    }
    return false;
}

void runner_restore_others(const struct runner *runner)
{
    struct processor_worker *worker = worker_of(runner);
    if (!worker->restorer && !submit_first(worker, &worker->restoring_first))
        (void)submit_first(worker, &worker->restoring);
}

void runner_hurry_restore(struct runner *runner)
{
    if (runner->restore_hurries || list_empty(&runner->restore_link))
        return;
    runner->restore_hurries = true;
    list_remove(&runner->restore_link);
    list_append(&worker_of(runner)->restoring_first, &runner->restore_link);
}

void runner_cancel_restore(struct runner *runner)
{
    if (runner->restore_reading)
        log_read_cancel(&runner->restore_read);
    runner->restore_reading = false;
    buffer_unref(runner->restore_chunk);
    runner->restore_chunk = NULL;
    list_remove(&runner->restore_link);
}

/* ---- from the start to the end of a restore -------------------------------------------------- */

/* Find the next store whose changelog has records to restore. Returns false if there is none, or if
 * the runner has failed. */
static bool find_next_store(struct runner *runner)
{
    struct task *task = runner->loop.task;
    for (; runner->restoring < runner->processor->settings.store_count; runner->restoring++) {
        const char *name =
            runner->processor->targets[task_target_changelog(task, runner->restoring)];
        const struct topic *topic = storage_topic(runner->owner->storage, bytes_text(name));
        runner->restore_log = topic ? topic_log(topic, runner->index) : NULL;
        if (!runner->restore_log) {
            runner_fail(runner, "its changelog '%s' was deleted", name);
            return false;
        }
        int64_t from = int64_max(task_result(task)->progress.stores[runner->restoring].log_start,
            task_result(task)->restored_to[runner->restoring]);
        runner->restore_next =
            from > runner->restore_log->start_offset ? from : runner->restore_log->start_offset;
        runner->restore_end = runner->restore_log->end_offset;
        if (runner->restore_next < runner->restore_end)
            return true;
    }
    return false;
}

static void run(struct runner *runner)
{
    list_remove(&runner->restore_link);
    runner_move(runner, RUNNER_RUNNING);
    runner->loop.step_needed = true;
    runner_continue(runner);
}

/* Read the next chunk of a changelog, continue with the next store, or start to process records. */
static void continue_restore(struct runner *runner)
{
    bool read_all = !runner->restore_chunk && !runner->restore_reading &&
                    runner->restore_next >= runner->restore_end;
    if (read_all) {
        runner->restoring += runner->restore_log != NULL;
        if (!find_next_store(runner) && runner->state == RUNNER_RESTORING)
            run(runner);
    }
    if (runner->state == RUNNER_RESTORING)
        read_chunk(runner);
}

void runner_restore_job_done(struct runner *runner)
{
    if (worker_of(runner)->restorer == runner)
        worker_of(runner)->restorer = NULL;
    if (runner->state == RUNNER_RESTORING) { /* it may have failed during the job */
        if (runner->loop.result->status == TASK_LOST)
            runner_lost(runner);
        else if (runner->loop.result->status == TASK_FAILED)
            runner_fail(runner, "%s", runner->loop.result->reason);
        else if (!runner->stopping)
            continue_restore(runner);
    }
    runner_restore_others(runner);
}

void runner_start_restore(struct runner *runner)
{
    struct processor_worker *worker = worker_of(runner);
    runner_move(runner, RUNNER_RESTORING);
    runner->restore_hurries = false;
    for (size_t i = 0; i < runner->input_count; i++) {
        const struct runner_input *input = &runner->inputs[i];
        log_wait(runner->inputs[i].log, &runner->inputs[i].waiter);
        runner->restore_hurries |= input->next_offset < runner_input_end(input);
    }
    if (runner->index == TASK_GLOBAL) {
        run(runner);
        return;
    }
    list_append(runner->restore_hurries ? &worker->restoring_first : &worker->restoring,
        &runner->restore_link);
    if (task_checkpoint_has_files(&runner->loop.result->progress))
        runner_submit(runner, TASK_RESTORE); /* opens the files */
    else
        continue_restore(runner);
    runner_restore_others(runner);
}

void runner_start(struct runner *runner)
{
    if (runner->state == RUNNER_STARTING && !runner_finish_journal(runner) &&
        !globals_delay(runner))
        runner_start_restore(runner);
}
