/*
 * Follows the times of the tasks that write the internal topics which a runner reads (writers.h),
 * and deletes the records that all readers have processed.
 *
 * The times are stored with each write batch, in STORE_TASK under the key of the checkpoint and
 * "/writers":
 *
 *     u8 version | for each internal input: uuid topic | u32 partition | writers_save
 */
#include <errno.h>
#include <string.h>

#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum { WRITERS_VERSION = 1, INPUT_HEAD_SIZE = 20 };

static char *writers_key(const struct runner *runner)
{
    return mem_printf("%s/%d/writers", runner->processor->name, runner->index);
}

/* ---- saving and restoring -------------------------------------------------------------------- */

/* Return the input that reads a partition of an internal topic, or NULL. */
static struct runner_input *find_input(
    const struct runner *runner, const uint8_t *topic, int32_t partition)
{
    for (size_t i = 0; i < runner->input_count; i++) {
        struct runner_input *input = &runner->inputs[i];
        if (input->writers && memcmp(input->log->topic->id.b, topic, 16) == 0 &&
            input->log->partition == partition)
            return input;
    }
    return NULL;
}

void runner_restore_writers(struct runner *runner)
{
    struct bytes from;
    char *key = writers_key(runner);
    bool exists = store_get(runner->owner->storage, STORE_TASK, bytes_text(key), &from, NULL);
    mem_free(key);
    if (!exists || from.len < 1 || from.data[0] != WRITERS_VERSION)
        return; /* windows stay open until all writers have sent a new watermark */
    from = bytes_of(from.data + 1, from.len - 1);
    while (from.len > INPUT_HEAD_SIZE) {
        struct writers writers = { 0 };
        struct runner_input *input =
            find_input(runner, from.data, (int32_t)le_get32(from.data + 16));
        from = bytes_of(from.data + INPUT_HEAD_SIZE, from.len - INPUT_HEAD_SIZE);
        if (!writers_restore(&writers, &from))
            return;
        if (input) {
            writers_done(input->writers);
            *input->writers = writers;
        } else {
            writers_done(&writers);
        }
    }
}

void runner_save_writers(struct runner *runner)
{
    struct out value = { 0 };
    *out_add(&value, 1) = WRITERS_VERSION;
    for (size_t i = 0; i < runner->input_count; i++) {
        const struct runner_input *input = &runner->inputs[i];
        if (!input->writers)
            continue;
        writers_pass(input->writers, runner->loop.result->progress.inputs[i].position);
        out_bytes(&value, input->log->topic->id.b, 16);
        le_put32(out_add(&value, 4), (uint32_t)input->log->partition);
        writers_save(input->writers, &value);
    }
    struct out *saved = &runner->saved_writers;
    if (value.len > 1 &&
        !bytes_equal(bytes_of(saved->data, saved->len), bytes_of(value.data, value.len))) {
        char *key = writers_key(runner);
        write_batch_put(
            &runner->writes, STORE_TASK, bytes_text(key), bytes_of(value.data, value.len));
        mem_free(key);
        saved->len = 0;
        out_bytes(saved, value.data, value.len);
    }
    out_done(&value);
}

/* ---- following the writers ------------------------------------------------------------------- */

/* Return the processor that writes an internal input, or NULL if it is not loaded. */
static const struct processor *find_writer(const struct runner_input *input)
{
    list_foreach (node, &input->runner->owner->processors) {
        const struct processor *other = list_entry(node, struct processor, link);
        for (size_t i = 0; other->has_settings && i < other->settings.output_count; i++) {
            if (strcmp(other->settings.outputs[i], input->log->topic->name) == 0 &&
                other->settings.processor->outputs[i]->flags & MR_TOPIC_INTERNAL)
                return other;
        }
    }
    return NULL;
}

bool runner_read_watermarks(struct runner_input *input, const struct buffer *buffer)
{
    return input->writers && !writers_read(input->writers, buffer_bytes(buffer));
}

bool runner_is_consumed(const struct runner_input *input)
{
    size_t index = (size_t)(input - input->runner->inputs);
    return !input->chunk_count && !task_chunks_held(input->runner->loop.task, index) &&
           input->next_offset >= input->log->last_stable_offset;
}

void runner_wake_stopped_writers(const struct runner_input *input)
{
    struct writers *writers = input->writers;
    const struct processor *processor = NULL;
    for (size_t i = 0; i < writers->count; i++) {
        if (!writers->all[i].idle && !writers->all[i].silent)
            continue;
        processor = processor ? processor : find_writer(input);
        const struct runner *runner =
            processor && i < processor->runner_count ? processor->runners[i] : NULL;
        if (!runner || !runner_is_restored(runner->state))
            writers->all[i].idle = writers->all[i].silent = false;
    }
}

bool runner_writer_has_finished(const struct runner_input *input)
{
    const struct processor *writer = find_writer(input);
    return writer && runs_has_finished(writer);
}

/* ---- deleting processed records -------------------------------------------------------------- */

/* Return the position up to which a processor has committed the records of a partition. Returns
 * INT64_MAX if it does not read the partition, and 0 if it is not running. */
static int64_t committed_position(const struct processor *processor, const struct log *log)
{
    bool reads = false;
    for (size_t i = 0; i < processor->settings.input_count; i++)
        reads |= strcmp(processor->settings.inputs[i], log->topic->name) == 0;
    if (!reads)
        return processor->has_settings ? INT64_MAX : 0;
    size_t count = processor->runner_count;
    const struct runner *runner = count ? processor->runners[(size_t)log->partition % count] : NULL;
    for (size_t i = 0; runner && i < runner->input_count; i++) {
        if (runner->inputs[i].log == log)
            return runner->inputs[i].committed;
    }
    return 0;
}

int64_t runner_read_by_others(const struct runner *runner, const struct log *log)
{
    int64_t lowest = INT64_MAX;
    list_foreach (node, &runner->owner->processors) {
        const struct processor *other = list_entry(node, struct processor, link);
        if (other == runner->processor || !other->instance ||
            strcmp(other->instance, runner->processor->instance) != 0)
            continue;
        int64_t position = committed_position(other, log);
        lowest = position < lowest ? position : lowest;
    }
    return lowest;
}

void runner_trim_inputs(struct runner *runner)
{
    for (size_t i = 0; i < runner->input_count; i++) {
        struct log *log = runner->inputs[i].log;
        int64_t position = runner->loop.result->progress.inputs[i].position;
        if (!runner->inputs[i].writers || position - log->start_offset < RUNNER_TRIM_RECORDS)
            continue;
        int64_t others = runner_read_by_others(runner, log);
        position = others < position ? others : position;
        if (position - log->start_offset < RUNNER_TRIM_RECORDS)
            continue;
        int error = write_batch_raise_start(&runner->writes, log, position);
        if (error) /* harmless: the topic only has more records than necessary */
            platform_log(runner->owner->platform, LOG_DEBUG,
                "processor '%s': can't delete the start of '%s': %s", runner->processor->name,
                log->topic->name, c_strerror(-error));
    }
}
