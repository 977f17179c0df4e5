/*
 * The broker's side of a worker process. See worker_process.h.
 *
 * The socket closes when the process ends. So each wait for an answer also ends when the process
 * has died, or when worker_process_kill has killed it. `stage` is in memory that both processes
 * share. The plugin can write anything into it, at any time. So the broker reads it only in
 * worker_process_progress and, after the death of the process, in place_of_death.
 */
#include "processors/isolation/worker_process.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "processors/isolation/child.h"
#include "processors/isolation/declarations.h"
#include "processors/isolation/query_message.h"
#include "processors/isolation/result.h"
#include "processors/plugin/module.h"
#include "processors/state/disk/disk_files.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum {
    TEXT_SIZE = 300,
    ERROR_SIZE = 1024,
    DECLARATIONS_MAX = 4 << 20, /* most memory for the declarations */
};

/* The value of task_remote for a task that TASK_END has closed. */
#define CLOSED UINT64_MAX

struct worker_process {
    struct worker_process_config config; /* the texts are copies */
    struct arena declarations;           /* memory of `module` */
    const mr_module *module;
    struct out loaded; /* the declarations as the first process has sent them */
    struct out choice; /* the message CHOOSE */
    bool choice_sent;  /* this process has `choice` */
    char warning[TEXT_SIZE];
    char *state_dir; /* NULL until a task asks for files: see TASK_DISK_ASK */
    struct child child;
    uint64_t first_number; /* number of the first task of this process */
    uint64_t next_number;
    struct out head;              /* the message being sent or received */
    struct compressor compressor; /* to check the record batches of results */
};

/* ---- the end of a process -------------------------------------------------------------------- */

static enum task_callback running_callback(const struct task_stage *stage)
{
    int running = atomic_load_explicit(&stage->running, memory_order_relaxed);
    return running >= 0 && running < CALL_COUNT ? (enum task_callback)running : CALL_NONE;
}

/* Return the callback in which the process has ended. */
static enum task_callback last_callback(const struct task_stage *stage)
{
    enum task_callback running = running_callback(stage);
    return running == CALL_NONE && stage->merging ? CALL_MERGE : running;
}

/* Kill and reap the process, and write the reason for messages to `to`. `fault` names the invalid
 * data that the process has sent. It is NULL if the process has ended by itself or was killed. */
static void end_process(struct worker_process *process, const char *fault, char *to, size_t size)
{
    char how[TEXT_SIZE];
    enum child_fate fate = child_end(&process->child, how, sizeof(how));
    enum task_callback callback = last_callback(&process->child.shared.stage->task);
    const char *quote = callback == CALL_NONE ? "" : "`";
    if (fate == CHILD_KILLED)
        (void)snprintf(to, size, "%s%s", how, callback == CALL_MERGE ? ", or in `merge`" : "");
    else if (fault)
        (void)snprintf(to, size, "its worker process has sent %s", fault);
    else
        (void)snprintf(to, size, "its worker process %s%s%s%s%s", how, *quote ? " in " : "", quote,
            task_callback_name(callback), quote);
}

/* Return the record that the plugin was processing when the process died. */
static struct task_place record_in_hand(const struct task_stage *stage, struct task *task)
{
    struct task_place none = { .offset = -1 };
    uint64_t index = (uint64_t)stage->first + stage->batch.next;
    if (stage->batch.next == 0 || index > TASK_ARRAY_MAX)
        return none;
    const mr_rec *rec = &stage->recs[index - 1];
    struct task_place place = { rec->offset, rec->partition, rec->input };
    return result_place_is_sent(task, &place) ? place : none;
}

static struct task_place place_of_death(const struct task_stage *stage, struct task *task)
{
    struct task_place place = { .offset = -1 };
    enum task_callback callback = last_callback(stage);
    uint32_t taken = stage->rows.next;
    if (callback == CALL_BATCH)
        place = record_in_hand(stage, task);
    else if (callback == CALL_TIMER)
        place.item = stage->items[0];
    else if (callback == CALL_WINDOW && taken > 0 && taken <= TASK_ARRAY_MAX)
        place.item = stage->items[taken - 1];
    if ((callback == CALL_WINDOW || callback == CALL_MERGE) && !place.item)
        place.window = stage->window;
    place.callback = (uint8_t)callback;
    return place;
}

/* Clean up after the process died or misbehaved during a job, and set the result to TASK_LOST. */
static void lose_task(struct worker_process *process, struct task *task, const char *fault)
{
    struct task_result *result = task_edit_result(task);
    task_result_clear(result);
    end_process(process, fault, result->reason, sizeof(result->reason));
    result->status = TASK_LOST;
    result->failed_at = place_of_death(&process->child.shared.stage->task, task);
}

/* ---- the start of a process ------------------------------------------------------------------ */

static struct bytes head_bytes(const struct worker_process *process)
{
    return bytes_of(process->head.data, process->head.len);
}

PRINTF_LIKE(4, 5)
static int refuse(
    const struct worker_process *process, char *error, size_t size, const char *format, ...)
{
    char text[ERROR_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)snprintf(error, size, "%s: %s", process->config.file, text);
    return -ENOEXEC;
}

/* Start the process, send LOAD and wait for the answer, which is then in process->head. */
static int load_plugin(struct worker_process *process, struct channel_header *ret)
{
    struct out secrets = { 0 };
    if (process->config.secrets)
        secret_paths_write(process->config.secrets, &secrets);
    struct message_load load = { process->config.path, process->config.file,
        (int64_t)process->config.memory_max, bytes_of(secrets.data, secrets.len),
        process->config.sql ? WORKER_QUERIES : WORKER_PLUGIN, process->config.text,
        process->state_dir };
    if (process->state_dir) /* if this fails, the process is denied its files */
        (void)!disk_files_create(process->state_dir);
    int r = child_start(&process->child, &load, process->config.load_ms, ret, &process->head);
    out_done(&secrets);
    return r;
}

/* Keep the declarations of the first process. Later processes must send the same. */
static int keep_declarations(struct worker_process *process, char *error, size_t size)
{
    struct cursor from = cursor_of(head_bytes(process));
    struct bytes warning = cursor_sized(&from);
    if (from.bad)
        return refuse(process, error, size, "its declarations are damaged");
    if (process->module)
        return bytes_equal(cursor_rest(&from), bytes_of(process->loaded.data, process->loaded.len))
                   ? 0
                   : refuse(process, error, size, "it declares something else than before");
    (void)snprintf(process->warning, sizeof(process->warning), "%.*s", (int)warning.len,
        warning.data ? (const char *)warning.data : "");
    out_bytes(&process->loaded, from.at, from.left);
    const mr_module *module;
    char text[ERROR_SIZE - 200];
    if (declarations_read(cursor_rest(&from), &process->declarations, &module))
        return refuse(process, error, size, "its declarations are damaged or too large");
    if (module_check(module, text, sizeof(text)))
        return refuse(process, error, size, "%s", text);
    process->module = module;
    return 0;
}

/* Report why a process could not load the plugin, and end the process. */
static int load_failed(struct worker_process *process, int status, char *error, size_t size)
{
    char text[TEXT_SIZE];
    end_process(process, NULL, text, sizeof(text));
    if (process->config.sql && status == -EAGAIN)
        return refuse(
            process, error, size, "planning it takes longer than %d ms", process->config.load_ms);
    if (process->config.sql)
        return refuse(process, error, size, "while it was planned, %s", text);
    if (status == -EAGAIN)
        return refuse(process, error, size,
            "loading it takes longer than %d ms: check whether a constructor blocks",
            process->config.load_ms);
    return refuse(process, error, size,
        "while it was loaded, %s: the file is damaged, or a constructor or " MR_ENTRY
        " crashes or exits",
        text);
}

/* Report the reason that the process has sent. An error in SQL names its file itself. */
static int load_refused(const struct worker_process *process, char *error, size_t size)
{
    int len = (int)process->head.len;
    const char *text = (const char *)bytes_or_empty(head_bytes(process)).data;
    if (!process->config.sql)
        return refuse(process, error, size, "%.*s", len, text);
    (void)snprintf(error, size, "%.*s", len, text);
    return -EINVAL;
}

static int start_process(struct worker_process *process, char *error, size_t size)
{
    atomic_store_explicit(
        &process->child.shared.stage->task.running, CALL_NONE, memory_order_relaxed);
    process->child.shared.stage->task.batch.next = 0;
    process->child.shared.stage->task.merging = false;
    process->first_number = process->next_number;
    process->choice_sent = false;
    struct channel_header header;
    int r = load_plugin(process, &header);
    if (r && process->child.socket < 0)
        return refuse(process, error, size, "can't start a worker process: %s", c_strerror(-r));
    if (r)
        return load_failed(process, r, error, size);
    if (header.type == MESSAGE_LOADED && header.data_len == 0)
        r = keep_declarations(process, error, size);
    else
        r = load_refused(process, error, size);
    if (r) {
        char text[TEXT_SIZE];
        end_process(process, NULL, text, sizeof(text));
    }
    return r;
}

/* ---- create and destroy ---------------------------------------------------------------------- */

/* Allocate the struct, and create the shared memory. Call worker_process_destroy also after an
 * error. */
static int allocate(const struct worker_process_config *config, struct worker_process **ret)
{
    struct worker_process *process = *ret = mem_zalloc(1, sizeof(*process));
    process->config = *config;
    process->config.program = config->program ? mem_strdup(config->program) : NULL;
    process->config.path = mem_strdup(config->path);
    process->config.file = mem_strdup(config->file);
    process->config.text = config->text ? mem_strdup(config->text) : NULL;
    if (!config->load_ms)
        process->config.load_ms = config->sql ? WORKER_PROCESS_PLAN_MS : WORKER_PROCESS_LOAD_MS;
    if (!config->silent_ms)
        process->config.silent_ms = WORKER_PROCESS_SILENT_MS;
    process->next_number = 1;
    arena_init(&process->declarations, DECLARATIONS_MAX);
    compressor_init(&process->compressor);
    return child_init(&process->child, process->config.program);
}

int worker_process_create(const struct worker_process_config *config, struct worker_process **ret,
    char *error, size_t error_size)
{
    struct worker_process *process;
    int r = allocate(config, &process);
    if (r)
        (void)refuse(process, error, error_size, "can't create shared memory: %s", c_strerror(-r));
    else
        r = start_process(process, error, error_size);
    if (r)
        worker_process_destroy(process);
    else
        *ret = process;
    return r;
}

int worker_process_copy(const struct worker_process *process, struct worker_process **ret)
{
    struct worker_process *copy;
    int r = allocate(&process->config, &copy);
    out_bytes(&copy->loaded, process->loaded.data, process->loaded.len);
    out_bytes(&copy->choice, process->choice.data, process->choice.len);
    if (r == 0)
        r = declarations_read(
            bytes_of(copy->loaded.data, copy->loaded.len), &copy->declarations, &copy->module);
    if (r)
        worker_process_destroy(copy);
    else
        *ret = copy;
    return r;
}

/* Free a text of the configuration, which worker_process_create has copied. */
static void free_text(const char *text)
{
    char *copy;
    memcpy(&copy, &text, sizeof(copy)); /* removes the const */
    mem_free(copy);
}

void worker_process_destroy(struct worker_process *process)
{
    char text[TEXT_SIZE];
    if (!process)
        return;
    if (process->child.socket >= 0)
        end_process(process, NULL, text, sizeof(text));
    child_done(&process->child);
    arena_done(&process->declarations);
    compressor_done(&process->compressor);
    out_done(&process->loaded);
    out_done(&process->choice);
    out_done(&process->head);
    mem_free(process->state_dir);
    free_text(process->config.program);
    free_text(process->config.path);
    free_text(process->config.file);
    free_text(process->config.text);
    mem_free(process);
}

const mr_module *worker_process_module(const struct worker_process *process)
{
    return process->module;
}

size_t worker_process_memory_max(const struct worker_process *process)
{
    return process->config.memory_max;
}

const char *worker_process_warning(const struct worker_process *process)
{
    return process->warning[0] && !process->config.sql ? process->warning : NULL;
}

struct buffer_pool *worker_process_buffers(struct worker_process *process)
{
    return &process->child.shared.buffers;
}

void worker_process_trim(struct worker_process *process)
{
    shared_trim(&process->child.shared);
}

void worker_process_choose(struct worker_process *process, const char *declared_name,
    const char *instance, const struct setting *settings, size_t count)
{
    struct message_choose choose = { declared_name, instance, settings, count };
    process->choice.len = 0;
    message_choose_write(&choose, &process->choice);
    process->choice_sent = false;
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static int send_head(const struct worker_process *process, enum message_type type)
{
    return channel_send(process->child.socket, type, head_bytes(process), bytes_of(NULL, 0));
}

/* End the process if it has died, or was killed, while it had no job. */
static void check_idle_process(struct worker_process *process)
{
    char byte, text[TEXT_SIZE];
    bool killed = child_is_killed(&process->child);
    ssize_t n = recv(process->child.socket, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    if (killed || n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
        end_process(process, NULL, text, sizeof(text));
}

/* Open a task in the worker process, and start the process first if necessary. Returns 0, or -errno
 * with a reason in the task's result if the process can't be started. */
static int open_task(struct worker_process *process, struct task *task)
{
    struct task_result *result = task_edit_result(task);
    if (process->child.socket >= 0)
        check_idle_process(process);
    int r = process->child.socket >= 0
                ? 0
                : start_process(process, result->reason, sizeof(result->reason));
    if (r)
        return r;
    /* If sending fails, the process has died. Then waiting for the result fails, too. */
    if (!process->choice_sent)
        (void)!channel_send(process->child.socket, MESSAGE_CHOOSE,
            bytes_of(process->choice.data, process->choice.len), bytes_of(NULL, 0));
    process->choice_sent = true;
    task_set_remote(task, process->next_number++);
    process->head.len = 0;
    message_open_write(task, &process->head);
    (void)!send_head(process, MESSAGE_OPEN);
    return 0;
}

static int send_chunks(struct worker_process *process, struct task *task, bool store, size_t index)
{
    struct input_reader *reader = task_reader(task, store, index);
    struct input_chunk chunk;
    int r = 0;
    while (r == 0 && input_reader_send(reader, &chunk)) {
        process->head.len = 0;
        int64_t place = shared_place(&process->child.shared, chunk.batches);
        message_chunk_write(task, store, index, &chunk, place, &process->head);
        r = channel_send(process->child.socket, MESSAGE_CHUNK, head_bytes(process),
            place < 0 ? chunk.batches : bytes_of(NULL, 0));
    }
    return r;
}

static int send_job(struct worker_process *process, struct task *task, enum task_job job)
{
    const struct task_request *request = task_request(task);
    int r = 0;
    for (size_t i = 0; r == 0 && i < request->input_count; i++)
        r = send_chunks(process, task, false, i);
    for (size_t i = 0; r == 0 && i < request->store_count; i++)
        r = send_chunks(process, task, true, i);
    process->head.len = 0;
    message_run_write(task_remote(task), job, request, &process->head);
    return r ? r : send_head(process, MESSAGE_RUN);
}

/* Wait until the process answers or ends. Kill it if it is silent for too long. */
static void wait_for_answer(struct worker_process *process)
{
    struct stall stall = { 0 };
    uint64_t seen = 0;
    while (!child_answers(&process->child, &stall)) {
        enum task_callback running;
        uint64_t progress = worker_process_progress(process, &running);
        if (running != CALL_NONE || progress != seen)
            stall = (struct stall){ 0 };
        seen = progress;
        if (stall_own_ms(&stall) >= process->config.silent_ms)
            worker_process_kill(process, WORKER_PROCESS_SILENT_TEXT);
    }
}

/* End the process, because a task has lost its files or asks for the right to write them. */
static void renew_process(struct worker_process *process, struct task *task)
{
    char text[TEXT_SIZE];
    struct task_result *result = task_edit_result(task);
    struct bytes reason = bytes_or_empty(head_bytes(process));
    const char *path = task_disk(task)->path, *slash = strrchr(path, '/');
    task_result_clear(result);
    result->status = TASK_LOST;
    result->files_failed = reason.len > 0;
    (void)snprintf(
        result->reason, sizeof(result->reason), "%.*s", (int)reason.len, (const char *)reason.data);
    if (!process->state_dir)
        process->state_dir = mem_strndup(path, slash ? (size_t)(slash - path) : 0);
    end_process(process, NULL, text, sizeof(text));
}

/* Wait for the result of a job, and store it in the task. Returns 0 on success. Returns -EBADMSG
 * and sets *ret_fault if the result is invalid. Any other error means that the process has died. */
static int receive_result(
    struct worker_process *process, struct task *task, enum task_job job, const char **ret_fault)
{
    struct task_result *result = task_edit_result(task);
    struct channel_header header;
    *ret_fault = "a message that is too long";
    wait_for_answer(process);
    int r =
        channel_receive(process->child.socket, &header, &process->head, result_head_max(result));
    if (r == 0 && header.data_len > RESULT_DATA_MAX)
        r = -EBADMSG;
    if (r == 0)
        r = out_reserve(&result->sealed, header.data_len);
    if (r == 0)
        r = channel_receive_data(
            process->child.socket, out_add(&result->sealed, header.data_len), header.data_len);
    if (r)
        return r;
    /* A process may ask only once, and can lose files only after that. */
    if (header.type == MESSAGE_REFUSED && task_disk(task)->path &&
        (process->state_dir ? process->head.len && process->head.data[0] : !process->head.len)) {
        renew_process(process, task);
        return 0;
    }
    if (header.type != MESSAGE_RESULT)
        *ret_fault = "an unexpected message";
    else if (job == TASK_QUERY)
        *ret_fault =
            query_result_accept(task_request(task)->query, head_bytes(process), &result->sealed);
    else
        *ret_fault = result_accept(task, job, head_bytes(process), &process->compressor);
    return *ret_fault ? -EBADMSG : 0;
}

void worker_process_run(struct worker_process *process, struct task *task, enum task_job job)
{
    struct task_result *result = task_edit_result(task);
    uint64_t number = task_remote(task);
    task_result_clear(result);
    if ((!number || number == CLOSED) && job == TASK_END)
        return;
    bool lost =
        number ? number == CLOSED || process->child.socket < 0 || number < process->first_number
               : open_task(process, task) != 0;
    if (lost) {
        result->status = TASK_LOST;
        result->not_started = !number;
        return;
    }
    const char *fault = NULL;
    int r = send_job(process, task, job);
    if (r == 0)
        r = receive_result(process, task, job, &fault);
    if (r)
        lose_task(process, task, r == -EBADMSG ? fault : NULL);
    if (job == TASK_END)
        task_set_remote(task, CLOSED);
}

/* ---- on any thread --------------------------------------------------------------------------- */

void worker_process_kill(struct worker_process *process, const char *why)
{
    child_kill(&process->child, why);
}

struct thread_sample worker_process_sample(struct worker_process *process)
{
    return child_sample(&process->child);
}

bool worker_process_waits(const struct worker_process *process)
{
    return process->config.sql && atomic_load(&process->child.shared.stage->waiting);
}

uint64_t worker_process_progress(
    const struct worker_process *process, enum task_callback *ret_running)
{
    *ret_running = running_callback(&process->child.shared.stage->task);
    return atomic_load_explicit(&process->child.shared.stage->task.progress, memory_order_relaxed);
}
