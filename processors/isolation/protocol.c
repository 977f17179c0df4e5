/* Encodes and decodes the messages for a worker process. See protocol.h. */
#include "processors/isolation/protocol.h"

#include "processors/isolation/query_message.h"
#include "processors/isolation/shared.h"
#include "protocol/base/mem.h"

enum {
    SETTINGS_MAX = 10000,
    SKIPS_MAX = 1 << 20,
    SKIP_SIZE = 27, /* bytes of a skipped record with an empty reason */
};

/* ---- the plugin ------------------------------------------------------------------------------ */

void message_load_write(const struct message_load *load, struct out *out)
{
    out_u32(out, PROTOCOL_VERSION);
    out_sized_text(out, load->path);
    out_sized_text(out, load->file);
    out_u64(out, load->memory_max);
    out_sized(out, bytes_or_empty(load->secrets));
    out_u8(out, (uint8_t)load->kind);
    out_sized_text(out, load->text);
    out_sized_text(out, load->state_dir);
    out_sized_text(out, MILLRACE_VERSION);
}

int message_load_read(struct bytes bytes, struct arena *arena, struct message_load *ret)
{
    struct cursor from = cursor_of(bytes);
    uint32_t version = cursor_u32(&from);
    if (!from.bad && version != PROTOCOL_VERSION)
        return -EPROTO;
    ret->path = cursor_sized_text(&from, arena);
    ret->file = cursor_sized_text(&from, arena);
    ret->memory_max = cursor_i64(&from);
    ret->secrets = cursor_sized(&from);
    uint8_t kind = cursor_u8(&from);
    ret->kind = (enum worker_kind)kind;
    ret->text = cursor_sized_text(&from, arena);
    ret->state_dir = cursor_sized_text(&from, arena);
    struct bytes release = cursor_sized(&from);
    if (from.bad || kind > WORKER_STATEMENTS)
        return -EBADMSG;
    if (kind != WORKER_PLUGIN && !bytes_equal_text(release, MILLRACE_VERSION))
        return -EPROTO;
    if (ret->secrets.len && ret->secrets.data[ret->secrets.len - 1])
        return -EBADMSG;
    return ret->path && ret->file && ret->memory_max >= 0 ? cursor_end(&from) : -EBADMSG;
}

void message_choose_write(const struct message_choose *choose, struct out *out)
{
    out_sized_text(out, choose->name);
    out_sized_text(out, choose->instance);
    out_u32(out, (uint32_t)choose->count);
    for (size_t i = 0; i < choose->count; i++) {
        out_sized_text(out, choose->settings[i].key);
        out_sized_text(out, choose->settings[i].value);
    }
}

int message_choose_read(struct bytes bytes, struct arena *arena, struct message_choose *ret)
{
    struct cursor from = cursor_of(bytes);
    ret->name = cursor_sized_text(&from, arena);
    ret->instance = cursor_sized_text(&from, arena);
    ret->count = cursor_count_max(&from, 8, SETTINGS_MAX);
    struct setting *settings = arena_alloc(arena, (ret->count + 1) * sizeof(*settings));
    if (!ret->name || !ret->instance || !settings)
        return -EBADMSG;
    for (size_t i = 0; i < ret->count; i++) {
        settings[i].key = cursor_sized_text(&from, arena);
        settings[i].value = cursor_sized_text(&from, arena);
        if (!settings[i].key || !settings[i].value)
            return -EBADMSG;
    }
    ret->settings = settings;
    return cursor_end(&from);
}

/* ---- opening a task -------------------------------------------------------------------------- */

void message_open_write(struct task *task, struct out *out)
{
    const struct task_request *request = task_request(task);
    out_u64(out, task_remote(task));
    out_u32(out, (uint32_t)task_index(task));
    out_u32(out, (uint32_t)request->input_count);
    for (size_t i = 0; i < request->input_count; i++)
        out_u16(out, request->inputs[i].input);
    out_sized_text(out, task_disk(task)->path);
    out_u32(out, task_disk(task)->tasks);
    out_u64(out, task_disk(task)->memory_max);
    out_u64(out, task_disk(task)->seed);
    task_checkpoint_write(&task_result(task)->progress, out);
}

static int open_task(const uint8_t *inputs, const struct task_checkpoint *start, struct task *task)
{
    for (size_t i = 0; i < start->input_count; i++) {
        const struct task_checkpoint_input *input = &start->inputs[i];
        uint16_t declared = le_get16(inputs + 2 * i);
        if (declared >= task_settings(task)->input_count)
            return -EBADMSG;
        task_add_input(task, declared, input->partition, input->topic, input);
    }
    if (task_apply_checkpoint(task, start))
        return -EBADMSG;
    for (size_t i = 0; i < start->store_count; i++)
        task_set_changelog(task, i, start->stores[i].changelog, start->stores[i].log_start);
    return 0;
}

int message_open_read(struct cursor *from, const struct task_settings *settings,
    enum task_disk_access access, struct task **ret)
{
    struct task_checkpoint start;
    int32_t index = cursor_i32(from);
    size_t count = cursor_count_max(from, 2, TASK_CHECKPOINT_LISTS_MAX);
    const uint8_t *inputs = cursor_bytes(from, 2 * count).data;
    struct bytes path = cursor_sized(from);
    struct task_disk disk = { .access = access };
    disk.tasks = cursor_u32(from);
    disk.memory_max = cursor_u64(from);
    disk.seed = cursor_u64(from);
    if (from->bad || index < TASK_GLOBAL || task_checkpoint_read(cursor_rest(from), &start))
        return -EBADMSG;
    struct task *task = NULL;
    int r = -EBADMSG;
    if (start.input_count == count && start.store_count == settings->store_count) {
        task = task_create(settings, index);
        r = open_task(inputs, &start, task);
    }
    task_checkpoint_done(&start);
    if (r == 0 && path.data) {
        char *copy = mem_strndup((const char *)path.data, path.len);
        disk.path = copy;
        task_use_disk(task, &disk);
        mem_free(copy);
    }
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
    out_u64(out, task_remote(task));
    out_u8(out, store);
    out_u32(out, (uint32_t)index);
    out_u64(out, chunk->end_offset);
    out_u64(out, place);
    out_u32(out, (uint32_t)chunk->batches.len);
    out_u32(out, (uint32_t)chunk->aborted->count);
    for (size_t i = 0; i < chunk->aborted->count; i++)
        out_u64(out, chunk->aborted->offsets[i]);
}

int message_chunk_read(struct cursor *from, struct task *task, struct message_chunk *ret)
{
    const struct task_request *request = task_request(task);
    bool store = cursor_u8(from);
    uint32_t index = cursor_u32(from);
    *ret = (struct message_chunk){
        .end_offset = cursor_i64(from), .place = cursor_i64(from), .len = cursor_u32(from)
    };
    size_t count = cursor_count(from, 8);
    if (from->bad || from->left != 8 * count ||
        index >= (store ? request->store_count : request->input_count) || ret->place < -1 ||
        ret->place > SHARED_INPUT_BYTES - (int64_t)ret->len)
        return -EBADMSG;
    ret->reader = task_reader(task, store, index);
    ret->aborted = (struct aborted_batches){ count ? mem_alloc(8 * count) : NULL, count };
    for (size_t i = 0; i < count; i++)
        ret->aborted.offsets[i] = cursor_i64(from);
    return 0;
}

/* ---- jobs ------------------------------------------------------------------------------------ */

void message_run_write(
    uint64_t number, enum task_job job, const struct task_request *request, struct out *out)
{
    out_u64(out, number);
    out_u8(out, (uint8_t)job);
    if (job == TASK_QUERY) {
        query_write(request->query, out);
        return;
    }
    out_u64(out, request->now_ms);
    out_u64(out, request->advance_to);
    out_u64(out, request->held_to);
    out_u8(out, request->finish);
    out_u64(out, request->write_batch_bytes);
    out_u64(out, request->write_batch_bytes_max);
    for (size_t i = 0; i < request->input_count; i++) {
        out_u8(out, request->inputs[i].active);
        out_u8(out, request->inputs[i].stored);
        out_u64(out, request->inputs[i].skip_to);
        if (!request->inputs[i].internal)
            continue;
        out_u64(out, request->inputs[i].time);
        out_u64(out, request->inputs[i].awaited);
    }
    for (size_t i = 0; i < request->target_count; i++) {
        out_u32(out, (uint32_t)request->targets[i].partitions);
        out_u64(out, request->targets[i].size_max);
    }
    for (size_t i = 0; i < request->store_count; i++)
        out_u64(out, request->log_next[i]);
    out_u32(out, (uint32_t)request->skip_count);
    for (size_t i = 0; i < request->skip_count; i++) {
        const struct task_skip *skip = &request->skips[i];
        out_u64(out, skip->place.offset);
        out_u32(out, (uint32_t)skip->place.partition);
        out_u16(out, skip->place.input);
        out_u64(out, skip->place.item);
        out_u8(out, skip->dead);
        out_sized_text(out, skip->reason);
    }
}

static void read_skips(struct cursor *from, struct arena *arena, struct task_request *request)
{
    size_t count = cursor_count_max(from, SKIP_SIZE, SKIPS_MAX);
    struct task_skip *skips = arena_alloc(arena, (count + 1) * sizeof(*skips));
    from->bad |= !skips;
    for (size_t i = 0; i < count && !from->bad; i++) {
        skips[i].place = (struct task_place){ .offset = cursor_i64(from) };
        skips[i].place.partition = cursor_i32(from);
        skips[i].place.input = cursor_u16(from);
        skips[i].place.item = cursor_u64(from);
        skips[i].dead = cursor_u8(from);
        skips[i].reason = cursor_sized_text(from, arena);
        from->bad |= !skips[i].reason;
    }
    request->skips = skips;
    request->skip_count = from->bad ? 0 : count;
}

int message_run_read(
    struct cursor *from, struct arena *arena, struct task_request *request, enum task_job *ret)
{
    uint8_t job = cursor_u8(from);
    *ret = (enum task_job)job;
    if (job == TASK_QUERY) {
        query_read(from, request->store_count, request->query);
        return cursor_end(from);
    }
    request->now_ms = cursor_i64(from);
    request->advance_to = cursor_i64(from);
    request->held_to = cursor_i64(from);
    request->finish = cursor_u8(from);
    request->write_batch_bytes = (size_t)cursor_i64(from);
    request->write_batch_bytes_max = (size_t)cursor_i64(from);
    for (size_t i = 0; i < request->input_count; i++) {
        request->inputs[i].active = cursor_u8(from);
        request->inputs[i].stored = cursor_u8(from);
        request->inputs[i].skip_to = cursor_i64(from);
        if (!request->inputs[i].internal)
            continue;
        request->inputs[i].time = cursor_i64(from);
        request->inputs[i].awaited = cursor_i64(from);
    }
    for (size_t i = 0; i < request->target_count; i++) {
        request->targets[i].partitions = cursor_i32(from);
        request->targets[i].size_max = (size_t)cursor_i64(from);
        if (job == TASK_STEP && request->targets[i].partitions < 1)
            from->bad = true;
    }
    for (size_t i = 0; i < request->store_count; i++)
        request->log_next[i] = cursor_i64(from);
    read_skips(from, arena, request);
    return job > TASK_END ? -EBADMSG : cursor_end(from);
}
