/* The functions that plugins call through the table mr_formats. See host_formats.h. */
#include "processors/task/host_formats.h"

#include "processors/formats/codec.h"
#include "processors/task/host_guard.h"
#include "processors/task/host_state.h"
#include "protocol/base/mem.h"

struct task_codecs {
    struct codec_cause cause;
    size_t count;
    struct format_codec all[];
};

/* ---- the codecs of a task -------------------------------------------------------------------- */

static struct format_codec *add_codec(struct task *task, const char *key)
{
    struct format_codec *codec = &task->codecs->all[task->codecs->count++];
    codec->handle.f = &task_formats;
    codec->task = &task->handle;
    codec->key = key;
    codec->cause = &task->codecs->cause;
    return codec;
}

enum step_result task_open_codecs(struct task *task)
{
    const mr_conf_decl *const *conf = task->processor->conf;
    size_t count = 0;
    int r = 0;
    if (task->codecs)
        return STEP_OK;
    for (size_t i = 0; conf && conf[i]; i++)
        count += conf[i]->type == MR_FORMAT;
    task->codecs = mem_zalloc(1, sizeof(*task->codecs) + (count + 1) * sizeof(struct format_codec));
    /* The first one is for keys that are not declared, so that the plugin gets no NULL. */
    CHECK(codec_open(add_codec(task, ""), "json") == 0);
    for (size_t i = 0; r == 0 && conf && conf[i]; i++) {
        if (conf[i]->type == MR_FORMAT)
            r = codec_open(add_codec(task, conf[i]->key), task->settings->values[i].text);
    }
    if (r == 0)
        return STEP_OK;
    enum step_result result = task_fail(task, "%s", task->codecs->cause.text);
    task_close_codecs(task);
    return r == MR_EAGAIN ? STEP_RETRY : result;
}

void task_close_codecs(struct task *task)
{
    for (size_t i = 0; task->codecs && i < task->codecs->count; i++)
        codec_done(&task->codecs->all[i]);
    mem_free(task->codecs);
    task->codecs = NULL;
}

/* ---- host calls ------------------------------------------------------------------------------ */

static int make_sticky(mr_codec *handle, enum task_fault fault)
{
    struct task *task = host_task(codec_of(handle)->task);
    char text[CODEC_TEXT_SIZE + 200];
    codec_cause_text(&task->codecs->cause, text, sizeof(text));
    if (fault == FAULT_RECORD && !task_begin_effect(task)) /* this finds the current record */
        fault = FAULT_PROGRAM;
    return task_fail_effect(task, fault, MR_EINVAL, "%s", text);
}

static int stop_if_wrong(mr_codec *handle, int status)
{
    return status == MR_EINVAL ? make_sticky(handle, FAULT_PROGRAM) : status;
}

static mr_codec *formats_codec(mr_task *handle, const char *key)
{
    struct task *task = host_task(handle);
    for (size_t i = 1; i < task->codecs->count; i++) {
        if (strcmp(task->codecs->all[i].key, key) == 0)
            return &task->codecs->all[i].handle;
    }
    (void)task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
        "mr_codec_of: '%.100s' is not declared as a setting of the type MR_FORMAT", key);
    return &task->codecs->all[0].handle;
}

static int formats_reject(mr_task *handle)
{
    const struct codec_cause *cause = &host_task(handle)->codecs->cause;
    char text[CODEC_TEXT_SIZE + 200];
    if (!cause->status)
        return handle->h->fail(handle, MR_FATAL, "mr_reject: nothing has failed");
    codec_cause_text(cause, text, sizeof(text));
    int verdict = cause->status == MR_EAGAIN   ? MR_RETRY
                  : cause->status == MR_EINVAL ? MR_FATAL
                                               : MR_DEAD;
    return handle->h->fail(handle, verdict, text);
}

static int formats_read(mr_codec *handle, mr_buf data, mr_value *ret)
{
    return stop_if_wrong(handle, codec_read(codec_of(handle), host_bytes(data), ret));
}

static int formats_get(const mr_value *value, mr_buf path, int type, void *ret)
{
    mr_codec *handle = value->codec;
    return stop_if_wrong(handle, codec_get(value, host_bytes(path), type, ret));
}

static int formats_each(const mr_value *value, mr_value *item, mr_buf *name)
{
    int r = codec_each(value, item, name);
    if (r < 0) /* the plugin takes 0 for the end */
        (void)make_sticky(value->codec, r == MR_EDATA ? FAULT_RECORD : FAULT_PROGRAM);
    return r > 0;
}

static void formats_begin(mr_codec *handle)
{
    codec_begin(codec_of(handle));
}

static int formats_write(mr_codec *handle, mr_buf name, int type, const void *value)
{
    return stop_if_wrong(handle, codec_write(codec_of(handle), host_bytes(name), type, value));
}

static int formats_finish(mr_codec *handle, mr_buf *ret)
{
    return stop_if_wrong(handle, codec_finish(codec_of(handle), ret));
}

GUARD(int, MR_EAGAIN, formats_read, (mr_codec * c, mr_buf data, mr_value *ret), c, data, ret)
GUARD(int, MR_EAGAIN, formats_get, (const mr_value *v, mr_buf path, int type, void *ret), v, path,
    type, ret)
GUARD(int, 0, formats_each, (const mr_value *v, mr_value *item, mr_buf *name), v, item, name)
GUARD(int, 0, formats_write, (mr_codec * c, mr_buf name, int type, const void *value), c, name,
    type, value)
GUARD(int, MR_EAGAIN, formats_finish, (mr_codec * c, mr_buf *ret), c, ret)

static void write_without_result(mr_codec *handle, mr_buf name, int type, const void *value)
{
    (void)guarded_formats_write(handle, name, type, value);
}

const mr_formats task_formats = {
    .size = sizeof(mr_formats),
    .codec = formats_codec,
    .reject = formats_reject,
    .read = guarded_formats_read,
    .get = guarded_formats_get,
    .each = guarded_formats_each,
    .begin = formats_begin,
    .write = write_without_result,
    .finish = guarded_formats_finish,
};
