/*
 * See saved_task.h. With the fields of protocol/base/cursor_sized.h, the layout is
 *
 *     u8 version | bytes checkpoint | bytes topic of each input, then of each store | bytes writers
 */
#include "processors/loop/saved_task.h"

#include <errno.h>

#include "protocol/base/cursor_sized.h"
#include "protocol/base/mem.h"

enum { SAVED_TASK_VERSION = 1 };

void saved_task_write(const struct saved_task *saved, struct out *out)
{
    struct out checkpoint = { 0 };
    task_checkpoint_write(&saved->checkpoint, &checkpoint);
    out_u8(out, SAVED_TASK_VERSION);
    out_sized(out, bytes_of(checkpoint.data, checkpoint.len));
    for (size_t i = 0; i < saved->checkpoint.input_count; i++)
        out_sized(out, saved->inputs[i]);
    for (size_t i = 0; i < saved->checkpoint.store_count; i++)
        out_sized(out, saved->changelogs[i]);
    out_sized(out, bytes_or_empty(saved->writers));
    out_done(&checkpoint);
}

static struct bytes *read_topics(struct cursor *fields, size_t count)
{
    struct bytes *topics = mem_zalloc(count, sizeof(*topics));
    for (size_t i = 0; i < count; i++) {
        topics[i] = cursor_sized(fields);
        fields->bad |= !topics[i].len;
    }
    return topics;
}

int saved_task_read(struct bytes from, struct saved_task *ret)
{
    struct cursor fields = cursor_of(from);
    struct saved_task saved = { 0 };
    uint8_t version = cursor_u8(&fields);
    if (version != SAVED_TASK_VERSION)
        return version ? -EPROTO : -EBADMSG;
    int r = task_checkpoint_read(bytes_or_empty(cursor_sized(&fields)), &saved.checkpoint);
    if (r)
        return r;
    saved.inputs = read_topics(&fields, saved.checkpoint.input_count);
    saved.changelogs = read_topics(&fields, saved.checkpoint.store_count);
    saved.writers = cursor_sized(&fields);
    if (cursor_end(&fields)) {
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
