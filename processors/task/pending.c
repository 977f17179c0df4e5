/*
 * pending.c - continues a record in later write batches, after `batch` has returned MR_AGAIN.
 *
 * The record stays unprocessed until its last part. Until then nothing else happens in the task:
 * the watermark stands still, and there are no other records, windows, timers or early results.
 *
 * The checkpoint has a copy of the record, because compaction or retention can remove it from its
 * topic before a restart. Its layout is
 *
 *     i64 offset | i64 timestamp | i64 clock | i64 order ts | u64 order seq | u32 header count
 *   | key | value | headers | cursor, each as out_sized writes it
 */
#include "processors/task/host_state.h"
#include "processors/task/step.h"
#include "protocol/base/cursor_sized.h"

enum {
    RECORD_MAX = 128 << 10, /* key, value and headers of a record that can be continued */
    CURSOR_MAX = 2 * STORE_KEY_MAX,
};

void task_pending_set(struct task_pending *pending, size_t slot, struct bytes saved)
{
    pending->slot = slot;
    pending->saved.len = 0;
    out_bytes(&pending->saved, saved.data, saved.len);
}

/* ---- host calls ------------------------------------------------------------------------------ */

static bool can_continue(const struct task *task)
{
    uint32_t i = task_current_index(task);
    return task->recs[i].key.n + task->recs[i].value.n + task->metas[i].headers.len <= RECORD_MAX;
}

int task_host_is_full(mr_task *handle)
{
    struct task *task = host_task(handle);
    task_progress(task);
    return task->callback == CALL_BATCH && task_update_current(task) && task_is_full(task) &&
           can_continue(task);
}

int task_host_again(mr_task *handle, mr_buf cursor)
{
    struct task *task = host_task(handle);
    if (!task_update_current(task))
        return MR_AGAIN;
    if (!can_continue(task) || cursor.n > CURSOR_MAX) {
        (void)task_fail_effect(task, FAULT_RECORD, MR_ELIMIT,
            "again: the record or the cursor has more than %d bytes", RECORD_MAX);
        return MR_OK;
    }
    const mr_rec *rec = &task->recs[task_current_index(task)];
    const struct task_meta *meta = &task->metas[task_current_index(task)];
    struct out *saved = &task->pending.saved;
    task->pending.slot = meta->slot;
    task->again_at = task->current;
    saved->len = 0;
    out_u64(saved, rec->offset);
    out_u64(saved, rec->ts);
    out_u64(saved, meta->clock);
    out_u64(saved, meta->order.ts);
    out_u64(saved, meta->order.seq);
    out_u32(saved, (uint32_t)meta->header_count);
    out_sized(saved, host_bytes(rec->key));
    out_sized(saved, host_bytes(rec->value));
    out_sized(saved, meta->headers);
    out_sized(saved, bytes_or_empty(host_bytes(cursor)));
    return MR_AGAIN;
}

mr_buf task_host_cursor(mr_task *handle)
{
    return host_buf(host_task(handle)->cursor);
}

/* ---- continuing ------------------------------------------------------------------------------ */

enum step_result task_continue_record(struct task *task)
{
    const struct task_pending *before = &task->rollback_pending; /* `again` does not change it */
    struct bytes saved = bytes_of(before->saved.data, before->saved.len);
    struct task_input *input = &task->inputs[before->slot];
    struct input_reader *reader = &input->reader;
    struct cursor from = cursor_of(saved);
    struct record_view record = { .offset = cursor_i64(&from) };
    struct task_order order;
    record.timestamp = cursor_i64(&from);
    int64_t clock = cursor_i64(&from), position = reader->position;
    order.ts = cursor_i64(&from);
    order.seq = cursor_u64(&from);
    record.header_count = cursor_i32(&from);
    record.key = cursor_sized(&from);
    record.value = cursor_sized(&from);
    record.headers = cursor_sized(&from);
    struct bytes cursor = cursor_sized(&from);
    if (cursor_end(&from) || record.header_count < 0 || !input->passed)
        return task_fail(task, "it can't continue the record in its checkpoint");
    enum input_reader_outcome outcome = input_reader_peek(reader, &task->compressor, false);
    if (outcome == INPUT_READER_EMPTY && task->request.inputs[before->slot].stored)
        return STEP_OK;
    bool exists = outcome == INPUT_READER_RECORD && reader->head.offset == record.offset;
    if (exists)
        input_reader_take(reader);
    task_fill_with(task, input, &record, order, clock);
    task->pending.saved.len = 0;
    task->cursor = cursor;
    enum step_result result = task_call_batch(task);
    task->cursor = bytes_of(NULL, 0);
    if (!exists)
        reader->position = position;
    if (task->rec_first == 0 && !task_is_pending(task)) /* this part was undone */
        task_pending_set(&task->pending, before->slot, saved);
    if (!task->aligns && !task_is_pending(task))
        task->watermark_max = INT64_MAX;
    return result;
}
