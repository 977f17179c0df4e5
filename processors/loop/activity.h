/*
 * activity.h - decides which inputs of a task are active, and how its time advances in a silence.
 * See TIME in task/task.h.
 *
 * The functions use no storage and no clock, so a task in the broker and one on a Kafka cluster
 * follow the same rules. No job of the task may be running.
 */
#ifndef PROCESSORS_LOOP_ACTIVITY_H
#define PROCESSORS_LOOP_ACTIVITY_H

#include "processors/loop/writers.h"
#include "processors/task/task.h"

struct input_activity {
    struct writers *writers; /* set by the owner: of an internal topic; otherwise NULL */
    bool consumed;           /* set by the owner before each update: all records are processed */
    bool advanced;           /* records were processed since behind_since_ns was updated */
    int64_t behind_since_ns; /* since when it has held the watermark back; -1: it does not */
};

struct activity {
    struct task *task;
    struct input_activity *inputs; /* in the order of task->inputs */
    /* since when all records of all inputs are processed; -1: some are not */
    int64_t quiet_since_ns;
};

/* Initialize the activity of a task that has all its inputs. */
void activity_init(struct activity *activity, struct task *task);
void activity_done(struct activity *activity);

struct activity_change {
    bool step_needed; /* a step has work because of the update */
    int64_t next_ns;  /* when to update again, if nothing else happens; INT64_MAX: never */
};
/* Set which inputs of the task are active, the times of its internal inputs, and advance_to. */
struct activity_change activity_update(struct activity *activity, int64_t now_ns, int64_t wall_ms);
/* The same for a bounded run. There only writers that have finished are idle, and they never count.
 * Returns whether a step is needed. */
bool activity_update_bounded(struct activity *activity);
/* Return when the next timer of the plugin that waits for the wall-clock time is due. */
struct activity_change activity_wall_timer(
    const struct task *task, int64_t now_ns, int64_t wall_ms);

/* Return when a silence has begun or will begin; INT64_MAX if records are not processed yet. */
int64_t activity_silence_ns(const struct activity *activity);
/* Return whether the task writes an internal topic, and so has to make statements. */
bool activity_has_readers(const struct task_settings *settings);
/* Return the statement that the task can make now, without task_count. `stated` is the time of its
 * last statement, or TASK_NO_TIME. */
struct writer_statement activity_statement(
    const struct activity *activity, bool bounded, int64_t stated, int64_t now_ns);

#endif
