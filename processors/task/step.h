/*
 * step.h - functions that the files of one step share. task.c describes a step.
 *
 * A function with the result `enum step_result` stores a reason in the task before it returns
 * STEP_RETRY or STEP_FAILED.
 */
#ifndef PROCESSORS_TASK_STEP_H
#define PROCESSORS_TASK_STEP_H

#include "processors/task/task_internal.h"

/* A row or a timer, for its dead letter. */
struct dead_item {
    const char *header, *name; /* "millrace.store" and the store, or "millrace.timer" and the tag */
    struct bytes key, value;
};

enum step_result {
    STEP_OK = 0,
    STEP_FULL,   /* commit this write batch, then step again */
    STEP_RETRY,  /* undo the write batch and step again later */
    STEP_FAILED, /* undo the write batch; task->result.reason says why */
};

/* ---- task.c ---------------------------------------------------------------------------------- */

/* Create the empty rows of a store, as store->spec describes them. */
void task_create_store(struct task *task, struct task_store *store);
/* Return whether the stores that can't move to disk take no more memory than state.bytes.max. */
bool task_state_fits(const struct task *task);
/* Return whether the write batch has reached one of its limits and must be sealed. */
bool task_is_full(const struct task *task);
/* Return the approximate size of the write batch. */
size_t task_write_batch_bytes(const struct task *task);
/* Store the reason of a failure. Returns STEP_FAILED. */
enum step_result task_fail(struct task *task, const char *format, ...) PRINTF_LIKE(2, 3);

/* ---- time.c ---------------------------------------------------------------------------------- */

/* Return the greatest time of all inputs, or TASK_NO_TIME. */
int64_t task_newest_time(const struct task *task);
/* Return the time that event timers and the expiry of rows have reached at a watermark. */
int64_t task_timer_time(const struct task *task, int64_t watermark);
/* Return the watermark at which the next event timer is due; INT64_MAX if there is none. */
int64_t task_next_timer(const struct task *task);
/* Compute `boundary`, `behind` and `array_behind` for a new, empty array. */
void task_set_boundary(struct task *task);
/* Update the time of the record's input after the record was processed. `index` is its index in
 * task.recs. */
void task_note_processed(struct task *task, uint32_t index);
/* Update the time of a table after a change was applied. */
void task_note_change(struct task *task, const struct task_change *change);
/* Return how many records of the array, from rec_first on, can be processed before a window or a
 * timer is due. If the result is 0, the watermark has been raised, so that something is due. */
uint32_t task_count_before_due(struct task *task);
/* Update the array_time of the record's input after the record was added to the array. */
void task_note_array(struct task *task, uint32_t index);
/* Return whether a window may close after the last record of the array. */
bool task_array_crosses_boundary(const struct task *task);
/* Return the watermark at which the next window closes or the next event timer fires; INT64_MAX if
 * there is none. */
int64_t task_next_due(const struct task *task);

/* ---- fill.c ---------------------------------------------------------------------------------- */

/* Fill task.recs with the next records, in the order described in task.h. */
enum step_result task_fill_array(struct task *task);
/* Make `record` the only one in task.recs. */
void task_fill_with(struct task *task, struct task_input *input, const struct record_view *record,
    struct task_order order, int64_t clock);

/* ---- pending.c ------------------------------------------------------------------------------- */

/* Pass the pending record to `batch` again, at the start of a write batch. If the record is still
 * pending after STEP_OK, its input has not been read yet. */
enum step_result task_continue_record(struct task *task);

/* ---- call.c ---------------------------------------------------------------------------------- */

/* Set task->result.reason after a callback has failed, and return the result of the step. */
enum step_result task_callback_failed(struct task *task, int verdict);
/* Act on the verdict of `window` or `timer`. If the current row or timer must be skipped, undo its
 * effects, and write a dead letter if requested. STEP_FULL means that the same row or timer must be
 * passed again in the next write batch. */
enum step_result task_judge_item(struct task *task, int verdict, const struct dead_item *item);
/* Count a row or a timer as skipped. `dead`: write a dead letter with the reason. STEP_FULL means
 * that the dead letter fits only into the next write batch. */
enum step_result task_drop_item(
    struct task *task, bool dead, const struct dead_item *item, const char *reason);
/* Call task_enter right before a callback of the plugin, and task_leave after it. */
void task_enter(struct task *task, enum task_callback callback);
void task_leave(struct task *task);
/* Destroy and create the plugin's instance again if instance_outdated is set. `result` is the
 * result of the preceding callback. Returns `result`, or the failure of `create`. */
enum step_result task_renew_instance(struct task *task, enum step_result result);
/* Call the plugin's `create`, unless the instance exists. */
enum step_result task_ensure_instance(struct task *task);
/* Call the plugin's `destroy`, if the instance exists. */
void task_destroy_instance(struct task *task);

/* ---- batch.c --------------------------------------------------------------------------------- */

/* Pass the array's next records to `batch`. Stop before a record that is in task.skips, before a
 * record that makes a window or timer due, or when the write batch is full. If the very next record
 * is in task.skips, only skip it. */
enum step_result task_call_batch(struct task *task);

/* ---- dead_letter.c --------------------------------------------------------------------------- */

/* Copy a row or a timer to the dead-letter topic. The results are those of task_write_dead_letter.
 */
int task_write_dead_item(
    struct task *task, const struct dead_item *item, const char *reason) MUST_CHECK;

/* Copy the record task.recs[index] to the dead-letter topic. The copy gets headers with the topic,
 * partition and offset of the record and with the reason. If the record is too large, the copy has
 * no value, or only these headers. Returns 0; -EAGAIN if the dead letter does not fit this write
 * batch but will fit the next one; or -EMSGSIZE if the topic accepts not even the headers. */
int task_write_dead_letter(struct task *task, uint32_t index, const char *reason) MUST_CHECK;

/* ---- emit.c ---------------------------------------------------------------------------------- */

/* Set call_key and call_home for the current row of `window`. */
void task_note_row(struct task *task);
/* Pass the rows of task->emission to the plugin. Returns STEP_FULL if rows remain for the next
 * write batch. */
enum step_result task_emit_rows(struct task *task);

/* Describe the row task.row_array[index] of a store for its dead letter. */
struct dead_item task_dead_row(const struct task *task, uint16_t store, uint32_t index);
/* Check how many rows the plugin has taken, and act on its verdict as task_judge_item does. `store`
 * names the store in dead letters. */
enum step_result task_judge_rows(struct task *task, int verdict, uint16_t store);

/* ---- skips.c --------------------------------------------------------------------------------- */

/* Return the name of the window task->emission. */
uint64_t task_name_window(const struct task *task);
/* Write the name of a timer to the stage. If task_request.skips has the timer, skip it, store the
 * result of task_drop_item in *ret, and return true. */
bool task_skip_timer(
    struct task *task, const mr_timer *timer, const struct dead_item *item, enum step_result *ret);
/* Write the names of the rows for `window` to the stage. If the leading ones are in
 * task_request.skips, skip them and end the call there. Otherwise end it before such a row. */
enum step_result task_skip_rows(struct task *task);
/* Set result.failed_at to the current timer or row. */
void task_note_failed_item(struct task *task);

/* ---- migrate.c ------------------------------------------------------------------------------- */

/* Convert the rows of stores with an older version. Returns STEP_FULL if some remain for the next
 * write batch. */
enum step_result task_migrate(struct task *task);
/* Free the old rows of conversions that have ended. Call it at the start of a write batch. */
void task_begin_migration(struct task *task);
/* Reset each conversion to the row at which it was when the write batch began. */
void task_undo_migration(struct task *task);
/* Set call_key, call_home and call_time for the current row of `migrate`. */
void task_note_old_row(struct task *task);

/* ---- hold.c ---------------------------------------------------------------------------------- */

/* Set task->held_to and result.release for a step. Call it after `crowded` is set. */
void task_set_hold(struct task *task);
/* Note the sessions of a key that are written to the changelog. */
void task_note_sessions(struct task *task, struct bytes list);

/* ---- due.c ----------------------------------------------------------------------------------- */

/* Close all windows and call all timers that are due, in the order of their time. Returns STEP_FULL
 * if some remain for the next write batch. */
enum step_result task_handle_due(struct task *task);
/* Report the changes of windows with early results. Called before the write batch is sealed. */
enum step_result task_report_changes(struct task *task);

/* ---- finish.c -------------------------------------------------------------------------------- */

/* Advance the time step by step until all windows are closed and all timers were called, then call
 * `end`. Called when the input has ended. */
enum step_result task_finish(struct task *task);

/* ---- tables.c -------------------------------------------------------------------------------- */

/* Apply the table changes that precede task.recs[index] and whose time is at most `until`. */
void task_apply_changes(struct task *task, uint32_t index, int64_t until);
/* Apply the record task.recs[index] of a table that is passed to the plugin. */
void task_apply_record(struct task *task, uint32_t index);

/* ---- state.c --------------------------------------------------------------------------------- */

/* Append the changes of all stores to the changelog batches. */
enum step_result task_append_changelogs(struct task *task);
/* Copy the positions, times and counters into result.progress. */
void task_update_progress(struct task *task);
/* Encode the checkpoint of the write batch into result.checkpoint. */
void task_write_checkpoint(struct task *task);
/* Apply the changelog records in stores[].changelog_reader to the stores. */
enum step_result task_restore(struct task *task);

#endif
