/*
 * See saved_task.h. With the fields of protocol/base/fields.h, the layout is
 *
 *     u8 version | bytes checkpoint | bytes topic of each input, then of each store | bytes writers
 */
#include "processors/loop/saved_task.h"

#include <errno.h>

#include "protocol/base/fields.h"
#include "protocol/base/mem.h"

enum { SAVED_TASK_VERSION = 1 };

void saved_task_write(const struct saved_task *saved, struct out *out)
{
    struct out checkpoint = { 0 };
    task_checkpoint_write(&saved->checkpoint, &checkpoint);
    field_put8(out, SAVED_TASK_VERSION);
    field_put_bytes(out, bytes_of(checkpoint.data, checkpoint.len));
    for (size_t i = 0; i < saved->checkpoint.input_count; i++)
        field_put_bytes(out, saved->inputs[i]);
    for (size_t i = 0; i < saved->checkpoint.store_count; i++)
        field_put_bytes(out, saved->changelogs[i]);
    field_put_bytes(out, bytes_or_empty(saved->writers));
    out_done(&checkpoint);
}

static struct bytes *read_topics(struct fields *fields, size_t count)
{
    struct bytes *topics = mem_zalloc(count, sizeof(*topics));
    for (size_t i = 0; i < count; i++) {
        topics[i] = field_get_bytes(fields);
        fields->failed |= !topics[i].len;
    }
    return topics;
}

int saved_task_read(struct bytes from, struct saved_task *ret)
{
    struct fields fields = fields_of(from);
    struct saved_task saved = { 0 };
    uint8_t version = field_get8(&fields);
    if (version != SAVED_TASK_VERSION)
        return version ? -EPROTO : -EBADMSG;
    int r = task_checkpoint_read(bytes_or_empty(field_get_bytes(&fields)), &saved.checkpoint);
    if (r)
        return r;
    saved.inputs = read_topics(&fields, saved.checkpoint.input_count);
    saved.changelogs = read_topics(&fields, saved.checkpoint.store_count);
    saved.writers = field_get_bytes(&fields);
    if (fields.failed || fields.left.len) {
        saved_task_done(&saved);
        return -EBADMSG;
    }
    *ret = saved;
    return 0;
}

void saved_task_done(struct saved_task *saved)
{
    task_checkpoint_done(&saved->checkpoint);
    mem_free(saved->inputs);
    mem_free(saved->changelogs);
    *saved = (struct saved_task){ 0 };
}
