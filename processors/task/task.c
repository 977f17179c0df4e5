/*
 * One step of a task. task.h describes what a step guarantees.
 *
 * A step, when nothing fails:
 *  - finish the write batch of the previous step, which log_commit has accepted
 *  - emit: pass the rows of every due window to the plugin. Windows are ordered by end + grace, and
 *    then by the index of their store
 *  - fill: collect up to 256 records, in processing order, into an array. The array ends early at a
 *    record after which a window may close
 *  - batch: the plugin processes the array. Its effects change state and output batches at once,
 *    and each adds an entry to the undo log
 *  - repeat from "emit" until there are no records or the write batch is full
 *  - seal: write changed keys as changelog records, finish the output batches, write the checkpoint
 *
 * When the plugin returns MR_DROP or MR_DEAD, the effects of the current record are undone, and
 * processing continues with the next record. The same happens when an effect fails because of the
 * record's data (enum task_fault), if `on.error` is dead or drop. Every other failure, and every
 * other return value except MR_OK, undoes the whole write batch: effects, positions and time.
 *
 * The plugin's own memory may depend on undone records. So its instance is destroyed and created
 * again, except after MR_DROP and MR_DEAD.
 *
 * Invariants
 *  - before the next record becomes current, position, time and counters include the previous one
 *  - there is no current record while windows are emitted
 *  - the closed_end of windows does not change while the plugin processes an array
 */
#include "processors/task/host_formats.h"
#include "processors/task/task_internal.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "processors/plugin/input_flags.h"
#include "processors/plugin/module.h"
#include "processors/state/tables/kv_table.h"
#include "processors/task/combiner.h"
#include "processors/task/lookups.h"
#include "processors/task/proxy.h"
#include "processors/task/step.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/url_passwords.h"

/* ---- create and destroy ---------------------------------------------------------------------- */

void task_create_store(struct task *task, struct task_store *store)
{
    const struct store_spec *spec = store->spec;
    if (spec->window) {
        store->windows = window_store_create(spec->window, spec->decl, &task->undo_log);
        store->rows = &store->windows->store;
    } else if (spec->decl->kind == STORE_TIMERS) {
        task->timers = task_timers_create(&task->undo_log);
        store->rows = task_timers_store(task->timers);
    } else if (spec->decl->kind == MR_STORE_TIMED) {
        store->rows =
            timed_table_store(timed_table_create(spec->ttl_ms, spec->table, &task->undo_log));
    } else {
        struct kv_table *table = kv_table_create(spec->ttl_ms, &task->undo_log);
        table->grouped = spec->decl->flags & MODULE_STORE_GROUPED;
        store->rows = &table->store;
    }
}

struct task *task_create(const struct task_settings *settings, int32_t index)
{
    struct task *task = mem_zalloc(1, sizeof(*task));
    task->handle.h = &task_host;
    task->own_stage = mem_zalloc(1, sizeof(*task->own_stage));
    task_use_stage(task, task->own_stage);
    task->settings = settings;
    task->processor = settings->processor;
    task->index = index;
    task->add_rows = 1;
    task->aligns = index != TASK_GLOBAL && settings_aligns_tables(settings);
    task->request.advance_to = task->watermark = TASK_NO_TIME;
    task->result.next_due = task->result.next_wall_ms = INT64_MAX;
    task->watermark_max = INT64_MAX;
    task->request.held_to = task->held_to = INT64_MAX;
    task->finish_at = TASK_NO_TIME;
    task->request.write_batch_bytes = TASK_WRITE_BATCH_BYTES;
    task->request.write_batch_bytes_max = TASK_WRITE_BATCH_BYTES_MAX;
    task->stores = mem_zalloc(settings->store_count, sizeof(*task->stores));
    for (size_t i = 0; i < settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        store->spec = &settings->stores[i];
        input_reader_init(&store->changelog_reader, 0);
        task_create_store(task, store);
    }
    task->request.target_count = settings->output_count + settings->store_count + 1;
    task->request.targets = mem_zalloc(task->request.target_count, sizeof(*task->request.targets));
    task->request.store_count = task->result.progress.store_count = settings->store_count;
    task->request.log_next = mem_zalloc(settings->store_count, sizeof(*task->request.log_next));
    task->result.restored_to = mem_zalloc(settings->store_count, sizeof(int64_t));
    task->result.progress.stores =
        mem_zalloc(settings->store_count, sizeof(*task->result.progress.stores));
    task_update_progress(task);
    outputs_init(&task->outputs, TASK_BATCH_MAX, &task->undo_log);
    compressor_init(&task->compressor);
    arena_init(&task->extras, (size_t)2 * TASK_EXTRAS_MAX);
    return task;
}

void task_use_stage(struct task *task, struct task_stage *stage)
{
    task->stage = stage;
    task->recs = stage->recs;
}

void task_add_input(struct task *task, uint16_t input, int32_t partition, struct uuid topic,
    const struct task_checkpoint_input *saved)
{
    mem_grow(task->inputs, &task->input_capacity, task->input_count + 1);
    for (size_t i = 0; i < task->input_count; i++)
        /* mem_grow moves the readers, which breaks the lists in them. So these lists must be empty,
         * and are initialized again below. */
        CHECK(!task->inputs[i].reader.bytes_held);
    struct task_input *added = &task->inputs[task->input_count++];
    const mr_in_decl *decl = task->processor->inputs[input];
    *added = (struct task_input){ .input = input,
        .partition = partition,
        .internal = task->settings->internal[input],
        .table = decl->role != MR_IN_STREAM,
        .untimed = decl->flags & INPUT_UNTIMED,
        .passed = decl->role == MR_IN_STREAM || decl->flags & MR_IN_CHANGES,
        .first_end = decl->flags & MR_IN_FIRST || decl->role == MR_IN_GLOBAL ? saved->first_end : 0,
        .time = saved->time };
    mem_grow(task->queue, &task->queue_capacity, task->input_count);
    for (size_t i = 0; i < task->input_count; i++) {
        struct input_reader *reader = &task->inputs[i].reader;
        input_reader_init(reader, &task->inputs[i] == added ? saved->position : reader->position);
    }
    struct task_request *request = &task->request;
    struct task_checkpoint *progress = &task->result.progress;
    size_t last = task->input_count - 1;
    request->input_count = progress->input_count = task->input_count;
    request->inputs = mem_realloc(request->inputs, task->input_capacity * sizeof(*request->inputs));
    request->inputs[last] = (struct task_request_input){ .input = input,
        .internal = added->internal,
        .active = true,
        .time = saved->time.clock.time,
        .awaited = INT64_MAX };
    progress->inputs =
        mem_realloc(progress->inputs, task->input_capacity * sizeof(*progress->inputs));
    progress->inputs[last] = (struct task_checkpoint_input){ topic, partition, saved->position,
        saved->time, added->first_end, saved->stop_at };
    if (saved->pending.len)
        task_set_pending(task, last, saved->pending);
}

/* End the current write batch: keep its changes, or undo them. */
static void finish_write_batch(struct task *task, bool keep)
{
    if (!keep)
        undo_log_rollback(&task->undo_log, 0);
    for (size_t i = 0; i < task->settings->store_count; i++)
        task->stores[i].rows->ops->clear_changes(task->stores[i].rows);
    undo_log_discard(&task->undo_log);
    if (task->outputs.bytes > TASK_KEPT_BYTES_MAX) { /* few write batches need so much memory */
        outputs_done(&task->outputs);
        undo_log_done(&task->undo_log);
        outputs_init(&task->outputs, TASK_BATCH_MAX, &task->undo_log);
    }
    outputs_reset(&task->outputs);
    task->write_batch_sealed = false;
}

void task_destroy(struct task *task)
{
    if (!task)
        return;
    finish_write_batch(task, false);
    task_result_clear(&task->result);
    for (size_t i = 0; i < task->input_count; i++) {
        input_reader_release(&task->inputs[i].reader, true);
        input_reader_done(&task->inputs[i].reader);
    }
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        input_reader_release(&store->changelog_reader, true);
        input_reader_done(&store->changelog_reader);
        store->rows->ops->destroy(store->rows);
        migration_free(store->migration);
        mem_free(store->versions);
    }
    task_spill_done(task);
    mem_free(task->result.restored_to);
    for (size_t i = 0; i < task->result.metric_count; i++)
        mem_free(task->result.metrics[i].name);
    for (size_t i = 0; i < TASK_SCANS_MAX; i++) {
        out_done(&task->scans[i].low);
        out_done(&task->scans[i].high);
    }
    mem_free(task->changes);
    combiner_destroy(task->combiner);
    outputs_done(&task->outputs);
    undo_log_done(&task->undo_log);
    compressor_done(&task->compressor);
    arena_done(&task->extras);
    task_close_codecs(task);
    window_rows_done(&task->rows);
    out_done(&task->result.sealed);
    out_done(&task->result.checkpoint);
    out_done(&task->scratch);
    out_done(&task->pending.saved);
    out_done(&task->rollback_pending.saved);
    mem_free(task->result.batches);
    mem_free(task->inputs);
    mem_free(task->queue);
    mem_free(task->stores);
    mem_free(task->request.inputs);
    mem_free(task->request.targets);
    mem_free(task->request.log_next);
    task_checkpoint_done(&task->result.progress);
    mem_free(task->own_stage);
    mem_free(task);
}

/* ---- errors ---------------------------------------------------------------------------------- */

PRINTF_LIKE(2, 3)
enum step_result task_fail(struct task *task, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(task->result.reason, sizeof(task->result.reason), format, args);
    va_end(args);
    url_passwords_hide(task->result.reason); /* a plugin may quote its settings */
    return STEP_FAILED;
}

int task_fail_effect(struct task *task, enum task_fault fault, int code, const char *format, ...)
{
    if (task->sticky)
        return code;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(task->callback_reason, sizeof(task->callback_reason), format, args);
    va_end(args);
    task->sticky = code;
    task->fault = fault;
    task_end_call_early(task);
    return code;
}

/* ---- limits ---------------------------------------------------------------------------------- */

size_t task_write_batch_bytes(const struct task *task)
{
    size_t bytes = task->outputs.bytes;
    for (size_t i = 0; i < task->settings->store_count; i++)
        bytes += task->stores[i].rows->dirty_bytes;
    return bytes;
}

static size_t state_bytes(const struct task *task)
{
    size_t bytes = 0;
    for (size_t i = 0; i < task->settings->store_count; i++)
        bytes += task->stores[i].rows->bytes;
    return bytes;
}

/* Return whether the open windows take more than half of the memory that the other stores leave.
 * Stores that can move to disk do not count. */
static bool windows_are_crowded(const struct task *task)
{
    size_t windows = 0;
    for (size_t i = 0; i < task->settings->store_count; i++)
        windows += task->stores[i].windows && !task_store_spills(task, i)
                       ? task->stores[i].rows->bytes
                       : 0;
    return task_store_bytes(task, false) + windows > (size_t)task->settings->state_bytes_max;
}

bool task_state_fits(const struct task *task)
{
    size_t max = (size_t)task->settings->state_bytes_max;
    return state_bytes(task) <= max || task_store_bytes(task, false) <= max;
}

bool task_is_full(const struct task *task)
{
    size_t effects_max = TASK_EFFECTS_MAX, bytes_max = task->request.write_batch_bytes;
    /* Early results may be added to a full write batch, so higher limits apply while reporting. */
    if (task->reporting)
        effects_max *= 2, bytes_max = bytes_max / 2 * 5;
    else if (task->result.items_skipped) /* see skips.c */
        return true;
    return task_write_batch_bytes(task) >= bytes_max || task->undo_log.count >= effects_max ||
           (!task->reporting &&
               (task->counters.records - task->rollback_counters.records >= TASK_RECORDS_MAX ||
                   task_must_evict(task)));
}

void task_end_call_early(struct task *task)
{
    if (task->callback == CALL_BATCH)
        task->stage->batch.n = task->call_max = task->current;
    else if (task->stage->rows.next < task->call_max &&
             (task->callback == CALL_WINDOW || task->callback == CALL_MIGRATE))
        task->stage->rows.n = task->call_max = task->stage->rows.next ? task->stage->rows.next : 1;
}

#define STATE_TOO_LARGE                                                                            \
    "the stores take more memory than state.bytes.max (%lld bytes): keep less state or raise "     \
    "it%s%s"
#define STATE_TOO_LARGE_ARGUMENTS(task)                                                            \
    (long long)(task)->settings->state_bytes_max,                                                  \
        (task)->spill.why_disabled ? "; they can't move to disk: " : "",                           \
        (task)->spill.why_disabled ? (task)->spill.why_disabled : ""

int task_check_limits(struct task *task)
{
    size_t bytes = task_write_batch_bytes(task);
    if (!task_state_fits(task))
        return task_fail_effect(
            task, FAULT_PROGRAM, MR_ELIMIT, STATE_TOO_LARGE, STATE_TOO_LARGE_ARGUMENTS(task));
    if (bytes > task->request.write_batch_bytes_max)
        return task_fail_effect(task, FAULT_SIZE, MR_ELIMIT,
            "the effects of one record are larger than one write batch can be (%zu bytes)",
            task->request.write_batch_bytes_max);
    if (bytes >= task->request.write_batch_bytes || task->undo_log.count >= TASK_EFFECTS_MAX)
        task_end_call_early(task);
    return 0;
}

/* ---- the write batch ------------------------------------------------------------------------- */

/* Drop the rows whose time to live has ended, unless a window or a timer that is due may still need
 * them. */
static void expire_rows(struct task *task)
{
    int64_t due = task_next_due(task);
    int64_t time = task_timer_time(task, due < task->watermark ? due : task->watermark);
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct state_store *rows = task->stores[i].rows;
        if (task->stores[i].versions) /* the changes that MR_IN_FIRST reads have the time 0 */
            rows->ops->expire(rows, int64_max(time, task->stores[i].spec->ttl_ms));
        else if (rows->ops->expire && time != TASK_NO_TIME)
            rows->ops->expire(rows, time);
    }
}

/* Report all keys of the stores whose early results were pending at the last checkpoint. */
static void resume_reports(struct task *task)
{
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        if (store->unreported)
            store->windows->ops->mark_unreported(store->windows);
        store->unreported = false;
    }
}

static void copy_pending(struct task_pending *to, const struct task_pending *from)
{
    task_pending_set(to, from->slot, bytes_of(from->saved.data, from->saved.len));
}

/* Finish the previous write batch, and move state to disk if that is due. Lookups fill the memory
 * of the global tables, too. Returns false if the job must stop. */
static bool make_room(struct task *task)
{
    if (task->write_batch_sealed)
        finish_write_batch(task, true);
    task_begin_migration(task);
    return task_spill(task, false) && (!task->global || make_room(task->global));
}

static void begin_write_batch(struct task *task)
{
    task->rollback_watermark = task->watermark;
    task->watermark_max = task->aligns || task_is_pending(task) ? task->watermark : INT64_MAX;
    copy_pending(&task->rollback_pending, &task->pending);
    task->rollback_emission = task->emission;
    task->rollback_counters = task->counters;
    task->rollback_finish_at = task->finish_at;
    task->rollback_overdue = task->overdue;
    task->rollback_end_called = task->end_called;
    task->result.finished = false;
    task->crowded = windows_are_crowded(task);
    expire_rows(task);
    resume_reports(task);
    for (size_t i = 0; i < task->input_count; i++) {
        struct task_input *input = &task->inputs[i];
        const struct task_request_input *given = &task->request.inputs[i];
        if (input->internal)
            input->time.clock.time = given->time;
        input->rollback_time = input->time;
        if (input->reader.position < given->skip_to)
            input_reader_seek(&input->reader, given->skip_to);
    }
    for (size_t i = 0; i < task->settings->store_count; i++) {
        struct task_store *store = &task->stores[i];
        store->rows->log_next = task->request.log_next[i];
        if (store->windows)
            store->rollback_closed_end = store->windows->closed_end;
    }
    task_set_hold(task);
}

static void undo_write_batch(struct task *task)
{
    finish_write_batch(task, false);
    task->watermark = task->rollback_watermark;
    task->emission = task->rollback_emission;
    task->emission.loaded = false;
    if (task->emission.early || task->emission.id.key.data) /* its changes are reported again */
        task->emission = (struct task_emission){ 0 };
    task_undo_migration(task);
    copy_pending(&task->pending, &task->rollback_pending);
    task->finish_at = task->rollback_finish_at;
    task->overdue = task->rollback_overdue;
    task->end_called = task->rollback_end_called;
    task->result.finished = false;
    task->counters = task->rollback_counters;
    for (size_t i = 0; i < task->input_count; i++) {
        task->inputs[i].time = task->inputs[i].rollback_time;
        input_reader_rollback(&task->inputs[i].reader);
    }
    for (size_t i = 0; i < task->settings->store_count; i++) {
        if (task->stores[i].windows)
            task->stores[i].windows->closed_end = task->stores[i].rollback_closed_end;
    }
    task->rec_first = task->rec_count = 0;
    task->change_first = task->change_count = 0;
    task_destroy_instance(task);
}

/* If all inputs are inactive, raise the watermark to advance_to. Returns true if it rose. */
static bool advance_idle_time(struct task *task)
{
    for (size_t i = 0; i < task->input_count; i++) {
        if (task->request.inputs[i].active)
            return false;
    }
    if (task->request.advance_to <= task->watermark)
        return false;
    task->watermark = task->request.advance_to;
    return true;
}

/* Apply the table changes that follow the last record of the previous array, then fill the array
 * again. */
static enum step_result next_array(struct task *task)
{
    task_apply_changes(task, task->rec_count, INT64_MAX);
    if (!task_state_fits(task))
        return task_fail(task, STATE_TOO_LARGE, STATE_TOO_LARGE_ARGUMENTS(task));
    return task_is_full(task) ? STEP_FULL : task_fill_array(task);
}

/* Close windows, call timers and process records, until the write batch is full or no work is
 * left. */
static enum step_result fill_write_batch(struct task *task)
{
    if (task_is_pending(task)) {
        enum step_result result = task_continue_record(task);
        if (result != STEP_OK || task_is_pending(task))
            return result;
    }
    for (;;) {
        enum step_result result = task_handle_due(task);
        if (result != STEP_OK)
            return result;
        if (task_is_full(task))
            return STEP_FULL;
        if (task->rec_first == task->rec_count) {
            result = next_array(task);
            if (result != STEP_OK)
                return result;
            if (task->aligns && task_limit_watermark(task))
                continue;
            if (task->rec_count == 0 && task->change_count == 0 && !advance_idle_time(task))
                return task->request.finish ? task_finish(task) : STEP_OK;
            if (task->rec_count == 0)
                continue;
        }
        result = task_call_batch(task);
        if (result != STEP_OK)
            return result;
    }
}

/* If the write batch is full and the array still has unprocessed records, rewind the input readers,
 * so that the next step reads these records again. */
static void return_unused_records(struct task *task)
{
    bool rest = task->rec_first < task->rec_count || task->change_first < task->change_count;
    for (size_t i = 0; i < task->input_count; i++) {
        struct task_input *input = &task->inputs[i];
        if (rest && input->in_array)
            input_reader_rewind(&input->reader);
        else
            input_reader_skip_gap(&input->reader);
    }
    task->rec_first = task->rec_count = 0;
    task->change_first = task->change_count = 0;
}

/* ---- sealing --------------------------------------------------------------------------------- */

static bool has_changed(const struct task *task)
{
    const struct out *pending = &task->pending.saved, *before = &task->rollback_pending.saved;
    bool changed =
        task->undo_log.count > 0 ||
        !bytes_equal(bytes_of(pending->data, pending->len), bytes_of(before->data, before->len)) ||
        task->emission.active != task->rollback_emission.active ||
        task->emission.rows_done != task->rollback_emission.rows_done ||
        task->end_called != task->rollback_end_called;
    for (size_t i = 0; !changed && i < task->input_count; i++)
        changed = task->inputs[i].reader.position != task->inputs[i].reader.rollback_position;
    return changed;
}

static enum step_result seal_write_batch(struct task *task)
{
    if (!has_changed(task))
        return STEP_OK;
    enum step_result result = task_append_changelogs(task);
    if (result != STEP_OK)
        return result;
    if (task_files_have_failed(task))
        return STEP_FAILED;
    int error = combiner_flush(task);
    if (!error)
        error = outputs_seal(&task->outputs, &task->compressor, &task->result.sealed,
            &task->result.batches, &task->result.batch_count, &task->result.batch_capacity);
    if (error)
        return task_fail(task, "can't build an output record batch: %s", c_strerror(-error));
    for (size_t i = 0; i < task->result.batch_count; i++) {
        if (task->result.batches[i].target < task->settings->output_count)
            task->counters.emitted += (uint64_t)task->result.batches[i].count;
    }
    task->seq++;
    for (size_t i = 0; i < task->input_count; i++)
        input_reader_commit(&task->inputs[i].reader);
    task_write_checkpoint(task);
    task->write_batch_sealed = true;
    task->result.status = TASK_SEALED;
    return STEP_OK;
}

static enum step_result task_step(struct task *task)
{
    begin_write_batch(task);
    enum step_result result = task->index == TASK_GLOBAL ? STEP_OK : task_ensure_instance(task);
    if (result == STEP_OK)
        result = task_migrate(task);
    if (result == STEP_OK)
        result = fill_write_batch(task);
    if ((result == STEP_OK || result == STEP_FULL) && !task_is_pending(task)) {
        enum step_result reported = task_report_changes(task);
        if (reported != STEP_OK)
            result = reported;
    }
    if (result == STEP_OK || result == STEP_FULL) {
        task->result.more = result == STEP_FULL;
        return_unused_records(task);
        result = seal_write_batch(task);
    }
    if (result != STEP_OK) {
        undo_write_batch(task);
        task->result.sealed.len = task->result.checkpoint.len = 0;
        task->result.batch_count = 0;
        task->result.more = false;
    }
    return result;
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static enum step_result create_instance(struct task *task)
{
    enum step_result result = task_ensure_instance(task);
    if (result != STEP_OK)
        task_destroy_instance(task);
    return result;
}

void task_run(struct task *task, enum task_job job)
{
    enum step_result result = STEP_OK;
    if (job == TASK_QUERY) {
        task->result.status = TASK_IDLE;
        task_query(task, task->request.query);
        task_check_files(task, false);
        return;
    }
    bool stopped = false;
    task_result_clear(&task->result);
    switch (job) {
    case TASK_CREATE: result = create_instance(task); break;
    case TASK_RESTORE:
        stopped = !task_resume_files(task);
        result = stopped ? STEP_FAILED : task_restore(task);
        stopped |= result == STEP_OK && !task_spill(task, true);
        break;
    case TASK_STEP:
        stopped = !make_room(task);
        result = stopped ? STEP_FAILED : task_step(task);
        break;
    case TASK_END: task_destroy_instance(task); break;
    case TASK_QUERY: break;
    }
    if (result == STEP_RETRY)
        task->result.status = TASK_RETRY;
    else if (result == STEP_FAILED)
        task->result.status = TASK_FAILED;
    if (task->result.status != TASK_SEALED)
        task_update_progress(task);
    task->result.next_due = task_next_due(task);
    task->result.next_wall_ms =
        task->timers ? task_timers_next(task->timers, MR_CLOCK_WALL) : INT64_MAX;
    if (job != TASK_END)
        task_check_files(task, stopped);
}

/* ---- effects on outputs ---------------------------------------------------------------------- */

int task_emit(
    struct task *task, uint16_t output, int32_t partition, const struct record_view *record)
{
    size_t size_max = task->request.targets[output].size_max;
    int r = outputs_append(
        &task->outputs, output, partition, record, task->settings->compression, size_max);
    if (r == -EMSGSIZE)
        return task_fail_effect(task, FAULT_RECORD, MR_ELIMIT,
            "a record for %s is larger than the topic accepts (max.message.bytes %zu)",
            task->settings->outputs[output], size_max);
    if (r)
        return task_fail_effect(task, FAULT_PROGRAM, MR_ELIMIT, "can't write a record for %s: %s",
            task->settings->outputs[output], c_strerror(-r));
    return task_check_limits(task);
}
