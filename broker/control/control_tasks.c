/* control_tasks.c - requests of the control API that export and import the tasks of a processor. */
#include <errno.h>
#include <string.h>

#include "broker/control/routes.h"
#include "processors/engine/transfer.h"
#include "protocol/base/mem.h"
#include "protocol/text/base64.h"
#include "storage/write/error_text.h"

static void refuse(struct control_request *request, int status, const struct transfer *transfer)
{
    control_refuse(request, status == -EBUSY ? 409 : 400, "%s", transfer->error);
}

static void add_part(void *context, struct bytes processor)
{
    (void)json_array_append_new(context, json_stringn((const char *)processor.data, processor.len));
}

static json_t *tasks_as_json(const struct transfer *transfer)
{
    json_t *array = json_array();
    for (size_t i = 0; i < transfer->count; i++) {
        struct out text = { 0 };
        base64_write(&text, bytes_of(transfer->tasks[i].data, transfer->tasks[i].len));
        (void)json_array_append_new(
            array, text.len ? json_stringn((const char *)text.data, text.len) : json_null());
        out_done(&text);
    }
    return array;
}

void control_export_tasks(
    struct control *control, struct control_request *request, const char *name)
{
    const struct processors *processors = control->broker->processors;
    struct transfer transfer = { 0 };
    int status = transfer_export(processors, name, &transfer);
    if (status) {
        refuse(request, status, &transfer);
    } else {
        json_t *parts = json_array();
        transfer_each_part(processors, name, add_part, parts);
        control_respond(request, 200,
            json_pack("{s:b, s:o, s:o}", "loaded", (int)transfer_is_loaded(processors, name),
                "tasks", tasks_as_json(&transfer), "processors", parts));
    }
    transfer_done(&transfer);
}

/* Decode the member "tasks" of the body. Returns false if it is invalid. */
static bool read_tasks(const json_t *array, struct transfer *transfer)
{
    if (!json_is_array(array) || json_array_size(array) > PROCESSORS_TASKS_MAX)
        return false;
    transfer->count = json_array_size(array);
    transfer->tasks = mem_zalloc(transfer->count, sizeof(*transfer->tasks));
    for (size_t i = 0; i < transfer->count; i++) {
        const json_t *item = json_array_get(array, i);
        struct bytes text = bytes_of(json_string_value(item), json_string_length(item));
        struct out *task = &transfer->tasks[i];
        if (!json_is_null(item) &&
            (!text.len || base64_read(text, out_add(task, text.len), &task->len)))
            return false;
    }
    return true;
}

struct import_call {
    struct write_batch writes;
    struct control_request *request;
    json_t *response;
};

static void imported(struct write_batch *writes)
{
    struct import_call *call = container_of(writes, struct import_call, writes);
    write_batch_done(writes);
    control_respond(call->request, 200, call->response);
    mem_free(call);
}

static void commit_tasks(struct control *control, struct control_request *request, const char *name,
    struct transfer *transfer)
{
    struct import_call *call = mem_zalloc(1, sizeof(*call));
    call->request = request;
    call->response = json_pack("{s:I}", "tasks", (json_int_t)transfer->count);
    write_batch_init(&call->writes, imported);
    int refused = transfer_import(control->broker->processors, name, transfer, &call->writes);
    int status = refused ? refused : log_commit(control->broker->storage, &call->writes);
    if (status == 0)
        return;
    write_batch_done(&call->writes);
    json_decref(call->response);
    mem_free(call);
    if (refused)
        refuse(request, status, transfer);
    else
        control_refuse(request, 503, "can't store the tasks: %s",
            storage_error_text(control->broker->storage, status));
}

void control_import_tasks(
    struct control *control, struct control_request *request, const char *name)
{
    struct transfer transfer = { 0 };
    if (read_tasks(json_object_get(request->body, "tasks"), &transfer))
        commit_tasks(control, request, name, &transfer);
    else
        control_refuse(request, 400, "expected {\"tasks\": [base64 or null]} with at most %d tasks",
            PROCESSORS_TASKS_MAX);
    transfer_done(&transfer);
}
