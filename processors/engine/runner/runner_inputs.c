/* Reads the inputs of a runner ahead, and finds out which inputs are active. See runner.c. */
#include <errno.h>
#include <string.h>

#include "processors/engine/rescale/rescale.h"
#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

int64_t runner_input_end(const struct runner_input *input)
{
    int64_t stable = input->log->last_stable_offset;
    return input->stop_at < stable ? input->stop_at : stable;
}

/* ---- reading --------------------------------------------------------------------------------- */

int64_t runner_chunk_end(const struct buffer *buffer)
{
    int64_t end = -1;
    return batch_run_end(buffer_bytes(buffer), &end) == BATCH_END ? end : -1;
}

void runner_read_failed(struct runner *runner, const struct log *log, int64_t offset, int status)
{
    if (status == -ENOENT)
        runner_fail(runner, "topic '%s' was deleted", log->topic->name);
    else
        runner_fail(runner, "can't read %s-%d at offset %lld: %s", log->topic->name, log->partition,
            (long long)offset, c_strerror(-status));
}

static void runner_add_chunk(struct runner_input *input, struct buffer *buffer)
{
    int64_t end = runner_chunk_end(buffer);
    if (input->next_offset < input->log->start_offset) {
        /* These records were deleted during the read, and with them the list of their aborted
         * transactions. So drop the buffer. */
        buffer_unref(buffer);
        return;
    }
    if (end <= input->next_offset) {
        buffer_unref(buffer);
        runner_read_failed(input->runner, input->log, input->next_offset, -EBADMSG);
        return;
    }
    if (runner_read_watermarks(input, buffer)) {
        buffer_unref(buffer);
        input->next_offset = end;
        return;
    }
    struct task_chunk *chunk = &input->chunks[input->chunk_count++];
    *chunk = (struct task_chunk){ .buffer = buffer, .end_offset = end };
    chunk->aborted.count =
        log_aborted_batches(input->log, buffer_bytes(buffer), &chunk->aborted.offsets);
    input->next_offset = end;
    input->runner->loop.step_needed = true;
}

static size_t runner_read_size(const struct runner *runner)
{
    size_t share = RUNNER_INPUT_BYTES / (RUNNER_CHUNKS * runner->input_count);
    size_t max = RUNNER_READ_BYTES_ALL / (size_t)runner->processor->task_count;
    max = max > RUNNER_READ_BYTES_MAX ? RUNNER_READ_BYTES_MAX : max;
    max = max < RUNNER_READ_BYTES ? RUNNER_READ_BYTES : max;
    if (share > max)
        return max;
    return share < RUNNER_READ_BYTES_MIN ? RUNNER_READ_BYTES_MIN : share;
}

/* Queue the chunk of a successful read, and advance next_offset. */
static void runner_add_read(struct runner_input *input)
{
    if (input->read.buffer)
        runner_add_chunk(input, input->read.buffer);
    else /* compaction has removed all batches of this range */
        input->next_offset = input->read.end_offset;
}

void runner_read_ahead(struct runner_input *input)
{
    struct runner *runner = input->runner;
    size_t bytes = runner_read_size(runner);
    while (runner->state == RUNNER_RUNNING && !input->reading &&
           input->chunk_count < RUNNER_CHUNKS &&
           task_loop_has_room(
               &runner->loop, (size_t)(input - runner->inputs), RUNNER_CHUNKS * bytes) &&
           input->next_offset < runner_input_end(input)) {
        if (input->next_offset < input->log->start_offset) {
            input->next_offset = input->log->start_offset;
            continue;
        }
        input->read.offset = input->next_offset;
        input->read.end_offset = runner_input_end(input);
        input->read.max_bytes = bytes;
        input->read.at_least_one = true;
        input->read.buffers = processor_buffers(runner->processor, runner->loop.task);
        int status = log_read(runner->owner->storage, &input->read);
        if (status == -EINPROGRESS) {
            input->reading = true;
        } else if (status == -ENOMEM) {
            runner_set_timer(runner, runner_now_ns(runner) + RUNNER_NO_MEMORY_MS * CLOCK_NS_PER_MS);
            return;
        } else if (status) {
            runner_read_failed(runner, input->log, input->next_offset, status);
        } else {
            runner_add_read(input);
        }
    }
}

void runner_read_done(struct log_read *read, int status)
{
    struct runner_input *input = container_of(read, struct runner_input, read);
    struct runner *runner = input->runner;
    input->reading = false;
    if (status == -ENOMEM)
        runner_set_timer(runner, runner_now_ns(runner) + RUNNER_NO_MEMORY_MS * CLOCK_NS_PER_MS);
    else if (status && status != -ERANGE) /* -ERANGE: the records were deleted during the read */
        runner_read_failed(runner, input->log, input->next_offset, status);
    else if (!status)
        runner_add_read(input);
    runner_continue(runner);
}

void runner_log_advanced(struct log_waiter *waiter, struct log *log)
{
    struct runner_input *input = container_of(waiter, struct runner_input, waiter);
    if (log->topic->deleted)
        runner_fail(input->runner, "topic '%s' was deleted", log->topic->name);
    else if (input->runner->state == RUNNER_RESTORING)
        runner_hurry_restore(input->runner);
    else
        runner_continue(input->runner);
}

/* ---- active inputs and time ------------------------------------------------------------------ */

/* Let the task skip records that were deleted before they were processed. */
static void runner_skip_deleted(struct runner *runner, size_t index, int64_t position)
{
    const struct log *log = runner->inputs[index].log;
    int64_t *skip_to = &runner->loop.request->inputs[index].skip_to;
    if (log->start_offset <= position || log->start_offset <= *skip_to)
        return;
    deleted_input_add(runner->processor, log, position);
    *skip_to = log->start_offset;
}

static void runner_update_input(struct runner *runner, size_t index)
{
    const struct runner_input *input = &runner->inputs[index];
    int64_t position = runner->loop.result->progress.inputs[index].position;
    int64_t end = runner_input_end(input);
    struct input_reading reading = { input->next_offset, input->chunk_count > 0,
        input->next_offset < end };
    /* The writers of an internal topic say themselves whether they are idle. */
    reading.pending = !input->writers && end < input->stop_at && end < input->log->end_offset;
    if (position < input->stop_at)
        runner_skip_deleted(runner, index, position);
    else
        reading.next_offset = position; /* skip nothing after the end */
    bool skips = task_loop_update_input(&runner->loop, index, reading);
    if (input->writers) { /* skipped watermark messages need no step */
        runner_wake_stopped_writers(input);
        runner->loop.inputs[index].ended =
            input->next_offset >= input->stop_at ||
            (runner->processor->bounded && runner_writer_has_finished(input));
        task_loop_await_writers(&runner->loop, index);
        return;
    }
    runner->loop.step_needed |= skips;
    runner->loop.inputs[index].consumed =
        !reading.queued && position >= end; /* `end` can be stop_at */
}

/* Return whether the run is bounded and all records of all inputs are processed. */
static bool runner_has_ended(const struct runner *runner)
{
    const struct rescale *rescale = runner->processor->rescale;
    bool ended = runner->processor->bounded && !(rescale && rescale->required);
    for (size_t i = 0; ended && i < runner->input_count; i++) {
        const struct runner_input *input = &runner->inputs[i];
        ended = runner->loop.inputs[i].consumed &&
                (!input->writers || runner_writer_has_finished(input));
    }
    return ended;
}

/* Free the memory shared with the worker process once all inputs have been quiet for idle.ms. */
static void runner_trim_buffers(struct runner *runner, int64_t now)
{
    const struct buffer_pool *buffers = processor_buffers(runner->processor, runner->loop.task);
    if (!buffers || !buffers->region_used)
        return;
    int64_t silence_ns = activity_silence_ns(&runner->loop);
    if (now >= silence_ns)
        processor_trim_buffers(runner->processor, runner->loop.task);
    else
        runner_set_timer(runner, silence_ns);
}

void runner_update_idle(struct runner *runner, int64_t now)
{
    struct task_loop *loop = &runner->loop;
    int64_t wall_ms = clock_wall_ms(runner->owner->platform->clock);
    for (size_t i = 0; i < runner->input_count; i++)
        runner_update_input(runner, i);
    runner_set_timer(runner, activity_wall_timer(loop, now, wall_ms));
    if (rescale_align(runner))
        return;
    if (runner->processor->bounded) {
        loop->request->finish = runner->index != TASK_GLOBAL && runner_has_ended(runner);
        loop->step_needed |= loop->request->finish;
        activity_update_bounded(loop);
        return;
    }
    runner_set_timer(runner, activity_update(loop, now, wall_ms));
    runner_trim_buffers(runner, now);
}
