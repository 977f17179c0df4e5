/* Creates the task of a runner from its last checkpoint, and frees it. See runner.c. */
#include <errno.h>

#include "processors/engine/positions.h"
#include "processors/engine/processor.h"
#include "processors/engine/rescale/rescale.h"
#include "processors/engine/runner/conversions.h"
#include "processors/engine/runner/runner.h"
#include "processors/engine/state_files.h"
#include "protocol/base/mem.h"

/* Return the start and stop positions in a partition. Both are limited to the end of the log, which
 * a power cut can have shortened. */
static struct task_checkpoint_input runner_start_position(
    const struct runner *runner, const struct task_checkpoint *checkpoint, const struct log *log)
{
    struct task_checkpoint_input begin = positions_start(runner->processor, checkpoint, log);
    if (begin.stop_at != INT64_MAX && begin.stop_at > log->end_offset)
        begin.stop_at = log->end_offset;
    if (begin.position > log->end_offset) {
        platform_log(runner->owner->platform, LOG_WARNING,
            "processor '%s': %s-%d ends at offset %lld, before the committed position %lld; "
            "processing continues at the end",
            runner->processor->name, log->topic->name, log->partition, (long long)log->end_offset,
            (long long)begin.position);
        begin.position = log->end_offset;
    }
    return begin;
}

static void runner_add_input(struct runner *runner, const struct task_checkpoint *checkpoint,
    uint16_t input, struct log *log)
{
    struct task_checkpoint_input begin = runner_start_position(runner, checkpoint, log);
    bool internal = runner->processor->settings.internal[input];
    if (internal) /* its end is known only when the processor that writes it has finished */
        begin.stop_at = INT64_MAX;
    if (runner->index == TASK_GLOBAL && runner->processor->bounded) /* it has no checkpoint */
        begin.stop_at = begin.first_end;
    int64_t end = rescale_end(runner->processor, log);
    struct writers *writers =
        task_loop_add_input(&runner->loop, input, log->partition, log->topic->id, &begin);
    runner->inputs =
        mem_realloc(runner->inputs, (runner->input_count + 1) * sizeof(*runner->inputs));
    runner->inputs[runner->input_count++] = (struct runner_input){
        .runner = runner,
        .log = log,
        .waiter = { .wake = runner_log_advanced },
        .read = { .log = log, .done = runner_read_done },
        .next_offset = begin.position,
        .stop_at = begin.stop_at < end ? begin.stop_at : end,
        .writers = writers,
        .committed = begin.position,
    };
}

static void runner_add_inputs(struct runner *runner, const struct task_checkpoint *checkpoint)
{
    const struct processor *processor = runner->processor;
    const struct task_settings *settings = &processor->settings;
    for (size_t i = 0; i < settings->input_count; i++) {
        const struct topic *topic =
            storage_topic(runner->owner->storage, bytes_text(settings->inputs[i]));
        bool global = settings->processor->inputs[i]->role == MR_IN_GLOBAL;
        for (int32_t p = 0; topic && p < topic->log_count; p++) {
            if (global ? runner->index == TASK_GLOBAL
                       : processor_task_reads(
                             processor, processor->task_count, runner->index, topic->logs[p]))
                runner_add_input(runner, checkpoint, (uint16_t)i, topic->logs[p]);
        }
    }
    /* An empty list points to itself. So initialize the lists only after the last mem_realloc,
     * which may move the array. */
    for (size_t i = 0; i < runner->input_count; i++)
        list_init(&runner->inputs[i].waiter.link);
}

/* Find the changelogs that the checkpoint refers to. If the checkpoint does not have a store, the
 * store starts empty, at the end of its changelog. */
static void runner_find_changelogs(struct runner *runner, const struct task_checkpoint *checkpoint)
{
    struct task *task = runner->loop.task;
    if (runner->index == TASK_GLOBAL)
        return;
    for (size_t i = 0; i < runner->processor->settings.store_count; i++) {
        const char *name = runner->processor->targets[task_target_changelog(task, i)];
        const struct topic *topic = storage_topic(runner->owner->storage, bytes_text(name));
        struct log *log = topic ? topic_log(topic, runner->index) : NULL;
        const struct task_checkpoint_store *saved = task_checkpoint_find_store(
            checkpoint, runner->processor->settings.stores[i].decl->name);
        if (!log || (saved && !uuid_equal(saved->changelog, topic->id))) {
            runner_fail(runner,
                "its changelog '%s' was deleted, and with it the state; to start without state, "
                "unload the processor with --forget",
                name);
            return;
        }
        task_set_changelog(task, i, topic->id, saved ? saved->log_start : log->end_offset);
    }
}

int runner_read_checkpoint(
    const struct processor *processor, int32_t index, struct task_checkpoint *ret)
{
    struct bytes value;
    char *key = runner_key(processor, index); /* TASK_GLOBAL has no checkpoint */
    bool exists = store_get(processor->owner->storage, STORE_TASK, bytes_text(key), &value, NULL);
    mem_free(key);
    *ret = task_checkpoint_new();
    return exists ? task_checkpoint_read(value, ret) : 0;
}

static void runner_log(void *context, enum log_level level, const char *text)
{
    const struct runner *runner = context;
    platform_log(runner->owner->platform, level, "processor '%s'%s", runner->processor->name, text);
}

void runner_open_task(struct runner *runner)
{
    runner->announced = (struct runner_announced){ .time = TASK_NO_TIME };
    runner->slowest_time = TASK_NO_TIME;
    runner->saved_writers.len = 0;
    task_loop_init(&runner->loop, &runner->processor->settings, runner->index,
        (struct task_logger){ runner_log, runner, runner->owner->platform->clock });
    runner->loop.request->skips = runner->skips;
    runner->loop.request->skip_count = runner->skip_count;
    struct task_checkpoint checkpoint;
    int status = runner_read_checkpoint(runner->processor, runner->index, &checkpoint);
    if (status) {
        runner_fail(runner, "can't read its checkpoint: %s",
            status == -EPROTO ? "it was written by a newer version" : "it is damaged");
        checkpoint = task_checkpoint_new();
    }
    runner_add_inputs(runner, &checkpoint);
    runner_restore_writers(runner);
    runner_find_changelogs(runner, &checkpoint);
    if (runner->state == RUNNER_STARTING && task_apply_checkpoint(runner->loop.task, &checkpoint))
        runner_fail(runner, "%s", runner->loop.result->reason);
    state_files_assign(runner->processor, runner->loop.task);
    conversions_begin(runner);
    runner->committed_counters = runner->loop.result->progress.counters;
    runner->committed_watermark = runner->loop.result->progress.watermark;
    runner->submitted_due = runner->committed_due = INT64_MAX;
    task_checkpoint_done(&checkpoint);
}

void runner_close_task(struct runner *runner)
{
    for (size_t i = 0; i < runner->input_count; i++) {
        for (size_t j = 0; j < runner->inputs[i].chunk_count; j++) {
            mem_free(runner->inputs[i].chunks[j].aborted.offsets);
            buffer_unref(runner->inputs[i].chunks[j].buffer);
        }
    }
    mem_free(runner->inputs);
    runner->inputs = NULL;
    runner->input_count = 0;
    runner->metric_count = 0; /* the task owns the names */
    runner->restoring = 0;
    runner->restore_log = NULL;
    runner->restore_next = runner->restore_end = 0;
    task_loop_done(&runner->loop);
}
