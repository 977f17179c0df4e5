/*
 * The functions that plugins call through the table mr_host. millrace/processor.h documents them,
 * and task.h describes the task that they work on. Those for stores and timers are in host_state.c.
 *
 * A plugin can pass any value, so the functions check their arguments. They can't check pointers:
 * these must be valid. If an effect (a host call that changes something, such as emit) fails,
 * task_fail_effect stores the error. When the callback returns, the write batch is undone, or only
 * the current record: see enum task_fault.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "processors/plugin/module.h"
#include "processors/task/host_formats.h"
#include "processors/task/host_guard.h"
#include "processors/task/host_state.h"
#include "processors/task/record_clock.h"
#include "processors/task/skipped.h"
#include "processors/task/task_internal.h"
#include "protocol/base/mem.h"
#include "protocol/base/murmur2.h"

enum { HEADERS_MAX = 100000, WHY_MAX = 200, LINE_MAX_LEN = 500, METRIC_NAME_MAX = 100 };

static const void *host_ext(mr_task *handle, const char *id)
{
    return id && strcmp(id, MR_FORMATS) == 0 ? &task_formats : NULL;
}

/* ---- emit ------------------------------------------------------------------------------------ */

static int host_check_out(struct task *task, const mr_out *out)
{
    if (out->size < sizeof(*out))
        return task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
            "emit: mr_out.size is %u, expected %zu", out->size, sizeof(*out));
    for (size_t i = sizeof(*out); i < out->size; i++) {
        if (((const uint8_t *)out)[i])
            return task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
                "emit: mr_out uses members newer than this version of Millrace");
    }
    if (out->out >= task->settings->output_count)
        return task_fail_effect(
            task, FAULT_PROGRAM, MR_EINVAL, "emit: output %u is not declared", out->out);
    if (out->flags & ~(MR_OUT_TS | MR_OUT_PARTITION | MR_OUT_COPY_HEADERS))
        return task_fail_effect(
            task, FAULT_PROGRAM, MR_EINVAL, "emit: unknown flags 0x%x", out->flags);
    if (out->key.n > INT32_MAX / 2 || out->value.n > INT32_MAX / 2 || out->nheaders > HEADERS_MAX)
        return task_fail_effect(
            task, FAULT_RECORD, MR_ELIMIT, "emit: a key, a value or the headers are too large");
    if (out->flags & MR_OUT_TS && out->ts < -1)
        return task_fail_effect(
            task, FAULT_RECORD, MR_EINVAL, "emit: timestamp %lld is negative", (long long)out->ts);
    if (!out->key.p && task->processor->outputs[out->out]->flags & MR_TOPIC_COMPACT)
        return task_fail_effect(task, FAULT_RECORD, MR_EINVAL,
            "emit: output '%s' is compacted, so its records need a key",
            task->settings->outputs[out->out]);
    return 0;
}

/* Encode the headers of an output record with the timestamp `ts` into task->scratch. Returns their
 * count, or an MR_ error. */
static int host_encode_headers(struct task *task, const mr_out *out, int64_t ts)
{
    static const struct task_meta none = { 0 };
    bool copy = out->flags & MR_OUT_COPY_HEADERS && task->callback == CALL_BATCH;
    const struct task_meta *meta = copy ? &task->metas[task_current_index(task)] : &none;
    int count = meta->header_count;
    task->scratch.len = 0;
    if (task->processor->outputs[out->out]->flags & MR_TOPIC_INTERNAL) {
        int64_t clock = task_output_clock(task);
        if (clock > ts || count || out->nheaders) {
            record_clock_write(&task->scratch, clock);
            count++;
        }
    }
    out_bytes(&task->scratch, meta->headers.data, meta->headers.len);
    for (uint32_t i = 0; i < out->nheaders; i++) {
        const mr_kv *header = &out->headers[i];
        if (!header->key.p || header->key.n > INT16_MAX || header->value.n > INT32_MAX / 2)
            return task_fail_effect(task, FAULT_RECORD, MR_EINVAL,
                "emit: the key of header %u is missing or too long, or its value is too long", i);
        record_header_add(&task->scratch, host_bytes(header->key), host_bytes(header->value));
    }
    return count + (int)out->nheaders;
}

/* Return the timestamp of an output record for which the plugin sets none. */
static int64_t host_inherited_time(const struct task *task)
{
    if (task->callback != CALL_BATCH)
        return task_result_stamp(task);
    uint32_t i = task_current_index(task);
    return task->metas[i].event_ts != TASK_NO_TIME ? task->metas[i].event_ts : task->recs[i].ts;
}

/* Return the partition for an output record, or an MR_ error. */
static int host_choose_partition(struct task *task, const mr_out *out)
{
    int32_t count = task->request.targets[out->out].partitions;
    if (out->flags & MR_OUT_PARTITION) {
        if (out->partition < 0 || out->partition >= count)
            return task_fail_effect(task, FAULT_RECORD, MR_EINVAL,
                "emit: partition %d of output '%s', which has %d", out->partition,
                task->settings->outputs[out->out], count);
        return out->partition;
    }
    if (out->key.p && !(task->processor->flags & MODULE_KEEPS_PARTITION))
        return murmur2_partition(host_bytes(out->key), count);
    if (task->callback != CALL_BATCH)
        return 0;
    int32_t from = task->recs[task_current_index(task)].partition;
    int32_t tasks = module_planned_tasks(task->processor);
    /* Even if the output has got more partitions, only one task must write each of them. */
    if (task->processor->flags & MODULE_KEEPS_PARTITION && from >= count && count > tasks)
        count -= count % tasks;
    return from % count;
}

static int host_emit(mr_task *handle, const mr_out *out)
{
    struct task *task = host_task(handle);
    if (!task_begin_effect(task) || task->callback == CALL_MIGRATE)
        return task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
            "emit: not allowed in `create`, `destroy` and `migrate`");
    int r = host_check_out(task, out);
    if (r)
        return r;
    int64_t ts = out->flags & MR_OUT_TS ? out->ts : host_inherited_time(task);
    int headers = host_encode_headers(task, out, ts);
    if (headers < 0)
        return headers;
    int partition = host_choose_partition(task, out);
    if (partition < 0)
        return partition;
    struct record_view record = {
        .timestamp = ts,
        .key = host_bytes(out->key),
        .value = host_bytes(out->value),
        .headers = bytes_of(task->scratch.data, task->scratch.len),
        .header_count = headers,
    };
    return task_emit(task, out->out, partition, &record);
}

/* ---- time ------------------------------------------------------------------------------------ */

static int host_event_time(mr_task *handle, int64_t ts)
{
    struct task *task = host_task(handle);
    if (!task_update_current(task))
        return MR_EINVAL;
    uint32_t i = task_current_index(task);
    struct task_meta *meta = &task->metas[i];
    const struct task_input *input = &task->inputs[meta->slot];
    if (!(task->processor->inputs[input->input]->flags & MR_IN_EVENT_TIME))
        return task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
            "event_time: input '%s' is not declared with MR_IN_EVENT_TIME",
            task->settings->inputs[input->input]);
    if (meta->event_ts != TASK_NO_TIME)
        return task_fail_effect(
            task, FAULT_PROGRAM, MR_EINVAL, "event_time: called twice for the same record");
    if (!partition_time_valid(ts))
        return task_fail_effect(task, FAULT_RECORD, MR_EINVAL,
            "event_time: %lld is not a valid timestamp", (long long)ts);
    meta->event_ts = ts;
    task->array_high = ts > task->array_high ? ts : task->array_high;
    if (task_crosses_boundary(task, input, ts))
        task_end_call_early(task);
    return 0;
}

static int64_t host_watermark(mr_task *handle)
{
    struct task *task = host_task(handle);
    if (task->callback == CALL_BATCH && task->stage->batch.next > task->call_from)
        (void)task_update_current(task);
    return task_update_watermark(task);
}

static int64_t host_current_time(mr_task *handle)
{
    struct task *task = host_task(handle);
    if (task->callback == CALL_BATCH)
        (void)task_update_current(task);
    return task_current_time(task);
}

static int64_t host_now_ms(mr_task *handle)
{
    return host_task(handle)->request.now_ms;
}

/* ---- configuration, log, counters ------------------------------------------------------------ */

static int64_t host_conf_int(mr_task *handle, const char *key)
{
    const struct setting_value *value = settings_value(host_task(handle)->settings, key);
    return value ? value->number : 0;
}

static mr_buf host_conf_str(mr_task *handle, const char *key)
{
    const struct setting_value *value = settings_value(host_task(handle)->settings, key);
    return value ? host_buf(bytes_text(value->text)) : (mr_buf){ NULL, 0 };
}

static int host_fail(mr_task *handle, int verdict, const char *why)
{
    struct task *task = host_task(handle);
    if (!task->sticky)
        (void)snprintf(
            task->callback_reason, sizeof(task->callback_reason), "%.*s", WHY_MAX, why ? why : "");
    return verdict;
}

static void host_log(mr_task *handle, int level, const char *text)
{
    struct task *task = host_task(handle);
    if (task->result.line_count == TASK_LINES_MAX) {
        task->result.lines_lost++;
        return;
    }
    char *line = mem_try_strndup(text ? text : "", text ? strnlen(text, LINE_MAX_LEN) : 0);
    if (line)
        task->result.lines[task->result.line_count++] =
            (struct task_line){ .level = level, .text = line };
}

/* Count a metric of skipped.h. Returns false if it is another one. */
static bool count_skipped(struct task *task, const char *metric, int64_t n)
{
    uint64_t *counter = strcmp(metric, TASK_METRIC_DROPPED) == 0 ? &task->counters.dropped
                        : strcmp(metric, TASK_METRIC_LATE) == 0  ? &task->counters.late
                                                                 : NULL;
    if (counter && n > 0 && task_begin_effect(task))
        *counter += (uint64_t)n;
    return counter;
}

static void host_count(mr_task *handle, const char *metric, int64_t n)
{
    struct task *task = host_task(handle);
    size_t i = 0;
    while (i < task->result.metric_count && strcmp(task->result.metrics[i].name, metric) != 0)
        i++;
    if (i == task->result.metric_count && count_skipped(task, metric, n))
        return;
    if (i == TASK_METRICS_MAX || strnlen(metric, METRIC_NAME_MAX + 1) > METRIC_NAME_MAX)
        return;
    if (i == task->result.metric_count) {
        char *name = mem_try_strdup(metric);
        if (!name)
            return;
        task->result.metrics[task->result.metric_count++] =
            (struct task_metric){ .name = name, .value = 0 };
    }
    if (__builtin_add_overflow(task->result.metrics[i].value, n, &task->result.metrics[i].value))
        task->result.metrics[i].value = n < 0 ? INT64_MIN : INT64_MAX;
}

/* ---- the table ------------------------------------------------------------------------------- */

static const mr_buf nothing = { NULL, 0 };
GUARD(int, MR_ELIMIT, host_emit, (mr_task * t, const mr_out *out), t, out)
GUARD(int, MR_ELIMIT, host_event_time, (mr_task * t, int64_t ts), t, ts)
GUARD(mr_buf, nothing, task_host_get, (mr_task * t, uint16_t store, mr_buf key), t, store, key)
GUARD(int, MR_ELIMIT, task_host_put, (mr_task * t, uint16_t store, mr_buf key, mr_buf value), t,
    store, key, value)
GUARD(int64_t, 0, task_host_add, (mr_task * t, uint16_t store, mr_buf key, int64_t delta), t, store,
    key, delta)
GUARD(mr_iter *, NULL, task_host_scan, (mr_task * t, const mr_range *range), t, range)
GUARD(int, 0, task_host_next, (mr_task * t, mr_iter *iter, mr_row *row), t, iter, row)
GUARD(int, MR_ELIMIT, task_host_win_add, (mr_task * t, uint16_t store, mr_buf key, int64_t delta),
    t, store, key, delta)
GUARD(int, MR_ELIMIT, task_host_win_merge, (mr_task * t, uint16_t store, mr_buf key, mr_buf acc), t,
    store, key, acc)
GUARD(int, MR_ELIMIT, task_host_timer_set, (mr_task * t, const mr_timer *timer), t, timer)
GUARD(int, 0, task_host_is_full, (mr_task * t), t)
GUARD(int, MR_FATAL, task_host_again, (mr_task * t, mr_buf cursor), t, cursor)
GUARD(int64_t, INT64_MIN, host_watermark, (mr_task * t), t)
GUARD(int64_t, 0, host_current_time, (mr_task * t), t)

const mr_host task_host = {
    .size = sizeof(mr_host),
    .minor = MR_ABI_MINOR,
    .product = "millrace " MILLRACE_VERSION,
    .ext = host_ext,
    .emit = guarded_host_emit,
    .event_time = guarded_host_event_time,
    .get = guarded_task_host_get,
    .put = guarded_task_host_put,
    .add = guarded_task_host_add,
    .scan = guarded_task_host_scan,
    .next = guarded_task_host_next,
    .win_add = guarded_task_host_win_add,
    .watermark = guarded_host_watermark,
    .now_ms = host_now_ms,
    .conf_int = host_conf_int,
    .conf_str = host_conf_str,
    .fail = host_fail,
    .log = host_log,
    .count = host_count,
    .current_time = guarded_host_current_time,
    .win_merge = guarded_task_host_win_merge,
    .timer_set = guarded_task_host_timer_set,
    .close = task_host_close,
    .is_full = guarded_task_host_is_full,
    .again = guarded_task_host_again,
    .cursor = task_host_cursor,
};
