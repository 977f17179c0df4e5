/*
 * activity.h - decides which inputs of a task are active, and how its time advances in a silence.
 * See TIME in task/task.h.
 *
 * Call task_loop_update_input for all inputs first. The functions that update the task set
 * step_needed if a step has work because of the update. No job of the task may be running.
 */
#ifndef PROCESSORS_LOOP_ACTIVITY_H
#define PROCESSORS_LOOP_ACTIVITY_H

#include "processors/loop/task_loop.h"

/* Set which inputs of the task are active, the times of its internal inputs, and advance_to.
 * Returns when to update again if nothing else happens; INT64_MAX: never. */
int64_t activity_update(struct task_loop *loop, int64_t now_ns, int64_t wall_ms);
/* Do the same for a bounded run. There only writers that have finished are idle, and they never
 * count. */
void activity_update_bounded(struct task_loop *loop);
/* Check the plugin's timers that wait for the wall-clock time. Returns when to check again. */
int64_t activity_wall_timer(struct task_loop *loop, int64_t now_ns, int64_t wall_ms);

/* Return when a silence has begun or will begin; INT64_MAX if records are not processed yet. */
int64_t activity_silence_ns(const struct task_loop *loop);
/* Return whether the task writes an internal topic, and so has to send its watermark there. */
bool activity_has_readers(const struct task_settings *settings);
/* Return the watermark message that the task can send now, without task_count. `stated` is the time
 * in its last message, or TASK_NO_TIME. */
struct writer_statement activity_statement(
    const struct task_loop *loop, bool bounded, int64_t stated, int64_t now_ns);

#endif
