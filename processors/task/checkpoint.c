/*
 * Encodes and decodes checkpoints. See checkpoint.h. Integers are little-endian. A list is encoded
 * as its length (u32) and its elements. The layout of a checkpoint is
 *
 *     u8 version | u64 seq | i64 watermark | 6 × u64 counters
 *   | u8 emitting | u16 store | i64 end | u64 rows done
 *   | i64 finish_at | u8 finished
 *   | u32 inputs × { uuid topic | i32 partition | i64 position | i64 time
 *                   | i64 order ts | u64 order seq
 *                   | i64 unconfirmed | i64 unconfirmed_at
 *                   | i64 log time | i64 log unconfirmed
 *                   | i64 first_end | i64 stop_at }
 *   | u32 stores × { u16 len, name | u16 kind | u16 version | i64 size | i64 step
 *                   | uuid changelog | i64 log_start | i64 closed_end
 *                   | u16 window kind | u8 unreported | i64 old_end | i64 offset }
 *   | 2 × u64 flush ids, which are 0 without files | u64 partly_late
 *   | only if an input has a pending record: u32 index of the input | u32 len, the record
 *
 * In version 3, a store ends after `old_end`, and nothing follows the stores.
 * Version 2 has no finish_at and finished, an input ends after `log unconfirmed`, and a store after
 * `closed_end`.
 * Version 1 has 5 counters (without `ahead`), and an input ends after `order seq`: every timestamp
 * moved the time, so nothing was unconfirmed.
 */
#include "processors/task/checkpoint.h"

#include <errno.h>

#include "protocol/base/cursor_sized.h"
#include "protocol/base/mem.h"

void task_checkpoint_write(const struct task_checkpoint *checkpoint, struct out *out)
{
    out_u8(out, TASK_CHECKPOINT_VERSION);
    out_u64(out, checkpoint->seq);
    out_u64(out, checkpoint->watermark);
    const struct task_counters *given = &checkpoint->counters;
    const uint64_t counters[] = { given->records, given->emitted, given->late, given->dropped,
        given->dead, given->ahead };
    for (size_t i = 0; i < ARRAY_COUNT(counters); i++)
        out_u64(out, counters[i]);
    out_u8(out, checkpoint->emitting);
    out_u16(out, checkpoint->emitting_store);
    out_u64(out, checkpoint->emitting_end);
    out_u64(out, checkpoint->emitting_rows_done);
    out_u64(out, checkpoint->finish_at);
    out_u8(out, checkpoint->finished);
    out_u32(out, (uint32_t)checkpoint->input_count);
    for (size_t i = 0; i < checkpoint->input_count; i++) {
        const struct task_checkpoint_input *input = &checkpoint->inputs[i];
        out_bytes(out, input->topic.b, sizeof(input->topic.b));
        out_u32(out, (uint32_t)input->partition);
        out_u64(out, input->position);
        out_u64(out, input->time.clock.time);
        out_u64(out, input->time.order.ts);
        out_u64(out, input->time.order.seq);
        out_u64(out, input->time.clock.unconfirmed);
        out_u64(out, input->time.unconfirmed_at);
        out_u64(out, input->time.log_clock.time);
        out_u64(out, input->time.log_clock.unconfirmed);
        out_u64(out, input->first_end);
        out_u64(out, input->stop_at);
    }
    out_u32(out, (uint32_t)checkpoint->store_count);
    for (size_t i = 0; i < checkpoint->store_count; i++) {
        const struct task_checkpoint_store *store = &checkpoint->stores[i];
        out_u16(out, (uint16_t)store->name.len);
        out_bytes(out, store->name.data, store->name.len);
        out_u16(out, store->kind);
        out_u16(out, store->version);
        out_u64(out, store->size_ms);
        out_u64(out, store->step_ms);
        out_bytes(out, store->changelog.b, sizeof(store->changelog.b));
        out_u64(out, store->log_start);
        out_u64(out, store->closed_end);
        out_u16(out, store->window_kind);
        out_u8(out, store->unreported);
        out_u64(out, store->old_end);
        out_u64(out, store->offset_ms);
    }
    for (size_t i = 0; i < 2; i++)
        out_u64(out, checkpoint->flush_ids[i]);
    out_u64(out, given->partly_late);
    for (size_t i = 0; i < checkpoint->input_count; i++) {
        if (!checkpoint->inputs[i].pending.len)
            continue;
        out_u32(out, (uint32_t)i);
        out_sized(out, checkpoint->inputs[i].pending);
    }
}

static struct uuid checkpoint_get_uuid(struct cursor *from)
{
    struct uuid uuid = { 0 };
    struct bytes run = cursor_bytes(from, sizeof(uuid.b));
    if (run.data)
        memcpy(uuid.b, run.data, sizeof(uuid.b));
    return uuid;
}

static struct task_input_time checkpoint_get_time(struct cursor *from, uint8_t version)
{
    struct task_input_time time = { .clock.time = cursor_i64(from) };
    time.order.ts = cursor_i64(from);
    time.order.seq = cursor_u64(from);
    if (version == 1) {
        time.clock.unconfirmed = TASK_NO_TIME;
        time.log_clock = (struct partition_clock){ time.order.ts, TASK_NO_TIME };
        return time;
    }
    time.clock.unconfirmed = cursor_i64(from);
    time.unconfirmed_at = cursor_i64(from);
    time.log_clock.time = cursor_i64(from);
    time.log_clock.unconfirmed = cursor_i64(from);
    return time;
}

static void checkpoint_read_lists(
    struct cursor *from, uint8_t version, struct task_checkpoint *checkpoint)
{
    size_t input_size = version == 1 ? 52 : version == 2 ? 84 : 100;
    checkpoint->input_count = cursor_count_max(from, input_size, TASK_CHECKPOINT_LISTS_MAX);
    checkpoint->inputs = mem_zalloc(checkpoint->input_count, sizeof(*checkpoint->inputs));
    for (size_t i = 0; i < checkpoint->input_count; i++) {
        struct task_checkpoint_input *input = &checkpoint->inputs[i];
        input->topic = checkpoint_get_uuid(from);
        input->partition = cursor_i32(from);
        input->position = cursor_i64(from);
        input->time = checkpoint_get_time(from, version);
        input->first_end = version < 3 ? 0 : cursor_i64(from);
        input->stop_at = version < 3 ? INT64_MAX : cursor_i64(from);
    }
    checkpoint->store_count =
        cursor_count_max(from, version < 3 ? 54 : 65, TASK_CHECKPOINT_LISTS_MAX);
    checkpoint->stores = mem_zalloc(checkpoint->store_count, sizeof(*checkpoint->stores));
    for (size_t i = 0; i < checkpoint->store_count; i++) {
        struct task_checkpoint_store *store = &checkpoint->stores[i];
        store->name = cursor_bytes(from, cursor_u16(from));
        store->kind = cursor_u16(from);
        store->version = cursor_u16(from);
        store->size_ms = cursor_i64(from);
        store->step_ms = cursor_i64(from);
        store->changelog = checkpoint_get_uuid(from);
        store->log_start = cursor_i64(from);
        store->closed_end = cursor_i64(from);
        store->window_kind = version < 3 ? 0 : cursor_u16(from);
        store->unreported = version < 3 ? false : cursor_u8(from);
        store->old_end = version < 3 ? -1 : cursor_i64(from);
        store->offset_ms = version < 4 ? 0 : cursor_i64(from);
    }
}

static void checkpoint_read_pending(struct cursor *from, struct task_checkpoint *checkpoint)
{
    uint32_t input = cursor_u32(from);
    struct bytes pending = cursor_sized(from);
    from->bad |= input >= checkpoint->input_count || !pending.len;
    if (!from->bad)
        checkpoint->inputs[input].pending = pending;
}

int task_checkpoint_read(struct bytes from, struct task_checkpoint *ret)
{
    struct cursor cursor = cursor_of(from);
    uint8_t version = cursor_u8(&cursor);
    if (cursor.bad || version == 0)
        return -EBADMSG;
    if (version > TASK_CHECKPOINT_VERSION)
        return -EPROTO;
    struct task_checkpoint checkpoint = { 0 };
    checkpoint.seq = cursor_u64(&cursor);
    checkpoint.watermark = cursor_i64(&cursor);
    struct task_counters *to = &checkpoint.counters;
    uint64_t *const counters[] = { &to->records, &to->emitted, &to->late, &to->dropped, &to->dead,
        &to->ahead };
    for (size_t i = 0; i < ARRAY_COUNT(counters) - (version == 1); i++)
        *counters[i] = cursor_u64(&cursor);
    checkpoint.emitting = cursor_u8(&cursor);
    checkpoint.emitting_store = cursor_u16(&cursor);
    checkpoint.emitting_end = cursor_i64(&cursor);
    checkpoint.emitting_rows_done = cursor_u64(&cursor);
    checkpoint.finish_at = version < 3 ? TASK_NO_TIME : cursor_i64(&cursor);
    checkpoint.finished = version < 3 ? false : cursor_u8(&cursor);
    checkpoint_read_lists(&cursor, version, &checkpoint);
    if (version > 3) {
        checkpoint.flush_ids[FLUSH_LAST] = cursor_u64(&cursor);
        checkpoint.flush_ids[FLUSH_NEXT] = cursor_u64(&cursor);
        to->partly_late = cursor_u64(&cursor);
    }
    if (version > 3 && cursor.left)
        checkpoint_read_pending(&cursor, &checkpoint);
    if (cursor_end(&cursor)) {
        task_checkpoint_done(&checkpoint);
        return -EBADMSG;
    }
    *ret = checkpoint;
    return 0;
}

void task_checkpoint_done(struct task_checkpoint *checkpoint)
{
    mem_free(checkpoint->inputs);
    mem_free(checkpoint->stores);
    *checkpoint = (struct task_checkpoint){ 0 };
}

const struct task_checkpoint_store *task_checkpoint_find_store(
    const struct task_checkpoint *checkpoint, const char *name)
{
    for (size_t i = 0; i < checkpoint->store_count; i++) {
        if (bytes_equal_text(checkpoint->stores[i].name, name))
            return &checkpoint->stores[i];
    }
    return NULL;
}
