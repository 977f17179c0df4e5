/* batch.c - passes records to the callback `batch`, and acts on its return value (the verdict). */
#include "processors/task/step.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "processors/plugin/input_flags.h"

/* ---- the current record ---------------------------------------------------------------------- */

/* Count the records of this call before index `upto` as processed: update time, position and
 * counters. Skips records that are already counted. */
static void account_records(struct task *task, uint32_t upto)
{
    for (; task->accounted < upto; task->accounted++) {
        uint32_t index = task->rec_first + task->accounted;
        task_note_processed(task, index);
        if (task->inputs[task->metas[index].slot].table)
            task_apply_record(task, index);
        task->counters.records++;
    }
}

/* Make the record before index `next` of this call the current one. */
static void set_current_record(struct task *task, uint32_t next)
{
    if (next == task->current)
        return;
    account_records(task, next - 1);
    if (task->change_first < task->change_count)
        task_apply_changes(task, task->rec_first + next - 1, INT64_MAX);
    task->current = next;
    task->record_home = 0;
    task->current_undo_mark = task->undo_log.count;
    task->current_late = task->counters.late;
    task->current_partly_late = task->counters.partly_late;
    task->current_dropped = task->counters.dropped;
}

bool task_update_current(struct task *task)
{
    uint32_t next = task->stage->batch.next;
    if (task->callback != CALL_BATCH || next <= task->call_from || next > task->call_max ||
        next < task->current) {
        (void)task_fail_effect(task, FAULT_PROGRAM, MR_EINVAL,
            "a host call belongs to a record, but no record was taken before it (use mr_next)");
        return false;
    }
    task_progress(task);
    set_current_record(task, next);
    return true;
}

bool task_begin_effect(struct task *task)
{
    if (task->callback == CALL_BATCH)
        return task_update_current(task);
    task_progress(task);
    bool rows = task->callback == CALL_WINDOW || task->callback == CALL_MIGRATE;
    if (rows && task->stage->rows.next != task->current) {
        task->current = task->stage->rows.next;
        task->current_undo_mark = task->undo_log.count;
        if (task->callback == CALL_WINDOW)
            task_note_row(task);
        else
            task_note_old_row(task);
    }
    return task->callback != CALL_CREATE && task->callback != CALL_DESTROY;
}

static void undo_current_record(struct task *task)
{
    undo_log_rollback(&task->undo_log, task->current_undo_mark);
    task->counters.late = task->current_late;
    task->counters.partly_late = task->current_partly_late;
    task->counters.dropped = task->current_dropped;
}

/* Leave the current record to the next write batch, because it does not fit this one. */
static enum step_result postpone_current_record(struct task *task)
{
    undo_current_record(task);
    task->call_max = task->current - 1;
    return STEP_FULL;
}

/* Undo the effects of the current record and count it as processed. `dead`: copy it to the
 * dead-letter topic, with the reason. */
static enum step_result skip_current_record(struct task *task, bool dead, const char *reason)
{
    undo_current_record(task);
    int r = dead ? task_write_dead_letter(task, task_current_index(task), reason) : 0;
    if (r == -EAGAIN)
        return postpone_current_record(task);
    if (r)
        task->handle.h->log(&task->handle, MR_LOG_WARNING,
            "a record is dropped, because the dead-letter topic accepts not even its headers");
    account_records(task, task->current);
    if (dead && r == 0)
        task->counters.dead++;
    else
        task->counters.dropped++;
    if (task_is_full(task))
        task_end_call_early(task);
    return STEP_OK;
}

/* Return whether `on.error` applies to the record task.recs[index]. */
static bool can_skip(const struct task *task, uint32_t index)
{
    return !(task->processor->inputs[task->recs[index].input]->flags & INPUT_NO_SKIP);
}

/* Set task.failed_at to the record task.recs[index], and add it to the reason. */
static void note_failed_record(struct task *task, uint32_t index)
{
    const mr_rec *rec = &task->recs[index];
    task->result.failed_at = (struct task_place){ rec->offset, rec->partition, rec->input };
    bool data = task->sticky && task->fault != FAULT_PROGRAM && can_skip(task, index);
    size_t len = strlen(task->result.reason);
    (void)snprintf(task->result.reason + len, sizeof(task->result.reason) - len,
        " (record %s-%d at offset %lld)%s", task->settings->inputs[rec->input], rec->partition,
        (long long)rec->offset,
        data && task->settings->on_error == ON_ERROR_FAIL
            ? "; with on.error=dead or on.error=drop such records are skipped"
            : "");
}

/* ---- the batch callback ---------------------------------------------------------------------- */

/* Decide what follows a failed effect (a host call that changes something) of the current record.
 * The record is processed again in the next write batch, or is skipped, or the task fails: see enum
 * task_fault. */
static enum step_result handle_failed_effect(struct task *task, int verdict, uint32_t next)
{
    if (task->fault == FAULT_PROGRAM || next != task->current)
        return task_callback_failed(task, verdict);
    task->instance_outdated = true;
    if (task->fault == FAULT_SIZE && task->current_undo_mark > 0)
        return postpone_current_record(task);
    if (task->settings->on_error == ON_ERROR_FAIL || !can_skip(task, task_current_index(task)) ||
        (verdict != MR_OK && verdict != MR_DROP && verdict != MR_DEAD))
        return task_callback_failed(task, verdict);
    task->sticky = 0;
    task->call_from = next;
    return skip_current_record(
        task, task->settings->on_error == ON_ERROR_DEAD, task->callback_reason);
}

/* Act on the return value of the callback `batch`: continue, skip the current record, or fail.
 * `next` is the number of records that the plugin has taken with mr_next. */
static enum step_result handle_verdict(struct task *task, int verdict, uint32_t next)
{
    bool again = verdict == MR_AGAIN && !task->sticky && next && task->again_at == next;
    task->again_at = 0;
    if (again) {
        (void)task_update_watermark(task); /* it stands still from now on */
        task->call_max = next - 1;
        return STEP_FULL;
    }
    task->pending.saved.len = 0;
    if (task->sticky)
        return handle_failed_effect(task, verdict, next);
    if (next > task->call_max || next < task->call_from || next < task->current)
        return task_fail(task, "`batch` went past the end of its batch (walk it with mr_next)");
    if (verdict == MR_DROP || verdict == MR_DEAD) {
        if (next == task->call_from)
            return task_fail(task, "`batch` returned MR_DROP or MR_DEAD before it took a record");
        set_current_record(task, next);
        task->call_from = next;
        enum step_result result =
            skip_current_record(task, verdict == MR_DEAD, task->callback_reason);
        task->callback_reason[0] = '\0';
        task->instance_outdated = result == STEP_FULL; /* the plugin gets the record again */
        return result;
    }
    if (verdict != MR_OK)
        return task_callback_failed(task, verdict);
    if (next < task->call_max)
        return task_fail(task, "`batch` returned MR_OK before the end of its batch");
    task->call_from = next;
    return STEP_OK;
}

/* Call `batch` with the next `count` records. */
static enum step_result call_with_records(struct task *task, uint32_t count)
{
    task_enter(task, CALL_BATCH);
    mr_batch *batch = &task->stage->batch;
    *batch = (mr_batch){ sizeof(mr_batch), count, 0, 0, &task->recs[task->rec_first] };
    task->stage->first = task->rec_first;
    task->call_max = count;
    enum step_result result = STEP_OK;
    while (result == STEP_OK && task->call_from < task->call_max) {
        int verdict = task->processor->batch(&task->handle, batch);
        result = handle_verdict(task, verdict, batch->next);
    }
    uint32_t next = batch->next;
    if (result == STEP_OK)
        account_records(task, task->call_max);
    else if (result != STEP_FULL && next > task->call_from && next <= count)
        note_failed_record(task, task->rec_first + next - 1);
    task_leave(task);
    task->rec_first += task->call_max;
    return task_renew_instance(task, result);
}

/* ---- records that the plugin does not get ---------------------------------------------------- */

/* Skip the next record of the array. */
static enum step_result skip_next_record(struct task *task, bool dead, const char *reason)
{
    task->current = task->accounted = 0;
    set_current_record(task, 1);
    enum step_result result = skip_current_record(task, dead, reason);
    if (result == STEP_OK)
        task->rec_first++;
    return result;
}

/* Skip the next record of the array, because an entry of task.skips names it, and end the write
 * batch. If the following record kills the worker process, the skipped one is already committed. */
static enum step_result obey_skip(struct task *task, const struct task_skip *skip)
{
    enum step_result result = skip_next_record(task, skip->dead, skip->reason);
    return result == STEP_OK ? STEP_FULL : result;
}

/* Skip the next record of the array, or fail, as `on.error` says. Its headers exceed
 * TASK_EXTRAS_MAX. */
static enum step_result refuse_headers(struct task *task)
{
    char reason[100];
    (void)snprintf(reason, sizeof(reason), "the headers of a record take more than %d MiB",
        TASK_EXTRAS_MAX >> 20);
    if (task->settings->on_error != ON_ERROR_FAIL)
        return skip_next_record(task, task->settings->on_error == ON_ERROR_DEAD, reason);
    (void)task_fail_effect(task, FAULT_RECORD, MR_ELIMIT, "%s", reason);
    enum step_result result = task_callback_failed(task, MR_OK);
    note_failed_record(task, task->rec_first);
    return result;
}

/* Return the entry of task.skips for the record task.recs[index], or NULL. */
static const struct task_skip *find_skip(const struct task *task, uint32_t index)
{
    const mr_rec *rec = &task->recs[index];
    for (size_t i = 0; i < task->request.skip_count; i++) {
        const struct task_place *place = &task->request.skips[i].place;
        if (place->offset == rec->offset && place->partition == rec->partition &&
            place->input == rec->input)
            return &task->request.skips[i];
    }
    return NULL;
}

/* Return whether the headers of the record task.recs[index] exceed TASK_EXTRAS_MAX. */
static bool lacks_headers(const struct task *task, uint32_t index)
{
    const mr_rec *rec = &task->recs[index];
    return task->processor->inputs[rec->input]->flags & MR_IN_HEADERS && !rec->extra &&
           task->metas[index].header_count > 0;
}

enum step_result task_call_batch(struct task *task)
{
    uint32_t count = task->cursor.data ? 1 : task_count_before_due(task);
    if (count == 0)
        return STEP_OK;
    if (!task->request.skip_count && !task->headers_missing)
        return call_with_records(task, count);
    for (uint32_t before = 0; before < count; before++) {
        const struct task_skip *skip = find_skip(task, task->rec_first + before);
        if (!skip && !lacks_headers(task, task->rec_first + before))
            continue;
        if (before)
            return call_with_records(task, before);
        return skip ? obey_skip(task, skip) : refuse_headers(task);
    }
    return call_with_records(task, count);
}
