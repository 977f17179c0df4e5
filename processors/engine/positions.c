/*
 * Decides where the tasks of a processor begin to read their inputs, and where a bounded run stops.
 *
 * A task reads its positions from its checkpoint. So loading a processor writes the first
 * checkpoint of each task. A task that reads everything from the start needs no checkpoint.
 */
#include "processors/engine/positions.h"

#include "processors/engine/processor.h"
#include "processors/engine/rewind.h"
#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"

/* Return the saved position in a partition, or NULL. */
static const struct task_checkpoint_input *find_saved(
    const struct task_checkpoint *checkpoint, const struct log *log)
{
    for (size_t i = 0; i < checkpoint->input_count; i++) {
        const struct task_checkpoint_input *input = &checkpoint->inputs[i];
        if (uuid_equal(input->topic, log->topic->id) && input->partition == log->partition)
            return input;
    }
    return NULL;
}

struct task_checkpoint_input positions_start(const struct processor *processor,
    const struct task_checkpoint *checkpoint, const struct log *log)
{
    const struct task_checkpoint_input *saved = find_saved(checkpoint, log);
    if (saved)
        return *saved;
    struct task_checkpoint_input start = task_checkpoint_input_new(log->start_offset);
    start.topic = log->topic->id;
    start.partition = log->partition;
    start.first_end = log->last_stable_offset; /* for MR_IN_FIRST */
    if (processor->bounded)                    /* the partition was added after the run began */
        start.stop_at = start.position;
    return start;
}

/* Return where a task without state begins to read a partition. A table is always read from its
 * start, because the task needs all of its rows. So is an internal topic, whose writer may have
 * committed before this task has. After a rewind, that topic is read from its end, because the
 * upstream processor writes its records again. */
static int64_t first_position(
    const struct processor *processor, size_t input, const struct log *log)
{
    const struct task_settings *settings = &processor->settings;
    const struct processors_load *load = processor->change->load;
    if (load && load->rewind && settings->internal[input])
        return log->high_watermark;
    if (settings->processor->inputs[input]->role != MR_IN_STREAM || settings->internal[input])
        return log->start_offset;
    if (load && load->rewind)
        return rewind_position(load->rewind, log);
    return settings->start_latest ? log->high_watermark : log->start_offset;
}

/* Replace the checkpoint's inputs with the partitions that the task will read. `first` means that
 * the task has no state. A topic that does not exist yet is left out, so the task will read it from
 * its start. */
static void set_inputs(
    const struct processor *processor, int32_t task, bool first, struct task_checkpoint *checkpoint)
{
    const struct task_settings *settings = &processor->settings;
    struct task_checkpoint_input *inputs = NULL;
    int32_t tasks = processor_task_count(processor);
    size_t count = 0, capacity = 0;
    for (size_t i = 0; i < settings->input_count; i++) {
        const struct topic *topic =
            storage_topic(processor->owner->storage, bytes_text(settings->inputs[i]));
        if (settings->processor->inputs[i]->role == MR_IN_GLOBAL)
            continue; /* checkpoints have no positions for global tables */
        for (int32_t p = 0; topic && p < topic->log_count; p++) {
            const struct log *log = topic->logs[p];
            if (!processor_task_reads(processor, tasks, task, log))
                continue;
            mem_grow(inputs, &capacity, count + 1);
            struct task_checkpoint_input *input = &inputs[count++];
            *input = positions_start(processor, checkpoint, log);
            if (first)
                input->position = first_position(processor, i, log);
            input->stop_at = processor->bounded ? log->last_stable_offset : INT64_MAX;
        }
    }
    mem_free(checkpoint->inputs);
    checkpoint->inputs = inputs;
    checkpoint->input_count = count;
}

/* Return whether the checkpoint belongs to a bounded run. */
static bool is_bounded(const struct task_checkpoint *checkpoint)
{
    bool bounded = checkpoint->finished || checkpoint->finish_at != TASK_NO_TIME;
    for (size_t i = 0; i < checkpoint->input_count; i++)
        bounded |= checkpoint->inputs[i].stop_at != INT64_MAX;
    return bounded;
}

void positions_put(const struct processor *processor, int32_t task,
    const struct task_checkpoint *checkpoint, struct write_batch *writes)
{
    struct out value = { 0 };
    char *key = runner_key(processor, task);
    task_checkpoint_write(checkpoint, &value);
    write_batch_put(writes, STORE_TASK, bytes_text(key), bytes_of(value.data, value.len));
    mem_free(key);
    out_done(&value);
}

void positions_add(const struct processor *processor, struct write_batch *writes)
{
    int32_t count = processor_task_count(processor);
    for (int32_t i = 0; i < count; i++) {
        struct task_checkpoint checkpoint;
        if (runner_read_checkpoint(processor, i, &checkpoint))
            continue; /* the checkpoint is damaged; runner_create will report this */
        bool first = !checkpoint.seq && !checkpoint.input_count;
        if ((first && processor->settings.start_latest) || processor->bounded ||
            is_bounded(&checkpoint)) {
            set_inputs(processor, i, first, &checkpoint);
            checkpoint.finished = false;
            checkpoint.finish_at = TASK_NO_TIME;
            positions_put(processor, i, &checkpoint, writes);
        }
        task_checkpoint_done(&checkpoint);
    }
}

/* ---- rewinding ------------------------------------------------------------------------------- */

static bool delete_entry(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    write_batch_put(context, STORE_TASK, key, (struct bytes){ NULL, 0 });
    return true;
}

/* Delete all records of the changelogs. */
static int empty_changelogs(const struct processor *processor, struct write_batch *writes)
{
    const struct task_settings *settings = &processor->settings;
    int r = 0;
    for (size_t i = 0; i < settings->store_count; i++) {
        const char *name = processor->targets[settings->output_count + i];
        const struct topic *topic = storage_topic(processor->owner->storage, bytes_text(name));
        for (int32_t p = 0; r == 0 && topic && p < topic->log_count; p++) {
            if (topic->logs[p]->start_offset < topic->logs[p]->high_watermark)
                r = write_batch_raise_start(writes, topic->logs[p], topic->logs[p]->high_watermark);
        }
    }
    return r;
}

/* The new checkpoints list no stores, so each store starts empty, at the end of its changelog. */
int positions_rewind(const struct processor *processor, struct write_batch *writes)
{
    char *prefix = mem_printf("%s/", processor->name);
    store_each(processor->owner->storage, STORE_TASK, bytes_text(prefix), delete_entry, writes);
    mem_free(prefix);
    int32_t count = processor_task_count(processor);
    for (int32_t i = 0; i < count; i++) {
        struct task_checkpoint checkpoint = task_checkpoint_new();
        set_inputs(processor, i, true, &checkpoint);
        positions_put(processor, i, &checkpoint, writes);
        task_checkpoint_done(&checkpoint);
    }
    return empty_changelogs(processor, writes);
}
