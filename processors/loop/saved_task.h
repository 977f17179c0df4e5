/*
 * saved_task.h - the progress of a task in a form that does not depend on one broker: topics have
 * names instead of ids.
 *
 * On a Kafka cluster, task N of the processor NAME writes it to partition N of the compacted topic
 * NAME.checkpoints, with the key SAVED_TASK_KEY. This topic has as many partitions as the processor
 * has tasks. `millrace mirror` moves it between a broker and a cluster.
 *
 * The state of a store is the committed records of its changelog partition from log_start to the
 * end. So a saved task is complete only together with changelogs that end where it was saved.
 */
#ifndef PROCESSORS_LOOP_SAVED_TASK_H
#define PROCESSORS_LOOP_SAVED_TASK_H

#include "processors/task/checkpoint.h"

#define SAVED_TASK_TOPIC_SUFFIX ".checkpoints"
#define SAVED_TASK_KEY          "task"
/* On a cluster, a statement (writers.h) is a record of the internal topic whose first header has
 * this name. It is no input of the plugin. */
#define SAVED_TASK_STATEMENT_HEADER "millrace.statement"

struct saved_task {
    /* The topic ids of the checkpoint's inputs are not used. The id of a changelog identifies the
     * numbering of its offsets, for copies on local disks. Set it to zero when translating the
     * offsets. */
    struct task_checkpoint checkpoint;
    struct bytes *inputs;     /* the topic of each input of the checkpoint */
    struct bytes *changelogs; /* the topic of each store */
    /* The result of writers_save for each internal input, in the order of the inputs. It can be
     * empty: then windows stay open until all writers have made a new statement. */
    struct bytes writers;
};

/* Encode a saved task and append it to `out`. */
void saved_task_write(const struct saved_task *saved, struct out *out);
/* Decode a saved task, which then points into `from`. Call saved_task_done after success. Returns
 * the errors of task_checkpoint_read. */
int saved_task_read(struct bytes from, struct saved_task *ret) MUST_CHECK;
/* Free the checkpoint and the two arrays. Accepts a zeroed struct. */
void saved_task_done(struct saved_task *saved);

#endif
