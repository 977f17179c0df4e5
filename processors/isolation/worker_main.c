/*
 * The loop of a worker process. See worker_main.h and protocol.h.
 *
 * The loop has one thread. It ends with _exit when the broker closes the socket, or if a message is
 * malformed. So destructors of the plugin do not run, and can't delay the end.
 */
#include "processors/isolation/worker_main.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "processors/isolation/channel.h"
#include "processors/isolation/declarations.h"
#include "processors/isolation/protocol.h"
#include "processors/isolation/query_message.h"
#include "processors/isolation/result.h"
#include "processors/isolation/sandbox.h"
#include "processors/isolation/shared.h"
#include "processors/isolation/spawn.h"
#include "processors/loaders/plugin.h"
#include "processors/plugin/internal_topics.h"
#include "processors/plugin/module.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum {
    EXIT_WRONG_USE = 2,
    EXIT_BROKEN = 70, /* the broker has sent a message that this process does not understand */
    ERROR_SIZE = 1024,
    TEXTS_MAX = 16 << 20, /* memory for the texts of LOAD and CHOOSE, and for those of one task */
    POOL_KEEP = 2 << 20,  /* how many bytes of free buffers are kept */
};

struct worker {
    struct task_stage *stage;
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
    const struct task *global; /* the task TASK_GLOBAL, or NULL */
    uint8_t *input; /* record batches that the broker has written: see shared.h; or NULL */
    struct buffer_pool buffers;
    struct out head; /* the message being received */
    struct out answer;
    struct task_query query; /* the last one */
};

NORETURN static void worker_stop(int status)
{
    (void)fflush(stdout); /* what the plugin has printed */
    _exit(status);
}

/* End the process if `status` is an error. */
static void require(int status, const char *what)
{
    if (status == 0)
        return;
    if (status == -ECONNRESET || status == -EPIPE)
        worker_stop(0);
    (void)fprintf(stderr, "millrace worker process: %s: %s\n", what, c_strerror(-status));
    worker_stop(EXIT_BROKEN);
}

static struct bytes head_bytes(const struct worker *worker)
{
    return bytes_of(worker->head.data, worker->head.len);
}

static void worker_answer(struct worker *worker, enum message_type type, struct bytes data)
{
    require(channel_send(
                SPAWN_FD_SOCKET, type, bytes_of(worker->answer.data, worker->answer.len), data),
        "can't answer");
}

/* ---- the plugin ------------------------------------------------------------------------------ */

static void worker_load(struct worker *worker)
{
    char error[ERROR_SIZE], refusal[ERROR_SIZE];
    struct message_load load;
    require(message_load_read(head_bytes(worker), &worker->texts, &load), "LOAD");
    const char *warning = sandbox_enter(&load, refusal, sizeof(refusal));
    worker->answer.len = 0;
    if (plugin_load(&worker->plugin, load.path, load.file, error, sizeof(error))) {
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
    require(message_choose_read(head_bytes(worker), &worker->texts, &choose), "CHOOSE");
    const mr_processor *processor =
        worker->plugin.module ? module_processor(worker->plugin.module, choose.name) : NULL;
    if (!processor || worker->has_settings ||
        settings_init(
            &worker->settings, processor, choose.settings, choose.count, error, sizeof(error)))
        require(-EINVAL, "CHOOSE");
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
    require(-EBADMSG, "unknown task");
    return NULL;
}

static void worker_open(struct worker *worker)
{
    struct cursor from = cursor_of(head_bytes(worker));
    struct worker_task opened = { .number = cursor_u64(&from) };
    require(
        worker->has_settings ? message_open_read(&from, &worker->settings, &opened.task) : -EBADMSG,
        "OPEN");
    task_use_stage(opened.task, worker->stage);
    if (task_index(opened.task) == TASK_GLOBAL)
        worker->global = opened.task;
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
    require(message_chunk_read(&from, task, &chunk), "CHUNK");
    bool placed = chunk.place >= 0;
    require(len != (placed ? 0 : chunk.len) || (placed && !worker->input) ? -EBADMSG : 0, "CHUNK");
    struct buffer *buffer = placed ? buffer_borrow(worker->input + chunk.place, chunk.len)
                                   : buffer_create(&worker->buffers, len);
    require(buffer ? 0 : -ENOMEM, "CHUNK");
    if (!placed) {
        buffer->len = len;
        require(channel_receive_data(SPAWN_FD_SOCKET, buffer->data, len), "CHUNK");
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
    require(message_run_read(&from, &found->skips, task_request(task), &job), "RUN");
    task_run(task, job);
    worker->answer.len = 0;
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

static void worker_serve(struct worker *worker)
{
    struct channel_header header;
    require(channel_receive(SPAWN_FD_SOCKET, &header, &worker->head, UINT32_MAX), "no message");
    bool chunk = header.type == MESSAGE_CHUNK;
    require(header.data_len && !chunk ? -EBADMSG : 0, "unexpected data");
    switch ((enum message_type)header.type) {
    case MESSAGE_LOAD: worker_load(worker); break;
    case MESSAGE_CHOOSE: worker_choose(worker); break;
    case MESSAGE_OPEN: worker_open(worker); break;
    case MESSAGE_CHUNK: worker_add_chunk(worker, header.data_len); break;
    case MESSAGE_RUN: worker_run(worker); break;
    case MESSAGE_LOADED:
    case MESSAGE_REFUSED:
    case MESSAGE_RESULT:
    default: require(-EBADMSG, "unknown message");
    }
}

int worker_main(void)
{
    int domain = 0;
    socklen_t size = sizeof(domain);
    void *stage = MAP_FAILED;
    if (getsockopt(SPAWN_FD_SOCKET, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 &&
        domain == AF_UNIX)
        stage = mmap(
            NULL, sizeof(struct task_stage), PROT_READ | PROT_WRITE, MAP_SHARED, SPAWN_FD_STAGE, 0);
    if (stage == MAP_FAILED) {
        (void)fprintf(
            stderr, "millrace " SPAWN_COMMAND ": only the broker can start this command\n");
        return EXIT_WRONG_USE;
    }
    (void)close(SPAWN_FD_STAGE);
    (void)prctl(PR_SET_NAME, "millrace-plugin");
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    struct worker worker = { .stage = stage, .input = shared_map_input(SPAWN_FD_INPUT) };
    (void)close(SPAWN_FD_INPUT);
    arena_init(&worker.texts, TEXTS_MAX);
    buffer_pool_init(&worker.buffers, POOL_KEEP);
    for (;;)
        worker_serve(&worker);
}
