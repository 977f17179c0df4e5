/*
 * runner.h - functions that the runner_*.c files share. engine.h declares `struct runner` and the
 * functions for its owner, and runner.c explains the whole.
 */
#ifndef PROCESSORS_ENGINE_RUNNER_RUNNER_H
#define PROCESSORS_ENGINE_RUNNER_RUNNER_H

#include "processors/engine/engine.h"

/* ---- runner.c -------------------------------------------------------------------------------- */

/* Read more, and submit a step if one is needed and possible. Call this after every change. */
void runner_continue(struct runner *runner);
/* Continue to stop the runner, unless it must wait for a job or a commit: commit the sealed write
 * batch, then let the worker destroy the plugin's instance. */
void runner_continue_stop(struct runner *runner);
/* Return the monotonic time. */
int64_t runner_now_ns(const struct runner *runner);
/* Set the timer, unless it is already set to an earlier time. Whenever it fires, the runner checks
 * everything that may be due, and sets the timer again. */
void runner_set_timer(struct runner *runner, int64_t at_ns);
/* Cancel all reads, the waits for new records, and the timer. */
void runner_cancel_reads(struct runner *runner);
/* Stop to process records, and keep the reason. Does nothing if the runner has failed already. */
void runner_fail(struct runner *runner, const char *format, ...) PRINTF_LIKE(2, 3);
/* If the task has finished and everything is committed, let the runner be FINISHED. */
void runner_check_finished(struct runner *runner);
/* Let the worker run a job of the task. */
void runner_submit(struct runner *runner, enum task_job kind);

/* ---- runner_inputs.c ------------------------------------------------------------------------- */

/* Return the offset up to which the input can be read now. */
int64_t runner_input_end(const struct runner_input *input);
/* Fail the runner because of a read error. */
void runner_read_failed(struct runner *runner, const struct log *log, int64_t offset, int status);
/* Read until enough chunks are waiting, or until a read has to wait for the disk. */
void runner_read_ahead(struct runner_input *input);
/* Called when an input has new records, or when its topic was deleted. */
void runner_log_advanced(struct log_waiter *waiter, struct log *log);
/* Called when a read of an input has ended. */
void runner_read_done(struct log_read *read, int status);
/* Update what the task knows about its inputs: which have more stored records, which are active
 * (see TIME in task.h) and, if none is, how far the watermark advances (task->advance_to), and
 * whether a bounded run ends (task->finish). Skips deleted records. Sets step_needed if a step has
 * work because of this, and the timer for the next change. */
void runner_update_idle(struct runner *runner, int64_t now);
/* Return the offset after the last batch, or -1 if the buffer does not consist of whole batches. */
int64_t runner_chunk_end(const struct buffer *buffer);

/* ---- runner_writers.c: reading internal topics ----------------------------------------------- */

/* Restore the times of the writers, and save them in `writes`. */
void runner_restore_writers(struct runner *runner);
void runner_save_writers(struct runner *runner);
/* Take the watermark messages from a chunk of the input. Returns true if the task does not need
 * the chunk, because it has nothing else. */
bool runner_read_watermarks(struct runner_input *input, const struct buffer *buffer);
/* Apply the watermark messages up to which all records are processed. No job may be running. */
void runner_pass_watermarks(struct runner_input *input);
/* Return whether all records of an input are processed. The task's position can be before the end,
 * if only watermark messages follow. */
bool runner_is_consumed(const struct runner_input *input);
/* Return whether the processor that writes an internal input has finished a bounded run. */
bool runner_writer_has_finished(const struct runner_input *input);
/* Return the position up to which all other processors that read a partition have committed its
 * records; 0 if one of them is not running. */
int64_t runner_read_by_others(const struct runner *runner, const struct log *log);
/* Delete records of the internal inputs that all readers have processed. */
void runner_trim_inputs(struct runner *runner);

/* ---- runner_announce.c: writing internal topics ---------------------------------------------- */

/* Add a watermark message to `writes`, if it is due. */
void runner_add_watermark(struct runner *runner);
/* Commit a watermark message if it is due and no step will follow soon, or set the timer for it. No job may
 * be running. */
void runner_update_watermark(struct runner *runner, int64_t now);

/* ---- runner_pause.c -------------------------------------------------------------------------- */

/* If a step is due, but the readers of the internal topics are too far behind, delay it. */
void runner_pause(struct runner *runner, int64_t now);

/* ---- runner_commit.c ------------------------------------------------------------------------- */

/* Continue after a write batch has become durable. */
void runner_committed(struct runner *runner);

/* Commit the sealed write batch, unless the previous one is still in flight. */
void runner_commit(struct runner *runner);

/* ---- runner_restore.c ------------------------------------------------------------------------ */

/* Start to read the changelogs. */
void runner_start_restore(struct runner *runner);
/* Read the next chunk of a changelog, continue with the next store, or start to process records. */
void runner_continue_restore(struct runner *runner);
/* Restore the state before that of other runners, because there are records to process. */
void runner_hurry_restore(struct runner *runner);
/* Called when a job TASK_RESTORE has ended, whatever its result is. */
void runner_restore_job_done(struct runner *runner);
/* Cancel the restore. */
void runner_cancel_restore(struct runner *runner);
/* Let the next runner of the worker restore its state, if none does. */
void runner_restore_others(const struct runner *runner);

/* ---- runner_open.c --------------------------------------------------------------------------- */

/* Create the task from its last checkpoint, with all its inputs. If the task can't continue from
 * there, the runner becomes FAILED. */
void runner_open_task(struct runner *runner);
/* Free the task and its inputs. */
void runner_close_task(struct runner *runner);

/* ---- runner_restart.c ------------------------------------------------------------------------ */

/* Handle TASK_LOST: restart the runner, and skip a record that has killed the worker process too
 * often. */
void runner_lost(struct runner *runner);
/* Start again from the last checkpoint, after `delay_ms`. */
void runner_restart(struct runner *runner, int64_t delay_ms);
/* Continue a restart after a job, a commit or a timer that it waited for. */
void runner_continue_restart(struct runner *runner);
/* Remove the skips of records that the task has passed. No job may be running. */
void runner_forget_skips(struct runner *runner);
void runner_free_skips(struct runner *runner);

#endif
