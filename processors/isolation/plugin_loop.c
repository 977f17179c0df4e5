/* The loop of a worker that runs a plugin or continuous queries. See worker_self.h and
 * protocol.h. */
#include <errno.h>

#include "processors/isolation/channel.h"
#include "processors/isolation/declarations.h"
#include "processors/isolation/query_message.h"
#include "processors/isolation/result.h"
#include "processors/isolation/worker_self.h"
#include "processors/loaders/plugin.h"
#include "processors/plugin/internal_topics.h"
#include "processors/plugin/module.h"
#include "protocol/base/mem.h"

enum {
    ERROR_SIZE = 1024,
    TEXTS_MAX = 16 << 20, /* memory for the texts of CHOOSE, and for those of one task */
    POOL_KEEP = 2 << 20,  /* how many bytes of free buffers are kept */
};

struct worker {
    struct worker_self *self;
    struct arena texts;
    struct plugin plugin;
    struct task_settings settings;
    bool has_settings;
    struct worker_task {
        uint64_t number;
        struct task *task;
        struct arena skips; /* the records that the task skips */
    } * tasks;
    size_t task_count, task_capacity;
    enum task_disk_access disk_access;
    struct task *global; /* the task TASK_GLOBAL, or NULL */
    struct buffer_pool buffers;
    struct out head; /* the message being received */
    struct out answer;
    struct task_query query; /* the last one */
};

static struct bytes head_bytes(const struct worker *worker)
{
    return bytes_of(worker->head.data, worker->head.len);
}

static void worker_answer(struct worker *worker, enum message_type type, struct bytes data)
{
    scope_check();
    /* If sending fails, the broker has ended. Then receiving the next message fails, too. */
    (void)!channel_send(
        worker->self->socket, type, bytes_of(worker->answer.data, worker->answer.len), data);
}

/* ---- the plugin ------------------------------------------------------------------------------ */

static void worker_load(struct worker *worker, const struct message_load *load, const char *warning)
{
    char error[ERROR_SIZE];
    if (load->text ? plugin_open_text(&worker->plugin, load->file, load->text, error, sizeof(error))
                   : plugin_load(&worker->plugin, load->path, load->file, error, sizeof(error))) {
        out_text(&worker->answer, error);
        worker_answer(worker, MESSAGE_REFUSED, bytes_of(NULL, 0));
        return;
    }
    out_sized_text(&worker->answer, warning);
    declarations_write(worker->plugin.module, &worker->answer);
    worker_answer(worker, MESSAGE_LOADED, bytes_of(NULL, 0));
}

static void worker_choose(struct worker *worker)
{
    char error[ERROR_SIZE];
    struct message_choose choose;
    worker_require(message_choose_read(head_bytes(worker), &worker->texts, &choose), "CHOOSE");
    const mr_processor *processor =
        worker->plugin.module ? module_processor(worker->plugin.module, choose.name) : NULL;
    if (!processor || worker->has_settings ||
        settings_init(
            &worker->settings, processor, choose.settings, choose.count, error, sizeof(error)))
        worker_require(-EINVAL, "CHOOSE");
    internal_topics_set(&worker->settings, worker->plugin.module, choose.instance);
    worker->has_settings = true;
}

/* ---- tasks ----------------------------------------------------------------------------------- */

/* Read the number of a task, and return the task. */
static struct worker_task *worker_find_task(struct worker *worker, struct cursor *from)
{
    uint64_t number = cursor_u64(from);
    for (size_t i = 0; i < worker->task_count; i++) {
        if (worker->tasks[i].number == number)
            return &worker->tasks[i];
    }
    worker_require(-EBADMSG, "unknown task");
    return NULL;
}

static void worker_open(struct worker *worker)
{
    struct cursor from = cursor_of(head_bytes(worker));
    struct worker_task opened = { .number = cursor_u64(&from) };
    worker_require(worker->has_settings ? message_open_read(&from, &worker->settings,
                                              worker->disk_access, &opened.task)
                                        : -EBADMSG,
        "OPEN");
    task_use_stage(opened.task, &worker->self->stage->task);
    if (task_index(opened.task) == TASK_GLOBAL)
        worker->global = opened.task;
    else
        task_use_global(opened.task, worker->global);
    arena_init(&opened.skips, TEXTS_MAX);
    mem_grow(worker->tasks, &worker->task_capacity, worker->task_count + 1);
    worker->tasks[worker->task_count++] = opened;
}

static void worker_add_chunk(struct worker *worker, size_t len)
{
    struct cursor from = cursor_of(head_bytes(worker));
    struct task *task = worker_find_task(worker, &from)->task;
    struct message_chunk chunk;
    worker_require(message_chunk_read(&from, task, &chunk), "CHUNK");
    bool placed = chunk.place >= 0;
    worker_require(
        len != (placed ? 0 : chunk.len) || (placed && !worker->self->input) ? -EBADMSG : 0,
        "CHUNK");
    struct buffer *buffer = placed ? buffer_borrow(worker->self->input + chunk.place, chunk.len)
                                   : buffer_create(&worker->buffers, len);
    worker_require(buffer ? 0 : -ENOMEM, "CHUNK");
    if (!placed) {
        buffer->len = len;
        worker_require(channel_receive_data(worker->self->socket, buffer->data, len), "CHUNK");
    }
    input_reader_add_chunk(chunk.reader, buffer, chunk.end_offset, chunk.aborted);
}

static void worker_run(struct worker *worker)
{
    struct cursor from = cursor_of(head_bytes(worker));
    struct worker_task *found = worker_find_task(worker, &from);
    struct task *task = found->task;
    enum task_job job;
    task_request(task)->query = &worker->query;
    arena_reset(&found->skips);
    worker_require(message_run_read(&from, &found->skips, task_request(task), &job), "RUN");
    task_run(task, job);
    worker->answer.len = 0;
    if (task_result(task)->status == TASK_LOST) { /* the broker then ends this process */
        out_text(&worker->answer, task_result(task)->reason);
        worker_answer(worker, MESSAGE_REFUSED, bytes_of(NULL, 0));
        return;
    }
    if (job == TASK_QUERY) {
        query_result_write(&worker->query, &worker->answer);
        worker_answer(
            worker, MESSAGE_RESULT, bytes_of(worker->query.rows.data, worker->query.rows.len));
        return;
    }
    const struct task_result *result = task_result(task);
    result_write(result, &worker->answer);
    worker_answer(worker, MESSAGE_RESULT, bytes_of(result->sealed.data, result->sealed.len));
    task_release_chunks(task);
    if (job == TASK_END) {
        for (size_t i = 0; task == worker->global && i < worker->task_count; i++)
            task_use_global(worker->tasks[i].task, NULL);
        worker->global = task == worker->global ? NULL : worker->global;
        task_destroy(task);
        arena_done(&found->skips);
        *found = worker->tasks[--worker->task_count];
    }
}

/* ---- the loop -------------------------------------------------------------------------------- */

/* Handle the next message. Returns false if the broker has closed the socket. */
static bool worker_serve(struct worker *worker)
{
    struct channel_header header;
    if (channel_receive(worker->self->socket, &header, &worker->head, UINT32_MAX))
        return false;
    bool chunk = header.type == MESSAGE_CHUNK;
    worker_require(header.data_len && !chunk ? -EBADMSG : 0, "unexpected data");
    switch ((enum message_type)header.type) {
    case MESSAGE_CHOOSE: worker_choose(worker); break;
    case MESSAGE_OPEN: worker_open(worker); break;
    case MESSAGE_CHUNK: worker_add_chunk(worker, header.data_len); break;
    case MESSAGE_RUN: worker_run(worker); break;
    case MESSAGE_LOAD:
    case MESSAGE_LOADED:
    case MESSAGE_REFUSED:
    case MESSAGE_RESULT:
    default: worker_require(-EBADMSG, "unknown message");
    }
    return true;
}

static void worker_free(struct worker *worker)
{
    for (size_t i = 0; i < worker->task_count; i++) {
        task_run(worker->tasks[i].task, TASK_END);
        task_destroy(worker->tasks[i].task);
        arena_done(&worker->tasks[i].skips);
    }
    mem_free(worker->tasks);
    if (worker->has_settings)
        settings_done(&worker->settings);
    plugin_close(&worker->plugin);
    buffer_pool_done(&worker->buffers);
    arena_done(&worker->texts);
    out_done(&worker->head);
    out_done(&worker->answer);
    out_done(&worker->query.rows);
}

void plugin_loop(struct worker_self *self, const struct message_load *load, const char *warning)
{
    struct worker worker = { .self = self,
        .disk_access = self->is_thread    ? TASK_DISK_FREE
                       : !load->state_dir ? TASK_DISK_ASK
                       : self->may_write  ? TASK_DISK_GRANTED
                                          : TASK_DISK_DENIED };
    arena_init(&worker.texts, TEXTS_MAX);
    buffer_pool_init(&worker.buffers, POOL_KEEP);
    worker_load(&worker, load, warning);
    while (worker_serve(&worker))
        continue;
    if (self->is_thread)
        worker_free(&worker);
    else
        worker_exit(0); /* without destructors of the plugin, which could delay the end */
}
