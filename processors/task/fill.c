/* fill.c - collects the next records of all inputs, in processing order, into the array that
 * `batch` gets (see ORDER OF THE RECORDS in task.h). */
#include "processors/task/step.h"

#include "processors/plugin/module.h"
#include "processors/task/host_state.h"
#include "processors/task/lookups.h"
#include "processors/task/record_clock.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"

enum { EXTRAS_FULL = 1 << 20 };

static mr_buf buf_from_bytes(struct bytes bytes)
{
    return (mr_buf){ (const char *)bytes.data, bytes.len };
}

/* Return the decoded headers of a record; NULL if it has none. If they take more than
 * TASK_EXTRAS_MAX bytes, returns NULL and sets headers_missing. */
static const mr_extra *decode_headers(struct task *task, const struct record_view *record)
{
    if (record->header_count == 0)
        return NULL;
    size_t count = (size_t)record->header_count;
    bool fits = count <= TASK_EXTRAS_MAX / sizeof(mr_kv);
    mr_extra *extra = fits ? arena_alloc(&task->extras, sizeof(*extra)) : NULL;
    mr_kv *all = extra ? arena_alloc(&task->extras, count * sizeof(*all)) : NULL;
    if (!all) {
        task->headers_missing = true;
        return NULL;
    }
    struct bytes left = record->headers;
    struct record_header header;
    for (size_t i = 0; i < count && record_header_next(&left, &header); i++)
        all[i] = (mr_kv){ buf_from_bytes(header.key), buf_from_bytes(header.value) };
    *extra = (mr_extra){ sizeof(*extra), (uint32_t)count, all };
    return extra;
}

/* Move the next record of a table into task->changes. The plugin does not get this record. */
static void add_change(struct task *task, struct task_input *input, struct task_order order)
{
    int64_t clock = input->internal ? record_clock_take(&input->reader.head) : TASK_NO_TIME;
    const struct record_view *head = &input->reader.head;
    mem_grow(task->changes, &task->change_capacity, task->change_count + 1);
    task->changes[task->change_count++] = (struct task_change){ .key = head->key,
        .value = head->value,
        .ts = head->timestamp,
        .offset = head->offset,
        .clock = clock,
        .order = order,
        .slot = (uint32_t)(input - task->inputs),
        .before = task->rec_count };
    (void)partition_clock_add(
        &input->array_time.log_clock, head->timestamp, task->settings->time_jump_max_ms);
    input->array_time.order = order;
    input->in_array = true;
    input_reader_take(&input->reader);
}

static inline void append_record(struct task *task, struct task_input *input,
    const struct record_view *head, struct task_order order, int64_t clock)
{
    uint32_t flags = task->processor->inputs[input->input]->flags;
    uint32_t i = task->rec_count++;
    task->recs[i] = (mr_rec){
        .key = buf_from_bytes(head->key),
        .value = buf_from_bytes(head->value),
        .ts = head->timestamp,
        .offset = head->offset,
        .extra = flags & MR_IN_HEADERS ? decode_headers(task, head) : NULL,
        .partition = input->partition,
        .input = input->input,
    };
    bool plugin_sets_time = flags & MR_IN_EVENT_TIME;
    task->metas[i] = (struct task_meta){
        .headers = head->headers,
        .header_count = head->header_count,
        .slot = (uint32_t)(input - task->inputs),
        .order = order,
        .event_ts = !plugin_sets_time && partition_time_valid(head->timestamp) ? head->timestamp
                                                                               : TASK_NO_TIME,
        .clock = clock,
    };
    input->in_array = true;
    task_note_array(task, i);
}

/* Move the next record of the input into the array. */
static void add_record(struct task *task, struct task_input *input, struct task_order order)
{
    int64_t clock = input->internal ? record_clock_take(&input->reader.head) : TASK_NO_TIME;
    append_record(task, input, &input->reader.head, order, clock);
    input_reader_take(&input->reader);
}

/* Return whether the array must end before the next record of the input `next`. It must if the
 * array, task->changes or the memory for headers is full. A module that does not need version 0.2
 * (see TIME in task.h) has two more reasons. One is that a window may close after the array's last
 * record. The other is that `next` and the input of that record differ in MR_IN_EVENT_TIME:
 * array_behind is correct only if the plugin sets the times of all records in the array, or of
 * none. */
static bool array_is_complete(const struct task *task, const struct task_input *next)
{
    if (task->change_count >= TASK_CHANGES_MAX)
        return true;
    if (task->rec_count == 0)
        return false;
    if (task->rec_count == TASK_ARRAY_MAX || task->extras.used > EXTRAS_FULL)
        return true;
    if (task->processor->flags & MODULE_DUE_FIRST)
        return false;
    if (task_array_crosses_boundary(task))
        return true;
    const mr_in_decl *const *inputs = task->processor->inputs;
    uint32_t last = inputs[task->recs[task->rec_count - 1].input]->flags;
    return task->boundary != INT64_MAX &&
           ((last ^ inputs[next->input]->flags) & MR_IN_EVENT_TIME) != 0;
}

/* Stop at a damaged record batch. The records before it are processed and committed first. Only
 * then does the task fail. */
static enum step_result stop_at_damage(struct task *task, const struct task_input *input)
{
    if (task->rec_count || task->change_count)
        return STEP_OK;
    if (task->counters.records > task->rollback_counters.records)
        return STEP_FULL;
    return task_fail(task, "input %s-%d: the record batch at offset %lld is damaged",
        task->settings->inputs[input->input], input->partition, (long long)input->reader.position);
}

/* ---- the order of the inputs ----------------------------------------------------------------- */

/* Find the time by which to order a record whose timestamp is unconfirmed. This is the time that
 * the input's next record confirms. If there is no next record, it is the record's own timestamp,
 * unless that is too far in the future. `clock` already includes the record. Returns
 * INPUT_READER_EMPTY if the next record is stored but not read yet. */
static enum input_reader_outcome place_unconfirmed(const struct task *task,
    const struct task_input *input, struct partition_clock clock, int64_t *ret)
{
    int64_t jump_max = task->settings->time_jump_max_ms, ts = clock.unconfirmed, next;
    enum input_reader_outcome outcome = input_reader_peek_time(&input->reader, &next);
    if (outcome == INPUT_READER_RECORD) {
        (void)partition_clock_add(&clock, next, jump_max);
        *ret = ts < clock.time ? ts : clock.time;
    } else if (outcome == INPUT_READER_EMPTY && task->request.inputs[input - task->inputs].stored) {
        return INPUT_READER_EMPTY;
    } else if (ts <= task->request.now_ms + jump_max) {
        *ret = ts;
    }
    return INPUT_READER_RECORD;
}

/* Return the order of a record that is read first: see MR_IN_FIRST. It has no time, but a key can
 * be in several partitions. So the high bits of its n are the time `ts` that it would have. */
static struct task_order order_of_first(const struct task_order *last, int64_t ts)
{
    enum { COUNT_BITS = 20, TIME_BITS = 43 };
    uint64_t next = last->ts == TASK_NO_TIME ? last->seq + 1 : 0;
    uint64_t seq = (uint64_t)int64_min(int64_max(ts, 0), INT64_C(1) << TIME_BITS) << COUNT_BITS;
    return (struct task_order){ TASK_NO_TIME, seq > next ? seq : next };
}

/* Find the next record of an input and its place in the order. */
static struct task_next find_next(struct task *task, struct task_input *input)
{
    struct partition_clock clock = input->array_time.log_clock;
    enum input_reader_outcome outcome =
        input_reader_peek(&input->reader, &task->compressor, input->in_array);
    int64_t ts = clock.time;
    if (task->aligns && input->internal) {
        ts = task_internal_order(task, input, outcome);
    } else if (outcome == INPUT_READER_RECORD) {
        int64_t own = input->reader.head.timestamp;
        (void)partition_clock_add(&clock, own, task->settings->time_jump_max_ms);
        ts = clock.time;
        if (clock.unconfirmed != TASK_NO_TIME && clock.unconfirmed == own)
            outcome = place_unconfirmed(task, input, clock, &ts);
    }
    const struct task_order *last = &input->array_time.order;
    int64_t offset =
        outcome == INPUT_READER_RECORD ? input->reader.head.offset : input->reader.position;
    struct task_order order = { ts, ts == last->ts ? last->seq + 1 : 0 };
    if (offset < input->first_end)
        order = order_of_first(last, input->internal ? 0 : ts);
    return (struct task_next){ .order = order,
        .slot = (uint32_t)(input - task->inputs),
        .table = input->table,
        .outcome = outcome };
}

static bool comes_before(const struct task_next *a, const struct task_next *b)
{
    if (a->order.ts != b->order.ts)
        return a->order.ts < b->order.ts;
    if (a->table != b->table)
        return a->table;
    return a->order.seq != b->order.seq ? a->order.seq < b->order.seq : a->slot < b->slot;
}

/* Restore the order of the heap below index `at`. */
static void queue_sift(struct task *task, size_t at)
{
    struct task_next *queue = task->queue, moved = queue[at];
    for (;;) {
        size_t child = 2 * at + 1;
        if (child + 1 < task->queue_count && comes_before(&queue[child + 1], &queue[child]))
            child++;
        if (child >= task->queue_count || !comes_before(&queue[child], &moved))
            break;
        queue[at] = queue[child];
        at = child;
    }
    queue[at] = moved;
}

/* Return whether an input has no next record, in its chunks or in its log, and so can be
 * ignored. A table is not ignored while older changes may come through its internal topic. */
static bool is_caught_up(const struct task *task, const struct task_next *next)
{
    const struct task_request_input *given = &task->request.inputs[next->slot];
    return next->outcome == INPUT_READER_EMPTY && !given->stored &&
           !(task->aligns && next->table && given->awaited != INT64_MAX);
}

static void queue_build(struct task *task)
{
    task->queue_count = 0;
    for (size_t i = 0; i < task->input_count; i++) {
        struct task_next next = find_next(task, &task->inputs[i]);
        if (!is_caught_up(task, &next))
            task->queue[task->queue_count++] = next;
    }
    for (size_t i = task->queue_count / 2; i-- > 0;)
        queue_sift(task, i);
}

/* Replace the first record of the queue with the next one of its input. */
static void queue_advance(struct task *task)
{
    struct task_next *first = &task->queue[0];
    *first = find_next(task, &task->inputs[first->slot]);
    if (is_caught_up(task, first))
        *first = task->queue[--task->queue_count];
    /* Often the next record of the input comes first again. */
    if ((task->queue_count > 1 && comes_before(&first[1], first)) ||
        (task->queue_count > 2 && comes_before(&first[2], first)))
        queue_sift(task, 0);
}

/* Prefetch the rows for the keys of the array's records, in each store that the plugin accessed by
 * record key during the previous array. */
static void prefetch_rows(struct task *task)
{
    struct bytes keys[TASK_ARRAY_MAX];
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        if (!store->uses_record_keys)
            continue;
        store->uses_record_keys = false;
        for (uint32_t k = 0; k < task->rec_count; k++)
            keys[k] = host_bytes(task->recs[k].key);
        store->rows->ops->prefetch(store->rows, keys, task->rec_count);
    }
}

static void begin_array(struct task *task)
{
    task->rec_first = task->rec_count = 0;
    task->change_first = task->change_count = 0;
    task->array_high = TASK_NO_TIME;
    task->headers_missing = false;
    arena_reset(&task->extras);
    task_set_boundary(task);
    for (size_t i = 0; i < task->input_count; i++) {
        task->inputs[i].array_time = task->inputs[i].time;
        task->inputs[i].in_array = false;
    }
}

void task_fill_with(struct task *task, struct task_input *input, const struct record_view *record,
    struct task_order order, int64_t clock)
{
    begin_array(task);
    append_record(task, input, record, order, clock);
}

enum step_result task_fill_array(struct task *task)
{
    begin_array(task);
    queue_build(task);
    while (task->queue_count) {
        const struct task_next *first = &task->queue[0];
        struct task_input *input = &task->inputs[first->slot];
        if (first->outcome == INPUT_READER_BAD)
            return stop_at_damage(task, input);
        if (first->outcome != INPUT_READER_RECORD || array_is_complete(task, input))
            break;
        if (task->aligns && first->table && task_holds_change(task, first->order.ts))
            break;
        if (input->passed)
            add_record(task, input, first->order);
        else
            add_change(task, input, first->order);
        queue_advance(task);
    }
    prefetch_rows(task);
    return STEP_OK;
}
