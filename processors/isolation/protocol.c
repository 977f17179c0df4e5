/* Encodes and decodes the messages for a worker process. See protocol.h. */
#include "processors/isolation/protocol.h"

#include "processors/isolation/query_message.h"
#include "processors/isolation/shared.h"
#include "protocol/base/mem.h"

enum {
    SETTINGS_MAX = 10000,
    SKIPS_MAX = 1 << 20,
    SKIP_SIZE = 19, /* bytes of a skipped record with an empty reason */
};

/* ---- the plugin ------------------------------------------------------------------------------ */

void message_load_write(const struct message_load *load, struct out *out)
{
    field_put32(out, PROTOCOL_VERSION);
    field_put_text(out, load->path);
    field_put_text(out, load->file);
    field_put64(out, load->memory_max);
    field_put_bytes(out, bytes_or_empty(load->secrets));
}

int message_load_read(struct bytes bytes, struct arena *arena, struct message_load *ret)
{
    struct fields from = fields_of(bytes);
    uint32_t version = field_get32(&from);
    if (!from.failed && version != PROTOCOL_VERSION)
        return -EPROTO;
    ret->path = field_get_text(&from, arena);
    ret->file = field_get_text(&from, arena);
    ret->memory_max = field_get64(&from);
    ret->secrets = field_get_bytes(&from);
    if (ret->secrets.len && ret->secrets.data[ret->secrets.len - 1])
        return -EBADMSG;
    return ret->path && ret->file && ret->memory_max >= 0 ? fields_end(&from) : -EBADMSG;
}

void message_choose_write(const struct message_choose *choose, struct out *out)
{
    field_put_text(out, choose->name);
    field_put_text(out, choose->instance);
    field_put32(out, (uint32_t)choose->count);
    for (size_t i = 0; i < choose->count; i++) {
        field_put_text(out, choose->settings[i].key);
        field_put_text(out, choose->settings[i].value);
    }
}

int message_choose_read(struct bytes bytes, struct arena *arena, struct message_choose *ret)
{
    struct fields from = fields_of(bytes);
    ret->name = field_get_text(&from, arena);
    ret->instance = field_get_text(&from, arena);
    ret->count = field_get_count(&from, 8, SETTINGS_MAX);
    struct setting *settings = arena_alloc(arena, (ret->count + 1) * sizeof(*settings));
    if (!ret->name || !ret->instance || !settings)
        return -EBADMSG;
    for (size_t i = 0; i < ret->count; i++) {
        settings[i].key = field_get_text(&from, arena);
        settings[i].value = field_get_text(&from, arena);
        if (!settings[i].key || !settings[i].value)
            return -EBADMSG;
    }
    ret->settings = settings;
    return fields_end(&from);
}

/* ---- opening a task -------------------------------------------------------------------------- */

void message_open_write(const struct task *task, struct out *out)
{
    field_put64(out, (int64_t)task->remote);
    field_put32(out, (uint32_t)task->index);
    field_put32(out, (uint32_t)task->input_count);
    for (size_t i = 0; i < task->input_count; i++)
        field_put16(out, task->inputs[i].input);
    task_encode_checkpoint(task, out);
}

static int open_task(const uint8_t *inputs, const struct task_checkpoint *start, struct task *task)
{
    for (size_t i = 0; i < start->input_count; i++) {
        const struct task_checkpoint_input *input = &start->inputs[i];
        uint16_t declared = le_get16(inputs + 2 * i);
        if (declared >= task->settings->input_count)
            return -EBADMSG;
        (void)task_add_input(task, declared, input->partition, input->topic, input);
    }
    if (task_apply_checkpoint(task, start))
        return -EBADMSG;
    for (size_t i = 0; i < start->store_count; i++)
        task->stores[i].changelog = start->stores[i].changelog;
    return 0;
}

int message_open_read(struct fields *from, const struct task_settings *settings, struct task **ret)
{
    struct task_checkpoint start;
    int32_t index = (int32_t)field_get32(from);
    size_t count = field_get_count(from, 2, TASK_CHECKPOINT_LISTS_MAX);
    const uint8_t *inputs = fields_take(from, 2 * count);
    if (from->failed || index < TASK_GLOBAL || task_checkpoint_read(from->left, &start))
        return -EBADMSG;
    struct task *task = NULL;
    int r = -EBADMSG;
    if (start.input_count == count && start.store_count == settings->store_count) {
        task = task_create(settings, index);
        r = open_task(inputs, &start, task);
    }
    task_checkpoint_done(&start);
    if (r)
        task_destroy(task);
    else
        *ret = task;
    return r;
}

/* ---- chunks ---------------------------------------------------------------------------------- */

void message_chunk_write(const struct task *task, bool store, size_t index,
    const struct input_chunk *chunk, int64_t place, struct out *out)
{
    field_put64(out, (int64_t)task->remote);
    field_put8(out, store);
    field_put32(out, (uint32_t)index);
    field_put64(out, chunk->end_offset);
    field_put64(out, place);
    field_put32(out, (uint32_t)chunk->batches.len);
    field_put32(out, (uint32_t)chunk->aborted->count);
    for (size_t i = 0; i < chunk->aborted->count; i++)
        field_put64(out, chunk->aborted->offsets[i]);
}

int message_chunk_read(struct fields *from, struct task *task, struct message_chunk *ret)
{
    bool store = field_get8(from);
    uint32_t index = field_get32(from);
    *ret = (struct message_chunk){
        .end_offset = field_get64(from), .place = field_get64(from), .len = field_get32(from)
    };
    size_t count = field_get_count(from, 8, SIZE_MAX / 8);
    if (from->failed || from->left.len != 8 * count ||
        index >= (store ? task->settings->store_count : task->input_count) || ret->place < -1 ||
        ret->place > SHARED_INPUT_BYTES - (int64_t)ret->len)
        return -EBADMSG;
    ret->reader = store ? &task->stores[index].changelog_reader : &task->inputs[index].reader;
    ret->aborted = (struct aborted_batches){ count ? mem_alloc(8 * count) : NULL, count };
    for (size_t i = 0; i < count; i++)
        ret->aborted.offsets[i] = field_get64(from);
    return 0;
}

/* ---- jobs ------------------------------------------------------------------------------------ */

void message_run_write(const struct task *task, enum task_job job, struct out *out)
{
    field_put64(out, (int64_t)task->remote);
    field_put8(out, (uint8_t)job);
    if (job == TASK_QUERY) {
        query_write(task, out);
        return;
    }
    field_put64(out, task->now_ms);
    field_put64(out, task->advance_to);
    field_put8(out, task->finish);
    field_put64(out, (int64_t)task->write_batch_bytes);
    field_put64(out, (int64_t)task->write_batch_bytes_max);
    for (size_t i = 0; i < task->input_count; i++) {
        field_put8(out, task->inputs[i].active);
        field_put8(out, task->inputs[i].stored);
        field_put64(out, task->inputs[i].skip_to);
        if (task->inputs[i].internal)
            field_put64(out, task->inputs[i].time.clock.time);
    }
    for (size_t i = 0; i < task->target_count; i++) {
        field_put32(out, (uint32_t)task->targets[i].partitions);
        field_put64(out, (int64_t)task->targets[i].size_max);
    }
    for (size_t i = 0; i < task->settings->store_count; i++)
        field_put64(out, task->stores[i].log_next);
    field_put32(out, (uint32_t)task->skip_count);
    for (size_t i = 0; i < task->skip_count; i++) {
        const struct task_skip *skip = &task->skips[i];
        field_put64(out, skip->place.offset);
        field_put32(out, (uint32_t)skip->place.partition);
        field_put16(out, skip->place.input);
        field_put8(out, skip->dead);
        field_put_text(out, skip->reason);
    }
}

static void read_skips(struct fields *from, struct arena *arena, struct task *task)
{
    size_t count = field_get_count(from, SKIP_SIZE, SKIPS_MAX);
    struct task_skip *skips = arena_alloc(arena, (count + 1) * sizeof(*skips));
    from->failed |= !skips;
    for (size_t i = 0; i < count && !from->failed; i++) {
        skips[i].place.offset = field_get64(from);
        skips[i].place.partition = (int32_t)field_get32(from);
        skips[i].place.input = field_get16(from);
        skips[i].dead = field_get8(from);
        skips[i].reason = field_get_text(from, arena);
        from->failed |= !skips[i].reason;
    }
    task->skips = skips;
    task->skip_count = from->failed ? 0 : count;
}

int message_run_read(
    struct fields *from, struct arena *arena, struct task *task, enum task_job *ret)
{
    uint8_t job = field_get8(from);
    *ret = (enum task_job)job;
    if (job == TASK_QUERY) {
        query_read(from, task);
        return fields_end(from);
    }
    task->now_ms = field_get64(from);
    task->advance_to = field_get64(from);
    task->finish = field_get8(from);
    task->write_batch_bytes = (size_t)field_get64(from);
    task->write_batch_bytes_max = (size_t)field_get64(from);
    for (size_t i = 0; i < task->input_count; i++) {
        task->inputs[i].active = field_get8(from);
        task->inputs[i].stored = field_get8(from);
        task->inputs[i].skip_to = field_get64(from);
        if (task->inputs[i].internal)
            task->inputs[i].time.clock.time = field_get64(from);
    }
    for (size_t i = 0; i < task->target_count; i++) {
        task->targets[i].partitions = (int32_t)field_get32(from);
        task->targets[i].size_max = (size_t)field_get64(from);
        if (job == TASK_STEP && task->targets[i].partitions < 1)
            from->failed = true;
    }
    for (size_t i = 0; i < task->settings->store_count; i++)
        task->stores[i].log_next = field_get64(from);
    read_skips(from, arena, task);
    return job > TASK_END ? -EBADMSG : fields_end(from);
}
