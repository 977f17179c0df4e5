/* What the owner of a task can read and set. See task.h and proxy.h. */
#include "processors/task/proxy.h"
#include "processors/task/task_internal.h"
#include "protocol/base/mem.h"

/* ---- the request and the result -------------------------------------------------------------- */

struct task_request *task_request(struct task *task)
{
    return &task->request;
}

const struct task_result *task_result(const struct task *task)
{
    return &task->result;
}

struct task_result *task_edit_result(struct task *task)
{
    return &task->result;
}

void task_result_clear(struct task_result *result)
{
    result->status = TASK_IDLE;
    result->reason[0] = '\0';
    result->failed_at = (struct task_place){ .offset = -1 };
    result->more = result->not_started = result->items_skipped = result->files_failed = false;
    if (result->sealed.len > TASK_KEPT_BYTES_MAX)
        out_done(&result->sealed);
    result->sealed.len = result->checkpoint.len = 0;
    result->batch_count = 0;
    for (size_t i = 0; i < result->line_count; i++)
        mem_free(result->lines[i].text);
    result->line_count = 0;
    result->lines_lost = 0;
}

/* ---- inputs and chunks ----------------------------------------------------------------------- */

void task_seek(struct task *task, size_t input, int64_t position)
{
    input_reader_init(&task->inputs[input].reader, position);
    task->result.progress.inputs[input].position = position;
    task_set_pending(task, input, bytes_of(NULL, 0));
}

void task_set_pending(struct task *task, size_t input, struct bytes saved)
{
    if (saved.len || task->pending.slot == input) {
        task->result.progress.inputs[task->pending.slot].pending = bytes_of(NULL, 0);
        task_pending_set(&task->pending, input, saved);
    }
    task->result.progress.inputs[input].pending = bytes_of(task->pending.saved.data, saved.len);
}

size_t task_find_input(const struct task *task, const struct task_place *place)
{
    for (size_t i = 0; i < task->input_count; i++) {
        if (task->inputs[i].input == place->input && task->inputs[i].partition == place->partition)
            return i;
    }
    return SIZE_MAX;
}

struct partition_clock task_input_clock(const struct task *task, size_t input)
{
    struct partition_clock clock = task->result.progress.inputs[input].time.clock;
    if (task->inputs[input].internal)
        clock.time = task->request.inputs[input].time;
    return clock;
}

struct input_reader *task_reader(struct task *task, bool changelog, size_t index)
{
    return changelog ? &task->stores[index].changelog_reader : &task->inputs[index].reader;
}

void task_add_chunk(struct task *task, size_t input, struct task_chunk chunk)
{
    input_reader_add_chunk(
        &task->inputs[input].reader, chunk.buffer, chunk.end_offset, chunk.aborted);
}

void task_add_changelog_chunk(struct task *task, size_t store, struct task_chunk chunk)
{
    input_reader_add_chunk(
        &task->stores[store].changelog_reader, chunk.buffer, chunk.end_offset, chunk.aborted);
}

size_t task_chunks_held(const struct task *task, size_t input)
{
    return task->inputs[input].reader.chunks_held;
}

uint64_t task_bytes_held(const struct task *task, size_t input)
{
    return task->inputs[input].reader.bytes_held;
}

void task_release_chunks(struct task *task)
{
    for (size_t i = 0; i < task->input_count; i++)
        input_reader_release(&task->inputs[i].reader, false);
    for (size_t i = 0; i < task->settings->store_count; i++)
        input_reader_release(&task->stores[i].changelog_reader, false);
}

/* ---- targets and stores ---------------------------------------------------------------------- */

uint32_t task_target_changelog(const struct task *task, size_t store)
{
    return (uint32_t)(task->settings->output_count + store);
}

uint32_t task_target_dead_letters(const struct task *task)
{
    return (uint32_t)task->request.target_count - 1;
}

bool task_next_written(const struct task *task, size_t *cursor, size_t *ret_batch)
{
    while (*cursor < task->undo_log.count) {
        if (outputs_find_batch(&task->undo_log.entries[(*cursor)++], ret_batch))
            return true;
    }
    return false;
}

bool task_is_converting(const struct task *task)
{
    bool found = false;
    for (size_t i = 0; i < task->settings->store_count; i++)
        found |= task->result.progress.stores[i].version != task->stores[i].spec->decl->version;
    return found;
}

struct bytes task_row_key(const struct task *task, size_t store, struct bytes changelog_key)
{
    const struct store_ops *ops = task->stores[store].rows->ops;
    return ops->own_key ? ops->own_key(changelog_key) : changelog_key;
}

/* ---- the task -------------------------------------------------------------------------------- */

const struct task_settings *task_settings(const struct task *task)
{
    return task->settings;
}

int32_t task_index(const struct task *task)
{
    return task->index;
}

const struct task_stage *task_stage(const struct task *task)
{
    return task->stage;
}

void task_use_global(struct task *task, struct task *global)
{
    CHECK(global != task);
    task->global = global;
}

uint64_t task_remote(const struct task *task)
{
    return task->remote;
}

void task_set_remote(struct task *task, uint64_t number)
{
    task->remote = number;
}
