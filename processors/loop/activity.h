/*
 * activity.h - decides which inputs of a task are active, and how its time advances in a silence
 * (no input has had a new record for idle.ms). See SILENT PARTITIONS in task/task.h.
 *
 * Call task_loop_update_input for all inputs first. The functions that update the task set
 * step_needed if a step has work because of the update. No job of the task may be running.
 */
#ifndef PROCESSORS_LOOP_ACTIVITY_H
#define PROCESSORS_LOOP_ACTIVITY_H

#include "processors/loop/task_loop.h"

/* Set which inputs are active, the times of its internal inputs, advance_to, held_to and the
 * warning "silent_partitions". Returns when to update again if nothing else happens; INT64_MAX:
 * never. */
int64_t activity_update(struct task_loop *loop, int64_t now_ns, int64_t wall_ms);
/* Like activity_update, for a bounded run. In such a run, a writer of an internal topic is idle
 * only when it has finished, and an idle writer never holds the time back. */
void activity_update_bounded(struct task_loop *loop);
/* Set step_needed if a wall-clock timer of the plugin is due, or a measurement of the state on
 * disk. Returns when to check again. */
int64_t activity_wall_timer(struct task_loop *loop, int64_t now_ns, int64_t wall_ms);

/* Return when the current silence began or the next begins; INT64_MAX while records are pending. */
int64_t activity_silence_ns(const struct task_loop *loop);
/* Return whether the task writes an internal topic, and so has to send its watermark there. */
bool activity_has_readers(const struct task_settings *settings);
/* Return whether the task gets its records from the reader of its query (MODULE_READER). */
bool activity_follows_reader(const struct task_settings *settings);
/* Return the watermark message that the task can send now, without task_count. `stated` is the time
 * in its last message, or TASK_NO_TIME. */
struct writer_statement activity_statement(
    const struct task_loop *loop, bool bounded, int64_t stated, int64_t now_ns);

#endif
